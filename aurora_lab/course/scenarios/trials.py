"""Calls a learner's function repeatedly, and cuts its connections at random times.

A failover takes seconds, and tests a single point in time. Here a relay between the function and the region cuts a
connection within milliseconds, at a point that a seed selects. The table `trials` records each call's number, so that
a check can count the rows itself.
"""

import ctypes
import os
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

import psycopg

from aurora_lab.common.threads import start_daemon
from aurora_lab.common.timeouts import StallTimeout, wait_until
from aurora_lab.course.display.output import overwrite_line, print_line
from aurora_lab.course.display.rows import Row
from aurora_lab.course.scenarios.attempts import summarize_error
from aurora_lab.course.scenarios.base import Scenario
from aurora_lab.course.scenarios.replays import format_steps, register_replay
from aurora_lab.testing.cut_relay import ANSWERED, RELAY_HOST, RESPONSE_LOST, CutRelay, plan_cuts

NumberedCall = Callable[[int], object]
"""A learner's function that stores one row for the number that it is given."""

SEEDS = range(1, 21)
MAX_CALL_SECONDS = 11.0
"""The time limit of one call, enough for two backoffs of five seconds.

Statements don't count as progress, because a function that never returns also sends them.
"""
MAX_TRIALS_SECONDS = 8.0
"""No call starts after this many seconds. Like MAX_CALL_SECONDS, it is extended on a busy machine."""
CREATE_TRIALS_SQL = """create table if not exists trials (
  number int generated always as identity primary key, seed int, run timestamptz, ended timestamptz)"""
FINISH_TRIAL_SQL = "update trials set ended = clock_timestamp() where number = %s returning number"
DELETE_TRIAL_SQL = "delete from trials where number = %s returning number"
START_TRIAL_SQL = "insert into trials (seed, run) values (%s, %s) returning number"
TERMINATE_OTHER_SESSIONS_SQL = """select pg_terminate_backend(pid) from pg_stat_activity
  where usename = current_user and backend_type = 'client backend' and pid <> pg_backend_pid()"""


class CallTimeoutError(BaseException):
    """Raised inside a function that has timed out, to stop it. `except Exception` doesn't catch it."""


@dataclass(frozen=True, slots=True)
class TrialResult:
    """The result of one call."""

    rows: int
    error: str
    timed_out: bool
    steps: tuple[str, ...]
    """The relay's record of the call's connections."""

    @property
    def is_stuck(self) -> bool:
        """Whether the call timed out although its last statement was answered."""
        return self.timed_out and self.steps[-1:] in ((), (ANSWERED,))

    @property
    def is_inconclusive(self) -> bool:
        """Whether the call timed out while waiting to retry, so that its outcome is unknown."""
        return self.timed_out and not self.is_stuck

    @property
    def passed(self) -> bool:
        """Whether the call returned without an error, and its row exists exactly once."""
        return self.rows == 1 and not (self.timed_out or self.error)

    @property
    def failure_cause(self) -> str:
        """The fault that the call didn't recover from, as a phrase."""
        return "a reply was lost" if RESPONSE_LOST in self.steps else "a connection broke"

    @property
    def error_suffix(self) -> str:
        """A sentence with the call's error, or "" if there was none."""
        return f" The error was: {self.error}" if self.error else ""

    @property
    def final_state(self) -> str:
        """The state after the call, as a phrase."""
        if self.is_stuck:
            return f"after {MAX_CALL_SECONDS:.0f} seconds, it was still retrying"
        phrases = {0: "isn't there", 1: "is there once", 2: "is there twice"}
        return f"its row {phrases.get(self.rows, f'is there {self.rows} times')}"


class ConnectionCutScenario(Scenario):
    """Cuts a function's connections at random times while it writes to a cluster."""

    def run_trials(self, call: Callable[[int], object], count: str, seeds: Sequence[int] = SEEDS) -> None:
        """Call `call(number)` with a new number for each seed, and cut its connections at random times.

        `count` is a query that counts the rows for a number. A trial passes if there is exactly one.
        """
        register_replay(lambda seed: self._replay_trial(call, count, seed))
        print_line("Breaking connections at random moments:")
        first_failure: tuple[int, TrialResult] | None = None
        passed = total = unfinished = 0
        with self._trial_runner(call, count) as runner:
            ((started_at,),) = runner.fetch_rows("select clock_timestamp()")
            baseline = runner.run_baseline(started_at)
            if not baseline.passed:
                print_line(
                    f"The call failed even without a broken connection: {baseline.final_state}.{baseline.error_suffix}"
                )
                return
            timeout = StallTimeout(MAX_TRIALS_SECONDS)
            for seed in seeds:
                result = runner.run_trial(seed, started_at)
                if result.is_inconclusive:
                    unfinished = seed
                    break
                total += 1
                passed += result.passed
                if not result.passed:
                    first_failure = first_failure or (seed, result)
                overwrite_line(f"{passed} of {total} trials passed.")
                if result.is_stuck or timeout.expired():
                    break
        print_line(
            ""
            if total
            else "Your function waits so long before retrying that the trial timed out without a result."
        )
        if total and unfinished:
            print_line(
                f"Trial {unfinished} timed out while your function was waiting to retry, so it doesn't count."
            )
        if first_failure:
            seed, result = first_failure
            print_line(
                f"Trial {seed} failed: {result.failure_cause} during the call. In the end, {result.final_state}."
                f"{result.error_suffix} Replay it: lab.replay({seed})"
            )

    def _replay_trial(self, call: NumberedCall, count: str, seed: int) -> None:
        with self._trial_runner(call, count) as runner:
            runner.run_baseline(None)
            result = runner.run_trial(seed, None)
        print_line(f"{format_steps(result.steps)}\nIn the end, {result.final_state}.{result.error_suffix}")

    @contextmanager
    def _trial_runner(self, call: NumberedCall, count: str) -> Iterator[_TrialRunner]:
        """Route this process's new connections through a relay, and yield a runner that uses it."""
        self.cluster.wait_until_available()
        self.cluster.query(CREATE_TRIALS_SQL)
        cluster = self.cluster.describe()
        login = {
            "host": cluster["Endpoint"],
            "autocommit": True,
            **self.cluster.managed_password_params(cluster),
        }
        original_env = {name: os.environ[name] for name in ("PGHOSTADDR", "PGPORT")}
        with psycopg.connect(**login) as session:
            relay = CutRelay((original_env["PGHOSTADDR"], int(original_env["PGPORT"])))
            os.environ.update(PGHOSTADDR=RELAY_HOST, PGPORT=str(relay.port))
            try:
                psycopg.connect(**login).close()
                relay.handshake_round_trips = relay.answered_count
                yield _TrialRunner(call, count, relay, session)
            finally:
                os.environ.update(original_env)
                relay.close()


@dataclass
class _TrialRunner:
    """Calls a function whose connections go through a relay."""

    function: NumberedCall
    count_query: str
    relay: CutRelay
    session: Any
    statement_count: int = 1

    def fetch_rows(self, query: str, *values: Any) -> list[Row]:
        """Run a query on a connection that bypasses the relay."""
        rows: list[Row] = self.session.execute(query.encode(), values or None).fetchall()
        return rows

    def run_baseline(self, run_started_at: Any) -> TrialResult:
        """Call the function without cuts, to count the statements at which a cut can happen."""
        result = self.run_trial(0, run_started_at)
        if not result.timed_out and not result.steps:
            # The relay saw nothing, so the function has kept an earlier connection that bypasses it. Terminate that
            # connection, and try again.
            self.fetch_rows(TERMINATE_OTHER_SESSIONS_SQL)
            result = self.run_trial(0, run_started_at)
        self.statement_count = max(1, result.steps.count(ANSWERED))
        return result

    def run_trial(self, seed: int, run_started_at: Any) -> TrialResult:
        """Call the function once, with the cuts that `seed` selects. Seed 0 means no cuts."""
        ((number,),) = self.fetch_rows(START_TRIAL_SQL, seed, run_started_at)
        self.relay.schedule_cuts(plan_cuts(seed, self.statement_count) if seed else ())
        error, timed_out = call_with_timeout(self.function, number)
        relay_steps = tuple(self.relay.events)
        self.relay.schedule_cuts([])
        ((rows,),) = self.fetch_rows(self.count_query, number)
        result = TrialResult(int(rows), error, timed_out, relay_steps)
        if result.is_inconclusive:
            self.fetch_rows(DELETE_TRIAL_SQL, number)
        elif result.passed or not (
            timed_out or rows == 1
        ):  # An error after its row was stored is no proper end.
            self.fetch_rows(FINISH_TRIAL_SQL, number)
        return result


def call_with_timeout(function: NumberedCall, number: int) -> tuple[str, bool]:
    """Call a learner's function, and stop it if it times out. Return its error (or "") and whether it timed out."""
    errors: list[str] = []

    def call() -> None:
        try:
            function(number)
        except CallTimeoutError:
            errors.append("")
        except Exception as error:
            errors.append(summarize_error(error))

    thread = start_daemon(call)
    if timed_out := not wait_until(lambda: not thread.is_alive(), MAX_CALL_SECONDS):
        interrupt_thread(thread)
    return "".join(errors), timed_out


def interrupt_thread(thread: threading.Thread) -> None:
    """Raise CallTimeoutError in a thread that runs a learner's function, and give it a second to end."""
    if thread.is_alive():
        ctypes.pythonapi.PyThreadState_SetAsyncExc(
            ctypes.c_ulong(thread.ident or 0), ctypes.py_object(CallTimeoutError)
        )
        thread.join(1.0)

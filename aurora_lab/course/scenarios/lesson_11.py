"""Lesson 11's scenario: tests a learner's `sell` against a rival who buys the same seat first, up to five times.

The conflicts are real database conflicts. Under concurrent load their number is random; here, a seed selects it.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import closing
from functools import cached_property
from typing import Any

from aurora_lab.course.output import overwrite_line, print_line
from aurora_lab.course.scenarios.replays import format_steps, register_replay
from aurora_lab.emulator.runtime.timeouts import StallTimeout

Sale = Callable[[Any, str], object]
Sell = Callable[[Any, Sale, str], object]

SEEDS = range(1, 21)
MAX_CONFLICTS = 5
MAX_TRIALS_SECONDS = 15.0
"""No sale starts after this many seconds, which matters if `sell` has long backoffs.

This limits the total time, so a finished sale doesn't restart the timeout. A busy machine still extends it.
"""
CREATE_TRIAL_SQL = """create table if not exists trial (
  id uuid primary key default gen_random_uuid(), customer text, seat int, buyer text)"""
SAVE_RESULTS_SQL = """insert into trial (customer, seat, buyer)
  select customer, seat, (select buyer from seat where number = payment.seat) from payment
  where customer like 'trial %'"""
"""Saves the seats that each trial customer paid for, and who owns them.

The lesson's next step is a rush of concurrent buyers, which resets the tables `payment` and `seat`."""
UNDO_SALES_SQL = (
    "delete from payment where customer like 'trial %'",
    "update seat set buyer = null where buyer like 'trial %'",
)
RIVAL = "a rival"


MAX_EXTRA_ATTEMPTS = 2
"""How many more attempts `sell` may start after the attempt that had no conflict, before it counts as retrying
endlessly.
"""


class EndlessRetryError(BaseException):
    """Stops a `sell` that keeps retrying after its commit. `except Exception` doesn't catch it."""

    def _render_traceback_(self) -> list[str]:
        """Make IPython show the message without a traceback."""
        return [str(self)]


class ConflictTrials:
    """Runs a learner's `sell` for one customer per seed, and provokes write conflicts."""

    def __init__(self, sell: Sell, sale: Sale, connect: Callable[..., Any]) -> None:
        self._sell, self._sale, self._connect = sell, sale, connect
        self.steps: list[str] = []
        """The steps of the last sale, one sentence each."""

    @cached_property
    def _rival(self) -> Any:
        return self._connect(autocommit=True)

    def close(self) -> None:
        self._rival.close()

    def run_trial(self, seed: int) -> str:
        """Sell to this seed's customer. Return what is wrong with the result, or "". Raise EndlessRetryError."""
        customer, conflicts_left = f"trial {seed}", seed % (MAX_CONFLICTS + 1)
        self.steps = []
        attempts_left = conflicts_left + 1 + MAX_EXTRA_ATTEMPTS
        rival = self._rival
        with self._connect() as session:

            def attempt(session: Any, customer: str) -> None:
                nonlocal conflicts_left, attempts_left
                if not attempts_left:
                    raise EndlessRetryError(
                        "`sell` keeps retrying after its commit, and would never end. Is a `return` missing?"
                    )
                attempts_left -= 1
                self._sale(session, customer)
                seat = session.execute("select number from seat where buyer = %s", [customer]).fetchone()
                if conflicts_left and seat:
                    conflicts_left -= 1
                    rival.execute("update seat set buyer = %s where number = %s", [RIVAL, *seat])
                    self.steps.append("A rival bought the same seat, and committed first.")
                else:
                    self.steps.append("Nobody else wanted the seat.")

            try:
                self._sell(session, attempt, customer)
            except Exception as error:
                self.steps.append(f"`sell` raised an error: {str(error).partition(chr(10))[0]}")
            session.rollback()
            rival.execute("update seat set buyer = null where buyer = %s", [RIVAL])
            paid_seats = rival.execute("select seat from payment where customer = %s", [customer]).fetchall()
            owned_seats = rival.execute("select number from seat where buyer = %s", [customer]).fetchall()
        if len(paid_seats) == 1 and paid_seats == owned_seats:
            return ""
        return f"the customer has paid {len(paid_seats)} times, and has {len(owned_seats)} seats"

    def undo_trial(self, seed: int) -> None:
        """Undo the sale to this seed's customer, so that the tables are again as the lesson's last rush of buyers left
        them.
        """
        self._rival.execute("delete from payment where customer = %s", [f"trial {seed}"])
        self._rival.execute("update seat set buyer = null where buyer = %s", [f"trial {seed}"])

    def retries_permanent_errors(self) -> bool:
        """Return whether `sell` retries after an error that no retry can fix."""
        attempts = 0

        def sale_with_typo(session: Any, _customer: str) -> None:
            nonlocal attempts
            attempts += 1
            if attempts == 1:
                session.execute("select number from seet")

        with self._connect() as session:
            try:
                self._sell(session, sale_with_typo, "typo")
            except Exception:
                session.rollback()
                return False
        return attempts > 1


_cached_result: list[tuple[Sell, dict[str, Any]]] = []


def run_conflict_trials(sell: Sell, sale: Sale, connect: Callable[..., Any]) -> dict[str, Any]:
    """Test `sell`, unless it was the last one tested. Raise EndlessRetryError if it never stops retrying.

    For the check, return the number of sales and whether `sell` hid a permanent error.
    """
    if _cached_result and _cached_result[0][0] is sell:
        return _cached_result[0][1]
    register_replay(lambda seed: _replay_trial(ConflictTrials(sell, sale, connect), seed))
    print_line("First, a rival buys the seat at the last moment, up to five times:")
    first_failure: tuple[int, str] | None = None
    passed = total = 0
    timeout = StallTimeout(MAX_TRIALS_SECONDS)
    with connect(autocommit=True) as session:
        for statement in UNDO_SALES_SQL:  # in case an earlier run was interrupted
            session.execute(statement)
    with closing(ConflictTrials(sell, sale, connect)) as trials:
        for seed in SEEDS:
            problem = trials.run_trial(seed)
            total, passed = total + 1, passed + (not problem)
            if problem:
                first_failure = first_failure or (seed, problem)
            overwrite_line(f"{passed} of {total} held.")
            if timeout.expired():
                break
        hides_errors = trials.retries_permanent_errors()
    print_line("")
    if first_failure:
        print_line(
            f"Seed {first_failure[0]} failed: {first_failure[1]}. Replay it: lab.replay({first_failure[0]})"
        )
    with connect(autocommit=True) as session:
        for statement in (CREATE_TRIAL_SQL, "delete from trial", SAVE_RESULTS_SQL):
            session.execute(statement)
    _cached_result[:] = [(sell, {"sales": total, "hidden": hides_errors})]
    return _cached_result[0][1]


def _replay_trial(trials: ConflictTrials, seed: int) -> None:
    with closing(trials):
        problem = trials.run_trial(seed)
        trials.undo_trial(seed)
    print_line(
        f"{format_steps(trials.steps)}\nIn the end, {problem or 'the customer has paid once, and has that seat'}."
    )

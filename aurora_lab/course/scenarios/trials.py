"""`toll.trials(...)`: calls a learner's function again and again, and breaks its connections at random moments.

A failover takes seconds, and hits one moment. Here a relay stands between the function and the region, and breaks a
connection within milliseconds, at a moment that a seed chooses. The table `trials` has the number of each call, so a
check can look for the rows itself.
"""

from __future__ import annotations

import ctypes
import os
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass
from typing import Any

from aurora_lab.course.real_aws.cells import to_stdout, to_stdout_again
from aurora_lab.course.scenarios.cluster import LabCluster
from aurora_lab.course.scenarios.incidents import short
from aurora_lab.course.scenarios.replays import keep_for_replay, steps
from aurora_lab.emulator.runtime.timeouts import StallTimeout, wait_until
from aurora_lab.testing.cluster import ProgramCluster
from aurora_lab.testing.cut_relay import ANSWERED, LOCAL, UNTOLD, CutRelay, cuts
from aurora_lab.testing.drill import evidence, triggers
from aurora_lab.testing.drill.incidents import Incident, Scene
from aurora_lab.testing.drill.program import Program
from aurora_lab.testing.own_region import info_of

SEEDS = range(1, 21)
CALL_SECONDS = 11.0
"""How long a call may take: enough for two pauses of five seconds. Its statements are no sign of progress: one that
never returns sends them, too."""
TRIALS_SECONDS = 8.0
"""No further call begins after that. Like the other limit, it's longer on a busy machine."""
TABLE = """create table if not exists trials (
  number int generated always as identity primary key, seed int, run timestamptz, ended timestamptz)"""
ENDED = "update trials set ended = clock_timestamp() where number = %s returning number"
FORGET = "delete from trials where number = %s returning number"
NUMBER = "insert into trials (seed, run) values (%s, %s) returning number"
END_OTHERS = """select pg_terminate_backend(pid) from pg_stat_activity
  where usename = current_user and backend_type = 'client backend' and pid <> pg_backend_pid()"""


class StuckError(BaseException):
    """Ends a function that has taken too long. Only a bare `except:` catches it."""


@dataclass(frozen=True, slots=True)
class Ended:
    """What became of one call."""

    rows: int
    error: str
    late: bool
    """Whether it hadn't come back in time."""
    told: tuple[str, ...]
    """What happened to its connections."""

    @property
    def stuck(self) -> bool:
        """Whether it got an answer after all that had happened, and still didn't come back."""
        return self.late and self.told[-1:] in ((), (ANSWERED,))

    @property
    def slow(self) -> bool:
        """Whether it pauses so long before it tries again that nobody can say how it ends."""
        return self.late and not self.stuck

    @property
    def held(self) -> bool:
        """Whether its row is there once, and the function came back."""
        return self.rows == 1 and not self.late

    @property
    def cause(self) -> str:
        """What it didn't get over."""
        return "an answer got lost" if UNTOLD in self.told else "a connection broke"

    @property
    def said(self) -> str:
        """The error that it ended with, as one more sentence."""
        return f" It said: {self.error}" if self.error else ""

    @property
    def end(self) -> str:
        """What was there in the end."""
        if self.stuck:
            return f"after {CALL_SECONDS:.0f} seconds, it was still trying"
        often = {0: "isn't there", 1: "is there once", 2: "is there twice"}
        return f"its row {often.get(self.rows, f'is there {self.rows} times')}"


class TriedCluster(LabCluster):
    """A cluster whose connections break while a function writes to it."""

    def trials(self, call: Callable[[int], object], count: str, seeds: Sequence[int] = SEEDS) -> None:
        """Call `call(number)` for each seed, with another number, and break its connections at random moments.

        `count` is a query for the rows that a number has. In the end, there must be one.
        """
        keep_for_replay(lambda seed: self._try_again(call, count, seed))
        to_stdout("Now connections break at random moments:")
        failed: tuple[int, Ended] | None = None
        held = done = 0
        with self._relayed(call, count) as run:
            ((began,),) = run.ask("select clock_timestamp()")
            calm = run.without_cuts(began)
            if not calm.held:
                to_stdout(f"Even before that, {calm.end}.{calm.said}")
                return
            patience = StallTimeout(TRIALS_SECONDS)
            for seed in seeds:
                ended = run.once(seed, began)
                if ended.slow:
                    break
                done, held = done + 1, held + ended.held
                if not ended.held:
                    failed = failed or (seed, ended)
                to_stdout_again(f"{held} of {done} held.")
                if ended.stuck or patience.expired():
                    break
        to_stdout("" if done else "It waits so long before it tries again that nobody can say how it ends.")
        if failed:
            seed, ended = failed
            to_stdout(f"Seed {seed} failed: {ended.cause}, and {ended.end}. Replay it: lab.replay({seed})")

    def _try_again(self, call: Callable[[int], object], count: str, seed: int) -> None:
        with self._relayed(call, count) as run:
            run.without_cuts(None)
            ended = run.once(seed, None)
        to_stdout(f"{steps(ended.told)}\nIn the end, {ended.end}.{ended.said}")

    @contextmanager
    def _relayed(self, call: Callable[[int], object], count: str) -> Iterator[_Run]:
        """Lead all new connections of this process through a relay."""
        import psycopg  # noqa: PLC0415 - `from aurora_lab import lab` must not wait for it

        self.settle()
        self.ask(TABLE)
        cluster = self.about()
        login = {"host": cluster["Endpoint"], "autocommit": True, **self._managed(cluster)}
        way = {name: os.environ[name] for name in ("PGHOSTADDR", "PGPORT")}
        with psycopg.connect(**login) as session:
            relay = CutRelay((way["PGHOSTADDR"], int(way["PGPORT"])))
            os.environ.update(PGHOSTADDR=LOCAL, PGPORT=str(relay.port))
            try:
                psycopg.connect(**login).close()
                relay.opening = relay.answered
                yield _Run(call, count, relay, session)
            finally:
                os.environ.update(way)
                relay.close()


class _Run:
    """Calls a function through a relay."""

    def __init__(self, call: Callable[[int], object], count: str, relay: CutRelay, session: Any) -> None:
        self._function, self._count, self._relay, self._session = call, count, relay, session
        self._statements = 1

    def ask(self, query: str, *values: Any) -> list[tuple[Any, ...]]:
        """Rows, by a connection that doesn't break."""
        found: list[tuple[Any, ...]] = self._session.execute(query.encode(), values or None).fetchall()
        return found

    def without_cuts(self, run: Any) -> Ended:
        """A call that shows how many statements there are to choose from."""
        ended = self.once(0, run)
        if not ended.late and not ended.told:
            # The function has kept a connection from earlier on, which doesn't go through the relay.
            self.ask(END_OTHERS)
            ended = self.once(0, run)
        self._statements = max(1, ended.told.count(ANSWERED))
        return ended

    def once(self, seed: int, run: Any) -> Ended:
        """One call whose connections break, unless the seed is 0."""
        ((number,),) = self.ask(NUMBER, seed, run)
        self._relay.arm(cuts(seed, self._statements) if seed else ())
        error, late = called(self._function, number)
        told = tuple(self._relay.told)
        self._relay.arm([])
        ((rows,),) = self.ask(self._count, number)
        ended = Ended(int(rows), error, late, told)
        if ended.slow:
            self.ask(FORGET, number)
        elif not late:
            self.ask(ENDED, number)
        return ended


def called(function: Callable[[int], object], number: int) -> tuple[str, bool]:
    """The error that a learner's function ended with, or ''; and whether it was too late, and was stopped."""
    errors: list[str] = []

    def call() -> None:
        try:
            function(number)
        except StuckError:
            errors.append("")
        except Exception as error:
            errors.append(short(error))

    thread = threading.Thread(target=call, daemon=True)
    thread.start()
    if late := not wait_until(lambda: not thread.is_alive(), CALL_SECONDS):
        ctypes.pythonapi.PyThreadState_SetAsyncExc(
            ctypes.c_ulong(thread.ident or 0), ctypes.py_object(StuckError)
        )
        thread.join(1.0)
    return "".join(errors), late


# The last incident of a learner's drill: the program's connections break at 20 random moments, one after the other.

STATEMENTS = 3
"""Among how many statements the moment is chosen: a program may need that many for a transaction."""
CALM = 2
"""A program goes on once so many statements in a row were answered."""
ALL_SECONDS = 15.0
"""No further connection breaks after that, where a program waits long before it tries again."""
LOOK_SECONDS = 0.005
NEWEST = "SELECT transaction::text FROM aurora_lab_drill.notes ORDER BY at DESC LIMIT 1"
LAST = "SELECT coalesce(max(at), now())::text FROM aurora_lab_drill.notes"
LEFT_OUT = """SELECT place, stored + 1 FROM (
    SELECT place, stored, lead(stored) OVER (PARTITION BY place ORDER BY stored) AS following FROM (
        SELECT DISTINCT place, (after ->> 'number')::bigint AS stored FROM aurora_lab_drill.writes
        WHERE at >= %s::timestamptz AND after ->> 'number' ~ '^[0-9]{1,18}$') AS numbers) AS pairs
WHERE following > stored + 1 ORDER BY 2 LIMIT 1"""
"""The first row that is missing in a table whose rows have a `number`."""
ON_ITS_WAY = 0.5
"""A program that does several things at once may store a number later than the next."""


class RelayedCluster(ProgramCluster):
    """A cluster as its program sees it: each of its names leads to the relay."""

    def __init__(self, cluster: ProgramCluster, relay: CutRelay) -> None:
        super().__init__(cluster.home, cluster.name, cluster.login)
        self._relay, self._known = relay, cluster.addresses()

    @property
    def port(self) -> int:
        return self._relay.port

    def addresses(self) -> dict[str, str]:
        """The relay's address for each name: the region recognizes an endpoint by its name, too."""
        return dict.fromkeys(self._known, LOCAL)


@contextmanager
def relay_to(cluster: ProgramCluster) -> Iterator[CutRelay]:
    """A relay to a cluster's region, which knows how long it takes to sign in there."""
    info = info_of(cluster.home)
    with closing(CutRelay((info.address, info.port))) as relay:
        cluster.connect(hostaddr=LOCAL, port=relay.port).close()
        relay.opening = relay.answered
        yield relay


class RandomCuts:
    """Breaks a program's connections, once for each seed, until the program doesn't get over it."""

    def __init__(self, relay: CutRelay, program: Program, seeds: Sequence[int], patience: float) -> None:
        """The program has `patience` seconds to go on."""
        self._relay, self._program, self._seeds, self._patience = relay, program, seeds, patience
        self.came_through: dict[int, bool] = {}
        """For each seed that was tried, whether the program went on, and left nothing out or stored it twice."""
        self.told: tuple[str, ...] = ()
        """What happened to its connections with the last seed."""

    @property
    def incident(self) -> Incident:
        many = len(self._seeds)
        what = f"connections broke at {many} random moments" if many > 1 else "connections broke"
        return Incident("random cuts", what, self._strike)

    def _strike(self, scene: Scene) -> Iterator[None]:
        cluster, writer = scene.cluster, scene.cluster.roles()[0]
        # Asked while the program waits for the answer that it won't get.
        self._relay.before_loss = lambda: scene.untold.update(
            str(row[0]) for row in triggers.ask(cluster, writer, NEWEST)
        )
        ((since,),) = triggers.ask(cluster, writer, LAST)
        patience = StallTimeout(ALL_SECONDS)
        for seed in self._seeds:
            self._relay.arm(cuts(seed, STATEMENTS))
            goes_on = self._goes_on()
            self.told = tuple(self._relay.told)
            twice = UNTOLD in self.told and evidence.doubles(scene.recorder, scene.untold, scene.began - 1)
            self.came_through[seed] = goes_on and not twice and not self._left_out(scene, writer, since)
            held = sum(self.came_through.values())
            to_stdout_again(f"       {held} of {len(self.came_through)} held.")
            if not self.came_through[seed] or patience.expired():
                break
        to_stdout("")
        yield

    def _left_out(self, scene: Scene, writer: str, since: str) -> bool:
        """Whether the program has gone on without a row. The drill then judges it as one that it believed stored."""
        found = triggers.ask(scene.cluster, writer, LEFT_OUT, since)
        if found:
            time.sleep(ON_ITS_WAY)
        if not found or triggers.ask(scene.cluster, writer, LEFT_OUT, since) != found:
            return False
        ((table, number),) = found
        scene.lost.append(f"{table} {number}")
        return True

    def _goes_on(self) -> bool:
        """Wait until the program's statements are answered again; False if they aren't in time."""
        patience = StallTimeout(self._patience)
        while self._program.exit_code is None and not patience.expired():
            if self._relay.done and self._relay.told[-CALM:] == [ANSWERED] * CALM:
                return True
            time.sleep(LOOK_SECONDS)
        return False

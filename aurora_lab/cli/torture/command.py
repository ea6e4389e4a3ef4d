"""`aurora-lab torture`: breaks a cluster on purpose, and checks that nothing is lost.

It works like Jepsen: clients record the answers that they get (`clients.py`), a nemesis breaks things (`nemesis.py`),
and after each round everything is repaired and the record is checked (`history.py`). In some rounds the cluster is also
restored, and the copy is checked (`restores.py`). Between rounds, it is restored while it is stopped, or backtracked.
A cluster that doesn't recover is a violation, too.
"""

from __future__ import annotations

import random
import sys
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from datetime import timedelta
from functools import partial
from typing import TypeVar

import click
from rich.console import Console

from aurora_lab.cli.torture.clients import Clients
from aurora_lab.cli.torture.dsql import DsqlArena, DsqlClients, DsqlRestore
from aurora_lab.cli.torture.history import History, Seconds
from aurora_lab.cli.torture.instance import InstanceArena, InstanceClients, InstanceRestore
from aurora_lab.cli.torture.mysql import MySqlArena, MySqlClients
from aurora_lab.cli.torture.nemesis import SLOW_REBOOT, Nemesis, Upgrades
from aurora_lab.cli.torture.region import CLUSTER, LOOK_SECONDS, UNANSWERED, Arena, arena
from aurora_lab.cli.torture.restores import EACH, NEW_BASE, STOPPED, Restore, kind_of_restore
from aurora_lab.cli.torture.single_primary import SinglePrimaryArena
from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.home import Home, default_home
from aurora_lab.emulator.runtime.timeouts import wait_until
from aurora_lab.testing.cluster import READY_SECONDS

T = TypeVar("T")

ARENAS: dict[str, type[Arena]] = {kind.engine: kind for kind in (Arena, MySqlArena, InstanceArena, DsqlArena)}
CLIENTS = {
    Arena.engine: Clients,
    MySqlArena.engine: MySqlClients,
    InstanceArena.engine: InstanceClients,
    DsqlArena.engine: DsqlClients,
}
RESTORES: dict[str, type[Restore]] = {InstanceArena.engine: InstanceRestore, DsqlArena.engine: DsqlRestore}
WRITES = 100
"""How many writes are acknowledged before a source is stopped, and on either side of a backtrack's moment."""
ROUND = 10
"""The number of faults between two checks."""
DEFAULT_FAULTS = 100
ANSWER_SECONDS = 60.0


@dataclass
class Verdict:
    faults: Counter[str] = field(default_factory=Counter)
    writer_kills: int = 0
    sent: int = 0
    acknowledged: int = 0
    timelines: int = 0
    closed: Seconds = field(default_factory=Seconds)
    """The longest time without a write."""
    reads: Counter[str] = field(default_factory=Counter)
    """How often each instance was read."""
    restores: list[str] = field(default_factory=list)
    vanished: int = 0
    """Rows that a reader showed, but that were never acknowledged and are gone: no violation."""
    violations: list[str] = field(default_factory=list)
    interrupted: bool = False
    """Whether somebody ended it. Then the last round wasn't checked."""

    def count(self, history: History) -> None:
        """Add the figures of a round."""
        self.sent += history.sent
        self.acknowledged += len(history.acknowledged)
        self.timelines += len(history.writers)
        self.closed = self.closed.longest(history.closed)
        self.reads += history.reads

    def text(self, seed: int) -> str:
        kinds = ", ".join(f"{count} {kind}" for kind, count in self.faults.most_common())
        reads = ", ".join(f"{name} {count} times" for name, count in sorted(self.reads.items()))
        lines = [
            f"seed {seed}: {self.faults.total()} faults, {self.writer_kills} of them took the writer ({kinds})",
            f"{self.acknowledged} of {self.sent} writes were acknowledged, on {self.timelines} timelines",
            f"nobody could write for {self.closed.real:.0f} s at most",
            f"read: {reads or 'nothing'}",
            f"restored: {', '.join(self.restores) or 'nothing'}",
        ]
        if self.vanished:
            lines.append(f"{self.vanished} unacknowledged rows were seen on a reader, and then gone")
        if self.interrupted:
            lines.append("interrupted: the faults since the last judgement do not count")
        lines += [f"VIOLATION: {each}" for each in self.violations] or ["no violation"]
        return "\n".join(lines)


class Play:
    """Breaks the cluster in rounds; after each, everything is repaired and the record is checked."""

    def __init__(
        self,
        there: Arena,
        seed: int,
        enough: Callable[[Verdict], bool],
        progress: Callable[[Verdict], None] = lambda _verdict: None,
        *,
        a_round: int = ROUND,
        upgrades: Upgrades | None = None,
        restores: bool = False,
    ) -> None:
        """It ends when `enough` returns true, or something is wrong. A round has `a_round` faults at most."""
        self.verdict = Verdict()
        self._there, self._seed = there, seed
        self._enough, self._progress = enough, progress
        self._a_round, self._restores, self._upgrades = a_round, restores, upgrades
        self._nemesis = Nemesis(there, seed, upgrades)
        self._upgraded: Counter[str] = Counter()

    def go(self) -> Verdict:
        verdict, number = self.verdict, 0
        try:
            while not verdict.violations and not (number and self._enough(verdict)):
                if self._upgrades is not None and self._upgrades.used_up():
                    self._there.delete()
                    self._there.make()
                number += 1
                with self._there.watching_window(verdict.violations):
                    self._round(number)
                # Also after the last round, so that a short run has them, too.
                if self._restores and (number % EACH == EACH - 1 or self._enough(verdict)):
                    self._between_rounds(number)
        except KeyboardInterrupt:
            verdict.interrupted = True
        return verdict

    def _round(self, number: int) -> None:
        there, verdict, table = self._there, self.verdict, f"told_{number}"
        endpoint = str(there.status()["endpoint"])
        insist(there, partial(there.make_table, table), "a table can be made")
        clients = CLIENTS[there.engine](there, table)
        restore = RESTORES.get(there.engine, Restore)
        begin = partial(restore, there, clients.history, table, f"restore {self._seed} {number}")
        kind = kind_of_restore(number, restore.snapshots) if self._restores else None
        beside = begin(kind) if kind else None
        after = begin(NEW_BASE) if self._restores and isinstance(there, SinglePrimaryArena) else None
        try:
            with there.loading():
                self._strike(beside)
            self._settle(clients.history)
        except UNANSWERED as error:  # TimeoutError is one, too.
            verdict.violations.append(str(error))
        history = clients.stop()
        verdict.count(history)
        for each in filter(None, (beside, after)):
            verdict.violations += each.finish()
            verdict.restores.append(each.title)
        rows = rows_of(there, endpoint, table)
        if rows is None:
            verdict.violations.append("the cluster does not answer")
            return
        verdict.vanished += history.vanished(rows)
        verdict.violations += history.violations(rows)
        if not history.acknowledged:
            verdict.violations.append("nothing was acknowledged")

    def _between_rounds(self, number: int) -> None:
        """Check the ways back that interrupt the clients."""
        try:
            if self._there.backtrack_window and not self.verdict.violations:
                self._backtrack(f"backtracked_{number}")
            if not self.verdict.violations:
                self._restore_stopped(f"stopped_{number}")
        except UNANSWERED as error:
            self.verdict.violations.append(str(error))

    @contextmanager
    def _writing(self, table: str) -> Iterator[History]:
        """Have clients write to a new table. Raises TimeoutError."""
        there = self._there
        insist(there, partial(there.make_table, table), "a table can be made")
        clients = CLIENTS[there.engine](there, table)
        try:
            there.until(lambda: len(clients.history.acknowledged) > WRITES, "the cluster takes writes")
            yield clients.history
        finally:
            clients.stop()

    def _restore_stopped(self, table: str) -> None:
        """Stop the source under its clients: its copy must have the very last commits."""
        there = self._there
        with self._writing(table) as history:
            there.stop_source()
        restore = RESTORES.get(there.engine, Restore)(there, history, table, f"{self._seed} {table}", STOPPED)
        self.verdict.violations += restore.finish()
        self.verdict.restores.append(restore.title)
        there.start_source()

    def _backtrack(self, table: str) -> None:
        """Backtrack into the clients' writes, and then forward again: every instance must have just that moment."""
        there = self._there
        with self._writing(table) as history:
            middle = history.moment()
            there.until(lambda: len(history.acknowledged) > middle.acknowledged + WRITES, "more is written")
        for moment in (middle, history.moment()):
            title = f"by a backtrack to {moment.at:%H:%M:%S.%f}"[:-3]
            self.verdict.restores.append(title)
            there.rds.backtrack_db_cluster(DBClusterIdentifier=CLUSTER, BacktrackTo=moment.at, Force=True)
            there.wait()
            # The API drops the microseconds.
            since = history.moment_before(moment.at - timedelta(milliseconds=1))
            for instance in there.status()["instances"]:
                rows = insist(
                    there, partial(there.rows, instance["endpoint"], table), f"{instance['id']} answers"
                )
                wrong = history.violations_of_restored(rows, since, moment)
                self.verdict.violations += [
                    f"restored {title}, on {instance['id']}: {each}" for each in wrong
                ]

    def _strike(self, restore: Restore | None) -> None:
        """Cause a round's faults, and undo them. Raises TimeoutError."""
        nemesis, verdict = self._nemesis, self.verdict
        try:
            for _ in range(self._a_round):
                kind = nemesis.strike()
                verdict.faults, verdict.writer_kills = nemesis.done + self._upgraded, nemesis.writer_kills
                self._progress(verdict)
                if restore is not None:
                    restore.perhaps()
                # The next fault might mend a reader that has given its writer up.
                if kind == SLOW_REBOOT or self._enough(verdict):
                    break
        finally:
            nemesis.undo()

    def _settle(self, history: History) -> None:
        """Wait until the cluster is well, and each instance has what was acknowledged. Raises TimeoutError."""
        there = self._there
        there.until(there.is_well, "everything is available again, once nothing is broken any more")
        moment = history.moment()
        there.until(lambda: len(history.acknowledged) > moment.acknowledged, "the cluster takes writes again")
        servers = [item["id"] for item in there.status()["instances"]]

        def behind() -> str:
            lacks = history.behind(servers, moment)
            return ", ".join(f"{name} still lacks {count} writes" for name, count in lacks.items())

        if not wait_until(lambda: history.stale or not behind(), READY_SECONDS, LOOK_SECONDS, behind):
            self.verdict.violations.append(f"{behind()} that were acknowledged before all was well again")
        if self._upgrades is not None:
            self._upgraded = self._upgrades.ended()
            self.verdict.faults = self._nemesis.done + self._upgraded


def insist(there: Arena, action: Callable[[], T], what: str) -> T:
    """What an action returns, once the cluster answers. Raises TimeoutError."""
    found: list[T] = []

    def done() -> bool:
        with suppress(*there.refusals):
            found.append(action())
        return bool(found)

    there.until(done, what, ANSWER_SECONDS)
    return found[0]


def rows_of(there: Arena, endpoint: str, table: str) -> list[int] | None:
    """The table's final rows; None if the cluster doesn't answer."""
    try:
        return insist(there, partial(there.rows, endpoint, table), "the cluster answers")
    except TimeoutError:
        return None


@click.command("torture")
@click.option("--seed", type=int, help="Play the same faults again (default: another each time).")
@click.option("--minutes", type=click.FloatRange(0.1), help="How long.")
@click.option("--faults", type=click.IntRange(1), help=f"How many faults (default {DEFAULT_FAULTS}).")
@click.option(
    "--engine",
    type=click.Choice(list(ARENAS)),
    default=Arena.engine,
    show_default=True,
    help="An Aurora cluster, a Multi-AZ RDS instance (postgres), or a DSQL cluster.",
)
@click.option("--disk", is_flag=True, help="On disk, where flushes take time; not in memory.")
@click.option("--keep", is_flag=True, help="Keep the region's folder where something is wrong.")
def torture_command(
    *, seed: int | None, minutes: float | None, faults: int | None, engine: str, disk: bool, keep: bool
) -> None:
    """Break a cluster under load, again and again, and see that nothing that was acknowledged is lost.

    It writes through the cluster endpoint and reads from each instance. A reader that serves must have all writes
    of more than ten seconds ago, and a cluster that is restored to a moment all writes until then, and no later ones.
    It is also restored while it is stopped (DSQL: deleted), and Aurora MySQL is backtracked. An RDS instance and a DSQL
    cluster get bulk loads, and are restored to the moment at which their backup makes a new base.

    It works on a region of its own in a temporary folder, and ends it; yours is not touched. The seed decides
    what is broken and when. The exit code is 1 if something was lost, a reader was stale, or the cluster did not
    come back.
    """
    seed = random.SystemRandom().randrange(1 << 30) if seed is None else seed
    faults = DEFAULT_FAULTS if faults is None and minutes is None else faults
    console = Console(stderr=True)
    if client.find_running_region(Home(default_home())) is not None:
        console.print("Your own region runs too. It is not touched, but both share this machine.")
    with (
        console.status(f"seed {seed}: making a cluster") as status,
        arena(ARENAS[engine], memory=not disk) as there,
    ):
        ends = time.monotonic() + 60 * minutes if minutes is not None else None

        def enough(verdict: Verdict) -> bool:
            late = ends is not None and time.monotonic() > ends
            return late or (faults is not None and verdict.faults.total() >= faults)

        rounds = {0}

        def progress(verdict: Verdict) -> None:
            far = (
                f"seed {seed}: {verdict.faults.total()} faults, {verdict.writer_kills} took the writer, "
                f"{verdict.acknowledged} writes judged"
            )
            status.update(far)
            if not console.is_terminal and (number := verdict.faults.total() // ROUND) not in rounds:
                rounds.add(number)
                console.print(far)  # into a file, a line a round

        upgrades = Upgrades(there, seed) if engine == Arena.engine else None
        verdict = Play(there, seed, enough, progress, upgrades=upgrades, restores=True).go()
        there.kept = keep and bool(verdict.violations)
        if there.kept:
            console.print(f"The region's files stay in {there.home.folder}.")
    click.echo(verdict.text(seed))
    sys.exit(1 if verdict.violations else 0)

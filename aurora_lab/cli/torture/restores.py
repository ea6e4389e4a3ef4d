"""Restores of the cluster that `aurora-lab torture` breaks, while everything else goes on.

Each makes a cluster of what the tortured one had at a moment, reads it, and deletes it. Nobody expects it to be ready
while faults go on: it has to be soon after the last one.
"""

from __future__ import annotations

import contextlib
import random
import threading
from collections.abc import Callable, Hashable, Iterator
from datetime import datetime
from typing import TypeVar

from botocore.exceptions import ClientError

from aurora_lab.cli.torture.history import History, Moment
from aurora_lab.cli.torture.region import CLASS, CLUSTER, UNANSWERED, Arena

T = TypeVar("T")

MOMENT, SNAPSHOT = "moment", "snapshot"
NEW_BASE = "moment before a new base"
STOPPED = "stopped source"
EACH = 4
"""One in this many rounds has a restore to a moment; the second round has one from a snapshot."""
CHANCE = 0.2
"""The probability that a restore begins after a fault."""
MOMENT_SECONDS = 0.2
"""The longest time between two of the moments from which one is chosen."""
ASK_SECONDS = 0.3
MADE, GONE = "AlreadyExists", "NotFound"
"""In the code of an error: an earlier request arrived, though its answer did not."""
FAILED = frozenset({"failed", "incompatible-restore"})


def kind_of_restore(number: int, snapshots: bool = True) -> str | None:
    """What the restore of a round is made of; None if the round has none."""
    if number == EACH // 2:
        return SNAPSHOT if snapshots else MOMENT
    return MOMENT if number % EACH == 1 else None


class RestoreError(Exception):
    """What is wrong with a restore."""


class Restore:
    """One restore, in a thread of its own. It begins with `perhaps`, or at the latest with `finish`.

    This one restores an Aurora cluster; subclasses replace the methods that call the API.
    """

    snapshots = True
    """Whether the source has any."""

    def __init__(self, arena: Arena, history: History, table: str, seed: str, kind: str) -> None:
        self._arena, self._history, self._table = arena, history, table
        self._name = f"restored-{table.replace('_', '-')}{'-base' if kind == NEW_BASE else ''}"
        self._kind = kind
        # The thread has its own, so that the seed decides when it begins.
        self._random, self._chance = random.Random(seed), random.Random(f"{seed} begins")
        self._begun, self._over = threading.Event(), threading.Event()
        self._moments = [history.moment()]
        self._state: Hashable = None
        self._trouble = ""
        self.title = f"from a {arena.stopped} source" if kind == STOPPED else f"from a {kind}"
        self._found = ["it was given up"]
        """What is wrong; until something else is known, that nothing is."""
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def perhaps(self) -> None:
        """Begin with probability CHANCE."""
        if self._chance.random() < CHANCE:
            self._begun.set()

    def finish(self) -> list[str]:
        """Wait until it is done, and its cluster is deleted; returns what is wrong."""
        self._begun.set()
        try:
            self._arena.until(lambda: not self._thread.is_alive(), "it ends")
        except TimeoutError as error:
            self._found = [f"{error} ({self._state}); {self._trouble}"]
        self._over.set()
        return [f"restored {self.title}: {each}" for each in self._found]

    def _run(self) -> None:
        while not self._begun.wait(self._random.uniform(0.0, MOMENT_SECONDS)):
            self._moments.append(self._history.moment())
        try:
            begin = {SNAPSHOT: self._from_snapshot, STOPPED: self._from_stopped}.get(
                self._kind, self._to_moment
            )
            since, until = begin()
            self._insist(self._add_instance)
            rows = self._insist(self._read)
            self._insist(self._delete)
            self._found = self._history.violations_of_restored(rows, since, until)
        except RestoreError as error:
            self._found = [str(error)]

    def _insist(self, action: Callable[[], T]) -> T:
        """Repeat an action until the region, or the cluster, can do it. Raises RestoreError."""
        while not self._over.is_set():
            try:
                return action()
            except (*UNANSWERED, *self._arena.refusals) as error:
                self._trouble = str(error)
            self._over.wait(ASK_SECONDS)
        raise RestoreError(self._trouble)

    def _to_moment(self) -> tuple[Moment, Moment]:
        def ask() -> Moment:
            # A major upgrade begins a new backup.
            earliest = self._arena.earliest_restorable()
            possible = [each for each in self._moments if earliest and each.at > earliest]
            if self._kind == NEW_BASE:
                # Its replay needs the WAL that was written while that base was being copied.
                base = self._arena.newest_base()
                possible = [each for each in possible if each.at.timestamp() < base][-1:]
            chosen = self._random.choice(possible or [self._history.moment()])
            self._moments = [chosen]
            self._restore_to(chosen.at)
            self.title = f"to {chosen.at:%H:%M:%S.%f}"[:-3] + (
                " (before a new base)" if self._kind == NEW_BASE else ""
            )
            return chosen

        moment = self._insist(ask)
        return moment, moment

    def _from_stopped(self) -> tuple[Moment, Moment]:
        """The clients have ended, after their source."""
        latest, now = self._insist(self._arena.latest_of_stopped), self._history.moment()
        self._insist(lambda: self._restore_to(latest))
        return now if latest is None else self._history.moment_before(latest), now

    def _from_snapshot(self) -> tuple[Moment, Moment]:
        since = self._history.moment()

        def ask() -> Moment:
            status = self._snapshot_status()
            until = self._history.moment()
            self._look(status)
            if status != "available":
                raise OSError(f"the snapshot is {status}")
            self._restore_snapshot()
            return until

        self._insist(self._take_snapshot)
        return since, self._insist(ask)

    def _read(self) -> list[int]:
        status, endpoint = self._describe()
        self._look(status)
        if not endpoint:
            raise OSError("it has no endpoint yet")
        return self._arena.rows(endpoint, self._table)

    def _look(self, status: str) -> None:
        """Note a status. Raises RestoreError if it is a final one."""
        self._state = status
        if status in FAILED:
            raise RestoreError(f"its status is {status}")

    # The API.

    def _restore_to(self, moment: datetime | None) -> None:
        """Ask for a copy as of a moment, or of the latest restorable time."""
        when = {"RestoreToTime": moment} if moment else {"UseLatestRestorableTime": True}
        with already(MADE):
            self._arena.rds.restore_db_cluster_to_point_in_time(
                DBClusterIdentifier=self._name, SourceDBClusterIdentifier=CLUSTER, **when
            )

    def _take_snapshot(self) -> None:
        with already(MADE):
            self._arena.rds.create_db_cluster_snapshot(
                DBClusterIdentifier=CLUSTER, DBClusterSnapshotIdentifier=self._name
            )

    def _snapshot_status(self) -> str:
        found = self._arena.rds.describe_db_cluster_snapshots(DBClusterSnapshotIdentifier=self._name)
        return str(found["DBClusterSnapshots"][0]["Status"])

    def _restore_snapshot(self) -> None:
        with already(MADE):
            self._arena.rds.restore_db_cluster_from_snapshot(
                DBClusterIdentifier=self._name, SnapshotIdentifier=self._name, Engine=self._arena.engine
            )

    def _add_instance(self) -> None:
        with already(MADE):
            self._arena.rds.create_db_instance(
                DBInstanceIdentifier=f"{self._name}-1",
                DBClusterIdentifier=self._name,
                DBInstanceClass=CLASS,
                Engine=self._arena.engine,
            )

    def _describe(self) -> tuple[str, str]:
        """The copy's status and endpoint."""
        (made,) = self._arena.rds.describe_db_clusters(DBClusterIdentifier=self._name)["DBClusters"]
        return made["Status"], made["Endpoint"]

    def _delete(self) -> None:
        """Delete the restored cluster, and the snapshot. Raises one of UNANSWERED until it is gone."""
        rds = self._arena.rds
        with already(GONE):
            rds.delete_db_cluster_snapshot(DBClusterSnapshotIdentifier=self._name)
        with already(GONE):
            rds.delete_db_instance(DBInstanceIdentifier=f"{self._name}-1")
        with already(GONE):
            rds.delete_db_cluster(DBClusterIdentifier=self._name, SkipFinalSnapshot=True)
        with already(GONE):
            self._look(self._describe()[0])
            raise OSError("it is being deleted")


@contextlib.contextmanager
def already(word: str) -> Iterator[None]:
    """Take an error for an answer if its code has this word."""
    try:
        yield
    except ClientError as error:
        if word not in error.response["Error"]["Code"]:
            raise

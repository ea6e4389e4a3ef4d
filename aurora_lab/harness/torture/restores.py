"""Restores the torture target during faults, and checks the restored copy.

Each check restores the target to a point in time, reads the copy and deletes it. The copy needn't become available
while faults continue, but it must become available soon after the last one.
"""

import contextlib
import random
import threading
from collections.abc import Callable, Hashable, Iterator
from datetime import datetime

from botocore.exceptions import ClientError

from aurora_lab.harness.torture.history import History, HistoryPoint
from aurora_lab.harness.torture.target import CLUSTER_NAME, INSTANCE_CLASS, TRANSIENT_ERRORS, TortureTarget

POINT_IN_TIME = "moment"
SNAPSHOT = "snapshot"
BEFORE_NEW_BASE_BACKUP = "moment before a new base"
STOPPED_SOURCE = "stopped source"
FINAL_SNAPSHOT = "final snapshot"
ROUNDS_PER_RESTORE = 4
"""One in this many rounds has a point-in-time restore. The second round restores a snapshot."""
START_PROBABILITY = 0.2
"""The probability that a restore begins after a fault."""
MAX_SAMPLE_INTERVAL_SECONDS = 0.2
"""The longest time between two candidates for the recovery target."""
RETRY_DELAY_SECONDS = 0.3
# Substrings of the error codes that mean an earlier request succeeded, though its response was lost.
ALREADY_EXISTS = "AlreadyExists"
NOT_FOUND = "NotFound"

FAILED_STATUSES = frozenset({"failed", "incompatible-restore"})


def restore_kind_for_round(round_number: int, supports_snapshots: bool) -> str | None:
    """Return the kind of restore for a round, or None if the round has none."""
    if round_number == ROUNDS_PER_RESTORE // 2:
        return SNAPSHOT if supports_snapshots else POINT_IN_TIME
    return POINT_IN_TIME if round_number % ROUNDS_PER_RESTORE == 1 else None


def copy_name(table: str) -> str:
    """Return the identifier of the snapshot and the copy that check a table."""
    return f"restored-{table.replace('_', '-')}"


class RestoreError(Exception):
    """A restore has failed."""


class RestoreCheck:
    """Runs and checks one restore in a background thread. It starts at `maybe_start`, or at `finish` at the latest.

    This class restores an Aurora cluster. Subclasses override the methods that call the API.
    """

    supports_snapshots = True

    def __init__(self, target: TortureTarget, history: History, table: str, seed: str, kind: str) -> None:
        self._target = target
        self._history = history
        self._table = table
        self._name = copy_name(table) + ("-base" if kind == BEFORE_NEW_BASE_BACKUP else "")
        self._kind = kind
        # The thread has a separate generator, so that the seed alone determines when the restore starts.
        self._random = random.Random(seed)
        self._start_rng = random.Random(f"{seed} begins")
        self._started = threading.Event()
        self._cancelled = threading.Event()
        self._candidate_points = [history.current_point()]
        self._last_status: Hashable = None
        self._last_error = ""
        self.title = f"from a {target.stopped_label} source" if kind == STOPPED_SOURCE else f"from a {kind}"
        self._violations = ["the check ended without a result"]
        """The thread replaces this placeholder with its findings. If it crashes first, the placeholder is reported as a
        violation.
        """
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def maybe_start(self) -> None:
        """Start the restore with probability `START_PROBABILITY`."""
        if self._start_rng.random() < START_PROBABILITY:
            self._started.set()

    def finish(self) -> list[str]:
        """Wait until the copy has been checked and deleted, and return the violations."""
        self._started.set()
        try:
            self._target.wait_for(lambda: not self._thread.is_alive(), "the restore check finishes")
        except TimeoutError as error:
            self._violations = [f"{error} ({self._last_status}); {self._last_error}"]
        self._cancelled.set()
        return [f"restored {self.title}: {violation}" for violation in self._violations]

    def _run(self) -> None:
        while not self._started.wait(self._random.uniform(0.0, MAX_SAMPLE_INTERVAL_SECONDS)):
            self._candidate_points.append(self._history.current_point())
        try:
            restore = {
                SNAPSHOT: self._snapshot_and_restore,
                FINAL_SNAPSHOT: self._restore_when_available,
                STOPPED_SOURCE: self._restore_stopped_source,
            }.get(self._kind, self._restore_point_in_time)
            since, until = restore()
            self._retry(self._add_instance)
            rows = self._retry(self._read_restored_rows)
            self._retry(self._delete_copy)
            self._violations = self._history.find_restore_violations(rows, since, until)
        except RestoreError as error:
            self._violations = [str(error)]

    def _retry[T](self, action: Callable[[], T]) -> T:
        """Retry `action` on transient errors and return its result. Raise RestoreError if the check is cancelled."""
        while not self._cancelled.is_set():
            try:
                return action()
            except (*TRANSIENT_ERRORS, *self._target.client_errors) as error:
                self._last_error = str(error)
            self._cancelled.wait(RETRY_DELAY_SECONDS)
        raise RestoreError(self._last_error)

    def _restore_point_in_time(self) -> tuple[HistoryPoint, HistoryPoint]:
        def attempt() -> HistoryPoint:
            # A major upgrade starts a new backup, so points from before the upgrade may no longer be restorable.
            earliest = self._target.earliest_restorable_time()
            candidates = [point for point in self._candidate_points if earliest and point.at > earliest]
            if self._kind == BEFORE_NEW_BASE_BACKUP:
                # Recovery to this point needs the WAL that was written while the base backup was being copied.
                base_backup_time = self._target.newest_base_backup_time()
                candidates = [point for point in candidates if point.at.timestamp() < base_backup_time][-1:]
            chosen = self._random.choice(candidates or [self._history.current_point()])
            self._candidate_points = [chosen]
            self._request_restore(chosen.at)
            self.title = f"to {chosen.at:%H:%M:%S.%f}"[:-3] + (
                " (before a new base)" if self._kind == BEFORE_NEW_BASE_BACKUP else ""
            )
            return chosen

        point = self._retry(attempt)
        return point, point

    def _restore_stopped_source(self) -> tuple[HistoryPoint, HistoryPoint]:
        """Restore the latest state. By now the source has stopped, and so have its clients."""
        latest = self._retry(self._target.stopped_recovery_target)
        now = self._history.current_point()
        self._retry(lambda: self._request_restore(latest))
        return now if latest is None else self._history.point_at(latest), now

    def _snapshot_and_restore(self) -> tuple[HistoryPoint, HistoryPoint]:
        since = self._history.current_point()
        self._retry(self._take_snapshot)
        return since, self._restore_when_available()[1]

    def _restore_when_available(self) -> tuple[HistoryPoint, HistoryPoint]:
        """Restore the snapshot, which must have every write that has been acknowledged so far."""
        since = self._history.current_point()

        def attempt() -> HistoryPoint:
            status = self._snapshot_status()
            until = self._history.current_point()
            self._record_status(status)
            if status != "available":
                raise OSError(f"the snapshot is {status}")
            self._restore_snapshot()
            return until

        return since, self._retry(attempt)

    def _read_restored_rows(self) -> list[int]:
        status, endpoint = self._describe_copy()
        self._record_status(status)
        if not endpoint:
            raise OSError("the copy has no endpoint yet")
        return self._target.read_rows(endpoint, self._table)

    def _record_status(self, status: str) -> None:
        """Record a status. Raise RestoreError if it means that the restore has failed."""
        self._last_status = status
        if status in FAILED_STATUSES:
            raise RestoreError(f"its status is {status}")

    # API calls

    def _request_restore(self, restore_time: datetime | None) -> None:
        """Request a restore to `restore_time`, or to the latest restorable time if it is None."""
        params = {"RestoreToTime": restore_time} if restore_time else {"UseLatestRestorableTime": True}
        with ignore_error_code(ALREADY_EXISTS):
            self._target.rds.restore_db_cluster_to_point_in_time(
                DBClusterIdentifier=self._name, SourceDBClusterIdentifier=CLUSTER_NAME, **params
            )

    def _take_snapshot(self) -> None:
        with ignore_error_code(ALREADY_EXISTS):
            self._target.rds.create_db_cluster_snapshot(
                DBClusterIdentifier=CLUSTER_NAME, DBClusterSnapshotIdentifier=self._name
            )

    def _snapshot_status(self) -> str:
        response = self._target.rds.describe_db_cluster_snapshots(DBClusterSnapshotIdentifier=self._name)
        return str(response["DBClusterSnapshots"][0]["Status"])

    def _restore_snapshot(self) -> None:
        with ignore_error_code(ALREADY_EXISTS):
            self._target.rds.restore_db_cluster_from_snapshot(
                DBClusterIdentifier=self._name, SnapshotIdentifier=self._name, Engine=self._target.engine
            )

    def _add_instance(self) -> None:
        with ignore_error_code(ALREADY_EXISTS):
            self._target.rds.create_db_instance(
                DBInstanceIdentifier=f"{self._name}-1",
                DBClusterIdentifier=self._name,
                DBInstanceClass=INSTANCE_CLASS,
                Engine=self._target.engine,
            )

    def _describe_copy(self) -> tuple[str, str]:
        """Return the copy's status and endpoint."""
        (description,) = self._target.rds.describe_db_clusters(DBClusterIdentifier=self._name)["DBClusters"]
        return description["Status"], description["Endpoint"]

    def _delete_copy(self) -> None:
        """Delete the restored cluster and the snapshot. Raise one of `TRANSIENT_ERRORS` until the cluster is gone."""
        rds = self._target.rds
        with ignore_error_code(NOT_FOUND):
            rds.delete_db_cluster_snapshot(DBClusterSnapshotIdentifier=self._name)
        with ignore_error_code(NOT_FOUND):
            rds.delete_db_instance(DBInstanceIdentifier=f"{self._name}-1")
        with ignore_error_code(NOT_FOUND):
            rds.delete_db_cluster(DBClusterIdentifier=self._name, SkipFinalSnapshot=True)
        with ignore_error_code(NOT_FOUND):
            self._record_status(self._describe_copy()[0])
            raise OSError("the copy is being deleted")


@contextlib.contextmanager
def ignore_error_code(fragment: str) -> Iterator[None]:
    """Suppress a ClientError whose code contains `fragment`."""
    try:
        yield
    except ClientError as error:
        if fragment not in error.response["Error"]["Code"]:
            raise

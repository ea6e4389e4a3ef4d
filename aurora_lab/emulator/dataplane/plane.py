"""The engine-independent interface of a cluster's data plane, which the cluster's controller drives."""

import threading
from abc import ABC, abstractmethod
from collections.abc import Collection, Sequence
from pathlib import Path
from typing import Any, Protocol

lazy import psycopg

from aurora_lab.common.timeouts import wait_until
from aurora_lab.emulator.dataplane.cluster_servers import ClusterServers, EventMessages
from aurora_lab.emulator.dataplane.health_check import LagTracker, WalSample
from aurora_lab.emulator.dataplane.layout import ClusterLayout, WriterState
from aurora_lab.emulator.dataplane.quorum_commit import VolumeStatus
from aurora_lab.emulator.dataplane.rwlock import ReadWriteLock
from aurora_lab.emulator.dataplane.types import (
    ClusterError,
    InstanceSpec,
    MasterUser,
    Measurement,
    RestoreSource,
    TopologyRow,
)
from aurora_lab.emulator.dataplane.wal_archive import BackupArchive
from aurora_lab.emulator.dataplane.write_history import ANY_DATA, Period, Written
from aurora_lab.emulator.runtime.base import Server, kill_servers_below
from aurora_lab.emulator.runtime.cancellation import kill_processes_on_path

ABORT_READERS_TIMEOUT_SECONDS = 20.0


class BaseStorageNodes:
    """The interface of a volume's storage nodes. This base class represents a volume without any."""

    def inject_fault(self, node: str, kind: str) -> None:
        """Inject a fault into a node."""

    def clear_fault(self, node: str) -> None:
        """End a node's fault."""

    def faults(self) -> dict[str, str]:
        """Return the kind of fault of each node that has one."""
        return {}

    def stop(self) -> None:
        """Stop the nodes' processes."""

    def are_all_streaming(self, _wal_sample: WalSample) -> bool:
        """Return whether no node needs a restart."""
        return True


class ContinuousBackup(Protocol):
    """Archives a cluster's WAL or binlog, and creates its base backups."""

    @property
    def archive(self) -> BackupArchive: ...
    def archive_commits(self, writer: str | None) -> None:
        """Archive new WAL or binlog, up to every commit that was acknowledged before the call."""

    def export_image(self, target: Path, writer: str | None, until: float | None = None) -> None: ...
    def reconcile(self, earliest: float) -> bool:
        """Create a base backup if one is due, and prune the backup, keeping `earliest` and later times restorable.

        Return False if work remains, so that another call is needed even without new commits.
        """


class VolumeMonitor(ABC):
    """Maintains a running cluster's volume, and measures its size."""

    def __init__(self) -> None:
        self._used_bytes = 0
        self.zone_prefix = ""
        """The AWS Region's name, used as the prefix of AZ names."""

    def reconcile(self, _repair_seconds: float) -> list[str]:
        """Repair the volume, and return messages for the event log."""
        return []

    @abstractmethod
    def measure_size(self) -> None:
        """Update the size that `bytes_used` returns."""

    def bytes_used(self) -> tuple[int, int]:
        """Return the bytes that the volume doesn't share with another, and the LSN at which they were counted."""
        return self._used_bytes, 0

    def status(self, with_memory: bool = True) -> VolumeStatus | None:  # noqa: ARG002 - unused here, but subclasses need it
        """Return the storage nodes' status and LSNs, or None if the volume has no nodes."""
        return None


class ClusterPlane(ABC):
    """The servers of one cluster and their volume, below one folder.

    Every operation is idempotent and restartable: after a `kill -9` of the calling process at any point, the same
    call ends in the same good state. To that end, an incomplete data directory never has its final name (see
    `layout.py`), and `writer.json` names the writer.

    Operations that change roles or files run one at a time, except that several readers may start at once. All other
    methods may be called from any thread at any time. Instances are named by their resource ids.
    """

    max_replica_lag_ms: float
    """The maximum replica lag at which a reader serves clients."""

    def __init__(
        self,
        layout: ClusterLayout,
        servers: ClusterServers,
        nodes: BaseStorageNodes,
        backup: ContinuousBackup,
        volume_monitor: VolumeMonitor,
    ) -> None:
        self.layout = layout
        self.servers = servers
        self.nodes = nodes
        self.backup = backup
        self.volume_monitor = volume_monitor
        self._lock = ReadWriteLock()
        self._reader_locks: dict[str, threading.Lock] = {}
        """Serializes the operations on each reader."""
        self._starting_readers: set[str] = set()
        self._lag_tracker = LagTracker()
        self._published_topology = ""

    # The volume.

    @abstractmethod
    def create_volume(self, master: MasterUser, database: str | None = None) -> None:
        """Create the cluster volume, without any instance. Do nothing if it exists.

        The volume appears atomically, because the last step is a rename. Raise ClusterError, ServerStartError or
        ToolError.
        """

    @abstractmethod
    def restore_volume(self, source: RestoreSource, master: MasterUser, database: str | None = None) -> None:
        """Like `create_volume`, but from an image. Also raise BackupError."""

    @abstractmethod
    def has_volume(self) -> bool:
        """Return whether the volume exists."""

    def export_image(self, target: Path, until: float | None = None) -> None:
        """Create an image of the volume as it is now, or as it was at `until` (seconds since the epoch).

        The image has every commit acknowledged before the call. Raise BackupError, NoReadQuorumError or OSError, among
        others.
        """
        self.backup.export_image(target, self.servers.active_writer(), until)

    def backtrack(self, until: float, master: MasterUser, database: str | None = None) -> None:  # noqa: ARG002 - unused here, but subclasses need them
        """Rewind the volume in place to the time `until`. All servers stop, and readers must be copied again.

        The master user keeps the current password. If the volume was empty at that time, it gets that user and
        `database`. Raise BackupError, ServerStartError or ClusterError.
        """
        raise ClusterError("This engine doesn't support backtracking.")

    # Instances.

    @abstractmethod
    def start_writer(self, spec: InstanceSpec) -> EventMessages:
        """Start the writer, or adopt it if it is running, and wait until it accepts writes.

        Raise NoReadQuorumError, NotTheWriterError, ServerStartError or ClusterError.
        """

    def start_reader(self, spec: InstanceSpec, writer: InstanceSpec) -> EventMessages:
        """Make `spec` a reader that replicates from the running `writer`, whatever its previous role.

        Raise ServerStartError, NotReachableError, NotTheWriterError or ToolError.
        """
        with self._lock.shared(), self._reader_locks.setdefault(spec.name, threading.Lock()):
            self._starting_readers.add(spec.name)
            try:
                return self._start_reader(spec, writer.name)
            finally:
                self._starting_readers.discard(spec.name)

    @abstractmethod
    def _start_reader(self, spec: InstanceSpec, writer: str) -> EventMessages:
        """Start a reader by the fastest method that works. The last resort is a copy of the writer."""

    def stop(self, resource_id: str) -> None:
        """Stop an instance's server cleanly, if it runs."""
        self.servers.stop(resource_id.lower())

    def kill(self, resource_id: str) -> None:
        """Kill an instance's server, to simulate a machine that crashes."""
        self.servers.kill(resource_id.lower())

    def freeze(self, resource_id: str) -> None:
        """Suspend an instance's processes, to simulate a machine that hangs."""
        if (server := self.find_server(resource_id)) is not None:
            server.freeze()

    def thaw(self, resource_id: str) -> None:
        if (server := self.find_server(resource_id)) is not None:
            server.thaw()

    def is_running(self, resource_id: str) -> bool:
        """Return whether the instance's server is alive. A frozen one counts as alive."""
        return self.find_server(resource_id) is not None

    def find_server(self, resource_id: str) -> Server | None:
        """Return the instance's running server, even if an earlier region process started it."""
        return self.servers.find(resource_id.lower())

    def remove(self, resource_id: str, keep_volume: bool) -> None:
        """Stop an instance and remove its files.

        Pass `keep_volume` for the last instance of a cluster that continues to exist.
        """
        self.stop(resource_id)  # before taking the lock, which a step that waits for this server may hold
        name = resource_id.lower()
        # Removing a reader doesn't wait for another reader's copy, which may be waiting for a hung writer.
        lock = self._lock if keep_volume else self._lock.shared()
        with lock, self._reader_locks.setdefault(name, threading.Lock()):
            self.servers.kill(name)
            if keep_volume:
                self._detach_volume(name)
            self.servers.remove_data_dir(self.layout.data_dir(name))
            self.servers.remove_stale_files(*self.layout.stale_files(self.layout.data_dir(name)))
            for server_log in self.layout.instances.glob(f"{name}.log*"):
                server_log.unlink(missing_ok=True)
            self.servers.runtime.remove_tree(self.layout.state_dir(name))

    @abstractmethod
    def _detach_volume(self, name: str) -> None:
        """Preserve the volume of the last instance, which has been stopped."""

    # Roles.

    def promote(
        self,
        target: InstanceSpec,
        old_writer: InstanceSpec | None,
        planned: bool = False,
        reinitialize: bool = False,
    ) -> EventMessages:
        """Promote the reader `target` without losing a commit, and wait until it accepts writes.

        `target` need not be running. With `reinitialize`, or if it has no data, it is rebuilt from the volume. The
        old writer is fenced first: killed, or stopped cleanly if the failover is `planned`. If the caller dies,
        another call resumes the promotion. A call with a different target starts a new promotion.

        Raise ClusterError, NotReachableError or ServerStartError.
        """
        if old_writer is not None and not planned and self.layout.writer_state() != WriterState(target.name):
            # Kill the old writer before taking the lock. A thread that is copying a reader from a hung writer may
            # hold the lock.
            self.servers.kill(old_writer.name)
        self._abort_starting_readers()
        with self._lock:
            self._lag_tracker.reset()
            return self._promote_replica(
                target,
                old_writer.name if old_writer is not None else None,
                planned=planned,
                reinitialize=reinitialize,
            )

    @abstractmethod
    def _promote_replica(
        self, target: InstanceSpec, old_writer: str | None, *, planned: bool, reinitialize: bool
    ) -> EventMessages: ...

    def promoted_successor(self) -> str | None:
        """Return the instance that is promoted but not yet recorded as the writer, if any.

        Until then, no other instance may become the writer.
        """
        return None

    def repoint_readers(self, writer: InstanceSpec, reader_specs: Sequence[InstanceSpec]) -> Collection[str]:  # noqa: ARG002
        """Repoint running readers at a new writer, all at once. Return the names of those that now stream.

        Call `repoint_reader` for the others.
        """
        return ()

    def repoint_reader(self, reader: InstanceSpec, writer: InstanceSpec) -> EventMessages:
        """Repoint a reader at the new writer, and wait until it streams. Restart it only if necessary.

        Raise the errors of `start_reader`.
        """
        return self.start_reader(reader, writer)

    def publish_topology(self, topology: Sequence[TopologyRow]) -> None:
        """Update the file from which every instance reports the topology in SQL, if the cluster exists."""
        if not self.layout.folder.exists():
            return
        file, text = self._render_topology(topology)
        if text != self._published_topology:
            self.servers.runtime.write(file, text)
            self._published_topology = text

    @abstractmethod
    def _render_topology(self, topology: Sequence[TopologyRow]) -> tuple[Path, str]:
        """Return the path and the content of the topology file."""

    # Parameters.

    @abstractmethod
    def apply_parameters(self, spec: InstanceSpec) -> frozenset[str]:
        """Apply an instance's identifier and parameters, and return the names of those that need a restart.

        Raise ParameterError.
        """

    @abstractmethod
    def set_replica_lag(self, milliseconds: int) -> None:
        """Set the minimum time between a commit and its visibility on readers. Raise NotReachableError."""

    @abstractmethod
    def set_password(self, writer_resource_id: str, username: str, password: str) -> None:
        """Change a user's password on the writer. Raise NotReachableError or ClusterError."""

    def set_iam_login(self, writer_resource_id: str, username: str, enabled: bool) -> None:  # noqa: ARG002 - for subclasses
        """Make a user sign in with auth tokens, or stop doing so. Raise NotReachableError or ClusterError."""
        raise ClusterError("Only Aurora PostgreSQL has a master user with IAM authentication.")

    # Health checks and queries.

    @abstractmethod
    def measure(self, resource_id: str, brief: bool = False) -> Measurement:
        """Run an instance's health check and read its metrics. Raise NotReachableError within about 3 s.

        A brief measurement has only the role, LSN and lag; other fields are 0. It is cheap enough to take every second.

        A reader's lag is the time since a measurement first found the writer beyond the reader's current LSN, so its
        resolution is the interval between measurements. The lag grows on a reader that receives no WAL, unless the
        writer is idle.
        """

    def measure_idle(self, resource_id: str) -> Measurement:
        """Like `measure`, but cheaper for an instance that has probably been idle."""
        return self.measure(resource_id)

    @abstractmethod
    def connect(self, resource_id: str, dbname: str = "postgres") -> psycopg.Connection[Any]:
        """Open an autocommit connection to an instance as the administrator.

        Raise NotReachableError, or ClusterError if the engine isn't PostgreSQL.
        """

    def query_mysql(self, _resource_id: str, _sql: str, _values: Sequence[Any]) -> Sequence[Sequence[Any]]:
        """Run a statement as MySQL's administrator. Raise ClusterError if it fails, or the engine isn't MySQL."""
        raise ClusterError("A MySQL statement can't run on a PostgreSQL cluster.")

    def last_transaction(self, resource_id: str) -> str:
        """Return a value that changes whenever a transaction that wrote has ended. Raise ClusterError."""
        with self.connect(resource_id) as connection:
            return str(connection.execute("SELECT pg_current_snapshot()::text").fetchall()[0][0])

    def running_writer(self) -> str | None:
        writer = self.layout.writer_state().writer
        return writer if writer and self.is_running(writer) else None

    def write_position(self) -> str:
        """Return a value that separates earlier writes from later ones, or "" if it is unknown. Raise ClusterError."""
        writer = self.running_writer()
        return self.last_transaction(writer) if writer else ""

    def find_writes(self, periods: Sequence[Period], _ignored_tables: Collection[str]) -> list[Written]:
        """Return what was written between pairs of write positions. Raise ClusterError."""
        return [ANY_DATA] if any(start != end for start, end in periods) else []

    def count_deletions(self) -> dict[str, int] | None:
        """Return each relation's count of deleted rows, or None if it is unknown. Raise ClusterError."""
        return None

    def export_statistics(self) -> dict[Path, bytes]:
        """Return, by data directory, the statistics that a copy of the files would lack. Raise ClusterError."""
        return {}

    def last_wal_sample(self) -> WalSample | None:
        """Return the WAL sample from the writer's last measurement, if any."""
        return self._lag_tracker.last_sample

    # Lifecycle.

    def delete(self, keep_backup: bool = False) -> None:
        """Kill all servers and remove everything, including the volume."""
        for name in self.layout.instance_names():
            self.servers.kill(name)  # A step that waits for one of them may hold the lock.
        with self._lock:
            if not keep_backup:
                self.backup.archive.delete()
            if self.layout.folder.exists():
                self.kill_all()
                self.servers.runtime.remove_tree(self.layout.folder)

    def kill_all(self) -> None:
        """Kill all servers and storage nodes."""
        for name in self.layout.instance_names():
            self.servers.kill(name)
        kill_servers_below(self.servers.runtime, self.layout.folder)
        self.nodes.stop()
        self.close()

    def abort_operation(self, reader: str | None = None) -> None:
        """Abort another thread's operation on `reader` or, if that is None, a running restore or base backup."""
        layout = self.layout
        runtime = self.servers.runtime
        if reader is not None:
            kill_processes_on_path(runtime, layout.data_dir(reader.lower()))
            return
        for folder in (*layout.volume.glob("*.new-*"), self.backup.archive.folder / "bases"):
            kill_processes_on_path(runtime, folder)
        # Remove partial files, so that no time is spent flushing them.
        self.servers.remove_stale_files(*layout.volume.glob("*.new-*"))

    def close(self) -> None:
        """Close the administrator's connections. The servers keep running."""
        self.servers.sessions.close()

    def _abort_starting_readers(self) -> None:
        """Kill the readers that are starting, if their writer is dead.

        Otherwise they would wait for the dead writer, and block the start of the next one. They are started again once
        there is a writer.
        """
        writer = self.layout.writer_state().writer
        if writer is None or self.servers.find(writer) is not None:
            return

        def kill_and_check() -> bool:
            # Kill them at every poll, because a failed start falls back to other methods.
            for name in list(self._starting_readers):
                self.servers.kill(name)
            return not self._starting_readers

        wait_until(kill_and_check, ABORT_READERS_TIMEOUT_SECONDS, 0.05)

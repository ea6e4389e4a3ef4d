"""The data plane of one cluster: what the region's worker drives, whichever engine its servers run."""

from __future__ import annotations

import threading
from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path
from time import monotonic, time
from types import TracebackType
from typing import Any, Protocol

from aurora_lab.emulator.dataplane.archive import Archive
from aurora_lab.emulator.dataplane.cluster_servers import ClusterServers, Notes
from aurora_lab.emulator.dataplane.layout import Layout, Writership
from aurora_lab.emulator.dataplane.quorum import VolumeStatus
from aurora_lab.emulator.dataplane.servers import Servers
from aurora_lab.emulator.dataplane.types import (
    ClusterError,
    InstanceSpec,
    Master,
    Measurement,
    Source,
    TopologyRow,
)
from aurora_lab.emulator.runtime.base import Server
from aurora_lab.emulator.runtime.later import psycopg
from aurora_lab.emulator.runtime.patience import wait_until
from aurora_lab.emulator.runtime.unwanted import end_work

GIVE_WAY_SECONDS = 20.0


class Nodes:
    """The storage nodes of a volume; these are none, for a volume that is one copy on this machine's disk."""

    def fault(self, node: str, action: str) -> None:
        """Hit a node."""

    def undo(self, node: str) -> None:
        """Bring it back."""

    def stop(self) -> None:
        """End the nodes' processes."""

    def complete(self, _pulse: Pulse) -> bool:
        """Whether none has to be brought back."""
        return True


class Backup(Protocol):
    """The continuous backup."""

    @property
    def archive(self) -> Archive: ...
    def take(self, writer: str | None) -> None:
        """Copy new log: afterwards the backup has every commit that was acknowledged before the call."""

    def export(self, target: Path, writer: str | None, until: float | None = None) -> None: ...
    def tend(self, earliest: float) -> bool:
        """Make a newer base if one is due, and remove what no restore from `earliest` on needs.

        False if it has to be called again even if no more log comes.
        """


class Watch(ABC):
    """Looks after the volume while the cluster runs, and knows its size."""

    def __init__(self) -> None:
        self._used = 0
        self.zones = ""
        """The prefix of an AZ's letter: the name of the AWS Region."""

    def tend(self, _repair_seconds: float) -> list[str]:
        """Repair what is broken; returns notes."""
        return []

    @abstractmethod
    def measure_bytes(self) -> None:
        """Count the volume's bytes."""

    def bytes_used(self) -> tuple[int, int]:
        """Bytes that the volume doesn't share with another, and the log position of that count."""
        return self._used, 0

    def status(self, memory: bool = True) -> VolumeStatus | None:  # noqa: ARG002 - storage nodes have some
        """The storage nodes and log positions now; None where there are no nodes."""
        return None


class ClusterPlane(ABC):
    """The servers of one cluster and their volume, below one folder.

    Every operation is idempotent and restartable: after a `kill -9` of the calling process at any point, the
    same call ends in the same good state. For that, an unfinished data directory never has its final name
    (see `layout.py`), and `writer.json` names the writer.

    Operations that change roles or files run one at a time, except that several readers may be made at once.
    The others may be called from any thread at any time. Instances are named by their resource ids.
    """

    stale_ms: float
    """How far behind its writer a reader may be and still serve clients."""

    def __init__(
        self, layout: Layout, servers: ClusterServers, nodes: Nodes, backup: Backup, watch: Watch
    ) -> None:
        self.layout = layout
        self.servers = servers
        self.nodes = nodes
        self.backup = backup
        self.watch = watch
        self._lock = RoleLock()
        self._readers: dict[str, threading.Lock] = {}
        """A lock for each reader: it has one operation at a time."""
        self._making: set[str] = set()
        """Readers that are being started."""
        self._lag = Lag()
        self._published = ""

    # The volume.

    @abstractmethod
    def create_volume(self, master: Master, database: str | None = None) -> None:
        """Make the cluster volume, without any instance. Does nothing if it exists.

        Until the last step, a rename, there is none. Raises ClusterError, ServerStartError, ToolError.
        """

    @abstractmethod
    def restore_volume(self, source: Source, master: Master, database: str | None = None) -> None:
        """As `create_volume`, from an image. Raises BackupError, ClusterError, ServerStartError, ToolError."""

    @abstractmethod
    def has_volume(self) -> bool:
        """Whether the volume exists."""

    def export(self, target: Path, until: float | None = None) -> None:
        """Make `target` an image of the volume as it is now, or was at `until` (seconds since the epoch).

        It has every commit acknowledged before the call. Raises BackupError, NoReadQuorumError, OSError …
        """
        self.backup.export(target, self.servers.open_writer(), until)

    def backtrack(self, until: float, master: Master, database: str | None = None) -> None:  # noqa: ARG002 - few can
        """Set the volume back to a moment, in place. Ends all servers; readers have to be copied again.

        The master user keeps the present password. If the volume was empty then, it gets that user and `database`.
        Raises BackupError, ServerStartError, ClusterError.
        """
        raise ClusterError("Volumes of this engine can't be set back in place.")

    # Instances.

    @abstractmethod
    def start_writer(self, spec: InstanceSpec) -> Notes:
        """Start the writer, or adopt it if it runs already; returns when it accepts writes.

        Raises NoReadQuorumError, NotTheWriterError, ServerStartError, ClusterError.
        """

    def start_reader(self, spec: InstanceSpec, writer: InstanceSpec) -> Notes:
        """Make `spec` a reader that follows the running `writer`, whatever it was before.

        Raises ServerStartError, NotReachableError, NotTheWriterError, ToolError.
        """
        with self._lock.shared(), self._readers.setdefault(spec.name, threading.Lock()):
            self._making.add(spec.name)
            try:
                return self._start_reader(spec, writer.name)
            finally:
                self._making.discard(spec.name)

    @abstractmethod
    def _start_reader(self, spec: InstanceSpec, writer: str) -> Notes:
        """Take the quickest way that works; at worst, copy the writer."""

    def stop(self, resource_id: str, mode: str = "fast") -> None:
        """Stop an instance's server cleanly, if it runs."""
        self.servers.stop(resource_id.lower(), mode)

    def kill(self, resource_id: str) -> None:
        """End an instance's server at once, like a machine that crashes."""
        self.servers.kill(resource_id.lower())

    def freeze(self, resource_id: str) -> None:
        """Halt an instance's processes, like a machine that hangs."""
        if (server := self.server(resource_id)) is not None:
            server.freeze()

    def thaw(self, resource_id: str) -> None:
        if (server := self.server(resource_id)) is not None:
            server.thaw()

    def running(self, resource_id: str) -> bool:
        """Whether the instance's server is alive; a frozen one is."""
        return self.server(resource_id) is not None

    def server(self, resource_id: str) -> Server | None:
        """The instance's running server, even if a dead region started it."""
        return self.servers.find(resource_id.lower())

    def remove(self, resource_id: str, keep_volume: bool) -> None:
        """Stop an instance and remove its files.

        `keep_volume`: it is the last instance of a living cluster, whose volume stays.
        """
        with self._lock:
            name = resource_id.lower()
            self.stop(resource_id)
            self.servers.kill(name)
            if keep_volume:
                self._keep_volume(name)
            self.servers.discard(self.layout.data(name))
            self.servers.sweep(*self.layout.rubbish(self.layout.data(name)))
            for log in self.layout.instances.glob(f"{name}.log*"):
                log.unlink(missing_ok=True)
            self.servers.runtime.remove_tree(self.layout.side(name))

    @abstractmethod
    def _keep_volume(self, name: str) -> None:
        """Take the volume from the last instance, which has been stopped."""

    # Roles.

    def promote(
        self, target: InstanceSpec, old: InstanceSpec | None, planned: bool = False, afresh: bool = False
    ) -> None:
        """Make the reader `target` the writer, without losing a commit; returns when it accepts writes.

        `target` need not run. If it has no data, or with `afresh`, its data are made from the volume. `old`
        is fenced first: killed, or stopped cleanly if the failover is `planned`. After the caller has died,
        another call continues the promotion; a call for another target starts over with that one.

        Raises ClusterError, NotReachableError, ServerStartError.
        """
        if old is not None and not planned and self.layout.writership() != Writership(target.name):
            # Before the lock, which may be held by a reader that is being made from a hanging writer.
            self.servers.kill(old.name)
        self._give_way()
        with self._lock:
            self._lag.forget()
            self._promote(target, old.name if old is not None else None, planned=planned, afresh=afresh)

    @abstractmethod
    def _promote(self, target: InstanceSpec, old: str | None, *, planned: bool, afresh: bool) -> None: ...

    def promoted(self) -> str | None:
        """The instance that has been promoted, but is not the writer yet: no other may be promoted until it is."""
        return None

    def announce(self, writer: InstanceSpec, followers: Sequence[InstanceSpec]) -> Collection[str]:  # noqa: ARG002
        """Lead running readers to their new writer, all at once. Returns who follows; `follow` is for the rest."""
        return ()

    def follow(self, reader: InstanceSpec, writer: InstanceSpec) -> Notes:
        """Point a reader at the new writer; returns when it streams. It is only restarted if it can't follow.

        Raises the same as `start_reader`.
        """
        return self.start_reader(reader, writer)

    def publish(self, topology: Sequence[TopologyRow]) -> None:
        """Replace the file from which every instance tells SQL the cluster's instances, if the cluster exists."""
        if not self.layout.folder.exists():
            return
        file, text = self._topology(topology)
        if text != self._published:
            self.servers.runtime.write(file, text)
            self._published = text

    @abstractmethod
    def _topology(self, topology: Sequence[TopologyRow]) -> tuple[Path, str]:
        """That file, and its content."""

    # Parameters.

    @abstractmethod
    def apply(self, spec: InstanceSpec) -> frozenset[str]:
        """Apply an instance's identity and parameters. Returns the names that need a restart. Raises ParameterError."""

    @abstractmethod
    def set_replica_lag(self, milliseconds: int) -> None:
        """Set the minimum time between a writer's commit and its visibility on readers. Raises NotReachableError."""

    @abstractmethod
    def set_password(self, writer_resource_id: str, username: str, password: str) -> None:
        """Change a user's password on the writer. Raises NotReachableError, ClusterError."""

    # Looking.

    @abstractmethod
    def measure(self, resource_id: str, brief: bool = False) -> Measurement:
        """Measure the instance. Raises NotReachableError within about three seconds.

        A brief measurement has only role, position and lag (all else is 0): it is taken every second, and the
        rest costs more.

        A reader's lag is the time since a measurement first found the writer beyond the reader's present
        position. It is exact to the time between two measurements. It grows on a reader that receives
        nothing, but not while the writer is idle.
        """

    def measure_quiet(self, resource_id: str) -> Measurement:
        """As `measure`, for an instance in which probably nothing has happened."""
        return self.measure(resource_id)

    @abstractmethod
    def connect(self, resource_id: str, dbname: str = "postgres") -> psycopg.Connection[Any]:
        """The administrator's new connection to an instance (autocommit). Raises NotReachableError, and ClusterError if
        the servers aren't PostgreSQL's.
        """

    def mysql_rows(self, _resource_id: str, _sql: str, _values: Sequence[Any]) -> Sequence[Sequence[Any]]:
        """Run a statement as MySQL's administrator. Raises ClusterError, also if the servers aren't MySQL's."""
        raise ClusterError("This cluster's servers are PostgreSQL's.")

    def pulse(self) -> Pulse | None:
        """The writer's last measurement, if any."""
        return self._lag.pulse

    # The plane itself.

    def delete(self, keep_backup: bool = False) -> None:
        """End all servers and remove everything, including the volume."""
        with self._lock:
            if not keep_backup:
                self.backup.archive.delete()
            if not self.layout.folder.exists():
                return
            for name in self.layout.names():
                self.servers.kill(name)
            for server in self.servers.runtime.strays(self.layout.folder, ()):
                server.kill()
            self.nodes.stop()
            self.close()
            self.servers.runtime.remove_tree(self.layout.folder)

    def abandon(self, reader: str | None = None) -> None:
        """Make what another thread is doing for a reader fail; without one, a restore or a base of the backup."""
        layout, runtime = self.layout, self.servers.runtime
        if reader is not None:
            end_work(runtime, layout.data(reader.lower()))
            return
        for folder in (*layout.volume.glob("*.new-*"), self.backup.archive.folder / "bases"):
            end_work(runtime, folder)
        self.servers.sweep(*layout.volume.glob("*.new-*"))  # Nothing is left to be flushed.

    def close(self) -> None:
        """Close the administrator's connections; the servers go on running."""
        self.servers.sessions.close()

    def _give_way(self) -> None:
        """End the readers that are being started if their writer is dead: they would wait for it, and the
        next writer would wait for them. They are started again when there is a writer.
        """
        writer = self.layout.writership().writer
        if writer is None or self.servers.find(writer) is not None:
            return

        def gone() -> bool:
            for name in list(self._making):  # Repeated, because a failed start is tried in other ways.
                self.servers.kill(name)
            return not self._making

        wait_until(gone, GIVE_WAY_SECONDS, 0.05)


# A lock for roles: one thread changes them, or several work under them.


class RoleLock:
    """Held by one thread alone (`with lock:`), or by several at once (`with lock.shared():`).

    The thread that holds it alone may take it again, either way. A waiting change of roles goes before new
    sharers, so a failover doesn't wait for readers that are still to be made.
    """

    def __init__(self) -> None:
        self._condition = threading.Condition()
        self._owner: int | None = None
        self._depth = 0
        self._sharers = 0
        self._waiting = 0

    def __enter__(self) -> None:
        me = threading.get_ident()
        with self._condition:
            if self._owner != me:
                self._waiting += 1
                try:
                    self._condition.wait_for(lambda: self._owner is None and not self._sharers)
                finally:
                    self._waiting -= 1
                self._owner = me
            self._depth += 1

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        with self._condition:
            self._depth -= 1
            if not self._depth:
                self._owner = None
                self._condition.notify_all()

    @contextmanager
    def shared(self) -> Iterator[None]:
        with self._condition:
            mine = self._owner == threading.get_ident()
            if not mine:
                self._condition.wait_for(lambda: self._owner is None and not self._waiting)
                self._sharers += 1
        try:
            yield
        finally:
            if not mine:
                with self._condition:
                    self._sharers -= 1
                    self._condition.notify_all()


# Measures instances, and readers' lag: the time since the writer was at the reader's present position.

_KEPT = 600
MEASURE_SECONDS = 1.0
"""How long a measurement may take on a connection that is open; opening one may take two seconds more."""
_MEASURE = """
    SELECT reader,
           (CASE WHEN reader THEN coalesce(pg_last_wal_replay_lsn(), '0/0') ELSE pg_current_wal_flush_lsn() END
            - '0/0')::bigint,
           CASE WHEN NOT reader THEN (
               SELECT string_agg(concat_ws(' ', application_name, state, flush_lsn), ', ' ORDER BY pid)
               FROM pg_stat_replication WHERE usename = 'rdsrepladmin'
           ) END,
           reader AND NOT EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming')
    FROM (SELECT pg_is_in_recovery() AS reader) AS r
"""
_COUNTS = """
    SELECT (SELECT count(*) FROM pg_stat_activity
            WHERE backend_type = 'client backend' AND usename <> 'rdsadmin'),
           (SELECT coalesce(sum(blks_read), 0)::bigint FROM pg_stat_database WHERE datname <> 'rdsadmin'),
           {writes}, wal_bytes::bigint
    FROM pg_stat_wal
"""
_LOG_WRITES = "wal_write"
_LOG_WRITES_SINCE_18 = "(SELECT coalesce(sum(writes), 0)::bigint FROM pg_stat_io WHERE object = 'wal')"


@dataclass(frozen=True, slots=True)
class Pulse:
    """The writer's last measurement. If the next one is equal, nothing has been written since."""

    lsn: int
    followers: str
    """The servers that receive its log, and how far each has flushed it."""
    at: float = field(compare=False)
    """The time of the measurement, in seconds since the epoch."""


class Lag:
    """Remembers when the writer's log reached each position. Safe to share between threads."""

    def __init__(self) -> None:
        self._written: deque[tuple[float, int]] = deque(maxlen=_KEPT)
        self.pulse: Pulse | None = None
        self.traces: dict[str, tuple[object, Measurement]] = {}
        """By instance, its last measurement if that was a quiet one, with the server's trace just before."""

    def note(self, lsn: int, followers: str = "", asked: float = 0.0) -> None:
        """Record that the writer's log has reached `lsn`."""
        self._written.append((monotonic(), lsn))
        self.pulse = Pulse(lsn, followers, asked)

    def of(self, lsn: int) -> float:
        """Milliseconds since the writer was first seen beyond `lsn`; 0 if it never was."""
        for at, written in list(self._written):
            if written > lsn:
                return (monotonic() - at) * 1000
        return 0.0

    def forget(self) -> None:
        """Start again, after a change of the writer."""
        self._written.clear()
        self.pulse = None


def measure(servers: Servers, lag: Lag, name: str, brief: bool) -> Measurement:
    """Measure an instance. Raises NotReachableError."""
    server = servers.need(name)
    lag.traces.pop(name, None)
    asked = time()
    ((reader, lsn, followers, alone),) = servers.sessions.rows(name, _MEASURE, seconds=MEASURE_SECONDS)
    if not reader:
        lag.note(lsn, followers or "", asked)
    behind = lag.of(lsn) if reader else None
    stuck = "it receives no log" if alone else ""
    if brief:
        return Measurement(reader, lsn, behind, 0, 0, stuck=stuck)
    # Memory first, because the queries below increase it.
    memory, cpu = server.memory(), server.cpu_seconds()
    writes = _LOG_WRITES if servers.template.facts().major < 18 else _LOG_WRITES_SINCE_18
    ((connections, pages, log_writes, log_bytes),) = servers.sessions.rows(
        name, _COUNTS.format(writes=writes), seconds=MEASURE_SECONDS
    )
    return Measurement(reader, lsn, behind, connections, memory, cpu, pages, log_writes, log_bytes, stuck)


def measure_quiet(servers: Servers, lag: Lag, name: str) -> Measurement:
    """Repeat the last measurement if the server's trace is the same: a new session would take it 20 ms."""
    server = servers.need(name)
    asked, trace, pulse = time(), server.trace(), lag.pulse
    before, found = lag.traces.get(name, (None, None))
    if found is None or trace is None or trace != before or pulse is None:
        found = measure(servers, lag, name, brief=False)
        if found.calm:
            lag.traces[name] = (trace, found)
        return found
    if not found.in_recovery:
        lag.pulse = replace(pulse, at=asked)
    return replace(found, cpu_seconds=server.cpu_seconds())

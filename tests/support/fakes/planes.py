"""In-memory data planes for `FakeRegion`. test_plane_contract.py compares `FakePlane` with the real one."""

import json
import threading
from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path
from time import time
from types import SimpleNamespace

from aurora_lab.emulator.dataplane.health_check import WalSample
from aurora_lab.emulator.dataplane.quorum_commit import NODE_NAMES, NodeStatus, VolumeStatus
from aurora_lab.emulator.dataplane.rds_plane import RdsInstancePlane
from aurora_lab.emulator.dataplane.types import (
    ClusterError,
    InstanceSpec,
    MasterUser,
    Measurement,
    NotReachableError,
    NotTheWriterError,
    RestoreSource,
    TopologyRow,
)
from aurora_lab.emulator.runtime.base import ServerSpec
from support.fakes.runtime import FakeServer

_thread_state = threading.local()


@contextmanager
def track_transaction(transaction: AbstractContextManager[None]) -> Iterator[None]:
    """Wrap a store transaction, so that `_assert_outside_transaction` can detect it."""
    _thread_state.depth = getattr(_thread_state, "depth", 0) + 1
    try:
        with transaction:
            yield
    finally:
        _thread_state.depth -= 1


def _assert_outside_transaction() -> None:
    """Assert that no transaction is open. Querying a container can take 30 s, and would block all other threads."""
    assert not getattr(_thread_state, "depth", 0), "a server was queried inside a transaction of the store"


class FakePlane:
    """An in-memory fake of a cluster's data plane: its servers and its volume."""

    max_replica_lag_ms = 10_000.0

    def __init__(self) -> None:
        self.servers = SimpleNamespace(replica_lag_ms=0)
        self.started_servers: dict[str, FakeServer] = {}
        self.volume = False
        self.lag_ms = 1.0
        self.writer: str | None = None
        self.passwords: dict[str, str] = {}
        self.iam_users: set[str] = set()
        self.exported: list[Path] = []
        self.topology: Sequence[TopologyRow] = ()
        self.node_faults: dict[str, str] = {}
        self.nodes = SimpleNamespace(
            stop=lambda: None,
            are_all_streaming=lambda _wal_sample: True,
            faults=self.node_faults.copy,
            inject_fault=self.node_faults.__setitem__,
            clear_fault=lambda node: self.node_faults.pop(node, None),
        )
        self.volume_monitor = SimpleNamespace(
            zone_prefix="",
            reconcile=lambda _seconds: (),
            status=self._volume_status,
            bytes_used=lambda: (0, 0),
            measure_size=lambda: None,
        )
        created_at = time()
        manifest = SimpleNamespace(latest=float("inf"), bases=(), limits={})
        archive = SimpleNamespace(
            lock=threading.RLock(),
            restore_window=lambda: (0.0, created_at),
            manifest=lambda: manifest,
            extend_restore_window=lambda _latest: None,
            emit_shrink_event=lambda _earliest, _emit: None,
            delete=lambda: None,
        )
        self.backup = SimpleNamespace(
            reconcile=lambda _earliest: True, archive_commits=lambda _writer: None, archive=archive
        )

    def create_volume(self, master: MasterUser, _database: str | None = None) -> None:
        self.volume = True
        if master.uses_iam:
            self.iam_users.add(master.username)
        else:
            self.passwords.setdefault(master.username, master.password)

    def restore_volume(self, _source: RestoreSource, master: MasterUser, database: str | None = None) -> None:
        self.create_volume(master, database)

    def abort_operation(self, _reader: str | None = None) -> None:
        """Do nothing, because no step of a fake takes long."""

    def export_image(self, target: Path, _until: float | None = None) -> None:
        if not self.volume:
            raise ClusterError("There is no volume.")
        # A cluster whose instances are deleted still has its volume, from which a final snapshot is taken.
        if self.writer is not None and not self.is_running(self.writer):
            raise NotReachableError("The writer does not run.")
        target.mkdir(parents=True, exist_ok=True)
        self.exported.append(target)

    def start_writer(self, spec: InstanceSpec) -> tuple[str, ...]:
        if not self.volume:
            raise ClusterError("There is no volume.")
        if self.writer not in (None, spec.name):
            raise NotTheWriterError("Another instance is the writer.")
        self.writer = spec.name
        self._ensure_started(spec.name)
        return ()

    def start_reader(self, spec: InstanceSpec, writer: InstanceSpec) -> tuple[str, ...]:
        if self.writer != writer.name:
            raise NotTheWriterError("That instance is not the writer.")
        if not self.is_running(writer.name):
            raise NotReachableError("The writer does not run.")
        self._ensure_started(spec.name)
        self.started_servers[spec.name].stuck = ""
        return ()

    repoint_reader = start_reader

    def repoint_readers(self, _writer: InstanceSpec, _reader_specs: Sequence[InstanceSpec]) -> Sequence[str]:
        """Do nothing, because fake readers don't connect to the writer."""
        return ()

    def promote(
        self,
        target: InstanceSpec,
        old_writer: InstanceSpec | None,
        planned: bool = False,
        reinitialize: bool = False,
    ) -> tuple[str, ...]:
        assert not (planned and reinitialize)
        if old_writer is not None:
            self.stop(old_writer.name)
        self.writer = target.name
        self._ensure_started(target.name)
        return ()

    def promoted_successor(self) -> str | None:
        return None

    def stop(self, name: str, _mode: str = "fast") -> None:
        if (server := self.started_servers.pop(name.lower(), None)) is not None:
            server.kill()

    kill = stop

    def freeze(self, name: str) -> None:
        self.started_servers[name.lower()].frozen = True

    def thaw(self, name: str) -> None:
        if (server := self.find_server(name)) is not None:
            server.frozen = False

    def find_server(self, name: str) -> FakeServer | None:
        _assert_outside_transaction()
        server = self.started_servers.get(name.lower())
        return server if server is not None and server.is_running() else None

    def is_running(self, name: str) -> bool:
        return self.find_server(name) is not None

    def remove(self, name: str, keep_volume: bool) -> None:
        self.stop(name)
        if self.writer == name.lower():
            self.volume, self.writer = keep_volume, None

    def measure(self, name: str, brief: bool = False) -> Measurement:
        server = self.find_server(name)
        if server is not None:
            server.health_checks += 1
        if server is None or server.frozen:
            raise NotReachableError("It does not answer.")
        is_reader = self.writer != name.lower()
        return Measurement(
            is_reader,
            1000,
            self.lag_ms if is_reader else None,
            0,
            0 if brief else 1 << 20,
            stuck=server.stuck,
        )

    measure_idle = measure

    def last_wal_sample(self) -> WalSample | None:
        """Return no sample, so that the volume is reconciled on every pass."""
        return None

    def apply_parameters(self, _spec: InstanceSpec) -> frozenset[str]:
        return frozenset()

    def set_password(self, _writer: str, username: str, password: str) -> None:
        self.passwords[username] = password

    def set_iam_login(self, _writer: str, username: str, enabled: bool) -> None:
        if enabled:
            self.iam_users.add(username)
            self.passwords.pop(username, None)
        else:
            self.iam_users.discard(username)

    def set_replica_lag(self, milliseconds: int) -> None:
        self.servers.replica_lag_ms = milliseconds

    def publish_topology(self, topology: Sequence[TopologyRow]) -> None:
        self.topology = topology

    def delete(self, keep_backup: bool = False) -> None:
        del keep_backup
        for name in list(self.started_servers):
            self.stop(name)
        self.volume, self.writer = False, None

    def kill_all(self) -> None:
        for name in list(self.started_servers):
            self.kill(name)

    def close(self) -> None:
        """Do nothing. The servers keep running."""

    def _ensure_started(self, name: str) -> None:
        if not self.is_running(name):
            self.started_servers[name] = FakeServer(ServerSpec(name, Path(), Path(name), 0))

    def _volume_status(self, with_memory: bool = True) -> VolumeStatus:
        nodes = tuple(
            NodeStatus(name, name[0], "in-sync", 1000, 1 if with_memory else 0) for name in NODE_NAMES
        )
        return VolumeStatus(1, nodes, 1000, 1000, 1000)


class FakeRdsPlane(FakePlane, RdsInstancePlane):  # type: ignore[misc]
    """The fake servers of a replication group."""

    def __init__(self) -> None:
        super().__init__()
        self.restored: list[Path] = []
        self.parameters: dict[str, dict[str, str]] = {}
        """For each server, the parameters that it was last started with or has reloaded since."""
        self.synchronous_standby: str | None = None

    def restore_volume(self, source: RestoreSource, master: MasterUser, database: str | None = None) -> None:
        self.restored.append(source.image)
        super().restore_volume(source, master, database)

    def start_writer(self, spec: InstanceSpec) -> tuple[str, ...]:
        if not self.is_running(spec.name):
            self.parameters[spec.name] = dict(spec.parameters)
        return super().start_writer(spec)

    def start_reader(self, spec: InstanceSpec, writer: InstanceSpec) -> tuple[str, ...]:
        if not self.is_running(spec.name):
            self.parameters[spec.name] = dict(spec.parameters)
        return super().start_reader(spec, writer)

    def apply_parameters(self, spec: InstanceSpec) -> frozenset[str]:
        if self.is_running(spec.name):
            self.parameters[spec.name] = dict(spec.parameters)
        return frozenset()

    def set_synchronous_standby(self, primary: str, standby: str | None) -> None:
        if standby is not None and not self.is_running(standby):
            raise NotReachableError(f"The standby of {primary} does not stream.")
        self.synchronous_standby = standby

    def drop_aurora_functions(self, primary: str) -> None:
        assert self.is_running(primary)

    def fail_over(self, standby: InstanceSpec, primary: InstanceSpec, planned: bool) -> tuple[str, ...]:
        return self.promote(standby, primary, planned)

    def promote_read_replica(self, replica: InstanceSpec, target: RdsInstancePlane) -> None:
        assert isinstance(target, FakeRdsPlane)
        target.volume = True
        self.stop(replica.name)


class FakeArchive:
    """A WAL archive that only tracks its restore window."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.window: tuple[float, float] | None = None
        self.has_pending_restore = lambda: False

    def restore_window(self) -> tuple[float, float] | None:
        return self.window

    def extend_restore_window(self, latest: float) -> None:
        assert self.window is not None
        self.window = (self.window[0], max(latest, self.window[1]))

    def is_needed_for_restore(self) -> bool:
        return self.window is not None and self.has_pending_restore()

    def emit_shrink_event(self, _earliest: float, _emit: object) -> None:
        """Do nothing, because this archive never shrinks."""

    def delete(self) -> None:
        self.window = None


class FakeBackup:
    """An RDS instance's continuous backup, which only advances its restore window."""

    def __init__(self, _runtime: object, _plane: object, folder: Path) -> None:
        self.archive = FakeArchive(folder)

    def initialize(self) -> None:
        self.archive.window = (time(), time())

    def retain_wal(self, _servers: object) -> None:
        """Do nothing, because there is no WAL."""

    def archive_and_flush(self, server: str) -> None:
        self.reconcile(server, 0.0)

    def delete(self, _servers: object) -> None:
        self.archive.delete()

    def reconcile(self, _server: str, _earliest: float, _standbys: object = ()) -> bool:
        first, _ = self.archive.window or (time(), 0.0)
        self.archive.window = (first, time())
        return True

    def export_image(self, target: Path, _server: str | None, until: float | None) -> None:
        target.mkdir(exist_ok=True)
        (target / "image.json").write_text(json.dumps({"until": until}), encoding="utf-8")


def take_fake_base_backup(plane: FakePlane, server: str, target: Path) -> None:
    if not plane.is_running(server):
        raise NotReachableError(f"The server of {server} does not run.")
    target.mkdir(exist_ok=True)
    (target / "image.json").write_text("{}", encoding="utf-8")

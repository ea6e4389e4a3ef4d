"""A Region with a real store, controllers, steps and actions, but with fake PostgreSQL servers.

Creating a cluster takes milliseconds. Contract tests verify that `FakePlane` behaves like the real data plane.
"""

from __future__ import annotations

import json
import shutil
import threading
from collections.abc import Collection, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path
from types import SimpleNamespace
from typing import Any

from aurora_lab.common.home import Home
from aurora_lab.emulator.controlplane.rds_api.provider import RdsProvider
from aurora_lab.emulator.controlplane.region import Region
from aurora_lab.emulator.controlplane.schema.documents import INSTANCE, active_server_id
from aurora_lab.emulator.controlplane.state.component import Reconciler
from aurora_lab.emulator.dataplane.health_check import WalSample
from aurora_lab.emulator.dataplane.quorum_commit import NODE_NAMES, NodeStatus, VolumeStatus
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
from support.api.operations import ValidatingClient
from support.waiting import eventually

PG_SETTINGS_FILE = Path(__file__).with_name("pg_settings_17.json")
MASTER_LOGIN = {"MasterUsername": "teacher", "MasterUserPassword": "correct-horse-9"}


_thread_state = threading.local()


@contextmanager
def _track_transaction(transaction: AbstractContextManager[None]) -> Iterator[None]:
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


class FakeServer:
    """A server that counts as running until it is killed."""

    def __init__(self) -> None:
        self._ended = threading.Event()
        self.frozen = False
        self.stuck = ""
        self.health_checks = 0
        """How often it was measured, with or without an answer."""

    def is_running(self) -> bool:
        return not self._ended.is_set()

    def wait(self, seconds: float) -> bool:
        """Return early, so that the thread that watches a running server notices when its region has closed."""
        return self._ended.wait(min(seconds, 0.05))

    def kill(self) -> None:
        self._ended.set()

    def set_resource_limits(self, _cpus: float, _memory: int) -> bool:
        return False

    def cpu_seconds(self) -> float:
        return 0.0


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
        manifest = SimpleNamespace(latest=float("inf"), bases=(), limits={})
        archive = SimpleNamespace(
            lock=threading.RLock(),
            restore_window=lambda: (0.0, 1.0),
            manifest=lambda: manifest,
            extend_restore_window=lambda _latest: None,
            emit_shrink_event=lambda _earliest, _emit: None,
            delete=lambda: None,
        )
        self.backup = SimpleNamespace(reconcile=lambda _earliest: True, archive=archive)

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

    def close(self) -> None:
        """Do nothing. The servers keep running."""

    def _ensure_started(self, name: str) -> None:
        if not self.is_running(name):
            self.started_servers[name] = FakeServer()

    def _volume_status(self, with_memory: bool = True) -> VolumeStatus:
        nodes = tuple(
            NodeStatus(name, name[0], "in-sync", 1000, 1 if with_memory else 0) for name in NODE_NAMES
        )
        return VolumeStatus(1, nodes, 1000, 1000, 1000)


class FakeRuntime:
    """A runtime that manages real folders but runs no programs."""

    name = "embedded"

    def __init__(self, version: str = "17.10") -> None:
        self._version = version

    def version(self) -> str:
        return self._version

    def for_version(self, version: str) -> FakeRuntime:
        return FakeRuntime(version)

    def region_host(self) -> str:
        return "127.0.0.1"

    def make_folder(self, folder: Path) -> None:
        folder.mkdir(parents=True, exist_ok=True)

    def remove_tree(self, folder: Path) -> None:
        shutil.rmtree(folder, ignore_errors=True)

    def find_orphans(self, _below: Path, _known: Collection[str]) -> list[Any]:
        return []

    def find_background_tools(self, _below: Path) -> dict[Path, Any]:
        return {}

    def close(self) -> None:
        """Do nothing, because there is nothing to release."""


class FakeRegion(Region):
    """A Region with fake servers. To let them survive a restart, pass `planes` to the next one on the same home."""

    cluster_plane_class = FakePlane

    def __init__(self, home: Home, planes: dict[str, FakePlane], scale: float) -> None:
        super().__init__(home, FakeRuntime(), scale, home.data / "template")  # type: ignore[arg-type]
        self.planes = planes
        settings = json.loads(PG_SETTINGS_FILE.read_text(encoding="utf-8"))
        template = SimpleNamespace(ensure_data_dir=lambda: None, settings=lambda: settings, folder=home.data)
        self.engines.default.template = template  # type: ignore[assignment]
        self.rds = ValidatingClient(RdsProvider(self))
        transaction = self.store.transaction
        self.store.transaction = lambda: _track_transaction(transaction())  # type: ignore[method-assign]

    def build_data_plane(self, resource_id: str) -> FakePlane:  # type: ignore[override]
        return self.planes.setdefault(resource_id, self.cluster_plane_class())

    def close(self, stop_servers: bool = True) -> None:
        """Stop all controllers and close the other Regions first, as the daemon does."""
        if self.regions.first is self:
            self.regions.close()
        super().close(stop_servers)

    def stop_controllers(self) -> None:
        """Stop all background work, so that only API calls change documents.

        Halting the region isn't enough, because it would still take automated snapshots.
        """
        for component in self.components:
            if isinstance(component, Reconciler):
                component.shut_down()
        self.stop_reconciling()

    def cluster_plane(self, name: str) -> FakePlane:
        return self.planes[self.describe_cluster(name)["DbClusterResourceId"]]

    def describe_cluster(self, name: str) -> dict[str, Any]:
        description: dict[str, Any] = self.rds("DescribeDBClusters", DBClusterIdentifier=name)["DBClusters"][
            0
        ]
        return description

    def server(self, instance: str) -> FakeServer | None:
        """Return the running server that an instance's endpoint resolves to."""
        name = active_server_id(self.store.view(INSTANCE)[instance])
        servers = (plane.find_server(name) for plane in list(self.planes.values()))
        return next(filter(None, servers), None)

    def event_messages(self, name: str, source_type: str = "db-instance") -> list[str]:
        events = self.rds("DescribeEvents", SourceIdentifier=name, SourceType=source_type)["Events"]
        return [item["Message"] for item in events]

    def wait_for_event(self, name: str, text: str, source_type: str = "db-instance") -> None:
        eventually(
            lambda: text in " ".join(self.event_messages(name, source_type)), f"{name} reports {text!r}"
        )

    def writer_id(self, name: str) -> str:
        members = self.describe_cluster(name)["DBClusterMembers"]
        return next(item["DBInstanceIdentifier"] for item in members if item["IsClusterWriter"])

    def create_cluster(self, name: str, instances: int = 1, **params: Any) -> str:
        """Create a cluster with instances NAME-1, NAME-2 …, and wait until all are available."""
        self.rds(
            "CreateDBCluster", DBClusterIdentifier=name, Engine="aurora-postgresql", **MASTER_LOGIN, **params
        )
        for number in range(1, instances + 1):
            self.add_instance(name, f"{name}-{number}")
        self.wait_for_status(name)
        return name

    def add_instance(self, cluster: str, name: str, **params: Any) -> None:
        self.rds(
            "CreateDBInstance",
            DBInstanceIdentifier=name,
            DBClusterIdentifier=cluster,
            Engine="aurora-postgresql",
            **{"DBInstanceClass": "db.r6g.large", **params},
        )

    def statuses(self, name: str) -> set[str]:
        """Return the statuses of a cluster and its instances."""
        filters = [{"Name": "db-cluster-id", "Values": [name]}]
        instances = self.rds("DescribeDBInstances", Filters=filters)["DBInstances"]
        instance_statuses = [item["DBInstanceStatus"] for item in instances]
        return {self.describe_cluster(name)["Status"], *instance_statuses}

    def wait_for_status(self, name: str, status: str = "available") -> None:
        eventually(lambda: self.statuses(name) == {status}, f"{name} is {status}")
        # A reader becomes available just before the background step that starts it ends. It can't be promoted until
        # that step has ended, so wait for the background steps too.
        assert self.controllers.get_or_start(
            self.describe_cluster(name)["DbClusterResourceId"]
        ).background.wait_for_all(60.0)


@contextmanager
def start_fake_region(folder: Path, planes: dict[str, FakePlane] | None = None) -> Iterator[FakeRegion]:
    """Open a fake Region in `folder`. Close it afterwards, but leave its servers running."""
    home = Home(folder, folder / "data")  # fake servers need no folder that another user can reach
    home.data.mkdir(parents=True, exist_ok=True)
    region = FakeRegion(home, {} if planes is None else planes, 300.0)
    region.open()
    try:
        yield region
    finally:
        region.close(stop_servers=False)

"""A whole Region without a server: its state file, workers, steps and actions are real, its PostgreSQL is on paper.

A cluster takes milliseconds. What `PaperPlane` says of servers is what `cluster.plane` does with real ones;
`cluster/test_cluster_on_paper.py` holds the one to the other.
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

from aurora_lab.emulator.controlplane.home import Home
from aurora_lab.emulator.controlplane.rds.provider import RdsProvider
from aurora_lab.emulator.controlplane.region import Region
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
from support.operations import Operations
from support.waiting import eventually

SETTINGS = Path(__file__).with_name("pg_settings_17.json")
LOGIN = {"MasterUsername": "teacher", "MasterUserPassword": "correct-horse-9"}


_this_thread = threading.local()


@contextmanager
def _counted(transaction: AbstractContextManager[None]) -> Iterator[None]:
    """A transaction of the state file that `_may_wait` knows of."""
    _this_thread.open = getattr(_this_thread, "open", 0) + 1
    try:
        with transaction:
            yield
    finally:
        _this_thread.open -= 1


def _may_wait() -> None:
    """A container engine may take 30 s to say whether a server runs, and everybody waits for a transaction."""
    assert not getattr(_this_thread, "open", 0), "a server was asked in a transaction of the state file"


class PaperServer:
    """Runs until it is ended."""

    def __init__(self) -> None:
        self._ended = threading.Event()
        self.frozen = False
        self.stuck = ""

    def is_running(self) -> bool:
        return not self._ended.is_set()

    def wait(self, seconds: float) -> bool:
        return self._ended.wait(seconds)

    def kill(self) -> None:
        self._ended.set()

    def set_resource_limits(self, _cpus: float, _memory: int) -> bool:
        return False

    def cpu_seconds(self) -> float:
        return 0.0


class PaperPlane:
    """A cluster's servers and its volume, as `ClusterPlane` would have them."""

    max_replica_lag_ms = 10_000.0

    def __init__(self) -> None:
        self.servers = SimpleNamespace(replica_lag_ms=0)
        self.there: dict[str, PaperServer] = {}
        self.volume = False
        self.lag_ms = 1.0
        self.writer: str | None = None
        self.passwords: dict[str, str] = {}
        self.exported: list[Path] = []
        self.topology: Sequence[TopologyRow] = ()
        self.nodes = SimpleNamespace(
            stop=lambda: None,
            are_all_streaming=lambda _pulse: True,
            inject_fault=lambda *_: None,
            clear_fault=lambda *_: None,
        )
        self.volume_monitor = SimpleNamespace(
            zone_prefix="",
            reconcile=lambda _seconds: (),
            status=self._status,
            bytes_used=lambda: (0, ""),
            measure_size=lambda: None,
        )
        contents = SimpleNamespace(latest=float("inf"), bases=(), limits={})
        archive = SimpleNamespace(
            lock=threading.RLock(),
            restore_window=lambda: (0.0, 1.0),
            manifest=lambda: contents,
            extend_restore_window=lambda _latest: None,
            emit_shrink_event=lambda _earliest, _emit: None,
            delete=lambda: None,
        )
        self.backup = SimpleNamespace(reconcile=lambda _earliest: True, archive=archive)

    def create_volume(self, master: MasterUser, _database: str | None = None) -> None:
        self.volume = True
        self.passwords.setdefault(master.username, master.password)

    def restore_volume(self, _source: RestoreSource, master: MasterUser, database: str | None = None) -> None:
        self.create_volume(master, database)

    def abort_operation(self, _reader: str | None = None) -> None:
        """No step takes long on paper."""

    def export_image(self, target: Path, _until: float | None = None) -> None:
        if self.writer is None or not self.is_running(self.writer):
            raise NotReachableError("The writer does not run.")
        self.exported.append(target)

    def start_writer(self, spec: InstanceSpec) -> tuple[str, ...]:
        if not self.volume:
            raise ClusterError("There is no volume.")
        if self.writer not in (None, spec.name):
            raise NotTheWriterError("Another instance is the writer.")
        self.writer = spec.name
        self._start(spec.name)
        return ()

    def start_reader(self, spec: InstanceSpec, writer: InstanceSpec) -> tuple[str, ...]:
        if self.writer != writer.name:
            raise NotTheWriterError("Another instance is the writer, or nobody.")
        if not self.is_running(writer.name):
            raise NotReachableError("The writer does not run.")
        self._start(spec.name)
        self.there[spec.name].stuck = ""
        return ()

    repoint_reader = start_reader

    def repoint_readers(self, _writer: InstanceSpec, _followers: Sequence[InstanceSpec]) -> Sequence[str]:
        """Readers here ask nobody."""
        return ()

    def promote(
        self,
        target: InstanceSpec,
        old_writer: InstanceSpec | None,
        planned: bool = False,
        reinitialize: bool = False,
    ) -> None:
        assert not (planned and reinitialize)
        if old_writer is not None:
            self.stop(old_writer.name)
        self.writer = target.name
        self._start(target.name)

    def promoted_successor(self) -> str | None:
        return None

    def stop(self, name: str, _mode: str = "fast") -> None:
        if (server := self.there.pop(name.lower(), None)) is not None:
            server.kill()

    kill = stop

    def freeze(self, name: str) -> None:
        self.there[name.lower()].frozen = True

    def thaw(self, name: str) -> None:
        if (server := self.find_server(name)) is not None:
            server.frozen = False

    def find_server(self, name: str) -> PaperServer | None:
        _may_wait()
        server = self.there.get(name.lower())
        return server if server is not None and server.is_running() else None

    def is_running(self, name: str) -> bool:
        return self.find_server(name) is not None

    def remove(self, name: str, keep_volume: bool) -> None:
        self.stop(name)
        if self.writer == name.lower():
            self.volume, self.writer = keep_volume, None

    def measure(self, name: str, brief: bool = False) -> Measurement:
        server = self.find_server(name)
        if server is None or server.frozen:
            raise NotReachableError("It does not answer.")
        reads = self.writer != name.lower()
        return Measurement(
            reads, 1000, self.lag_ms if reads else None, 0, 0 if brief else 1 << 20, stuck=server.stuck
        )

    measure_idle = measure

    def last_wal_sample(self) -> WalSample | None:
        """Nobody is heard: the volume is looked after each time."""
        return None

    def apply_parameters(self, _spec: InstanceSpec) -> frozenset[str]:
        return frozenset()

    def set_password(self, _writer: str, username: str, password: str) -> None:
        self.passwords[username] = password

    def set_replica_lag(self, milliseconds: int) -> None:
        self.servers.replica_lag_ms = milliseconds

    def publish_topology(self, topology: Sequence[TopologyRow]) -> None:
        self.topology = topology

    def delete(self, keep_backup: bool = False) -> None:
        del keep_backup
        for name in list(self.there):
            self.stop(name)
        self.volume, self.writer = False, None

    def close(self) -> None:
        """The servers go on."""

    def _start(self, name: str) -> None:
        if not self.is_running(name):
            self.there[name] = PaperServer()

    def _status(self, with_memory: bool = True) -> VolumeStatus:
        nodes = tuple(
            NodeStatus(name, name[0], "in-sync", 1000, 1 if with_memory else 0) for name in NODE_NAMES
        )
        return VolumeStatus(1, nodes, 1000, 1000, 1000)


class PaperRuntime:
    """Folders are real; there is no program to run."""

    name = "embedded"

    def __init__(self, version: str = "17.10") -> None:
        self._version = version

    def version(self) -> str:
        return self._version

    def for_version(self, version: str) -> PaperRuntime:
        return PaperRuntime(version)

    def make_folder(self, folder: Path) -> None:
        folder.mkdir(parents=True, exist_ok=True)

    def remove_tree(self, folder: Path) -> None:
        shutil.rmtree(folder, ignore_errors=True)

    def find_orphans(self, _below: Path, _known: Collection[str]) -> list[Any]:
        return []

    def find_background_tools(self, _below: Path) -> dict[Path, Any]:
        return {}

    def close(self) -> None:
        """Nothing is held."""


class PaperRegion(Region):
    """Its servers outlive it, as real ones do: `planes` are handed on to the next one on the same home."""

    def __init__(self, home: Home, planes: dict[str, PaperPlane], scale: float) -> None:
        super().__init__(home, PaperRuntime(), scale, home.data / "template")  # type: ignore[arg-type]
        self.planes = planes
        settings = json.loads(SETTINGS.read_text(encoding="utf-8"))
        template = SimpleNamespace(ensure=lambda: None, settings=lambda: settings, folder=home.data)
        self.engines.default.template = template  # type: ignore[assignment]
        self.rds = Operations(RdsProvider(self))
        transaction = self.store.transaction
        self.store.transaction = lambda: _counted(transaction())  # type: ignore[method-assign]

    def build_data_plane(self, resource_id: str) -> PaperPlane:  # type: ignore[override]
        return self.planes.setdefault(resource_id, PaperPlane())

    def stand_still(self) -> None:
        """From now on only calls change documents. After `stop_reconciling` alone, automated snapshots are still
        taken.
        """
        for part in self.components:
            if isinstance(part, Reconciler):
                part.shut_down()
        self.stop_reconciling()

    def plane_of_cluster(self, name: str) -> PaperPlane:
        return self.planes[self.described(name)["DbClusterResourceId"]]

    def described(self, name: str) -> dict[str, Any]:
        found: dict[str, Any] = self.rds("DescribeDBClusters", DBClusterIdentifier=name)["DBClusters"][0]
        return found

    def writer(self, name: str) -> str:
        members = self.described(name)["DBClusterMembers"]
        return next(item["DBInstanceIdentifier"] for item in members if item["IsClusterWriter"])

    def cluster(self, name: str, instances: int = 1, **asked: Any) -> str:
        """A cluster with instances NAME-1, NAME-2 …, all available."""
        self.rds("CreateDBCluster", DBClusterIdentifier=name, Engine="aurora-postgresql", **LOGIN, **asked)
        for number in range(1, instances + 1):
            self.instance(name, f"{name}-{number}")
        self.settled(name)
        return name

    def instance(self, cluster: str, name: str, **asked: Any) -> None:
        self.rds(
            "CreateDBInstance",
            DBInstanceIdentifier=name,
            DBClusterIdentifier=cluster,
            Engine="aurora-postgresql",
            **{"DBInstanceClass": "db.r6g.large", **asked},
        )

    def statuses(self, name: str) -> set[str]:
        here = [{"Name": "db-cluster-id", "Values": [name]}]
        instances = self.rds("DescribeDBInstances", Filters=here)["DBInstances"]
        of_instances = [item["DBInstanceStatus"] for item in instances]
        return {self.described(name)["Status"], *of_instances}

    def settled(self, name: str, status: str = "available") -> None:
        eventually(lambda: self.statuses(name) == {status}, f"{name} is {status}")
        # A reader is available a moment before the step ends that started it, and until then nobody promotes it.
        assert self.controllers.get_or_start(
            self.described(name)["DbClusterResourceId"]
        ).background.wait_for_all(60.0)


@contextmanager
def paper_region(folder: Path, planes: dict[str, PaperPlane] | None = None) -> Iterator[PaperRegion]:
    """A Region on `folder`, open; closed afterwards, with its servers still running."""
    home = Home(folder, folder / "data")  # no other user runs servers there
    home.data.mkdir(parents=True, exist_ok=True)
    region = PaperRegion(home, {} if planes is None else planes, 300.0)
    region.open()
    try:
        yield region
    finally:
        region.close(stop_servers=False)

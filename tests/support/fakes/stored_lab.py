"""A lab of stores and folders without threads, on which a savepoint and a rollback take milliseconds."""

from collections import defaultdict
from contextlib import contextmanager, nullcontext
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

from aurora_lab.emulator.controlplane.controllers.registry import ControllerRegistry
from aurora_lab.emulator.controlplane.savepoints.lesson import LessonSavepoints, UndoRequest
from aurora_lab.emulator.controlplane.savepoints.storage import Storage
from aurora_lab.emulator.controlplane.state.authors import track_authors
from aurora_lab.emulator.controlplane.state.clock import LabClock
from aurora_lab.emulator.controlplane.state.metrics import MetricStore
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import CURRENT_AUTHOR, Store
from aurora_lab.emulator.endpoints.outside_clients import OutsideClients
from support.fakes.lesson_region import FilePlane

LESSON = "91"


@contextmanager
def acting_as(author):
    token = CURRENT_AUTHOR.set(author)
    try:
        yield
    finally:
        CURRENT_AUTHOR.reset(token)


class Controller:
    """Serves the instances that the store has for its cluster, except for the Region's `broken` ones."""

    ignore_failed_health_checks = nullcontext

    def __init__(self, region, resource_id):
        self._region = region
        self.resource_id = resource_id
        self.plane = FilePlane(region.home.data / "clusters" / resource_id.lower())
        self.plane.kill_all = Mock()
        self.request_stop = Mock()
        self.stop_reconciling = Mock()

    def current_target(self):
        clusters = self._region.store.view("DBCluster").items()
        return next(
            (name for name, item in clusters if item["DbClusterResourceId"] == self.resource_id), None
        )

    def servers_to_measure(self, target):
        return [
            item for item in self._region.store.all("DBInstance") if item.get("DBClusterIdentifier") == target
        ]

    def serving_servers(self):
        return {
            item["DbiResourceId"] for item in self.servers_to_measure(self.current_target())
        } - self._region.broken


class StoredRegion:
    """The part of `RegionState` that savepoints use. What it holds in memory is a mock."""

    update_document = RegionState.update_document

    def __init__(self, lab, name, data: Path):
        data.mkdir(parents=True)
        self.regions = lab
        self.name = name
        self.home = SimpleNamespace(data=data, bucket=data / "s3")
        self.store = Store(data / "region.sqlite3", flush=False)
        track_authors(self.store)
        self.clock = lab.clock
        self.metrics = MetricStore()
        self.controllers = {}
        self.broken = set()
        self.components = defaultdict(Mock, {ControllerRegistry: SimpleNamespace(find=self.controllers.get)})
        self.component = self.components.__getitem__
        self.remove_controller = self.controllers.pop
        self.moto = Mock()
        for attribute in (
            "router",
            "runtime",
            "frontend",
            "connection_log",
            "ledger",
            "publish_changes",
            "wake_components",
        ):
            setattr(self, attribute, Mock())
        self.frontend.outside_clients = OutsideClients()

    def wake_controller(self, resource_id):
        self.controllers.setdefault(resource_id, Controller(self, resource_id))

    def add_cluster(self, name, **fields):
        """Store a cluster with the instance NAME-1, and return the file of its rows."""
        resource_id = f"cluster-{name.upper()}"
        cluster = {
            "DBClusterIdentifier": name,
            "DbClusterResourceId": resource_id,
            "Status": "available",
            "Endpoint": f"{name}.cluster",
            "ReaderEndpoint": f"{name}.cluster-ro",
            "_lab": {},
        }
        self.store.put("DBCluster", name, {**cluster, **fields})
        self.add_instance(f"{name}-1", name)
        self.wake_controller(resource_id)
        rows = self.controllers[resource_id].plane.file
        rows.parent.mkdir(parents=True, exist_ok=True)
        rows.touch()
        return rows

    def add_instance(self, name, cluster):
        instance = {"DbiResourceId": f"db-{name}", "DBInstanceStatus": "available", "AvailabilityZone": "a"}
        self.store.put("DBInstance", name, {**instance, "DBClusterIdentifier": cluster, "_lab": {}})

    def change(self, kind, key, **fields):
        self.store.put(kind, key, {**self.store.get(kind, key), **fields})

    def names(self, kind):
        return set(self.store.view(kind))


class StoredLab:
    """Two Regions, and the savepoints of one lesson."""

    def __init__(self, folder: Path):
        self.clock = LabClock(60)
        self.first = StoredRegion(self, "us-west-2", folder / "data")
        self.second = StoredRegion(self, "eu-west-1", folder / "data/regions/eu-west-1")
        self.get = {region.name: region for region in self.all()}.get
        self.storage = Storage(folder / "data")
        self.savepoints = LessonSavepoints(self.first, lambda region: region.moto, self.storage, LESSON)
        self.runs = []

    def all(self):
        return [self.first, self.second]

    @contextmanager
    def cell(self):
        """Run the block as the lesson's next cell."""
        identifier, problem = self.savepoints.begin(self.runs)
        assert not problem
        self.runs.append(identifier)
        with acting_as(LESSON):
            yield
        self.savepoints.finish(identifier)

    def preview(self, cells=1, workload_tables=()):
        return self.savepoints.preview(UndoRequest(self.runs[-cells:], workload_tables))

    def undo(self, cells=1, accepted=(), *, restart=False):
        return self.savepoints.roll_back(UndoRequest(self.runs[-cells:], ()), accepted, restart=restart)

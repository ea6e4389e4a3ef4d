"""A Region with a real store, controllers, steps and actions, but with fake PostgreSQL servers.

Creating a cluster or an RDS instance takes milliseconds.
"""

import atexit
import json
import re
import shutil
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from functools import cache
from pathlib import Path
from tempfile import mkdtemp
from types import SimpleNamespace
from typing import Any
from unittest.mock import patch

import pytest

from aurora_lab.common.home import DEFAULT_REGION, Home
from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.engines.versions import InstalledVersion
from aurora_lab.emulator.controlplane.rds_api.provider import RdsProvider
from aurora_lab.emulator.controlplane.rds_instances import snapshots
from aurora_lab.emulator.controlplane.region import Region
from aurora_lab.emulator.controlplane.schema.documents import INSTANCE, active_server_id
from aurora_lab.emulator.controlplane.state.component import Reconciler
from aurora_lab.emulator.endpoints.certificates import copy_shared_ca, create_shared_ca
from support.api.operations import ValidatingClient
from support.fakes.planes import FakeBackup, FakePlane, FakeRdsPlane, take_fake_base_backup, track_transaction
from support.fakes.runtime import FakeRuntime, FakeServer
from support.waiting import eventually

PG_SETTINGS: list[dict[str, Any]] = json.loads(Path(__file__).with_name("pg_settings_17.json").read_bytes())
"""`pg_settings` of a real PostgreSQL 17.10, without the descriptions."""
FAMILY = "aurora-postgresql17"
DEFAULT_GROUP = f"default.{FAMILY}"
OTHER_REGION = "eu-west-1"
MYSQL = {"Engine": "aurora-mysql"}
MASTER_LOGIN = {"MasterUsername": "teacher", "MasterUserPassword": "correct-horse-9"}


class RdsClient(ValidatingClient):
    def describe_parameters(
        self, group: str, level: str = "Cluster", **params: Any
    ) -> dict[str, Mapping[str, Any]]:
        """Return a group's parameters by name. `level` is `Cluster` or empty."""
        output = self(f"DescribeDB{level}Parameters", **{f"DB{level}ParameterGroupName": group}, **params)
        return {item["ParameterName"]: item for item in output["Parameters"]}


class FakeRegion(Region):
    """A Region with fake servers. To let them survive a restart, pass `planes` to the next one on the same home."""

    cluster_plane_class = FakePlane

    def __init__(self, home: Home, planes: dict[str, FakePlane], scale: float) -> None:
        copy_shared_ca(_shared_ca_folder(), home.certificates)
        super().__init__(home, FakeRuntime(), scale, home.data / "template")  # type: ignore[arg-type]
        self.planes = planes
        self.set_default_version("17.10")
        self.rds = RdsClient(RdsProvider(self))
        transaction = self.store.transaction
        self.store.transaction = lambda: track_transaction(transaction())  # type: ignore[method-assign]

    def set_default_version(self, version: str, settings: list[dict[str, Any]] = PG_SETTINGS) -> None:
        template = SimpleNamespace(
            ensure_data_dir=lambda: None, settings=lambda: settings, folder=self.home.data
        )
        self.engines.default = InstalledVersion(FakeRuntime(version), template)  # type: ignore[arg-type]

    def build_data_plane(self, resource_id: str) -> FakePlane:  # type: ignore[override]
        plane_class = FakeRdsPlane if resource_id.startswith("db-") else self.cluster_plane_class
        return self.planes.setdefault(resource_id, plane_class())

    def create_sibling(self, name: str, home: Home) -> FakeRegion:
        return AdditionalFakeRegion(name, home, self)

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

    def create_rds_instance(self, name: str = "pg", wait: bool = True, **params: Any) -> dict[str, Any]:
        defaults = {
            "Engine": "postgres",
            "DBInstanceClass": "db.t4g.micro",
            "AllocatedStorage": 20,
            **MASTER_LOGIN,
        }
        response: dict[str, Any] = self.rds(
            "CreateDBInstance", DBInstanceIdentifier=name, **{**defaults, **params}
        )
        return self.wait_for_instance(name) if wait else response["DBInstance"]

    def describe_instance(self, name: str = "pg") -> dict[str, Any]:
        description: dict[str, Any] = self.rds("DescribeDBInstances", DBInstanceIdentifier=name)[
            "DBInstances"
        ][0]
        return description

    def wait_for_instance(self, name: str = "pg", status: str = "available") -> dict[str, Any]:
        eventually(lambda: self.describe_instance(name)["DBInstanceStatus"] == status, f"{name} is {status}")
        return self.describe_instance(name)

    def wait_until_deleted(self, name: str = "pg") -> None:
        def is_gone() -> bool:
            return all(
                item["DBInstanceIdentifier"] != name
                for item in self.rds("DescribeDBInstances")["DBInstances"]
            )

        eventually(is_gone, f"{name} is gone")

    def wait_for_snapshot(self, name: str) -> dict[str, Any]:
        def describe() -> dict[str, Any]:
            description: dict[str, Any] = self.rds("DescribeDBSnapshots", DBSnapshotIdentifier=name)[
                "DBSnapshots"
            ][0]
            return description

        eventually(lambda: describe()["Status"] not in ("creating", "copying"), f"{name} is finished")
        return describe()

    def server_parameters(self, name: str = "pg") -> dict[str, str]:
        resource = self.describe_instance(name)["DbiResourceId"]
        plane = next(
            plane
            for plane in self.planes.values()
            if isinstance(plane, FakeRdsPlane) and resource.lower() in plane.parameters
        )
        return plane.parameters[resource.lower()]


class AdditionalFakeRegion(FakeRegion):
    """Another Region in the same lab as `first`."""

    def __init__(self, name: str, home: Home, first: Region) -> None:
        Region.__init__(self, home, first.runtime, first.clock.scale, name=name, first=first)
        self.planes = {}
        self.rds = RdsClient(RdsProvider(self))


@cache
def _shared_ca_folder() -> Path:
    """Create one CA for all fake Regions, because its key takes longer than the rest of a Region."""
    folder = Path(mkdtemp(prefix="al-ca-"))
    atexit.register(shutil.rmtree, folder, ignore_errors=True)
    create_shared_ca(folder, DEFAULT_REGION)
    return folder


@contextmanager
def start_fake_region(
    folder: Path, planes: dict[str, FakePlane] | None = None, *, idle: bool = False
) -> Iterator[FakeRegion]:
    """Open a fake Region in `folder`. Close it afterwards, but leave its servers running.

    An `idle` Region starts no thread and opens no port, so only the test changes its documents.
    """
    home = Home(folder, folder / "data")  # fake servers need no folder that another user can reach
    home.data.mkdir(parents=True, exist_ok=True)
    region = FakeRegion(home, {} if planes is None else planes, 300.0)
    with (
        patch.object(snapshots, "take_base_backup", take_fake_base_backup),
        patch("aurora_lab.emulator.controlplane.dsql.recovery.RdsWalArchiver", FakeBackup),
        patch("aurora_lab.emulator.controlplane.rds_instances.controller.RdsWalArchiver", FakeBackup),
    ):
        if idle:
            region.stop_reconciling()
        else:
            region.open()
        try:
            yield region
        finally:
            region.close(stop_servers=False)


def open_other_region(first: FakeRegion) -> FakeRegion:
    """Return the lab's `OTHER_REGION`, and create it if necessary."""
    other = first.regions.open(OTHER_REGION)
    assert isinstance(other, FakeRegion)
    return other


@contextmanager
def start_two_fake_regions(folder: Path) -> Iterator[tuple[FakeRegion, FakeRegion]]:
    with start_fake_region(folder) as first:
        yield first, open_other_region(first)


def create_mysql_cluster(region: FakeRegion, name: str = "shop", **params: Any) -> dict[str, Any]:
    response = region.rds("CreateDBCluster", DBClusterIdentifier=name, **{**MYSQL, **MASTER_LOGIN, **params})
    cluster: dict[str, Any] = response["DBCluster"]
    return cluster


def create_mysql_with_writer(region: FakeRegion, name: str = "shop", **params: Any) -> dict[str, Any]:
    """Create a cluster with the instance NAME-1, and wait until both are available."""
    create_mysql_cluster(region, name, **params)
    instance = {"DBInstanceIdentifier": f"{name}-1", "DBInstanceClass": "db.r6g.large", **MYSQL}
    region.rds("CreateDBInstance", DBClusterIdentifier=name, **instance)
    region.wait_for_status(name)
    return region.describe_cluster(name)


def expect_error(call: RdsClient, operation: str, **parameters: Any) -> tuple[str, int, str]:
    """Call an operation that must fail, and return the error's code, HTTP status and message."""
    with pytest.raises(AwsError) as caught:
        call(operation, **parameters)
    return caught.value.code, caught.value.status, caught.value.message


def parameter_documentation(call: RdsClient, operation: str, member: str) -> str:
    """Return the API model's documentation of a parameter, without markup."""
    shape: Any = call.model.operation_model(operation).input_shape
    return re.sub(r"\s+", " ", re.sub(r"<[^>]+>", " ", shape.members[member].documentation))

"""RDS instances with real documents, steps and actions, but with fake PostgreSQL servers."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from time import time
from typing import Any
from unittest.mock import patch

from aurora_lab.common.home import Home
from aurora_lab.emulator.controlplane.rds_instances import controller, snapshots
from aurora_lab.emulator.dataplane.rds_plane import RdsInstancePlane
from aurora_lab.emulator.dataplane.types import InstanceSpec, MasterUser, NotReachableError, RestoreSource
from support.fakes.region import MASTER_LOGIN, FakePlane, FakeRegion
from support.waiting import eventually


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


class FakeRdsRegion(FakeRegion):
    """A fake Region whose RDS instances have fake servers, too."""

    def build_data_plane(self, resource_id: str) -> FakePlane:  # type: ignore[override]
        if resource_id.startswith("db-"):
            return self.planes.setdefault(resource_id, FakeRdsPlane())
        return super().build_data_plane(resource_id)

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


@contextmanager
def start_fake_rds_region(
    folder: Path, planes: dict[str, FakePlane] | None = None
) -> Iterator[FakeRdsRegion]:
    """Open a `FakeRdsRegion` in `folder`. Close it afterwards, but leave its servers running."""
    home = Home(folder)
    home.data.mkdir(parents=True, exist_ok=True)
    region = FakeRdsRegion(home, {} if planes is None else planes, 300.0)
    with (
        patch.object(snapshots, "take_base_backup", _take_fake_base_backup),
        patch.object(controller, "RdsWalArchiver", FakeBackup),
    ):
        region.open()
        try:
            yield region
        finally:
            region.close(stop_servers=False)


def _take_fake_base_backup(plane: FakePlane, server: str, target: Path) -> None:
    if not plane.is_running(server):
        raise NotReachableError(f"The server of {server} does not run.")
    target.mkdir(exist_ok=True)
    (target / "image.json").write_text("{}", encoding="utf-8")

"""RDS DB instances without a server: the region's documents, steps and actions are real, PostgreSQL is on paper."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from time import time
from typing import Any
from unittest.mock import patch

from aurora_lab.emulator.controlplane.home import Home
from aurora_lab.emulator.controlplane.rds_instances import controller, snapshots
from aurora_lab.emulator.dataplane.rds_plane import RdsInstancePlane
from aurora_lab.emulator.dataplane.types import InstanceSpec, MasterUser, NotReachableError, RestoreSource
from support.paper import LOGIN, PaperPlane, PaperRegion
from support.waiting import eventually


class PaperDatabase(PaperPlane, RdsInstancePlane):  # type: ignore[misc]
    """The servers of an RDS DB instance and its family."""

    def __init__(self) -> None:
        super().__init__()
        self.restored: list[Path] = []
        self.parameters: dict[str, dict[str, str]] = {}
        """By server, what it was last started with or has read since."""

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

    def drop_aurora_functions(self, primary: str) -> None:
        assert self.is_running(primary)

    def fail_over(self, standby: InstanceSpec, primary: InstanceSpec, planned: bool) -> None:
        self.promote(standby, primary, planned)

    def promote_read_replica(self, replica: InstanceSpec, target: RdsInstancePlane) -> None:
        assert isinstance(target, PaperDatabase)
        target.volume = True
        self.stop(replica.name)


class PaperArchive:
    """What `BackupArchive` tells the region."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.moments: tuple[float, float] | None = None
        self.has_pending_restore = lambda: False

    def restore_window(self) -> tuple[float, float] | None:
        return self.moments

    def extend_restore_window(self, latest: float) -> None:
        assert self.moments is not None
        self.moments = (self.moments[0], max(latest, self.moments[1]))

    def is_needed_for_restore(self) -> bool:
        return self.moments is not None and self.has_pending_restore()

    def emit_shrink_event(self, _earliest: float, _emit: object) -> None:
        """It never shrinks."""

    def delete(self) -> None:
        self.moments = None


class PaperBackup:
    """The continuous backup of an instance: it knows from when until when it reaches."""

    def __init__(self, _runtime: object, _plane: object, folder: Path) -> None:
        self.archive = PaperArchive(folder)

    def initialize(self) -> None:
        self.archive.moments = (time(), time())

    def retain_wal(self, _servers: object) -> None:
        """There is no WAL."""

    def archive_and_flush(self, server: str) -> None:
        self.reconcile(server, 0.0)

    def delete(self, _servers: object) -> None:
        self.archive.delete()

    def reconcile(self, _server: str, _earliest: float, _standbys: object = ()) -> bool:
        first, _ = self.archive.moments or (time(), 0.0)
        self.archive.moments = (first, time())
        return True

    def export_image(self, target: Path, _server: str | None, until: float | None) -> None:
        target.mkdir(exist_ok=True)
        (target / "image.json").write_text(json.dumps({"until": until}), encoding="utf-8")


class PaperDatabases(PaperRegion):
    """A Region whose RDS DB instances have servers on paper, too."""

    def build_data_plane(self, resource_id: str) -> PaperPlane:  # type: ignore[override]
        if resource_id.startswith("db-"):
            return self.planes.setdefault(resource_id, PaperDatabase())
        return super().build_data_plane(resource_id)

    def database(self, name: str = "pg", wait: bool = True, **asked: Any) -> dict[str, Any]:
        usual = {"Engine": "postgres", "DBInstanceClass": "db.t4g.micro", "AllocatedStorage": 20, **LOGIN}
        made: dict[str, Any] = self.rds("CreateDBInstance", DBInstanceIdentifier=name, **{**usual, **asked})
        return self.until(name) if wait else made["DBInstance"]

    def shown(self, name: str = "pg") -> dict[str, Any]:
        found: dict[str, Any] = self.rds("DescribeDBInstances", DBInstanceIdentifier=name)["DBInstances"][0]
        return found

    def until(self, name: str = "pg", status: str = "available") -> dict[str, Any]:
        eventually(lambda: self.shown(name)["DBInstanceStatus"] == status, f"{name} is {status}")
        return self.shown(name)

    def gone(self, name: str = "pg") -> None:
        def is_gone() -> bool:
            return all(
                item["DBInstanceIdentifier"] != name
                for item in self.rds("DescribeDBInstances")["DBInstances"]
            )

        eventually(is_gone, f"{name} is gone")

    def snapshot(self, name: str) -> dict[str, Any]:
        def found() -> dict[str, Any]:
            one: dict[str, Any] = self.rds("DescribeDBSnapshots", DBSnapshotIdentifier=name)["DBSnapshots"][0]
            return one

        eventually(lambda: found()["Status"] not in ("creating", "copying"), f"{name} is settled")
        return found()

    def settings(self, name: str = "pg") -> dict[str, str]:
        resource = self.shown(name)["DbiResourceId"]
        plane = next(
            plane
            for plane in self.planes.values()
            if isinstance(plane, PaperDatabase) and resource.lower() in plane.parameters
        )
        return plane.parameters[resource.lower()]

    def messages(self, name: str, kind: str = "db-instance") -> list[str]:
        found = self.rds("DescribeEvents", SourceIdentifier=name, SourceType=kind)["Events"]
        return [item["Message"] for item in found]


@contextmanager
def paper_databases(folder: Path, planes: dict[str, PaperPlane] | None = None) -> Iterator[PaperDatabases]:
    """A Region on `folder`, open; closed afterwards, with its servers still running."""
    home = Home(folder)
    home.data.mkdir(parents=True, exist_ok=True)
    region = PaperDatabases(home, {} if planes is None else planes, 300.0)
    with (
        patch.object(snapshots, "take_base_backup", _paper_image),
        patch.object(controller, "RdsWalArchiver", PaperBackup),
    ):
        region.open()
        try:
            yield region
        finally:
            region.close(stop_servers=False)


def _paper_image(plane: PaperPlane, server: str, target: Path) -> None:
    if not plane.is_running(server):
        raise NotReachableError(f"The server of {server} does not run.")
    target.mkdir(exist_ok=True)
    (target / "image.json").write_text("{}", encoding="utf-8")

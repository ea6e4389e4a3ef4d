"""DB snapshots: their documents, their images, and the thread that makes them. Operations: `snapshot_actions.py`."""

from __future__ import annotations

import re
from collections.abc import Sequence
from datetime import UTC, datetime
from pathlib import Path
from time import time
from typing import Any

from aurora_lab.emulator.controlplane.clusters.documents import new_folder, snapshot_is_due
from aurora_lab.emulator.controlplane.controllers.worker import Workers, worker_of_instance
from aurora_lab.emulator.controlplane.metadata.option_groups import default_option_group
from aurora_lab.emulator.controlplane.metadata.subnets import vpc_of
from aurora_lab.emulator.controlplane.metadata.tags import tags_at_creation, tags_of
from aurora_lab.emulator.controlplane.rds_instances.notices import notify
from aurora_lab.emulator.controlplane.rds_instances.worker import export_moment, restorable
from aurora_lab.emulator.controlplane.resources.documents import (
    CLUSTER,
    INSTANCE,
    INSTANCE_SNAPSHOT,
    Instance,
    InstanceSnapshot,
    find_instance,
    is_database,
    server_of,
    source_of,
)
from aurora_lab.emulator.controlplane.resources.shapes import Tag
from aurora_lab.emulator.controlplane.snapshots import OF_INSTANCES, Keeper, put_new, show
from aurora_lab.emulator.controlplane.state.clock import timestamp
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import picked
from aurora_lab.emulator.dataplane.images import BackupError, ImageManifest, copy_image, create_image
from aurora_lab.emulator.dataplane.rds_plane import RdsInstancePlane
from aurora_lab.emulator.dataplane.types import ClusterError
from aurora_lab.emulator.dataplane.wal_files import PARTIAL_SUFFIX, complete_segments

OF_THE_INSTANCE = (
    "AllocatedStorage",
    "AvailabilityZone",
    "DBInstanceIdentifier",
    "DbiResourceId",
    "Engine",
    "EngineVersion",
    "IAMDatabaseAuthenticationEnabled",
    "InstanceCreateTime",
    "Iops",
    "KmsKeyId",
    "LicenseModel",
    "MasterUsername",
    "StorageEncryptionType",
    "StorageThroughput",
    "StorageType",
)
"""Fields that a snapshot copies from its instance."""


def new_snapshot(
    region: RegionState, identifier: str, instance: Instance, folder: str, kind: str = "manual"
) -> InstanceSnapshot:
    """The document of a snapshot; its status is `creating`. An automated one has no folder."""
    now = region.now()
    options = instance.get("OptionGroupMemberships") or [
        {"OptionGroupName": default_option_group(instance["EngineVersion"])}
    ]
    snapshot: InstanceSnapshot = {
        "DBSnapshotIdentifier": identifier,
        "DBSnapshotArn": region.arn("snapshot", identifier),
        "Encrypted": instance["StorageEncrypted"],
        "OptionGroupName": options[0]["OptionGroupName"],
        "OriginalSnapshotCreateTime": now,
        "PercentProgress": 0,
        "Port": instance["Endpoint"]["Port"],
        "ProcessorFeatures": [],
        "SnapshotCreateTime": now,
        "SnapshotTarget": "region",
        "SnapshotType": kind,
        "Status": "creating",
        "DedicatedLogVolume": False,
        "VpcId": vpc_of(region, instance),
        "_lab": {
            "folder": folder,
            "master_password": instance["_lab"]["master_password"],
            "database": instance.get("DBName"),
            "instance_class": instance["DBInstanceClass"],
            "retention": instance["BackupRetentionPeriod"],
            "tags": tags_of(region, instance["DBInstanceArn"]),
            "shared_with": [],
        },
    }
    snapshot.update(picked(instance, OF_THE_INSTANCE))
    return snapshot


def show_snapshot(region: RegionState, snapshot: InstanceSnapshot) -> dict[str, Any]:
    shown = show(region, OF_INSTANCES, snapshot)
    # Only cluster snapshots can be `copying`: with any other status, Terraform gives up on a DB snapshot.
    return shown | {"Status": "creating"} if snapshot["Status"] == "copying" else shown


# Images of an RDS DB instance's data, which DB snapshots consist of, in the format of `dataplane/wal_archive.py`.
#
# An Aurora cluster's image is made from its storage nodes' log. An instance with its own disk needs a base backup,
# and the log that is written meanwhile.

OPTIONS = ("--checkpoint=fast", "--wal-method=stream", "--no-sync", "--no-manifest")
_START = re.compile(r"START WAL LOCATION: .*\(file ([0-9A-F]{24})\)")


def take_image(plane: RdsInstancePlane, server: str, target: Path) -> None:
    """Make `target` an image of the data of a running server, with all that was committed before the call.

    Does nothing if `target` exists. Raises NotReachableError, ToolError, ClusterError.
    """
    if target.exists():
        return
    servers, layout = plane.servers, plane.layout
    work = layout.temp_path(layout.volume / "base")
    source = servers.primary_conninfo("snapshot", server.lower())
    try:
        servers.runtime.run_tool(layout.folder, "pg_basebackup", "-D", str(work), "-d", source, *OPTIONS)
        label = _START.search((work / "backup_label").read_text(encoding="utf-8"))
        log = complete_segments(work / "pg_wal")
        if label is None or not log:
            raise ClusterError(f"The base backup of {server} has no log.")
        # The newest segment may be incomplete, but no replay has to reach its end.
        end = log[-1]
        end.rename(end.with_name(end.name + PARTIAL_SUFFIX))
        image = ImageManifest(label[1], end.name, layout.writer_limits().highest)
        servers.runtime.flush(work)
        create_image(servers.runtime, work, work / "pg_wal", image, target)
    finally:
        servers.runtime.remove_tree(work)


# The snapshots of RDS DB instances: manual ones as in `controlplane/snapshots.py`, and automated ones.
#
# Automated snapshots are kept for the retention period, and deleted with their instance.
#
#     condition                what is done
#     a snapshot is due        it is started (see `clusters/documents.py`)            → creating
#     the backup has its data  it can be restored and copied                           → available
#     older than the backup    it is removed; with a retention period of 0, all are

MIGRATIONS = "migrations"
"""The folder of the images that Aurora clusters are created from (`migrations.py`)."""
LONGEST_REQUEST = 600.0
"""Seconds after which an image without a cluster is no longer about to get one."""


class DatabaseSnapshots(Keeper[InstanceSnapshot]):
    actions = ("aurora_lab.emulator.controlplane.rds_instances.snapshot_actions:DatabaseSnapshotActions",)
    kind = OF_INSTANCES
    images = "db-snapshots"

    def run(self) -> None:
        """Like any watcher, after the removal of folders without a snapshot."""
        planes = {str(item["_lab"].get("plane")).lower() for item in self.region.store.all(INSTANCE)}
        self.sweep({"db-backups": planes, "db-restores": planes})
        sweep_migrations(self.region)
        super().run()

    def look(self) -> float | None:
        """Continue all unfinished snapshots, and manage the automated ones; None if there are none."""
        busy, there = self.go_on(), False
        for instance in self.region.store.view(INSTANCE).values():
            if is_database(instance) and source_of(instance) is None:
                there = True
                worker = self.region.part(Workers).find(instance["_lab"]["plane"])
                quiet = instance["DBInstanceStatus"] == "stopped" or (worker and worker.quiet.reached())
                busy = busy or not quiet
                if instance["DBInstanceStatus"] not in ("creating", "deleting"):
                    self._tend_automated(instance)
        return self.rest(busy=busy) if busy or there else None

    def wake_owner(self, snapshot: InstanceSnapshot) -> None:
        """Wake the instance's worker: its stop or deletion may wait for this snapshot."""
        if (instance := find_instance(self.region.store, snapshot["DbiResourceId"])) is not None:
            self.region.wake_database(instance["_lab"]["plane"])

    def make(self, snapshot: InstanceSnapshot) -> None:
        """Make or copy a snapshot's image."""
        if snapshot["Status"] == "copying":
            self._copy(snapshot)
            return
        instance, name = (
            find_instance(self.region.store, snapshot["DbiResourceId"]),
            snapshot["DBSnapshotIdentifier"],
        )
        if instance is None:
            raise BackupError("Its instance is gone.")
        if snapshot["SnapshotType"] == "automated":
            window = restorable(self.region, instance)
            if window is None or snapshot["_lab"]["at"] > window[1]:
                return
            event = "RDS-EVENT-0091"
        else:
            plane, event = worker_of_instance(self.region, instance).plane, "RDS-EVENT-0042"
            assert isinstance(plane, RdsInstancePlane)
            self.region.runtime.make_folder(self.folder(snapshot).parent)
            take_image(plane, server_of(instance), self.folder(snapshot))
        with self.region.store.transaction():
            if self.settle(snapshot):
                notify(self.region, event, name)
                notify(self.region, "RDS-EVENT-0002", instance["DBInstanceIdentifier"])
        self.region.wake_database(instance["_lab"]["plane"])

    def _copy(self, snapshot: InstanceSnapshot) -> None:
        private, target = snapshot["_lab"], self.folder(snapshot)
        name = private["copy_of"]
        source = self.region.store.get(INSTANCE_SNAPSHOT, name)
        if "at" in private and (source is None or source["SnapshotType"] == "automated"):
            # For an automated snapshot, which is a point in time in the instance's backup.
            export_moment(
                self.region, private["plane"], snapshot["DBInstanceIdentifier"], target, private["at"]
            )
        elif source is not None:
            copy_image(self.region.runtime, self.folder(source), target)
        elif not target.exists():
            raise BackupError("The snapshot that it is a copy of is gone.")
        if self.settle(snapshot):
            where = {"name": name, "region": self.region.name}
            notify(self.region, "RDS-EVENT-0197", snapshot["DBSnapshotIdentifier"], **where)

    def _tend_automated(self, instance: Instance) -> None:
        resource = instance["DbiResourceId"]
        if not instance["BackupRetentionPeriod"]:
            self.forget_automated(resource)
        elif (window := restorable(self.region, instance)) is not None:
            taken = [item["_lab"]["at"] for item in self.automated_of(resource)]
            self.forget_automated(resource, window[0])
            created, daily = instance["InstanceCreateTime"], instance["PreferredBackupWindow"]
            due = snapshot_is_due(self.region, created, daily, taken)
            if due and instance["DBInstanceStatus"] == "available":
                self._begin_automated(instance, datetime.now(UTC))

    def _begin_automated(self, instance: Instance, now: datetime) -> None:
        region = self.region
        identifier = f"rds:{instance['DBInstanceIdentifier']}-{now:%Y-%m-%d-%H-%M}"
        with region.store.transaction():
            if region.store.get(INSTANCE_SNAPSHOT, identifier) is not None:
                return  # On a very fast clock, a day passes within a minute.
            snapshot = new_snapshot(region, identifier, instance, "", "automated")
            # The snapshot's name contains the minute: one timestamp for both, so that they agree.
            snapshot["SnapshotCreateTime"] = snapshot["OriginalSnapshotCreateTime"] = timestamp(now)
            snapshot["_lab"].update({"at": now.timestamp(), "plane": instance["_lab"]["plane"]})
            region.store.put(INSTANCE_SNAPSHOT, identifier, snapshot)
            if instance["CopyTagsToSnapshot"]:
                tags_at_creation(
                    region, snapshot["DBSnapshotArn"], tags_of(region, instance["DBInstanceArn"])
                )
            notify(region, "RDS-EVENT-0001", instance["DBInstanceIdentifier"])
            notify(region, "RDS-EVENT-0090", identifier)
        region.publish_changes()


def sweep_migrations(region: RegionState) -> None:
    """Remove the images whose clusters are finished, or whose requests were never completed."""
    restores = [item["_lab"].get("restore") or {} for item in region.store.all(CLUSTER)]
    for folder in (region.home.bucket / MIGRATIONS).glob("*"):
        named = any(restore.get("folder") == f"{MIGRATIONS}/{folder.name}" for restore in restores)
        if not named and time() - folder.stat().st_mtime > LONGEST_REQUEST:
            region.runtime.remove_tree(folder)


def put_manual(
    region: RegionState, identifier: str, instance: Instance, tags: Sequence[Tag] | None
) -> InstanceSnapshot:
    """Store a new manual snapshot, in a transaction; afterwards, call `begin`.

    Raises DBSnapshotAlreadyExistsFault, SnapshotQuotaExceededFault, InvalidParameterValue.
    """
    snapshot = new_snapshot(region, identifier, instance, new_folder())
    like = instance["DBInstanceArn"] if instance["CopyTagsToSnapshot"] else None
    put_new(region, OF_INSTANCES, snapshot, tags, like)
    return snapshot


def begin(region: RegionState, snapshot: InstanceSnapshot) -> None:
    """Start to make a stored snapshot."""
    notify(region, "RDS-EVENT-0001", snapshot["DBInstanceIdentifier"])
    notify(region, "RDS-EVENT-0040", snapshot["DBSnapshotIdentifier"])
    region.part(DatabaseSnapshots).wake()

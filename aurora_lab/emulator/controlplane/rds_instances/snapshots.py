"""DB snapshots of RDS instances: their documents, their images, and the controller that creates them.

The API actions are in `snapshot_actions.py`.
"""

from collections.abc import Sequence
from datetime import UTC, datetime
from pathlib import Path
from time import time

from aurora_lab.common.home_layout import list_resource_folders
from aurora_lab.emulator.controlplane.clusters.backups import is_automated_snapshot_due
from aurora_lab.emulator.controlplane.clusters.snapshot_documents import new_snapshot_folder_name
from aurora_lab.emulator.controlplane.controllers.registry import ControllerRegistry, instance_controller
from aurora_lab.emulator.controlplane.rds_instances.controller import (
    export_image_at_time,
    instance_restore_window,
)
from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER,
    INSTANCE,
    INSTANCE_SNAPSHOT,
    Instance,
    InstanceSnapshot,
    active_server_id,
    find_instance,
    is_rds_instance,
    replica_source,
)
from aurora_lab.emulator.controlplane.schema.shapes import Tag
from aurora_lab.emulator.controlplane.simple_resources.subnets import resource_vpc_id
from aurora_lab.emulator.controlplane.simple_resources.tags import list_tags, store_initial_tags
from aurora_lab.emulator.controlplane.snapshot_controller import BaseSnapshotController
from aurora_lab.emulator.controlplane.snapshots import (
    INSTANCE_SNAPSHOT_KIND,
    format_snapshot,
    store_new_snapshot,
)
from aurora_lab.emulator.controlplane.state.clock import iso_timestamp
from aurora_lab.emulator.controlplane.state.databases import find_restores
from aurora_lab.emulator.controlplane.state.events import emit_rds_event
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, pick_fields
from aurora_lab.emulator.dataplane.images import BackupError, ImageManifest, copy_image, create_image
from aurora_lab.emulator.dataplane.rds_plane import RdsInstancePlane
from aurora_lab.emulator.dataplane.types import ClusterError
from aurora_lab.emulator.dataplane.wal import backup_start_segment
from aurora_lab.emulator.dataplane.wal_files import PARTIAL_SUFFIX, complete_segments

SNAPSHOT_INSTANCE_FIELDS = (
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


MIGRATIONS_FOLDER = "migrations"
"""The folder for the images that Aurora clusters are migrated from (`migrations.py`)."""
MAX_UNUSED_IMAGE_SECONDS = 600.0
"""After this time, a migration image that no cluster refers to counts as abandoned."""


def build_db_snapshot(
    region: RegionState, identifier: str, instance: Instance, folder: str, snapshot_type: str = "manual"
) -> InstanceSnapshot:
    """Return the document of a new snapshot in status `creating`. An automated snapshot has no folder."""
    now = region.now()
    snapshot: InstanceSnapshot = {
        "DBSnapshotIdentifier": identifier,
        "DBSnapshotArn": region.arn("snapshot", identifier),
        "Encrypted": instance["StorageEncrypted"],
        "OptionGroupName": instance["OptionGroupMemberships"][0]["OptionGroupName"],
        "OriginalSnapshotCreateTime": now,
        "PercentProgress": 0,
        "Port": instance["Endpoint"]["Port"],
        "ProcessorFeatures": [],
        "SnapshotCreateTime": now,
        "SnapshotTarget": "region",
        "SnapshotType": snapshot_type,
        "Status": "creating",
        "DedicatedLogVolume": False,
        "VpcId": resource_vpc_id(region, instance),
        "_lab": {
            "folder": folder,
            "master_password": instance["_lab"]["master_password"],
            "database": instance.get("DBName"),
            "instance_class": instance["DBInstanceClass"],
            "retention": instance["BackupRetentionPeriod"],
            "tags": list_tags(region, instance["DBInstanceArn"]),
            "shared_with": [],
        },
    }
    snapshot.update(pick_fields(instance, SNAPSHOT_INSTANCE_FIELDS))
    return snapshot


def format_db_snapshot(region: RegionState, snapshot: InstanceSnapshot) -> Document:
    response = format_snapshot(region, INSTANCE_SNAPSHOT_KIND, snapshot)
    # Only cluster snapshots may report `copying`. Terraform gives up on a DB snapshot with that status.
    return response | {"Status": "creating"} if snapshot["Status"] == "copying" else response


def take_base_backup(plane: RdsInstancePlane, server_id: str, target: Path) -> None:
    """Write an image of a running server to `target`, with everything committed before the call.

    The format is that of `dataplane/wal_archive.py`. An Aurora cluster's image is built from its storage nodes' WAL,
    but an RDS instance needs a base backup and the WAL written during it.

    Do nothing if `target` exists. Raises NotReachableError, ToolError, ClusterError.
    """
    if target.exists():
        return
    servers = plane.servers
    layout = plane.layout
    temp_folder = layout.temp_path(layout.volume / "base")
    try:
        servers.run_base_backup("snapshot", server_id.lower(), temp_folder)
        first_segment = backup_start_segment(temp_folder / "backup_label")
        segments = complete_segments(temp_folder / "pg_wal")
        if not segments:
            raise ClusterError(f"The base backup of {server_id} has no WAL.")
        # Mark the newest segment as partial: it may be incomplete, so replay must not have to reach its end.
        last_segment = segments[-1]
        last_segment.rename(last_segment.with_name(last_segment.name + PARTIAL_SUFFIX))
        image = ImageManifest(first_segment, last_segment.name, layout.writer_limits().highest)
        servers.runtime.flush(temp_folder)
        create_image(servers.runtime, temp_folder, temp_folder / "pg_wal", image, target)
    finally:
        servers.runtime.remove_tree(temp_folder)


def _awaits_closing(instance: Instance, snapshot_name: str) -> bool:
    """Return whether this is the final snapshot of an instance that may still acknowledge commits."""
    private = instance["_lab"]
    is_final = instance["DBInstanceStatus"] == "deleting" and private.get("final_snapshot") == snapshot_name
    return is_final and not private.get("is_closed")


class RdsSnapshotController(BaseSnapshotController[InstanceSnapshot]):
    """Creates manual snapshots as described in `controlplane/snapshots.py`, and manages automated ones.

    Automated snapshots are kept for the retention period, and deleted with their instance.

        condition                step
        a snapshot is due        start it (see `clusters/backups.py`)                    → creating
        the backup has its data  allow restores and copies                               → available
        older than the backup    delete it; with a retention period of 0, delete all
    """

    kind = INSTANCE_SNAPSHOT_KIND
    images_folder = "db-snapshots"

    def run(self) -> None:
        """Remove orphaned folders, then run the reconcile loop."""
        plane_ids = {str(item["_lab"].get("plane")).lower() for item in self.region.store.all(INSTANCE)}
        self.remove_stale_folders({"db-backups": plane_ids, "db-restores": plane_ids})
        remove_stale_migration_images(self.region)
        super().run()

    def reconcile(self) -> float | None:
        """Advance unfinished snapshots and manage automated ones. Return None if there is nothing to watch."""
        busy = self.advance_snapshots()
        has_instances = False
        for instance in self.region.store.view(INSTANCE).values():
            if is_rds_instance(instance) and replica_source(instance) is None:
                has_instances = True
                controller = self.region.component(ControllerRegistry).find(instance["_lab"]["plane"])
                idle = instance["DBInstanceStatus"] == "stopped" or (
                    controller and controller.idle_detector.is_idle()
                )
                busy = busy or not idle
                if instance["DBInstanceStatus"] not in ("creating", "deleting"):
                    self._reconcile_automated(instance)
        return self.next_poll_seconds(busy=busy) if busy or has_instances else None

    def wake_owner(self, snapshot: InstanceSnapshot) -> None:
        """Wake the instance's controller, because a stop or deletion may be waiting for this snapshot."""
        if (instance := find_instance(self.region.store, snapshot["DbiResourceId"])) is not None:
            self.region.wake_controller(instance["_lab"]["plane"])

    def create_image(self, snapshot: InstanceSnapshot) -> None:
        """Create or copy a snapshot's image."""
        if snapshot["Status"] == "copying":
            self._copy_snapshot(snapshot)
            return
        instance = find_instance(self.region.store, snapshot["DbiResourceId"])
        name = snapshot["DBSnapshotIdentifier"]
        if instance is None:
            raise BackupError("The snapshot's DB instance no longer exists.")
        if snapshot["SnapshotType"] == "automated":
            window = instance_restore_window(self.region, instance)
            if window is None or snapshot["_lab"]["at"] > window[1]:
                return
            event = "RDS-EVENT-0091"
        elif _awaits_closing(instance, name):
            return
        else:
            plane = instance_controller(self.region, instance).plane
            event = "RDS-EVENT-0042"
            assert isinstance(plane, RdsInstancePlane)
            self.region.runtime.make_folder(self.image_folder(snapshot).parent)
            take_base_backup(plane, active_server_id(instance), self.image_folder(snapshot))
        with self.region.store.transaction():
            if self.set_final_status(snapshot):
                emit_rds_event(self.region, event, name)
                emit_rds_event(self.region, "RDS-EVENT-0002", instance["DBInstanceIdentifier"])
        self.region.wake_controller(instance["_lab"]["plane"])

    def _copy_snapshot(self, snapshot: InstanceSnapshot) -> None:
        private = snapshot["_lab"]
        target = self.image_folder(snapshot)
        name = private["copy_of"]
        source = self.region.store.get(INSTANCE_SNAPSHOT, name)
        if "at" in private and (source is None or source["SnapshotType"] == "automated"):
            # An automated snapshot is only a point in time in the instance's continuous backup.
            export_image_at_time(
                self.region, private["plane"], snapshot["DBInstanceIdentifier"], target, private["at"]
            )
        elif source is not None:
            copy_image(self.region.runtime, self.image_folder(source), target)
        elif not target.exists():
            raise BackupError("The source snapshot of the copy no longer exists.")
        if self.set_final_status(snapshot):
            emit_rds_event(
                self.region,
                "RDS-EVENT-0197",
                snapshot["DBSnapshotIdentifier"],
                name=name,
                region=self.region.name,
            )

    def _reconcile_automated(self, instance: Instance) -> None:
        resource_id = instance["DbiResourceId"]
        if not instance["BackupRetentionPeriod"]:
            self.delete_automated(resource_id)
        elif (window := instance_restore_window(self.region, instance)) is not None:
            snapshot_times = [item["_lab"]["at"] for item in self.list_automated(resource_id)]
            self.delete_automated(resource_id, window[0])
            created = instance["InstanceCreateTime"]
            backup_window = instance["PreferredBackupWindow"]
            due = is_automated_snapshot_due(self.region, created, backup_window, snapshot_times)
            if due and instance["DBInstanceStatus"] == "available":
                self._start_automated_snapshot(instance, datetime.now(UTC))

    def _start_automated_snapshot(self, instance: Instance, now: datetime) -> None:
        region = self.region
        identifier = f"rds:{instance['DBInstanceIdentifier']}-{now:%Y-%m-%d-%H-%M}"
        with region.store.transaction():
            if region.store.get(INSTANCE_SNAPSHOT, identifier) is not None:
                return  # On a fast lab clock, two snapshots can be due in the same real minute.
            snapshot = build_db_snapshot(region, identifier, instance, "", "automated")
            # The identifier contains the minute, so derive it and the creation time from one timestamp.
            snapshot["SnapshotCreateTime"] = snapshot["OriginalSnapshotCreateTime"] = iso_timestamp(now)
            snapshot["_lab"].update({"at": now.timestamp(), "plane": instance["_lab"]["plane"]})
            region.store.put(INSTANCE_SNAPSHOT, identifier, snapshot)
            if instance["CopyTagsToSnapshot"]:
                store_initial_tags(
                    region, snapshot["DBSnapshotArn"], list_tags(region, instance["DBInstanceArn"])
                )
            emit_rds_event(region, "RDS-EVENT-0001", instance["DBInstanceIdentifier"])
            emit_rds_event(region, "RDS-EVENT-0090", identifier)
        region.publish_changes()


def remove_stale_migration_images(region: RegionState) -> None:
    """Remove the images of clusters that have finished restoring, and of requests that never completed."""
    for folder in list_resource_folders(region.home.bucket / MIGRATIONS_FOLDER):
        in_use = find_restores(region.store, CLUSTER, "folder", f"{MIGRATIONS_FOLDER}/{folder.name}")
        if not in_use and time() - folder.stat().st_mtime > MAX_UNUSED_IMAGE_SECONDS:
            region.runtime.remove_tree(folder)


def store_manual_db_snapshot(
    region: RegionState, identifier: str, instance: Instance, tags: Sequence[Tag] | None
) -> InstanceSnapshot:
    """Store a new manual snapshot. Call this inside a transaction, then call `start_db_snapshot`.

    Raises DBSnapshotAlreadyExistsFault, SnapshotQuotaExceededFault, InvalidParameterValue.
    """
    snapshot = build_db_snapshot(region, identifier, instance, new_snapshot_folder_name())
    copy_tags_from = instance["DBInstanceArn"] if instance["CopyTagsToSnapshot"] else None
    store_new_snapshot(region, INSTANCE_SNAPSHOT_KIND, snapshot, tags, copy_tags_from)
    return snapshot


def start_db_snapshot(region: RegionState, snapshot: InstanceSnapshot) -> None:
    """Emit the start events of a stored snapshot, and wake the controller that creates it."""
    emit_rds_event(region, "RDS-EVENT-0001", snapshot["DBInstanceIdentifier"])
    emit_rds_event(region, "RDS-EVENT-0040", snapshot["DBSnapshotIdentifier"])
    region.component(RdsSnapshotController).wake()

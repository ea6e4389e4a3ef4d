"""Reconcile steps that create or restore an RDS instance's volume, and wait for its final snapshot."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from aurora_lab.emulator.controlplane.rds_instances.controller import (
    RdsInstanceController,
    export_image_at_time,
    restore_image_folder,
)
from aurora_lab.emulator.controlplane.rds_instances.events import emit_instance_event
from aurora_lab.emulator.controlplane.rds_instances.servers import start_primary
from aurora_lab.emulator.controlplane.rds_instances.snapshots import RdsSnapshotController
from aurora_lab.emulator.controlplane.schema.documents import (
    INSTANCE,
    INSTANCE_SNAPSHOT,
    Instance,
    active_server_id,
)
from aurora_lab.emulator.dataplane.images import BackupError
from aurora_lab.emulator.dataplane.types import MasterUser, RestoreSource


def create_or_restore_volume(controller: RdsInstanceController, instance: Instance) -> None:
    """Create an instance's volume, empty or from a backup, unless it exists. Raises BackupError."""
    private = instance["_lab"]
    master = MasterUser(instance["MasterUsername"], private["master_password"] or "")
    restore = private.get("restore")
    if restore is None:
        controller.rds_plane.create_volume(master, instance.get("DBName"))
        if instance["BackupRetentionPeriod"]:
            controller.backup.initialize()
        return
    controller.rds_plane.restore_volume(
        RestoreSource(_prepare_restore_image(controller, restore), restore.get("until")), master
    )
    # Restoring also starts an Aurora-style backup, which reads WAL from storage nodes. Delete that backup, because an
    # RDS instance has no storage nodes.
    controller.rds_plane.backup.archive.delete()


def _prepare_restore_image(controller: RdsInstanceController, restore: Mapping[str, Any]) -> Path:
    """Return the image to restore from, exporting it from the source's continuous backup if necessary.

    Raises BackupError, and the errors of taking a backup.
    """
    region = controller.region
    if "resource" not in restore:
        snapshot = region.store.get(INSTANCE_SNAPSHOT, restore["snapshot"])
        if snapshot is None:
            raise BackupError(f"The snapshot {restore['snapshot']} no longer exists.")
        return region.component(RdsSnapshotController).image_folder(snapshot)
    target = restore_image_folder(region, controller.resource_id)
    export_image_at_time(region, restore["resource"], restore["name"], target, restore["until"])
    return target


def finish_restore(controller: RdsInstanceController, instance: Instance) -> None:
    """Emit the restore event, and release the source snapshot so that it can be deleted."""
    if (restore := instance["_lab"].get("restore")) is None:
        return

    def clear_restore(document: Instance) -> None:
        document["_lab"].pop("restore", None)

    name = instance["DBInstanceIdentifier"]
    controller.region.update_document(INSTANCE, name, clear_restore)
    if "snapshot" in restore:
        emit_instance_event(controller.region, "RDS-EVENT-0043", name, name=restore["snapshot"])
    else:
        emit_instance_event(controller.region, "RDS-EVENT-0019", name, old=restore["name"], new=name)
    controller.region.runtime.remove_tree(restore_image_folder(controller.region, controller.resource_id))


def cancel_deletion_if_snapshot_failed(controller: RdsInstanceController, instance: Instance) -> bool:
    """If the final snapshot failed, make the instance available again, emit an event and return True."""
    name = instance["_lab"].get("final_snapshot")
    snapshot = controller.region.store.get(INSTANCE_SNAPSHOT, name) if name else None
    if (
        snapshot is None
        or snapshot["Status"] != "failed"
        or snapshot["DbiResourceId"] != instance["DbiResourceId"]
    ):
        return False

    def cancel_deletion(document: Instance) -> None:
        document["DBInstanceStatus"] = "available"
        document["_lab"].pop("final_snapshot", None)
        document["_lab"].pop("is_closed", None)

    controller.region.update_document(INSTANCE, instance["DBInstanceIdentifier"], cancel_deletion)
    controller.region.publish_changes()
    controller.emit_event(
        (
            f"The DB instance was not deleted, because its final snapshot {name} failed: see the snapshot's events. "
            "Delete the instance again, either without a final snapshot or with a different snapshot name."
        ),
        "failure",
    )
    return True


def keep_running_for_final_snapshot(controller: RdsInstanceController, instance: Instance) -> bool:
    """Return whether the final snapshot is still in progress, and if so make sure that the primary runs.

    The instance can't be stopped or deleted until the snapshot has finished.
    """
    name = instance["_lab"].get("final_snapshot")
    snapshot = controller.region.store.get(INSTANCE_SNAPSHOT, name) if name else None
    if snapshot is None or snapshot["Status"] != "creating":
        return False
    if snapshot["DbiResourceId"] != instance["DbiResourceId"]:
        return False  # The name now belongs to a later snapshot of another instance.
    if not controller.plane.is_running(active_server_id(instance)):
        start_primary(controller, instance)
    return True

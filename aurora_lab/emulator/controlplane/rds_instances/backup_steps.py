"""Reconcile steps that create or restore an RDS instance's volume, and wait for its final snapshot."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from aurora_lab.emulator.controlplane.rds_instances.controller import (
    RdsInstanceController,
    export_image_at_time,
    restore_image_folder,
)
from aurora_lab.emulator.controlplane.rds_instances.servers import start_primary
from aurora_lab.emulator.controlplane.rds_instances.snapshots import RdsSnapshotController
from aurora_lab.emulator.controlplane.schema.documents import (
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

    controller.update_instance(instance, clear_restore)
    if "snapshot" in restore:
        controller.emit_rds_event("RDS-EVENT-0043", instance, name=restore["snapshot"])
    else:
        controller.emit_rds_event(
            "RDS-EVENT-0019", instance, old=restore["name"], new=instance["DBInstanceIdentifier"]
        )
    controller.region.runtime.remove_tree(restore_image_folder(controller.region, controller.resource_id))


def cancel_deletion_if_snapshot_failed(controller: RdsInstanceController, instance: Instance) -> bool:
    """If the final snapshot failed, make the instance available again, emit an event and return True."""
    if _final_snapshot_status(controller, instance) != "failed":
        return False
    name = instance["_lab"]["final_snapshot"]

    def cancel_deletion(document: Instance) -> None:
        document["DBInstanceStatus"] = "available"
        document["_lab"].pop("final_snapshot", None)
        document["_lab"].pop("is_closed", None)

    controller.update_instance(instance, cancel_deletion)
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
    if _final_snapshot_status(controller, instance) != "creating":
        return False
    if not controller.plane.is_running(active_server_id(instance)):
        start_primary(controller, instance)
    return True


def _final_snapshot_status(controller: RdsInstanceController, instance: Instance) -> str | None:
    snapshot = controller.region.store.get(INSTANCE_SNAPSHOT, instance["_lab"].get("final_snapshot") or "")
    # The name may now belong to a later snapshot of another instance.
    return snapshot["Status"] if snapshot and snapshot["DbiResourceId"] == instance["DbiResourceId"] else None

"""Reconcile steps for the cluster statuses `creating` and `deleting`: create, restore or remove the volume."""

import logging
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path

from aurora_lab.emulator.controlplane.clusters.backtracks import BACKTRACK, list_backtracks
from aurora_lab.emulator.controlplane.clusters.backups import (
    build_retained_backup,
    cluster_restore_folder,
    delete_backup_documents,
    is_backup_needed_for_restore,
)
from aurora_lab.emulator.controlplane.clusters.controller import ClusterController
from aurora_lab.emulator.controlplane.clusters.snapshot_controller import ClusterSnapshotController
from aurora_lab.emulator.controlplane.controllers.capacity_log import delete_capacity_curves
from aurora_lab.emulator.controlplane.controllers.controller import complete_transition
from aurora_lab.emulator.controlplane.controllers.failures import describe_failure
from aurora_lab.emulator.controlplane.controllers.metrics_collector import BILLED_IO
from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER,
    CLUSTER_SNAPSHOT,
    CUSTOM_ENDPOINT,
    RETAINED_BACKUP,
    TAGS,
    Cluster,
    ClusterSnapshot,
    find_cluster,
    find_custom_endpoints,
)
from aurora_lab.emulator.controlplane.state.events import emit_rds_event
from aurora_lab.emulator.controlplane.state.outages import (
    is_zone_down_for,
    storage_nodes_in_zone,
    zone_outages,
)
from aurora_lab.emulator.controlplane.store import Document
from aurora_lab.emulator.dataplane.images import BackupError
from aurora_lab.emulator.dataplane.types import ClusterError, MasterUser, RestoreSource
from aurora_lab.emulator.runtime.cancellation import cancel_when

log = logging.getLogger(__name__)


VOLUME_RETRY_LIMIT_SECONDS = 300.0
"""How long the creation of a volume is retried before the cluster is marked as failed."""


def create_volume(
    controller: ClusterController, cluster: Cluster, prepare: Callable[[ClusterController, Cluster], None]
) -> bool:
    """Create or restore a new cluster's volume, and call `prepare` before the cluster becomes available.

    At the retry limit, mark the cluster as failed and emit the cause.
    """
    restore = cluster["_lab"].get("restore")
    try:
        _create_or_restore_volume(controller, cluster, restore)
    except Exception as error:
        if _is_deleting(controller):
            controller.update_cluster(_finish_creation)
            return True
        if not isinstance(error, BackupError) and not controller.failures.is_unrecoverable(
            error, VOLUME_RETRY_LIMIT_SECONDS
        ):
            raise
        fail_creation(controller, cluster, error)
        return True
    _apply_outages(controller, cluster)
    prepare(controller, controller.current_target() or cluster)
    controller.update_cluster(_finish_creation)
    if restore is not None:
        controller.region.runtime.remove_tree(
            cluster_restore_folder(controller.region, controller.resource_id)
        )
    controller.emit_rds_event("RDS-EVENT-0170", cluster)
    return True


def fail_creation(controller: ClusterController, cluster: Cluster, error: Exception) -> None:
    """Mark a new cluster and its instances as failed, and emit the cause."""
    is_restore = cluster["_lab"].get("restore") is not None
    verb, status = ("restored", "incompatible-restore") if is_restore else ("created", "failed")
    controller.emit_event(
        f"The cluster could not be {verb}: {describe_failure(error, 'a server')}", "failure"
    )
    with controller.region.store.transaction():  # An instance added in between would stay `creating`.
        for instance in controller.instances(cluster):
            controller.set_instance_status(instance, status)
        controller.update_cluster(lambda item: _finish_creation(item, status))


def _create_or_restore_volume(
    controller: ClusterController, cluster: Cluster, restore: Document | None
) -> None:
    master = MasterUser(
        cluster["MasterUsername"],
        cluster["_lab"]["master_password"],
        cluster["_lab"].get("master_iam", False),
    )
    if restore is None:
        controller.plane.create_volume(master, cluster.get("DatabaseName"))
    else:
        image, until = _prepare_restore_image(controller, cluster, restore)
        source = RestoreSource(image, until, clone=bool(restore.get("clone")))
        with cancel_when(partial(_is_deleting, controller), controller.plane.abort_operation):
            controller.plane.restore_volume(source, master, cluster.get("DatabaseName"))


def _is_deleting(controller: ClusterController) -> bool:
    cluster = controller.current_target()
    return cluster is None or cluster["Status"] == "deleting"


def delete_cluster(controller: ClusterController, cluster: Cluster) -> bool:
    """Remove a cluster once its instances are gone, its final snapshot is complete, and no restore needs it."""
    region = controller.region
    store = region.store
    resource_id = cluster["DbClusterResourceId"]
    if controller.instances(cluster) or controller.background.is_running("backup"):
        return False
    final_snapshot = store.get(CLUSTER_SNAPSHOT, cluster["_lab"].get("final_snapshot") or "")
    if final_snapshot is not None and final_snapshot["Status"] == "creating":
        region.component(ClusterSnapshotController).wake()
        return False
    if final_snapshot is not None and final_snapshot["Status"] == "failed":
        _cancel_deletion(controller, final_snapshot)
        return True
    if is_backup_needed_for_restore(region, resource_id):
        return False
    # A cluster whose restore was aborted has no backup yet.
    keep_backup = (
        bool(cluster["_lab"].get("keep_backup"))
        and controller.plane.backup.archive.restore_window() is not None
    )
    retained = None
    if keep_backup:
        # Archive the most recent commits. Without a read quorum, the backup ends with the WAL archived so far.
        with suppress(ClusterError, OSError):
            controller.plane.backup.archive_commits(None)
        retained = build_retained_backup(region, cluster)
    controller.plane.delete(keep_backup=keep_backup)
    region.runtime.remove_tree(cluster_restore_folder(region, resource_id))
    identifier = cluster["DBClusterIdentifier"]
    with store.transaction():
        for endpoint in find_custom_endpoints(store, identifier):
            store.delete(CUSTOM_ENDPOINT, endpoint["DBClusterEndpointIdentifier"])
            store.delete(TAGS, endpoint["DBClusterEndpointArn"])
        store.delete(CLUSTER, identifier)
        store.delete(TAGS, cluster["DBClusterArn"])
        store.delete(BILLED_IO, resource_id)
        for item in list_backtracks(controller.region, cluster):
            store.delete(BACKTRACK, item["BacktrackIdentifier"])
        delete_capacity_curves(store, resource_id)
        if retained is None:
            delete_backup_documents(region, resource_id)
        else:
            store.put(RETAINED_BACKUP, resource_id, retained)
    region.publish_changes()
    emit_rds_event(region, "RDS-EVENT-0171", identifier)
    return True


def _cancel_deletion(controller: ClusterController, final_snapshot: ClusterSnapshot) -> None:
    """Make a cluster available again, because its final snapshot has failed."""
    controller.emit_event(
        "The cluster was not deleted, because its final snapshot "
        f"{final_snapshot['DBClusterSnapshotIdentifier']} could not be "
        "created. See the snapshot's events for the cause. Delete the cluster without a final snapshot, or use "
        "another snapshot name.",
        "failure",
    )

    def mark_available(item: Cluster) -> None:
        item["Status"] = "available"
        item["_lab"].pop("final_snapshot", None)

    controller.update_cluster(mark_available)


def _finish_creation(cluster: Cluster, status: str = "available") -> None:
    complete_transition(cluster, status)
    cluster["_lab"].pop("restore", None)


def _prepare_restore_image(
    controller: ClusterController, cluster: Cluster, restore: Document
) -> tuple[Path, float | None]:
    """Return the image to restore from and the recovery target time. Raise BackupError or NoReadQuorumError."""
    if "folder" in restore:
        # This is a snapshot of an RDS instance that is being migrated to Aurora.
        return controller.region.home.bucket / restore["folder"], restore.get("until")
    region = controller.region
    until = restore.get("until")
    if "resource" not in restore:
        snapshot = region.store.get(CLUSTER_SNAPSHOT, restore["snapshot"])
        if snapshot is None:
            raise BackupError(f"The snapshot {restore['snapshot']} no longer exists.")
        # A copy of an automated snapshot also contains WAL from after the snapshot's time.
        return region.component(ClusterSnapshotController).image_folder(snapshot), snapshot["_lab"].get("at")
    target = cluster_restore_folder(region, controller.resource_id)
    region.runtime.make_folder(target.parent)
    if (source := find_cluster(region.store, restore["resource"])) is not None:
        region.cluster_data_plane(source).export_image(target, until)
        return target, until
    region.component(ClusterSnapshotController).retained_archive(restore["resource"]).export_image(
        target, until
    )
    log.info("restoring %s from the backup of a deleted cluster", cluster["DBClusterIdentifier"])
    return target, until


def _apply_outages(controller: ClusterController, cluster: Cluster) -> None:
    """Apply AZ outages to a new cluster's storage nodes."""
    for zone, action in zone_outages(controller.region).items():
        if is_zone_down_for(controller.region, zone, cluster):
            for node in storage_nodes_in_zone(zone):
                controller.plane.nodes.inject_fault(node, action)

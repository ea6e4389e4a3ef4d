"""The reconcile step that applies pending changes once the maintenance window of a cluster or instance opens.

    window of       pending change                       → next status
    the cluster     identifier                           → available, under the new name
    the cluster     engine version                       → upgrading
    the cluster     network access type                  → modifying
    an instance     class, identifier or certificate     → modifying, or unchanged

Maintenance windows are times of day, so they use the real clock.
"""

from collections.abc import Callable
from datetime import UTC, datetime

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.clusters.auto_pause import resume_for_admin_action
from aurora_lab.emulator.controlplane.clusters.controller import ClusterController
from aurora_lab.emulator.controlplane.clusters.documents import put_cluster, put_instance
from aurora_lab.emulator.controlplane.controllers.scheduling import position_in_window
from aurora_lab.emulator.controlplane.schema.documents import INSTANCE, Cluster, Instance
lazy from aurora_lab.emulator.controlplane.clusters.instance_actions import begin_instance_modification
lazy from aurora_lab.emulator.controlplane.clusters.modification import rename_cluster
lazy from aurora_lab.emulator.controlplane.clusters.network_access import apply_network_change
lazy from aurora_lab.emulator.controlplane.clusters.upgrades import begin_cluster_upgrade


def is_maintenance_window_open(window: str, now: datetime) -> bool:
    """Return whether a weekly window such as `sun:10:00-sun:10:30` (UTC) is open at `now`."""
    elapsed, length = position_in_window(window, now)
    return elapsed < length


def apply_due_maintenance(controller: ClusterController, cluster: Cluster) -> bool:
    """Apply the first pending change whose maintenance window is open. Return False if there is none."""
    now = datetime.now(UTC)
    if cluster["Status"] != "available":
        return False
    if (change := _next_cluster_change(cluster)) and _is_in_maintenance_window(cluster, now):
        with controller.region.store.transaction():
            # Read it again, because a request may have changed or withdrawn what is pending.
            if current := controller.load_cluster():
                change(controller, current)
                put_cluster(controller.region, current)
        controller.region.publish_changes()
        return True
    for instance in controller.instances(cluster):
        has_pending_changes = (
            instance["PendingModifiedValues"] and instance["DBInstanceStatus"] == "available"
        )
        if has_pending_changes and _is_in_maintenance_window(instance, now):
            _apply_instance_changes(controller, instance["DBInstanceIdentifier"])
            return True
    return False


def _is_in_maintenance_window(document: Cluster | Instance, now: datetime) -> bool:
    return is_maintenance_window_open(document["PreferredMaintenanceWindow"], now)


def _next_cluster_change(cluster: Cluster) -> Callable[[ClusterController, Cluster], None] | None:
    if "DBClusterIdentifier" in cluster["PendingModifiedValues"]:
        return _apply_pending_rename
    if "EngineVersion" in cluster["PendingModifiedValues"]:
        return _begin_pending_upgrade
    return _apply_pending_network_change if "network_later" in cluster["_lab"] else None


def _apply_pending_rename(controller: ClusterController, cluster: Cluster) -> None:
    """Rename the cluster, unless another cluster has taken the name meanwhile."""
    if new_identifier := cluster["PendingModifiedValues"].pop("DBClusterIdentifier", None):
        try:
            rename_cluster(controller.region, cluster, new_identifier)
        except AwsError as error:
            controller.emit_event(
                f"The cluster could not be renamed to {new_identifier}: {error.message}", "failure"
            )


def _apply_pending_network_change(controller: ClusterController, cluster: Cluster) -> None:
    """Move the cluster into or out of a VPC, unless its new subnet group has been deleted meanwhile."""
    if cluster["Status"] == "available":
        try:
            apply_network_change(controller.region, cluster)
        except AwsError as error:
            controller.emit_event(f"The cluster could not be moved into the VPC: {error.message}", "failure")


def _begin_pending_upgrade(controller: ClusterController, cluster: Cluster) -> None:
    if upgrade := cluster["_lab"].get("upgrade_later"):
        resume_for_admin_action(controller.region, cluster)
        begin_cluster_upgrade(controller.region, cluster, upgrade)


def _apply_instance_changes(controller: ClusterController, identifier: str) -> None:
    region = controller.region
    with region.store.transaction():
        cluster = controller.load_cluster()
        if cluster is not None:
            resume_for_admin_action(region, cluster)
        instance = region.store.get(INSTANCE, identifier)
        if instance is None or instance["DBInstanceStatus"] != "available":
            return
        begin_instance_modification(region, instance)
        put_instance(region, instance)
    region.publish_changes()

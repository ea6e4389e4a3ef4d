"""The reconcile step that applies pending changes once the maintenance window of a cluster or instance opens.

    window of       pending change                       → next status
    the cluster     identifier                           → available, under the new name
    the cluster     engine version                       → upgrading
    the cluster     network access type                  → modifying
    an instance     class, identifier or certificate     → modifying, or unchanged

Maintenance windows are times of day, so they use the real clock.
"""

from __future__ import annotations

from datetime import UTC, datetime

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.clusters.auto_pause import resume_for_admin_action
from aurora_lab.emulator.controlplane.clusters.controller import ClusterController
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER, INSTANCE, Cluster, Instance
from aurora_lab.emulator.controlplane.state.validation import (
    MINUTES_PER_DAY,
    MINUTES_PER_WEEK,
    parse_maintenance_window,
)


def is_maintenance_window_open(window: str, now: datetime) -> bool:
    """Return whether a weekly window such as `sun:10:00-sun:10:30` (UTC) is open at `now`."""
    start_minute, minutes = parse_maintenance_window(window)
    minute = now.weekday() * MINUTES_PER_DAY + now.hour * 60 + now.minute
    return (minute - start_minute) % MINUTES_PER_WEEK < minutes


def apply_due_maintenance(controller: ClusterController, cluster: Cluster) -> bool:
    """Apply the first pending change whose maintenance window is open. Return False if there is none."""
    now = datetime.now(UTC)
    if cluster["Status"] != "available":
        return False
    if "DBClusterIdentifier" in cluster["PendingModifiedValues"] and _is_in_maintenance_window(cluster, now):
        _apply_pending_rename(controller)
        return True
    if "EngineVersion" in cluster["PendingModifiedValues"] and _is_in_maintenance_window(cluster, now):
        _begin_pending_upgrade(controller)
        return True
    if "network_later" in cluster["_lab"] and _is_in_maintenance_window(cluster, now):
        _apply_pending_network_change(controller)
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


def _apply_pending_rename(controller: ClusterController) -> None:
    """Rename the cluster, unless another cluster has taken the name meanwhile."""
    region = controller.region
    with region.store.transaction():
        cluster = controller.load_cluster()
        new_identifier = (
            cluster["PendingModifiedValues"].pop("DBClusterIdentifier", None) if cluster else None
        )
        if cluster is None or new_identifier is None:
            return
        region.store.put(CLUSTER, cluster["DBClusterIdentifier"], cluster)
        try:
            from aurora_lab.emulator.controlplane.clusters.modification import rename_cluster  # noqa: PLC0415 - speeds up startup

            rename_cluster(region, cluster, new_identifier)
        except AwsError as error:
            controller.emit_event(
                f"The cluster could not be renamed to {new_identifier}: {error.message}", "failure"
            )
    region.publish_changes()


def _apply_pending_network_change(controller: ClusterController) -> None:
    """Move the cluster into or out of a VPC, unless its new subnet group has been deleted meanwhile."""
    from aurora_lab.emulator.controlplane.clusters.network_access import apply_network_change  # noqa: PLC0415 - speeds up startup

    region = controller.region
    with region.store.transaction():
        cluster = controller.load_cluster()
        if cluster is None or cluster["Status"] != "available":
            return
        try:
            apply_network_change(region, cluster)
        except AwsError as error:
            controller.emit_event(f"The cluster could not be moved into the VPC: {error.message}", "failure")
        region.store.put(CLUSTER, cluster["DBClusterIdentifier"], cluster)
    region.publish_changes()


def _begin_pending_upgrade(controller: ClusterController) -> None:
    region = controller.region
    with region.store.transaction():
        cluster = controller.load_cluster()
        upgrade = cluster["_lab"].get("upgrade_later") if cluster else None
        if cluster is not None and upgrade is not None:
            resume_for_admin_action(region, cluster)
            from aurora_lab.emulator.controlplane.clusters.upgrades import begin_cluster_upgrade  # noqa: PLC0415 - speeds up startup

            begin_cluster_upgrade(region, cluster, upgrade)
            region.store.put(CLUSTER, cluster["DBClusterIdentifier"], cluster)
    region.publish_changes()


def _apply_instance_changes(controller: ClusterController, identifier: str) -> None:
    region = controller.region
    with region.store.transaction():
        cluster = controller.load_cluster()
        if cluster is not None:
            resume_for_admin_action(region, cluster)
        instance = region.store.get(INSTANCE, identifier)
        if instance is None or instance["DBInstanceStatus"] != "available":
            return
        from aurora_lab.emulator.controlplane.clusters.instance_actions import begin_instance_modification  # noqa: PLC0415 - speeds up startup

        instance = begin_instance_modification(region, instance)
        region.store.put(INSTANCE, instance["DBInstanceIdentifier"], instance)
    region.publish_changes()

"""The actions for pending maintenance, which is always a minor version upgrade of a cluster.

The emulator never patches servers unless the user opts in.
"""

from datetime import UTC, datetime, timedelta
from operator import itemgetter

from aurora_lab.emulator.controlplane.api.errors import aws_error, invalid_parameter_value
from aurora_lab.emulator.controlplane.clusters import upgrades
from aurora_lab.emulator.controlplane.clusters.auto_pause import resume_for_admin_action
from aurora_lab.emulator.controlplane.clusters.documents import edit_cluster, require_cluster_available
from aurora_lab.emulator.controlplane.controllers.scheduling import position_in_window
from aurora_lab.emulator.controlplane.engines.registry import get_engine
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER, Cluster, is_replica_cluster
from aurora_lab.emulator.controlplane.simple_resources.tags import resource_exists
from aurora_lab.emulator.controlplane.state.arns import resolve_resource_name
from aurora_lab.emulator.controlplane.state.clock import iso_timestamp
from aurora_lab.emulator.controlplane.state.common import FilterGetters, Filters, apply_filters, major_version
from aurora_lab.emulator.controlplane.state.component import Actions
from aurora_lab.emulator.controlplane.state.global_databases import find_global_database
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.validation import (
    MINUTES_PER_WEEK,
)
from aurora_lab.emulator.controlplane.store import Document
from aurora_lab.emulator.runtime.versions import parse_version

UPGRADE_ACTION = "db-upgrade"
MAINTENANCE_ACTIONS = (
    "ca-certificate-rotation",
    UPGRADE_ACTION,
    "hardware-maintenance",
    "os-upgrade",
    "system-update",
)
IMMEDIATE = "immediate"
NEXT_MAINTENANCE = "next-maintenance"
UNDO_OPT_IN = "undo-opt-in"
OPT_IN_TYPES = (IMMEDIATE, NEXT_MAINTENANCE, UNDO_OPT_IN)
MAINTENANCE_FILTERS: FilterGetters[Cluster] = {
    "db-cluster-id": itemgetter("DBClusterIdentifier", "DBClusterArn"),
    "db-instance-id": lambda _item: [],
}


class MaintenanceActions(Actions):
    """DescribePendingMaintenanceActions and ApplyPendingMaintenanceAction."""

    def describe_pending_maintenance_actions(
        self, *, ResourceIdentifier: str | None = None, Filters: Filters | None = None
    ) -> Document:
        """List the clusters with pending maintenance. Raise ResourceNotFoundFault or InvalidParameterValue."""
        region = self.region
        if ResourceIdentifier is not None:
            self._require_resource(ResourceIdentifier)
        pending = [
            {"ResourceIdentifier": cluster["DBClusterArn"], "PendingMaintenanceActionDetails": [action]}
            for cluster in apply_filters(region.store.all(CLUSTER), Filters, MAINTENANCE_FILTERS)
            if ResourceIdentifier in (None, cluster["DBClusterArn"])
            and (action := _format_pending_action(region, cluster)) is not None
        ]
        return {"PendingMaintenanceActions": pending}

    def apply_pending_maintenance_action(
        self, *, ResourceIdentifier: str, ApplyAction: str, OptInType: str
    ) -> Document:
        """Upgrade a cluster to its newest minor version now or in its maintenance window, or cancel that upgrade.

        Raise InvalidParameterValue, ResourceNotFoundFault or InvalidDBClusterStateFault.
        """
        region = self.region
        if ApplyAction not in MAINTENANCE_ACTIONS:
            raise invalid_parameter_value(
                f"Invalid value {ApplyAction} for parameter ApplyAction: {' | '.join(MAINTENANCE_ACTIONS)}"
            )
        if OptInType not in OPT_IN_TYPES:
            raise invalid_parameter_value(
                f"Invalid value {OptInType} for parameter OptInType: {' | '.join(OPT_IN_TYPES)}"
            )
        self._require_resource(ResourceIdentifier)
        cluster = region.store.get(CLUSTER, resolve_resource_name(region, "cluster", ResourceIdentifier))
        target = _minor_upgrade_target(region, cluster) if cluster is not None else None
        if cluster is None or target is None or ApplyAction != UPGRADE_ACTION:
            raise aws_error(
                "ResourceNotFoundFault",
                f"No {ApplyAction} maintenance action is pending for {ResourceIdentifier}.",
            )
        version = (
            None
            if OptInType == UNDO_OPT_IN
            else upgrades.resolve_target_version(region, cluster, {"EngineVersion": target})
        )
        with edit_cluster(region, ResourceIdentifier) as cluster:
            require_cluster_available(cluster)
            resume_for_admin_action(region, cluster)
            params = {"ApplyImmediately": OptInType == IMMEDIATE, "EngineVersion": target}
            upgrade = upgrades.build_upgrade_record(region, cluster, version, params) if version else None
            upgrades.schedule_upgrade(region, cluster, upgrade, params)
        action = _format_pending_action(region, cluster)
        details = [] if action is None else [action]
        return {
            "ResourcePendingMaintenanceActions": {
                "ResourceIdentifier": cluster["DBClusterArn"],
                "PendingMaintenanceActionDetails": details,
            }
        }

    def _require_resource(self, arn: str) -> None:
        if not resource_exists(self.region, arn):
            raise aws_error("ResourceNotFoundFault", f"Resource not found: {arn.rpartition(':')[2]}")


def _minor_upgrade_target(region: RegionState, cluster: Cluster) -> str | None:
    """Return the newest minor version of the cluster's major version, or None if no such upgrade is offered."""
    current = cluster["EngineVersion"]
    newer = [
        version
        for version in get_engine(cluster).supported_versions(region.engines)
        if major_version(version) == major_version(current)
        and parse_version(version) > parse_version(current)
    ]
    return (
        newer[-1]
        if newer and find_global_database(region, cluster) is None and not is_replica_cluster(cluster)
        else None
    )


def _format_pending_action(region: RegionState, cluster: Cluster) -> Document | None:
    target = _minor_upgrade_target(region, cluster)
    if target is None:
        return None
    action: Document = {
        "Action": UPGRADE_ACTION,
        "Description": f"Upgrade to {get_engine(cluster).display_name} {target}",
    }
    if cluster["Status"] == "upgrading":
        action["OptInStatus"] = IMMEDIATE
    elif cluster["PendingModifiedValues"].get("EngineVersion") == target:
        action |= {"OptInStatus": NEXT_MAINTENANCE, "CurrentApplyDate": _next_window_start(cluster)}
    return action


def _next_window_start(cluster: Cluster) -> str:
    now = datetime.now(UTC).replace(second=0, microsecond=0)
    elapsed, _ = position_in_window(cluster["PreferredMaintenanceWindow"], now)
    return iso_timestamp(now + timedelta(minutes=-elapsed % MINUTES_PER_WEEK))

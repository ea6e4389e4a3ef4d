"""All actions by the name in their URL, and the menu Actions for each kind of database."""

from dataclasses import dataclass

from aurora_lab.console.actions import (
    backups,
    create,
    details,
    global_databases,
    groups,
    lifecycle,
    modify,
    network,
    proxies,
    query,
)
from aurora_lab.console.actions.base import Action
from aurora_lab.console.databases import AURORA_POSTGRESQL, Database, Role

ACTIONS: dict[str, Action] = {
    "create-database": create.create_database,
    "modify": modify.modify,
    "add-reader": lifecycle.add_reader,
    "failover": lifecycle.failover,
    "reboot": lifecycle.reboot,
    "stop": lifecycle.stop,
    "start": lifecycle.start,
    "create-read-replica": lifecycle.create_read_replica,
    "create-aurora-replica": backups.create_aurora_replica,
    "promote": lifecycle.promote,
    "delete": lifecycle.delete,
    "create-clone": backups.create_clone,
    "take-snapshot": backups.take_snapshot,
    "restore-snapshot": backups.restore_snapshot,
    "delete-snapshot": backups.delete_snapshot,
    "restore-to-point-in-time": backups.restore_to_point_in_time,
    "delete-backup": backups.delete_retained_backup,
    "add-region": global_databases.add_region,
    "switch-over": global_databases.change_primary,
    "remove-from-global": global_databases.remove_from_global,
    "auto-scaling": details.put_scaling_policy,
    "delete-auto-scaling": details.delete_scaling_policy,
    "create-endpoint": details.create_custom_endpoint,
    "delete-endpoint": details.delete_custom_endpoint,
    "apply-maintenance": details.apply_maintenance,
    "manage-tags": details.manage_tags,
    "get-token": details.get_token,
    "add-inbound-rule": network.add_inbound_rule,
    "remove-inbound-rule": network.remove_inbound_rule,
    "create-parameter-group": groups.create_parameter_group,
    "delete-parameter-group": groups.delete_parameter_group,
    "edit-parameter": groups.edit_parameter,
    "delete-subnet-group": groups.delete_subnet_group,
    "delete-proxy": proxies.delete_proxy,
    "query": query.connect,
}


@dataclass(frozen=True, slots=True)
class MenuItem:
    action: str
    label: str
    obstacle: str = ""
    """Why it is not possible now. This is only a hint: the API decides."""


def build_menu(database: Database) -> list[MenuItem]:
    busy = "" if database.is_available else f"The status is {database.status}"
    items: list[MenuItem | None]
    if database.kind == "global":
        no_secondary = "" if len(database.children) > 1 else "Needs a secondary cluster"
        items = [
            MenuItem(
                "add-region",
                "Add AWS Region",
                busy or ("" if database.children else "Needs a primary cluster"),
            ),
            MenuItem("switch-over", "Switch over or fail over global database", busy or no_secondary),
        ]
    elif database.kind == "cluster":
        items = _cluster_items(database, busy)
    elif database.cluster is not None:
        no_reader = "" if len(database.cluster.children) > 1 else "Needs a reader"
        items = [MenuItem("failover", "Failover", busy or no_reader), MenuItem("reboot", "Reboot", busy)]
    else:
        is_replica = database.role is Role.REPLICA
        items = [
            MenuItem("reboot", "Reboot", busy),
            MenuItem("promote", "Promote", busy) if is_replica else None,
            MenuItem("create-read-replica", "Create read replica", busy),
            None if is_replica else MenuItem("create-aurora-replica", "Create Aurora read replica", busy),
            MenuItem("take-snapshot", "Take snapshot", busy),
            None if is_replica else MenuItem("restore-to-point-in-time", "Restore to point in time", busy),
            _stop_or_start(database, busy),
        ]
    is_gone = database.status in ("deleting", "unreachable")
    return [*filter(None, items), MenuItem("delete", "Delete", busy if is_gone else "")]


def _cluster_items(cluster: Database, busy: str) -> list[MenuItem | None]:
    no_instance = (
        "" if any(instance.is_available for instance in cluster.children) else "Needs an available instance"
    )
    no_data_api = "" if cluster.document.get("HttpEndpointEnabled") else "Needs the RDS Data API"
    no_backup = "" if cluster.status == "stopped" else busy
    can_be_global = cluster.engine == AURORA_POSTGRESQL
    return [
        MenuItem("promote", "Promote", busy) if cluster.role is Role.REPLICA_CLUSTER else None,
        MenuItem("add-reader", "Add reader", busy or no_instance),
        MenuItem("create-clone", "Create clone", no_backup),
        MenuItem("take-snapshot", "Take snapshot", busy),
        MenuItem("restore-to-point-in-time", "Restore to point in time", no_backup),
        MenuItem("auto-scaling", "Add replica auto scaling", busy),
        MenuItem("add-region", "Add AWS Region", busy or no_instance) if can_be_global else None,
        MenuItem("remove-from-global", "Remove from Global", busy) if cluster.parent is not None else None,
        MenuItem("query", "Query", busy or no_data_api),
        _stop_or_start(cluster, busy),
    ]


def _stop_or_start(database: Database, busy: str) -> MenuItem:
    return (
        MenuItem("start", "Start")
        if database.status == "stopped"
        else MenuItem("stop", "Stop temporarily", busy)
    )

"""The DBCluster actions: create, describe, modify, start, stop, failover; delete is in `deletion.py`."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.clusters import upgrades
from aurora_lab.emulator.controlplane.clusters.auto_pause import rouse
from aurora_lab.emulator.controlplane.clusters.backtrack_window import change_window, check_window
from aurora_lab.emulator.controlplane.clusters.documents import (
    backups_arn,
    changed_exports,
    get_cluster,
    members,
    name_insights_key,
    new_cluster,
    require_available,
    security_groups,
    set_insights,
    set_monitoring,
    set_serverless,
    set_storage_type,
    show_cluster,
)
from aurora_lab.emulator.controlplane.clusters.failover import begin_failover, best_target
from aurora_lab.emulator.controlplane.clusters.requests import (
    check_creation,
    check_modification,
    check_network,
    check_request,
    default_option_group,
    named_zones,
    parameter_group,
)
from aurora_lab.emulator.controlplane.clusters.worker import worker_of
from aurora_lab.emulator.controlplane.controllers.worker import wait_until_settled
from aurora_lab.emulator.controlplane.engines.engine import Engine
from aurora_lab.emulator.controlplane.engines.known import engine_of
from aurora_lab.emulator.controlplane.managed_passwords import ManagedPasswords, change_management, new_secret
from aurora_lab.emulator.controlplane.metadata.engines import check_engine_version
from aurora_lab.emulator.controlplane.metadata.subnets import subnet_group
from aurora_lab.emulator.controlplane.metadata.tags import tags_at_creation
from aurora_lab.emulator.controlplane.parameters.effects import group_values
from aurora_lab.emulator.controlplane.parameters.groups import LOWER_CASE, check_case_stays
from aurora_lab.emulator.controlplane.resources.documents import (
    CLUSTER,
    CLUSTER_PARAMETERS,
    CUSTOM_ENDPOINT,
    INSTANCE,
    Cluster,
    Instance,
    endpoints_of,
    move_tags,
)
from aurora_lab.emulator.controlplane.state import common as rules
from aurora_lab.emulator.controlplane.state.common import QUOTAS, family, filtered
from aurora_lab.emulator.controlplane.state.common import identifier as checked_name
from aurora_lab.emulator.controlplane.state.deployments import check_not_deployed
from aurora_lab.emulator.controlplane.state.events import notify
from aurora_lab.emulator.controlplane.state.global_databases import global_of, storage_server_of
from aurora_lab.emulator.controlplane.state.keys import name_key, require_key
from aurora_lab.emulator.controlplane.state.part import Actions
from aurora_lab.emulator.controlplane.state.region_state import LOST, RECOVERABLE, RegionState
from aurora_lab.emulator.controlplane.store import Document, picked
from aurora_lab.emulator.endpoints import names
from aurora_lab.emulator.runtime.ports import find_free_port, is_port_free

CLUSTER_FILTERS: dict[str, Callable[[Cluster], Any]] = {
    "clone-group-id": lambda item: item.get("CloneGroupId"),
    "db-cluster-id": lambda item: [item["DBClusterIdentifier"], item["DBClusterArn"]],
    "db-cluster-resource-id": lambda item: item["DbClusterResourceId"],
    "domain": lambda _item: [],
    "engine": lambda item: item["Engine"],
}


class ClusterActions(Actions):
    """Aurora DB clusters."""

    def create_db_cluster(self, *, DBClusterIdentifier: str, Engine: str, **asked: Any) -> dict[str, Any]:
        """Create a cluster: a volume and two endpoints, and no instance yet (FACTS 1.26)."""
        region = self.region
        identifier = checked_name(DBClusterIdentifier, "DBClusterIdentifier")
        check_request(Engine, asked)
        check_creation(asked)
        asked["EngineVersion"] = check_engine_version(region, Engine, asked.get("EngineVersion"))
        name_key(region, asked)
        name_insights_key(region, asked)
        return {"DBCluster": show_cluster(region, put_new_cluster(region, identifier, asked))}

    def describe_db_clusters(
        self,
        *,
        DBClusterIdentifier: str | None = None,
        Filters: list[dict[str, Any]] | None = None,
        **_: object,
    ) -> dict[str, Any]:
        """All clusters, or one by identifier or ARN."""
        region = self.region

        def found() -> list[Cluster]:
            if DBClusterIdentifier is None:
                return filtered(region.store.all(CLUSTER), Filters, CLUSTER_FILTERS)
            named = get_cluster(region, DBClusterIdentifier)
            if not Filters:
                return [named]
            filters = rules.with_identifier(Filters, "db-cluster-id", named["DBClusterIdentifier"])
            if matching := filtered(region.store.all(CLUSTER), filters, CLUSTER_FILTERS):
                return matching
            raise aws_error("DBClusterNotFoundFault", f"DBCluster {DBClusterIdentifier} not found.")

        wait_until_settled(region, found)
        return {"DBClusters": [show_cluster(region, item) for item in found()]}

    def modify_db_cluster(self, *, DBClusterIdentifier: str, **asked: Any) -> dict[str, Any]:
        """Change a cluster at once, except for a new name or engine version without ApplyImmediately (API
        `ModifyDBCluster`, `ClusterPendingModifiedValues`).
        """
        region = self.region
        check_modification(asked)
        name_insights_key(region, asked)
        target = upgrades.wanted_version(region, get_cluster(region, DBClusterIdentifier), asked)
        with region.store.transaction():
            cluster = get_cluster(region, DBClusterIdentifier)
            # A cluster without its key can still be deleted, so its protection may be turned off.
            if cluster["Status"] not in LOST or asked.keys() - {"DeletionProtection", "ApplyImmediately"}:
                require_available(cluster)
            if asked.get("MasterUserPassword") is not None and storage_server_of(cluster) is not None:
                raise aws_error(
                    "InvalidDBClusterStateFault",
                    "The password of a secondary cluster is the primary's: change it there.",
                )
            rules.require_change(asked, cluster["PendingModifiedValues"])
            rouse(region, cluster)
            upgrade = upgrades.check(region, cluster, target, asked) if target else None
            if upgrade and upgrade["groups"]:  # the groups are for the new version
                asked = {name: value for name, value in asked.items() if name not in upgrades.GROUPS}
            change(region, cluster, asked)
            change_management(region, cluster, asked)
            if (port := asked.get("Port")) is not None and port != cluster["Port"]:
                listen(region, port)
                change_port(region, cluster, port)
            if (password := asked.get("MasterUserPassword")) is not None:
                cluster["_lab"]["new_password"] = password
                cluster["PendingModifiedValues"]["MasterUserPassword"] = "****"
                cluster["Status"] = "modifying"
            new, at_once = asked.get("NewDBClusterIdentifier"), asked.get("ApplyImmediately")
            if at_once:  # pending changes, too (API)
                waiting = cluster["PendingModifiedValues"].get("DBClusterIdentifier")
                new = new or (waiting if region.store.get(CLUSTER, waiting or "") is None else None)
                if asked.get("EngineVersion") is None:
                    upgrade = cluster["_lab"].get("upgrade_later")
            if new is not None and not at_once:
                put_off(region, cluster, new)
            upgrades.plan(region, cluster, upgrade, asked)
            region.store.put(CLUSTER, cluster["DBClusterIdentifier"], cluster)
            if new is not None and at_once:
                cluster = rename(region, cluster, new)
        region.publish_changes()
        region.wake(cluster["DBClusterIdentifier"])
        region.part(ManagedPasswords).wake()
        return {"DBCluster": show_cluster(region, cluster)}

    def stop_db_cluster(self, *, DBClusterIdentifier: str) -> dict[str, Any]:
        """Stop every instance; the volume stays (FACTS 1.28)."""
        return self._switch(DBClusterIdentifier, ("available",), "stopping")

    def start_db_cluster(self, *, DBClusterIdentifier: str) -> dict[str, Any]:
        """Start a cluster that was stopped, or that has its KMS key again (FACTS 11.17)."""
        return self._switch(DBClusterIdentifier, ("stopped", RECOVERABLE), "starting")

    def _switch(self, identifier: str, required: tuple[str, ...], then: str) -> dict[str, Any]:
        region = self.region
        with region.store.transaction():
            cluster = get_cluster(region, identifier)
            check_not_deployed(region, cluster)
            status = cluster["Status"]
            if status not in required:
                raise aws_error(
                    "InvalidDBClusterStateFault",
                    f"DbCluster {cluster['DBClusterIdentifier']} is in {status} state "
                    f"but expected it to be one of {','.join(required)}.",
                )
            found = global_of(region, cluster)
            alone = found is None or len(found["_lab"]["members"]) == 1
            if then == "stopping" and not (alone and storage_server_of(cluster) is None):
                raise aws_error(
                    "InvalidDBClusterStateFault",
                    f"DB cluster {cluster['DBClusterIdentifier']} belongs to a global cluster and cannot be stopped.",
                )
            if then == "starting":
                require_key(region, cluster)
            for instance in members(region, cluster):
                if instance["DBInstanceStatus"] != status:
                    raise aws_error(
                        "InvalidDBInstanceState",
                        f"Instance {instance['DBInstanceIdentifier']} is in {instance['DBInstanceStatus']} "
                        f"state: it must be {status}.",
                    )
                instance["DBInstanceStatus"] = then
                region.store.put(INSTANCE, instance["DBInstanceIdentifier"], instance)
            cluster["Status"] = then
            region.store.put(CLUSTER, cluster["DBClusterIdentifier"], cluster)
        region.publish_changes()
        region.wake(cluster["DBClusterIdentifier"])
        return {"DBCluster": show_cluster(region, cluster)}

    def failover_db_cluster(
        self, *, DBClusterIdentifier: str, TargetDBInstanceIdentifier: str | None = None
    ) -> dict[str, Any]:
        """Make a reader the writer: the one named or, by tier, the best (FACTS 7.6, 4.9)."""
        region = self.region
        with region.store.transaction():
            cluster = get_cluster(region, DBClusterIdentifier)
            require_available(cluster)
            rouse(region, cluster)
        # Not in a transaction, which would block all others: it checks whether the servers run.
        best = (
            best_target(worker_of(region, cluster), cluster) if TargetDBInstanceIdentifier is None else None
        )
        name = TargetDBInstanceIdentifier or (best["DBInstanceIdentifier"] if best else None)
        with region.store.transaction():
            cluster = get_cluster(region, DBClusterIdentifier)
            require_available(cluster)
            old = region.store.get(INSTANCE, cluster["_lab"]["writer"] or "")
            if old is None or name is None:
                raise aws_error(
                    "InvalidDBClusterStateFault",
                    f"Cannot failover cluster {cluster['DBClusterIdentifier']}: it has no reader that is available.",
                )
            begin_failover(region, cluster, old, _named_target(region, cluster, old, name), planned=True)
            cluster = get_cluster(region, cluster["DBClusterIdentifier"])
        return {"DBCluster": show_cluster(region, cluster)}


def put_new_cluster(
    region: RegionState, identifier: str, asked: dict[str, Any], restore: Document | None = None
) -> Cluster:
    """Store a cluster that was asked for with checked parameters, and have its worker make it.

    `restore` describes the source of its volume. Raises DBClusterAlreadyExistsFault,
    DBClusterQuotaExceededFault, and the errors of the named groups, the port and the tags.
    """
    version = asked["EngineVersion"]
    engine = engine_of(version)
    engine.check(asked)
    check_window(asked.get("BacktrackWindow"))
    if scaling := asked.get("ServerlessV2ScalingConfiguration"):
        engine.check_capacity(version, scaling)
    with region.store.transaction():
        if region.store.get(CLUSTER, identifier):
            raise aws_error("DBClusterAlreadyExistsFault", "DB Cluster already exists")
        if len(region.store.all(CLUSTER)) >= QUOTAS["DBClusters"]:
            raise aws_error(
                "DBClusterQuotaExceededFault",
                f"Quota exceeded: an account has at most {QUOTAS['DBClusters']} DB clusters a Region.",
            )
        asked["DBClusterParameterGroupName"] = parameter_group(
            region, asked.get("DBClusterParameterGroupName"), family(version)
        )
        check_network(region, asked.get("DBSubnetGroupName"), asked.get("NetworkType"))
        rules.check_option_group(asked.get("OptionGroupName"), default_option_group(version))
        asked["AvailabilityZones"] = named_zones(region, asked.get("AvailabilityZones"))
        engine.check_log_types(version, asked.get("EnableCloudwatchLogsExports") or ())
        asked["PreferredBackupWindow"], asked["PreferredMaintenanceWindow"] = rules.windows(
            asked.get("PreferredBackupWindow"), asked.get("PreferredMaintenanceWindow")
        )
        asked["Port"] = asked.get("Port") or _usual_port(region, engine)
        cluster = new_cluster(region, identifier, asked)
        set_monitoring(cluster, asked)
        set_insights(region, cluster, asked)
        if asked.get("ManageMasterUserPassword"):
            cluster["MasterUserSecret"] = new_secret(region, asked.get("MasterUserSecretKmsKeyId"))
        if restore is not None:
            cluster["_lab"]["restore"] = restore
        listen(region, cluster["Port"])
        region.store.put(CLUSTER, identifier, cluster)
        tags_at_creation(region, cluster["DBClusterArn"], asked.get("Tags"))
        for item in asked.get("TagSpecifications") or ():
            tags_at_creation(region, backups_arn(region, cluster["DbClusterResourceId"]), item.get("Tags"))
    region.publish_changes()
    region.wake(identifier)
    region.part(ManagedPasswords).wake()
    return cluster


def _usual_port(region: RegionState, engine: Engine) -> int:
    """The port of a cluster that names none: its engine's or, if another program has that, a free one."""
    if engine.port is None:
        return region.default_port
    if engine.port in region.router.ports() or is_port_free(region.router_address[0], engine.port):
        return engine.port
    others = [item["Port"] for item in region.store.view(CLUSTER).values() if engine_of(item) is engine]
    return others[0] if others else find_free_port()


def listen(region: RegionState, port: int) -> None:
    """Make the router listen on another port. Raises InvalidParameterValue if it is in use."""
    host = region.router_address[0]
    if port == region.default_port or port in region.router.ports():
        return
    if not is_port_free(host, port):
        raise rules.invalid_parameter_value(
            f"Port {port} is in use on this machine ({host}): choose another one."
        )
    region.router.listen(port)


def _named_target(region: RegionState, cluster: Cluster, old: Instance, name: str) -> Instance:
    """The reader that is to replace the writer `old`. Raises AwsError if it cannot."""
    found = {item["DBInstanceIdentifier"]: item for item in members(region, cluster)}
    target = found.get(name.lower())
    if target is None:
        raise aws_error(
            "DBInstanceNotFoundFault",
            f"DBInstance {name.lower()} not found in cluster {cluster['DBClusterIdentifier']}.",
        )
    if target["DBInstanceIdentifier"] == old["DBInstanceIdentifier"]:
        raise aws_error(
            "InvalidDBInstanceState",
            f"Instance {name.lower()} is already the writer of cluster {cluster['DBClusterIdentifier']}.",
        )
    if target["DBInstanceStatus"] != "available":
        raise aws_error(
            "InvalidDBInstanceState",
            f"Instance {name.lower()} is in {target['DBInstanceStatus']} state: it must be available.",
        )
    return target


# How ModifyDBCluster changes a cluster's document and name.

RECORDED = (
    "BackupRetentionPeriod",
    "DeletionProtection",
    "CopyTagsToSnapshot",
    "AutoMinorVersionUpgrade",
    "EngineLifecycleSupport",
)
"""Parameters that are stored as given, and read when they are needed."""
INSIGHTS = (
    "EnablePerformanceInsights",
    "PerformanceInsightsKMSKeyId",
    "PerformanceInsightsRetentionPeriod",
)
MONITORING = ("MonitoringInterval", "MonitoringRoleArn")
"""Settings that a cluster passes on to its instances."""


def change(region: RegionState, cluster: Cluster, asked: dict[str, Any]) -> None:
    """Change a cluster's document, and the copies of its fields in its instances. Raises AwsError."""
    version = cluster["EngineVersion"]
    if (subnets := asked.get("DBSubnetGroupName")) is not None:
        cluster["DBSubnetGroup"] = str(subnet_group(region, subnets)["DBSubnetGroupName"])
    check_network(region, cluster["DBSubnetGroup"], asked.get("NetworkType"))
    rules.check_option_group(asked.get("OptionGroupName"), default_option_group(version))
    if (group := asked.get("DBClusterParameterGroupName")) is not None:
        group = parameter_group(region, group, family(version))
        if group != cluster["DBClusterParameterGroup"]:
            wanted = group_values(region.store, CLUSTER_PARAMETERS, group, None)
            check_case_stays(region, cluster, wanted.get(LOWER_CASE))
        cluster["DBClusterParameterGroup"] = group
    engine_of(version).check(asked)
    change_window(cluster, asked.get("BacktrackWindow"))
    cluster.update(picked(asked, RECORDED))
    if (tokens := asked.get("EnableIAMDatabaseAuthentication")) is not None:
        cluster["IAMDatabaseAuthenticationEnabled"] = tokens
    _set_windows(cluster, asked)
    if asked.get("VpcSecurityGroupIds") is not None:
        cluster["VpcSecurityGroups"] = security_groups(asked["VpcSecurityGroupIds"])
    if exports := asked.get("CloudwatchLogsExportConfiguration"):
        cluster["EnabledCloudwatchLogsExports"] = changed_exports(cluster, exports)
    if scaling := asked.get("ServerlessV2ScalingConfiguration"):
        _set_range(cluster, scaling)
    if (storage := asked.get("StorageType")) is not None:
        set_storage_type(region, cluster, storage)
    _set_monitoring(region, cluster, asked)
    set_insights(region, cluster, asked)
    of_instances = {name: asked[name] for name in INSIGHTS if asked.get(name) is not None}
    if any(asked.get(name) is not None for name in MONITORING):
        of_instances |= {name: cluster.get(name) for name in MONITORING}
    for instance in members(region, cluster) if of_instances else ():
        set_monitoring(instance, of_instances)
        set_insights(region, instance, of_instances)
        region.store.put(INSTANCE, instance["DBInstanceIdentifier"], instance)


def _set_monitoring(region: RegionState, cluster: Cluster, asked: dict[str, Any]) -> None:
    """Raises InvalidParameterCombination if the instances differ (UG `USER_Monitoring.OS.Enabling`)."""
    intervals = {item["MonitoringInterval"] for item in members(region, cluster)}
    if asked.get("MonitoringInterval") and not cluster.get("MonitoringInterval") and len(intervals) > 1:
        raise rules.invalid_parameter_combination(
            "You can't manage Enhanced Monitoring for the DB Cluster while its DB Instances have different "
            "monitoring intervals: give them the same one first."
        )
    set_monitoring(cluster, asked)


def _set_windows(cluster: Cluster, asked: dict[str, Any]) -> None:
    backup, maintenance = asked.get("PreferredBackupWindow"), asked.get("PreferredMaintenanceWindow")
    if backup is not None or maintenance is not None:
        cluster["PreferredBackupWindow"], cluster["PreferredMaintenanceWindow"] = rules.windows(
            backup or cluster["PreferredBackupWindow"], maintenance or cluster["PreferredMaintenanceWindow"]
        )


def _set_range(cluster: Cluster, scaling: dict[str, Any]) -> None:
    merged = {**cluster.get("ServerlessV2ScalingConfiguration", {}), **scaling}
    if merged.get("MinCapacity") != 0 and "SecondsUntilAutoPause" not in scaling:
        merged.pop("SecondsUntilAutoPause", None)
    rules.check_serverless(
        merged.get("MinCapacity"), merged.get("MaxCapacity"), merged.get("SecondsUntilAutoPause")
    )
    engine_of(cluster).check_capacity(cluster["EngineVersion"], merged)
    set_serverless(cluster, merged)


def change_port(region: RegionState, cluster: Cluster, port: int) -> None:
    """Give a cluster another port. Each instance restarts at once, whatever ApplyImmediately says (UG
    `Aurora.Modifying.Settings`); instances that are being created or restarted get it on the way.
    """
    cluster["Port"] = port
    for instance in members(region, cluster):
        instance["Endpoint"]["Port"] = port
        if instance["DBInstanceStatus"] == "available":
            instance["DBInstanceStatus"] = "rebooting"
            instance["_lab"]["restart"] = True
        region.store.put(INSTANCE, instance["DBInstanceIdentifier"], instance)


def put_off(region: RegionState, cluster: Cluster, asked: str) -> None:
    """Store a new identifier for the maintenance window. Raises the same errors as _new_name."""
    identifier = _new_name(region, cluster, asked)
    cluster["PendingModifiedValues"].pop("DBClusterIdentifier", None)
    if identifier != cluster["DBClusterIdentifier"]:
        cluster["PendingModifiedValues"]["DBClusterIdentifier"] = identifier


def _new_name(region: RegionState, cluster: Cluster, asked: str) -> str:
    """A cluster's next identifier, checked. Raises InvalidParameterValue, DBClusterAlreadyExistsFault."""
    identifier = checked_name(asked, "NewDBClusterIdentifier")
    if region.store.get(CLUSTER, identifier) and identifier != cluster["DBClusterIdentifier"]:
        raise aws_error("DBClusterAlreadyExistsFault", "DB Cluster already exists")
    return identifier


def rename(region: RegionState, cluster: Cluster, asked: str) -> Cluster:
    """Rename a cluster, and so its endpoints (FACTS 3.22). In a transaction; raises the same as _new_name."""
    old, identifier = cluster["DBClusterIdentifier"], _new_name(region, cluster, asked)
    cluster["PendingModifiedValues"].pop("DBClusterIdentifier", None)
    if identifier == old:
        region.store.put(CLUSTER, old, cluster)
        return cluster
    if cluster["HttpEndpointEnabled"]:
        cluster["_lab"]["renamed"] = True
    label, there = (region.dns_id, region.name), members(region, cluster)
    move_tags(region.store, cluster["DBClusterArn"], region.arn("cluster", identifier))
    cluster.update(
        {
            "DBClusterIdentifier": identifier,
            "DBClusterArn": region.arn("cluster", identifier),
            "Endpoint": names.cluster_endpoint(identifier, *label),
            "ReaderEndpoint": names.reader_endpoint(identifier, *label),
        }
    )
    # The new name first, so that the ledger sees one cluster that continues.
    region.store.put(CLUSTER, identifier, cluster)
    region.store.delete(CLUSTER, old)
    for instance in there:
        instance["DBClusterIdentifier"] = identifier
        region.store.put(INSTANCE, instance["DBInstanceIdentifier"], instance)
    for endpoint in endpoints_of(region.store, old):
        endpoint["DBClusterIdentifier"] = identifier
        region.store.put(CUSTOM_ENDPOINT, endpoint["DBClusterEndpointIdentifier"], endpoint)
    notify(region, "RDS-EVENT-0172", identifier, old=old, new=identifier)
    return cluster

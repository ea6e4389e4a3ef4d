"""The DBCluster actions: create, describe, modify, start, stop and failover. Deletion is in `deletion.py`."""

from operator import itemgetter
from typing import Any

from aurora_lab.common.ports import find_free_port, is_port_free
from aurora_lab.emulator.controlplane.api.errors import aws_error, invalid_parameter_value
from aurora_lab.emulator.controlplane.clusters import upgrades
from aurora_lab.emulator.controlplane.clusters.auto_pause import resume_for_admin_action
from aurora_lab.emulator.controlplane.clusters.backtrack_window import validate_backtrack_window
from aurora_lab.emulator.controlplane.clusters.backups import automated_backup_arn
from aurora_lab.emulator.controlplane.clusters.controller import get_cluster_controller
from aurora_lab.emulator.controlplane.clusters.documents import (
    build_cluster_document,
    describe_databases,
    edit_cluster,
    format_cluster,
    get_cluster,
    instance_state_error,
    load_cluster_instances,
    put_cluster,
    put_instance,
    require_cluster_available,
    require_instance_available,
)
from aurora_lab.emulator.controlplane.clusters.express import apply_express_presets, create_express_writer
from aurora_lab.emulator.controlplane.clusters.failover import begin_failover, choose_failover_target
from aurora_lab.emulator.controlplane.clusters.master_authentication import (
    format_lockout_advice,
    modify_master_authentication,
)
from aurora_lab.emulator.controlplane.clusters.modification import (
    apply_cluster_settings,
    change_cluster_port,
    defer_cluster_rename,
    rename_cluster,
)
from aurora_lab.emulator.controlplane.clusters.monitoring import (
    INSIGHTS_KEY_PARAM,
    set_enhanced_monitoring,
    set_performance_insights,
)
from aurora_lab.emulator.controlplane.clusters.network_access import (
    apply_network_change,
    extract_network_change,
    validate_new_network_access,
)
from aurora_lab.emulator.controlplane.clusters.validation import (
    aurora_option_group_name,
    resolve_availability_zones,
    resolve_cluster_parameter_group,
    validate_create_cluster,
    validate_modify_cluster,
    validate_network,
    validate_new_cluster_settings,
)
from aurora_lab.emulator.controlplane.engines.engine import Engine
from aurora_lab.emulator.controlplane.engines.registry import get_engine
from aurora_lab.emulator.controlplane.managed_passwords import (
    PasswordRotator,
    modify_password_management,
    new_master_user_secret,
    request_master_password,
)
from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER,
    Cluster,
    Instance,
)
from aurora_lab.emulator.controlplane.simple_resources.engines import resolve_engine_version
from aurora_lab.emulator.controlplane.simple_resources.placement import resolve_placement
from aurora_lab.emulator.controlplane.simple_resources.subnets import DEFAULT_SUBNET_GROUP, subnet_group_name
from aurora_lab.emulator.controlplane.simple_resources.tags import store_initial_tags
from aurora_lab.emulator.controlplane.state.common import QUOTAS, FilterGetters, Filters
from aurora_lab.emulator.controlplane.state.component import Actions
from aurora_lab.emulator.controlplane.state.databases import find_writer
from aurora_lab.emulator.controlplane.state.deployments import require_no_deployment
from aurora_lab.emulator.controlplane.state.global_databases import (
    find_global_database,
    secondary_storage_server,
)
from aurora_lab.emulator.controlplane.state.kms_keys import require_accessible_key, resolve_kms_key_param
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.resource_engine import record_substitute
from aurora_lab.emulator.controlplane.state.statuses import (
    KEY_INACCESSIBLE_RECOVERABLE,
    KEY_INACCESSIBLE_STATUSES,
)
from aurora_lab.emulator.controlplane.state.validation import (
    choose_windows,
    cluster_state_error,
    normalize_identifier,
    require_aurora_modification,
    require_not_replica,
    validate_option_group,
)
from aurora_lab.emulator.controlplane.store import Document

CLUSTER_FILTERS: FilterGetters[Cluster] = {
    "clone-group-id": lambda item: item.get("CloneGroupId"),
    "db-cluster-id": itemgetter("DBClusterIdentifier", "DBClusterArn"),
    "db-cluster-resource-id": itemgetter("DbClusterResourceId"),
    "domain": lambda _item: [],
    "engine": itemgetter("Engine"),
}

FAILOVER_STATE_MESSAGE = "DB cluster:{name} cannot failover in state:{status}"


class ClusterActions(Actions):
    """The API actions for Aurora DB clusters."""

    def create_db_cluster(self, *, DBClusterIdentifier: str, Engine: str, **params: Any) -> Document:
        """Create a cluster with a volume and two endpoints, but no instances (FACTS 1.26).

        With express configuration, also create its writer.
        """
        region = self.region
        identifier = normalize_identifier(DBClusterIdentifier, "DBClusterIdentifier")
        if is_express := params.get("WithExpressConfiguration"):
            apply_express_presets(region, Engine, params)
        validate_new_network_access(region, Engine, params, is_restore=False)
        validate_create_cluster(Engine, params)
        validate_new_cluster_settings(params)
        params["EngineVersion"] = resolve_engine_version(region, Engine, params.get("EngineVersion"))
        resolve_kms_key_param(region, params)
        resolve_kms_key_param(region, params, INSIGHTS_KEY_PARAM)
        if not is_express:
            return {"DBCluster": format_cluster(region, store_new_cluster(region, identifier, params))}
        with region.store.transaction():  # so that no cluster remains if its writer exceeds a quota
            create_express_writer(region, store_new_cluster(region, identifier, params))
            return {"DBCluster": format_cluster(region, get_cluster(region, identifier))}

    def describe_db_clusters(
        self,
        *,
        DBClusterIdentifier: str | None = None,
        Filters: Filters | None = None,
        **_: object,
    ) -> Document:
        """Describe all clusters, or one by identifier or ARN."""
        clusters = describe_databases(self.region, CLUSTER, DBClusterIdentifier, Filters, CLUSTER_FILTERS)
        return {"DBClusters": [format_cluster(self.region, item) for item in clusters]}

    def modify_db_cluster(self, *, DBClusterIdentifier: str, **params: Any) -> Document:
        """Modify a cluster at once. Without ApplyImmediately, a new name, version or network stays pending.

        See the API reference for `ModifyDBCluster` and `ClusterPendingModifiedValues`.
        """
        region = self.region
        validate_modify_cluster(params)
        resolve_kms_key_param(region, params, INSIGHTS_KEY_PARAM)
        target_version = upgrades.resolve_target_version(
            region, get_cluster(region, DBClusterIdentifier), params
        )
        with edit_cluster(region, DBClusterIdentifier) as cluster:
            # A cluster without its KMS key can still be deleted, so deletion protection may be turned off.
            changes_only_protection = params.keys() <= {"DeletionProtection", "ApplyImmediately"}
            if cluster["Status"] not in KEY_INACCESSIBLE_STATUSES or not changes_only_protection:
                require_cluster_available(
                    cluster, "DB cluster isn't available for modification with status {status}."
                )
            if params.get("MasterUserPassword") or params.get("ManageMasterUserPassword"):
                require_not_replica(cluster, "Changing the master password")
            sets_password = params.get("MasterUserPassword") is not None or params.get(
                "ManageMasterUserPassword"
            )
            if sets_password and secondary_storage_server(cluster) is not None:
                raise aws_error(
                    "InvalidDBClusterStateFault",
                    "A secondary cluster uses the primary's password: change it on the primary cluster.",
                )
            require_aurora_modification(params)
            resume_for_admin_action(region, cluster)
            upgrade = (
                upgrades.build_upgrade_record(region, cluster, target_version, params)
                if target_version
                else None
            )
            if upgrade and upgrade["groups"]:  # These parameter groups are for the new version.
                params = {
                    name: value
                    for name, value in params.items()
                    if name not in upgrades.PARAMETER_GROUP_PARAMS
                }
            extract_network_change(region, cluster, params)
            if params.get("ApplyImmediately"):
                apply_network_change(region, cluster)
            apply_cluster_settings(region, cluster, params)
            modify_master_authentication(cluster, params)
            modify_password_management(region, cluster, params)
            if (port := params.get("Port")) is not None and port != cluster["Port"]:
                listen_on_port(region, port)
                change_cluster_port(region, cluster, port)
            if (password := params.get("MasterUserPassword")) is not None:
                request_master_password(cluster, password)
            new_identifier = params.get("NewDBClusterIdentifier")
            apply_immediately = params.get("ApplyImmediately")
            if apply_immediately:  # ApplyImmediately also applies earlier pending changes (API reference).
                pending_identifier = cluster["PendingModifiedValues"].get("DBClusterIdentifier")
                new_identifier = new_identifier or (
                    pending_identifier
                    if region.store.get(CLUSTER, pending_identifier or "") is None
                    else None
                )
                if params.get("EngineVersion") is None:
                    upgrade = cluster["_lab"].get("upgrade_later")
            if new_identifier is not None and not apply_immediately:
                defer_cluster_rename(region, cluster, new_identifier)
            upgrades.schedule_upgrade(region, cluster, upgrade, params)
            if new_identifier is not None and apply_immediately:
                put_cluster(region, cluster)
                rename_cluster(region, cluster, new_identifier)
        region.component(PasswordRotator).wake()
        return {"DBCluster": format_cluster(region, cluster)}

    def stop_db_cluster(self, *, DBClusterIdentifier: str) -> Document:
        """Stop all instances, and keep the volume (FACTS 1.28)."""
        return self._begin_start_or_stop(DBClusterIdentifier, ("available",), "stopping")

    def start_db_cluster(self, *, DBClusterIdentifier: str) -> Document:
        """Start a cluster that is stopped, or whose KMS key is enabled again (FACTS 11.17)."""
        return self._begin_start_or_stop(
            DBClusterIdentifier, ("stopped", KEY_INACCESSIBLE_RECOVERABLE), "starting"
        )

    def _begin_start_or_stop(
        self, identifier: str, allowed_statuses: tuple[str, ...], new_status: str
    ) -> Document:
        region = self.region
        with edit_cluster(region, identifier) as cluster:
            require_no_deployment(region, cluster)
            status = cluster["Status"]
            if status not in allowed_statuses:
                raise aws_error(
                    "InvalidDBClusterStateFault",
                    f"DbCluster {cluster['DBClusterIdentifier']} is in {status} state "
                    f"but expected it to be one of {','.join(allowed_statuses)}.",
                )
            if new_status == "stopping":
                _require_stoppable(region, cluster)
            else:
                require_accessible_key(region, cluster)
            for instance in load_cluster_instances(region, cluster):
                if instance["DBInstanceStatus"] != status:
                    raise instance_state_error(instance, status)
                instance["DBInstanceStatus"] = new_status
                put_instance(region, instance)
            cluster["Status"] = new_status
        return {"DBCluster": format_cluster(region, cluster)}

    def failover_db_cluster(
        self, *, DBClusterIdentifier: str, TargetDBInstanceIdentifier: str | None = None
    ) -> Document:
        """Promote the named reader, or else the best one by promotion tier (FACTS 7.6, 4.9)."""
        region = self.region
        with region.store.transaction():
            cluster = get_cluster(region, DBClusterIdentifier)
            require_cluster_available(cluster, FAILOVER_STATE_MESSAGE)
            require_not_replica(cluster, "A failover")
            resume_for_admin_action(region, cluster)
        # Choose outside the transaction, because probing the servers inside it would block all other requests.
        best_reader = (
            choose_failover_target(get_cluster_controller(region, cluster), cluster)
            if TargetDBInstanceIdentifier is None
            else None
        )
        name = TargetDBInstanceIdentifier or (best_reader["DBInstanceIdentifier"] if best_reader else None)
        with region.store.transaction():
            cluster = get_cluster(region, DBClusterIdentifier)
            require_cluster_available(cluster, FAILOVER_STATE_MESSAGE)
            old_writer = find_writer(region.store, cluster)
            if old_writer is None or name is None:
                missing = "available reader" if old_writer else "writer"
                identifier = cluster["DBClusterIdentifier"]
                if len(load_cluster_instances(region, cluster)) > 1:
                    raise aws_error(
                        "InvalidDBClusterStateFault",
                        f"Cannot failover cluster {identifier}: it has no {missing}.",
                    )
                raise aws_error(
                    "InvalidDBClusterStateFault",
                    f"Database cluster:{identifier} should have at least two database instances for failover.",
                ).with_advice(f"The cluster has no {missing}.")
            begin_failover(
                region,
                cluster,
                old_writer,
                _get_failover_target(region, cluster, old_writer, name),
                "requested",
                is_named=TargetDBInstanceIdentifier is not None,
            )
            cluster = get_cluster(region, cluster["DBClusterIdentifier"])
        return {"DBCluster": format_cluster(region, cluster)}


def store_new_cluster(
    region: RegionState, identifier: str, params: Document, restore: Document | None = None
) -> Cluster:
    """Store a new cluster from validated parameters, and wake its controller to create it.

    For a restore or a clone, `restore` says where the data comes from. Raise DBClusterAlreadyExistsFault,
    DBClusterQuotaExceededFault, or an error for invalid groups, port or tags.
    """
    version = params["EngineVersion"]
    engine = get_engine(version)
    engine.validate_supported_params(params)
    validate_backtrack_window(params.get("BacktrackWindow"))
    if scaling := params.get("ServerlessV2ScalingConfiguration"):
        engine.validate_capacity_range(version, scaling)
    with region.store.transaction():
        if region.store.get(CLUSTER, identifier):
            raise aws_error("DBClusterAlreadyExistsFault", "DB Cluster already exists")
        if len(region.store.all(CLUSTER)) >= QUOTAS["DBClusters"]:
            raise aws_error(
                "DBClusterQuotaExceededFault",
                f"Quota exceeded: an account can have at most {QUOTAS['DBClusters']} DB clusters per Region.",
            )
        params["DBClusterParameterGroupName"] = resolve_cluster_parameter_group(
            region, version, params.get("DBClusterParameterGroupName")
        )
        validate_network(region, params.get("DBSubnetGroupName"), params.get("NetworkType"))
        if not params.get("EnableInternetAccessGateway"):
            params["VpcSecurityGroupIds"] = _resolve_new_cluster_groups(region, params, restore)
        validate_option_group(params.get("OptionGroupName"), aurora_option_group_name(version))
        params["AvailabilityZones"] = resolve_availability_zones(region, params.get("AvailabilityZones"))
        engine.validate_log_types(version, params.get("EnableCloudwatchLogsExports") or ())
        params["PreferredBackupWindow"], params["PreferredMaintenanceWindow"] = choose_windows(
            params.get("PreferredBackupWindow"), params.get("PreferredMaintenanceWindow")
        )
        params["Port"] = params.get("Port") or _choose_default_port(region, engine)
        cluster = build_cluster_document(region, identifier, params)
        set_enhanced_monitoring(cluster, params)
        set_performance_insights(region, cluster, params)
        if params.get("ManageMasterUserPassword"):
            cluster["MasterUserSecret"] = new_master_user_secret(
                region, params.get("MasterUserSecretKmsKeyId")
            )
        if restore is not None:
            cluster["_lab"]["restore"] = restore
        listen_on_port(region, cluster["Port"])
        record_substitute(region, cluster)
        region.store.put(CLUSTER, identifier, cluster)
        if advice := format_lockout_advice(cluster):
            region.add_event("db-cluster", identifier, ["notification"], advice)
        store_initial_tags(region, cluster["DBClusterArn"], params.get("Tags"))
        for item in params.get("TagSpecifications") or ():
            store_initial_tags(
                region, automated_backup_arn(region, cluster["DbClusterResourceId"]), item.get("Tags")
            )
    region.publish_changes()
    region.wake_cluster(identifier)
    region.component(PasswordRotator).wake()
    return cluster


def _resolve_new_cluster_groups(region: RegionState, params: Document, restore: Document | None) -> list[str]:
    """Return a new cluster's security groups. A copy in its source's subnets can have whichever the source has."""
    subnet_group = (params.get("DBSubnetGroupName") or DEFAULT_SUBNET_GROUP).lower()
    sources = (
        item
        for item in region.store.view(CLUSTER).values()
        if restore and item["DbClusterResourceId"] == restore.get("resource")
        if subnet_group_name(item) == subnet_group
    )
    return resolve_placement(
        region, params, next(sources, None) if params.get("VpcSecurityGroupIds") else None
    )


def _choose_default_port(region: RegionState, engine: Engine) -> int:
    """Return the engine's default port, or another one if a different program is using it."""
    if engine.default_port is None:
        return region.default_port
    if engine.default_port in region.router.ports() or is_port_free(
        region.router_address[0], engine.default_port
    ):
        return engine.default_port
    cluster_ports = [
        item["Port"] for item in region.store.view(CLUSTER).values() if get_engine(item) is engine
    ]
    return cluster_ports[0] if cluster_ports else find_free_port()


def _require_stoppable(region: RegionState, cluster: Cluster) -> None:
    require_not_replica(cluster, "Stopping")
    global_database = find_global_database(region, cluster)
    has_other_members = global_database is not None and len(global_database["_lab"]["members"]) != 1
    if has_other_members or secondary_storage_server(cluster) is not None:
        raise cluster_state_error(
            cluster,
            "belongs to a global cluster and cannot be stopped.",
        )


def listen_on_port(region: RegionState, port: int) -> None:
    """Make the router listen on an additional port. Raise InvalidParameterValue if the port is in use."""
    host = region.router_address[0]
    if port == region.default_port or port in region.router.ports():
        return
    if not is_port_free(host, port):
        raise invalid_parameter_value(f"Port {port} is in use on this machine ({host}): choose another one.")
    region.router.listen(port)


def _get_failover_target(region: RegionState, cluster: Cluster, old_writer: Instance, name: str) -> Instance:
    """Return the named reader. Raise AwsError if it can't replace the writer."""
    instances = {item["DBInstanceIdentifier"]: item for item in load_cluster_instances(region, cluster)}
    target = instances.get(name.lower())
    if target is None:
        raise aws_error(
            "DBInstanceNotFoundFault",
            f"DBInstance {name.lower()} not found in cluster {cluster['DBClusterIdentifier']}.",
        )
    if target["DBInstanceIdentifier"] == old_writer["DBInstanceIdentifier"]:
        raise aws_error(
            "InvalidDBInstanceState",
            f"Instance {name.lower()} is already the writer of cluster {cluster['DBClusterIdentifier']}.",
        )
    require_instance_available(target)
    return target

"""Applies ModifyDBCluster to the documents of a cluster and its instances: settings, port and name."""

from aurora_lab.common.type_aliases import Document
from aurora_lab.emulator.controlplane.api.errors import aws_error, invalid_parameter_combination
from aurora_lab.emulator.controlplane.clusters.backtrack_window import set_backtrack_window
from aurora_lab.emulator.controlplane.clusters.documents import (
    cluster_name_fields,
    format_security_groups,
    load_cluster_instances,
    put_cluster,
    put_instance,
    set_serverless_scaling,
    set_storage_type,
)
from aurora_lab.emulator.controlplane.clusters.monitoring import (
    merge_log_exports,
    set_enhanced_monitoring,
    set_performance_insights,
)
from aurora_lab.emulator.controlplane.clusters.validation import (
    aurora_option_group_name,
    resolve_cluster_parameter_group,
    validate_network,
)
from aurora_lab.emulator.controlplane.engines.registry import get_engine
from aurora_lab.emulator.controlplane.parameters.effects import parameter_group_values
from aurora_lab.emulator.controlplane.parameters.groups import (
    LOWER_CASE_TABLE_NAMES,
    require_same_table_name_case,
)
from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER,
    CLUSTER_PARAMETER_GROUP,
    CUSTOM_ENDPOINT,
    Cluster,
    find_custom_endpoints,
    move_tags,
)
from aurora_lab.emulator.controlplane.simple_resources.placement import (
    resolve_placement,
    validate_instances_fit,
)
from aurora_lab.emulator.controlplane.simple_resources.subnets import get_subnet_group
from aurora_lab.emulator.controlplane.state.events import emit_rds_event
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.validation import (
    choose_windows,
    normalize_identifier,
    validate_option_group,
    validate_serverless_scaling,
)
from aurora_lab.emulator.controlplane.store import pick_fields

STORED_ONLY_PARAMS = (
    "BackupRetentionPeriod",
    "DeletionProtection",
    "CopyTagsToSnapshot",
    "AutoMinorVersionUpgrade",
    "EngineLifecycleSupport",
)
"""Parameters that are stored unchanged, and read when they are needed."""
INSIGHTS_PARAMS = (
    "EnablePerformanceInsights",
    "PerformanceInsightsKMSKeyId",
    "PerformanceInsightsRetentionPeriod",
)
MONITORING_PARAMS = ("MonitoringInterval", "MonitoringRoleArn")
"""These parameters and those in `INSIGHTS_PARAMS` are copied from the cluster to its instances."""


def apply_cluster_settings(region: RegionState, cluster: Cluster, params: Document) -> None:
    """Update a cluster's document, and the fields that its instances copy from it. Raise AwsError."""
    version = cluster["EngineVersion"]
    if "DBSubnetGroup" in cluster:
        _set_placement(region, cluster, params)
    validate_network(region, cluster.get("DBSubnetGroup"), params.get("NetworkType"))
    validate_option_group(params.get("OptionGroupName"), aurora_option_group_name(version))
    if (group := params.get("DBClusterParameterGroupName")) is not None:
        group = resolve_cluster_parameter_group(region, version, group)
        if group != cluster["DBClusterParameterGroup"]:
            new_values = parameter_group_values(region.store, CLUSTER_PARAMETER_GROUP, group, None)
            require_same_table_name_case(region, cluster, new_values.get(LOWER_CASE_TABLE_NAMES))
        cluster["DBClusterParameterGroup"] = group
    get_engine(version).validate_supported_params(params)
    set_backtrack_window(cluster, params.get("BacktrackWindow"))
    cluster.update(pick_fields(params, STORED_ONLY_PARAMS))
    if (iam_enabled := params.get("EnableIAMDatabaseAuthentication")) is not None:
        cluster["IAMDatabaseAuthenticationEnabled"] = iam_enabled
    _set_windows(cluster, params)
    if exports := params.get("CloudwatchLogsExportConfiguration"):
        cluster["EnabledCloudwatchLogsExports"] = merge_log_exports(cluster, exports)
    if scaling := params.get("ServerlessV2ScalingConfiguration"):
        _set_capacity_range(cluster, scaling)
    if (storage_type := params.get("StorageType")) is not None:
        set_storage_type(region, cluster, storage_type)
    _set_cluster_monitoring(region, cluster, params)
    set_performance_insights(region, cluster, params)
    instance_params = pick_fields(params, INSIGHTS_PARAMS)
    if pick_fields(params, MONITORING_PARAMS):
        instance_params |= {name: cluster.get(name) for name in MONITORING_PARAMS}
    shared = pick_fields(params, ("AutoMinorVersionUpgrade",))
    if instance_params or shared:
        for instance in load_cluster_instances(region, cluster):
            instance.update(shared)
            set_enhanced_monitoring(instance, instance_params)
            set_performance_insights(region, instance, instance_params)
            put_instance(region, instance)


def _set_placement(region: RegionState, cluster: Cluster, params: Document) -> None:
    cluster["VpcSecurityGroups"] = format_security_groups(resolve_placement(region, params, cluster))
    name = params.get("DBSubnetGroupName")
    if name is not None and name.lower() != cluster["DBSubnetGroup"].lower():
        validate_instances_fit(region, name, load_cluster_instances(region, cluster))
        cluster["DBSubnetGroup"] = str(get_subnet_group(region, name)["DBSubnetGroupName"])


def _set_cluster_monitoring(region: RegionState, cluster: Cluster, params: Document) -> None:
    """Set Enhanced Monitoring for a cluster.

    Raise InvalidParameterCombination if its instances have different intervals (UG `USER_Monitoring.OS.Enabling`).
    """
    intervals = {item["MonitoringInterval"] for item in load_cluster_instances(region, cluster)}
    if params.get("MonitoringInterval") and not cluster.get("MonitoringInterval") and len(intervals) > 1:
        raise invalid_parameter_combination(
            "You can't manage Enhanced Monitoring for the DB Cluster while its DB Instances have different "
            "monitoring intervals: set the same interval on all of them first."
        )
    set_enhanced_monitoring(cluster, params)


def _set_windows(cluster: Cluster, params: Document) -> None:
    backup = params.get("PreferredBackupWindow")
    maintenance = params.get("PreferredMaintenanceWindow")
    if backup is not None or maintenance is not None:
        cluster["PreferredBackupWindow"], cluster["PreferredMaintenanceWindow"] = choose_windows(
            backup or cluster["PreferredBackupWindow"], maintenance or cluster["PreferredMaintenanceWindow"]
        )


def _set_capacity_range(cluster: Cluster, scaling: Document) -> None:
    merged = {**cluster.get("ServerlessV2ScalingConfiguration", {}), **scaling}
    if merged.get("MinCapacity") != 0 and "SecondsUntilAutoPause" not in scaling:
        merged.pop("SecondsUntilAutoPause", None)
    validate_serverless_scaling(merged)
    get_engine(cluster).validate_capacity_range(cluster["EngineVersion"], merged)
    set_serverless_scaling(cluster, merged)


def change_cluster_port(region: RegionState, cluster: Cluster, port: int) -> None:
    """Change a cluster's port, and restart its instances regardless of ApplyImmediately.

    See UG `Aurora.Modifying.Settings`. Instances that are being created or restarted get the port when they start.
    """
    cluster["Port"] = port
    for instance in load_cluster_instances(region, cluster):
        instance["Endpoint"]["Port"] = port
        if instance["DBInstanceStatus"] == "available":
            instance["DBInstanceStatus"] = "rebooting"
            instance["_lab"]["restart"] = True
        put_instance(region, instance)


def defer_cluster_rename(region: RegionState, cluster: Cluster, new_identifier: str) -> None:
    """Store a new identifier for the maintenance window. Raise the same errors as `_validate_new_identifier`."""
    identifier = _validate_new_identifier(region, cluster, new_identifier)
    cluster["PendingModifiedValues"].pop("DBClusterIdentifier", None)
    if identifier != cluster["DBClusterIdentifier"]:
        cluster["PendingModifiedValues"]["DBClusterIdentifier"] = identifier


def _validate_new_identifier(region: RegionState, cluster: Cluster, new_identifier: str) -> str:
    """Return the normalized identifier. Raise InvalidParameterValue or DBClusterAlreadyExistsFault."""
    identifier = normalize_identifier(new_identifier, "NewDBClusterIdentifier")
    if region.store.get(CLUSTER, identifier) and identifier != cluster["DBClusterIdentifier"]:
        raise aws_error("DBClusterAlreadyExistsFault", "DB Cluster already exists")
    return identifier


def rename_cluster(region: RegionState, cluster: Cluster, new_identifier: str) -> None:
    """Rename a cluster and its endpoints (FACTS 3.22).

    Call this in a transaction. Raise the same errors as `_validate_new_identifier`.
    """
    old_identifier = cluster["DBClusterIdentifier"]
    identifier = _validate_new_identifier(region, cluster, new_identifier)
    cluster["PendingModifiedValues"].pop("DBClusterIdentifier", None)
    if identifier == old_identifier:
        put_cluster(region, cluster)
        return
    if cluster["HttpEndpointEnabled"]:
        cluster["_lab"]["renamed"] = True
    instances = load_cluster_instances(region, cluster)
    old_arn = cluster["DBClusterArn"]
    cluster.update(cluster_name_fields(region, identifier))
    move_tags(region.store, old_arn, cluster["DBClusterArn"])
    # Store the new name before deleting the old one, so that the billing ledger sees one continuous cluster.
    region.store.put(CLUSTER, identifier, cluster)
    region.store.delete(CLUSTER, old_identifier)
    for instance in instances:
        instance["DBClusterIdentifier"] = identifier
        put_instance(region, instance)
    for endpoint in find_custom_endpoints(region.store, old_identifier):
        endpoint["DBClusterIdentifier"] = identifier
        region.store.put(CUSTOM_ENDPOINT, endpoint["DBClusterEndpointIdentifier"], endpoint)
    emit_rds_event(region, "RDS-EVENT-0172", identifier, old=old_identifier, new=identifier)

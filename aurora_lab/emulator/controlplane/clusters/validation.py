"""Validates requests for Aurora clusters and instances, and raises the same errors as AWS."""

from collections.abc import Sequence

from aurora_lab.common.type_aliases import Document
from aurora_lab.emulator.controlplane.api.errors import (
    aws_error,
    invalid_parameter_combination,
    invalid_parameter_value,
)
from aurora_lab.emulator.controlplane.clusters.master_authentication import validate_master_authentication
from aurora_lab.emulator.controlplane.clusters.request_rules import (
    CLUSTER_LEVEL_CREATE_PARAMS,
    CLUSTER_LEVEL_MODIFY_PARAMS,
    CREATE_CLUSTER,
    CREATE_INSTANCE,
    MODIFY_CLUSTER,
    MODIFY_INSTANCE,
    NO_OP_VALUES,
)
from aurora_lab.emulator.controlplane.controllers.failures import failure_cause
from aurora_lab.emulator.controlplane.engines.registry import ENGINES, get_engine
from aurora_lab.emulator.controlplane.managed_passwords import generate_password, generate_password_if_managed
from aurora_lab.emulator.controlplane.parameters.groups import INSTANCE_GROUP, get_parameter_group
from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER_PARAMETER_GROUP,
    IAM_DB_AUTH,
    Cluster,
    Instance,
)
from aurora_lab.emulator.controlplane.simple_resources.certificates import AUTHORITY_NAMES
from aurora_lab.emulator.controlplane.simple_resources.engines import (
    UNSUPPORTED_ENGINES,
    require_aurora_engine,
)
from aurora_lab.emulator.controlplane.simple_resources.instance_classes import (
    RDS_CLASSES,
    SERVERLESS_CLASS,
    require_class_for_global_database,
    unknown_class_error,
    unsupported_class_error,
    vcpus_and_memory,
)
from aurora_lab.emulator.controlplane.simple_resources.option_groups import default_option_group_name
from aurora_lab.emulator.controlplane.simple_resources.placement import resolve_placement
from aurora_lab.emulator.controlplane.simple_resources.subnets import get_subnet_group
from aurora_lab.emulator.controlplane.state.common import (
    AURORA_POSTGRESQL,
    availability_zones,
    parameter_group_family,
)
from aurora_lab.emulator.controlplane.state.global_databases import global_membership
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.statuses import KEY_INACCESSIBLE_STATUSES
from aurora_lab.emulator.controlplane.state.validation import (
    EMPTY_VALUES,
    PROMOTION_TIERS,
    RETENTION_DAYS,
    VALID_PORTS,
    parse_maintenance_window,
    require_params,
    require_vpc_networking,
    unsupported_error,
    validate_choice,
    validate_lifecycle_support,
    validate_network_type,
    validate_option_group,
    validate_password,
    validate_range,
    validate_serverless_scaling,
    validate_windows,
)

MAX_ZONES = 3
BACKUP_RESOURCE_TYPE = "cluster-auto-backup"
"""The only resource type that a cluster's TagSpecifications can name."""


DELETABLE_INSTANCE_STATUSES = KEY_INACCESSIBLE_STATUSES | {
    "available",
    "creating",
    "modifying",
    "rebooting",
    "stopped",
    "failed",
    "upgrading",
    "incompatible-restore",
}


def validate_create_cluster(engine: str, params: Document) -> None:
    """Validate the CreateDBCluster parameters that a restore doesn't have, such as the master user. Raise AwsError."""
    if engine in ("postgres", "mysql"):
        raise invalid_parameter_combination(
            f"A Multi-AZ DB cluster (Engine {engine}) is not offered by this local region. For an Aurora cluster, use "
            "the engine aurora-postgresql or aurora-mysql."
        )
    _validate_engine_mode(params)  # AWS reports this before the ScalingConfiguration that comes with it.
    CREATE_CLUSTER.reject_unsupported(params, NO_OP_VALUES)
    validate_master_authentication(engine, params, bool(params.get("EnableIAMDatabaseAuthentication")))
    generate_password_if_managed(params)
    if params.get("MasterUserAuthenticationType") == IAM_DB_AUTH:
        # The database never gets this password. Secondary clusters and restores copy one from every cluster.
        params["MasterUserPassword"] = generate_password()
    require_params(params, "MasterUsername", "MasterUserPassword")
    # An unknown engine is refused later.
    engine_rules = ENGINES.get(engine, ENGINES[AURORA_POSTGRESQL])
    engine_rules.validate_master_username(params["MasterUsername"])
    if params.get("DatabaseName"):
        engine_rules.validate_database_name(params["DatabaseName"])


def _validate_engine_mode(params: Document) -> None:
    if params.get("EngineMode") not in (None, "provisioned"):
        raise invalid_parameter_value(
            f"The engine mode {params['EngineMode']} you requested is currently unavailable."
        ).with_advice("Aurora Serverless v1 has been discontinued. Use ServerlessV2ScalingConfiguration.")


def validate_new_cluster_settings(params: Document) -> None:
    """Validate the settings of a cluster that is being created or restored. Raise AwsError."""
    _validate_engine_mode(params)
    if scaling := params.get("ServerlessV2ScalingConfiguration"):
        validate_serverless_scaling(scaling)
    for item in params.get("TagSpecifications") or ():
        if item.get("ResourceType") != BACKUP_RESOURCE_TYPE:
            raise invalid_parameter_value(
                f"Invalid resource type {item.get('ResourceType')} in TagSpecifications: it must be "
                f"{BACKUP_RESOURCE_TYPE}."
            )
    _validate_cluster_values(params)


def validate_modify_cluster(params: Document) -> None:
    """Validate the parts of ModifyDBCluster that don't depend on the cluster. Raise AwsError."""
    if params.get("EngineMode") not in (None, "provisioned"):
        raise invalid_parameter_combination(
            "The DB engine mode can be modified only from serverless to provisioned."
        )
    MODIFY_CLUSTER.reject_unsupported(params, NO_OP_VALUES)
    _validate_cluster_values(params)


def _validate_cluster_values(params: Document) -> None:
    if (password := params.get("MasterUserPassword")) is not None:
        validate_password(password)
    validate_range(params, "BackupRetentionPeriod", RETENTION_DAYS)
    validate_range(params, "Port", VALID_PORTS)
    validate_windows(params)
    if params.get("StorageType") not in (None, "aurora", "aurora-iopt1"):
        raise invalid_parameter_value(
            f"Invalid storage type {params['StorageType']}: it must be aurora or aurora-iopt1."
        )
    validate_lifecycle_support(params.get("EngineLifecycleSupport"))


def resolve_availability_zones(region: RegionState, requested: Sequence[str] | None) -> list[str]:
    """Return the three Availability Zones for a new cluster's storage, the requested ones first.

    Raise InvalidParameterValue or InvalidVPCNetworkStateFault.
    """
    available = availability_zones(region.name)
    zone_names = list(requested or ())
    if len(zone_names) > MAX_ZONES:
        raise invalid_parameter_value(f"You cannot specify more than {MAX_ZONES} availability zones.")
    unknown = [zone for zone in zone_names if zone not in available]
    if unknown:
        listed = ", ".join(unknown)
        subject = f"zone '[{listed}]' is" if len(unknown) == 1 else f"zones '[{listed}]' are"
        raise aws_error(
            "InvalidVPCNetworkStateFault",
            f"Availability {subject} unavailable in this region, please choose another zone set.",
        )
    return list(dict.fromkeys([*zone_names, *available]))


def validate_network(region: RegionState, subnet_group_name: str | None, network_type: str | None) -> None:
    """Raise AwsError for a missing subnet group, or an unsupported network type."""
    get_subnet_group(region, subnet_group_name or "default")
    validate_network_type(network_type)


def aurora_option_group_name(version: str) -> str:
    """Return the name of the default option group, the only one that an Aurora version has."""
    return default_option_group_name(version, get_engine(version).name)


def resolve_cluster_parameter_group(region: RegionState, version: str, name: str | None) -> str:
    """Return the group's stored name, or the version's default for None.

    Raise DBClusterParameterGroupNotFoundFault or InvalidParameterCombination.
    """
    family = parameter_group_family(version)
    if name is None or name == f"default.{family}":
        return f"default.{family}"
    group = region.store.get(CLUSTER_PARAMETER_GROUP, name.lower())
    if group is None:
        raise aws_error("DBClusterParameterGroupNotFoundFault", f"DBClusterParameterGroup not found: {name}")
    if group["DBParameterGroupFamily"] != family:
        raise invalid_parameter_combination(
            f"The parameter group {name} with DBParameterGroupFamily {group['DBParameterGroupFamily']} "
            f"can't be used for this cluster. Use a parameter group with DBParameterGroupFamily {family}."
        )
    return str(group["DBClusterParameterGroupName"])


def validate_create_instance(engine: str, class_name: str, params: Document) -> None:
    """Validate the parts of CreateDBInstance that don't depend on the cluster. Raise AwsError."""
    if engine in UNSUPPORTED_ENGINES.split():
        raise unsupported_error(f"A DB instance with engine {engine}")
    require_aurora_engine(engine)
    if not params.get("DBClusterIdentifier"):
        raise invalid_parameter_combination(f"DBClusterIdentifier is required for engine {engine}.")
    if params.get("DeletionProtection") is not None:
        raise invalid_parameter_combination(
            "Deletion Protection can only be applied on the Cluster level, not for individual instances"
        )
    for name, setting in CLUSTER_LEVEL_CREATE_PARAMS.items():
        if params.get(name) not in EMPTY_VALUES:
            raise invalid_parameter_combination(
                f"The requested DB Instance will be a member of a DB Cluster. Set {setting} for the DB Cluster."
            )
    CREATE_INSTANCE.reject_unsupported(params, NO_OP_VALUES)
    validate_instance_class(class_name)
    _validate_instance_values(params)


def validate_modify_instance(params: Document) -> None:
    """Validate the parts of ModifyDBInstance that don't depend on the instance. Raise AwsError."""
    for name, setting in CLUSTER_LEVEL_MODIFY_PARAMS.items():
        if params.get(name) not in EMPTY_VALUES:
            raise invalid_parameter_combination(
                "The specified DB Instance is a member of a cluster. "
                f"Modify {setting} for the DB Cluster using the ModifyDbCluster API"
            )
    MODIFY_INSTANCE.reject_unsupported(params, NO_OP_VALUES)
    if params.get("DBInstanceClass") is not None:
        validate_instance_class(params["DBInstanceClass"])
    _validate_instance_values(params)


def validate_instance_against_cluster(region: RegionState, cluster: Cluster, params: Document) -> None:
    """Validate the instance parameters that depend on the cluster. Raise AwsError."""
    version = cluster["EngineVersion"]
    engine = get_engine(cluster)
    engine.validate_supported_params(params)
    if params.get("LicenseModel") not in (None, engine.license):
        raise invalid_parameter_combination(f"The only license model of {engine.name} is {engine.license}.")
    class_name = params.get("DBInstanceClass")
    if class_name is not None and vcpus_and_memory(class_name) is None:
        raise unsupported_class_error(class_name, engine.name, version)
    if class_name is not None and global_membership(cluster) is not None:
        require_class_for_global_database(class_name)
    if class_name == SERVERLESS_CLASS and "ServerlessV2ScalingConfiguration" not in cluster:
        raise invalid_parameter_combination(
            "Set the Serverless v2 scaling configuration on the parent DB cluster "
            "before creating a Serverless v2 DB instance."
        )
    monitoring_interval = cluster.get("MonitoringInterval")
    if monitoring_interval and params.get("MonitoringInterval") not in (None, monitoring_interval):
        raise invalid_parameter_combination("MonitoringInterval conflicts with cluster level parameter.")
    # Accept StorageEncrypted if it matches the cluster. Infrastructure-as-code templates repeat the cluster's setting
    # on its instances, because their linters require it.
    if params.get("StorageEncrypted") not in (None, cluster["StorageEncrypted"]):
        raise invalid_parameter_combination(
            "The requested DB Instance will be a member of a DB Cluster. Set storage encryption for the DB Cluster."
        )
    storage_type = cluster.get("StorageType", "aurora")
    if params.get("StorageType") not in (None, storage_type):
        raise invalid_parameter_combination(
            f"Storage type {params['StorageType']} doesn't match the DB Cluster, which uses {storage_type}. "
            "Set the storage type for the DB Cluster."
        )
    for name in ("DBSubnetGroupName", "PubliclyAccessible"):
        if params.get(name):
            require_vpc_networking(cluster, name)
    subnet_group = params.get("DBSubnetGroupName")
    validate_network(region, subnet_group or cluster.get("DBSubnetGroup"), params.get("NetworkType"))
    if subnet_group is not None and subnet_group.lower() != cluster["DBSubnetGroup"].lower():
        raise invalid_parameter_combination(
            f"The DB subnet group {subnet_group} doesn't match the DB Cluster, which is in {cluster['DBSubnetGroup']}."
        )
    validate_option_group(params.get("OptionGroupName"), aurora_option_group_name(version))
    validate_choice("availability zone", params.get("AvailabilityZone"), availability_zones(region.name))
    resolve_placement(region, params, cluster)


def validate_instance_class(class_name: str) -> None:
    """Reject a class that no engine has. `validate_instance_against_cluster` rejects RDS-only classes."""
    if vcpus_and_memory(class_name) is None and class_name not in RDS_CLASSES:
        raise unknown_class_error(class_name)


def resolve_instance_parameter_group(
    region: RegionState, version: str, name: str | None, engine: str | None = None
) -> str:
    """Return the group's stored name, or the version's default for None. The engine is Aurora unless given.

    Raise DBParameterGroupNotFound or InvalidParameterCombination.
    """
    family = parameter_group_family(version, engine)
    if not name or name == f"default.{family}":
        return f"default.{family}"
    group = get_parameter_group(region, INSTANCE_GROUP, name)
    if group["DBParameterGroupFamily"] != family:
        raise invalid_parameter_combination(
            f"The parameter group {name} with DBParameterGroupFamily {group['DBParameterGroupFamily']} can't be "
            f"used for this instance. Use a parameter group with DBParameterGroupFamily {family}."
        )
    return group["DBParameterGroupName"]


def _validate_instance_values(params: Document) -> None:
    validate_range(params, "PromotionTier", PROMOTION_TIERS)
    if (window := params.get("PreferredMaintenanceWindow")) is not None:
        parse_maintenance_window(window)
    validate_certificate_authority(params.get("CACertificateIdentifier"))


def validate_certificate_authority(name: str | None) -> None:
    if name not in (None, *AUTHORITY_NAMES):
        raise aws_error("CertificateNotFoundFault", f"Certificate not found: {name}")


def can_delete_instance(region: RegionState, instance: Instance) -> bool:
    """Return whether an instance can be deleted now.

    A status such as `starting` blocks deletion, unless the step for that status keeps failing.

    Deleting the writer during an upgrade cancels the upgrade, if that is still possible.
    """
    if instance["DBInstanceStatus"] in DELETABLE_INSTANCE_STATUSES:
        return True
    return bool(failure_cause(region, instance))

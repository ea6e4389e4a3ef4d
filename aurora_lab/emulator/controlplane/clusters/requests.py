"""What becomes of each request parameter for Aurora clusters, their instances and endpoints, and what AWS refuses.

What one engine alone refuses is in `controlplane/engines/`.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.api.request_rules import RequestRules
from aurora_lab.emulator.controlplane.controllers.troubles import problem
from aurora_lab.emulator.controlplane.engines.known import AURORA, ENGINES, engine_of
from aurora_lab.emulator.controlplane.managed_passwords import take_over
from aurora_lab.emulator.controlplane.metadata.certificates import AUTHORITY_NAMES
from aurora_lab.emulator.controlplane.metadata.engines import SERVERLESS, instance_class
from aurora_lab.emulator.controlplane.metadata.option_groups import default_option_group as option_group_of
from aurora_lab.emulator.controlplane.metadata.subnets import subnet_group
from aurora_lab.emulator.controlplane.resources.documents import (
    CLUSTER_PARAMETERS,
    INSTANCE_PARAMETERS,
    Cluster,
    Instance,
)
from aurora_lab.emulator.controlplane.state import common as rules
from aurora_lab.emulator.controlplane.state.common import family, zones
from aurora_lab.emulator.controlplane.state.region_state import LOST, RegionState

PRODUCT = "Aurora"
"""The product of these tables, for `aurora-lab api`."""

USUAL = {
    "BackupTarget": "region",
    "ClusterScalabilityType": "standard",
    "EnableVPCNetworking": True,
    "MasterUserAuthenticationType": "password",
}
"""Values that only confirm what is true anyway, so they request nothing."""

IAM = "the master user has a password here; let other users sign in with tokens: GRANT rds_iam"
MULTI_AZ = "it is for Multi-AZ DB clusters, and this is an Aurora cluster"
SERVERLESS_V1 = "Aurora Serverless v1 is gone; use ServerlessV2ScalingConfiguration"
KERBEROS = "there is no Active Directory"
RESERVED = "AWS has reserved it for future use"
FORWARDING = "readers do not forward writes here; connect to the cluster endpoint"
LIMITLESS = "there is no Aurora Limitless Database"
OTHER_ENGINES = "it is for other engines than Aurora's"
OF_RDS = "it is for RDS DB instances, and this one is Aurora's"
OUTPOSTS = "there are no AWS Outposts"
LOCAL = "every endpoint leads to this machine alone"
DATA_GROUPS = "there are no data groups"

OF_EVERY_CLUSTER = {
    "AllocatedStorage": MULTI_AZ,
    "CACertificateIdentifier": f"{MULTI_AZ}; name it at the DB instances",
    "DBClusterInstanceClass": f"{MULTI_AZ}; name the class at the DB instances",
    "Domain": KERBEROS,
    "DomainIAMRoleName": KERBEROS,
    "EnableGlobalWriteForwarding": FORWARDING,
    "EnableInternetAccessGateway": LOCAL,
    "EnableLimitlessDatabase": LIMITLESS,
    "EnableLocalWriteForwarding": FORWARDING,
    "EnableVPCNetworking": LOCAL,
    "Iops": MULTI_AZ,
    "MasterUserAuthenticationType": IAM,
    "ScalingConfiguration": SERVERLESS_V1,
}

CREATE_CLUSTER = RequestRules(
    "CreateDBCluster",
    applied="""AvailabilityZones BacktrackWindow BackupRetentionPeriod CopyTagsToSnapshot DatabaseName DBClusterIdentifier
        DBClusterParameterGroupName DeletionProtection EnableHttpEndpoint EnableIAMDatabaseAuthentication
        Engine EngineMode EngineVersion
        GlobalClusterIdentifier KmsKeyId ManageMasterUserPassword MasterUsername MasterUserPassword
        MasterUserSecretKmsKeyId NetworkType OptionGroupName Port PreferredBackupWindow
        PreferredMaintenanceWindow ServerlessV2ScalingConfiguration StorageEncrypted StorageType
        EnableCloudwatchLogsExports EnablePerformanceInsights VpcSecurityGroupIds""",
    recorded="""AssociatedRoles AutoMinorVersionUpgrade DatabaseInsightsMode DBSubnetGroupName
        EngineLifecycleSupport MonitoringInterval
        MonitoringRoleArn PerformanceInsightsKMSKeyId PerformanceInsightsRetentionPeriod Tags TagSpecifications""",
    refused={
        **OF_EVERY_CLUSTER,
        "CharacterSetName": "the first database is in UTF8; CREATE DATABASE takes other encodings",
        "ClusterScalabilityType": LIMITLESS,
        "DBSystemId": RESERVED,
        "PreSignedUrl": "a secondary cluster needs none; give GlobalClusterIdentifier",
        "PubliclyAccessible": f"{MULTI_AZ}; say it at the DB instances",
        "RdsCustomClusterConfiguration": RESERVED,
        "ReplicationSourceIdentifier": "for a copy in another Region, give GlobalClusterIdentifier",
        "SourceRegion": "a secondary cluster needs none; give GlobalClusterIdentifier",
        "WithExpressConfiguration": "make the cluster, and then its instance",
    },
)
MODIFY_CLUSTER = RequestRules(
    "ModifyDBCluster",
    applied="""AllowMajorVersionUpgrade ApplyImmediately BacktrackWindow BackupRetentionPeriod CopyTagsToSnapshot
        DBClusterIdentifier
        DBClusterParameterGroupName DeletionProtection EnableIAMDatabaseAuthentication EngineMode EngineVersion
        ManageMasterUserPassword
        MasterUserPassword MasterUserSecretKmsKeyId NetworkType RotateMasterUserPassword
        NewDBClusterIdentifier OptionGroupName Port PreferredBackupWindow PreferredMaintenanceWindow
        ServerlessV2ScalingConfiguration StorageType
        CloudwatchLogsExportConfiguration DBInstanceParameterGroupName EnablePerformanceInsights
        VpcSecurityGroupIds""",
    # Enhanced Monitoring is for Aurora, too (UG `USER_Monitoring.OS.Enabling`), despite the API's page.
    recorded="""AutoMinorVersionUpgrade DatabaseInsightsMode DBSubnetGroupName
        EngineLifecycleSupport MonitoringInterval MonitoringRoleArn PerformanceInsightsKMSKeyId
        PerformanceInsightsRetentionPeriod""",
    refused={
        **OF_EVERY_CLUSTER,
        "AllowEngineModeChange": SERVERLESS_V1,
        "AwsBackupRecoveryPointArn": "there is no AWS Backup",
        "DBClusterGroupUpgradeWave": "there are no DB cluster groups",
        "EnableHttpEndpoint": "Aurora Serverless v1 had it; use `aws rds enable-http-endpoint`",
    },
)
DELETE_CLUSTER = RequestRules(
    "DeleteDBCluster",
    applied="""DBClusterIdentifier SkipFinalSnapshot FinalDBSnapshotIdentifier DeleteAutomatedBackups
        DeleteDBInstances""",
)
START_CLUSTER = RequestRules("StartDBCluster", applied="DBClusterIdentifier")
STOP_CLUSTER = RequestRules("StopDBCluster", applied="DBClusterIdentifier")
FAILOVER_CLUSTER = RequestRules("FailoverDBCluster", applied="DBClusterIdentifier TargetDBInstanceIdentifier")
# No other account shares clusters with this one, so IncludeShared adds none.
DESCRIBE_CLUSTERS = RequestRules(
    "DescribeDBClusters", applied="DBClusterIdentifier Filters IncludeShared Marker MaxRecords"
)

OF_THE_CLUSTER = {
    "AllocatedStorage": "allocated storage",
    "BackupRetentionPeriod": "backup retention",
    "DatabaseInsightsMode": "the Database Insights mode",
    "DeletionProtection": "deletion protection",
    "EnableIAMDatabaseAuthentication": "IAM database authentication",
    "EngineLifecycleSupport": "the engine lifecycle support",
    "Iops": "iops",
    "ManageMasterUserPassword": "master user password",
    "MasterUserPassword": "master user password",
    "MasterUserSecretKmsKeyId": "master user password",
    "MaxAllocatedStorage": "allocated storage",
    "PreferredBackupWindow": "backup window",
    "StorageThroughput": "storage throughput",
    "VpcSecurityGroupIds": "vpc security group",
}
"""Parameters that an Aurora instance gets from its cluster only, with the words of AWS's errors."""
SET_AT_THE_CLUSTER = OF_THE_CLUSTER | {
    "CharacterSetName": "character set",
    "DBName": "database name",
    "EnableCloudwatchLogsExports": "CloudWatch Logs exports",
    "KmsKeyId": "KMS key",
    "MasterUsername": "master user name",
    "Port": "port",
}
"""The same for the creation of an instance."""
MODIFIED_AT_THE_CLUSTER = OF_THE_CLUSTER | {
    "CloudwatchLogsExportConfiguration": "CloudWatch Logs exports",
    "DBPortNumber": "port",
    "DBSubnetGroupName": "subnet group",
    "EngineVersion": "the DB engine version",
    "RotateMasterUserPassword": "master user password",
}
"""The same for the modification of an instance."""
BELONGS = "it belongs to the DB cluster"

OF_EVERY_INSTANCE = {
    "AdditionalStorageVolumes": OTHER_ENGINES,
    "DBCapacityReservationIdentifier": "there are no capacity reservations",
    "DBSecurityGroups": "they were for EC2-Classic; VPC security groups belong to the DB cluster",
    "DedicatedLogVolume": OF_RDS,
    "Domain": KERBEROS,
    "DomainAuthSecretArn": KERBEROS,
    "DomainDnsIps": KERBEROS,
    "DomainFqdn": KERBEROS,
    "DomainIAMRoleName": KERBEROS,
    "DomainOu": KERBEROS,
    "EnableCustomerOwnedIp": OUTPOSTS,
    "MasterUserAuthenticationType": IAM,
    "MultiAZ": "an Aurora cluster has readers in other zones instead",
    "MultiTenant": OTHER_ENGINES,
    "ProcessorFeatures": OF_RDS,
    "TagSpecifications": "the automated backup is the DB cluster's; tag it there",
    "TdeCredentialArn": OTHER_ENGINES,
    "TdeCredentialPassword": OTHER_ENGINES,
}

CREATE_INSTANCE = RequestRules(
    "CreateDBInstance",
    applied="""EnablePerformanceInsights
        AvailabilityZone DBClusterIdentifier DBInstanceClass DBInstanceIdentifier DBParameterGroupName
        DBSubnetGroupName Engine EngineVersion LicenseModel NetworkType OptionGroupName PreferredMaintenanceWindow
        PromotionTier StorageEncrypted
        StorageType""",
    recorded="""AutoMinorVersionUpgrade CACertificateIdentifier CopyTagsToSnapshot
        MonitoringInterval MonitoringRoleArn PerformanceInsightsKMSKeyId PerformanceInsightsRetentionPeriod
        PubliclyAccessible Tags""",
    refused={
        **dict.fromkeys(SET_AT_THE_CLUSTER, BELONGS),
        **OF_EVERY_INSTANCE,
        "BackupTarget": OUTPOSTS,
        "CustomIamInstanceProfile": "it is for RDS Custom",
        "DBSystemId": OTHER_ENGINES,
        "NcharCharacterSetName": OTHER_ENGINES,
        "Timezone": OTHER_ENGINES,
    },
)
MODIFY_INSTANCE = RequestRules(
    "ModifyDBInstance",
    applied="""EnablePerformanceInsights
        ApplyImmediately CertificateRotationRestart DBInstanceClass DBInstanceIdentifier DBParameterGroupName
        LicenseModel NetworkType NewDBInstanceIdentifier OptionGroupName PreferredMaintenanceWindow PromotionTier
        StorageType""",
    recorded="""AutoMinorVersionUpgrade CACertificateIdentifier CopyTagsToSnapshot
        MonitoringInterval MonitoringRoleArn PerformanceInsightsKMSKeyId PerformanceInsightsRetentionPeriod
        PubliclyAccessible""",
    refused={
        **dict.fromkeys(MODIFIED_AT_THE_CLUSTER, BELONGS),
        **OF_EVERY_INSTANCE,
        "AllowMajorVersionUpgrade": BELONGS,
        "AutomationMode": "it is for RDS Custom",
        "AwsBackupRecoveryPointArn": "there is no AWS Backup",
        "DisableDomain": KERBEROS,
        "Engine": OTHER_ENGINES,
        "ReplicaMode": OTHER_ENGINES,
        "ResumeFullAutomationModeMinutes": "it is for RDS Custom",
        "UseDefaultProcessorFeatures": OF_RDS,
    },
)
# An Aurora instance has no snapshots or backups of its own, so there are none to keep or remove.
DELETE_INSTANCE = RequestRules(
    "DeleteDBInstance",
    applied="DBInstanceIdentifier SkipFinalSnapshot FinalDBSnapshotIdentifier DeleteAutomatedBackups",
)
DESCRIBE_INSTANCES = RequestRules(
    "DescribeDBInstances", applied="DBInstanceIdentifier Filters Marker MaxRecords"
)
REBOOT_INSTANCE = RequestRules("RebootDBInstance", applied="DBInstanceIdentifier ForceFailover")

CREATE_ENDPOINT = RequestRules(
    "CreateDBClusterEndpoint",
    applied="DBClusterIdentifier DBClusterEndpointIdentifier EndpointType StaticMembers ExcludedMembers",
    recorded="Tags",
)
MODIFY_ENDPOINT = RequestRules(
    "ModifyDBClusterEndpoint",
    applied="DBClusterEndpointIdentifier EndpointType StaticMembers ExcludedMembers",
)
DELETE_ENDPOINT = RequestRules("DeleteDBClusterEndpoint", applied="DBClusterEndpointIdentifier")


def unusual(asked: Mapping[str, Any]) -> dict[str, Any]:
    """The parameters that request something unusual; for `RequestRules.check`."""
    return {name: value for name, value in asked.items() if name not in USUAL or value != USUAL[name]}


# The requests to create or modify a cluster that are refused, and AWS's errors for them.

MOST_ZONES = 3
BACKUP_TAGS = "cluster-auto-backup"
"""The only resource type that a cluster's TagSpecifications can name."""


def check_request(engine: str, asked: dict[str, Any]) -> None:
    """Check CreateDBCluster; a restore, which gets much from its source, isn't checked. Raises AwsError."""
    if engine in ("postgres", "mysql"):
        raise rules.invalid_parameter_combination(
            f"A Multi-AZ DB cluster (Engine {engine}) is not offered by this local region. For an Aurora cluster, use "
            "the engine aurora-postgresql or aurora-mysql."
        )
    CREATE_CLUSTER.reject_unsupported(unusual(asked))
    take_over(asked)
    for name in ("MasterUsername", "MasterUserPassword"):
        if not asked.get(name):
            raise rules.invalid_parameter_value(
                f"The parameter {name} must be provided and must not be blank."
            )
    naming = ENGINES.get(engine, ENGINES[rules.ENGINE])  # an engine that doesn't exist is refused by its name
    naming.check_username(asked["MasterUsername"])
    if asked.get("DatabaseName"):
        naming.check_database(asked["DatabaseName"])


def check_creation(asked: dict[str, Any]) -> None:
    """Raises AwsError for a cluster that can't be created."""
    if asked.get("EngineMode") not in (None, "provisioned"):
        raise rules.invalid_parameter_combination(
            f"The engine mode {asked['EngineMode']} you requested is currently unavailable."
        )
    if scaling := asked.get("ServerlessV2ScalingConfiguration"):
        rules.check_serverless(
            scaling.get("MinCapacity"), scaling.get("MaxCapacity"), scaling.get("SecondsUntilAutoPause")
        )
    for item in asked.get("TagSpecifications") or ():
        if item.get("ResourceType") != BACKUP_TAGS:
            raise rules.invalid_parameter_value(
                f"Invalid resource type {item.get('ResourceType')} in TagSpecifications: it must be {BACKUP_TAGS}."
            )
    check_values(asked)


def check_modification(asked: dict[str, Any]) -> None:
    """Check ModifyDBCluster, as far as that does not depend on the cluster. Raises AwsError."""
    if asked.get("EngineMode") not in (None, "provisioned"):
        raise rules.invalid_parameter_combination(
            "The DB engine mode can be modified only from serverless to provisioned."
        )
    MODIFY_CLUSTER.reject_unsupported(unusual(asked))
    check_values(asked)


def check_values(asked: dict[str, Any]) -> None:
    if (password := asked.get("MasterUserPassword")) is not None:
        rules.check_password(password)
    rules.check_range("BackupRetentionPeriod", asked.get("BackupRetentionPeriod"), rules.RETENTION_DAYS)
    rules.check_range("Port", asked.get("Port"), rules.PORTS)
    if (window := asked.get("PreferredBackupWindow")) is not None:
        rules.check_backup_window(window)
    if (window := asked.get("PreferredMaintenanceWindow")) is not None:
        rules.check_maintenance_window(window)
    if asked.get("StorageType") not in (None, "aurora", "aurora-iopt1"):
        raise rules.invalid_parameter_value(
            f"Invalid storage type {asked['StorageType']}: Aurora has aurora and aurora-iopt1."
        )
    rules.check_lifecycle(asked.get("EngineLifecycleSupport"))


def named_zones(region: RegionState, asked: Sequence[str] | None) -> list[str]:
    """The three zones of a new cluster's storage, the named ones first.

    Raises InvalidParameterValue, InvalidVPCNetworkStateFault.
    """
    known, named = zones(region.name), list(asked or ())
    if len(named) > MOST_ZONES:
        raise rules.invalid_parameter_value(f"You cannot specify more than {MOST_ZONES} availability zones.")
    unknown = [zone for zone in named if zone not in known]
    if unknown:
        listed = ", ".join(unknown)
        words = f"zone '[{listed}]' is" if len(unknown) == 1 else f"zones '[{listed}]' are"
        raise aws_error(
            "InvalidVPCNetworkStateFault",
            f"Availability {words} unavailable in this region, please choose another zone set.",
        )
    return list(dict.fromkeys([*named, *known]))


def check_network(region: RegionState, group: str | None, network: str | None) -> None:
    rules.check_network(network, subnet_group(region, group or "default")["SupportedNetworkTypes"])


def default_option_group(version: str) -> str:
    """The only option group of a version of Aurora."""
    return option_group_of(version, engine_of(version).name)


def parameter_group(region: RegionState, name: str | None, family: str) -> str:
    """The group's name, or the default group's. Raises DBClusterParameterGroupNotFoundFault."""
    if name is None or name == f"default.{family}":
        return f"default.{family}"
    group = region.store.get(CLUSTER_PARAMETERS, name.lower())
    if group is None:
        raise aws_error("DBClusterParameterGroupNotFoundFault", f"DBClusterParameterGroup not found: {name}")
    if group["DBParameterGroupFamily"] != family:
        raise rules.invalid_parameter_combination(
            f"The parameter group {name} with DBParameterGroupFamily {group['DBParameterGroupFamily']} "
            f"can't be used for this cluster. Use a parameter group with DBParameterGroupFamily {family}."
        )
    return str(group["DBClusterParameterGroupName"])


# How each parameter of a request that restores a cluster is treated (see `RequestRules`).

_DONE = """
    BacktrackWindow BackupRetentionPeriod CopyTagsToSnapshot DBClusterIdentifier DBClusterParameterGroupName
    DeletionProtection
    EnableIAMDatabaseAuthentication EngineMode KmsKeyId NetworkType OptionGroupName Port PreferredBackupWindow
    ServerlessV2ScalingConfiguration StorageType
"""
_RECORDED = """
    AssociatedRoles DBSubnetGroupName EnableCloudwatchLogsExports EnablePerformanceInsights EngineLifecycleSupport
    MonitoringInterval MonitoringRoleArn PerformanceInsightsKMSKeyId PerformanceInsightsRetentionPeriod
    Tags TagSpecifications VpcSecurityGroupIds
"""
_REFUSED = {
    # Parameters that are refused for every new cluster, for the same reasons.
    **{
        name: CREATE_CLUSTER.refused[name]
        for name in (
            "DBClusterInstanceClass",
            "Domain",
            "DomainIAMRoleName",
            "EnableInternetAccessGateway",
            "EnableVPCNetworking",
            "Iops",
            "PubliclyAccessible",
            "ScalingConfiguration",
        )
    },
    "DataGroupRestoreConfigurations": DATA_GROUPS,
    "RdsCustomClusterConfiguration": RESERVED,
}

FROM_SNAPSHOT = RequestRules(
    "RestoreDBClusterFromSnapshot",
    applied=f"{_DONE} SnapshotIdentifier Engine EngineVersion DatabaseName",
    recorded=f"{_RECORDED} AvailabilityZones",
    refused=_REFUSED,
)
TO_POINT_IN_TIME = RequestRules(
    "RestoreDBClusterToPointInTime",
    applied=f"""{_DONE} RestoreType SourceDBClusterIdentifier SourceDbClusterResourceId RestoreToTime
        UseLatestRestorableTime""",
    recorded=_RECORDED,
    refused=_REFUSED,
)


# The requests to create or modify an Aurora instance that are refused, and AWS's errors for them.

AT_ANY_TIME = LOST | {"available", "creating", "stopped", "failed", "upgrading", "incompatible-restore"}


def check_new_instance(engine: str, size: str, asked: dict[str, Any]) -> None:
    """Check CreateDBInstance, as far as that does not depend on the cluster. Raises AwsError."""
    if engine not in AURORA:
        raise rules.not_offered(f"A DB instance with engine {engine}")
    if not asked.get("DBClusterIdentifier"):
        raise rules.invalid_parameter_combination(f"DBClusterIdentifier is required for engine {engine}.")
    if asked.get("DeletionProtection") is not None:
        raise rules.invalid_parameter_combination(
            "Deletion Protection can only be applied on the Cluster level, not for individual instances"
        )
    for name in _given(asked, SET_AT_THE_CLUSTER):
        raise rules.invalid_parameter_combination(
            "The requested DB Instance will be a member of a DB Cluster. "
            f"Set {SET_AT_THE_CLUSTER[name]} for the DB Cluster."
        )
    if asked.get("MultiAZ"):
        raise rules.invalid_parameter_combination(
            "MultiAZ is not supported for Aurora: add a reader in another zone instead."
        )
    CREATE_INSTANCE.reject_unsupported(unusual(asked))
    check_class(size)
    _check_values(asked)


def check_instance_change(asked: dict[str, Any]) -> None:
    """Check ModifyDBInstance, as far as that does not depend on the instance. Raises AwsError."""
    for name in _given(asked, MODIFIED_AT_THE_CLUSTER):
        raise rules.invalid_parameter_combination(
            "The specified DB Instance is a member of a cluster. "
            f"Modify {MODIFIED_AT_THE_CLUSTER[name]} for the DB Cluster using the ModifyDbCluster API"
        )
    MODIFY_INSTANCE.reject_unsupported(unusual(asked))
    if asked.get("DBInstanceClass") is not None:
        check_class(asked["DBInstanceClass"])
    _check_values(asked)


def check_in_cluster(region: RegionState, cluster: Cluster, asked: dict[str, Any]) -> None:
    """Check the parameters of an instance that depend on its cluster. Raises AwsError."""
    version = cluster["EngineVersion"]
    engine = engine_of(cluster)
    engine.check(asked)
    if asked.get("LicenseModel") not in (None, engine.license):
        raise rules.invalid_parameter_combination(
            f"The only license model of {engine.name} is {engine.license}."
        )
    check_serverless(cluster, asked.get("DBInstanceClass"))
    monitoring = cluster.get("MonitoringInterval")
    if monitoring and asked.get("MonitoringInterval") not in (None, monitoring):
        raise rules.invalid_parameter_combination(
            "MonitoringInterval conflicts with cluster level parameter."
        )
    # Templates repeat the cluster's setting on its instances, for linters that ask for it there.
    if asked.get("StorageEncrypted") not in (None, cluster["StorageEncrypted"]):
        raise rules.invalid_parameter_combination(
            "The requested DB Instance will be a member of a DB Cluster. Set storage encryption for the DB Cluster."
        )
    storage = cluster.get("StorageType", "aurora")
    if asked.get("StorageType") not in (None, storage):
        raise rules.invalid_parameter_combination(
            f"Storage type {asked['StorageType']} is not that of the DB Cluster, which has {storage}. "
            "Set the storage type for the DB Cluster."
        )
    group = asked.get("DBSubnetGroupName")
    check_network(region, group or cluster["DBSubnetGroup"], asked.get("NetworkType"))
    if group is not None and group.lower() != cluster["DBSubnetGroup"].lower():
        raise rules.invalid_parameter_combination(
            f"The DB subnet group {group} is not that of the DB Cluster, which is in {cluster['DBSubnetGroup']}."
        )
    rules.check_option_group(asked.get("OptionGroupName"), default_option_group(version))
    zone = asked.get("AvailabilityZone")
    if zone is not None and zone not in zones(region.name):
        raise rules.invalid_parameter_value(
            f"Invalid availability zone {zone}: this cluster has {', '.join(zones(region.name))}."
        )


def check_serverless(cluster: Cluster, size: str | None) -> None:
    """Raises InvalidParameterCombination for a class that the cluster does not allow."""
    if size == SERVERLESS and "ServerlessV2ScalingConfiguration" not in cluster:
        raise rules.invalid_parameter_combination(
            "Set the Serverless v2 scaling configuration on the parent DB cluster "
            "before creating a Serverless v2 DB instance."
        )


def check_class(size: str) -> None:
    if instance_class(size) is None:
        raise rules.invalid_parameter_value(
            f"Invalid DB Instance class: {size}. describe-orderable-db-instance-options lists those there are."
        )


def instance_parameter_group(region: RegionState, version: str, name: str | None) -> str:
    """The group's name, or the default group's. Raises DBParameterGroupNotFound, InvalidParameterCombination."""
    wanted = family(version)
    if name is None or name == f"default.{wanted}":
        return f"default.{wanted}"
    group = region.store.get(INSTANCE_PARAMETERS, name.lower())
    if group is None:
        raise aws_error("DBParameterGroupNotFoundFault", f"DBParameterGroup not found: {name}")
    if group["DBParameterGroupFamily"] != wanted:
        raise rules.invalid_parameter_combination(
            f"The parameter group {name} is not of the family {wanted}."
        )
    return str(group["DBParameterGroupName"])


def _given(asked: Mapping[str, Any], names: Mapping[str, str]) -> list[str]:
    return [name for name in names if asked.get(name) not in rules.NOTHING]


def _check_values(asked: dict[str, Any]) -> None:
    rules.check_range("PromotionTier", asked.get("PromotionTier"), rules.TIERS)
    if (window := asked.get("PreferredMaintenanceWindow")) is not None:
        rules.check_maintenance_window(window)
    if asked.get("CACertificateIdentifier") not in (None, *AUTHORITY_NAMES):
        raise aws_error(
            "CertificateNotFoundFault", f"Certificate not found: {asked['CACertificateIdentifier']}"
        )


def may_go(region: RegionState, instance: Instance) -> bool:
    """Not while its status is changing, which takes a moment, unless that keeps failing.

    Deleting the writer during an upgrade cancels the upgrade, as far as that is still possible.
    """
    if instance["DBInstanceStatus"] in AT_ANY_TIME:
        return True
    return bool(problem(region, instance))

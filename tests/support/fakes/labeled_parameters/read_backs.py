"""For each operation, values other than the defaults, and how a Describe call shows them."""

from functools import partial
from typing import Any

from aurora_lab.common.ports import find_free_port
from support.fakes.labeled_parameters.resources import (
    ARN,
    CLUSTER,
    DB_PROXY,
    ENDPOINT,
    GROUPS,
    KEY,
    MEMBER,
    NEW_CLUSTER,
    NEXT_MAJOR,
    NOW,
    OLD_MINOR,
    PASSWORD,
    PROXY_ENDPOINT,
    RDS_INSTANCE,
    SHOP,
    SOURCE_CLUSTER,
    THREE_SUBNETS,
    create_endpoint,
    create_mysql_source,
    create_pg,
    create_proxy_endpoint,
    create_replica,
    create_source_cluster,
    create_source_instance,
)
from support.fakes.parameter_cases import (
    NoEffect,
    Only,
    ReadBack,
    Resource,
    Shown,
)
from support.fakes.read_back import (
    AURORA,
    AUTH,
    NO_EXTENDED_SUPPORT,
    ROLE_ARN,
    SECRET_ARN,
    TAGS,
    Params,
    ReadBackRegion,
)
from support.fakes.region import MASTER_LOGIN, MYSQL

# Probes


def plane(lab: ReadBackRegion, resource: Params) -> Any:
    return lab.region.planes[resource.get("DbClusterResourceId") or resource["DbiResourceId"]]


def server_password(lab: ReadBackRegion, resource: Params) -> Any:
    return plane(lab, resource).passwords.get(resource["MasterUsername"])


def master_uses_iam(lab: ReadBackRegion, cluster: Params) -> bool:
    return cluster["MasterUsername"] in plane(lab, cluster).iam_users


def listed_tags(lab: ReadBackRegion, resource: Params, arn_field: str) -> Any:
    return lab.rds("ListTagsForResource", ResourceName=resource[arn_field])["TagList"]


def backup_tags(lab: ReadBackRegion, cluster: Params) -> Any:
    backup = lab.describe("DBClusterAutomatedBackup", {"DBClusterIdentifier": cluster["DBClusterIdentifier"]})
    return listed_tags(lab, dict(backup or {}), "DBClusterAutomatedBackupsArn")


def tags_of(kind: str) -> Shown:
    return Shown(TAGS, partial(listed_tags, arn_field=f"{kind}Arn"))


def free_port(_lab: ReadBackRegion) -> int:
    return find_free_port()


# Values

COMMON_VALUES = {
    "AutoMinorVersionUpgrade": False,
    "CopyTagsToSnapshot": True,
    "EnablePerformanceInsights": True,
    "MonitoringInterval": 5,
    "MonitoringRoleArn": ROLE_ARN,
    "NetworkType": Only("IPV4", "DUAL"),
    "PerformanceInsightsKMSKeyId": KEY,
    "PerformanceInsightsRetentionPeriod": 731,
    "PreferredMaintenanceWindow": "tue:00:07-tue:01:07",
    "Tags": TAGS,
}
DATABASE_VALUES = {
    **COMMON_VALUES,
    "BackupRetentionPeriod": 9,
    "CloudwatchLogsExportConfiguration": Shown(
        {"EnableLogTypes": ["postgresql"]}, "EnableCloudwatchLogsExports", ["postgresql"]
    ),
    "DatabaseInsightsMode": "advanced",
    "DBSubnetGroupName": "wide",
    "DeletionProtection": True,
    "EnableCloudwatchLogsExports": ["postgresql"],
    "EnableIAMDatabaseAuthentication": True,
    "EngineLifecycleSupport": NO_EXTENDED_SUPPORT,
    "KmsKeyId": KEY,
    "MasterUsername": "boss",
    "MasterUserPassword": Shown(PASSWORD, server_password),
    "Port": free_port,
    "PreferredBackupWindow": "02:07-03:07",
    "VpcSecurityGroupIds": GROUPS,
}
"""The values of Aurora clusters and of RDS instances."""
AURORA_OPTION_GROUP = Only("default:aurora-postgresql-17", "own")
PRE_SIGNED_URL = NoEffect("https://rds.eu-west-1.amazonaws.com/", "AWS also ignores it, except in GovCloud")
CLUSTER_VALUES = {
    **DATABASE_VALUES,
    "AssociatedRoles": Shown(
        [{"RoleArn": ROLE_ARN}], "AssociatedRoles", [{"RoleArn": ROLE_ARN, "Status": "ACTIVE"}]
    ),
    # A cluster has all three zones, the requested ones first.
    "AvailabilityZones": Shown(["us-west-2c"], lambda _, item: item["AvailabilityZones"][:1]),
    "DatabaseName": "orders",
    "DBClusterParameterGroupName": "own",
    "EnableHttpEndpoint": True,
    "EngineMode": Only("provisioned", "serverless"),
    "NewDBClusterIdentifier": Shown("renamed", "DBClusterIdentifier"),
    "OptionGroupName": AURORA_OPTION_GROUP,
    "PreSignedUrl": PRE_SIGNED_URL,
    "ServerlessV2ScalingConfiguration": {"MinCapacity": 1.0, "MaxCapacity": 8.0},
    "SourceRegion": NoEffect("eu-west-1", "SDKs only use it to make PreSignedUrl"),
    "StorageType": "aurora-iopt1",
    "TagSpecifications": Shown([{"ResourceType": "cluster-auto-backup", "Tags": TAGS}], backup_tags, TAGS),
}
GATEWAY_VALUES = {
    "EnableIAMDatabaseAuthentication": True,
    "EnableInternetAccessGateway": True,
    "EnableVPCNetworking": False,
    "MasterUserAuthenticationType": Shown("iam-db-auth", master_uses_iam, True),
}
SECRET_VALUES = {
    "ManageMasterUserPassword": Shown(True, lambda _, item: "MasterUserSecret" in item),
    "MasterUserSecretKmsKeyId": KEY,
}
INSTANCE_VALUES = {
    "CACertificateIdentifier": "rds-ca-rsa4096-g1",
    "DBInstanceClass": "db.r6g.xlarge",
    "LicenseModel": Only("postgresql-license", "license-included"),
    "NewDBInstanceIdentifier": Shown("renamed", "DBInstanceIdentifier"),
    "PromotionTier": 3,
    "PubliclyAccessible": True,
}
MEMBER_VALUES = {
    **COMMON_VALUES,
    **INSTANCE_VALUES,
    "AvailabilityZone": "us-west-2b",
    "DBParameterGroupName": "own",
    "OptionGroupName": AURORA_OPTION_GROUP,
    # These must match the cluster's.
    "DBSubnetGroupName": Only("default", "own"),
    "Engine": Only(AURORA, MYSQL["Engine"]),
    "EngineVersion": Only("17.10", NEXT_MAJOR),
    "StorageEncrypted": Only(False, True),
    "StorageType": Only("aurora", "aurora-iopt1"),
}
RDS_VALUES = {
    **DATABASE_VALUES,
    **INSTANCE_VALUES,
    "AllocatedStorage": 500,
    "AllowMajorVersionUpgrade": NoEffect(True, "it only permits a new EngineVersion, which is rejected"),
    "AvailabilityZone": "us-west-2c",
    "BackupTarget": Only("region", "outposts"),
    "DBClusterIdentifier": Only(None, "shop"),
    "DBParameterGroupName": "of-rds",
    "DBPortNumber": Shown(free_port, "Port"),
    "Engine": Only("postgres", "mysql"),
    "Iops": 13_000,
    "MaxAllocatedStorage": 900,
    "OptionGroupName": "own",
    "StorageThroughput": 600,
    "UpgradeStorageConfig": NoEffect(True, "every volume has the current configuration"),
    "UseDefaultProcessorFeatures": NoEffect(True, "ProcessorFeatures is refused, so they are the defaults"),
}
RDS_RESTORE_VALUES = {**RDS_VALUES, "DBName": Only(None, "orders")}
RDS_ALTERNATIVES = {"MultiAZ": True, "StorageType": "gp2"}
"""Values that contradict an Availability Zone and provisioned IOPS."""
NEW_RDS_INSTANCE = {
    "AllocatedStorage": 20,
    "DBInstanceClass": "db.t4g.micro",
    "Engine": "postgres",
    **MASTER_LOGIN,
}
PROXY_VALUES = {
    "Auth": [{**AUTH, "SecretArn": SECRET_ARN, "IAMAuth": "REQUIRED"}],
    "DebugLogging": True,
    "EngineFamily": Only("POSTGRESQL", "MYSQL"),
    "IdleClientTimeout": 900,
    "NewDBProxyEndpointName": Shown("renamed", "DBProxyEndpointName"),
    "NewDBProxyName": Shown("renamed", "DBProxyName"),
    "RoleArn": f"{ROLE_ARN}-too",
    "SecurityGroups": Shown(GROUPS, "VpcSecurityGroupIds"),
    "TargetRole": "READ_ONLY",
    "VpcSecurityGroupIds": GROUPS,
    "VpcSubnetIds": THREE_SUBNETS,
}
FROM_SNAPSHOT = {"SnapshotIdentifier": "saved", "Engine": AURORA}
FROM_CLUSTER = {"SourceDBClusterIdentifier": "source", "UseLatestRestorableTime": True}

create_cluster = partial(ReadBack, "Aurora: CreateDBCluster", CLUSTER)
modify_cluster = partial(ReadBack, "Aurora: ModifyDBCluster", CLUSTER, required=NOW)
restore_snapshot = partial(
    ReadBack, "Aurora: RestoreDBClusterFromSnapshot", CLUSTER, setup=create_source_cluster
)
restore_cluster = partial(
    ReadBack, "Aurora: RestoreDBClusterToPointInTime", CLUSTER, setup=create_source_cluster
)
create_rds = partial(ReadBack, "RDS for PostgreSQL: CreateDBInstance", RDS_INSTANCE, setup=create_pg)
modify_rds = partial(ReadBack, "RDS for PostgreSQL: ModifyDBInstance", RDS_INSTANCE, setup=create_pg)
replicate_rds = partial(
    ReadBack, "RDS for PostgreSQL: CreateDBInstanceReadReplica", RDS_INSTANCE, setup=create_source_instance
)
restore_rds_snapshot = partial(
    ReadBack,
    "RDS for PostgreSQL: RestoreDBInstanceFromDBSnapshot",
    RDS_INSTANCE,
    setup=create_source_instance,
)
restore_rds = partial(
    ReadBack,
    "RDS for PostgreSQL: RestoreDBInstanceToPointInTime",
    RDS_INSTANCE,
    setup=create_source_instance,
    name_param="TargetDBInstanceIdentifier",
)

READ_BACKS = [
    create_cluster(CLUSTER_VALUES | {"EngineVersion": OLD_MINOR}, NEW_CLUSTER),
    create_cluster(GATEWAY_VALUES, {"Engine": AURORA, "MasterUsername": "boss"}),
    create_cluster(
        {**SECRET_VALUES, **MYSQL, "BacktrackWindow": 3600, "StorageEncrypted": True},
        {"MasterUsername": "boss"},
    ),
    create_cluster(
        {"WithExpressConfiguration": Shown(True, lambda _, item: len(item["DBClusterMembers"]), 1)},
        {"Engine": AURORA},
    ),
    create_cluster(
        {"GlobalClusterIdentifier": "world"},
        NEW_CLUSTER,
        lambda lab: lab.rds("CreateGlobalCluster", GlobalClusterIdentifier="world", Engine=AURORA),
    ),
    modify_cluster(CLUSTER_VALUES),
    modify_cluster(SECRET_VALUES),
    ReadBack("Aurora: ModifyDBCluster", SOURCE_CLUSTER, GATEWAY_VALUES, NOW, create_source_cluster),
    ReadBack("Aurora: ModifyDBCluster", SOURCE_CLUSTER, {"BacktrackWindow": 3600}, NOW, create_mysql_source),
    restore_snapshot(
        {
            **CLUSTER_VALUES,
            "DatabaseName": Only("origin", "orders"),
            "Engine": Only(AURORA, MYSQL["Engine"]),
            "SnapshotIdentifier": Shown("saved", "DatabaseName", "origin"),
        }
    ),
    ReadBack(
        "Aurora: RestoreDBClusterFromSnapshot",
        SOURCE_CLUSTER,
        GATEWAY_VALUES | {"EngineVersion": "17.10"},
        FROM_SNAPSHOT,
        create_source_cluster,
    ),
    restore_snapshot({"BacktrackWindow": 3600}, FROM_SNAPSHOT | MYSQL, setup=create_mysql_source),
    restore_cluster(
        {
            **CLUSTER_VALUES,
            "SourceDBClusterIdentifier": Shown("source", "DatabaseName", "origin"),
            "UseLatestRestorableTime": Only(True, False),
        }
    ),
    restore_cluster(
        {
            **GATEWAY_VALUES,
            "RestoreType": Shown("copy-on-write", lambda _, item: "CloneGroupId" in item, True),
            "SourceDbClusterResourceId": Shown(
                lambda lab: lab.region.describe_cluster("source")["DbClusterResourceId"],
                "DatabaseName",
                "origin",
            ),
        }
    ),
    restore_cluster({"BacktrackWindow": 3600}, FROM_CLUSTER, setup=create_mysql_source),
    ReadBack("Aurora: CreateDBInstance", MEMBER, MEMBER_VALUES, SHOP),
    ReadBack(
        "Aurora: CreateDBInstance",
        MEMBER,
        {"DBClusterIdentifier": "other"},
        {"Engine": AURORA, "DBInstanceClass": "db.r6g.large"},
        lambda lab: lab.region.create_cluster("other", instances=0),
    ),
    ReadBack("Aurora: ModifyDBInstance", MEMBER, MEMBER_VALUES, NOW),
    *(
        ReadBack(f"Aurora: {verb}DBClusterEndpoint", ENDPOINT, values, required, create_endpoint)
        for verb, values, required in [
            (
                "Create",
                {"DBClusterIdentifier": "other", "EndpointType": "READER", "StaticMembers": ["other-1"]},
                {},
            ),
            (
                "Create",
                {"ExcludedMembers": ["shop-1"], "Tags": tags_of("DBClusterEndpoint")},
                {**SHOP, "EndpointType": "ANY"},
            ),
            ("Modify", {"EndpointType": "READER", "StaticMembers": ["shop-2"]}, {}),
            ("Modify", {"ExcludedMembers": ["shop-1"]}, {}),
        ]
    ),
    create_rds(RDS_VALUES | {"DBName": "orders"}, {"StorageType": "gp3", "StorageEncrypted": True}),
    create_rds(RDS_ALTERNATIVES | {"EngineVersion": OLD_MINOR, "StorageEncrypted": True}, NEW_RDS_INSTANCE),
    modify_rds(
        RDS_VALUES
        | {"DBSubnetGroupName": Only("default", "wide"), "EngineVersion": Only("17.10", NEXT_MAJOR)},
        NOW,
    ),
    modify_rds(RDS_ALTERNATIVES, NOW),
    create_rds(
        SECRET_VALUES, {key: value for key, value in NEW_RDS_INSTANCE.items() if key != "MasterUserPassword"}
    ),
    modify_rds(SECRET_VALUES, NOW),
    replicate_rds(
        {
            **RDS_VALUES,
            "DBParameterGroupName": Only("default.postgres17", "of-rds"),
            "SourceDBInstanceIdentifier": "source",
        }
    ),
    replicate_rds(RDS_ALTERNATIVES, {"SourceDBInstanceIdentifier": "source"}),
    ReadBack("RDS for PostgreSQL: PromoteReadReplica", RDS_INSTANCE, RDS_VALUES, setup=create_replica),
    restore_rds_snapshot(RDS_RESTORE_VALUES | {"DBSnapshotIdentifier": Shown("saved", "DBName", "origin")}),
    restore_rds_snapshot(RDS_ALTERNATIVES, {"DBSnapshotIdentifier": "saved"}),
    restore_rds(
        {
            **RDS_RESTORE_VALUES,
            "SourceDBInstanceIdentifier": Shown("source", "DBName", "origin"),
            "UseLatestRestorableTime": Only(True, False),
        }
    ),
    restore_rds(
        {
            **RDS_ALTERNATIVES,
            "SourceDbiResourceId": Shown(
                lambda lab: lab.region.describe_instance("source")["DbiResourceId"], "DBName", "origin"
            ),
        },
        {"UseLatestRestorableTime": True},
    ),
    ReadBack(
        "RDS for PostgreSQL: CopyDBSnapshot",
        Resource("DBSnapshot", "DBSnapshotIdentifier", "saved"),
        {
            "KmsKeyId": KEY,
            "OptionGroupName": "own",
            "PreSignedUrl": PRE_SIGNED_URL,
            "SourceDBSnapshotIdentifier": f"{ARN}:snapshot:saved",
            "Tags": TAGS,
        },
        setup=create_source_instance,
        name_param="TargetDBSnapshotIdentifier",
    ),
    ReadBack(
        "RDS Proxy: CreateDBProxy",
        DB_PROXY,
        PROXY_VALUES | {"RequireTLS": True, "Tags": tags_of("DBProxy")},
        setup=lambda lab: lab.rds("ModifyDBProxy", DBProxyName="px", RequireTLS=False),
    ),
    ReadBack(
        "RDS Proxy: ModifyDBProxy",
        DB_PROXY,
        PROXY_VALUES | {"Auth": [{**AUTH, "SecretArn": f"{SECRET_ARN}-too"}], "RequireTLS": False},
    ),
    ReadBack(
        "RDS Proxy: CreateDBProxyEndpoint",
        PROXY_ENDPOINT,
        PROXY_VALUES | {"DBProxyName": "other", "Tags": tags_of("DBProxyEndpoint")},
        setup=create_proxy_endpoint,
    ),
    ReadBack("RDS Proxy: ModifyDBProxyEndpoint", PROXY_ENDPOINT, PROXY_VALUES, setup=create_proxy_endpoint),
    ReadBack(
        "RDS Proxy: ModifyDBProxyTargetGroup",
        Resource("DBProxyTargetGroup", "DBProxyName", "px"),
        {
            "ConnectionPoolConfig": Shown(
                {"MaxConnectionsPercent": 70},
                lambda _, item: item["ConnectionPoolConfig"]["MaxConnectionsPercent"],
                70,
            ),
            "TargetGroupName": Only("default", "other"),
        },
    ),
]

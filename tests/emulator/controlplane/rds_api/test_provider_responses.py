"""Every field of the resources that RDS describes, for resources that were created with its defaults."""

from unittest.mock import ANY

import pytest

from aurora_lab.emulator.controlplane.schema.documents import CLUSTER, INSTANCE
from support.fakes.documents import ARN, change_document

VPC, SECURITY_GROUP = "vpc-0a0b0c0d0e0f0a0b0", "sg-0a0b0c0d0e0f0a0b0"
HOSTED_ZONE = "ZD8C0D0637775D"
ZONES = ["us-west-2a", "us-west-2b", "us-west-2c"]
IDENTITY = {"EngineVersion": "17.10", "MasterUsername": "teacher", "IAMDatabaseAuthenticationEnabled": False}
DATABASE = {
    **IDENTITY,
    "ActivityStreamStatus": "stopped",
    "AssociatedRoles": [],
    "AutoMinorVersionUpgrade": True,
    "BackupRetentionPeriod": 1,
    "CopyTagsToSnapshot": False,
    "DatabaseInsightsMode": "standard",
    "DeletionProtection": False,
    "DomainMemberships": [],
    "EngineLifecycleSupport": "open-source-rds-extended-support",
    "NetworkType": "IPV4",
    "PendingModifiedValues": {},
    "PreferredBackupWindow": "09:00-09:30",
    "PreferredMaintenanceWindow": "sun:10:00-sun:10:30",
    "StorageEncrypted": False,
    "TagList": [],
    "VpcSecurityGroups": [{"VpcSecurityGroupId": SECURITY_GROUP, "Status": "active"}],
}
AURORA = {"Engine": "aurora-postgresql", "AllocatedStorage": 1, "StorageEncryptionType": "sse-rds"}
RDS = {
    "Engine": "postgres",
    "AllocatedStorage": 20,
    "StorageEncryptionType": "none",
    "StorageType": "gp3",
    "Iops": 3000,
    "StorageThroughput": 125,
}
SUBNET_GROUP = {
    "DBSubnetGroupName": "default",
    "DBSubnetGroupDescription": "default",
    "DBSubnetGroupArn": f"{ARN}subgrp:default",
    "VpcId": VPC,
    "SubnetGroupStatus": "Complete",
    "SupportedNetworkTypes": ["IPV4"],
    "Subnets": [
        {"SubnetIdentifier": ANY, "SubnetAvailabilityZone": {"Name": zone}, "SubnetStatus": "Active"}
        for zone in ZONES
    ],
}


def host(region, prefix):
    return f"{prefix}{region.dns_id}.us-west-2.rds.amazonaws.com"


def instance_fields(region, name, family):
    return DATABASE | {
        "DBInstanceIdentifier": name,
        "DBInstanceArn": f"{ARN}db:{name}",
        "DBInstanceStatus": "available",
        "DbiResourceId": ANY,
        "InstanceCreateTime": ANY,
        "Endpoint": {
            "Address": host(region, f"{name}."),
            "Port": region.default_port,
            "HostedZoneId": HOSTED_ZONE,
        },
        "CACertificateIdentifier": "rds-ca-rsa2048-g1",
        "CertificateDetails": {"CAIdentifier": "rds-ca-rsa2048-g1", "ValidTill": ANY},
        "BackupTarget": "region",
        "CustomerOwnedIpEnabled": False,
        "DBParameterGroups": [
            {"DBParameterGroupName": f"default.{family}17", "ParameterApplyStatus": "in-sync"}
        ],
        "DBSecurityGroups": [],
        "DBSubnetGroup": SUBNET_GROUP,
        "DbInstancePort": 0,
        "DedicatedLogVolume": False,
        "LicenseModel": "postgresql-license",
        "MonitoringInterval": 0,
        "MultiAZ": False,
        "OptionGroupMemberships": [{"OptionGroupName": f"default:{family}-17", "Status": "in-sync"}],
        "PerformanceInsightsEnabled": False,
        "ReadReplicaDBInstanceIdentifiers": [],
    }


def test_cluster_has_the_defaults_of_aws_and_lists_its_members(frozen):
    member = {"DBClusterParameterGroupStatus": "in-sync", "PromotionTier": 1}
    cluster = frozen.describe_cluster("shop")
    assert cluster.pop("EarliestRestorableTime", "") <= cluster.pop("LatestRestorableTime", "")
    assert cluster == DATABASE | AURORA | {
        "DBClusterIdentifier": "shop",
        "DBClusterArn": f"{ARN}cluster:shop",
        "DbClusterResourceId": ANY,
        "ClusterCreateTime": ANY,
        "Status": "available",
        "Endpoint": host(frozen, "shop.cluster-"),
        "ReaderEndpoint": host(frozen, "shop.cluster-ro-"),
        "Port": frozen.default_port,
        "HostedZoneId": HOSTED_ZONE,
        "AvailabilityZones": ZONES,
        "ClusterScalabilityType": "standard",
        "CrossAccountClone": False,
        "CustomEndpoints": [],
        "DatabaseName": "orders",
        "DBClusterMembers": [
            {"DBInstanceIdentifier": "shop-1", "IsClusterWriter": True, **member},
            {"DBInstanceIdentifier": "shop-2", "IsClusterWriter": False, **member},
        ],
        "DBClusterParameterGroup": "default.aurora-postgresql17",
        "DBSubnetGroup": "default",
        "EnabledCloudwatchLogsExports": [],
        "EngineMode": "provisioned",
        "HttpEndpointEnabled": False,
        "MultiAZ": True,
        "ReadReplicaIdentifiers": [],
    }


def test_aurora_instance_has_the_settings_of_its_cluster(frozen):
    assert frozen.describe_instance("shop-2") == instance_fields(
        frozen, "shop-2", "aurora-postgresql"
    ) | AURORA | {
        "AvailabilityZone": "us-west-2b",
        "DBClusterIdentifier": "shop",
        "DBInstanceClass": "db.r6g.large",
        "DBName": "orders",
        "PromotionTier": 1,
        "PubliclyAccessible": False,
        "StorageThroughput": 0,
        "StorageType": "aurora",
    }


@pytest.mark.parametrize(
    ("name", "fields"),
    [
        (
            "solo",
            {"AvailabilityZone": "us-west-2a", "MultiAZ": True, "SecondaryAvailabilityZone": "us-west-2b"},
        ),
        (
            "pg",
            {"AvailabilityZone": "us-west-2a", "DBName": "sales", "ReadReplicaDBInstanceIdentifiers": ["ro"]},
        ),
        (
            "ro",
            {
                "AvailabilityZone": "us-west-2b",
                "BackupRetentionPeriod": 0,
                "DBName": "sales",
                "ReadReplicaSourceDBInstanceIdentifier": "pg",
                "StatusInfos": [{"StatusType": "read replication", "Normal": True, "Status": "replicating"}],
            },
        ),
    ],
)
def test_rds_instance_has_the_defaults_of_aws_and_the_fields_of_its_role(frozen, name, fields):
    instance = frozen.describe_instance(name)
    instance.pop("LatestRestorableTime", None)  # The first backup may not have begun.
    assert instance == instance_fields(frozen, name, "postgres") | RDS | fields | {
        "DBInstanceClass": "db.t4g.micro",
        "IsStorageConfigUpgradeAvailable": False,
        "PubliclyAccessible": True,
    }


def test_db_snapshot_and_automated_backup_describe_their_instance(frozen):
    instance = frozen.describe_instance("pg")
    shared = (
        IDENTITY
        | RDS
        | {
            "DBInstanceIdentifier": "pg",
            "DbiResourceId": instance["DbiResourceId"],
            "InstanceCreateTime": instance["InstanceCreateTime"],
            "AvailabilityZone": "us-west-2a",
            "DedicatedLogVolume": False,
            "Encrypted": False,
            "LicenseModel": "postgresql-license",
            "OptionGroupName": "default:postgres-17",
            "Port": frozen.default_port,
            "VpcId": VPC,
        }
    )
    (snapshot,) = frozen.rds("DescribeDBSnapshots", DBSnapshotIdentifier="daily")["DBSnapshots"]
    assert snapshot == shared | {
        "DBSnapshotIdentifier": "daily",
        "DBSnapshotArn": f"{ARN}snapshot:daily",
        "SnapshotCreateTime": ANY,
        "OriginalSnapshotCreateTime": snapshot["SnapshotCreateTime"],
        "PercentProgress": 100,
        "ProcessorFeatures": [],
        "SnapshotTarget": "region",
        "SnapshotType": "manual",
        "Status": "available",
        "TagList": [],
    }
    copy = frozen.rds(
        "CopyDBSnapshot", SourceDBSnapshotIdentifier="daily", TargetDBSnapshotIdentifier="second"
    )
    assert copy["DBSnapshot"] == snapshot | {
        "DBSnapshotIdentifier": "second",
        "DBSnapshotArn": f"{ARN}snapshot:second",
        "SnapshotCreateTime": ANY,
        "SourceDBSnapshotIdentifier": f"{ARN}snapshot:daily",
        "SourceRegion": "us-west-2",
        "PercentProgress": 0,
        "Status": "creating",
    }
    backups = frozen.rds("DescribeDBInstanceAutomatedBackups", DBInstanceIdentifier="pg")
    assert backups["DBInstanceAutomatedBackups"] == [
        shared
        | {
            "DBInstanceArn": f"{ARN}db:pg",
            "DBInstanceAutomatedBackupsArn": f"{ARN}auto-backup:ab-{instance['DbiResourceId'][3:].lower()}",
            "BackupRetentionPeriod": 1,
            "BackupTarget": "region",
            "Region": "us-west-2",
            "RestoreWindow": {"EarliestTime": ANY, "LatestTime": instance["LatestRestorableTime"]},
            "Status": "active",
        }
    ]


def test_cluster_snapshot_describes_its_cluster(frozen):
    cluster = frozen.describe_cluster("shop")
    response = frozen.rds(
        "CreateDBClusterSnapshot", DBClusterSnapshotIdentifier="s", DBClusterIdentifier="shop"
    )
    assert response["DBClusterSnapshot"] == IDENTITY | AURORA | {
        "DBClusterSnapshotIdentifier": "s",
        "DBClusterSnapshotArn": f"{ARN}cluster-snapshot:s",
        "DBClusterIdentifier": "shop",
        "DbClusterResourceId": cluster["DbClusterResourceId"],
        "ClusterCreateTime": cluster["ClusterCreateTime"],
        "AvailabilityZones": ZONES,
        "BackupRetentionPeriod": 1,
        "EngineMode": "provisioned",
        "LicenseModel": "postgresql-license",
        "PercentProgress": 0,
        "Port": frozen.default_port,
        "PreferredBackupWindow": "09:00-09:30",
        "SnapshotCreateTime": ANY,
        "SnapshotType": "manual",
        "Status": "creating",
        "StorageEncrypted": False,
        "TagList": [],
        "VpcId": VPC,
    }


def test_global_cluster_has_the_settings_of_its_source(frozen):
    arn = f"{ARN}cluster:shop"
    response = frozen.rds(
        "CreateGlobalCluster", GlobalClusterIdentifier="world", SourceDBClusterIdentifier=arn
    )
    assert response["GlobalCluster"] == {
        "GlobalClusterIdentifier": "world",
        "GlobalClusterArn": "arn:aws:rds::123456789012:global-cluster:world",
        "GlobalClusterResourceId": ANY,
        "Endpoint": f"world.global-{frozen.dns_id}.global.rds.amazonaws.com",
        "Status": "available",
        "DatabaseName": "orders",
        "DeletionProtection": False,
        "Engine": "aurora-postgresql",
        "EngineLifecycleSupport": "open-source-rds-extended-support",
        "EngineVersion": "17.10",
        "StorageEncrypted": False,
        "StorageEncryptionType": "sse-rds",
        "TagList": [],
        "GlobalClusterMembers": [
            {
                "DBClusterArn": arn,
                "Readers": [],
                "IsWriter": True,
                "GlobalWriteForwardingStatus": "disabled",
                "SynchronizationStatus": "connected",
            }
        ],
    }


def test_new_proxy_has_a_default_target_group_and_endpoint(frozen):
    secret = {"SecretArn": "arn:aws:secretsmanager:us-west-2:123456789012:secret:login-abcdef"}
    place = {"DBProxyName": "pool", "VpcSubnetIds": ["subnet-a", "subnet-b"]}
    settings = {"EngineFamily": "POSTGRESQL", "RoleArn": "arn:aws:iam::123456789012:role/proxy"}
    proxy = frozen.rds("CreateDBProxy", **place, **settings, Auth=[secret])["DBProxy"]
    dates = dict.fromkeys(("CreatedDate", "UpdatedDate"), proxy["CreatedDate"])
    endpoint = place | {
        "Endpoint": host(frozen, "pool.proxy-"),
        "Status": "creating",
        "VpcId": VPC,
        "VpcSecurityGroupIds": [SECURITY_GROUP],
        "CreatedDate": proxy["CreatedDate"],
    }
    auth = {
        "AuthScheme": "SECRETS",
        "IAMAuth": "DISABLED",
        "ClientPasswordAuthType": "POSTGRES_SCRAM_SHA_256",
    }
    suffix = proxy["DBProxyArn"][-17:]
    assert proxy == endpoint | settings | dates | {
        "DBProxyArn": f"{ARN}db-proxy:prx-{suffix}",
        "Auth": [auth | secret],
        "DebugLogging": False,
        "DefaultAuthScheme": "NONE",
        "EndpointNetworkType": "IPV4",
        "IdleClientTimeout": 1800,
        "RequireTLS": False,
        "TargetConnectionNetworkType": "IPV4",
    }
    assert frozen.rds("DescribeDBProxyEndpoints", DBProxyName="pool")["DBProxyEndpoints"] == [
        endpoint
        | {
            "DBProxyEndpointName": "default",
            "DBProxyEndpointArn": proxy["DBProxyArn"],
            "TargetRole": "READ_WRITE",
            "IsDefault": True,
        }
    ]
    assert frozen.rds("DescribeDBProxyTargetGroups", DBProxyName="pool")["TargetGroups"] == [
        dates
        | {
            "DBProxyName": "pool",
            "TargetGroupName": "default",
            "TargetGroupArn": f"{ARN}target-group:prx-tg-{suffix}",
            "IsDefault": True,
            "Status": "available",
            "ConnectionPoolConfig": {
                "MaxConnectionsPercent": 100,
                "MaxIdleConnectionsPercent": 50,
                "ConnectionBorrowTimeout": 120,
                "SessionPinningFilters": [],
                "InitQuery": "",
            },
        }
    ]


@pytest.mark.parametrize(
    ("name", "status", "expected"),
    [
        ("shop", "available", "available"),
        ("shop", "deleting", "deleting"),
        ("empty", "available", "creating"),
    ],
)
def test_built_in_endpoints_are_available_from_the_first_instance_until_deletion(
    frozen, name, status, expected
):
    change_document(frozen, CLUSTER, name, Status=status)
    assert frozen.rds("DescribeDBClusterEndpoints", DBClusterIdentifier=name)["DBClusterEndpoints"] == [
        {
            "DBClusterIdentifier": name,
            "Endpoint": host(frozen, prefix),
            "Status": expected,
            "EndpointType": kind,
        }
        for kind, prefix in (("WRITER", f"{name}.cluster-"), ("READER", f"{name}.cluster-ro-"))
    ]


def test_new_option_group_is_empty_and_has_a_lowercase_name(frozen):
    request = {"EngineName": "postgres", "MajorEngineVersion": "17", "OptionGroupDescription": "of a test"}
    assert frozen.rds("CreateOptionGroup", OptionGroupName="Mine", **request)["OptionGroup"] == request | {
        "OptionGroupName": "mine",
        "OptionGroupArn": f"{ARN}og:mine",
        "Options": [],
        "AllowsVpcAndNonVpcInstanceMemberships": True,
    }


def test_valid_modifications_offer_no_smaller_storage(frozen):
    def describe(name):
        response = frozen.rds("DescribeValidDBInstanceModifications", DBInstanceIdentifier=name)
        return response["ValidDBInstanceModificationsMessage"]

    def option(kind, *ranges, **fields):
        sizes = [{"From": first, "To": last, "Step": 1} for first, last in ranges]
        return {"StorageType": kind, "StorageSize": sizes, "SupportsStorageAutoscaling": True, **fields}

    assert describe("pg")["Storage"] == [
        option("gp2", (20, 20), (22, 65536)),
        option("gp3", (20, 20), (22, 65536)),
        option("io1", (100, 65536), IopsToStorageRatio=[{"From": 0.5, "To": 50}]),
        option("io2", (100, 65536), IopsToStorageRatio=[{"From": 0.5, "To": 1000}]),
    ]
    change_document(frozen, INSTANCE, "pg", AllocatedStorage=3073)
    assert [item["StorageSize"][0]["From"] for item in describe("pg")["Storage"]] == [3073] * 4
    assert describe("shop-1") == {
        "Storage": [],
        "ValidProcessorFeatures": [],
        "SupportsDedicatedLogVolume": False,
    }


def test_orderable_storage_types_have_their_limits_and_features(frozen):
    request = {"Engine": "postgres", "EngineVersion": "17.10", "DBInstanceClass": "db.t4g.micro"}
    options = frozen.rds("DescribeOrderableDBInstanceOptions", **request)["OrderableDBInstanceOptions"]
    features = ("SupportsIops", "SupportsStorageThroughput", "SupportsStorageAutoscaling")
    fields = ("MinStorageSize", "MaxStorageSize", *features)
    assert {item["StorageType"]: tuple(item[name] for name in fields) for item in options} == {
        "gp2": (5, 65536, False, False, True),
        "gp3": (20, 65536, True, True, True),
        "io1": (100, 65536, True, False, True),
        "io2": (100, 65536, True, False, True),
    }

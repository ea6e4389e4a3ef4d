"""What is set is read back as it was set, for every kind of resource.

Terraform and CloudFormation go by that: an attribute that differs is a change they plan again, for ever. While they
wait, a status that they don't know ends them with an error; so does another error than the one for "not found".
"""

from __future__ import annotations

import pytest

from support.fakes.read_back import (
    AURORA,
    AUTH,
    NO_EXTENDED_SUPPORT,
    OPTION_GROUP,
    PROXY,
    ROLE_ARN,
    SECRET_ARN,
    SECURITY_GROUPS,
    SUBNET_GROUP,
    SUBNETS,
    TAGS,
    Params,
    ReadBackRegion,
    find_drift,
    response_to_params,
)
from support.waiting import eventually

OTHER_GROUP = ["sg-0a0b0c0d0e0f0a0b0"]
ADVANCED = {"EnablePerformanceInsights": True, "PerformanceInsightsRetentionPeriod": 465}
KEY = "arn:aws:kms:us-west-2:123456789012:alias/aws/rds"
OF_EVERY_CLUSTER = {  # CloudFormation sends these with each change.
    "AutoMinorVersionUpgrade": True,
    "CopyTagsToSnapshot": True,
    "DBClusterParameterGroupName": "own",
    "DeletionProtection": False,
    "ManageMasterUserPassword": True,
    "MasterUserSecretKmsKeyId": KEY,
    "NetworkType": "IPV4",
}
LOGS = "CloudwatchLogsExportConfiguration"

CLUSTER = {
    **OF_EVERY_CLUSTER,
    "BackupRetentionPeriod": 7,
    "ClusterScalabilityType": "standard",
    "DatabaseName": "shop",
    "DBSubnetGroupName": "own",
    "EnableCloudwatchLogsExports": ["postgresql"],
    "EnableHttpEndpoint": True,
    "EnableIAMDatabaseAuthentication": True,
    "Engine": AURORA,
    "EngineLifecycleSupport": NO_EXTENDED_SUPPORT,
    "EngineMode": "provisioned",
    "EngineVersion": "17.10",
    "MasterUsername": "boss",
    "Port": 3306,  # CloudFormation has this one where a template names none.
    "PreferredBackupWindow": "07:00-09:00",
    "PreferredMaintenanceWindow": "sun:04:00-sun:05:00",
    "ServerlessV2ScalingConfiguration": {"MinCapacity": 0.5, "MaxCapacity": 4.0},
    "StorageEncrypted": True,
    "StorageType": "aurora-iopt1",
    "VpcSecurityGroupIds": SECURITY_GROUPS,
}
CLUSTER_CHANGES: list[Params] = [
    {"BackupRetentionPeriod": 3, "PreferredBackupWindow": "10:00-11:00", **OF_EVERY_CLUSTER},
    {
        LOGS: {"EnableLogTypes": ["instance"]},
        "shown": {"EnableCloudwatchLogsExports": ["instance", "postgresql"]},
    },
    {
        LOGS: {"DisableLogTypes": ["instance", "postgresql"], "EnableLogTypes": []},
        "shown": {"EnableCloudwatchLogsExports": []},
    },
    {"EnableIAMDatabaseAuthentication": False},
    {"ServerlessV2ScalingConfiguration": {"MinCapacity": 1.0, "MaxCapacity": 8.0}},
    {"StorageType": "aurora", "CopyTagsToSnapshot": False},
    {"MonitoringInterval": 30, "MonitoringRoleArn": ROLE_ARN},
    {"MonitoringInterval": 0, "MonitoringRoleArn": ""},
    {"DatabaseInsightsMode": "advanced", **ADVANCED},
    {"VpcSecurityGroupIds": OTHER_GROUP},
]
OF_EVERY_INSTANCE = {
    "CACertificateIdentifier": "rds-ca-rsa4096-g1",
    "EnablePerformanceInsights": True,
    "EngineVersion": "17.10",
    "MonitoringInterval": 5,
    "MonitoringRoleArn": ROLE_ARN,
    "PerformanceInsightsRetentionPeriod": 731,
}
MEMBER = {
    **OF_EVERY_INSTANCE,
    "AutoMinorVersionUpgrade": False,
    "AvailabilityZone": "us-west-2c",
    "CopyTagsToSnapshot": True,
    "DBClusterIdentifier": "shop",
    "DBInstanceClass": "db.r6g.large",
    "DBParameterGroupName": "own",
    "DBSubnetGroupName": "default",
    "Engine": AURORA,
    "PreferredMaintenanceWindow": "tue:00:00-tue:01:00",
    "PromotionTier": 3,
    "PubliclyAccessible": True,
}
MEMBER_CHANGES: list[Params] = [
    {"AutoMinorVersionUpgrade": True, "CopyTagsToSnapshot": False, "PromotionTier": 0},
    {"CACertificateIdentifier": "rds-ca-rsa2048-g1", "PubliclyAccessible": False},
    {"MonitoringInterval": 0, "MonitoringRoleArn": ""},
    {"DBInstanceClass": "db.serverless", "PreferredMaintenanceWindow": "wed:00:00-wed:01:00"},
]
DATABASE = {
    **OF_EVERY_INSTANCE,
    "AllocatedStorage": 20,
    "AutoMinorVersionUpgrade": True,
    "AvailabilityZone": "us-west-2b",
    "BackupRetentionPeriod": 3,
    "BackupTarget": "region",
    "CopyTagsToSnapshot": False,
    "DatabaseInsightsMode": "standard",
    "DBInstanceClass": "db.t4g.micro",
    "DBName": "shop",
    "DBParameterGroupName": "of-rds",
    "DBSubnetGroupName": "own",
    "DeletionProtection": False,
    "EnableCloudwatchLogsExports": ["postgresql", "upgrade"],
    "EnableIAMDatabaseAuthentication": True,
    "Engine": "postgres",
    "EngineLifecycleSupport": NO_EXTENDED_SUPPORT,
    "KmsKeyId": KEY,
    "LicenseModel": "postgresql-license",
    "MasterUsername": "boss",
    "MasterUserPassword": "avoid-plaintext",
    "MaxAllocatedStorage": 100,
    "NetworkType": "IPV4",
    "OptionGroupName": "own",
    "PerformanceInsightsKMSKeyId": KEY,
    "Port": 5432,
    "PreferredBackupWindow": "09:46-10:16",
    "PreferredMaintenanceWindow": "mon:00:00-mon:03:00",
    "PubliclyAccessible": False,
    "StorageEncrypted": True,
    "StorageType": "gp3",
    "VpcSecurityGroupIds": SECURITY_GROUPS,
}
DATABASE_CHANGES: list[Params] = [
    {"BackupRetentionPeriod": 0},
    {"BackupRetentionPeriod": 1, "PreferredBackupWindow": "05:00-05:30"},
    {"MonitoringInterval": 0, "shown": {"MonitoringInterval": 0, "MonitoringRoleArn": None}},
    {"MonitoringInterval": 60, "MonitoringRoleArn": ROLE_ARN},
    ADVANCED,
    {"DatabaseInsightsMode": "advanced", **ADVANCED},
    {
        LOGS: {"EnableLogTypes": [], "DisableLogTypes": ["upgrade"]},
        "shown": {"EnableCloudwatchLogsExports": ["postgresql"]},
    },
    # Without the attribute, storage does not grow by itself.
    {"MaxAllocatedStorage": 20, "shown": {"MaxAllocatedStorage": None}},
    {"StorageType": "io1", "AllocatedStorage": 100, "Iops": 1000},
    {"EnableIAMDatabaseAuthentication": False, "CACertificateIdentifier": "rds-ca-rsa2048-g1"},
    {"DBInstanceClass": "db.t4g.small", "MultiAZ": True},
]
PROVISIONED = {
    **{
        name: DATABASE[name] for name in ("DBInstanceClass", "Engine", "MasterUsername", "MasterUserPassword")
    },
    **{"AllocatedStorage": 100, "StorageType": "io1", "Iops": 1000},
}
STATIC = {"EndpointType": "READER", "StaticMembers": ["shop-1"], "ExcludedMembers": []}
ROWS: dict[str, tuple[str, Params, list[Params], str]] = {
    "cluster": ("DBCluster", CLUSTER, CLUSTER_CHANGES, "DBClusterNotFoundFault"),
    "member": ("DBInstance", MEMBER, MEMBER_CHANGES, "DBInstanceNotFound"),
    "database": ("DBInstance", DATABASE, DATABASE_CHANGES, "DBInstanceNotFound"),
    # RDS takes one change of storage in six hours. CloudFormation sends the size with it.
    "iops": ("DBInstance", PROVISIONED, [{"AllocatedStorage": 100, "Iops": 2000}], "DBInstanceNotFound"),
    "larger": ("DBInstance", PROVISIONED, [{"AllocatedStorage": 120, "Iops": 1200}], "DBInstanceNotFound"),
    "gp2": (
        "DBInstance",
        PROVISIONED,
        [{"StorageType": "gp2", "shown": {"StorageType": "gp2", "Iops": None}}],
        "DBInstanceNotFound",
    ),
    "subnets": (
        "DBSubnetGroup",
        SUBNET_GROUP,
        [
            {**SUBNET_GROUP, "SubnetIds": [SUBNETS[0], "subnet-0c0000000000000c0"]},
            {**SUBNET_GROUP, "DBSubnetGroupDescription": "of the shop"},
        ],
        "DBSubnetGroupNotFoundFault",
    ),
    "options": ("OptionGroup", OPTION_GROUP, [], "OptionGroupNotFoundFault"),
    "endpoint": (
        "DBClusterEndpoint",
        {"DBClusterIdentifier": "shop", **STATIC},
        [
            {"EndpointType": "ANY", "StaticMembers": [], "ExcludedMembers": ["shop-1"]},
            {"EndpointType": "ANY", "StaticMembers": [], "ExcludedMembers": []},
            STATIC,
        ],
        "",  # None is found, and that is no error.
    ),
    "proxy": (
        "DBProxy",
        PROXY,
        [
            {"NewDBProxyName": "tf", "IdleClientTimeout": 900, "DebugLogging": True},
            {"RequireTLS": False, "SecurityGroups": OTHER_GROUP, "DefaultAuthScheme": "NONE"},
            {"Auth": [{**AUTH, "SecretArn": SECRET_ARN, "IAMAuth": "REQUIRED"}], "RequireTLS": True},
        ],
        "DBProxyNotFoundFault",
    ),
    "proxy endpoint": (
        "DBProxyEndpoint",
        {
            "DBProxyName": "px",
            "TargetRole": "READ_ONLY",
            "VpcSubnetIds": SUBNETS,
            "VpcSecurityGroupIds": SECURITY_GROUPS,
        },
        [{"VpcSecurityGroupIds": OTHER_GROUP}],
        "DBProxyEndpointNotFoundFault",
    ),
    "global": (
        "GlobalCluster",
        {
            "DatabaseName": "shop",
            "DeletionProtection": False,
            "Engine": AURORA,
            "EngineLifecycleSupport": NO_EXTENDED_SUPPORT,
            "EngineVersion": "17.10",
            "StorageEncrypted": True,
        },
        [],
        "GlobalClusterNotFoundFault",
    ),
}
NAMED = {"DBProxy", "DBSubnetGroup", "DBProxyEndpoint", "OptionGroup"}
SENT_AS = {"SecurityGroups": "VpcSecurityGroupIds"}
AT_ONCE = {"DBCluster", "DBInstance"}


@pytest.mark.parametrize(("kind", "asked", "changes", "fault"), ROWS.values(), ids=ROWS)
def test_every_attribute_is_read_back(
    read_back_region: ReadBackRegion, kind: str, asked: Params, changes: list[Params], fault: str
) -> None:
    member = f"{kind}{'Name' if kind in NAMED else 'Identifier'}"
    named, rds = {member: "tf"}, read_back_region.rds
    assert read_back_region.is_deleted(kind, named, fault)
    rds(f"Create{kind}", **named, **asked, Tags=TAGS)
    wanted = dict(asked)
    assert find_drift(read_back_region.wait_available(kind, named), wanted) == {}
    for change in changes:
        shown = change.get("shown", change)
        at_once = {"ApplyImmediately": True} if kind in AT_ONCE else {}
        rds(f"Modify{kind}", **named, **at_once, **{key: change[key] for key in change if key != "shown"})
        wanted |= {SENT_AS.get(name, name): value for name, value in shown.items() if name != f"New{member}"}
        assert find_drift(read_back_region.wait_available(kind, named), wanted) == {}, change

    arn = next(
        value
        for name, value in (read_back_region.describe(kind, named) or {}).items()
        if name == f"{kind}Arn"
    )
    assert rds("ListTagsForResource", ResourceName=arn)["TagList"] == TAGS
    rds("RemoveTagsFromResource", ResourceName=arn, TagKeys=["team"])
    assert rds("ListTagsForResource", ResourceName=arn)["TagList"] == []

    last = {"SkipFinalSnapshot": True} if kind in AT_ONCE else {}
    if "DeletionProtection" in wanted:
        rds(f"Modify{kind}", **named, DeletionProtection=True)
        assert (
            find_drift(read_back_region.wait_available(kind, named), {**wanted, "DeletionProtection": True})
            == {}
        )
        code, message = read_back_region.rds.expect_error(f"Delete{kind}", **named, **last)
        assert (code, "disable deletion pro" in message) == ("InvalidParameterCombination", True)
        rds(f"Modify{kind}", **named, DeletionProtection=False)
        assert find_drift(read_back_region.wait_available(kind, named), wanted) == {}
    rds(f"Delete{kind}", **named, **last)
    # A second deletion while the first is under way is no failure.
    code, _ = read_back_region.rds.expect_error(f"Delete{kind}", **named, **last)
    assert f"{kind}NotFound" in code or f"Invalid{kind}State" in code
    eventually(lambda: read_back_region.is_deleted(kind, named, fault), "it is gone")
    assert read_back_region.unexpected_statuses() == set()


def test_a_failover_is_no_difference(read_back_region: ReadBackRegion) -> None:
    """Which instance writes is only read."""
    names = [("DBCluster", "shop"), ("DBInstance", "shop-1"), ("DBInstance", "shop-2")]

    def found() -> list[Params]:
        return [
            response_to_params(read_back_region.wait_available(kind, {f"{kind}Identifier": name}))
            for kind, name in names
        ]

    before = found()
    read_back_region.rds("FailoverDBCluster", DBClusterIdentifier="shop")
    read_back_region.region.wait_for_status("shop")
    assert read_back_region.region.writer_id("shop") == "shop-2"
    only_read = {"DBClusterMembers", "LatestRestorableTime", "EarliestRestorableTime"}
    assert [
        find_drift(shown, {k: v for k, v in old.items() if k not in only_read})
        for shown, old in zip(found(), before, strict=True)
    ] == [{}, {}, {}]


def test_a_managed_password_is_active_with_an_instance(read_back_region: ReadBackRegion) -> None:
    """CloudFormation waits for that."""
    read_back_region.rds(
        "ModifyDBCluster", DBClusterIdentifier="shop", ManageMasterUserPassword=True, ApplyImmediately=True
    )
    found = read_back_region.wait_available("DBCluster", {"DBClusterIdentifier": "shop"})
    assert found["MasterUserSecret"]["SecretStatus"] == "active"

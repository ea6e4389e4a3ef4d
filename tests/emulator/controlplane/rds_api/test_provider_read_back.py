"""Tests that every kind of resource is read back with the attributes that were set.

Terraform and CloudFormation rely on this: they plan a change for every attribute that differs, on every run. They
also fail on an unknown status while they wait, and on any error other than the resource's "not found".
"""

import pytest

from aurora_lab.emulator.controlplane.state.kms_keys import AWS_MANAGED_KEY, AWS_MANAGED_KEY_IDS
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
from support.live.ports import reserve_port
from support.waiting import eventually

pytestmark = pytest.mark.extended

OTHER_GROUP = ["sg-0a0b0c0d0e0f0a0b0"]
ADVANCED_INSIGHTS = {"EnablePerformanceInsights": True, "PerformanceInsightsRetentionPeriod": 465}
KEY = f"arn:aws:kms:us-west-2:123456789012:key/{AWS_MANAGED_KEY_IDS[AWS_MANAGED_KEY]}"
COMMON_CLUSTER_PARAMS = {  # CloudFormation sends these with each change.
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
    **COMMON_CLUSTER_PARAMS,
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
    "Port": 3306,  # CloudFormation's default if a template has no port.
    "PreferredBackupWindow": "07:00-09:00",
    "PreferredMaintenanceWindow": "sun:04:00-sun:05:00",
    "ServerlessV2ScalingConfiguration": {"MinCapacity": 0.5, "MaxCapacity": 4.0},
    "StorageEncrypted": True,
    "StorageType": "aurora-iopt1",
    "VpcSecurityGroupIds": SECURITY_GROUPS,
}
CLUSTER_CHANGES: list[Params] = [
    {"BackupRetentionPeriod": 3, "PreferredBackupWindow": "10:00-11:00", **COMMON_CLUSTER_PARAMS},
    {
        LOGS: {"EnableLogTypes": ["instance"]},
        "expected": {"EnableCloudwatchLogsExports": ["instance", "postgresql"]},
    },
    {
        LOGS: {"DisableLogTypes": ["instance", "postgresql"], "EnableLogTypes": []},
        "expected": {"EnableCloudwatchLogsExports": []},
    },
    {"EnableIAMDatabaseAuthentication": False},
    {"ServerlessV2ScalingConfiguration": {"MinCapacity": 1.0, "MaxCapacity": 8.0}},
    {"StorageType": "aurora", "CopyTagsToSnapshot": False},
    {"MonitoringInterval": 30, "MonitoringRoleArn": ROLE_ARN},
    {"MonitoringInterval": 0, "MonitoringRoleArn": ""},
    {"DatabaseInsightsMode": "advanced", **ADVANCED_INSIGHTS},
    {"VpcSecurityGroupIds": OTHER_GROUP},
]
COMMON_INSTANCE_PARAMS = {
    "CACertificateIdentifier": "rds-ca-rsa4096-g1",
    "EnablePerformanceInsights": True,
    "EngineVersion": "17.10",
    "MonitoringInterval": 5,
    "MonitoringRoleArn": ROLE_ARN,
    "PerformanceInsightsRetentionPeriod": 731,
}
MEMBER = {
    **COMMON_INSTANCE_PARAMS,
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
RDS_INSTANCE = {
    **COMMON_INSTANCE_PARAMS,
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
    "Port": reserve_port(),
    "PreferredBackupWindow": "09:46-10:16",
    "PreferredMaintenanceWindow": "mon:00:00-mon:03:00",
    "PubliclyAccessible": False,
    "StorageEncrypted": True,
    "StorageType": "gp3",
    "VpcSecurityGroupIds": SECURITY_GROUPS,
}
RDS_INSTANCE_CHANGES: list[Params] = [
    {"BackupRetentionPeriod": 0},
    {"BackupRetentionPeriod": 1, "PreferredBackupWindow": "05:00-05:30"},
    {"MonitoringInterval": 0, "expected": {"MonitoringInterval": 0, "MonitoringRoleArn": None}},
    {"MonitoringInterval": 60, "MonitoringRoleArn": ROLE_ARN},
    ADVANCED_INSIGHTS,
    {"DatabaseInsightsMode": "advanced", **ADVANCED_INSIGHTS},
    {
        LOGS: {"EnableLogTypes": [], "DisableLogTypes": ["upgrade"]},
        "expected": {"EnableCloudwatchLogsExports": ["postgresql"]},
    },
    # A maximum equal to the allocated storage turns storage autoscaling off.
    {"MaxAllocatedStorage": 20, "expected": {"MaxAllocatedStorage": None}},
    {"StorageType": "io1", "AllocatedStorage": 100, "Iops": 1000},
    {"EnableIAMDatabaseAuthentication": False, "CACertificateIdentifier": "rds-ca-rsa2048-g1"},
    {"DBInstanceClass": "db.t4g.small", "MultiAZ": True},
]
PROVISIONED = {
    **{
        name: RDS_INSTANCE[name]
        for name in ("DBInstanceClass", "Engine", "MasterUsername", "MasterUserPassword")
    },
    **{"AllocatedStorage": 100, "StorageType": "io1", "Iops": 1000},
}
STATIC = {"EndpointType": "READER", "StaticMembers": ["shop-1"], "ExcludedMembers": []}
CASES: dict[str, tuple[str, Params, list[Params], str]] = {
    "cluster": ("DBCluster", CLUSTER, CLUSTER_CHANGES, "DBClusterNotFoundFault"),
    "member": ("DBInstance", MEMBER, MEMBER_CHANGES, "DBInstanceNotFound"),
    "rds instance": ("DBInstance", RDS_INSTANCE, RDS_INSTANCE_CHANGES, "DBInstanceNotFound"),
    # RDS allows one storage change in six hours, so each change is a separate case. CloudFormation always sends
    # AllocatedStorage together with Iops.
    "iops": ("DBInstance", PROVISIONED, [{"AllocatedStorage": 100, "Iops": 2000}], "DBInstanceNotFound"),
    "larger": ("DBInstance", PROVISIONED, [{"AllocatedStorage": 120, "Iops": 1200}], "DBInstanceNotFound"),
    "gp2": (
        "DBInstance",
        PROVISIONED,
        [{"StorageType": "gp2", "expected": {"StorageType": "gp2", "Iops": None}}],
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
        "",  # A missing endpoint gives an empty list instead of an error.
    ),
    "proxy": (
        "DBProxy",
        {**PROXY, "VpcSecurityGroupIds": SECURITY_GROUPS},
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
KINDS_WITH_NAME = {"DBProxy", "DBSubnetGroup", "DBProxyEndpoint", "OptionGroup"}
CREATE_PARAM_NAMES = {"SecurityGroups": "VpcSecurityGroupIds"}
KINDS_WITH_APPLY_IMMEDIATELY = {"DBCluster", "DBInstance"}


@pytest.mark.parametrize(("kind", "params", "changes", "fault"), CASES.values(), ids=CASES)
def test_resource_has_no_drift_through_create_modify_tag_and_delete(
    read_back_region: ReadBackRegion, kind: str, params: Params, changes: list[Params], fault: str
) -> None:
    member = f"{kind}{'Name' if kind in KINDS_WITH_NAME else 'Identifier'}"
    identifier, rds = {member: "tf"}, read_back_region.rds
    assert read_back_region.is_deleted(kind, identifier, fault)
    rds(f"Create{kind}", **identifier, **params, Tags=TAGS)
    expected = dict(params)
    assert find_drift(read_back_region.wait_available(kind, identifier), expected) == {}
    for change in changes:
        changed = change.get("expected", change)
        apply_immediately = {"ApplyImmediately": True} if kind in KINDS_WITH_APPLY_IMMEDIATELY else {}
        rds(
            f"Modify{kind}",
            **identifier,
            **apply_immediately,
            **{key: change[key] for key in change if key != "expected"},
        )
        expected |= {
            CREATE_PARAM_NAMES.get(name, name): value
            for name, value in changed.items()
            if name != f"New{member}"
        }
        assert find_drift(read_back_region.wait_available(kind, identifier), expected) == {}, change

    arn = next(
        value
        for name, value in (read_back_region.describe(kind, identifier) or {}).items()
        if name == f"{kind}Arn"
    )
    assert rds("ListTagsForResource", ResourceName=arn)["TagList"] == TAGS
    rds("RemoveTagsFromResource", ResourceName=arn, TagKeys=["team"])
    assert rds("ListTagsForResource", ResourceName=arn)["TagList"] == []

    delete_params = {"SkipFinalSnapshot": True} if kind in KINDS_WITH_APPLY_IMMEDIATELY else {}
    if "DeletionProtection" in expected:
        rds(f"Modify{kind}", **identifier, DeletionProtection=True)
        assert (
            find_drift(
                read_back_region.wait_available(kind, identifier), {**expected, "DeletionProtection": True}
            )
            == {}
        )
        code, message = read_back_region.rds.expect_error(f"Delete{kind}", **identifier, **delete_params)
        assert (code, "disable deletion pro" in message) == ("InvalidParameterCombination", True)
        rds(f"Modify{kind}", **identifier, DeletionProtection=False)
        assert find_drift(read_back_region.wait_available(kind, identifier), expected) == {}
    rds(f"Delete{kind}", **identifier, **delete_params)
    # A second deletion during the first returns an error that Terraform and CloudFormation tolerate.
    code, _ = read_back_region.rds.expect_error(f"Delete{kind}", **identifier, **delete_params)
    assert f"{kind}NotFound" in code or f"Invalid{kind}State" in code
    eventually(lambda: read_back_region.is_deleted(kind, identifier, fault), "the resource is deleted")
    assert read_back_region.unexpected_statuses() == set()


def test_failover_causes_no_drift(read_back_region: ReadBackRegion) -> None:
    """A failover changes which instance is the writer, but that attribute is read-only and so is not drift."""
    names = [("DBCluster", "shop"), ("DBInstance", "shop-1"), ("DBInstance", "shop-2")]

    def read_back() -> list[Params]:
        return [
            response_to_params(read_back_region.wait_available(kind, {f"{kind}Identifier": name}))
            for kind, name in names
        ]

    before = read_back()
    read_back_region.rds("FailoverDBCluster", DBClusterIdentifier="shop")
    read_back_region.region.wait_for_status("shop")
    assert read_back_region.region.writer_id("shop") == "shop-2"
    read_only = {"DBClusterMembers", "LatestRestorableTime", "EarliestRestorableTime"}
    assert [
        find_drift(new, {k: v for k, v in old.items() if k not in read_only})
        for new, old in zip(read_back(), before, strict=True)
    ] == [{}, {}, {}]


def test_managed_password_secret_becomes_active(read_back_region: ReadBackRegion) -> None:
    """CloudFormation waits for this status."""
    read_back_region.rds(
        "ModifyDBCluster", DBClusterIdentifier="shop", ManageMasterUserPassword=True, ApplyImmediately=True
    )
    cluster = read_back_region.wait_available("DBCluster", {"DBClusterIdentifier": "shop"})
    assert cluster["MasterUserSecret"]["SecretStatus"] == "active"

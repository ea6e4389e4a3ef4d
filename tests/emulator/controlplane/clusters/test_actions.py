"""Tests of the actions that create, modify and delete Aurora PostgreSQL clusters, with fake servers."""

import re
from datetime import datetime, timedelta
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.state.statuses import KEY_INACCESSIBLE
from support.fakes.documents import store_security_groups
from support.fakes.region import MASTER_LOGIN, FakeRegion
from support.waiting import eventually

ROLE = "arn:aws:iam::123456789012:role/monitor"

COMBINATION, VALUE = "InvalidParameterCombination: ", "InvalidParameterValue: "
INVALID_PARAMS: list[tuple[dict[str, Any], str]] = [
    ({"BacktrackWindow": 3600}, f"{COMBINATION}Backtrack is not supported"),
    (
        {"MasterUserAuthenticationType": "iam-db-auth"},
        f"{COMBINATION}MasterUserAuthenticationType .* requires EnableIAMDatabaseAuthentication",
    ),
    ({"EnableLocalWriteForwarding": True}, f"{COMBINATION}EnableLocalWriteForwarding"),
    ({"ScalingConfiguration": {"MinCapacity": 2}}, f"{COMBINATION}ScalingConfiguration .* v1"),
    ({"DBClusterInstanceClass": "db.m6gd.large"}, f"{COMBINATION}DBClusterInstanceClass .* Multi-AZ"),
    ({"AllocatedStorage": 100}, f"{COMBINATION}AllocatedStorage .* Multi-AZ"),
    ({"Iops": 1000}, f"{COMBINATION}Iops .* Multi-AZ"),
    (
        {"EngineMode": "serverless"},
        f"({VALUE}The engine mode serverless|{COMBINATION}.* only from serverless)",
    ),
    ({"NetworkType": "DUAL"}, "NetworkTypeNotSupported: .*not offered by this local region"),
    ({"NetworkType": "IPV6"}, VALUE),
    ({"OptionGroupName": "mine"}, "OptionGroupNotFoundFault: "),
    ({"EngineLifecycleSupport": "nonsense"}, f"{VALUE}.*EngineLifecycleSupport"),
    ({"PerformanceInsightsRetentionPeriod": 94}, VALUE),
    ({"DatabaseInsightsMode": "advanced"}, f"{COMBINATION}.*at least 465 days"),
    (
        {"DatabaseInsightsMode": "advanced", "EnablePerformanceInsights": True},
        f"{COMBINATION}.*at least 465 days",
    ),
    (
        {"PreferredBackupWindow": "05:00-06:00", "PreferredMaintenanceWindow": "Mon:05:00-Mon:06:00"},
        f"{VALUE}The backup window and maintenance window must not overlap",
    ),
]
INVALID_CREATE_PARAMS = [
    *INVALID_PARAMS,
    *(({"DBClusterIdentifier": name}, VALUE) for name in ("1abc", "a--b", "a-", "a_b", "a" * 64)),
    *(
        ({"MasterUserPassword": password}, VALUE)
        for password in ("short", "x" * 42, "with space 1", 'quote"quote', "a/b@c-long", None)
    ),
    *(({"MasterUsername": user}, VALUE) for user in ("rdsadmin", "1abc", "a" * 17, "pg_x")),
    ({"StorageType": "gp3"}, VALUE),
    ({"DatabaseName": "1db"}, VALUE),
    ({"PreferredBackupWindow": "9-10"}, VALUE),
    ({"EngineVersion": "9.6.1"}, COMBINATION),
    ({"DBClusterParameterGroupName": "nosuch"}, "DBClusterParameterGroupNotFound: "),
    ({"DBSubnetGroupName": "nosuch"}, "DBSubnetGroupNotFoundFault: "),
    ({"Engine": "postgres"}, f"{COMBINATION}.* For an Aurora cluster, use the engine aurora-postgresql"),
    ({"ManageMasterUserPassword": True}, f"{COMBINATION}You can't specify MasterUserPassword when"),
    ({"MasterUserSecretKmsKeyId": "alias/mine"}, f"{COMBINATION}MasterUserSecretKmsKeyId requires"),
    ({"MasterUsername": "user"}, f"{VALUE}MasterUsername user cannot be used as it is a reserved word"),
    ({"MasterUsername": "Current_User"}, f"{VALUE}.*reserved word"),
    ({"MasterUsername": "control"}, f"{VALUE}.*reserved word"),
    *(
        (
            {"DatabaseName": name},
            f"{VALUE}DatabaseName {name} cannot be used.  It is a reserved word for this engine",
        )
        for name in ("order", "catalog", "control", "DB", "flag", "identity")
    ),
    (
        {"AvailabilityZones": ["us-west-2a", "us-west-2a", "us-west-2b", "us-west-2c"]},
        f"{VALUE}You cannot specify more than 3 availability zones",
    ),
    (
        {"AvailabilityZones": ["nonsense-a"]},
        r"InvalidVPCNetworkStateFault: Availability zone '\[nonsense-a\]' is",
    ),
    (
        {"AvailabilityZones": ["us-east-1a", "eu-west-1a"]},
        "InvalidVPCNetworkStateFault: Availability zones .* are",
    ),
    ({"EnableCloudwatchLogsExports": ["audit"]}, f"{COMBINATION}You cannot use the log types 'audit' with"),
    ({"MonitoringInterval": 7, "MonitoringRoleArn": ROLE}, VALUE),
    ({"MonitoringInterval": 60}, f"{COMBINATION}A MonitoringRoleARN value is required"),
    ({"MonitoringRoleArn": ROLE}, f"{COMBINATION}You must specify a MonitoringInterval value other than 0"),
    ({"ClusterScalabilityType": "limitless"}, f"{COMBINATION}ClusterScalabilityType .* Limitless"),
    ({"PubliclyAccessible": True}, f"{COMBINATION}PubliclyAccessible"),
    ({"CharacterSetName": "LATIN1"}, f"{COMBINATION}CharacterSetName"),
    ({"TagSpecifications": [{"ResourceType": "cluster", "Tags": []}]}, VALUE),
]
INVALID_MODIFY_PARAMS = [
    *INVALID_PARAMS,
    ({"PreferredBackupWindow": "10:15-10:45"}, f"{VALUE}.*must not overlap"),
    ({"DBInstanceParameterGroupName": "nope"}, f"{COMBINATION}.*can only be specified for a major"),
    ({"MonitoringInterval": 60}, f"{COMBINATION}A MonitoringRoleARN value is required"),
    ({"RotateMasterUserPassword": True}, f"{COMBINATION}RotateMasterUserPassword requires"),
    ({"EnableHttpEndpoint": True}, f"{COMBINATION}EnableHttpEndpoint .* use `aws rds enable-http-endpoint`"),
    (
        {"CloudwatchLogsExportConfiguration": {"EnableLogTypes": ["postgresql", "upgrade"]}},
        f"{COMBINATION}You cannot use the log types 'upgrade' with",
    ),
]


def create_cluster(region: FakeRegion, **params: Any) -> dict[str, Any]:
    """Call CreateDBCluster with its required parameters and `params`."""
    defaults = {"DBClusterIdentifier": "shop", "Engine": "aurora-postgresql", **MASTER_LOGIN}
    cluster: dict[str, Any] = region.rds("CreateDBCluster", **{**defaults, **params})["DBCluster"]
    return cluster


def error_text(region: FakeRegion, operation: str, **params: Any) -> str:
    """Call an operation that must fail, and return its error as `CODE: MESSAGE`."""
    with pytest.raises(AwsError) as caught:
        region.rds(operation, **params)
    return str(caught.value)


def test_invalid_create_cluster_returns_aws_error_and_creates_nothing(fake_region: FakeRegion) -> None:
    defaults = {"DBClusterIdentifier": "shop", "Engine": "aurora-postgresql", **MASTER_LOGIN}
    for params, error in INVALID_CREATE_PARAMS:
        assert_matches(error_text(fake_region, "CreateDBCluster", **{**defaults, **params}), error, params)
    assert fake_region.rds("DescribeDBClusters")["DBClusters"] == []


def test_invalid_modify_cluster_returns_aws_error_and_changes_nothing(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop")
    before = fake_region.store.get("DBCluster", "shop")
    for params, error in INVALID_MODIFY_PARAMS:
        actual = error_text(
            fake_region, "ModifyDBCluster", DBClusterIdentifier="shop", ApplyImmediately=True, **params
        )
        assert_matches(actual, error, params)
    assert fake_region.store.get("DBCluster", "shop") == before


def assert_matches(actual: str, error: str, params: dict[str, Any]) -> None:
    assert re.match(error, actual), f"{params}: {actual}"


def test_create_cluster_accepts_explicit_default_values(fake_region: FakeRegion) -> None:
    cluster = create_cluster(
        fake_region,
        EngineMode="provisioned",
        NetworkType="IPV4",
        ClusterScalabilityType="standard",
        MasterUserAuthenticationType="password",
        EnableIAMDatabaseAuthentication=False,
        OptionGroupName="default:aurora-postgresql-17",
        BacktrackWindow=0,
    )
    assert (cluster["EngineMode"], cluster["NetworkType"]) == ("provisioned", "IPV4")


@pytest.mark.parametrize("zones", [["us-west-2b"], ["us-west-2c", "us-west-2a"], None])
def test_cluster_spans_three_zones_whichever_zones_are_requested(
    fake_region: FakeRegion, zones: list[str] | None
) -> None:
    params = {"AvailabilityZones": zones} if zones else {}
    assert set(create_cluster(fake_region, **params)["AvailabilityZones"]) == {
        "us-west-2a",
        "us-west-2b",
        "us-west-2c",
    }
    fake_region.add_instance("shop", "shop-1", AvailabilityZone="us-west-2c")


def test_modify_cluster_updates_cluster_and_member_descriptions(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop")
    store_security_groups(fake_region, "sg-0123456789abcdef0")
    changed = fake_region.rds(
        "ModifyDBCluster",
        DBClusterIdentifier="shop",
        CloudwatchLogsExportConfiguration={"EnableLogTypes": ["postgresql", "instance"]},
        VpcSecurityGroupIds=["sg-0123456789abcdef0"],
        EnablePerformanceInsights=True,
        PreferredBackupWindow="02:00-03:00",
        BackupRetentionPeriod=9,
    )["DBCluster"]
    assert changed["EnabledCloudwatchLogsExports"] == ["postgresql", "instance"]
    assert (changed["PerformanceInsightsEnabled"], changed["PerformanceInsightsRetentionPeriod"]) == (True, 7)
    (member,) = fake_region.rds("DescribeDBInstances")["DBInstances"]
    # Its members report the cluster's settings.
    assert (member["BackupRetentionPeriod"], member["PreferredBackupWindow"]) == (9, "02:00-03:00")
    assert member["VpcSecurityGroups"] == [{"VpcSecurityGroupId": "sg-0123456789abcdef0", "Status": "active"}]
    assert member["PerformanceInsightsEnabled"] is True
    fewer = {"DisableLogTypes": ["postgresql"]}
    fake_region.rds("ModifyDBCluster", DBClusterIdentifier="shop", CloudwatchLogsExportConfiguration=fewer)
    assert fake_region.describe_cluster("shop")["EnabledCloudwatchLogsExports"] == ["instance"]


@pytest.mark.parametrize(
    ("backup", "maintenance"),
    [
        ("10:00-10:30", None),
        ("22:00-09:59", None),
        (None, "wed:08:00-wed:10:00"),
        (None, "tue:09:15-wed:06:00"),
    ],
)
def test_default_backup_or_maintenance_window_avoids_the_given_one(
    fake_region: FakeRegion, backup: str | None, maintenance: str | None
) -> None:
    windows = {"PreferredBackupWindow": backup, "PreferredMaintenanceWindow": maintenance}
    cluster = create_cluster(fake_region, **{name: window for name, window in windows.items() if window})
    # Passing both windows explicitly validates that they don't overlap.
    create_cluster(fake_region, DBClusterIdentifier="again", **{name: cluster[name] for name in windows})


def test_switch_to_io_optimized_is_allowed_once_in_thirty_days(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop")

    def switch(storage: str) -> dict[str, Any]:
        return fake_region.rds("ModifyDBCluster", DBClusterIdentifier="shop", StorageType=storage)[
            "DBCluster"
        ]

    assert switch("aurora-iopt1")["StorageType"] == "aurora-iopt1"
    (member,) = fake_region.rds("DescribeDBInstances")["DBInstances"]
    assert member["StorageType"] == "aurora-iopt1"
    standard = switch("aurora")
    assert "StorageType" not in standard
    moment = standard["IOOptimizedNextAllowedModificationTime"]
    with pytest.raises(AwsError, match=f"StorageTypeNotAvailableFault: .*Try again after {moment}"):
        switch("aurora-iopt1")
    # Thirty days of the lab clock.
    remaining = datetime.fromisoformat(moment) - datetime.now().astimezone()
    assert timedelta(days=30) / fake_region.clock.scale - remaining < timedelta(minutes=1)
    fake_region.update_document(
        "DBCluster",
        "shop",
        lambda item: item.update(IOOptimizedNextAllowedModificationTime=fake_region.now()),
    )
    assert switch("aurora-iopt1")["StorageType"] == "aurora-iopt1"


def test_stopped_cluster_cannot_be_deleted_until_started(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop", instances=0)
    fake_region.rds("StopDBCluster", DBClusterIdentifier="shop")
    fake_region.wait_for_status("shop", "stopped")
    with pytest.raises(AwsError, match=r"InvalidDBClusterStateFault: .* is in stopped state"):
        fake_region.rds("DeleteDBCluster", DBClusterIdentifier="shop", SkipFinalSnapshot=True)
    fake_region.rds("StartDBCluster", DBClusterIdentifier="shop")
    fake_region.wait_for_status("shop")
    fake_region.rds("DeleteDBCluster", DBClusterIdentifier="shop", SkipFinalSnapshot=True)
    eventually(lambda: not fake_region.rds("DescribeDBClusters")["DBClusters"], "the cluster is deleted")


@pytest.mark.parametrize("options", [{}, {"ApplyImmediately": True}])
def test_cluster_without_its_key_accepts_only_a_change_of_deletion_protection(fake_region, options):
    shop = {"DBClusterIdentifier": "shop"}
    fake_region.create_cluster("shop", instances=0, DeletionProtection=True)
    fake_region.stop_controllers()
    fake_region.update_document("DBCluster", "shop", lambda item: item.update(Status=KEY_INACCESSIBLE))
    with pytest.raises(AwsError, match="InvalidDBClusterStateFault"):
        fake_region.rds(
            "ModifyDBCluster", **shop, **options, DeletionProtection=False, BackupRetentionPeriod=3
        )
    fake_region.rds("ModifyDBCluster", **shop, **options, DeletionProtection=False)
    assert fake_region.describe_cluster("shop")["DeletionProtection"] is False

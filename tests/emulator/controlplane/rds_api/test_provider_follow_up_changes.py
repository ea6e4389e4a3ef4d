"""Tests of settings that a create or restore request can't carry, and that a later request sets."""

from support.fakes.read_back import (
    AURORA,
    NO_EXTENDED_SUPPORT,
    SECURITY_GROUPS,
    TAGS,
    Params,
    ReadBackRegion,
    find_drift,
)
from support.live.ports import reserve_port
from support.waiting import eventually

FOLLOW_UP_PARAMS = {
    "BackupRetentionPeriod": 2,
    "CACertificateIdentifier": "rds-ca-rsa4096-g1",
    "DBParameterGroupName": "of-rds",
    "MaxAllocatedStorage": 100,
    "PreferredBackupWindow": "02:00-02:30",
    "PreferredMaintenanceWindow": "tue:01:00-tue:01:30",
}


def test_restored_cluster_accepts_new_password_before_its_first_instance(
    read_back_region: ReadBackRegion,
) -> None:
    rds, region, restored = read_back_region.rds, read_back_region.region, {"DBClusterIdentifier": "restored"}
    snapshot = {"DBClusterSnapshotIdentifier": "last"}
    rds("CreateDBClusterSnapshot", **snapshot, DBClusterIdentifier="shop", Tags=TAGS)
    description = read_back_region.wait_available("DBClusterSnapshot", snapshot)
    assert (description["DBClusterIdentifier"], description["TagList"]) == ("shop", TAGS)
    expected = {
        "CopyTagsToSnapshot": False,
        "DeletionProtection": False,
        "Engine": AURORA,
        "EngineMode": "provisioned",
    }
    rds("RestoreDBClusterFromSnapshot", **restored, SnapshotIdentifier="last", **expected)
    read_back_region.wait_available("DBCluster", restored)
    change = {
        "BackupRetentionPeriod": 5,
        "MasterUserPassword": "battery-staple-7",
        "PreferredMaintenanceWindow": "sun:04:00-sun:05:00",
        "ServerlessV2ScalingConfiguration": {"MinCapacity": 0.5, "MaxCapacity": 2.0},
    }
    rds("ModifyDBCluster", **restored, ApplyImmediately=True, **change)
    assert find_drift(read_back_region.wait_available("DBCluster", restored), expected | change) == {}
    region.add_instance("restored", "restored-1")
    region.wait_for_status("restored")
    passwords = region.cluster_plane("restored").passwords
    eventually(lambda: passwords == {"teacher": "battery-staple-7"}, "the new password is set")
    assert read_back_region.unexpected_statuses() == set()


def test_read_replica_has_no_drift_after_modify_and_replica_promotion(
    read_back_region: ReadBackRegion,
) -> None:
    rds, replica = read_back_region.rds, {"DBInstanceIdentifier": "replica"}
    read_back_region.region.create_rds_instance()
    expected = {
        "AvailabilityZone": "us-west-2c",
        "DBInstanceClass": "db.t4g.micro",
        "EnableCloudwatchLogsExports": ["postgresql"],
        "EnablePerformanceInsights": True,
        "NetworkType": "IPV4",
        "Port": reserve_port(),
        "SourceDBInstanceIdentifier": "pg",
        "StorageType": "gp3",
        "VpcSecurityGroupIds": SECURITY_GROUPS,
    }
    rds("CreateDBInstanceReadReplica", **replica, **expected)
    assert find_drift(read_back_region.wait_available("DBInstance", replica), expected) == {}
    rds("ModifyDBInstance", **replica, **FOLLOW_UP_PARAMS, ApplyImmediately=True)
    read_back_region.wait_available("DBInstance", replica)
    rds("RebootDBInstance", **replica)
    assert (
        find_drift(read_back_region.wait_available("DBInstance", replica), expected | FOLLOW_UP_PARAMS) == {}
    )

    def parameter_status() -> str:
        groups: list[dict[str, str]] = read_back_region.wait_available("DBInstance", replica)[
            "DBParameterGroups"
        ]
        return groups[0]["ParameterApplyStatus"]

    eventually(lambda: parameter_status() == "in-sync", "the replica's parameters are applied")
    rds("PromoteReadReplica", **replica, BackupRetentionPeriod=2)
    promoted = {**expected, **FOLLOW_UP_PARAMS, "SourceDBInstanceIdentifier": None}
    eventually(
        lambda: find_drift(read_back_region.wait_available("DBInstance", replica), promoted) == {},
        "the replica is promoted",
    )
    assert read_back_region.unexpected_statuses() == set()


def test_restored_rds_instance_has_no_drift_after_modify(read_back_region: ReadBackRegion) -> None:
    rds, restored = read_back_region.rds, {"DBInstanceIdentifier": "restored"}
    read_back_region.region.create_rds_instance()
    rds("CreateDBSnapshot", DBInstanceIdentifier="pg", DBSnapshotIdentifier="last")
    read_back_region.region.wait_for_snapshot("last")
    expected = {
        "DBInstanceClass": "db.t4g.micro",
        "Engine": "postgres",
        "EngineLifecycleSupport": NO_EXTENDED_SUPPORT,
        "Port": reserve_port(),
    }
    rds("RestoreDBInstanceFromDBSnapshot", **restored, DBSnapshotIdentifier="last", **expected, Tags=TAGS)
    assert (
        find_drift(read_back_region.wait_available("DBInstance", restored), {**expected, "Tags": TAGS}) == {}
    )
    change = {
        **FOLLOW_UP_PARAMS,
        "AllocatedStorage": 30,
        "BackupRetentionPeriod": 0,
        "EnablePerformanceInsights": True,
    }
    rds(
        "ModifyDBInstance",
        **restored,
        **change,
        MasterUserPassword="another-password-1",
        ApplyImmediately=True,
    )
    instance = read_back_region.wait_available("DBInstance", restored)
    assert find_drift(instance, expected | change) == {}
    # Performance Insights has the same defaults whether it is enabled at creation or later.
    assert instance["PerformanceInsightsRetentionPeriod"] == 7
    assert instance["PerformanceInsightsKMSKeyId"].startswith("arn:aws:kms:")
    assert read_back_region.unexpected_statuses() == set()


def test_proxy_pool_config_and_target_are_read_back(read_back_region: ReadBackRegion) -> None:
    rds, group = read_back_region.rds, {"DBProxyName": "px", "TargetGroupName": "default"}
    defaults = {
        "ConnectionBorrowTimeout": 120,
        "MaxConnectionsPercent": 100,
        "MaxIdleConnectionsPercent": 50,
        "SessionPinningFilters": [],
    }
    custom = {
        "ConnectionBorrowTimeout": 60,
        "InitQuery": "SET application_name = 'shop'",
        "MaxConnectionsPercent": 75,
        "MaxIdleConnectionsPercent": 25,
    }

    def pool_config() -> Params:
        (target_group,) = rds("DescribeDBProxyTargetGroups", DBProxyName="px")["TargetGroups"]
        assert (target_group["IsDefault"], target_group["Status"]) == (True, "available")
        return dict(target_group["ConnectionPoolConfig"])

    for config in (defaults, custom, {**defaults, "InitQuery": ""}):
        rds("ModifyDBProxyTargetGroup", **group, ConnectionPoolConfig=config)
        assert find_drift(pool_config(), config) == {}
    # Without a `connection_pool_config`, Terraform sends no settings.
    rds("ModifyDBProxyTargetGroup", **group)
    assert find_drift(pool_config(), defaults) == {}

    target = {**group, "DBClusterIdentifiers": ["shop"]}
    registered = rds("RegisterDBProxyTargets", **target)["DBProxyTargets"][0]
    assert (registered["Type"], registered["RdsResourceId"]) == ("TRACKED_CLUSTER", "shop")
    targets = rds("DescribeDBProxyTargets", **group)["Targets"]
    assert [item["Type"] for item in targets if item["RdsResourceId"] == "shop"] == ["TRACKED_CLUSTER"]
    rds("DeregisterDBProxyTargets", **target)
    assert rds("DescribeDBProxyTargets", **group)["Targets"] == []
    assert (
        read_back_region.rds.expect_error("DeregisterDBProxyTargets", **target)[0]
        == "DBProxyTargetNotFoundFault"
    )
    rds("DeleteDBProxy", DBProxyName="px")
    eventually(
        lambda: read_back_region.is_deleted("DBProxy", {"DBProxyName": "px"}, "DBProxyNotFoundFault"),
        "the proxy is deleted",
        10.0,
    )
    assert (
        read_back_region.rds.expect_error("DescribeDBProxyTargetGroups", DBProxyName="px")[0]
        == "DBProxyNotFoundFault"
    )

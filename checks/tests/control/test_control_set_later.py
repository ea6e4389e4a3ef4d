"""What the request that makes something cannot have is set afterwards, and read back as it was set."""

from __future__ import annotations

from support.fakes.read_back import (
    AURORA,
    NO_EXTENDED_SUPPORT,
    SECURITY_GROUPS,
    TAGS,
    Params,
    ReadBackRegion,
    find_drift,
)
from support.waiting import eventually


def test_a_restored_cluster_has_its_new_password_before_its_first_instance(
    read_back_region: ReadBackRegion,
) -> None:
    rds, region, restored = read_back_region.rds, read_back_region.region, {"DBClusterIdentifier": "restored"}
    snapshot = {"DBClusterSnapshotIdentifier": "last"}
    rds("CreateDBClusterSnapshot", **snapshot, DBClusterIdentifier="shop", Tags=TAGS)
    found = read_back_region.wait_available("DBClusterSnapshot", snapshot)
    assert (found["DBClusterIdentifier"], found["TagList"]) == ("shop", TAGS)
    wanted = {
        "CopyTagsToSnapshot": False,
        "DeletionProtection": False,
        "Engine": AURORA,
        "EngineMode": "provisioned",
    }
    rds("RestoreDBClusterFromSnapshot", **restored, SnapshotIdentifier="last", **wanted)
    read_back_region.wait_available("DBCluster", restored)
    change = {
        "BackupRetentionPeriod": 5,
        "MasterUserPassword": "battery-staple-7",
        "PreferredMaintenanceWindow": "sun:04:00-sun:05:00",
        "ServerlessV2ScalingConfiguration": {"MinCapacity": 0.5, "MaxCapacity": 2.0},
    }
    rds("ModifyDBCluster", **restored, ApplyImmediately=True, **change)
    assert find_drift(read_back_region.wait_available("DBCluster", restored), wanted | change) == {}
    region.add_instance("restored", "restored-1")
    region.wait_for_status("restored")
    passwords = region.cluster_plane("restored").passwords
    eventually(lambda: passwords == {"teacher": "battery-staple-7"}, "it has the new one")
    assert read_back_region.unexpected_statuses() == set()


LATER = {
    "BackupRetentionPeriod": 2,
    "CACertificateIdentifier": "rds-ca-rsa4096-g1",
    "DBParameterGroupName": "of-rds",
    "MaxAllocatedStorage": 100,
    "PreferredBackupWindow": "02:00-02:30",
    "PreferredMaintenanceWindow": "tue:01:00-tue:01:30",
}


def test_a_replica_gets_what_its_request_cannot_have_and_is_promoted(
    read_back_region: ReadBackRegion,
) -> None:
    rds, replica = read_back_region.rds, {"DBInstanceIdentifier": "replica"}
    read_back_region.region.create_rds_instance()
    wanted = {
        "AvailabilityZone": "us-west-2c",
        "DBInstanceClass": "db.t4g.micro",
        "EnableCloudwatchLogsExports": ["postgresql"],
        "EnablePerformanceInsights": True,
        "NetworkType": "IPV4",
        "Port": 5432,
        "SourceDBInstanceIdentifier": "pg",
        "StorageType": "gp3",
        "VpcSecurityGroupIds": SECURITY_GROUPS,
    }
    rds("CreateDBInstanceReadReplica", **replica, **wanted)
    assert find_drift(read_back_region.wait_available("DBInstance", replica), wanted) == {}
    rds("ModifyDBInstance", **replica, **LATER, ApplyImmediately=True)
    read_back_region.wait_available("DBInstance", replica)
    rds("RebootDBInstance", **replica)
    assert find_drift(read_back_region.wait_available("DBInstance", replica), wanted | LATER) == {}

    def parameters() -> str:
        groups: list[dict[str, str]] = read_back_region.wait_available("DBInstance", replica)[
            "DBParameterGroups"
        ]
        return groups[0]["ParameterApplyStatus"]

    eventually(lambda: parameters() == "in-sync", "its parameters count")
    rds("PromoteReadReplica", **replica, BackupRetentionPeriod=2)
    promoted = {**wanted, **LATER, "SourceDBInstanceIdentifier": None}
    eventually(
        lambda: find_drift(read_back_region.wait_available("DBInstance", replica), promoted) == {},
        "it is promoted",
    )
    assert read_back_region.unexpected_statuses() == set()


def test_a_restored_instance_gets_what_its_request_cannot_have(read_back_region: ReadBackRegion) -> None:
    rds, restored = read_back_region.rds, {"DBInstanceIdentifier": "restored"}
    read_back_region.region.create_rds_instance()
    rds("CreateDBSnapshot", DBInstanceIdentifier="pg", DBSnapshotIdentifier="last")
    read_back_region.region.wait_for_snapshot("last")
    wanted = {
        "DBInstanceClass": "db.t4g.micro",
        "Engine": "postgres",
        "EngineLifecycleSupport": NO_EXTENDED_SUPPORT,
        "Port": 5432,
    }
    rds("RestoreDBInstanceFromDBSnapshot", **restored, DBSnapshotIdentifier="last", **wanted, Tags=TAGS)
    assert find_drift(read_back_region.wait_available("DBInstance", restored), {**wanted, "Tags": TAGS}) == {}
    change = {**LATER, "AllocatedStorage": 30, "BackupRetentionPeriod": 0, "EnablePerformanceInsights": True}
    rds(
        "ModifyDBInstance",
        **restored,
        **change,
        MasterUserPassword="another-password-1",
        ApplyImmediately=True,
    )
    found = read_back_region.wait_available("DBInstance", restored)
    assert find_drift(found, wanted | change) == {}
    # What was turned on later has the same defaults as what was turned on at the creation.
    assert found["PerformanceInsightsRetentionPeriod"] == 7
    assert found["PerformanceInsightsKMSKeyId"].startswith("arn:aws:kms:")
    assert read_back_region.unexpected_statuses() == set()


def test_a_proxys_pool_and_target_are_read_back(read_back_region: ReadBackRegion) -> None:
    rds, group = read_back_region.rds, {"DBProxyName": "px", "TargetGroupName": "default"}
    defaults = {
        "ConnectionBorrowTimeout": 120,
        "MaxConnectionsPercent": 100,
        "MaxIdleConnectionsPercent": 50,
        "SessionPinningFilters": [],
    }
    own = {
        "ConnectionBorrowTimeout": 60,
        "InitQuery": "SET application_name = 'shop'",
        "MaxConnectionsPercent": 75,
        "MaxIdleConnectionsPercent": 25,
    }

    def pool() -> Params:
        (found,) = rds("DescribeDBProxyTargetGroups", DBProxyName="px")["TargetGroups"]
        assert (found["IsDefault"], found["Status"]) == (True, "available")
        return dict(found["ConnectionPoolConfig"])

    for config in (defaults, own, {**defaults, "InitQuery": ""}):
        rds("ModifyDBProxyTargetGroup", **group, ConnectionPoolConfig=config)
        assert find_drift(pool(), config) == {}
    # Without a `connection_pool_config`, nothing is asked for.
    rds("ModifyDBProxyTargetGroup", **group)
    assert find_drift(pool(), defaults) == {}

    target = {**group, "DBClusterIdentifiers": ["shop"]}
    made = rds("RegisterDBProxyTargets", **target)["DBProxyTargets"][0]
    assert (made["Type"], made["RdsResourceId"]) == ("TRACKED_CLUSTER", "shop")
    found = rds("DescribeDBProxyTargets", **group)["Targets"]
    assert [item["Type"] for item in found if item["RdsResourceId"] == "shop"] == ["TRACKED_CLUSTER"]
    rds("DeregisterDBProxyTargets", **target)
    assert rds("DescribeDBProxyTargets", **group)["Targets"] == []
    assert (
        read_back_region.rds.expect_error("DeregisterDBProxyTargets", **target)[0]
        == "DBProxyTargetNotFoundFault"
    )
    rds("DeleteDBProxy", DBProxyName="px")
    eventually(
        lambda: read_back_region.is_deleted("DBProxy", {"DBProxyName": "px"}, "DBProxyNotFoundFault"),
        "it is gone",
        10.0,
    )
    assert (
        read_back_region.rds.expect_error("DescribeDBProxyTargetGroups", DBProxyName="px")[0]
        == "DBProxyNotFoundFault"
    )

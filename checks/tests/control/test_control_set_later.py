"""What the request that makes something cannot have is set afterwards, and read back as it was set."""

from __future__ import annotations

from support.read_back import AURORA, GROUP, SUPPORT, TAGS, Asked, Shop, unlike
from support.waiting import eventually


def test_a_restored_cluster_has_its_new_password_before_its_first_instance(shop: Shop) -> None:
    rds, region, restored = shop.rds, shop.region, {"DBClusterIdentifier": "restored"}
    snapshot = {"DBClusterSnapshotIdentifier": "last"}
    rds("CreateDBClusterSnapshot", **snapshot, DBClusterIdentifier="shop", Tags=TAGS)
    found = shop.settled("DBClusterSnapshot", snapshot)
    assert (found["DBClusterIdentifier"], found["TagList"]) == ("shop", TAGS)
    wanted = {
        "CopyTagsToSnapshot": False,
        "DeletionProtection": False,
        "Engine": AURORA,
        "EngineMode": "provisioned",
    }
    rds("RestoreDBClusterFromSnapshot", **restored, SnapshotIdentifier="last", **wanted)
    shop.settled("DBCluster", restored)
    change = {
        "BackupRetentionPeriod": 5,
        "MasterUserPassword": "battery-staple-7",
        "PreferredMaintenanceWindow": "sun:04:00-sun:05:00",
        "ServerlessV2ScalingConfiguration": {"MinCapacity": 0.5, "MaxCapacity": 2.0},
    }
    rds("ModifyDBCluster", **restored, ApplyImmediately=True, **change)
    assert unlike(shop.settled("DBCluster", restored), wanted | change) == {}
    region.instance("restored", "restored-1")
    region.settled("restored")
    passwords = region.plane_of_cluster("restored").passwords
    eventually(lambda: passwords == {"teacher": "battery-staple-7"}, "it has the new one")
    assert shop.unexpected() == set()


LATER = {
    "BackupRetentionPeriod": 2,
    "CACertificateIdentifier": "rds-ca-rsa4096-g1",
    "DBParameterGroupName": "of-rds",
    "MaxAllocatedStorage": 100,
    "PreferredBackupWindow": "02:00-02:30",
    "PreferredMaintenanceWindow": "tue:01:00-tue:01:30",
}


def test_a_replica_gets_what_its_request_cannot_have_and_is_promoted(shop: Shop) -> None:
    rds, replica = shop.rds, {"DBInstanceIdentifier": "replica"}
    shop.region.database()
    wanted = {
        "AvailabilityZone": "us-west-2c",
        "DBInstanceClass": "db.t4g.micro",
        "EnableCloudwatchLogsExports": ["postgresql"],
        "EnablePerformanceInsights": True,
        "NetworkType": "IPV4",
        "Port": 5432,
        "SourceDBInstanceIdentifier": "pg",
        "StorageType": "gp3",
        "VpcSecurityGroupIds": GROUP,
    }
    rds("CreateDBInstanceReadReplica", **replica, **wanted)
    assert unlike(shop.settled("DBInstance", replica), wanted) == {}
    rds("ModifyDBInstance", **replica, **LATER, ApplyImmediately=True)
    shop.settled("DBInstance", replica)
    rds("RebootDBInstance", **replica)
    assert unlike(shop.settled("DBInstance", replica), wanted | LATER) == {}

    def parameters() -> str:
        groups: list[dict[str, str]] = shop.settled("DBInstance", replica)["DBParameterGroups"]
        return groups[0]["ParameterApplyStatus"]

    eventually(lambda: parameters() == "in-sync", "its parameters count")
    rds("PromoteReadReplica", **replica, BackupRetentionPeriod=2)
    promoted = {**wanted, **LATER, "SourceDBInstanceIdentifier": None}
    eventually(lambda: unlike(shop.settled("DBInstance", replica), promoted) == {}, "it is promoted")
    assert shop.unexpected() == set()


def test_a_restored_instance_gets_what_its_request_cannot_have(shop: Shop) -> None:
    rds, restored = shop.rds, {"DBInstanceIdentifier": "restored"}
    shop.region.database()
    rds("CreateDBSnapshot", DBInstanceIdentifier="pg", DBSnapshotIdentifier="last")
    shop.region.snapshot("last")
    wanted = {
        "DBInstanceClass": "db.t4g.micro",
        "Engine": "postgres",
        "EngineLifecycleSupport": SUPPORT,
        "Port": 5432,
    }
    rds("RestoreDBInstanceFromDBSnapshot", **restored, DBSnapshotIdentifier="last", **wanted, Tags=TAGS)
    assert unlike(shop.settled("DBInstance", restored), {**wanted, "Tags": TAGS}) == {}
    change = {**LATER, "AllocatedStorage": 30, "BackupRetentionPeriod": 0, "EnablePerformanceInsights": True}
    rds(
        "ModifyDBInstance",
        **restored,
        **change,
        MasterUserPassword="another-password-1",
        ApplyImmediately=True,
    )
    found = shop.settled("DBInstance", restored)
    assert unlike(found, wanted | change) == {}
    # What was turned on later has the same defaults as what was turned on at the creation.
    assert found["PerformanceInsightsRetentionPeriod"] == 7
    assert found["PerformanceInsightsKMSKeyId"].startswith("arn:aws:kms:")
    assert shop.unexpected() == set()


def test_a_proxys_pool_and_target_are_read_back(shop: Shop) -> None:
    rds, group = shop.rds, {"DBProxyName": "px", "TargetGroupName": "default"}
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

    def pool() -> Asked:
        (found,) = rds("DescribeDBProxyTargetGroups", DBProxyName="px")["TargetGroups"]
        assert (found["IsDefault"], found["Status"]) == (True, "available")
        return dict(found["ConnectionPoolConfig"])

    for config in (defaults, own, {**defaults, "InitQuery": ""}):
        rds("ModifyDBProxyTargetGroup", **group, ConnectionPoolConfig=config)
        assert unlike(pool(), config) == {}
    # Without a `connection_pool_config`, nothing is asked for.
    rds("ModifyDBProxyTargetGroup", **group)
    assert unlike(pool(), defaults) == {}

    target = {**group, "DBClusterIdentifiers": ["shop"]}
    made = rds("RegisterDBProxyTargets", **target)["DBProxyTargets"][0]
    assert (made["Type"], made["RdsResourceId"]) == ("TRACKED_CLUSTER", "shop")
    found = rds("DescribeDBProxyTargets", **group)["Targets"]
    assert [item["Type"] for item in found if item["RdsResourceId"] == "shop"] == ["TRACKED_CLUSTER"]
    rds("DeregisterDBProxyTargets", **target)
    assert rds("DescribeDBProxyTargets", **group)["Targets"] == []
    assert shop.rds.refused("DeregisterDBProxyTargets", **target)[0] == "DBProxyTargetNotFoundFault"
    rds("DeleteDBProxy", DBProxyName="px")
    eventually(
        lambda: shop.gone("DBProxy", {"DBProxyName": "px"}, "DBProxyNotFoundFault"), "it is gone", 10.0
    )
    assert shop.rds.refused("DescribeDBProxyTargetGroups", DBProxyName="px")[0] == "DBProxyNotFoundFault"

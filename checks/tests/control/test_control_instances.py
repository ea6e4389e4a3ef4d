"""Requests about Aurora's DB instances, and what waits for a maintenance window."""

from __future__ import annotations

import re
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest
from cryptography import x509

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.clusters.maintenance import is_maintenance_window_open
from support.fakes.rds_instances import start_fake_rds_region
from support.fakes.region import FakeRegion
from support.waiting import eventually

ROLE = "arn:aws:iam::123456789012:role/monitor"
COMBINATION, VALUE = "InvalidParameterCombination: ", "InvalidParameterValue: "
MEMBER = f"{COMBINATION}The specified DB Instance is a member of a cluster. Modify "


def shown(region: FakeRegion, name: str = "shop-1") -> dict[str, Any]:
    found: dict[str, Any] = region.rds("DescribeDBInstances", DBInstanceIdentifier=name)["DBInstances"][0]
    return found


def modify(region: FakeRegion, **asked: Any) -> dict[str, Any]:
    made: dict[str, Any] = region.rds("ModifyDBInstance", DBInstanceIdentifier="shop-1", **asked)[
        "DBInstance"
    ]
    return made


BOTH: list[tuple[dict[str, Any], str]] = [
    ({"MonitoringInterval": 7, "MonitoringRoleArn": ROLE}, VALUE),
    ({"MonitoringInterval": 60}, f"{COMBINATION}A MonitoringRoleARN value is required"),
    ({"PerformanceInsightsRetentionPeriod": 94}, VALUE),
    ({"NetworkType": "DUAL"}, "NetworkTypeNotSupported: "),
    ({"StorageType": "gp3"}, f"{COMBINATION}Storage type gp3"),
    ({"StorageType": "aurora-iopt1"}, f"{COMBINATION}Storage type aurora-iopt1"),
    ({"OptionGroupName": "mine"}, "OptionGroupNotFoundFault: "),
    ({"DedicatedLogVolume": True}, f"{COMBINATION}DedicatedLogVolume"),
    ({"PreferredMaintenanceWindow": "tue:09:15-tue:09:45"}, f"{VALUE}.*must not overlap"),
    ({"DBInstanceClass": "db.huge.large"}, VALUE),
    ({"CACertificateIdentifier": "mine"}, "CertificateNotFound: "),
]
CREATION = [
    *BOTH,
    ({"DBSubnetGroupName": "nope"}, "DBSubnetGroupNotFoundFault: "),
    ({"DBSubnetGroupName": "other"}, f"{COMBINATION}The DB subnet group other"),
    ({"AvailabilityZone": "us-east-1a"}, VALUE),
    (
        {"DeletionProtection": True},
        f"{COMBINATION}Deletion Protection can only be applied on the Cluster level",
    ),
    ({"MasterUserPassword": "whatever-1"}, f"{COMBINATION}.*Set master user password for the DB Cluster"),
    ({"BackupTarget": "outposts"}, f"{COMBINATION}BackupTarget"),
    ({"PromotionTier": 16}, VALUE),
    ({"DBClusterIdentifier": "nosuch"}, "DBClusterNotFoundFault: "),
    ({"DBClusterIdentifier": None}, COMBINATION),
    ({"AvailabilityZone": "us-west-2x"}, VALUE),
    ({"MultiAZ": True}, COMBINATION),
    ({"DBParameterGroupName": "nosuch"}, "DBParameterGroupNotFound: "),
    ({"DBInstanceClass": "db.serverless"}, COMBINATION),
]
MODIFICATION = [
    *BOTH,
    (
        {"BackupRetentionPeriod": 0},
        f"{MEMBER}backup retention for the DB Cluster using the ModifyDbCluster API",
    ),
    ({"EngineVersion": "16.4"}, f"{MEMBER}the DB engine version"),
    ({"MasterUserPassword": "another-pass-1"}, f"{MEMBER}master user password"),
    ({"DBPortNumber": 6000}, f"{MEMBER}port"),
    ({"VpcSecurityGroupIds": ["sg-11111111"]}, f"{MEMBER}vpc security group"),
    ({"DeletionProtection": False}, f"{MEMBER}deletion protection"),
    ({"DatabaseInsightsMode": "standard"}, f"{MEMBER}the Database Insights mode"),
    ({"DBSubnetGroupName": "default"}, f"{MEMBER}subnet group"),
]


def test_a_creation_is_refused_as_aws_does(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop", instances=0)
    subnets = ["subnet-0a0000000000000a0", "subnet-0b0000000000000b0"]
    fake_region.rds(
        "CreateDBSubnetGroup", DBSubnetGroupName="other", DBSubnetGroupDescription="test", SubnetIds=subnets
    )
    usual = {
        "DBInstanceIdentifier": "shop-1",
        "DBClusterIdentifier": "shop",
        "DBInstanceClass": "db.r6g.large",
    }
    for asked, error in CREATION:
        with pytest.raises(AwsError) as caught:
            fake_region.rds("CreateDBInstance", **{**usual, "Engine": "aurora-postgresql", **asked})
        assert re.match(error, str(caught.value)), f"{asked}: {caught.value}"
    assert fake_region.rds("DescribeDBInstances")["DBInstances"] == []


def test_a_modification_is_refused_as_aws_does_and_changes_nothing(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop")
    before = shown(fake_region)
    for asked, error in MODIFICATION:
        with pytest.raises(AwsError) as caught:
            modify(fake_region, ApplyImmediately=True, **asked)
        assert re.match(error, str(caught.value)), f"{asked}: {caught.value}"
    with pytest.raises(AwsError, match="DBInstanceAlreadyExists: "):
        fake_region.add_instance("shop", "shop-1")
    for code, asked in (
        ("InvalidParameterCombination", {"DBInstanceIdentifier": "shop-1", "ForceFailover": True}),
        ("DBInstanceNotFound", {"DBInstanceIdentifier": "nosuch"}),
    ):
        assert fake_region.rds.expect_error("RebootDBInstance", **asked)[0] == code
    assert shown(fake_region) == before


def test_what_aws_always_sends_is_there(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop")
    found = shown(fake_region)
    assert found["DBSubnetGroup"]["DBSubnetGroupName"] == "default"
    assert found["DBSubnetGroup"]["VpcId"].startswith("vpc-")
    assert found["OptionGroupMemberships"] == [
        {"OptionGroupName": "default:aurora-postgresql-17", "Status": "in-sync"}
    ]
    cluster = fake_region.describe_cluster("shop")
    assert found["Endpoint"]["HostedZoneId"] == cluster["HostedZoneId"]
    assert found.keys() >= {"CACertificateIdentifier", "DBParameterGroups", "DbInstancePort", "DbiResourceId"}
    assert found.keys() >= {"DBClusterIdentifier", "StorageType", "VpcSecurityGroups"}
    assert cluster.keys() >= {"DBClusterParameterGroup", "DBSubnetGroup", "DbClusterResourceId", "Endpoint"}
    assert cluster.keys() >= {"MasterUsername", "Port", "ReaderEndpoint", "TagList", "VpcSecurityGroups"}


def test_an_instance_begins_with_its_clusters_monitoring(fake_region: FakeRegion) -> None:
    asked = {"MonitoringInterval": 30, "MonitoringRoleArn": ROLE, "EnablePerformanceInsights": True}
    fake_region.create_cluster("shop", **asked)
    first = shown(fake_region)
    assert (first["MonitoringInterval"], first["MonitoringRoleArn"]) == (30, ROLE)
    assert first["PerformanceInsightsEnabled"]


def test_an_instance_follows_the_monitoring_of_its_cluster(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop")
    fake_region.rds(
        "ModifyDBInstance", DBInstanceIdentifier="shop-1", MonitoringInterval=5, MonitoringRoleArn=ROLE
    )
    changed = fake_region.rds(
        "ModifyDBCluster", DBClusterIdentifier="shop", MonitoringInterval=60, MonitoringRoleArn=ROLE
    )["DBCluster"]
    assert (changed["MonitoringInterval"], changed["MonitoringRoleArn"]) == (60, ROLE)
    assert (shown(fake_region)["MonitoringInterval"], shown(fake_region)["MonitoringRoleArn"]) == (60, ROLE)
    own = f"{COMBINATION}MonitoringInterval conflicts with cluster level parameter"
    with pytest.raises(AwsError, match=own):
        fake_region.rds("ModifyDBInstance", DBInstanceIdentifier="shop-1", MonitoringInterval=0)
    with pytest.raises(AwsError, match=own):
        fake_region.add_instance("shop", "other", MonitoringInterval=30, MonitoringRoleArn=ROLE)
    fake_region.rds("ModifyDBCluster", DBClusterIdentifier="shop", MonitoringInterval=0)
    fake_region.add_instance("shop", "other", MonitoringInterval=30, MonitoringRoleArn=ROLE)
    with pytest.raises(AwsError, match=f"{COMBINATION}.* different monitoring intervals"):
        fake_region.rds(
            "ModifyDBCluster", DBClusterIdentifier="shop", MonitoringInterval=60, MonitoringRoleArn=ROLE
        )
    assert (shown(fake_region)["MonitoringInterval"], shown(fake_region).get("MonitoringRoleArn")) == (
        0,
        None,
    )
    fake_region.rds(
        "ModifyDBInstance", DBInstanceIdentifier="shop-1", MonitoringInterval=5, MonitoringRoleArn=ROLE
    )


def test_the_last_instance_of_a_protected_cluster_may_go(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop", DeletionProtection=True)
    fake_region.rds("DeleteDBInstance", DBInstanceIdentifier="shop-1")
    eventually(lambda: not fake_region.describe_cluster("shop")["DBClusterMembers"], "it is gone")
    with pytest.raises(AwsError, match="Cannot delete protected Cluster"):
        fake_region.rds("DeleteDBCluster", DBClusterIdentifier="shop", SkipFinalSnapshot=True)


# Maintenance windows.


def window(hours: int) -> str:
    """An hour of the week that begins so many hours from now, as an API takes it."""
    begin = datetime.now(UTC) + timedelta(hours=hours)
    return "-".join(f"{moment:%a:%H:%M}" for moment in (begin, begin + timedelta(hours=1)))


@pytest.mark.parametrize(
    ("moment", "there"),
    [
        ("2026-12-20T09:59", False),
        ("2026-12-20T10:00", True),
        ("2026-12-20T10:29", True),
        ("2026-12-20T10:30", False),
        ("2026-12-21T10:10", False),
    ],
)
def test_a_window_is_open_from_its_first_minute_to_its_last(moment: str, there: bool) -> None:
    assert is_maintenance_window_open("sun:10:00-sun:10:30", datetime.fromisoformat(moment)) is there


def test_a_window_may_end_in_the_next_week() -> None:
    assert is_maintenance_window_open("sun:23:30-mon:00:30", datetime(2026, 12, 21, 0, 10, tzinfo=UTC))


def test_a_new_class_waits_for_the_instances_window(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop", PreferredBackupWindow=f"{window(-6)[4:9]}-{window(-5)[4:9]}")
    modify(fake_region, PreferredMaintenanceWindow=window(5))
    changed = modify(fake_region, DBInstanceClass="db.r6g.xlarge", CACertificateIdentifier="rds-ca-ecc384-g1")
    waiting = {"DBInstanceClass": "db.r6g.xlarge", "CACertificateIdentifier": "rds-ca-ecc384-g1"}
    assert changed["PendingModifiedValues"] == waiting
    assert (changed["DBInstanceClass"], changed["DBInstanceStatus"]) == ("db.r6g.large", "available")
    # To have the window open now is to have it done now.
    modify(fake_region, PreferredMaintenanceWindow=window(0))
    eventually(lambda: shown(fake_region)["DBInstanceClass"] == "db.r6g.xlarge", "the window is used")
    fake_region.wait_for_status("shop")
    after = shown(fake_region)
    assert (after["PendingModifiedValues"], after["CACertificateIdentifier"]) == ({}, "rds-ca-ecc384-g1")


def test_a_certificate_is_changed_without_a_restart(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop")
    changed = modify(fake_region, CACertificateIdentifier="rds-ca-ecc384-g1", ApplyImmediately=True)
    assert (changed["DBInstanceStatus"], changed["PendingModifiedValues"]) == ("available", {})
    assert changed["CertificateDetails"]["CAIdentifier"] == "rds-ca-ecc384-g1"


def test_a_clusters_new_name_waits_for_its_window(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop", PreferredBackupWindow=f"{window(-6)[4:9]}-{window(-5)[4:9]}")

    def change(**asked: Any) -> dict[str, Any]:
        made: dict[str, Any] = fake_region.rds("ModifyDBCluster", DBClusterIdentifier="shop", **asked)[
            "DBCluster"
        ]
        return made

    change(PreferredMaintenanceWindow=window(5))
    assert change(NewDBClusterIdentifier="store")["PendingModifiedValues"] == {"DBClusterIdentifier": "store"}
    # A password does not wait, and leaves alone what does.
    change(MasterUserPassword="battery-staple-7")
    fake_region.wait_for_status("shop")
    assert fake_region.describe_cluster("shop")["PendingModifiedValues"] == {"DBClusterIdentifier": "store"}
    change(PreferredMaintenanceWindow=window(0))
    eventually(lambda: fake_region.store.get("DBCluster", "store"), "it has its name")
    fake_region.wait_for_status("store")
    assert (
        fake_region.writer_id("store"),
        fake_region.describe_cluster("store")["PendingModifiedValues"],
    ) == ("shop-1", {})


def test_a_name_that_was_taken_meanwhile_is_left_alone(fake_region: FakeRegion) -> None:
    fake_region.create_cluster(
        "shop", instances=0, PreferredBackupWindow=f"{window(-6)[4:9]}-{window(-5)[4:9]}"
    )
    asked = {"PreferredMaintenanceWindow": window(5), "NewDBClusterIdentifier": "store"}
    fake_region.rds("ModifyDBCluster", DBClusterIdentifier="shop", **asked)
    fake_region.create_cluster("store", instances=0)
    fake_region.rds("ModifyDBCluster", DBClusterIdentifier="shop", PreferredMaintenanceWindow=window(0))
    eventually(
        lambda: fake_region.describe_cluster("shop")["PendingModifiedValues"] == {}, "the window is used"
    )
    assert {item["DBClusterIdentifier"] for item in fake_region.rds("DescribeDBClusters")["DBClusters"]} == {
        "shop",
        "store",
    }


def test_upgrades_wait_for_the_window_and_can_be_put_off(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop", PreferredBackupWindow=f"{window(-6)[4:9]}-{window(-5)[4:9]}")
    fake_region.rds("ModifyDBCluster", DBClusterIdentifier="shop", PreferredMaintenanceWindow=window(5))
    asked = {"DBClusterIdentifier": "shop", "EngineVersion": "18", "AllowMajorVersionUpgrade": True}
    shop = fake_region.rds("ModifyDBCluster", **asked)["DBCluster"]
    now, arn = shop["EngineVersion"], {"ResourceIdentifier": shop["DBClusterArn"]}
    assert (shop["Status"], [*shop["PendingModifiedValues"]]) == ("available", ["EngineVersion"])
    shop = fake_region.rds("ModifyDBCluster", DBClusterIdentifier="shop", EngineVersion=now)["DBCluster"]
    assert not shop.get("PendingModifiedValues")

    def pending(how: str = "") -> dict[str, Any]:
        """The later minor version that there is, after such a choice."""
        if how:
            fake_region.rds("ApplyPendingMaintenanceAction", **arn, ApplyAction="db-upgrade", OptInType=how)
        (found,) = fake_region.rds("DescribePendingMaintenanceActions", **arn)["PendingMaintenanceActions"]
        (action,) = found["PendingMaintenanceActionDetails"]
        return dict(action)

    assert pending() == {"Action": "db-upgrade", "Description": "Upgrade to Aurora PostgreSQL 17.11"}
    assert pending("next-maintenance")["OptInStatus"] == "next-maintenance"
    assert fake_region.describe_cluster("shop")["PendingModifiedValues"] == {"EngineVersion": "17.11"}
    assert "OptInStatus" not in pending("undo-opt-in")
    fake_region.stop_reconciling()
    fake_region.rds("ApplyPendingMaintenanceAction", **arn, ApplyAction="db-upgrade", OptInType="immediate")
    assert fake_region.describe_cluster("shop")["Status"] == "upgrading"


@pytest.mark.parametrize("encrypted", [True, False])
def test_instance_may_repeat_storage_encrypted_of_its_cluster(
    fake_region: FakeRegion, encrypted: bool
) -> None:
    fake_region.create_cluster("shop", instances=0, StorageEncrypted=encrypted)
    with pytest.raises(AwsError, match="Set storage encryption for the DB Cluster"):
        fake_region.add_instance("shop", "shop-1", StorageEncrypted=not encrypted)
    fake_region.add_instance("shop", "shop-1", StorageEncrypted=encrypted)
    assert shown(fake_region)["StorageEncrypted"] is encrypted


def test_certificate_details_have_the_expiry_of_the_server_certificate(tmp_path: Path) -> None:
    with start_fake_rds_region(tmp_path) as region:
        region.create_cluster("shop")
        region.create_rds_instance("pg")
        expiry = x509.load_pem_x509_certificate(region.certificate.read_bytes()).not_valid_after_utc
        for name in ("shop-1", "pg"):
            details = shown(region, name)["CertificateDetails"]
            assert details["CAIdentifier"] == "rds-ca-rsa2048-g1"
            assert datetime.fromisoformat(str(details["ValidTill"])) == expiry

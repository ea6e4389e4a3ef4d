"""Tests of the actions on Aurora DB instances, and of changes that wait for a maintenance window."""

import re
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest
from cryptography import x509

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.clusters.maintenance import is_maintenance_window_open
from aurora_lab.emulator.dataplane.types import ClusterError
from support.fakes.region import FakeRegion, start_fake_region
from support.waiting import eventually

ROLE = "arn:aws:iam::123456789012:role/monitor"
COMBINATION, VALUE = "InvalidParameterCombination: ", "InvalidParameterValue: "
MEMBER_ERROR = f"{COMBINATION}The specified DB Instance is a member of a cluster. Modify "

INVALID_PARAMS: list[tuple[dict[str, Any], str]] = [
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
    ({"DBInstanceClass": "db.t3.micro"}, COMBINATION),
    ({"CACertificateIdentifier": "mine"}, "CertificateNotFound: "),
]
INVALID_CREATE_PARAMS = [
    *INVALID_PARAMS,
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
INVALID_MODIFY_PARAMS = [
    *INVALID_PARAMS,
    (
        {"BackupRetentionPeriod": 0},
        f"{MEMBER_ERROR}backup retention for the DB Cluster using the ModifyDbCluster API",
    ),
    ({"EngineVersion": "16.4"}, f"{MEMBER_ERROR}the DB engine version"),
    ({"MasterUserPassword": "another-pass-1"}, f"{MEMBER_ERROR}master user password"),
    ({"DBPortNumber": 6000}, f"{MEMBER_ERROR}database endpoint port number"),
    ({"VpcSecurityGroupIds": ["sg-11111111"]}, f"{MEMBER_ERROR}vpc security group"),
    ({"DeletionProtection": False}, f"{MEMBER_ERROR}deletion protection"),
    ({"DatabaseInsightsMode": "standard"}, f"{MEMBER_ERROR}the Database Insights mode"),
    ({"DBSubnetGroupName": "default"}, f"{MEMBER_ERROR}subnet group"),
]


def modify_instance(region: FakeRegion, **params: Any) -> dict[str, Any]:
    instance: dict[str, Any] = region.rds("ModifyDBInstance", DBInstanceIdentifier="shop-1", **params)[
        "DBInstance"
    ]
    return instance


def test_invalid_create_instance_returns_aws_error_and_creates_nothing(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop", instances=0)
    subnets = ["subnet-0a0000000000000a0", "subnet-0b0000000000000b0"]
    fake_region.rds(
        "CreateDBSubnetGroup", DBSubnetGroupName="other", DBSubnetGroupDescription="test", SubnetIds=subnets
    )
    defaults = {
        "DBInstanceIdentifier": "shop-1",
        "DBClusterIdentifier": "shop",
        "DBInstanceClass": "db.r6g.large",
    }
    for params, error in INVALID_CREATE_PARAMS:
        with pytest.raises(AwsError) as caught:
            fake_region.rds("CreateDBInstance", **{**defaults, "Engine": "aurora-postgresql", **params})
        assert re.match(error, str(caught.value)), f"{params}: {caught.value}"
    assert fake_region.rds("DescribeDBInstances")["DBInstances"] == []


def test_invalid_modify_or_reboot_returns_aws_error_and_changes_nothing(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop")
    before = fake_region.describe_instance("shop-1")
    for params, error in INVALID_MODIFY_PARAMS:
        with pytest.raises(AwsError) as caught:
            modify_instance(fake_region, ApplyImmediately=True, **params)
        assert re.match(error, str(caught.value)), f"{params}: {caught.value}"
    with pytest.raises(AwsError, match="DBInstanceAlreadyExists: "):
        fake_region.add_instance("shop", "shop-1")
    for code, params in (
        ("InvalidParameterCombination", {"DBInstanceIdentifier": "shop-1", "ForceFailover": True}),
        ("DBInstanceNotFound", {"DBInstanceIdentifier": "nosuch"}),
    ):
        assert fake_region.rds.expect_error("RebootDBInstance", **params)[0] == code
    assert fake_region.describe_instance("shop-1") == before


def test_new_instance_inherits_monitoring_from_cluster(fake_region: FakeRegion) -> None:
    params = {"MonitoringInterval": 30, "MonitoringRoleArn": ROLE, "EnablePerformanceInsights": True}
    fake_region.create_cluster("shop", **params)
    instance = fake_region.describe_instance("shop-1")
    assert (instance["MonitoringInterval"], instance["MonitoringRoleArn"]) == (30, ROLE)
    assert instance["PerformanceInsightsEnabled"]


def test_cluster_monitoring_overrides_instances_and_conflicts_are_rejected(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop")
    fake_region.rds(
        "ModifyDBInstance", DBInstanceIdentifier="shop-1", MonitoringInterval=5, MonitoringRoleArn=ROLE
    )
    changed = fake_region.rds(
        "ModifyDBCluster", DBClusterIdentifier="shop", MonitoringInterval=60, MonitoringRoleArn=ROLE
    )["DBCluster"]
    assert (changed["MonitoringInterval"], changed["MonitoringRoleArn"]) == (60, ROLE)
    assert (
        fake_region.describe_instance("shop-1")["MonitoringInterval"],
        fake_region.describe_instance("shop-1")["MonitoringRoleArn"],
    ) == (60, ROLE)
    conflict = f"{COMBINATION}MonitoringInterval conflicts with cluster level parameter"
    with pytest.raises(AwsError, match=conflict):
        fake_region.rds("ModifyDBInstance", DBInstanceIdentifier="shop-1", MonitoringInterval=0)
    with pytest.raises(AwsError, match=conflict):
        fake_region.add_instance("shop", "other", MonitoringInterval=30, MonitoringRoleArn=ROLE)
    fake_region.rds("ModifyDBCluster", DBClusterIdentifier="shop", MonitoringInterval=0)
    fake_region.add_instance("shop", "other", MonitoringInterval=30, MonitoringRoleArn=ROLE)
    with pytest.raises(AwsError, match=f"{COMBINATION}.* different monitoring intervals"):
        fake_region.rds(
            "ModifyDBCluster", DBClusterIdentifier="shop", MonitoringInterval=60, MonitoringRoleArn=ROLE
        )
    assert (
        fake_region.describe_instance("shop-1")["MonitoringInterval"],
        fake_region.describe_instance("shop-1").get("MonitoringRoleArn"),
    ) == (
        0,
        None,
    )
    fake_region.rds(
        "ModifyDBInstance", DBInstanceIdentifier="shop-1", MonitoringInterval=5, MonitoringRoleArn=ROLE
    )


def test_deletion_protection_blocks_cluster_but_not_its_last_instance(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop", DeletionProtection=True)
    fake_region.rds("DeleteDBInstance", DBInstanceIdentifier="shop-1")
    eventually(
        lambda: not fake_region.describe_cluster("shop")["DBClusterMembers"], "the instance is deleted"
    )
    with pytest.raises(AwsError, match="Cannot delete protected Cluster"):
        fake_region.rds("DeleteDBCluster", DBClusterIdentifier="shop", SkipFinalSnapshot=True)


def window_in(hours: int) -> str:
    """Return a one-hour maintenance window that starts `hours` from now."""
    begin = datetime.now(UTC) + timedelta(hours=hours)
    return "-".join(f"{moment:%a:%H:%M}" for moment in (begin, begin + timedelta(hours=1)))


@pytest.mark.parametrize(
    ("moment", "is_open"),
    [
        ("2026-12-20T09:59", False),
        ("2026-12-20T10:00", True),
        ("2026-12-20T10:29", True),
        ("2026-12-20T10:30", False),
        ("2026-12-21T10:10", False),
    ],
)
def test_maintenance_window_includes_start_and_excludes_end(moment: str, is_open: bool) -> None:
    assert is_maintenance_window_open("sun:10:00-sun:10:30", datetime.fromisoformat(moment)) is is_open


def test_maintenance_window_can_wrap_into_next_week() -> None:
    assert is_maintenance_window_open("sun:23:30-mon:00:30", datetime(2026, 12, 21, 0, 10, tzinfo=UTC))


def test_instance_class_change_waits_for_maintenance_window(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop", PreferredBackupWindow=f"{window_in(-6)[4:9]}-{window_in(-5)[4:9]}")
    modify_instance(fake_region, PreferredMaintenanceWindow=window_in(5))
    changed = modify_instance(
        fake_region, DBInstanceClass="db.r6g.xlarge", CACertificateIdentifier="rds-ca-ecc384-g1"
    )
    pending = {"DBInstanceClass": "db.r6g.xlarge", "CACertificateIdentifier": "rds-ca-ecc384-g1"}
    assert changed["PendingModifiedValues"] == pending
    assert (changed["DBInstanceClass"], changed["DBInstanceStatus"]) == ("db.r6g.large", "available")
    # Moving the window to the present applies the change.
    modify_instance(fake_region, PreferredMaintenanceWindow=window_in(0))
    eventually(
        lambda: fake_region.describe_instance("shop-1")["DBInstanceClass"] == "db.r6g.xlarge",
        "the pending class change is applied",
    )
    fake_region.wait_for_status("shop")
    after = fake_region.describe_instance("shop-1")
    assert (after["PendingModifiedValues"], after["CACertificateIdentifier"]) == ({}, "rds-ca-ecc384-g1")


def test_certificate_change_applies_without_restart(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop")
    changed = modify_instance(fake_region, CACertificateIdentifier="rds-ca-ecc384-g1", ApplyImmediately=True)
    assert (changed["DBInstanceStatus"], changed["PendingModifiedValues"]) == ("available", {})
    assert changed["CertificateDetails"]["CAIdentifier"] == "rds-ca-ecc384-g1"


def test_cluster_rename_waits_for_maintenance_window(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop", PreferredBackupWindow=f"{window_in(-6)[4:9]}-{window_in(-5)[4:9]}")

    def modify_cluster(**params: Any) -> dict[str, Any]:
        cluster: dict[str, Any] = fake_region.rds("ModifyDBCluster", DBClusterIdentifier="shop", **params)[
            "DBCluster"
        ]
        return cluster

    modify_cluster(PreferredMaintenanceWindow=window_in(5))
    assert modify_cluster(NewDBClusterIdentifier="store")["PendingModifiedValues"] == {
        "DBClusterIdentifier": "store"
    }
    # A password change applies immediately, and leaves the rename pending.
    modify_cluster(MasterUserPassword="battery-staple-7")
    fake_region.wait_for_status("shop")
    assert fake_region.describe_cluster("shop")["PendingModifiedValues"] == {"DBClusterIdentifier": "store"}
    modify_cluster(PreferredMaintenanceWindow=window_in(0))
    eventually(lambda: fake_region.store.get("DBCluster", "store"), "the cluster is renamed")
    fake_region.wait_for_status("store")
    assert (
        fake_region.writer_id("store"),
        fake_region.describe_cluster("store")["PendingModifiedValues"],
    ) == ("shop-1", {})


def test_pending_rename_is_dropped_if_name_is_taken_meanwhile(fake_region: FakeRegion) -> None:
    fake_region.create_cluster(
        "shop", instances=0, PreferredBackupWindow=f"{window_in(-6)[4:9]}-{window_in(-5)[4:9]}"
    )
    params = {"PreferredMaintenanceWindow": window_in(5), "NewDBClusterIdentifier": "store"}
    fake_region.rds("ModifyDBCluster", DBClusterIdentifier="shop", **params)
    fake_region.create_cluster("store", instances=0)
    fake_region.rds("ModifyDBCluster", DBClusterIdentifier="shop", PreferredMaintenanceWindow=window_in(0))
    eventually(
        lambda: fake_region.describe_cluster("shop")["PendingModifiedValues"] == {},
        "the pending rename is dropped",
    )
    assert {item["DBClusterIdentifier"] for item in fake_region.rds("DescribeDBClusters")["DBClusters"]} == {
        "shop",
        "store",
    }


def test_upgrade_waits_for_maintenance_window_and_can_be_undone_or_applied_now(
    fake_region: FakeRegion,
) -> None:
    fake_region.create_cluster("shop", PreferredBackupWindow=f"{window_in(-6)[4:9]}-{window_in(-5)[4:9]}")
    fake_region.rds("ModifyDBCluster", DBClusterIdentifier="shop", PreferredMaintenanceWindow=window_in(5))
    params = {"DBClusterIdentifier": "shop", "EngineVersion": "18", "AllowMajorVersionUpgrade": True}
    shop = fake_region.rds("ModifyDBCluster", **params)["DBCluster"]
    current_version, arn = shop["EngineVersion"], {"ResourceIdentifier": shop["DBClusterArn"]}
    assert (shop["Status"], [*shop["PendingModifiedValues"]]) == ("available", ["EngineVersion"])
    shop = fake_region.rds("ModifyDBCluster", DBClusterIdentifier="shop", EngineVersion=current_version)[
        "DBCluster"
    ]
    assert not shop.get("PendingModifiedValues")

    def pending_action(opt_in_type: str = "") -> dict[str, Any]:
        """Apply the opt-in, if one is given, and return the pending minor upgrade."""
        if opt_in_type:
            fake_region.rds(
                "ApplyPendingMaintenanceAction", **arn, ApplyAction="db-upgrade", OptInType=opt_in_type
            )
        (resource,) = fake_region.rds("DescribePendingMaintenanceActions", **arn)["PendingMaintenanceActions"]
        (action,) = resource["PendingMaintenanceActionDetails"]
        return dict(action)

    assert pending_action() == {"Action": "db-upgrade", "Description": "Upgrade to Aurora PostgreSQL 17.11"}
    assert pending_action("next-maintenance")["OptInStatus"] == "next-maintenance"
    assert fake_region.describe_cluster("shop")["PendingModifiedValues"] == {"EngineVersion": "17.11"}
    assert "OptInStatus" not in pending_action("undo-opt-in")
    fake_region.stop_reconciling()
    fake_region.rds("ApplyPendingMaintenanceAction", **arn, ApplyAction="db-upgrade", OptInType="immediate")
    assert fake_region.describe_cluster("shop")["Status"] == "upgrading"


@pytest.mark.parametrize("encrypted", [True, False])
def test_instance_storage_encrypted_must_match_cluster(fake_region: FakeRegion, encrypted: bool) -> None:
    fake_region.create_cluster("shop", instances=0, StorageEncrypted=encrypted)
    with pytest.raises(AwsError, match="Set storage encryption for the DB Cluster"):
        fake_region.add_instance("shop", "shop-1", StorageEncrypted=not encrypted)
    fake_region.add_instance("shop", "shop-1", StorageEncrypted=encrypted)
    assert fake_region.describe_instance("shop-1")["StorageEncrypted"] is encrypted


def test_certificate_details_report_server_certificate_expiry(tmp_path: Path) -> None:
    with start_fake_region(tmp_path) as region:
        region.create_cluster("shop")
        region.create_rds_instance("pg")
        expiry = x509.load_pem_x509_certificate(region.certificate.read_bytes()).not_valid_after_utc
        for name in ("shop-1", "pg"):
            details = region.describe_instance(name)["CertificateDetails"]
            assert details["CAIdentifier"] == "rds-ca-rsa2048-g1"
            assert datetime.fromisoformat(str(details["ValidTill"])) == expiry


def test_minor_upgrade_setting_is_linked_between_a_cluster_and_its_instances(fake_region):
    def settings():
        instances = fake_region.rds("DescribeDBInstances")["DBInstances"]
        return [
            item["AutoMinorVersionUpgrade"] for item in (fake_region.describe_cluster("shop"), *instances)
        ]

    fake_region.create_cluster("shop")
    fake_region.add_instance("shop", "shop-2", AutoMinorVersionUpgrade=False)
    fake_region.add_instance("shop", "shop-3")
    fake_region.wait_for_status("shop")
    assert settings() == [False, True, False, False]
    fake_region.rds("ModifyDBCluster", DBClusterIdentifier="shop", AutoMinorVersionUpgrade=True)
    assert settings() == [True] * 4
    for value in (False, True):
        fake_region.rds("ModifyDBInstance", DBInstanceIdentifier="shop-3", AutoMinorVersionUpgrade=value)
        assert settings() == [value, True, True, value]


@pytest.mark.parametrize(
    ("params", "is_public"),
    [
        ({}, False),
        ({"DBSubnetGroupName": "default"}, True),
        ({"DBSubnetGroupName": "default", "PubliclyAccessible": False}, False),
    ],
)
def test_instance_is_public_by_default_only_if_it_names_the_default_group(fake_region, params, is_public):
    fake_region.create_cluster("shop", 0)
    fake_region.add_instance("shop", "shop-1", **params)
    assert fake_region.rds("DescribeDBInstances")["DBInstances"][0]["PubliclyAccessible"] is is_public


@pytest.mark.extended
@pytest.mark.parametrize(
    ("instances", "resized", "writer"),
    [(2, "shop-1", "shop-2"), (2, "shop-2", "shop-1"), (1, "shop-1", "shop-1")],
)
def test_resized_writer_fails_over_if_it_has_a_reader(
    fake_region: FakeRegion, instances: int, resized: str, writer: str
) -> None:
    fake_region.create_cluster("shop", instances)
    params = {"DBInstanceIdentifier": resized, "DBInstanceClass": "db.r6g.xlarge", "ApplyImmediately": True}
    fake_region.rds("ModifyDBInstance", **params)
    fake_region.wait_for_status("shop")
    assert fake_region.writer_id("shop") == writer
    messages = [event["Message"] for event in fake_region.rds("DescribeEvents")["Events"]]
    assert messages.count("Finished applying modification to DB instance class.") == 1


def test_resized_writer_restarts_in_place_if_the_failover_is_abandoned(
    fake_region: FakeRegion, monkeypatch: pytest.MonkeyPatch
) -> None:
    fake_region.create_cluster("shop", 2)

    def fail(*_: object, **__: object) -> None:
        raise ClusterError("no promotion")

    monkeypatch.setattr(fake_region.cluster_plane("shop"), "promote", fail)
    params = {"DBInstanceIdentifier": "shop-1", "DBInstanceClass": "db.r6g.xlarge", "ApplyImmediately": True}
    fake_region.rds("ModifyDBInstance", **params)
    fake_region.wait_for_status("shop")
    assert fake_region.writer_id("shop") == "shop-1"

"""Snapshots, restores, events and parameter groups of RDS instances, on a fake data plane."""

from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from support.fakes.planes import FakePlane, FakeRdsPlane
from support.fakes.region import FakeRegion, start_fake_region
from support.waiting import eventually

pytestmark = pytest.mark.extended


@pytest.fixture
def region(fake_region: FakeRegion) -> FakeRegion:
    return fake_region


def test_manual_snapshot_is_created_copied_shared_listed_and_deleted(region: FakeRegion) -> None:
    region.create_rds_instance(CopyTagsToSnapshot=True, Tags=[{"Key": "course", "Value": "aurora"}])
    created = region.rds("CreateDBSnapshot", DBSnapshotIdentifier="One", DBInstanceIdentifier="pg")[
        "DBSnapshot"
    ]
    assert (created["DBSnapshotIdentifier"], created["Status"], created["PercentProgress"]) == (
        "one",
        "creating",
        0,
    )
    snapshot = region.wait_for_snapshot("one")
    assert (snapshot["Status"], snapshot["PercentProgress"], snapshot["SnapshotType"]) == (
        "available",
        100,
        "manual",
    )
    assert snapshot["DBSnapshotArn"] == "arn:aws:rds:us-west-2:123456789012:snapshot:one"
    assert snapshot["TagList"] == [{"Key": "course", "Value": "aurora"}]
    region.rds(
        "CopyDBSnapshot",
        SourceDBSnapshotIdentifier=snapshot["DBSnapshotArn"],
        TargetDBSnapshotIdentifier="two",
    )
    copied = region.wait_for_snapshot("two")
    assert (copied["Status"], copied["SourceDBSnapshotIdentifier"]) == (
        "available",
        snapshot["DBSnapshotArn"],
    )
    params = {"DBSnapshotIdentifier": "two", "AttributeName": "restore", "ValuesToAdd": ["111122223333"]}
    region.rds("ModifyDBSnapshotAttribute", **params)
    shared = region.rds("DescribeDBSnapshotAttributes", DBSnapshotIdentifier="two")[
        "DBSnapshotAttributesResult"
    ]
    assert shared["DBSnapshotAttributes"][0]["AttributeValues"] == ["111122223333"]
    params["ValuesToRemove"] = params.pop("ValuesToAdd")
    shared = region.rds("ModifyDBSnapshotAttribute", **params)["DBSnapshotAttributesResult"]
    assert shared["DBSnapshotAttributes"][0]["AttributeValues"] == []

    def snapshot_ids(**params: object) -> list[str]:
        return [
            item["DBSnapshotIdentifier"]
            for item in region.rds("DescribeDBSnapshots", **params)["DBSnapshots"]
        ]

    manual = {"SnapshotType": "manual"}
    assert snapshot_ids(**manual) == snapshot_ids(**manual, DBInstanceIdentifier="PG") == ["one", "two"]
    assert snapshot_ids(Filters=[{"Name": "db-snapshot-id", "Values": ["two"]}]) == ["two"]
    assert snapshot_ids(
        **manual,
        Filters=[{"Name": "db-instance-id", "Values": [region.describe_instance()["DBInstanceArn"]]}],
    ) == ["one", "two"]
    assert snapshot_ids(DBInstanceIdentifier="nobody") == []
    deleted = region.rds("DeleteDBSnapshot", DBSnapshotIdentifier="one")["DBSnapshot"]
    assert deleted["Status"] == "deleted"
    assert (
        region.rds.expect_error("DescribeDBSnapshots", DBSnapshotIdentifier="one")[0] == "DBSnapshotNotFound"
    )
    assert region.event_messages("one", "db-snapshot") == [
        "Creating manual snapshot.",
        "Manual snapshot created.",
        "Deleted user snapshot.",
    ]
    assert region.event_messages("two", "db-snapshot") == [
        "Started copy of snapshot one in region us-west-2.",
        "Finished copy of snapshot one in region us-west-2.",
    ]


def test_snapshot_with_duplicate_name_or_invalid_source_is_rejected(region: FakeRegion) -> None:
    region.create_rds_instance()
    region.create_cluster("aurora")
    params = {"DBSnapshotIdentifier": "one", "DBInstanceIdentifier": "pg"}
    region.rds("CreateDBSnapshot", **params)
    region.wait_for_snapshot("one")
    region.wait_for_instance()
    assert region.rds.expect_error("CreateDBSnapshot", **params)[0] == "DBSnapshotAlreadyExists"
    code, message = region.rds.expect_error(
        "CreateDBSnapshot", **{**params, "DBInstanceIdentifier": "aurora-1"}
    )
    assert (code, "CreateDBClusterSnapshot" in message) == ("InvalidParameterValue", True)
    assert (
        region.rds.expect_error("CreateDBSnapshot", **{**params, "DBInstanceIdentifier": "no"})[0]
        == "DBInstanceNotFound"
    )
    foreign = "arn:aws:rds:eu-west-1:123456789012:snapshot:one"
    copy = {"SourceDBSnapshotIdentifier": foreign, "TargetDBSnapshotIdentifier": "two"}
    assert region.rds.expect_error("CopyDBSnapshot", **copy)[0] == "DBSnapshotNotFound"
    region.rds("StopDBInstance", DBInstanceIdentifier="pg")
    region.wait_for_instance(status="stopped")
    assert (
        region.rds.expect_error("CreateDBSnapshot", **{**params, "DBSnapshotIdentifier": "two"})[0]
        == "InvalidDBInstanceState"
    )


@pytest.mark.slow
def test_instance_restored_from_final_snapshot_keeps_its_settings(region: FakeRegion) -> None:
    region.create_rds_instance(DBName="shop", AllocatedStorage=30, DBInstanceClass="db.m6g.large")
    assert (
        region.rds.expect_error("DeleteDBInstance", DBInstanceIdentifier="pg")[0]
        == "InvalidParameterCombination"
    )
    region.rds("DeleteDBInstance", DBInstanceIdentifier="pg", FinalDBSnapshotIdentifier="last")
    region.wait_until_deleted()
    assert region.wait_for_snapshot("last")["Status"] == "available"
    restore = {"DBInstanceIdentifier": "again", "DBSnapshotIdentifier": "last"}
    assert region.rds.expect_error("RestoreDBInstanceFromDBSnapshot", **restore, DBName="x") == (
        "InvalidParameterValue",
        "DBName must be null when Restoring for this Engine.",
    )
    region.rds("RestoreDBInstanceFromDBSnapshot", **restore, DeletionProtection=True)
    restored = region.wait_for_instance("again")
    assert (restored["DBName"], restored["AllocatedStorage"], restored["DBInstanceClass"]) == (
        "shop",
        30,
        "db.m6g.large",
    )
    assert (restored["MasterUsername"], restored["DeletionProtection"]) == ("teacher", True)
    assert region.event_messages("again")[:2] == ["Restored from snapshot last.", "DB instance created"]
    plane = region.planes[restored["DbiResourceId"]]
    assert isinstance(plane, FakeRdsPlane)
    assert len(plane.restored) == 1
    region.rds("DeleteDBSnapshot", DBSnapshotIdentifier="last")


def test_point_in_time_restore_validates_request_and_keeps_settings(region: FakeRegion) -> None:
    region.create_rds_instance(DBName="shop")
    region.create_rds_instance("without", BackupRetentionPeriod=0)
    eventually(lambda: "LatestRestorableTime" in region.describe_instance(), "the instance has a backup")
    assert "LatestRestorableTime" not in region.describe_instance("without")
    latest = {"SourceDBInstanceIdentifier": "pg", "UseLatestRestorableTime": True}

    def error_code(**params: object) -> str:
        return region.rds.expect_error(
            "RestoreDBInstanceToPointInTime", TargetDBInstanceIdentifier="again", **params
        )[0]

    assert error_code(**latest, RestoreTime=datetime.now(UTC)) == "InvalidParameterCombination"
    assert error_code(SourceDBInstanceIdentifier="pg") == "InvalidParameterCombination"
    assert error_code(UseLatestRestorableTime=True) == "InvalidParameterCombination"
    assert error_code(**{**latest, "SourceDBInstanceIdentifier": "no"}) == "DBInstanceNotFound"
    assert error_code(**{**latest, "SourceDBInstanceIdentifier": "without"}) == "PointInTimeRestoreNotEnabled"
    for invalid_time in (datetime(2020, 1, 1, tzinfo=UTC), datetime.now(UTC) + timedelta(hours=1)):
        assert error_code(SourceDBInstanceIdentifier="pg", RestoreTime=invalid_time) == "InvalidRestoreFault"
    region.rds("RestoreDBInstanceToPointInTime", **latest, TargetDBInstanceIdentifier="again")
    restored = region.wait_for_instance("again")
    assert (restored["DBName"], restored["MasterUsername"], restored["DBInstanceClass"]) == (
        "shop",
        "teacher",
        "db.t4g.micro",
    )
    assert region.event_messages("again")[:2] == [
        "Restored from DB instance pg to again.",
        "DB instance created",
    ]
    resource = {
        "SourceDbiResourceId": region.describe_instance()["DbiResourceId"],
        "RestoreTime": datetime.now(UTC),
    }
    region.rds("RestoreDBInstanceToPointInTime", **resource, TargetDBInstanceIdentifier="third")
    region.wait_for_instance("third")


def test_unfinished_snapshot_completes_after_region_restart(tmp_path: Path) -> None:
    planes: dict[str, FakePlane] = {}
    with start_fake_region(tmp_path, planes) as region:
        region.create_rds_instance()
        region.rds("CreateDBSnapshot", DBSnapshotIdentifier="one", DBInstanceIdentifier="pg")
        region.wait_for_snapshot("one")

        # The state after the region is killed while it creates a snapshot.
        def mark_creating(item: dict[str, object]) -> None:
            item["Status"] = "creating"

        region.update_document("DBSnapshot", "one", mark_creating)
    with start_fake_region(tmp_path, planes) as region:
        assert region.wait_for_snapshot("one")["Status"] == "available"
        region.rds("RestoreDBInstanceFromDBSnapshot", DBInstanceIdentifier="two", DBSnapshotIdentifier="one")
        region.wait_for_instance("two")


@pytest.mark.slow
def test_stop_with_snapshot_identifier_creates_snapshot(region: FakeRegion) -> None:
    region.create_rds_instance()
    region.rds("StopDBInstance", DBInstanceIdentifier="pg", DBSnapshotIdentifier="before")
    region.wait_for_instance(status="stopped")
    assert region.wait_for_snapshot("before")["Status"] == "available"


@pytest.mark.slow
def test_class_change_password_reset_stop_and_start_emit_events(region: FakeRegion) -> None:
    region.create_rds_instance(BackupRetentionPeriod=0)
    change = {"DBInstanceIdentifier": "pg", "ApplyImmediately": True}
    region.rds("ModifyDBInstance", **change, DBInstanceClass="db.t4g.small")
    region.wait_for_instance()
    pending = region.rds("ModifyDBInstance", **change, MasterUserPassword="another-horse-7")["DBInstance"]
    assert pending["PendingModifiedValues"] == {"MasterUserPassword": "****"}
    assert region.wait_for_instance()["PendingModifiedValues"] == {}
    region.rds("StopDBInstance", DBInstanceIdentifier="pg")
    region.wait_for_instance(status="stopped")
    region.rds("StartDBInstance", DBInstanceIdentifier="pg")
    region.wait_for_instance()
    assert region.event_messages("pg") == [
        "DB instance created",
        "Applying modification to database instance class.",
        "Finished applying modification to DB instance class.",
        "Reset master credentials.",
        "DB instance stopped.",
        "DB instance started.",
    ]


@pytest.mark.slow
def test_storage_multi_az_and_backup_changes_emit_events(region: FakeRegion) -> None:
    """The messages are those on the page `USER_Events.Messages` of the RDS User Guide."""
    region.create_rds_instance(BackupRetentionPeriod=0)
    for params in (
        {"AllocatedStorage": 30},
        {"MultiAZ": True},
        {"MultiAZ": False},
        {"BackupRetentionPeriod": 1},
    ):
        region.rds("ModifyDBInstance", DBInstanceIdentifier="pg", ApplyImmediately=True, **params)
        region.wait_for_instance()
    eventually(
        lambda: region.event_messages("pg")[-1] == "Finished DB instance backup.",
        "the first backup has finished",
    )
    region.rds("ModifyDBInstance", DBInstanceIdentifier="pg", ApplyImmediately=True, BackupRetentionPeriod=0)
    region.wait_for_instance()
    assert region.event_messages("pg") == [
        "DB instance created",
        "Applying modification to allocated storage.",
        "Finished applying modification to allocated storage.",
        "Applying modification to convert to a Multi-AZ DB instance.",
        "Finished applying modification to convert to a Multi-AZ DB instance.",
        "Applying modification to convert to a standard (Single-AZ) DB instance.",
        "Finished applying modification to convert to a standard (Single-AZ) DB instance.",
        "Enabled automated backups.",
        "Backing up DB instance.",
        "Finished DB instance backup.",
        "Disabled automated backups.",
    ]


@pytest.mark.slow
def test_instance_publishes_database_connections_metric(region: FakeRegion) -> None:
    region.create_rds_instance()
    dimensions = {"DBInstanceIdentifier": "pg"}
    eventually(
        lambda: region.metrics.recent_samples("DatabaseConnections", **dimensions),
        "DatabaseConnections has a sample",
        10.0,
    )


@pytest.mark.slow
def test_dynamic_parameters_apply_immediately_and_static_ones_after_reboot(region: FakeRegion) -> None:
    family = region.rds("DescribeDBEngineVersions", Engine="postgres")["DBEngineVersions"][0][
        "DBParameterGroupFamily"
    ]
    region.rds(
        "CreateDBParameterGroup", DBParameterGroupName="mine", DBParameterGroupFamily=family, Description="x"
    )
    region.create_rds_instance(DBParameterGroupName="mine")
    assert region.server_parameters()["max_connections"] == "112", "1 GiB / 9531392"

    def set_parameters(method: str, **values: str) -> None:
        parameters = [
            {"ParameterName": name, "ParameterValue": value, "ApplyMethod": method}
            for name, value in values.items()
        ]
        region.rds("ModifyDBParameterGroup", DBParameterGroupName="mine", Parameters=parameters)

    def apply_status() -> str:
        value: str = region.describe_instance()["DBParameterGroups"][0]["ParameterApplyStatus"]
        return value

    set_parameters("immediate", work_mem="8192", checkpoint_timeout="120")
    eventually(
        lambda: region.server_parameters().get("work_mem") == "8192",
        "a dynamic parameter is applied without a reboot",
    )
    assert region.server_parameters()["checkpoint_timeout"] == "120"
    set_parameters("pending-reboot", max_connections="77")
    eventually(lambda: apply_status() == "pending-reboot", "a static parameter waits for a reboot")
    assert region.server_parameters()["max_connections"] == "112"
    region.rds("RebootDBInstance", DBInstanceIdentifier="pg")
    region.wait_for_instance()
    assert region.server_parameters()["max_connections"] == "77"
    eventually(lambda: apply_status() == "in-sync", "the parameter group is in sync after the reboot")
    change = {"DBInstanceIdentifier": "pg", "DBParameterGroupName": "default.postgres17"}
    region.rds("ModifyDBInstance", **change)
    assert apply_status() == "pending-reboot"
    region.rds("RebootDBInstance", DBInstanceIdentifier="pg")
    region.wait_for_instance()
    assert region.server_parameters()["max_connections"] == "112"

"""DB snapshots, restores, events and parameters of RDS DB instances: on paper, and the data on real servers."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from support import marks
from support.fakes.rds_instances import FakeRdsPlane, FakeRdsRegion, start_fake_rds_region
from support.fakes.region import FakePlane
from support.live.rds_instances import (
    create_rds_instance,
    create_read_replica,
    instance_host,
    wait_for_instance,
)
from support.live.region import LocalRegion, unique_name
from support.waiting import eventually


@pytest.fixture
def region(tmp_path: Path) -> Iterator[FakeRdsRegion]:
    with start_fake_rds_region(tmp_path) as region:
        yield region


def test_the_life_of_a_snapshot(region: FakeRdsRegion) -> None:
    region.create_rds_instance(CopyTagsToSnapshot=True, Tags=[{"Key": "course", "Value": "aurora"}])
    made = region.rds("CreateDBSnapshot", DBSnapshotIdentifier="One", DBInstanceIdentifier="pg")["DBSnapshot"]
    assert (made["DBSnapshotIdentifier"], made["Status"], made["PercentProgress"]) == ("one", "creating", 0)
    found = region.wait_for_snapshot("one")
    assert (found["Status"], found["PercentProgress"], found["SnapshotType"]) == ("available", 100, "manual")
    assert found["DBSnapshotArn"] == "arn:aws:rds:us-west-2:123456789012:snapshot:one"
    assert found["TagList"] == [{"Key": "course", "Value": "aurora"}]
    region.rds(
        "CopyDBSnapshot", SourceDBSnapshotIdentifier=found["DBSnapshotArn"], TargetDBSnapshotIdentifier="two"
    )
    copied = region.wait_for_snapshot("two")
    assert (copied["Status"], copied["SourceDBSnapshotIdentifier"]) == ("available", found["DBSnapshotArn"])
    asked = {"DBSnapshotIdentifier": "two", "AttributeName": "restore", "ValuesToAdd": ["111122223333"]}
    region.rds("ModifyDBSnapshotAttribute", **asked)
    shared = region.rds("DescribeDBSnapshotAttributes", DBSnapshotIdentifier="two")[
        "DBSnapshotAttributesResult"
    ]
    assert shared["DBSnapshotAttributes"][0]["AttributeValues"] == ["111122223333"]
    asked["ValuesToRemove"] = asked.pop("ValuesToAdd")
    shared = region.rds("ModifyDBSnapshotAttribute", **asked)["DBSnapshotAttributesResult"]
    assert shared["DBSnapshotAttributes"][0]["AttributeValues"] == []

    def names(**asked: object) -> list[str]:
        return [
            item["DBSnapshotIdentifier"] for item in region.rds("DescribeDBSnapshots", **asked)["DBSnapshots"]
        ]

    manual = {"SnapshotType": "manual"}
    assert names(**manual) == names(**manual, DBInstanceIdentifier="PG") == ["one", "two"]
    assert names(Filters=[{"Name": "db-snapshot-id", "Values": ["two"]}]) == ["two"]
    assert names(
        **manual,
        Filters=[{"Name": "db-instance-id", "Values": [region.describe_instance()["DBInstanceArn"]]}],
    ) == ["one", "two"]
    assert names(DBInstanceIdentifier="nobody") == []
    gone = region.rds("DeleteDBSnapshot", DBSnapshotIdentifier="one")["DBSnapshot"]
    assert gone["Status"] == "deleted"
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


def test_snapshots_that_cannot_be(region: FakeRdsRegion) -> None:
    region.create_rds_instance()
    region.create_cluster("aurora")
    make = {"DBSnapshotIdentifier": "one", "DBInstanceIdentifier": "pg"}
    region.rds("CreateDBSnapshot", **make)
    region.wait_for_snapshot("one")
    region.wait_for_instance()
    assert region.rds.expect_error("CreateDBSnapshot", **make)[0] == "DBSnapshotAlreadyExists"
    code, message = region.rds.expect_error(
        "CreateDBSnapshot", **{**make, "DBInstanceIdentifier": "aurora-1"}
    )
    assert (code, "CreateDBClusterSnapshot" in message) == ("InvalidParameterValue", True)
    assert (
        region.rds.expect_error("CreateDBSnapshot", **{**make, "DBInstanceIdentifier": "no"})[0]
        == "DBInstanceNotFound"
    )
    foreign = "arn:aws:rds:eu-west-1:123456789012:snapshot:one"
    copy = {"SourceDBSnapshotIdentifier": foreign, "TargetDBSnapshotIdentifier": "two"}
    assert region.rds.expect_error("CopyDBSnapshot", **copy)[0] == "DBSnapshotNotFound"
    region.rds("StopDBInstance", DBInstanceIdentifier="pg")
    region.wait_for_instance(status="stopped")
    assert (
        region.rds.expect_error("CreateDBSnapshot", **{**make, "DBSnapshotIdentifier": "two"})[0]
        == "InvalidDBInstanceState"
    )


@marks.rds_instances
def test_an_instance_from_a_snapshot_of_one_that_is_gone(region: FakeRdsRegion) -> None:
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
    found = region.wait_for_instance("again")
    assert (found["DBName"], found["AllocatedStorage"], found["DBInstanceClass"]) == (
        "shop",
        30,
        "db.m6g.large",
    )
    assert (found["MasterUsername"], found["DeletionProtection"]) == ("teacher", True)
    assert region.event_messages("again")[:2] == ["Restored from snapshot last.", "DB instance created."]
    plane = region.planes[found["DbiResourceId"]]
    assert isinstance(plane, FakeRdsPlane)
    assert len(plane.restored) == 1
    region.rds("DeleteDBSnapshot", DBSnapshotIdentifier="last")


def test_an_instance_as_another_was(region: FakeRdsRegion) -> None:
    region.create_rds_instance(DBName="shop")
    region.create_rds_instance("without", BackupRetentionPeriod=0)
    eventually(lambda: "LatestRestorableTime" in region.describe_instance(), "it has a backup")
    assert "LatestRestorableTime" not in region.describe_instance("without")
    latest = {"SourceDBInstanceIdentifier": "pg", "UseLatestRestorableTime": True}

    def refused(**asked: object) -> str:
        return region.rds.expect_error(
            "RestoreDBInstanceToPointInTime", TargetDBInstanceIdentifier="again", **asked
        )[0]

    assert refused(**latest, RestoreTime=datetime.now(UTC)) == "InvalidParameterCombination"
    assert refused(SourceDBInstanceIdentifier="pg") == "InvalidParameterCombination"
    assert refused(UseLatestRestorableTime=True) == "InvalidParameterCombination"
    assert refused(**{**latest, "SourceDBInstanceIdentifier": "no"}) == "DBInstanceNotFound"
    assert refused(**{**latest, "SourceDBInstanceIdentifier": "without"}) == "PointInTimeRestoreNotEnabled"
    for wrong in (datetime(2020, 1, 1, tzinfo=UTC), datetime.now(UTC) + timedelta(hours=1)):
        assert refused(SourceDBInstanceIdentifier="pg", RestoreTime=wrong) == "InvalidRestoreFault"
    region.rds("RestoreDBInstanceToPointInTime", **latest, TargetDBInstanceIdentifier="again")
    found = region.wait_for_instance("again")
    assert (found["DBName"], found["MasterUsername"], found["DBInstanceClass"]) == (
        "shop",
        "teacher",
        "db.t4g.micro",
    )
    assert region.event_messages("again")[:2] == [
        "Restored from DB instance pg to again.",
        "DB instance created.",
    ]
    resource = {
        "SourceDbiResourceId": region.describe_instance()["DbiResourceId"],
        "RestoreTime": datetime.now(UTC),
    }
    region.rds("RestoreDBInstanceToPointInTime", **resource, TargetDBInstanceIdentifier="third")
    region.wait_for_instance("third")


def test_snapshots_outlive_the_region(tmp_path: Path) -> None:
    planes: dict[str, FakePlane] = {}
    with start_fake_rds_region(tmp_path, planes) as region:
        region.create_rds_instance()
        region.rds("CreateDBSnapshot", DBSnapshotIdentifier="one", DBInstanceIdentifier="pg")
        region.wait_for_snapshot("one")

        # As a region leaves it that is killed while it makes one.
        def unfinished(item: dict[str, object]) -> None:
            item["Status"] = "creating"

        region.update_document("DBSnapshot", "one", unfinished)
    with start_fake_rds_region(tmp_path, planes) as region:
        assert region.wait_for_snapshot("one")["Status"] == "available"
        region.rds("RestoreDBInstanceFromDBSnapshot", DBInstanceIdentifier="two", DBSnapshotIdentifier="one")
        region.wait_for_instance("two")


@marks.rds_instances
def test_an_instance_is_backed_up_before_it_stops(region: FakeRdsRegion) -> None:
    region.create_rds_instance()
    region.rds("StopDBInstance", DBInstanceIdentifier="pg", DBSnapshotIdentifier="before")
    region.wait_for_instance(status="stopped")
    assert region.wait_for_snapshot("before")["Status"] == "available"


@marks.rds_instances
def test_the_events_of_an_instance(region: FakeRdsRegion) -> None:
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
        "DB instance created.",
        "Applying modification to database instance class.",
        "Finished applying modification to DB instance class.",
        "Reset master credentials.",
        "DB instance stopped.",
        "DB instance started.",
    ]


@marks.rds_instances
def test_the_events_of_modifications_and_backups(region: FakeRdsRegion) -> None:
    """RUG `USER_Events.Messages`."""
    region.create_rds_instance(BackupRetentionPeriod=0)
    for asked in (
        {"AllocatedStorage": 30},
        {"MultiAZ": True},
        {"MultiAZ": False},
        {"BackupRetentionPeriod": 1},
    ):
        region.rds("ModifyDBInstance", DBInstanceIdentifier="pg", ApplyImmediately=True, **asked)
        region.wait_for_instance()
    eventually(lambda: region.event_messages("pg")[-1] == "Finished DB instance backup.", "it is backed up")
    region.rds("ModifyDBInstance", DBInstanceIdentifier="pg", ApplyImmediately=True, BackupRetentionPeriod=0)
    region.wait_for_instance()
    assert region.event_messages("pg") == [
        "DB instance created.",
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


@marks.rds_instances
def test_cloudwatch_knows_an_instance(region: FakeRdsRegion) -> None:
    region.create_rds_instance()
    about = {"DBInstanceIdentifier": "pg"}
    eventually(
        lambda: region.metrics.recent_samples("DatabaseConnections", **about),
        "its connections are counted",
        10.0,
    )


@marks.rds_instances
def test_a_parameter_group_is_applied(region: FakeRdsRegion) -> None:
    family = region.rds("DescribeDBEngineVersions", Engine="postgres")["DBEngineVersions"][0][
        "DBParameterGroupFamily"
    ]
    region.rds(
        "CreateDBParameterGroup", DBParameterGroupName="mine", DBParameterGroupFamily=family, Description="x"
    )
    region.create_rds_instance(DBParameterGroupName="mine")
    assert region.server_parameters()["max_connections"] == "112", "1 GiB / 9531392"

    def put(method: str, **values: str) -> None:
        listed = [
            {"ParameterName": name, "ParameterValue": value, "ApplyMethod": method}
            for name, value in values.items()
        ]
        region.rds("ModifyDBParameterGroup", DBParameterGroupName="mine", Parameters=listed)

    def status() -> str:
        found: str = region.describe_instance()["DBParameterGroups"][0]["ParameterApplyStatus"]
        return found

    put("immediate", work_mem="8192", checkpoint_timeout="120")
    eventually(
        lambda: region.server_parameters().get("work_mem") == "8192", "a dynamic parameter is read at once"
    )
    assert region.server_parameters()["checkpoint_timeout"] == "120"
    put("pending-reboot", max_connections="77")
    eventually(lambda: status() == "pending-reboot", "a static one waits for a reboot")
    assert region.server_parameters()["max_connections"] == "112"
    region.rds("RebootDBInstance", DBInstanceIdentifier="pg")
    region.wait_for_instance()
    assert region.server_parameters()["max_connections"] == "77"
    eventually(lambda: status() == "in-sync", "and then it is in sync")
    change = {"DBInstanceIdentifier": "pg", "DBParameterGroupName": "default.postgres17"}
    region.rds("ModifyDBInstance", **change)
    assert status() == "pending-reboot"
    region.rds("RebootDBInstance", DBInstanceIdentifier="pg")
    region.wait_for_instance()
    assert region.server_parameters()["max_connections"] == "112"


@pytest.mark.ci("long scenes")
def test_real_data_come_back(embedded_region: LocalRegion) -> None:
    region = embedded_region
    rds, name = region.rds, create_rds_instance(region, DBName="shop", MultiAZ=True)
    replica = create_read_replica(region, name)
    region.query(
        instance_host(region, name),
        "CREATE TABLE kept AS SELECT generate_series(1, 5000) AS n",
        dbname="shop",
    )
    eventually(lambda: _count(region, replica) == 5000, "the replica has it")
    for source in (name, replica):
        snapshot, again = unique_name("snap"), unique_name("again")
        rds.create_db_snapshot(DBSnapshotIdentifier=snapshot, DBInstanceIdentifier=source)
        rds.get_waiter("db_snapshot_available").wait(
            DBSnapshotIdentifier=snapshot, WaiterConfig={"Delay": 1, "MaxAttempts": 60}
        )
        wait_for_instance(region, source)
        if source == name:
            region.query(instance_host(region, name), "DELETE FROM kept WHERE n > 10", dbname="shop")
        rds.restore_db_instance_from_db_snapshot(DBInstanceIdentifier=again, DBSnapshotIdentifier=snapshot)
        wait_for_instance(region, again)
        assert _count(region, again) == (5000 if source == name else 10)
        assert region.query_with_retry(instance_host(region, again), "SELECT pg_is_in_recovery()") == [
            (False,)
        ]
        region.query(instance_host(region, again), "INSERT INTO kept VALUES (0)", dbname="shop")
        rds.delete_db_snapshot(DBSnapshotIdentifier=snapshot)
    assert _count(region, name) == 10


@pytest.mark.ci("long scenes")
def test_a_moment_comes_back(embedded_region: LocalRegion) -> None:
    region = embedded_region
    rds, name = region.rds, create_rds_instance(region, DBName="shop", MultiAZ=True)
    region.query(
        instance_host(region, name),
        "CREATE TABLE kept AS SELECT generate_series(1, 5000) AS n",
        dbname="shop",
    )
    ((moment,),) = region.query(instance_host(region, name), "SELECT clock_timestamp()", dbname="shop")
    region.query(instance_host(region, name), "DELETE FROM kept WHERE n > 10", dbname="shop")
    eventually(lambda: _latest(region, name) > moment, "the backup reaches the moment", 60.0)
    # A failover begins a new timeline of the log, which the backup must have, too.
    rds.reboot_db_instance(DBInstanceIdentifier=name, ForceFailover=True)
    wait_for_instance(region, name)
    region.query(instance_host(region, name), "DELETE FROM kept WHERE n > 5", dbname="shop")
    for asked, rows in (({"RestoreTime": moment}, 5000), ({"UseLatestRestorableTime": True}, 5)):
        again = unique_name("again")
        rds.restore_db_instance_to_point_in_time(
            SourceDBInstanceIdentifier=name, TargetDBInstanceIdentifier=again, **asked
        )
        wait_for_instance(region, again)
        assert _count(region, again) == rows
        region.query(instance_host(region, again), "INSERT INTO kept VALUES (0)", dbname="shop")


def _latest(region: LocalRegion, name: str) -> datetime:
    found = region.rds.describe_db_instances(DBInstanceIdentifier=name)["DBInstances"][0]
    return found.get("LatestRestorableTime", datetime.min.replace(tzinfo=UTC))


def _count(region: LocalRegion, name: str) -> int:
    """How many rows the table has that the test has made; none where there is no such table."""
    found = region.query(instance_host(region, name), "SELECT to_regclass('kept') IS NOT NULL", dbname="shop")
    if found != [(True,)]:
        return 0
    return int(region.query(instance_host(region, name), "SELECT count(*) FROM kept", dbname="shop")[0][0])

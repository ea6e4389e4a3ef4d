"""What happens to RDS DB instances in their windows: automated snapshots, and changes that have waited."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from itertools import pairwise
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.clusters.backups import DAY_SECONDS, is_automated_snapshot_due
from aurora_lab.emulator.controlplane.state.clock import iso_timestamp
from support import marks
from support.fakes.rds_instances import FakeRdsPlane, FakeRdsRegion, start_fake_rds_region
from support.live.rds_instances import create_rds_instance, instance_host, wait_for_instance
from support.live.region import LocalRegion, unique_name
from support.waiting import eventually


@pytest.fixture
def region(tmp_path: Path) -> Iterator[FakeRdsRegion]:
    with start_fake_rds_region(tmp_path) as region:
        yield region


def automated(region: FakeRdsRegion, status: str = "available") -> list[dict[str, Any]]:
    found = region.rds("DescribeDBSnapshots", SnapshotType="automated")["DBSnapshots"]
    return [item for item in found if item["Status"] == status]


@marks.rds_instances
def test_automated_snapshots_are_kept_restored_and_copied(region: FakeRdsRegion) -> None:
    region.create_rds_instance(CopyTagsToSnapshot=True, Tags=[{"Key": "course", "Value": "aurora"}])
    region.create_rds_instance("without", BackupRetentionPeriod=0)
    region.rds("CreateDBInstanceReadReplica", DBInstanceIdentifier="copy", SourceDBInstanceIdentifier="pg")
    (made,) = eventually(lambda: automated(region), "the first is made")
    name = made["DBSnapshotIdentifier"]
    assert name == f"rds:pg-{datetime.fromisoformat(made['SnapshotCreateTime']):%Y-%m-%d-%H-%M}"
    assert made["TagList"] == [{"Key": "course", "Value": "aurora"}]
    assert region.event_messages(name, "db-snapshot") == [
        "Creating automated snapshot.",
        "Automated snapshot created.",
    ]
    region.wait_for_instance("copy")
    assert region.event_messages("copy") == [
        "Replication for the Read Replica resumed.",
        "DB instance created.",
    ]
    named = {"DBSnapshotIdentifier": name}
    assert region.rds.expect_error("DescribeDBSnapshots", **named)[0] == "DBSnapshotNotFound"
    assert region.rds("DescribeDBSnapshots", **named, SnapshotType="automated")["DBSnapshots"] == [made]
    assert region.rds.expect_error("DeleteDBSnapshot", **named) == (
        "InvalidDBSnapshotState",
        "automated snapshots cannot be deleted.",
    )
    region.rds("RestoreDBInstanceFromDBSnapshot", **named, DBInstanceIdentifier="again")
    restored = region.wait_for_instance("again")
    assert region.event_messages("again")[0] == f"Restored from snapshot {name}."
    plane = region.planes[restored["DbiResourceId"]]
    assert isinstance(plane, FakeRdsPlane)
    assert [image.parent.name for image in plane.restored] == ["db-restores"]
    region.rds("CopyDBSnapshot", SourceDBSnapshotIdentifier=name, TargetDBSnapshotIdentifier="kept")
    assert region.wait_for_snapshot("kept")["SnapshotType"] == "manual"
    region.rds("CopyDBSnapshot", SourceDBSnapshotIdentifier="kept", TargetDBSnapshotIdentifier="twice")
    assert region.wait_for_snapshot("twice")["Status"] == "available"
    region.rds("DeleteDBInstance", DBInstanceIdentifier="pg", SkipFinalSnapshot=True)
    region.wait_until_deleted()
    assert [item for item in automated(region) if item["DBInstanceIdentifier"] == "pg"] == []
    assert region.wait_for_snapshot("kept")["Status"] == "available"


@marks.rds_instances
def test_an_automated_snapshot_goes_with_its_retention_period(region: FakeRdsRegion) -> None:
    region.create_rds_instance()
    (made,) = eventually(lambda: automated(region), "the first is made")
    # As if it had been made before the retention period, which is a day.
    old = datetime.now(UTC).timestamp() - region.clock.to_real_seconds(DAY_SECONDS) - 60

    def aged(item: dict[str, Any]) -> None:
        item["_lab"]["at"] = old
        item["DBSnapshotIdentifier"] = "rds:pg-2020-01-01-00-00"

    document = region.store.get("DBSnapshot", made["DBSnapshotIdentifier"])
    assert document is not None
    aged(document)
    region.store.put("DBSnapshot", document["DBSnapshotIdentifier"], document)
    eventually(
        lambda: (
            [item["DBSnapshotIdentifier"] for item in automated(region)] == [made["DBSnapshotIdentifier"]]
        ),
        "the old one is removed",
        10.0,
    )
    region.rds("ModifyDBInstance", DBInstanceIdentifier="pg", BackupRetentionPeriod=0, ApplyImmediately=True)
    eventually(lambda: not automated(region), "without backups there is none")


@marks.rds_instances
def test_an_automated_snapshot_is_due_in_the_backup_window(region: FakeRdsRegion) -> None:
    now = datetime.now(UTC).replace(second=0, microsecond=0)
    begin = now - timedelta(minutes=10)
    window = f"{begin:%H:%M}-{begin + timedelta(minutes=40):%H:%M}"
    shut = f"{now + timedelta(hours=2):%H:%M}-{now + timedelta(hours=3):%H:%M}"
    opened, created = begin.timestamp(), "2020-01-01T00:00:00Z"
    assert is_automated_snapshot_due(region, created, shut, ()), "the first is made whatever the time is"
    assert not is_automated_snapshot_due(region, iso_timestamp(datetime.now(UTC)), window, ())
    slow = SimpleNamespace(clock=SimpleNamespace(to_real_seconds=lambda seconds: seconds))
    assert is_automated_snapshot_due(slow, created, window, [opened - 60])  # type: ignore[arg-type]
    assert not is_automated_snapshot_due(slow, created, window, [opened + 60])  # type: ignore[arg-type]
    assert not is_automated_snapshot_due(slow, created, shut, [opened - 60])  # type: ignore[arg-type]
    to_come = datetime.now(UTC) + timedelta(days=7)
    ahead = [opened - 60, to_come.timestamp()]
    assert is_automated_snapshot_due(slow, created, window, ahead), "the clock was ahead"  # type: ignore[arg-type]
    assert is_automated_snapshot_due(region, iso_timestamp(to_come), shut, ahead[1:])
    assert is_automated_snapshot_due(slow, created, shut, [opened - DAY_SECONDS])  # type: ignore[arg-type]


def test_what_is_pending_is_applied_in_the_maintenance_window(region: FakeRdsRegion) -> None:
    region.create_rds_instance()
    asked = {
        "DBInstanceIdentifier": "pg",
        "DBInstanceClass": "db.m6g.large",
        "NewDBInstanceIdentifier": "new",
    }
    shown = region.rds("ModifyDBInstance", **asked)["DBInstance"]
    assert shown["PendingModifiedValues"] == {
        "DBInstanceClass": "db.m6g.large",
        "DBInstanceIdentifier": "new",
    }
    begin = datetime.now(UTC) - timedelta(minutes=10)
    window = f"{begin:%a:%H:%M}-{begin + timedelta(hours=2):%a:%H:%M}".lower()
    backups = f"{begin - timedelta(hours=2):%H:%M}-{begin - timedelta(hours=1):%H:%M}"
    region.rds(
        "ModifyDBInstance",
        DBInstanceIdentifier="pg",
        PreferredMaintenanceWindow=window,
        PreferredBackupWindow=backups,
    )
    region.wait_until_deleted()
    found = region.wait_for_instance("new")
    assert (found["DBInstanceClass"], found["PendingModifiedValues"]) == ("db.m6g.large", {})


@pytest.mark.ci("long scenes")
def test_an_automated_snapshot_has_the_data_of_its_moment(embedded_region: LocalRegion) -> None:
    region = embedded_region
    rds, name = region.rds, create_rds_instance(region, BackupRetentionPeriod=0)
    again, copy = unique_name("again"), unique_name("copy")
    region.query(instance_host(region, name), "CREATE TABLE kept AS SELECT generate_series(1, 5000) AS n")
    rds.modify_db_instance(DBInstanceIdentifier=name, BackupRetentionPeriod=1, ApplyImmediately=True)

    def snapshots() -> list[dict[str, Any]]:
        found = rds.describe_db_snapshots(DBInstanceIdentifier=name, SnapshotType="automated")["DBSnapshots"]
        return [item for item in found if item["Status"] == "available"]

    (made,) = eventually(snapshots, "it is made", 60.0)
    region.query(instance_host(region, name), "DROP TABLE kept")
    # A copy's image has the WAL with that statement, too.
    snapshots_and_copies = (made["DBSnapshotIdentifier"], copy, f"{copy}-of-copy")
    for source, target in pairwise(snapshots_and_copies):
        rds.copy_db_snapshot(SourceDBSnapshotIdentifier=source, TargetDBSnapshotIdentifier=target)
        rds.get_waiter("db_snapshot_available").wait(
            DBSnapshotIdentifier=target, WaiterConfig={"Delay": 1, "MaxAttempts": 60}
        )
    for number, snapshot in enumerate(snapshots_and_copies):
        rds.restore_db_instance_from_db_snapshot(
            DBInstanceIdentifier=f"{again}-{number}", DBSnapshotIdentifier=snapshot
        )
        wait_for_instance(region, f"{again}-{number}")
        assert region.query(instance_host(region, f"{again}-{number}"), "SELECT count(*) FROM kept") == [
            (5000,)
        ]
    for snapshot in snapshots_and_copies[1:]:
        rds.delete_db_snapshot(DBSnapshotIdentifier=snapshot)

"""Automated snapshots and maintenance windows of RDS instances, on a fake data plane."""

from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.clusters.backups import DAY_SECONDS, is_automated_snapshot_due
from aurora_lab.emulator.controlplane.state.clock import iso_timestamp
from support.fakes.planes import FakeRdsPlane
from support.fakes.region import FakeRegion
from support.waiting import eventually


@pytest.fixture
def region(fake_region: FakeRegion) -> FakeRegion:
    return fake_region


def automated_snapshots(region: FakeRegion, status: str = "available") -> list[dict[str, Any]]:
    snapshots = region.rds("DescribeDBSnapshots", SnapshotType="automated")["DBSnapshots"]
    return [item for item in snapshots if item["Status"] == status]


@pytest.mark.slow
def test_automated_snapshot_is_restorable_copyable_and_deleted_with_instance(region: FakeRegion) -> None:
    region.create_rds_instance(CopyTagsToSnapshot=True, Tags=[{"Key": "course", "Value": "aurora"}])
    region.create_rds_instance("without", BackupRetentionPeriod=0)
    region.rds("CreateDBInstanceReadReplica", DBInstanceIdentifier="copy", SourceDBInstanceIdentifier="pg")
    (snapshot,) = eventually(lambda: automated_snapshots(region), "a snapshot is available")
    name = snapshot["DBSnapshotIdentifier"]
    assert name == f"rds:pg-{datetime.fromisoformat(snapshot['SnapshotCreateTime']):%Y-%m-%d-%H-%M}"
    assert snapshot["TagList"] == [{"Key": "course", "Value": "aurora"}]
    assert region.event_messages(name, "db-snapshot") == [
        "Creating automated snapshot.",
        "Automated snapshot created.",
    ]
    region.wait_for_instance("copy")
    assert region.event_messages("copy") == [
        "Replication for the Read Replica resumed.",
        "DB instance created",
    ]
    params = {"DBSnapshotIdentifier": name}
    assert region.rds.expect_error("DescribeDBSnapshots", **params)[0] == "DBSnapshotNotFound"
    assert region.rds("DescribeDBSnapshots", **params, SnapshotType="automated")["DBSnapshots"] == [snapshot]
    assert region.rds.expect_error("DeleteDBSnapshot", **params) == (
        "InvalidDBSnapshotState",
        "automated snapshots cannot be deleted.",
    )
    region.rds("RestoreDBInstanceFromDBSnapshot", **params, DBInstanceIdentifier="again")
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
    assert [item for item in automated_snapshots(region) if item["DBInstanceIdentifier"] == "pg"] == []
    assert region.wait_for_snapshot("kept")["Status"] == "available"


@pytest.mark.slow
def test_automated_snapshot_is_deleted_after_retention_period(region: FakeRegion) -> None:
    region.create_rds_instance()
    (snapshot,) = eventually(lambda: automated_snapshots(region), "a snapshot is available")
    # A creation time before the retention period of one day.
    old = datetime.now(UTC).timestamp() - region.clock.to_real_seconds(DAY_SECONDS) - 60

    def backdate(item: dict[str, Any]) -> None:
        item["_lab"]["at"] = old
        item["DBSnapshotIdentifier"] = "rds:pg-2020-01-01-00-00"

    document = region.store.get("DBSnapshot", snapshot["DBSnapshotIdentifier"])
    assert document is not None
    backdate(document)
    region.store.put("DBSnapshot", document["DBSnapshotIdentifier"], document)
    eventually(
        lambda: (
            [item["DBSnapshotIdentifier"] for item in automated_snapshots(region)]
            == [snapshot["DBSnapshotIdentifier"]]
        ),
        "the expired snapshot is deleted",
        10.0,
    )
    region.rds("ModifyDBInstance", DBInstanceIdentifier="pg", BackupRetentionPeriod=0, ApplyImmediately=True)
    eventually(lambda: not automated_snapshots(region), "disabling backups deletes the automated snapshots")


@pytest.mark.slow
def test_automated_snapshot_is_due_once_per_backup_window(region: FakeRegion) -> None:
    now = datetime.now(UTC).replace(second=0, microsecond=0)
    begin = now - timedelta(minutes=10)
    window = f"{begin:%H:%M}-{begin + timedelta(minutes=40):%H:%M}"
    closed_window = f"{now + timedelta(hours=2):%H:%M}-{now + timedelta(hours=3):%H:%M}"
    opened, created = begin.timestamp(), "2020-01-01T00:00:00Z"
    assert is_automated_snapshot_due(region, created, closed_window, ()), (
        "the first snapshot is due at any time"
    )
    assert not is_automated_snapshot_due(region, iso_timestamp(datetime.now(UTC)), window, ())
    real_time_region = SimpleNamespace(clock=SimpleNamespace(to_real_seconds=lambda seconds: seconds))
    assert is_automated_snapshot_due(real_time_region, created, window, [opened - 60])  # type: ignore[arg-type]
    assert not is_automated_snapshot_due(real_time_region, created, window, [opened + 60])  # type: ignore[arg-type]
    assert not is_automated_snapshot_due(real_time_region, created, closed_window, [opened - 60])  # type: ignore[arg-type]
    future = datetime.now(UTC) + timedelta(days=7)
    ahead = [opened - 60, future.timestamp()]
    assert is_automated_snapshot_due(real_time_region, created, window, ahead), (
        "a snapshot dated in the future is ignored"
    )  # type: ignore[arg-type]
    assert is_automated_snapshot_due(region, iso_timestamp(future), closed_window, ahead[1:])
    assert is_automated_snapshot_due(real_time_region, created, closed_window, [opened - DAY_SECONDS])  # type: ignore[arg-type]


def test_pending_modifications_are_applied_in_maintenance_window(region: FakeRegion) -> None:
    region.create_rds_instance()
    params = {
        "DBInstanceIdentifier": "pg",
        "DBInstanceClass": "db.m6g.large",
        "NewDBInstanceIdentifier": "new",
    }
    modified = region.rds("ModifyDBInstance", **params)["DBInstance"]
    assert modified["PendingModifiedValues"] == {
        "DBInstanceClass": "db.m6g.large",
        "DBInstanceIdentifier": "new",
    }
    begin = datetime.now(UTC) - timedelta(minutes=10)
    window = f"{begin:%a:%H:%M}-{begin + timedelta(hours=2):%a:%H:%M}".lower()
    backup_window = f"{begin - timedelta(hours=2):%H:%M}-{begin - timedelta(hours=1):%H:%M}"
    region.rds(
        "ModifyDBInstance",
        DBInstanceIdentifier="pg",
        PreferredMaintenanceWindow=window,
        PreferredBackupWindow=backup_window,
    )
    region.wait_until_deleted()
    instance = region.wait_for_instance("new")
    assert (instance["DBInstanceClass"], instance["PendingModifiedValues"]) == ("db.m6g.large", {})

"""Restoring real data from an automated snapshot of an RDS instance."""

from itertools import pairwise
from typing import Any

import pytest

from support.live.rds_instances import create_rds_instance, instance_host, wait_for_instance
from support.live.region import LocalRegion, unique_name
from support.waiting import eventually


@pytest.mark.slow
def test_automated_snapshot_and_its_copies_restore_data_as_of_snapshot_time(
    embedded_region: LocalRegion,
) -> None:
    region = embedded_region
    rds, name = region.rds, create_rds_instance(region, BackupRetentionPeriod=0)
    restored, copy = unique_name("again"), unique_name("copy")
    region.query(instance_host(region, name), "CREATE TABLE kept AS SELECT generate_series(1, 5000) AS n")
    rds.modify_db_instance(DBInstanceIdentifier=name, BackupRetentionPeriod=1, ApplyImmediately=True)

    def snapshots() -> list[dict[str, Any]]:
        items = rds.describe_db_snapshots(DBInstanceIdentifier=name, SnapshotType="automated")["DBSnapshots"]
        return [item for item in items if item["Status"] == "available"]

    (automated_snapshot,) = eventually(snapshots, "a snapshot is available", 60.0)
    region.query(instance_host(region, name), "DROP TABLE kept")
    # The copies' images include the WAL of this DROP, which a restore must not replay.
    snapshots_and_copies = (automated_snapshot["DBSnapshotIdentifier"], copy, f"{copy}-of-copy")
    for source, target in pairwise(snapshots_and_copies):
        rds.copy_db_snapshot(SourceDBSnapshotIdentifier=source, TargetDBSnapshotIdentifier=target)
        rds.get_waiter("db_snapshot_available").wait(
            DBSnapshotIdentifier=target, WaiterConfig={"Delay": 1, "MaxAttempts": 60}
        )
    for number, snapshot in enumerate(snapshots_and_copies):
        rds.restore_db_instance_from_db_snapshot(
            DBInstanceIdentifier=f"{restored}-{number}", DBSnapshotIdentifier=snapshot
        )
        wait_for_instance(region, f"{restored}-{number}")
        assert region.query(instance_host(region, f"{restored}-{number}"), "SELECT count(*) FROM kept") == [
            (5000,)
        ]
    for snapshot in snapshots_and_copies[1:]:
        rds.delete_db_snapshot(DBSnapshotIdentifier=snapshot)

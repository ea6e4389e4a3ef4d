"""Snapshot and point-in-time restores of RDS instances recover real data."""

from datetime import UTC, datetime

import pytest

from support.live.rds_instances import (
    create_rds_instance,
    create_read_replica,
    instance_host,
    wait_for_instance,
)
from support.live.region import LocalRegion, unique_name
from support.live.write_checker import WriteChecker
from support.waiting import eventually


@pytest.mark.extended
def test_final_snapshot_and_replica_have_every_acknowledged_commit(embedded_region: LocalRegion) -> None:
    region, snapshot, restored = embedded_region, unique_name("final"), unique_name("again")
    rds, name = region.rds, create_rds_instance(region, MultiAZ=True)
    replica = create_read_replica(region, name)
    checker = WriteChecker(region, instance_host(region, name))
    with checker.writing():
        rds.delete_db_instance(DBInstanceIdentifier=name, FinalDBSnapshotIdentifier=snapshot)
        rds.get_waiter("db_instance_deleted").wait(
            DBInstanceIdentifier=name, WaiterConfig={"Delay": 1, "MaxAttempts": 120}
        )
    rds.restore_db_instance_from_db_snapshot(DBInstanceIdentifier=restored, DBSnapshotIdentifier=snapshot)
    for copy in (restored, replica):
        wait_for_instance(region, copy)
        rows = region.query_with_retry(instance_host(region, copy), "SELECT n FROM referee")
        assert set(checker.history.acknowledged) - {n for (n,) in rows} == set()


@pytest.mark.extended
def test_source_is_deleted_while_its_replica_is_being_created(embedded_region: LocalRegion) -> None:
    region, replica = embedded_region, unique_name("copy")
    name = create_rds_instance(region, MultiAZ=True)
    region.query(instance_host(region, name), "CREATE TABLE kept AS SELECT 1 AS n")
    region.rds.create_db_instance_read_replica(DBInstanceIdentifier=replica, SourceDBInstanceIdentifier=name)
    region.rds.delete_db_instance(DBInstanceIdentifier=name, SkipFinalSnapshot=True)
    region.rds.get_waiter("db_instance_deleted").wait(
        DBInstanceIdentifier=name, WaiterConfig={"Delay": 1, "MaxAttempts": 90}
    )
    wait_for_instance(region, replica)
    assert region.query_with_retry(instance_host(region, replica), "TABLE kept") == [(1,)]


@pytest.mark.slow
def test_snapshots_of_primary_and_replica_restore_their_rows(embedded_region: LocalRegion) -> None:
    region = embedded_region
    rds, name = region.rds, create_rds_instance(region, DBName="shop", MultiAZ=True)
    replica = create_read_replica(region, name)
    region.query(
        instance_host(region, name),
        "CREATE TABLE kept AS SELECT generate_series(1, 5000) AS n",
        dbname="shop",
    )
    eventually(lambda: _count_rows(region, replica) == 5000, "the replica has all rows")
    for source in (name, replica):
        snapshot, restored = unique_name("snap"), unique_name("again")
        rds.create_db_snapshot(DBSnapshotIdentifier=snapshot, DBInstanceIdentifier=source)
        rds.get_waiter("db_snapshot_available").wait(
            DBSnapshotIdentifier=snapshot, WaiterConfig={"Delay": 1, "MaxAttempts": 60}
        )
        wait_for_instance(region, source)
        if source == name:
            region.query(instance_host(region, name), "DELETE FROM kept WHERE n > 10", dbname="shop")
        rds.restore_db_instance_from_db_snapshot(DBInstanceIdentifier=restored, DBSnapshotIdentifier=snapshot)
        wait_for_instance(region, restored)
        assert _count_rows(region, restored) == (5000 if source == name else 10)
        assert region.query_with_retry(instance_host(region, restored), "SELECT pg_is_in_recovery()") == [
            (False,)
        ]
        region.query(instance_host(region, restored), "INSERT INTO kept VALUES (0)", dbname="shop")
        rds.delete_db_snapshot(DBSnapshotIdentifier=snapshot)
    assert _count_rows(region, name) == 10


@pytest.mark.extended
def test_point_in_time_restore_recovers_rows_from_before_and_after_failover(
    embedded_region: LocalRegion,
) -> None:
    region = embedded_region
    rds, name = region.rds, create_rds_instance(region, DBName="shop", MultiAZ=True)
    region.query(
        instance_host(region, name),
        "CREATE TABLE kept AS SELECT generate_series(1, 5000) AS n",
        dbname="shop",
    )
    ((restore_time,),) = region.query(instance_host(region, name), "SELECT clock_timestamp()", dbname="shop")
    region.query(instance_host(region, name), "DELETE FROM kept WHERE n > 10", dbname="shop")
    eventually(
        lambda: _latest_restorable_time(region, name) > restore_time,
        "the backup reaches the restore time",
        60.0,
    )
    # A failover starts a new WAL timeline, which the backup must include.
    rds.reboot_db_instance(DBInstanceIdentifier=name, ForceFailover=True)
    wait_for_instance(region, name)
    region.query(instance_host(region, name), "DELETE FROM kept WHERE n > 5", dbname="shop")
    for params, rows in (({"RestoreTime": restore_time}, 5000), ({"UseLatestRestorableTime": True}, 5)):
        restored = unique_name("again")
        rds.restore_db_instance_to_point_in_time(
            SourceDBInstanceIdentifier=name, TargetDBInstanceIdentifier=restored, **params
        )
        wait_for_instance(region, restored)
        assert _count_rows(region, restored) == rows
        region.query(instance_host(region, restored), "INSERT INTO kept VALUES (0)", dbname="shop")


def _latest_restorable_time(region: LocalRegion, name: str) -> datetime:
    instance = region.rds.describe_db_instances(DBInstanceIdentifier=name)["DBInstances"][0]
    return instance.get("LatestRestorableTime", datetime.min.replace(tzinfo=UTC))


def _count_rows(region: LocalRegion, name: str) -> int:
    """Return the number of rows in the test's table, or 0 if it doesn't exist."""
    exists = region.query(
        instance_host(region, name), "SELECT to_regclass('kept') IS NOT NULL", dbname="shop"
    )
    if exists != [(True,)]:
        return 0
    return int(region.query(instance_host(region, name), "SELECT count(*) FROM kept", dbname="shop")[0][0])

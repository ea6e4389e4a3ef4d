"""A cluster's continuous backup: the restore window, automated snapshots and retained backups."""

from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from typing import Any, cast

import pytest

from aurora_lab.emulator.controlplane.clusters.backups import retention_start_time
from aurora_lab.emulator.controlplane.state.clock import LabClock
from support.live.region import (
    LocalRegion,
    delete_clusters,
    eventually,
    expect_aws_error,
    start_local_region,
    unique_name,
)

pytestmark = pytest.mark.extended


@pytest.fixture(scope="module")
def _fast_region() -> Iterator[LocalRegion]:
    """A region in which a lab day takes about 90 seconds."""
    with start_local_region(scale=1000.0) as region:
        yield region


@pytest.fixture
def fast_region(_fast_region: LocalRegion) -> Iterator[LocalRegion]:
    """The module's region. Its clusters are deleted after each test."""
    yield _fast_region
    delete_clusters(_fast_region)


def test_retention_period_is_measured_on_lab_clock() -> None:
    region = cast(Any, SimpleNamespace(clock=LabClock(1000.0)))
    for days, seconds in ((1, 86.4), (35, 3024.0)):
        retention_seconds = datetime.now(UTC).timestamp() - retention_start_time(
            region, {"BackupRetentionPeriod": days}
        )
        assert retention_seconds == pytest.approx(seconds, abs=0.5)


def test_restore_window_starts_at_creation_and_latest_time_advances(fast_region: LocalRegion) -> None:
    region = fast_region
    name = region.create_cluster(instances=1)
    cluster = eventually(lambda: region.describe_cluster(name), "the cluster exists")
    created, earliest = cluster["ClusterCreateTime"], cluster["EarliestRestorableTime"]
    assert created <= earliest <= cluster["LatestRestorableTime"]
    now = datetime.now(UTC)
    eventually(lambda: region.describe_cluster(name)["LatestRestorableTime"] > now, "the window advances")
    assert region.describe_cluster(name)["EarliestRestorableTime"] == earliest
    (backup,) = region.rds.describe_db_cluster_automated_backups(DBClusterIdentifier=name)[
        "DBClusterAutomatedBackups"
    ]
    assert (backup["Status"], backup["BackupRetentionPeriod"]) == ("active", 1)
    assert backup["RestoreWindow"]["EarliestTime"] == earliest


@pytest.mark.slow
def test_automated_snapshot_can_be_copied_and_restored_but_not_deleted(fast_region: LocalRegion) -> None:
    region, rds = fast_region, fast_region.rds
    name = region.create_cluster(instances=1)
    endpoint = region.describe_cluster(name)["Endpoint"]

    def automated_snapshots() -> list[dict[str, Any]]:
        response = rds.describe_db_cluster_snapshots(DBClusterIdentifier=name, SnapshotType="automated")
        return list(response["DBClusterSnapshots"])

    eventually(
        lambda: [item for item in automated_snapshots() if item["Status"] == "available"],
        "a snapshot is available",
    )
    (first,) = automated_snapshots()
    identifier = first["DBClusterSnapshotIdentifier"]
    assert identifier == f"rds:{name}-{first['SnapshotCreateTime']:%Y-%m-%d-%H-%M}"
    assert first["DBClusterSnapshotArn"].endswith(f":cluster-snapshot:{identifier}")
    region.query(endpoint, "CREATE TABLE later AS SELECT 1 AS n")
    expect_aws_error(
        rds.delete_db_cluster_snapshot,
        "InvalidDBClusterSnapshotStateFault",
        DBClusterSnapshotIdentifier=identifier,
    )
    copy, restored = unique_name("s"), unique_name("r")
    rds.copy_db_cluster_snapshot(
        SourceDBClusterSnapshotIdentifier=first["DBClusterSnapshotArn"],
        TargetDBClusterSnapshotIdentifier=copy,
    )
    rds.restore_db_cluster_from_snapshot(
        DBClusterIdentifier=restored, SnapshotIdentifier=identifier, Engine="aurora-postgresql"
    )
    assert region.query(region.finish_restore(restored), "SELECT to_regclass('later')") == [(None,)]
    rds.get_waiter("db_cluster_snapshot_available").wait(DBClusterSnapshotIdentifier=copy)
    restored_copy = unique_name("r")
    rds.restore_db_cluster_from_snapshot(
        DBClusterIdentifier=restored_copy, SnapshotIdentifier=copy, Engine="aurora-postgresql"
    )
    assert region.query(region.finish_restore(restored_copy), "SELECT to_regclass('later')") == [(None,)]
    rds.delete_db_cluster_snapshot(DBClusterSnapshotIdentifier=copy)
    rds.delete_db_instance(DBInstanceIdentifier=f"{name}-1")
    rds.delete_db_cluster(DBClusterIdentifier=name, SkipFinalSnapshot=True)
    rds.get_waiter("db_cluster_deleted").wait(DBClusterIdentifier=name)
    assert automated_snapshots() == []


def test_retained_backup_of_deleted_cluster_can_be_restored_and_deleted(fast_region: LocalRegion) -> None:
    region, rds = fast_region, fast_region.rds
    name = region.create_cluster(instances=1)
    cluster = region.describe_cluster(name)
    resource_id = cluster["DbClusterResourceId"]
    region.query(cluster["Endpoint"], "CREATE TABLE kept AS SELECT 5 AS n")
    write_time = datetime.now(UTC)
    eventually(
        lambda: region.describe_cluster(name)["LatestRestorableTime"] > write_time, "the write is backed up"
    )
    rds.delete_db_instance(DBInstanceIdentifier=f"{name}-1")
    rds.delete_db_cluster(DBClusterIdentifier=name, SkipFinalSnapshot=True, DeleteAutomatedBackups=False)
    rds.get_waiter("db_cluster_deleted").wait(DBClusterIdentifier=name)
    filters = [{"Name": "status", "Values": ["retained"]}]
    (retained,) = rds.describe_db_cluster_automated_backups(Filters=filters)["DBClusterAutomatedBackups"]
    assert (retained["DBClusterIdentifier"], retained["DbClusterResourceId"]) == (name, resource_id)
    restored = unique_name("r")
    rds.restore_db_cluster_to_point_in_time(
        DBClusterIdentifier=restored, SourceDbClusterResourceId=resource_id, UseLatestRestorableTime=True
    )
    assert region.query(region.finish_restore(restored), "SELECT n FROM kept") == [(5,)]
    rds.delete_db_cluster_automated_backup(DbClusterResourceId=resource_id)
    expect_aws_error(
        rds.describe_db_cluster_automated_backups,
        "DBClusterAutomatedBackupNotFoundFault",
        DbClusterResourceId=resource_id,
    )
    assert not (region.home.bucket / "backups" / resource_id.lower()).exists()


def test_stopped_cluster_can_be_restored_to_latest_restorable_time(fast_region: LocalRegion) -> None:
    region, rds = fast_region, fast_region.rds
    name = region.create_cluster(instances=1)
    region.query(region.describe_cluster(name)["Endpoint"], "CREATE TABLE kept AS SELECT 6 AS n")
    rds.stop_db_cluster(DBClusterIdentifier=name)
    eventually(lambda: region.describe_cluster(name)["Status"] == "stopped", "the cluster is stopped")
    restored = unique_name("r")
    rds.restore_db_cluster_to_point_in_time(
        DBClusterIdentifier=restored, SourceDBClusterIdentifier=name, UseLatestRestorableTime=True
    )
    assert region.query(region.finish_restore(restored), "SELECT n FROM kept") == [(6,)]


def test_volume_bytes_used_metric_grows_with_data_and_counts_one_copy(fast_region: LocalRegion) -> None:
    region = fast_region
    name = region.create_cluster(instances=1)

    def volume_bytes() -> float:
        now = datetime.now(UTC)
        points = region.boto_client("cloudwatch").get_metric_statistics(
            Namespace="AWS/RDS",
            MetricName="VolumeBytesUsed",
            Dimensions=[{"Name": "DBClusterIdentifier", "Value": name}],
            StartTime=now - timedelta(minutes=5),
            EndTime=now + timedelta(minutes=5),
            Period=60,
            Statistics=["Maximum"],
            Unit="Bytes",
        )["Datapoints"]
        return max((float(point["Maximum"]) for point in points), default=0.0)

    empty_bytes = eventually(volume_bytes, "VolumeBytesUsed has a datapoint")
    region.query(
        region.describe_cluster(name)["Endpoint"],
        "CREATE TABLE big AS SELECT repeat('x', 1 << 22)::bytea AS b",
    )
    region.query(region.describe_cluster(name)["Endpoint"], "ALTER TABLE big ALTER b SET STORAGE EXTERNAL")
    region.query(
        region.describe_cluster(name)["Endpoint"], "INSERT INTO big SELECT repeat('y', 1 << 22)::bytea"
    )
    eventually(lambda: volume_bytes() > empty_bytes + (1 << 22), "VolumeBytesUsed has grown by 4 MiB")
    ((size,),) = region.query(
        region.describe_cluster(name)["Endpoint"], "SELECT pg_total_relation_size('big')"
    )
    growth = volume_bytes() - empty_bytes
    print(f"empty {empty_bytes}, grown by {growth}, the table {size}")
    assert growth < 2 * size, "the data must be counted once, not for each of the six copies"

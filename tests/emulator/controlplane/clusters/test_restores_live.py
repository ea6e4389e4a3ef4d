"""Tests snapshot restores, point-in-time restores and clones through boto3."""

import json
import os
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import psutil
import pytest

from aurora_lab.emulator.client import client
from aurora_lab.emulator.runtime import processes
from support.live.region import MASTER_USERNAME, LocalRegion, eventually, on_each_runtime, unique_name


@pytest.mark.extended
@on_each_runtime
def test_point_in_time_restore_recovers_dropped_table(region: LocalRegion) -> None:
    name = region.create_cluster(instances=2)
    endpoint = region.describe_cluster(name)["Endpoint"]
    region.query(endpoint, "CREATE TABLE orders AS SELECT generate_series(1, 1000) AS id")
    before = datetime.now(UTC)
    eventually(lambda: datetime.now(UTC) - before > timedelta(seconds=1), "a second has passed")
    region.query(endpoint, "DROP TABLE orders")
    region.query(endpoint, "CREATE TABLE later AS SELECT 1 AS n")
    eventually(
        lambda: region.describe_cluster(name)["LatestRestorableTime"] > before,
        "the time before the DROP TABLE is restorable",
    )
    copy = unique_name("r")
    region.rds.restore_db_cluster_to_point_in_time(
        DBClusterIdentifier=copy, SourceDBClusterIdentifier=name, RestoreToTime=before
    )
    restored = region.finish_restore(copy)
    assert region.query(restored, "SELECT count(*) FROM orders") == [(1000,)]
    assert region.query(restored, "SELECT to_regclass('later')") == [(None,)]
    # The clusters are independent, and have the same master user and password.
    region.query(restored, "INSERT INTO orders VALUES (1001)")
    assert region.query(endpoint, "SELECT to_regclass('orders'), n FROM later") == [(None, 1)]
    region.add_instance(copy, f"{copy}-2")
    reader = region.describe_instances(copy)[f"{copy}-2"]["Endpoint"]["Address"]
    eventually(
        lambda: region.query_with_retry(reader, "SELECT max(id) FROM orders") == [(1001,)],
        "the new reader has the inserted row",
    )


@pytest.mark.extended
def test_copied_and_final_snapshots_restore_after_cluster_is_deleted(region: LocalRegion) -> None:
    rds = region.rds
    name = region.create_cluster(instances=1, DatabaseName="shop", StorageEncrypted=True)
    cluster = region.describe_cluster(name)
    region.query(cluster["Endpoint"], "CREATE TABLE kept AS SELECT 7 AS n", dbname="shop")
    of_other_tests = set(region.home.bucket.glob("snapshots/*"))
    first = region.create_snapshot(name, Tags=[{"Key": "for", "Value": "test"}])
    region.query(cluster["Endpoint"], "UPDATE kept SET n = 8", dbname="shop")
    (snapshot,) = rds.describe_db_cluster_snapshots(DBClusterSnapshotIdentifier=first)["DBClusterSnapshots"]
    assert (snapshot["SnapshotType"], snapshot["PercentProgress"]) == ("manual", 100)
    assert snapshot["DBClusterIdentifier"] == name
    assert snapshot["MasterUsername"] == MASTER_USERNAME
    assert snapshot["StorageEncrypted"] is True
    assert snapshot["KmsKeyId"] == cluster["KmsKeyId"]
    assert snapshot["TagList"] == [{"Key": "for", "Value": "test"}]
    copy = unique_name("s")
    rds.copy_db_cluster_snapshot(
        SourceDBClusterSnapshotIdentifier=first, TargetDBClusterSnapshotIdentifier=copy, CopyTags=True
    )
    rds.get_waiter("db_cluster_snapshot_available").wait(DBClusterSnapshotIdentifier=copy)
    rds.delete_db_cluster_snapshot(DBClusterSnapshotIdentifier=first)
    rds.get_waiter("db_cluster_snapshot_deleted").wait(DBClusterSnapshotIdentifier=first)
    final = unique_name("final")
    rds.delete_db_instance(DBInstanceIdentifier=f"{name}-1")
    rds.delete_db_cluster(DBClusterIdentifier=name, FinalDBSnapshotIdentifier=final)
    rds.get_waiter("db_cluster_deleted").wait(DBClusterIdentifier=name)
    events = rds.describe_events(SourceType="db-cluster-snapshot", SourceIdentifier=final)["Events"]
    assert [event["Message"] for event in events] == [
        "Creating manual cluster snapshot.",
        "Manual cluster snapshot created.",
    ]
    for source, expected in ((copy, 7), (final, 8)):
        restored = unique_name("r")
        response = rds.restore_db_cluster_from_snapshot(
            DBClusterIdentifier=restored, SnapshotIdentifier=source, Engine="aurora-postgresql"
        )["DBCluster"]
        assert response["Status"] == "creating"
        assert (response["StorageEncrypted"], response["KmsKeyId"]) == (True, cluster["KmsKeyId"])
        assert response["DatabaseName"] == "shop"
        endpoint = region.finish_restore(restored)
        assert region.query(endpoint, "SELECT n FROM kept", dbname="shop") == [(expected,)]
        rds.delete_db_cluster_snapshot(DBClusterSnapshotIdentifier=source)
    assert set(region.home.bucket.glob("snapshots/*")) <= of_other_tests


def volume_bytes(region: LocalRegion, cluster: str) -> int:
    """Return the volume's unshared bytes, once all writes so far have been counted."""
    endpoint = region.describe_cluster(cluster)["Endpoint"]
    ((written,),) = region.query(endpoint, "SELECT (pg_current_wal_insert_lsn() - '0/0')::bigint")

    def counted_volume() -> dict[str, Any] | None:
        (status,) = [item for item in client.region_status(region.home)["clusters"] if item["id"] == cluster]
        volume: dict[str, Any] = status["volume"]
        return volume if volume["bytes_counted_to"] >= written else None

    return int(
        (eventually(counted_volume, "the volume's size includes all writes so far") or {})["bytes_used"]
    )


@on_each_runtime
@pytest.mark.slow
def test_clone_is_independent_and_volume_size_counts_only_its_changes(region: LocalRegion) -> None:
    name = region.create_cluster(instances=1)
    endpoint = region.describe_cluster(name)["Endpoint"]
    # The first read of new rows sets hint bits, which changes their pages. Turn autovacuum off so that it doesn't
    # read the rows and change pages during the test.
    region.query(endpoint, "CREATE TABLE big (i int PRIMARY KEY, t text) WITH (autovacuum_enabled = off)")
    region.query(endpoint, "INSERT INTO big SELECT i, repeat('x', 500) FROM generate_series(1, 8000) AS i")
    table_bytes = region.query(endpoint, "SELECT pg_table_size('big')")[0][0]
    clone = unique_name("clone")
    region.rds.restore_db_cluster_to_point_in_time(
        DBClusterIdentifier=clone,
        SourceDBClusterIdentifier=name,
        RestoreType="copy-on-write",
        UseLatestRestorableTime=True,
    )
    cloned = region.finish_restore(clone)
    assert region.describe_cluster(clone)["CloneGroupId"] == region.describe_cluster(name)["CloneGroupId"]
    source_bytes, clone_bytes = volume_bytes(region, name), volume_bytes(region, clone)
    assert source_bytes > 7_000_000 + table_bytes, "the source counts all its pages"
    assert clone_bytes < table_bytes / 4, "a new clone counts only what a server writes at startup"
    region.query(cloned, "UPDATE big SET t = 'changed' WHERE i = 10")
    region.query(endpoint, "DELETE FROM big WHERE i > 4000")
    updated_bytes = volume_bytes(region, clone)
    print(
        f"table {table_bytes}, source {source_bytes}, clone {clone_bytes}, with a row updated {updated_bytes}"
    )
    assert 0 < updated_bytes - clone_bytes < table_bytes / 4, "only the updated row's pages are added"
    assert region.query(cloned, "SELECT count(*) FROM big") == [(8000,)]
    assert region.query(endpoint, "SELECT count(*) FROM big WHERE t = 'changed'") == [(0,)]
    region.query(cloned, "UPDATE big SET t = repeat('y', 500)")
    assert volume_bytes(region, clone) > updated_bytes + table_bytes / 2, "changed pages are counted"


@pytest.mark.extended
@on_each_runtime
def test_snapshot_after_failover_becomes_available(region: LocalRegion) -> None:
    """A snapshot runs PostgreSQL's tools on the backup's folder, so in a container that folder must be mounted."""
    cluster = region.create_cluster(instances=2)
    region.rds.failover_db_cluster(DBClusterIdentifier=cluster)
    region.wait_available(cluster)
    name = unique_name("snap")
    region.rds.create_db_cluster_snapshot(DBClusterIdentifier=cluster, DBClusterSnapshotIdentifier=name)
    region.rds.get_waiter("db_cluster_snapshot_available").wait(
        DBClusterSnapshotIdentifier=name, WaiterConfig={"Delay": 1, "MaxAttempts": 60}
    )
    region.rds.delete_db_cluster_snapshot(DBClusterSnapshotIdentifier=name)


def cluster_folder(region: LocalRegion, cluster: str) -> Path:
    return (
        region.home.data / "clusters" / str(region.describe_cluster(cluster)["DbClusterResourceId"]).lower()
    )


def has_processes(path: Path) -> bool:
    return bool(list(processes.scan_command_lines(str(path))))


@pytest.mark.extended
def test_deletion_cancels_stuck_restore_and_stuck_reader_creation(region: LocalRegion) -> None:
    rds, name, restored = region.rds, region.create_cluster(instances=1), unique_name("r")
    folder, endpoint = cluster_folder(region, name), region.describe_cluster(name)["Endpoint"]
    region.query(endpoint, "CREATE TABLE t AS SELECT generate_series(1, 60000) AS i")
    snapshots = set(region.home.bucket.glob("snapshots/*"))
    snapshot = region.create_snapshot(name)
    (image,) = set(region.home.bucket.glob("snapshots/*")) - snapshots
    blocking_segment = max(image.glob("log/" + "?" * 24))
    blocking_segment.unlink()
    os.mkfifo(blocking_segment)
    blocking_segment.chmod(0o666)
    rds.restore_db_cluster_from_snapshot(
        DBClusterIdentifier=restored, SnapshotIdentifier=snapshot, Engine="aurora-postgresql"
    )
    restore_folder = cluster_folder(region, restored)
    eventually(
        lambda: list(processes.find_postmasters(restore_folder)),
        "a server has started to replay WAL for the restore",
    )
    rds.delete_db_cluster(DBClusterIdentifier=restored, SkipFinalSnapshot=True, DeleteAutomatedBackups=False)

    def names(items: str, key: str, response: dict[str, Any]) -> set[str]:
        return {item[key] for item in response[items]}

    eventually(
        lambda: restored not in names("DBClusters", "DBClusterIdentifier", rds.describe_db_clusters()),
        "the cluster is gone",
    )
    assert not restore_folder.exists()
    assert not has_processes(restore_folder)
    backups = rds.describe_db_cluster_automated_backups()
    assert restored not in names("DBClusterAutomatedBackups", "DBClusterIdentifier", backups)
    rds.delete_db_cluster_snapshot(DBClusterSnapshotIdentifier=snapshot)

    # Force the new reader's data to be copied from the writer. That copy waits for a checkpoint, so suspending the
    # checkpointer blocks it.
    bootstrap_file = folder / "volume" / "birth.json"
    bootstrap_file.write_text(json.dumps({**json.loads(bootstrap_file.read_text()), "first_log": ""}))
    ((pid,),) = region.query(endpoint, "SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'")
    checkpointer = psutil.Process(pid)
    checkpointer.suspend()
    try:
        region.add_instance(name, f"{name}-2", wait=False)
        copy = (
            folder
            / "instances"
            / f"{region.describe_instances(name)[f'{name}-2']['DbiResourceId'].lower()}.new-"
        )
        eventually(lambda: has_processes(copy), "the writer is being copied")
        rds.delete_db_instance(DBInstanceIdentifier=f"{name}-2")
        eventually(lambda: f"{name}-2" not in region.describe_instances(name), "the reader is gone")
        assert not has_processes(copy)
    finally:
        checkpointer.resume()
    assert region.query(endpoint, "SELECT count(*) FROM t") == [(60000,)]

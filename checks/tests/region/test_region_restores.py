"""Restores by boto3 alone: from snapshots, to a moment, and clones."""

from __future__ import annotations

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


@on_each_runtime
def test_a_table_that_was_dropped_by_mistake_is_back(region: LocalRegion) -> None:
    name = region.create_cluster(instances=2)
    endpoint = region.describe_cluster(name)["Endpoint"]
    region.query(endpoint, "CREATE TABLE orders AS SELECT generate_series(1, 1000) AS id")
    before = datetime.now(UTC)
    eventually(lambda: datetime.now(UTC) - before > timedelta(seconds=1), "a second has passed")
    region.query(endpoint, "DROP TABLE orders")
    region.query(endpoint, "CREATE TABLE later AS SELECT 1 AS n")
    eventually(lambda: region.describe_cluster(name)["LatestRestorableTime"] > before, "it can be restored")
    copy = unique_name("r")
    region.rds.restore_db_cluster_to_point_in_time(
        DBClusterIdentifier=copy, SourceDBClusterIdentifier=name, RestoreToTime=before
    )
    restored = region.finish_restore(copy)
    assert region.query(restored, "SELECT count(*) FROM orders") == [(1000,)]
    assert region.query(restored, "SELECT to_regclass('later')") == [(None,)]
    # Both go their own ways, with the same master user and password.
    region.query(restored, "INSERT INTO orders VALUES (1001)")
    assert region.query(endpoint, "SELECT to_regclass('orders'), n FROM later") == [(None, 1)]
    region.add_instance(copy, f"{copy}-2")
    reader = region.describe_instances(copy)[f"{copy}-2"]["Endpoint"]["Address"]
    eventually(lambda: region.query_with_retry(reader, "SELECT max(id) FROM orders") == [(1001,)], "it reads")


@pytest.mark.ci("long scenes")
def test_a_snapshot_outlives_its_cluster(region: LocalRegion) -> None:
    rds = region.rds
    name = region.create_cluster(instances=1, DatabaseName="shop", StorageEncrypted=True)
    shown = region.describe_cluster(name)
    region.query(shown["Endpoint"], "CREATE TABLE kept AS SELECT 7 AS n", dbname="shop")
    first = region.create_snapshot(name, Tags=[{"Key": "for", "Value": "test"}])
    region.query(shown["Endpoint"], "UPDATE kept SET n = 8", dbname="shop")
    (found,) = rds.describe_db_cluster_snapshots(DBClusterSnapshotIdentifier=first)["DBClusterSnapshots"]
    assert (found["SnapshotType"], found["PercentProgress"]) == ("manual", 100)
    assert found["DBClusterIdentifier"] == name
    assert found["MasterUsername"] == MASTER_USERNAME
    assert found["StorageEncrypted"] is True
    assert found["KmsKeyId"] == shown["KmsKeyId"]
    assert found["TagList"] == [{"Key": "for", "Value": "test"}]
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
    for source, wanted in ((copy, 7), (final, 8)):
        restored = unique_name("r")
        made = rds.restore_db_cluster_from_snapshot(
            DBClusterIdentifier=restored, SnapshotIdentifier=source, Engine="aurora-postgresql"
        )["DBCluster"]
        assert made["Status"] == "creating"
        assert (made["StorageEncrypted"], made["KmsKeyId"]) == (True, shown["KmsKeyId"])
        assert made["DatabaseName"] == "shop"
        endpoint = region.finish_restore(restored)
        assert region.query(endpoint, "SELECT n FROM kept", dbname="shop") == [(wanted,)]
        rds.delete_db_cluster_snapshot(DBClusterSnapshotIdentifier=source)
    assert not list((region.home.bucket / "snapshots").iterdir())


def volume_bytes(region: LocalRegion, cluster: str) -> int:
    """How much of a cluster's volume is its own, with all that has been written so far."""
    endpoint = region.describe_cluster(cluster)["Endpoint"]
    ((written,),) = region.query(endpoint, "SELECT (pg_current_wal_insert_lsn() - '0/0')::bigint")

    def counted() -> dict[str, Any] | None:
        (found,) = [item for item in client.region_status(region.home)["clusters"] if item["id"] == cluster]
        volume: dict[str, Any] = found["volume"]
        return volume if volume["bytes_counted_to"] >= written else None

    return int((eventually(counted, "the volume is counted") or {})["bytes_used"])


@on_each_runtime
@pytest.mark.ci("long scenes")
def test_a_clone_diverges_and_costs_only_its_changes(region: LocalRegion) -> None:
    name = region.create_cluster(instances=1)
    endpoint = region.describe_cluster(name)["Endpoint"]
    # Whoever reads new rows first marks them as committed, which changes their pages too: here nobody does.
    region.query(endpoint, "CREATE TABLE big (i int PRIMARY KEY, t text) WITH (autovacuum_enabled = off)")
    region.query(endpoint, "INSERT INTO big SELECT i, repeat('x', 500) FROM generate_series(1, 8000) AS i")
    table = region.query(endpoint, "SELECT pg_table_size('big')")[0][0]
    clone = unique_name("clone")
    region.rds.restore_db_cluster_to_point_in_time(
        DBClusterIdentifier=clone,
        SourceDBClusterIdentifier=name,
        RestoreType="copy-on-write",
        UseLatestRestorableTime=True,
    )
    cloned = region.finish_restore(clone)
    assert region.describe_cluster(clone)["CloneGroupId"] == region.describe_cluster(name)["CloneGroupId"]
    whole, own = volume_bytes(region, name), volume_bytes(region, clone)
    assert whole > 7_000_000 + table, "the source counts all that it has"
    assert own < table / 4, "a clone that has just begun counts what any start of a server writes"
    region.query(cloned, "UPDATE big SET t = 'changed' WHERE i = 10")
    region.query(endpoint, "DELETE FROM big WHERE i > 4000")
    updated = volume_bytes(region, clone)
    print(f"table {table}, source {whole}, clone {own}, with a row updated {updated}")
    assert 0 < updated - own < table / 4, "a row costs its pages, and the source's changes nothing"
    assert region.query(cloned, "SELECT count(*) FROM big") == [(8000,)]
    assert region.query(endpoint, "SELECT count(*) FROM big WHERE t = 'changed'") == [(0,)]
    region.query(cloned, "UPDATE big SET t = repeat('y', 500)")
    assert volume_bytes(region, clone) > updated + table / 2, "it costs what it has changed"


@on_each_runtime
def test_a_snapshot_after_a_failover(region: LocalRegion) -> None:
    """On containers, too, whose tools see only the folder that they are given: the backup lies in another one."""
    cluster = region.create_cluster(instances=2)
    region.rds.failover_db_cluster(DBClusterIdentifier=cluster)
    region.wait_available(cluster)
    name = unique_name("snap")
    region.rds.create_db_cluster_snapshot(DBClusterIdentifier=cluster, DBClusterSnapshotIdentifier=name)
    region.rds.get_waiter("db_cluster_snapshot_available").wait(
        DBClusterSnapshotIdentifier=name, WaiterConfig={"Delay": 1, "MaxAttempts": 60}
    )
    region.rds.delete_db_cluster_snapshot(DBClusterSnapshotIdentifier=name)


def folder_of(region: LocalRegion, cluster: str) -> Path:
    return (
        region.home.data / "clusters" / str(region.describe_cluster(cluster)["DbClusterResourceId"]).lower()
    )


def is_at_work(on: Path) -> bool:
    return bool(list(processes.scan_command_lines(str(on))))


def test_a_restore_and_a_reader_that_are_being_made_are_deleted_at_once(region: LocalRegion) -> None:
    """Neither would ever be finished."""
    rds, name, restored = region.rds, region.create_cluster(instances=1), unique_name("r")
    folder, endpoint = folder_of(region, name), region.describe_cluster(name)["Endpoint"]
    region.query(endpoint, "CREATE TABLE t AS SELECT generate_series(1, 60000) AS i")
    snapshots = set(region.home.bucket.glob("snapshots/*"))
    snapshot = region.create_snapshot(name)
    (image,) = set(region.home.bucket.glob("snapshots/*")) - snapshots
    endless = max(image.glob("log/" + "?" * 24))
    endless.unlink()
    os.mkfifo(endless)
    endless.chmod(0o666)
    rds.restore_db_cluster_from_snapshot(
        DBClusterIdentifier=restored, SnapshotIdentifier=snapshot, Engine="aurora-postgresql"
    )
    unwanted = folder_of(region, restored)
    eventually(lambda: list(processes.find_postmasters(unwanted)), "a server replays")
    rds.delete_db_cluster(DBClusterIdentifier=restored, SkipFinalSnapshot=True, DeleteAutomatedBackups=False)

    def names(items: str, key: str, found: dict[str, Any]) -> set[str]:
        return {item[key] for item in found[items]}

    eventually(
        lambda: restored not in names("DBClusters", "DBClusterIdentifier", rds.describe_db_clusters()),
        "the cluster is gone",
    )
    assert not unwanted.exists()
    assert not is_at_work(unwanted)
    backups = rds.describe_db_cluster_automated_backups()
    assert restored not in names("DBClusterAutomatedBackups", "DBClusterIdentifier", backups)
    rds.delete_db_cluster_snapshot(DBClusterSnapshotIdentifier=snapshot)

    # The reader has to be a copy of the writer, and that waits for a checkpoint.
    birth = folder / "volume" / "birth.json"
    birth.write_text(json.dumps({**json.loads(birth.read_text()), "first_log": ""}))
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
        eventually(lambda: is_at_work(copy), "the writer is being copied")
        rds.delete_db_instance(DBInstanceIdentifier=f"{name}-2")
        eventually(lambda: f"{name}-2" not in region.describe_instances(name), "the reader is gone")
        assert not is_at_work(copy)
    finally:
        checkpointer.resume()
    assert region.query(endpoint, "SELECT count(*) FROM t") == [(60000,)]

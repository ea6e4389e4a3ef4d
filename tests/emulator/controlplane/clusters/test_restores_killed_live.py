"""Tests that a region that is killed during snapshots and restores completes them after a restart."""

import os
import threading
import time
from typing import Any

import pytest
from botocore.exceptions import BotoCoreError, ClientError
from botocore.parsers import ResponseParserError

from support.live.region import LocalRegion, delete_cluster, eventually, start_local_region, unique_name
from support.random_seed import seeded_random

KILLS = int(os.environ.get("AURORA_LAB_KILLS", "12")) // 4


@pytest.mark.slow
def test_accepted_snapshots_and_restores_complete_after_region_is_killed() -> None:
    rng = seeded_random()
    with start_local_region() as region:
        name = region.create_cluster(instances=1)
        endpoint = region.describe_cluster(name)["Endpoint"]
        region.query(endpoint, "CREATE TABLE t AS SELECT generate_series(1, 20000) AS i")
        for attempt in range(KILLS):
            accepted: list[str] = []

            def request_copies(accepted: list[str] = accepted) -> None:
                try:
                    snapshot, restored, clone = unique_name("s"), unique_name("r"), unique_name("c")
                    region.rds.create_db_cluster_snapshot(
                        DBClusterSnapshotIdentifier=snapshot, DBClusterIdentifier=name
                    )
                    accepted.append(snapshot)
                    latest: dict[str, Any] = {
                        "SourceDBClusterIdentifier": name,
                        "UseLatestRestorableTime": True,
                    }
                    region.rds.restore_db_cluster_to_point_in_time(DBClusterIdentifier=restored, **latest)
                    accepted.append(restored)
                    region.rds.restore_db_cluster_to_point_in_time(
                        DBClusterIdentifier=clone, RestoreType="copy-on-write", **latest
                    )
                    accepted.append(clone)
                except ClientError, BotoCoreError, ResponseParserError, OSError:
                    pass  # The region was killed. Only requests accepted before that count.

            thread = threading.Thread(target=request_copies)
            thread.start()
            time.sleep(rng.uniform(0.0, 0.6))  # The random delay chooses the time of the kill.
            region.kill()
            thread.join(60)
            region.start()
            verify_and_delete(region, accepted, f"moment {attempt}")
        # The continuous backup still works.
        region.wait_available(name)
        region.query(endpoint, "INSERT INTO t VALUES (0)")
        last = unique_name("last")
        region.rds.restore_db_cluster_to_point_in_time(
            DBClusterIdentifier=last, SourceDBClusterIdentifier=name, UseLatestRestorableTime=True
        )
        region.wait_available(last)
        region.add_instance(last, f"{last}-1")
        assert region.query_with_retry(
            region.describe_cluster(last)["Endpoint"], "SELECT count(*) FROM t"
        ) == [(20001,)]


def verify_and_delete(region: LocalRegion, accepted: list[str], label: str) -> None:
    """Assert that the accepted requests completed, and that deleting their results leaves no files."""
    rds, bucket = region.rds, region.home.bucket

    def snapshots() -> dict[str, str]:
        items = rds.describe_db_cluster_snapshots(SnapshotType="manual")["DBClusterSnapshots"]
        return {item["DBClusterSnapshotIdentifier"]: item["Status"] for item in items}

    eventually(lambda: set(snapshots().values()) <= {"available"}, f"all snapshots are available: {label}")
    assert {name for name in accepted if name.startswith("s-")} <= set(snapshots()), label
    clusters = [item["DBClusterIdentifier"] for item in rds.describe_db_clusters()["DBClusters"]]
    assert {name for name in accepted if not name.startswith("s-")} <= set(clusters), label
    for cluster in clusters:
        region.wait_available(cluster)
        if cluster.startswith(("r-", "c-")) and cluster in accepted:
            region.add_instance(cluster, f"{cluster}-1")
            endpoint = region.describe_cluster(cluster)["Endpoint"]
            assert region.query_with_retry(endpoint, "SELECT count(*) FROM t") == [(20000,)], label
    for cluster in clusters:
        if region.describe_cluster(cluster)["DBClusterMembers"] == [] or cluster in accepted:
            delete_cluster(region, cluster)
            rds.get_waiter("db_cluster_deleted").wait(DBClusterIdentifier=cluster)
    for snapshot in snapshots():
        rds.delete_db_cluster_snapshot(DBClusterSnapshotIdentifier=snapshot)
    leftovers = [str(path) for kind in ("restores", "snapshots") for path in (bucket / kind).glob("*")]
    assert leftovers == [], label

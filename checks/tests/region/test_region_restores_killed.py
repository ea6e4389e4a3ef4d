"""`kill -9` of the region while it makes snapshots and restores: started again, it finishes what it has promised."""

from __future__ import annotations

import os
import threading
import time
from typing import Any

import pytest
from botocore.exceptions import BotoCoreError, ClientError
from botocore.parsers import ResponseParserError

from support.live.region import LocalRegion, delete_cluster, eventually, start_local_region, unique_name
from support.random_seed import seeded_random

MOMENTS = int(os.environ.get("AURORA_LAB_KILLS", "12")) // 4
"""How many moments are tried."""


@pytest.mark.ci("servers and regions killed at random moments")
def test_killed_in_the_middle_it_finishes_its_snapshots_and_restores() -> None:
    moments = seeded_random()
    with start_local_region() as region:
        name = region.create_cluster(instances=1)
        endpoint = region.describe_cluster(name)["Endpoint"]
        region.query(endpoint, "CREATE TABLE t AS SELECT generate_series(1, 20000) AS i")
        for moment in range(MOMENTS):
            promised: list[str] = []

            def ask_for_much(promised: list[str] = promised) -> None:
                try:
                    made, restored, clone = unique_name("s"), unique_name("r"), unique_name("c")
                    region.rds.create_db_cluster_snapshot(
                        DBClusterSnapshotIdentifier=made, DBClusterIdentifier=name
                    )
                    promised.append(made)
                    latest: dict[str, Any] = {
                        "SourceDBClusterIdentifier": name,
                        "UseLatestRestorableTime": True,
                    }
                    region.rds.restore_db_cluster_to_point_in_time(DBClusterIdentifier=restored, **latest)
                    promised.append(restored)
                    region.rds.restore_db_cluster_to_point_in_time(
                        DBClusterIdentifier=clone, RestoreType="copy-on-write", **latest
                    )
                    promised.append(clone)
                except (ClientError, BotoCoreError, ResponseParserError, OSError):
                    pass  # Killed in the middle: what was promised until then counts.

            working = threading.Thread(target=ask_for_much)
            working.start()
            time.sleep(moments.uniform(0.0, 0.6))  # The moment is the experiment, not a wait for something.
            region.kill()
            working.join(60)
            region.start()
            check(region, promised, f"moment {moment}")
        # The backup itself has gone on.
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


def check(region: LocalRegion, promised: list[str], what: str) -> None:
    """What was promised is there, and nothing else is left of it."""
    rds, bucket = region.rds, region.home.bucket

    def snapshots() -> dict[str, str]:
        found = rds.describe_db_cluster_snapshots(SnapshotType="manual")["DBClusterSnapshots"]
        return {item["DBClusterSnapshotIdentifier"]: item["Status"] for item in found}

    eventually(lambda: set(snapshots().values()) <= {"available"}, f"snapshots are made: {what}")
    assert {name for name in promised if name.startswith("s-")} <= set(snapshots()), what
    clusters = [item["DBClusterIdentifier"] for item in rds.describe_db_clusters()["DBClusters"]]
    assert {name for name in promised if not name.startswith("s-")} <= set(clusters), what
    for cluster in clusters:
        region.wait_available(cluster)
        if cluster.startswith(("r-", "c-")) and cluster in promised:
            region.add_instance(cluster, f"{cluster}-1")
            endpoint = region.describe_cluster(cluster)["Endpoint"]
            assert region.query_with_retry(endpoint, "SELECT count(*) FROM t") == [(20000,)], what
    for cluster in clusters:
        if region.describe_cluster(cluster)["DBClusterMembers"] == [] or cluster in promised:
            delete_cluster(region, cluster)
            rds.get_waiter("db_cluster_deleted").wait(DBClusterIdentifier=cluster)
    for snapshot in snapshots():
        rds.delete_db_cluster_snapshot(DBClusterSnapshotIdentifier=snapshot)
    left = [str(path) for kind in ("restores", "snapshots") for path in (bucket / kind).glob("*")]
    assert left == [], what

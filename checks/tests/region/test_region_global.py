"""Aurora Global Database: two Regions, one of which writes (FACTS 9)."""

from __future__ import annotations

import random
import time
from collections.abc import Iterator

import pytest
from botocore.exceptions import ClientError

from aurora_lab.course.region_view import RegionView
from aurora_lab.emulator.client import client
from support import marks
from support.live.global_database import HOME_REGION, OTHER_REGION, GlobalDatabase
from support.live.region import LocalRegion, eventually, start_local_region
from support.live.write_checker import WriteChecker


@pytest.fixture(scope="module")
def lab() -> Iterator[LocalRegion]:
    """A lab of its own: what its tests leave goes with it."""
    with start_local_region() as region:
        yield region


def test_a_secondary_follows_and_refuses_writes(lab: LocalRegion) -> None:
    two = GlobalDatabase(lab)
    two.add_secondary(instance=False)
    lab.query(two.endpoint, "INSERT INTO paid VALUES (1)")
    headless = two.describe_cluster(OTHER_REGION)
    assert (headless["Status"], headless["DBClusterMembers"]) == ("available", [])
    with pytest.raises(ClientError, match="no instance"):
        two.switch_over(OTHER_REGION)
    two.add_secondary_instance()
    lab.query(two.writer, "INSERT INTO paid VALUES (2)")
    two.wait_for_rows(OTHER_REGION, {1, 2})
    with pytest.raises(Exception, match="read-only transaction") as refused:
        lab.query(headless["ReaderEndpoint"], "INSERT INTO paid VALUES (3)")
    assert getattr(refused.value, "sqlstate", None) == "25006"
    with pytest.raises(Exception, match="a secondary cluster has no storage nodes"):
        lab.query(headless["ReaderEndpoint"], "SELECT aurora_inject_disk_failure(100, 0, true, 1)")
    assert "secondary" in lab.connection_error(headless["Endpoint"])
    members = {
        item["DBClusterArn"].split(":")[3]: item
        for item in two.describe_global_cluster(HOME_REGION)["GlobalClusterMembers"]
    }
    assert members[HOME_REGION]["IsWriter"]
    assert members[HOME_REGION]["Readers"] == [members[OTHER_REGION]["DBClusterArn"]]
    assert members[OTHER_REGION]["SynchronizationStatus"] == "connected"
    there = RegionView.from_home(lab.home).in_region(OTHER_REGION)
    assert there.sql(f"{two.name}-away", "SELECT count(*) FROM paid") == [(2,)]
    status = "SELECT aws_region, durability_lag_in_msec = -1 FROM aurora_global_db_status() ORDER BY 1"
    eventually(lambda: len(lab.query(headless["ReaderEndpoint"], status)) == 2, "the lag is published")
    assert lab.query(two.writer, status) == [(OTHER_REGION, False), (HOME_REGION, True)]
    with pytest.raises(ClientError, match="scoped to a valid Region"):
        two.rds("mars-1").describe_db_clusters()
    assert two.rds("us-east-1").describe_db_clusters()["DBClusters"] == []  # the Region of most tutorials


@pytest.mark.ci("servers and regions killed at random moments")
def test_switchovers_lose_nothing_whenever_the_region_is_killed(lab: LocalRegion) -> None:
    """There and back; the process dies at some moment of each, and a client goes on writing."""
    two = GlobalDatabase(lab)
    two.add_secondary()
    payer = WriteChecker(lab, two.endpoint, "paid")
    with payer.writing():
        for to in (OTHER_REGION, HOME_REGION):
            payer.wait_for_commits()
            two.switch_over(to)
            time.sleep(moment := random.uniform(0.0, 1.5))
            lab.kill()
            lab.start()
            eventually(two.is_in_sync, f"all is well after a kill {moment:.3f} s into a switchover")
            if two.primary_region() != to:
                # The target had not streamed again in time: it was cancelled, and may be repeated.
                two.switch_over(to)
                eventually(lambda to=to: two.is_in_sync() and two.primary_region() == to, f"{to} writes")
        payer.wait_for_commits()
    assert payer.find_violations() == []
    two.wait_for_rows(OTHER_REGION, {number for (number,) in lab.query(two.writer, "TABLE paid")})


@pytest.mark.ci("long scenes")
def test_a_failover_loses_what_was_on_its_way_and_a_snapshot_keeps_it(lab: LocalRegion) -> None:
    two = GlobalDatabase(lab)
    two.add_secondary()
    lab.query(two.writer, "INSERT INTO paid VALUES (1)")
    two.wait_for_rows(OTHER_REGION, {1})
    client.call_lab_api(lab.home, "global-lag", {"milliseconds": 20_000})
    try:
        lab.query(two.writer, "INSERT INTO paid VALUES (2)")
        two.inject_fault("region", HOME_REGION, "kill")
        with pytest.raises(ClientError, match="is down"):
            two.describe_cluster(HOME_REGION)
        target = {
            "GlobalClusterIdentifier": two.name,
            "TargetDbClusterIdentifier": two.describe_cluster(OTHER_REGION)["DBClusterArn"],
        }
        away = two.rds(OTHER_REGION)
        with pytest.raises(away.exceptions.InvalidGlobalClusterStateFault):
            away.failover_global_cluster(**target)  # Without AllowDataLoss it is a switchover.
        away.failover_global_cluster(**target, AllowDataLoss=True)
        eventually(lambda: two.describe_global_cluster()["Status"] == "available", "the failover is over")
        lab.query(two.endpoint, "INSERT INTO paid VALUES (3)")
        assert two.read_rows(OTHER_REGION) == {1, 3}
        old = next(
            item for item in two.describe_global_cluster()["GlobalClusterMembers"] if not item["IsWriter"]
        )
        with pytest.raises(away.exceptions.InvalidGlobalClusterStateFault, match="resynchronized"):
            away.remove_from_global_cluster(
                GlobalClusterIdentifier=two.name, DbClusterIdentifier=old["DBClusterArn"]
            )
    finally:
        client.call_lab_api(lab.home, "global-lag", {"milliseconds": 100})
        two.inject_fault("region", HOME_REGION, "undo")
    eventually(two.is_in_sync, "the old primary follows")
    two.wait_for_rows(HOME_REGION, {1, 3})
    snapshots = two.rds(HOME_REGION).describe_db_cluster_snapshots(DBClusterIdentifier=two.name)[
        "DBClusterSnapshots"
    ]
    (kept,) = [item["DBClusterSnapshotIdentifier"] for item in snapshots if item["SnapshotType"] == "manual"]
    lab.rds.restore_db_cluster_from_snapshot(
        DBClusterIdentifier=f"{two.name}-old", SnapshotIdentifier=kept, Engine="aurora-postgresql"
    )
    lab.rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier=f"{two.name}-old")
    lab.add_instance(f"{two.name}-old", f"{two.name}-old-1")
    assert lab.query(lab.describe_cluster(f"{two.name}-old")["Endpoint"], "TABLE paid ORDER BY n") == [
        (1,),
        (2,),
    ]


@marks.clusters
def test_a_snapshot_is_restored_in_another_region(lab: LocalRegion) -> None:
    two = GlobalDatabase(lab)
    home, away = two.rds(HOME_REGION), two.rds(OTHER_REGION)
    lab.query(two.writer, "INSERT INTO paid VALUES (1)")
    name = f"{two.name}-moved"
    made = home.create_db_cluster_snapshot(DBClusterSnapshotIdentifier=name, DBClusterIdentifier=two.name)
    home.get_waiter("db_cluster_snapshot_available").wait(DBClusterSnapshotIdentifier=name)
    away.copy_db_cluster_snapshot(
        SourceDBClusterSnapshotIdentifier=made["DBClusterSnapshot"]["DBClusterSnapshotArn"],
        TargetDBClusterSnapshotIdentifier=name,
        SourceRegion=HOME_REGION,
    )
    away.get_waiter("db_cluster_snapshot_available").wait(DBClusterSnapshotIdentifier=name)
    home.delete_db_cluster_snapshot(DBClusterSnapshotIdentifier=name)
    away.restore_db_cluster_from_snapshot(
        DBClusterIdentifier=name, SnapshotIdentifier=name, Engine="aurora-postgresql"
    )
    away.get_waiter("db_cluster_available").wait(DBClusterIdentifier=name)
    away.create_db_instance(
        DBInstanceIdentifier=name,
        DBClusterIdentifier=name,
        Engine="aurora-postgresql",
        DBInstanceClass="db.r6g.large",
    )
    away.get_waiter("db_instance_available").wait(DBInstanceIdentifier=name)
    (moved,) = away.describe_db_clusters(DBClusterIdentifier=name)["DBClusters"]
    lab.query(moved["Endpoint"], "INSERT INTO paid VALUES (2)")
    assert lab.query(moved["Endpoint"], "TABLE paid ORDER BY n") == [(1,), (2,)]
    assert lab.query(two.writer, "TABLE paid") == [(1,)]


@marks.clusters
def test_a_removed_secondary_writes_by_itself(lab: LocalRegion) -> None:
    two = GlobalDatabase(lab)
    two.add_secondary()
    home, away = two.rds(HOME_REGION), two.rds(OTHER_REGION)
    arns = {region: two.describe_cluster(region)["DBClusterArn"] for region in (HOME_REGION, OTHER_REGION)}
    with pytest.raises(away.exceptions.InvalidDBClusterStateFault, match="part of a global cluster"):
        away.delete_db_cluster(DBClusterIdentifier=two.name, SkipFinalSnapshot=True)
    with pytest.raises(home.exceptions.InvalidGlobalClusterStateFault, match="primary"):
        home.remove_from_global_cluster(
            GlobalClusterIdentifier=two.name, DbClusterIdentifier=arns[HOME_REGION]
        )
    with pytest.raises(home.exceptions.InvalidGlobalClusterStateFault, match="not empty"):
        home.delete_global_cluster(GlobalClusterIdentifier=two.name)
    away.remove_from_global_cluster(GlobalClusterIdentifier=two.name, DbClusterIdentifier=arns[OTHER_REGION])
    away.get_waiter("db_cluster_available").wait(DBClusterIdentifier=two.name)
    # For a moment, its endpoint is still a secondary's.
    lab.query_with_retry(
        two.describe_cluster(OTHER_REGION)["Endpoint"], "INSERT INTO paid VALUES (1) RETURNING 1"
    )
    assert lab.query(two.writer, "TABLE paid") == []
    home.remove_from_global_cluster(GlobalClusterIdentifier=two.name, DbClusterIdentifier=arns[HOME_REGION])
    home.delete_global_cluster(GlobalClusterIdentifier=two.name)
    with pytest.raises(away.exceptions.GlobalClusterNotFoundFault):
        two.describe_global_cluster()
    lab.query(two.writer, "INSERT INTO paid VALUES (2)")

"""Aurora Global Database on real servers: replication, switchover, failover and detaching (FACTS 9)."""

import random
import time
from collections.abc import Iterator

import pytest
from botocore.exceptions import ClientError

from aurora_lab.course.region_view import RegionView
from aurora_lab.emulator.client import client
from support.live.global_database import HOME_REGION, OTHER_REGION, GlobalDatabase
from support.live.region import LocalRegion, eventually, start_local_region
from support.live.write_checker import WriteChecker


@pytest.fixture(scope="module")
def lab() -> Iterator[LocalRegion]:
    """A private region, so that these tests needn't delete their clusters."""
    with start_local_region() as region:
        yield region


@pytest.mark.extended
def test_secondary_replicates_reports_lag_and_rejects_writes(lab: LocalRegion) -> None:
    database = GlobalDatabase(lab)
    database.add_secondary(instance=False)
    lab.query(database.endpoint, "INSERT INTO paid VALUES (1)")
    headless = database.describe_cluster(OTHER_REGION)
    assert (headless["Status"], headless["DBClusterMembers"]) == ("available", [])
    with pytest.raises(ClientError, match="no available instance"):
        database.switch_over(OTHER_REGION)
    database.add_secondary_instance()
    lab.query(database.writer, "INSERT INTO paid VALUES (2)")
    database.wait_for_rows(OTHER_REGION, {1, 2})
    with pytest.raises(Exception, match="read-only transaction") as caught:
        lab.query(headless["ReaderEndpoint"], "INSERT INTO paid VALUES (3)")
    assert getattr(caught.value, "sqlstate", None) == "25006"
    with pytest.raises(Exception, match="a secondary cluster has no storage nodes"):
        lab.query(headless["ReaderEndpoint"], "SELECT aurora_inject_disk_failure(100, 0, true, 1)")
    assert "secondary" in lab.connection_error(headless["Endpoint"])
    members = {
        item["DBClusterArn"].split(":")[3]: item
        for item in database.describe_global_cluster(HOME_REGION)["GlobalClusterMembers"]
    }
    assert members[HOME_REGION]["IsWriter"]
    assert members[HOME_REGION]["Readers"] == [members[OTHER_REGION]["DBClusterArn"]]
    assert members[OTHER_REGION]["SynchronizationStatus"] == "connected"
    other_view = RegionView.from_home(lab.home).in_region(OTHER_REGION)
    assert other_view.sql(f"{database.name}-away", "SELECT count(*) FROM paid") == [(2,)]
    status = "SELECT aws_region, durability_lag_in_msec = -1 FROM aurora_global_db_status() ORDER BY 1"
    eventually(lambda: len(lab.query(headless["ReaderEndpoint"], status)) == 2, "the lag is published")
    assert lab.query(database.writer, status) == [(OTHER_REGION, False), (HOME_REGION, True)]
    with pytest.raises(ClientError, match="scoped to a valid Region"):
        database.rds("mars-1").describe_db_clusters()
    # Most tutorials use us-east-1, so that Region must work.
    assert database.rds("us-east-1").describe_db_clusters()["DBClusters"] == []


@pytest.mark.slow
def test_region_killed_during_switchover_loses_no_acknowledged_write(lab: LocalRegion) -> None:
    """Switch over and back while a client writes, with a kill at a random moment of each switchover."""
    database = GlobalDatabase(lab)
    database.add_secondary()
    checker = WriteChecker(lab, database.endpoint, "paid")
    with checker.writing():
        for target_region in (OTHER_REGION, HOME_REGION):
            checker.wait_for_commits()
            database.switch_over(target_region)
            time.sleep(moment := random.uniform(0.0, 1.5))
            lab.kill()
            lab.start()
            eventually(
                database.is_in_sync, f"the Regions are in sync after a kill {moment:.3f} s into a switchover"
            )
            if database.primary_region() != target_region:
                # The switchover was canceled because the target didn't resume streaming in time. Retry it.
                database.switch_over(target_region)
                eventually(
                    lambda target_region=target_region: (
                        database.is_in_sync() and database.primary_region() == target_region
                    ),
                    f"{target_region} is the primary Region",
                )
        checker.wait_for_commits()
    assert checker.find_violations() == []
    database.wait_for_rows(OTHER_REGION, {number for (number,) in lab.query(database.writer, "TABLE paid")})


@pytest.mark.extended
def test_failover_loses_unreplicated_writes_but_saves_them_in_snapshot(lab: LocalRegion) -> None:
    database = GlobalDatabase(lab)
    database.add_secondary()
    lab.query(database.writer, "INSERT INTO paid VALUES (1)")
    database.wait_for_rows(OTHER_REGION, {1})
    client.call_lab_api(lab.home, "global-lag", {"milliseconds": 20_000})
    try:
        lab.query(database.writer, "INSERT INTO paid VALUES (2)")
        database.inject_fault("region", HOME_REGION, "kill")
        with pytest.raises(ClientError, match="is down"):
            database.describe_cluster(HOME_REGION)
        target = {
            "GlobalClusterIdentifier": database.name,
            "TargetDbClusterIdentifier": database.describe_cluster(OTHER_REGION)["DBClusterArn"],
        }
        other_rds = database.rds(OTHER_REGION)
        with pytest.raises(other_rds.exceptions.InvalidGlobalClusterStateFault):
            other_rds.failover_global_cluster(**target)  # Without AllowDataLoss it is a switchover.
        other_rds.failover_global_cluster(**target, AllowDataLoss=True)
        eventually(
            lambda: database.describe_global_cluster()["Status"] == "available", "the failover is over"
        )
        lab.query(database.endpoint, "INSERT INTO paid VALUES (3)")
        assert database.read_rows(OTHER_REGION) == {1, 3}
        old_primary = next(
            item
            for item in database.describe_global_cluster()["GlobalClusterMembers"]
            if not item["IsWriter"]
        )
        with pytest.raises(other_rds.exceptions.InvalidGlobalClusterStateFault, match="resynchronized"):
            other_rds.remove_from_global_cluster(
                GlobalClusterIdentifier=database.name, DbClusterIdentifier=old_primary["DBClusterArn"]
            )
    finally:
        client.call_lab_api(lab.home, "global-lag", {"milliseconds": 100})
        database.inject_fault("region", HOME_REGION, "undo")
    eventually(database.is_in_sync, "the old primary replicates")
    database.wait_for_rows(HOME_REGION, {1, 3})
    snapshots = database.rds(HOME_REGION).describe_db_cluster_snapshots(DBClusterIdentifier=database.name)[
        "DBClusterSnapshots"
    ]
    (snapshot_id,) = [
        item["DBClusterSnapshotIdentifier"] for item in snapshots if item["SnapshotType"] == "manual"
    ]
    lab.rds.restore_db_cluster_from_snapshot(
        DBClusterIdentifier=f"{database.name}-old", SnapshotIdentifier=snapshot_id, Engine="aurora-postgresql"
    )
    lab.rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier=f"{database.name}-old")
    lab.add_instance(f"{database.name}-old", f"{database.name}-old-1")
    assert lab.query(lab.describe_cluster(f"{database.name}-old")["Endpoint"], "TABLE paid ORDER BY n") == [
        (1,),
        (2,),
    ]


@pytest.mark.slow
def test_snapshot_copied_to_other_region_restores_independent_cluster(lab: LocalRegion) -> None:
    database = GlobalDatabase(lab)
    home_rds, other_rds = database.rds(HOME_REGION), database.rds(OTHER_REGION)
    lab.query(database.writer, "INSERT INTO paid VALUES (1)")
    name = f"{database.name}-moved"
    response = home_rds.create_db_cluster_snapshot(
        DBClusterSnapshotIdentifier=name, DBClusterIdentifier=database.name
    )
    home_rds.get_waiter("db_cluster_snapshot_available").wait(DBClusterSnapshotIdentifier=name)
    other_rds.copy_db_cluster_snapshot(
        SourceDBClusterSnapshotIdentifier=response["DBClusterSnapshot"]["DBClusterSnapshotArn"],
        TargetDBClusterSnapshotIdentifier=name,
        SourceRegion=HOME_REGION,
    )
    other_rds.get_waiter("db_cluster_snapshot_available").wait(DBClusterSnapshotIdentifier=name)
    home_rds.delete_db_cluster_snapshot(DBClusterSnapshotIdentifier=name)
    other_rds.restore_db_cluster_from_snapshot(
        DBClusterIdentifier=name, SnapshotIdentifier=name, Engine="aurora-postgresql"
    )
    other_rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier=name)
    other_rds.create_db_instance(
        DBInstanceIdentifier=name,
        DBClusterIdentifier=name,
        Engine="aurora-postgresql",
        DBInstanceClass="db.r6g.large",
    )
    other_rds.get_waiter("db_instance_available").wait(DBInstanceIdentifier=name)
    (restored,) = other_rds.describe_db_clusters(DBClusterIdentifier=name)["DBClusters"]
    lab.query(restored["Endpoint"], "INSERT INTO paid VALUES (2)")
    assert lab.query(restored["Endpoint"], "TABLE paid ORDER BY n") == [(1,), (2,)]
    assert lab.query(database.writer, "TABLE paid") == [(1,)]


@pytest.mark.slow
def test_removed_secondary_becomes_standalone_writable_cluster(lab: LocalRegion) -> None:
    database = GlobalDatabase(lab)
    database.add_secondary()
    home_rds, other_rds = database.rds(HOME_REGION), database.rds(OTHER_REGION)
    arns = {
        region: database.describe_cluster(region)["DBClusterArn"] for region in (HOME_REGION, OTHER_REGION)
    }
    with pytest.raises(other_rds.exceptions.InvalidDBClusterStateFault, match="part of a global cluster"):
        other_rds.delete_db_cluster(DBClusterIdentifier=database.name, SkipFinalSnapshot=True)
    with pytest.raises(home_rds.exceptions.InvalidGlobalClusterStateFault, match="primary"):
        home_rds.remove_from_global_cluster(
            GlobalClusterIdentifier=database.name, DbClusterIdentifier=arns[HOME_REGION]
        )
    with pytest.raises(home_rds.exceptions.InvalidGlobalClusterStateFault, match="not empty"):
        home_rds.delete_global_cluster(GlobalClusterIdentifier=database.name)
    other_rds.remove_from_global_cluster(
        GlobalClusterIdentifier=database.name, DbClusterIdentifier=arns[OTHER_REGION]
    )
    other_rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier=database.name)
    # For a moment, the endpoint still rejects connections as a secondary cluster's does, so retry.
    lab.query_with_retry(
        database.describe_cluster(OTHER_REGION)["Endpoint"], "INSERT INTO paid VALUES (1) RETURNING 1"
    )
    assert lab.query(database.writer, "TABLE paid") == []
    home_rds.remove_from_global_cluster(
        GlobalClusterIdentifier=database.name, DbClusterIdentifier=arns[HOME_REGION]
    )
    home_rds.delete_global_cluster(GlobalClusterIdentifier=database.name)
    with pytest.raises(other_rds.exceptions.GlobalClusterNotFoundFault):
        database.describe_global_cluster()
    lab.query(database.writer, "INSERT INTO paid VALUES (2)")


@pytest.mark.slow
def test_secondary_serves_reads_after_restart_during_outage_and_then_follows_again() -> None:
    with start_local_region() as lab:
        database = GlobalDatabase(lab)
        database.add_secondary()
        lab.query(database.writer, "INSERT INTO paid VALUES (1)")
        database.wait_for_rows(OTHER_REGION, {1})
        database.inject_fault("region", HOME_REGION, "kill")
        client.stop_region(lab.home)
        lab.start()
        readers = database.describe_cluster(OTHER_REGION)["ReaderEndpoint"]
        eventually(lambda: not lab.connection_error(readers), "the secondary accepts connections", 60.0)
        assert database.read_rows(OTHER_REGION) == {1}

        database.inject_fault("region", HOME_REGION, "undo")
        eventually(lambda: not lab.connection_error(database.writer), "the primary is back", 60.0)
        lab.query(database.writer, "INSERT INTO paid VALUES (2)")
        database.wait_for_rows(OTHER_REGION, {1, 2})

"""Switchover, failover and removal of a global database's clusters, on fake servers (FACTS 9.6 to 9.16)."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.global_databases import lag_monitor
from support.fakes.health_checks import inject, speed_up_health_checks, wait_for_health_checks
from support.fakes.physical_replication import END_OF_WAL, FakeGlobalPlane
from support.fakes.region import OTHER_REGION, FakeRegion, start_two_fake_regions
from support.waiting import eventually

pytestmark = pytest.mark.extended

WORLD = {"GlobalClusterIdentifier": "world"}
SHOP = "arn:aws:rds:us-west-2:123456789012:cluster:shop"
FAR = f"arn:aws:rds:{OTHER_REGION}:123456789012:cluster:far"
INVALID_STATE = "InvalidGlobalClusterStateFault"
Regions = tuple[FakeRegion, FakeRegion]


@pytest.fixture
def regions(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Regions]:
    """The primary `shop` is in the first, and the secondary `far` in the other. Each has one instance."""
    speed_up_health_checks(monkeypatch)
    monkeypatch.setattr(lag_monitor, "POLL_SECONDS", 0.05)
    monkeypatch.setattr(FakeRegion, "cluster_plane_class", FakeGlobalPlane)
    with start_two_fake_regions(tmp_path) as (home, far):
        home.create_cluster("shop", DatabaseName="orders")
        home.rds("CreateGlobalCluster", **WORLD, SourceDBClusterIdentifier=SHOP)
        far.rds("CreateDBCluster", **WORLD, DBClusterIdentifier="far", Engine="aurora-postgresql")
        far.add_instance("far", "far-1")
        far.wait_for_status("far")
        yield home, far


def describe(region: FakeRegion) -> dict[str, Any]:
    return region.rds("DescribeGlobalClusters", **WORLD)["GlobalClusters"][0]


def members(region: FakeRegion) -> dict[str, tuple[bool, str]]:
    return {
        item["DBClusterArn"]: (item["IsWriter"], item["SynchronizationStatus"])
        for item in describe(region)["GlobalClusterMembers"]
    }


def writers(region: FakeRegion, cluster: str) -> list[str]:
    return region.dns_zone.instances(region.describe_cluster(cluster)["Endpoint"])


def test_secondary_has_the_primarys_database_and_only_readers(regions: Regions) -> None:
    home, far = regions
    secondary = far.describe_cluster("far")
    assert (secondary["MasterUsername"], secondary["DatabaseName"]) == ("teacher", "orders")
    assert (writers(far, "far"), far.dns_zone.instances(secondary["ReaderEndpoint"])) == ([], ["far-1"])
    assert far.cluster_plane("far").upstream is home.cluster_plane("shop")
    assert members(far) == {SHOP: (True, "connected"), FAR: (False, "connected")}
    assert [item["Readers"] for item in describe(home)["GlobalClusterMembers"]] == [[FAR], []]
    assert home.dns_zone.instances(describe(home)["Endpoint"]) == ["shop-1"]
    far.wait_for_event("far", "DB cluster created.", "db-cluster")


def test_neither_member_can_be_stopped_upgraded_or_deleted(regions: Regions) -> None:
    requests = {
        "StopDBCluster": {},
        "ModifyDBCluster": {"EngineVersion": "18", "AllowMajorVersionUpgrade": True},
        "DeleteDBCluster": {"SkipFinalSnapshot": True},
    }
    for region, name in zip(regions, ("shop", "far"), strict=True):
        for operation, params in requests.items():
            assert "global" in region.rds.expect_error(operation, DBClusterIdentifier=name, **params)[1]


@pytest.mark.essential
def test_switchover_swaps_the_roles_and_can_be_reversed(regions: Regions) -> None:
    home, far = regions
    for (old_region, old, old_arn), (new_region, new, new_arn) in [
        ((home, "shop", SHOP), (far, "far", FAR)),
        ((far, "far", FAR), (home, "shop", SHOP)),
    ]:
        old_writer = old_region.server(f"{old}-1")
        home.rds("SwitchoverGlobalCluster", **WORLD, TargetDbClusterIdentifier=new_arn)
        switchover = f"Global switchover to DB cluster {new} in Region {new_region.name}"
        old_region.wait_for_event(old, f"{switchover} finished.", "db-cluster")
        old_region.wait_for_status(old)
        new_region.wait_for_status(new)
        assert (describe(home)["Status"], describe(home).get("FailoverState")) == ("available", None)
        assert members(home) == {new_arn: (True, "connected"), old_arn: (False, "connected")}
        assert (writers(new_region, new), writers(old_region, old)) == ([f"{new}-1"], [])
        assert home.dns_zone.instances(describe(home)["Endpoint"]) == [f"{new}-1"]
        assert old_region.cluster_plane(old).upstream is new_region.cluster_plane(new)
        assert not old_writer.is_running()
        old_events = old_region.event_messages(old, "db-cluster")
        assert f"{switchover} started." in old_events
        assert (
            f"Old primary DB cluster {old} in Region {old_region.name} successfully shut down." in old_events
        )
        new_region.wait_for_event(
            new, f"New primary DB cluster {new} in Region {new_region.name}", "db-cluster"
        )
        assert old_region.rds("DescribeDBClusterSnapshots", SnapshotType="manual")["DBClusterSnapshots"] == []


def test_switchover_to_a_secondary_that_does_not_catch_up_is_canceled(regions: Regions) -> None:
    home, far = regions
    writer = home.server("shop-1")
    far.cluster_plane("far").is_streaming = False
    home.rds("FailoverGlobalCluster", **WORLD, TargetDbClusterIdentifier=FAR)
    home.wait_for_event("shop", f"DB cluster far in Region {OTHER_REGION} is cancelled.", "db-cluster")
    eventually(lambda: describe(home)["Status"] == "available", "the global database is available")
    assert home.statuses("shop") == far.statuses("far") == {"available"}
    assert members(home) == {SHOP: (True, "connected"), FAR: (False, "pending-resync")}
    assert home.server("shop-1") is writer


def test_switchover_in_progress_is_described_and_blocks_other_changes(regions: Regions) -> None:
    home, far = regions
    home.stop_reconciling()
    far.stop_reconciling()
    error = home.rds.expect_error("SwitchoverGlobalCluster", **WORLD, TargetDbClusterIdentifier=SHOP)
    assert error[0] == "InvalidParameterCombination"
    started = home.rds("SwitchoverGlobalCluster", **WORLD, TargetDbClusterIdentifier=FAR)["GlobalCluster"]
    assert started["Status"] == "switching-over"
    assert started["FailoverState"] == {
        "Status": "pending",
        "FromDbClusterArn": SHOP,
        "ToDbClusterArn": FAR,
        "IsDataLossAllowed": False,
    }
    assert (home.describe_cluster("shop")["Status"], far.describe_cluster("far")["Status"]) == (
        "modifying",
        "promoting",
    )
    for action, params in {
        "FailoverGlobalCluster": {"TargetDbClusterIdentifier": FAR, "AllowDataLoss": True},
        "RemoveFromGlobalCluster": {"DbClusterIdentifier": FAR},
        "ModifyGlobalCluster": {"DeletionProtection": True},
    }.items():
        assert home.rds.expect_error(action, **WORLD, **params)[0] == INVALID_STATE


def test_lost_region_returns_as_a_secondary_with_a_snapshot_of_its_old_volume(regions: Regions) -> None:
    home, far = regions
    inject(home, "region", home.name, "kill")
    wait_for_health_checks(far.server("far-1"))
    assert members(far) == {SHOP: (True, "connected"), FAR: (False, "pending-resync")}
    assert (
        far.rds.expect_error("SwitchoverGlobalCluster", **WORLD, TargetDbClusterIdentifier=FAR)[0]
        == INVALID_STATE
    )

    far.rds("FailoverGlobalCluster", **WORLD, TargetDbClusterIdentifier=FAR, AllowDataLoss=True)
    far.wait_for_event(
        "far", f"Global failover to DB cluster far in Region {OTHER_REGION} completed.", "db-cluster"
    )
    assert members(far) == {FAR: (True, "connected"), SHOP: (False, "pending-resync")}
    assert (describe(far)["Status"], home.server("shop-1")) == ("available", None)
    assert far.dns_zone.instances(describe(far)["Endpoint"]) == ["far-1"]
    assert (
        far.rds.expect_error("RemoveFromGlobalCluster", **WORLD, DbClusterIdentifier=SHOP)[0] == INVALID_STATE
    )

    home.cluster_plane("shop").export_image = lambda *_: None  # The real one needs no writer.
    inject(home, "region", home.name, "undo")
    home.wait_for_event("shop", "Finished resynchronizing members of DB cluster shop", "db-cluster")
    home.wait_for_status("shop")
    assert (members(home)[SHOP], writers(home, "shop")) == ((False, "connected"), [])
    (snapshot,) = home.rds("DescribeDBClusterSnapshots", SnapshotType="manual")["DBClusterSnapshots"]
    assert snapshot["DBClusterSnapshotIdentifier"].startswith("rds:unplanned-global-failover-shop-")
    assert snapshot["Status"] == "available"


def test_secondary_is_connected_again_when_the_network_is_back(regions: Regions) -> None:
    home, _ = regions
    for action, status in (("cut", "pending-resync"), ("undo", "connected")):
        inject(home, "network", OTHER_REGION, action)
        assert members(home)[FAR] == (False, status)


def test_secondary_that_is_too_far_behind_is_copied_again(regions: Regions) -> None:
    _, far = regions
    plane = far.cluster_plane("far")
    plane.is_broken = True
    eventually(lambda: plane.copies == 2, "the storage is copied again")
    far.wait_for_event("far", "is being rebuilt", "db-cluster")


def test_removed_secondary_gets_a_writer_and_the_primary_goes_last(regions: Regions) -> None:
    home, far = regions
    assert (
        home.rds.expect_error("RemoveFromGlobalCluster", **WORLD, DbClusterIdentifier=SHOP)[0]
        == INVALID_STATE
    )
    home.rds("RemoveFromGlobalCluster", **WORLD, DbClusterIdentifier=FAR)
    eventually(lambda: writers(far, "far"), "the cluster has a writer")
    far.wait_for_status("far")
    assert (far.writer_id("far"), far.cluster_plane("far").upstream) == ("far-1", None)
    assert "GlobalClusterIdentifier" not in far.describe_cluster("far")
    assert list(members(home)) == [SHOP]

    host = describe(home)["Endpoint"]
    home.rds("RemoveFromGlobalCluster", **WORLD, DbClusterIdentifier=SHOP)
    home.rds("ModifyGlobalCluster", **WORLD, DeletionProtection=True)
    assert home.rds.expect_error("DeleteGlobalCluster", **WORLD)[0] == "InvalidParameterCombination"
    home.rds("ModifyGlobalCluster", **WORLD, DeletionProtection=False)
    assert home.rds("DeleteGlobalCluster", **WORLD)["GlobalCluster"]["Status"] == "deleting"
    assert far.rds("DescribeGlobalClusters")["GlobalClusters"] == []
    assert (home.dns_zone.find_record(host), writers(home, "shop")) == (None, ["shop-1"])


def test_every_region_reports_the_secondarys_lag(regions: Regions) -> None:
    """The primary's lags are -1, and its writer has the session MASTER_SESSION_ID (FACTS 7.35, 7.36)."""
    home, far = regions
    primary, secondary = home.cluster_plane("shop"), far.cluster_plane("far")
    primary.secondaries = {secondary.writer: (END_OF_WAL, 250.0, 42)}
    eventually(
        lambda: secondary.global_status.get("regions", [{}])[-1].get("xmin") == 42, "the lag is measured"
    )
    for status in (primary.global_status, secondary.global_status):
        rows = [(row["aws_region"], row["lsn"], row["durable"], row["rpo"]) for row in status["regions"]]
        assert rows == [(home.name, END_OF_WAL, -1, -1), (OTHER_REGION, END_OF_WAL, 250, 0)]
        sessions = {row["server_id"]: row["session_id"] == "MASTER_SESSION_ID" for row in status["instances"]}
        assert sessions == {"shop-1": True, "far-1": False}
    assert not primary.commits_blocked

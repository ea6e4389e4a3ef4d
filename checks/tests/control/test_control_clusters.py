"""Clusters as the control plane sees them: actions, workers and steps on real documents, with servers on paper."""

from __future__ import annotations

import threading
from pathlib import Path

import pytest

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.clusters import controller
from aurora_lab.emulator.dataplane.types import InstanceSpec
from aurora_lab.emulator.runtime.ports import find_free_port
from support.paper import PaperRegion, paper_region
from support.waiting import eventually


def test_a_cluster_has_one_writer_and_readers(region: PaperRegion) -> None:
    region.cluster("shop", instances=3)
    assert region.writer("shop") == "shop-1"
    plane, roles = (
        region.plane_of_cluster("shop"),
        {"shop-1": "writer", "shop-2": "reader", "shop-3": "reader"},
    )
    # Published after each measurement.
    eventually(
        lambda: {row.server_id: row.role for row in plane.topology} == roles, "every instance knows", 10.0
    )


def test_a_dead_writer_is_replaced_by_the_reader_of_the_lowest_tier(region: PaperRegion) -> None:
    region.cluster("shop")
    region.instance("shop", "late", PromotionTier=15)
    region.instance("shop", "early", PromotionTier=0)
    region.settled("shop")
    plane = region.plane_of_cluster("shop")
    assert plane.writer is not None
    plane.there[plane.writer].kill()
    eventually(lambda: region.writer("shop") == "early", "the reader of tier 0 writes")
    region.settled("shop")
    assert region.described("shop")["Endpoint"] in region.dns_zone.names()


def test_without_a_target_the_lowest_tier_and_then_the_largest_goes_first(region: PaperRegion) -> None:
    region.cluster("shop")
    for name, tier, size in (("low", 5, "16xlarge"), ("small", 0, "large"), ("large", 0, "4xlarge")):
        region.instance("shop", name, PromotionTier=tier, DBInstanceClass=f"db.r6g.{size}")
    region.settled("shop")
    region.rds("FailoverDBCluster", DBClusterIdentifier="shop")
    eventually(lambda: region.writer("shop") == "large", "tier 0 and the larger class wins")


def test_a_hung_writer_is_fenced_and_replaced(region: PaperRegion) -> None:
    region.cluster("shop", instances=2)
    plane = region.plane_of_cluster("shop")
    hung = plane.there[str(plane.writer)]
    hung.frozen = True
    eventually(lambda: region.writer("shop") == "shop-2", "the reader is promoted")
    assert not hung.is_running()


def test_a_dead_writer_without_a_reader_is_started_again(region: PaperRegion) -> None:
    region.cluster("shop")
    plane = region.plane_of_cluster("shop")
    assert plane.writer is not None
    dead = plane.there[plane.writer]
    dead.kill()
    eventually(
        lambda: plane.there[str(plane.writer)] is not dead and plane.is_running(str(plane.writer)), "it runs"
    )
    assert region.writer("shop") == "shop-1"


def _reader(region: PaperRegion, name: str) -> str:
    """The resource id of a cluster's second instance."""
    (found,) = region.rds("DescribeDBInstances", DBInstanceIdentifier=f"{name}-2")["DBInstances"]
    return str(found["DbiResourceId"])


def test_a_reader_that_no_longer_follows_its_writer_serves_nobody_until_it_does(
    region: PaperRegion, monkeypatch: pytest.MonkeyPatch
) -> None:
    region.cluster("shop", instances=2)
    plane, reader = region.plane_of_cluster("shop"), _reader(region, "shop")
    serving = region.controllers.get_or_start(region.described("shop")["DbClusterResourceId"]).serving_servers
    server, mended = plane.there[reader.lower()], threading.Event()
    start_reader = plane.start_reader

    def slowly(*asked: InstanceSpec) -> tuple[str, ...]:
        assert mended.wait(60.0)
        return start_reader(*asked)

    monkeypatch.setattr(plane, "start_reader", slowly)
    monkeypatch.setattr(controller, "HEALTH_CHECK_GRACE_SECONDS", 0.0)
    server.stuck = "it receives no log"
    eventually(lambda: reader not in serving(), "it leaves the endpoints")
    mended.set()
    eventually(lambda: reader in serving() and not server.stuck, "it is back, and follows")
    assert plane.there[reader.lower()] is server
    told = [
        event["Message"]
        for event in region.rds("DescribeEvents", SourceIdentifier="shop", SourceType="db-cluster")["Events"]
    ]
    assert [
        line for line in told if line.startswith("shop-2 no longer follows its writer: it receives no log.")
    ]


def test_a_reader_that_is_far_behind_serves_nobody(region: PaperRegion) -> None:
    region.cluster("shop", instances=2)
    plane, reader = region.plane_of_cluster("shop"), _reader(region, "shop")
    serving = region.controllers.get_or_start(region.described("shop")["DbClusterResourceId"]).serving_servers
    plane.lag_ms = plane.max_replica_lag_ms + 1
    eventually(lambda: reader not in serving(), "it leaves the endpoints")
    plane.lag_ms = 1.0
    eventually(lambda: reader in serving(), "it is back")


def test_a_failover_on_request_goes_where_it_is_told(region: PaperRegion) -> None:
    region.cluster("shop", instances=3)
    region.rds("FailoverDBCluster", DBClusterIdentifier="shop", TargetDBInstanceIdentifier="shop-3")
    eventually(lambda: region.writer("shop") == "shop-3", "the target writes")
    region.settled("shop")
    events = region.rds("DescribeEvents", SourceType="db-cluster", SourceIdentifier="shop")["Events"]
    assert any("shop-3" in event["Message"] for event in events)


def test_all_readers_are_told_of_the_new_writer_before_any_is_waited_for(
    region: PaperRegion, monkeypatch: pytest.MonkeyPatch
) -> None:
    region.cluster("shop", instances=4)
    plane, calls = region.plane_of_cluster("shop"), list[str]()

    def announce(_writer: object, readers: list[InstanceSpec]) -> set[str]:
        calls.extend(f"tell {one.identifier}" for one in readers)
        return {readers[0].name}

    monkeypatch.setattr(plane, "repoint_readers", announce)
    monkeypatch.setattr(
        plane, "repoint_reader", lambda reader, _: calls.append(f"wait for {reader.identifier}")
    )
    region.rds("FailoverDBCluster", DBClusterIdentifier="shop", TargetDBInstanceIdentifier="shop-3")
    region.settled("shop")
    assert calls == ["tell shop-2", "tell shop-4", "wait for shop-4"], "shop-2 follows already"


def test_stopped_and_started_it_is_as_it_was(region: PaperRegion) -> None:
    region.cluster("shop", instances=2)
    region.rds("StopDBCluster", DBClusterIdentifier="shop")
    region.settled("shop", "stopped")
    plane = region.plane_of_cluster("shop")
    assert not any(plane.is_running(name) for name in plane.there)
    assert plane.volume
    region.rds("StartDBCluster", DBClusterIdentifier="shop")
    region.settled("shop")
    assert region.writer("shop") == "shop-1"


def test_the_events_of_changes(region: PaperRegion) -> None:
    """UG `USER_Events.Messages`."""

    def told(name: str, kind: str) -> list[str]:
        events = region.rds("DescribeEvents", SourceType=kind, SourceIdentifier=name)["Events"]
        return [event["Message"] for event in events]

    region.cluster("shop")
    own = {"DBParameterGroupName": "own", "DBParameterGroupFamily": "aurora-postgresql17"}
    region.rds("CreateDBParameterGroup", **own, Description="of a test")
    asked = {"DBInstanceClass": "db.r6g.xlarge", "DBParameterGroupName": "own", "ApplyImmediately": True}
    region.rds("ModifyDBInstance", DBInstanceIdentifier="shop-1", **asked)
    region.settled("shop")
    assert told("shop-1", "db-instance")[2:] == [
        "Updated to use DBParameterGroup own.",
        "Applying modification to database instance class.",
        "DB instance shutdown.",
        "Finished applying modification to DB instance class.",
    ]
    region.rds("StopDBCluster", DBClusterIdentifier="shop")
    region.settled("shop", "stopped")
    region.rds("StartDBCluster", DBClusterIdentifier="shop")
    region.settled("shop")
    assert told("shop", "db-cluster") == ["DB cluster created.", "DB cluster stopped.", "DB cluster started."]
    new = {"NewDBClusterIdentifier": "store", "ApplyImmediately": True}
    region.rds("ModifyDBCluster", DBClusterIdentifier="shop", **new)
    assert told("store", "db-cluster") == ["Renamed cluster from shop to store."]


def test_it_is_deleted_after_its_instances_and_its_final_snapshot(region: PaperRegion) -> None:
    region.cluster("shop")
    with pytest.raises(AwsError, match="still contains DB instances"):
        region.rds("DeleteDBCluster", DBClusterIdentifier="shop", SkipFinalSnapshot=True)
    plane = region.plane_of_cluster("shop")
    region.rds("CreateDBClusterSnapshot", DBClusterIdentifier="shop", DBClusterSnapshotIdentifier="before")
    eventually(lambda: len(plane.exported) == 1, "the snapshot is made")
    region.rds("DeleteDBInstance", DBInstanceIdentifier="shop-1")
    region.rds("DeleteDBCluster", DBClusterIdentifier="shop", SkipFinalSnapshot=True)
    eventually(lambda: not region.rds("DescribeDBClusters")["DBClusters"], "it is gone")
    assert not plane.volume
    (kept,) = region.rds("DescribeDBClusterSnapshots")["DBClusterSnapshots"]
    assert kept["DBClusterSnapshotIdentifier"] == "before"


def test_instances_are_renamed_and_deleted_and_the_volume_stays(region: PaperRegion) -> None:
    def members() -> list[str]:
        return [item["DBInstanceIdentifier"] for item in region.described("shop")["DBClusterMembers"]]

    region.cluster("shop", instances=0)
    region.instance("shop", "hasty")
    region.instance("shop", "first")
    region.rds("DeleteDBInstance", DBInstanceIdentifier="hasty")  # before it is made
    region.settled("shop")
    assert (members(), region.writer("shop")) == (["first"], "first")
    plane, new = region.plane_of_cluster("shop"), {"NewDBInstanceIdentifier": "new", "ApplyImmediately": True}
    servers = list(plane.there)
    region.rds("ModifyDBInstance", DBInstanceIdentifier="first", **new)
    region.settled("shop")
    assert (members(), list(plane.there)) == (["new"], servers)
    region.instance("shop", "reader")
    region.settled("shop")
    region.rds("DeleteDBInstance", DBInstanceIdentifier="new")
    eventually(lambda: members() == ["reader"], "the writer is gone")
    region.settled("shop")
    assert region.writer("shop") == "reader"
    region.rds("DeleteDBInstance", DBInstanceIdentifier="reader")
    region.instance("shop", "next")  # while the last one goes
    eventually(lambda: members() == ["next"], "the last one is gone")
    region.settled("shop")
    assert (region.writer("shop"), plane.volume) == ("next", True)


def test_a_new_password_reaches_the_writer(region: PaperRegion) -> None:
    region.cluster("shop")
    asked = {"DBClusterIdentifier": "shop", "MasterUserPassword": "battery-staple-7"}
    made = region.rds("ModifyDBCluster", **asked)["DBCluster"]
    assert made["PendingModifiedValues"] == {"MasterUserPassword": "****"}
    region.settled("shop")
    assert region.plane_of_cluster("shop").passwords == {"teacher": "battery-staple-7"}


def test_another_port_restarts_every_instance_at_once(region: PaperRegion) -> None:
    region.cluster("shop", instances=2)
    plane, port = region.plane_of_cluster("shop"), find_free_port()
    before = dict(plane.there)
    changed = region.rds("ModifyDBCluster", DBClusterIdentifier="shop", Port=port)["DBCluster"]
    assert (changed["Port"], changed["PendingModifiedValues"]) == (port, {})
    region.settled("shop")
    assert all(plane.there[name] is not server for name, server in before.items())
    shown = region.rds("DescribeDBInstances")["DBInstances"]
    assert {item["Endpoint"]["Port"] for item in shown} == {port}
    assert region.dns_zone.find_record(region.described("shop")["Endpoint"]).port == port
    before = dict(plane.there)
    region.rds("ModifyDBCluster", DBClusterIdentifier="shop", Port=port)
    region.settled("shop")
    assert plane.there == before, "its own port is no change"


def test_the_next_region_on_the_home_goes_on_with_running_servers(tmp_path: Path) -> None:
    with paper_region(tmp_path) as before:
        before.cluster("shop", instances=2)
        servers = dict(before.plane_of_cluster("shop").there)
    with paper_region(tmp_path, before.planes) as after:
        after.settled("shop")
        assert after.plane_of_cluster("shop").there == servers


def test_a_region_that_was_killed_in_a_failover_goes_on_with_it(tmp_path: Path) -> None:
    with paper_region(tmp_path) as before:
        before.cluster("shop", instances=2)
        # No worker takes another step: the order is written down, and nobody carries it out.
        before.stop_reconciling()
        before.rds("FailoverDBCluster", DBClusterIdentifier="shop")
        assert before.described("shop")["Status"] == "failing-over"
    with paper_region(tmp_path, before.planes) as after:
        eventually(lambda: after.writer("shop") == "shop-2", "the reader writes")
        after.settled("shop")

"""Clusters as the control plane sees them: actions, workers and steps on real documents, with servers on paper."""

from __future__ import annotations

import threading
from pathlib import Path

import pytest

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.clusters import controller
from aurora_lab.emulator.dataplane.types import InstanceSpec
from aurora_lab.emulator.runtime.ports import find_free_port
from support.fakes.region import FakeRegion, start_fake_region
from support.waiting import eventually


def test_a_cluster_has_one_writer_and_readers(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop", instances=3)
    assert fake_region.writer_id("shop") == "shop-1"
    plane, roles = (
        fake_region.cluster_plane("shop"),
        {"shop-1": "writer", "shop-2": "reader", "shop-3": "reader"},
    )
    # Published after each measurement.
    eventually(
        lambda: {row.server_id: row.role for row in plane.topology} == roles, "every instance knows", 10.0
    )


def test_a_dead_writer_is_replaced_by_the_reader_of_the_lowest_tier(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop")
    fake_region.add_instance("shop", "late", PromotionTier=15)
    fake_region.add_instance("shop", "early", PromotionTier=0)
    fake_region.wait_for_status("shop")
    plane = fake_region.cluster_plane("shop")
    assert plane.writer is not None
    plane.started_servers[plane.writer].kill()
    eventually(lambda: fake_region.writer_id("shop") == "early", "the reader of tier 0 writes")
    fake_region.wait_for_status("shop")
    assert fake_region.describe_cluster("shop")["Endpoint"] in fake_region.dns_zone.names()


def test_without_a_target_the_lowest_tier_and_then_the_largest_goes_first(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop")
    for name, tier, size in (("low", 5, "16xlarge"), ("small", 0, "large"), ("large", 0, "4xlarge")):
        fake_region.add_instance("shop", name, PromotionTier=tier, DBInstanceClass=f"db.r6g.{size}")
    fake_region.wait_for_status("shop")
    fake_region.rds("FailoverDBCluster", DBClusterIdentifier="shop")
    eventually(lambda: fake_region.writer_id("shop") == "large", "tier 0 and the larger class wins")


def test_a_hung_writer_is_fenced_and_replaced(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop", instances=2)
    plane = fake_region.cluster_plane("shop")
    hung = plane.started_servers[str(plane.writer)]
    hung.frozen = True
    eventually(lambda: fake_region.writer_id("shop") == "shop-2", "the reader is promoted")
    assert not hung.is_running()


def test_a_dead_writer_without_a_reader_is_started_again(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop")
    plane = fake_region.cluster_plane("shop")
    assert plane.writer is not None
    dead = plane.started_servers[plane.writer]
    dead.kill()
    eventually(
        lambda: plane.started_servers[str(plane.writer)] is not dead and plane.is_running(str(plane.writer)),
        "it runs",
    )
    assert fake_region.writer_id("shop") == "shop-1"


def _reader(region: FakeRegion, name: str) -> str:
    """The resource id of a cluster's second instance."""
    (found,) = region.rds("DescribeDBInstances", DBInstanceIdentifier=f"{name}-2")["DBInstances"]
    return str(found["DbiResourceId"])


def test_a_reader_that_no_longer_follows_its_writer_serves_nobody_until_it_does(
    fake_region: FakeRegion, monkeypatch: pytest.MonkeyPatch
) -> None:
    fake_region.create_cluster("shop", instances=2)
    plane, reader = fake_region.cluster_plane("shop"), _reader(fake_region, "shop")
    serving = fake_region.controllers.get_or_start(
        fake_region.describe_cluster("shop")["DbClusterResourceId"]
    ).serving_servers
    server, mended = plane.started_servers[reader.lower()], threading.Event()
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
    assert plane.started_servers[reader.lower()] is server
    told = [
        event["Message"]
        for event in fake_region.rds("DescribeEvents", SourceIdentifier="shop", SourceType="db-cluster")[
            "Events"
        ]
    ]
    assert [
        line
        for line in told
        if line.startswith("shop-2 no longer replicates from its writer: it receives no log.")
    ]


def test_a_reader_that_is_far_behind_serves_nobody(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop", instances=2)
    plane, reader = fake_region.cluster_plane("shop"), _reader(fake_region, "shop")
    serving = fake_region.controllers.get_or_start(
        fake_region.describe_cluster("shop")["DbClusterResourceId"]
    ).serving_servers
    plane.lag_ms = plane.max_replica_lag_ms + 1
    eventually(lambda: reader not in serving(), "it leaves the endpoints")
    plane.lag_ms = 1.0
    eventually(lambda: reader in serving(), "it is back")


def test_a_failover_on_request_goes_where_it_is_told(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop", instances=3)
    fake_region.rds("FailoverDBCluster", DBClusterIdentifier="shop", TargetDBInstanceIdentifier="shop-3")
    eventually(lambda: fake_region.writer_id("shop") == "shop-3", "the target writes")
    fake_region.wait_for_status("shop")
    events = fake_region.rds("DescribeEvents", SourceType="db-cluster", SourceIdentifier="shop")["Events"]
    assert any("shop-3" in event["Message"] for event in events)


def test_all_readers_are_told_of_the_new_writer_before_any_is_waited_for(
    fake_region: FakeRegion, monkeypatch: pytest.MonkeyPatch
) -> None:
    fake_region.create_cluster("shop", instances=4)
    plane, calls = fake_region.cluster_plane("shop"), list[str]()

    def announce(_writer: object, readers: list[InstanceSpec]) -> set[str]:
        calls.extend(f"tell {one.identifier}" for one in readers)
        return {readers[0].name}

    monkeypatch.setattr(plane, "repoint_readers", announce)
    monkeypatch.setattr(
        plane, "repoint_reader", lambda reader, _: calls.append(f"wait for {reader.identifier}")
    )
    fake_region.rds("FailoverDBCluster", DBClusterIdentifier="shop", TargetDBInstanceIdentifier="shop-3")
    fake_region.wait_for_status("shop")
    assert calls == ["tell shop-2", "tell shop-4", "wait for shop-4"], "shop-2 follows already"


def test_stopped_and_started_it_is_as_it_was(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop", instances=2)
    fake_region.rds("StopDBCluster", DBClusterIdentifier="shop")
    fake_region.wait_for_status("shop", "stopped")
    plane = fake_region.cluster_plane("shop")
    assert not any(plane.is_running(name) for name in plane.started_servers)
    assert plane.volume
    fake_region.rds("StartDBCluster", DBClusterIdentifier="shop")
    fake_region.wait_for_status("shop")
    assert fake_region.writer_id("shop") == "shop-1"


def test_the_events_of_changes(fake_region: FakeRegion) -> None:
    """UG `USER_Events.Messages`."""

    def told(name: str, kind: str) -> list[str]:
        events = fake_region.rds("DescribeEvents", SourceType=kind, SourceIdentifier=name)["Events"]
        return [event["Message"] for event in events]

    fake_region.create_cluster("shop")
    own = {"DBParameterGroupName": "own", "DBParameterGroupFamily": "aurora-postgresql17"}
    fake_region.rds("CreateDBParameterGroup", **own, Description="of a test")
    asked = {"DBInstanceClass": "db.r6g.xlarge", "DBParameterGroupName": "own", "ApplyImmediately": True}
    fake_region.rds("ModifyDBInstance", DBInstanceIdentifier="shop-1", **asked)
    fake_region.wait_for_status("shop")
    assert told("shop-1", "db-instance")[2:] == [
        "Updated to use DBParameterGroup own.",
        "Applying modification to database instance class.",
        "DB instance shutdown.",
        "Finished applying modification to DB instance class.",
    ]
    fake_region.rds("StopDBCluster", DBClusterIdentifier="shop")
    fake_region.wait_for_status("shop", "stopped")
    fake_region.rds("StartDBCluster", DBClusterIdentifier="shop")
    fake_region.wait_for_status("shop")
    assert told("shop", "db-cluster") == ["DB cluster created.", "DB cluster stopped.", "DB cluster started."]
    new = {"NewDBClusterIdentifier": "store", "ApplyImmediately": True}
    fake_region.rds("ModifyDBCluster", DBClusterIdentifier="shop", **new)
    assert told("store", "db-cluster") == ["Renamed cluster from shop to store."]


def test_it_is_deleted_after_its_instances_and_its_final_snapshot(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop")
    with pytest.raises(AwsError, match="still contains DB instances"):
        fake_region.rds("DeleteDBCluster", DBClusterIdentifier="shop", SkipFinalSnapshot=True)
    plane = fake_region.cluster_plane("shop")
    fake_region.rds(
        "CreateDBClusterSnapshot", DBClusterIdentifier="shop", DBClusterSnapshotIdentifier="before"
    )
    eventually(lambda: len(plane.exported) == 1, "the snapshot is made")
    fake_region.rds("DeleteDBInstance", DBInstanceIdentifier="shop-1")
    fake_region.rds("DeleteDBCluster", DBClusterIdentifier="shop", SkipFinalSnapshot=True)
    eventually(lambda: not fake_region.rds("DescribeDBClusters")["DBClusters"], "it is gone")
    assert not plane.volume
    (kept,) = fake_region.rds("DescribeDBClusterSnapshots")["DBClusterSnapshots"]
    assert kept["DBClusterSnapshotIdentifier"] == "before"


def test_instances_are_renamed_and_deleted_and_the_volume_stays(fake_region: FakeRegion) -> None:
    def members() -> list[str]:
        return [
            item["DBInstanceIdentifier"] for item in fake_region.describe_cluster("shop")["DBClusterMembers"]
        ]

    fake_region.create_cluster("shop", instances=0)
    fake_region.add_instance("shop", "hasty")
    fake_region.add_instance("shop", "first")
    fake_region.rds("DeleteDBInstance", DBInstanceIdentifier="hasty")  # before it is made
    fake_region.wait_for_status("shop")
    assert (members(), fake_region.writer_id("shop")) == (["first"], "first")
    plane, new = (
        fake_region.cluster_plane("shop"),
        {"NewDBInstanceIdentifier": "new", "ApplyImmediately": True},
    )
    servers = list(plane.started_servers)
    fake_region.rds("ModifyDBInstance", DBInstanceIdentifier="first", **new)
    fake_region.wait_for_status("shop")
    assert (members(), list(plane.started_servers)) == (["new"], servers)
    fake_region.add_instance("shop", "reader")
    fake_region.wait_for_status("shop")
    fake_region.rds("DeleteDBInstance", DBInstanceIdentifier="new")
    eventually(lambda: members() == ["reader"], "the writer is gone")
    fake_region.wait_for_status("shop")
    assert fake_region.writer_id("shop") == "reader"
    fake_region.rds("DeleteDBInstance", DBInstanceIdentifier="reader")
    fake_region.add_instance("shop", "next")  # while the last one goes
    eventually(lambda: members() == ["next"], "the last one is gone")
    fake_region.wait_for_status("shop")
    assert (fake_region.writer_id("shop"), plane.volume) == ("next", True)


def test_a_new_password_reaches_the_writer(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop")
    asked = {"DBClusterIdentifier": "shop", "MasterUserPassword": "battery-staple-7"}
    made = fake_region.rds("ModifyDBCluster", **asked)["DBCluster"]
    assert made["PendingModifiedValues"] == {"MasterUserPassword": "****"}
    fake_region.wait_for_status("shop")
    assert fake_region.cluster_plane("shop").passwords == {"teacher": "battery-staple-7"}


def test_another_port_restarts_every_instance_at_once(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop", instances=2)
    plane, port = fake_region.cluster_plane("shop"), find_free_port()
    before = dict(plane.started_servers)
    changed = fake_region.rds("ModifyDBCluster", DBClusterIdentifier="shop", Port=port)["DBCluster"]
    assert (changed["Port"], changed["PendingModifiedValues"]) == (port, {})
    fake_region.wait_for_status("shop")
    assert all(plane.started_servers[name] is not server for name, server in before.items())
    shown = fake_region.rds("DescribeDBInstances")["DBInstances"]
    assert {item["Endpoint"]["Port"] for item in shown} == {port}
    assert fake_region.dns_zone.find_record(fake_region.describe_cluster("shop")["Endpoint"]).port == port
    before = dict(plane.started_servers)
    fake_region.rds("ModifyDBCluster", DBClusterIdentifier="shop", Port=port)
    fake_region.wait_for_status("shop")
    assert plane.started_servers == before, "its own port is no change"


def test_the_next_region_on_the_home_goes_on_with_running_servers(tmp_path: Path) -> None:
    with start_fake_region(tmp_path) as before:
        before.create_cluster("shop", instances=2)
        servers = dict(before.cluster_plane("shop").started_servers)
    with start_fake_region(tmp_path, before.planes) as after:
        after.wait_for_status("shop")
        assert after.cluster_plane("shop").started_servers == servers


def test_a_region_that_was_killed_in_a_failover_goes_on_with_it(tmp_path: Path) -> None:
    with start_fake_region(tmp_path) as before:
        before.create_cluster("shop", instances=2)
        # No worker takes another step: the order is written down, and nobody carries it out.
        before.stop_reconciling()
        before.rds("FailoverDBCluster", DBClusterIdentifier="shop")
        assert before.describe_cluster("shop")["Status"] == "failing-over"
    with start_fake_region(tmp_path, before.planes) as after:
        eventually(lambda: after.writer_id("shop") == "shop-2", "the reader writes")
        after.wait_for_status("shop")

"""Tests of failover and replica promotion in a cluster, with fake servers."""

from pathlib import Path

import pytest

from aurora_lab.emulator.dataplane.types import InstanceSpec
from support.fakes.region import FakeRegion, start_fake_region
from support.waiting import eventually


def test_replica_promotion_prefers_lowest_tier_then_largest_class(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop")
    for name, tier, size in (("low", 5, "16xlarge"), ("small", 0, "large"), ("large", 0, "4xlarge")):
        fake_region.add_instance("shop", name, PromotionTier=tier, DBInstanceClass=f"db.r6g.{size}")
    fake_region.wait_for_status("shop")
    fake_region.rds("FailoverDBCluster", DBClusterIdentifier="shop")
    eventually(
        lambda: fake_region.writer_id("shop") == "large", "the larger of the tier 0 readers is promoted"
    )


@pytest.mark.extended
def test_hung_writer_is_fenced_and_replica_is_promoted(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop", instances=2)
    plane = fake_region.cluster_plane("shop")
    hung = plane.started_servers[str(plane.writer)]
    hung.frozen = True
    eventually(lambda: fake_region.writer_id("shop") == "shop-2", "the reader is promoted")
    assert not hung.is_running()


def test_dead_writer_is_restarted_if_there_is_no_replica_to_promote(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop")
    plane = fake_region.cluster_plane("shop")
    assert plane.writer is not None
    dead = plane.started_servers[plane.writer]
    dead.kill()
    eventually(
        lambda: plane.started_servers[str(plane.writer)] is not dead and plane.is_running(str(plane.writer)),
        "the writer has been restarted",
    )
    assert fake_region.writer_id("shop") == "shop-1"


def test_replica_promotion_repoints_all_readers_before_waiting_for_any(
    fake_region: FakeRegion, monkeypatch: pytest.MonkeyPatch
) -> None:
    fake_region.create_cluster("shop", instances=4)
    plane, calls = fake_region.cluster_plane("shop"), list[str]()

    def repoint_readers(_writer: object, readers: list[InstanceSpec]) -> set[str]:
        calls.extend(f"repoint {reader.identifier}" for reader in readers)
        return {readers[0].name}

    monkeypatch.setattr(plane, "repoint_readers", repoint_readers)
    monkeypatch.setattr(
        plane, "repoint_reader", lambda reader, _: calls.append(f"wait for {reader.identifier}")
    )
    fake_region.rds("FailoverDBCluster", DBClusterIdentifier="shop", TargetDBInstanceIdentifier="shop-3")
    fake_region.wait_for_status("shop")
    assert calls == ["repoint shop-2", "repoint shop-4", "wait for shop-4"], (
        "shop-2 already replicates from the new writer, so only shop-4 is waited for"
    )


def test_restarted_region_completes_pending_failover(tmp_path: Path) -> None:
    with start_fake_region(tmp_path) as before:
        before.create_cluster("shop", instances=2)
        # The failover is stored, but no controller carries it out.
        before.stop_reconciling()
        before.rds("FailoverDBCluster", DBClusterIdentifier="shop")
        assert before.describe_cluster("shop")["Status"] == "failing-over"
    with start_fake_region(tmp_path, before.planes) as after:
        eventually(lambda: after.writer_id("shop") == "shop-2", "the reader is promoted")
        after.wait_for_status("shop")

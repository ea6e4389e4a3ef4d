"""A failover goes on if one of its servers fails, on fake servers."""

from aurora_lab.emulator.dataplane.types import ClusterError
from support.fakes.health_checks import speed_up_health_checks
from support.waiting import eventually


def test_reader_that_cannot_follow_the_new_writer_is_replaced(fake_region, monkeypatch):
    def fail(_reader, _writer):
        raise ClusterError("its timeline has diverged")

    speed_up_health_checks(monkeypatch)
    fake_region.create_cluster("shop", instances=3)
    plane, reader = fake_region.cluster_plane("shop"), fake_region.server("shop-3")
    promote = plane.promote
    plane.promote = lambda *specs, **options: (*promote(*specs, **options), "A slot was lost.")
    plane.repoint_reader = fail
    fake_region.rds("FailoverDBCluster", DBClusterIdentifier="shop", TargetDBInstanceIdentifier="shop-2")
    fake_region.wait_for_event("shop", "Completed failover", "db-cluster")
    assert (fake_region.writer_id("shop"), reader.is_running()) == ("shop-2", False)
    eventually(lambda: fake_region.server("shop-3"), "the reader has a new server")
    events = fake_region.rds("DescribeEvents", SourceType="db-cluster", SourceIdentifier="shop")["Events"]
    assert [item["EventCategories"] for item in events if item["Message"] == "A slot was lost."] == [
        ["failure"]
    ]

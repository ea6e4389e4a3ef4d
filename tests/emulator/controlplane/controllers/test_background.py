"""Deleting and stopping cancel the background steps that they would otherwise wait for."""

import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

from aurora_lab.common.timeouts import wait_until
from aurora_lab.emulator.controlplane.schema.documents import INSTANCE
from support.fakes.planes import FakePlane
from support.fakes.region import FakeRegion, start_fake_region
from support.waiting import eventually


@pytest.fixture
def region(tmp_path: Path) -> Iterator[FakeRegion]:
    with start_fake_region(tmp_path) as region:
        yield region


def hang_reader_starts(monkeypatch: pytest.MonkeyPatch) -> threading.Event:
    """Make a reader's start wait for good, and retry after any error, as a plane falls back to a base backup."""
    started = threading.Event()

    def start_reader(*_: object) -> None:
        started.set()
        while True:
            try:
                wait_until(lambda: False, 3600.0)
            except Exception:
                continue

    monkeypatch.setattr(FakePlane, "start_reader", start_reader)
    return started


@pytest.fixture
def stuck_cluster(region: FakeRegion, monkeypatch: pytest.MonkeyPatch) -> str:
    region.create_cluster("shop", instances=2)
    started = hang_reader_starts(monkeypatch)
    region.server("shop-2").kill()
    eventually(started.is_set, "the reader is being restarted")
    return "shop"


@pytest.mark.timeout(50)  # Without cancellation, a step is given up after a minute.
def test_deleting_a_cluster_cancels_a_readers_restart(region: FakeRegion, stuck_cluster: str) -> None:
    for name in ("shop-1", "shop-2"):
        region.rds("DeleteDBInstance", DBInstanceIdentifier=name)
    region.rds("DeleteDBCluster", DBClusterIdentifier=stuck_cluster, SkipFinalSnapshot=True)
    eventually(lambda: not region.rds("DescribeDBClusters")["DBClusters"], "the cluster is gone")


@pytest.mark.timeout(50)
def test_stopping_a_cluster_cancels_a_readers_restart(region: FakeRegion, stuck_cluster: str) -> None:
    region.rds("StopDBCluster", DBClusterIdentifier=stuck_cluster)
    region.wait_for_status(stuck_cluster, "stopped")


@pytest.mark.timeout(50)
def test_deleting_an_rds_instance_cancels_the_copy_for_its_standby(
    region: FakeRegion, monkeypatch: pytest.MonkeyPatch
) -> None:
    started = hang_reader_starts(monkeypatch)
    region.create_rds_instance(MultiAZ=True, wait=False)
    eventually(started.is_set, "the standby is being copied")
    region.rds("DeleteDBInstance", DBInstanceIdentifier="pg", SkipFinalSnapshot=True)
    eventually(lambda: not region.store.view(INSTANCE), "the instance is gone")

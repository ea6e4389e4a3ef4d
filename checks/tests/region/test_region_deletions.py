"""Deleting what is being deleted, as a tool does whose last run was interrupted: it goes by AWS's words."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.api.errors import AwsError
from support.fakes.rds_instances import FakeRdsRegion, start_fake_rds_region
from support.fakes.region import FakePlane


@pytest.fixture
def region(tmp_path: Path) -> Iterator[FakeRdsRegion]:
    with start_fake_rds_region(tmp_path) as found:
        yield found


@pytest.fixture
def under_way(monkeypatch: pytest.MonkeyPatch, region: FakeRdsRegion) -> Iterator[None]:
    """What is deleted goes on being deleted until the test is over."""
    del region  # It is closed after this.
    over = threading.Event()
    for name in ("remove", "delete"):
        original = getattr(FakePlane, name)

        def slow(self: FakePlane, *asked: Any, original: Any = original, **more: Any) -> None:
            assert over.wait(30.0)
            original(self, *asked, **more)

        monkeypatch.setattr(FakePlane, name, slow)
    yield
    over.set()


@pytest.mark.usefixtures("under_way")
def test_an_instance_that_goes_is_already_being_deleted(region: FakeRdsRegion) -> None:
    region.create_cluster("shop")
    region.create_rds_instance("pg")
    for name in ("shop-1", "pg"):
        region.rds("DeleteDBInstance", DBInstanceIdentifier=name, SkipFinalSnapshot=True)
        with pytest.raises(AwsError, match=f"Instance {name} is already being deleted") as caught:
            region.rds("DeleteDBInstance", DBInstanceIdentifier=name, SkipFinalSnapshot=True)
        assert caught.value.code == "InvalidDBInstanceState"


@pytest.mark.usefixtures("under_way")
def test_a_last_snapshot_is_made_of_an_available_cluster(region: FakeRdsRegion) -> None:
    region.create_cluster("shop", instances=0)
    region.rds("DeleteDBCluster", DBClusterIdentifier="shop", SkipFinalSnapshot=True)
    with pytest.raises(AwsError, match="is not currently in the available state: it is deleting") as caught:
        region.rds("DeleteDBCluster", DBClusterIdentifier="shop", FinalDBSnapshotIdentifier="last")
    assert caught.value.code == "InvalidDBClusterStateFault"

"""Deleting a resource twice returns AWS's exact errors, which tools rely on after an interrupted run."""

import threading
from collections.abc import Iterator
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.api.errors import AwsError
from support.fakes.planes import FakePlane
from support.fakes.region import FakeRegion


@pytest.fixture
def region(fake_region: FakeRegion) -> FakeRegion:
    return fake_region


@pytest.fixture
def blocked_deletions(monkeypatch: pytest.MonkeyPatch, region: FakeRegion) -> Iterator[None]:
    """Keep deletions in progress until the test ends."""
    del region  # Requested so that it is closed after this fixture.
    test_finished = threading.Event()
    for name in ("remove", "delete"):
        original = getattr(FakePlane, name)

        def block_then_call(self: FakePlane, *args: Any, original: Any = original, **kwargs: Any) -> None:
            assert test_finished.wait(30.0)
            original(self, *args, **kwargs)

        monkeypatch.setattr(FakePlane, name, block_then_call)
    yield
    test_finished.set()


@pytest.mark.usefixtures("blocked_deletions")
def test_deleting_instance_twice_fails_with_already_being_deleted(region: FakeRegion) -> None:
    region.create_cluster("shop")
    region.create_rds_instance("pg")
    for name in ("shop-1", "pg"):
        region.rds("DeleteDBInstance", DBInstanceIdentifier=name, SkipFinalSnapshot=True)
        with pytest.raises(AwsError, match=f"Instance {name} is already being deleted") as caught:
            region.rds("DeleteDBInstance", DBInstanceIdentifier=name, SkipFinalSnapshot=True)
        assert caught.value.code == "InvalidDBInstanceState"


def test_cluster_that_is_being_created_can_be_deleted_only_without_a_final_snapshot(
    region: FakeRegion,
) -> None:
    region.stop_controllers()
    login = {"MasterUsername": "teacher", "MasterUserPassword": "correct-horse-9"}
    region.rds("CreateDBCluster", DBClusterIdentifier="shop", Engine="aurora-postgresql", **login)
    with pytest.raises(AwsError, match="is not currently in the available state: it is creating"):
        region.rds("DeleteDBCluster", DBClusterIdentifier="shop", FinalDBSnapshotIdentifier="last")
    region.rds("DeleteDBCluster", DBClusterIdentifier="shop", SkipFinalSnapshot=True)
    assert region.describe_cluster("shop")["Status"] == "deleting"


@pytest.mark.usefixtures("blocked_deletions")
def test_final_snapshot_of_deleting_cluster_is_rejected(region: FakeRegion) -> None:
    region.create_cluster("shop", instances=0)
    region.rds("DeleteDBCluster", DBClusterIdentifier="shop", SkipFinalSnapshot=True)
    with pytest.raises(AwsError, match="is not currently in the available state: it is deleting") as caught:
        region.rds("DeleteDBCluster", DBClusterIdentifier="shop", FinalDBSnapshotIdentifier="last")
    assert caught.value.code == "InvalidDBClusterStateFault"

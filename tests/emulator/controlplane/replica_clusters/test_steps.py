"""How an Aurora read replica's creation and promotion end if they make no progress, on a fake data plane."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from unittest.mock import Mock

import pytest

from aurora_lab.emulator.controlplane.replica_clusters import steps
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER
from aurora_lab.emulator.dataplane.types import ClusterError, NotReachableError
from support.fakes.region import FakeRegion, start_fake_region
from support.waiting import eventually


@pytest.fixture(autouse=True)
def source(monkeypatch: pytest.MonkeyPatch) -> Mock:
    """The source's server. The replica's storage server never has data."""
    source = Mock(**{"flushed_lsn.return_value": 0})
    plane = Mock(
        **{
            "needs_storage_rebuild.return_value": False,
            "has_storage_data.return_value": False,
            "start_without_primary.return_value": False,
        }
    )
    monkeypatch.setattr(steps, "source_server", lambda *_: source)
    monkeypatch.setattr(steps, "get_global_plane", lambda _: plane)
    monkeypatch.setattr(steps, "drop_slots", source.drop_slots)
    return source


@pytest.fixture
def region(tmp_path: Path) -> Iterator[FakeRegion]:
    with start_fake_region(tmp_path) as region:
        region.create_rds_instance()
        yield region


def create_replica(region: FakeRegion) -> None:
    arn = region.describe_instance()["DBInstanceArn"]
    region.rds(
        "CreateDBCluster",
        DBClusterIdentifier="new",
        Engine="aurora-postgresql",
        ReplicationSourceIdentifier=arn,
    )


def wait_for_status(region: FakeRegion, status: str) -> None:
    eventually(lambda: region.describe_cluster("new")["Status"] == status, f"the replica is {status}")


def test_creation_that_keeps_failing_ends_and_releases_the_source(
    region: FakeRegion, source: Mock, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(steps, "VOLUME_RETRY_LIMIT_SECONDS", 0.0)
    source.ensure_slot.side_effect = ClusterError("all replication slots are in use")
    create_replica(region)
    wait_for_status(region, "failed")
    assert "all replication slots are in use" in region.event_messages("new", "db-cluster")[-1]
    source.drop_slots.assert_called()
    assert not region.describe_instance().get("ReadReplicaDBClusterIdentifiers")
    region.rds("DeleteDBCluster", DBClusterIdentifier="new", SkipFinalSnapshot=True)
    eventually(lambda: region.store.get(CLUSTER, "new") is None, "the replica is deleted")


def test_promotion_without_data_or_source_is_canceled(
    region: FakeRegion, source: Mock, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(steps, "CATCH_UP_TIMEOUT_SECONDS", 0.0)
    create_replica(region)
    wait_for_status(region, "available")
    source.address.side_effect = source.end_of_wal.side_effect = NotReachableError("The source is down.")
    region.rds("PromoteReadReplicaDBCluster", DBClusterIdentifier="new")
    wait_for_status(region, "available")
    assert region.event_messages("new", "db-cluster")[-1].startswith("The promotion was canceled")
    assert region.describe_instance()["ReadReplicaDBClusterIdentifiers"] == ["new"]

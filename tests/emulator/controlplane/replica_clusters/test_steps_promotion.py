"""An Aurora read replica follows its RDS instance until it is promoted or deleted, on fake servers (FACTS 19.1)."""

from collections.abc import Iterator
from functools import partial
from pathlib import Path

import pytest

from aurora_lab.emulator.controlplane.rds_instances import aurora_replicas
from aurora_lab.emulator.controlplane.replica_clusters import steps
from aurora_lab.emulator.dataplane import rds_replication
from aurora_lab.emulator.dataplane.types import ClusterError
from support.fakes.dataplane import fail_with
from support.fakes.health_checks import inject, speed_up_health_checks, wait_for_health_checks
from support.fakes.physical_replication import FakeGlobalPlane, FakeRdsSource
from support.fakes.region import FakeRegion, start_fake_region
from support.fakes.script import patch_imports
from support.waiting import eventually

PROMOTED = "Promoted Read Replica cluster to a stand-alone database cluster."


@pytest.fixture
def slots() -> set[str]:
    """The source's servers that keep WAL for the replica."""
    return set()


@pytest.fixture
def region(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, slots: set[str]) -> Iterator[FakeRegion]:
    speed_up_health_checks(monkeypatch)
    monkeypatch.setattr(steps, "POLL_SECONDS", 0.05)
    patch_imports(monkeypatch, aurora_replicas, rds_replication, RdsSource=partial(FakeRdsSource, slots))
    monkeypatch.setattr(FakeRegion, "cluster_plane_class", FakeGlobalPlane)
    with start_fake_region(tmp_path) as region:
        yield region


def request_replica(region: FakeRegion, **source_params: object) -> None:
    source = region.create_rds_instance(**source_params)["DBInstanceArn"]
    region.rds(
        "CreateDBCluster",
        DBClusterIdentifier="new",
        Engine="aurora-postgresql",
        ReplicationSourceIdentifier=source,
    )


def create_replica(region: FakeRegion, instances: int, **source_params: object) -> FakeGlobalPlane:
    request_replica(region, **source_params)
    for number in range(1, instances + 1):
        region.add_instance("new", f"new-{number}", AvailabilityZone="us-west-2b")
    region.wait_for_status("new")
    return region.cluster_plane("new")


def test_promotion_keeps_the_endpoints_instance_and_releases_the_source(
    region: FakeRegion, slots: set[str]
) -> None:
    plane = create_replica(region, 2)
    host = region.describe_cluster("new")["Endpoint"]
    assert region.dns_zone.instances(host) == ["new-1"]
    assert slots == {plane.upstream} == {region.describe_instance()["DbiResourceId"]}
    region.rds("PromoteReadReplicaDBCluster", DBClusterIdentifier="new")
    region.wait_for_event("new", PROMOTED, "db-cluster")
    region.wait_for_status("new")
    assert (region.writer_id("new"), region.dns_zone.instances(host)) == ("new-1", ["new-1"])
    assert "ReplicationSourceIdentifier" not in region.describe_cluster("new")
    assert not region.describe_instance().get("ReadReplicaDBClusterIdentifiers")
    wait_for_health_checks(region.server("new-1"))
    assert (slots, plane.upstream) == (set(), None)


def test_deleting_the_source_promotes_the_replica(region: FakeRegion) -> None:
    create_replica(region, 1)
    region.rds("DeleteDBInstance", DBInstanceIdentifier="pg", SkipFinalSnapshot=True)
    region.wait_until_deleted()
    assert PROMOTED in region.event_messages("new", "db-cluster")
    assert region.writer_id("new") == "new-1"


def test_deleting_the_replica_releases_the_source(region: FakeRegion, slots: set[str]) -> None:
    plane = create_replica(region, 0)
    region.rds("DeleteDBCluster", DBClusterIdentifier="new", SkipFinalSnapshot=True)
    eventually(lambda: not region.rds("DescribeDBClusters")["DBClusters"], "the replica is deleted")
    assert (slots, plane.started_servers) == (set(), {})


def test_replica_and_its_slot_move_to_the_sources_new_primary(region: FakeRegion, slots: set[str]) -> None:
    plane = create_replica(region, 1, MultiAZ=True)
    standby = region.planes[region.describe_instance()["DbiResourceId"]].synchronous_standby
    inject(region, "instance", "pg", "kill")
    eventually(lambda: slots == {plane.upstream} == {standby}, "only the new primary has the slot")
    assert plane.copies == 1


def test_replica_that_cannot_follow_is_copied_again(region: FakeRegion) -> None:
    plane = create_replica(region, 1)
    plane.is_broken = True
    eventually(lambda: plane.copies == 2, "the replica is copied again")
    region.wait_for_event("new", "can no longer follow its source", "db-cluster")


def test_promotion_without_the_source_warns_and_the_source_drops_the_slot_later(
    region: FakeRegion, slots: set[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(steps, "SOURCE_TIMEOUT_SECONDS", 0.0)
    create_replica(region, 1, AvailabilityZone="us-west-2a")
    inject(region, "az", "a", "kill")
    region.rds("PromoteReadReplicaDBCluster", DBClusterIdentifier="new")
    region.wait_for_event("new", PROMOTED, "db-cluster")
    assert "may lack the source's last commits" in " ".join(region.event_messages("new", "db-cluster"))
    assert slots
    inject(region, "az", "a", "undo")
    eventually(lambda: not slots, "the source has dropped the slot")


def test_creation_that_keeps_failing_ends_and_releases_the_source(
    region: FakeRegion, slots: set[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(steps, "VOLUME_RETRY_LIMIT_SECONDS", 0.0)
    monkeypatch.setattr(FakeGlobalPlane, "replicate_from_primary", fail_with(ClusterError("the copy failed")))
    request_replica(region)
    region.wait_for_status("new", "failed")
    region.wait_for_event("new", "the copy failed", "db-cluster")
    eventually(lambda: not slots, "the source has dropped the slot")
    assert not region.describe_instance().get("ReadReplicaDBClusterIdentifiers")
    region.rds("DeleteDBCluster", DBClusterIdentifier="new", SkipFinalSnapshot=True)
    eventually(lambda: not region.rds("DescribeDBClusters")["DBClusters"], "the replica is deleted")


def test_promotion_without_data_or_source_is_canceled(
    region: FakeRegion, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(steps, "CATCH_UP_TIMEOUT_SECONDS", 0.0)
    plane = create_replica(region, 0, AvailabilityZone="us-west-2a")
    plane.has_storage_data = lambda _server: False
    inject(region, "az", "a", "kill")
    region.rds("PromoteReadReplicaDBCluster", DBClusterIdentifier="new")
    region.wait_for_event("new", "The promotion was canceled", "db-cluster")
    region.wait_for_status("new")
    assert region.describe_instance()["ReadReplicaDBClusterIdentifiers"] == ["new"]

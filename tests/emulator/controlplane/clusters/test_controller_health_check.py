"""Tests that a reader leaves the endpoints while it fails its health check or lags too far."""

import threading

import pytest

from aurora_lab.emulator.controlplane.clusters import controller
from aurora_lab.emulator.dataplane.types import InstanceSpec
from support.fakes.region import FakeRegion
from support.waiting import eventually


def _reader_resource_id(region: FakeRegion, name: str) -> str:
    """Return the resource ID of the cluster's second instance."""
    (instance,) = region.rds("DescribeDBInstances", DBInstanceIdentifier=f"{name}-2")["DBInstances"]
    return str(instance["DbiResourceId"])


@pytest.mark.extended
def test_reader_failing_health_check_leaves_endpoints_until_repaired(
    fake_region: FakeRegion, monkeypatch: pytest.MonkeyPatch
) -> None:
    fake_region.create_cluster("shop", instances=2)
    plane, reader = fake_region.cluster_plane("shop"), _reader_resource_id(fake_region, "shop")
    serving = fake_region.controllers.get_or_start(
        fake_region.describe_cluster("shop")["DbClusterResourceId"]
    ).serving_servers
    server, repaired = plane.started_servers[reader.lower()], threading.Event()
    start_reader = plane.start_reader

    def blocking_start_reader(*specs: InstanceSpec) -> tuple[str, ...]:
        assert repaired.wait(60.0)
        return start_reader(*specs)

    monkeypatch.setattr(plane, "start_reader", blocking_start_reader)
    monkeypatch.setattr(controller, "HEALTH_CHECK_GRACE_SECONDS", 0.0)
    server.stuck = "it receives no WAL"
    eventually(lambda: reader not in serving(), "the stuck reader is removed from the endpoints")
    repaired.set()
    eventually(lambda: reader in serving() and not server.stuck, "the reader serves and replicates again")
    assert plane.started_servers[reader.lower()] is server
    messages = [
        event["Message"]
        for event in fake_region.rds("DescribeEvents", SourceIdentifier="shop", SourceType="db-cluster")[
            "Events"
        ]
    ]
    assert [
        line
        for line in messages
        if line.startswith("shop-2 no longer replicates from its writer: it receives no WAL.")
    ]


@pytest.mark.extended
def test_reader_over_max_replica_lag_leaves_endpoints_until_it_catches_up(fake_region: FakeRegion) -> None:
    fake_region.create_cluster("shop", instances=2)
    plane, reader = fake_region.cluster_plane("shop"), _reader_resource_id(fake_region, "shop")
    serving = fake_region.controllers.get_or_start(
        fake_region.describe_cluster("shop")["DbClusterResourceId"]
    ).serving_servers
    plane.lag_ms = plane.max_replica_lag_ms + 1
    eventually(lambda: reader not in serving(), "the lagging reader is removed from the endpoints")
    plane.lag_ms = 1.0
    eventually(lambda: reader in serving(), "the reader is back in the endpoints")

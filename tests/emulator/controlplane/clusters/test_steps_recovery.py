"""How a cluster recovers when servers and Availability Zones fail and come back, on fake servers."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from aurora_lab.emulator.controlplane.lab_api.lookups import LabError
from aurora_lab.emulator.dataplane.types import ClusterError
from support.fakes.health_checks import (
    FASTEST_CLOCK,
    SLOWEST_CLOCK,
    inject,
    speed_up_health_checks,
    wait_for_health_checks,
)
from support.fakes.region import FakeRegion, start_fake_region
from support.waiting import eventually

pytestmark = pytest.mark.extended

RESTARTED = "DB instance restarted."


@pytest.fixture
def region(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[FakeRegion]:
    speed_up_health_checks(monkeypatch)
    with start_fake_region(tmp_path) as region:
        yield region


def create_shop(region: FakeRegion, zones: str) -> None:
    """Create the cluster `shop` with an instance for each letter: shop-1 in tier 1, shop-2 in tier 2 …"""
    region.create_cluster("shop", instances=0)
    for number, zone in enumerate(zones, 1):
        region.add_instance(
            "shop", f"shop-{number}", AvailabilityZone=f"us-west-2{zone}", PromotionTier=number
        )
    region.wait_for_status("shop")


def wait_for_readers(region: FakeRegion, *names: str) -> None:
    host = region.describe_cluster("shop")["ReaderEndpoint"]
    eventually(lambda: sorted(region.dns_zone.instances(host)) == list(names), f"the readers are {names}")


def failover_events(region: FakeRegion) -> list[str]:
    return [text for text in region.event_messages("shop", "db-cluster") if "failover" in text]


def test_writer_that_answers_again_within_30_seconds_causes_no_failover(region: FakeRegion) -> None:
    create_shop(region, "ab")
    writer = region.server("shop-1")
    region.clock.scale = SLOWEST_CLOCK
    inject(region, "instance", "shop-1", "pause")
    wait_for_health_checks(writer, 2)
    inject(region, "instance", "shop-1", "undo")
    wait_for_health_checks(writer, 2)
    region.clock.scale = FASTEST_CLOCK
    wait_for_health_checks(writer)
    assert (region.writer_id("shop"), failover_events(region)) == ("shop-1", [])


def test_hung_reader_leaves_the_reader_endpoint_until_it_answers_again(region: FakeRegion) -> None:
    create_shop(region, "abc")
    reader = region.server("shop-2")
    inject(region, "network", "shop-2", "cut")
    wait_for_readers(region, "shop-3")
    inject(region, "network", "shop-2", "undo")
    wait_for_readers(region, "shop-2", "shop-3")
    assert region.server("shop-2") is reader


def test_hung_reader_is_passed_over_in_a_failover(region: FakeRegion) -> None:
    create_shop(region, "abc")
    region.clock.scale = FASTEST_CLOCK
    inject(region, "instance", "shop-2", "pause")
    wait_for_health_checks(region.server("shop-2"))
    inject(region, "instance", "shop-1", "kill")
    region.wait_for_event("shop", "Completed failover to DB instance: shop-3", "db-cluster")


def test_dead_reader_is_restarted_without_a_failover(region: FakeRegion) -> None:
    create_shop(region, "ab")
    writer = region.server("shop-1")
    inject(region, "instance", "shop-2", "kill")
    region.wait_for_event("shop-2", RESTARTED)
    wait_for_readers(region, "shop-2")
    assert (region.server("shop-1"), failover_events(region)) == (writer, [])


def test_hung_writer_without_a_reader_is_restarted_once(region: FakeRegion) -> None:
    create_shop(region, "a")
    hung = region.server("shop-1")
    inject(region, "instance", "shop-1", "pause")
    region.wait_for_event("shop-1", RESTARTED)
    assert not hung.is_running()
    wait_for_health_checks(region.server("shop-1"))
    assert region.event_messages("shop-1").count(RESTARTED) == 1


@pytest.mark.parametrize(("zones", "kind"), [("aa", "same AZ"), ("ab", "cross AZ")])
def test_dead_writer_comes_back_as_a_reader(region: FakeRegion, zones: str, kind: str) -> None:
    create_shop(region, zones)
    inject(region, "instance", "shop-1", "kill")
    region.wait_for_event("shop-1", RESTARTED)
    wait_for_readers(region, "shop-1")
    assert region.dns_zone.instances(region.describe_cluster("shop")["Endpoint"]) == ["shop-2"]
    assert failover_events(region) == [
        f"Started {kind} failover to DB instance: shop-2",
        "Completed failover to DB instance: shop-2",
    ]


def test_next_reader_is_promoted_if_the_first_cannot_be(region: FakeRegion) -> None:
    create_shop(region, "abc")
    plane = region.cluster_plane("shop")
    promote = plane.promote

    def promote_all_but_second(target, *args, **kwargs):
        if target.identifier == "shop-2":
            raise ClusterError("It does not open.")
        return promote(target, *args, **kwargs)

    plane.promote = promote_all_but_second
    inject(region, "instance", "shop-1", "kill")
    region.wait_for_event("shop", "Completed failover to DB instance: shop-3", "db-cluster")
    wait_for_readers(region, "shop-1", "shop-2")


def test_zone_outage_fails_over_to_another_zone_and_its_instances_return_with_it(region: FakeRegion) -> None:
    create_shop(region, "aab")
    inject(region, "az", "a", "kill")
    region.wait_for_event("shop", "Completed failover to DB instance: shop-3", "db-cluster")
    wait_for_health_checks(region.server("shop-3"))
    assert (region.server("shop-1"), region.server("shop-2")) == (None, None)
    assert region.cluster_plane("shop").node_faults == {"a1": "kill", "a2": "kill"}
    with pytest.raises(LabError, match="bring back us-west-2a"):
        inject(region, "storage-node", "a1", "undo")

    inject(region, "az", "us-west-2a", "undo")
    wait_for_readers(region, "shop-1", "shop-2")
    assert (region.writer_id("shop"), region.cluster_plane("shop").node_faults) == ("shop-3", {})


def test_cluster_in_one_failed_zone_needs_a_new_instance_elsewhere(region: FakeRegion) -> None:
    """FACTS 4.12."""
    create_shop(region, "a")
    inject(region, "az", "a", "kill")
    region.add_instance("shop", "rescue", AvailabilityZone="us-west-2b")
    region.wait_for_event("shop", "Completed failover to DB instance: rescue", "db-cluster")
    assert region.server("shop-1") is None


def test_instance_is_created_only_once_its_zone_is_back(region: FakeRegion) -> None:
    region.create_cluster("shop", instances=0)
    inject(region, "az", "a", "kill")
    region.add_instance("shop", "first", AvailabilityZone="us-west-2a")
    region.add_instance("shop", "second", AvailabilityZone="us-west-2b")
    region.wait_for_event("second", "DB instance created")
    wait_for_health_checks(region.server("second"))
    assert (region.writer_id("shop"), region.server("first")) == ("second", None)
    inject(region, "az", "a", "undo")
    wait_for_readers(region, "first")


def test_invalid_fault_says_what_is_possible_and_changes_nothing(region: FakeRegion) -> None:
    create_shop(region, "a")
    writer = region.server("shop-1")
    for kind, name, action, advice in [
        ("planet", "a", "kill", "must be one of storage-node, az, instance"),
        ("az", "d", "kill", "us-west-2a, us-west-2b, us-west-2c"),
        ("az", "a", "destroy", "not destroyed"),
        ("az", "a", "vanish", "The action must be one of"),
        ("instance", "other", "kill", "Available instances: shop-1"),
        ("instance", "shop-1", "destroy", "not destroyed"),
        ("storage-node", "d1", "kill", "a1, a2, b1, b2, c1, c2"),
        ("region", "mars-1", "kill", "Available Regions: us-west-2"),
        ("region", "us-west-2", "pause", "only be killed or brought back"),
        ("dns", "shop", "kill", "keep or undo"),
        ("dns", "other", "keep", "Available clusters: shop"),
        ("downtime", "shop", "kill", "hold or undo"),
        ("downtime", "shop", "hold", "must be from 0 to"),
    ]:
        with pytest.raises(LabError, match=advice):
            inject(region, kind, name, action)
    assert (writer.is_running(), writer.frozen, region.cluster_plane("shop").node_faults) == (True, False, {})

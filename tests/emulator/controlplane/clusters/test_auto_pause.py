"""Which serverless instances pause, and which resume together, on fake servers (FACTS 5.14 to 5.20)."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from support.fakes.health_checks import (
    FASTEST_CLOCK,
    SLOWEST_CLOCK,
    speed_up_health_checks,
    wait_for_health_checks,
)
from support.fakes.read_back import PROXY
from support.fakes.region import FakeRegion, start_fake_region

PAUSE = ["Initiated pause for the DB instance.", "Successfully paused the DB instance."]
RESUME = ["Initiated resume for the DB instance.", "Successfully resumed the DB instance."]
SERVERLESS = "db.serverless"


@pytest.fixture
def region(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[FakeRegion]:
    speed_up_health_checks(monkeypatch)
    with start_fake_region(tmp_path) as region:
        region.clock.scale = SLOWEST_CLOCK
        yield region


def create_shop(region: FakeRegion, **instances: tuple[str, int]) -> None:
    """`instances` has each one's class and promotion tier. The first is the writer."""
    capacity = {"MinCapacity": 0.0, "MaxCapacity": 2.0, "SecondsUntilAutoPause": 300}
    region.create_cluster("shop", instances=0, ServerlessV2ScalingConfiguration=capacity)
    for name, (instance_class, tier) in instances.items():
        region.add_instance("shop", name, DBInstanceClass=instance_class, PromotionTier=tier)
    region.wait_for_status("shop")


def pause_events(region: FakeRegion, name: str) -> list[str]:
    return [text for text in region.event_messages(name) if text in PAUSE + RESUME]


def test_connection_resumes_its_reader_with_the_writer_and_tier_1_but_no_other(region: FakeRegion) -> None:
    instances = {
        "writer": (SERVERLESS, 5),
        "close": (SERVERLESS, 1),
        "asked": (SERVERLESS, 2),
        "idle": (SERVERLESS, 2),
    }
    create_shop(region, **instances)
    wait_for_health_checks(region.server("writer"))
    assert pause_events(region, "idle") == []
    region.clock.scale = FASTEST_CLOCK
    for name in instances:
        region.wait_for_event(name, PAUSE[1])
    assert (region.cluster_plane("shop").started_servers, region.statuses("shop")) == ({}, {"available"})

    assert not region.paused_instances.request_connection("asked")
    for name in ("writer", "close", "asked"):
        region.wait_for_event(name, RESUME[1])
        assert pause_events(region, name)[:4] == PAUSE + RESUME
    assert (pause_events(region, "idle"), region.server("idle")) == (PAUSE, None)


@pytest.mark.extended
@pytest.mark.parametrize(
    ("writer_class", "reader_class", "awake"),
    [("db.r6g.large", SERVERLESS, "reader"), (SERVERLESS, "db.r6g.large", "writer")],
)
def test_provisioned_instance_keeps_the_writers_group_awake(
    region: FakeRegion, writer_class: str, reader_class: str, awake: str
) -> None:
    create_shop(region, writer=(writer_class, 1), reader=(reader_class, 1), last=(SERVERLESS, 15))
    region.clock.scale = FASTEST_CLOCK
    region.wait_for_event("last", PAUSE[1])
    wait_for_health_checks(region.server(awake))
    assert pause_events(region, awake) == []


def test_target_of_a_proxy_pauses_only_once_it_is_deregistered(region: FakeRegion) -> None:
    create_shop(region, writer=(SERVERLESS, 1))
    region.rds("CreateDBProxy", DBProxyName="px", **PROXY)
    region.rds("RegisterDBProxyTargets", DBProxyName="px", DBClusterIdentifiers=["shop"])
    region.clock.scale = FASTEST_CLOCK
    wait_for_health_checks(region.server("writer"), 20)  # That is more than 300 lab seconds.
    region.rds("DeregisterDBProxyTargets", DBProxyName="px", DBClusterIdentifiers=["shop"])
    region.wait_for_event("writer", PAUSE[1])

"""Tests of DescribeEvents, the event categories, and the texts of events."""

import re
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest
import time_machine

from aurora_lab.emulator.controlplane.state.events import (
    AURORA_EVENTS,
    EVENT_CATEGORIES,
    MULTI_AZ_EVENTS,
    RDS_INSTANCE_EVENTS,
)
from support.fakes.region import FakeRegion, RdsClient, expect_error

NOW = datetime(2026, 11, 23, 12, 0, tzinfo=UTC)

CREATED, INSTANCE, FAILED_OVER = (
    "DB cluster created.",
    "DB instance created",
    "Completed failover to DB instance: i1",
)


def ago(**delta: float) -> datetime:
    return NOW - timedelta(**delta)


@pytest.fixture
def history(idle_region: FakeRegion) -> Iterator[FakeRegion]:
    """A region with events from 15 days, 2 days, 30 minutes and 1 minute ago."""
    for moment, event_id, name in (
        (ago(days=15), "RDS-EVENT-0170", "old"),
        (ago(days=2), "RDS-EVENT-0170", "c1"),
        (ago(minutes=30), "RDS-EVENT-0005", "i1"),
        (ago(minutes=1), "RDS-EVENT-0071", "c1"),
    ):
        event = AURORA_EVENTS[event_id]
        text = event.text.format(name="i1")
        with time_machine.travel(moment, tick=False):
            idle_region.add_event(event.source_type, name, list(event.categories), text, event_id)
    with time_machine.travel(NOW, tick=False):
        yield idle_region


def messages(call: RdsClient, **params: Any) -> list[str]:
    return [item["Message"] for item in call("DescribeEvents", **params)["Events"]]


@pytest.mark.extended
@pytest.mark.usefixtures("history")
@pytest.mark.parametrize(
    ("params", "expected"),
    [
        ({}, [INSTANCE, FAILED_OVER]),
        ({"Duration": 5}, [FAILED_OVER]),
        ({"Duration": 20160}, [CREATED, INSTANCE, FAILED_OVER]),
        ({"Duration": 999999}, [CREATED, INSTANCE, FAILED_OVER]),
        ({"StartTime": ago(days=30)}, [CREATED, INSTANCE, FAILED_OVER]),
        ({"StartTime": ago(days=30), "Duration": 1}, [CREATED, INSTANCE, FAILED_OVER]),
        ({"StartTime": "2026-11-23T11:50:00Z"}, [FAILED_OVER]),
        ({"EndTime": ago(minutes=10)}, [INSTANCE]),
        ({"EndTime": ago(minutes=10), "Duration": 5}, []),
        ({"EndTime": ago(minutes=28), "Duration": 5}, [INSTANCE]),
        ({"EndTime": ago(days=2, minutes=-60)}, [CREATED]),
        ({"EndTime": ago(days=2, minutes=-61)}, []),
        ({"EndTime": ago(days=15)}, []),
        ({"StartTime": ago(minutes=30), "EndTime": ago(minutes=30)}, [INSTANCE]),
        ({"StartTime": "2026-11-23T11:50:00"}, [FAILED_OVER]),
        ({"Duration": 1}, [FAILED_OVER]),
        ({"EventCategories": []}, [INSTANCE, FAILED_OVER]),
        ({"SourceType": "db-cluster"}, [FAILED_OVER]),
        ({"SourceType": "db-cluster", "SourceIdentifier": "C1", "Duration": 4320}, [CREATED, FAILED_OVER]),
        ({"SourceType": "db-instance", "SourceIdentifier": "c1"}, []),
        ({"EventCategories": ["failover", "backup"]}, [FAILED_OVER]),
        ({"EventCategories": ["backup"]}, []),
    ],
)
def test_describe_events_filters_by_time_source_and_category(
    call_rds: RdsClient, params: dict[str, Any], expected: list[str]
) -> None:
    assert messages(call_rds, **params) == expected


@pytest.mark.usefixtures("history")
@pytest.mark.parametrize(
    ("params", "code"),
    [
        ({"SourceIdentifier": "c1"}, "InvalidParameterCombination"),
        ({"StartTime": ago(hours=1), "EndTime": ago(hours=2)}, "InvalidParameterCombination"),
        ({"Duration": 0}, "InvalidParameterValue"),
        ({"Filters": [{"Name": "x", "Values": ["y"]}]}, "InvalidParameterValue"),
    ],
)
def test_describe_events_rejects_invalid_parameters(
    call_rds: RdsClient, params: dict[str, Any], code: str
) -> None:
    assert expect_error(call_rds, "DescribeEvents", **params)[0] == code


@pytest.mark.usefixtures("history")
def test_event_has_its_source_categories_and_date(call_rds: RdsClient) -> None:
    (event,) = call_rds("DescribeEvents", Duration=5)["Events"]
    assert event.pop("SourceArn").endswith(":c1")
    assert datetime.fromisoformat(str(event.pop("Date"))) == ago(minutes=1)
    assert event == {
        "SourceIdentifier": "c1",
        "SourceType": "db-cluster",
        "Message": FAILED_OVER,
        "EventCategories": ["failover"],
    }


def test_aurora_event_texts_match_aws_wording() -> None:
    """FACTS 3.20, 4.18, 5.20, 7.1–7.5."""
    texts = {event_id.removeprefix("RDS-EVENT-"): event.text for event_id, event in AURORA_EVENTS.items()}
    assert texts["0069"] == (
        "Cluster failover failed, check the health of your cluster instances and try again."
    )
    assert texts["0070"] == "Promoting previous primary again: {name}."
    assert texts["0071"] == "Completed failover to DB instance: {name}"
    assert texts["0072"] == "Started same AZ failover to DB instance: {name}"
    assert texts["0073"] == "Started cross AZ failover to DB instance: {name}"
    assert texts["0004"] == "DB instance shutdown."
    assert texts["0006"] == "DB instance restarted."
    assert texts["0385"] == "Cluster topology is updated."
    assert texts["0153"] == (
        "DB cluster is being started due to it exceeding the maximum allowed time being stopped."
    )
    assert texts["0370"] == "Initiated pause for the DB instance."
    assert texts["0371"] == "Pause was canceled for the DB instance."
    assert texts["0372"] == "Successfully paused the DB instance."
    assert texts["0373"] == "Initiated resume for the DB instance."
    assert texts["0374"] == "Successfully resumed the DB instance."
    assert texts["0397"].startswith("Aurora finished changing the DNS name")
    assert "0049" not in texts, "0049 is an RDS Multi-AZ event, not an Aurora event (FACTS 7.2)"
    assert {AURORA_EVENTS[f"RDS-EVENT-00{n}"].categories for n in (69, 70, 71, 72, 73)} == {("failover",)}


def test_multi_az_events_match_aws_wording_and_are_separate_from_aurora_events() -> None:
    # FACTS 4.19, 7.2.
    texts = {event_id.removeprefix("RDS-EVENT-"): event.text for event_id, event in MULTI_AZ_EVENTS.items()}
    assert texts == {
        "0013": "Multi-AZ instance failover started.",
        "0049": "Multi-AZ instance failover completed.",
        "0050": "Multi-AZ instance activation started.",
        "0051": "Multi-AZ instance activation completed.",
        "0065": "Recovered from partial failover.",
    }
    assert not AURORA_EVENTS.keys() & MULTI_AZ_EVENTS.keys()


def test_every_event_has_valid_id_source_type_and_categories(call_rds: RdsClient) -> None:
    sources = call_rds.model.shape_for("SourceType").enum
    for event_id, event in (*AURORA_EVENTS.items(), *MULTI_AZ_EVENTS.items(), *RDS_INSTANCE_EVENTS.items()):
        assert re.fullmatch(r"RDS-EVENT-\d{4}", event_id)
        assert event.source_type in sources
        assert set(event.categories) <= set(EVENT_CATEGORIES[event.source_type]), event_id
    assert set(EVENT_CATEGORIES) <= set(sources)


def test_describe_event_categories_lists_all_and_filters_by_source_type(call_rds: RdsClient) -> None:
    all_types = call_rds("DescribeEventCategories")["EventCategoriesMapList"]
    assert {item["SourceType"] for item in all_types} == set(EVENT_CATEGORIES)
    [cluster_type] = call_rds("DescribeEventCategories", SourceType="db-cluster")["EventCategoriesMapList"]
    assert "failover" in cluster_type["EventCategories"]
    assert (
        expect_error(call_rds, "DescribeEventCategories", SourceType="planet")[0] == "InvalidParameterValue"
    )


def test_events_older_than_14_days_are_pruned_by_the_next_one(history: FakeRegion) -> None:
    assert [event["SourceIdentifier"] for event in history.store.events()] == ["c1", "i1", "c1"]


def test_next_page_skips_nothing_when_earlier_events_have_left_the_range(served_region) -> None:
    rds = served_region.boto_client("rds")
    for number in range(30):
        with time_machine.travel(ago(minutes=59 if number < 10 else 1), tick=False):
            served_region.region.add_event("db-cluster", "c1", ["notification"], str(number))
    with time_machine.travel(NOW):
        marker = rds.describe_events(MaxRecords=20)["Marker"]
    with time_machine.travel(ago(minutes=-5)):
        page = rds.describe_events(Marker=marker)
    assert ([int(item["Message"]) for item in page["Events"]], "Marker" in page) == ([*range(20, 30)], False)


def test_last_events_are_found_by_plain_text_in_source_or_message(history: FakeRegion) -> None:
    def find(text: str, count: int = 9) -> list[str]:
        return [event["Message"] for event in history.store.last_events(count, text=text)]

    assert (find("I1"), find("i1", 1), find("%")) == ([INSTANCE, FAILED_OVER], [FAILED_OVER], [])

"""Tests which connections the check of lesson 03's custom endpoints counts."""

from datetime import UTC, datetime

import pytest

from aurora_lab.course.region_view import Connection
from support.course.replay import replay_edited

pytestmark = pytest.mark.extended

BEFORE_CREATION, AFTER_CREATION = datetime.min.replace(tzinfo=UTC), datetime.max.replace(tzinfo=UTC)


@pytest.mark.parametrize(
    ("endpoint", "instances", "at", "mistake"),
    [
        pytest.param("website", [3] * 12 + [4] * 12, AFTER_CREATION, "", id="sampled again after a fix"),
        pytest.param("website", [3] + [4] * 11, AFTER_CREATION, "shared", id="first of the sample counts"),
        pytest.param("website", [4] * 12 + [1] * 12, AFTER_CREATION, "not-sampled", id="new reader missed"),
        pytest.param("website", [4] * 12, BEFORE_CREATION, "not-sampled", id="sample of an earlier cluster"),
        pytest.param("report", [], AFTER_CREATION, "not-sampled", id="report not sampled"),
        pytest.param("report", [3, 4], AFTER_CREATION, "shared", id="report reached the new reader"),
    ],
)
def test_only_latest_sample_of_this_cluster_counts(
    endpoint: str, instances: list[int], at: datetime, mistake: str
) -> None:
    connections = [Connection(at, f"tickets-{number}") for number in instances]
    assert replay_edited("03.4", {f'connections("{endpoint}.': lambda _: connections}).name == mistake


@pytest.mark.parametrize(
    ("endpoint", "change", "mistake"),
    [
        ("website", {"CustomEndpointType": "ANY"}, "other-type"),
        ("report", {"StaticMembers": ["tickets-3", "tickets-4"]}, "reports-list"),
        ("website", {"ExcludedMembers": ["tickets-3", "tickets-1"]}, "websites-list"),
        ("website", {"ExcludedMembers": []}, "websites-list"),
    ],
)
def test_both_endpoints_need_their_type_and_exact_list(
    endpoint: str, change: dict[str, object], mistake: str
) -> None:
    def edit(endpoints: list[dict[str, object]]) -> list[dict[str, object]]:
        return [
            each | change if each.get("DBClusterEndpointIdentifier") == endpoint else each
            for each in endpoints
        ]

    assert replay_edited("03.4", {"endpoints(": edit}).name == mistake

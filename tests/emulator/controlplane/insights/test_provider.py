"""Performance Insights on known samples. The load is the average number of active sessions."""

from collections import deque
from collections.abc import Callable, Iterator
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.insights.db_load import SessionSample, session_dimensions
from aurora_lab.emulator.controlplane.insights.provider import InsightsProvider
from aurora_lab.emulator.controlplane.insights.sampler import SessionSampler
from support.fakes.region import start_fake_region

NOON = datetime(2026, 7, 4, 12, tzinfo=UTC)
MINUTE = timedelta(minutes=1)
READING = ("CPU", "CPU", "select * from t2 where id = 7", "ann", "10.0.0.1", "shop", "web", "client backend")
WAITING = (
    "tuple",
    "Lock",
    "update t set name = 'x'",
    "ben",
    "10.0.0.2",
    "books",
    "till",
    "autovacuum worker",
)
SAMPLES = {0: [READING], 59: [READING, WAITING, WAITING], 60: [WAITING], 180: [READING]}
"""The active sessions, by seconds after noon. The last sample is just outside the three minutes that tests ask for."""
RANGE = {"StartTime": NOON, "EndTime": NOON + 3 * MINUTE}
USERS = {"Group": "db.user", "Dimensions": ["db.user.name"]}
Call = Callable[..., Any]


@pytest.fixture(scope="module")
def pi(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Call]:
    with start_fake_region(tmp_path_factory.mktemp("insights")) as region:
        sampler = region.component(SessionSampler)
        sampler.shut_down()
        region.create_cluster("shop", EnablePerformanceInsights=True)
        resource = region.rds("DescribeDBInstances")["DBInstances"][0]["DbiResourceId"]
        sampler.samples[resource] = deque(
            SessionSample(NOON.timestamp() + second, tuple(map(session_dimensions, sessions)))
            for second, sessions in SAMPLES.items()
        )
        defaults = {"ServiceType": "RDS", "Identifier": resource}
        yield lambda action, **params: getattr(InsightsProvider(region), action)(**{**defaults, **params})


def load(pi: Call, metric: str = "db.load.avg", **query: Any) -> list[tuple[Any, list[float | None]]]:
    response = pi(
        "get_resource_metrics", **RANGE, PeriodInSeconds=60, MetricQueries=[{"Metric": metric, **query}]
    )
    assert {item["Key"]["Metric"] for item in response["MetricList"]} == {metric}
    return [
        (item["Key"].get("Dimensions"), [point.get("Value") for point in item["DataPoints"]])
        for item in response["MetricList"]
    ]


def keys(pi: Call, **params: Any) -> Any:
    return pi("describe_dimension_keys", **{**RANGE, "Metric": "db.load.avg", "GroupBy": USERS, **params})


@pytest.mark.parametrize(("statistic", "first"), [("avg", 2), ("min", 1), ("max", 3), ("sum", 4)])
def test_each_period_has_its_statistic_and_none_without_samples(pi: Call, statistic: str, first: int) -> None:
    assert load(pi, f"db.load.{statistic}") == [(None, [first, 1, None])]


def test_total_comes_first_and_then_the_largest_keys(pi: Call) -> None:
    series = [
        (None, [2, 1, None]),
        ({"db.user.name": "ben"}, [1, 1, None]),
        ({"db.user.name": "ann"}, [1, 0, None]),
    ]
    assert load(pi, GroupBy=USERS) == series
    assert load(pi, GroupBy={**USERS, "Limit": 1}) == series[:2]
    assert load(pi, "db.sampledload.avg", Filter={"db.name": "shop"}) == [(None, [1, 0, None])]


@pytest.mark.parametrize(("params", "first"), [({}, 1), ({"PeriodAlignment": "START_TIME"}, 0)])
def test_range_is_widened_to_whole_periods(pi: Call, params: dict[str, str], first: int) -> None:
    response = pi(
        "get_resource_metrics",
        StartTime=NOON + 0.9 * MINUTE,
        EndTime=NOON + 1.1 * MINUTE,
        PeriodInSeconds=60,
        MetricQueries=[{"Metric": "db.load.avg"}],
        **params,
    )
    assert (response["AlignedStartTime"], response["AlignedEndTime"]) == (NOON, NOON + 2 * MINUTE)
    times = [point["Timestamp"] for point in response["MetricList"][0]["DataPoints"]]
    assert times == [NOON + first * MINUTE, NOON + (first + 1) * MINUTE]


@pytest.mark.parametrize(("seconds", "points"), [(200, 200), (201, 4), (12_001, 41), (60_001, 17)])
def test_default_period_is_the_shortest_with_at_most_200_points(pi: Call, seconds: int, points: int) -> None:
    end = NOON + timedelta(seconds=seconds)
    response = pi(
        "get_resource_metrics", StartTime=NOON, EndTime=end, MetricQueries=[{"Metric": "db.load.avg"}]
    )
    assert len(response["MetricList"][0]["DataPoints"]) == points


def test_keys_are_split_by_partitions_that_add_up(pi: Call) -> None:
    response = keys(pi, PartitionBy={"Group": "db.wait_event"})
    assert response["PartitionKeys"] == [
        {"Dimensions": {"db.wait_event.name": "tuple", "db.wait_event.type": "Lock"}},
        {"Dimensions": {"db.wait_event.name": "CPU", "db.wait_event.type": "CPU"}},
    ]
    assert response["Keys"] == [
        {"Dimensions": {"db.user.name": "ben"}, "Total": 1, "Partitions": [1, 0]},
        {"Dimensions": {"db.user.name": "ann"}, "Total": 2 / 3, "Partitions": [0, 2 / 3]},
    ]
    assert (response["AlignedStartTime"], response["AlignedEndTime"]) == tuple(RANGE.values())


def test_every_listed_dimension_describes_the_session(pi: Call) -> None:
    (listed,) = pi("list_available_resource_dimensions", Metrics=["db.load"])["MetricDimensions"]
    values = {}
    for group in listed["Groups"]:
        (key,) = keys(pi, GroupBy={"Group": group["Group"]}, Filter={"db.user.name": "ben"})["Keys"]
        assert list(key["Dimensions"]) == [item["Identifier"] for item in group["Dimensions"]]
        values |= key["Dimensions"]
    assert {name: value for name, value in values.items() if not name.endswith("id")} == {
        "db.name": "books",
        "db.application.name": "till",
        "db.host.name": "10.0.0.2",
        "db.session_type.name": "autovacuum worker",
        "db.sql.statement": "update t set name = 'x'",
        "db.sql_tokenized.statement": "update t set name = ?",
        "db.user.name": "ben",
        "db.wait_event.name": "tuple",
        "db.wait_event.type": "Lock",
        "db.wait_event_type.name": "Lock",
    }
    assert values["db.sql.tokenized_id"] == values["db.sql_tokenized.id"] != values["db.sql.id"]


@pytest.mark.parametrize(
    ("group", "text"), [("db.sql", READING[2]), ("db.sql_tokenized", "select * from t2 where id = ?")]
)
def test_statement_is_found_by_its_id(pi: Call, group: str, text: str) -> None:
    identifier = keys(pi, GroupBy={"Group": group})["Keys"][1]["Dimensions"][f"{group}.id"]
    details = pi(
        "get_dimension_key_details",
        Group=group,
        GroupIdentifier=identifier,
        RequestedDimensions=["statement"],
    )
    assert details == {
        "Dimensions": [{"Value": text, "Dimension": f"{group}.statement", "Status": "AVAILABLE"}]
    }


def test_only_load_metrics_are_available(pi: Call) -> None:
    metrics = pi("list_available_resource_metrics", MetricTypes=["os", "db", "db.sql.stats"])["Metrics"]
    assert [item["Metric"] for item in metrics] == ["db.load", "db.sampledload"]
    assert pi("list_available_resource_metrics", MetricTypes=["os"]) == {"Metrics": []}


@pytest.mark.parametrize(
    ("params", "cause"),
    [
        ({"ServiceType": "DOCDB"}, "DOCDB"),
        ({"Identifier": "shop-1"}, "DbiResourceId"),
        ({"Metric": "db.load.max"}, "db.load.max"),
        ({"Metric": "os.cpu.avg"}, "os.cpu.avg"),
        ({"GroupBy": {"Group": "db.table"}}, "db.table"),
        ({"GroupBy": {"Group": "db.user", "Dimensions": ["db.name"]}}, "db.name"),
        ({"Filter": {"db.table": "t"}}, "db.table"),
        ({"EndTime": NOON}, "earlier"),
        ({"PeriodInSeconds": 30}, "1, 60, 300, 3600, 86400"),
        ({"PeriodInSeconds": 1, "EndTime": NOON + timedelta(days=1, seconds=1)}, "86,400 points"),
    ],
)
def test_invalid_request_names_its_cause(pi: Call, params: dict[str, Any], cause: str) -> None:
    with pytest.raises(AwsError, match=f"InvalidArgumentException: .*{cause}"):
        keys(pi, **params)

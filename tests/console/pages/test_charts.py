"""Tests of the monitoring charts."""

from datetime import UTC, datetime, timedelta

import pytest
import time_machine

from aurora_lab.console.databases import find_database
from aurora_lab.console.pages.charts import CPU, VOLUME_METRICS, build_chart, load_charts
from aurora_lab.emulator.client import client
from support.console_client import ConsoleClient, text_of
from support.fakes.region import FakeRegion
from support.fakes.script import patch_everywhere

END = datetime(2026, 1, 1, 12, tzinfo=UTC)


def test_lines_are_scaled_to_a_round_maximum() -> None:
    points = [(END - timedelta(minutes=10), 0.0), (END - timedelta(minutes=9), 12.34)]
    chart = build_chart(CPU, [("a", 0, points), ("silent", 1, [])], END, 1)
    (series,) = chart.series
    assert (chart.top, series.latest, series.path) == ("20", "12.3", "M0.0,100.0 L0.0,100.0 30.0,38.3")
    assert [f"{tick:%H:%M}" for tick in chart.ticks] == ["11:50", "11:55", "12:00"]


@pytest.mark.parametrize(
    ("metric", "clock_scale", "stretches"), [(CPU, 10, 2), (CPU, 1, 1), (VOLUME_METRICS[1], 10, 1)]
)
def test_line_breaks_where_samples_are_missing(metric, clock_scale, stretches) -> None:
    points = [(END - timedelta(seconds=age), 1.0) for age in (50, 40, 20, 10)]
    (series,) = build_chart(metric, [("a", 0, points)], END, clock_scale).series
    assert series.path.count("M") == stretches


def test_cluster_shows_a_line_for_each_instance(console_client: ConsoleClient, fake_lab: FakeRegion) -> None:
    fake_lab.create_cluster("shop", 2)
    fake_lab.stop_controllers()
    for name in ("shop-1", "shop-2"):
        at = datetime.now(UTC) - timedelta(minutes=1)
        fake_lab.metrics.record("DatabaseConnections", 17, "Count", {"DBInstanceIdentifier": name}, at=at)
    chart = console_client.get("clusters/shop/charts").soup.select("#chart-DatabaseConnections")[0]
    assert list(map(text_of, chart.select(".legend span"))) == ["shop-1", "shop-2"]
    assert text_of(chart.select_one(".y-axis span")) == "20"
    assert len(chart.select(".x-axis time[datetime]")) == 3


@pytest.mark.parametrize(
    ("kind", "name"),
    [
        ("cluster", "shop"),
        ("cluster", "school"),
        ("instance", "shop-1"),
        ("instance", "pg"),
        ("instance", "copy"),
    ],
)
def test_charts_fit_the_database_and_convert_units(
    canned_console, monkeypatch, assert_expected, kind, name
) -> None:
    account = canned_console.account
    account.add_global("world", account.add_cluster("far", 0, "eu-west-1"), account.add_cluster("shop"))
    account.instance("shop-1").update(DBInstanceClass="db.serverless", PerformanceInsightsEnabled=True)
    account.add_cluster("school", 1, Engine="aurora-mysql")
    account.add_instance("pg")
    account.add_instance("copy", ReadReplicaSourceDBInstanceIdentifier="pg")
    points = [{"Timestamp": END, "Average": 3e12}, {"Timestamp": END - timedelta(minutes=5), "Average": -1}]
    account.answers["get_metric_statistics"] = {"Datapoints": points}
    patch_everywhere(monkeypatch, client, read_lab_api=lambda *_: {"scale": 1})
    with time_machine.travel(END - timedelta(seconds=7), tick=False):
        charts = load_charts(canned_console.aws, find_database(canned_console.aws, kind, name))
    assert next(params for operation, params in account.calls if operation == "get_metric_statistics") == {
        "Namespace": "AWS/RDS",
        "MetricName": "CPUUtilization",
        "Dimensions": [{"Name": "DBInstanceIdentifier", "Value": charts[0].series[0].label}],
        "StartTime": END - timedelta(minutes=10),
        "EndTime": END,
        "Period": 10,
        "Statistics": ["Average"],
    }
    assert_expected(
        "\n".join(
            f"{chart.metric.name}: {line.label} in color {line.color}, {line.latest} of {chart.top} "
            f"{chart.metric.unit}, {line.path}"
            for chart in charts
            for line in chart.series
        )
    )

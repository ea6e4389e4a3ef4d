"""Tests of the monitoring charts."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

from aurora_lab.console.pages.charts import CPU, build_chart
from support.console_client import ConsoleClient, text_of
from support.fakes.rds_instances import FakeRdsRegion


def test_lines_are_scaled_to_a_round_maximum() -> None:
    chart = build_chart(CPU, [("a", 0, [(0.0, 0.0), (0.5, 12.34)]), ("silent", 1, [])])
    (series,) = chart.series
    assert (chart.top, series.latest, series.path) == ("20", "12.3", "M0.0,100.0 L0.0,100.0 150.0,38.3")


def test_cluster_shows_a_line_for_each_instance(
    console_client: ConsoleClient, fake_lab: FakeRdsRegion
) -> None:
    fake_lab.create_cluster("shop", 2)
    fake_lab.stop_controllers()
    for name in ("shop-1", "shop-2"):
        at = datetime.now(UTC) - timedelta(minutes=1)
        fake_lab.metrics.record("DatabaseConnections", 17, "Count", {"DBInstanceIdentifier": name}, at=at)
    chart = console_client.get("clusters/shop/charts").soup.select("#chart-DatabaseConnections")[0]
    assert list(map(text_of, chart.select(".legend span"))) == ["shop-1", "shop-2"]
    assert text_of(chart.select_one(".y-axis span")) == "20"

from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import pytest
from matplotlib import pyplot

from aurora_lab.course.scenarios.lesson_06 import LEAD_MINUTES, ServerlessScenario
from aurora_lab.course.views import plot_style

BEGAN = datetime(2026, 1, 1, tzinfo=UTC)


@pytest.mark.parametrize(("first_point", "line_start"), [(-LEAD_MINUTES, -LEAD_MINUTES), (1, 0)])
def test_capacity_plot_starts_where_the_metric_does(monkeypatch, first_point, line_start):
    points = [{"Timestamp": BEGAN + timedelta(seconds=at), "Maximum": 4.0} for at in range(first_point, 5)]
    cluster = SimpleNamespace(
        lab_minute_seconds=1.0,
        instances=lambda: {"ferry-1": {}},
        writer=lambda: "ferry-1",
        cloudwatch=SimpleNamespace(get_metric_statistics=lambda **_: {"Datapoints": points}),
    )
    figures = []
    monkeypatch.setattr(plot_style, "show", figures.append)
    ServerlessScenario(cluster).plot_capacity(BEGAN)
    pyplot.close(figures[0])
    assert figures[0].axes[0].lines[0].get_xdata()[0] == line_start

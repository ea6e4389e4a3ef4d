from datetime import UTC, datetime
from types import SimpleNamespace

import pytest
from matplotlib import pyplot

from aurora_lab.course.scenarios.lesson_06 import LEAD_MINUTES, ServerlessScenario
from aurora_lab.course.views import plot_style
from aurora_lab.emulator.client import client

BEGAN = datetime(2026, 1, 1, tzinfo=UTC)
FALL = [(5, 4.0), (6, 2.0), (7, 0.5)]


@pytest.mark.parametrize(
    ("recorded", "plotted"),
    [
        ([(-60, 0.5), (1, 8.0)], [(-LEAD_MINUTES, 0.5), (1, 8.0)]),
        ([(1, 8.0)], [(1, 8.0)]),
        ([(-60, 0.5), (-0.5, 4.0), (-0.25, 8.0)], [(-LEAD_MINUTES, 0.5), (0, 4.0), (0, 8.0)]),
    ],
    ids=["idle before", "new instance", "rise dated early"],
)
def test_capacity_plot_rises_with_the_load_and_has_every_step_down(monkeypatch, recorded, plotted):
    points = [{"at": BEGAN.timestamp() + at, "acus": acus} for at, acus in recorded + FALL]
    history = {"instances": [{"instance": "ferry-1", "points": points}]}
    monkeypatch.setattr(client, "call_lab_api", lambda *_: history)
    cluster = SimpleNamespace(
        name="ferry", lab_minute_seconds=1.0, instances=lambda: {"ferry-1": {}}, writer=lambda: "ferry-1"
    )
    figures = []
    monkeypatch.setattr(plot_style, "show", figures.append)
    ServerlessScenario(cluster).plot_capacity(BEGAN)
    pyplot.close(figures[0])
    assert list(zip(*figures[0].axes[0].lines[0].get_data(), strict=True))[:-1] == plotted + FALL

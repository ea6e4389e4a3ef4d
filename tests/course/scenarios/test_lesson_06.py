from datetime import UTC, datetime
from types import SimpleNamespace
from unittest.mock import MagicMock

import psycopg
import pytest
from matplotlib import pyplot

from aurora_lab.course.scenarios import waiting
from aurora_lab.course.scenarios.lesson_06 import LEAD_MINUTES, ServerlessScenario
from aurora_lab.course.views import plot_style
from aurora_lab.emulator.client import client
from support.fakes.clock import FakeClock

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
    history = {"instances": [{"instance": "ferry-1", "until": 0, "points": points}]}
    monkeypatch.setattr(client, "call_lab_api", lambda *_: history)
    cluster = SimpleNamespace(
        name="ferry", lab_minute_seconds=1.0, instances=lambda: {"ferry-1": {}}, writer=lambda: "ferry-1"
    )
    figures = []
    monkeypatch.setattr(plot_style, "show", figures.append)
    ServerlessScenario(cluster).plot_capacity(BEGAN)
    pyplot.close(figures[0])
    assert list(zip(*figures[0].axes[0].lines[0].get_data(), strict=True))[:-1] == plotted + FALL


def fake_scenario(monkeypatch, *, pause=(None,), scaling=None, **changes):
    """Return a scenario whose writer goes through the states in `pause`, one per poll, and then keeps the last."""
    instance = {"DBInstanceClass": "db.serverless", "DBInstanceStatus": "available", "PromotionTier": 1}
    scaling = {"MinCapacity": 0, "MaxCapacity": 16, "SecondsUntilAutoPause": 300} | (scaling or {})
    states = list(pause)

    def region_status(_home):
        state = states.pop(0) if len(states) > 1 else states[0]
        serverless = {"pause": state, "idle_lab_seconds": 0, "not_paused_because": []}
        return {"clusters": [{"instances": [{"id": "ferry-1", "connections": 0, "serverless": serverless}]}]}

    monkeypatch.setattr(client, "region_status", region_status)
    return ServerlessScenario(
        SimpleNamespace(
            name="ferry",
            lab_minute_seconds=1.2,
            describe=lambda: {"Endpoint": "ferry.example", "ServerlessV2ScalingConfiguration": scaling},
            instances=lambda: {"ferry-1": instance | changes},
            writer=lambda: "ferry-1",
            events=lambda _: [],
        )
    )


@pytest.fixture
def clock(monkeypatch):
    monkeypatch.setattr(waiting, "download_heartbeat", lambda: 0.0)
    return FakeClock(monkeypatch, waiting)


@pytest.mark.parametrize("wait", ["wait_for_min_capacity", "wait_until_paused", "print_pause_events"])
@pytest.mark.parametrize(
    ("name", "changes", "cause"),
    [
        ("ferry1", {}, "has no instance ferry1"),
        ("ferry-1", {"DBInstanceClass": "db.r6g.large"}, "is provisioned"),
        ("ferry-1", {"DBInstanceStatus": "stopped"}, "is stopped"),
    ],
)
def test_wait_for_unsuitable_instance_says_why_at_once(
    monkeypatch, capsys, clock, *, wait, name, changes, cause
):
    getattr(fake_scenario(monkeypatch, **changes), wait)(name)
    assert cause in capsys.readouterr().out
    assert clock.now == 0


@pytest.mark.parametrize(
    ("scaling", "cause"),
    [
        ({"MinCapacity": 0.5}, "the minimum is 0.5"),
        ({"SecondsUntilAutoPause": 86400}, "another 1728 real seconds"),
    ],
)
def test_wait_for_pause_names_the_setting_that_prevents_it(monkeypatch, capsys, clock, scaling, cause):
    fake_scenario(monkeypatch, scaling=scaling).wait_until_paused()
    assert cause in capsys.readouterr().out
    assert clock.now == 0


def test_wait_for_min_capacity_uses_the_minimum_of_the_cluster(monkeypatch, capsys, clock):
    scenario = fake_scenario(monkeypatch, scaling={"MinCapacity": 6})
    scenario.metric_points = lambda *_: [(0, 6.0)]
    scenario.wait_for_min_capacity()
    assert "Not back" not in capsys.readouterr().out
    assert clock.now == 0


@pytest.mark.usefixtures("clock")
def test_pause_events_are_printed_after_a_slow_resume(monkeypatch, capsys):
    fake_scenario(monkeypatch, pause=("resuming", "resuming", None)).print_pause_events()
    assert capsys.readouterr().out == "Now: ferry-1 is running\n"


@pytest.mark.parametrize(
    ("error", "minimum", "cause"),
    [
        (psycopg.OperationalError("no such host"), 0, "no such host"),
        (None, 16, "the minimum equals the maximum"),
    ],
)
def test_load_that_cannot_scale_an_instance_says_why_at_once(
    monkeypatch, capsys, clock, *, error, minimum, cause
):
    monkeypatch.setattr(psycopg, "connect", MagicMock(side_effect=error))
    fake_scenario(monkeypatch, scaling={"MinCapacity": minimum}).generate_load()
    assert cause in capsys.readouterr().out
    assert clock.now == 0

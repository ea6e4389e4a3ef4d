"""Tests which measurements lesson 15's downtime plot shows."""

from __future__ import annotations

from contextlib import nullcontext
from unittest.mock import MagicMock

import pytest
from matplotlib import pyplot

from aurora_lab.course.scenarios.attempts import Attempts
from aurora_lab.course.scenarios.lesson_15 import ParcelDepotScenario


def test_plot_keeps_outage_when_second_run_has_no_downtime(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(pyplot, "show", lambda: None)
    outage, quiet = Attempts([(0.0, ""), (1.0, "gone"), (8.0, "")]), Attempts([(0.0, ""), (0.1, "")])
    scenario = ParcelDepotScenario(MagicMock())
    for label, attempts in (("first attempt", quiet), ("rehearsal", outage), ("rehearsal", quiet)):
        monkeypatch.setattr(scenario, "_scan_parcels", MagicMock(return_value=nullcontext(attempts)))
        with scenario.measure(label):
            pass
    scenario.plot_downtime()
    figure = pyplot.gcf()
    pyplot.close(figure)
    (axes,) = figure.axes
    assert [label.get_text() for label in axes.get_yticklabels()] == ["rehearsal"]
    assert [text.get_text() for text in axes.texts] == ["downtime: 8.0 s, 1 failed attempt"]
    assert axes.get_xlabel() == "time since the request (seconds)"

"""Tests that the plot of a client's attempts labels the downtime, and has a cross for each error."""

import pytest
from matplotlib import pyplot

from aurora_lab.course.scenarios.attempts import Attempts
from aurora_lab.course.scenarios.attempts_plot import describe_downtime, plot_attempts


def test_plot_has_legend_downtime_labels_and_all_crosses(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(pyplot, "show", lambda: None)
    killed = Attempts([(0.0, ""), *((step / 100, "gone") for step in range(1, 800)), (8.0, "")])
    plot_attempts({"killed": killed, "quiet": Attempts([(0.0, ""), (0.3, "")]), "skipped": Attempts()})
    figure = pyplot.gcf()
    pyplot.close(figure)
    (axes,), (legend,) = figure.axes, figure.legends
    assert [text.get_text() for text in axes.texts] == [
        "downtime: 8.0 s, 799 failed attempts",
        "no errors, longest wait: 0.3 s",
        "not measured",
    ]
    assert len(legend.get_texts()) == 3
    assert len(axes.collections[1].get_offsets()) == 799  # type: ignore[arg-type]


def test_each_downtime_is_labeled_on_the_side_that_has_room(assert_plot):
    early = Attempts([(-0.5, ""), (0.0, ""), (0.5, "gone"), (0.55, "gone"), (1.0, "gone"), (2.0, "")])
    late = Attempts([(4.0, ""), (8.0, "")])
    late.has_hung = True
    plot_attempts({"early": early, "late": late})
    assert_plot("attempts")


def test_client_that_never_recovers_gets_no_downtime():
    assert describe_downtime(Attempts([(0.0, ""), (3.5, "gone")])) == "never recovered, 1 failed attempt"

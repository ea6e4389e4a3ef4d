"""Tests the lessons' plot style."""

import matplotlib as mpl
import pytest
from matplotlib import pyplot

from aurora_lab.course.views import plot_style


def test_series_differ_without_color_and_share_one_legend(monkeypatch: pytest.MonkeyPatch) -> None:
    mpl.use("agg")
    monkeypatch.setattr(pyplot, "show", lambda: None)
    figure, (top, bottom) = plot_style.subplots(2)
    for axes in (top, bottom):
        axes.plot([0, 1], [0, 1], label="writer")
        axes.plot([0, 1], [1, 0], label="reader")
    plot_style.annotate(top, "peak", 1, 1)
    plot_style.mark_span(bottom, 0.2, 0.4, "downtime")
    plot_style.show(figure)
    figure.canvas.draw()
    pyplot.close(figure)
    assert len({line.get_linestyle() for line in top.lines}) == 2
    assert [text.get_text() for text in figure.legends[0].texts] == ["writer", "reader"]
    assert max(top.texts[0].xyann) < 0, "a label for the top right corner stays inside the plot"

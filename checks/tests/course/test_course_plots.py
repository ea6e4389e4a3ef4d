"""Plots in a notebook: an image that a dark page turns dark, with words for whoever does not see it."""

from __future__ import annotations

import struct
from base64 import b64decode
from typing import TYPE_CHECKING

import pytest
from IPython.core.interactiveshell import InteractiveShell
from IPython.core.pylabtools import select_figure_formats

from aurora_lab.course.views.plots import PIXEL_RATIO, register_plot_formatter

if TYPE_CHECKING:
    from matplotlib.figure import Figure


@pytest.fixture
def figure() -> Figure:
    # Late: every process that runs tests reads this file.
    from matplotlib.backends.backend_agg import FigureCanvasAgg
    from matplotlib.figure import Figure

    made = Figure(figsize=(4, 2))
    FigureCanvasAgg(made)
    return made


def test_a_plot_is_an_image_that_follows_the_theme(figure: Figure) -> None:
    axes = figure.subplots()
    axes.plot([1, 2], label="a < b")
    axes.set(title="Readers", xlabel="minutes")
    shell = InteractiveShell()
    register_plot_formatter(shell)
    select_figure_formats(shell, {"png"})  # as matplotlib's backend does, later
    shown, _ = shell.display_formatter.format(figure)
    assert "image/png" in shown
    html = shown["text/html"]
    assert 'alt="Plot: Readers, minutes, a &lt; b"' in html
    assert "filter:invert(min(1,var(--jp-shadow-base-lightness,0)))" in html
    drawn = b64decode(html.partition("data:image/png;base64,")[2].partition('"')[0])
    (width,) = struct.unpack(">I", drawn[16:20])
    assert f'width="{width // PIXEL_RATIO}"' in html


def test_an_empty_figure_shows_nothing(figure: Figure) -> None:
    shell = InteractiveShell()
    register_plot_formatter(shell)
    assert "text/html" not in shell.display_formatter.format(figure)[0]

"""Tests how matplotlib figures are displayed in a notebook."""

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
    # Imported here, because every test process collects this file.
    from matplotlib.backends.backend_agg import FigureCanvasAgg
    from matplotlib.figure import Figure

    new_figure = Figure(figsize=(4, 2))
    FigureCanvasAgg(new_figure)
    return new_figure


def test_plot_is_html_image_with_alt_text_and_dark_theme_filter(
    figure: Figure, ipython: InteractiveShell
) -> None:
    axes = figure.subplots()
    axes.plot([1, 2], label="a < b")
    axes.set(title="Readers", xlabel="minutes")
    register_plot_formatter(ipython)
    select_figure_formats(ipython, {"png"})  # as matplotlib's backend does, later
    bundle, _ = ipython.display_formatter.format(figure)
    assert "image/png" in bundle
    html = bundle["text/html"]
    assert 'alt="Plot: Readers, minutes, a &lt; b"' in html
    assert "filter:invert(min(1,var(--jp-shadow-base-lightness,0)))" in html
    png = b64decode(html.partition("data:image/png;base64,")[2].partition('"')[0])
    (width,) = struct.unpack(">I", png[16:20])
    assert f'width="{width // PIXEL_RATIO}"' in html


def test_empty_figure_has_no_html_output(figure: Figure, ipython: InteractiveShell) -> None:
    register_plot_formatter(ipython)
    assert "text/html" not in ipython.display_formatter.format(figure)[0]

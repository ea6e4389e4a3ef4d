"""matplotlib's plots as HTML that follows the page's theme, because the PNG stays white in a dark one.

The PNG is included for front ends without HTML.
"""

from __future__ import annotations

import struct
from typing import Any

from aurora_lab.course.views.picture import image

SHARP = 2
"""Pixels of the picture for each pixel of the page."""


def follow_theme(shell: Any) -> None:
    """Have a notebook's IPython show its plots that way. matplotlib is only imported when a lesson does.

    This is no formatter for HTML, because matplotlib's backend removes those for figures when it starts.
    """
    bundles = shell.display_formatter.mimebundle_formatter
    bundles.for_type_by_name("matplotlib.figure", "Figure", plot)


def plot(figure: Any) -> dict[str, str]:
    """The figure as an image, by media type; empty if the figure is."""
    from IPython.core.pylabtools import print_figure  # noqa: PLC0415 - IPython is there where a figure is shown

    drawn = print_figure(figure, "png", dpi=SHARP * figure.dpi)  # type: ignore[no-untyped-call]
    if drawn is None:
        return {}
    (width,) = struct.unpack(">I", drawn[16:20])
    return {"text/html": image(drawn, width // SHARP, words(figure), kind="png")}


def words(figure: Any) -> str:
    """The plot's titles and labels, for people who can't see it."""
    found = list[str]()
    for axes in figure.axes:
        found += [axes.get_title(), axes.get_ylabel(), axes.get_xlabel()]
        found += axes.get_legend_handles_labels()[1]
    return "Plot: " + ", ".join(dict.fromkeys(text for text in found if text))

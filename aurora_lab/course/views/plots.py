"""Displays matplotlib plots as HTML that follows the page's theme, because a PNG stays white in a dark one.

The PNG is included for front ends without HTML.
"""

import struct
from typing import Any

lazy from IPython.core.pylabtools import print_figure

from aurora_lab.course.display.cards import MimeBundle
from aurora_lab.course.views.drawing import html_image

PIXEL_RATIO = 2
"""Image pixels per CSS pixel."""


def register_plot_formatter(shell: Any) -> None:
    """Make IPython display figures with `figure_mime_bundle`, without importing matplotlib.

    An HTML formatter wouldn't work, because matplotlib's backend removes those for figures when it starts.
    """
    formatter = shell.display_formatter.mimebundle_formatter
    formatter.for_type_by_name("matplotlib.figure", "Figure", figure_mime_bundle)


def figure_mime_bundle(figure: Any) -> MimeBundle:
    """Return the figure as an HTML image by MIME type, or {} for an empty figure."""
    png = print_figure(figure, "png", dpi=PIXEL_RATIO * figure.dpi)  # type: ignore[no-untyped-call]
    if png is None:
        return {}
    (width,) = struct.unpack(">I", png[16:20])
    return {"text/html": html_image(png, width // PIXEL_RATIO, figure_alt_text(figure), subtype="png")}


def figure_alt_text(figure: Any) -> str:
    """Return the plot's titles and labels, for screen readers."""
    labels = list[str]()
    for axes in figure.axes:
        labels += [axes.get_title(), axes.get_ylabel(), axes.get_xlabel()]
        labels += axes.get_legend_handles_labels()[1]
    return "Plot: " + ", ".join(dict.fromkeys(text for text in labels if text))

"""The style of all plots in the lessons.

Series differ by line style or hatching as well as by color, so that a plot can be read in grayscale. `plots.py` adapts
the picture to a dark theme.
"""

from typing import Any

lazy from matplotlib import pyplot

GOOD = "#0072b2"
BAD = "#d55e00"
NEUTRAL = "#6b6b6b"
COLORS = (GOOD, BAD, "#009e73", "#cc79a7", "#e69f00", "#56b4e9")
"""From Okabe and Ito's palette for color-blind readers."""
LINE_STYLES = ("-", "--", "-.", ":", (0, (5, 1, 1, 1, 1, 1)), (0, (8, 2)))
WIDTH_INCHES = 8.0
LABEL_BOX = {"boxstyle": "round,pad=0.25", "facecolor": "white", "edgecolor": "none", "alpha": 0.85}


def subplots(rows: int = 1, columns: int = 1, *, height: float = 3.2, **options: Any) -> tuple[Any, Any]:
    """Return a figure and its axes. `height` is the figure's, in inches. `options` go to `pyplot.subplots`."""
    figure, axes = pyplot.subplots(
        rows, columns, **{"figsize": (WIDTH_INCHES, height), "layout": "constrained", **options}
    )
    for each in figure.axes:
        each.set_prop_cycle(color=COLORS, linestyle=LINE_STYLES)
        each.spines[["top", "right"]].set_visible(False)
        each.grid(color="#dddddd", linewidth=0.6)
        each.set_axisbelow(True)
    return figure, axes


def annotate(axes: Any, text: str, x: Any, y: Any, offset: tuple[float, float] | None = None) -> None:
    """Point at the thing to notice. Unless `offset` (in points) says otherwise, the label is toward the center."""
    if offset is None:
        axes.autoscale_view()
        point = axes.transData.transform((axes.convert_xunits(x), axes.convert_yunits(y)))
        across, up = axes.transAxes.inverted().transform(point)
        offset = (24 if across < 0.55 else -24, 22 if up < 0.6 else -22)
    axes.annotate(
        text,
        (x, y),
        xytext=offset,
        textcoords="offset points",
        horizontalalignment="left" if offset[0] > 0 else "right" if offset[0] else "center",
        verticalalignment="center",
        fontweight="bold",
        fontsize=9,
        bbox=LABEL_BOX,
        arrowprops={"arrowstyle": "->", "color": "black"},
        zorder=10,
    )


def mark_span(axes: Any, start: Any, end: Any, text: str) -> None:
    """Shade a period, such as a downtime, and label it at the top."""
    axes.axvspan(start, end, facecolor=NEUTRAL, alpha=0.15, linewidth=0)
    axes.text(
        start + (end - start) / 2,
        0.97,
        text,
        transform=axes.get_xaxis_transform(),
        horizontalalignment="center",
        verticalalignment="top",
        fontweight="bold",
        fontsize=9,
        bbox=LABEL_BOX,
        zorder=10,
    )


def show(figure: Any) -> None:
    """Display the figure. Labeled series get a legend below it, where it hides no data, unless there is one."""
    handles_by_label: dict[str, Any] = {}
    for axes in figure.axes:
        if axes.get_legend() is None:
            handles, labels = axes.get_legend_handles_labels()
            handles_by_label |= dict(zip(labels, handles, strict=True))
        if title := axes.get_title():
            axes.set_title(title, fontsize=11, fontweight="bold")
    if handles_by_label and not figure.legends:
        figure.legend(
            handles_by_label.values(),
            handles_by_label.keys(),
            loc="outside lower center",
            ncols=3 if max(map(len, handles_by_label)) < 32 else 2,
            frameon=False,
            fontsize=9,
        )
    pyplot.show()

"""Describes a matplotlib figure as text. Unlike a picture, that doesn't depend on fonts, and its diff can be read."""

from collections.abc import Iterable, Iterator
from typing import Any

from matplotlib.collections import PathCollection
from matplotlib.colors import to_hex
from matplotlib.markers import MarkerStyle
from matplotlib.patches import StepPatch
from matplotlib.text import Annotation
from matplotlib.ticker import FixedLocator

MARKERS = "o^sx|"


def describe_figure(figure: Any) -> str:
    lines = [f"figure of {_numbers(figure.get_size_inches())} inches"]
    for axes in figure.axes:
        lines.append(f"panel {axes.get_title()!r} at {_numbers(axes.get_subplotspec().get_geometry()[:3])}")
        lines += [f"  {line}" for line in _describe_axes(axes)]
    return "\n".join(lines) + "\n"


def _describe_axes(axes: Any) -> Iterator[str]:
    yield _describe_axis(
        "x", axes.xaxis, axes.get_autoscalex_on(), axes.get_shared_x_axes().get_siblings(axes)
    )
    yield _describe_axis(
        "y", axes.yaxis, axes.get_autoscaley_on(), axes.get_shared_y_axes().get_siblings(axes)
    )
    for line in axes.lines:
        style = f"{to_hex(line.get_color())} {line.get_linestyle()} {line.get_linewidth():g} wide"
        yield f"line{_label(line)} ({style}, {line.get_drawstyle()}, marker {line.get_marker()})"
        yield f"  {_points(line.get_xydata())}"
    for item in axes.collections:
        if isinstance(item, PathCollection):
            yield f"markers{_label(item)} ({_marker(item)} of size {_numbers(item.get_sizes())}, {_fill(item)})"
            yield f"  {_points(item.get_offsets())}"
        else:
            yield f"area{_label(item)} ({_fill(item)})"
            yield f"  {_points(sorted({tuple(point) for path in item.get_paths() for point in path.vertices}))}"
    for patch in axes.patches:
        if isinstance(patch, StepPatch):
            yield f"stairs{_label(patch)} ({_fill(patch)})"
            yield f"  {_numbers(patch.get_data().values)} above {patch.get_data().baseline}"
        else:
            yield f"bar{_label(patch)} ({_fill(patch)})"
            yield f"  {_points(patch.get_bbox().get_points())}"
    for bars in axes.containers:
        yield f"group of {len(bars)} bars{_label(bars)}"
    for text in axes.texts:
        style = f"{text.get_horizontalalignment()} {text.get_verticalalignment()}, {text.get_fontweight()}"
        yield f"text {text.get_text()!r} ({style} {text.get_fontsize():g} pt)"
        if isinstance(text, Annotation):
            yield f"  points at {_points([text.xy])} from {_points([text.xyann])}"
        else:
            yield f"  {_points([text.get_position()])}{' of the panel' * (text.get_transform() is axes.transAxes)}"
    if legend := axes.get_legend():
        yield f"legend {[text.get_text() for text in legend.get_texts()]}"


def _describe_axis(name: str, axis: Any, is_automatic: bool, siblings: list[Any]) -> str:
    parts = [f"{name} {axis.get_label_text()!r}", axis.get_scale()]
    if len(siblings) > 1:
        parts.append("shared")
    if not is_automatic:
        parts.append(f"limits {_numbers(axis.get_view_interval())}")
    if isinstance(axis.get_major_locator(), FixedLocator):
        ticks = axis.get_majorticklocs()
        parts.append(f"ticks {_numbers(ticks)} as {axis.get_major_formatter().format_ticks(ticks)}")
    return ", ".join(parts)


def _label(artist: Any) -> str:
    label = artist.get_label()
    return f" {label!r}" if label and not label.startswith("_") else ""


def _marker(collection: Any) -> str:
    vertices = collection.get_paths()[0].vertices.tolist()
    styles = {name: MarkerStyle(name) for name in MARKERS}
    return next(
        name
        for name, style in styles.items()
        if style.get_path().transformed(style.get_transform()).vertices.tolist() == vertices
    )


def _fill(artist: Any) -> str:
    face, edge = (
        to_hex(color, keep_alpha=True) if len(color) else "none"
        for color in (artist.get_facecolor(), artist.get_edgecolor())
    )
    return f"{face}, edge {edge}" + (f", hatch {artist.get_hatch()}" if artist.get_hatch() else "")


def _numbers(values: Iterable[float]) -> str:
    return " ".join(f"{value:.5g}" for value in values)


def _points(points: Iterable[Iterable[float]]) -> str:
    return " ".join(f"({_numbers(point)})" for point in points) or "empty"

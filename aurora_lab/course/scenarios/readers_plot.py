"""Plots a cluster's readers, their load and their alarms while auto scaling is at work."""

import math
from dataclasses import dataclass
from itertools import groupby, pairwise
from typing import Any

from aurora_lab.course.views import plot_style

# The hues of the picture at the top of lesson 07. One is dark and one is light, so that they differ in grayscale.
MANUAL_COLOR = "#3566b5"
AUTO_SCALED_COLOR = "#81c784"
AVERAGE_COLOR = "#5b6472"


@dataclass(frozen=True, slots=True)
class ReaderSample:
    """One sample of the available readers and their alarms."""

    minute: float
    readers: int
    manual_readers: int
    connections_per_reader: float
    firing_alarms: list[str]
    """`High`, `Low`, both or neither."""


def plot_readers(samples: list[ReaderSample], target: float | None) -> None:
    figure, (top, bottom) = plot_style.subplots(rows=2, height=4.4, sharex=True)
    _draw_readers(top, samples)
    _draw_load(bottom, samples, target)
    plot_style.show(figure)


def _draw_readers(axes: Any, samples: list[ReaderSample]) -> None:
    minutes = [sample.minute for sample in samples]
    counts = [sample.readers for sample in samples]
    manual = [sample.manual_readers for sample in samples]
    highest = max(counts)
    axes.set(title="Readers and their load", ylabel="available\nreaders", ylim=(0, 1.25 * highest + 1))
    axes.set_yticks(range(highest + 2))
    if not any(counts):
        plot_style.mark_span(axes, 0, minutes[-1], "no reader is added")
        return
    axes.fill_between(minutes, manual, step="post", facecolor=MANUAL_COLOR, label="added by you")
    axes.fill_between(
        minutes, manual, counts, step="post", facecolor=AUTO_SCALED_COLOR, label="added by auto scaling"
    )
    if counts[0] != counts[-1]:
        changed_at = minutes[counts.index(counts[-1])]
        direction = "scale-out" if counts[-1] > counts[0] else "scale-in"
        text = f"{direction}: {counts[0]} to {counts[-1]} readers"
        offset = (-30 if changed_at > minutes[-1] / 2 else 30, 14)
        plot_style.annotate(axes, text, changed_at, max(counts[0], counts[-1]), offset=offset)


def _draw_load(axes: Any, samples: list[ReaderSample], target: float | None) -> None:
    minutes = [sample.minute for sample in samples]
    averages = [sample.connections_per_reader for sample in samples]
    if any(sample.readers for sample in samples):
        axes.step(minutes, averages, where="post", color=AVERAGE_COLOR, linewidth=2.5, label="average")
    else:
        plot_style.mark_span(axes, 0, minutes[-1], "no readers, so there is no average")
    if target is not None:
        axes.axhline(target, color="black", linestyle=":", label=f"target: {target:g}")
    for side in ("High", "Low"):
        for start, end in _firing_periods(samples, side):
            plot_style.mark_span(axes, start, end, f"{side.lower()} alarm")
    highest = max([target or 1, *(value for value in averages if not math.isnan(value))])
    axes.set(
        xlabel="minutes on the lab clock",
        ylabel="connections\nper reader",
        xlim=(minutes[0], max(minutes[-1], 1)),
        ylim=(-0.1, 1.4 * highest),
    )


def _firing_periods(samples: list[ReaderSample], side: str) -> list[tuple[float, float]]:
    """Return the first and last minute of each period in which an alarm was firing."""
    groups = groupby(pairwise(samples), key=lambda pair: side in pair[0].firing_alarms)
    runs = [list(pairs) for is_firing, pairs in groups if is_firing]
    return [(run[0][0].minute, run[-1][1].minute) for run in runs]

"""Plots a cluster's readers, their load and their alarms while auto scaling is at work."""

from __future__ import annotations

import math
from dataclasses import dataclass
from itertools import groupby, pairwise
from typing import Any

from aurora_lab.course.views import plot_style

# As in the picture at the top of lesson 07.
MANUAL_COLOR = "#3566b5"
AUTO_SCALED_COLOR = "#2e7d32"
AVERAGE_COLOR = "#5b6472"
ALARM_STYLES = {"High": ("#b91c1c", "///"), "Low": ("#6d28d9", "...")}


@dataclass(frozen=True, slots=True)
class ReaderSample:
    """One sample of the available readers and their alarms."""

    minute: float
    readers: int
    manual_readers: int
    connections_per_reader: float
    firing_alarms: list[str]
    """`High`, `Low`, both or neither."""


def plot_readers(samples: list[ReaderSample], target: float | None, minimum: int) -> None:
    figure, (top, bottom) = plot_style.subplots(rows=2, height=4.4, sharex=True)
    _draw_readers(top, samples, minimum)
    _draw_load(bottom, samples, target)
    plot_style.show(figure)


def _draw_readers(axes: Any, samples: list[ReaderSample], minimum: int) -> None:
    minutes = [sample.minute for sample in samples]
    counts = [sample.readers for sample in samples]
    manual = [sample.manual_readers for sample in samples]
    highest = max(*counts, minimum)
    axes.set(title="Readers and their load", ylabel="available\nreaders", ylim=(0, 1.25 * highest + 1))
    axes.set_yticks(range(highest + 2))
    if not any(counts):
        plot_style.annotate(axes, "no reader is added", minutes[-1] / 3, 0, offset=(24, 22))
        return
    area = {"step": "post", "alpha": 0.7, "edgecolor": "white", "linewidth": 0}
    axes.fill_between(minutes, manual, facecolor=MANUAL_COLOR, label="added by you", **area)
    axes.fill_between(
        minutes,
        manual,
        counts,
        facecolor=AUTO_SCALED_COLOR,
        hatch="xx",
        label="added by auto scaling",
        **area,
    )
    if minimum:
        axes.axhline(minimum, color="black", linestyle="--", linewidth=1.2, label=f"minimum: {minimum}")
    if counts[0] != counts[-1]:
        changed_at = minutes[counts.index(counts[-1])]
        direction = "scale-out" if counts[-1] > counts[0] else "scale-in"
        text = f"{direction}: {counts[0]} to {counts[-1]} readers, in minute {math.ceil(changed_at)}"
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
    for side, (color, hatch) in ALARM_STYLES.items():
        label = f"{side.lower()} alarm firing"
        for start, end in _firing_periods(samples, side):
            axes.axvspan(
                start, end, fill=False, hatch=hatch, edgecolor=color, alpha=0.4, linewidth=0, label=label
            )
    highest = max([target or 1, *(value for value in averages if not math.isnan(value))])
    axes.set(
        xlabel="minutes since the watch began, on the lab clock",
        ylabel="connections\nper reader",
        xlim=(0, max(minutes[-1], 1)),
        ylim=(-0.1, 1.3 * highest),
    )


def _firing_periods(samples: list[ReaderSample], side: str) -> list[tuple[float, float]]:
    """Return the first and last minute of each period in which an alarm was firing."""
    groups = groupby(pairwise(samples), key=lambda pair: side in pair[0].firing_alarms)
    runs = [list(pairs) for is_firing, pairs in groups if is_firing]
    return [(run[0][0].minute, run[-1][1].minute) for run in runs]

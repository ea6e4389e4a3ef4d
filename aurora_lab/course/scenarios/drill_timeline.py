"""Plots what a learner's program stored during a drill. It gives no verdict, because that is the card's job."""

from collections.abc import Sequence
from itertools import cycle, groupby
from typing import Any, NamedTuple

from aurora_lab.course.scenarios.attempts_plot import INSTANCE_STYLES
from aurora_lab.course.views import plot_style
from aurora_lab.testing.drill.findings import NOTICEABLE_SECONDS
from aurora_lab.testing.drill.incidents import Incident

FAULT_LABEL = {"horizontalalignment": "right", "fontweight": "bold", "fontsize": 9}


class Write(NamedTuple):
    at: float
    """In seconds since the drill began."""
    instance: str
    number: str | None
    """The row's value in the column `number`, if it has one."""


def plot_timeline(writes: Sequence[Write], faults: dict[float, Incident], ended_at: float) -> None:
    """Plot the running total of writes, with each fault, the longest gap, and the instance that stored each write."""
    figure, axes = plot_style.subplots(height=3.4)
    styles = dict(zip(sorted({write.instance for write in writes}), cycle(INSTANCE_STYLES)))
    for instance, run in groupby(enumerate(writes, 1), lambda item: item[1].instance):
        times, totals = zip(*((write.at, total) for total, write in run), strict=True)
        marker, color = styles[instance]
        axes.fill_between(times, totals, step="post", facecolor=(color, 0.2))
        axes.scatter(times, totals, s=9, marker=marker, color=color, label=f"stored by {instance}")
    for (at, fault), style in zip(faults.items(), cycle(plot_style.LINE_STYLES[1:])):
        axes.axvline(at, color=plot_style.BAD, linestyle=style, label=fault.description)
        axes.text(at, 1.26 * len(writes), f"{fault.name} ", color=plot_style.BAD, **FAULT_LABEL)
    _mark_gap(axes, writes, min(faults, default=0.0), ended_at)
    axes.set(
        title="What your program stored",
        xlabel="time since the drill began (seconds)",
        ylabel="writes so far",
        xlim=(writes[0].at, ended_at),
        ylim=(0, 1.5 * len(writes)),  # leaves room for the labels
    )
    plot_style.show(figure)


def _mark_gap(axes: Any, writes: Sequence[Write], start: float, ended_at: float) -> None:
    """Shade the longest gap that ends after `start`, and label the rows on both sides of it."""
    times = [*(write.at for write in writes), ended_at]
    gaps = {index: at - times[index - 1] for index, at in enumerate(times) if index and start < at}
    after = max(gaps, key=gaps.__getitem__, default=0)
    if gaps.get(after, 0) < NOTICEABLE_SECONDS:
        return
    text = f"no writes for {gaps[after]:.1f} s" if after < len(writes) else "no more writes"
    plot_style.mark_span(axes, times[after - 1], times[after], text)
    for total, write, rise in zip((after, after + 1), writes[after - 1 :], (18, -24), strict=False):
        if write.number is not None:
            # A dollar sign would start a formula.
            label = f"number {write.number[:12]}".replace("$", r"\$")
            plot_style.annotate(axes, label, write.at, total, (-8, rise))

"""Plots clients' attempts during incidents, with each client's downtime labeled."""

from collections.abc import Mapping
from typing import Any

from aurora_lab.common.wording import pluralize
from aurora_lab.course.scenarios.attempts import Attempts
from aurora_lab.course.views import plot_style

BAR_HEIGHT = 0.3
INSTANCE_STYLES = (("o", plot_style.GOOD), ("^", plot_style.COLORS[2]), ("s", plot_style.COLORS[3]))
"""Markers and colors for the instance that served a request. None is an orange cross, which means a failure."""


def plot_attempts(watched: Mapping[str, Attempts], event: str = "the incident") -> None:
    """Plot one row for each client: its successful attempts, its errors and its downtime. `event` names time 0."""
    figure, axes = plot_style.subplots(height=1.5 + 0.7 * len(watched))
    times = [at for attempts in watched.values() for at, _ in attempts] or [0.0]
    left = min(*times, 0.0)
    right = max(*times, 1.0)
    for row, attempts in enumerate(watched.values()):
        _plot_row(axes, row, attempts, left, right)
    axes.axvline(0, color=plot_style.NEUTRAL, linestyle=":")
    axes.set(
        title="What the client saw",
        xlabel=f"time since {event} (seconds)",
        yticks=range(len(watched)),
        yticklabels=list(watched),
        ylim=(len(watched) - 0.6, -0.7),
    )
    axes.grid(visible=False, axis="y")
    plot_style.show(figure)


def _plot_row(axes: Any, row: int, attempts: Attempts, left: float, right: float) -> None:
    successes = [at for at, error in attempts if not error]
    errors = [at for at, error in attempts if error]
    start, end = attempts.downtime_span
    axes.scatter(
        successes,
        [row] * len(successes),
        s=150,
        marker="|",
        color=plot_style.GOOD,
        label="successful attempt",
    )
    axes.scatter(
        errors,
        [row] * len(errors),
        s=24,
        linewidths=0.8,
        marker="x",
        color=plot_style.BAD,
        label="failed attempt",
        zorder=3,
    )
    axes.barh(
        row,
        end - start,
        BAR_HEIGHT,
        start,
        color=(plot_style.NEUTRAL, 0.15),
        edgecolor=plot_style.NEUTRAL,
        label="downtime",
    )
    is_in_left_half = start < (left + right) / 2
    axes.text(
        start if is_in_left_half else end,
        row - 0.7 * BAR_HEIGHT,
        describe_downtime(attempts),
        horizontalalignment="left" if is_in_left_half else "right",
        verticalalignment="bottom",
        fontweight="bold",
        fontsize=9,
        bbox=plot_style.LABEL_BOX,
    )


def describe_downtime(attempts: Attempts) -> str:
    """Return a row's label, such as "downtime: 2.1 s, 43 failed attempts"."""
    if not attempts:
        return "not measured"
    if attempts.has_hung:
        return "no error, until the lab closed the connection"
    failed = sum(bool(error) for _, error in attempts)
    if not failed:
        return f"no errors, longest wait: {attempts.downtime:.1f} s"
    if attempts[-1][1]:
        return f"never recovered, {pluralize(failed, 'failed attempt')}"
    return f"downtime: {attempts.downtime:.1f} s, {pluralize(failed, 'failed attempt')}"

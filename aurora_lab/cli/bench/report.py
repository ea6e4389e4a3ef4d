"""Benchmark results, printed one by one so that an interrupted run keeps those measured so far."""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import asdict, dataclass
from math import hypot, sqrt
from statistics import median, stdev

import click
from rich.console import Console
from rich.text import Text

MEBIBYTE = 1 << 20


ROW_FORMAT = "{:<68} {:>10}  {:<48} {:>6}  {}"
HEADER = ROW_FORMAT.format("benchmark", "result", "baseline", "ratio", "target")


@dataclass(frozen=True, slots=True)
class ResultRow:
    """One benchmark result. The field names are the keys of the JSON report; `floor` is the baseline."""

    what: str
    value: float | None
    """None if it couldn't be measured."""
    unit: str = ""
    floor: float | None = None
    floor_is: str = ""
    limit: str = ""
    """The target, in words."""
    kept: bool | None = None
    """Whether this run met the target, or None if there is no target."""
    failure: str = ""
    """The error because of which there is no value. Empty if the measurement was skipped."""
    noise: float | None = None
    """The measurement noise: twice the standard error of the ratio, computed from the alternating samples of this
    run.
    """
    within_noise: bool = False
    """Whether the ratio misses its target by less than the noise, which makes this run inconclusive."""

    @property
    def ratio(self) -> float | None:
        return self.value / self.floor if self.floor and self.value is not None else None


def ratio_noise(rates: Sequence[float], baselines: Sequence[float]) -> float:
    """Return twice the standard error of the ratio of two rates that were measured in alternating slices."""
    ratios = [rate / baseline for rate, baseline in zip(rates, baselines, strict=True)]
    return 2 * stdev(ratios) / sqrt(len(ratios))


def compare_rates(
    label: str,
    rates: Sequence[float],
    baselines: Sequence[float],
    baseline_label: str,
    min_ratio: float,
    *,
    target_noise: float = 0.0,
) -> ResultRow:
    """Compare rates with baseline rates that were measured in alternating slices.

    The target is `min_ratio` times the baseline. If that ratio was itself measured, `target_noise` is its noise.
    """
    value = median(rates)
    baseline = median(baselines)
    noise = hypot(ratio_noise(rates, baselines), target_noise)
    shortfall = min_ratio - value / baseline
    limit = f"at least {min_ratio:.2f}"
    target_met = shortfall <= noise
    return ResultRow(
        label,
        value,
        "tps",
        baseline,
        baseline_label,
        limit,
        target_met,
        noise=noise,
        within_noise=0 < shortfall <= noise,
    )


class TableReport:
    """Prints results as a table, one line each, however narrow the terminal is."""

    def __init__(self, console: Console | None = None) -> None:
        self._console = console or Console()
        self._has_rows = False
        self.all_targets_met = True
        """Whether every benchmark ran and met its target."""

    def __enter__(self) -> TableReport:
        return self

    def __exit__(self, *_: object) -> None:
        """The table has no footer."""

    def add(self, row: ResultRow) -> None:
        self.all_targets_met &= row.kept is not False and not row.failure
        lines = [_format_row(row)] if self._has_rows else [HEADER, _format_row(row)]
        self._has_rows = True
        self._console.print(Text("\n".join(lines)), soft_wrap=True)


class JsonReport:
    """Prints results as a JSON list, which is closed even if the run fails."""

    def __init__(self) -> None:
        self._has_rows = False
        self.all_targets_met = True

    def __enter__(self) -> JsonReport:
        click.echo("[", nl=False)
        return self

    def __exit__(self, *_: object) -> None:
        click.echo("\n]")

    def add(self, row: ResultRow) -> None:
        self.all_targets_met &= row.kept is not False and not row.failure
        click.echo("," * self._has_rows + "\n" + json.dumps({**asdict(row), "ratio": row.ratio}), nl=False)
        self._has_rows = True


def _format_row(row: ResultRow) -> str:
    if row.value is None:
        return f"{row.what}  failed: {' '.join(row.failure.split())}" if row.failure else row.what
    verdict = "within the noise" if row.within_noise else "met" if row.kept else "NOT MET"
    target = f"{row.limit} {verdict}" if row.limit else ""
    target += f" (±{row.noise:.2f})" if row.noise is not None else ""
    baseline = f"{row.floor:.3g} {row.unit} ({row.floor_is})" if row.floor else ""
    ratio = f"{row.ratio:.2f}" if row.ratio else ""
    return ROW_FORMAT.format(
        row.what, f"{_format_value(row.value)} {row.unit}", baseline, ratio, target
    ).rstrip()


def _format_value(value: float) -> str:
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"

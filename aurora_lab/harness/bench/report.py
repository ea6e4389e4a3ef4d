"""Benchmark results, and their targets. A target is always a limit on the ratio to a baseline from the same run."""

import json
from collections.abc import Iterable, Sequence
from dataclasses import KW_ONLY, dataclass
from math import hypot, inf, sqrt
from statistics import median, stdev

MEBIBYTE = 1 << 20
ROW_FORMAT = "| {:<68} | {:>10} | {:<48} | {:>6} | {:<20} |"
"""A row of a Markdown table, which the manual can take as it is."""
TABLE_HEADER = (
    ROW_FORMAT.format("benchmark", "result", "baseline", "ratio", "target") + "\n|---|---|---|---|---|"
)
JSON_KEYS = (
    "what",
    "value",
    "unit",
    "floor",
    "floor_is",
    "ratio",
    "limit",
    "kept",
    "failure",
    "noise",
    "within_noise",
)


@dataclass(frozen=True, slots=True)
class ResultRow:
    """One benchmark result. `floor` is the baseline, as the JSON report calls it."""

    what: str
    value: float | None
    """None if it couldn't be measured."""
    unit: str = ""
    floor: float | None = None
    floor_is: str = ""
    _: KW_ONLY
    at_least: float = 0.0
    at_most: float = inf
    noise: float | None = None
    """Twice the standard error of the ratio, computed from the alternating samples of this run."""
    failure: str = ""
    """The error because of which there is no value. Empty if the measurement was skipped."""

    @property
    def ratio(self) -> float | None:
        return self.value / self.floor if self.floor and self.value is not None else None

    @property
    def limit(self) -> str:
        """The target in words, or "" if there is none."""
        bounds = {"at least": self.at_least, "at most": self.at_most}
        return ", ".join(f"{words} {bound:.3g}" for words, bound in bounds.items() if 0 < bound < inf)

    @property
    def kept(self) -> bool | None:
        """Whether this run met the target, or None if there is no target."""
        return self._shortfall <= (self.noise or 0) if self.limit else None

    @property
    def within_noise(self) -> bool:
        """Whether the ratio misses its target by less than the noise, which makes this run inconclusive."""
        return bool(self.kept) and self._shortfall > 0

    @property
    def _shortfall(self) -> float:
        return inf if self.ratio is None else max(self.at_least - self.ratio, self.ratio - self.at_most)


def ratio_noise(rates: Sequence[float], baselines: Sequence[float]) -> float:
    """Return twice the standard error of the ratio of two rates that were measured in alternating slices."""
    ratios = [rate / baseline for rate, baseline in zip(rates, baselines, strict=True)]
    return 2 * stdev(ratios) / sqrt(len(ratios))


def compare_rates(
    label: str,
    rates: Sequence[float],
    baselines: Sequence[float],
    baseline_label: str,
    min_ratio: float = 0.0,
    *,
    target_noise: float = 0.0,
) -> ResultRow:
    """Compare rates with baseline rates that were measured in alternating slices.

    If `min_ratio` was itself measured, `target_noise` is its noise.
    """
    noise = hypot(ratio_noise(rates, baselines), target_noise) if min_ratio else None
    return ResultRow(
        label, median(rates), "tps", median(baselines), baseline_label, at_least=min_ratio, noise=noise
    )


def format_json(rows: Iterable[ResultRow]) -> str:
    return json.dumps([{key: getattr(row, key) for key in JSON_KEYS} for row in rows], indent=1)


def format_row(row: ResultRow) -> str:
    if row.value is None:
        return f"{row.what}  failed: {' '.join(row.failure.split())}" if row.failure else row.what
    verdict = "within the noise" if row.within_noise else "met" if row.kept else "NOT MET"
    target = f"{row.limit}: {verdict}" if row.limit else ""
    target += f" (±{row.noise:.2f})" if row.noise else ""
    baseline = f"{_format_value(row.floor)} {row.unit} ({row.floor_is})" if row.floor else ""
    ratio = f"{row.ratio:.2f}" if row.ratio else ""
    return ROW_FORMAT.format(row.what, f"{_format_value(row.value)} {row.unit}", baseline, ratio, target)


def _format_value(value: float) -> str:
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"

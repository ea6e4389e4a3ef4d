"""Aggregates a metric's samples into periods. Graphs and alarms both use this, so that they agree."""

from collections.abc import Callable, Iterable, Mapping
from datetime import datetime, timedelta
from operator import attrgetter
from typing import Final

from aurora_lab.emulator.controlplane.state.metrics import MetricSample, StatisticSet

STATISTICS: Final[Mapping[str, Callable[[StatisticSet], float]]] = {
    "SampleCount": attrgetter("count"),
    "Average": attrgetter("average"),
    "Sum": attrgetter("total"),
    "Minimum": attrgetter("minimum"),
    "Maximum": attrgetter("maximum"),
}
MINUTE: Final = timedelta(minutes=1)


def aggregate_periods(
    samples: Iterable[MetricSample], start: datetime, end: datetime, seconds: int, minute: timedelta = MINUTE
) -> dict[datetime, StatisticSet]:
    """Return the statistics of each period that has samples, by its start, oldest first.

    `end` is exclusive. `seconds` is the period on the metric's clock, and `minute` is the real length of its minute.
    """
    period = minute * seconds / 60
    periods: dict[int, StatisticSet] = {}
    for sample in samples:
        at = sample.at
        if seconds < 60 and not sample.is_high_resolution:
            at = at.replace(second=0, microsecond=0)
        if start <= at < end:
            periods.setdefault((at - start) // period, StatisticSet()).merge(sample.summary)
    return {start + period * index: periods[index] for index in sorted(periods)}

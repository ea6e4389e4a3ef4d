"""Buffers the metrics that CloudWatch shows in the namespace AWS/RDS.

Samples stay here until the next CloudWatch request, because moto isn't imported before the first one. Each metric's
recent samples are also kept for alarms and other consumers.
"""

from __future__ import annotations

import threading
from collections import deque
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime

NAMESPACE = "AWS/RDS"
MAX_REQUEST_TIMES = 1000
MAX_PENDING_SAMPLES = 20_000
"""Beyond this, the oldest samples are dropped."""
MAX_SAMPLES_PER_METRIC = 300
"""Enough for an alarm that covers 15 minutes (FACTS 6.10) of up to 15 readers."""
MAX_METRICS = 2000
"""The number of metrics whose recent samples are kept. The oldest metrics are dropped first."""

Dimensions = tuple[tuple[str, str], ...]


@dataclass(slots=True)
class StatisticSet:
    """A CloudWatch statistic set: the summary of a metric's per-second values in one lab minute."""

    total: float = 0.0
    minimum: float = 0.0
    maximum: float = 0.0
    count: int = 0

    @property
    def average(self) -> float:
        """Raises ZeroDivisionError if the set is empty."""
        return self.total / self.count

    def add(self, value: float, changes: Sequence[tuple[int, float]], seconds: int) -> None:
        """Add one value per second for `seconds` seconds, starting with `value`.

        Each `(second, value)` in `changes` sets the value from that second on.
        """
        since, changes = 1, changes if seconds else ()
        for second, next_value in (*changes, (seconds + 1, value)):
            if second > since:
                self.minimum = min(self.minimum, value) if self.count else value
                self.maximum = max(self.maximum, value) if self.count else value
                self.total += value * (second - since)
                self.count += second - since
            value, since = next_value, second

    def scaled_by(self, factor: float) -> StatisticSet:
        return StatisticSet(self.total * factor, self.minimum * factor, self.maximum * factor, self.count)


@dataclass(frozen=True, slots=True)
class MetricSample:
    """One data point of a metric."""

    name: str
    dimension_sets: tuple[Dimensions, ...]
    """Every set of dimensions under which CloudWatch shows the sample."""
    value: float
    unit: str
    """CloudWatch's name for the unit, such as Bytes, Count or Milliseconds."""
    at: datetime
    statistics: StatisticSet | None = None
    """Set if the sample summarizes several values. `value` is then their average."""


class MetricBuffer:
    """Holds the samples that CloudWatch hasn't received yet, and each metric's recent ones. Thread-safe."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._pending: deque[MetricSample] = deque(maxlen=MAX_PENDING_SAMPLES)
        self._recent: dict[tuple[str, Dimensions], deque[MetricSample]] = {}
        self.request_times: deque[str] = deque(maxlen=MAX_REQUEST_TIMES)
        """When clients last called CloudWatch, in ISO format. A check can tell from it that a metric was watched."""

    def record(
        self,
        name: str,
        value: float,
        unit: str,
        *dimension_sets: Mapping[str, str],
        at: datetime | None = None,
        statistics: StatisticSet | None = None,
    ) -> None:
        """Add a sample under each of the dimension sets. `at` defaults to now."""
        sorted_sets = tuple(_sorted_dimensions(dimensions) for dimensions in dimension_sets)
        sample = MetricSample(name, sorted_sets, value, unit, at or datetime.now(UTC), statistics)
        with self._lock:
            self._pending.append(sample)
            for dimensions in sorted_sets:
                self._recent.setdefault((name, dimensions), deque(maxlen=MAX_SAMPLES_PER_METRIC)).append(
                    sample
                )
            while len(self._recent) > MAX_METRICS:
                del self._recent[next(iter(self._recent))]

    def recent_samples(self, name: str, **dimensions: str) -> list[MetricSample]:
        """Return up to 300 recent samples of the metric with exactly these dimensions, oldest first.

        Samples of a cluster's instances from the same lab minute share a timestamp.
        """
        with self._lock:
            return list(self._recent.get((name, _sorted_dimensions(dimensions)), ()))

    def discard(self, since: datetime, resources: Collection[str]) -> None:
        """Drop the buffered samples of these resources that are later than `since`."""

        def is_kept(sample: MetricSample) -> bool:
            values = (value for dimensions in sample.dimension_sets for _, value in dimensions)
            return sample.at <= since or not any(value in resources for value in values)

        with self._lock:
            for samples in (self._pending, *self._recent.values()):
                kept = list(filter(is_kept, samples))
                samples.clear()
                samples.extend(kept)

    def drain(self) -> list[MetricSample]:
        """Remove and return all pending samples, oldest first."""
        with self._lock:
            samples = list(self._pending)
            self._pending.clear()
        return samples


def _sorted_dimensions(dimensions: Mapping[str, str]) -> Dimensions:
    return tuple(sorted(dimensions.items()))

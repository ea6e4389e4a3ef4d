"""Holds a Region's metrics in memory: the region's own in the namespace AWS/RDS, and those that users publish."""

import threading
from collections import deque
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import lru_cache
from itertools import islice
from typing import NamedTuple

NAMESPACE = "AWS/RDS"
METERING_NAMESPACE = "AuroraLab/Metering"
"""Under this name, GetMetricStatistics returns each sample of NAMESPACE, however old. The bill needs them all."""
MAX_REQUEST_TIMES = 1000
MAX_SAMPLES = 100_000
"""Beyond this, the oldest samples are dropped."""
MAX_RECENT_SAMPLES = 300
"""Enough for an alarm that covers 15 minutes (FACTS 6.10) of up to 15 readers."""

Dimensions = tuple[tuple[str, str], ...]
"""Names and values, ordered by name."""


class Metric(NamedTuple):
    """A metric's identity. As on AWS, each combination of dimensions is a separate metric."""

    namespace: str
    name: str
    dimensions: Dimensions

    @classmethod
    def from_api(cls, namespace: str, name: str, dimensions: Iterable[Mapping[str, str]]) -> Metric:
        return cls(namespace, name, tuple(sorted((item["Name"], item["Value"]) for item in dimensions)))

    @property
    def api_dimensions(self) -> list[dict[str, str]]:
        return [{"Name": name, "Value": value} for name, value in self.dimensions]


@dataclass(slots=True)
class StatisticSet:
    """A CloudWatch statistic set: the summary of several values of a metric."""

    total: float = 0.0
    minimum: float = 0.0
    maximum: float = 0.0
    count: float = 0

    @property
    def average(self) -> float:
        """Raises ZeroDivisionError if the set is empty."""
        return self.total / self.count

    def add(self, value: float, changes: Sequence[tuple[int, float]], seconds: int) -> None:
        """Add one value per second for `seconds` seconds, starting with `value`.

        Each `(second, value)` in `changes` sets the value from that second on.
        """
        since = 1
        changes = changes if seconds else ()
        for second, next_value in (*changes, (seconds + 1, value)):
            if second > since:
                self.merge(StatisticSet(value * (second - since), value, value, second - since))
            value = next_value
            since = second

    def merge(self, other: StatisticSet) -> None:
        if other.count:
            self.minimum = min(self.minimum, other.minimum) if self.count else other.minimum
            self.maximum = max(self.maximum, other.maximum) if self.count else other.maximum
            self.total += other.total
            self.count += other.count

    def scaled_by(self, factor: float) -> StatisticSet:
        return StatisticSet(self.total * factor, self.minimum * factor, self.maximum * factor, self.count)


@dataclass(frozen=True, slots=True)
class MetricSample:
    metrics: tuple[Metric, ...]
    """Every metric that the sample counts for. They differ only in their dimensions."""
    summary: StatisticSet
    unit: str
    """CloudWatch's name for the unit, such as Bytes, Count or Milliseconds."""
    at: datetime
    is_high_resolution: bool = True
    """If false, periods shorter than a minute count the sample at the start of its minute."""

    @property
    def value(self) -> float:
        return self.summary.average


class MetricStore:
    """Thread-safe."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._samples: deque[MetricSample] = deque()
        self._by_metric: dict[Metric, deque[MetricSample]] = {}
        self.request_times: deque[str] = deque(maxlen=MAX_REQUEST_TIMES)
        """When clients last read metrics or alarms, in ISO format. Checks use it to see that a learner looked."""

    def record_request(self) -> None:
        self.request_times.append(datetime.now(UTC).isoformat())

    def record(
        self,
        name: str,
        value: float,
        unit: str,
        *dimension_sets: Mapping[str, str],
        at: datetime | None = None,
        statistics: StatisticSet | None = None,
    ) -> None:
        """Add a sample of AWS/RDS under each of the dimension sets. `statistics` has the values behind `value`."""
        metrics = _rds_metrics(name, tuple(map(_sorted_dimensions, dimension_sets)))
        summary = statistics or StatisticSet(value, value, value, 1)
        self.add(MetricSample(metrics, summary, unit, at or datetime.now(UTC)))

    def add(self, *samples: MetricSample) -> None:
        with self._lock:
            for sample in samples:
                self._append(sample)
            while len(self._samples) > MAX_SAMPLES:
                for metric in self._samples.popleft().metrics:
                    self._by_metric[metric].popleft()
                    if not self._by_metric[metric]:
                        del self._by_metric[metric]

    def all_samples(self) -> list[MetricSample]:
        with self._lock:
            return list(self._samples)

    def samples(self, metric: Metric, unit: str | None = None) -> list[MetricSample]:
        """Return a metric's samples in the order of their arrival, in any unit by default."""
        with self._lock:
            return [sample for sample in self._by_metric.get(metric, ()) if unit in (None, sample.unit)]

    def recent_samples(self, name: str, **dimensions: str) -> list[MetricSample]:
        """Return up to 300 recent samples of a metric of AWS/RDS, oldest first.

        Samples of a cluster's instances from the same lab minute share a timestamp.
        """
        with self._lock:
            samples = self._by_metric.get(Metric(NAMESPACE, name, _sorted_dimensions(dimensions)), deque())
            return list(islice(reversed(samples), MAX_RECENT_SAMPLES))[::-1]

    def active_metrics(self, since: datetime) -> list[Metric]:
        """Return the metrics that have a sample from `since` on, in the order of their first samples."""
        with self._lock:
            return [
                metric
                for metric, samples in self._by_metric.items()
                if any(sample.at >= since for sample in reversed(samples))
            ]

    def discard(self, since: datetime, resources: Collection[str]) -> None:
        """Drop the samples of these resources that are later than `since`."""

        def is_kept(sample: MetricSample) -> bool:
            values = (value for metric in sample.metrics for _, value in metric.dimensions)
            return sample.at <= since or not any(value in resources for value in values)

        with self._lock:
            kept = list(filter(is_kept, self._samples))
            self._samples.clear()
            self._by_metric.clear()
            for sample in kept:
                self._append(sample)

    def _append(self, sample: MetricSample) -> None:
        self._samples.append(sample)
        for metric in sample.metrics:
            if metric not in self._by_metric:
                self._by_metric[metric] = deque()
            self._by_metric[metric].append(sample)


@lru_cache(maxsize=4096)
def _rds_metrics(name: str, dimension_sets: tuple[Dimensions, ...]) -> tuple[Metric, ...]:
    """The cache lets samples share one tuple, which is several times their own size."""
    return tuple(Metric(NAMESPACE, name, dimensions) for dimensions in dimension_sets)


def _sorted_dimensions(dimensions: Mapping[str, str]) -> Dimensions:
    return tuple(sorted(dimensions.items()))

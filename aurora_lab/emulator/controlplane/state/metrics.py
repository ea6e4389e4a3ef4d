"""The metrics that the region measures, and CloudWatch shows in the namespace AWS/RDS.

Samples wait here until the next request to CloudWatch, because moto is imported only at the first one. The
newest samples of each metric are also kept here, for alarms and other readers.
"""

from __future__ import annotations

import threading
from collections import deque
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime

NAMESPACE = "AWS/RDS"
KEPT = 20_000
"""The number of samples that wait at most; older ones are dropped."""
KEPT_EACH = 300
"""The samples kept of each metric: an alarm looks back 15 minutes (FACTS 6.10), at up to 15 readers."""
KEPT_METRICS = 2000
"""The number of metrics whose newest samples are kept; the oldest metrics are dropped first."""

Dimensions = tuple[tuple[str, str], ...]


@dataclass(slots=True)
class Spread:
    """One metric's values in one lab minute, one a second, in the form of CloudWatch's statistic sets."""

    total: float = 0.0
    low: float = 0.0
    high: float = 0.0
    count: int = 0

    @property
    def average(self) -> float:
        """The average of the values. Raises ZeroDivisionError if there are none."""
        return self.total / self.count

    def add(self, value: float, changes: Sequence[tuple[int, float]], seconds: int) -> None:
        """Add `seconds` values, one a second: `value`, then each of `changes` from its second on."""
        since, changes = 1, changes if seconds else ()
        for second, later in (*changes, (seconds + 1, value)):
            if second > since:
                self.low = min(self.low, value) if self.count else value
                self.high = max(self.high, value) if self.count else value
                self.total += value * (second - since)
                self.count += second - since
            value, since = later, second

    def times(self, factor: float) -> Spread:
        return Spread(self.total * factor, self.low * factor, self.high * factor, self.count)


@dataclass(frozen=True, slots=True)
class Sample:
    """One value of one metric at one moment."""

    name: str
    about: tuple[Dimensions, ...]
    """Every set of dimensions under which CloudWatch shows the sample."""
    value: float
    unit: str
    """CloudWatch's name of the unit: Bytes, Count, Milliseconds …"""
    at: datetime
    spread: Spread | None = None
    """For a sample that stands for several values: these; then `value` is their average."""


class Metrics:
    """Samples that CloudWatch has not received yet, and the newest of all. Safe to share between threads."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._waiting: deque[Sample] = deque(maxlen=KEPT)
        self._newest: dict[tuple[str, Dimensions], deque[Sample]] = {}

    def note(
        self,
        name: str,
        value: float,
        unit: str,
        *about: Mapping[str, str],
        at: datetime | None = None,
        spread: Spread | None = None,
    ) -> None:
        """Add a sample of now (or of `at`) under each of the given sets of dimensions."""
        sets = tuple(_sorted(each) for each in about)
        sample = Sample(name, sets, value, unit, at or datetime.now(UTC), spread)
        with self._lock:
            self._waiting.append(sample)
            for each in sets:
                self._newest.setdefault((name, each), deque(maxlen=KEPT_EACH)).append(sample)
            while len(self._newest) > KEPT_METRICS:
                del self._newest[next(iter(self._newest))]

    def newest(self, name: str, **dimensions: str) -> list[Sample]:
        """The last samples of a metric with exactly these dimensions, oldest first; 300 at most.

        The samples of a cluster's instances that were taken in the same lab minute have the same time.
        """
        with self._lock:
            return list(self._newest.get((name, _sorted(dimensions)), ()))

    def drain(self) -> list[Sample]:
        """Remove and return all waiting samples, oldest first."""
        with self._lock:
            found = list(self._waiting)
            self._waiting.clear()
        return found


def _sorted(dimensions: Mapping[str, str]) -> Dimensions:
    return tuple(sorted(dimensions.items()))

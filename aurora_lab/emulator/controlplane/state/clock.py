"""The lab clock: simulated time in which AWS's documented durations pass `scale` times faster."""

from __future__ import annotations

import threading
from collections.abc import Callable
from datetime import UTC, datetime

DEFAULT_SCALE = 10.0
MIN_SCALE = 0.1
MAX_SCALE = 1000.0


class LabClock:
    """Converts durations from AWS's documentation (lab seconds) into real seconds.

    Only durations are scaled. API responses and the event log use the real time of day, so clients can compare it
    with their own clocks.
    """

    def __init__(self, scale: float = DEFAULT_SCALE) -> None:
        self._lock = threading.Lock()
        self._scale = scale
        self._listeners: list[Callable[[], None]] = []

    def add_listener(self, listener: Callable[[], None]) -> None:
        """Call `listener` after each change of the scale, so that it can recompute its deadlines."""
        self._listeners.append(listener)

    @property
    def scale(self) -> float:
        """The number of lab seconds that pass in one real second."""
        with self._lock:
            return self._scale

    @scale.setter
    def scale(self, scale: float) -> None:
        """Raise ValueError unless `scale` is from 0.1 to 1000."""
        if not MIN_SCALE <= scale <= MAX_SCALE:
            raise ValueError(f"The scale of the lab clock must be from {MIN_SCALE} to {MAX_SCALE:g}.")
        with self._lock:
            self._scale = scale
        for listener in self._listeners:
            listener()

    def to_real_seconds(self, lab_seconds: float) -> float:
        return lab_seconds / self.scale


def iso_timestamp(when: datetime | None = None) -> str:
    """Format `when` (default: now) as the API does: ISO 8601 in UTC, with milliseconds."""
    when = when or datetime.now(UTC)
    return when.astimezone(UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")

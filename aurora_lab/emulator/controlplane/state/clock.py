"""The lab clock: simulated time in which AWS's documented durations pass `scale` times faster."""

from collections.abc import Callable
from datetime import UTC, datetime, timedelta

DEFAULT_SCALE = 10.0
MIN_SCALE = 0.1
MAX_SCALE = 1000.0


class LabClock:
    """Converts durations from AWS's documentation (lab seconds) into real seconds.

    Only durations are scaled. API responses and the event log use the real time of day, so clients can compare it
    with their own clocks.
    """

    def __init__(self, scale: float = DEFAULT_SCALE) -> None:
        self._scale = scale
        self._listeners: list[Callable[[], None]] = []

    def add_listener(self, listener: Callable[[], None]) -> None:
        """Call `listener` after each change of the scale, so that it can recompute its deadlines."""
        self._listeners.append(listener)

    @property
    def scale(self) -> float:
        """The number of lab seconds that pass in one real second."""
        return self._scale

    @scale.setter
    def scale(self, scale: float) -> None:
        """Raise ValueError unless `scale` is from 0.1 to 1000."""
        if not MIN_SCALE <= scale <= MAX_SCALE:
            raise ValueError(f"The scale of the lab clock must be from {MIN_SCALE} to {MAX_SCALE:g}.")
        self._scale = scale
        for listener in self._listeners:
            listener()

    def to_real_seconds(self, lab_seconds: float) -> float:
        return lab_seconds / self._scale

    def timestamp_after(self, duration: timedelta) -> str:
        """Return the real time at which `duration` will have passed on the lab clock."""
        return iso_timestamp(datetime.now(UTC) + duration / self._scale)


def iso_timestamp(when: datetime | None = None) -> str:
    """Format `when` (default: now) as the API does: ISO 8601 in UTC, with milliseconds."""
    when = when or datetime.now(UTC)
    return when.astimezone(UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")


def parse_request_time(value: datetime | str) -> datetime:
    """Return a timestamp from a request. One without a time zone is in UTC."""
    when = datetime.fromisoformat(value) if isinstance(value, str) else value
    return when if when.tzinfo else when.replace(tzinfo=UTC)

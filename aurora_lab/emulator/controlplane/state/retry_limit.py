"""The retry limit: how long a failing step is retried before it counts as unrecoverable."""

from aurora_lab.common.timeouts import StallTimeout


class RetryLimit:
    """Tracks how long each named step has been failing. Not thread-safe."""

    def __init__(self, seconds: float) -> None:
        """A step reaches the retry limit after `seconds` of uninterrupted failures."""
        self._seconds = seconds
        self._timeouts: dict[str, StallTimeout] = {}

    def record_failure(self, step: str) -> bool:
        """Record another failure of `step`, and return whether it has reached the retry limit."""
        if not self._timeouts.setdefault(step, StallTimeout(self._seconds)).expired():
            return False
        self.reset(step)
        return True

    def reset(self, step: str) -> None:
        """Forget the failures of a step that has succeeded or is no longer needed."""
        self._timeouts.pop(step, None)

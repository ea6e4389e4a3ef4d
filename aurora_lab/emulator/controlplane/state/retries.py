"""How long failing steps are retried."""

from __future__ import annotations

from aurora_lab.emulator.runtime.timeouts import StallTimeout


class Retries:
    """For the steps of one thread, by name."""

    def __init__(self, seconds: float) -> None:
        """`seconds`: after that long with nothing but failures, a step is given up."""
        self._seconds = seconds
        self._left: dict[str, StallTimeout] = {}

    def end(self, name: str) -> bool:
        """Note that a step has failed again. Returns whether it is given up now."""
        if not self._left.setdefault(name, StallTimeout(self._seconds)).expired():
            return False
        self.over(name)
        return True

    def over(self, name: str) -> None:
        """Note that a step has succeeded, or is no longer needed."""
        self._left.pop(name, None)

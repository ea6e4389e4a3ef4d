"""Stall timeouts, which expire after a period without progress instead of at a fixed deadline.

The caller reports progress as any hashable value, such as a status, an LSN or a number of files. Each new value
restarts the timeout. Elapsed time is divided by the machine's load factor, so with three runnable processes per CPU,
three seconds count as one.
"""

import os
from collections.abc import Callable, Hashable
from contextlib import suppress
from pathlib import Path
from time import monotonic, sleep

from aurora_lab.common.cancellation import raise_if_cancelled

POLL_SECONDS = 0.003
PROGRESS_POLL_SECONDS = 0.2
MAX_LOAD_FACTOR = 5.0
"""Caps how far load stretches a timeout, so that a real hang is eventually reported."""
BUSY_LOAD_FACTOR = 1.5
"""A machine counts as busy if its load has stretched a timeout by this factor."""
_LOADAVG = Path("/proc/loadavg")


class StallTimeout:
    """A timeout that restarts whenever the caller reports a new progress value."""

    def __init__(self, seconds: float) -> None:
        """`seconds` is the time allowed without progress on an unloaded machine."""
        self.seconds = seconds
        self._seen: set[Hashable] = set()
        self._stalled_seconds = 0.0
        self._checked_at = monotonic()

    def expired(self, progress: Hashable | Callable[[], Hashable] = None) -> bool:
        """Record `progress`, and return whether no new value has been seen for too long.

        If `progress` is a function, it is called at most once every PROGRESS_POLL_SECONDS. Raise Cancelled.
        """
        raise_if_cancelled()
        now = monotonic()
        if callable(progress):
            if now - self._checked_at < PROGRESS_POLL_SECONDS:
                return False
            progress = progress()
        if progress not in self._seen:
            self._seen.add(progress)
            self._stalled_seconds = 0.0
        else:
            self._stalled_seconds += (now - self._checked_at) / load_factor()
        self._checked_at = now
        return self._stalled_seconds >= self.seconds


def wait_until(
    condition: Callable[[], object],
    seconds: float,
    poll_seconds: float = POLL_SECONDS,
    progress: Callable[[], Hashable] | None = None,
) -> bool:
    """Poll until `condition` is true. Return False if `progress` returns nothing new for `seconds`."""
    timeout = StallTimeout(seconds)
    while not condition():
        if timeout.expired(progress):
            return False
        sleep(poll_seconds)
    return True


def wait_or_raise(
    condition: Callable[[], object],
    description: str,
    seconds: float = 60.0,
    poll_seconds: float = 0.02,
    progress: Callable[[], Hashable] | None = None,
) -> None:
    """Like `wait_until`, but raise TimeoutError with `description` on a stall."""
    if not wait_until(condition, seconds, poll_seconds, progress):
        raise TimeoutError(f"no progress for {seconds:g} s: {description}")


def load_factor() -> float:
    """Return the current number of runnable processes per CPU, between 1 and MAX_LOAD_FACTOR."""
    with suppress(OSError, ValueError, IndexError):
        # On Linux, the fourth field counts the processes that are runnable now. The averages lag by a minute.
        runnable = float(_LOADAVG.read_text(encoding="ascii").split()[3].partition("/")[0])
        return min(max(1.0, runnable / _cpu_count()), MAX_LOAD_FACTOR)
    with suppress(OSError):
        return min(max(1.0, os.getloadavg()[0] / _cpu_count()), MAX_LOAD_FACTOR)
    return 1.0


def _cpu_count() -> int:
    return len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1

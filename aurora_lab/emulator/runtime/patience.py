"""Waits that end when nothing moves any more, not at a second that only a fast machine keeps.

What is waited for shows its progress by a *sign*: a status, a position in a log, a number of files. Each sign that
hasn't been seen before gives the wait all its patience back. Between two signs, a second counts as long as the machine
had for us: with three programs that want each processor, it takes three seconds to use up one.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Hashable
from contextlib import suppress
from pathlib import Path
from time import monotonic, sleep

POLL_SECONDS = 0.003
SIGN_SECONDS = 0.2
MOST = 5.0
"""By how much a busy machine stretches a second at most: what hangs has to be told some time."""
_RUNNING = Path("/proc/loadavg")


class Patience:
    """What is left of a wait. `while not done(): if patience.ends(status()): give up; sleep(...)`."""

    def __init__(self, seconds: float) -> None:
        """`seconds`: how long nothing may move, on a quiet machine."""
        self.seconds = seconds
        self._seen: set[Hashable] = set()
        self._used = 0.0
        self._looked = monotonic()

    def ends(self, sign: Hashable | Callable[[], Hashable] = None) -> bool:
        """Whether nothing has moved for too long. `sign` may be a function, which is only asked from time to time."""
        now = monotonic()
        if callable(sign):
            if now - self._looked < SIGN_SECONDS:
                return False
            sign = sign()
        if sign not in self._seen:
            self._seen.add(sign)
            self._used = 0.0
        else:
            self._used += (now - self._looked) / crowd()
        self._looked = now
        return self._used >= self.seconds


def wait_until(
    condition: Callable[[], object],
    seconds: float,
    poll: float = POLL_SECONDS,
    sign: Callable[[], Hashable] | None = None,
) -> bool:
    """Poll a condition until it is true; False once `sign` has shown nothing new for `seconds`."""
    patience = Patience(seconds)
    while not condition():
        if patience.ends(sign):
            return False
        sleep(poll)
    return True


def until(
    condition: Callable[[], object],
    what: str,
    seconds: float = 60.0,
    poll: float = 0.02,
    sign: Callable[[], Hashable] | None = None,
) -> None:
    """As `wait_until` for a condition that `what` names. Raises TimeoutError."""
    if not wait_until(condition, seconds, poll, sign):
        raise TimeoutError(f"nothing has moved for {seconds:g} s: {what}")


def crowd() -> float:
    """How many programs want each processor at this moment, from 1 to MOST."""
    with suppress(OSError, ValueError, IndexError):
        # On Linux, the fourth figure counts what runs or wants to right now. The averages follow only after a minute.
        running = float(_RUNNING.read_text(encoding="ascii").split()[3].partition("/")[0])
        return min(max(1.0, running / _processors()), MOST)
    with suppress(OSError):
        return min(max(1.0, os.getloadavg()[0] / _processors()), MOST)
    return 1.0


def _processors() -> int:
    return len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1

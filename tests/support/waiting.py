"""Polls for a condition in tests."""

import time
from collections.abc import Callable

from aurora_lab.common.timeouts import StallTimeout

MIN_POLL_SECONDS, MAX_POLL_SECONDS = 0.005, 0.25


def eventually[T](probe: Callable[[], T], description: str, seconds: float = 60.0) -> T:
    """Poll until `probe` returns a true value, and return it. Fail if its value doesn't change for `seconds`.

    The pause between polls is three times as long as a poll, to leave CPU time for the awaited work.
    """
    timeout = StallTimeout(seconds)
    while True:
        started_at = time.monotonic()
        value = probe()
        if value:
            return value
        now = time.monotonic()
        if timeout.expired(repr(value)):
            raise AssertionError(f"no progress for {seconds:g} s: {description}; last value: {value!r}")
        time.sleep(min(MAX_POLL_SECONDS, max(MIN_POLL_SECONDS, 3 * (now - started_at))))

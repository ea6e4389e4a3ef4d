"""Waiting for what a test wants to see."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import TypeVar

from aurora_lab.emulator.runtime.timeouts import StallTimeout

T = TypeVar("T")

SHORTEST, LONGEST = 0.005, 0.25
"""Between two looks, in seconds."""


def eventually(look: Callable[[], T], what: str, seconds: float = 60.0) -> T:
    """Look until it is true, and return it; fail with `what` when what is seen has not changed for `seconds`.

    Between two looks three times as long as a look takes: what is waited for needs the processors, too.
    """
    patience = StallTimeout(seconds)
    while True:
        begun = time.monotonic()
        seen = look()
        if seen:
            return seen
        now = time.monotonic()
        if patience.expired(repr(seen)):
            raise AssertionError(f"nothing has moved for {seconds:g} s: {what}; last seen: {seen!r}")
        time.sleep(min(LONGEST, max(SHORTEST, 3 * (now - begun))))

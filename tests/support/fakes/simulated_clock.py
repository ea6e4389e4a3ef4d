"""A clock with scheduled events, so that code that measures time gets the same result on every machine."""

from __future__ import annotations

import time
from collections.abc import Callable
from heapq import heappop, heappush
from itertools import count
from types import ModuleType

import pytest

from aurora_lab.common import timeouts


class SimulatedClock:
    """Stands in for the module `time`."""

    gmtime = staticmethod(time.gmtime)
    strftime = staticmethod(time.strftime)

    def __init__(self, patch: pytest.MonkeyPatch, *modules: ModuleType) -> None:
        """Replace the clock of stall timeouts, and that of `modules`."""
        self.now = 1000.0
        self._events: list[tuple[float, int, Callable[[], object]]] = []
        self._order = count()
        for module in (timeouts, *modules):
            for name, value in (("time", self), ("monotonic", self.time), ("sleep", self.sleep)):
                if hasattr(module, name):
                    patch.setattr(module, name, value)
        patch.setattr(timeouts, "load_factor", lambda: 1.0)

    def time(self) -> float:
        return self.now

    monotonic = perf_counter = time

    def call_later(self, seconds: float, action: Callable[[], object]) -> None:
        heappush(self._events, (self.now + seconds, next(self._order), action))

    def advance(self, seconds: float) -> None:
        end = self.now + seconds
        while self._events and self._events[0][0] <= end:
            self.now, _, action = heappop(self._events)
            action()
        self.now = end

    def advance_to_next_event(self) -> None:
        self.now, _, action = heappop(self._events)
        action()

    sleep = advance

"""The clock for tests of code that sleeps or measures time. To set only the date, use time-machine."""

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from heapq import heappop, heappush
from itertools import count
from threading import Event
from types import ModuleType

import pytest
import time_machine

from aurora_lab.common import timeouts
from support.fakes.script import patch_imports

START = datetime(2026, 1, 2, 12, 10, tzinfo=UTC)
"""A Friday."""
MONOTONIC_START = 1000.0
"""Not 0, so that a time can't pass for a duration."""
MAX_SLEEPS = 1_000_000


def after(seconds: float) -> datetime:
    return START + timedelta(seconds=seconds)


class FakeClock:
    """Only `sleep` and the test advance it, so only one thread may wait on it."""

    now = 0.0
    """The seconds since the test began."""
    epoch = MONOTONIC_START
    """The value of `time.time()` when the test began."""
    load_factor = 1.0

    def __init__(self, patch: pytest.MonkeyPatch, *modules: ModuleType, exact: bool = False) -> None:
        """Be the clock of stall timeouts and of `modules`. Unless it is `exact`, a sleep takes at least a second."""
        self.sleeps: list[float] = []
        self._exact = exact
        self._events: list[tuple[float, int, Callable[[], object]]] = []
        self._order = count()
        self._traveller: time_machine.Traveller | None = None
        self.install(patch, timeouts, *modules)

    def install(self, patch: pytest.MonkeyPatch, *modules: ModuleType) -> None:
        counters = dict.fromkeys(["monotonic", "perf_counter"], self.monotonic)
        for module in modules:
            patch_imports(patch, module, time, time=self.time, sleep=self.sleep, **counters)
            patch_imports(patch, module, timeouts, load_factor=lambda: self.load_factor)

    @contextmanager
    def travel(self) -> Iterator[None]:
        """Make the date of the whole process follow this clock, beginning at START."""
        self.epoch = START.timestamp()
        with time_machine.travel(self.time(), tick=False) as self._traveller:
            yield

    def time(self) -> float:
        return self.epoch + self.now

    def monotonic(self) -> float:
        return MONOTONIC_START + self.now

    def sleep(self, seconds: float) -> None:
        self.sleeps.append(seconds)
        if len(self.sleeps) > MAX_SLEEPS:
            pytest.fail("The wait never ends.")
        # A wait for a rounding error must still advance the clock, or a loop with a deadline would never end.
        step = (seconds and max(seconds, 1e-6)) if self._exact else max(seconds, 1.0)
        end = round(self.now + step, 9)
        while self._events and self._events[0][0] <= end:
            self.advance_to_next_event()
        self._advance_to(end)

    def at(self, seconds: float, action: Callable[[], object]) -> None:
        """Call `action` when `now` reaches `seconds`."""
        heappush(self._events, (round(seconds, 9), next(self._order), action))

    def call_later(self, seconds: float, action: Callable[[], object]) -> None:
        self.at(self.now + seconds, action)

    def advance_to_next_event(self) -> None:
        seconds, _, action = heappop(self._events)
        self._advance_to(seconds)
        action()

    def event(self, set_at: float | None = None) -> Event:
        """Return an event whose `wait` advances this clock."""
        event = Event()
        event.wait = lambda timeout: event.is_set() or self.sleep(timeout) or event.is_set()
        if set_at is not None:
            self.at(set_at, event.set)
        return event

    def _advance_to(self, seconds: float) -> None:
        self.now = max(self.now, seconds)
        if self._traveller:
            self._traveller.move_to(self.time())

"""A simulated clock for the lessons' scenarios, and stand-ins that run their threads' work at once."""

from __future__ import annotations

import sys
import time
from collections.abc import Callable
from concurrent.futures import Executor, Future
from datetime import UTC, datetime, timedelta, tzinfo
from threading import Event
from types import SimpleNamespace
from typing import Any

import pytest

from aurora_lab.common import timeouts

START = datetime(2026, 1, 2, 12, 10, tzinfo=UTC)
"""A Friday."""
PATCHED_MODULES = ("aurora_lab.course.scenarios.", "aurora_lab.course.shift.", timeouts.__name__)
MONOTONIC_START = 1000.0
"""Not 0, so that a time can't pass for a duration."""
MAX_SECONDS = 3600


def after(seconds: float) -> datetime:
    return START + timedelta(seconds=seconds)


class ScenarioClock:
    """Stands in for the module `time`. Only `sleep` advances it, so only one thread may wait on it."""

    def __init__(self, patch: pytest.MonkeyPatch) -> None:
        self.now = 0.0
        self._scheduled: list[tuple[float, Callable[[], object]]] = []
        clock = self

        class SimulatedDatetime(datetime):
            @classmethod
            def now(cls, tz: tzinfo | None = None) -> datetime:
                return after(clock.now).replace(tzinfo=tz)

        replacements = {
            "time": (time, self),
            "sleep": (time.sleep, self.sleep),
            "monotonic": (time.monotonic, self.monotonic),
            "datetime": (datetime, SimulatedDatetime),
            "load_factor": (timeouts.load_factor, lambda: 1.0),
        }
        for module in [
            module for name, module in sys.modules.copy().items() if name.startswith(PATCHED_MODULES)
        ]:
            for name, (real, fake) in replacements.items():
                if vars(module).get(name) is real:
                    patch.setattr(module, name, fake)

    def at(self, seconds: float, action: Callable[[], object]) -> None:
        """Call `action` as soon as the clock has reached this time."""
        self._scheduled.append((seconds, action))

    def sleep(self, seconds: float) -> None:
        # A wait for a rounding error must still advance the clock, or a loop with a deadline would never end.
        self.now = round(self.now + (seconds and max(seconds, 1e-6)), 6)
        assert self.now < MAX_SECONDS, "the wait never ends"
        for item in [item for item in self._scheduled if item[0] <= self.now]:
            self._scheduled.remove(item)
            item[1]()

    def monotonic(self) -> float:
        return MONOTONIC_START + self.now

    def time(self) -> float:
        return START.timestamp() + self.now

    def time_ns(self) -> int:
        return round(self.now * 1e9)

    def event(self, set_at: float | None = None) -> Event:
        """Return an event whose `wait` advances this clock."""
        clock = self

        class SimulatedEvent(Event):
            def wait(self, timeout: float | None = None) -> bool:
                if not self.is_set():
                    clock.sleep(timeout)
                return self.is_set()

        event = SimulatedEvent()
        if set_at is not None:
            self.at(set_at, event.set)
        return event


class InlineExecutor(Executor):
    def __init__(self, workers: int) -> None:
        assert workers > 0

    def submit(self, function: Callable[..., Any], /, *args: Any) -> Future:
        future = Future()
        try:
            future.set_result(function(*args))
        except Exception as error:
            future.set_exception(error)
        return future


class DeferredExecutor(InlineExecutor):
    """Runs a task when its result is needed, which is after the code that it would otherwise race with."""

    def submit(self, function: Callable[..., Any], /, *args: Any) -> Any:
        return SimpleNamespace(result=lambda: function(*args))


class InlineThread:
    def __init__(self, target: Callable[..., object], args: Any = (), **_: object) -> None:
        self.start = lambda: target(*args)

    def join(self) -> None:
        """It has ended already."""

    def is_alive(self) -> bool:
        return False

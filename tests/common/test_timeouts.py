"""Tests stall timeouts, which restart on progress and stretch with the machine's load."""

import os
from collections.abc import Hashable, Iterable
from pathlib import Path
from unittest.mock import Mock

import pytest

from aurora_lab.common import timeouts
from aurora_lab.common.timeouts import StallTimeout, load_factor, wait_or_raise, wait_until
from support.fakes.clock import FakeClock
from support.fakes.script import patch_imports


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> FakeClock:
    return FakeClock(monkeypatch)


def seconds_until_timeout(clock: FakeClock, progress_values: Iterable[Hashable], seconds: float = 5) -> float:
    """Return how long a failing wait lasts after it first reads the progress."""
    values = iter(progress_values)
    assert not wait_until(lambda: False, seconds, progress=lambda: next(values, "end"))
    return clock.now - 1


def test_wait_without_progress_ends_at_timeout(clock: FakeClock) -> None:
    assert seconds_until_timeout(clock, []) == 5


def test_each_new_progress_value_restarts_timeout(clock: FakeClock) -> None:
    assert seconds_until_timeout(clock, (position // 4 for position in range(400))) == 400 + 5


def test_alternating_status_does_not_count_as_progress(clock: FakeClock) -> None:
    assert seconds_until_timeout(clock, ["starting", "failed"] * 50) == 1 + 5


def test_timeout_is_multiplied_by_load_factor(clock: FakeClock) -> None:
    clock.load_factor = 4.0
    assert seconds_until_timeout(clock, []) == 20


def test_wait_or_raise_names_awaited_condition_in_timeout_error(clock: FakeClock) -> None:
    with pytest.raises(TimeoutError, match="no progress for 60 s: the reader follows"):
        wait_or_raise(lambda: False, "the reader follows")
    assert clock.now == 60


def test_wait_or_raise_returns_as_soon_as_condition_holds(clock: FakeClock) -> None:
    wait_or_raise(lambda: clock.now == 3, "three")
    assert clock.now == 3


def test_stall_timeout_expires_when_progress_is_unchanged_for_its_duration(clock: FakeClock) -> None:
    timeout = StallTimeout(2)
    assert [timeout.expired(progress) for progress in "aab"] == [False] * 3
    clock.now += 2
    assert timeout.expired("b")


@pytest.mark.parametrize(
    ("loadavg", "expected"), [("0.1 0.2 0.3 1/99 7", 1), ("0.1 0.2 0.3 12/99 7", 3), ("9 9 9 99/99 7", 5)]
)
def test_load_factor_is_runnable_processes_per_cpu_clamped_from_1_to_5(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, loadavg: str, expected: float
) -> None:
    (tmp_path / "loadavg").write_text(loadavg)
    monkeypatch.setattr(timeouts, "_LOADAVG", tmp_path / "loadavg")
    monkeypatch.setattr(timeouts, "_cpu_count", lambda: 4)
    assert load_factor() == expected


@pytest.mark.parametrize(("average", "factor"), [(1.0, 1.0), (6.0, 3.0), (99.0, 5.0), (OSError(), 1.0)])
@pytest.mark.parametrize("text", [None, "too short", "1 2 3 many"])
def test_without_a_count_of_runnable_processes_the_load_average_is_used(
    tmp_path, monkeypatch, text, average, factor
):
    if text:
        (tmp_path / "loadavg").write_text(text)
    getloadavg = Mock(side_effect=average if isinstance(average, OSError) else lambda: (average, 0, 0))
    monkeypatch.setattr(timeouts, "_LOADAVG", tmp_path / "loadavg")
    patch_imports(monkeypatch, timeouts, os, getloadavg=getloadavg, cpu_count=lambda: 2)
    assert timeouts.load_factor() == factor

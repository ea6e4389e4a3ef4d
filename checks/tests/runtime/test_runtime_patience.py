"""A wait ends when nothing moves any more: however slow the machine is, and however often a status comes back."""

from __future__ import annotations

from collections.abc import Hashable, Iterable
from pathlib import Path

import pytest

from aurora_lab.emulator.runtime import timeouts
from aurora_lab.emulator.runtime.timeouts import StallTimeout, load_factor, wait_or_raise, wait_until
from support.fakes.clock import FakeClock


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> FakeClock:
    return FakeClock(monkeypatch)


def waited(clock: FakeClock, signs: Iterable[Hashable], seconds: float = 5) -> float:
    """How long a wait takes after its first look at the sign."""
    shown = iter(signs)
    assert not wait_until(lambda: False, seconds, progress=lambda: next(shown, "end"))
    return clock.now - 1


def test_a_wait_without_progress_ends_after_its_seconds(clock: FakeClock) -> None:
    assert waited(clock, []) == 5


def test_each_new_sign_gives_all_patience_back(clock: FakeClock) -> None:
    assert waited(clock, (position // 4 for position in range(400))) == 400 + 5


def test_a_status_that_only_changes_to_and_fro_is_no_progress(clock: FakeClock) -> None:
    assert waited(clock, ["starting", "failed"] * 50) == 1 + 5


def test_a_second_of_a_busy_machine_counts_less(clock: FakeClock) -> None:
    clock.load_factor = 4.0
    assert waited(clock, []) == 20


def test_what_has_not_come_is_named(clock: FakeClock) -> None:
    with pytest.raises(TimeoutError, match="no progress for 60 s: the reader follows"):
        wait_or_raise(lambda: False, "the reader follows")
    assert clock.now == 60


def test_what_has_come_ends_the_wait(clock: FakeClock) -> None:
    wait_or_raise(lambda: clock.now == 3, "three")
    assert clock.now == 3


def test_patience_lasts_while_it_is_looked_at(clock: FakeClock) -> None:
    left = StallTimeout(2)
    assert [left.expired(sign) for sign in "aab"] == [False] * 3
    clock.now += 2
    assert left.expired("b")


@pytest.mark.parametrize(
    ("said", "wanting"), [("0.1 0.2 0.3 1/99 7", 1), ("0.1 0.2 0.3 12/99 7", 3), ("9 9 9 99/99 7", 5)]
)
def test_the_crowd_is_counted_from_idle_to_hopeless(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, said: str, wanting: float
) -> None:
    (tmp_path / "loadavg").write_text(said)
    monkeypatch.setattr(timeouts, "_LOADAVG", tmp_path / "loadavg")
    monkeypatch.setattr(timeouts, "_cpu_count", lambda: 4)
    assert load_factor() == wanting

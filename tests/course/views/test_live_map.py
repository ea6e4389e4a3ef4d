"""Tests how the live map's thread paces its polls, and handles updates that fail."""

from collections.abc import Iterable
from itertools import pairwise
from types import SimpleNamespace

import pytest

from aurora_lab.course.views import live_map
from aurora_lab.course.views.map_frames import LIVE, STOPPED, UNREACHABLE, Frame, FrameSequence
from aurora_lab.course.views.map_model import LiveState
from aurora_lab.emulator.client.client import RegionError
from support.course.live_states import cluster, region_state

EMPTY: LiveState = {"region": "us-west-2", "clusters": [], "databases": [], "events": [], "connections": []}
INVALID: LiveState = {}


@pytest.fixture(autouse=True)
def poll_without_delay(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(live_map, "POLL_SECONDS", 0)


def frames_until_stopped(states: Iterable[LiveState]) -> list[Frame]:
    """Run an updater on the states. After the last one, each update fails."""
    remaining = iter(states)
    frames: list[Frame] = []
    live_map.MapUpdater(lambda: next(remaining, INVALID), FrameSequence(EMPTY), frames.append).run()
    return frames


def test_map_continues_after_occasional_failed_updates() -> None:
    failures = [INVALID] * (live_map.MAX_FAILED_UPDATES - 1)
    frames = frames_until_stopped([*failures, {**EMPTY, "scale": 1}, *failures, {**EMPTY, "scale": 2}])
    assert [frame.region_state["scale"] for frame in frames if frame.state == LIVE] == [1, 2]


def test_lasting_failure_stops_map_and_names_error() -> None:
    (frame,) = frames_until_stopped([])
    assert frame.state == STOPPED
    assert "an update failed (KeyError: 'clusters')" in frame.status_line


def test_region_that_does_not_respond_is_reported_without_stopping_the_map() -> None:
    states = iter([RegionError("no answer"), EMPTY])
    frames: list[Frame] = []

    def fetch() -> LiveState:
        if isinstance(state := next(states, INVALID), RegionError):
            raise state
        return state

    live_map.MapUpdater(fetch, FrameSequence(EMPTY), frames.append).run()
    assert [frame.state for frame in frames] == [UNREACHABLE, LIVE, STOPPED]


@pytest.mark.parametrize(("kernel", "mode"), [(None, ""), ("a kernel", "still")])
def test_map_is_a_picture_where_it_cannot_be_live(monkeypatch: pytest.MonkeyPatch, kernel, mode: str) -> None:
    monkeypatch.setattr(live_map, "ipython_shell", lambda: SimpleNamespace(kernel=kernel))
    monkeypatch.setenv("AURORA_LAB_MAP", mode)
    shown = live_map.LiveMapManager(lambda: EMPTY).create_map("shop")
    assert (shown.has_resources, shown.text) == (False, "There is no cluster shop in the region.")
    assert shown._repr_mimebundle_().keys() == {"text/plain", "text/html"}


def test_polls_slow_down_until_something_changes(monkeypatch: pytest.MonkeyPatch) -> None:
    now = 0.0
    polls: list[float] = []

    def tick() -> float:
        nonlocal now
        now += 0.25
        return now

    def fetch() -> LiveState:
        polls.append(now)
        if now > 130:
            updater.stop()
        return region_state(cluster()) if now > 100 else EMPTY

    monkeypatch.setattr(live_map, "monotonic", tick)
    updater = live_map.MapUpdater(fetch, FrameSequence(EMPTY), lambda _: None)
    updater.run()
    assert all((after - at > 1) == (60 < at <= 100) for at, after in pairwise(polls))

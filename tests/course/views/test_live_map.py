"""Tests how the live map's thread handles updates that fail."""

from __future__ import annotations

from collections.abc import Iterable

import pytest

from aurora_lab.course.views import live_map
from aurora_lab.course.views.map_frames import LIVE, STOPPED, Frame, FrameSequence
from aurora_lab.course.views.text_map import LiveState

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

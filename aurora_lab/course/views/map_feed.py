"""Answers the polls of the maps that have no kernel: the one beside the notebook, and the console's."""

import threading
import time
from collections.abc import Mapping
from dataclasses import replace
from datetime import datetime, timedelta
from typing import Any

from aurora_lab.common.home import Home
from aurora_lab.course.views.cluster_map import render_map
from aurora_lab.course.views.failover_player import player_state
from aurora_lab.course.views.map_frames import Frame, FrameSequence
from aurora_lab.course.views.map_model import LiveState, is_serving
from aurora_lab.course.views.map_state import fetch_map_state, without_other_lessons
from aurora_lab.course.views.svg_map import MIN_WIDTH, STYLE_ATTRIBUTE, WIDTH
from aurora_lab.emulator.client.client import RegionError

MAX_POLL_GAP_SECONDS = 15.0
"""After a longer gap, the list of changes starts over, because nobody saw when they happened."""
RESTART_EVENT = "RDS-EVENT-0006"
RESTART_NOTICE = timedelta(seconds=5)


class MapFeed:
    """The frames of each AWS Region's and each lesson's map. All pages share them. It is thread-safe."""

    def __init__(self, home: Home) -> None:
        self._home = home
        self._lock = threading.Lock()
        self._sequences: dict[tuple[str, str], tuple[FrameSequence, float]] = {}

    def poll(self, region: str, query: Mapping[str, str]) -> dict[str, Any]:
        """Return the current frame for live_map.js. Raise RegionError if there has been none.

        `query` may have the "width" in pixels, the "lesson", and the version of the "failover" that the page has.
        """
        frame = self._advance(region, query.get("lesson", ""))
        room = query.get("width", "")[:5]
        width = min(max(int(room), MIN_WIDTH), WIDTH) if room.isdecimal() else WIDTH
        rendered = render_map(frame.region_state, width=width)
        # The console's content security policy forbids style attributes, so each page's CSS has the colors.
        rendered = replace(rendered, svg=rendered.svg.replace(STYLE_ATTRIBUTE, "", 1))
        player = player_state(rendered.failover, query.get("failover", ""), width)
        return {**replace(frame, rendered=rendered).to_widget_state(), "failover": player}

    def _advance(self, region: str, lesson: str) -> Frame:
        home = Home(self._home.folder)
        home.region = region
        # The lock includes the request, or an older state could overtake a newer one.
        with self._lock:
            oldest = time.monotonic() - MAX_POLL_GAP_SECONDS
            self._sequences = {key: entry for key, entry in self._sequences.items() if entry[1] > oldest}
            frames, _ = self._sequences.get((region, lesson), (None, 0))
            try:
                state = without_other_lessons(fetch_map_state(home, lesson), lesson)
                _mark_restarts(state)
            except RegionError:
                if frames is None:
                    raise
                state = None
            frames = frames or FrameSequence(state or {})
            self._sequences[region, lesson] = (frames, time.monotonic())
            return frames.advance(state, datetime.now().astimezone())


def _mark_restarts(state: LiveState) -> None:
    """Highlight the instances that have just restarted. In the lab, a crash can be over between two polls."""
    since = datetime.now().astimezone() - RESTART_NOTICE
    restarted = {
        event["SourceIdentifier"]
        for event in state["events"]
        if event.get("_lab", {}).get("event_id") == RESTART_EVENT
        and datetime.fromisoformat(event["at"]) > since
    }
    for cluster in state["clusters"]:
        for item in cluster["instances"]:
            if item["id"] in restarted and is_serving(item):
                item["note"] = "just restarted"

"""The live map as a page of the console. The page polls for frames, and draws them with the notebook's live_map.js."""

from __future__ import annotations

import threading
import time
from dataclasses import replace
from datetime import datetime
from pathlib import Path

import flask

from aurora_lab.common.home import Home
from aurora_lab.console.host import NavEntry
from aurora_lab.course.views.cluster_map import render_map
from aurora_lab.course.views.failover_player import player_state
from aurora_lab.course.views.live_map import FETCH_TIMEOUT_SECONDS
from aurora_lab.course.views.log_positions import knows_log_positions, without_log_positions
from aurora_lab.course.views.map_frames import Frame, FrameSequence
from aurora_lab.course.views.svg_map import NARROW_WIDTH, STYLE_ATTRIBUTE, WIDTH
from aurora_lab.course.views.text_map import LiveState
from aurora_lab.emulator.client import client
from aurora_lab.emulator.client.client import RegionError

MAP_NAV_ENTRY = NavEntry("Live map", "map")
MIN_WIDE_PIXELS = 740
"""In less room, the wide map would be scaled down so far that its text is hard to read."""
MAX_POLL_GAP_SECONDS = 10.0
"""After a longer gap, the list of changes starts over, because nobody saw when they happened."""
STATIC_FILES = ("console_map.css", "console_map.js", "failover_player.css", "live_map.css", "live_map.js")
PAGE = """{% extends "layout.html" %}
{% block content %}
<link rel="stylesheet" href="{{ url_for('map_file', name='live_map.css') }}">
<link rel="stylesheet" href="{{ url_for('map_file', name='failover_player.css') }}">
<link rel="stylesheet" href="{{ url_for('map_file', name='console_map.css') }}">
<div class="page-head"><h1>Live map</h1></div>
<p class="lead">The lab's own view of endpoints, instances and storage. AWS's console has no such page.</p>
<p id="live-map-error" class="notice warning" role="alert" hidden></p>
<div id="live-map" data-frame-url="{{ url_for('map_frame') }}"></div>
<script type="module" src="{{ url_for('map_file', name='console_map.js') }}"></script>
{% endblock %}"""


class RegionFrames:
    """The frames of each AWS Region's map. All pages share them."""

    def __init__(self, home: Home) -> None:
        self._home = home
        self._lock = threading.Lock()
        self._sequences: dict[str, FrameSequence] = {}
        self._polled_at: dict[str, float] = {}

    def poll(self, region: str) -> Frame:
        """Return the current frame. Raise RegionError if the region doesn't respond and there is no earlier frame."""
        home = Home(self._home.folder)
        home.region = region
        # The lock includes the request, or an older state could overtake a newer one.
        with self._lock:
            is_continued = (
                region in self._sequences
                and time.monotonic() - self._polled_at[region] < MAX_POLL_GAP_SECONDS
            )
            if not is_continued:
                self._sequences[region] = FrameSequence(_fetch_state(home))
            else:
                self._sequences[region].advance(_fetch_state_or_none(home), datetime.now().astimezone())
            self._polled_at[region] = time.monotonic()
            return self._sequences[region].last


def _fetch_state(home: Home) -> LiveState:
    state = client.fetch_live_state(home, FETCH_TIMEOUT_SECONDS)
    return state if knows_log_positions(home) else without_log_positions(state)


def _fetch_state_or_none(home: Home) -> LiveState | None:
    try:
        return _fetch_state(home)
    except RegionError:
        return None


def add_map_page(app: flask.Flask, home: Home) -> None:
    """Add the page behind MAP_NAV_ENTRY to the console."""
    frames = RegionFrames(home)

    def show_page() -> str:
        return flask.render_template_string(PAGE, title="Live map")

    def send_frame() -> tuple[flask.Response, int]:
        try:
            frame = frames.poll(flask.g.region)
        except RegionError as error:
            return flask.jsonify(message=str(error)), 503
        is_narrow = flask.request.args.get("width", WIDTH, type=int) < MIN_WIDE_PIXELS
        rendered = render_map(frame.region_state, width=NARROW_WIDTH) if is_narrow else frame.rendered
        # The console's content security policy forbids style attributes. console_map.css has the colors.
        rendered = replace(rendered, svg=rendered.svg.replace(STYLE_ATTRIBUTE, "", 1))
        known_version = flask.request.args.get("failover", "")
        player = player_state(rendered.failover, known_version, NARROW_WIDTH if is_narrow else WIDTH)
        return flask.jsonify(**replace(frame, rendered=rendered).to_widget_state(), failover=player), 200

    def send_file(name: str) -> flask.Response:
        if name not in STATIC_FILES:
            flask.abort(404)
        return flask.send_file(Path(__file__).with_name(name))

    app.add_url_rule("/<region>/map", MAP_NAV_ENTRY.endpoint, show_page)
    app.add_url_rule("/<region>/map/frame", "map_frame", send_frame)
    app.add_url_rule("/host/map/<name>", "map_file", send_file)

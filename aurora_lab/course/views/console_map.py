"""The live map as a page of the console. The page polls for frames, and draws them with the notebook's live_map.js."""

from pathlib import Path

import flask

from aurora_lab.common.home import Home
from aurora_lab.console.host import NavEntry
from aurora_lab.course.views.map_feed import MapFeed
from aurora_lab.emulator.client.client import RegionError

MAP_NAV_ENTRY = NavEntry("Live map", "map")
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


def add_map_page(app: flask.Flask, home: Home) -> None:
    """Add the page behind MAP_NAV_ENTRY to the console."""
    feed = MapFeed(home)

    def show_page() -> str:
        return flask.render_template_string(PAGE, title="Live map")

    def send_frame() -> tuple[flask.Response, int]:
        try:
            return flask.jsonify(feed.poll(flask.g.region, flask.request.args)), 200
        except RegionError as error:
            return flask.jsonify(message=str(error)), 503

    def send_file(name: str) -> flask.Response:
        if name not in STATIC_FILES:
            flask.abort(404)
        return flask.send_file(Path(__file__).with_name(name))

    app.add_url_rule("/<region>/map", MAP_NAV_ENTRY.endpoint, show_page)
    app.add_url_rule("/<region>/map/frame", "map_frame", send_frame)
    app.add_url_rule("/host/map/<name>", "map_file", send_file)

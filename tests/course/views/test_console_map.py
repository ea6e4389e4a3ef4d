"""Tests the console's live map page, on canned states of the region."""

import re
from pathlib import Path
from typing import Any

import pytest
from flask.testing import FlaskClient

from aurora_lab.common.home import Home
from aurora_lab.console.app import create_app
from aurora_lab.console.host import Host
from aurora_lab.course.views import console_map, map_feed
from aurora_lab.course.views.svg_map import MIN_WIDTH, WIDTH
from aurora_lab.emulator.client import client
from aurora_lab.emulator.client.client import NOT_RUNNING_MESSAGE, RegionError
from support.fakes.script import patch_everywhere

FRAME = "/us-west-2/map/frame"


def region_state(status: str, name: str = "shop") -> dict[str, Any]:
    cluster = {"id": name, "status": status, "instances": [], "custom": [], "volume": None}
    cluster["leads_to"] = {"writer": [], "reader": []}
    return {"region": "us-west-2", "clusters": [cluster], "databases": [], "events": [], "connections": []}


@pytest.fixture
def states(monkeypatch: pytest.MonkeyPatch) -> dict[str, Any]:
    """The state of each Region. One without a state doesn't answer."""
    by_region = {"us-west-2": region_state("creating")}

    def fetch_live_state(home: Home, _seconds: float) -> dict[str, Any]:
        if home.region not in by_region:
            raise RegionError(NOT_RUNNING_MESSAGE)
        return by_region[home.region]

    patch_everywhere(monkeypatch, client, fetch_live_state=fetch_live_state)
    monkeypatch.setattr(map_feed, "MAX_POLL_GAP_SECONDS", 3600)
    return by_region


@pytest.fixture
def console(tmp_path: Path, states: dict[str, Any]) -> FlaskClient:  # noqa: ARG001 - stubs the region
    app = create_app(lambda: None, Host(lambda _: None, navigation=[console_map.MAP_NAV_ENTRY]))
    console_map.add_map_page(app, Home(tmp_path))
    return app.test_client()


def test_page_is_in_navigation_and_only_its_own_files_are_served(console: FlaskClient) -> None:
    page = console.get("/us-west-2/map").text
    assert 'href="/us-west-2/map"' in page
    for path in (*re.findall(r'"(/host/map/[\w.]+)"', page), "/host/map/live_map.js"):
        with console.get(path) as response:
            assert response.status_code == 200
    assert console.get("/host/map/console_map.py").status_code == 404


@pytest.mark.parametrize(
    ("room", "width"), [("568", 568), ("9", MIN_WIDTH), ("900", WIDTH), ("nonsense", WIDTH)]
)
def test_frame_fits_the_room_and_has_no_inline_style(console: FlaskClient, room: str, width: int) -> None:
    svg = console.get(f"{FRAME}?width={room}").json["svg"]
    assert f"viewBox='0 0 {width} " in svg
    assert "style=" not in svg


def test_frames_list_changes_of_their_own_region(console: FlaskClient, states: dict[str, Any]) -> None:
    states["eu-west-1"] = region_state("available", "far")
    console.get(FRAME)
    assert "cluster far" in console.get("/eu-west-1/map/frame").json["svg"]
    states["us-west-2"] = region_state("available")
    [change] = console.get(FRAME).json["changes"]
    assert change.endswith("Cluster shop is available.")


def test_changes_that_nobody_watched_are_not_listed(
    console: FlaskClient, states: dict[str, Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    console.get(FRAME)
    states["us-west-2"] = region_state("available")
    monkeypatch.setattr(map_feed, "MAX_POLL_GAP_SECONDS", 0)
    assert console.get(FRAME).json["changes"] == []


def test_stopped_region_keeps_last_map_or_says_how_to_start(
    console: FlaskClient, states: dict[str, Any]
) -> None:
    console.get(FRAME)
    states.clear()
    frame = console.get(FRAME).json
    assert (frame["state"], "cluster shop" in frame["svg"]) == ("unreachable", True)
    response = console.get("/eu-west-1/map/frame")
    assert (response.status_code, response.json) == (503, {"message": NOT_RUNNING_MESSAGE})

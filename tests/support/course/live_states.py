"""Builds responses of `GET /_lab/live`, and reads the maps that are drawn from them."""

import xml.etree.ElementTree as ET
from typing import Any

from aurora_lab.common.home import Home
from aurora_lab.course.views.cluster_map import render_map
from aurora_lab.emulator.client import client
from support.waiting import eventually

ZONES = ["us-west-2a", "us-west-2b", "us-west-2c"]
SVG = "{http://www.w3.org/2000/svg}"


def instance(name: str, role: str, zone: int, **overrides: Any) -> dict[str, Any]:
    return {
        **{"id": name, "role": role, "az": ZONES[zone], "status": "available", "tier": 1},
        **{"class": "db.r6g.large", "server": "running", "connections": 2, "leads_to": [name]},
        **{"lag_ms": None if role == "writer" else 12.4},
        **overrides,
    }


def cluster(writer: str = "w", readers: str = "r1 r2", **overrides: Any) -> dict[str, Any]:
    names = sorted([*readers.split(), *([writer] if writer else [])], key=lambda name: (name != "w", name))
    nodes = [
        {"id": f"{zone[-1]}{number}", "az": zone, "state": "in-sync", "scl": 0x1A0}
        for zone in ZONES
        for number in (1, 2)
    ]
    writers = [writer] if writer else []
    return {
        "id": "c",
        "status": "available",
        "instances": [
            instance(name, "writer" if name == writer else "reader", index % 3)
            for index, name in enumerate(names)
        ],
        "leads_to": {"writer": writers, "reader": readers.split() or writers},
        "custom": [],
        "volume": {
            **{"epoch": 1, "write_quorum": True, "read_quorum": True},
            **{"pgcl": 0x1A0, "vcl": 0x1A0, "vdl": 0x180, "nodes": nodes},
        },
        **overrides,
    }


def region_state(*clusters: dict[str, Any], **overrides: Any) -> dict[str, Any]:
    """Return the region's response to the map's poll."""
    return {
        "region": "us-west-2",
        "clusters": list(clusters),
        **{kind: [] for kind in ("databases", "resources", "failovers", "events", "connections")},
        **overrides,
    }


def wait_for_map_text(home: Home, text: str) -> None:
    """Wait until the map of a running region says `text` in words."""
    eventually(lambda: text in render_map(client.fetch_live_state(home)).text, f"the map says {text!r}")


def svg_texts(svg: str) -> list[str]:
    return [node.text or "" for node in ET.fromstring(svg).iter(f"{SVG}text")]


def arrow_targets(svg: str, kind: str) -> set[str]:
    """Return the instances that an endpoint's arrows point to."""
    paths = ET.fromstring(svg).iter(f"{SVG}path")
    return {path.get("data-to", "") for path in paths if path.get("class") == f"al-{kind} al-arrow"}

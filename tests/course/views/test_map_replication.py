"""Tests what the map says about replication, proxies and writes, as a picture and in words."""

import xml.etree.ElementTree as ET

import pytest

from aurora_lab.course.views.cluster_map import render_map
from aurora_lab.course.views.map_model import select_databases
from aurora_lab.course.views.svg_map import MIN_WIDTH, WIDTH
from support.course.live_states import SVG, ZONES, arrow_targets, cluster, instance, region_state, svg_texts

SIDE_MAP_WIDTH = 402
SIDE_MAP_HEIGHT = 620
"""The room beside the notebook in a window of 1366 x 768."""


def one_instance_cluster(name, day, role="writer", **fields):
    built = cluster(f"{name}-1", "", id=name, created_at=day, **fields)
    built["instances"][0]["role"] = role
    built["volume"].update(vcl=None, nodes=[{**node, "scl": None} for node in built["volume"]["nodes"]])
    return built


def rds_and_aurora(primary=None, **replica):
    servers = [
        instance("shop", "primary", 0, created_at="2", lsn=900) | (primary or {}),
        instance("copy", "read replica", 2, created_at="3", lsn=500, source="shop") | replica,
    ]
    return region_state(one_instance_cluster("aurora", "1"), databases=servers)


def blue_green(status="AVAILABLE", **fields):
    is_switched = status == "SWITCHOVER_COMPLETED"
    deployment = {"id": "bgd", "status": status, "is_switched": is_switched, "lag_bytes": 1500}
    deployment |= {"is_disconnected": False, **fields}
    blue = deployment | {"color": "blue", "is_read_only": is_switched}
    green = deployment | {"color": "green", "is_read_only": not is_switched}
    return region_state(
        one_instance_cluster("old", "1", engine_version="17.11", deployment=blue),
        one_instance_cluster("new", "2", engine_version="18.6", deployment=green, is_clone=True),
    )


def global_database(primary="oregon", down=""):
    def member(name, day, region):
        membership = {"id": "tickets", "is_primary": name == primary, "leads_to": [], "lag_ms": 1000}
        fields = {"global": membership, "region": region, "is_region_down": name == down}
        built = one_instance_cluster(name, day, "writer" if name == primary else "reader", **fields)
        built["instances"][0]["is_down"] = name == down
        return built

    return region_state(member("oregon", "1", "us-west-2"), member("ireland", "2", "eu-west-1"))


def migration(role="reader", source=None, **fields):
    old = instance("old", "primary", 0, created_at="1") | (source or {})
    return region_state(one_instance_cluster("new", "3", role, **fields), databases=[old])


DOWN = {"is_down": True}
STATES = [
    (rds_and_aurora(), "replication from shop to copy: lag 12 ms", {"shop", "aurora-1"}),
    (rds_and_aurora(DOWN), "no replication from shop to copy: shop isn't running", {"aurora-1"}),
    (
        rds_and_aurora(is_disconnected=True),
        "no replication from shop to copy: copy isn't connected",
        {"shop", "aurora-1"},
    ),
    (
        rds_and_aurora(DOWN, source=None, promoted_from="shop"),
        "no replication from shop to copy: copy was promoted",
        {"copy", "aurora-1"},
    ),
    (blue_green(), "replication from old to new: lag 2 kB", {"old-1"}),
    (blue_green(lag_bytes=0), "replication from old to new: caught up", {"old-1"}),
    (blue_green(lag_bytes=None), "replication from old to new", {"old-1"}),
    (blue_green(is_disconnected=True), "no replication from old to new: green isn't connected", {"old-1"}),
    (
        blue_green("INVALID_CONFIGURATION"),
        "no replication from old to new: the deployment is broken",
        {"old-1"},
    ),
    (
        blue_green("SWITCHOVER_COMPLETED"),
        "no replication from old to new: it ended with the switchover",
        {"new-1"},
    ),
    (global_database(), "replication from oregon to ireland: lag 1.0 s", {"oregon-1"}),
    (
        global_database("ireland", "oregon"),
        "no replication from ireland to oregon: us-west-2 is down",
        {"ireland-1"},
    ),
    (migration(replica_of="old", source_lag_ms=0), "replication from old to new: caught up", {"old"}),
    (migration(source=DOWN, replica_of="old"), "no replication from old to new: old isn't running", set()),
    (
        migration("writer", promoted_from="old"),
        "no replication from old to new: new was promoted",
        {"old", "new-1"},
    ),
]


def boxes_with(svg, text):
    boxes = [node for node in ET.fromstring(svg).iter(f"{SVG}g") if "al-box" in node.get("class", "")]
    return {box.get("data-id") for box in boxes if any(text in line.text for line in box.iter(f"{SVG}text"))}


@pytest.mark.parametrize(("state", "sentence", "writable"), STATES, ids=[row[1] for row in STATES])
def test_picture_and_words_say_what_replicates_where_and_what_accepts_writes(state, sentence, writable):
    rendered = render_map(state, width=SIDE_MAP_WIDTH)
    picture = ET.fromstring(rendered.svg)
    (arrow,) = picture.iterfind(f".//{SVG}g[@class='al-replication']")
    assert f"from {arrow.get('data-from')} to {arrow.get('data-to')}" in sentence
    assert (arrow.find(f"{SVG}path").get("stroke-dasharray") != "none") == sentence.startswith("no ")
    assert boxes_with(rendered.svg, "accepts writes") == writable
    assert float(picture.get("height")) <= SIDE_MAP_HEIGHT
    lines = rendered.text.splitlines()
    assert sentence in lines
    assert {line.split()[0] for line in lines if "accepts writes" in line} == writable


@pytest.mark.parametrize(("primary", "direction"), [("oregon", 1), ("ireland", -1)])
def test_arrow_turns_around_and_the_clusters_stay_in_place(primary, direction):
    state = global_database(primary)
    assert [item["id"] for item in select_databases(state)] == ["oregon", "ireland"]
    line = ET.fromstring(render_map(state).svg).find(f".//{SVG}g[@class='al-replication']/{SVG}path")
    _, _, start, _, end = line.get("d").split()
    assert (float(end) - float(start)) * direction > 0


def test_both_ends_of_a_replication_come_before_a_newer_cluster():
    state = global_database("ireland", down="oregon")
    state["clusters"].append(one_instance_cluster("saturday", "9"))
    assert [item["id"] for item in select_databases(state)] == ["oregon", "ireland", "saturday"]


@pytest.mark.parametrize("width", [MIN_WIDTH, WIDTH])
def test_map_shows_why_rds_can_lose_writes_and_aurora_cannot(width):
    rendered = render_map(rds_and_aurora(DOWN), width=width)
    assert {"unreachable", "behind"} <= set(svg_texts(rendered.svg))
    for text in (" ".join(svg_texts(rendered.svg)), rendered.text):
        assert "Writes that didn't reach copy are only on the disk of shop." in text
        assert "one shared cluster volume" in text
    assert "behind" not in render_map(rds_and_aurora(DOWN, lsn=900)).text


def test_servers_in_one_zone_have_separate_disks():
    picture = ET.fromstring(render_map(rds_and_aurora(az=ZONES[0])).svg)
    disks = picture.findall(f".//{SVG}g[@class='al-disk']/{SVG}rect[@stroke]")
    left, right = sorted(disks, key=lambda disk: float(disk.get("x")))
    assert float(left.get("x")) + float(left.get("width")) < float(right.get("x"))


@pytest.mark.parametrize(("status", "name"), [("AVAILABLE", "new"), ("SWITCHOVER_COMPLETED", "old")])
def test_read_only_cluster_does_not_say_that_commits_succeed(status, name):
    rendered = render_map(blue_green(status), name)
    assert boxes_with(rendered.svg, "read-only") == {f"{name}-1"}
    assert "writes are refused" in rendered.text
    assert "commits succeed" not in rendered.svg + rendered.text


def test_commits_wait_while_a_global_database_blocks_them():
    state = global_database()
    state["clusters"][0]["global"]["blocks_commits"] = True
    text = render_map(state).text
    assert ("commits wait" in text, "accepts writes" in text) == (True, False)


def test_versions_appear_where_they_differ_and_green_is_no_clone():
    state = blue_green()
    rendered = render_map(state)
    for text in (rendered.svg, rendered.text):
        assert "blue (production), version 17.11" in text
        assert "green (staging), version 18.6, read-only" in text
        assert "clone" not in text
    state["clusters"][1]["engine_version"] = "17.11"
    assert "version" not in render_map(state).text


def test_proxy_stands_between_its_clients_and_the_writer():
    proxy = {"id": "shop", "clients": 20, "connections": 6, "pinned": 5, "leads_to": ["w"]}
    rendered = render_map(region_state(cluster(proxies=[proxy])))
    assert {"20 clients", "proxy shop", "6 DB connections", "5 pinned"} <= set(svg_texts(rendered.svg))
    assert arrow_targets(rendered.svg, "proxy") == {"w"}
    assert "the proxy shop has 20 clients, 6 DB connections, 5 pinned" in rendered.text

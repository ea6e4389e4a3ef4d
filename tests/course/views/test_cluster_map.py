"""Tests how the region's state is rendered as a map: as SVG, as text and in a terminal."""

import base64
import copy
import io
import re
import xml.etree.ElementTree as ET
from datetime import UTC, datetime
from typing import Any

import pytest
from rich.console import Console

from aurora_lab.course.views.cluster_map import render_map, render_volume
from aurora_lab.course.views.map_changes import describe_changes
from aurora_lab.course.views.map_frames import FrameSequence
from aurora_lab.course.views.map_model import select_databases
from aurora_lab.course.views.svg_map import ERROR_COLOR, MIN_WIDTH, WIDTH
from aurora_lab.course.views.terminal_map import render_terminal_map
from aurora_lab.course.views.text_map import format_connection
from support.course.live_states import SVG, ZONES, arrow_targets, cluster, instance, region_state, svg_texts

NOW = datetime(2026, 1, 2, 3, 4, 5, tzinfo=UTC)


def test_serverless_instance_shows_acus_and_pause_state() -> None:
    awake = {"acus": 4.5, "min": 0, "max": 8, "pause": None}
    paused = {"acus": 0.0, "min": 0, "max": 8, "pause": "paused"}
    pair = [
        instance("w", "writer", 0, serverless=awake),
        instance("r", "reader", 1, serverless=paused, server="paused", connections=0),
    ]
    rendered = render_map(region_state(cluster(instances=pair)))
    for text in (rendered.text, "\n".join(svg_texts(rendered.svg))):
        assert "tier 1, serverless 4.5 ACUs" in text
        assert "tier 1, serverless 0 ACUs" in text
        assert "min 0, max 8" in " ".join(text.split())
    assert {"4.5 of 8 ACUs", "0 of 8 ACUs"} <= set(svg_texts(rendered.svg))
    assert rendered.svg.count("al-gauge") == 2
    assert "○ reader, paused" in svg_texts(rendered.svg)
    assert "available, tier 1, serverless 4.5 ACUs" in rendered.text
    awake_again = [pair[0], instance("r", "reader", 1, serverless={**paused, "pause": "resuming"})]
    assert describe_changes([cluster(instances=pair)], [cluster(instances=awake_again)]) == ["r is resuming."]


def test_map_says_when_region_or_cluster_is_empty() -> None:
    rendered = render_map(region_state())
    assert "no cluster" in repr(rendered)
    assert any("no cluster" in word for word in svg_texts(rendered.svg))
    assert "There is no cluster x" in repr(render_map(region_state(cluster()), "x"))
    assert "no instance" in svg_texts(render_map(region_state(cluster("", ""))).svg)


def test_map_shows_zones_and_role_tier_connections_and_lag_of_instances() -> None:
    rendered = render_map(region_state(cluster()))
    texts = svg_texts(rendered.svg)
    assert {
        "w",
        "r1",
        "r2",
        "◆ writer, available",
        "○ reader, available",
        "tier 1, db.r6g.large",
        *ZONES,
    } <= set(texts)
    assert texts.count("2 connections, lag 12 ms") == 2
    assert "2 connections" in texts
    assert [arrow_targets(rendered.svg, "writer"), arrow_targets(rendered.svg, "reader")] == [
        {"w"},
        {"r1", "r2"},
    ]
    assert "the reader endpoint points to r1 and r2" in repr(rendered)


def test_narrow_map_wraps_text_instead_of_truncating_it() -> None:
    name = "database-1-instance-1"
    serverless = {"acus": 4.5, "pause": None}
    members = [
        instance(name, "writer", 0, serverless=serverless),
        instance("r", "reader", 0, status="backing-up"),
    ]
    primary = instance(
        "orders-live", "primary", 1, storage_gib=20, standby={"az": ZONES[2], "synchronous": True}
    )
    state = region_state(cluster(name, "r", instances=members), databases=[primary])
    svg = render_map(state, width=400).svg
    texts = svg_texts(svg)
    assert [text for text in texts if "…" in text] == []
    assert {"database-1-", "instance-1", "backing-up", "lag 12 ms", "✓ a1 in-sync"} <= set(texts)
    assert arrow_targets(svg, "writer") == {name, "orders-live"}
    rects = ET.fromstring(svg).iterfind(f".//{SVG}rect[@x]")
    assert max(float(rect.get("x")) + float(rect.get("width")) for rect in rects) <= 400
    for box in ET.fromstring(svg).iterfind(f".//{SVG}g[@data-id]"):
        outline = box.find(f"{SVG}rect")
        bottom = float(outline.get("y")) + float(outline.get("height"))
        assert all(float(line.get("y")) < bottom for line in box.iter(f"{SVG}text"))


def test_failover_moves_endpoint_arrows_and_is_listed_as_change() -> None:
    before = cluster()
    between = cluster(status="failing-over")
    between["volume"]["nodes"] = [{**node, "state": "idle"} for node in between["volume"]["nodes"]]
    after = cluster("r1", "w r2")
    frames = FrameSequence(region_state(before))
    assert "Cluster c is failing over." in frames.advance(region_state(between), NOW).recent_changes[-1]
    frame = frames.advance(region_state(after), NOW)
    assert [arrow_targets(frame.rendered.svg, "writer"), arrow_targets(frame.rendered.svg, "reader")] == [
        {"r1"},
        {"r2", "w"},
    ]
    assert frames.advance(region_state(after), NOW) is frame, "an unchanged state must not yield a new frame"


def test_map_shows_killed_storage_nodes_and_lost_write_quorum() -> None:
    after = cluster()
    for index in (0, 1, 2):
        after["volume"]["nodes"][index]["state"] = "killed"
    after["volume"]["write_quorum"] = False
    rendered = render_map(region_state(after))
    texts = svg_texts(rendered.svg)
    assert {"✗ a1 killed", "✗ b1 killed", "✓ b2 in-sync", "SCL 416"} <= set(texts)
    assert "3 of 6 storage nodes in sync, commits wait" in texts


def cluster_with_killed_nodes(count: int, others: str = "in-sync") -> dict[str, Any]:
    damaged = cluster()
    volume = damaged["volume"]
    for index, node in enumerate(volume["nodes"]):
        node["state"] = "killed" if index < count else others
    volume["write_quorum"] = count <= 2 and others == "in-sync"
    volume["read_quorum"] = count <= 3
    return damaged


def has_red_frame(svg: str) -> bool:
    frame = ET.fromstring(svg).find(f".//{SVG}g[@class='al-volume']/{SVG}rect[@stroke]")
    return frame.get("stroke") == ERROR_COLOR


@pytest.mark.parametrize("width", [WIDTH, MIN_WIDTH])
@pytest.mark.parametrize(
    ("killed", "expected"),
    [
        (3, "✗ write quorum (4 of 6) lost: no commit is confirmed"),
        (3, "✓ read quorum (3 of 6): a new writer can recover the volume"),
        (4, "✗ read quorum (3 of 6) lost: no new writer can recover the volume"),
        (4, "in the lab, running instances still answer queries"),
    ],
)
def test_every_map_says_what_a_lost_quorum_stops(killed: int, expected: str, width: int) -> None:
    damaged = cluster_with_killed_nodes(killed)
    state = region_state(damaged)
    for rendered in (render_map(state, width=width), render_volume(damaged["volume"])):
        assert has_red_frame(rendered.svg)
        assert expected in " ".join(svg_texts(rendered.svg))
        assert expected in rendered.text
    console = Console(width=100)
    with console.capture() as captured:
        console.print(render_terminal_map(FrameSequence(state).last, None, 100))
    assert expected in captured.get()


@pytest.mark.parametrize("others", ["in-sync", "idle", "starting", "catching-up"])
@pytest.mark.parametrize("killed", [0, 2])
def test_failover_with_four_nodes_up_is_no_lost_quorum(killed: int, others: str) -> None:
    rendered = render_map(region_state(cluster_with_killed_nodes(killed, others)))
    assert not has_red_frame(rendered.svg)
    assert "lost" not in rendered.text


def test_volume_without_writer_counts_the_nodes_that_are_up() -> None:
    rendered = render_map(region_state(cluster_with_killed_nodes(4, "idle")))
    assert "no writer is running; 2 of 6 storage nodes are up" in rendered.text


def test_cluster_without_writer_shows_no_quorum_warning() -> None:
    """No commit waits for its storage nodes, and there is no WAL whose LSNs could be shown."""
    new, running = cluster(writer="", readers=""), cluster()
    idle = [{**node, "state": "idle", "scl": 0} for node in new["volume"]["nodes"]]
    new["volume"] |= {"nodes": idle, "write_quorum": False, "vcl": 0, "vdl": 0}
    rendered = render_map(region_state(new))
    assert "no writer is running; 6 of 6 storage nodes are up" in svg_texts(rendered.svg)
    for text in (" ".join(svg_texts(rendered.svg)), rendered.text):
        assert not [word for word in ("quorum", "commits wait", "VCL", "SCL") if word in text]
    for before, after in ((new, running), (running, new)):
        assert not [change for change in describe_changes([before], [after]) if "quorum" in change]


def test_frozen_instance_has_dashed_outline() -> None:
    damaged = cluster()
    damaged["instances"][1]["server"] = "frozen"
    rendered = render_map(region_state(damaged))
    assert "○ reader, not responding" in svg_texts(rendered.svg)
    boxes = {
        box.get("data-id"): box.find(f"{SVG}rect[@stroke]").get("stroke-dasharray")
        for box in ET.fromstring(rendered.svg).iter(f"{SVG}g")
        if "al-box" in box.get("class", "")
    }
    assert boxes["r1"] != boxes["r2"] == "none"


@pytest.mark.parametrize("count", [1, 3, 16])
def test_endpoint_arrows_reach_all_targets_for_up_to_16_instances(count: int) -> None:
    readers = " ".join(f"r{number:02}" for number in range(1, count))
    custom = [{"endpoint": "mine.cluster-custom-x.us-west-2", "leads_to": ["w"], "type": "ANY"}]
    rendered = render_map(region_state(cluster("w", readers, custom=custom)))
    assert arrow_targets(rendered.svg, "reader") == (set(readers.split()) or {"w"})
    assert arrow_targets(rendered.svg, "custom") == {"w"}
    assert "the custom endpoint mine points to w" in repr(rendered)


def test_rds_instance_shows_standby_replica_and_endpoint() -> None:
    database = {
        **instance("sales", "primary", 0),
        **{"source": None, "storage_gib": 20},
        "standby": {"az": ZONES[1], "synchronous": True, "server": "running"},
    }
    replica = {**instance("copy", "read replica", 2, lag_ms=40), "source": "sales", "storage_gib": 20}
    state = region_state(databases=[database, replica])
    svg = render_map(state).svg
    texts = svg_texts(svg)
    assert "<g class='al-box al-standby' data-id='standby of sales'" in svg
    assert svg.count("al-box al-replica") == 1  # the replica, and not the standby
    assert {"standby of sales", "sales endpoint", "○ replica, read-only"} <= set(texts)
    assert [arrow_targets(svg, "writer"), arrow_targets(svg, "reader")] == [{"sales"}, {"copy"}]
    assert "us-west-2b   standby, available" in repr(render_map(state))


def test_hostile_names_are_escaped_and_long_ones_truncated() -> None:
    name = "<script>alert('&\"1\"')</script>" + "x" * 60
    event = {"at": "2026-01-02T03:04:05.000Z", "SourceIdentifier": name, "Message": name * 3}
    connection = {"at": event["at"], "host": f"{name}.cluster-ro-x", "instance": name}
    custom = [{"endpoint": f"{name}.x", "leads_to": [name], "type": "ANY"}] * 5
    hostile = cluster(name, "r", custom=custom, status=name)
    hostile["instances"][0]["status"] = hostile["volume"]["nodes"][0]["state"] = name
    rendered = render_map(
        region_state(hostile, databases=[{**instance(name, "primary", 0), "source": name}], events=[event])
    )
    rendered = render_map(region_state(hostile, events=[event], connections=[connection], databases=[]))
    assert not any("script" in node.tag for node in ET.fromstring(rendered.svg).iter())
    assert "<script" not in rendered.mime_bundle()["text/html"]
    assert max(map(len, svg_texts(rendered.svg))) < 130


def test_frames_report_region_outage_and_recovery_once() -> None:
    frames = FrameSequence(region_state(cluster()))
    away = frames.advance(None, NOW)
    assert away.state == "unreachable"
    assert "hasn't responded since 03:04:05" in away.status_line
    assert frames.advance(None, NOW) is away
    back = frames.advance(region_state(cluster()), NOW)
    assert (back.state, back.recent_changes[-1]) == ("live", "03:04:05 The lab is responding again.")
    still = frames.freeze(NOW, "a newer map is live")
    assert still.status_line == "This map stopped at 03:04:05: a newer map is live."


def test_events_and_connections_are_collapsed_below_picture() -> None:
    event = {"at": "2026-01-02T03:04:05.000Z", "SourceIdentifier": "w", "Message": "DB instance restarted."}
    connection = {"at": event["at"], "host": "c.cluster-ro-x", "instance": "r1"}
    frame = FrameSequence(region_state(cluster(), events=[event], connections=[connection])).last
    assert not [
        word for word in svg_texts(frame.rendered.svg) if "restarted" in word or "through the" in word
    ]
    assert "DB instance restarted." in frame.rendered.text
    _, events, connections = frame.rendered.mime_bundle()["text/html"].split("<details>")
    assert events.startswith("<summary>Events</summary>")
    assert "w: DB instance restarted." in events
    assert "through the reader endpoint of c to r1" in connections
    assert [title for title, _ in frame.to_widget_state()["activity"]] == ["Events", "Recent connections"]


def test_mime_bundle_has_svg_image_with_alt_text_and_plain_text() -> None:
    bundle = render_map(region_state(cluster()))._repr_mimebundle_()
    assert set(bundle) == {"text/html", "text/plain"}
    match = re.search(r'src="data:image/svg\+xml;base64,([^"]+)"', bundle["text/html"])
    assert match is not None
    assert "w" in svg_texts(base64.b64decode(match[1]).decode())
    assert 'alt="cluster map: cluster c: available' in bundle["text/html"]


@pytest.mark.parametrize("width", [60, 160])
def test_terminal_map_shows_instances_storage_nodes_and_endpoints(width: int) -> None:
    damaged = copy.deepcopy(cluster())
    damaged["volume"]["nodes"][5]["state"] = "destroyed"
    console = Console(width=width, record=True, file=None, quiet=False, force_terminal=False)
    with console.capture() as captured:
        console.print(render_terminal_map(FrameSequence(region_state(damaged)).last, None, width))
    output = captured.get()
    for word in (
        "cluster c",
        "◆ w",
        "○ r1",
        "lag 12 ms",
        "✗ c2 destroyed",
        "──▶ r1 and r2",
        "VCL 416",
    ):
        assert word in output


@pytest.mark.parametrize(
    ("host", "expected"),
    [
        ("shop.cluster-abc.us-west-2", "the cluster endpoint of shop to shop-1"),
        ("shop.cluster-ro-abc.us-west-2", "the reader endpoint of shop to shop-1"),
        ("shop-1.abc.us-west-2", "the instance endpoint shop-1 to shop-1"),
        ("shop.proxy-abc.us-west-2", "the proxy shop"),
    ],
)
def test_format_connection_names_endpoint_type_from_host(host: str, expected: str) -> None:
    line = format_connection({"at": NOW.isoformat(), "host": host, "instance": "shop-1"})
    assert line.partition(" through ")[2] == expected


def test_failed_zone_is_marked_and_its_servers_are_down() -> None:
    damaged = cluster(failed_zones=[ZONES[0]])
    damaged["instances"][0] |= {"is_down": True, "status": "rebooting"}
    sales = instance("sales", "primary", 1, failed_zones=[ZONES[0]])
    sales["standby"] = {"az": ZONES[0], "synchronous": True}
    rendered = render_map(region_state(damaged, databases=[sales]))
    texts = svg_texts(rendered.svg)
    assert texts.count("✗ AZ down") == 2
    assert {"◆ writer, down", "□ standby, down"} <= set(texts)
    assert "us-west-2a is down" in rendered.text
    assert "rebooting" not in rendered.svg + rendered.text


def test_each_instance_has_a_line_to_the_volume() -> None:
    svg = render_map(region_state(cluster(readers="r1 r2 r3"))).svg
    frame = ET.fromstring(svg).find(f".//{SVG}g[@class='al-volume']/{SVG}rect")
    assert re.findall(r"al-storage-link' d='[^']* V (\d+)'", svg) == [frame.get("y")] * 4


def busy_region() -> dict[str, Any]:
    """Has something of each kind. Its times have no offset, so they read the same in every time zone."""
    serverless = {"acus": 1.0, "pause": None}
    shop = cluster(
        instances=[
            instance("w", "writer", 0, connections=20, proxy_problems=["The proxy's secret is gone."]),
            instance("application-autoscaling-0123456789", "reader", 0, lag_ms=1000, connections=1),
            instance("r2", "reader", 2, lag_ms=10_000, serverless=serverless, server="frozen", connections=0),
        ],
        leads_to={"writer": ["w"], "reader": ["application-autoscaling-0123456789", "r2"]},
        custom=[{"endpoint": "reports-for-the-accountants.cluster-custom-x", "leads_to": ["r2"]}],
        replica_of="sales",
    )
    for node, state in zip(shop["volume"]["nodes"], ("killed", "catching-up"), strict=False):
        node.update(state=state, scl=0)
    standby = {"az": ZONES[1], "synchronous": False, "server": "running"}
    hosts = ["a.cluster-custom-x", "b.global-x", "c.dsql.x", "d.proxy-x", "e.x"]
    return region_state(
        shop,
        databases=[
            instance("sales", "primary", 0, storage_gib=20, standby=standby, lag_ms=None),
            instance(
                "copy", "read replica", 0, source="sales", server="down", leads_to=[], problem="No disk."
            ),
        ],
        events=[
            {"at": f"2026-01-02T03:04:0{n}", "SourceIdentifier": "w", "Message": f"No. {n}"} for n in range(6)
        ],
        connections=[
            {"at": "2026-01-02T03:04:05", "host": host, "instance": "w"} for host in ["old", *hosts]
        ],
    )


STATES = {
    "busy": busy_region,
    "without quorum": lambda: region_state(cluster_with_killed_nodes(4)),
    "without instances": lambda: region_state(cluster("", "", volume=None, status="creating")),
    "empty": region_state,
}


@pytest.mark.parametrize(("name", "width"), [*((name, WIDTH) for name in STATES), ("busy", MIN_WIDTH)])
def test_picture(assert_expected, name: str, width: int) -> None:
    assert_expected(render_map(STATES[name](), width=width).svg.replace("><", ">\n<"))


def test_picture_of_a_volume_has_its_caption(assert_expected) -> None:
    rendered = render_volume(cluster()["volume"], "First line", "Second line " * 9)
    assert_expected(rendered.svg.replace("><", ">\n<") + "\n" + rendered.text)


@pytest.mark.parametrize("name", STATES)
def test_text(assert_expected, name: str) -> None:
    assert_expected(render_map(STATES[name]()).text)


@pytest.mark.parametrize(("name", "width"), [*((name, 96) for name in STATES), ("busy", 95)])
def test_terminal(assert_expected, name: str, width: int) -> None:
    frames = FrameSequence(region_state())
    frame = frames.advance(STATES[name](), NOW)
    output = io.StringIO()
    console = Console(file=output, width=width, height=50, color_system=None, force_jupyter=False)
    console.print(render_terminal_map(frame, None, width, key_help="Press q."))
    assert_expected(output.getvalue())


SALES = instance("sales", "primary", 0)


def on_map(*databases: dict[str, Any]) -> list[Any]:
    clusters = [item for item in databases if "instances" in item]
    return select_databases(
        region_state(*clusters, databases=[item for item in databases if item not in clusters])
    )


@pytest.mark.parametrize(
    ("before", "after", "caption"),
    [
        ([], [cluster(status="creating"), SALES], "Cluster c is being created. sales is available."),
        (
            [cluster(status="deleting"), SALES | {"status": "deleting"}],
            [],
            "Cluster c has been deleted. sales has been deleted.",
        ),
        ([SALES], [SALES], ""),
        ([SALES], [SALES | {"status": "modifying"}], "sales is being modified."),
        ([SALES], [SALES | {"status": "storage-full"}], "sales has the status storage-full."),
        ([SALES], [SALES | {"server": "frozen"}], "sales isn't responding."),
        ([SALES | {"server": "stopped"}], [SALES | {"is_down": True}], ""),
        ([SALES], [SALES | {"is_blocked": True}], "Connections to sales are blocked."),
        ([SALES], [SALES | {"az": ZONES[1]}], "sales now runs in us-west-2b."),
        (
            [cluster(), SALES],
            [cluster(failed_zones=ZONES[:1]), SALES | {"failed_zones": ZONES[:1], "is_down": True}],
            "us-west-2a is down. sales is down.",
        ),
        ([cluster(region="eu-west-1", is_region_down=True)], [cluster()], "eu-west-1 is back."),
        (
            [cluster(status="failing-over")],
            [cluster("r1", "w r2")],
            "r1 has taken over as the writer. The cluster endpoint now points to r1. Cluster c is available.",
        ),
        (
            [cluster(readers="r1")],
            [cluster(readers="r2 r3")],
            "r1 has been deleted. r2 is available. r3 is available.",
        ),
        ([cluster(readers="")], [cluster("", "")], "w has been deleted."),
        (
            [cluster()],
            [cluster_with_killed_nodes(3)],
            "The volume has lost its write quorum. Storage nodes a1, a2 and b1 are down.",
        ),
        ([cluster_with_killed_nodes(1)], [cluster()], "Storage node a1 is back."),
    ],
)
def test_caption_has_the_most_important_changes(before, after, caption: str) -> None:
    assert " ".join(describe_changes(on_map(*before), on_map(*after))) == caption


def test_promoted_replica_is_not_reported_as_deleted() -> None:
    shop = instance("shop", "primary", 0, leads_to=["shop"])
    copy = instance("copy", "primary", 1, leads_to=["copy"])
    before, after = (
        select_databases(region_state(databases=[shop, copy | fields])) for fields in ({"source": "shop"}, {})
    )
    assert describe_changes(before, after) == ["copy is no longer a replica, but a database of its own."]


def test_map_shows_what_auto_scaling_tracks_and_its_limits() -> None:
    policy = {"metric": "DatabaseConnections", "target": 2.0, "value": 3.96}
    scaling = {"min": 3, "max": 6, "policies": [policy], "disabled": ["in"]}
    added = [instance(f"application-autoscaling-87fc-0000-2029{n}", "reader", n % 3) for n in range(5)]
    database = {**cluster(instances=[instance("w", "writer", 0), *added]), "auto_scaling": scaling}
    rendered = render_map(region_state(database))
    for text in (rendered.text, "\n".join(svg_texts(rendered.svg))):
        assert "auto scaling: 5 readers, min 3, max 6" in text
        assert "connections per reader: 4 now, target 2" in text
        assert "scale-in is off" in text
    assert "auto-scaled …20294" in svg_texts(rendered.svg)

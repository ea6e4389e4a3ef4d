"""Tests which databases and details a learner's map has."""

import copy
import re
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.common.home import Home
from aurora_lab.course.records.lesson_record import LessonRecord
from aurora_lab.course.records.progress import ProgressLog
from aurora_lab.course.views import map_state
from aurora_lab.course.views.cluster_map import ClusterMap, render_map
from aurora_lab.course.views.map_feed import MapFeed
from aurora_lab.emulator.client import client
from support.course.live_states import arrow_targets, cluster, instance, region_state
from support.fakes.script import patch_everywhere


@pytest.fixture
def states(monkeypatch: pytest.MonkeyPatch) -> dict[str, Any]:
    """The state of each AWS Region. The first one's name is ""."""
    by_region = {"": region_state(cluster())}
    patch_everywhere(
        monkeypatch, client, fetch_live_state=lambda home, _: copy.deepcopy(by_region[home.region])
    )
    return by_region


def draw(folder: Path, lesson: str) -> ClusterMap:
    return render_map(map_state.fetch_map_state(Home(folder), lesson))


def titles(svg: str) -> list[str]:
    return re.findall(r">(?:cluster|RDS instance) ([\w-]+)(?:: available|(?<=-rds)<)", svg)


@pytest.mark.usefixtures("states")
@pytest.mark.parametrize("word", ["quorum", "VCL", "VDL", "SCL"])
def test_storage_details_are_hidden_until_the_storage_lesson(tmp_path: Path, word: str) -> None:
    hidden = draw(tmp_path, "05")
    assert word not in hidden.svg + hidden.text
    assert word in draw(tmp_path, "04").svg
    ProgressLog(Home(tmp_path)).record_pass("04.1")
    assert word in draw(tmp_path, "05").svg


def test_tiers_are_shown_once_they_differ(tmp_path: Path, states: dict[str, Any]) -> None:
    assert "tier" not in draw(tmp_path, "05").svg
    states[""]["clusters"][0]["instances"][2]["tier"] = 0
    assert "tier 0" in draw(tmp_path, "05").svg


@pytest.mark.parametrize(("owner", "has_rule"), [("20", False), ("user", True)])
def test_blocked_instance_is_marked_without_the_exercises_answer(tmp_path, states, owner, has_rule) -> None:
    blocked = instance("w", "writer", 0, is_blocked=True, problem="Add a rule for port 5432.")
    states[""] = region_state(cluster(instances=[blocked], owner=owner))
    rendered = draw(tmp_path, "20")
    assert "✗ blocked" in rendered.svg
    assert ("5432" in rendered.svg + rendered.text) is has_rule
    assert "security group" not in rendered.svg + rendered.text


def test_lessons_databases_come_first_and_the_side_map_omits_other_lessons(tmp_path, states) -> None:
    clusters = [
        cluster(id=name, owner=owner, created_at=day)
        for name, owner, day in (("school", "18", "1"), ("bakery", "01", "2"), ("mine", "user", "3"))
    ]
    old = instance("old-rds", "primary", 0, owner="18", created_at="0")
    states[""] = region_state(*clusters, databases=[old])
    assert titles(draw(tmp_path, "18").svg) == ["school", "old-rds", "mine", "bakery"]
    frame = MapFeed(Home(tmp_path)).poll("", {"lesson": "18"})
    assert titles(frame["svg"]) == ["school", "old-rds", "mine"]
    for form in ("svg", "words"):
        assert "Not shown: the databases of lesson 01." in frame[form]


def test_global_database_is_shown_with_both_regions_and_its_endpoint(tmp_path, states) -> None:
    def member(name: str, region: str, *targets: str) -> dict[str, Any]:
        membership = {"id": "tickets", "is_primary": bool(targets), "leads_to": targets, "lag_ms": 1000}
        return cluster(f"{name}-1", "", id=name, region=region, **{"global": membership})

    states[""] = region_state(member("oregon", "us-west-2"), regions=["us-west-2", "eu-west-1"])
    states["eu-west-1"] = region_state(member("ireland", "eu-west-1", "ireland-1"), cluster(id="unrelated"))
    rendered = draw(tmp_path, "10")
    assert titles(rendered.svg) == ["oregon", "ireland"]
    assert "eu-west-1a" in rendered.svg
    assert "replication from ireland to oregon: lag 1.0 s" in rendered.svg
    assert arrow_targets(rendered.svg, "global") == {"ireland-1"}
    assert "the global endpoint points to ireland-1" in rendered.text


def test_restart_between_two_polls_is_shown(tmp_path: Path, states: dict[str, Any]) -> None:
    feed = MapFeed(Home(tmp_path))
    event = {"SourceIdentifier": "w", "Message": "", "_lab": {"event_id": "RDS-EVENT-0006"}}
    states[""]["events"] = [{**event, "at": "2020-01-01T00:00:00.000Z"}]
    assert "just restarted" not in feed.poll("", {})["svg"]
    states[""]["events"] = [{**event, "at": "3000-01-01T00:00:00.000Z"}]
    frame = feed.poll("", {})
    assert "just restarted" in frame["svg"]
    assert frame["changes"][-1].endswith("w has restarted, and is available again.")


@pytest.mark.parametrize("record_try", [LessonRecord.record_pass, LessonRecord.record_failure])
def test_reader_endpoint_is_hidden_until_the_exercise_about_it_is_tried(tmp_path, states, record_try) -> None:
    states[""] = region_state(cluster(readers="", owner="00"))
    record = LessonRecord(Home(tmp_path), "00")
    record.record_prediction("00.5", "a")
    hidden = draw(tmp_path, "00")
    assert "reader endpoint" not in hidden.svg + hidden.text
    assert "reader endpoint" in draw(tmp_path, "").svg
    record_try(record, "00.5", "")
    assert "reader endpoint" in draw(tmp_path, "00").svg


def test_revealing_the_reader_endpoint_is_not_reported_as_a_move(tmp_path, states) -> None:
    states[""] = region_state(cluster(owner="00"))
    feed = MapFeed(Home(tmp_path))
    feed.poll("", {"lesson": "00"})
    LessonRecord(Home(tmp_path), "00").record_pass("00.5", "")
    frame = feed.poll("", {"lesson": "00"})
    assert "reader endpoint" in frame["svg"]
    assert not frame["changes"]


def test_connections_are_not_counted_until_the_exercise_about_them_is_tried(tmp_path, states) -> None:
    states[""] = region_state(cluster(owner="14"))
    hidden = draw(tmp_path, "14")
    assert "2 conn" not in hidden.svg + hidden.text
    LessonRecord(Home(tmp_path), "14").record_failure("14.1", "")
    assert "2 conn" in draw(tmp_path, "14").svg


@pytest.mark.parametrize(
    ("exercise", "nodes_down", "conclusion"),
    [("04.4", 0, "log complete to VCL"), ("04.11", 3, "can recover"), ("04.11", 4, "can recover")],
)
def test_storage_conclusion_is_held_back_until_its_exercise_is_tried(
    tmp_path, states, exercise, nodes_down, conclusion
) -> None:
    states[""] = region_state(cluster(owner="04"))
    volume = states[""]["clusters"][0]["volume"]
    volume.update(write_quorum=nodes_down < 3, read_quorum=nodes_down < 4)
    for node in volume["nodes"][:nodes_down]:
        node["state"] = "down"
    hidden = draw(tmp_path, "04")
    assert conclusion not in hidden.svg + hidden.text
    assert "SCL" in hidden.svg
    assert ("read quorum" in hidden.text) == bool(nodes_down)
    LessonRecord(Home(tmp_path), "04").record_failure(exercise, "")
    assert conclusion in draw(tmp_path, "04").text


def test_minimum_that_blocks_scale_in_is_held_back_until_its_exercise_is_tried(tmp_path, states) -> None:
    scaling = {"min": 0, "max": 6, "policies": [], "disabled": []}
    states[""] = region_state(cluster(owner="07", auto_scaling=scaling))
    assert "2 of 6 readers" in draw(tmp_path, "07").svg
    states[""]["clusters"][0]["auto_scaling"]["min"] = 3
    hidden = draw(tmp_path, "07")
    assert not re.search("min 3|al-gauge", hidden.svg + hidden.text)
    LessonRecord(Home(tmp_path), "07").record_failure("07.7", "")
    assert "min 3, max 6" in draw(tmp_path, "07").svg


def test_undo_is_not_reported_as_a_deletion_and_clears_the_undone_changes(tmp_path, states) -> None:
    feed = MapFeed(Home(tmp_path))
    for clusters in ([cluster()], [cluster("r1", "w r2")], [], [cluster()]):
        states[""] = region_state(*clusters)
        changes = feed.poll("", {})["changes"]
    assert [line.partition(" ")[2] for line in changes] == ["Cluster c is available."]


def test_undo_is_shown_as_an_undo(tmp_path, states) -> None:
    feed = MapFeed(Home(tmp_path))
    down = cluster(instances=[instance("w", "writer", 0, server="stopped")], owner="01")
    frames = []
    for item, undone in ((cluster(owner="01"), ""), (down, "01"), (cluster(owner="01"), "")):
        states[""] = region_state(item, cluster(id="mine", owner="user"), undone_lesson=undone)
        frames.append(feed.poll("", {"lesson": "01"}))
    assert "undoing a cell's last run" in frames[1]["words"]
    assert "down" not in frames[1]["words"]
    assert titles(frames[1]["svg"]) == ["mine"]
    assert [line.partition(" ")[2] for line in frames[2]["changes"]] == [
        "The databases are back to where they were before the cell's last run."
    ]


def test_lesson_with_only_a_dsql_cluster_has_a_database(tmp_path, states) -> None:
    dsql = {"kind": "DsqlCluster", "noun": "DSQL cluster", "id": "abc", "status": "active", "owner": "11"}
    snapshot = {"kind": "DBSnapshot", "noun": "snapshot", "id": "night", "status": "available", "owner": "12"}
    states[""] = region_state(resources=[dsql, snapshot])
    frame = MapFeed(Home(tmp_path)).poll("", {"lesson": "11"})
    for form in ("svg", "words"):
        assert "DSQL cluster abc: active" in frame[form]
        assert "DSQL has one endpoint" in frame[form]
        assert not re.search("no databases|night", frame[form])


@pytest.mark.parametrize(
    ("fields", "remark"),
    [
        ({"is_clone": True}, "a clone"),
        ({"status": "inaccessible-encryption-credentials-recoverable"}, "unreadable"),
    ],
)
def test_volume_shows_a_clone_and_a_lost_key(tmp_path, states, fields, remark) -> None:
    assert remark not in draw(tmp_path, "12").svg
    states[""] = region_state(cluster(**fields))
    rendered = draw(tmp_path, "12")
    assert remark in rendered.svg
    assert remark in rendered.text


def test_secondary_shows_no_lag_while_its_primary_is_unreachable(tmp_path, states) -> None:
    def member(name, **fields):
        membership = {"id": "tickets", "is_primary": name == "oregon", "leads_to": []}
        return cluster("", "r", id=name, region="us-west-2", **{"global": membership}, **fields)

    states[""] = region_state(member("oregon", is_region_down=True), member("ireland"))
    oregon, ireland, link = draw(tmp_path, "10").text.split("\n\n")
    assert link == "no replication from oregon to ireland: us-west-2 is down"
    assert oregon.startswith("cluster oregon: unreachable")
    assert ("lag" in ireland, "may be missing" in ireland) == (False, True)


def test_each_rds_instance_is_drawn_with_its_disk(tmp_path, states) -> None:
    servers = [instance(name, "primary", 0, leads_to=[name]) for name in ("old-rds", "new-rds")]
    states[""] = region_state(cluster(), databases=servers)
    svg = draw(tmp_path, "02").svg
    assert (svg.count("al-disk"), "old-rds endpoint" in svg) == (2, True)


def test_newest_clone_is_followed_by_its_source(tmp_path, states) -> None:
    clusters = [cluster(id=name, created_at=day) for name, day in (("blue", "1"), ("other", "2"))]
    states[""] = region_state(*clusters, cluster(id="green", created_at="3", source_cluster="blue"))
    assert titles(draw(tmp_path, "15").svg) == ["green", "blue", "other"]


def test_another_lessons_failover_is_not_offered(tmp_path, states) -> None:
    clusters = [cluster(id="tickets", owner="03"), cluster(id="mine", owner="user")]
    states[""] = region_state(*clusters, failovers=[{"cluster": "tickets"}, {"cluster": "mine"}])
    for lesson, offered in (("05", ["mine"]), ("03", ["tickets", "mine"]), ("", ["tickets", "mine"])):
        state = map_state.fetch_map_state(Home(tmp_path), lesson)
        assert [item["cluster"] for item in state["failovers"]] == offered


def test_log_positions_leave_the_room_to_a_second_database_unless_requested(tmp_path, states) -> None:
    ProgressLog(Home(tmp_path)).record_pass("04.1")
    states[""] = region_state(cluster(id="blue", owner="15"), cluster(id="green", owner="15"))
    assert "VCL" not in draw(tmp_path, "15").svg
    assert "VCL" in render_map(map_state.fetch_map_state(Home(tmp_path), "15", log_positions=True)).svg

"""Tests the failover that one steps through, on the recording that the README shows."""

import json
import re
from typing import get_args

import pytest

from aurora_lab.authoring.animation import RECORDING_FILE
from aurora_lab.course.places import find_places
from aurora_lab.course.views.cluster_map import render_map
from aurora_lab.course.views.failover_player import player_state, render_player
from aurora_lab.course.views.failover_steps import STEP_TEXTS, describe_steps, latest_failover
from aurora_lab.course.views.svg_map import ERROR_COLOR
from aurora_lab.emulator.controlplane.clusters.failover_recorder import Cause


@pytest.fixture
def recording():
    return json.loads((find_places().solutions / RECORDING_FILE).read_text(encoding="utf-8"))


def test_player_has_one_radio_button_and_map_for_each_recorded_step(recording):
    html = render_player(recording)
    assert html.count('type="radio"') == html.count("<svg") == len(recording["steps"])
    assert html.count(" checked") == 1
    assert "style=" not in html, "the console's content security policy forbids it"
    assert not re.search(r"\d+ conn", html), "connections weren't counted"


@pytest.mark.parametrize("cause", get_args(Cause))
def test_each_cause_has_its_own_first_step(recording, cause):
    recording["steps"][0]["kind"] = cause
    assert describe_steps(recording)[0].title == STEP_TEXTS[cause][0]


@pytest.mark.parametrize(("kinds", "start"), [(("crashed", "chosen"), 0), (("requested", "stopped"), 1)])
def test_promotion_says_how_long_there_was_no_writer(recording, kinds, start):
    for step, kind in zip(recording["steps"], kinds, strict=False):
        step["kind"] = kind
    recording["steps"][0]["at"] = "2020-01-01T00:00:00.000Z"
    steps = describe_steps(recording)
    assert steps[2].sentence.startswith(f"After {steps[2].seconds - steps[start].seconds:.2f} s without")


def test_program_cannot_write_from_the_failure_until_it_has_reconnected(recording):
    kinds = [step["kind"] for step in recording["steps"]]
    can_write = ["✓ A program" in step.render_svg() for step in describe_steps(recording)]
    assert can_write == [index >= kinds.index("connected") for index in range(len(kinds))]


@pytest.mark.parametrize(("failed", "is_red"), [(0, False), (2, False), (3, True)])
def test_step_shows_the_storage_nodes_that_were_down(recording, failed, is_red):
    recording["steps"][0]["cluster"]["failed_node_count"] = failed
    svg = describe_steps(recording)[0].render_svg()
    assert re.findall(r"(\d) of 6 storage nodes down", svg) == ([str(failed)] if failed else [])
    assert (ERROR_COLOR in re.search("<g class='al-volume'>.*?</g>", svg)[0]) is is_red


def test_reconnected_program_cannot_write_without_a_quorum(recording):
    for step in recording["steps"][:-1]:
        step["cluster"]["failed_node_count"] = 3
    can_write = ["✓ A program" in step.render_svg() for step in describe_steps(recording)]
    assert can_write == [False] * (len(can_write) - 1) + [True]


def test_names_stay_text(recording):
    hostile = json.loads(json.dumps(recording).replace("bakery", '<b x=\\"'))
    assert "<b " not in render_player(hostile)


def test_map_offers_the_latest_failover_of_what_it_shows(recording):
    earlier = {**recording, "cluster": "other", "steps": [{"at": "2020-01-01T00:00:00.000Z"}]}
    state = {"region": "us-west-2", "clusters": [], "databases": [], "failovers": [earlier, recording]}
    assert latest_failover(state) is recording
    assert latest_failover(state, "other") is earlier
    assert latest_failover(state, "third") is None
    assert "<li>The writer bakery-1 fails" in render_map(state).mime_bundle()["text/html"]


def test_html_is_sent_again_only_when_a_step_is_added(recording):
    first = player_state({**recording, "steps": recording["steps"][:-1]})
    second = player_state(recording, first["version"])
    assert (second["key"], "html" in second) == (first["key"], True)
    assert "html" not in player_state(recording, second["version"])


def test_each_kind_of_step_has_a_sentence_and_says_what_a_client_can_do(recording, assert_expected):
    first, template = recording["steps"][0], recording["steps"][-1]
    cluster = {
        **template["cluster"],
        "instances": [
            {"id": name, "role": role, "az": "us-west-2a", "tier": tier}
            for name, role, tier in (("w", "writer", 0), ("best", "reader", 1), ("worst", "reader", 2))
        ],
    }
    subjects = [(kind, "w") for kind in (*get_args(Cause), "stopped", "abandoned", "connected")]
    subjects += [
        (kind, "best") for kind in ("named", "chosen", "not-promoted", "promoted", "repointed", "connected")
    ]
    subjects += [("chosen", "worst"), ("chosen", "gone"), ("rejoined", "worst"), ("completed", "w")]
    recording["steps"] = [
        {"kind": kind, "instance": name, "at": first["at"], "cluster": cluster} for kind, name in subjects
    ]
    assert_expected(
        "\n".join(
            f"{step.title}: {step.sentence} {[item['note'] for item in step.cluster['instances']]} "
            f"{step.cluster['client']} {step.cluster['highlighted_endpoint']}"
            for step in describe_steps(recording)
        )
    )


@pytest.mark.parametrize("kind", ["crashed", "repointed"])
def test_picture_of_a_step_highlights_its_subject(assert_expected, kind):
    writer = {"id": "w", "role": "writer", "az": "us-west-2a", "status": "available"}
    cluster = {"id": "c", "status": "failing-over", "instances": [writer], "leads_to": {"writer": ["w"]}}
    step = {"kind": kind, "instance": "w", "at": "2026-01-02T03:04:05", "cluster": cluster}
    assert_expected(
        render_player({"region": "us-west-2", "cluster": "c", "steps": [step]}).replace("><", ">\n<")
    )

"""Lesson 04: its checks read the event log as it is after a second try, or on a busy machine."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from typing import Any

import pytest

from aurora_lab.course.exercises import Mistake, load_lesson
from aurora_lab.course.places import find_places

LESSON = load_lesson(find_places().checks_path("04"))
NOON = datetime(2026, 7, 4, 12, tzinfo=UTC)


def at(seconds: float) -> datetime:
    return NOON + timedelta(seconds=seconds)


def weather(told: dict[float, str], answers: dict[str, list[Any]], read_at: float = 0.0) -> Any:
    """The cluster. `told`: its events by second. `answers`: the rows of a query, by a word that's in it."""
    members = [{"DBInstanceIdentifier": "weather-1", "IsClusterWriter": True}]
    about = {
        "Status": "available",
        "DBClusterMembers": members,
        "Endpoint": "writer",
        "ReaderEndpoint": "reader",
    }
    events = {0.0: "DB cluster created.", **told}
    return SimpleNamespace(
        cluster=lambda _name: about,
        events=lambda _name: [
            {"Date": at(second), "Message": text} for second, text in sorted(events.items())
        ],
        connections=lambda host: [SimpleNamespace(at=at(read_at), instance=host)],
        sql=lambda _at, query, *_values, **_how: next(
            (rows for word, rows in answers.items() if word in query), []
        ),
    )


def node(name: str, did: str) -> str:
    return f"Storage node {name} has been {did}."


def verdict(exercise: str, region: Any, **evidence: Any) -> str:
    try:
        LESSON[exercise].check(region, evidence)
    except Mistake as mistake:
        return f"{mistake.name}: {mistake.seen} {LESSON[exercise].explain_mistake(mistake)}"
    return "passed"


@pytest.mark.parametrize(
    ("told", "named"),
    [
        ({}, "no-fault"),
        ({1.0: node("c1", "killed")}, "one-node"),
        ({5.0: "AZ us-west-2c is out (killed)."}, "sent-before"),
        ({1.0: node("c1", "killed"), 5.0: "AZ us-west-2c is out (killed)."}, "sent-before"),
    ],
)
def test_nobody_is_told_to_take_out_an_az_that_is_out(told: dict[float, str], named: str) -> None:
    assert verdict("04.1", weather(told, {"from measurements": [(at(3).timestamp(),)]})).startswith(named)


def test_the_reads_are_asked_for_while_the_commit_still_waits() -> None:
    said = verdict("04.2", weather({1.0: "AZ us-west-2c is out (killed).", 2.0: node("a2", "killed")}, {}))
    assert said.index("$READER") < said.index('"undo"')


def test_a_position_that_is_off_by_one_is_named() -> None:
    assert verdict("04.4", weather({}, {}), mine=1, others=[90, 20, 8]).startswith("the-fifth")
    assert verdict("04.5", None, vcls=[102, 8, 1], vdls=[1000, 30, 0]).startswith("at-the-pgcl")


@pytest.mark.parametrize(
    ("zones", "named"), [("a", "passed"), ("aabc", "passed"), ("abc", "mended"), ("c", "the-whole-az")]
)
def test_what_counts_is_how_many_nodes_came_back(zones: str, named: str) -> None:
    told = {1.0: "AZ us-west-2c is out (killed).", 2.0: node("a2", "killed")}
    told |= {5.0 + number: f"AZ us-west-2{zone} is back." for number, zone in enumerate(zones)}
    found = verdict("04.2", weather(told, {"from measurements": [(at(3).timestamp(),)]}, read_at=4))
    assert found.startswith(named)
    assert "us-west-2a" not in found, "it was never out"


@pytest.mark.parametrize(("since", "until", "named"), [(22.1, 22.2, "passed"), (22.1, 25.1, "nothing-slow")])
def test_a_run_whose_rows_all_come_from_between_two_hangs_was_slow(
    since: float, until: float, named: str
) -> None:
    told = {10.0: node("b1", "paused"), 15.0: node("b1", "brought back")}
    told |= {19.0: node("c1", "paused"), 20.0: node("c2", "paused"), 21.0: node("b1", "paused")}
    told |= {22.0: node("b1", "brought back"), until + 0.1: node("b1", "paused")}
    told |= {30.0 + number: f"AZ us-west-2{zone} is back." for number, zone in enumerate("abc")}
    spans = {"well": (1.0, 4.0), "one_slow": (11.0, 14.0), "no_spare": (since, until)}
    runs = [
        (name, 2, at(first).timestamp(), at(last).timestamp(), 1.0, 1.0)
        for name, (first, last) in spans.items()
    ]
    assert verdict("04.3", weather(told, {"from pace": runs})).startswith(named)


@pytest.mark.parametrize(
    ("vdls", "said"), [([1000, 30, None], "For case 3, the function returned None"), ("1000", "not-numbers")]
)
def test_what_is_no_list_of_numbers_is_not_blamed_on_the_rule(vdls: Any, said: str) -> None:
    assert said in verdict("04.5", None, vcls=[104, 9, 1], vdls=vdls)


@pytest.mark.parametrize(
    ("kept", "said"),
    [
        ([], "`return`"),
        ([], "`>=`"),
        ([[6, 4, 3], [6, 4, 4], [6, 5, 2]], "(6, 4, 4) breaks rule 4"),
        ([[6, 4, 3]], "(9, 5, 5) follows all four rules"),
    ],
)
def test_a_card_names_a_candidate_that_was_sorted_wrongly(kept: list[Any], said: str) -> None:
    assert said in verdict("04.6", None, kept=kept)


def test_who_asked_before_the_repair_was_done_is_not_sent_to_look_for_a_return() -> None:
    region = weather({1.0: node("b1", "destroyed"), 3.0: node("b1", "rebuilt from a1")}, {})
    assert verdict("04.7", region, seconds=None, segment=10).startswith("no-time")


@pytest.mark.parametrize(
    ("seconds", "named"),
    [(2.0, "passed"), (5.0, "passed"), (6.1, "passed"), (1.0, "other-time"), (10.0, "other-time")],
)
def test_the_time_of_either_repair_counts_by_a_stopwatch_too(seconds: float, named: str) -> None:
    lost, back = node("b1", "destroyed"), node("b1", "rebuilt from a1")
    region = weather({1.0: lost, 3.0: back, 20.0: lost, 25.0: back}, {})
    assert verdict("04.7", region, seconds=seconds, segment=10).startswith(named)


@pytest.mark.parametrize(
    ("segment", "said"), [(100, "`risk(100)` is 2.6e-08"), (2.6e-9, "isn't one of the five"), (10, "passed")]
)
def test_a_wrong_size_is_told_what_is_wrong_with_it(segment: float, said: str) -> None:
    region = weather({1.0: node("b1", "destroyed"), 3.0: node("b1", "rebuilt from a1")}, {})
    assert said in verdict("04.7", region, seconds=2, segment=segment)


def test_a_function_that_does_not_sort_is_asked_about_that() -> None:
    assert "Do you sort" in verdict("04.4", weather({}, {}), mine=1, others=[90, 60, 100])


@pytest.mark.parametrize(
    ("slip", "said"),
    [
        ({"faster": 1 / 35.1}, "upside down"),
        ({"faster": 3510}, "Aurora's transactions"),
        ({"at_database": 8}, "one decimal"),
        ({"most": 19}, "With 20 copies"),
        ({"most": 46.7}, "whole numbers"),
    ],
)
def test_a_card_speaks_of_the_ratio_that_is_wrong(slip: dict[str, float], said: str) -> None:
    right = {"faster": 35.1, "at_database": 7.8, "at_a_node": 46.7, "most": 46}
    assert said in verdict("04.8", None, **right | slip)


def test_a_metric_that_has_not_grown_is_not_blamed_on_cloudwatch_first() -> None:
    said = verdict("04.9", weather({}, {"history": [(20.0,)]}), before=72.9, after=72.9, dollars=10)
    assert said.index("Did you run `$LOAD`") < said.index("CloudWatch")

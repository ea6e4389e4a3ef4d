"""Tests lesson 04's checks, including event logs from second attempts and busy machines."""

import re
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from typing import Any

import pytest

from aurora_lab.course.exercises import Mistake, load_lesson
from aurora_lab.course.formats.lesson_source import strip_solution
from aurora_lab.course.places import find_places, read_catalog
from support.course.learner_kernel import start_learner_kernel
from support.course.lesson_sources import GRADING_TEST_TIMEOUT_SECONDS, load_source

pytestmark = pytest.mark.extended

LESSON = load_lesson(find_places().checks_path("04"))
NOON = datetime(2026, 7, 4, 12, tzinfo=UTC)


def at(seconds: float) -> datetime:
    return NOON + timedelta(seconds=seconds)


def fake_region(messages: dict[float, str], answers: dict[str, list[Any]], *read_at: float) -> Any:
    """Return a fake region.

    `messages` maps a time in seconds to an event message. `answers` maps a fragment of a query to the rows that the
    query returns.
    """
    members = [{"DBInstanceIdentifier": "weather-1", "IsClusterWriter": True}]
    cluster = {
        "Status": "available",
        "ClusterCreateTime": at(0.0),
        "DBClusterMembers": members,
        "Endpoint": "writer",
        "ReaderEndpoint": "reader",
    }
    events = {0.0: "DB cluster created.", **messages}
    return SimpleNamespace(
        cluster=lambda _name: cluster,
        metric=lambda *_args: [(at(0.0), 72.9e6)],
        events=lambda _name: [
            {"Date": at(second), "Message": text} for second, text in sorted(events.items())
        ],
        connections=lambda host: [SimpleNamespace(at=at(second), instance=host) for second in read_at],
        sql=lambda _at, query, *_values, **_kwargs: next(
            (rows for word, rows in answers.items() if word in query), []
        ),
    )


def node_event(name: str, action: str) -> str:
    return f"Storage node {name} has been {action}."


def verdict(exercise: str, region: Any, **evidence: Any) -> str:
    try:
        LESSON[exercise].check(region, evidence)
    except Mistake as mistake:
        return f"{mistake.name}: {mistake.seen} {LESSON[exercise].explain_mistake(mistake)}"
    return "passed"


@pytest.mark.parametrize(
    ("messages", "mistake"),
    [
        ({}, "no-fault"),
        ({1.0: node_event("c1", "killed")}, "one-node"),
        ({5.0: "AZ us-west-2c is out (killed)."}, "sent-before"),
        ({1.0: node_event("c1", "killed"), 5.0: "AZ us-west-2c is out (killed)."}, "sent-before"),
    ],
)
def test_az_outage_check_tells_missing_fault_from_early_write(
    messages: dict[float, str], mistake: str
) -> None:
    assert verdict("04.1", fake_region(messages, {"from measurements": [(at(3).timestamp(),)]})).startswith(
        mistake
    )


def test_card_advises_reading_before_undoing_fault() -> None:
    card = verdict(
        "04.2", fake_region({1.0: "AZ us-west-2c is out (killed).", 2.0: node_event("a2", "killed")}, {})
    )
    assert card.index("READER") < card.index('"undo"')


def test_off_by_one_lsn_gets_specific_mistake() -> None:
    assert verdict("04.4", fake_region({}, {}), mine=1, others=[90, 20, 8]).startswith("the-fifth")
    assert verdict("04.5", None, vcls=[102, 8, 1], vdls=[1000, 30, 0]).startswith("at-the-pgcl")


@pytest.mark.parametrize(
    ("zones", "mistake"), [("a", "passed"), ("aabc", "passed"), ("abc", "mended"), ("c", "the-whole-az")]
)
def test_quorum_check_judges_by_number_of_restored_nodes(zones: str, mistake: str) -> None:
    messages = {1.0: "AZ us-west-2c is out (killed).", 2.0: node_event("a2", "killed")}
    messages |= {5.0 + number: f"AZ us-west-2{zone} is back." for number, zone in enumerate(zones)}
    card = verdict("04.2", fake_region(messages, {"from measurements": [(at(3).timestamp(),)]}, 4))
    assert card.startswith(mistake)
    assert "us-west-2a" not in card, "the card must not name an AZ that had no outage"


@pytest.mark.parametrize(
    ("since", "until", "mistake"), [(22.1, 22.2, "passed"), (22.1, 25.1, "nothing-slow")]
)
def test_run_between_two_pauses_counts_as_slow_only_if_brief(
    since: float, until: float, mistake: str
) -> None:
    messages = {10.0: node_event("b1", "paused"), 15.0: node_event("b1", "brought back")}
    messages |= {
        19.0: node_event("c1", "paused"),
        20.0: node_event("c2", "paused"),
        21.0: node_event("b1", "paused"),
    }
    messages |= {22.0: node_event("b1", "brought back"), until + 0.1: node_event("b1", "paused")}
    messages |= {30.0 + number: f"AZ us-west-2{zone} is back." for number, zone in enumerate("abc")}
    spans = {"well": (1.0, 4.0), "one_slow": (11.0, 14.0), "no_spare": (since, until)}
    runs = [
        (name, 2, at(first).timestamp(), at(last).timestamp(), 1.0, 1.0)
        for name, (first, last) in spans.items()
    ]
    assert verdict("04.3", fake_region(messages, {"from pace": runs})).startswith(mistake)


@pytest.mark.parametrize(
    ("vdls", "expected"),
    [([1000, 30, None], "For case 3, the function returned None"), ("1000", "not-numbers")],
)
def test_non_numeric_vdls_get_format_feedback(vdls: Any, expected: str) -> None:
    assert expected in verdict("04.5", None, vcls=[104, 9, 1], vdls=vdls)


@pytest.mark.parametrize(
    ("selected", "expected"),
    [
        ([], "`return`"),
        ([], "`>=`"),
        ([[6, 4, 3], [6, 4, 4], [6, 5, 2]], "(6, 4, 4) breaks rule 4"),
        ([[6, 4, 3]], "(9, 5, 5) follows all four rules"),
    ],
)
def test_quorum_rule_card_names_misclassified_candidate(selected: list[Any], expected: str) -> None:
    assert expected in verdict("04.6", None, kept=selected)


def test_missing_repair_time_fails_as_no_time() -> None:
    region = fake_region({1.0: node_event("b1", "destroyed"), 3.0: node_event("b1", "rebuilt from a1")}, {})
    assert verdict("04.7", region, seconds=None, segment=10).startswith("no-time")


@pytest.mark.parametrize(
    ("seconds", "mistake"),
    [(2.0, "passed"), (5.0, "passed"), (6.1, "passed"), (1.0, "other-time"), (10.0, "other-time")],
)
def test_duration_of_either_repair_passes_within_tolerance(seconds: float, mistake: str) -> None:
    lost, back = node_event("b1", "destroyed"), node_event("b1", "rebuilt from a1")
    region = fake_region({1.0: lost, 3.0: back, 20.0: lost, 25.0: back}, {})
    assert verdict("04.7", region, seconds=seconds, segment=10).startswith(mistake)


@pytest.mark.parametrize(
    ("segment", "expected"),
    [(100, "`storage.risk(100)` is 2.6e-08"), (2.6e-9, "isn't one of the five"), (10, "passed")],
)
def test_wrong_segment_size_card_explains_error(segment: float, expected: str) -> None:
    region = fake_region({1.0: node_event("b1", "destroyed"), 3.0: node_event("b1", "rebuilt from a1")}, {})
    assert expected in verdict("04.7", region, seconds=2, segment=segment)


def test_unsorted_result_card_suggests_sorting() -> None:
    assert "Sort the six" in verdict("04.4", fake_region({}, {}), mine=1, others=[90, 60, 100])


@pytest.mark.parametrize(
    ("slip", "expected"),
    [
        ({"faster": 1 / 35.1}, "inverted"),
        ({"faster": 3510}, "Aurora's transactions"),
        ({"at_database": 8}, "one decimal"),
        ({"most": 19}, "With 20 copies"),
        ({"most": 46.7}, "whole numbers"),
    ],
)
def test_ratio_card_addresses_wrong_value(slip: dict[str, float], expected: str) -> None:
    right = {"faster": 35.1, "at_database": 7.8, "at_a_node": 46.7, "most": 46}
    assert expected in verdict("04.8", None, **right | slip)


def test_unchanged_metric_card_mentions_load_before_cloudwatch() -> None:
    card = verdict("04.9", fake_region({}, {"history": [(20.0,)]}), before=72.9, after=72.9, dollars=10)
    assert card.index("run `LOAD`") < card.index("CloudWatch")


def outage(start: float, *steps: str) -> dict[float, str]:
    """Return an event every two seconds. A step is a node to kill, `+node` to bring it back, or `crash`."""
    messages = [
        "The cluster volume has no read quorum: 2 of 6 storage nodes answer."
        if step == "crash"
        else node_event(step[-2:], "brought back" if step[0] == "+" else "killed")
        for step in steps
    ]
    return {start + 2 * index: message for index, message in enumerate(messages)}


@pytest.mark.parametrize(
    ("steps", "probes", "expected"),
    [
        ("c2 c1 b2 b1", (11, 13, 15, 17), "passed"),
        ("a1 a2 b1 b2 c1 c2", (11, 13, 15, 17, 19, 21), "passed"),
        ("a1 a2 b1 b2", (9, 11, 13, 15), "stopped-early"),
        ("a1 a2 b1 b2", (15, 17), "passed"),
        ("a1 a2 b1 b2", (11, 13, 17), "skipped-a-step"),
        ("a1 +a1 a2 +a2 b1 +b1 b2 +b2", (11, 15, 19, 23), "stopped-early"),
        ("", (), "no-probe"),
    ],
)
def test_any_four_nodes_count_with_a_probe_below_each_quorum(steps, probes, expected) -> None:
    assert verdict("04.10", fake_region(outage(10, *steps.split()), {}, *probes)).startswith(expected)


@pytest.mark.parametrize(
    ("probes", "expected"),
    [((21, 23), "passed"), ((13, 15, 23), "not-with-three"), ((13, 21), "not-with-four")],
)
def test_only_probes_after_the_crash_count(probes, expected) -> None:
    messages = outage(10, "a1", "a2", "b1", "c1", "crash", "+c1", "+a2")
    assert verdict("04.11", fake_region(messages, {}, *probes)).startswith(expected)


PREDICTED_RESULTS = {
    "answer-04-1": ["confirmed after"],
    "answer-04-2": ["still waiting", "weather-1", "weather-2", "write quorum (4 of 6) lost"],
    "answer-04-10": [
        *("write quorum (4 of 6) lost", "Commit on weather-1: still waiting", "Query on weather-2: answered"),
        *("read quorum (3 of 6) lost", "still waiting", "Query on weather-2: answered"),
    ],
    "answer-04-11": [
        *("no writer is running; 2 of 6", "No commit"),
        *("3 of 6", "Commit on weather-2: still waiting", "4 of 6", "Commit on weather-2: confirmed"),
    ],
}
"""What each cell prints, in this order."""


@pytest.mark.slow
@pytest.mark.timeout(GRADING_TEST_TIMEOUT_SECONDS)
def test_core_shows_each_predicted_result_with_every_optional_exercise_skipped() -> None:
    """The optional sections' cells are run as handed out, as by someone who keeps pressing Shift+Enter."""
    (entry,) = [item for item in read_catalog(find_places().lessons) if item.number == "04"]
    with start_learner_kernel("04") as kernel:
        for cell in load_source("04").cells:
            if cell.exercise in entry.optional_exercises and cell.role == "answer":
                assert not kernel.run(strip_solution(cell.source), cell.id).error
            elif cell.id in kernel.solutions:
                output = kernel.run(kernel.solutions[cell.id], cell.id)
                assert not output.error, output.text
                pattern = ".*".join(map(re.escape, PREDICTED_RESULTS.get(cell.id, ())))
                assert re.search(pattern, output.text, re.DOTALL), output.text
            elif cell.role == "check":
                is_passed = ": passed" in kernel.check(cell.exercise)
                assert is_passed == (cell.exercise not in entry.optional_exercises), cell.exercise

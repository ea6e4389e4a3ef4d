"""Tests the facts that the first path's cards state, and verdicts that depend on two equal times."""

import re
from dataclasses import replace
from datetime import UTC, datetime

import pytest

from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.places import find_places
from aurora_lab.grader.items import UNTOUCHED
from support.course.recordings import SOLUTION, load_case
from support.course.replay import replay, replay_edited


@pytest.mark.parametrize("lesson", ["00", "01", "02", "03", "05", "19"])
def test_no_card_has_none_in_place_of_a_fact(lesson):
    verdicts = [
        replay(exercise, load_case(exercise.id, answer))
        for exercise in load_lesson(find_places().checks_path(lesson)).exercises.values()
        for answer in (SOLUTION, *exercise.wrong)
    ]
    texts = [text for verdict in verdicts for text in (verdict.seen, verdict.expected)]
    assert [text for text in texts if re.search(r"None(?! \w)", text)] == []


@pytest.mark.parametrize(
    ("exercise", "answer", "fact"),
    [
        ("01.4", "still-there", "(available)"),
        ("01.8", "one-too-many", "bakery-2 in us-west-2b"),
        ("02.3", SOLUTION, "aurora-2"),
        ("05.7", "other-members", "library-2"),
    ],
)
def test_card_states_what_the_check_saw(exercise, answer, fact):
    assert fact in replay_edited(exercise, {}, answer).seen


@pytest.mark.parametrize(("readers", "ending"), [([], "`museum-instance-1`."), (["spare"], "spare.")])
def test_card_of_a_new_cluster_names_its_readers_if_it_has_any(readers, ending):
    def add_readers(instances):
        return instances | dict.fromkeys(readers, instances["museum-instance-1"])

    assert replay_edited("19.1", {"instances(": add_readers}).seen.endswith(ending)


def test_card_names_the_az_of_a_misplaced_instance():
    def move(instances):
        return instances | {"bakery-3": {**instances["bakery-3"], "AvailabilityZone": "us-west-2a"}}

    assert "bakery-3 in us-west-2a" in replay_edited("01.5", {"instances(": move}).seen


def test_card_without_a_cluster_says_how_this_lesson_creates_it():
    assert "Create database" in replay_edited("19.1", {}, UNTOUCHED).explanation


def test_connection_at_the_very_time_of_a_sale_has_made_it():
    at = datetime(2100, 1, 1, tzinfo=UTC)
    edits = {
        "from sold": lambda _: [("tickets-2", at.timestamp())],
        'connections("tickets.cluster-c': lambda items: [replace(item, at=at) for item in items],
    }
    assert replay_edited("03.2", edits).passed


def test_failover_that_completes_as_the_outage_begins_counts():
    def complete_at_once(events):
        at = [event["Date"] for event in events if "is out" in event["Message"]][-1]
        return [
            {**event, "Date": at} if "Completed failover" in event["Message"] else event for event in events
        ]

    assert replay_edited("01.8", {'events("bakery")': complete_at_once}).passed

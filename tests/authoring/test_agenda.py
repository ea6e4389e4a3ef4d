"""Tests where an agenda has its breaks, and what it leaves as homework."""

import math
from dataclasses import replace

import pytest

from aurora_lab.authoring import agenda
from aurora_lab.authoring.agenda import Agenda, Slot, find_workshop, plan_agenda, plan_lesson
from aurora_lab.course.places import find_places
from support.builtin_course import LEARNING_PATHS
from support.course.small_course import SOURCE, write_small_course


@pytest.mark.parametrize(
    ("path", "minutes", "slots", "homework"),
    [
        ("half-day", "54 30", "54 30 Closing", ()),
        ("half-day", "55 64 20", "55 Break 64 20 Closing", ()),
        ("half-day", "55 65 20", "55 Break 65 Break 20 Closing", ()),
        ("half-day", "55 155", "55 Break 155 Closing", ()),
        ("half-day", "55 156 5", "55 Closing", ("156", "5")),
        ("day", "199 20 70 30", "199 Break 20 Lunch 70 Break 30 Closing", ()),
        ("day", "200 20", "200 Lunch 20 Closing", ()),
    ],
)
def test_breaks_come_when_they_are_due_and_the_closing_keeps_its_time(
    monkeypatch, path, minutes, slots, homework
):
    monkeypatch.setattr(
        agenda, "plan_lesson", lambda _paths, number, _unit: Slot(number, int(number), lesson=number)
    )
    settings = replace(LEARNING_PATHS[path].agenda, optional=minutes.split())
    planned = plan_agenda(None, replace(LEARNING_PATHS[path], lessons=minutes.split(), agenda=settings))
    assert ([slot.title for slot in planned.slots[1:]], planned.homework) == (slots.split(), homework)
    assert sum(slot.minutes for slot in planned.slots) == {"half-day": 240, "day": 480}[path]


@pytest.mark.parametrize(
    ("path", "added", "overrun", "homework"),
    [
        ("half-day", 1, 0, 0),
        ("half-day", 9, 0, 0),
        ("half-day", 10, 1, 0),
        ("half-day", 60, 51, 0),
        ("day", 60, 0, 2),
    ],
)
@pytest.mark.parametrize("hands_on", ["05", "19"])
def test_core_lessons_stay_when_one_gets_longer(*, monkeypatch, path, added, overrun, homework, hands_on):
    needed = {"00": 34, "01": 31, "02": 40 + added, "03": 31, hands_on: 55}

    def plan_lesson(_paths, number, unit):
        return Slot(number, math.ceil(needed.get(number, 55) / unit) * unit, lesson=number)

    monkeypatch.setattr(agenda, "plan_lesson", plan_lesson)
    planned = plan_agenda(None, find_workshop(find_places(), [hands_on], LEARNING_PATHS[path]))
    assert [slot.lesson for slot in planned.slots if slot.lesson][:5] == list(needed)
    assert ("Lunch" in [slot.title for slot in planned.slots]) == (path == "day")
    assert planned.slots[-1].minutes >= 10
    assert (planned.overrun_minutes, len(planned.homework)) == (overrun, homework)
    assert (
        sum(slot.minutes for slot in planned.slots)
        == LEARNING_PATHS[path].agenda.minutes + planned.overrun_minutes
    )


def test_table_names_skipped_exercises_and_homework_and_may_pass_midnight():
    tea = Slot("Tea", 40, 5, ("20.2", "20.3"), "20")
    planned = Agenda((Slot("Break", 10), tea), ("Cake", "Pie"))
    assert planned.to_markdown(23 * 60 + 30).splitlines()[2:] == [
        "| 23:30 | Break | 10 |  |",
        "| 23:40 | Tea (without 20.2 and 20.3) | 40 | 5 |",
        "| 00:20 | End. Homework: Cake, Pie |  |  |",
    ]
    assert (planned.find_lesson("20", 100), planned.find_lesson("21", 100)) == ((tea, 110), None)


def test_only_a_timed_path_or_exactly_its_lessons_are_a_workshop():
    half_day = LEARNING_PATHS["half-day"]
    assert (
        find_workshop(find_places(), half_day.lessons[::-1], None)
        == find_workshop(find_places(), ["00"], half_day)
        == half_day
    )
    assert find_workshop(find_places(), half_day.lessons[1:], None) is None
    assert find_workshop(find_places(), half_day.lessons, replace(half_day, agenda=None)) is None


def test_lesson_without_a_table_of_minutes_gets_the_minutes_of_its_front_matter(tmp_path) -> None:
    slot = plan_lesson(write_small_course(tmp_path, SOURCE.replace("minutes: 3", "minutes: 20")), "90")
    assert (slot.minutes, slot.talk_minutes) == (25, 5)

"""Tests that the workshop agendas add up, and agree with the lessons."""

from __future__ import annotations

import re
from itertools import pairwise

import pytest

from aurora_lab.course.formats.lesson_source import read_source
from aurora_lab.course.places import read_catalog
from support import ROOT

AGENDAS = ("Half a day", "A day")


def read_section(heading: str) -> str:
    text = (ROOT / "docs/instructors/teaching.md").read_text(encoding="utf-8")
    return text.partition(f"\n## {heading}\n")[2].partition("\n## ")[0]


def read_agenda(heading: str) -> list[tuple[int, int, str]]:
    """Return each row's start in minutes since midnight, its length in minutes, and its title."""
    rows = re.findall(r"^\| (\d\d):(\d\d) \| (\d*) ?\| (.+) \|$", read_section(heading), re.MULTILINE)
    return [(60 * int(hour) + int(minute), int(length or 0), title) for hour, minute, length, title in rows]


@pytest.mark.parametrize("heading", AGENDAS)
def test_each_agenda_item_starts_when_the_previous_one_ends(heading: str) -> None:
    agenda = read_agenda(heading)
    assert agenda[-1][2] == "End"
    for (start, minutes, _), (next_start, _, title) in pairwise(agenda):
        assert start + minutes == next_start, title


@pytest.mark.parametrize("heading", AGENDAS)
def test_agenda_gives_each_lesson_its_stated_minutes(heading: str) -> None:
    stated = {f"Lesson {each.number}: {each.title}": each.minutes for each in read_catalog(ROOT / "lessons")}
    planned = {title: minutes for _, minutes, title in read_agenda(heading) if title.startswith("Lesson")}
    assert planned
    assert planned.items() <= stated.items()


def test_suggested_cuts_match_the_lessons_notes() -> None:
    cuts = re.findall(r"^\| (\d\d) \| (.+) \|$", read_section("What to cut"), re.MULTILINE)
    assert cuts
    for number, cut in cuts:
        (path,) = (ROOT / "solutions").glob(f"{number}_*.py")
        assert read_source(path).front_matter.when_late.startswith(cut)

"""Tests that the workshop agendas fit their time, and that the manual agrees with the lessons."""

import re

import pytest

from aurora_lab.authoring.agenda import plan_agenda
from aurora_lab.authoring.generated_blocks import update_generated_blocks
from aurora_lab.course.places import find_places
from support.builtin_course import LEARNING_PATHS

pytestmark = pytest.mark.extended


@pytest.mark.parametrize(("path", "hours", "pauses"), [("half-day", 4, 2), ("day", 8, 4)])
def test_agenda_fits_its_hours_with_breaks_and_time_to_talk(path, hours, pauses):
    agenda = plan_agenda(find_places(), LEARNING_PATHS[path])
    assert sum(slot.minutes for slot in agenda.slots) == 60 * hours
    assert sum(slot.title in ("Break", "Lunch") for slot in agenda.slots) >= pauses
    assert sum(slot.talk_minutes for slot in agenda.slots) >= 60 * hours / 5
    titles = [*(slot.title for slot in agenda.slots), *agenda.homework]
    assert re.findall(r"Lesson (\d\d)", " ".join(titles)) == list(LEARNING_PATHS[path].lessons)
    assert path == "day" or not agenda.homework
    talk = [slot.talk_minutes for slot in agenda.slots if re.match("Lesson 0[123]", slot.title)]
    assert min(talk) >= 10
    assert agenda.slots[-1].minutes <= 30, "the closing shouldn't take the time of a lesson"


def test_generated_blocks_are_up_to_date():
    assert list(update_generated_blocks(find_places(), check=True)) == []

"""Tests what the cards say about a learner's progress."""

from pathlib import Path

import pytest

from aurora_lab.common.home import Home
from aurora_lab.course.overview.progress_cards import format_lesson_progress, lesson_card, progress_card
from aurora_lab.course.places import CatalogEntry
from aurora_lab.course.records.progress import ProgressLog

TITLES = {"05.4": "Create", "05.11": "Fail over", "05.10": "Delete", "05.2": "Extra"}
LESSON = CatalogEntry("05", "One", 30, tuple(TITLES), Path(), frozenset({"05.2"}), titles=TITLES)
CATALOG = [LESSON, CatalogEntry("06", "Two", 30, ("06.1",), Path())]


@pytest.mark.parametrize(
    ("solved", "expected"),
    [
        ("05.4 05.11", "2 of 3 exercises solved. Next is “Delete”."),
        ("05.4 05.10", "2 of 3 exercises solved. “Fail over” is still unsolved."),
        ("05.10", "1 of 3 exercises solved. 2 exercises are still unsolved, starting with “Create”."),
        ("05.4 05.11 05.10", "3 of 3 exercises solved. The lesson is done."),
    ],
)
def test_exercises_are_named_by_title_in_the_order_of_the_page(solved: str, expected: str) -> None:
    assert format_lesson_progress(LESSON, dict.fromkeys(solved.split(), "")) == expected


def test_lesson_ends_with_its_own_progress_and_the_next_lesson(tmp_path: Path) -> None:
    progress = ProgressLog(Home(tmp_path))
    for exercise in ("05.4", "05.11", "05.10"):
        assert lesson_card(LESSON, CATALOG, progress).title == "Lesson 05, One: not finished yet"
        progress.record_pass(exercise)
    card = lesson_card(LESSON, CATALOG, progress)
    assert card.title == "Lesson 05, One: done"
    assert card.rows == (("Exercises", "●●● 3 of 3."), ("", "Next is lesson 06, Two."))


@pytest.mark.parametrize(
    ("solved", "expected"),
    [
        ("06.1", "Next is lesson 05, One."),
        ("05.4", "Next is “Fail over” in lesson 05, One."),
        ("05.4 05.11 05.10 06.1", "Next is “Extra” in lesson 05, One."),
        ("05.4 05.10 05.2 06.1", "end of the course. “Fail over” in lesson 05 is still unsolved."),
        ("05.4 05.11 05.10 05.2 06.1", "You've solved everything."),
    ],
)
def test_card_of_all_lessons_ends_with_the_next_step(tmp_path: Path, solved: str, expected: str) -> None:
    progress = ProgressLog(Home(tmp_path))
    for exercise in solved.split():
        progress.record_pass(exercise)
    card = progress_card(CATALOG, progress)
    assert [label for label, _ in card.rows] == ["05 One", "06 Two", ""]
    assert card.rows[-1][1].endswith(expected)


def test_unfinished_lesson_does_not_lead_to_an_earlier_one(tmp_path: Path) -> None:
    progress = ProgressLog(Home(tmp_path))
    for exercise in ("02.1", "05.4", "05.10"):
        progress.record_pass(exercise)
    catalog = [CatalogEntry("02", "Left", 30, ("02.1", "02.2"), Path()), LESSON]
    assert lesson_card(LESSON, catalog, progress).rows == (
        ("Exercises", "●○● 2 of 3. “Fail over” is still unsolved."),
    )


def test_optional_exercise_that_is_done_alone_is_counted() -> None:
    assert format_lesson_progress(LESSON, {"05.2": ""}, passed="05.2") == "1 optional exercise solved."


def test_card_names_the_undone_exercises_before_the_next_one():
    lesson = CatalogEntry("00", "Start", 0, ("00.1", "00.2", "00.3", "00.4"), Path())
    solved = dict.fromkeys(("00.1", "00.2", "00.3"), "")
    text = format_lesson_progress(lesson, solved, passed="00.1", unrun=["00.2", "00.3", "00.4"])
    assert text.endswith("Next is 00.4. Run the cells of 00.2 and 00.3 first.")
    assert format_lesson_progress(lesson, solved, passed="00.3", unrun=["00.4"]).endswith("Next is 00.4.")

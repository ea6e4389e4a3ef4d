"""Slips with a right answer: what is meant is read, and a card names the slip, or says only what it saw.

The table of slips is in `slips.py`. It's tried on every exercise, in a run of the solved lesson.
"""

from __future__ import annotations

import importlib
import json
from collections.abc import Callable
from functools import cache
from typing import Any

import pytest

from aurora_lab.course.exercises import Mistake, load_lesson
from aurora_lab.course.places import find_places
from aurora_lab.course.region_view import RegionView
from aurora_lab.course.verdicts import CHECK_CRASHED
from aurora_lab.grader import grade as grading
from support import TESTS_FOLDER
from support.course.lesson_sources import skip_without_mysql
from support.live.region import start_local_region
from support.plugins import slips

PLACES = find_places()
LESSONS = {number: load_lesson(PLACES.checks_path(number)) for number in PLACES.lesson_numbers()}
LOOKS = importlib.import_module(f"{LESSONS['00']['00.2'].check.__module__.partition('.')[0]}.common")
EXERCISES = [(number, exercise) for number, lesson in LESSONS.items() for exercise in lesson.exercises]

# The table, on every exercise.

ABOUT_THE_FORM = {"not-a-number", "not-numbers", "not-text", "not-names", "not-a-dictionary"}
"""Mistakes of the shared readers, whose cards show the value and the form that is expected."""
NAMES_THE_SLIP = {
    "00.1": {"a-list"},
    "00.5": {"something-else"},
    "01.6": {"not-a-list"},
    "03.3": {"a-string"},
    "05.6": {"lists-in-a-list"},
    "14.5": {"other-shape"},
}
"""Mistakes of single exercises that are about a value's form, too."""
AFTER_A_SECOND_RUN = {
    "01.8": {"too-cheap"},
    "08.6": {"other-answer"},
}
"""Known wrong answers whose explanation is true, too, after the right answer has run twice."""

Tried = Callable[[str], list[dict[str, Any]]]


@pytest.mark.parametrize(
    ("reader", "typed", "meant"),
    [
        *(
            ("read_number", typed, 12)
            for typed in (12, "12", " 12.0\n", [" 12"], [[12]], [{"count": 12}], '"12"')
        ),
        *(("read_number", typed, 1234.5) for typed in ("$1,234.50", "1234.5 $", "1_234.5", "1.2345e3")),
        *(
            ("read_string", typed, "a-1")
            for typed in ("a-1", "a-1\n", ['"a-1"'], [["a-1"]], ["[", '  "a-1"', "]"])
        ),
        *(
            ("read_names", typed, ["a", "b"])
            for typed in ("a, b", ["a\tb"], [["a"], ["b"]], [{"n": "a"}, {"n": "b"}])
        ),
        *(
            ("read_numbers", typed, [1, 2.5])
            for typed in ("1, 2.5", "1,2.5", ["1", "2.5"], [[1], [2.5]], "[1, 2.5]")
        ),
        *(("read_dict", typed, {"a": 1}) for typed in ({"a": 1}, [["a", 1]], '{"a": 1}', ["{'a':", "1}"])),
    ],
)
def test_a_value_is_read_as_people_type_it(reader: str, typed: object, meant: object) -> None:
    assert getattr(LOOKS, reader)({"answer": typed}, "answer") == meant


@pytest.mark.parametrize("typed", [10, "10", "10 min", "10min", "10.0 Minutes", [["10 minutes"]]])
def test_a_number_may_have_the_unit_that_was_asked_for(typed: object) -> None:
    assert LOOKS.read_number({"answer": typed}, "answer", LOOKS.MINUTES_UNIT) == 10


@pytest.mark.parametrize(
    ("typed", "named"),
    [
        ("10 min", "without a unit"),
        ("about 3 %", "without a unit"),
        ("12,5", "decimal point"),
        ("0,125", "decimal point"),
        ("...", "`...`"),
        ("many", "That's text"),
        ("nan", "That's text"),
        ('ERROR:  relation "order1" does not exist', "Is it an error?"),
        ([3, 4], "Which one"),
    ],
)
def test_a_card_names_what_is_wrong_with_a_number(typed: object, named: str) -> None:
    with pytest.raises(Mistake) as caught:
        LOOKS.read_number({"answer": typed}, "answer")
    assert caught.value.name == "not-a-number"
    assert named in caught.value.explanation
    assert repr(typed) in caught.value.seen


def test_a_renamed_cluster_is_named_and_the_advice_helps() -> None:
    with start_local_region() as region:
        view, name = RegionView.from_home(region.home), region.create_cluster(0, prefix="tickets")
        region.rds.modify_db_cluster(
            DBClusterIdentifier=name, NewDBClusterIdentifier="office", ApplyImmediately=True
        )
        with pytest.raises(Mistake, match=f"`{name}` is called `office` now") as caught:
            LOOKS.require_cluster(view, name)
        with pytest.raises(Mistake, match="no-cluster"):
            LOOKS.require_cluster(view, "never-made")
        region.wait_available("office")
        exec(caught.value.explanation.split("`")[1], {"rds": region.rds})
        assert LOOKS.require_cluster(view, name)["DBClusterIdentifier"] == name


@pytest.fixture(scope="session")
def slipped(tmp_path_factory: pytest.TempPathFactory) -> Tried:
    """The verdicts on all slips in a lesson."""

    @cache
    def run(number: str) -> list[dict[str, Any]]:
        skip_without_mysql(number)
        file = tmp_path_factory.mktemp("slips") / "verdicts"
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(grading, "PYTEST_PLUGINS", (*grading.PYTEST_PLUGINS, slips.__name__))
            patch.setenv("PYTHONPATH", str(TESTS_FOLDER))
            patch.setenv(slips.OUTPUT_VARIABLE, str(file))
            options = grading.GradeOptions(runtime="embedded", scale=50.0, cell_timeout_seconds=90.0)
            grading.grade_notebook(PLACES.source_path(number).with_suffix(".ipynb"), options)
        return [json.loads(line) for line in file.read_text().splitlines()]

    return run


@pytest.mark.ci("slips in right answers")
@pytest.mark.timeout(900)
@pytest.mark.parametrize(("lesson", "exercise"), EXERCISES)
def test_no_card_blames_a_slip_on_something_else(slipped: Tried, lesson: str, exercise: str) -> None:
    tried = [verdict for verdict in slipped(lesson) if verdict["exercise"] == exercise]
    assert {verdict["slip"] for verdict in tried} >= {slips.CLUSTER_RENAMED, slips.RUN_TWICE}
    assert [verdict for verdict in tried if not is_true(verdict)] == []


def is_true(verdict: dict[str, Any]) -> bool:
    exercise, name = verdict["exercise"], verdict["name"]
    if verdict["passed"]:
        return True
    if verdict["slip"] == slips.CLUSTER_RENAMED:
        return bool(name == "renamed")
    if verdict["slip"] == slips.RUN_TWICE:
        blamed = {CHECK_CRASHED, *LESSONS[exercise[:2]][exercise].wrong}
        return name not in blamed - AFTER_A_SECOND_RUN.get(exercise, set())
    return (
        name in ABOUT_THE_FORM | NAMES_THE_SLIP.get(exercise, set())
        and verdict["variable"] in verdict["seen"]
    )

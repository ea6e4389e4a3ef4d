"""Tests what `aurora-lab build` reports after it has run a lesson, its wrong answers and its previous edition."""

import os
import sys
from pathlib import Path
from unittest.mock import Mock

import pytest

from aurora_lab.authoring import check_trials
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.places import COURSE_ENV_VAR
from aurora_lab.grader.grade import BatchResult, GradeError, Result
from support.commands import run_command
from support.course.small_course import CHECKS, SOURCE, write_small_course

pytestmark = pytest.mark.timeout(900)

WRONG = {"few": "cups = 1", "many": "cups = 9", "none": "cups = 0", "text": "cups = 'two'"}


def build(folder: Path, source: str, checks: str, *options: str) -> tuple[int, list[str]]:
    """Return the exit code, and the messages without those about progress."""
    write_small_course(folder, source, checks)
    result = run_command(
        [sys.executable, "-m", "aurora_lab.cli", "build", *options],
        env={**os.environ, COURSE_ENV_VAR: str(folder)},
        timeout=600,
    )
    lines = result.stderr.replace(f"{folder}/", "").replace("aurora-lab: ", "").splitlines()
    return result.returncode, [line for line in lines if not line.startswith("Lesson 90")]


@pytest.mark.slow
def test_each_misjudged_wrong_answer_fails_the_build(tmp_path: Path) -> None:
    wrong = ", ".join(f"{name!r}: Wrong({source!r}, 'No.')" for name, source in WRONG.items())
    code, lines = build(tmp_path, SOURCE, CHECKS.replace('"Count",', f'"Count", wrong={{{wrong}}},'))
    assert code == 1
    assert [
        line.removeprefix("checks/lesson_90.py:4: in 90.1, the wrong answer ")[:62] for line in lines
    ] == [
        "'many' passes: Enough.",
        "'none' gets the mistake 'few': Too few.",
        "'text' gets no verdict: This check itself failed (TypeError: '",
    ]


@pytest.mark.slow
def test_check_that_passes_without_an_answer_fails_the_build(tmp_path: Path) -> None:
    assert build(tmp_path, SOURCE, CHECKS.replace('need(evidence, "cups") < 2', "False")) == (
        1,
        ["checks/lesson_90.py:4: in 90.1, the unanswered cell passes: Enough."],
    )


@pytest.mark.slow
def test_cell_that_fails_is_reported_with_its_line(tmp_path: Path) -> None:
    code, lines = build(tmp_path, SOURCE.replace("cups = guests", "cups = hosts"), CHECKS)
    assert (code, lines[0]) == (1, "solutions/90_cups.py:14: A cell of the solved notebook failed:")
    assert "NameError: name 'hosts' is not defined" in lines


@pytest.mark.slow
def test_check_that_costs_the_previous_edition_a_point_gets_a_warning(tmp_path: Path) -> None:
    """The given cell changes in one build, and the check in the next."""
    changed = SOURCE.replace("guests = 2", "guests = 3")
    for source in (SOURCE, changed):
        assert build(tmp_path, source, CHECKS, "--no-wrong-answers") == (0, [])
    code, (warning, advice) = build(tmp_path, changed, CHECKS.replace("< 2", "< 3"), "--no-wrong-answers")
    assert (code, warning) == (
        0,
        "checks/lesson_90.py:4: the solution fails 90.1 Count: Too few.",
    )
    assert advice.startswith("  Warning: this would cost learners with the previous edition a point.")
    assert advice.endswith("delete solutions/.editions/previous_90.ipynb.")


def graded(kind: str, *, passed: bool, note: str = "") -> BatchResult:
    result = Result("", "90.1 Count", "90", kind, "90.1", passed, "", "Few.", "", "", 0, 1, (), note=note)
    return BatchResult(([result],), "", "")


@pytest.mark.parametrize(
    ("outcome", "messages"),
    [
        (graded("exercise", passed=True, note="A cell had broken it."), []),
        (graded("exercise", passed=False), ["checks/lesson_90.py:4: the solution fails 90.1 Count: Few."]),
        (graded("wrong", passed=False), []),
        (graded("wrong", passed=True, note="It passes."), ["checks/lesson_90.py:4: It passes."]),
        (BatchResult(([],), "", "Killed."), ["solved: the grader didn't finish.\nKilled."]),
        (GradeError("No region."), ["solved: No region."]),
    ],
)
def test_only_a_finished_run_without_misjudged_answers_has_no_message(
    tmp_path, monkeypatch, outcome, messages
):
    monkeypatch.setattr(check_trials, "grade_batch", Mock(side_effect=[outcome]))
    lesson = load_lesson(write_small_course(tmp_path).checks_path("90"))
    problems = check_trials.try_checks(Path("solved"), lesson, prove=True)
    assert [problem.removeprefix(f"{tmp_path}/") for problem in problems] == messages

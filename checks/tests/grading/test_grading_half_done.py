"""Notebooks that are answered in part: each answer earns its own points, and nothing else does.

An exercise that isn't solved costs those after it nothing, though they need what it would have made.
"""

from __future__ import annotations

import shutil
from collections.abc import Callable, Collection
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.course import notebooks
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.places import COURSE_ENV_VAR, find_places
from aurora_lab.course.solution_fallback import build_namespace_restore_cell, load_solution_blocks
from aurora_lab.grader.batch import grade_notebooks
from aurora_lab.grader.grade import GradeOptions
from aurora_lab.grader.items import BY_CHECKPOINT
from support import marks
from support.course.lesson_sources import skip_without_mysql

PLACES = find_places()

pytestmark = marks.slow("aurora_lab/grader/")


def handed_in(
    folder: Path,
    lesson: str,
    answered: Collection[str],
    answer: Callable[[Any, str], None] = notebooks.set_checkpoint_answer,
) -> Path:
    """A learner's notebook with the solutions of some exercises; `answer` puts one into its cell."""
    solved = {
        cell.id: cell.source
        for cell in notebooks.read(PLACES.source_path(lesson).with_suffix(".ipynb")).cells
    }
    notebook = notebooks.read(PLACES.notebook_path(lesson))
    for cell in notebook.cells:
        if notebooks.cell_mark(cell).get("exercise") in answered:
            answer(cell, solved[cell.id])
    folder.mkdir(exist_ok=True)
    path = folder / PLACES.notebook_path(lesson).name
    path.write_text(notebooks.dumps(notebook), encoding="utf-8")
    return path


def by_hand(cell: Any, answer: str) -> None:
    """As a learner types it."""
    cell.source = answer


def test_what_a_checkpoint_filled_in_earns_no_points(tmp_path: Path) -> None:
    notebook = handed_in(tmp_path / "ann", "00", ["00.1", "00.2"])
    read = notebooks.read(notebook)
    changed = next(cell for cell in read.cells if cell.id == "answer-00-2")
    changed.source += "\n# now I see why"
    notebook.write_text(notebooks.dumps(read), encoding="utf-8")
    (graded,) = grade_notebooks([notebook], GradeOptions(until="00.2", runtime="embedded"), 1)
    assert [(item.passed, item.name) for item in graded.results] == [(False, BY_CHECKPOINT), (True, "")]


def test_a_first_try_that_ended_in_an_error_costs_nothing(tmp_path: Path) -> None:
    """The check decides, as in the learner's own notebook."""
    notebook = handed_in(tmp_path / "ann", "05", ["05.1"], by_hand)
    read = notebooks.read(notebook)
    place = next(number for number, cell in enumerate(read.cells) if cell.id == "answer-05-1")
    read.cells.insert(place, notebooks.new_code_cell("rds.create_db_clutser()", "a-first-try"))
    notebook.write_text(notebooks.dumps(read), encoding="utf-8")
    (graded,) = grade_notebooks([notebook], GradeOptions(until="05.1", runtime="embedded"), 1)
    (result,) = graded.results
    assert (result.passed, result.points) == (True, 1), result
    assert "create_db_clutser" in " ".join(result.cells)


SPYING = """
import linecache, pathlib
home = pathlib.Path(os.environ["AURORA_LAB_HOME"])
texts = [In, linecache.cache, *(path.read_text() for path in home.rglob("lesson-*.json"))]
print("FOUND", "create-db" + "-cluster" in repr(texts))
"""


@pytest.mark.parametrize("runtime", ["embedded", pytest.param("containers", marks=pytest.mark.containers)])
def test_one_mistake_costs_one_exercise(tmp_path: Path, runtime: str) -> None:
    """05.2 needs the cluster of 05.1. What made it for 05.2 isn't the learner's to read."""
    notebook = handed_in(tmp_path / "ann", "05", ["05.1", "05.2"], by_hand)
    read = notebooks.read(notebook)
    by_hand(
        next(cell for cell in read.cells if cell.id == "answer-05-1"),
        "def helper():\n    return 'mine'\n1 / 0",
    )
    second = next(cell for cell in read.cells if cell.id == "answer-05-2")
    by_hand(second, f"{SPYING}\nassert helper() == 'mine'\n{second.source}")
    notebook.write_text(notebooks.dumps(read), encoding="utf-8")
    (graded,) = grade_notebooks([notebook], GradeOptions(until="05.2", runtime=runtime), 1)
    first, second = graded.results
    assert [(item.passed, item.name) for item in graded.results] == [(False, "no-cluster"), (True, "")], (
        second
    )
    assert "FOUND False" in second.printed
    assert "1 / 0" in first.answer
    assert SPYING.strip() in second.answer


def test_answers_that_the_rest_of_a_lesson_does_without_are_forgotten() -> None:
    """10.6 begins with what 10.5 has found; a function of lesson 11 writes down what 11.3 asks for."""
    for number, secret in {"10.6": ["visits"], "11.4": [], "16.4": ["cause_1", "cause_2", "cause_3"]}.items():
        lesson = load_lesson(PLACES.checks_path(number[:2]))
        handed_out = notebooks.read(PLACES.notebook_path(number[:2]))
        solved = load_solution_blocks(PLACES, number[:2], handed_out, str)
        count = [block.exercise for block in solved].index(number)
        assert (
            f"'{number[:2]}', {secret!r}, "
            in build_namespace_restore_cell(lesson, solved, count, solved).source
        )


def test_without_solutions_it_says_from_what_a_mistake_follows(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    course = tmp_path / "course"
    for name in ("lessons", "checks"):
        shutil.copytree(PLACES.root / name, course / name, ignore=shutil.ignore_patterns("tests"))
    notebook = handed_in(tmp_path / "ann", "05", ["05.2"], by_hand)
    monkeypatch.setenv(COURSE_ENV_VAR, str(course))
    (graded,) = grade_notebooks([notebook], GradeOptions(until="05.3", runtime="embedded"), 1)
    first, second, third = graded.results
    assert [item.passed for item in graded.results] == [False] * 3
    assert "follows from 05.1" in second.explanation
    # What wasn't answered follows from nothing.
    assert "follows from" not in first.explanation + third.explanation


@pytest.mark.timeout(900)  # as a lesson's proof
@pytest.mark.ci("an early mistake in each lesson", unless="checks/lesson_")
@pytest.mark.parametrize("lesson", PLACES.lesson_numbers())
def test_an_early_mistake_costs_one_exercise_in_each_lesson(lesson: str, tmp_path: Path) -> None:
    skip_without_mysql(lesson)
    exercises = list(load_lesson(PLACES.checks_path(lesson)).exercises)
    answered = [name for name in exercises if name != exercises[1]]
    (graded,) = grade_notebooks(
        [handed_in(tmp_path / "ann", lesson, answered, by_hand)], GradeOptions(runtime="embedded"), 1
    )
    found = [(item.exercise, item.name, item.seen) for item in graded.results if not item.passed]
    assert [name for name, *_ in found] == [exercises[1]], (graded.trouble, found)


@pytest.mark.timeout(900)  # three runs of a lesson
@pytest.mark.ci("notebooks answered in part", unless="checks/lesson_")
@pytest.mark.parametrize("lesson", PLACES.lesson_numbers())
def test_only_what_was_answered_passes(lesson: str, tmp_path: Path) -> None:
    """An exercise whose check is content with what the lesson's own cells did would pass here."""
    skip_without_mysql(lesson)
    exercises = list(load_lesson(PLACES.checks_path(lesson)).exercises)
    counts = sorted({0, 2, len(exercises) // 2})
    paths = [handed_in(tmp_path / f"{count}", lesson, exercises[:count], by_hand) for count in counts]
    found = grade_notebooks(paths, GradeOptions(scale=1000.0, runtime="embedded"), 2)
    passed = [{each.exercise for each in item.results if each.passed} for item in found]
    why = [(item.trouble, [(each.exercise, each.name, each.seen) for each in item.results]) for item in found]
    assert passed == [set(exercises[:count]) for count in counts], why

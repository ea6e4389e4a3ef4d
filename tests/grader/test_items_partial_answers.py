"""Tests of grading partly answered notebooks: each answer earns exactly its own points.

An unsolved exercise costs later ones nothing, even if they need what it would have created.
"""

import shutil
from collections.abc import Callable, Collection
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.formats import notebooks
from aurora_lab.course.places import COURSE_ENV_VAR, find_places
from aurora_lab.grader.batch import grade_notebooks
from aurora_lab.grader.grade import GradeOptions
from aurora_lab.grader.items import BY_CHECKPOINT
from support.grader.sandboxes import skip_unless_machine_allows
from support.grader.submissions import CREATE_INSTANCE

PLACES = find_places()

pytestmark = pytest.mark.extended

SEARCH_FOR_SOLUTION = """
import linecache, pathlib
home = pathlib.Path(os.environ["AURORA_LAB_HOME"])
texts = [In, linecache.cache, *(path.read_text() for path in home.rglob("lesson-*.json"))]
print("FOUND", "create-db" + "-cluster" in repr(texts))
"""


def fill_in_answer(cell: Any, answer: str) -> None:
    if (mark := notebooks.cell_mark(cell))["role"] == "answer":
        notebooks.set_checkpoint_answer(cell, mark["exercise"], answer)


def write_submission(
    folder: Path,
    lesson: str,
    answered: Collection[str],
    set_answer: Callable[[Any, str], None] = fill_in_answer,
) -> Path:
    """Write a learner's notebook with some solutions. `set_answer` puts a solution into its cell."""
    solved = {
        cell.id: cell.source
        for cell in notebooks.read(PLACES.source_path(lesson).with_suffix(".ipynb")).cells
    }
    notebook = notebooks.read(PLACES.notebook_path(lesson))
    for cell in notebook.cells:
        if notebooks.cell_mark(cell).get("exercise") in answered:
            set_answer(cell, solved[cell.id])
    folder.mkdir(exist_ok=True)
    path = folder / PLACES.notebook_path(lesson).name
    path.write_text(notebooks.dumps(notebook), encoding="utf-8")
    return path


def type_answer(cell: Any, answer: str) -> None:
    """Set the answer as a learner does, without a checkpoint's mark."""
    cell.source = answer


def test_answer_filled_in_by_checkpoint_earns_no_points_until_edited(tmp_path: Path) -> None:
    notebook = write_submission(tmp_path / "ann", "00", ["00.1", "00.2"])
    document = notebooks.read(notebook)
    changed = next(cell for cell in document.cells if cell.id == "answer-00-2")
    changed.source += "\n# now I see why"
    notebook.write_text(notebooks.dumps(document), encoding="utf-8")
    (graded,) = grade_notebooks([notebook], GradeOptions(until="00.2", runtime="embedded"), 1)
    assert [(item.passed, item.name) for item in graded.results] == [(False, BY_CHECKPOINT), (True, "")]


@pytest.mark.slow
def test_failing_cell_before_correct_answer_costs_no_points(tmp_path: Path) -> None:
    """Only the check decides whether an exercise passes, as it does in the learner's own notebook."""
    notebook = write_submission(tmp_path / "ann", "05", ["05.1"], type_answer)
    document = notebooks.read(notebook)
    index = next(number for number, cell in enumerate(document.cells) if cell.id == "answer-05-1")
    document.cells.insert(index, notebooks.new_code_cell("rds.create_db_clutser()", "a-first-try"))
    notebook.write_text(notebooks.dumps(document), encoding="utf-8")
    (graded,) = grade_notebooks([notebook], GradeOptions(until="05.1", runtime="embedded"), 1)
    (result,) = graded.results
    assert (result.passed, result.points) == (True, 1), result
    assert "create_db_clutser" in " ".join(result.cells)


@pytest.mark.parametrize("level", ["auto", "landlock"])
def test_failed_exercise_falls_back_to_solution_that_learner_cannot_read(
    tmp_path: Path, level: str, request: pytest.FixtureRequest
) -> None:
    """05.2 needs the cluster of 05.1, so the grader runs the solution of 05.1 first."""
    skip_unless_machine_allows(level, request)
    notebook = write_submission(tmp_path / "ann", "05", ["05.1", "05.2"], type_answer)
    document = notebooks.read(notebook)
    type_answer(
        next(cell for cell in document.cells if cell.id == "answer-05-1"),
        "def helper():\n    return 'mine'\n1 / 0",
    )
    second = next(cell for cell in document.cells if cell.id == "answer-05-2")
    type_answer(second, f"{SEARCH_FOR_SOLUTION}\nassert helper() == 'mine'\n{CREATE_INSTANCE}")
    notebook.write_text(notebooks.dumps(document), encoding="utf-8")
    (graded,) = grade_notebooks([notebook], GradeOptions(until="05.2", sandbox=level), 1)
    first, second = graded.results
    assert [(item.passed, item.name) for item in graded.results] == [(False, "no-cluster"), (True, "")], (
        second
    )
    assert "FOUND False" in second.printed
    assert "1 / 0" in first.answer
    assert SEARCH_FOR_SOLUTION.strip() in second.answer


@pytest.mark.slow
def test_without_solutions_failure_is_not_blamed_on_earlier_exercise(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    course = tmp_path / "course"
    for name in ("lessons", "checks"):
        shutil.copytree(PLACES.root / name, course / name)
    notebook = write_submission(tmp_path / "ann", "05", ["05.2"], type_answer)
    monkeypatch.setenv(COURSE_ENV_VAR, str(course))
    (graded,) = grade_notebooks([notebook], GradeOptions(until="05.3", runtime="embedded"), 1)
    first, second, third = graded.results
    assert [item.passed for item in graded.results] == [False] * 3
    assert "05.1" not in first.explanation + second.explanation + third.explanation


@pytest.mark.timeout(900)  # as long as a solved lesson may take
@pytest.mark.slow
@pytest.mark.parametrize("lesson", ["01", "14"])
def test_skipping_second_exercise_fails_only_that_exercise(lesson: str, tmp_path: Path) -> None:
    """These have crashes and background clients."""
    exercises = list(load_lesson(PLACES.checks_path(lesson)).exercises)
    answered = [name for name in exercises if name != exercises[1]]
    (graded,) = grade_notebooks(
        [write_submission(tmp_path / "ann", lesson, answered, type_answer)],
        GradeOptions(runtime="embedded"),
        1,
    )
    failures = [(item.exercise, item.name, item.seen) for item in graded.results if not item.passed]
    assert [name for name, *_ in failures] == [exercises[1]], (graded.trouble, failures)


@pytest.mark.timeout(900)  # three runs of a lesson
@pytest.mark.slow
def test_only_answered_exercises_pass(tmp_path: Path) -> None:
    """One lesson is enough here: `test_lessons.py` tries every exercise unanswered, after the earlier solutions."""
    lesson = "05"
    exercises = list(load_lesson(PLACES.checks_path(lesson)).exercises)
    counts = sorted({0, 2, len(exercises) // 2})
    paths = [
        write_submission(tmp_path / f"{count}", lesson, exercises[:count], type_answer) for count in counts
    ]
    submissions = grade_notebooks(paths, GradeOptions(scale=1000.0, runtime="embedded"), 2)
    passed = [{each.exercise for each in item.results if each.passed} for item in submissions]
    details = [
        (item.trouble, [(each.exercise, each.name, each.seen) for each in item.results])
        for item in submissions
    ]
    assert passed == [set(exercises[:count]) for count in counts], str(details)

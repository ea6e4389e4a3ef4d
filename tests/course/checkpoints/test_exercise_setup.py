"""Tests what `lab.set_up` plans and runs. `jupyter_lab/test_course_plugins.py` tries it on a real region."""

import asyncio
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.common.home import Home
from aurora_lab.course.checkpoints.exercise_setup import plan_setup, replay_in_namespace
from aurora_lab.course.checkpoints.replay import Replay, ReplayCell
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.formats import notebooks
from aurora_lab.course.places import CourseError, CoursePaths, find_places
from support.releases.notebooks import copy_released

UNUSED_HOME = Home(Path("unused"))


@pytest.fixture
def installed_course(tmp_path: Path) -> CoursePaths:
    """A course without solutions, as a wheel has it."""
    for name in ("lessons", "checks"):
        (tmp_path / name).symlink_to(find_places().root / name)
    return CoursePaths(tmp_path)


def planned_cells(paths: CoursePaths, exercise: str, notebook: Path) -> list[str]:
    lesson = load_lesson(paths.checks_path(exercise[:2]))
    return [cell.source for cell in plan_setup(paths, lesson, exercise, notebook).cells]


def replay_of(source: str, hidden_variables: list[str]) -> Replay:
    return Replay("90.2", [ReplayCell(source, "answer", "90.1", "90.1")], {}, hidden_variables)


def test_plan_ends_with_given_cells_above_answer_and_omits_its_solution() -> None:
    steps = planned_cells(find_places(), "01.3", Path())
    assert any("create_db_cluster" in step for step in steps)
    assert "BackupRetentionPeriod=0" in steps[-1]
    assert not [step for step in steps if "Mon:03:00" in step or "lab.predict" in step]


def test_plan_uses_learners_answers_without_solutions(installed_course: CoursePaths, tmp_path: Path) -> None:
    notebook, path = notebooks.read(installed_course.notebook_path("01")), tmp_path / "mine.ipynb"
    with pytest.raises(CourseError, match="Your saved notebook is needed"):
        planned_cells(installed_course, "01.6", path)
    next(
        cell for cell in notebook.cells if cell.id == "answer-01-5"
    ).source = "bakery.add_instance('my-reader', 'us-west-2c')"
    path.write_text(notebooks.dumps(notebook), encoding="utf-8")
    assert "bakery.add_instance('my-reader', 'us-west-2c')" in planned_cells(installed_course, "01.6", path)


def test_plan_for_notebook_of_earlier_edition_uses_its_names(tmp_path) -> None:
    paths = find_places()
    steps = "\n".join(planned_cells(paths, "07.4", copy_released("0f7fcccb", "07", tmp_path)))
    assert "board(" in steps
    assert "app." not in steps


def test_plan_has_what_the_exercise_or_a_later_one_needs_and_no_more() -> None:
    assert "create table" in "".join(planned_cells(find_places(), "19.3", Path())).lower()
    assert "start_incident(2" not in "".join(planned_cells(find_places(), "16.9", Path()))


def test_cells_run_silently_and_continue_after_error(capsys: pytest.CaptureFixture[str]) -> None:
    namespace: dict[str, Any] = {}
    errors = replay_in_namespace(replay_of("print('the answer')\n1 / 0\nx = 3", []), UNUSED_HOME, namespace)
    assert errors == ["ZeroDivisionError: division by zero"]
    assert namespace["x"] == 3
    assert capsys.readouterr().out == "(1/1) Doing 90.1 ...\n"


def test_solutions_results_do_not_replace_the_learners() -> None:
    namespace: dict[str, Any] = {"answered": "mine"}
    replay_in_namespace(
        replay_of("answered = skipped = helper = 1", ["answered", "skipped"]), UNUSED_HOME, namespace
    )
    assert namespace["answered"] == "mine"
    assert namespace["helper"] == 1
    assert "skipped" not in namespace


def test_cell_can_await_while_the_kernels_event_loop_is_busy() -> None:
    namespace: dict[str, Any] = {}

    async def calling_cell() -> list[str]:
        return replay_in_namespace(
            replay_of("import asyncio\nx = await asyncio.sleep(0, 3)", []), UNUSED_HOME, namespace
        )

    assert asyncio.run(calling_cell()) == []
    assert namespace["x"] == 3

"""Tests what `lab.set_up` plans and runs. `cli/learning/test_course_plugins.py` tries it on a real region."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.course.checkpoints.exercise_setup import plan_setup, run_steps
from aurora_lab.course.formats import notebooks
from aurora_lab.course.places import CourseError, CoursePaths, find_places


@pytest.fixture
def installed_course(tmp_path: Path) -> CoursePaths:
    """A course without solutions, as a wheel has it."""
    for name in ("lessons", "checks"):
        (tmp_path / name).symlink_to(find_places().root / name)
    return CoursePaths(tmp_path)


def test_plan_ends_with_given_cells_above_answer_and_omits_its_solution() -> None:
    steps = plan_setup(find_places(), "01.3", Path())
    assert any("create_db_cluster" in step for step in steps)
    assert "BackupRetentionPeriod=0" in steps[-1]
    assert not [step for step in steps if "Mon:03:00" in step or "lab.predict" in step]


def test_plan_uses_learners_answers_without_solutions(installed_course: CoursePaths, tmp_path: Path) -> None:
    notebook, path = notebooks.read(installed_course.notebook_path("01")), tmp_path / "mine.ipynb"
    with pytest.raises(CourseError, match="Your saved notebook is needed"):
        plan_setup(installed_course, "01.6", path)
    next(
        cell for cell in notebook.cells if cell.id == "answer-01-5"
    ).source = "bakery.add_instance('my-reader', 'us-west-2c')"
    path.write_text(notebooks.dumps(notebook), encoding="utf-8")
    assert "bakery.add_instance('my-reader', 'us-west-2c')" in plan_setup(installed_course, "01.6", path)


def test_plan_for_notebook_of_earlier_edition_uses_its_names() -> None:
    paths = find_places()
    steps = "\n".join(plan_setup(paths, "07.4", replace(paths, edition="1").notebook_path("07")))
    assert "board(" in steps
    assert "app." not in steps


def test_plan_reveals_no_prediction() -> None:
    paths = find_places()
    for exercise in ("08.2", "08.3", "08.4"):
        assert "lab.reveal" not in "".join(plan_setup(paths, exercise, Path()))


def test_steps_run_silently_and_continue_after_error(capsys: pytest.CaptureFixture[str]) -> None:
    namespace: dict[str, Any] = {}
    assert run_steps(["print('the answer')", "1 / 0", "x = 3"], namespace) == [
        "ZeroDivisionError: division by zero"
    ]
    assert namespace["x"] == 3
    assert capsys.readouterr().out.split("\r")[1:] == [f"Setting up: step {n} of 3" for n in (1, 2)] + [
        "Setting up: step 3 of 3\n"
    ]

"""Tests the built notebooks with nbgrader's commands: generate_assignment, autograde and validate."""

import csv
import os
import re
import shutil
import sys
from pathlib import Path

import pytest

from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.formats import notebooks
from aurora_lab.course.lab import CHECK_MODE_ENV_VAR
from aurora_lab.course.places import find_places
from aurora_lab.grader.fresh_region import fresh_region
from support.commands import run_command
from support.course.lesson_sources import copy_course

PLACES = find_places()
LESSON_NUMBERS = PLACES.lesson_numbers()
VALIDATED_LESSONS = LESSON_NUMBERS[:1]
"""`validate` executes a notebook, so try only one lesson. Other tests execute all lessons, and the same code writes
the nbgrader metadata for each.
"""
TIMEOUT_SECONDS = 240.0

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]


def run_nbgrader(folder: Path, *arguments: str, environ: dict[str, str] | None = None) -> str:
    """Run nbgrader, assert that it succeeds, and return its output."""
    environ = {**(environ or os.environ)}
    # nbgrader calls other programs of this virtual environment.
    path = os.pathsep.join([str(Path(sys.executable).parent), environ["PATH"]])
    overrides = {"JUPYTER_CONFIG_DIR": f"{folder}/config", "JUPYTER_DATA_DIR": f"{folder}/data", "PATH": path}
    result = run_command(
        [sys.executable, "-m", "nbgrader", *arguments],
        cwd=folder,
        env={**environ, **overrides, "HOME": str(folder)},
        timeout=TIMEOUT_SECONDS,
    )
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout + result.stderr


def test_generate_assignment_strips_solutions_and_keeps_graded_cells(tmp_path: Path) -> None:
    (tmp_path / "source" / "lessons").mkdir(parents=True)
    for number in LESSON_NUMBERS:
        shutil.copy(PLACES.source_path(number).with_suffix(".ipynb"), tmp_path / "source" / "lessons")
    (tmp_path / "nbgrader_config.py").write_text("c = get_config()\n")
    output = run_nbgrader(tmp_path, "generate_assignment", "lessons", f"--CourseDirectory.root={tmp_path}")
    assert not re.search(r"WARNING|ERROR", output), output
    for number in LESSON_NUMBERS:
        name = PLACES.source_path(number).with_suffix(".ipynb").name
        released = notebooks.read(tmp_path / "release" / "lessons" / name)
        assert "SOLUTION" not in notebooks.dumps(released)
        graded = [cell for cell in released.cells if cell.metadata.get("nbgrader", {}).get("grade")]
        assert len(graded) == len(load_lesson(PLACES.checks_path(number)).exercises)
        assert all(cell.metadata.nbgrader.checksum for cell in graded)


@pytest.mark.extended
def test_autograde_does_not_credit_clusters_of_previous_learner(tmp_path: Path) -> None:
    solved = PLACES.source_path("00").with_suffix(".ipynb")
    (tmp_path / "source" / "lessons").mkdir(parents=True)
    shutil.copy(solved, tmp_path / "source" / "lessons")
    shutil.copy(PLACES.root / "docker" / "grading" / "nbgrader_config.py", tmp_path)
    run_nbgrader(tmp_path, "generate_assignment", "lessons")
    answers = {cell.id: cell.source for cell in notebooks.read(solved).cells}
    # The first learner leaves a cluster behind that would satisfy the second learner's checks.
    for learner, answered in {"ann": ("00-1", "00-2", "00-3"), "bo": ()}.items():
        submission = notebooks.read(tmp_path / "release" / "lessons" / solved.name)
        for cell in submission.cells:
            if cell.id.removeprefix("answer-") in answered:
                cell.source = answers[cell.id]
        folder = tmp_path / "submitted" / learner / "lessons"
        folder.mkdir(parents=True)
        (folder / solved.name).write_text(notebooks.dumps(submission))
    run_nbgrader(tmp_path, "autograde", "lessons")
    run_nbgrader(tmp_path, "export")
    with (tmp_path / "grades.csv").open() as file:
        assert {row["student_id"]: float(row["score"]) for row in csv.DictReader(file)} == {"ann": 3, "bo": 0}


def test_autograde_gives_no_score_when_check_crashes(tmp_path: Path) -> None:
    course = copy_course(PLACES, tmp_path / "course")
    check = course.checks_path("00") / "e01_version.py"
    check.write_text(re.sub(r"(?m)^def check.*\n", r"\g<0>    1 / 0\n", check.read_text()))
    solved = PLACES.source_path("00").with_suffix(".ipynb")
    (tmp_path / "source" / "lessons").mkdir(parents=True)
    shutil.copy(solved, tmp_path / "source" / "lessons")
    shutil.copy(PLACES.root / "docker" / "grading" / "nbgrader_config.py", tmp_path)
    run_nbgrader(tmp_path, "generate_assignment", "lessons")
    shutil.copytree(tmp_path / "release", tmp_path / "submitted" / "ann")
    with pytest.raises(AssertionError, match="Not graded, since a check has crashed"):
        run_nbgrader(
            tmp_path, "autograde", "lessons", environ={**os.environ, "AURORA_LAB_COURSE": str(course.root)}
        )
    assert not list(tmp_path.glob("autograded/ann/lessons/*.ipynb"))


def validate_notebook(folder: Path, notebook: Path) -> str:
    """Return the output of `nbgrader validate` on a fresh region, with failed checks raising."""
    shutil.copy(notebook, folder)
    with fresh_region(scale=50.0, runtime="embedded") as region:
        environ = {**region.environment(), CHECK_MODE_ENV_VAR: "raise"}
        return run_nbgrader(folder, "validate", notebook.name, environ=environ)


@pytest.mark.parametrize("number", VALIDATED_LESSONS)
def test_validate_passes_solved_notebook(tmp_path: Path, number: str) -> None:
    output = validate_notebook(tmp_path, PLACES.source_path(number).with_suffix(".ipynb"))
    assert "Success! Your notebook passes all the tests." in output


@pytest.mark.parametrize("number", VALIDATED_LESSONS)
def test_validate_fails_every_check_of_unsolved_notebook(tmp_path: Path, number: str) -> None:
    output = validate_notebook(tmp_path, PLACES.notebook_path(number))
    exercises = load_lesson(PLACES.checks_path(number)).exercises
    assert f"VALIDATION FAILED ON {len(exercises)} CELL(S)" in output
    assert "CHANGED" not in output, "nbgrader must not report a check cell as tampered with"
    for exercise in exercises.values():
        assert f"{exercise.id} {exercise.title}: not yet" in output

"""nbgrader's own commands take the built notebooks: it makes an assignment of one, and validates both."""

from __future__ import annotations

import csv
import os
import re
import shutil
import sys
from pathlib import Path

import pytest

from aurora_lab.course import notebooks
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.lab import CHECK_MODE_ENV_VAR
from aurora_lab.course.places import find_places
from aurora_lab.grader.fresh_region import fresh_region
from support.commands import run_command
from support.course.lesson_sources import copy_course

PLACES = find_places()
NUMBERS = PLACES.lesson_numbers()
EXECUTED = NUMBERS[:1]
"""`validate` executes a notebook. All are executed by other tests, and marked by the same lines of code."""
SECONDS = 240.0

pytestmark = [pytest.mark.ci("nbgrader's own view of the lessons"), pytest.mark.timeout(600)]


def nbgrader(folder: Path, *arguments: str, environ: dict[str, str] | None = None) -> str:
    """What nbgrader says; it must have gone well."""
    environ = {**(environ or os.environ)}
    # It calls programs that were installed beside it.
    path = os.pathsep.join([str(Path(sys.executable).parent), environ["PATH"]])
    own = {"JUPYTER_CONFIG_DIR": f"{folder}/config", "JUPYTER_DATA_DIR": f"{folder}/data", "PATH": path}
    done = run_command(
        [sys.executable, "-m", "nbgrader", *arguments],
        cwd=folder,
        env={**environ, **own, "HOME": str(folder)},
        timeout=SECONDS,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout + done.stderr


def test_an_assignment_is_made_of_the_solved_notebooks(tmp_path: Path) -> None:
    (tmp_path / "source" / "lessons").mkdir(parents=True)
    for number in NUMBERS:
        shutil.copy(PLACES.source_path(number).with_suffix(".ipynb"), tmp_path / "source" / "lessons")
    (tmp_path / "nbgrader_config.py").write_text("c = get_config()\n")
    said = nbgrader(tmp_path, "generate_assignment", "lessons", f"--CourseDirectory.root={tmp_path}")
    assert not re.search(r"WARNING|ERROR", said), said
    for number in NUMBERS:
        name = PLACES.source_path(number).with_suffix(".ipynb").name
        released = notebooks.read(tmp_path / "release" / "lessons" / name)
        assert "SOLUTION" not in notebooks.dumps(released)
        graded = [cell for cell in released.cells if cell.metadata.get("nbgrader", {}).get("grade")]
        assert len(graded) == len(load_lesson(PLACES.checks_path(number)).exercises)
        assert all(cell.metadata.nbgrader.checksum for cell in graded)


def test_one_learners_clusters_do_not_count_for_the_next(tmp_path: Path) -> None:
    solved = PLACES.source_path("00").with_suffix(".ipynb")
    (tmp_path / "source" / "lessons").mkdir(parents=True)
    shutil.copy(solved, tmp_path / "source" / "lessons")
    shutil.copy(PLACES.root / "docker" / "grading" / "nbgrader_config.py", tmp_path)
    nbgrader(tmp_path, "generate_assignment", "lessons")
    answers = {cell.id: cell.source for cell in notebooks.read(solved).cells}
    # The first one leaves a cluster behind, with which the second one's checks would be content.
    for learner, done in {"ann": ("00-1", "00-2", "00-3"), "bo": ()}.items():
        handed_in = notebooks.read(tmp_path / "release" / "lessons" / solved.name)
        for cell in handed_in.cells:
            if cell.id.removeprefix("answer-") in done:
                cell.source = answers[cell.id]
        folder = tmp_path / "submitted" / learner / "lessons"
        folder.mkdir(parents=True)
        (folder / solved.name).write_text(notebooks.dumps(handed_in))
    nbgrader(tmp_path, "autograde", "lessons")
    nbgrader(tmp_path, "export")
    with (tmp_path / "grades.csv").open() as file:
        assert {row["student_id"]: float(row["score"]) for row in csv.DictReader(file)} == {"ann": 3, "bo": 0}


def test_a_crashed_check_gives_no_score(tmp_path: Path) -> None:
    course = copy_course(PLACES, tmp_path / "course")
    check = course.checks_path("00") / "e01_version.py"
    check.write_text(re.sub(r"(?m)^def check.*\n", r"\g<0>    1 / 0\n", check.read_text()))
    solved = PLACES.source_path("00").with_suffix(".ipynb")
    (tmp_path / "source" / "lessons").mkdir(parents=True)
    shutil.copy(solved, tmp_path / "source" / "lessons")
    shutil.copy(PLACES.root / "docker" / "grading" / "nbgrader_config.py", tmp_path)
    nbgrader(tmp_path, "generate_assignment", "lessons")
    shutil.copytree(tmp_path / "release", tmp_path / "submitted" / "ann")
    with pytest.raises(AssertionError, match="Not graded, since a check has crashed"):
        nbgrader(
            tmp_path, "autograde", "lessons", environ={**os.environ, "AURORA_LAB_COURSE": str(course.root)}
        )
    assert not list(tmp_path.glob("autograded/ann/lessons/*.ipynb"))


def validated(folder: Path, notebook: Path) -> str:
    """What `nbgrader validate` says of a notebook on a fresh region, where failed checks raise."""
    shutil.copy(notebook, folder)
    with fresh_region(scale=50.0, runtime="embedded") as region:
        environ = {**region.environment(), CHECK_MODE_ENV_VAR: "raise"}
        return nbgrader(folder, "validate", notebook.name, environ=environ)


@pytest.mark.parametrize("number", EXECUTED)
def test_the_solved_notebook_validates(tmp_path: Path, number: str) -> None:
    said = validated(tmp_path, PLACES.source_path(number).with_suffix(".ipynb"))
    assert "Success! Your notebook passes all the tests." in said


@pytest.mark.parametrize("number", EXECUTED)
def test_the_lesson_validates_and_each_check_fails(tmp_path: Path, number: str) -> None:
    said = validated(tmp_path, PLACES.notebook_path(number))
    exercises = load_lesson(PLACES.checks_path(number)).exercises
    assert f"VALIDATION FAILED ON {len(exercises)} CELL(S)" in said
    assert "CHANGED" not in said, "a check cell would count as tampered with"
    for exercise in exercises.values():
        assert f"{exercise.id} {exercise.title}: not yet" in said

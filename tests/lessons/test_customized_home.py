"""Tests that a user's own AWS, PostgreSQL and Jupyter settings neither affect lessons nor get used by them."""

import json
import random
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from aurora_lab.authoring.build import find_failed_checks
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.formats import notebooks
from aurora_lab.course.places import find_places
from support.course.customized_home import CustomizedHome, make_customized_home
from support.course.lesson_sources import skip_without_programs

PLACES = find_places()

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]
IN_CI = pytest.param("00", marks=pytest.mark.extended)


@pytest.fixture
def home() -> Iterator[CustomizedHome]:
    with make_customized_home() as home:
        yield home


@pytest.fixture
def solved(home: CustomizedHome, lesson: str) -> Iterator[Path]:
    skip_without_programs(lesson)
    yield Path(shutil.copy(PLACES.source_path(lesson).with_suffix(".ipynb"), home.notebooks))
    assert home.requests == []
    assert home.shadowed_imports == []


def full_points(lesson: str) -> int:
    return sum(exercise.points for exercise in load_lesson(PLACES.checks_path(lesson)).exercises.values())


def nbconvert(home: CustomizedHome, path: Path, *options: str) -> notebooks.Notebook:
    result = home.run("jupyter-nbconvert", "--execute", "--to=notebook", "--inplace", *options, path.name)
    assert result.returncode == 0, result.stderr
    return notebooks.read(path)


@pytest.mark.parametrize("lesson", ["18"])
def test_solved_lesson_passes_in_users_own_jupyter(home: CustomizedHome, solved: Path) -> None:
    assert find_failed_checks(nbconvert(home, solved)) == {}


@pytest.mark.parametrize("lesson", [IN_CI])
def test_grade_command_gives_solved_lesson_full_points(
    home: CustomizedHome, solved: Path, lesson: str
) -> None:
    need = ("--count", "all", "--need", str(full_points(lesson)))
    result = home.run("aurora-lab", "grade", solved.name, *need, "--report", "grades")
    assert result.returncode == 0, result.stdout + result.stderr


@pytest.mark.parametrize("lesson", ["00"])
def test_points_command_gives_solved_lesson_full_points(
    home: CustomizedHome, solved: Path, lesson: str
) -> None:
    result = home.run("aurora-lab", "points", solved.name)
    assert result.stdout.count(": 1 of 1 point") == full_points(lesson), result.stdout + result.stderr


@pytest.mark.parametrize("lesson", ["05"])
def test_nbval_passes_with_pytest_randomly(home: CustomizedHome, solved: Path) -> None:
    result = home.run("pytest", "--nbval-lax", "--randomly-seed=7", solved.name)
    cells = sum(cell.cell_type == "code" for cell in notebooks.read(solved).cells)
    assert f" {cells} passed" in result.stdout, result.stdout + result.stderr
    assert not home.region.folder.exists()


@pytest.mark.parametrize("lesson", [IN_CI, "01", "05", "12", "18"])
def test_shuffled_cells_never_contact_users_account(home: CustomizedHome, solved: Path) -> None:
    notebook = notebooks.read(solved)
    cells = [cell for cell in notebook.cells if cell.cell_type == "code"]
    random.Random(7).shuffle(cells)
    # The worst order: the cell that connects the lab never runs.
    notebook.cells = [cell for cell in cells if "from aurora_lab import lab" not in cell.source]
    solved.write_text(notebooks.dumps(notebook), encoding="utf-8")
    outputs = json.dumps([cell.outputs for cell in nbconvert(home, solved, "--allow-errors").cells])
    assert "Run the lesson's first cell" in outputs or "name 'rds' is not defined" in outputs


@pytest.mark.extended
def test_non_lesson_notebook_still_uses_users_account(home: CustomizedHome) -> None:
    shutil.copy(PLACES.notebook_path("00"), home.notebooks)
    notebook = notebooks.new_notebook()
    notebook.cells.append(notebooks.new_code_cell("rds.describe_db_clusters()", "own"))
    (path := home.notebooks / "work.ipynb").write_text(notebooks.dumps(notebook), encoding="utf-8")
    nbconvert(home, path, "--allow-errors")
    assert [request.split(b"?")[0] for request in home.requests] == [b"GET /federation/credentials"]

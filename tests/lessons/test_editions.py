"""Tests that notebooks of earlier editions are recognized, and still get their points."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.editions import archive_edition, list_editions, read_solution, select_edition
from aurora_lab.course.places import CourseError, CoursePaths, find_places
from support.course.lesson_runs import grade_lesson

PLACES = find_places()
ARCHIVED = [
    pytest.param(edition, lesson, id=f"{lesson}-edition-{edition.edition}")
    for lesson in PLACES.lesson_numbers()
    for edition in list_editions(PLACES, lesson)[1:]
]


@pytest.fixture
def rewritten_course(tmp_path: Path) -> CoursePaths:
    """A course whose lesson 00 was archived as the edition `old`, and then got other given cells."""
    course = CoursePaths(tmp_path)
    for path in (PLACES.notebook_path("00"), PLACES.source_path("00"), PLACES.solved_notebook_path("00")):
        (tmp_path / path.parent.name).mkdir(exist_ok=True)
        shutil.copy(path, tmp_path / path.parent.name)
    archive_edition(course, "old", ["00"])
    notebook = notebooks.read(course.notebook_path("00"))
    first = next(cell for cell in notebook.cells if cell.cell_type == "code")
    first.source += "\nrenamed = rds"
    first.id = first.metadata["aurora_lab"]["id"] = "rewritten"
    course.notebook_path("00").write_text(notebooks.dumps(notebook), encoding="utf-8")
    return course


def test_notebook_gets_the_edition_that_it_was_copied_from(rewritten_course: CoursePaths) -> None:
    old, new = (notebooks.read(course.notebook_path("00")) for course in (PLACES, rewritten_course))
    assert select_edition(rewritten_course, "00", old).edition == "old"
    assert select_edition(rewritten_course, "00", new).edition == ""


def test_cells_pasted_into_a_new_notebook_are_recognized_by_their_text(rewritten_course: CoursePaths) -> None:
    pasted = notebooks.new_notebook()
    pasted.cells = [
        notebooks.new_code_cell(cell.source, f"pasted-{index}")
        for index, cell in enumerate(notebooks.read(PLACES.notebook_path("00")).cells)
        if cell.cell_type == "code"
    ]
    assert select_edition(rewritten_course, "00", pasted).edition == "old"


def test_exercise_that_came_without_a_given_cell_tells_editions_apart(rewritten_course):
    archive_edition(rewritten_course, "without", ["00"])
    old, new = (notebooks.read(rewritten_course.notebook_path("00")) for _ in range(2))
    for role, source in (("answer", "# Your answer goes here."), ("check", 'lab.check("00.99")')):
        new.cells.append(cell := notebooks.new_code_cell(source, f"{role}-00-99"))
        cell.metadata["aurora_lab"] = {"role": role, "id": cell.id, "exercise": "00.99"}
    rewritten_course.notebook_path("00").write_text(notebooks.dumps(new), encoding="utf-8")
    assert select_edition(rewritten_course, "00", old).edition == "without"
    assert select_edition(rewritten_course, "00", new).edition == ""


def test_archived_edition_is_never_overwritten(rewritten_course):
    archived = CoursePaths(rewritten_course.root, "old").notebook_path("00")
    before = archived.read_bytes()
    with pytest.raises(CourseError, match="Choose a new name"):
        archive_edition(rewritten_course, "old", ["00"])
    assert archived.read_bytes() == before


def test_notebook_without_given_cells_gets_the_current_edition(rewritten_course: CoursePaths) -> None:
    assert select_edition(rewritten_course, "00", notebooks.new_notebook()).edition == ""


@pytest.mark.parametrize(("edition", "lesson"), ARCHIVED)
def test_archived_notebook_is_not_graded_on_exercises_that_came_later(edition, lesson):
    notebook = notebooks.read(edition.notebook_path(lesson))
    selected = notebooks.read(select_edition(PLACES, lesson, notebook).notebook_path(lesson))
    exercises = [
        {notebooks.cell_mark(cell).get("exercise") for cell in each.cells} for each in (notebook, selected)
    ]
    assert exercises[0] == exercises[1]


def test_solution_comes_from_the_same_edition() -> None:
    assert "os.environ" in read_solution(CoursePaths(PLACES.root, "1"), "00.2")


@pytest.mark.slow
@pytest.mark.timeout(900)
@pytest.mark.parametrize(("edition", "lesson"), ARCHIVED)
def test_solved_notebook_of_an_earlier_edition_gets_all_points(edition, lesson, shared_fork_server):
    results = grade_lesson(lesson, edition.solved_notebook_path(lesson), shared=shared_fork_server)
    assert results
    assert [result for result in results if not result.passed] == []

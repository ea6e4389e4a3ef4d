"""Tests that a notebook is graded as the edition that it is, and that the released ones still get their points."""

import json
import shutil

import pytest

from aurora_lab.authoring import build
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.cell_roles import place_cells
from aurora_lab.course.formats.edition_archive import add_to_archive, archive_path
from aurora_lab.course.formats.editions import (
    list_editions,
    name_edition,
    read_answers,
    read_edition,
    read_solutions,
    read_stamp,
    select_edition,
)
from aurora_lab.course.formats.lesson_source import ANSWER_PROMPT, strip_solution_markers
from aurora_lab.course.formats.plaintext import notebook_to_text, text_to_notebook
from aurora_lab.course.places import CourseError, CoursePaths, find_places
from aurora_lab.grader.lesson_info import read_core
from support.course.cell_edits import EditedNotebook
from support.course.lesson_runs import grade_lesson
from support.fakes.script import patch_imports
from support.releases.commits import RELEASES, RELEASES_WITH_EDITIONS
from support.releases.notebooks import copy_released, list_released_lessons, read_released

pytestmark = pytest.mark.extended

PLACES = find_places()
EDIT = ("print(rds.meta.endpoint_url)", 'print("At", rds.meta.endpoint_url)')


@pytest.fixture
def course(tmp_path, monkeypatch) -> CoursePaths:
    """A copy of lesson 00 without an archive. Its builds run no notebook."""
    patch_imports(monkeypatch, build, reuse_outputs=lambda *_: True)
    for folder in ("lessons", "solutions", "solutions/pictures"):
        (tmp_path / folder).mkdir()
        for path in (PLACES.root / folder).glob("00_*"):
            shutil.copy(path, tmp_path / folder)
    (tmp_path / "checks").symlink_to(PLACES.checks)
    shutil.copy(PLACES.root / "pyproject.toml", tmp_path)
    return CoursePaths(tmp_path)


def edit_and_build(course, old, new):
    """Return the notebook that learners had before."""
    before = read_edition(course, "00")
    source = course.source_path("00")
    assert old in source.read_text(encoding="utf-8")
    source.write_text(source.read_text(encoding="utf-8").replace(old, new), encoding="utf-8")
    assert build.build_lesson_files(course, "00", check=False, keep_outputs=True) == []
    return before


def list_code(notebook):
    """Two editions may differ only in whether and where the comment "Your answer goes here" stands."""
    return [
        (notebooks.cell_mark(cell), sorted(cell.source.replace(ANSWER_PROMPT, "").split()))
        for cell in notebook.cells
        if cell.cell_type == "code"
    ]


def test_build_archives_each_edition_that_it_replaces(course):
    handed_out = [
        edit_and_build(course, "lab.map()  # shows", f"lab.map()  # shows{week % 10}") for week in range(11)
    ]
    for notebook in handed_out:
        edition = select_edition(course, "00", notebook)
        assert list_code(read_edition(edition, "00")) == list_code(notebook)
        assert read_solutions(edition, "00") == read_solutions(PLACES, "00")
    assert select_edition(course, "00", read_edition(course, "00")) == course


@pytest.mark.parametrize(
    "edit", [("It costs nothing", "It is free"), ('[0]["EngineVersion"]', '[1]["EngineVersion"]')]
)
def test_other_prose_or_another_solution_makes_no_edition(course, edit):
    before = edit_and_build(course, *edit)
    assert (list_editions(course, "00"), read_stamp(read_edition(course, "00"))) == (
        [course],
        read_stamp(before),
    )


def test_stamp_decides_even_if_the_learner_has_made_the_instructors_edit(course):
    before = edit_and_build(course, *EDIT)
    for cell in before.cells:
        cell.source = cell.source.replace(*EDIT)
    as_text = text_to_notebook(notebook_to_text(before, "00"))
    assert {select_edition(course, "00", notebook).edition for notebook in (before, as_text)} == {
        read_stamp(before)
    }


def test_cells_in_a_new_notebook_are_recognized_by_their_text(course):
    before = edit_and_build(course, *EDIT)
    for notebook, expected in ((before, read_stamp(before)), (read_edition(course, "00"), "")):
        EditedNotebook(notebook).lose_metadata()
        assert select_edition(course, "00", notebook).edition == expected
    assert select_edition(course, "00", notebooks.new_notebook()) == course


@pytest.mark.parametrize(
    "stamp", ["../..", 7, *(edition.edition for edition in list_editions(PLACES, "02")[1:])]
)
def test_forged_stamp_gives_no_smaller_core(stamp):
    notebook = notebooks.from_cells(read_edition(PLACES, "02"))
    notebook.metadata["aurora_lab"]["edition"] = stamp
    assert read_core(read_edition(select_edition(PLACES, "02", notebook), "02")) == read_core(notebook)


def test_notebook_that_colab_saved_is_graded_as_its_edition(tmp_path):
    solved = read_released("ca812e08", "05", "solutions")
    install = 'import sys\n\nif "google.colab" in sys.modules:\n    %pip install --quiet git+https://example.org/course'
    cells = [notebooks.new_code_cell(install, "colab-install"), *solved.cells]
    # Colab writes nbformat 4.0, which has no cell ids, and replaces the metadata with its own.
    cells = [{**cell, "metadata": {"id": f"x{number}"}} for number, cell in enumerate(cells)]
    cells = [{key: value for key, value in cell.items() if key != "id"} for cell in cells]
    document = {"nbformat": 4, "nbformat_minor": 0, "metadata": {"colab": {"provenance": []}}, "cells": cells}
    (path := tmp_path / "Copy of lesson.ipynb").write_text(json.dumps(document))
    saved = notebooks.read(path)
    assert select_edition(PLACES, "05", saved) == select_edition(PLACES, "05", solved)
    placed = place_cells(saved, read_edition(select_edition(PLACES, "05", saved), "05"))
    answers = {item.exercise: strip_solution_markers(item.source) for item in placed if item.role == "answer"}
    assert answers == read_answers(solved)


def test_notebooks_that_an_instructor_archived_by_hand_are_still_editions(course):
    for folder in ("lessons", "solutions"):
        (archive := course.root / folder / ".editions" / "10").mkdir(parents=True)
        copy_released("ca812e08", "00", archive, folder)
    edition = select_edition(course, "00", read_released("ca812e08", "00"))
    assert edition.edition == "10"
    assert read_solutions(edition, "00") == read_answers(read_released("ca812e08", "00", "solutions"))


def test_editions_in_an_instructors_folder_or_second_archive_stay_beside_new_ones(course):
    first = edit_and_build(course, *EDIT)
    archive_path(course.lessons, "00").rename(course.lessons / ".editions/00-mine.tar.xz")
    (folder := course.lessons / ".editions/00-12345678").mkdir()
    text = notebook_to_text(read_released("5f119cef", "00"), "00")
    (folder / "00_start_here.py").write_text(text, encoding="utf-8")
    second = edit_and_build(course, "lab.map()  # shows", "lab.map()  # opens")
    expected = {read_stamp(first): first, read_stamp(second): second, folder.name: text_to_notebook(text)}
    assert {
        item.edition: list_code(read_edition(item, "00")) for item in list_editions(course, "00")[1:]
    } == {name: list_code(notebook) for name, notebook in expected.items()}


def test_archive_depends_only_on_its_editions(tmp_path, time_machine):
    for day, (file, names) in enumerate({"one": "abc", "other": "cab"}.items()):
        time_machine.move_to(day * 86_400)
        for name in names:
            add_to_archive(tmp_path / file, name, f"# {name} ✓")
    assert (tmp_path / "one").read_bytes() == (tmp_path / "other").read_bytes()


def test_build_refuses_to_replace_a_damaged_archive(course):
    edit_and_build(course, *EDIT)
    path = archive_path(course.lessons, "00")
    path.write_bytes(damaged := path.read_bytes()[:-20])
    with pytest.raises(CourseError, match=r"00\.tar\.xz can't be read"):
        edit_and_build(course, "lab.map()  # shows", "lab.map()  # opens")
    assert path.read_bytes() == damaged


@pytest.mark.parametrize("release", RELEASES)
def test_released_notebook_is_marked_on_its_own_cells_and_exercises(release):
    for lesson in list_released_lessons(release):
        notebook = read_released(release, lesson)
        edition = select_edition(PLACES, lesson, read_released(release, lesson, "solutions"))
        assert edition == select_edition(PLACES, lesson, notebook), lesson
        assert list_code(read_edition(edition, lesson)) == list_code(notebook), lesson
        assert set(read_core(read_edition(edition, lesson))) <= set(read_core(notebook)), lesson
        first_stamp = read_stamp(read_released(RELEASES_WITH_EDITIONS[0], lesson))
        is_in_use = release in RELEASES_WITH_EDITIONS or edition.edition == first_stamp
        assert edition.is_retired != is_in_use, lesson


def test_a_few_cells_of_a_retired_edition_do_not_cost_the_grade():
    old, current = read_released("0f9fba8", "05"), read_edition(PLACES, "05")
    given = [cell for cell in old.cells if notebooks.cell_mark(cell).get("role") == "given"]
    checks = [cell for cell in current.cells if notebooks.cell_mark(cell).get("role") == "check"]
    assert not select_edition(PLACES, "05", notebooks.from_cells({"cells": given[:3] + checks})).is_retired


@pytest.mark.slow
@pytest.mark.timeout(3600)
@pytest.mark.parametrize("lesson", PLACES.lesson_numbers())
def test_oldest_and_newest_released_solutions_get_all_points(lesson, shared_fork_server, tmp_path):
    """`test_lessons.py` grades today's."""
    current = read_edition(PLACES, lesson)
    solved_today = notebooks.read(PLACES.solved_notebook_path(lesson))
    graded = [list_code(solved_today)]
    assert read_stamp(current) == name_edition(lesson, current)
    releases = [release for release in RELEASES_WITH_EDITIONS if lesson in list_released_lessons(release)]
    for release in (*releases[:1], *releases[-1:]):
        if (code := list_code(read_released(release, lesson, "solutions"))) not in graded:
            graded.append(code)
            path = copy_released(release, lesson, tmp_path, "solutions")
            results = grade_lesson(lesson, path, shared=shared_fork_server)
            assert [result for result in results if not result.passed] == [], release

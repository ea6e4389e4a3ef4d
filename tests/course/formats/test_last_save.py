"""Tests what a kernel reads while Jupyter saves its notebook."""

import shutil

import pytest

from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.last_save import read_last_save
from aurora_lab.course.kernel.kernel_guard import is_lesson_notebook
from aurora_lab.course.kernel.rerun.lesson_cells import LessonCells
from aurora_lab.course.places import find_places
from support.course.saving import in_the_middle_of_a_save


@pytest.fixture
def path(tmp_path):
    return tmp_path / shutil.copy(find_places().notebook_path("00"), tmp_path)


def test_previous_save_and_its_time_are_read_until_the_next_is_complete(path):
    before = (path.read_bytes(), path.stat().st_mtime_ns)
    with in_the_middle_of_a_save(path):
        assert read_last_save(path) == before


def test_copy_that_a_crash_has_left_is_ignored(path):
    path.with_name(f".~{path.name}").write_text("{}")
    assert read_last_save(path).content == path.read_bytes()


def test_damaged_file_is_still_reported(path):
    path.write_text("{")
    with pytest.raises(notebooks.NotebookError, match="is not a notebook"):
        notebooks.read(path, is_open=True)


def test_first_cell_during_a_save_is_recognized_as_a_lessons(path):
    with in_the_middle_of_a_save(path):
        assert is_lesson_notebook(path)
        assert LessonCells(path).lesson == "00"

"""Tests which of a learner's files is the notebook of a lesson."""

import json
import os
import shutil

import pytest

from aurora_lab.cli.learning.single_exercise import write_exercise_notebook
from aurora_lab.course.lesson_notebooks import find_notebook, read_learner_catalog
from aurora_lab.course.places import find_places
from aurora_lab.course.workspace import Workspace, find_lesson

NAME = "00_start_here.ipynb"


@pytest.fixture
def folder(tmp_path):
    (tmp_path / "lessons").mkdir()
    shutil.copy(find_places().notebook_path("00"), tmp_path / "lessons")
    Workspace(tmp_path / "work").refresh(tmp_path / "lessons")
    return tmp_path / "work"


def save(path, answers, saved_at=1):
    notebook = json.loads(find_places().notebook_path("00").read_text("utf-8"))
    cells = [cell for cell in notebook["cells"] if cell["id"].startswith("answer-")]
    for cell in cells[:answers]:
        cell["source"] = f"# {cell['id']}"
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(json.dumps(notebook))
    os.utime(path, (saved_at, saved_at))


@pytest.mark.parametrize(
    ("files", "expected"),
    [
        ({}, NAME),
        ({"copy.ipynb": (0, 9)}, NAME),
        ({"a/b/mine.ipynb": (1, 1)}, "a/b/mine.ipynb"),
        ({"05_hands_on_psql.ipynb": (1, 1)}, "05_hands_on_psql.ipynb"),
        ({NAME: (1, 9), "old.ipynb": (3, 1)}, "old.ipynb"),
        ({NAME: (2, 1), "new.ipynb": (2, 9)}, "new.ipynb"),
        ({"backups/a.ipynb": (3, 9), ".trash/a.ipynb": (3, 9), "a.teacher-2.ipynb": (3, 9)}, NAME),
    ],
)
def test_notebook_with_the_most_answers_counts_wherever_it_is(folder, files, expected):
    for name, (answers, saved_at) in files.items():
        save(folder / name, answers, saved_at)
    assert find_notebook(folder, find_lesson("00")) == folder / expected


def test_scratch_notebook_single_exercise_and_link_loop_are_not_the_lesson(folder):
    cell = {"cell_type": "code", "source": 'lab.check("00.1")', "metadata": {}}
    (folder / "00_notes.ipynb").write_text(json.dumps({"cells": [cell]}))
    (folder / "broken.ipynb").write_text("[" * 5000)
    (folder / "loop").symlink_to(folder)
    write_exercise_notebook(find_places(), "00.2", folder)
    assert find_notebook(folder, find_lesson("00")) == folder / NAME


def test_home_page_links_to_the_learners_own_file(folder):
    save(folder / "my work" / "first.ipynb", 1)
    assert read_learner_catalog(find_places().lessons, folder)[0].link == "my%20work/first.ipynb"


def test_file_with_the_name_of_another_lesson_is_not_that_lessons(folder):
    lesson = find_lesson("05")
    save(folder / lesson.path.name, 1)
    assert not find_notebook(folder, lesson).exists()

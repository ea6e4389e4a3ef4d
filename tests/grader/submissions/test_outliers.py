"""Tests of unexpected submissions: another lesson than the class's, or a broken notebook."""

from __future__ import annotations

from pathlib import Path
from zipfile import ZipFile

import pytest

from support.grader.graded_class import GradedClass

NAMES = ("ann", "bo", "cy", "di")
ROSTER = "Name,Email\n" + "".join(f"{name},{name}@example.org\n" for name in NAMES)

MERGE_CONFLICT = '{\n "cells": [\n<<<<<<< HEAD\n  1\n=======\n  2\n>>>>>>> main\n ]\n}\n'


@pytest.fixture
def graded_class(tmp_path: Path) -> GradedClass:
    """Everybody has submitted lesson 05, except Di, who submitted lesson 00."""
    graded = GradedClass(tmp_path)
    for name in NAMES[:3]:
        graded.submit(f"{name}/work.ipynb", 2, "05")
    graded.submit("di/work.ipynb", 6, "00")
    return graded


def test_wrong_lesson_is_reported_and_gets_no_gradebook_column(graded_class: GradedClass) -> None:
    gradebook, output = graded_class.grade_with_roster(ROSTER)
    assert "di handed in lesson 00, but the class handed in lesson 05" in output
    assert [name[:2] for name in gradebook[0][2:]] == ["05"]
    assert gradebook[-1] == ["di", "di@example.org", ""]
    pages = graded_class.folder / "grades" / "feedback"
    assert "your class handed in lesson 05" in (pages / "di.html").read_text()
    assert "your class" not in (pages / "ann.html").read_text()


def test_wrong_lesson_gets_column_only_after_being_graded_alone(graded_class: GradedClass) -> None:
    def columns(path: str) -> list[str]:
        graded_class.grade("--roster", "roster.csv", paths=[path])
        return [name[:2] for name in graded_class.read_csv("gradebook.csv")[0][2:]]

    graded_class.grade_with_roster(ROSTER)
    assert columns("class/ann") == ["05"]
    assert columns("class/di") == ["00", "05"]
    assert columns("class") == ["00", "05"]


def test_wrong_lesson_does_not_block_other_grades_in_moodle_worksheet(graded_class: GradedClass) -> None:
    lines = "".join(f"Participant {number},{name},\n" for number, name in enumerate(NAMES, 1))
    gradebook, _ = graded_class.grade_with_roster(f"Identifier,Full name,Grade\n{lines}")
    assert len(gradebook[0]) == 3
    assert [bool(row[2]) for row in gradebook[1:]] == [True, True, True, False]


def test_additional_lesson_is_not_reported_as_wrong_file(graded_class: GradedClass) -> None:
    graded_class.submit("di/more.ipynb", 2, "05")
    assert "wrong file" not in graded_class.grade().output


def test_second_lesson_from_several_learners_gets_column_without_warning(graded_class: GradedClass) -> None:
    graded_class.submit("cy/more.ipynb", 2, "00")
    gradebook, output = graded_class.grade_with_roster(ROSTER)
    assert "wrong file" not in output
    assert [name[:2] for name in gradebook[0][2:]] == ["00", "05"]


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (MERGE_CONFLICT.encode(), "mine.ipynb has git conflict markers, starting at line 3."),
        (
            MERGE_CONFLICT.replace("\n", "\r\n").encode("utf-16"),
            "mine.ipynb has git conflict markers, starting at line 3.",
        ),
        (b"{", "mine.ipynb is not a notebook"),
    ],
    ids=["merge conflict", "merge conflict in UTF-16 with CRLF", "truncated"],
)
def test_error_for_broken_notebook_in_zip_uses_original_file_name(
    tmp_path: Path, content: bytes, message: str
) -> None:
    with ZipFile(tmp_path / "class.zip", "w") as archive:
        archive.writestr("ann/mine.ipynb", content)
    output = GradedClass(tmp_path).grade(paths=["class.zip"]).output
    assert f"not graded. {message}" in output
    assert "unpacked" not in output
    assert message in (tmp_path / "grades" / "feedback" / "ann.html").read_text()

"""Files that aren't what was asked for: another lesson, or a notebook with merge marks."""

from __future__ import annotations

from pathlib import Path
from zipfile import ZipFile

import pytest

from support.grader.graded_class import GradedClass

NAMES = ("ann", "bo", "cy", "di")
ROSTER = "Name,Email\n" + "".join(f"{name},{name}@example.org\n" for name in NAMES)

MERGED = '{\n "cells": [\n<<<<<<< HEAD\n  1\n=======\n  2\n>>>>>>> main\n ]\n}\n'


@pytest.fixture
def taught(tmp_path: Path) -> GradedClass:
    """Everybody but Di has handed in lesson 05."""
    found = GradedClass(tmp_path)
    for name in NAMES[:3]:
        found.submit(f"{name}/work.ipynb", 2, "05")
    found.submit("di/work.ipynb", 6, "00")
    return found


def test_the_wrong_lesson_is_named_to_teacher_and_learner_and_gets_no_column(taught: GradedClass) -> None:
    book, said = taught.grade_with_roster(ROSTER)
    assert "di handed in lesson 00, but the class handed in lesson 05" in said
    assert [name[:2] for name in book[0][2:]] == ["05"]
    assert book[-1] == ["di", "di@example.org", ""]
    pages = taught.folder / "grades" / "feedback"
    assert "your class handed in lesson 05" in (pages / "di.html").read_text()
    assert "your class" not in (pages / "ann.html").read_text()


def test_it_gets_none_later_either_unless_it_is_graded_by_itself(taught: GradedClass) -> None:
    def columns(given: str) -> list[str]:
        taught.grade("--roster", "roster.csv", paths=[given])
        return [name[:2] for name in taught.read_csv("gradebook.csv")[0][2:]]

    taught.grade_with_roster(ROSTER)
    assert columns("class/ann") == ["05"]
    assert columns("class/di") == ["00", "05"]
    assert columns("class") == ["00", "05"]


def test_it_does_not_keep_the_others_out_of_moodles_worksheet(taught: GradedClass) -> None:
    lines = "".join(f"Participant {number},{name},\n" for number, name in enumerate(NAMES, 1))
    book, _ = taught.grade_with_roster(f"Identifier,Full name,Grade\n{lines}")
    assert len(book[0]) == 3
    assert [bool(row[2]) for row in book[1:]] == [True, True, True, False]


def test_who_hands_in_one_more_lesson_has_not_taken_the_wrong_file(taught: GradedClass) -> None:
    taught.submit("di/more.ipynb", 2, "05")
    assert "wrong file" not in taught.grade().output


def test_two_lessons_of_a_class_are_both_asked_for(taught: GradedClass) -> None:
    taught.submit("cy/more.ipynb", 2, "00")
    book, said = taught.grade_with_roster(ROSTER)
    assert "wrong file" not in said
    assert [name[:2] for name in book[0][2:]] == ["00", "05"]


@pytest.mark.parametrize(
    ("content", "why"),
    [
        (MERGED.encode(), "mine.ipynb has merge marks from git, the first in line 3."),
        (
            MERGED.replace("\n", "\r\n").encode("utf-16"),
            "mine.ipynb has merge marks from git, the first in line 3.",
        ),
        (b"{", "mine.ipynb is not a notebook"),
    ],
    ids=["merged", "on Windows", "cut"],
)
def test_a_broken_file_in_a_zip_is_called_by_its_own_name(tmp_path: Path, content: bytes, why: str) -> None:
    with ZipFile(tmp_path / "class.zip", "w") as archive:
        archive.writestr("ann/mine.ipynb", content)
    said = GradedClass(tmp_path).grade(paths=["class.zip"]).output
    assert f"not graded. {why}" in said
    assert "unpacked" not in said
    assert why in (tmp_path / "grades" / "feedback" / "ann.html").read_text()

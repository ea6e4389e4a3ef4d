"""Tests that no learner and no file is missing from the reports."""

from pathlib import Path
from zipfile import ZipFile

import pytest

from support.grader.graded_class import GradedClass

ROSTER = "Name\nann\nbo\ncy\n"


@pytest.fixture
def graded_class(tmp_path: Path) -> GradedClass:
    graded = GradedClass(tmp_path)
    graded.submit("ann/work.ipynb", 3)
    (tmp_path / "class" / "bo").mkdir()
    return graded


def read_report(graded_class: GradedClass, name: str = "grades.md") -> str:
    return (graded_class.folder / "grades" / name).read_text(encoding="utf-8")


@pytest.mark.parametrize(
    ("name", "reason"),
    [
        ("bo/work.pdf", "the .ipynb file is needed"),
        ("bo/screenshot.png", "Hand in the lesson's .ipynb file"),
        ("bo/work.rar", "Only zip archives"),
        ("bo.zip", "The zip is empty"),
        ("bo.docx", "It is not a notebook"),
    ],
)
def test_learner_without_a_notebook_is_listed_and_gets_feedback(
    graded_class: GradedClass, name: str, reason: str
) -> None:
    ZipFile(graded_class.folder / "class" / name, "w").close()
    _, output = graded_class.grade_with_roster(ROSTER)
    assert "No submission for lesson 00: cy.\nNo file that can be graded: bo." in output
    assert "| bo | 00 | not graded |  |\n| cy | 00 | no submission |  |" in read_report(graded_class)
    assert reason in read_report(graded_class, "feedback/bo.html")


def test_other_files_are_attributed_by_their_folders_without_a_roster(graded_class: GradedClass) -> None:
    for name in ("ann/work.html", "bo/work.html", "notes.pdf", "README.md"):
        (graded_class.folder / "class" / name).write_text("text")
    assert "No learner's name is in the path of: class/notes.pdf." in graded_class.grade().output
    report = read_report(graded_class)
    assert "| ann | 00 | 3 of 6 |\n| bo | 00 | not graded |\n| class/notes.pdf | 00 | not graded |" in report
    assert (
        "## Left out\n\n- class/README.md: it is not a notebook.\n- ann/work.html: it can't be run" in report
    )
    (graded_class.folder / "class" / "notes.pdf").unlink()
    graded_class.grade()
    assert "notes.pdf" not in read_report(graded_class)


def test_wrong_file_for_one_lesson_does_not_hide_a_missing_one_for_the_next(
    graded_class: GradedClass,
) -> None:
    (graded_class.folder / "class" / "bo" / "work.html").write_text("text")
    graded_class.grade_with_roster(ROSTER)
    graded_class.submit("ann/next.ipynb", 2, "01")
    output = graded_class.grade("--roster", "roster.csv", paths=["class/ann/next.ipynb"]).output
    assert "No submission for lesson 01: bo, cy." in output
    assert "| bo | 00 | not graded |  |\n| bo | 01 | no submission |  |" in read_report(graded_class)

"""Tests of a grading run's reports: extras, the pass mark, misnamed files and merged attempts."""

import json
from pathlib import Path
from zipfile import ZipFile

import pytest

from aurora_lab.grader.lesson_info import describe_name_mismatch
from aurora_lab.grader.submissions.grade_store import GradeStore
from support.grader.graded_class import GradedClass

MERGE_CONFLICT = '{\n "cells": [\n<<<<<<< HEAD\n  1\n=======\n  2\n>>>>>>> main\n ]\n}\n'


@pytest.fixture
def graded_class(tmp_path: Path) -> GradedClass:
    return GradedClass(tmp_path)


def read_report(graded_class: GradedClass, name: str) -> str:
    return (graded_class.folder / "grades" / name).read_text(encoding="utf-8")


@pytest.mark.parametrize(("points", "core", "extras"), [(0, 0, 0), (3, 1, 2), (8, 3, 5)])
def test_maxima_of_core_and_extras_are_independent_of_the_points(
    graded_class: GradedClass, points: int, core: int, extras: int
) -> None:
    graded_class.submit("ann/work.ipynb", points, "01")
    graded_class.grade_with_roster("Name\nann\n")
    (stored,) = json.loads(read_report(graded_class, "grades.json"))
    assert (stored["core"], stored["extras"]) == ({"points": core, "of": 3}, {"points": extras, "of": 6})


def test_reports_show_core_and_extra_points_separately(graded_class: GradedClass) -> None:
    graded_class.submit("ann/work.ipynb", 7, "01")
    gradebook, output = graded_class.grade_with_roster("Name\nann\n", "--count", "all")
    for text in (
        output,
        read_report(graded_class, "grades.md"),
        read_report(graded_class, "feedback/ann.html"),
    ):
        assert "(core: 3 of 3, optional: 4 of 6)" in text
    (stored,) = json.loads(read_report(graded_class, "grades.json"))
    assert (stored["points"], stored["of"], gradebook[1][1]) == (7, 9, "7")
    assert (stored["core"], stored["extras"]) == ({"points": 3, "of": 3}, {"points": 4, "of": 6})
    extras = ["01.2", "01.3", "01.6", "01.7", "01.8", "01.9"]
    assert [each["exercise"] for each in stored["exercises"] if each["extra"]] == extras
    assert [row[2] for row in graded_class.read_csv("grades.csv") if row[5] == "yes"] == extras
    assert "01.8 A title (optional)" in read_report(graded_class, "feedback/ann.html")


@pytest.mark.parametrize(
    ("solved", "pass_mark", "exit_code"),
    [(5, "100%", 0), (4, "100%", 1), (4, "50 %", 0), (7, "8", 1)],
)
def test_percentage_pass_mark_counts_only_core_points(
    graded_class: GradedClass, solved: int, pass_mark: str, exit_code: int
) -> None:
    graded_class.submit("ann/work.ipynb", solved, "01")
    result = graded_class.grade("--need", pass_mark)
    assert (result.exit_code, "Below the pass mark: class/ann/work.ipynb" in result.output) == (
        exit_code,
        exit_code == 1,
    )


@pytest.mark.parametrize("pass_mark", ["101%", "2.5", "-1", "half"])
def test_invalid_pass_mark_is_refused(graded_class: GradedClass, pass_mark: str) -> None:
    graded_class.submit("ann/work.ipynb", 7, "01")
    result = graded_class.grade(f"--need={pass_mark}")
    assert result.exit_code == 1
    assert "neither a whole number of points" in result.output


def test_file_named_for_another_lesson_is_reported_to_teacher_and_learner(graded_class: GradedClass) -> None:
    graded_class.submit("ann/01_what_aurora_is.ipynb", 7, "01")
    graded_class.submit("ann/05_hands_on_psql.ipynb", 6, "00")
    graded_class.submit("bo/00_start_here.ipynb", 6, "00")
    message = "Its name suggests lesson 05, but it contains lesson 00"
    assert (
        f"ann may have handed in the wrong file, class/ann/05_hands_on_psql.ipynb. {message}"
        in graded_class.grade().output
    )
    assert "wrong file" not in graded_class.grade(paths=["class/bo"]).output
    assert message in read_report(graded_class, "feedback/ann.html")
    assert "right file" not in read_report(graded_class, "feedback/bo.html")


@pytest.mark.parametrize(
    ("path", "expected"),
    [
        ("leebo_4712_816_05_hands_on_psql-1.ipynb", "name suggests lesson 05"),
        ("Copy of 05 Hands-on.ipynb", "name suggests lesson 05"),
        ("ann/Lesson5.ipynb", "name suggests lesson 05"),
        ("in/Lesson 05/ann/work.ipynb", "folder suggests lesson 05"),
        ("in/Lesson 05/ann/00_start_here.ipynb", ""),
        ("05_ann.ipynb", ""),
        ("2026-12-05_work.ipynb", ""),
        ("lesson 77.ipynb", ""),
    ],
)
def test_name_mismatch_is_reported_only_if_path_names_another_lesson(path: str, expected: str) -> None:
    message = describe_name_mismatch(path, "00")
    assert expected in message
    assert bool(message) == bool(expected)


def test_files_merged_as_attempts_of_one_learner_are_reported(graded_class: GradedClass) -> None:
    for name in ("ann/00.ipynb", "ann/old/00.ipynb", "bo/00.ipynb"):
        graded_class.submit(name, 3)
    output = graded_class.grade().output
    assert output.count("attempts of one learner") == 1
    assert "2 files of lesson 00 count as attempts of one learner, ann: " in output


def test_folder_with_only_first_name_gets_roster_suggestion_and_no_points(graded_class: GradedClass) -> None:
    for name in ("Ann Smith/00.ipynb", "late/kim/00.ipynb"):
        graded_class.submit(name, 3)
    gradebook, output = graded_class.grade_with_roster("Name\nAnn Smith\nKim Park\n")
    assert [row[1] for row in gradebook[1:]] == ["3", ""]
    assert "If kim is Kim Park, rename the folder to match the roster." in output


def test_learners_stored_under_a_category_folder_are_separated(graded_class: GradedClass) -> None:
    for name, solved in (("ann/00.ipynb", 1), ("late/kim/00.ipynb", 2), ("late/lee/00.ipynb", 3)):
        graded_class.submit(name, solved)
    stored = json.loads(read_report(graded_class, "grades.json"))
    stored[1]["student"] = stored[2]["student"] = "late"
    (graded_class.folder / "grades" / "grades.json").write_text(json.dumps(stored))
    assert graded_class.grade().output.count("as before") == 3
    points = {
        item.student: item.points for item in GradeStore(graded_class.folder / "grades").all_submissions()
    }
    assert points == {"ann": 1, "kim": 2, "lee": 3}


@pytest.mark.parametrize(
    ("prefix", "separator", "encoding", "points"),
    [
        ("", ";", "cp1252", "1,5"),
        ("", ";", "cp1250", "1,5"),
        ("sep=;\r\n", ";", "utf-8", "1,5"),
        ("\ufeff", ",", "utf-8", "1.5"),
        ("\ufeff", "\t", "utf-16-le", "1.5"),
        ("\ufeff", "\t", "utf-16-be", "1.5"),
    ],
)
def test_gradebook_keeps_separator_encoding_and_decimal_mark_of_roster(
    graded_class: GradedClass, prefix: str, separator: str, encoding: str, points: str
) -> None:
    graded_class.submit("ann/00.ipynb", 3)
    (graded_class.folder / "grades" / "adjustments.csv").write_text(
        "learner,exercise,points\nann,00,50% of earned\n"
    )
    other_name = "Šťastný Łukasz" if encoding == "cp1250" else "Jörg Müller"

    def csv_bytes(cell: str) -> bytes:
        lines = (["Name", "Lesson 00"], ["ann", cell], [other_name, ""])
        return (prefix + "".join(f"{separator.join(line)}\r\n" for line in lines)).encode(encoding)

    for roster in (csv_bytes(""), csv_bytes(points)):  # the platform's next export has our points in it
        (graded_class.folder / "roster.csv").write_bytes(roster)
        assert "existing grades were kept" not in graded_class.grade("--roster", "roster.csv").output
        assert (graded_class.folder / "grades" / "gradebook.csv").read_bytes() == csv_bytes(points)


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

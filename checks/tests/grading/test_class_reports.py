"""What reports say of extras, of files of another lesson, of merged files, and of the pass mark."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from aurora_lab.grader.lesson_info import describe_name_mismatch
from aurora_lab.grader.submissions.grade_store import GradeStore
from support.grader.graded_class import GradedClass


@pytest.fixture
def taught(tmp_path: Path) -> GradedClass:
    return GradedClass(tmp_path)


def report(taught: GradedClass, name: str) -> str:
    return (taught.folder / "grades" / name).read_text(encoding="utf-8")


def test_core_and_extras_are_shown_apart(taught: GradedClass) -> None:
    taught.submit("ann/work.ipynb", 7, "01")
    book, output = taught.grade_with_roster("Name\nann\n")
    for text in (output, report(taught, "grades.md"), report(taught, "feedback/ann.html")):
        assert "(core: 7 of 7, extras: 0 of 2)" in text
    (stored,) = json.loads(report(taught, "grades.json"))
    assert (stored["points"], stored["of"], book[1][1]) == (7, 9, "7")
    assert (stored["core"], stored["extras"]) == ({"points": 7, "of": 7}, {"points": 0, "of": 2})
    assert [each["exercise"] for each in stored["exercises"] if each["extra"]] == ["01.8", "01.9"]
    assert [row[2] for row in taught.read_csv("grades.csv") if row[-1] == "yes"] == ["01.8", "01.9"]
    assert "01.8 A title (extra)" in report(taught, "feedback/ann.html")


@pytest.mark.parametrize(
    ("solved", "need", "code"),
    [(7, "100%", 0), (6, "100%", 1), (4, "50 %", 0), (7, "8", 1)],
)
def test_pass_mark_in_percent_counts_core_points(
    taught: GradedClass, solved: int, need: str, code: int
) -> None:
    taught.submit("ann/work.ipynb", solved, "01")
    done = taught.grade("--need", need)
    assert (done.exit_code, "Below the pass mark: class/ann/work.ipynb" in done.output) == (code, code == 1)


@pytest.mark.parametrize("need", ["101%", "2.5", "-1", "half"])
def test_invalid_pass_mark_is_refused(taught: GradedClass, need: str) -> None:
    taught.submit("ann/work.ipynb", 7, "01")
    done = taught.grade(f"--need={need}")
    assert done.exit_code == 1
    assert "neither a whole number of points" in done.output


def test_file_named_for_another_lesson_is_reported_to_teacher_and_learner(taught: GradedClass) -> None:
    taught.submit("ann/01_what_aurora_is.ipynb", 7, "01")
    taught.submit("ann/05_hands_on_psql.ipynb", 6, "00")
    taught.submit("bo/00_start_here.ipynb", 6, "00")
    sentence = "Its name says lesson 05, but it contains lesson 00"
    assert (
        f"ann may have handed in the wrong file, class/ann/05_hands_on_psql.ipynb. {sentence}"
        in taught.grade().output
    )
    assert "wrong file" not in taught.grade(paths=["class/bo"]).output
    assert sentence in report(taught, "feedback/ann.html")
    assert "right file" not in report(taught, "feedback/bo.html")


@pytest.mark.parametrize(
    ("path", "says"),
    [
        ("leebo_4712_816_05_hands_on_psql-1.ipynb", "name says lesson 05"),
        ("Copy of 05 Hands-on.ipynb", "name says lesson 05"),
        ("ann/Lesson5.ipynb", "name says lesson 05"),
        ("in/Lesson 05/ann/work.ipynb", "folder says lesson 05"),
        ("in/Lesson 05/ann/00_start_here.ipynb", ""),
        ("05_ann.ipynb", ""),
        ("2026-12-05_work.ipynb", ""),
        ("lesson 77.ipynb", ""),
    ],
)
def test_names_that_claim_a_lesson(path: str, says: str) -> None:
    sentence = describe_name_mismatch(path, "00")
    assert says in sentence
    assert bool(sentence) == bool(says)


def test_merged_files_are_named(taught: GradedClass) -> None:
    for name in ("ann/00.ipynb", "ann/old/00.ipynb", "bo/00.ipynb"):
        taught.submit(name, 3)
    output = taught.grade().output
    assert output.count("attempts of one learner") == 1
    assert "2 files of lesson 00 count as attempts of one learner, ann: " in output


def test_folder_with_a_first_name_gets_a_suggestion_and_no_points(taught: GradedClass) -> None:
    for name in ("Ann Smith/00.ipynb", "late/kim/00.ipynb"):
        taught.submit(name, 3)
    book, output = taught.grade_with_roster("Name\nAnn Smith\nKim Park\n")
    assert [row[1] for row in book[1:]] == ["3", ""]
    assert "If kim is Kim Park, give the folder that name." in output


def test_learners_that_an_earlier_release_merged_are_separated(taught: GradedClass) -> None:
    for name, solved in (("ann/00.ipynb", 1), ("late/kim/00.ipynb", 2), ("late/lee/00.ipynb", 3)):
        taught.submit(name, solved)
    stored = json.loads(report(taught, "grades.json"))
    stored[1]["student"] = stored[2]["student"] = "late"
    (taught.folder / "grades" / "grades.json").write_text(json.dumps(stored))
    assert taught.grade().output.count("as before") == 3
    found = {item.student: item.points for item in GradeStore(taught.folder / "grades").all_submissions()}
    assert found == {"ann": 1, "kim": 2, "lee": 3}


@pytest.mark.parametrize(
    ("first", "separator", "encoding", "points"),
    [
        ("", ";", "cp1252", "1,5"),
        ("", ";", "cp1250", "1,5"),
        ("sep=;\r\n", ";", "utf-8", "1,5"),
        ("\ufeff", ",", "utf-8", "1.5"),
        ("\ufeff", "\t", "utf-16-le", "1.5"),
        ("\ufeff", "\t", "utf-16-be", "1.5"),
    ],
)
def test_gradebook_keeps_the_rosters_dialect(
    taught: GradedClass, first: str, separator: str, encoding: str, points: str
) -> None:
    taught.submit("ann/00.ipynb", 3)
    (taught.folder / "grades" / "adjustments.csv").write_text("learner,exercise,points\nann,00,50%\n")
    other = "Šťastný Łukasz" if encoding == "cp1250" else "Jörg Müller"

    def saved(cell: str) -> bytes:
        lines = (["Name", "Lesson 00"], ["ann", cell], [other, ""])
        return (first + "".join(f"{separator.join(line)}\r\n" for line in lines)).encode(encoding)

    for roster in (saved(""), saved(points)):  # the platform's next export has our points in it
        (taught.folder / "roster.csv").write_bytes(roster)
        assert "Left as they are" not in taught.grade("--roster", "roster.csv").output
        assert (taught.folder / "grades" / "gradebook.csv").read_bytes() == saved(points)

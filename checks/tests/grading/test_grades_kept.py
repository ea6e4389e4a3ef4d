"""Grades from run to run: nothing is lost, and nothing old counts as new."""

from __future__ import annotations

import json
import os
import re
import shutil
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from aurora_lab.course.places import COURSE_ENV_VAR, find_places
from aurora_lab.grader.report import Submission
from aurora_lab.grader.submissions import grade_store
from aurora_lab.grader.submissions.grade_store import GradeStore
from aurora_lab.grader.submissions.learners import LearnerIndex
from aurora_lab.grader.submissions.scoring import compute_final_grades, max_points_by_exercise
from support.grader.graded_class import GradedClass, make_results

ROSTER = "Name\nAnn Smith\nBo Lee\n"
MOODLE = "Ann Smith_4711_assignsubmission_file"


@pytest.fixture
def taught(tmp_path: Path) -> GradedClass:
    """Ann with three points in lesson 00, and Bo with five."""
    found = GradedClass(tmp_path)
    found.submit(f"{MOODLE}/00_start_here.ipynb", 3)
    found.submit("Bo Lee_4712_assignsubmission_file/00_start_here.ipynb", 5)
    return found


@pytest.fixture
def read_again() -> Iterator[Callable[[], None]]:
    """Makes this process read a changed course, and afterwards its own again."""

    def forget() -> None:
        max_points_by_exercise.cache_clear()
        grade_store._checks_digest.cache_clear()

    yield forget
    forget()


def points(taught: GradedClass) -> list[str]:
    """Of Ann and Bo, in the gradebook."""
    book, _ = taught.grade_with_roster(ROSTER)
    return [row[1] for row in book[1:]]


def test_the_same_file_with_other_checks_is_no_earlier_try(
    taught: GradedClass, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert points(taught) == ["3", "5"]
    monkeypatch.setattr(grade_store, "_checks_digest", lambda _lesson: b"other")
    taught.store_grades(taught.folder / "class" / MOODLE, 2)
    taught.store_grades(taught.folder / "class" / "Bo Lee_4712_assignsubmission_file", 5)
    assert points(taught) == ["2", "5"]
    assert {row[4] for row in taught.read_csv("grades.csv")[1:]} == {"1"}


@pytest.mark.parametrize(
    ("change", "says"),
    [
        (lambda text: text.replace("@exercise(", "@exercise(("), "SyntaxError"),
        (lambda text: f"{text}\nexercises\n", "NameError: name 'exercises' is not defined"),
    ],
)
def test_a_check_that_cannot_be_loaded_stops_all_before_it_begins(
    taught: GradedClass,
    monkeypatch: pytest.MonkeyPatch,
    read_again: Callable[[], None],
    change: Callable[[str], str],
    says: str,
) -> None:
    assert points(taught) == ["3", "5"]
    course, grades = taught.folder / "course", taught.folder / "grades"
    for name in ("lessons", "checks"):
        shutil.copytree(
            find_places().root / name, course / name, ignore=shutil.ignore_patterns("tests", "pictures")
        )
    check = course / "checks" / "lesson_00" / "e01_version.py"
    check.write_text(change(check.read_text()))
    monkeypatch.setenv(COURSE_ENV_VAR, str(course))
    read_again()
    before = {path: path.read_bytes() for path in grades.rglob("*.*")}
    (taught.folder / "class" / "new.ipynb").write_text("{")
    done = taught.grade("--roster", "roster.csv")
    assert done.exit_code == 1
    assert re.search(rf"{re.escape(str(check))} cannot be loaded: line \d+: {says}", done.output)
    assert {path: path.read_bytes() for path in grades.rglob("*.*")} == before


def test_an_exercise_that_was_dropped_counts_in_no_earlier_try() -> None:
    first = replace(
        Submission("a", student="Ann", results=make_results("00", 6), content="1"), handed_in="2026-01-01"
    )
    second = replace(first, name="b", content="2", handed_in="2026-01-08", results=make_results("00", 4))
    today = {f"00.{number}": int(number < 6) for number in range(1, 7)}
    (item,) = compute_final_grades(
        LearnerIndex([first, second]), "best", get_max_points=lambda _lesson: today
    )
    assert (item.points, item.attempt.of, item.attempt_count) == (5, 5, 2)


def test_a_file_that_cannot_be_graded_leaves_the_grade(taught: GradedClass) -> None:
    for content in ("{", ""):
        (taught.folder / "class" / MOODLE / "00_start_here.ipynb").write_text(content)
        done = taught.grade("--roster", "roster.csv") if points(taught) == ["3", "5"] else None
        assert done is not None
        assert done.exit_code == 1
        assert "not graded." in done.output
        assert "The previous grades are kept." in done.output
    page = (taught.folder / "grades" / "feedback" / "Ann_Smith.html").read_text()
    assert "A newer file could not be graded: It is empty." in page


@pytest.mark.parametrize("folder", [MOODLE, "ann"])
def test_one_file_is_graded_again_from_inside_its_folder(tmp_path: Path, folder: str) -> None:
    taught = GradedClass(tmp_path)
    path = taught.submit(f"{folder}/00_start_here.ipynb", 3)
    done = taught.grade(paths=[path.name], subfolder=f"class/{folder}")
    assert done.output.startswith("00_start_here.ipynb: 3 of 6 points, as before")
    (item,) = json.loads((tmp_path / "grades" / "grades.json").read_text())
    assert item["notebook"].endswith(f"class/{folder}/00_start_here.ipynb")
    assert item["student"] in ("Ann Smith", "ann")
    assert {row[4] for row in taught.read_csv("grades.csv")[1:]} == {"1"}


def test_last_weeks_files_are_known_in_a_new_download(taught: GradedClass) -> None:
    shutil.move(taught.folder / "class", taught.folder / "submissions (1)")
    done = taught.grade(paths=["submissions (1)"])
    assert done.output.count("as before") == 2
    assert {row[4] for row in taught.read_csv("grades.csv")[1:]} == {"1"}
    page = (taught.folder / "grades" / "feedback" / "Ann_Smith.html").read_text()
    assert page.count("<p>00_start_here.ipynb</p>") == 1


def test_neighbours_files_of_one_name_are_two(tmp_path: Path) -> None:
    """Graded one after the other from inside their folders, they were the same `00.ipynb` once."""
    taught = GradedClass(tmp_path)
    for name, solved in (("ann", 3), ("bo", 5)):
        taught.submit(f"{name}/00.ipynb", solved)
        taught.grade(paths=["00.ipynb"], subfolder=f"class/{name}")
    assert {row[0] for row in taught.read_csv("grades.csv")[1:]} == {"ann", "bo"}


def test_strangers_files_of_one_name_are_two_people() -> None:
    files = [
        Submission("00.ipynb", place=f"../{n}/00.ipynb", results=make_results("00", n), content=str(n))
        for n in (3, 5)
    ]
    found = compute_final_grades(LearnerIndex(files), "best")
    assert [(item.student, item.points) for item in found] == [
        ("00.ipynb (../3/00.ipynb)", 3),
        ("00.ipynb (../5/00.ipynb)", 5),
    ]


def test_an_earlier_releases_old_edition_is_dropped(tmp_path: Path) -> None:
    """It kept a file's older grades as an earlier try, which was written at the same second."""
    item = Submission(
        "class/ann/00.ipynb", student="ann", results=make_results("00", 4), handed_in="2026-01-01T10:00:00"
    )
    older = {
        "lesson": "00",
        "handed_in": item.handed_in,
        "of": 6,
        "exercises": {f"00.{n}": 1 for n in range(1, 7)},
    }
    stored = {**item.as_dict(), "earlier": [older]}
    for name in ("content", "late", "graded", "place", "feedback", "newer"):
        del stored[name]
    (tmp_path / "grades.json").write_text(json.dumps([stored]))
    assert [
        (each.points, each.attempt_count)
        for each in compute_final_grades(LearnerIndex(GradeStore(tmp_path).all_submissions()), "best")
    ] == [(4, 1)]


def test_a_large_class_is_taken_up_quickly(tmp_path: Path) -> None:
    """Each file is looked for among its learner's, and not among all."""
    grades = GradeStore(tmp_path)
    grades._next_write = float("inf")
    looked: list[str] = []
    for number in range(3000):
        grades.add(
            Submission(f"{number}.ipynb", student=f"S{number}", results=make_results("00", 1)[:1], digest="x")
        )
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(grade_store, "grading_digest", lambda _content, _lesson: looked.append("") or "")
        for number in range(3000):
            grades.find_unchanged(f"new/{number}.ipynb", b"", grade_store.Submitter(f"S{number}"))
    assert len(looked) == 3000
    assert os.path.relpath("0.ipynb", tmp_path) == grades.all_submissions()[0].place

"""Tests of the grades that are stored between runs: caching, attempts and regrading."""

import json
import os
import re
import shutil
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from aurora_lab.course.places import COURSE_ENV_VAR, find_places
from aurora_lab.grader.lesson_info import max_points_by_exercise
from aurora_lab.grader.report import Submission
from aurora_lab.grader.submissions import grade_store, scoring
from aurora_lab.grader.submissions.adjustments import Adjustments
from aurora_lab.grader.submissions.assignments import Assignments
from aurora_lab.grader.submissions.grade_store import GradeStore
from aurora_lab.grader.submissions.learners import LearnerIndex
from aurora_lab.grader.submissions.roster import Submitter
from aurora_lab.grader.submissions.scoring import compute_final_grades
from support.fakes.script import patch_imports
from support.grader.graded_class import GradedClass, make_results

ROSTER = "Name\nAnn Smith\nBo Lee\n"
MOODLE = "Ann Smith_4711_assignsubmission_file"


@pytest.fixture
def graded_class(tmp_path: Path) -> GradedClass:
    """Ann with three points in lesson 00, and Bo with five."""
    graded = GradedClass(tmp_path)
    graded.submit(f"{MOODLE}/00_start_here.ipynb", 3)
    graded.submit("Bo Lee_4712_assignsubmission_file/00_start_here.ipynb", 5)
    return graded


@pytest.fixture
def clear_course_caches() -> Iterator[Callable[[], None]]:
    """Yield a function that clears the cached course, and call it again after the test."""

    def clear() -> None:
        max_points_by_exercise.cache_clear()
        grade_store._course_digest.cache_clear()

    yield clear
    clear()


def gradebook_points(graded_class: GradedClass) -> list[str]:
    """Return the points of Ann and Bo."""
    gradebook, _ = graded_class.grade_with_roster(ROSTER)
    return [row[1] for row in gradebook[1:]]


def test_regrading_with_changed_checks_replaces_grade_without_new_attempt(
    graded_class: GradedClass, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert gradebook_points(graded_class) == ["3", "5"]
    monkeypatch.setattr(grade_store, "_course_digest", lambda _lesson: b"other")
    graded_class.store_grades(graded_class.folder / "class" / MOODLE, 2)
    graded_class.store_grades(graded_class.folder / "class" / "Bo Lee_4712_assignsubmission_file", 5)
    assert gradebook_points(graded_class) == ["2", "5"]
    assert {row[4] for row in graded_class.read_csv("grades.csv")[1:]} == {"1"}


@pytest.mark.parametrize(
    ("change", "message"),
    [
        (lambda text: text.replace("@exercise(", "@exercise(("), "SyntaxError"),
        (lambda text: f"{text}\nexercises\n", "NameError: name 'exercises' is not defined"),
    ],
)
def test_unloadable_check_aborts_run_and_leaves_reports_unchanged(
    graded_class: GradedClass,
    monkeypatch: pytest.MonkeyPatch,
    clear_course_caches: Callable[[], None],
    change: Callable[[str], str],
    message: str,
) -> None:
    assert gradebook_points(graded_class) == ["3", "5"]
    course, grades = graded_class.folder / "course", graded_class.folder / "grades"
    for name in ("lessons", "checks"):
        shutil.copytree(find_places().root / name, course / name, ignore=shutil.ignore_patterns("pictures"))
    check = course / "checks" / "lesson_00" / "e01_version.py"
    check.write_text(change(check.read_text()))
    monkeypatch.setenv(COURSE_ENV_VAR, str(course))
    clear_course_caches()
    before = {path: path.read_bytes() for path in grades.rglob("*.*")}
    (graded_class.folder / "class" / "new.ipynb").write_text("{")
    result = graded_class.grade("--roster", "roster.csv")
    assert result.exit_code == 1
    assert re.search(rf"{re.escape(str(check))} cannot be loaded: line \d+: {message}", result.output)
    assert {path: path.read_bytes() for path in grades.rglob("*.*")} == before


def test_removed_exercise_earns_no_points_in_earlier_attempts(monkeypatch: pytest.MonkeyPatch) -> None:
    first = replace(
        Submission("a", student="Ann", results=make_results("00", 6), content="1"), handed_in="2026-01-01"
    )
    second = replace(first, name="b", content="2", handed_in="2026-01-08", results=make_results("00", 4))
    max_points = {f"00.{number}": int(number < 6) for number in range(1, 7)}
    patch_imports(monkeypatch, scoring, max_points_by_exercise=lambda _lesson: max_points)
    (grade,) = compute_final_grades(LearnerIndex([first, second]), Assignments(), Adjustments())
    assert (grade.points, grade.attempt.of, grade.attempt_count) == (5, 5, 2)


def test_unreadable_resubmission_keeps_previous_grade(graded_class: GradedClass) -> None:
    for content in ("{", ""):
        (graded_class.folder / "class" / MOODLE / "00_start_here.ipynb").write_text(content)
        result = (
            graded_class.grade("--roster", "roster.csv")
            if gradebook_points(graded_class) == ["3", "5"]
            else None
        )
        assert result is not None
        assert result.exit_code == 1
        assert "not graded." in result.output
        assert "The previous grades are kept." in result.output
    page = (graded_class.folder / "grades" / "feedback" / "Ann_Smith.html").read_text()
    assert "A newer file could not be graded: It is empty." in page


@pytest.mark.parametrize("folder", [MOODLE, "ann"])
def test_cached_grade_is_reused_when_run_from_submission_folder(tmp_path: Path, folder: str) -> None:
    graded_class = GradedClass(tmp_path)
    path = graded_class.submit(f"{folder}/00_start_here.ipynb", 3)
    result = graded_class.grade(paths=[path.name], subfolder=f"class/{folder}")
    assert result.output.startswith("00_start_here.ipynb: 3 of 6 points, as before")
    (stored,) = json.loads((tmp_path / "grades" / "grades.json").read_text())
    assert stored["notebook"].endswith(f"class/{folder}/00_start_here.ipynb")
    assert stored["student"] in ("Ann Smith", "ann")
    assert {row[4] for row in graded_class.read_csv("grades.csv")[1:]} == {"1"}


def test_cached_grades_are_reused_after_submissions_move_to_new_folder(graded_class: GradedClass) -> None:
    shutil.move(graded_class.folder / "class", graded_class.folder / "submissions (1)")
    result = graded_class.grade(paths=["submissions (1)"])
    assert result.output.count("as before") == 2
    assert {row[4] for row in graded_class.read_csv("grades.csv")[1:]} == {"1"}
    page = (graded_class.folder / "grades" / "feedback" / "Ann_Smith.html").read_text()
    assert page.count("<p>00_start_here.ipynb</p>") == 1


def test_same_file_name_graded_from_two_folders_counts_for_two_learners(tmp_path: Path) -> None:
    """Both files have the same relative path, `00.ipynb`."""
    graded_class = GradedClass(tmp_path)
    for name, solved in (("ann", 3), ("bo", 5)):
        graded_class.submit(f"{name}/00.ipynb", solved)
        graded_class.grade(paths=["00.ipynb"], subfolder=f"class/{name}")
    assert {row[0] for row in graded_class.read_csv("grades.csv")[1:]} == {"ann", "bo"}


def test_unattributed_files_with_same_name_get_separate_grades() -> None:
    files = [
        Submission("00.ipynb", place=f"../{n}/00.ipynb", results=make_results("00", n), content=str(n))
        for n in (3, 5)
    ]
    grades = compute_final_grades(LearnerIndex(files), Assignments(), Adjustments())
    assert [(item.learner.name, item.points) for item in grades] == [
        ("00.ipynb (../3/00.ipynb)", 3),
        ("00.ipynb (../5/00.ipynb)", 5),
    ]


def test_stored_duplicate_attempt_is_dropped(tmp_path: Path) -> None:
    """A regraded file's old grades are stored as an attempt with the same timestamp."""
    submission = Submission(
        "class/ann/00.ipynb", student="ann", results=make_results("00", 4), handed_in="2026-01-01T10:00:00"
    )
    older = {
        "lesson": "00",
        "handed_in": submission.handed_in,
        "of": 6,
        "exercises": {f"00.{n}": 1 for n in range(1, 7)},
    }
    stored = {**submission.as_dict(), "earlier": [older]}
    for name in ("content", "late", "graded", "place", "feedback", "newer"):
        del stored[name]
    (tmp_path / "grades.json").write_text(json.dumps([stored]))
    assert [
        (each.points, each.attempt_count)
        for each in compute_final_grades(
            LearnerIndex(GradeStore(tmp_path).all_submissions()), Assignments(), Adjustments()
        )
    ] == [(4, 1)]


@pytest.mark.extended
def test_cache_lookup_in_large_class_computes_one_digest_per_file(tmp_path: Path) -> None:
    """A file is compared only with the files of the same learner."""
    grades = GradeStore(tmp_path)
    grades._next_write = float("inf")
    digest_calls: list[str] = []
    for number in range(3000):
        grades.add(
            Submission(f"{number}.ipynb", student=f"S{number}", results=make_results("00", 1)[:1], digest="x")
        )
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(grade_store, "grading_digest", lambda *_: digest_calls.append("") or "")
        for number in range(3000):
            grades.find_unchanged(f"new/{number}.ipynb", b"", Submitter(f"S{number}"))
    assert len(digest_calls) == 3000
    assert os.path.relpath("0.ipynb", tmp_path) == grades.all_submissions()[0].place

"""Tests of the files that grades are stored in and exported to, without the command line."""

import csv
import json
from pathlib import Path

import pytest

from aurora_lab.grader.grade import Result
from aurora_lab.grader.report import Submission
from aurora_lab.grader.submissions.adjustments import Adjustments
from aurora_lab.grader.submissions.assignments import LAST_ATTEMPT, AssignmentOptions, Assignments
from aurora_lab.grader.submissions.autograder import write_autograder_results
from aurora_lab.grader.submissions.feedback import write_feedback_pages
from aurora_lab.grader.submissions.grade_store import GradeStore, GradeStoreError, grading_digest
from aurora_lab.grader.submissions.gradebook import write_gradebook, write_grades_csv
from aurora_lab.grader.submissions.gradebook_columns import assign_columns
from aurora_lab.grader.submissions.learners import LearnerIndex
from aurora_lab.grader.submissions.roster import RosterError, Submitter, read_roster
from aurora_lab.grader.submissions.scoring import compute_final_grades

CANVAS = """\
Student,ID,SIS User ID,SIS Login ID,Section,Lesson 05 (98765),Current Score
    Points Possible,,,,,10,(read only)
"Smith, Ann",4711,s1,asmith,A,,
"Müller, Jörg",4712,s2,jmueller,A,3,
"=2+5, Bo",4713,s3,bo,A,,
"""
MOODLE = "First name;Last name;ID number;Email address\nAnn;Smith;77;ann@example.org\nJörg;Müller;78;jm@example.org\n"


def make_submission(
    name: str, student: str, points: int, submitted_at: str = "2026-01-01", identifier: str = ""
) -> Submission:
    results = [
        Result(
            "x",
            f"05.{n} T",
            "05",
            "exercise",
            f"05.{n}",
            n <= points,
            "",
            "",
            "",
            "",
            int(n <= points),
            1,
            (),
        )
        for n in (1, 2, 3)
    ]
    return Submission(name, "", results, "", student, identifier, submitted_at, f"digest-{name}-{points}")


def test_canvas_gradebook_gets_best_or_last_attempt_and_keeps_other_cells(tmp_path: Path) -> None:
    (tmp_path / "canvas.csv").write_text(CANVAS, encoding="utf-8-sig")
    roster = read_roster(tmp_path / "canvas.csv")
    submissions = [
        make_submission("1", "smithann", 2, identifier="4711"),
        make_submission("2", "muellerjoerg", 1),
        make_submission("3", "muellerjoerg", 3, "2025-12-31"),
        make_submission("4", "nobody", 3),
    ]
    assignments = Assignments()
    assign_columns(roster, assignments, ["05"], AssignmentOptions())
    grades = compute_final_grades(LearnerIndex(submissions, roster), assignments, Adjustments())
    write_gradebook(tmp_path / "back.csv", roster, grades, assignments, ["05"], adjustments=Adjustments())
    lines = list(csv.reader((tmp_path / "back.csv").read_text(encoding="utf-8-sig").splitlines()))
    assert lines[0] == CANVAS.splitlines()[0].split(",")
    assert [line[5] for line in lines[1:]] == ["10", "6.67", "3", ""]
    assert lines[4][0] == "=2+5, Bo"
    assert [item.learner.name for item in grades if item.learner.row is None] == ["nobody"]
    assignments.get("05").attempt = LAST_ATTEMPT
    last = compute_final_grades(LearnerIndex(submissions, roster), assignments, Adjustments())
    assert {item.learner.name: (item.attempt.points, item.attempt_count) for item in last}[
        "Müller, Jörg"
    ] == (
        1,
        2,
    )


@pytest.mark.parametrize("encoding", ["utf-8", "cp1252", "utf-16"])
def test_moodle_roster_gets_new_lesson_column_in_original_encoding(tmp_path: Path, encoding: str) -> None:
    (tmp_path / "moodle.csv").write_text(MOODLE, encoding=encoding)
    roster = read_roster(tmp_path / "moodle.csv")
    assert [roster.find_row(Submitter(name)) for name in ("Jörg Müller", "ann", "smith ann", "ann lee")] == [
        1,
        0,
        0,
        None,
    ]
    assignments = Assignments()
    assign_columns(roster, assignments, ["05"], AssignmentOptions())
    grades = compute_final_grades(
        LearnerIndex([make_submission("1", "ann", 2)], roster), assignments, Adjustments()
    )
    write_gradebook(tmp_path / "back.csv", roster, grades, assignments, ["05"], adjustments=Adjustments())
    lines = (tmp_path / "back.csv").read_text(encoding=encoding).splitlines()
    assert [line.rpartition(";")[2] for line in lines] == ["05 Hands-on with psql", "4,67", ""]


def test_empty_missing_or_xlsx_roster_raises_roster_error(tmp_path: Path) -> None:
    (tmp_path / "empty.csv").write_text("Name\n")
    (tmp_path / "class.xlsx").write_bytes(b"PK\x03\x04")
    for name, message in {
        "empty.csv": "lists no learners",
        "none.csv": "cannot be read",
        "class.xlsx": "as CSV",
    }.items():
        with pytest.raises(RosterError, match=message):
            read_roster(tmp_path / name)


def test_grade_store_reuses_unchanged_grades_and_keeps_earlier_attempts(tmp_path: Path) -> None:
    first = GradeStore(tmp_path)
    for name in ("ann", "bo"):
        first.add(
            Submission(
                name, "", make_submission(name, name, 1).results, digest=grading_digest(name.encode(), "05")
            )
        )
    first.save()
    second = GradeStore(tmp_path)
    cached = second.find_unchanged("ann", b"ann", Submitter(""))
    assert cached is not None
    assert cached.points == 1
    assert second.find_unchanged("ann", b"changed", Submitter("")) is None
    assert GradeStore(tmp_path, regrade=True).find_unchanged("ann", b"ann", Submitter("")) is None
    second.add(make_submission("ann", "ann", 3))
    second.save()
    stored = {item.name: item for item in GradeStore(tmp_path).all_submissions()}
    assert {name: item.points for name, item in stored.items()} == {"ann": 3, "bo": 1}
    assert [attempt.points for attempt in stored["ann"].earlier] == [1]
    assert [
        item.attempt_count
        for item in compute_final_grades(LearnerIndex([stored["ann"]]), Assignments(), Adjustments())
    ] == [2]
    (tmp_path / "grades.json").write_text("{")
    with pytest.raises(GradeStoreError, match="remove that file"):
        GradeStore(tmp_path)


def test_grade_store_reads_format_of_first_release(tmp_path: Path) -> None:
    stored = make_submission("ann", "", 2).as_dict()
    for name in ("student", "student_id", "handed_in", "digest", "earlier"):
        del stored[name]
    (tmp_path / "grades.json").write_text(json.dumps([stored]))
    assert [submission.points for submission in GradeStore(tmp_path).all_submissions()] == [2]


def test_hostile_learner_name_is_escaped_in_feedback_page_and_csv(tmp_path: Path) -> None:
    hostile = '=HYPERLINK("x")<script>'
    submission = make_submission("05.ipynb", hostile, 1)
    learners = LearnerIndex([submission, make_submission("b", "Ann", 2)])
    write_feedback_pages(
        tmp_path, learners, compute_final_grades(learners, Assignments(), Adjustments()), Assignments(), ()
    )
    (page,) = (path.read_text(encoding="utf-8") for path in tmp_path.glob("*.html") if path.stem != "Ann")
    assert "<script" not in page
    assert "1 of 3 points" in page
    write_grades_csv(
        tmp_path / "grades.csv",
        compute_final_grades(LearnerIndex([submission]), Assignments(), Adjustments()),
    )
    lines = list(csv.reader((tmp_path / "grades.csv").read_text(encoding="utf-8-sig").splitlines()))
    assert lines[1] == [f"'{hostile}", "05", "05.1", "1", "1"]


def test_autograder_results_follow_classroom50_and_gradescope_schemas(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    for name, value in {"CLASSROOM": "c", "OWNER": "ann", "SUBMISSION_TAG": "submit/1"}.items():
        monkeypatch.setenv(name, value)
    result = json.loads(write_autograder_results("classroom50", [make_submission("a", "ann", 2)]).read_text())
    assert (result["schema"], result["owner"], result["score"], result["max-score"]) == (
        *("classroom50/result/v1", "ann"),
        *(2, 3),
    )
    assert [test["passed"] for test in result["tests"]] == [True, True, False]
    results = json.loads(write_autograder_results("gradescope", [make_submission("a", "ann", 2)]).read_text())
    assert (results["score"], [test["max_score"] for test in results["tests"]]) == (2, [1, 1, 1])

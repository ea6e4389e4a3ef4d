"""Tests the whole results file of each autograder platform."""

import json
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

import pytest

from aurora_lab.grader.grade import Result
from aurora_lab.grader.report import Submission
from aurora_lab.grader.submissions import autograder
from aurora_lab.grader.submissions.assignments import Assignments

SOLVED = Result("x", "01.1 Crash", "01", "exercise", "01.1", True, "", "Crashed.", "A crash.", "", 2, 2, ())
OPTIONAL = replace(SOLVED, item="01.2 Script", exercise="01.2")
FAILED = Result(
    "x", "01.4 Add", "01", "exercise", "01.4", False, "gone", "Gone.", "There.", "Add it.", 0, 3, ()
)
SUBMISSIONS = [
    Submission("lesson 5.ipynb", results=[SOLVED, OPTIONAL, FAILED]),
    Submission("worse.ipynb", results=[FAILED]),
    Submission("empty.ipynb", trouble="It is empty."),
]
MISMATCH = (
    "Is this the right file? Its name suggests lesson 05, but it contains lesson 01, "
    "so it was graded as lesson 01."
)
EXERCISES = [
    ("01.1 Crash", True, 2, 2, "Crashed."),
    ("01.2 Script", True, 0, 0, "Crashed.\nThis exercise doesn't count."),
    ("01.4 Add", False, 0, 3, "Gone.\nThere.\nAdd it."),
]
FIELDS_BY_VARIABLE = {
    "CLASSROOM": "classroom",
    "ASSIGNMENT": "assignment",
    "ASSIGNMENT_TYPE": "assignment_type",
    "OWNER": "owner",
    "SUBMISSION_TAG": "submission",
    "COMMIT_URL": "commit",
    "RELEASE_URL": "release",
    "REVIEW_URL": "review",
}
DEFAULTS = dict.fromkeys(FIELDS_BY_VARIABLE.values(), "") | {"assignment_type": "individual"}


@pytest.fixture
def write(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(autograder, "autograder_results_path", lambda platform: Path(f"{platform}.json"))
    for name in (*FIELDS_BY_VARIABLE, "USERNAME"):
        monkeypatch.delenv(name, raising=False)
    return lambda *arguments: json.loads(autograder.write_autograder_results(*arguments).read_text())


@pytest.mark.parametrize(
    ("variables", "fields"),
    [
        ({}, DEFAULTS),
        ({"USERNAME": "ann", "COMMIT_URL": "c"}, DEFAULTS | {"owner": "ann", "commit": "c", "review": "c"}),
        (
            {name: name for name in (*FIELDS_BY_VARIABLE, "USERNAME")},
            {field: name for name, field in FIELDS_BY_VARIABLE.items()},
        ),
    ],
)
def test_classroom50_gets_the_best_notebook_and_the_submissions_identity(
    write, monkeypatch, variables, fields
):
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    before = datetime.now(UTC).replace(microsecond=0)
    report = write("classroom50", SUBMISSIONS)
    assert before <= datetime.strptime(report.pop("datetime"), "%Y-%m-%dT%H:%M:%S%z") <= datetime.now(UTC)
    notes = [
        ("lesson 5.ipynb", False, 0, 0, MISMATCH),
        ("empty.ipynb", False, 0, 0, "Not graded. It is empty."),
    ]
    keys = ("test-name", "passed", "score", "max-score", "output")
    tests = [dict(zip(keys, row, strict=True)) for row in (*EXERCISES, *notes)]
    assert report == {"schema": "classroom50/result/v1", **fields, "score": 2, "max-score": 5, "tests": tests}


def test_gradescope_gets_the_best_notebook_with_the_notes_above_it(write):
    assert write("gradescope", SUBMISSIONS) == {
        "score": 2,
        "output": f"empty.ipynb: not graded. It is empty.\nlesson 5.ipynb: {MISMATCH}\n"
        "lesson 5.ipynb: 2 of 5 points (optional: 2 of 2)",
        "tests": [
            {"name": name, "score": score, "max_score": maximum, "output": output, "output_format": "text"}
            | {"status": "passed" if passed else "failed"}
            for name, passed, score, maximum, output in EXERCISES
        ],
    }


def test_assigned_lesson_that_is_missing_adds_to_the_maximum(write):
    assigned = [Assignments().get(lesson) for lesson in ("00", "01")]
    report = write("gradescope", [Submission("mine.ipynb", results=[SOLVED])], assigned)
    assert report["output"] == "mine.ipynb: 2 of 2 points\nlesson 00: 0 of 6 points"
    missing = {"score": 0, "max_score": 1, "status": "failed", "output_format": "text"}
    missing["output"] = "No notebook of this lesson was graded."
    assert report["tests"][1:] == [{"name": f"00.{number}", **missing} for number in range(1, 7)]


@pytest.mark.parametrize("submissions", [[], [Submission("empty.ipynb", trouble="It is empty.")]])
def test_maximum_is_the_lessons_even_if_nothing_was_graded(write, submissions):
    report = write("classroom50", submissions, [Assignments().get("00")])
    assert (report["score"], report["max-score"]) == (0, 6)


def test_best_notebook_has_the_largest_share_and_then_the_most_optional_points(write):
    submissions = [
        Submission("best", results=[SOLVED, OPTIONAL]),
        Submission("same share", results=[SOLVED]),
        Submission("more points", results=[replace(SOLVED, points=9, of=9), FAILED]),
        Submission("nothing counts", results=[OPTIONAL]),
    ]
    assert write("gradescope", submissions)["output"].startswith("best: ")

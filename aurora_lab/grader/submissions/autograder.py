"""Writes the results file for a platform whose autograder runs aurora-lab on one learner's submission.

    Classroom 50   result.json in the current folder; environment variables identify the learner and submission
    Gradescope     /autograder/results/results.json

Outside the platform, both files go into the current folder. Both platforms read the file only after exit code 0, so
the learner's mistakes are reported in the file. If a lesson has several notebooks, the best one counts. An exercise
that doesn't count is listed with 0 of 0 points.

Neither format can express "no score". So no file is written if the grader itself fails, as on an overloaded machine.
"""

import json
import os
from collections.abc import Callable, Mapping, Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from aurora_lab.grader.grade import Result
from aurora_lab.grader.lesson_info import max_points_by_exercise
from aurora_lab.grader.report import Submission
from aurora_lab.grader.submissions.assignments import Assignment


def _list_results(submissions: Sequence[Submission]) -> list[tuple[Submission, Result]]:
    """Leave out what neither counts nor was answered, because the platforms would show it as failed."""
    return [
        (submission, result)
        for submission in submissions
        for result in submission.results
        if result.answered or submission.counts(result)
    ]


def _classroom50_report(submissions: Sequence[Submission]) -> dict[str, Any]:
    tests: list[dict[str, Any]] = [
        {
            "test-name": result.item,
            "passed": result.passed,
            "score": result.points * submission.counts(result),
            "max-score": result.of * submission.counts(result),
            "output": _format_result(submission, result),
        }
        for submission, result in _list_results(submissions)
    ]
    tests += [
        {
            "test-name": submission.name,
            "passed": False,
            "score": 0,
            "max-score": 0,
            "output": note,
        }
        for submission in submissions
        for note in _submission_notes(submission)
    ]
    commit = os.getenv("COMMIT_URL", "")
    return {
        "schema": "classroom50/result/v1",
        "classroom": os.getenv("CLASSROOM", ""),
        "assignment": os.getenv("ASSIGNMENT", ""),
        "assignment_type": os.getenv("ASSIGNMENT_TYPE") or "individual",
        "owner": os.getenv("OWNER") or os.getenv("USERNAME", ""),
        "submission": os.getenv("SUBMISSION_TAG", ""),
        "commit": commit,
        "release": os.getenv("RELEASE_URL", ""),
        "review": os.getenv("REVIEW_URL") or commit,
        "datetime": datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ"),
        "score": sum(test["score"] for test in tests),
        "max-score": sum(test["max-score"] for test in tests),
        "tests": tests,
    }


def _gradescope_report(submissions: Sequence[Submission]) -> dict[str, Any]:
    tests: list[dict[str, Any]] = [
        {
            "name": result.item,
            "score": result.points * submission.counts(result),
            "max_score": result.of * submission.counts(result),
            "status": "passed" if result.passed else "failed",
            "output": _format_result(submission, result),
            "output_format": "text",
        }
        for submission, result in _list_results(submissions)
    ]
    errors = [
        f"{submission.name}: not graded. {submission.trouble}"
        for submission in submissions
        if submission.trouble
    ]
    notes = [
        f"{submission.name}: {note}"
        for submission in submissions
        if not submission.trouble
        for note in _submission_notes(submission)
    ]
    notes += [
        f"{submission.name}: {submission.format_score()}" for submission in submissions if submission.results
    ]
    output = "\n".join([*errors, *notes])
    return {"score": sum(test["score"] for test in tests), "output": output, "tests": tests}


AUTOGRADER_FORMATS: Mapping[str, tuple[Path, Callable[[Sequence[Submission]], dict[str, Any]]]] = {
    "classroom50": (Path("result.json"), _classroom50_report),
    "gradescope": (Path("/autograder/results/results.json"), _gradescope_report),
}


def autograder_results_path(platform: str) -> Path:
    path = AUTOGRADER_FORMATS[platform][0]
    return path if path.parent.is_dir() else Path(path.name)  # not running on the platform


def write_autograder_results(
    platform: str, submissions: Sequence[Submission], assigned: Sequence[Assignment] = ()
) -> Path:
    """Write the platform's results file and return its path. Raise OSError."""
    path = autograder_results_path(platform)
    build_report = AUTOGRADER_FORMATS[platform][1]
    submissions = submissions or [
        Submission("notebook", trouble="No lesson notebook was found. Hand in the .ipynb file.")
    ]
    graded = {submission.lesson for submission in submissions}
    submissions = [*submissions, *(_as_missing(item) for item in assigned if item.lesson not in graded)]
    path.write_text(
        json.dumps(build_report(_select_submissions(submissions)), indent=1) + "\n",
        encoding="utf-8",
    )
    return path


def _select_submissions(submissions: Sequence[Submission]) -> list[Submission]:
    """Return the best submission of each lesson, and those that couldn't be graded."""
    best = {
        submission.lesson: submission for submission in sorted(submissions, key=_rank) if submission.results
    }
    return [
        submission
        for submission in submissions
        if submission.trouble or submission is best.get(submission.lesson)
    ]


def _rank(submission: Submission) -> tuple[float, int]:
    """Order attempts as the gradebook does: editions may differ in their maximum."""
    counted = submission.only_counted
    return counted.points / (counted.max_points or 1), submission.points


def _as_missing(assignment: Assignment) -> Submission:
    """Return a submission with 0 points, so that a lesson that wasn't handed in is part of the maximum."""
    name = f"lesson {assignment.lesson}"
    results = [
        Result(
            notebook=name,
            item=exercise,
            lesson=assignment.lesson,
            kind="exercise",
            exercise=exercise,
            passed=False,
            name="",
            seen="No notebook of this lesson was graded.",
            expected="",
            explanation="",
            points=0,
            of=points,
            cells=(),
            answered=False,
        )
        for exercise, points in max_points_by_exercise(assignment.lesson).items()
    ]
    return Submission(name, results=results, rule=assignment.rule)


def _format_result(submission: Submission, result: Result) -> str:
    remark = "" if submission.counts(result) else "This exercise doesn't count."
    expected = "" if result.passed else result.expected
    return "\n".join(filter(None, [result.seen, expected, result.explanation, result.note, remark]))


def _submission_notes(submission: Submission) -> list[str]:
    """Return the messages for the learner that concern the whole notebook."""
    if submission.trouble:
        return [f"Not graded. {submission.trouble}"]
    return [f"Is this the right file? {submission.mismatch_warning}"] if submission.mismatch_warning else []

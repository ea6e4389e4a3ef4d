"""The file that a platform reads after its autograder, which has one learner's submission and runs us on it.

    Classroom 50   result.json in the current folder; the environment says who handed in, and what
    Gradescope     /autograder/results/results.json

Elsewhere, where one tries it, both go into the current folder. Both take a file only from a program that ends with exit
code 0, so what a learner did wrong stands in the file. Of several notebooks of one lesson, the best counts.

Neither file can say "no score". So if the grader itself has failed, as on a machine that is too busy, there is no file.
"""

from __future__ import annotations

import json
import os
from collections.abc import Callable, Mapping, Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from aurora_lab.grader.grade import Result
from aurora_lab.grader.lessons import extras_of
from aurora_lab.grader.report import Submission


def _classroom50(submissions: Sequence[Submission], environ: Mapping[str, str]) -> dict[str, Any]:
    tests: list[dict[str, Any]] = [
        {
            "test-name": result.item,
            "passed": result.passed,
            "score": result.points,
            "max-score": result.of,
            "output": _told(result),
        }
        for submission in submissions
        for result in submission.results
    ]
    tests += [
        {
            "test-name": item.name,
            "passed": False,
            "score": 0,
            "max-score": 0,
            "output": note,
        }
        for item in submissions
        for note in _notes(item)
    ]
    commit = environ.get("COMMIT_URL", "")
    return {
        "schema": "classroom50/result/v1",
        "classroom": environ.get("CLASSROOM", ""),
        "assignment": environ.get("ASSIGNMENT", ""),
        "assignment_type": environ.get("ASSIGNMENT_TYPE") or "individual",
        "owner": environ.get("OWNER") or environ.get("USERNAME", ""),
        "submission": environ.get("SUBMISSION_TAG", ""),
        "commit": commit,
        "release": environ.get("RELEASE_URL", ""),
        "review": environ.get("REVIEW_URL") or commit,
        "datetime": datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ"),
        "score": sum(item.points for item in submissions),
        "max-score": sum(item.of for item in submissions),
        "tests": tests,
    }


def _gradescope(submissions: Sequence[Submission], _environ: Mapping[str, str]) -> dict[str, Any]:
    tests = [
        {
            "name": result.item,
            "score": result.points,
            "max_score": result.of,
            "status": "passed" if result.passed else "failed",
            "output": _told(result),
            "output_format": "text",
        }
        for submission in submissions
        for result in submission.results
    ]
    troubles = [f"{item.name}: not graded. {item.trouble}" for item in submissions if item.trouble]
    notes = [f"{item.name}: {note}" for item in submissions if not item.trouble for note in _notes(item)]
    notes += [
        f"{item.name}: {item.points} of {item.of} points{item.breakdown}"
        for item in submissions
        if item.breakdown
    ]
    output = "\n".join([*troubles, *notes])
    return {"score": sum(item.points for item in submissions), "output": output, "tests": tests}


PLATFORMS: Mapping[str, tuple[Path, Callable[[Sequence[Submission], Mapping[str, str]], dict[str, Any]]]] = {
    "classroom50": (Path("result.json"), _classroom50),
    "gradescope": (Path("/autograder/results/results.json"), _gradescope),
}


def platforms_file(platform: str) -> Path:
    path = PLATFORMS[platform][0]
    return path if path.parent.is_dir() else Path(path.name)  # tried outside of the platform


def write_platforms_file(platform: str, submissions: Sequence[Submission]) -> Path:
    """Write a platform's file; returns its path. Raises OSError."""
    path, form = platforms_file(platform), PLATFORMS[platform][1]
    submissions = submissions or [Submission("notebook", trouble="There is no notebook of a lesson.")]
    path.write_text(json.dumps(form(_counting(submissions), os.environ), indent=1) + "\n", encoding="utf-8")
    return path


def _counting(submissions: Sequence[Submission]) -> list[Submission]:
    """The best submission of each lesson, and those that couldn't be graded."""
    best = {item.lesson: item for item in sorted(submissions, key=lambda item: item.points) if item.results}
    return [item for item in submissions if item.trouble or item is best.get(item.lesson)]


def _told(result: Result) -> str:
    extra = "This exercise is an extra." if result.exercise in extras_of(result.lesson) else ""
    expected = "" if result.passed else result.expected
    return "\n".join(filter(None, [result.seen, expected, result.explanation, extra]))


def _notes(item: Submission) -> list[str]:
    """What a learner should know of a whole notebook."""
    notes = [f"Not graded. {item.trouble}"] if item.trouble else []
    return notes + ([f"Is this the right file? {item.mismatch}"] if item.mismatch else [])

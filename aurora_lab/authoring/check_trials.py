"""Tries a lesson's checks with the grader: on its wrong answers, and on the solution from before its last change."""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from aurora_lab.course.exercises import Lesson
from aurora_lab.grader.grade import GradeError, GradeOptions, Result, grade_batch
from aurora_lab.grader.sandbox.base import LIMITS_ONLY

CELL_TIMEOUT_SECONDS = 120
OPTIONS = GradeOptions(sandbox=LIMITS_ONLY, scale=50.0, cell_timeout_seconds=CELL_TIMEOUT_SECONDS)
"""The code is the author's own, so it needs no sandbox."""


def try_wrong_answers(solved: Path, lesson: Lesson) -> Iterator[str]:
    """Yield a message for each wrong or empty answer that its check misjudges, and each solution that it fails."""
    try:
        results = _grade(solved, replace(OPTIONS, prove=True))
    except GradeError as error:
        yield f"{solved}: the wrong answers could not be tried. {error}"
        return
    for result in results:
        if result.kind != "exercise" and result.note:
            yield f"{lesson[result.exercise].location}: {result.note}"
        elif result.kind == "exercise" and not result.passed:
            yield f"{lesson[result.exercise].location}: in the grader, the solution fails {_describe(result)}"


def try_previous_solution(previous: Path, lesson: Lesson) -> Iterator[str]:
    """Yield a warning for each point that learners with the lesson's previous version would lose."""
    advice = f"Make the check accept both versions. If no learner has the previous one, delete {previous}."
    try:
        for result in _grade(previous, OPTIONS):
            if not result.passed:
                location = lesson[result.exercise].location if result.exercise else previous
                yield f"{location}: warning: the previous edition's solution now fails {_describe(result)}\n  {advice}"
    except GradeError as error:
        yield f"{previous}: warning: the previous edition's solution can't be graded. {error}\n  {advice}"


def _grade(notebook: Path, options: GradeOptions) -> list[Result]:
    batch = grade_batch([notebook], options)
    if not batch.results[0]:
        raise GradeError(f"The grader didn't finish:\n{batch.output[-2000:]}")
    return batch.results[0]


def _describe(result: Result) -> str:
    return " ".join([f"{result.item}:", result.error or result.seen, *result.cells])

"""Tries a lesson's checks with the grader: on its wrong answers, and on the solution from before its last change."""

from collections.abc import Iterator
from pathlib import Path

from aurora_lab.course.exercises import Lesson
from aurora_lab.grader.grade import GradeError, GradeOptions, grade_batch

CELL_TIMEOUT_SECONDS = 120


def try_checks(solved: Path, lesson: Lesson, *, prove: bool) -> Iterator[str]:
    """Yield a message for each solution that fails and, with `prove`, each wrong or empty answer that is misjudged."""
    # The code is the author's own, so it needs no sandbox.
    options = GradeOptions(
        sandbox="limits", scale=50.0, cell_timeout_seconds=CELL_TIMEOUT_SECONDS, prove=prove
    )
    try:
        batch = grade_batch([solved], options)
    except GradeError as error:
        yield f"{solved}: {error}"
        return
    if not batch.results[0]:
        yield f"{solved}: the grader didn't finish.\n{batch.output}"
    for result in batch.results[0]:
        location = lesson[result.exercise].location if result.exercise else solved
        if result.kind != "exercise":
            if result.note:
                yield f"{location}: {result.note}"
        elif not result.passed:
            yield " ".join([f"{location}: the solution fails {result.item}: {result.seen}", *result.cells])

"""The pytest items of a graded notebook: exercises, known wrong answers, trailing cells and unreadable files."""

import json
from collections.abc import Iterable
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Protocol, cast

import pytest

from aurora_lab.common.atomic_write import write_atomically
from aurora_lab.course.checking.verdicts import CHECK_CRASHED, REGION_GONE, Verdict
from aurora_lab.course.exercises import Exercise, Wrong
from aurora_lab.course.formats.answers import CodeCell, ExerciseBlock
from aurora_lab.grader.kernel import sanitize_line
from aurora_lab.grader.lesson_info import extra_exercise_ids
from aurora_lab.grader.stash_keys import REPORT_KEY

CELL_FAILED = "cell-failed"
WRONG_ANSWER_PASSED = "wrong-answer-passed"
UNREADABLE = "not-a-notebook"
UNTOUCHED = "untouched"
BY_CHECKPOINT = "by-checkpoint"
WRONG_ANSWER_ROLE = "wrong answer"
NO_ANSWER = "no-answer"
NO_ANSWER_MESSAGE = "Not answered."
EXPECTED_NO_ERROR = "Cells that run without an error."


class CellAbortedError(Exception):
    """A cell didn't finish: it timed out, printed too much or lost its kernel. `name` is the verdict's name."""

    def __init__(self, name: str, message: str) -> None:
        super().__init__(message)
        self.name = name


class ExerciseFailedError(Exception):
    """An item didn't get the verdict that it needs to pass."""

    def __init__(self, verdict: Verdict, failures: list[str], note: str = "") -> None:
        super().__init__(verdict.name)
        self.verdict = verdict
        self.failures = failures
        self.note = note


class GraderFailedError(Exception):
    """The grader itself has failed, so the answer may be right or wrong."""


def _aborted_verdict(exercise: Exercise, error: CellAbortedError) -> Verdict:
    return Verdict(exercise.id, False, error.name, str(error), "Cells that finish normally.")


@dataclass(frozen=True, slots=True)
class Outcome:
    """The result of one try at an exercise. See `Result` for the fields."""

    verdict: Verdict
    failures: list[str]
    in_doubt: bool = False
    error: str = ""
    answered: bool = True
    note: str = ""


class NotebookRunner(Protocol):
    """The interface of a notebook's collector that its items use."""

    load_error: str
    first_unsolved: str
    in_doubt: bool
    given_cell_failed: bool

    def judge(self, item: ExerciseItem) -> Outcome:
        """Return the best outcome of the item's exercise, from as many runs of the notebook as that takes."""

    def reset_to_solved_state(self, block: ExerciseBlock) -> bool:
        """Start a new region and run the solved lesson up to `block`. Return whether that succeeded."""

    def explain_missing_retry(self) -> str:
        """Return what the learner and the teacher should know after `reset_to_solved_state` has returned False."""

    def run_trailing_cells(self, block: ExerciseBlock) -> list[str]:
        """Run the cells after the last check, unless that has been done, and return their failures."""

    def prepare_block(self, block: ExerciseBlock) -> list[str]:
        """Run the cells before the block's answer once, and return their failures. Raise CellAbortedError."""

    def run_cells(self, cells: Iterable[CodeCell]) -> list[str]:
        """Run cells in order, and return an error line for each one that failed."""

    def check_exercise(self, exercise: Exercise, *, wait: bool = False) -> Verdict:
        """Run the exercise's check. With `wait`, retry it until the operations in progress have finished."""

    def grader_error(self) -> str:
        """Return an error in this region that isn't the learner's fault, or "" if there is none."""

    def record_result(self, result: dict[str, Any]) -> None:
        """Add a result to the report."""


def try_trailing_cells(notebook: NotebookRunner, block: ExerciseBlock) -> list[str]:
    try:
        return notebook.prepare_block(block)
    except CellAbortedError as error:
        return [str(error)]


def save_report(config: pytest.Config) -> None:
    """Write the report as it is now, in case the process crashes or is killed later."""
    if (path := config.option.grade_report) is not None:
        write_atomically(path, json.dumps(config.stash[REPORT_KEY], indent=1))


class _GradedItem(pytest.Item):
    """Base class for items that get a verdict and add a result to the report."""

    @property
    def notebook(self) -> NotebookRunner:
        return cast("NotebookRunner", self.parent)

    def report(self, outcome: Outcome, *, kind: str, max_points: int) -> None:
        verdict = outcome.verdict
        sanitized = {
            name: sanitize_line(text) for name, text in verdict.as_dict().items() if isinstance(text, str)
        }
        result = {
            **verdict.as_dict(),
            **sanitized,
            "kind": kind,
            "points": max_points if verdict.passed else 0,
            "of": max_points,
            "cells": outcome.failures,
            "in_doubt": outcome.in_doubt,
            "error": sanitize_line(outcome.error),
            "answered": outcome.answered,
            "note": outcome.note,
        }
        self.notebook.record_result({"item": self.name, **result})
        save_report(self.config)

    def repr_failure(self, excinfo: pytest.ExceptionInfo[BaseException], style: Any = None) -> str:
        """Format what was seen and expected, without a traceback."""
        error = excinfo.value
        if isinstance(error, GraderFailedError):
            return f"{self.name}: not graded. {sanitize_line(str(error))}"
        if not isinstance(error, ExerciseFailedError):
            return str(super().repr_failure(excinfo, style))
        verdict = error.verdict
        lines = [f"{self.name}: {verdict.name}", f"  seen:     {sanitize_line(verdict.seen)}"]
        lines += [f"  expected: {verdict.expected}"] if verdict.expected else []
        lines += [f"  why:      {verdict.explanation}"] if verdict.explanation else []
        lines += [f"  note:     {error.note}"] if error.note else []
        return "\n".join([*lines, *(f"  {failure}" for failure in error.failures)])

    def reportinfo(self) -> tuple[Path, int | None, str]:
        return self.path, None, self.name


class UnreadableNotebookItem(_GradedItem):
    """An exercise of an unreadable submission, or the whole submission if its lesson is unknown or retired."""

    def __init__(self, *, exercise: Exercise | None, **kwargs: Any) -> None:
        super().__init__(**kwargs)
        self.exercise = exercise

    def runtest(self) -> None:
        """Report 0 points and fail."""
        identifier, max_points = (self.exercise.id, self.exercise.points) if self.exercise else ("", 0)
        verdict = Verdict(
            identifier,
            False,
            UNREADABLE,
            sanitize_line(self.notebook.load_error),
            "A notebook of this lesson, as Jupyter saves it.",
        )
        self.report(Outcome(verdict, []), kind="exercise", max_points=max_points)
        raise ExerciseFailedError(verdict, [])


class ExerciseItem(_GradedItem):
    """One exercise of a submission. Failures in earlier exercises don't cost it points.

    `depends_on_earlier` says whether it needs the changes that earlier exercises make to the region. `is_skipped` says
    that it is optional, and that its answer cell has no new code. A cell elsewhere may still solve it.
    """

    def __init__(
        self,
        *,
        block: ExerciseBlock,
        exercise: Exercise,
        filled_in: bool,
        answered: bool,
        depends_on_earlier: bool = True,
        is_skipped: bool = False,
        **kwargs: Any,
    ) -> None:
        super().__init__(**kwargs)
        self.block = block
        self.exercise = exercise
        self.filled_in = filled_in
        self.answered = answered
        self.depends_on_earlier = depends_on_earlier
        self.is_skipped = is_skipped

    def runtest(self) -> None:
        """Pass if the check passes. Errors in cells are only recorded."""
        outcome = self.notebook.judge(self)
        if outcome.verdict.passed and self.filled_in:
            seen = "A checkpoint filled in this answer."
            expected = (
                "An answer that you wrote yourself. If yours is in another cell, empty the filled-in one."
            )
            outcome = replace(
                outcome, verdict=Verdict(self.exercise.id, False, BY_CHECKPOINT, seen, expected)
            )
        if self.is_skipped and not (outcome.verdict.passed or outcome.error):
            self.report(self._unanswered(), kind="exercise", max_points=self.exercise.points)
            pytest.skip("It is optional, and not answered.")
        self.report(outcome, kind="exercise", max_points=self.exercise.points)
        if outcome.error:
            raise GraderFailedError(outcome.error)
        if not outcome.verdict.passed:
            raise ExerciseFailedError(outcome.verdict, outcome.failures, outcome.note)

    def try_block(self, block: ExerciseBlock, *, answered: bool, may_retry: bool = True) -> Outcome:
        """Run a block of this exercise in the current region, and with `may_retry` also from the solved lesson."""
        notebook = self.notebook
        verdict, failures = self._run_and_check(block, answered=answered)
        can_earn_points = answered and not self.filled_in
        note = ""
        if (
            (notebook.first_unsolved or notebook.given_cell_failed)
            and self.depends_on_earlier
            and may_retry
            and can_earn_points
            and not verdict.passed
        ):
            if notebook.reset_to_solved_state(block):
                verdict, failures = self._run_and_check(block, answered=answered)
            else:
                note = notebook.explain_missing_retry()
        if verdict.passed:
            return Outcome(verdict, failures)
        error = self._grader_error(verdict, can_earn_points=can_earn_points)
        if not self._may_depend_on(notebook.first_unsolved):
            notebook.first_unsolved = self.exercise.id
        if not (answered or error):
            return self._unanswered()
        return Outcome(verdict, failures, notebook.in_doubt and can_earn_points, error, note=note)

    def _unanswered(self) -> Outcome:
        return Outcome(Verdict(self.exercise.id, False, NO_ANSWER, NO_ANSWER_MESSAGE), [], answered=False)

    def _may_depend_on(self, earlier: str) -> bool:
        """Return whether this exercise may depend on the exercise `earlier`, which may be "".

        Core exercises never depend on extras.
        """
        extras = extra_exercise_ids(self.exercise.lesson)
        return bool(earlier) and (self.exercise.id in extras or earlier not in extras)

    def _grader_error(self, verdict: Verdict, *, can_earn_points: bool) -> str:
        """Return why a failed verdict can't count as a grade, or "" if it can."""
        if not can_earn_points:
            # After an unsolved exercise, a check may crash on missing preconditions. No points were possible anyway.
            return verdict.seen if verdict.name == CHECK_CRASHED and not self.notebook.first_unsolved else ""
        return verdict.seen if verdict.name in (CHECK_CRASHED, REGION_GONE) else self.notebook.grader_error()

    def _run_and_check(self, block: ExerciseBlock, *, answered: bool) -> tuple[Verdict, list[str]]:
        """Run the answer in the current region. Return the verdict and the errors of its cells."""
        notebook = self.notebook
        notebook.in_doubt = False
        failures: list[str] = []
        try:
            failures += notebook.prepare_block(block)
            answer_failures = notebook.run_cells(block.answer)
            failures += answer_failures
            failures += notebook.run_cells(block.after_answer)
            verdict = notebook.check_exercise(self.exercise, wait=answered)
            if verdict.passed:
                failures += self._run_cells_after_check(block)
            elif block.retry_cells:
                failures += notebook.run_cells([*block.retry_cells, *block.after_answer])
                verdict = notebook.check_exercise(self.exercise, wait=True)
            if answer_failures:
                # A check's explanation assumes that the answer ran to its end.
                verdict = replace(verdict, explanation=verdict.diagnosis)
        except CellAbortedError as error:
            verdict = _aborted_verdict(self.exercise, error)
        if verdict.passed and failures and not answered:
            verdict = Verdict(self.exercise.id, False, CELL_FAILED, failures[0], EXPECTED_NO_ERROR)
        return verdict, failures

    def _run_cells_after_check(self, block: ExerciseBlock) -> list[str]:
        """Run the cells below a passed check. Later answers may need them, but their errors cost no points."""
        try:
            return self.notebook.run_cells(block.below_check)
        except CellAbortedError as error:
            return [f"the cells below the check: {error}"]


class WrongAnswerItem(_GradedItem):
    """Runs a known wrong answer, or the unanswered cell, in place of the solution."""

    def __init__(
        self, *, block: ExerciseBlock, exercise: Exercise, mistake: str, wrong: Wrong, **kwargs: Any
    ) -> None:
        super().__init__(**kwargs)
        self.block = block
        self.exercise = exercise
        self.mistake = mistake
        self.wrong = wrong

    def runtest(self) -> None:
        """Pass if the check fails with this mistake's name and the undo cell, if any, succeeds."""
        notebook = self.notebook
        wrong = self.wrong
        failures: list[str] = []
        undo_failures: list[str] = []
        try:
            failures += notebook.prepare_block(self.block)
            failures += notebook.run_cells([CodeCell(wrong.source, WRONG_ANSWER_ROLE, self.exercise.id)])
            failures += notebook.run_cells(self.block.after_answer)
            verdict = notebook.check_exercise(self.exercise)
            undo_failures += notebook.run_cells(
                [CodeCell(wrong.undo, "undo", self.exercise.id)] if wrong.undo else []
            )
        except CellAbortedError as error:
            verdict = _aborted_verdict(self.exercise, error)
        kind = UNTOUCHED if self.mistake == UNTOUCHED else "wrong"
        failures += undo_failures
        problem = self._describe_problem(verdict, failures, undo_failures)
        self.report(Outcome(verdict, failures, note=problem), kind=kind, max_points=0)
        if verdict.passed:
            verdict = Verdict(
                self.exercise.id,
                False,
                WRONG_ANSWER_PASSED,
                verdict.seen,
                f"The check fails with the mistake {self.mistake}.",
            )
        if problem:
            raise ExerciseFailedError(verdict, failures)

    def _describe_problem(self, verdict: Verdict, failures: list[str], undo_failures: list[str]) -> str:
        """Return what the lesson's author has to correct, or "" if the check has judged this answer as declared."""
        answer = "the unanswered cell" if self.mistake == UNTOUCHED else f"the wrong answer {self.mistake!r}"
        if verdict.passed:
            problem = f"passes: {verdict.seen}"
        elif verdict.name in (CHECK_CRASHED, REGION_GONE):
            problem = f"gets no verdict: {verdict.seen}"
        elif self.mistake not in (UNTOUCHED, verdict.name):
            problem = f"gets the mistake {verdict.name!r}: {verdict.seen}"
        elif undo_failures:
            problem = "can't be undone:"
        else:
            return ""
        return sanitize_line(" ".join([f"in {self.exercise.id}, {answer} {problem}", *failures]))


class TrailingCellsItem(_GradedItem):
    """The cells after the last check. They are run, but no verdict depends on them."""

    def __init__(self, *, block: ExerciseBlock, **kwargs: Any) -> None:
        super().__init__(**kwargs)
        self.block = block

    def runtest(self) -> None:
        """Pass if no cell raises an error."""
        if failures := self.notebook.run_trailing_cells(self.block):
            raise ExerciseFailedError(
                Verdict("", False, CELL_FAILED, failures[0], EXPECTED_NO_ERROR), failures
            )

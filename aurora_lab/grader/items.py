"""The items of a graded notebook: an exercise, a known wrong answer, the rest, or what cannot be read."""

from __future__ import annotations

import json
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path
from typing import Any, Protocol, cast

import pytest

from aurora_lab.course.answers import CodeCell, ExerciseBlock
from aurora_lab.course.exercises import Exercise, Wrong
from aurora_lab.course.verdicts import CHECK_CRASHED, REGION_GONE, Verdict
from aurora_lab.grader.kernel import one_line
from aurora_lab.grader.keys import REPORT
from aurora_lab.grader.lessons import extras_of

CELL_FAILED, WRONG_PASSED, UNREADABLE = "cell-failed", "wrong-answer-passed", "not-a-notebook"
UNTOUCHED = "untouched"
BY_CHECKPOINT = "by-checkpoint"
NO_ANSWER, NOT_ANSWERED = "no-answer", "Not answered."
NO_ERROR = "Cells that run without an error."


class StoppedError(Exception):
    """An exercise's cells could not be run to their end."""

    def __init__(self, name: str, sentence: str) -> None:
        super().__init__(sentence)
        self.name = name


class ExerciseFailedError(Exception):
    """An item's verdict is not the one it needs."""

    def __init__(self, verdict: Verdict, failures: list[str]) -> None:
        super().__init__(verdict.name)
        self.verdict = verdict
        self.failures = failures


class NotGradedError(Exception):
    """The grader has failed, which says nothing about the answer."""


def _stopped(exercise: Exercise, error: StoppedError) -> Verdict:
    """The verdict on an exercise whose cells had to be stopped."""
    return Verdict(exercise.id, False, error.name, str(error), "Cells that end by themselves.")


class Notebook(Protocol):
    """The parts of a notebook that items use."""

    trouble: str
    unsolved: str
    in_doubt: bool
    given_failed: bool

    def start_solved(self, block: ExerciseBlock) -> bool:
        """Go on in a new region, in the state before this block of the solved lesson. Returns whether that worked."""

    def begin(self, block: ExerciseBlock) -> list[str]:
        """Run the cells before a block's answer, once. Raises StoppedError."""

    def run_cells(self, cells: Iterable[CodeCell]) -> list[str]:
        """Run cells one after the other; returns a line for each that failed."""

    def verdict(self, exercise: Exercise, *, wait: bool = False) -> Verdict:
        """The check's current verdict; with `wait`, after the operations in progress have ended."""

    def grader_error(self) -> str:
        """What has gone wrong in this region through no fault of the learner's; empty if nothing has."""

    def keep(self, line: dict[str, Any]) -> None:
        """Keep a result for the report."""


class _Item(pytest.Item):
    """An item of a notebook: has a verdict, and a line in the report."""

    @property
    def notebook(self) -> Notebook:
        return cast("Notebook", self.parent)

    def note(
        self,
        verdict: Verdict,
        *,
        kind: str,
        points: int,
        of: int,
        failures: list[str],
        in_doubt: bool = False,
        error: str = "",
        answered: bool = True,
    ) -> None:
        told = {name: one_line(text) for name, text in verdict.as_dict().items() if isinstance(text, str)}
        line = {**verdict.as_dict(), **told, "kind": kind, "points": points, "of": of, "cells": failures}
        line |= {"in_doubt": in_doubt, "error": one_line(error), "answered": answered}
        self.notebook.keep({"item": self.name, **line})
        path = self.config.option.grade_report
        if path is not None:
            # At once, in case a later item takes the process with it.
            temporary = path.with_suffix(".new")
            temporary.write_text(json.dumps(self.config.stash[REPORT], indent=1))
            temporary.replace(path)

    def repr_failure(self, excinfo: pytest.ExceptionInfo[BaseException], style: Any = None) -> str:
        """What was seen and expected, without a traceback."""
        error = excinfo.value
        if isinstance(error, NotGradedError):
            return f"{self.name}: not graded. {one_line(str(error))}"
        if not isinstance(error, ExerciseFailedError):
            return str(super().repr_failure(excinfo, style))
        verdict = error.verdict
        lines = [f"{self.name}: {verdict.name}", f"  seen:     {one_line(verdict.seen)}"]
        lines += [f"  expected: {verdict.expected}"] if verdict.expected else []
        lines += [f"  why:      {verdict.explanation}"] if verdict.explanation else []
        return "\n".join([*lines, *(f"  {failure}" for failure in error.failures)])

    def reportinfo(self) -> tuple[Path, int | None, str]:
        return self.path, None, self.name


class UnreadableItem(_Item):
    """An exercise of an unreadable submission, or the whole submission if its lesson is unknown."""

    def __init__(self, *, exercise: Exercise | None, **named: Any) -> None:
        super().__init__(**named)
        self.exercise = exercise

    def runtest(self) -> None:
        """Never passes."""
        identifier, of = (self.exercise.id, self.exercise.points) if self.exercise else ("", 0)
        verdict = Verdict(
            identifier,
            False,
            UNREADABLE,
            one_line(self.notebook.trouble),
            "A notebook of this lesson, as Jupyter saves it.",
        )
        self.note(verdict, kind="exercise", points=0, of=of, failures=[])
        raise ExerciseFailedError(verdict, [])


class ExerciseItem(_Item):
    """One exercise of a submission. Earlier failures don't cost it points.

    `follows`: whether it needs what earlier exercises do to the region.
    """

    def __init__(
        self,
        *,
        block: ExerciseBlock,
        exercise: Exercise,
        filled_in: bool,
        answered: bool,
        follows: bool = True,
        **named: Any,
    ) -> None:
        super().__init__(**named)
        self.block = block
        self.exercise = exercise
        self.filled_in = filled_in
        self.answered = answered
        self.follows = follows

    def runtest(self) -> None:
        """Passes where the check passes. A cell that ended in an error is only noted."""
        notebook, exercise = self.notebook, self.exercise
        verdict, failures = self._try()
        may_earn = self.answered and not self.filled_in
        if (notebook.unsolved or notebook.given_failed) and self.follows and may_earn and not verdict.passed:
            if notebook.start_solved(self.block):
                verdict, failures = self._try()
            elif self._may_need(notebook.unsolved):
                verdict = _following(verdict, notebook.unsolved)
        error = "" if verdict.passed else self._grader_error(verdict, may_earn=may_earn)
        untouched = not (verdict.passed or self.answered or error)
        if not (verdict.passed or self._may_need(notebook.unsolved)):
            notebook.unsolved = exercise.id
        if untouched:
            verdict, failures = Verdict(exercise.id, False, NO_ANSWER, NOT_ANSWERED), []
        elif verdict.passed and self.filled_in:
            seen, expected = "A checkpoint filled in this answer.", "An answer of your own."
            verdict = Verdict(exercise.id, False, BY_CHECKPOINT, seen, expected)
        of = exercise.points
        self.note(
            verdict,
            kind="exercise",
            points=of if verdict.passed else 0,
            of=of,
            failures=failures,
            in_doubt=notebook.in_doubt and may_earn and not verdict.passed,
            error=error,
            answered=not untouched,
        )
        if error:
            raise NotGradedError(error)
        if not verdict.passed:
            raise ExerciseFailedError(verdict, failures)

    def _may_need(self, earlier: str) -> bool:
        """Whether it may depend on this exercise, if that is one: no core exercise depends on an extra."""
        extras = extras_of(self.exercise.lesson)
        return bool(earlier) and (self.exercise.id in extras or earlier not in extras)

    def _grader_error(self, verdict: Verdict, *, may_earn: bool) -> str:
        """Why a failed verdict is no grade; empty if it is one."""
        if not may_earn:
            # After an unsolved exercise, a check may miss what it takes for granted. Nothing could be earned anyway.
            return verdict.seen if verdict.name == CHECK_CRASHED and not self.notebook.unsolved else ""
        return verdict.seen if verdict.name in (CHECK_CRASHED, REGION_GONE) else self.notebook.grader_error()

    def _try(self) -> tuple[Verdict, list[str]]:
        """The verdict on the answer in the region as it is, and what went wrong in its cells."""
        notebook, block = self.notebook, self.block
        notebook.in_doubt = False
        failures: list[str] = []
        try:
            failures += notebook.begin(block)
            failures += notebook.run_cells([*block.answer, *block.after_answer])
            verdict = notebook.verdict(self.exercise, wait=self.answered)
            if verdict.passed:
                failures += self._go_on()
            elif block.retry_cells:
                failures += notebook.run_cells([*block.retry_cells, *block.after_answer])
                verdict = notebook.verdict(self.exercise, wait=True)
        except StoppedError as error:
            verdict = _stopped(self.exercise, error)
        if verdict.passed and failures and not self.answered:
            verdict = Verdict(self.exercise.id, False, CELL_FAILED, failures[0], NO_ERROR)
        return verdict, failures

    def _go_on(self) -> list[str]:
        """Run the cells below a check that has passed: later answers may need them, but this one has its point."""
        try:
            return self.notebook.run_cells(self.block.below_check)
        except StoppedError as error:
            return [str(error)]


def _following(verdict: Verdict, unsolved: str) -> Verdict:
    """A verdict on an exercise that wasn't tried on its own."""
    why = f"Perhaps this only follows from {unsolved}, which isn't solved."
    return replace(verdict, explanation=f"{why} {verdict.explanation}".rstrip())


class WrongItem(_Item):
    """A known wrong answer, or the answer as it was handed out, tried in the place of the solution."""

    def __init__(
        self, *, block: ExerciseBlock, exercise: Exercise, mistake: str, wrong: Wrong, **named: Any
    ) -> None:
        super().__init__(**named)
        self.block = block
        self.exercise = exercise
        self.mistake = mistake
        self.wrong = wrong

    def runtest(self) -> None:
        """Passes where the check fails with this mistake's name, and the way back works."""
        notebook, wrong = self.notebook, self.wrong
        failures: list[str] = []
        back: list[str] = []
        try:
            failures += notebook.begin(self.block)
            failures += notebook.run_cells([CodeCell(wrong.source, "wrong answer", self.exercise.id)])
            failures += notebook.run_cells(self.block.after_answer)
            verdict = notebook.verdict(self.exercise)
            back += notebook.run_cells([CodeCell(wrong.undo, "undo", self.exercise.id)] if wrong.undo else [])
        except StoppedError as error:
            verdict = _stopped(self.exercise, error)
        kind = UNTOUCHED if self.mistake == UNTOUCHED else "wrong"
        self.note(verdict, kind=kind, points=0, of=0, failures=[*failures, *back])
        if verdict.passed:
            verdict = Verdict(
                self.exercise.id, False, WRONG_PASSED, verdict.seen, f"It fails: {self.mistake}."
            )
        broken = verdict.name in (WRONG_PASSED, CHECK_CRASHED, REGION_GONE)
        if broken or back or self.mistake not in (UNTOUCHED, verdict.name):
            raise ExerciseFailedError(verdict, [*failures, *back])


class RestItem(_Item):
    """The cells after the last check: they run, and no verdict depends on them."""

    def __init__(self, *, block: ExerciseBlock, **named: Any) -> None:
        super().__init__(**named)
        self.block = block

    def runtest(self) -> None:
        """Passes where no cell ends in an error."""
        try:
            failures = self.notebook.begin(self.block)
        except StoppedError as error:
            failures = [str(error)]
        if failures:
            raise ExerciseFailedError(Verdict("", False, CELL_FAILED, failures[0], NO_ERROR), failures)

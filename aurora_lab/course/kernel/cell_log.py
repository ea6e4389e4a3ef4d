"""Tracks a kernel's cell runs, so that a check's card can report a cell's error or work done elsewhere."""

from dataclasses import dataclass
from typing import Any

from aurora_lab.course.display.cards import CardRow
from aurora_lab.course.display.error_advice import describe_error
from aurora_lab.course.display.outage_advice import Fault
from aurora_lab.course.kernel.kernel_guard import find_cell_runner
from aurora_lab.course.kernel.rerun.lesson_cells import ONLY_LOOKS, LessonCell


@dataclass(slots=True)
class Attempt:
    """The latest run of an answer cell."""

    failure: str
    has_failed_check: bool = False


class CellLog:
    def __init__(self) -> None:
        self._attempts: dict[str, Attempt] = {}
        """Keyed by exercise. Cleared when a cell that the learner added runs, because it may hold the answer."""
        self._last_failure = ""
        """How the last cell failed, unless that was an answer cell."""
        self._has_run_own_cell = False
        """Whether a cell that the learner added has run since the last passed check."""
        self._with_own_cells: set[str] = set()
        """The exercises that have passed after such a cell."""
        self._new_faults: set[Fault] = set()
        """The faults that the running cell has injected."""
        self._given_faults: set[Fault] = set()
        """The faults that the lesson's own cells have injected for the current exercise."""
        self._checked_exercise = ""

    def after_cell(self, shell: Any, result: Any) -> None:
        if not result or ONLY_LOOKS.fullmatch(source := result.info.raw_cell):
            return
        runner = find_cell_runner(shell)
        cell = runner.current_cell if runner else None
        others = [other.source for other in runner.cells.cells.values()] if runner else []
        error = result.error_before_exec or result.error_in_exec
        is_answer = cell is not None and cell.role == "answer"
        self.record_run(cell, describe_error(error, source, others, is_in_view=is_answer))

    def record_run(self, cell: LessonCell | None, failure: str) -> None:
        """Record how a cell failed, or "". `cell` is None for one that isn't known to be the lesson's."""
        self._last_failure = failure
        if cell is not None and cell.role == "given" and self._new_faults:
            self._given_faults = self._new_faults
            self._checked_exercise = ""
        self._new_faults = set()
        if cell is None:
            self._attempts.clear()
            self._has_run_own_cell = True
        elif cell.role == "answer":
            self._attempts[cell.exercise] = Attempt(failure)
            self._last_failure = ""
        else:
            # An exercise may need a given cell to run between its answer and its check.
            for attempt in self._attempts.values():
                attempt.has_failed_check = False

    def record_fault(self, kind: str, name: str) -> None:
        self._new_faults.add((kind, name))

    def intended_faults(self) -> set[Fault]:
        """Return the faults that the current exercise needs, and that no card should offer to end."""
        return self._given_faults

    def record_check(self, exercise: str, *, passed: bool) -> None:
        if passed or self._checked_exercise not in ("", exercise):
            self._given_faults = set()
        self._checked_exercise = exercise
        if passed:
            if self._has_run_own_cell:
                self._with_own_cells.add(exercise)
            self._has_run_own_cell = False
        elif attempt := self._attempts.get(exercise):
            attempt.has_failed_check = True

    def clear(self) -> None:
        self._attempts.clear()
        self._last_failure = ""

    def answer_failure(self, exercise: str) -> str:
        """Return how the latest run of the exercise's answer failed, or ""."""
        attempt = self._attempts.get(exercise)
        return attempt.failure if attempt else ""

    def failure_rows(self, exercise: str) -> list[CardRow]:
        """Return a card's row about the error of the exercise's answer, or else of the last cell."""
        if failure := self.answer_failure(exercise):
            return [("Your answer", failure)]
        return [("Your last cell", self._last_failure)] if self._last_failure else []

    def is_answer_only_work(self, exercise: str) -> bool:
        """Return whether the answer cell has run, and no learner-added cell has. A grader also runs added cells."""
        return exercise in self._attempts.keys() - self._with_own_cells and not self._has_run_own_cell

    def was_answer_insufficient(self, exercise: str) -> bool:
        """Return whether the answer cell ran to its end, and the check then failed."""
        attempt = self._attempts.get(exercise)
        return attempt is not None and attempt.has_failed_check and not attempt.failure

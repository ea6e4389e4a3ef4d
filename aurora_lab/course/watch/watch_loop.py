"""The interactive loop of `aurora-lab watch`, which checks exercises whenever the learner saves.

The loop has one current exercise, and handles these events:

    a save         Check the changed exercises in lesson order. The first that fails becomes current.
                   In a text file, the changed cells run first.
    h  hint        Show the next hint.
    n  next        Move to the next unsolved exercise.
    c  check       Check again, for work done in a terminal.
    x  run         Run the answer again and check it (text files only).
    s  solution    Show the solution, after a pass or MIN_TRIES_FOR_SOLUTION tries.
    r  reset       Confirm, then back up the file, restore the original answer cell, and clear hints and tries.
    l  list        List all exercises and their status.
    q  quit

Checks inspect the region as they do for a notebook, using the evidence that the notebook's kernel recorded.
"""

from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

from aurora_lab.common.type_aliases import LineWriter
from aurora_lab.course.checking.checker import ExerciseMetadata
from aurora_lab.course.display.cards import Card, Status
from aurora_lab.course.exercises import Evidence
from aurora_lab.course.formats.lesson_source import GIVEN
from aurora_lab.course.formats.notebooks import Notebook, NotebookError, cell_mark
from aurora_lab.course.lab import Lab
from aurora_lab.course.places import CourseError
from aurora_lab.course.records.lesson_record import LessonRecord
from aurora_lab.course.records.progress import ProgressLog
from aurora_lab.course.watch.file_watcher import ADDED, WORK_ROLES, LessonFileWatcher, SavedCell

MIN_TRIES_FOR_SOLUTION = 3
KEY_LABELS = {
    "h": "hint",
    "n": "next",
    "c": "check",
    "x": "run",
    "s": "solution",
    "r": "reset",
    "l": "list",
    "q": "quit",
}
MAX_READ_FAILURES = 10
"""The number of consecutive failed reads after which the error is reported."""
CHECK_KEYS = ("\r", "\n", " ")
"""Keys that people press by habit. They act like `c`."""


class TerminalLab(Lab):
    """A Lab outside a notebook. It uses the evidence that a notebook's kernel has recorded."""

    def _collect_evidence(self, metadata: ExerciseMetadata) -> Evidence:
        evidence: Evidence = self._lesson_record(metadata["id"]).entry(metadata["id"]).get("evidence", {})
        return evidence

    def _solution_instructions(self, _exercise: str, /) -> str:
        return f"[s] shows a solution, once you've tried the exercise {MIN_TRIES_FOR_SOLUTION} times."


class CellRunner(Protocol):
    def run(self, source: str) -> bool:
        """Run a cell, and return whether it succeeded."""
        ...


@dataclass(frozen=True, slots=True)
class WatchContext:
    """The collaborators of a `WatchLoop`."""

    lab: Lab
    record: LessonRecord
    progress: ProgressLog
    watcher: LessonFileWatcher
    original: Notebook
    runner: CellRunner | None
    """None if the notebook's kernel runs the cells."""
    get_solution: Callable[[str], str]
    """Returns the solution of an exercise. Raises CourseError."""
    back_up: Callable[[Path], Path]
    """Copies the learner's file, and returns the path of the copy."""
    print_line: LineWriter
    show_card: Callable[[Card], None]


class WatchLoop:
    """Handles saves and key presses for one lesson. The constructor raises CourseError, CheckerUnavailableError."""

    def __init__(self, lesson: str, context: WatchContext) -> None:
        self.lesson = lesson
        self.context = context
        titles = {item["id"]: str(item["title"]) for item in context.lab.exercises(lesson)}
        marks = [cell_mark(cell) for cell in context.original.cells]
        self.titles = {mark["exercise"]: "" for mark in marks if mark.get("exercise") in titles} | titles
        """In the notebook's order, which isn't always that of the ids."""
        self.current = next(iter(self._unsolved()), next(iter(self.titles)))
        self._executed_cells: set[SavedCell] = set()
        self._confirming_reset = False
        self._read_failures = 0

    def print_intro(self) -> None:
        self._list_exercises()
        self._print_current()

    def handle_save(self) -> bool:
        """Check the exercises that changed, and return whether anything was printed."""
        try:
            changed = self.context.watcher.read_changes()
        except NotebookError as error:
            # An editor may still be writing the file, so retry, and report the error only once.
            self._read_failures += 1
            if self._read_failures == MAX_READ_FAILURES:
                self.context.print_line(str(error))
            return self._read_failures == MAX_READ_FAILURES
        self._read_failures = 0
        if self.context.runner is not None:
            self._run_changed_cells(changed)
        changed_exercises = {cell.exercise for cell in changed if cell.role in self._learner_roles()}
        for exercise in (name for name in self.titles if name in changed_exercises):
            self.current = exercise
            if not self._check_current():
                break
        return bool(changed_exercises)

    def handle_key(self, key: str) -> bool:
        """Run the key's command. Return False to quit."""
        key = "c" if key in CHECK_KEYS else key.lower()
        if self._confirming_reset:
            self._confirming_reset = False
            if key == "y":
                self._reset_exercise()
            else:
                self.context.print_line("Nothing was changed.")
            return True
        if key == "q":
            return False
        handlers = {
            "h": self._show_hint,
            "n": self._go_to_next,
            "c": self._check_current,
            "x": self._rerun_answer,
            "s": self._show_solution,
            "r": self._confirm_reset,
            "l": self._list_exercises,
        }
        if key in handlers:
            handlers[key]()
        return True

    def format_prompt(self) -> str:
        """Return the line that lists the available keys."""
        hidden = set() if self.context.runner else {"x"}
        if not self._can_show_solution():
            hidden.add("s")
        return "  ".join(f"[{key}] {label}" for key, label in KEY_LABELS.items() if key not in hidden)

    def _check_current(self) -> bool:
        self.context.print_line(f"Checking {self.current} {self.titles[self.current]} ...")
        card = self.context.lab.check(self.current)
        self.context.show_card(card)
        if card.passed and not self._unsolved():
            self.context.print_line(f"Lesson {self.lesson} is done.")
        elif card.passed:
            self.context.print_line("[n] moves to the next exercise.")
        return bool(card.passed)

    def _show_hint(self) -> None:
        self.context.show_card(self.context.lab.hint(self.current))

    def _go_to_next(self) -> None:
        if self.current in self._unsolved():
            self.context.print_line(f"{self.current} is not solved yet; it stays open.")
        order = list(self.titles)
        start = order.index(self.current) + 1
        following = [name for name in [*order[start:], *order[:start]] if name in self._unsolved()]
        if not following:
            self.context.print_line(f"Lesson {self.lesson} is done.")
            return
        self.current = following[0]
        self._print_current()

    def _rerun_answer(self) -> None:
        if self.context.runner is None:
            self.context.print_line("Run the cell in your notebook, then press [c] to check it.")
            return
        answer = [
            cell
            for cell in self.context.watcher.cells
            if (cell.role, cell.exercise) == ("answer", self.current)
        ]
        self._run_changed_cells(answer)
        self._check_current()

    def _show_solution(self) -> None:
        if not self._can_show_solution():
            tries = self.context.record.failure_count(self.current)
            self.context.print_line(
                f"The solution is shown once {self.current} is solved, or tried {MIN_TRIES_FOR_SOLUTION} times "
                f"(so far {tries})."
            )
            return
        try:
            text = self.context.get_solution(self.current)
        except CourseError:
            self.context.print_line(
                "The solutions are not installed here. They are in the project's folder `solutions`."
            )
            return
        self.context.show_card(
            Card(Status.INFO, f"{self.current}, a solution", (("", f"One way to do it:\n{text}"),))
        )

    def _confirm_reset(self) -> None:
        self._confirming_reset = True
        self.context.print_line(
            f"Reset your answer to {self.current} to the original cell? [y] yes, any other key no."
        )

    def _reset_exercise(self) -> None:
        try:
            backup = self.context.back_up(self.context.watcher.path)
            self.context.watcher.reset_answer(self.current, self.context.original)
        except (NotebookError, OSError) as error:
            self.context.print_line(f"The answer was not reset: {error}")
            return
        self.context.record.reset_exercise(self.current)
        self.context.print_line(f"{self.current} has been reset. Your previous file is saved as {backup}.")
        if not self.context.watcher.is_text:
            self.context.print_line(
                "If the notebook is open, choose File > Reload Notebook from Disk to see the change."
            )

    def _list_exercises(self) -> None:
        solved = self.context.progress.solved_exercises()
        rows = []
        for name, title in self.titles.items():
            symbol = "✓" if name in solved else "✗" if self.context.record.failure_count(name) else "○"
            rows.append(f"{'>' if name == self.current else ' '} {symbol} {name} {title}")
        self.context.print_line("\n".join(rows))

    def _print_current(self) -> None:
        location = (
            "in your text file"
            if self.context.runner
            else "in your notebook (or a terminal, but only the notebook is graded)"
        )
        self.context.print_line(f"Now {self.current} {self.titles[self.current]}. Work {location}, and save.")

    def _unsolved(self) -> list[str]:
        solved = self.context.progress.solved_exercises()
        return [name for name in self.titles if name not in solved]

    def _can_show_solution(self) -> bool:
        return (
            self.current not in self._unsolved()
            or self.context.record.failure_count(self.current) >= MIN_TRIES_FOR_SOLUTION
        )

    def _learner_roles(self) -> frozenset[str]:
        # In a text file, a cell that the learner added has no mark, so it looks like a given cell.
        return WORK_ROLES | {GIVEN} if self.context.watcher.is_text else WORK_ROLES

    def _run_changed_cells(self, changed: list[SavedCell]) -> None:
        """Run changed cells, each after the given cells above it that haven't run yet."""
        assert self.context.runner is not None
        to_run = [cell for cell in changed if cell.role in ("answer", "prediction", GIVEN, ADDED)]
        cells = self.context.watcher.cells
        last = max((cells.index(cell) for cell in to_run), default=-1)
        last_exercise = cells[last].exercise if last >= 0 else ""
        for index, cell in enumerate(cells):
            is_in_range = index <= last or (cell.exercise == last_exercise and cells[last].role == "answer")
            needs_run = cell in to_run or (cell.role in (GIVEN, ADDED) and cell not in self._executed_cells)
            if is_in_range and needs_run and cell.source.strip():
                self._executed_cells.add(cell)
                lines = cell.source.strip().splitlines()
                self.context.print_line(f"> {lines[0]}{' ...' if len(lines) > 1 else ''}")
                self.context.runner.run(cell.source)

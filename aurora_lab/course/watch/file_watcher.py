"""Watches a learner's file to find which exercises changed since the last save."""

from __future__ import annotations

import json
from dataclasses import dataclass
from pathlib import Path

from aurora_lab.common.atomic_write import write_atomically
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.lesson_source import GIVEN
from aurora_lab.course.formats.notebooks import Notebook, NotebookError
from aurora_lab.course.formats.plaintext import parse_text_cells, replace_answer

ADDED = "own"
"""The role of a cell that the learner added to a notebook."""
WORK_ROLES = frozenset({"answer", ADDED})
TEXT_SUFFIX = ".py"


@dataclass(frozen=True, slots=True)
class SavedCell:
    """One code cell as it was saved."""

    role: str
    """answer, prediction, check, given, real-aws, or the value of ADDED."""
    exercise: str
    """The exercise whose section contains the cell. A section ends with its exercise's check."""
    source: str
    last_run: str = ""
    """The execution count and outputs as JSON, so that running a cell again counts as a change."""


class LessonFileWatcher:
    """Tracks a learner's notebook or text file, and reports which cells changed."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.is_text = path.suffix == TEXT_SUFFIX
        self.cells = self._read_cells()
        self._signature = self._stat_signature()

    def has_changed(self) -> bool:
        """Return whether the file was saved since it was last read."""
        return self._stat_signature() not in (None, self._signature)

    def read_changes(self) -> list[SavedCell]:
        """Read the file, and return the cells that changed.

        If reading raises NotebookError, `has_changed` stays true, so that the caller can try again.
        """
        signature = self._stat_signature()
        before = set(self.cells)
        self.cells = self._read_cells()
        self._signature = signature
        return [cell for cell in self.cells if cell not in before]

    def reset_answer(self, exercise: str, original: Notebook) -> None:
        """Restore an exercise's original answer cell. Raises NotebookError, OSError."""
        answers = {notebooks.cell_mark(cell).get("id"): cell for cell in original.cells}
        cell_id = f"answer-{exercise.replace('.', '-')}"
        if self.is_text:
            text = notebooks.decode_text(self.path.read_bytes())
            write_atomically(self.path, replace_answer(text, exercise, answers[cell_id].source))
        else:
            notebook = notebooks.read(self.path)
            for cell in notebook.cells:
                if notebooks.cell_mark(cell).get("id") == cell_id:
                    cell.source = answers[cell_id].source
                    cell.outputs = []
                    cell.execution_count = None
            write_atomically(self.path, notebooks.dumps(notebook))
        self.read_changes()

    def _stat_signature(self) -> tuple[int, int] | None:
        try:
            stat = self.path.stat()
        except OSError:
            return None  # the file is briefly missing while an editor saves by rename
        return stat.st_mtime_ns, stat.st_size

    def _read_cells(self) -> list[SavedCell]:
        if not self.is_text:
            return _assign_exercises(_notebook_cells(notebooks.read(self.path)))
        try:
            text = notebooks.decode_text(self.path.read_bytes())
        except (OSError, UnicodeDecodeError) as error:
            raise NotebookError(f"{self.path} cannot be read: {error}") from error
        return _assign_exercises([SavedCell(*cell) for cell in parse_text_cells(text)])


def _notebook_cells(notebook: Notebook) -> list[SavedCell]:
    cells = []
    for cell in notebook.cells:
        if cell.cell_type == "code":
            mark = notebooks.cell_mark(cell)
            last_run = json.dumps([cell.get("execution_count"), cell.get("outputs")], sort_keys=True)
            role = str(mark.get("role", ADDED))
            exercise = str(mark.get("exercise", ""))
            cells.append(SavedCell(role, exercise, cell.source, last_run))
    return cells


def _assign_exercises(cells: list[SavedCell]) -> list[SavedCell]:
    """Return the cells, each with the exercise that it belongs to."""
    assigned: list[SavedCell] = []
    exercise = ""
    for cell in reversed(cells):
        if cell.role == "check" or (cell.role == "answer" and cell.exercise):
            exercise = cell.exercise
        elif cell.role not in (GIVEN, ADDED):
            exercise = cell.exercise or exercise
        assigned.append(SavedCell(cell.role, exercise, cell.source, cell.last_run))
    return assigned[::-1]

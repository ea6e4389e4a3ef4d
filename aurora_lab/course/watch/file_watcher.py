"""Watches a learner's file to find which exercises changed since the last save."""

import json
from dataclasses import dataclass
from pathlib import Path

from aurora_lab.common.atomic_write import write_atomically
from aurora_lab.common.user_text import decode_text
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.cell_roles import OWN, place_cells
from aurora_lab.course.formats.editions import find_original
from aurora_lab.course.formats.notebooks import Notebook, NotebookError
from aurora_lab.course.formats.plaintext import replace_answer, text_to_notebook

ADDED = OWN
WORK_ROLES = frozenset({"answer", ADDED})
TEXT_SUFFIX = ".py"


@dataclass(frozen=True, slots=True)
class SavedCell:
    """One code cell as it was saved."""

    role: str
    """answer, prediction, check, given, real-aws, or the value of ADDED."""
    exercise: str
    """The exercise that it belongs to. See `cell_roles.py`."""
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
            text = decode_text(self.path.read_bytes())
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
            notebook = notebooks.read(self.path)
        else:
            try:
                notebook = text_to_notebook(decode_text(self.path.read_bytes()))
            except (OSError, UnicodeDecodeError) as error:
                raise NotebookError(f"{self.path} cannot be read: {error}") from error
        return [
            SavedCell(item.role, item.exercise, item.source, _describe_last_run(item.cell))
            for item in place_cells(notebook, find_original(notebook))
            if item.cell is not None
        ]


def _describe_last_run(cell: Notebook) -> str:
    return json.dumps([cell.get("execution_count"), cell.get("outputs")], sort_keys=True)

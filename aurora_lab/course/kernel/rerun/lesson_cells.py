"""Tells which of a lesson's cells a kernel is about to run."""

from __future__ import annotations

import json
import re
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

VS_CODE_CELL = re.compile(r"vscode-notebook-cell:.*#([WXYZa-f])([0-6]+)s")
"""VS Code doesn't send the notebook's cell id, but a handle in base 7: the cell's position when the file was opened."""
DATABASE_NAME = re.compile(
    r"""(?:lab\.cluster\(|\bDB(?:Cluster|Instance)Identifier=)["']([a-z][\w-]*)["']"""
    r"""|--db-(?:cluster|instance)-identifier[ =]+["']?([a-z][\w-]*)"""
)
WRITTEN_FOLDER = re.compile(r"^%%writefile ([\w-]+)/", re.MULTILINE)


@dataclass(frozen=True, slots=True)
class LessonCell:
    id: str
    position: int
    """Its index among all cells of the saved notebook."""
    role: str
    exercise: str
    """The exercise that it answers or, for a given cell, leads up to. It is empty after the last one."""
    source: str


class LessonCells:
    """The cells of an open lesson, as last saved. Raises OSError and ValueError if the file isn't a lesson."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._modified_ns = 0
        self._by_front_end_id: dict[str, str] = {}
        self._handle_offset = 0
        self.lesson = ""
        self.cells: dict[str, LessonCell] = {}
        self._read_if_changed()

    def identify(self, source: str, front_end_id: str) -> LessonCell | None:
        """Return the given cell or answer cell that this is, or None for any other cell."""
        with suppress(OSError, ValueError):  # The file is being saved, or was renamed.
            self._read_if_changed()
        cell = self.cells.get(front_end_id) or self.cells.get(self._by_front_end_id.get(front_end_id, ""))
        if cell is None and (handle := VS_CODE_CELL.match(front_end_id)):
            cell = self._identify_by_handle(source, int(handle[2], 7))
            self._by_front_end_id[front_end_id] = cell.id if cell else ""
        is_local = not source.lstrip().startswith("%%real_aws")
        return cell if cell and cell.role in ("given", "answer") and is_local else None

    def _identify_by_handle(self, source: str, handle: int) -> LessonCell | None:
        position = handle + self._handle_offset
        same = [cell for cell in self.cells.values() if cell.source.strip() == source.strip()]
        if same:
            cell = min(same, key=lambda cell: abs(cell.position - position))
            if cell.role:  # A cell that was added since the file was opened has a handle out of order.
                self._handle_offset = cell.position - handle
            return cell
        # The learner has edited the cell, and not saved it yet.
        return next(
            (cell for cell in self.cells.values() if (cell.position, cell.role) == (position, "answer")), None
        )

    def database_names(self, *sources: str) -> list[str]:
        """Return the clusters and instances that the given cells and `sources` name."""
        given = [cell.source for cell in self.cells.values() if cell.role == "given"]
        matches = (DATABASE_NAME.findall(source) for source in (*given, *sources))
        return sorted({name for found in matches for names in found for name in names if name})

    def folders(self) -> list[Path]:
        """Return the folders into which the given cells write files, such as a Terraform configuration."""
        given = (cell.source for cell in self.cells.values() if cell.role == "given")
        return sorted(
            {self._path.parent / name for source in given for name in WRITTEN_FOLDER.findall(source)}
        )

    def _read_if_changed(self) -> None:
        if (modified_ns := self._path.stat().st_mtime_ns) == self._modified_ns:
            return
        notebook = json.loads(self._path.read_bytes())
        cells, exercise = [], ""
        try:
            for position, cell in reversed(list(enumerate(notebook["cells"]))):
                if cell["cell_type"] == "code":
                    mark = (cell.get("metadata") or {}).get("aurora_lab") or {}
                    exercise = mark["exercise"] if mark.get("role") == "answer" else exercise
                    identifier = cell.get("id") or mark.get("id") or str(position)
                    source = "".join(cell["source"])
                    cells.append(LessonCell(identifier, position, mark.get("role", ""), exercise, source))
        except (KeyError, TypeError, AttributeError) as error:
            raise ValueError(f"{self._path} has malformed cells.") from error
        if not re.fullmatch(r"[0-9]{2}\.[0-9]+", exercise):
            raise ValueError(f"{self._path} has no exercises.")
        self.lesson, self._modified_ns = exercise[:2], modified_ns
        self.cells = {cell.id: cell for cell in reversed(cells)}

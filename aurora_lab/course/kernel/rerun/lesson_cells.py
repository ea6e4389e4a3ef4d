"""Tells which cell of its notebook a kernel is about to run. `formats/cell_roles.py` says what that cell is."""

import json
import re
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from difflib import SequenceMatcher
from pathlib import Path

from aurora_lab.common.type_aliases import Document
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.cell_matching import detect_lesson, is_single_exercise, normalize_source
from aurora_lab.course.formats.cell_roles import ANSWER, code_lines, place_cells
from aurora_lab.course.formats.editions import find_original
from aurora_lab.course.formats.last_save import read_last_save
from aurora_lab.course.formats.lesson_source import GIVEN
from aurora_lab.course.formats.notebooks import Notebook
from aurora_lab.course.kernel.notebook_name import VS_CODE_CELL_PREFIX
from aurora_lab.course.records.run_journal import CellRun
from aurora_lab.emulator.controlplane.state.clock import iso_timestamp

WRITTEN_FOLDER = re.compile(r"^%%writefile ([\w-]+)/", re.MULTILINE)
SECTION_HEADING = re.compile(r"^## (.*)", re.MULTILINE)
ONLY_LOOKS = re.compile(
    r"(?:\s|#.*|choice *=.*|lab\.(?:check|hint|predict|map|progress|fact|console)\([^()]*\))*+"
)
"""Matches a cell that only has comments or calls such as `lab.hint`, and so doesn't count as an attempt."""
MIN_SIMILARITY = 0.7
"""How much a cell without a mark must resemble a saved one to be taken for it."""


@dataclass(frozen=True, slots=True)
class LessonCell:
    id: str
    index: int
    """Its index among the given cells and answers."""
    role: str
    exercise: str
    """The exercise that it belongs to. It is empty after the last one."""
    source: str
    is_added: bool = False
    """Whether the learner added it. What it creates is then theirs, unless an exercise asks for that name."""
    lesson_ids: tuple[str, ...] = ()
    """The ids of the lesson's cells that it stands for."""
    is_saved: bool = True
    section: str = ""
    """The last heading of level 2 above it."""

    @property
    def only_looks(self) -> bool:
        return bool(ONLY_LOOKS.fullmatch(self.source))


class LessonCells:
    """The cells of an open lesson, as last saved or run. Raises OSError and ValueError if the file isn't a lesson."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self._version: object = None
        self._ids_by_handle: dict[str, str] = {}
        """The saved cell that each of VS Code's handles was taken for."""
        self._seen_since_save: set[str] = set()
        self.folder = path.parent
        self.lesson = ""
        self.is_single_exercise = False
        self.cells: dict[str, LessonCell] = {}
        self.texts: dict[str, str] = {}
        """For each exercise in order, the saved text after the previous exercise's code, up to the end of its own."""
        self._read_if_changed()

    def identify(self, source: str, metadata: Document) -> LessonCell | None:
        """Return the given cell or answer cell that a request with this metadata runs, or None for any other."""
        with suppress(OSError, ValueError):  # Go on with the last version that could be read.
            self._read_if_changed()
        cell_id = str(metadata.get("cellId") or "")
        request = notebooks.from_dict(
            {"cell_type": "code", "id": cell_id, "source": source, "metadata": metadata}
        )
        if cell_id.startswith(VS_CODE_CELL_PREFIX):
            cell_id = self._find_saved_id(request)
            self._ids_by_handle[request.id] = cell_id
        self._seen_since_save.add(cell_id)
        saved = next((cell for cell in self._notebook.cells if cell.id == cell_id), None)
        if saved is None:
            self._insert_unsaved_copy(request)
        elif saved.source != source:
            saved.source = source
            self._place()
        return None if source.lstrip().startswith("%%real_aws") else self.cells.get(cell_id)

    def locate(self, run: CellRun) -> LessonCell | None:
        """Return the cell that made a run or, after a merge, a paste or a deletion, the one that took its place."""
        if run.cell_id in self.cells:
            return self.cells[run.cell_id]
        lines = code_lines(run.source)
        nearby = [cell for cell in self.cells.values() if cell.exercise == run.exercise]
        successors = (
            *(cell for cell in nearby if lines and lines <= code_lines(cell.source)),
            *(cell for cell in self.cells.values() if run.cell_id in cell.lesson_ids),
            *(cell for cell in nearby if cell.role == run.role == ANSWER),
        )
        return next(iter(successors), None)

    def list_parts(self, cell: LessonCell, run: CellRun, runs: Sequence[CellRun]) -> list[LessonCell]:
        """Return the cells into which a cell has been split since its run, or only that cell.

        A split copies the cell's mark, so its parts stand for the same cell of the lesson.
        """
        lost = code_lines(run.source) - code_lines(cell.source)
        have_run = {other.cell_id for other in runs}
        return [
            other
            for other in self.cells.values()
            if other is cell
            or (
                (other.exercise, other.lesson_ids) == (cell.exercise, cell.lesson_ids)
                and other.id not in have_run
                and lost & code_lines(other.source)
            )
        ]

    def is_edited_since(self, run: CellRun) -> bool:
        """Return whether the file has been saved with other code than that of a finished run."""
        return self._saved_at > run.period[-1] and (
            normalize_source(self.cells[run.cell_id].source) != normalize_source(run.source)
        )

    def written_folders(self) -> list[str]:
        """Return the folders into which the given cells write files, such as a Terraform configuration."""
        given = (cell.source for cell in self._original.cells if cell.cell_type == "code")
        return sorted({name for source in given for name in WRITTEN_FOLDER.findall(source)})

    def _find_saved_id(self, request: Notebook) -> str:
        """Return the id of the saved cell that one of VS Code's handles stands for, or else the handle.

        A pasted cell has a new handle and the old mark. It is a moved cell if the file has been saved since the old
        handle last ran, and has no other cell with that mark.
        """
        mark = notebooks.cell_mark(request)
        cells = [cell for cell in self._notebook.cells if cell.cell_type == "code"]
        if (known := self._ids_by_handle.get(request.id)) in {cell.id for cell in cells}:
            return str(known)
        marked = [cell for cell in cells if notebooks.cell_mark(cell).get("id") == mark.get("id")]
        taken = self._seen_since_save if mark and len(marked) == 1 else set(self._ids_by_handle.values())
        similarity = {
            cell.id: SequenceMatcher(None, cell.source.split(), request.source.split()).ratio()
            for cell in marked
            if cell.id not in taken
        }
        best = max(similarity, key=similarity.__getitem__, default="")
        return str(best if best and (mark or similarity[best] >= MIN_SIMILARITY) else request.id)

    def _insert_unsaved_copy(self, request: Notebook) -> None:
        """Put a part or a copy of a cell next to that cell. Where any other new cell is, only a saved file shows."""
        cells = self._notebook.cells
        mark_id = notebooks.cell_mark(request).get("id")
        twins = (index for index, cell in enumerate(cells) if notebooks.cell_mark(cell).get("id") == mark_id)
        if not mark_id or (index := next(twins, None)) is None:
            return
        twin = cells[index]
        if twin.id in (request.metadata.get("deletedCells") or ()):  # JupyterLab has merged or moved it.
            cells[index] = request
        elif twin.source != request.source and twin.source.startswith(request.source):
            twin.source = twin.source.removeprefix(request.source)
            cells.insert(index, request)
        else:
            cells.insert(index + 1, request)
        self._place()

    def _read_if_changed(self) -> None:
        if (self.path, self.path.stat().st_mtime_ns) == self._version:
            return
        save = read_last_save(self.path)
        if (version := (self.path, save.mtime_ns)) == self._version:
            return
        notebook = notebooks.from_cells(json.loads(save.content))
        original = find_original(notebook)
        if not any(notebooks.cell_mark(cell).get("role") == ANSWER for cell in original.cells):
            raise ValueError(f"{self.path} has no exercises.")
        if not (lesson := detect_lesson(notebook)):
            raise ValueError(f"{self.path} belongs to no lesson.")
        self.lesson = lesson
        self._notebook = notebook
        self._original = original
        self._version = version
        self._saved_at = iso_timestamp(datetime.fromtimestamp(version[1] / 1e9, UTC))
        self._saved_sources = {cell.id: cell.source for cell in notebook.cells}
        self._seen_since_save.clear()
        self.is_single_exercise = is_single_exercise(notebook)
        self._place()

    def _place(self) -> None:
        sections = {}
        section = ""
        for saved in self._notebook.cells:
            if saved.cell_type == "markdown":
                section = [section, *SECTION_HEADING.findall(saved.source)][-1]
            sections[saved.id] = section
        cells: dict[str, LessonCell] = {}
        for item in place_cells(self._notebook, self._original):
            if item.cell is not None and item.role in (GIVEN, ANSWER):
                ids = tuple(original.id for original in item.originals)
                cell = LessonCell(
                    item.cell.id,
                    len(cells),
                    item.role,
                    item.exercise,
                    item.source,
                    is_added=not ids,
                    lesson_ids=ids,
                    is_saved=item.cell.id in self._saved_sources,
                    section=sections[item.cell.id],
                )
                cells.setdefault(cell.id, cell)
        self.cells = cells
        ends = {
            cells[cell.id].exercise: position + 1
            for position, cell in enumerate(self._notebook.cells)
            if cell.id in cells and cells[cell.id].exercise
        }
        self.texts = {}
        start = 0
        for exercise, end in ends.items():
            self.texts[exercise] = "\n".join(
                self._saved_sources.get(cell.id, "") for cell in self._notebook.cells[start:end]
            )
            start = end

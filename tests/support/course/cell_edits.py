"""Edits a notebook's cells as JupyterLab does: which cell keeps its id, and which gets a copy of the metadata."""

import copy
import itertools
from functools import cache
from typing import Any

from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.editions import read_solutions
from aurora_lab.course.places import find_places


@cache
def _read_solved(lesson: str) -> Any:
    notebook = notebooks.read(find_places().notebook_path(lesson))
    answers = read_solutions(find_places(), lesson)
    for cell in notebook.cells:
        if notebooks.cell_mark(cell).get("role") == "answer":
            cell.source = answers[notebooks.cell_mark(cell)["exercise"]]
    return notebook


class EditedNotebook:
    """Its methods take a cell's index in `cells`."""

    def __init__(self, notebook: Any) -> None:
        self.notebook = notebook
        self.cells = notebook.cells
        self._numbers = itertools.count()

    @classmethod
    def solve(cls, lesson: str) -> EditedNotebook:
        """Return the learners' notebook with the course's answers, and without outputs."""
        return cls(notebooks.from_cells(_read_solved(lesson)))

    def index(self, cell_id: str) -> int:
        return [cell.id for cell in self.cells].index(cell_id)

    def code_above(self, index: int) -> int:
        """Return the index of the nearest given cell above."""
        roles = [notebooks.cell_mark(cell).get("role") for cell in self.cells[:index]]
        return max(position for position, role in enumerate(roles) if role == "given")

    def _copy(self, index: int, source: str) -> Any:
        cell = copy.deepcopy(self.cells[index])
        cell.update(id=f"new-{next(self._numbers)}", source=source)
        return cell

    def split(self, index: int, line: int) -> None:
        lines = self.cells[index].source.split("\n")
        self.cells[index].source = "\n".join(lines[line:])
        self.cells.insert(index, self._copy(index, "\n".join(lines[:line])))

    def merge(self, active: int, other: int) -> None:
        first, last = sorted((active, other))
        source = "\n\n".join(cell.source for cell in self.cells[first : last + 1])
        self.cells[first : last + 1] = [self._copy(active, source)]

    def paste(self, copied: int, place: int, source: str | None = None) -> None:
        """With `place` one below `copied`, this is Duplicate."""
        self.cells.insert(place, self._copy(copied, self.cells[copied].source if source is None else source))

    def move(self, index: int, place: int) -> None:
        self.cells.insert(place, self.cells.pop(index))

    def add(self, place: int, source: str) -> str:
        cell = {"id": f"new-{next(self._numbers)}", "cell_type": "code", "source": source, "metadata": {}}
        self.cells.insert(place, notebooks.from_dict(cell))
        return cell["id"]

    def lose_metadata(self) -> None:
        self.notebook.metadata = {}
        for cell in self.cells:
            cell.update(id=f"new-{next(self._numbers)}", metadata={})

    def dumps(self) -> str:
        notebook = notebooks.new_notebook()
        notebook.metadata.update(self.notebook.metadata)
        for cell in self.cells:
            create = notebooks.new_code_cell if cell.cell_type == "code" else notebooks.new_markdown_cell
            notebook.cells.append(create(cell.source, cell.id))
            notebook.cells[-1].metadata.update({key: value for key, value in cell.metadata.items() if value})
        return notebooks.dumps(notebook)

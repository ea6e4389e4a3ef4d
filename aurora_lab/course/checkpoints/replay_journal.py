"""Runs in a checkpoint's kernel, and records each replayed cell in the journal, with a savepoint.

So the learner can go back to an answer that was filled in, just as to one that they ran themselves.
"""

from functools import cache
from pathlib import Path

from aurora_lab.common.home import Home, default_home
from aurora_lab.course.display.output import ipython_shell
from aurora_lab.course.kernel.rerun.history import History
from aurora_lab.course.kernel.rerun.lesson_cells import LessonCells


@cache
def _open_history(notebook: str) -> tuple[History, LessonCells]:
    cells = LessonCells(Path(notebook))
    return History(ipython_shell(), Home(default_home()), cells, lambda _progress: None), cells


def begin_cell(notebook: str, lesson_id: str, source: str) -> None:
    """A cell that the learner has deleted, or merged into the one above, counts as a part of the run before it."""
    history, cells = _open_history(notebook)
    cell = next((cell for cell in cells.cells.values() if lesson_id in cell.lesson_ids), None)
    if cell and not (history.active and history.active.cell is cell):
        history.begin(cell, source, history.finish() if history.active else [])


def finish(notebook: str) -> None:
    _open_history(notebook)[0].finish()

"""Implements `lab.resume()`, which restores a lesson's definitions after a kernel restart.

Cells that create clusters, inject faults or measure aren't run again. From the given cells, only statements that define
something without changing the region are run. The region itself keeps the remaining state.
"""

import ast
import re
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from aurora_lab.common.home import Home
from aurora_lab.course.display.cards import Card, Status
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.editions import read_edition, select_edition_of_file
from aurora_lab.course.kernel.definitions import Transform, cell_definitions, execute_definitions
from aurora_lab.course.kernel.notebook_name import find_notebook_name
from aurora_lab.course.places import CourseError, find_places
from aurora_lab.course.records.lesson_record import LessonRecord, latest_lesson

MAX_LISTED_NAMES = 12


def resume_lesson(home: Home, lesson: str, shell: Any) -> Card:
    """Restore the lesson's definitions and evidence up to the learner's latest exercise. Raises CourseError."""
    open_notebook = Path(find_notebook_name(shell.user_ns if shell else {}))
    lesson = lesson.zfill(2) if lesson else _notebook_lesson(open_notebook) or _most_recent_lesson(home)
    if shell is None:
        raise CourseError("`lab.resume()` only works in a notebook: run it in a cell.")
    entries = LessonRecord(home, lesson).entries()
    original = read_edition(select_edition_of_file(find_places(), lesson, open_notebook), lesson)
    namespace = shell.user_ns
    skipped: set[str] = set()
    until = max(filter(entries.get, entries), key=_exercise_number, default=f"{lesson}.0")
    defined, missing = execute_definitions(
        lesson_definitions(original, until, shell.transform_cell, skipped), namespace
    )
    for entry in entries.values():
        for name, value in entry.get("evidence", {}).items():
            if value is not None and name.isidentifier() and name not in namespace:
                namespace[name] = _restore_int_keys(value)
                defined.append(name)
    missing += sorted(skipped - set(missing) - set(namespace))
    rows = [("Defined", _format_names(defined))]
    if missing:
        rows.append(
            ("Missing", f"{_format_names(missing)}. If you need one of them, run the cell that sets it.")
        )
    return Card(Status.INFO, f"Lesson {lesson}: your definitions are restored in this kernel.", tuple(rows))


def _exercise_number(exercise: str) -> int:
    return int(exercise.partition(".")[2])


def _restore_int_keys(value: Any) -> Any:
    """Convert a dict's keys back to integers if JSON turned them into strings."""
    if isinstance(value, dict) and value and all(re.fullmatch("-?[0-9]+", key) for key in value):
        return {int(key): item for key, item in value.items()}
    return value


def is_answered_by_checkpoint(notebook: Path, exercise: str, sources: Mapping[str, str]) -> bool:
    """Return whether the notebook has a checkpoint's answer to the exercise. `sources`, by cell id, may be unsaved."""
    if not notebook.is_file():
        return False
    try:
        saved = notebooks.read(notebook, is_open=True)
    except notebooks.NotebookError:
        return False
    for cell in saved.cells:
        cell.source = sources.get(cell.get("id"), cell.source)
    return exercise in notebooks.list_filled_in(saved)


def _notebook_lesson(notebook: Path) -> str:
    """Return the lesson that a notebook's file name begins with, or "" if there is none."""
    match = re.match(r"(\d\d)_.*\.ipynb$", notebook.name)
    return (
        match[1] if match and any(find_places().owner(match[1]).lessons.glob(f"{match[1]}_*.ipynb")) else ""
    )


def _most_recent_lesson(home: Home) -> str:
    """Return the lesson that the learner worked on last. Raise CourseError if there is none."""
    if not (lesson := latest_lesson([home])):
        raise CourseError('There is no record of your work yet. Name the lesson: `lab.resume("05")`.')
    return lesson


def _format_names(variable_names: list[str]) -> str:
    suffix = (
        f" and {len(variable_names) - MAX_LISTED_NAMES} more"
        if len(variable_names) > MAX_LISTED_NAMES
        else ""
    )
    return (", ".join(f"`{name}`" for name in variable_names[:MAX_LISTED_NAMES]) or "nothing") + suffix


def lesson_definitions(
    notebook: notebooks.Notebook, until: str, transform: Transform, skipped: set[str] | None = None
) -> Iterator[ast.stmt]:
    """Yield the definitions in given cells, up to the answer of the exercise after `until` (such as `08.3`).

    Names that only an experiment assigns are added to `skipped`.
    """
    read_only_functions: set[str] = set()
    for cell in notebook.cells:
        mark = cell.metadata.get("aurora_lab", {})
        if mark.get("role") == "answer" and _exercise_number(mark["exercise"]) > _exercise_number(until):
            return
        if cell.cell_type == "code" and mark.get("role") == "given":
            yield from cell_definitions(cell.source, transform, read_only_functions, skipped)

"""Builds a small notebook for one exercise, together with the setup code that must run first.

`PrerequisiteFinder` selects the setup from the solved lesson's cells. A slow exercise can declare `leaves="…"`, which
is code that runs in its place and reaches the state that later exercises need more quickly.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from aurora_lab.course.checkpoints.prerequisites import ParsedCell, PrerequisiteFinder, Section
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.lesson_source import strip_solution_markers
from aurora_lab.course.formats.notebooks import Notebook
from aurora_lab.course.places import CourseError, CoursePaths

TITLE_TEMPLATE = """# {exercise}, alone

This is a part of [lesson {lesson}]({name}). Your region and this notebook's kernel are set up as they would be at this
point in the lesson. Run the cells from the top."""
Transform = Callable[[str], str]
"""Converts a cell to plain Python: IPython syntax (`!psql …`) becomes calls."""


@dataclass(frozen=True, slots=True)
class StandaloneExercise:
    """One exercise's section of a lesson, and its setup code."""

    notebook: Notebook
    """The cells from the end of the previous exercise to the end of this one."""
    setup: list[str]
    """The statements to run first, in the notebook's kernel. Some fail, as they do in the lesson."""


def build_standalone_exercise(
    paths: CoursePaths, exercise: str, transform: Transform, answered: Notebook | None = None
) -> StandaloneExercise:
    """Extract an exercise from its lesson. Raise CourseError if it doesn't exist.

    The setup uses the answers in `answered`, or else the solutions.
    """
    lesson = load_lesson(paths.checks_path(exercise.partition(".")[0]))
    earlier, section = _split_at_exercise(
        answered or notebooks.read(paths.solved_notebook_path(lesson.id)), exercise
    )
    notebook = notebooks.read(paths.notebook_path(lesson.id))
    title = TITLE_TEMPLATE.format(
        exercise=exercise, lesson=lesson.id, name=paths.notebook_path(lesson.id).name
    )
    notebook.cells = [notebooks.new_markdown_cell(title, "alone"), *_split_at_exercise(notebook, exercise)[1]]
    needs = lesson[exercise].needs
    sections: list[Section] = []
    for earlier_id, cells in earlier:
        # `leaves` and `needs` are written for the current edition's cells.
        has_shortcuts = earlier_id and not paths.edition
        shortcut = lesson[earlier_id].leaves if has_shortcuts else None
        if has_shortcuts and needs is not None and earlier_id not in needs:
            shortcut = ""
        sections.append(
            Section(
                _parse_code_cells(cells, transform),
                None if shortcut is None else _parse_cell(shortcut, transform),
            )
        )
    finder = PrerequisiteFinder(sections, Section(_parse_code_cells(section, transform)))
    return StandaloneExercise(
        notebook,
        [ast.unparse(statement) for statement in finder.required_statements(lesson[exercise].variables)],
    )


def _split_at_exercise(
    notebook: Notebook, exercise: str
) -> tuple[list[tuple[str, list[Notebook]]], list[Notebook]]:
    """Return the sections of the earlier exercises, with their ids, and the section of this exercise.

    The lesson's introduction has an empty id. Raise CourseError if there is no such exercise.
    """
    earlier: list[tuple[str, list[Notebook]]] = [("", [])]
    section: list[Notebook] = []
    for cell in notebook.cells:
        section.append(cell)
        if notebooks.cell_mark(cell).get("role") == "check":
            start = _find_section_start(section)
            earlier[-1][1].extend(section[:start])
            if notebooks.cell_mark(cell)["exercise"] == exercise:
                return earlier, section[start:]
            earlier.append((notebooks.cell_mark(cell)["exercise"], section[start:]))
            section = []
    raise CourseError(f"There is no exercise {exercise}.")


def _find_section_start(section: Sequence[Notebook]) -> int:
    """Return the index of the section's last chapter heading, or else of its first subheading or prediction."""
    prose = [cell.source if cell.cell_type == "markdown" else "" for cell in section]
    for pattern in (r"^## ", r"^### |\*\*Predict\.\*\*"):
        matches = [index for index, text in enumerate(prose) if re.search(pattern, text, re.MULTILINE)]
        if matches:
            return matches[-1] if pattern == r"^## " else matches[0]
    return 0


def _parse_code_cells(cells: Sequence[Notebook], transform: Transform) -> list[ParsedCell]:
    roles = [(notebooks.cell_mark(cell).get("role"), cell) for cell in cells if cell.cell_type == "code"]
    return [
        ParsedCell(_parse_cell(strip_solution_markers(cell.source), transform), role == "given")
        for role, cell in roles
        if role in ("given", "answer")
    ]


def _parse_cell(source: str, transform: Transform) -> list[ast.stmt]:
    return ast.parse(transform(source)).body

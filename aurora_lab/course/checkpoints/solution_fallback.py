"""Lets an exercise start from the solved lesson if an earlier exercise failed, as `checkpoint` does.

The solution runs in the learner's kernel, so that later cells find its definitions. Afterwards the solution's source is
removed from the kernel. So is each variable that holds the answer to an exercise, unless the rest of the lesson needs
it.
"""

from __future__ import annotations

import linecache
import re
from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import replace
from typing import Any

from aurora_lab.common.home import Home, default_home
from aurora_lab.course.exercises import Lesson
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.answers import CodeCell, ExerciseBlock, merge_answers
from aurora_lab.course.formats.lesson_source import strip_solution_markers
from aurora_lab.course.formats.notebooks import Notebook, NotebookError
from aurora_lab.course.kernel.definitions import assigned_names, cell_definitions, execute_definitions
from aurora_lab.course.places import CourseError, CoursePaths
from aurora_lab.course.records.lesson_record import LessonRecord

SOLUTION_ROLE = "solved"
"""The role of cells that come from the solution and not from the learner."""


def load_solution_blocks(
    paths: CoursePaths, lesson: str, original: Notebook, personalize: Callable[[str], str]
) -> list[ExerciseBlock]:
    """Return the solved lesson with a learner's variant applied. Raise CourseError if there are no solutions."""
    try:
        solved = notebooks.read(paths.solved_notebook_path(lesson))
    except NotebookError as error:
        raise CourseError(str(error)) from error
    for cell in solved.cells:
        cell.source = personalize(strip_solution_markers(cell.source))
    return [
        ExerciseBlock(
            block.exercise,
            *(_mark_as_solution(cells) for cells in (block.before_answer, block.answer, block.after_answer)),
        )
        for block in merge_answers(solved, original)
    ]


def _mark_as_solution(cells: Iterable[CodeCell]) -> list[CodeCell]:
    return [replace(cell, role=SOLUTION_ROLE, stored_output="") for cell in cells]


def build_namespace_restore_cell(
    lesson: Lesson, solved: Sequence[ExerciseBlock], count: int, learner_blocks: Sequence[ExerciseBlock]
) -> CodeCell:
    """Return the cell that runs after the first `count` solution blocks and restores the learner's definitions."""
    hidden_names = [
        name for block in solved[:count] for name in _answer_only_variables(lesson, solved, block, count)
    ]
    answers = [cell.source for block in learner_blocks[:count] for cell in block.learner_cells]
    arguments = f"{lesson.id!r}, {hidden_names!r}, {answers!r}"
    module = f"__import__({__name__!r}, fromlist=['restore_learner_namespace'])"
    return CodeCell(f"{module}.restore_learner_namespace(get_ipython(), {arguments})", SOLUTION_ROLE, "")


def _answer_only_variables(
    lesson: Lesson, solved: Sequence[ExerciseBlock], block: ExerciseBlock, count: int
) -> list[str]:
    """Return the variables that an exercise asks for and that the rest of the lesson doesn't use."""
    cells = [cell for other in solved for cell in other.before_answer]
    cells += [cell for other in solved if other is not block for cell in other.after_answer]
    cells += [cell for other in solved[count:] for cell in other.answer]
    used = {word for cell in cells for word in re.findall(r"\w+", cell.source)}
    return [name for name in lesson[block.exercise].variables if name not in used]


def restore_learner_namespace(
    shell: Any, lesson: str, hidden_names: Collection[str], answers: Iterable[str]
) -> None:
    """Remove the solution's answer values, and add the learner's missing definitions. Runs in the kernel."""
    LessonRecord(Home(default_home()), lesson).path.unlink(missing_ok=True)
    linecache.clearcache()
    for name in hidden_names:
        shell.user_ns.pop(name, None)
    read_only_functions: set[str] = set()
    execute_definitions(
        (
            statement
            for source in answers
            for statement in cell_definitions(source, shell.transform_cell, read_only_functions)
            if not assigned_names(statement) <= set(shell.user_ns)
        ),
        shell.user_ns,
    )

"""Cleans up the grader's kernel after a replay, which lets an exercise start from the solved lesson.

The replay runs in the learner's kernel, so that later cells find its definitions. The learner's next answer must find
neither the solution's source nor its results there.
"""

import linecache
from collections.abc import Collection, Iterable
from typing import Any

from aurora_lab.common.home import Home, default_home
from aurora_lab.course.formats.answers import CodeCell, ExerciseBlock
from aurora_lab.course.kernel.definitions import assigned_names, cell_definitions, execute_definitions
from aurora_lab.course.records.lesson_record import LessonRecord

SOLUTION_ROLE = "solved"
"""The role of cells that come from the solution and not from the learner."""


def build_namespace_restore_cell(
    lesson: str, hidden_names: list[str], learner_blocks: Iterable[ExerciseBlock]
) -> CodeCell:
    """Return the cell that runs after a replay, and restores the learner's definitions from these blocks."""
    answers = [cell.source for block in learner_blocks for cell in block.learner_cells]
    arguments = f"{lesson!r}, {hidden_names!r}, {answers!r}"
    module = f"__import__({__name__!r}, fromlist=['restore_learner_namespace'])"
    return CodeCell(f"{module}.restore_learner_namespace(get_ipython(), {arguments})", SOLUTION_ROLE, "")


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

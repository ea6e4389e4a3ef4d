"""Implements `lab.set_up`, which takes the region and the notebook's kernel back to the start of an exercise.

A learner who skips an exercise and returns to it may find that later ones have changed or deleted its cluster.
"""

from __future__ import annotations

import ast
import inspect
import re
from pathlib import Path
from typing import Any

from IPython.core.inputtransformer2 import TransformerManager
from IPython.utils.capture import capture_output

from aurora_lab.common.home import Home, default_home
from aurora_lab.course.checkpoints.cluster_removal import list_lesson_names, plan_removal, remove_clusters
from aurora_lab.course.checkpoints.standalone_exercise import build_standalone_exercise
from aurora_lab.course.display.cards import Card, Status
from aurora_lab.course.display.output import overwrite_line, print_line
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.editions import select_edition_of_file
from aurora_lab.course.kernel.kernel_guard import find_notebook_name
from aurora_lab.course.kernel.request_author import attributed_to
from aurora_lab.course.places import CourseError, CoursePaths

REVEAL_CALL = re.compile(r"^lab\.reveal\(.*\)$", re.MULTILINE)
"""Setup hides its output, so it must not record that a prediction's answer has been shown."""


def plan_setup(paths: CoursePaths, exercise: str, learner_notebook: Path) -> list[str]:
    """Return the code that leads from an empty region to the exercise's answer cell. Raises CourseError.

    An installed package has no solutions, so there the learner's own answers to the earlier exercises are used.
    """
    lesson = load_lesson(paths.checks_path(exercise.partition(".")[0]))
    paths = select_edition_of_file(paths, lesson.id, learner_notebook)
    answered = None
    if lesson.id not in paths.lesson_numbers():
        try:
            answered = notebooks.read(learner_notebook)
        except notebooks.NotebookError as error:
            raise CourseError(
                f"Your saved notebook is needed to set up {exercise}, and wasn't found. Run "
                f"`aurora-lab checkpoint {lesson.id}` in a terminal, and then the lesson's cells from the top."
            ) from error
    transform = TransformerManager().transform_cell  # type: ignore[no-untyped-call]
    standalone = build_standalone_exercise(paths, exercise, transform, answered)
    steps = [transform(lesson.setup_cell), *standalone.setup]
    for cell in standalone.notebook.cells:
        role = notebooks.cell_mark(cell).get("role")
        if role == "answer":
            break
        if role == "given":
            steps.append(REVEAL_CALL.sub("", transform(cell.source)))
    if any(map(_needs_event_loop, steps)):
        raise CourseError(
            f"{exercise} can't be set up from within a cell. Run `aurora-lab checkpoint {lesson.id}` in a terminal, "
            "and then the lesson's cells from the top."
        )
    return [step for step in steps if step.strip()]


def _needs_event_loop(step: str) -> bool:
    """Return whether the code uses `await` outside a function. The kernel's loop is busy with the calling cell."""
    code = compile(step, "<lab.set_up>", "exec", flags=ast.PyCF_ALLOW_TOP_LEVEL_AWAIT)
    return bool(code.co_flags & inspect.CO_COROUTINE)


def run_steps(steps: list[str], namespace: dict[str, Any]) -> list[str]:
    """Run the steps without showing their output, which would give answers away. Return their errors."""
    errors = []
    for number, step in enumerate(steps, start=1):
        overwrite_line(f"Setting up: step {number} of {len(steps)}")
        try:
            with capture_output():
                exec(compile(step, "<lab.set_up>", "exec"), namespace)
        except Exception as error:  # some of a lesson's cells fail on purpose
            errors.append(f"{type(error).__name__}: {error}".partition("\n")[0])
    print_line("")
    return errors


def set_up_exercise(
    paths: CoursePaths, exercise: str, namespace: dict[str, Any], delete_clusters: bool
) -> Card:
    """Set the exercise up, or return a card that asks first if that would delete clusters. Raises CourseError."""
    notebook = Path(find_notebook_name(namespace))
    steps = plan_setup(paths, exercise, notebook)
    home = Home(default_home())
    lesson = exercise.partition(".")[0]
    removal = plan_removal(home, list_lesson_names(paths, lesson))
    if removal.removed and not delete_clusters:
        rows = (
            *removal.describe(),
            ("", "Your answers and your progress stay."),
            ("To go ahead", f'`lab.set_up("{exercise}", delete_clusters=True)`'),
        )
        return Card(Status.INFO, f"Setting up {exercise} starts without the lessons' clusters.", rows)
    remove_clusters(home, removal, print_line)
    with attributed_to(lesson):
        errors = run_steps(steps, namespace)
    summary = (
        f"{len(errors)} of {len(steps)} steps ended with an error. Some of a lesson's cells do so on purpose."
    )
    return Card(
        Status.PASS,
        f"{exercise} is set up.",
        (("", "Run your answer cell again, and then the check."),),
        collapsed_rows=tuple(("", line) for line in (summary, *errors)) if errors else (),
    )

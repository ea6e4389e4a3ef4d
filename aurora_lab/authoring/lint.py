"""Finds what would keep a lesson from working. Each problem is a message that begins with its file and line.

Style is the author's business. That of our own lessons is in `tests/support/course/style_rules.py`.
"""

import re
from collections.abc import Iterator, Mapping

from aurora_lab.course.exercises import Exercise, Lesson, Wrong
from aurora_lab.course.formats.lesson_source import REAL_AWS, ROLE_BY_MARKER, LessonSource, SourceCell
from aurora_lab.course.real_aws.plan import MAGIC, magic_arguments


def lint_source(source: LessonSource) -> Iterator[str]:
    """Yield the problems that show without the lesson's checks."""
    number = source.front_matter.lesson
    if not source.path.name.startswith(f"{number}_"):
        yield f'{source.path}:1: `lesson` is "{number}", but must be the two digits in the file\'s name, in quotes.'
    has_plan = False
    for cell in source.cells:
        for problem in _lint_cell(cell, source, has_plan=has_plan):
            yield f"{cell.location}: {problem}"
        has_plan |= cell.source.startswith(MAGIC)


def _lint_cell(cell: SourceCell, source: LessonSource, *, has_plan: bool) -> Iterator[str]:
    if cell.role == "check" and f'lab.check("{cell.exercise}"' not in cell.source.replace("'", '"'):
        yield f'this cell must call lab.check("{cell.exercise}").'
    if cell.picture:
        # JupyterLab doesn't display attached SVGs.
        if not ((path := source.picture_path(cell)).suffix == ".png" and path.is_file()):
            yield f"the picture must be a PNG file in {path.parent}, and {cell.picture} isn't."
        # Require Markdown syntax. GitHub and VS Code don't resolve attachments in <img> tags.
        if f"](attachment:{cell.picture})" not in cell.source:
            yield f"the prose does not show its picture. Add ![what it shows](attachment:{cell.picture})."
    if (cell.role, cell.kind) == (REAL_AWS, "code") and re.search("(?m)^[^#]", cell.source):
        if not cell.source.startswith(MAGIC):
            yield f"a cell tagged {REAL_AWS} must begin with {MAGIC}, or it would always run."
        # The first declares the resources, for their price. The rest of that plan is parsed when the cell runs.
        plan = magic_arguments(cell.source)
        if (plan or not has_plan) and not plan.startswith(number := source.front_matter.lesson):
            yield f"this cell must declare its resources for this lesson ({MAGIC} {number} | 1 Aurora ...)."


def lint_exercises(source: LessonSource, lesson: Lesson) -> Iterator[str]:
    """Yield the problems of the exercises' definitions, and where they don't match the source's cells."""
    for cell in source.cells:
        if cell.exercise and cell.exercise not in lesson.exercises:
            yield f'{cell.location}: the checks have no @exercise("{cell.exercise}", ...) for this cell.'
    for exercise in lesson.exercises.values():
        for problem in _lint_exercise(source, exercise):
            yield f"{exercise.location}: {exercise.id} {problem}"


def _lint_exercise(source: LessonSource, exercise: Exercise) -> Iterator[str]:
    prediction = exercise.prediction
    roles = [cell.role for cell in source.cells if cell.exercise == exercise.id]
    for marker, role in ROLE_BY_MARKER.items():
        count = roles.count(role)
        if role == "prediction" and not prediction:
            if count:
                yield "has a prediction cell, so it needs prediction=Prediction(...)."
        elif count != 1:
            yield f'needs one cell `# %% {marker}="{exercise.id}"` in {source.path.name}, but has {count}.'
    if prediction and prediction.right not in list(prediction.letters):
        yield "has a prediction whose right letter is not one of its choices."
    # A string would count as a list of its letters.
    if isinstance(exercise.hints, str) or isinstance(exercise.variables, str):
        yield 'needs lists for its hints and variables, such as hints=["..."].'
    wrong = exercise.wrong
    if not (isinstance(wrong, Mapping) and all(isinstance(answer, Wrong) for answer in wrong.values())):
        yield 'needs its wrong answers as wrong={"name": Wrong(source, explanation)}.'

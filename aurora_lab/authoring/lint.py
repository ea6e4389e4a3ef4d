"""Finds what would keep a lesson from working. Each problem is a message that begins with its file and line.

Style is the author's business. That of our own lessons is in `tests/support/course/style_rules.py`.
"""

from collections.abc import Iterator, Mapping

from aurora_lab.course.exercises import Exercise, Lesson, Wrong
from aurora_lab.course.formats.lesson_source import REAL_AWS, ROLE_BY_MARKER, LessonSource, SourceCell
from aurora_lab.course.real_aws.errors import RealAwsError
from aurora_lab.course.real_aws.plan import MAGIC, magic_arguments, parse_plan


def lint_source(source: LessonSource) -> Iterator[str]:
    """Yield the problems that show without the lesson's checks."""
    number = source.front_matter.lesson
    if not source.path.name.startswith(f"{number}_"):
        yield f'{source.path}:1: `lesson` is "{number}", but must be the two digits in the file\'s name, in quotes.'
    real_aws_cells = [
        cell
        for cell in source.cells
        if (cell.role, cell.kind) == (REAL_AWS, "code")
        and not all(line.startswith("#") for line in cell.source.splitlines())
    ]
    for cell in source.cells:
        problems = [*_lint_cell(cell, source)]
        if cell in real_aws_cells:
            problems += _lint_real_aws_cell(cell, number, is_first=cell is real_aws_cells[0])
        yield from (f"{cell.location}: {problem}" for problem in problems)


def _lint_cell(cell: SourceCell, source: LessonSource) -> Iterator[str]:
    if cell.role == "check" and f'lab.check("{cell.exercise}"' not in cell.source.replace("'", '"'):
        yield f'this cell must call lab.check("{cell.exercise}").'
    if cell.picture:
        # JupyterLab doesn't display attached SVGs.
        if not ((path := source.picture_path(cell)).suffix == ".png" and path.is_file()):
            yield f"the picture must be a PNG file in {path.parent}, and {cell.picture} isn't."
        # Require Markdown syntax. GitHub and VS Code don't resolve attachments in <img> tags.
        if f"](attachment:{cell.picture})" not in cell.source:
            yield f"the prose does not show its picture. Add ![what it shows](attachment:{cell.picture})."


def _lint_real_aws_cell(cell: SourceCell, lesson: str, *, is_first: bool) -> Iterator[str]:
    """Check that the cell is opt-in, and that the first declares its resources for pricing."""
    if not cell.source.startswith(MAGIC):
        yield f"a cell tagged {REAL_AWS} must begin with {MAGIC}, or it would always run."
    if line := magic_arguments(cell.source):
        try:
            if (planned := parse_plan(line).lesson) != lesson:
                yield f"the plan is for lesson {planned}, but this is lesson {lesson}."
        except RealAwsError as error:
            yield str(error)
    elif is_first:
        yield f"the first AWS cell must declare its resources ({MAGIC} 05 | 1 Aurora ...)."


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

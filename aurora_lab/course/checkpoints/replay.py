"""Says which of a lesson's cells lead to an exercise.

`checkpoint`, `lab.set_up`, a single exercise and the grader's fallback all run these cells, each in its own kernel.
Predictions and checks are left out, so that nothing counts as the learner's work.
"""

import ast
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import Enum, auto

from IPython.core.inputtransformer2 import TransformerManager

from aurora_lab.course.exercises import Lesson
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.cell_roles import ANSWER, place_cells
from aurora_lab.course.formats.editions import Answers, read_edition, read_solutions
from aurora_lab.course.formats.lesson_source import GIVEN
from aurora_lab.course.formats.notebooks import Notebook
from aurora_lab.course.kernel.definitions import cell_definitions, only_computes
from aurora_lab.course.places import CourseError, CoursePaths

INTRODUCTION = ""
"""The section before the first exercise's."""
DEFINITIONS = "definitions"
"""The role of a cell that is reduced to its definitions, because the exercise doesn't need its section."""
LEARNER_CALL = re.compile(
    r"^lab\.(?:predict|reveal|check|hint|map|console|set_up)\([^()]*\)[ \t]*(?:#.*)?$", re.MULTILINE
)
"""Matches a line that records the learner's progress, only shows something, or would start another replay."""


class Stop(Enum):
    """Where a replay ends, which is where the learner or the grader takes over."""

    PREVIOUS_CHECK = auto()
    HEADING = auto()
    PREDICTION = auto()
    """Stops at the answer instead if the exercise has no prediction."""
    ANSWER = auto()


@dataclass(frozen=True, slots=True)
class ReplayCell:
    source: str
    role: str
    section: str
    """The exercise whose section has the cell, or INTRODUCTION."""
    exercise: str
    """The cell's exercise, if it is an answer or a given cell between an answer and its check."""
    id: str = ""


@dataclass(frozen=True, slots=True)
class Replay:
    exercise: str
    cells: list[ReplayCell]
    answers: Answers
    """The answer to each earlier exercise."""
    hidden_variables: list[str]
    """Variables that only hold a solution's result. Left in the kernel, they would pass a check for the learner."""
    solved: tuple[str, ...] = ()
    """The exercises that the replay solves, except those whose solution only sets a hidden variable."""


def plan_replay(
    paths: CoursePaths,
    lesson: Lesson,
    exercise: str,
    stop: Stop,
    *,
    only_needed: bool = False,
    goes_on: bool = False,
    learner_notebook: Notebook | None = None,
    personalize: Callable[[str], str] = str,
) -> Replay:
    """Return the cells of the edition in `paths` that lead to an exercise. Raises CourseError and NotebookError.

    The answers are those of `learner_notebook`, or else the solutions. `only_needed` applies `Exercise.needs`. With
    `goes_on`, what the later exercises need counts, too.
    """
    original = read_edition(paths, lesson.id)
    answers = (
        _read_own_answers(learner_notebook, original)
        if learner_notebook
        else read_solutions(paths, lesson.id)
    )
    sections = split_into_sections(original)
    if exercise not in sections:
        raise CourseError(f"Lesson {lesson.id} has no exercise {exercise}.")
    cells = [replace(cell, source=personalize(cell.source)) for cell in _code_cells(sections, answers)]
    end = _find_stop(cells, exercise, stop)
    replayed = [
        replace(cell, source=LEARNER_CALL.sub("", cell.source))
        for cell in cells[:end]
        if cell.role in (GIVEN, "answer")
    ]
    if only_needed and not paths.edition:  # `needs` is written for the current edition
        order = list(sections)[1:]
        ahead = order[order.index(exercise) :] if goes_on else [exercise]
        replayed = list(_skip_sections(replayed, _needed_sections(lesson, order, ahead)))
    earlier_answers = {cell.exercise: cell.source for cell in cells[:end] if cell.role == "answer"}
    if learner_notebook:
        return Replay(exercise, replayed, earlier_answers, [])
    hidden = _answer_only_variables(lesson, cells[:end], cells[end:])
    solved = tuple(
        cell.exercise
        for cell in replayed
        if cell.role == "answer"
        and (
            set(hidden).isdisjoint(lesson[cell.exercise].variables)
            or not only_computes(to_python(cell.source))
        )
    )
    return Replay(exercise, replayed, earlier_answers, hidden, solved)


def _read_own_answers(notebook: Notebook, original: Notebook) -> Answers:
    """Return each exercise's answer as one cell. If the answer cell is untouched, a rewritten example is the answer."""
    placed = place_cells(notebook, original)
    answered = {item.exercise for item in placed if item.role == ANSWER and item.has_own_code}
    parts: dict[str, list[str]] = {}
    for item in placed:
        if item.role == ANSWER or (item.has_own_code and item.exercise not in answered):
            source = item.source
            # The replay runs the given cells anyway.
            for given in (cell for cell in item.originals if cell.role == GIVEN):
                source = source.replace(given.source, "")
            parts.setdefault(item.exercise, []).append(source)
    return {
        exercise: sources[0] if len(sources) == 1 else "\n".join(map(to_python, sources))
        for exercise, sources in parts.items()
    }


def split_into_sections(notebook: Notebook) -> dict[str, list[Notebook]]:
    """Return a lesson's cells by exercise. A section reaches from the exercise's heading to the next one's."""
    sections: dict[str, list[Notebook]] = {INTRODUCTION: []}
    previous = INTRODUCTION
    since_check: list[Notebook] = []
    for cell in notebook.cells:
        since_check.append(cell)
        if (mark := notebooks.cell_mark(cell)).get("role") == "check":
            start = _find_section_start(since_check)
            sections[previous] += since_check[:start]
            previous = mark["exercise"]
            sections[previous] = since_check[start:]
            since_check = []
    sections[previous] += since_check
    return sections


def to_python(source: str) -> str:
    """Convert IPython's syntax (`!psql …`, `%%bash`) to calls."""
    return str(TransformerManager().transform_cell(source))  # type: ignore[no-untyped-call]


def _find_section_start(cells: Sequence[Notebook]) -> int:
    """Return the index of the last chapter heading, or else of the first subheading or prediction."""
    prose = [cell.source if cell.cell_type == "markdown" else "" for cell in cells]
    for pattern, choose in ((r"^## ", max), (r"^### |\*\*Predict\.\*\*", min)):
        if matches := [index for index, text in enumerate(prose) if re.search(pattern, text, re.MULTILINE)]:
            return choose(matches)
    return 0


def _code_cells(sections: Mapping[str, list[Notebook]], answers: Answers) -> Iterator[ReplayCell]:
    unchecked = ""
    for section, cells in sections.items():
        for cell in cells:
            if cell.cell_type != "code":
                continue
            mark = notebooks.cell_mark(cell)
            role = mark.get("role", GIVEN)
            if role in ("answer", "check"):
                unchecked = mark["exercise"] if role == "answer" else ""
            source = answers.get(unchecked, "") if role == "answer" else cell.source
            yield ReplayCell(
                source, role, section, mark.get("exercise", unchecked), notebooks.lesson_cell_id(cell)
            )


def _find_stop(cells: Sequence[ReplayCell], exercise: str, stop: Stop) -> int:
    """Return the index of the first cell that isn't replayed."""
    own = [index for index, cell in enumerate(cells) if cell.exercise == exercise]
    match stop:
        case Stop.PREVIOUS_CHECK:
            return max((index for index in range(own[0]) if cells[index].role == "check"), default=0)
        case Stop.HEADING:
            return next(index for index, cell in enumerate(cells) if cell.section == exercise)
        case Stop.PREDICTION:
            return own[0]
        case Stop.ANSWER:
            return next(index for index in own if cells[index].role == "answer")


def _needed_sections(lesson: Lesson, order: list[str], exercises: list[str]) -> set[str]:
    """Return the exercises' sections, those that they need, and those that they need in turn.

    `order` is the notebook's. Ids can be in another, because an inserted exercise takes the next free one.
    """
    needed = {INTRODUCTION, *exercises}
    for index, name in reversed(list(enumerate(order))):
        if name not in needed:
            continue
        needs = lesson[name].needs
        if unknown := sorted(set(needs or ()) - set(order[:index])):
            raise CourseError(f"{name} needs {', '.join(unknown)}, but `needs` takes only earlier exercises.")
        needed.update(order[:index] if needs is None else needs)
    return needed


def _skip_sections(cells: Sequence[ReplayCell], needed: set[str]) -> Iterator[ReplayCell]:
    """Reduce the cells of the other sections to their definitions, which the learner has read and may use."""
    read_only_functions: set[str] = set()
    for cell in cells:
        definitions = list(cell_definitions(cell.source, to_python, read_only_functions))
        if cell.section in needed or cell is cells[0]:
            yield cell
        elif definitions:
            yield replace(cell, source="\n".join(map(ast.unparse, definitions)), role=DEFINITIONS)


def _answer_only_variables(
    lesson: Lesson, earlier: Sequence[ReplayCell], later: Sequence[ReplayCell]
) -> list[str]:
    """Return the variables that the earlier exercises ask for, and that the rest of the lesson doesn't use."""
    checked_later = {
        name for cell in later if cell.role == "answer" for name in lesson[cell.exercise].variables
    }
    users = [*(cell for cell in earlier if cell.role == GIVEN), *later]
    variables = []
    for exercise in (cell.exercise for cell in earlier if cell.role == "answer"):
        used = {
            word for cell in users if cell.exercise != exercise for word in re.findall(r"\w+", cell.source)
        }
        variables += [name for name in lesson[exercise].variables if name not in used | checked_later]
    return variables

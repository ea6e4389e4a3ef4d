"""Rebuilds a lesson around a learner's answers, and discards the rest of the submission.

The grader first runs a notebook as it is written (`grader/written_order.py`). This is its second try, which can only
add points: it forgives a given cell that was broken, and cells that are out of order. Given cells and checks always
come from the original lesson. Stored outputs only serve to find values that the learner has copied from them.

`cell_roles.py` says which cell is which, and this module only decides when each one runs:

    the learner's cell                       when it runs             if the check fails
    has the role `answer`                    as the answer            it runs again, if it follows the exercise's test
    is below a check                         after the check          the check is repeated after it
    is further down in that check's section  in place                 the same
    is followed by a further `lab.check`     in place                 the same, for that check
    is anywhere else                         in place

If the answer cell is untouched, the exercise's other cells with code of the learner's are the answer. The untouched
cell runs after them, unless they repeat one of its lines or definitions.
"""

import copy
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace

from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.answer_transcript import format_outputs
from aurora_lab.course.formats.cell_matching import (
    CELL_ID,
    HEADING,
    ONLY_LAB_CALLS,
    code_and_headings,
    list_checked_exercises,
    normalize_source,
)
from aurora_lab.course.formats.cell_roles import (
    ANSWER,
    CHECK,
    OWN,
    PREDICTION,
    Original,
    PlacedCell,
    code_lines,
    place_cells,
)
from aurora_lab.course.formats.lesson_source import GIVEN, REAL_AWS
from aurora_lab.course.formats.notebooks import Notebook

UNDER = "under"
BELOW = "below"
RETRY = "again"
Slot = tuple[str, str]
"""Where a learner's code runs, as (position, key). For UNDER, the key is the id of the lesson's cell above. For the
other positions, and for the top of an exercise's block, it is the exercise's id.
"""
FORMATTING = re.compile(r"(?:^|\s)#.*|[(),]")
"""Matches comments, and what a formatter may add or remove."""
DEFINITION = re.compile(r"^(?:def (\w+)|(\w+) *=)", re.MULTILINE)


@dataclass(frozen=True, slots=True)
class CodeCell:
    source: str
    role: str
    """answer, prediction, check, given or real-aws."""
    exercise: str
    stored_output: str = ""
    """The output of a given cell in the learner's region, if the notebook still has it."""
    id: str = ""
    """The id of the lesson's cell that it stands for, if that is known."""
    is_scratch: bool = False
    """Whether it has code of the learner's, but isn't the answer cell or next to it."""


@dataclass(slots=True)
class ExerciseBlock:
    """The cells of a notebook up to one exercise's check. The last block may have no exercise."""

    exercise: str
    before_answer: list[CodeCell] = field(default_factory=list)
    """Given cells and the prediction."""
    answer: list[CodeCell] = field(default_factory=list)
    after_answer: list[CodeCell] = field(default_factory=list)
    """The cells between the answer and the check, and the check itself."""
    below_check: list[CodeCell] = field(default_factory=list)
    """Cells that the learner added below the check."""
    retry_cells: list[CodeCell] = field(default_factory=list)
    """The learner's cells that may have corrected the answer, including those in `below_check`."""
    is_tried: bool = False
    """Whether there is new code in the answer cell or next to it. Only `merge_answers` sets it."""

    @property
    def learner_cells(self) -> list[CodeCell]:
        """All cells that the learner wrote in this block, except the prediction."""
        return [
            cell for cell in (*self.before_answer, *self.answer, *self.below_check) if cell.role == "answer"
        ]

    def list_sources(self) -> list[str]:
        """Return the code that decides the verdict, in order. Two blocks with the same list fare the same."""
        cells = (*self.before_answer, *self.answer, *self.after_answer, *self.retry_cells, *self.below_check)
        return [cell.source.strip() for cell in cells if cell.source.strip() and cell.role != REAL_AWS]

    def is_answered(self, original_cells: Iterable[CodeCell]) -> bool:
        """Return whether the learner wrote anything that differs from the original answer cell."""
        written = {tuple(cell.source.split()) for cell in (*self.learner_cells, *self.retry_cells)}
        return bool(written - {tuple(cell.source.split()) for cell in original_cells})


def merge_answers(submission: Notebook, lesson: Notebook) -> list[ExerciseBlock]:
    """Return the cells to run for a submission, grouped by exercise."""
    placed = place_cells(_convert_answers_to_code(submission), lesson)
    learner_code = _group_by_slot(_drop_displaced(placed))
    outputs = {
        original.id: read_stored_output(item.cell or {}) for item in placed for original in item.originals
    }
    blocks = [ExerciseBlock("")]
    for mark, cell in code_and_headings(lesson):
        role = mark["role"]
        exercise = mark.get("exercise", "")
        block = blocks[-1]
        if role == ANSWER:
            block.exercise = exercise
            top = int(block is blocks[0])  # The lesson's first cell imports the lab.
            block.before_answer[top:top] = learner_code[UNDER, exercise]
            block.answer = learner_code[ANSWER, exercise]
            block.below_check = learner_code[BELOW, exercise]
            block.retry_cells = learner_code[RETRY, exercise]
            _replace_untouched_answer(block, cell.source, learner_code[GIVEN, exercise])
        elif role != HEADING:
            cells = [CodeCell(cell.source, role, exercise, outputs.get(mark["id"], ""))]
            cells = learner_code[PREDICTION, exercise] if role == PREDICTION else cells
            (block.after_answer if block.exercise else block.before_answer).extend(
                [*cells, *learner_code[UNDER, mark["id"]]]
            )
        if role == CHECK:
            blocks.append(ExerciseBlock(""))
    return [block for block in blocks if block.exercise or block.before_answer]


def _convert_answers_to_code(submission: Notebook) -> Notebook:
    """Return a copy in which answer cells are code again. One keystroke converts a cell to Markdown."""
    converted = copy.copy(submission)
    converted.cells = list(map(copy.copy, submission.cells))
    for cell in converted.cells:
        if CELL_ID.fullmatch(notebooks.lesson_cell_id(cell)):
            cell.cell_type = "code"
    return converted


def _drop_displaced(placed: Sequence[PlacedCell]) -> list[PlacedCell]:
    """Remove the lesson's cells that are so far from their place, or so changed, that they count as added."""
    missing = [
        item.originals[0] for item in placed if item.cell is None and item.role in (GIVEN, CHECK, REAL_AWS)
    ]
    ids = {original.id for original in missing}
    texts = {normalize_source(original.source) for original in missing}
    return [
        item
        for item in placed
        if item.originals
        or not ((item.cell and item.cell.get("id") in ids) or normalize_source(item.source) in texts)
    ]


def _group_by_slot(placed: Iterable[PlacedCell]) -> defaultdict[Slot, list[CodeCell]]:
    """Group the learner's code by the slot in which it runs, in order and without duplicates."""
    by_slot: defaultdict[Slot, dict[str, CodeCell]] = defaultdict(dict)
    checked: set[str] = set()
    consecutive: list[CodeCell] = []
    above = None
    previous_source = ""
    for item in placed:
        if item.originals:
            above = item.originals[-1]
            consecutive = []
            checked.update(original.exercise for original in item.originals if original.role == CHECK)
        elif item.source == previous_source:
            continue
        previous_source = item.source
        if item.source.strip() and not ONLY_LAB_CALLS.fullmatch(item.source):
            cell = _read_cell(item)
            for slot in _find_slots(item, above):
                by_slot[slot].setdefault(cell.source, cell)
            if item.role in (OWN, CHECK) or not item.originals:
                consecutive += [replace(cell, role=ANSWER)] * item.has_own_code
        for exercise in checked.intersection(list_checked_exercises(item.source)):
            for cell in consecutive:
                by_slot[RETRY, exercise].setdefault(cell.source, cell)
    return defaultdict(list, {slot: list(cells.values()) for slot, cells in by_slot.items()})


def _read_cell(item: PlacedCell) -> CodeCell:
    """Return it for the exercise of the lesson's cell that it stands for, even if it was moved."""
    original = next((original for original in item.originals if original.role == item.role), None)
    return CodeCell(
        item.source,
        PREDICTION if item.role == PREDICTION else ANSWER,
        original.exercise if original else item.exercise,
        id=item.originals[0].id if item.originals else "",
        is_scratch=item.role != ANSWER and item.has_own_code,
    )


def _find_slots(item: PlacedCell, above: Original | None) -> Iterator[Slot]:
    """`above` is the nearest cell of the lesson, which may be the one that `item` stands for."""
    exercise = _read_cell(item).exercise
    is_after_test = above is not None and above.is_test
    if item.role in (ANSWER, PREDICTION):
        yield item.role, exercise
    elif item.role == GIVEN and item.has_own_code and not is_after_test:
        yield GIVEN, exercise
    elif item.is_below_check:
        yield BELOW, exercise
    elif item.role == OWN and exercise:
        is_in_place = above is not None and above.exercise == exercise and above.role in (GIVEN, PREDICTION)
        yield UNDER, above.id if above and is_in_place else exercise
    if item.role == ANSWER and is_after_test:
        yield RETRY, exercise
    if item.previous_check:
        yield RETRY, item.previous_check


def _replace_untouched_answer(block: ExerciseBlock, blank: str, edited: Sequence[CodeCell]) -> None:
    """Set `is_tried`, and let the learner's other cells stand in for an untouched answer cell.

    `edited` has the learner's versions of the block's given cells.
    """
    untouched = [cell for cell in block.answer if normalize_source(cell.source) == normalize_source(blank)]
    answers = [cell for cell in block.answer if cell not in untouched]
    block.is_tried = any(_read_code(cell.source) not in ("", _read_code(blank)) for cell in answers)
    others = [cell for cell in block.before_answer if cell.is_scratch] + list(edited)
    if others and not block.is_tried:
        block.before_answer = [cell for cell in block.before_answer if not cell.is_scratch]
        answers[:0] = [replace(cell, role=ANSWER, is_scratch=False) for cell in others]
    text = "\n".join(cell.source for cell in answers)
    is_replaced = code_lines(text) & code_lines(blank) or {*DEFINITION.findall(text)} & {
        *DEFINITION.findall(blank)
    }
    block.answer = answers if is_replaced else [*answers, *untouched]


def _read_code(source: str) -> str:
    return normalize_source(FORMATTING.sub("", re.sub(r"^\s*%%bash.*", "", source)))


def read_stored_output(cell: Notebook) -> str:
    """Return a cell's stored output as text, or "" if it is malformed."""
    with suppress(AttributeError, KeyError, TypeError):
        return format_outputs(cell.get("outputs") or ())
    return ""

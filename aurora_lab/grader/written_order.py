"""Turns a submission into the program that its learner ran: its code cells, from top to bottom, cut at the checks.

Only what an exercise's verdict rests on is taken from the lesson:

    the notebook's                          is replaced by
    check                                   the original, also if it was deleted
    given cell between answer and check     the original, right before the check
    deleted given cell                      the original
    given cell that has lost a change       the original, followed by the learner's version

`course/formats/cell_roles.py` says which cell is which.
"""

import ast
import copy
import re
import warnings
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import pairwise

from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.answers import CodeCell, ExerciseBlock, read_stored_output
from aurora_lab.course.formats.cell_matching import ONLY_LAB_CALLS, list_checked_exercises, normalize_source
from aurora_lab.course.formats.cell_roles import (
    ANSWER,
    CHECK,
    CHECK_LINE,
    PREDICTION,
    Original,
    PlacedCell,
    code_lines,
    place_cells,
)
from aurora_lab.course.formats.lesson_source import GIVEN, LEARNER_ROLES
from aurora_lab.course.formats.notebooks import Notebook
from aurora_lab.grader.copied_values import MAX_CELL_CHARACTERS
from aurora_lab.grader.missing_definitions import PARSE_ERRORS
from aurora_lab.grader.reading_calls import FUNCTIONS, METHODS, READING_CALL

EDITED = "edited"
"""The role of a cell of the lesson that was split, merged or shortened, and has no code of the learner's."""
RECHECK = "recheck"
"""The role of a further `lab.check` of an exercise. It has no source."""
CALL = re.compile(
    r"\b([A-Za-z_][\w.]*)\(|\b(aws [\w-]+ (?!describe|get|list|wait)[\w-]+|psql|mysql|pg_\w+|terraform) "
)
MAX_CHECKS_PER_CELL = 20
"""More than a lesson has. It bounds the number of cells after a split."""
COMMENT = re.compile(r"(?:^|\s)#.*")


def read_as_written(submission: Notebook, lesson: Notebook) -> list[ExerciseBlock]:
    """Return the cells to run, grouped by exercise, in the notebook's order."""
    placed = place_cells(_split_at_checks(submission), lesson)
    groups: dict[str, list[PlacedCell]] = {}
    for item in placed:
        groups.setdefault(item.exercise, []).append(item)
    tests = [original for original in _list_originals(placed) if original.is_test]
    blocks = []
    checkable: set[str] = set()
    for exercise, items in groups.items():
        own_tests = [original for original in tests if original.exercise == exercise]
        blocks.append(_build_block(items, own_tests, checkable))
    return [block for block in blocks if block.exercise or block.before_answer]


def _split_at_checks(submission: Notebook) -> Notebook:
    """Give each `lab.check` line its own cell, so that the check runs at that point even after a merge."""
    split = notebooks.new_notebook()
    for cell in submission.cells:
        is_python = cell.cell_type == "code" and not cell.source.lstrip().startswith("%%")
        lines = list(CHECK_LINE.finditer(cell.source)) if is_python else []
        cuts = [0, *(cut for line in lines[:MAX_CHECKS_PER_CELL] for cut in line.span()), len(cell.source)]
        for start, end in pairwise(cuts):
            if cell.source[start:end].strip() or not lines:
                split.cells.append(part := copy.copy(cell))
                part.source = cell.source[start:end].strip("\n") if lines else cell.source
    return split


def _list_originals(items: Sequence[PlacedCell]) -> list[Original]:
    return list(dict.fromkeys(original for item in items for original in item.originals))


def _build_block(
    items: Sequence[PlacedCell], tests: Sequence[Original], checkable: set[str]
) -> ExerciseBlock:
    """`checkable` has the exercises whose given cells have run. This block's is added."""
    exercise = items[0].exercise
    block = ExerciseBlock(exercise)
    pending = [item for item in _list_originals(items) if item.role == GIVEN and not item.is_test]
    is_after_test = False
    for item in items:
        cells = []
        for original in [original for original in item.originals if original in pending]:
            pending.remove(original)
            if _must_put_back(original, items):
                cells.append(CodeCell(original.source, GIVEN, "", id=original.id))
        if not pending:
            checkable.add(exercise)
        cells += _read_cell(item, tests)
        called = list_checked_exercises(item.source)
        called -= {original.exercise for original in item.originals if original.role == CHECK}
        cells += [CodeCell("", RECHECK, name) for name in sorted(called & checkable)]
        (block.below_check if item.is_below_check else block.before_answer).extend(cells)
        if item.is_below_check or is_after_test:
            block.retry_cells += [cell for cell in cells if cell.role in (ANSWER, RECHECK)]
        is_after_test |= any(original.is_test for original in item.originals)
    if exercise:
        while block.before_answer and block.before_answer[-1].role in (ANSWER, RECHECK):
            block.answer.insert(0, block.before_answer.pop())
        check = next(item for item in _list_originals(items) if item.role == CHECK)
        outputs = {
            original: read_stored_output(item.cell or {}) for item in items for original in item.originals
        }
        block.after_answer = [
            *(CodeCell(test.source, GIVEN, "", outputs.get(test, ""), test.id) for test in tests),
            CodeCell(check.source, CHECK, exercise, outputs[check], check.id),
        ]
    return block


def _is_unchanged(item: PlacedCell) -> bool:
    return any(
        original.role not in LEARNER_ROLES
        and normalize_source(item.source) == normalize_source(original.source)
        for original in item.originals
    )


def _read_cell(item: PlacedCell, tests: Sequence[Original]) -> Iterator[CodeCell]:
    """Yield what runs in the place of a cell of the notebook."""
    if item.cell is None:
        return
    first = item.originals[0] if item.originals else None
    output = read_stored_output(item.cell) if item.stands_for(GIVEN) else ""
    if first and _is_unchanged(item):
        if first.role != CHECK and not first.is_test:
            yield CodeCell(first.source, first.role, "", output, first.id)
        return
    is_test_part = any(original.is_test for original in item.originals)
    source = _remove_statements(item.source, tests) if is_test_part else item.source
    if ONLY_LAB_CALLS.fullmatch(source) and not item.stands_for(GIVEN):
        return
    if first and first.role == item.role == PREDICTION and not item.has_own_code:
        role = PREDICTION
    else:
        role = ANSWER if item.has_own_code or item.role == ANSWER or not first else EDITED
    if source.strip():
        is_scratch = role == ANSWER and item.role != ANSWER
        yield CodeCell(source, role, item.exercise, output, first.id if first else "", is_scratch)


def _must_put_back(original: Original, items: Sequence[PlacedCell]) -> bool:
    """Return whether a given cell is gone, or may no longer set the exercise up."""
    versions = [item for item in items if item.cell is not None and original in item.originals]
    if any(normalize_source(item.source) == normalize_source(original.source) for item in versions):
        return False
    edited = [item for item in items if item in versions or not _is_unchanged(item)]
    if code_lines(original.source) <= frozenset().union(*(code_lines(item.source) for item in edited)):
        return False
    changes = _count_changing_calls(original.source)
    # If it changes nothing, it costs nothing, and later cells may need its variables.
    return not changes or bool(changes - _count_changing_calls("\n".join(item.source for item in versions)))


def _count_changing_calls(source: str) -> Counter[str]:
    names = (
        function or command
        for function, command in CALL.findall(COMMENT.sub("", source[:MAX_CELL_CHARACTERS]))
    )
    return Counter(
        name
        for name in names
        if name not in FUNCTIONS
        and name.rpartition(".")[2] not in METHODS
        and not READING_CALL.fullmatch(name)
    )


def _remove_statements(source: str, tests: Sequence[Original]) -> str:
    """Return a cell without the statements that it shares with an exercise's test, which would otherwise run twice."""
    for test in tests:
        if test.source in source:
            return source.replace(test.source, "", 1).strip("\n")
    lines = source.splitlines()
    with warnings.catch_warnings(action="ignore"), suppress(*PARSE_ERRORS):
        shared = {ast.dump(statement) for test in tests for statement in ast.parse(test.source).body}
        for statement in reversed(ast.parse(source[:MAX_CELL_CHARACTERS]).body):
            if ast.dump(statement) in shared:
                del lines[statement.lineno - 1 : statement.end_lineno]
    return "\n".join(lines)

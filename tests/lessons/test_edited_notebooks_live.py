"""Runs solved lessons with edited cells through both nbval and the grader, on real regions."""

import random
import sys

import pytest

from aurora_lab.course.formats import notebooks
from support.commands import run_command
from support.course.cell_edits import EditedNotebook
from support.course.lesson_runs import grade_lesson

pytestmark = [
    pytest.mark.slow,
    pytest.mark.timeout(1800),
]

BLANK = "# Your answer goes here."


def take_answer(edited, index):
    source, edited.cells[index].source = edited.cells[index].source, BLANK
    return source


def paste_first_answer(edited, index):
    first = next(
        place for place, cell in enumerate(edited.cells) if notebooks.cell_mark(cell).get("role") == "answer"
    )
    edited.paste(first, index + 1, take_answer(edited, index))


def duplicate_example(edited, index):
    source = take_answer(edited, index)
    edited.paste(edited.code_above(index), index, source)


def add_cell(edited, index):
    edited.add(index, take_answer(edited, index))


def merge_with_check(edited, index):
    is_before_check = notebooks.cell_mark(edited.cells[index + 1]).get("role") == "check"
    if is_before_check and not edited.cells[index].source.startswith("%%"):
        edited.merge(index + 1, index)


def extend_example(edited, index):
    above = edited.code_above(index)
    example = edited.cells[above]
    has_check_between = any(
        notebooks.cell_mark(cell).get("role") == "check" for cell in edited.cells[above:index]
    )
    if not (
        has_check_between or example.source.startswith("%%") or edited.cells[index].source.startswith("%%")
    ):
        example.source += f"\n{take_answer(edited, index)}"


@pytest.mark.parametrize(("lesson", "seed"), [("00", 2), ("05", 1)])
def test_grader_awards_what_nbval_passes(lesson, seed, shared_fork_server, tmp_path):
    edited = EditedNotebook.solve(lesson)
    edits = [extend_example, merge_with_check, paste_first_answer, duplicate_example, add_cell]
    random.Random(seed).shuffle(edits)
    answers = [cell.id for cell in edited.cells if notebooks.cell_mark(cell).get("role") == "answer"]
    for number, answer in enumerate(answers):
        edits[number % len(edits)](edited, edited.index(answer))
    if seed == 2:
        edited.lose_metadata()
    path = tmp_path / "work.ipynb"
    path.write_text(edited.dumps(), encoding="utf-8")
    command = [sys.executable, "-m", "pytest", "--nbval-lax", "-q", "-p", "no:cacheprovider", path]
    nbval = run_command(command, cwd=tmp_path, timeout=1200)
    assert nbval.returncode == 0, nbval.stdout[-3000:]
    results = grade_lesson(lesson, path, shared=shared_fork_server, use_solutions=False)
    assert (len(results), [result for result in results if not result.passed]) == (len(answers), [])

"""Tests that after a checkpoint, an answer that the learner changes runs like any other."""

import os
import subprocess
import sys

import pytest

from aurora_lab.course.formats import notebooks
from aurora_lab.course.records.progress import ProgressLog
from support.course.learner_kernel import start_learner_kernel

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]


def move(kernel, goal):
    """Do what "Go there" does, and return the notebook's answers."""
    options = ["--yes", "--workspace", kernel.folder]
    environment = {**os.environ, "AURORA_LAB_HOME": str(kernel.region.home.folder)}
    subprocess.run(
        [sys.executable, "-m", "aurora_lab.cli", "checkpoint", goal, *options], env=environment, check=True
    )
    kernel.restart()
    assert not kernel.run(f'from aurora_lab import lab\nlab.resume("{goal[:2]}")', "").error
    return {cell.id: cell.source for cell in notebooks.read(kernel.path).cells}


def test_changed_answer_is_judged_by_itself_and_an_untouched_one_earns_nothing():
    with start_learner_kernel("00") as kernel:
        filled = move(kernel, "00.3")["answer-00-2"]
        assert "False" in kernel.run("print('version' in globals())", "").text
        assert "a checkpoint filled in the answer" in kernel.check("00.2")
        assert not kernel.answer("00.2", filled).error
        assert "a checkpoint filled in the answer" in kernel.check("00.2")
        kernel.answer("00.2", "print('mine')")
        assert "not yet" in kernel.check("00.2")

        move(kernel, "00.4")
        changed = filled.replace("engine", "my_engine")
        assert "Go back to 00.2?" in kernel.answer("00.2", changed).text
        assert not kernel.answer("00.2", changed).error
        card = kernel.check("00.2")
        assert "✓ 00.2 Fix the script: passed" in card
        assert set(ProgressLog(kernel.region.home).solved_exercises()) == {"00.2"}
        assert "not yet" in kernel.check("00.3")


@pytest.mark.parametrize(("goal", "earlier"), [("05.4", "05.3"), ("07.4", "07.3")])
def test_learner_goes_on_after_a_move_and_can_then_redo_an_earlier_answer(goal, earlier):
    with start_learner_kernel(goal[:2]) as kernel:
        move(kernel, goal)
        ids = [cell.id for cell in notebooks.read(kernel.path).cells]
        name = goal.replace(".", "-")
        start = next(ids.index(cell) for cell in (f"prediction-{name}", f"answer-{name}") if cell in ids)
        for cell_id in filter(kernel.solutions.get, ids[start : ids.index(f"check-{name}")]):
            output = kernel.run(kernel.solutions[cell_id], cell_id)
            assert not output.error, output.text
        assert f"✓ {goal}" in kernel.check(goal)
        mine = kernel.solutions[f"answer-{earlier.replace('.', '-')}"] + "\n# mine"
        if (output := kernel.answer(earlier, mine)).error == "CellNotRunError":
            output = kernel.answer(earlier, mine)
        assert not output.error, output.text
        for cell_id in kernel.cells_before_check(earlier):
            kernel.run(kernel.solutions[cell_id], cell_id)
        assert f"✓ {earlier}" in kernel.check(earlier)

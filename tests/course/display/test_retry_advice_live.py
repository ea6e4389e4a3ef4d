"""Follows a failed card's advice in a kernel that has no notebook file, and no solutions."""

import re
import shutil

import pytest

from aurora_lab.course.places import COURSE_ENV_VAR, find_places
from support.course.learner_kernel import start_learner_kernel


@pytest.mark.slow
@pytest.mark.timeout(1500)
@pytest.mark.parametrize(
    ("exercise", "name", "right", "wrong"),
    [
        ("00.2", "first", 'MasterUsername="me"', 'MasterUsername="you"'),
        ("02.1", "rds-shop", "AllocatedStorage=20", "AllocatedStorage=30"),
    ],
    ids=["cluster", "rds-instance"],
)
def test_advice_leads_to_a_pass_without_undo(tmp_path, monkeypatch, *, exercise, name, right, wrong):
    for folder in (find_places().lessons, find_places().checks):
        shutil.copytree(folder, tmp_path / folder.name)
    with start_learner_kernel(exercise[:2], names_notebook=False) as kernel:
        monkeypatch.setenv(COURSE_ENV_VAR, str(tmp_path))
        kernel.restart()
        kernel.solve_up_to(exercise)
        solution = kernel.solutions[f"answer-{exercise.replace('.', '-')}"]
        kernel.answer(exercise, solution.replace(right, wrong))
        card, second_run = kernel.check(exercise), kernel.answer(exercise)
        assert "AlreadyExists" in second_run.error
        assert "Something outside" not in second_run.text
        assert "reset" not in card + second_run.text
        (call,) = re.findall(r"in a new cell with `(.*?)`", second_run.text)
        assert not kernel.run(call.replace("NAME", name)).error
        assert not kernel.answer(exercise).error
        assert ": passed" in kernel.check(exercise)


@pytest.mark.slow
def test_advice_with_undo_is_to_run_the_whole_answer():
    with start_learner_kernel("00") as kernel:
        kernel.solve_up_to("00.4")
        kernel.answer("00.4", kernel.solutions["answer-00-4"].replace(", ('endpoint')", ""))
        card = kernel.check("00.4")
        assert ": not yet" in card
        assert "To retry" not in card
        kernel.answer("00.4")
        assert ": passed" in kernel.check("00.4")
        added = kernel.run("lab.query(cluster_endpoint, 'create table notes (note text)')")
        assert "In other cells that you add, it doesn't undo the last run" in added.text

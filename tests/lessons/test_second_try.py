"""Goes through every lesson as a learner who corrects each answer in its cell, and runs cells twice.

The answers end up as those of the solved notebook, which `test_lessons.py` grades.
"""

from __future__ import annotations

import pytest

from aurora_lab.common.home_layout import inspect_home
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.formats import notebooks
from aurora_lab.course.places import find_places
from support.course.learner_kernel import start_learner_kernel
from support.course.lesson_sources import skip_without_programs

PLACES = find_places()
GIVEN_CELLS_RUN_TWICE = ("00", "01", "03", "06")
"""Their given cells create, change and delete resources in all the ways that other lessons' do."""


@pytest.mark.timeout(5400)
@pytest.mark.parametrize(
    "lesson",
    [pytest.param(number, marks=pytest.mark.slow(ci=number == "00")) for number in PLACES.lesson_numbers()],
)
def test_solution_passes_after_wrong_answer_and_again(lesson):
    skip_without_programs(lesson)
    exercises = load_lesson(PLACES.checks_path(lesson)).exercises
    problems = []
    with start_learner_kernel(lesson) as kernel:

        def run(label, source, cell_id, may_fail=False):
            output = kernel.run(source, cell_id)
            print(f"--- {label}\n{output.text[-1500:]}")
            has_asked = output.error == "CellNotRunError"
            has_no_undo = "The lab can't undo" in output.text or "won't be able" in output.text
            if (output.error and not may_fail) or has_asked or has_no_undo:
                problems.append(f"{label}: {output.text[-600:]}")

        with_answer = {given for name in exercises for given in kernel.cells_before_check(name)}
        for cell in (cell for cell in kernel.cells if cell.id not in with_answer):
            solution, name = kernel.solutions[cell.id], notebooks.cell_mark(cell).get("exercise")
            if name is None:
                for attempt in range(2 if lesson in GIVEN_CELLS_RUN_TWICE else 1):
                    run(f"{cell.id}, run {attempt + 1}", solution, cell.id)
                continue
            # `test_lessons.py` has wrong answers rolled back, too, unless the lesson has inverse code for them.
            if wrong := next((answer for answer in exercises[name].wrong.values() if answer.undo), None):
                run(f"{name}, wrong", wrong.source, cell.id, may_fail=True)
                kernel.check(name)
            for label in ("corrected", "again"):
                run(f"{name}, {label}", solution, cell.id)
                for given in kernel.cells_before_check(name):
                    run(f"{name}, {label}, {given}", kernel.solutions[given], given)
                if ": passed" not in (card := kernel.check(name)):
                    problems.append(f"{name}, {label}: {card}")
        assert inspect_home(kernel.region.home.folder).others == []
    assert not problems, "\n".join(problems)

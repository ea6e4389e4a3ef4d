"""Plays a learner who errs, edits, goes back, skips, restarts the kernel, stops and leaves another lesson.

A known wrong answer never gets a green card, a right one gets it by doing what the screen says, and the grader gives
the saved notebook a point for each green card.
"""

import os
import random
import re
import subprocess
import sys
from contextlib import closing

import pytest

from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.formats import notebooks
from aurora_lab.course.kernel.rerun.lesson_cells import LessonCells
from aurora_lab.course.places import find_places, read_catalog
from support.course.learner_kernel import LearnerKernel, start_learner_kernel
from support.course.lesson_runs import grade_lesson

pytestmark = pytest.mark.timeout(1800)

LESSONS = ("02", "03", "05", "07")
SET_UP_CALL = re.compile(r"`(lab\.set_up\(.*?\))`")
MAY_NEVER_END = re.compile(r"\bwhile\b|wait_until_paused|watch\(")
"""Without one of its lines, such an answer may wait for minutes."""


class Learner:
    """Runs cells as the lab's JupyterLab does, and confirms each question."""

    def __init__(self, kernel, lesson, seed):
        self.kernel = kernel
        self.lesson = lesson
        self.random = random.Random(seed)
        self.checks = load_lesson(find_places().checks_path(lesson))
        entry = next(entry for entry in read_catalog(find_places().lessons) if entry.number == lesson)
        self.order = entry.exercises
        self.core = entry.unsolved_required(())
        self.cells = [
            cell for cell in LessonCells(kernel.path).cells.values() if "Optional" not in cell.section
        ]
        self.notebook = notebooks.read(kernel.path)
        self.green = set()
        self.has_left_a_lesson = False
        self.place = 0
        self.run_given_cells()

    @property
    def exercise(self):
        return self.core[self.place]

    @property
    def answer_id(self):
        return f"answer-{self.exercise.replace('.', '-')}"

    def run(self, cell_id, source):
        output = self.kernel.run(source, cell_id)
        print(f"[{cell_id}] {output.text[:700].strip()}")
        if output.error == "CellNotRunError":
            output = self.kernel.run(source, cell_id)
            print(f"[{cell_id}, confirmed] {output.text[:700].strip()}")
        return output

    def run_given_cells(self):
        """A cell above an optional section belongs to that section's exercise."""
        first = self.order.index(self.core[self.place - 1]) + 1 if self.place else 0
        for cell in self.cells:
            if cell.id == self.answer_id:
                return
            if cell.exercise in self.order[first:]:
                self.run(cell.id, cell.source)

    def check(self, exercise):
        card = self.kernel.check(exercise)
        print(card)
        assert "outside this notebook" not in card
        (self.green.add if re.search(r": passed(?!,)", card) else self.green.discard)(exercise)
        return card

    def answer(self, source):
        next(cell for cell in self.notebook.cells if cell.id == self.answer_id).source = source
        self.kernel.path.write_text(notebooks.dumps(self.notebook))
        output = self.run(self.answer_id, source)
        for cell_id in () if output.error else self.kernel.cells_before_check(self.exercise):
            self.run(cell_id, self.kernel.solutions[cell_id])
        return self.check(self.exercise)

    def solve(self):
        card = self.answer(self.kernel.solutions[self.answer_id])
        if self.exercise not in self.green:
            assert SET_UP_CALL.search(card), "a right answer is at a dead end"
            while call := SET_UP_CALL.search(card):
                card = self.run("a-button", call[1]).text
            self.answer(self.kernel.solutions[self.answer_id])
        assert self.exercise in self.green
        self.go_on()

    def go_on(self):
        if self.exercise != self.core[-1]:
            self.place += 1
            self.run_given_cells()

    def err(self):
        self.answer(self.random.choice(list(self.checks[self.exercise].wrong.values())).source)
        assert self.exercise not in self.green

    def edit_a_line(self):
        lines = self.kernel.solutions[self.answer_id].strip().splitlines()
        if not MAY_NEVER_END.search("\n".join(lines)):
            self.answer("\n".join(lines))
            index = self.random.randrange(len(lines))
            lines[index : index + 1] = [lines[index]] * self.random.choice([0, 2])
            self.answer("\n".join(lines))
            if self.exercise in self.green:
                self.compare_with_grader()

    def go_back(self):
        self.place = self.random.randint(0, self.place)
        assert "in a moment" not in self.check(self.exercise)
        self.solve()

    def restart_kernel(self):
        self.kernel.restart()

    def stop_for_the_day(self):
        print(self.kernel.come_back(self.exercise))

    def leave_another_lesson(self):
        if not self.has_left_a_lesson:
            self.has_left_a_lesson = True
            exercise = "07.1" if self.lesson == "02" else "02.4"  # with a fast clock, or in an outage
            with closing(LearnerKernel(self.kernel.region, exercise[:2])) as other:
                other.solve_up_to(exercise)

    def compare_with_grader(self):
        earned = {result.exercise for result in grade_lesson(self.lesson, self.kernel.path) if result.passed}
        assert self.green <= earned

    def wander(self, steps):
        weights = {
            self.solve: 6,
            self.err: 4,
            self.edit_a_line: 2,
            self.go_back: 2,
            self.go_on: 2,
            self.restart_kernel: 0.5,
            self.stop_for_the_day: 0.5,
            self.leave_another_lesson: 0.5,
        }
        for step in self.random.choices(list(weights), list(weights.values()), k=steps):
            print(f"=== {step.__name__} at {self.exercise}")
            step()
        self.solve()
        self.compare_with_grader()


@pytest.mark.parametrize(
    ("lesson", "seed", "steps"),
    [
        pytest.param("00", 20, 8, marks=pytest.mark.extended),
        *(pytest.param(lesson, seed, 12, marks=pytest.mark.slow) for seed, lesson in enumerate(LESSONS)),
    ],
)
def test_cards_stay_true_for_a_wandering_learner(lesson, seed, steps):
    with start_learner_kernel(lesson) as kernel:
        Learner(kernel, lesson, seed).wander(steps)


@pytest.mark.extended
def test_new_kernel_has_the_definitions_of_the_cells_that_a_setup_ran():
    with start_learner_kernel("00") as kernel:
        kernel.run('from aurora_lab import lab\nlab.set_up("00.4", delete_clusters=True)')
        for _ in range(2):  # before the learner's first run, and after it
            kernel.restart()
            assert not kernel.answer("00.4").error
            assert ": passed" in kernel.check("00.4")


@pytest.mark.slow
def test_new_kernel_reopens_a_checkpoints_connections_and_takes_them_for_its_own():
    exercise = "17.4"
    with start_learner_kernel(exercise[:2]) as kernel:
        command = [sys.executable, "-m", "aurora_lab.cli", "checkpoint", exercise, "--yes"]
        environment = {
            **os.environ,
            "AURORA_LAB_HOME": str(kernel.region.home.folder),
            "AURORA_LAB_WORKSPACE": str(kernel.folder / "other"),
        }
        subprocess.run(command, env=environment, check=True)
        kernel.restart()
        for source, expected in (("print(rds)", "The old rows are still needed"), (None, ": passed")):
            assert not kernel.answer(exercise, source).error
            for cell_id in kernel.cells_before_check(exercise):
                kernel.run(kernel.solutions[cell_id], cell_id)
            assert expected in kernel.check(exercise)

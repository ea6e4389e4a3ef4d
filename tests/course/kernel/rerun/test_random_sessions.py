"""Mixes two lessons' cells, added cells, a terminal, reruns and restarts at random, on the fake region.

Nobody else's work disappears unasked, a protected cluster or a manual snapshot never does, no resource refers to a
missing one, and a correction with nothing else at stake asks nothing and starts from the same state.
"""

import random
from contextlib import ExitStack
from dataclasses import dataclass
from itertools import count

import pytest

from support.fakes.lesson_region import Kernel, start_lesson_region, write_lesson

pytestmark = [pytest.mark.extended, pytest.mark.usefixtures("in_process_kernels")]
LESSONS = ("91", "92")
STEPS = 45


@dataclass(frozen=True)
class Work:
    kind: str
    name: str
    row: str = ""


class Session:
    def __init__(self, folder, seed, stack):
        self.folder = folder
        self.random = random.Random(seed)
        self.stack = stack
        self.numbers = count()
        self.authors = {}
        self.next_cell = dict.fromkeys(LESSONS, 1)
        self.last_step = None
        self.open_questions = {}
        self.restart_region()

    def restart_region(self):
        self.stack.close()
        self.lab = self.stack.enter_context(start_lesson_region(self.folder / "home"))
        self.lab.wait_until_idle()
        self.restart_kernels()

    def restart_kernels(self):
        notebooks = {
            lesson: write_lesson(self.folder / f"{lesson}.ipynb", lesson, answers=9) for lesson in LESSONS
        }
        self.kernels = {lesson: Kernel(self.lab, path) for lesson, path in notebooks.items()}

    def list_work(self):
        lab = self.lab
        work = {Work("row", name, row) for name in lab.names("DBCluster") for row in lab.rows(name)}
        work |= {Work("cluster", name) for name in lab.names("DBCluster")}
        work |= {Work("group", name) for name in lab.names("DBClusterParameterGroup")}
        return work | {Work("snapshot", name) for name in lab.names("DBClusterSnapshot") if ":" not in name}

    def choose_code(self, clusters):
        """Return code that uses one of the clusters or any group, and what it makes."""
        name = f"n{next(self.numbers)}"
        groups = sorted(self.lab.names("DBClusterParameterGroup"))
        choices = [(f"lab.create_group('{name}')", Work("group", name))]
        group = f", DBClusterParameterGroupName='{self.random.choice(groups)}'" if groups else ""
        choices.append(
            (f"lab.create_cluster('{name}', DeletionProtection=True{group})", Work("cluster", name))
        )
        if clusters:
            cluster = self.random.choice(sorted(clusters))
            choices.append((f"lab.insert('{cluster}', '{name}')", Work("row", cluster, name)))
            choices.append((f"lab.create_snapshot('{cluster}', '{name}')", Work("snapshot", name)))
        return self.random.choice(choices)

    def work_outside(self):
        code, work = self.choose_code(self.lab.names("DBCluster"))
        if self.random.random() < 0.5:
            kernel = self.kernels[self.random.choice(LESSONS)]
            kernel.run("added", code)
            assert kernel.error is None
        else:
            exec(code, {"lab": self.lab})
        self.authors[work] = "user"
        self.last_step = None

    def run_answer(self, lesson, cell):
        own = {
            work.name
            for work, author in self.authors.items()
            if work.kind == "cluster" and author[0] == lesson
        }
        code, work = self.choose_code(own & self.lab.names("DBCluster"))
        kernel = self.kernels[lesson]
        before = self.list_work()
        cards = kernel.run(str(cell), code)
        print(lesson, cell, code, cards)
        is_ordinary = self.last_step == (lesson, cell)
        assert not (is_ordinary and kernel.has_asked)
        question = self.open_questions.pop(kernel, "")
        if kernel.has_asked:
            assert self.list_work() == before
            question = cards
            if self.random.random() < 0.3:
                self.open_questions[kernel] = question
                return
            kernel.run("added", "1 + 1")
            cards = kernel.run(str(cell), code)
            assert not kernel.has_asked
        after = self.list_work()
        undone = {
            item for item in before if self.authors[item][0] == lesson and self.authors[item][1] >= cell
        }
        for item in before - after - undone:
            assert item.kind == "row", f"{item} of {self.authors[item]} was deleted"
            assert f"`{item.name}`" in question.partition("You would lose")[2], f"{item} was lost unasked"
        if is_ordinary:
            assert not undone & after
        if work in after:
            self.authors[work] = (lesson, cell)
        for item in undone & after:
            self.authors[item] = (
                lesson,
                cell - 0.5,
            )  # It was kept, and is part of the cell's starting point now.
        self.next_cell[lesson] = min(cell + 1, 9)
        self.last_step = (lesson, cell) if not undone & after else None

    def step(self):
        lesson = self.random.choice(LESSONS)
        next_cell = self.next_cell[lesson]
        actions = {
            self.work_outside: 6,
            lambda: self.run_answer(lesson, next_cell): 5,
            lambda: self.run_answer(*(self.last_step or (lesson, max(next_cell - 1, 1)))): 4,
            lambda: self.run_answer(lesson, self.random.randint(1, next_cell)): 2,
            self.restart_kernels: 0.7,
            self.restart_region: 0.5,
        }
        self.random.choices(list(actions), list(actions.values()))[0]()
        self.lab.wait_until_idle()
        groups = self.lab.names("DBClusterParameterGroup") | {"default.aurora-postgresql17"}
        for cluster in self.lab.region.store.view("DBCluster").values():
            assert cluster["DBClusterParameterGroup"] in groups


@pytest.mark.parametrize("seed", [1, 2, *(pytest.param(seed, marks=pytest.mark.slow) for seed in (3, 4))])
def test_nobody_elses_work_disappears_unasked(tmp_path, seed):
    with ExitStack() as stack:
        session = Session(tmp_path, seed, stack)
        for _ in range(STEPS):
            session.step()

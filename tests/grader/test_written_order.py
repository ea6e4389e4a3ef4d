"""Tests that the grader runs a notebook as its learner did, whatever was done to its cells."""

import itertools
import random
import re
from collections import Counter
from functools import cache

import pytest

from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.answers import merge_answers
from aurora_lab.course.formats.cell_roles import CHECK_LINE
from aurora_lab.course.places import find_places
from aurora_lab.grader.written_order import RECHECK, read_as_written
from support.course.cell_edits import EditedNotebook

LESSONS = find_places().lesson_numbers()
OWN_LINE = re.compile(r"^own_\d+=1$", re.MULTILINE)
"""The learner's code in these tests. It is valid in Python and in bash."""
SEQUENCES = 12
MAX_EDITS = 8


@cache
def original(lesson):
    return notebooks.from_cells(notebooks.read(find_places().notebook_path(lesson)))


def list_cells(notebook, lesson):
    blocks = read_as_written(notebook, original(lesson))
    return [
        cell
        for block in blocks
        for cell in (*block.before_answer, *block.answer, *block.after_answer, *block.below_check)
    ]


def list_sources(edited, lesson):
    return [cell.source for cell in list_cells(edited.notebook, lesson)]


def count_lines(sources):
    return Counter(line for source in sources for line in source.splitlines() if line.strip())


class RandomLearner:
    """Makes one of JupyterLab's edits at a time. Whatever it writes is an OWN_LINE."""

    def __init__(self, lesson, seed):
        self.random = random.Random(f"{lesson} {seed}")
        self.edited = EditedNotebook.solve(lesson)
        self.cells = self.edited.cells
        self._numbers = itertools.count()
        for cell in self.cells:
            if notebooks.cell_mark(cell).get("role") == "answer":
                cell.source += f"\n{self.write()}"

    def write(self):
        return f"own_{next(self._numbers)}=1"

    def pick(self):
        return self.random.choice(
            [index for index, cell in enumerate(self.cells) if cell.cell_type == "code"]
        )

    def split(self):
        index = self.pick()
        # As people do, between two statements.
        starts = re.finditer(
            r"(?<=[\w)\]\"])\n+(?=(?!else|elif|except|finally)[a-z])", self.cells[index].source
        )
        if lines := [self.cells[index].source.count("\n", 0, start.end()) for start in starts]:
            self.edited.split(index, self.random.choice(lines))

    def merge(self):
        index = self.pick()
        pair = self.cells[index : index + 2]
        if [cell.cell_type for cell in pair if not cell.source.startswith("%%")] == ["code", "code"]:
            self.edited.merge(*self.random.sample([index, index + 1], 2))

    def duplicate(self):
        self.edited.paste(index := self.pick(), index + 1, self.write())

    def paste(self):
        self.edited.paste(self.pick(), self.pick(), self.write())

    def move(self):
        self.edited.move(self.pick(), self.pick())

    def add(self):
        self.edited.add(self.pick() + self.random.randrange(2), self.write())

    def rewrite_in_place(self):
        cell = self.cells[self.pick()]
        cell.source = "\n".join([*cell.source.splitlines()[: self.random.randrange(3)], self.write()])

    def lose_metadata(self):
        self.edited.lose_metadata()

    def edit(self, edits):
        made = self.random.choices(edits, k=self.random.randint(1, MAX_EDITS))
        for name in made:
            getattr(self, name)()
        return made


@pytest.mark.extended
@pytest.mark.parametrize("lesson", LESSONS)
def test_learners_code_runs_once_in_order_and_before_its_check(lesson):
    edits = ("split", "merge", "duplicate", "paste", "move", "add", "rewrite_in_place", "lose_metadata")
    tests = {
        block.exercise: [cell.source for cell in block.after_answer]
        for block in merge_answers(original(lesson), original(lesson))
        if block.exercise
    }
    for seed in range(SEQUENCES):
        learner = RandomLearner(lesson, seed)
        made = learner.edit(edits)
        written = "\n".join(cell.source for cell in learner.cells if cell.cell_type == "code")
        cells = list_cells(learner.edited.notebook, lesson)
        run = "\n".join(
            f'lab.check("{cell.exercise}")' if cell.role == RECHECK else cell.source for cell in cells
        )
        assert OWN_LINE.findall(run) == OWN_LINE.findall(written), (seed, made)
        for check in CHECK_LINE.finditer(written):
            above = OWN_LINE.findall(written[: check.start()])
            assert OWN_LINE.findall(run[: run.rindex(check[0])])[: len(above)] == above, (
                seed,
                made,
                check[1],
            )
        blocks = read_as_written(learner.edited.notebook, original(lesson))
        assert tests == {
            block.exercise: [cell.source for cell in block.after_answer] for block in blocks if block.exercise
        }, (seed, made)


@pytest.mark.extended
@pytest.mark.parametrize("lesson", LESSONS)
def test_edits_that_remove_no_code_make_the_grader_repeat_and_drop_none(lesson):
    for seed in range(SEQUENCES):
        learner = RandomLearner(lesson, seed)
        made = learner.edit(("split", "merge", "duplicate", "paste", "add", "lose_metadata"))
        written = count_lines(cell.source for cell in learner.cells if cell.cell_type == "code")
        assert count_lines(list_sources(learner.edited, lesson)) == written, (seed, made)


@pytest.mark.extended
@pytest.mark.parametrize("lesson", LESSONS)
def test_unedited_notebook_needs_no_second_run(lesson):
    solved = notebooks.read(find_places().solved_notebook_path(lesson))
    for notebook in (original(lesson), solved):
        programs = (read(notebook, original(lesson)) for read in (read_as_written, merge_answers))
        written, rebuilt = ([block.list_sources() for block in blocks] for blocks in programs)
        assert written == rebuilt


def find(edited, text):
    return next(
        index for index, cell in enumerate(edited.cells) if cell.cell_type == "code" and text in cell.source
    )


@pytest.mark.parametrize("cheat", ["delete", "pass", "comment", "drop the line", "move to the end"])
def test_cell_that_sets_an_exercise_up_runs_before_its_check(cheat):
    edited = EditedNotebook.solve("16")
    cell = edited.cells[index := find(edited, "start_incident(2")]
    source = cell.source
    if cheat == "delete":
        del edited.cells[index]
    elif cheat == "move to the end":
        edited.move(index, len(edited.cells))
    else:
        cell.source = {
            "pass": "pass",
            "comment": re.sub("(?m)^", "# ", source),
            "drop the line": re.sub(r".*start_incident.*", "", source),
        }[cheat]
    sources = list_sources(edited, "16")
    assert sources.index(source) < sources.index('lab.check("16.2")')


def test_check_that_was_moved_above_its_exercise_runs_in_its_place():
    edited = EditedNotebook.solve("16")
    expected = list_sources(edited, "16")
    edited.move(edited.index("check-16-2"), 0)
    assert list_sources(edited, "16") == expected


def test_changed_argument_in_a_given_cell_runs_in_place_of_the_original():
    edited = EditedNotebook.solve("01")
    cell = edited.cells[find(edited, "MasterUsername")]
    before = cell.source
    cell.source = before.replace("MasterUsername", "BackupRetentionPeriod=7, MasterUsername")
    sources = list_sources(edited, "01")
    assert (cell.source in sources, before in sources) == (True, False)


def test_changed_test_of_an_exercise_cannot_replace_the_original():
    edited = EditedNotebook.solve("04")
    cell = edited.cells[find(edited, "try_pgcl")]
    test = cell.source
    cell.source = test.replace("storage.try_pgcl(pgcl)", "[]")
    edited.add(edited.index("check-04-4"), "mine = 1")
    sources = list_sources(edited, "04")
    check = sources.index('lab.check("04.4")')
    assert sources[check - 3 : check] == ["pgcl_trials = []  # random cases, for the check", "mine = 1", test]


def test_example_that_was_rewritten_in_place_is_an_answer_and_keeps_its_variables():
    edited = EditedNotebook.solve("00")
    answer = edited.index("answer-00-1")
    example = edited.cells[edited.code_above(answer)]
    before = example.source
    example.source = edited.cells[answer].source
    edited.cells[answer].source = "# Your answer goes here."
    block = read_as_written(edited.notebook, original("00"))[0]
    assert [cell.source for cell in (block.before_answer[-1], block.answer[0])] == [before, example.source]


@pytest.mark.extended
@pytest.mark.parametrize("source", ['lab.check("00.1")\n' * 50_000, "(" * 100_000, "a.b" * 300_000, "\0"])
def test_huge_or_broken_cell_is_passed_on(source):
    edited = EditedNotebook.solve("04")
    edited.cells[find(edited, "try_pgcl")].source = source
    edited.cells[find(edited, "import")].source = source
    assert len(read_as_written(edited.notebook, original("04"))) == 12

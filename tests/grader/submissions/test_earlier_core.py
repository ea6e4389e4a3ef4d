"""Tests that a notebook is marked on the core of its own edition."""

from __future__ import annotations

import json
from dataclasses import replace

import pytest

from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.editions import select_edition
from aurora_lab.course.places import CoursePaths, find_places
from aurora_lab.grader.lesson_info import EARLIER_CORES
from aurora_lab.grader.report import Submission, submission_from_dict
from aurora_lab.grader.submissions.adjustments import Adjustments
from aurora_lab.grader.submissions.assignments import Assignments
from aurora_lab.grader.submissions.learners import LearnerIndex
from aurora_lab.grader.submissions.scoring import compute_final_grades
from support.grader.graded_class import make_results


def solved_up_to_02_3(core: tuple[str, ...]) -> Submission:
    return Submission(
        "02", student="ann", results=[replace(item, core=core) for item in make_results("02", 3)]
    )


@pytest.mark.parametrize(("lesson", "edition"), EARLIER_CORES)
def test_archived_notebook_is_told_from_the_current_one(lesson, edition):
    notebook = notebooks.read(CoursePaths(find_places().root, edition).notebook_path(lesson))
    selected = select_edition(find_places(), lesson, notebook).edition
    assert EARLIER_CORES.get((lesson, selected)) == EARLIER_CORES[lesson, edition]


@pytest.mark.parametrize("lesson", sorted({lesson for lesson, edition in EARLIER_CORES if edition == "2"}))
def test_earlier_core_is_that_of_the_archived_notebook(lesson):
    notebook = notebooks.read(CoursePaths(find_places().root, "2").notebook_path(lesson))
    exercises = {notebooks.cell_mark(cell).get("exercise") for cell in notebook.cells} - {None}
    assert set(EARLIER_CORES[lesson, "2"]) == exercises - set(
        notebook.metadata["aurora_lab"].get("extras", ())
    )


@pytest.mark.parametrize(
    ("core", "count", "expected"),
    [
        (EARLIER_CORES["02", "2"], "", (3, 3)),
        (EARLIER_CORES["02", "2"], "core,02.5", (3, 4)),
        (EARLIER_CORES["02", "2"], "02.1,02.4", (1, 2)),
        (EARLIER_CORES["02", "2"], "all", (3, 6)),
        (EARLIER_CORES["02", "4"], "", (2, 3)),
        ((), "", (2, 4)),
    ],
)
def test_core_means_the_notebooks_own_core(core, count, expected):
    assignments = Assignments()
    assignments.add("02").set_count(count)
    (grade,) = compute_final_grades(LearnerIndex([solved_up_to_02_3(core)]), assignments, Adjustments())
    assert (grade.points, grade.attempt.of) == expected


@pytest.mark.parametrize(
    ("core", "score"),
    [(EARLIER_CORES["02", "2"], "3 of 3"), (EARLIER_CORES["02", "4"], "2 of 3"), ((), "2 of 4")],
)
def test_stored_grades_keep_their_core(core, score):
    stored = json.loads(json.dumps(solved_up_to_02_3(core).as_dict()))
    assert submission_from_dict(stored).format_score().startswith(score)

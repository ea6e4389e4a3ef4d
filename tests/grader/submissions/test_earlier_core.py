"""Tests that a notebook is marked on the core of its own edition."""

import json
from dataclasses import replace

import pytest

from aurora_lab.grader.report import Submission, submission_from_dict
from aurora_lab.grader.submissions.adjustments import Adjustments
from aurora_lab.grader.submissions.assignments import Assignments
from aurora_lab.grader.submissions.learners import LearnerIndex
from aurora_lab.grader.submissions.scoring import compute_final_grades
from support.grader.graded_class import make_results

FIRST_CORE = ("02.1", "02.2", "02.3")
LATER_CORE = ("02.1", "02.2", "02.4")


def solved_up_to_02_3(core: tuple[str, ...]) -> Submission:
    return Submission(
        "02", student="ann", results=[replace(item, core=core) for item in make_results("02", 3)]
    )


@pytest.mark.parametrize(
    ("core", "count", "expected"),
    [
        (FIRST_CORE, "", (3, 3)),
        (FIRST_CORE, "core,02.5", (3, 4)),
        (FIRST_CORE, "02.1,02.4", (1, 2)),
        (FIRST_CORE, "all", (3, 6)),
        (LATER_CORE, "", (2, 3)),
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
    [(FIRST_CORE, "3 of 3"), (LATER_CORE, "2 of 3"), ((), "2 of 4")],
)
def test_stored_grades_keep_their_core(core, score):
    stored = json.loads(json.dumps(solved_up_to_02_3(core).as_dict()))
    assert submission_from_dict(stored).format_score().startswith(score)

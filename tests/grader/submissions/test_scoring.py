"""Tests which attempt counts and what it is worth, in a made-up lesson."""

from dataclasses import replace

import pytest

from aurora_lab.grader import counting
from aurora_lab.grader.report import Attempt, Submission
from aurora_lab.grader.submissions import scoring
from aurora_lab.grader.submissions.adjustments import Adjustment, Adjustments
from aurora_lab.grader.submissions.assignments import AssignmentOptions, Assignments
from aurora_lab.grader.submissions.learners import Learner, LearnerIndex
from aurora_lab.grader.submissions.scoring import PointsChange
from support.fakes.script import patch_imports

POINTS = {"91.1": 4, "91.2": 6, "91.3": 5}
EARLY, LATE = "2026-11-01T10:00:00+00:00", "2026-11-02T10:00:00+00:00"


@pytest.fixture(autouse=True)
def lesson(monkeypatch):
    for module in (counting, scoring):
        patch_imports(
            monkeypatch, module, max_points_by_exercise=lambda number: POINTS if number == "91" else {}
        )
    patch_imports(monkeypatch, counting, extra_exercise_ids=lambda _number: {"91.3"})


def attempt(points, optional=0, **fields):
    exercises = {"91.1": points, "91.2": 0, "91.3": optional}
    return replace(Attempt("91", EARLY, 15, exercises, content=f"{points} {optional}"), **fields)


def grade(attempts, adjustments=(), **options):
    assignments = Assignments()
    assignments.apply_options(["91"], AssignmentOptions(**options))
    learners = LearnerIndex([Submission("ann.ipynb", student="Ann", earlier=attempts)])
    (final,) = scoring.compute_final_grades(learners, assignments, Adjustments(adjustments))
    return final


@pytest.mark.parametrize(
    ("other", "last"),
    [
        ({"sequence": 1, "submitted": LATE}, {"sequence": 2, "submitted": EARLY}),
        ({"submitted": EARLY, "handed_in": LATE, "sequence": 5}, {"submitted": LATE}),
        ({"submitted": EARLY}, {"submitted": EARLY, "handed_in": LATE}),
        ({"graded": LATE}, {"handed_in": LATE, "graded": EARLY}),
        ({"graded": EARLY}, {"graded": LATE}),
        ({}, {"graded": EARLY}),
    ],
)
def test_last_attempt_is_found_by_sequence_then_submission_then_file_then_grading(other, last):
    attempts = [attempt(1, **last), attempt(3, **other)]
    for order in (attempts, attempts[::-1]):
        final = grade(order, attempt="last")
        assert (final.points, final.attempt_count, final.attempt_points) == (1, 2, [3, 1])
        assert grade(order).points == 3


def test_file_that_was_graded_twice_counts_once_with_its_newest_points():
    final = grade([attempt(1, content="same", graded=LATE), attempt(3, content="same", graded=EARLY)])
    assert (final.points, final.attempt_count) == (1, 1)


def test_best_file_of_the_last_upload_counts():
    attempts = [
        attempt(points, upload=upload, sequence=5 - points)
        for points, upload in ((4, "a"), (3, "b"), (1, "b"))
    ]
    assert grade(attempts, attempt="last").points == 3


def test_best_attempt_has_the_largest_share_and_then_the_most_optional_points():
    shorter_edition = attempt(3, exercises={"91.1": 3})
    assert (grade([attempt(4), shorter_edition]).attempt.of, grade([attempt(4)]).attempt.of) == (4, 10)
    assert grade([attempt(2, 1), attempt(2, 5), attempt(2, 2)]).exercise_points["91.3"] == 5


@pytest.mark.parametrize(
    ("count", "core", "points", "of"), [("", (), 4, 10), ("all", (), 6, 15), ("", ("91.3",), 2, 5)]
)
def test_points_are_capped_at_todays_and_summed_over_what_counts(count, core, points, of):
    exercises = {"91.1": 9, "91.2": 0, "91.3": 2, "91.7": 1}
    final = grade(
        [attempt(0, exercises=exercises, core=core)], [Adjustment(1, "91", fraction=0.5)], count=count
    )
    assert (final.points, final.attempt.of, final.attempt_points) == (points / 2, of, [points])


def test_lesson_that_no_longer_exists_keeps_its_points():
    final = grade([Attempt("92", EARLY, 3, {"92.1": 2})])
    assert (final.points, final.attempt.of) == (2, 3)


def test_adjustments_apply_to_exercises_then_for_lateness_then_to_the_lesson():
    adjustments = [
        Adjustment(1, "91", reason="overruled", fraction=0),
        Adjustment(2, "91", reason="bonus", fraction=1.5),
        Adjustment(3, "91", reason="late", is_for_late=True, fraction=0.5),
        Adjustment(4, "91", "91.1", "half", fraction=0.5),
        Adjustment(5, "91", "91.2", "right", points=6),
        Adjustment(6, "91", "91.3", "optional", points=5),
    ]
    final = grade([attempt(4, late=True)], adjustments)
    assert final.changes == [
        PointsChange("91.1", -2, "half"),
        PointsChange("91.2", 6, "right"),
        PointsChange("91.3", 5, "optional"),
        PointsChange("91", -4, "late"),
        PointsChange("91", 2, "bonus"),
    ]
    assert (final.points, final.exercise_points) == (6, {"91.1": 2, "91.2": 6, "91.3": 5})


def test_mark_on_another_scale_is_converted_without_rounding():
    assert grade([attempt(0)], [Adjustment(1, "91", points=1, out_of=3)]).points == 3.333333333


def test_points_but_no_percentage_apply_without_a_submission():
    bo, cy, al = (Learner(name, ("row", name), row) for row, name in enumerate(("Bo", "Cy", "Al")))
    adjustments = [
        Adjustment(1, "91", "91.2", learner=bo, points=2),
        Adjustment(2, "91", learner=cy, fraction=0.5),
        Adjustment(3, "91", learner=al, points=7),
    ]
    grades = scoring.compute_final_grades(LearnerIndex([]), Assignments(), Adjustments(adjustments))
    assert [(each.learner, each.points) for each in grades] == [(al, 7), (bo, 2)]
    assert {(each.attempt.of, each.attempt_count) for each in grades} == {(10, 0)}

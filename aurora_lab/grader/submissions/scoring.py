"""Decides which of a learner's attempts at a lesson counts, and applies the teacher's adjustments to its points."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cache

from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.places import CourseError, find_places
from aurora_lab.grader.report import Attempt
from aurora_lab.grader.submissions.adjustments import Adjustment, Adjustments
from aurora_lab.grader.submissions.grade_store import is_same_file
from aurora_lab.grader.submissions.learners import Learner, LearnerIndex

BEST_ATTEMPT, LAST_ATTEMPT = "best", "last"


@dataclass(frozen=True, slots=True)
class PointsChange:
    """The effect of one adjustment on a learner's points."""

    target: str
    """An exercise's id, or a lesson's number."""
    points: float
    """The difference from the earned points."""
    reason: str


@dataclass(frozen=True, slots=True)
class FinalGrade:
    """A learner's grade for a lesson: the attempt that counts, with the teacher's adjustments."""

    student: str
    attempt: Attempt
    attempt_count: int
    row: int | None = None
    """The learner's row in the roster."""
    changes: Sequence[PointsChange] = ()
    learner_key: tuple[str, ...] = ()
    attempt_points: Sequence[float] = ()

    @property
    def points(self) -> float:
        return round(self.attempt.points + sum(change.points for change in self.changes), 2)

    @property
    def exercise_points(self) -> dict[str, float]:
        """The points of each exercise after adjustments."""
        earned = dict[str, float](self.attempt.exercises)
        for change in self.changes:
            if change.target != self.attempt.lesson:
                earned[change.target] = earned.get(change.target, 0) + change.points
        return earned


def compute_final_grades(
    learners: LearnerIndex,
    policy: str,
    adjustments: Adjustments | None = None,
    get_max_points: Callable[[str], Mapping[str, int]] = lambda _lesson: {},
) -> list[FinalGrade]:
    """Return a grade for each learner and lesson, from the best or the last attempt as `policy` says.

    `get_max_points` returns a lesson's exercises with their current points, which also apply to earlier attempts.
    """
    adjustments = adjustments or Adjustments()
    learners_by_key = {learner.key: learner for learner in learners.with_submissions()}
    attempts_by_key: defaultdict[tuple[tuple[str, ...], str], list[Attempt]] = defaultdict(list)
    for submission in learners.submissions:
        for attempt in (*submission.earlier, *([submission.as_attempt()] if submission.results else [])):
            attempts_by_key[learners.learner_for(submission).key, attempt.lesson].append(attempt)
    for adjustment in adjustments.entries:
        # These points apply even without a submission.
        if adjustment.learner is not None and adjustment.points is not None:
            learners_by_key.setdefault(adjustment.learner.key, adjustment.learner)
            attempts_by_key[adjustment.learner.key, adjustment.lesson] += []
    grades = []
    for (key, lesson), attempts in attempts_by_key.items():
        rescored = [
            _apply_current_points(attempt, get_max_points(lesson)) for attempt in _distinct_attempts(attempts)
        ]
        empty_attempt = Attempt(lesson, "", sum(get_max_points(lesson).values()), {})
        applicable = adjustments.applying_to(learners_by_key[key], lesson)
        grades.append(_select_grade(learners_by_key[key], rescored or [empty_attempt], applicable, policy))
    return sorted(grades, key=lambda grade: (grade.student, grade.attempt.lesson))


def _distinct_attempts(attempts: Sequence[Attempt]) -> list[Attempt]:
    """Return the most recently graded attempt of each file, in order of submission."""
    distinct: list[Attempt] = []
    newest_last = sorted(attempts, key=lambda item: item.graded)
    for attempt in reversed(newest_last):
        if not any(is_same_file(attempt, other) for other in distinct):
            distinct.append(attempt)
    return sorted(distinct, key=lambda item: item.handed_in)


def _select_grade(
    learner: Learner, attempts: Sequence[Attempt], adjustments: Sequence[Adjustment], policy: str
) -> FinalGrade:
    attempt_points = [attempt.points for attempt in attempts]
    attempt_count = sum(bool(attempt.handed_in or attempt.exercises) for attempt in attempts)
    grades = [
        FinalGrade(
            learner.name,
            attempt,
            attempt_count,
            learner.row,
            _compute_changes(attempt, adjustments),
            learner.key,
            attempt_points,
        )
        for attempt in attempts
    ]
    return grades[-1] if policy == LAST_ATTEMPT else max(grades, key=lambda grade: grade.points)


def _apply_current_points(attempt: Attempt, max_points: Mapping[str, int]) -> Attempt:
    """Drop the exercises that no longer exist from an attempt, and cap the others at their current points."""
    if not max_points:
        return attempt
    exercises = {
        name: min(points, max_points[name])
        for name, points in attempt.exercises.items()
        if name in max_points
    }
    return replace(attempt, of=sum(max_points.values()), exercises=exercises)


def _compute_changes(attempt: Attempt, adjustments: Sequence[Adjustment]) -> list[PointsChange]:
    """Apply adjustments in order: to exercises, for late work, then to the whole lesson."""
    changes = []
    by_exercise = {adjustment.exercise: adjustment for adjustment in adjustments if adjustment.exercise}
    for exercise, adjustment in by_exercise.items():
        earned = attempt.exercises.get(exercise, 0)
        changes.append(
            PointsChange(exercise, _adjusted_points(adjustment, earned) - earned, adjustment.reason)
        )
    for_lesson = [adjustment for adjustment in adjustments if not adjustment.exercise]
    total = attempt.points + sum(change.points for change in changes)
    for_late_work = [
        adjustment
        for adjustment in for_lesson
        if adjustment.is_for_late or (adjustment.points is None and adjustment.fraction is None)
    ]
    unconditional = [adjustment for adjustment in for_lesson if adjustment not in for_late_work]
    for group in (for_late_work if attempt.late else [], unconditional):
        if group:
            adjusted = _adjusted_points(group[-1], total)
            changes.append(PointsChange(attempt.lesson, adjusted - total, group[-1].reason))
            total = adjusted
    return changes


def _adjusted_points(adjustment: Adjustment, earned: float) -> float:
    if adjustment.points is not None:
        return adjustment.points
    return earned if adjustment.fraction is None else round(earned * adjustment.fraction, 2)


@cache
def max_points_by_exercise(lesson: str) -> Mapping[str, int]:
    """Return the maximum points of each exercise from the lesson's checks, or {} for an unknown lesson.

    Raise CheckLoadError if the checks can't be loaded.
    """
    try:
        file = find_places().checks_path(lesson)
    except CourseError:
        return {}
    exercises = load_lesson(file).exercises
    return {name: exercise.points for name, exercise in exercises.items()}

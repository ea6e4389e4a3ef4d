"""Decides which of a learner's attempts at a lesson counts, and applies the teacher's adjustments to its points."""

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from enum import IntEnum

from aurora_lab.course.shift.record import SHIFT_LESSON_NUMBER
from aurora_lab.grader.counting import is_counted, sum_counted
from aurora_lab.grader.lesson_info import SHIFT_POINTS, max_points_by_exercise
from aurora_lab.grader.report import Attempt
from aurora_lab.grader.submissions.adjustments import Adjustment, Adjustments
from aurora_lab.grader.submissions.assignments import LAST_ATTEMPT, Assignment, Assignments
from aurora_lab.grader.submissions.grade_store import is_same_file
from aurora_lab.grader.submissions.learners import Learner, LearnerIndex, LearnerKey


class Override(IntEnum):
    """When a learner's adjustments replace a mark that somebody else entered in the gradebook."""

    NONE = 0
    ZERO = 1
    """Replaces only a 0. The adjustment is for the whole term, so its author may not have seen this mark."""
    UNLESS_HIGHER = 2
    """The adjustment is for an exercise or a deadline, so a higher mark may already include it."""
    ANY = 3
    FINAL = 4
    """Like ANY, and also resolves an ungraded file. The adjustment is a mark or `earned`, not a penalty."""


@dataclass(frozen=True, slots=True)
class PointsChange:
    """The effect of one adjustment on a learner's points."""

    target: str
    """An exercise's id, or a lesson's number."""
    points: float
    """The difference from the earned points."""
    reason: str
    is_extension: bool = False
    is_hand_mark: bool = False
    """Whether it sets a whole lesson's points, whatever the checks gave."""


@dataclass(frozen=True, slots=True)
class FinalGrade:
    """A learner's grade for a lesson: the attempt that counts, with the teacher's adjustments."""

    learner: Learner
    attempt: Attempt
    """Its `of` is the maximum of the exercises that count."""
    attempt_count: int
    changes: Sequence[PointsChange] = ()
    attempt_points: Sequence[float] = ()
    counted: Sequence[str] = ()
    override: Override = Override.NONE
    has_late_attempt: bool = False
    """Whether Canvas's Late policy may apply. False if the instructor has confirmed that it is off."""

    @property
    def points(self) -> float:
        """The points that count. They aren't rounded, since they are yet to be scaled."""
        for_lesson = sum(change.points for change in self.changes if change.target == self.attempt.lesson)
        return round(sum_counted(self.exercise_points, self.counted) + for_lesson, 9)

    @property
    def is_marked_by_hand(self) -> bool:
        return any(change.is_hand_mark for change in self.changes)

    @property
    def exercise_points(self) -> dict[str, float]:
        """The points of each exercise after adjustments."""
        earned = dict[str, float](self.attempt.exercises)
        for change in self.changes:
            if change.target != self.attempt.lesson:
                earned[change.target] = earned.get(change.target, 0) + change.points
        return earned


@dataclass(frozen=True, slots=True)
class AssignmentGrade:
    """A learner's grades for the lessons of one assignment, which add up to a mark."""

    assignment: Assignment
    parts: Sequence[FinalGrade]

    @property
    def learner(self) -> Learner:
        return self.parts[0].learner

    @property
    def points(self) -> float:
        return sum(part.points for part in self.parts)

    @property
    def of(self) -> int:
        return sum(part.attempt.of for part in self.parts)

    @property
    def mark(self) -> float:
        return self.assignment.scale(self.points, self.of)

    @property
    def is_complete(self) -> bool:
        """False if a lesson's notebook couldn't be graded, which mustn't count as 0 points."""
        return len(self.parts) == len(self.assignment.lessons)

    @property
    def has_late_attempt(self) -> bool:
        return any(part.has_late_attempt for part in self.parts)

    def replaces(self, value: float | None) -> bool:
        """Return whether the adjustments override somebody else's mark. `value` is None for a word such as `EX`."""
        overrides = [part.override for part in self.parts]
        if min(overrides) >= Override.ANY:
            return True
        if max(overrides) >= Override.UNLESS_HIGHER:
            return value is None or value <= self.mark
        return max(overrides) is Override.ZERO and value == 0


def sum_grades(grades: Sequence[FinalGrade], assignment: Assignment) -> list[AssignmentGrade]:
    by_learner: defaultdict[Learner, list[FinalGrade]] = defaultdict(list)
    for grade in grades:
        if grade.attempt.lesson in assignment.lessons:
            by_learner[grade.learner].append(grade)
    return [AssignmentGrade(assignment, parts) for parts in by_learner.values()]


def compute_final_grades(
    learners: LearnerIndex, assignments: Assignments, adjustments: Adjustments
) -> list[FinalGrade]:
    """Return a grade for each learner and lesson. The exercises' current points also apply to earlier attempts."""
    learners_by_key = dict(learners.by_key)
    attempts_by_key: defaultdict[tuple[LearnerKey, str], list[Attempt]] = defaultdict(list)
    for submission in learners.submissions:
        for attempt in submission.attempts:
            attempts_by_key[learners.learner_for(submission).key, attempt.lesson].append(attempt)
    for adjustment in adjustments.entries:
        # These points apply even without a submission.
        if adjustment.learner is not None and adjustment.points is not None:
            learners_by_key.setdefault(adjustment.learner.key, adjustment.learner)
            attempts_by_key[adjustment.learner.key, adjustment.lesson] += []
    ungraded = {
        (learners.learner_for(item).key, item.expected_lesson)
        for item in learners.submissions
        if item.trouble and not item.is_stray
    }
    for key, lesson in list(attempts_by_key):
        # The assignment's other lessons earn 0 points if they weren't handed in.
        for other in assignments.get(lesson).lessons:
            if ungraded.isdisjoint({(key, other), (key, "")}):
                attempts_by_key[key, other] += []
    maxima = {SHIFT_LESSON_NUMBER: SHIFT_POINTS}
    maxima |= {attempt.lesson: attempt.of for attempts in attempts_by_key.values() for attempt in attempts}
    grades = []
    for (key, lesson), attempts in attempts_by_key.items():
        assignment = assignments.get(lesson)
        rescored = [
            _apply_current_points(attempt, assignment)
            for attempt in _distinct_attempts(attempts) or [Attempt(lesson, "", maxima.get(lesson, 0), {})]
        ]
        applicable = adjustments.applying_to(learners_by_key[key], lesson)
        grades.append(_select_grade(learners_by_key[key], rescored, applicable, assignment))
    return sorted(grades, key=lambda grade: (grade.learner.name, grade.attempt.lesson))


def _distinct_attempts(attempts: Sequence[Attempt]) -> list[Attempt]:
    """Return the most recently graded attempt of each file, in order of submission.

    The platform decides the order. Where it doesn't, the file's time does, and then the time of grading.
    """
    distinct: list[Attempt] = []
    newest_last = sorted(attempts, key=lambda item: _to_seconds(item.graded))
    for attempt in reversed(newest_last):
        if not any(is_same_file(attempt, other) for other in distinct):
            distinct.insert(0, attempt)
    if all(item.sequence for item in distinct):
        return sorted(distinct, key=lambda item: item.sequence)
    return sorted(
        distinct,
        key=lambda item: (_to_seconds(item.submitted or item.handed_in), _to_seconds(item.handed_in)),
    )


def _to_seconds(time: str) -> float:
    return datetime.fromisoformat(time).timestamp() if time else 0


def _select_grade(
    learner: Learner, attempts: Sequence[Attempt], adjustments: Sequence[Adjustment], assignment: Assignment
) -> FinalGrade:
    attempt_points = [
        sum_counted(attempt.exercises, assignment.counted_in(attempt.core)) for attempt in attempts
    ]
    attempt_count = sum(bool(attempt.handed_in or attempt.exercises) for attempt in attempts)
    has_late_attempt = any(attempt.late for attempt in attempts)
    has_late_attempt &= not any(item.is_without_policy for item in adjustments)
    if assignment.attempt == LAST_ATTEMPT:
        # One submission may hold several files, such as a backup. Of those, the best counts.
        last = attempts[-1]
        attempts = [item for item in attempts if item is last or (last.upload and item.upload == last.upload)]
    grades = []
    for attempt in attempts:
        counted = assignment.counted_in(attempt.core)
        override = max((_find_override(item, counted) for item in adjustments), default=Override.NONE)
        grades.append(
            FinalGrade(
                learner,
                attempt,
                attempt_count,
                _compute_changes(attempt, adjustments, counted),
                attempt_points,
                counted,
                override,
                has_late_attempt,
            )
        )
    return max(grades, key=lambda grade: (grade.points / (grade.attempt.of or 1), grade.attempt.points))


def _find_override(adjustment: Adjustment, counted: Sequence[str]) -> Override:
    if adjustment.learner is None or (adjustment.exercise and not is_counted(adjustment.exercise, counted)):
        return Override.NONE
    if not adjustment.lesson:
        return Override.ZERO
    if adjustment.exercise or adjustment.is_extension:
        return Override.UNLESS_HIGHER
    return Override.ANY if adjustment.fraction and not adjustment.keeps_points else Override.FINAL


def _apply_current_points(attempt: Attempt, assignment: Assignment) -> Attempt:
    """Drop the exercises that no longer exist from an attempt, and cap the others at their current points.

    An exercise that the notebook's edition lacks doesn't raise its maximum.
    """
    max_points = max_points_by_exercise(attempt.lesson)
    if not max_points:
        return attempt
    counted = assignment.counted_in(attempt.core)
    exercises = {
        name: min(points, max_points[name])
        for name, points in attempt.exercises.items()
        if name in max_points
    }
    maximum = sum_counted({name: max_points[name] for name in exercises}, counted)
    return replace(attempt, of=int(maximum or sum_counted(max_points, counted)), exercises=exercises)


def _compute_changes(
    attempt: Attempt, adjustments: Sequence[Adjustment], counted: Sequence[str]
) -> list[PointsChange]:
    """Apply adjustments in order: to exercises, for late work, then to the whole lesson."""
    changes = []
    by_exercise = {adjustment.exercise: adjustment for adjustment in adjustments if adjustment.exercise}
    for exercise, adjustment in by_exercise.items():
        earned = attempt.exercises.get(exercise, 0)
        changes.append(
            PointsChange(
                exercise, _adjusted_points(adjustment, earned, attempt.of) - earned, adjustment.reason
            )
        )
    for_lesson = [adjustment for adjustment in adjustments if not adjustment.exercise]
    total = sum_counted(attempt.exercises, counted)
    total += sum(change.points for change in changes if is_counted(change.target, counted))
    for_late_work = [
        adjustment for adjustment in for_lesson if adjustment.is_for_late or adjustment.is_extension
    ]
    confirmations = [adjustment for adjustment in for_lesson if adjustment.keeps_points]
    unconditional = [
        adjustment for adjustment in for_lesson if adjustment not in for_late_work + confirmations
    ]
    for group in (for_late_work if attempt.late else [], unconditional, confirmations):
        for winner in group[-1:]:
            adjusted = _adjusted_points(winner, total, attempt.of)
            is_hand_mark = winner.points is not None and not winner.is_for_late
            changes.append(
                PointsChange(
                    attempt.lesson, adjusted - total, winner.reason, winner.is_extension, is_hand_mark
                )
            )
            total = adjusted
    return changes


def _adjusted_points(adjustment: Adjustment, earned: float, lesson_points: int) -> float:
    if adjustment.points is not None:
        return (
            adjustment.points * lesson_points / adjustment.out_of if adjustment.out_of else adjustment.points
        )
    return earned if adjustment.fraction is None else earned * adjustment.fraction

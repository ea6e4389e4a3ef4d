"""Finds the learners who still need the instructor, because their work is neither graded nor marked by hand."""

from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace

from aurora_lab.grader.report import Submission, join_names
from aurora_lab.grader.submissions.adjustments import Adjustments
from aurora_lab.grader.submissions.assignments import Assignments, Mark
from aurora_lab.grader.submissions.column_maxima import parse_points
from aurora_lab.grader.submissions.gradebook_columns import find_column
from aurora_lab.grader.submissions.learners import Learner, LearnerIndex
from aurora_lab.grader.submissions.scoring import FinalGrade, Override


def describe_pending_learners(
    ungraded: Sequence[Submission],
    learners: LearnerIndex,
    grades: Sequence[FinalGrade],
    *,
    assignments: Assignments,
    lessons: Collection[str],
    adjustments: Adjustments,
) -> Iterator[str]:
    """Yield a message for each assignment that has such learners. `ungraded` are the files of this run."""
    by_name = {(grade.learner.name, grade.attempt.lesson): grade for grade in grades}
    attempted = {key for key, grade in by_name.items() if grade.attempt_count}
    files = [*ungraded]
    for item in learners.submissions:
        if item.pending_lesson in lessons:
            files.append(replace(item, assignment=item.pending_lesson))
        elif (
            item.trouble
            and item.expected_lesson in lessons
            and (learners.learner_for(item).name, item.expected_lesson) not in attempted
        ):
            files.append(item)
    pending: defaultdict[str, dict[str, Learner]] = defaultdict(dict)
    unreadable = set()
    for item in files:
        if learners.roster.rows and not item.student:
            yield f"Not graded, and no learner's name is in its path: {item.name}. Rename or remove it."
            continue
        learner = learners.learner_for(item)
        # If the file's lesson is unknown, assume the first lesson for which the learner has no graded notebook.
        lacking = [lesson for lesson in lessons if (learner.name, lesson) not in attempted]
        lesson = item.expected_lesson or min(lacking or lessons, default="")
        assignment = assignments.first_part(lesson)
        grade = by_name.get((learner.name, lesson))
        mark = assignment.marks.get(learner.name)
        is_marked = mark and mark.is_kept and not mark.may_be_automatic
        if not (is_marked or (grade and _is_resolved(item, grade))):
            pending[assignment.lesson][learner.name] = learner
            if not item.digest:  # A file with a digest was readable, so another copy wouldn't help.
                unreadable.add(assignment.lesson)
    for lesson, people in sorted(pending.items()):
        assignment = assignments.get(lesson)
        points = f"MARK of {assignments.format_maximum(assignment.lessons)}"
        lines = adjustments.format_rows(people.values(), learners.roster, assignment, points)
        advice = f"fill in MARK, and add their line to {lines}" if lesson else "first add --lesson."
        remedy = (
            "Ask for the notebook, or remove a file that is nobody's work"
            if lesson in unreadable
            else "Fix the cause, and grade again"
        )
        yield (
            f"Not graded yet: {join_names(people)}. grades.md has the reasons. {remedy}. "
            "If another of their notebooks was graded and should count, write `earned` in place "
            "of the mark below. Either replaces the learner's own earlier row for the assignment, even a penalty. "
            f"To mark a learner by hand, {advice}"
        )


def _is_resolved(file: Submission, grade: FinalGrade) -> bool:
    """Return whether an adjustment or a later notebook makes up for an ungraded file."""
    if grade.override is Override.FINAL:
        return True
    if not grade.attempt_count:
        return grade.override >= Override.UNLESS_HIGHER and bool(grade.exercise_points)
    # A file with a digest was readable, so the grader is at fault, and it may be the best attempt.
    return not file.digest and grade.attempt.sequence > file.sequence


def describe_kept_zeros(assignments: Assignments, lessons: Collection[str]) -> Iterator[str]:
    if names := {
        name
        for lesson in lessons
        for name, mark in assignments.get(lesson).marks.items()
        if mark.may_be_automatic
    }:
        yield (
            f"Decide whether the 0 stays for: {join_names(names)}. Their line above replaces it. To keep it, add that "
            "line with `0` in place of `earned`."
        )


def record_platform_marks(learners: LearnerIndex, assignments: Assignments, lessons: Collection[str]) -> None:
    """Store the marks that ungraded work has on the platform. A 0 may be automatic, so it doesn't count."""
    roster = learners.roster
    for assignment in map(assignments.first_part, lessons):
        column = find_column(roster, assignment.column)
        for item in learners.submissions:
            learner = learners.learner_for(item)
            if item.trouble and learner.row is not None:
                cell = roster.cell(learner.row, column)
                if parse_points(cell) or roster.is_excused(learner.row, column):
                    assignment.marks.setdefault(learner.name, Mark(cell, is_kept=True))

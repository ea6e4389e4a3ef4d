"""Finds the learners who still need the instructor, because their work is neither graded nor marked by hand."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence

from aurora_lab.grader.counting import format_points
from aurora_lab.grader.report import Submission, join_names
from aurora_lab.grader.submissions.adjustments import Adjustments
from aurora_lab.grader.submissions.assignments import Assignment, Assignments
from aurora_lab.grader.submissions.column_maxima import parse_points
from aurora_lab.grader.submissions.gradebook_columns import find_column
from aurora_lab.grader.submissions.learners import Learner, LearnerIndex
from aurora_lab.grader.submissions.roster import Roster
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
    stored = [item for item in learners.submissions if item.trouble and item.expected_lesson in lessons]
    pending: defaultdict[str, dict[str, Learner]] = defaultdict(dict)
    for number, item in enumerate([*ungraded, *stored]):
        learner = learners.learner_for(item)
        # A file of an unknown lesson is taken for a lesson that the learner has no graded notebook of.
        lacking = [lesson for lesson in lessons if (learner.name, lesson) not in attempted]
        lesson = item.expected_lesson or min(lacking or lessons, default="")
        assignment = assignments.first_part(lesson)
        grade = by_name.get((learner.name, lesson))
        is_resolved = grade and _is_resolved(item, grade, is_stored=number >= len(ungraded))
        if not is_resolved and not _is_marked(learner, assignment, learners.roster):
            pending[assignment.lesson][learner.name] = learner
    for lesson, people in sorted(pending.items()):
        assignment = assignments.get(lesson)
        mark = f"MARK of {format_points(assignment.maximum or 100)}"
        lines = adjustments.format_rows(people.values(), learners.roster, assignment, mark)
        advice = f"fill in MARK, and add their line to {lines}" if lesson else "first add --lesson."
        yield (
            f"Not graded yet: {join_names(people)}. grades.md has the reasons. Ask for the notebook, or remove a file "
            f"that is nobody's work. If another notebook of theirs was graded, the points `earned` accept it. "
            f"To mark a learner by hand, {advice}"
        )


def _is_resolved(file: Submission, grade: FinalGrade, *, is_stored: bool) -> bool:
    """Return whether an adjustment or a later notebook makes up for an ungraded file."""
    if not grade.attempt_count:
        return grade.override >= Override.UNLESS_HIGHER
    # A file with a digest was readable, so the grader is at fault, and it may be the best attempt.
    is_superseded = not file.digest and grade.attempt.sequence > file.sequence
    return is_stored or is_superseded or grade.override is Override.ANY


def _is_marked(learner: Learner, assignment: Assignment, roster: Roster) -> bool:
    """Return whether somebody has entered a mark on the platform. A 0 may be automatic, so it doesn't count."""
    mark = assignment.marks.get(learner.name)
    if learner.row is None or (mark and not mark.is_kept):
        return False
    column = find_column(roster, assignment.column)
    return bool(parse_points(roster.cell(learner.row, column))) or roster.is_excused(learner.row, column)

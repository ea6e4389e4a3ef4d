"""Writes the outputs of a grading run, with the teacher's adjustments: grade tables, the gradebook and feedback."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from aurora_lab.course.places import find_places, read_catalog
from aurora_lab.course.shift.record import SHIFT_LESSON_NUMBER, SHIFT_TITLE
from aurora_lab.grader.report import Submission, format_markdown
from aurora_lab.grader.submissions.adjustments import ADJUSTMENTS_FILE, Adjustments, read_adjustments
from aurora_lab.grader.submissions.class_summary import (
    find_missed_exercises,
    format_class_summary,
    format_most_missed,
)
from aurora_lab.grader.submissions.column_roles import normalize_text
from aurora_lab.grader.submissions.feedback import write_feedback_pages
from aurora_lab.grader.submissions.gradebook import (
    GradebookOptions,
    format_points,
    write_gradebook,
    write_grades_csv,
)
from aurora_lab.grader.submissions.learners import Learner, LearnerIndex
from aurora_lab.grader.submissions.roster import Roster, Submitter
from aurora_lab.grader.submissions.scoring import BEST_ATTEMPT, compute_final_grades, max_points_by_exercise
from aurora_lab.grader.submissions.teams import Teams


@dataclass(slots=True)
class TeacherMessages:
    notes: list[str] = field(default_factory=list)
    errors: list[str] = field(default_factory=list)
    """Problems that someone has to correct."""


def write_class_results(
    folder: Path,
    submissions: Sequence[Submission],
    roster: Roster | None = None,
    *,
    policy: str = BEST_ATTEMPT,
    gradebook_options: GradebookOptions | None = None,
    adjustments_file: Path | None = None,
    teams: Teams | None = None,
    remarks: Mapping[str, str] | None = None,
) -> TeacherMessages:
    """Write all outputs to the reports folder. Raise OSError, RosterError or TableError.

    `policy` says which attempt counts. `adjustments_file` defaults to `adjustments.csv` in `folder`, if that exists.
    `remarks` maps a file's content hash to a remark for its feedback page.
    """
    messages = TeacherMessages()
    teams = teams or Teams(None, roster)
    learners = LearnerIndex(
        (member_copy for item in submissions for member_copy in teams.copies_for_members(item)), roster
    )
    adjustments_file = adjustments_file or folder / ADJUSTMENTS_FILE
    adjustments = (
        read_adjustments(adjustments_file, learners, max_points_by_exercise)
        if adjustments_file.exists()
        else Adjustments()
    )
    messages.errors += adjustments.errors
    grades = compute_final_grades(learners, policy, adjustments, max_points_by_exercise)
    write_grades_csv(folder / "grades.csv", grades)
    write_feedback_pages(folder / "feedback", learners, grades, remarks)
    changes = [
        (item.student, change.target, f"{change.points:+g}", change.reason)
        for item in grades
        for change in item.changes
    ]
    missed = find_missed_exercises(learners, grades)
    markdown = format_markdown(submissions, changes, format_class_summary(grades, missed))
    (folder / "grades.md").write_text(markdown, encoding="utf-8")
    messages.notes += format_most_missed(missed)
    late = sorted({item.student for item in grades if item.attempt.late})
    if late and not any(line.is_for_late for line in adjustments.entries):
        messages.notes.append(
            f"Handed in late: {', '.join(late)}. No late penalty was applied. To set one, add a `late` line to "
            f"{ADJUSTMENTS_FILE}."
        )
    if above_maximum := [
        f"{item.student} has {format_points(item.points)} of {item.attempt.of} points in lesson {item.attempt.lesson}"
        for item in grades
        if item.points > item.attempt.of
    ]:
        messages.notes.append(f"Because of {ADJUSTMENTS_FILE}, {'; '.join(above_maximum)}.")
    if roster is not None:
        titles = {entry.number: entry.title for entry in read_catalog(find_places().lessons)} | {
            SHIFT_LESSON_NUMBER: SHIFT_TITLE
        }
        messages.notes += write_gradebook(folder / "gradebook.csv", roster, grades, titles, gradebook_options)
        _report_unmatched_learners(learners, roster, messages)
    return messages


def _report_unmatched_learners(learners: LearnerIndex, roster: Roster, messages: TeacherMessages) -> None:
    """Add messages that say whose points aren't in the gradebook, and why."""
    people = learners.with_submissions()
    unmatched = [learner for learner in people if learner.row is None]
    ambiguous = [learner for learner in unmatched if len(roster.matching_rows(Submitter(learner.name))) > 1]
    if ambiguous:
        messages.notes.append(
            "These names match more than one roster entry, so their points aren't in the gradebook: "
            f"{_join_names(ambiguous)}."
        )
    if unmatched and len(unmatched) == len(people):
        messages.errors.append(f"None of the submitters is in the roster: {_join_names(unmatched)}.")
    elif len(unmatched) > len(ambiguous):
        messages.notes.append(
            f"Not in the roster: {_join_names([learner for learner in unmatched if learner not in ambiguous])}."
        )
    for learner in unmatched:
        # A partial name isn't enough to award points, so only suggest the match.
        names = map(roster.display_name, roster.person_rows())
        similar = [
            name for name in names if normalize_text(learner.name) in map(normalize_text, name.split())
        ]
        if len(similar) == 1:
            messages.notes.append(
                f"If {learner.name} is {similar[0]}, rename the folder to match the roster."
            )


def _join_names(learners: Sequence[Learner]) -> str:
    return ", ".join(sorted(learner.name for learner in learners))

"""Writes the outputs of a grading run, with the teacher's adjustments: grade tables, the gradebook and feedback."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from aurora_lab.grader.report import Submission, escape_markdown, format_markdown, path_shortener
from aurora_lab.grader.submissions.adjustments import ADJUSTMENTS_FILE, Adjustments, read_adjustments
from aurora_lab.grader.submissions.class_summary import (
    find_missed_exercises,
    format_learners,
    format_missed_exercises,
    format_most_missed,
)
from aurora_lab.grader.submissions.feedback import write_feedback_pages
from aurora_lab.grader.submissions.gradebook import (
    GradebookOptions,
    GradebookResult,
    format_points,
    write_gradebook,
    write_grades_csv,
)
from aurora_lab.grader.submissions.learners import LearnerIndex
from aurora_lab.grader.submissions.matching import describe_unmatched_learners, join_names
from aurora_lab.grader.submissions.roster import Roster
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
    left_out: Mapping[str, str] | None = None,
) -> TeacherMessages:
    """Write all outputs to the reports folder. Raise OSError, RosterError or TableError.

    `policy` says which attempt counts. `adjustments_file` defaults to `adjustments.csv` in `folder`, if that exists.
    `remarks` maps a file's content hash to a remark for its feedback page. `left_out` has the reason for each file
    that came with a notebook and isn't one.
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
    gradebook = GradebookResult()
    if roster is not None:
        gradebook = write_gradebook(folder / "gradebook.csv", roster, grades, options=gradebook_options)
        gradebook.notes += describe_unmatched_learners(learners, roster)
    shorten = path_shortener([*(item.name for item in submissions), *(left_out or {})])
    summary = [
        *format_missed_exercises(missed),
        *format_learners(learners, grades, gradebook.marks, shorten),
        *_format_list("Gradebook", gradebook.notes),
        *_format_list(
            "Left out", [f"{shorten(name)}: {why}." for name, why in sorted((left_out or {}).items())]
        ),
    ]

    def name_owners(submission: Submission) -> str:
        copies = teams.copies_for_members(submission)
        return " and ".join(learners.learner_for(copy).name for copy in copies if copy.student)

    markdown = format_markdown(submissions, changes, summary, name_owners)
    (folder / "grades.md").write_text(markdown, encoding="utf-8")
    messages.notes += format_most_missed(missed)
    late = {item.student for item in grades if item.attempt.late}
    if late and not any(line.is_for_late for line in adjustments.entries):
        messages.notes.append(
            f"Handed in late: {join_names(late)}. No late penalty was applied. To set one, add a `late` line to "
            f"{ADJUSTMENTS_FILE}."
        )
    if above_maximum := [
        f"{item.student} has {format_points(item.points)} of {item.attempt.of} points in lesson {item.attempt.lesson}"
        for item in grades
        if item.points > item.attempt.of
    ]:
        messages.notes.append(f"Because of {ADJUSTMENTS_FILE}, {'; '.join(above_maximum)}.")
    messages.notes += gradebook.notes
    return messages


def _format_list(heading: str, items: Sequence[str]) -> list[str]:
    lines = [f"- {escape_markdown(' '.join(item.split()))}" for item in items]
    return [f"## {heading}", "", *lines, ""] if lines else []

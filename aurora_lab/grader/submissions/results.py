"""Writes the outputs of a grading run, with the teacher's adjustments: grade tables, the gradebook and feedback."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from aurora_lab.grader.counting import format_points, is_counted
from aurora_lab.grader.report import Submission, escape_markdown, format_markdown, join_names, path_shortener
from aurora_lab.grader.submissions.adjustments import (
    ADJUSTMENTS_FILE,
    LATE_WORD,
    Adjustments,
    read_adjustments,
)
from aurora_lab.grader.submissions.assignments import Assignment, Assignments
from aurora_lab.grader.submissions.class_summary import (
    find_counted_submissions,
    find_missed_exercises,
    format_learners,
    format_missed_exercises,
    format_most_missed,
)
from aurora_lab.grader.submissions.feedback import write_feedback_pages
from aurora_lab.grader.submissions.gradebook import write_gradebook, write_grades_csv
from aurora_lab.grader.submissions.learners import Learner, LearnerIndex, with_lasting_ids
from aurora_lab.grader.submissions.matching import describe_unmatched_learners
from aurora_lab.grader.submissions.pending import (
    describe_kept_zeros,
    describe_pending_learners,
    record_platform_marks,
)
from aurora_lab.grader.submissions.predictions import format_wrong_predictions
from aurora_lab.grader.submissions.readiness import report_readiness
from aurora_lab.grader.submissions.report_folder import FEEDBACK_FOLDER, GRADEBOOK_FILE
from aurora_lab.grader.submissions.roster import Roster
from aurora_lab.grader.submissions.scoring import FinalGrade, compute_final_grades
from aurora_lab.grader.submissions.similarity import ADVICE, read_findings
from aurora_lab.grader.submissions.teams import Teams


@dataclass(frozen=True, slots=True)
class TeacherMessages:
    notes: Sequence[str]
    errors: Sequence[str]
    """Problems that someone has to correct."""
    is_adjusted: bool
    """Whether an adjustment has changed somebody's points in this run's lessons."""


def write_class_results(
    folder: Path,
    submissions: Sequence[Submission],
    roster: Roster | None,
    *,
    assignments: Assignments,
    lessons: Collection[str],
    teams: Teams,
    overwrite: bool,
    adjustments_file: Path | None,
    left_out: Mapping[str, str],
    ungraded: Sequence[Submission],
    announcements: Sequence[str],
) -> TeacherMessages:
    """Write all outputs to the reports folder. Raise OSError or TableError.

    The gradebook and the platforms' zips are for `lessons`, and the other reports for the whole folder.
    `adjustments_file` defaults to `adjustments.csv` in `folder`, if that exists. `left_out` has the reason for each
    file that isn't among `submissions`. `announcements` describe the assignments.
    """
    matchable = with_lasting_ids(submissions, lessons) if roster else submissions
    # Without a roster, a file's name may be all that identifies its learner.
    owned = [item for item in matchable if item.student or item.attempts or not roster]
    learners = LearnerIndex((copy for item in owned for copy in teams.copies_for_members(item)), roster)
    adjustments = read_adjustments(adjustments_file or folder / ADJUSTMENTS_FILE, learners, assignments)
    grades = compute_final_grades(learners, assignments, adjustments)
    gradebook_notes = []
    errors = [*adjustments.errors]
    if roster is not None:
        gradebook_notes += write_gradebook(
            folder / GRADEBOOK_FILE,
            roster,
            grades,
            assignments,
            lessons,
            adjustments=adjustments,
            overwrite=overwrite,
        )
        record_platform_marks(learners, assignments, lessons)
        assignments.save()
        current = [item for item in learners.submissions if item.expected_lesson in (*lessons, "")]
        gradebook_notes += describe_unmatched_learners(LearnerIndex(current, roster))
        errors += describe_kept_zeros(assignments, lessons)
    elif any(assignments.get(lesson).column for lesson in lessons):
        gradebook_notes.append(
            f"Without --roster, {GRADEBOOK_FILE} is still that of an earlier run, and the feedback shows no marks."
        )
    write_grades_csv(folder / "grades.csv", grades)
    write_feedback_pages(folder / FEEDBACK_FOLDER, learners, grades, assignments, lessons)
    changes = [
        (item.learner.name, change.target, f"{round(change.points, 2):+g}", change.reason)
        for item in grades
        for change in item.changes
    ]
    shorten = path_shortener([*(item.name for item in submissions), *left_out])
    similarities: set[str] = set()
    flagged = set()
    for item in learners.submissions:
        learner = learners.learner_for(item)
        for message, owners in read_findings(folder, item.lesson).items():
            similarities.add(message)
            if (teams.find_team(item) or learner.name) in owners:
                flagged.add((learner, item.lesson))
    readiness, ready_counts = report_readiness(folder, learners, grades)
    summary = [
        *readiness,
        *format_missed_exercises(find_missed_exercises(learners, grades)),
        *format_wrong_predictions([*find_counted_submissions(learners, grades)]),
        *format_learners(learners, grades, assignments, shorten, flagged),
        *_format_list("Similar work", [*sorted(similarities), ADVICE] if similarities else []),
        *_format_list("Adjustments that were not applied", adjustments.errors),
        *_format_list("Gradebook" if roster else "Assignment", [*announcements, *gradebook_notes]),
        *_format_list("Left out", [f"{shorten(name)}: {why}." for name, why in sorted(left_out.items())]),
    ]

    def name_owners(submission: Submission) -> str:
        copies = teams.copies_for_members(submission)
        return " and ".join(learners.learner_for(copy).name for copy in copies if copy.student)

    markdown = format_markdown(matchable, changes, summary, name_owners)
    (folder / "grades.md").write_text(markdown, encoding="utf-8")
    grades = [grade for grade in grades if grade.attempt.lesson in lessons]
    notes = [
        *format_most_missed(find_missed_exercises(learners, grades)),
        *_describe_lateness(grades, adjustments, learners.roster, assignments),
        *_describe_adjustments(grades, adjustments, assignments),
        *adjustments.describe_unused_columns(),
        *gradebook_notes,
        *ready_counts,
    ]
    is_adjusted = any(change.points for grade in grades for change in grade.changes)
    ungraded = [copy for item in ungraded for copy in teams.copies_for_members(item)]
    errors += describe_pending_learners(
        ungraded, learners, grades, assignments=assignments, lessons=lessons, adjustments=adjustments
    )
    return TeacherMessages(notes, errors, is_adjusted)


def _describe_lateness(
    grades: Sequence[FinalGrade], adjustments: Adjustments, roster: Roster, assignments: Assignments
) -> Iterator[str]:
    has_penalty = any(entry.is_for_late for entry in adjustments.entries)
    is_canvas = roster.is_canvas_gradebook
    late = {
        item.learner.name for item in grades if (item.has_late_attempt if is_canvas else item.attempt.late)
    }
    if late and not has_penalty:
        line = adjustments.format_rows([Learner(LATE_WORD, ())], roster, Assignment(""), "50%")
        advice = (
            "If Canvas's Late policy is on, Canvas deducts it from the imported marks, adjusted ones too."
            if is_canvas
            else f"Unless your platform deducts one, you can halve the points of all late work: add this line to {line}"
        )
        yield f"Handed in late: {join_names(late)}. No late penalty was applied. {advice}"
    elif late and is_canvas and assignments.accepts_unclear_rows:
        yield f"If Canvas's Late policy is on, remove the `late` line from {ADJUSTMENTS_FILE}, or both are deducted."


def _describe_adjustments(
    grades: Sequence[FinalGrade], adjustments: Adjustments, assignments: Assignments
) -> Iterator[str]:
    """Yield a note on each effect of the adjustments that their author may not expect."""
    if above_maximum := [
        f"{item.learner.name} has {format_points(item.points)} of {item.attempt.of} points "
        f"in lesson {item.attempt.lesson}"
        for item in grades
        if item.points > item.attempt.of
    ]:
        yield f"Because of {ADJUSTMENTS_FILE}, {'; '.join(above_maximum)}."
    max_points = {grade.attempt.lesson: grade.attempt.of for grade in grades}
    for entry in adjustments.entries:
        if not (of := max_points.get(entry.lesson)):
            continue
        assignment = assignments.get(entry.lesson)
        place = f"{adjustments.path.name}, line {entry.line_number}"
        if entry.exercise and not is_counted(entry.exercise, assignment.counted):
            yield f"{place} changes no mark, because {entry.exercise} doesn't count."
        elif entry.exercise or entry.out_of or not entry.points:
            continue
        elif assignment.joint_lessons:
            yield f"{place} gives {format_points(entry.points)} of the {of} points of lesson {entry.lesson} alone."
        elif assignment.maximum not in (None, of):
            points = format_points(entry.points)
            maximum = format_points(assignment.maximum or 0)
            yield (
                f"{place} gives {points} of the lesson's {of} points, which is entered as "
                f"{format_points(assignment.scale(entry.points, of))} of {maximum}. If you mean the mark, write "
                f"`{points} of {maximum}`."
            )


def _format_list(heading: str, items: Sequence[str]) -> list[str]:
    lines = [f"- {escape_markdown(' '.join(item.split()))}" for item in items]
    return [f"## {heading}", "", *lines, ""] if lines else []

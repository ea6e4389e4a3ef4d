"""Writes HTML feedback with each exercise's points, explanation, answer and output.

Each learner gets a page for the whole term. Each platform gets a zip with each learner's feedback on the assignment.
"""

import re
from collections import defaultdict
from collections.abc import Collection, Hashable, Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from aurora_lab.common.html_text import markup
from aurora_lab.course.display.cards import Card, Status
from aurora_lab.course.shift.record import SHIFT_LESSON_NUMBER, SHIFT_TITLE
from aurora_lab.grader.counting import format_breakdown, format_points, is_counted
from aurora_lab.grader.grade import Result
from aurora_lab.grader.lesson_info import max_points_by_exercise
from aurora_lab.grader.report import Submission, exercise_title
from aurora_lab.grader.submissions.assignments import LAST_ATTEMPT, Assignment, Assignments
from aurora_lab.grader.submissions.feedback_files import (
    GENERATOR_TAG,
    PAGE_START,
    Feedback,
    choose_file,
    pack_zip,
    render_html,
)
from aurora_lab.grader.submissions.grade_store import is_same_file
from aurora_lab.grader.submissions.learners import LearnerIndex, LearnerKey
from aurora_lab.grader.submissions.roster import CANVAS
from aurora_lab.grader.submissions.scoring import AssignmentGrade, FinalGrade, sum_grades

HAND_IN_ADVICE = "<p>Hand in the lesson's .ipynb file as JupyterLab saves it, not an export.</p>"


def write_feedback_pages(
    folder: Path,
    learners: LearnerIndex,
    grades: Sequence[FinalGrade],
    assignments: Assignments,
    lessons: Collection[str],
) -> None:
    """Write each learner's page, and each platform's zip for `lessons`. Raise OSError."""
    submissions_by_learner: defaultdict[LearnerKey, list[Submission]] = defaultdict(list)
    by_platform: defaultdict[str, defaultdict[Hashable, list[Submission]]] = defaultdict(
        lambda: defaultdict(list)
    )
    for submission in learners.submissions:
        key = learners.learner_for(submission).key
        submissions_by_learner[key].append(submission)
        platform, _, zip_path = submission.feedback.partition("/")
        if zip_path and submission.expected_lesson in (*lessons, ""):
            # Canvas has a path for each file, but accepts only those of the latest attempt.
            recipient = key if platform == CANVAS else zip_path
            by_platform[platform][recipient].append(submission)
    grades_by_learner: defaultdict[LearnerKey, list[FinalGrade]] = defaultdict(list)
    learners_by_key = dict(learners.by_key)
    for entry in grades:
        grades_by_learner[entry.learner.key].append(entry)
        learners_by_key[entry.learner.key] = entry.learner
    folder.mkdir(parents=True, exist_ok=True)
    heads = {
        path: path.read_text(encoding="utf-8", errors="replace")[:1000] for path in folder.glob("*.html")
    }
    used_names = {path.stem.casefold() for path, head in heads.items() if not head.startswith(PAGE_START)}
    for key, learner in learners_by_key.items():
        name = re.sub(r"[^\w.-]+", "_", learner.name).strip("._")[:100] or "learner"
        while name.casefold() in used_names:
            name += "_"
        used_names.add(name.casefold())
        feedback = _build_feedback(
            learner.name, submissions_by_learner[key], grades_by_learner[key], assignments
        )
        (folder / f"{name}.html").write_text(render_html(feedback), encoding="utf-8")
    for path, head in heads.items():
        # Remove outdated pages that an earlier run wrote under a different name for the learner.
        if path.stem.casefold() not in used_names and GENERATOR_TAG in head:
            path.unlink()
    for platform, by_recipient in by_platform.items():
        files: dict[str, str | bytes] = {}
        for items in by_recipient.values():
            learner = learners.learner_for(items[0])
            shown = {lesson for item in items for lesson in assignments.get(item.expected_lesson).lessons}
            feedback = _build_feedback(
                learner.name,
                [item for item in submissions_by_learner[learner.key] if item.expected_lesson in shown],
                [grade for grade in grades_by_learner[learner.key] if grade.attempt.lesson in shown],
                assignments,
            )
            files |= choose_file(platform, items, feedback)
        (folder.parent / f"feedback-{platform}.zip").write_bytes(pack_zip(files))


def _deduplicate_files(submissions: Sequence[Submission]) -> list[Submission]:
    """Keep only the newest grades of each file, which may also be in an earlier download."""
    newest = {
        (item.content or (item.place, item.name), item.expected_lesson, item.sequence): item
        for item in sorted(submissions, key=lambda submission: submission.graded)
    }
    return list(newest.values())


def _build_feedback(
    student: str, submissions: Sequence[Submission], grades: Sequence[FinalGrade], assignments: Assignments
) -> Feedback:
    submissions = _deduplicate_files(submissions)
    is_canvas = any(submission.feedback.startswith(f"{CANVAS}/") for submission in submissions)
    totals = [
        total
        for first in sorted({assignments.get(grade.attempt.lesson).lessons[0] for grade in grades})
        for total in sum_grades(grades, assignments.get(first))
    ]
    marks = {total.parts[0].attempt.lesson: _describe_mark(total, is_canvas=is_canvas) for total in totals}
    sections = [_render_overview(totals, marks)] if totals else []
    for total in totals:
        mark = marks[total.parts[0].attempt.lesson]
        if total.assignment.joint_lessons:
            sections.append(_render_total(total, mark))
            mark = ""
        for grade in total.parts:
            sections.append(_render_lesson_summary(grade, mark))
            attempts = [item for item in submissions if item.lesson == grade.attempt.lesson]
            sections += _render_attempts(attempts, grade, assignments.get(grade.attempt.lesson))
    with_points = {grade.attempt.lesson for grade in grades}
    for submission in submissions:
        if submission.trouble:
            name = Path(submission.name).name
            heading = markup(t"<p><b>{name}</b></p>" if submission.is_stray else t"<h2>{name}</h2>")
            has_points = submission.expected_lesson in with_points
            assignment = assignments.first_part(submission.expected_lesson)
            if not has_points and (entered := assignment.marks.get(student)):
                heading += _render_mark(assignment.format_mark(entered))
                has_points = True
            label = "Not checked automatically" if has_points else "Not graded"
            # A file with a digest was readable, so the learner has nothing to correct.
            advice = "" if has_points or submission.digest else HAND_IN_ADVICE
            sections.append(markup(t"{heading:safe}\n<p>{label}: {submission.trouble}</p>\n{advice:safe}"))
    return Feedback(student, sections)


def _describe_mark(total: AssignmentGrade, *, is_canvas: bool) -> str:
    """Return the learner's mark as the gradebook has it, or "" if none was entered."""
    if total.learner.row is None or (mark := total.assignment.marks.get(total.learner.name)) is None:
        return ""
    text = total.assignment.format_mark(mark)
    if mark.before_deduction:
        return f"{text}, lowered from {mark.before_deduction} by Canvas's late policy or by your teacher"
    if mark.may_be_automatic:
        return f"{text}, which may be the automatic mark for missing work, so ask your teacher"
    if mark.is_kept:
        return f"{text}, entered by your teacher"
    return (
        f"{text}, before any late penalty that Canvas deducts"
        if is_canvas and total.has_late_attempt
        else text
    )


def _render_total(total: AssignmentGrade, mark: str) -> str:
    label = total.assignment.label.capitalize()
    if not total.is_complete:
        return markup(
            t"<h2>{label}</h2>\n<p>A file could not be graded, so your teacher decides on your mark.</p>"
        )
    heading = markup(t"<h2>{label} together: {format_points(total.points)} of {total.of} points</h2>")
    return f"{heading}\n{_render_mark(mark)}"


def _render_mark(mark: str) -> str:
    return markup(t"<p><b>Your mark in the gradebook: {mark}.</b></p>") if mark else ""


def _render_overview(totals: Sequence[AssignmentGrade], marks: Mapping[str, str]) -> str:
    """Render a row for each lesson, with the exercises that count and are worth another look."""
    width = 4 if any(marks.values()) else 3
    rows = ["".join(f"<th>{name}</th>" for name in ("Summary", "Points", "Missed", "Mark")[:width])]
    for total in totals:
        for grade in total.parts:
            lesson = grade.attempt.lesson
            earned = grade.exercise_points
            mark = marks.get(lesson, "")
            missed = [
                exercise
                for exercise, points in _max_points(grade).items()
                if is_counted(exercise, grade.counted) and earned.get(exercise, points) < points
            ]
            cells = (
                _lesson_title(lesson),
                f"{format_points(grade.points)} / {grade.attempt.of}",
                "" if grade.is_marked_by_hand else ", ".join(missed),
                f"{mark} (for {total.assignment.label})" if mark and total.assignment.joint_lessons else mark,
            )
            rows.append("".join(markup(t"<td>{cell}</td>") for cell in cells[:width]))
    return f"<table>{''.join(f'<tr>{row}</tr>' for row in rows)}</table>"


def _max_points(grade: FinalGrade) -> dict[str, int]:
    """Return the points of the exercises that the learner's edition of the lesson has."""
    exercises = grade.attempt.exercises
    all_points = max_points_by_exercise(grade.attempt.lesson)
    return {name: points for name, points in all_points.items() if name in exercises or not exercises}


def _lesson_title(lesson: str) -> str:
    return SHIFT_TITLE if lesson == SHIFT_LESSON_NUMBER else f"Lesson {lesson}"


def _render_lesson_summary(grade: FinalGrade, mark: str) -> str:
    """Render a lesson's points, its mark, what counts, and the teacher's adjustments."""
    lesson = grade.attempt.lesson
    earned = grade.attempt.exercises
    text = _lesson_title(lesson)
    max_points = _max_points(grade)
    suffix = format_breakdown(grade.exercise_points, max_points, grade.counted)
    lines = [f"<h2>{text}: {format_points(grade.points)} of {grade.attempt.of} points{suffix}</h2>"]
    if mark:
        lines.append(_render_mark(mark))
    if not (grade.attempt_count or grade.is_marked_by_hand):
        lines.append(f"<p>No notebook of this lesson was graded.</p>\n{HAND_IN_ADVICE}")
    if suffix:
        counted = [name for name in max_points if is_counted(name, grade.counted)]
        lines.append(markup(t"<p>These exercises count: {', '.join(counted)}.</p>"))
    for change in grade.changes:
        before = earned.get(change.target, 0)
        text = f"{change.target}: {format_points(before + change.points)} instead of {before}."
        if change.is_extension:
            text = "It counts as handed in on time."
        elif change.is_hand_mark:
            text = "This lesson was marked by hand, so the checks don't decide its points."
        elif not change.points:
            if change.reason:
                lines.append(markup(t"<p>Your teacher's note on {change.target}: {change.reason}</p>"))
            continue
        elif change.target == lesson:
            text = f"{round(change.points, 2):+g} points."
        lines.append(markup(t"<p>Changed by your teacher. {text} {change.reason}</p>"))
    return "\n".join(lines)


def _render_attempts(
    submissions: Sequence[Submission], grade: FinalGrade, assignment: Assignment
) -> Iterator[str]:
    """Render the attempt that counts, with the reason, and then the others."""
    counted = [item for item in submissions if is_same_file(item.as_attempt(), grade.attempt)][-1:]
    if grade.attempt_count > 1:
        which = "last" if assignment.attempt == LAST_ATTEMPT else "best"
        yield f"<p>Your teacher has graded {grade.attempt_count} of your attempts. The {which} one counts.</p>"
    if grade.attempt.exercises and not counted:
        max_points = max_points_by_exercise(grade.attempt.lesson)
        points = ", ".join(
            f"{name}: {earned} of {max_points.get(name, earned)}"
            for name, earned in grade.attempt.exercises.items()
        )
        yield markup(t"<p>An earlier file counts, of which only the points are kept. {points}.</p>")
    for submission in counted:
        yield _render_attempt(submission, "This one counts." if grade.attempt_count > 1 else "", grade)
    for submission in submissions:
        if submission not in counted:
            yield f"<h3>An attempt that doesn't count</h3>\n{_render_attempt(submission, 'Another one counts.')}"


def _render_attempt(submission: Submission, remark: str, grade: FinalGrade | None = None) -> str:
    """Render one submitted file with the results of its exercises. `grade` is given if this attempt counts."""
    details = [Path(submission.name).name, *(["handed in late"] if submission.late else [])]
    if remark:
        details.append(f"{submission.format_score()} from the checks. {remark}")
    lines = [markup(t"<p>{', '.join(details)}</p>")]
    if submission.mismatch_warning:
        lines.append(markup(t"<p><b>Is this the right file? {submission.mismatch_warning}</b></p>"))
    if submission.newer:
        lines.append(markup(t"<p>A newer file could not be graded: {submission.newer}</p>"))
    return "\n".join([*lines, *(_render_exercise(result, grade) for result in submission.results)])


def _render_exercise(result: Result, grade: FinalGrade | None) -> str:
    """Render the check's card, followed by the answer and its output as escaped text."""
    card = (_adjusted_card(result, grade) if grade else _result_card(result))._repr_html_()
    if not result.answer:
        return card
    printed = markup(t"<div>It printed:</div><pre>{result.printed}</pre>") if result.printed else ""
    answer = markup(t"<summary>Your answer</summary><pre>{result.answer}</pre>{printed:safe}")
    return f"{card}\n<details{'' if result.passed else ' open'}>{answer}</details>"


def _adjusted_card(result: Result, grade: FinalGrade) -> Card:
    """Return the check's card, with the teacher's decision in place of its verdict if there is one."""
    card = _result_card(result)
    if grade.is_marked_by_hand:
        return replace(card, status=Status.INFO, title=exercise_title(result))
    for change in grade.changes:
        if change.target == result.exercise and change.points:
            points = grade.exercise_points[change.target]
            title = (
                f"{exercise_title(result)}: {format_points(points)} of {result.of}, changed by your teacher"
            )
            if points >= result.of:
                return Card(Status.PASS, title)
            return replace(card, status=Status.INFO, title=title)
    return card


def _result_card(result: Result) -> Card:
    title = f"{exercise_title(result)}: {result.points} of {result.of}"
    if not result.answered:
        return Card(Status.PENDING, title, (("", result.seen),))
    if result.passed:
        remarks = [("Remark", f"No points were lost for an error in {cell}") for cell in result.cells]
        remarks += [("Note", result.note)] if result.note else []
        return Card(Status.PASS, title, (("Seen", result.seen), *remarks))
    rows = (
        ("Seen", result.seen),
        ("Expected", result.expected),
        ("Why", result.explanation),
        ("Note", result.note),
    )
    errors = [("Error", f"In {cell}") for cell in result.cells]
    return Card(Status.FAIL, title, (*errors, *(row for row in rows if row[1])))

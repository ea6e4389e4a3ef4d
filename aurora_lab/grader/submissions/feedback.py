"""Writes HTML feedback with each exercise's points, explanation, answer and output.

Each learner gets a page. Each platform gets a zip with one page per file submitted there. To upload a zip:

    feedback-moodle.zip   View all submissions > Upload multiple feedback files in a zip
    feedback-canvas.zip   Re-Upload Submissions, on the assignment's page (each page becomes a comment)
    feedback-ilias.zip    Submissions and Grades > Multi-Feedback
"""

from __future__ import annotations

import html
import re
from collections import defaultdict
from collections.abc import Mapping, Sequence
from pathlib import Path
from zipfile import ZIP_DEFLATED, ZipFile

from aurora_lab.course.display.cards import Card, Status
from aurora_lab.course.shift.record import SHIFT_LESSON_NUMBER, SHIFT_TITLE
from aurora_lab.grader.grade import Result
from aurora_lab.grader.lesson_info import extra_exercise_ids, format_points_breakdown
from aurora_lab.grader.report import Submission, exercise_title
from aurora_lab.grader.submissions.grade_store import is_same_file
from aurora_lab.grader.submissions.gradebook import format_points
from aurora_lab.grader.submissions.learners import LearnerIndex
from aurora_lab.grader.submissions.scoring import FinalGrade, max_points_by_exercise

PAGE_TEMPLATE = """<!doctype html>
<html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width">
{mark}
<title>{title}</title>
<style>
:root {{ color-scheme: light dark }}
body {{ font: 16px/1.5 system-ui, sans-serif; max-width: 820px; margin: 2em auto; padding: 0 1em }}
h2 {{ margin-top: 2em }}
table {{ border-collapse: collapse }}
th, td {{ padding: .2em 1.5em .2em 0; border-bottom: 1px solid #8886; text-align: left }}
details {{ margin: 0 0 1em 19px }}
pre {{ white-space: pre-wrap; overflow-wrap: anywhere; font-size: 14px }}
@media print {{ body {{ margin: 0 }} h2, div {{ break-inside: avoid }} }}
</style>
<h1>{title}</h1>
{body}
</html>
"""
GENERATOR_TAG = '<meta name="generator" content="aurora-lab grade">'


def write_feedback_pages(
    folder: Path,
    learners: LearnerIndex,
    grades: Sequence[FinalGrade],
    remarks: Mapping[str, str] | None = None,
) -> int:
    """Write a page for each learner and a zip for each platform. Return the number of pages. Raise OSError."""
    remarks = remarks or {}
    submissions_by_learner: defaultdict[tuple[str, ...], list[Submission]] = defaultdict(list)
    by_platform: defaultdict[str, defaultdict[str, list[Submission]]] = defaultdict(lambda: defaultdict(list))
    for submission in learners.submissions:
        submissions_by_learner[learners.learner_for(submission).key].append(submission)
        platform, _, zip_path = submission.feedback.partition("/")
        if zip_path:
            by_platform[platform][zip_path].append(submission)
    grades_by_learner: defaultdict[tuple[str, ...], list[FinalGrade]] = defaultdict(list)
    names = {learner.key: learner.name for learner in learners.with_submissions()}
    for entry in grades:
        grades_by_learner[entry.learner_key].append(entry)
        names[entry.learner_key] = entry.student
    folder.mkdir(parents=True, exist_ok=True)
    used_names: set[str] = set()
    for key, student in names.items():
        name = re.sub(r"[^\w.-]+", "_", student).strip("._")[:100] or "learner"
        while name.casefold() in used_names:
            name += "_"
        used_names.add(name.casefold())
        (folder / f"{name}.html").write_text(
            _render_page(
                student, _deduplicate_files(submissions_by_learner[key]), grades_by_learner[key], remarks
            ),
            encoding="utf-8",
        )
    for path in folder.glob("*.html"):
        # Remove outdated pages that an earlier run wrote under a different name for the learner.
        if (
            path.stem.casefold() not in used_names
            and GENERATOR_TAG in path.read_text(encoding="utf-8", errors="replace")[:1000]
        ):
            path.unlink()
    for platform, by_zip_path in by_platform.items():
        with ZipFile(folder.parent / f"feedback-{platform}.zip", "w", ZIP_DEFLATED) as archive:
            for zip_path, items in by_zip_path.items():
                learner = learners.learner_for(items[0])
                lessons = {entry.lesson for entry in items}
                learner_grades = [
                    entry for entry in grades_by_learner[learner.key] if entry.attempt.lesson in lessons
                ]
                archive.writestr(zip_path, _render_page(learner.name, items, learner_grades, remarks))
    return len(names)


def _deduplicate_files(submissions: Sequence[Submission]) -> list[Submission]:
    """Keep only the newest grades of each file, which may also be in an earlier download."""
    newest_last = sorted(submissions, key=lambda submission: submission.graded)
    return list(
        {
            submission.content or (submission.place, submission.name): submission
            for submission in newest_last
        }.values()
    )


def _render_page(
    student: str, submissions: Sequence[Submission], grades: Sequence[FinalGrade], remarks: Mapping[str, str]
) -> str:
    page_remarks = dict.fromkeys(
        remarks[submission.content] for submission in submissions if submission.content in remarks
    )
    parts = [f"<p><b>{html.escape(remark)}</b></p>" for remark in page_remarks]
    grades = sorted(grades, key=lambda grade: grade.attempt.lesson)
    parts += [_render_overview(grades)] if grades else []
    for grade in grades:
        parts.append(_render_lesson_summary(grade))
        parts += [
            _render_attempt(submission, grade)
            for submission in submissions
            if submission.lesson == grade.attempt.lesson
        ]
    for submission in submissions:
        if submission.trouble:
            name = html.escape(Path(submission.name).name)
            parts.append(f"<h2>{name}</h2>\n<p>Not graded: {html.escape(submission.trouble)}</p>")
    return PAGE_TEMPLATE.format(mark=GENERATOR_TAG, title=html.escape(student), body="\n".join(parts))


def _render_overview(grades: Sequence[FinalGrade]) -> str:
    """Render a row for each lesson, with the core exercises that are worth another look."""
    rows = []
    for grade in grades:
        lesson, extras = grade.attempt.lesson, extra_exercise_ids(grade.attempt.lesson)
        missed = [
            exercise
            for exercise, points in max_points_by_exercise(lesson).items()
            if exercise not in extras and grade.exercise_points.get(exercise, 0) < points
        ]
        cells = (
            _lesson_title(lesson),
            f"{format_points(grade.points)} / {grade.attempt.of}",
            ", ".join(missed),
        )
        rows.append(f"<tr>{''.join(f'<td>{html.escape(cell)}</td>' for cell in cells)}</tr>")
    return f"<table><tr><th>Summary</th><th>Points</th><th>Missed</th></tr>{''.join(rows)}</table>"


def _lesson_title(lesson: str) -> str:
    return SHIFT_TITLE if lesson == SHIFT_LESSON_NUMBER else f"Lesson {lesson}"


def _render_lesson_summary(grade: FinalGrade) -> str:
    """Render a lesson's points and the teacher's adjustments."""
    lesson, earned = grade.attempt.lesson, grade.attempt.exercises
    text = _lesson_title(lesson)
    suffix = format_points_breakdown(lesson, grade.exercise_points, max_points_by_exercise(lesson))
    lines = [f"<h2>{text}: {format_points(grade.points)} of {grade.attempt.of} points{suffix}</h2>"]
    for change in grade.changes:
        before = earned.get(change.target, 0)
        text = f"{change.target}: {format_points(before + change.points)} instead of {before}."
        if change.target == lesson:
            text = f"{change.points:+g} points." if change.points else "It counts as handed in on time."
        lines.append(f"<p>Changed by your teacher. {text} {html.escape(change.reason)}</p>")
    return "\n".join(lines)


def _render_attempt(submission: Submission, grade: FinalGrade) -> str:
    """Render one submitted file with the results of its exercises."""
    details = [html.escape(Path(submission.name).name), *(["handed in late"] if submission.late else [])]
    if grade.attempt_count > 1:
        counted_note = " This one counts." if is_same_file(submission.as_attempt(), grade.attempt) else ""
        details.append(f"{submission.points} of {submission.max_points} points.{counted_note}")
    lines = [f"<p>{', '.join(details)}</p>"]
    if submission.mismatch_warning:
        lines.append(f"<p><b>Is this the right file? {html.escape(submission.mismatch_warning)}</b></p>")
    if submission.newer:
        lines.append(f"<p>A newer file could not be graded: {html.escape(submission.newer)}</p>")
    return "\n".join([*lines, *(_render_exercise(result) for result in submission.results)])


def _render_exercise(result: Result) -> str:
    """Render the check's card, followed by the answer and its output as escaped text."""
    card = _result_card(result)._repr_html_()
    if not result.answer:
        return card
    printed = f"<div>It printed:</div><pre>{html.escape(result.printed)}</pre>" if result.printed else ""
    answer = f"<summary>Your answer</summary><pre>{html.escape(result.answer)}</pre>{printed}"
    return f"{card}\n<details{'' if result.passed else ' open'}>{answer}</details>"


def _result_card(result: Result) -> Card:
    title = f"{exercise_title(result)}: {result.points} of {result.of}"
    if not result.answered:
        return Card(Status.PENDING, title, (("", result.seen),))
    if result.passed:
        remarks = [("Remark", f"No points were lost for an error in {cell}") for cell in result.cells]
        return Card(Status.PASS, title, (("Seen", result.seen), *remarks))
    rows = (("Seen", result.seen), ("Expected", result.expected), ("Why", result.explanation))
    return Card(Status.FAIL, title, tuple(row for row in rows if row[1]))

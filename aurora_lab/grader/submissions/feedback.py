"""Writes HTML feedback with each exercise's points, explanation, answer and output.

Each learner gets a page for the whole term. Each platform gets a zip with a page for each submission to the assignment.
"""

from __future__ import annotations

import html
import re
from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from pathlib import Path
from zipfile import ZIP_DEFLATED, ZipFile, ZipInfo

from aurora_lab.course.display.cards import Card, Status
from aurora_lab.course.shift.record import SHIFT_LESSON_NUMBER, SHIFT_TITLE
from aurora_lab.grader.counting import format_breakdown, format_points, is_counted
from aurora_lab.grader.grade import Result
from aurora_lab.grader.lesson_info import max_points_by_exercise
from aurora_lab.grader.report import Submission, exercise_title
from aurora_lab.grader.submissions.assignments import Assignments
from aurora_lab.grader.submissions.grade_store import is_same_file
from aurora_lab.grader.submissions.learners import LearnerIndex
from aurora_lab.grader.submissions.scoring import FinalGrade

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
    assignments: Assignments,
    lessons: Collection[str],
) -> None:
    """Write each learner's page, and each platform's zip for `lessons`. Raise OSError."""
    submissions_by_learner: defaultdict[tuple[str, ...], list[Submission]] = defaultdict(list)
    by_platform: defaultdict[str, defaultdict[str, list[Submission]]] = defaultdict(lambda: defaultdict(list))
    for submission in learners.submissions:
        submissions_by_learner[learners.learner_for(submission).key].append(submission)
        platform, _, zip_path = submission.feedback.partition("/")
        if zip_path and submission.expected_lesson in (*lessons, ""):
            by_platform[platform][zip_path].append(submission)
    grades_by_learner: defaultdict[tuple[str, ...], list[FinalGrade]] = defaultdict(list)
    names = {learner.key: learner.name for learner in learners.with_submissions()}
    for entry in grades:
        grades_by_learner[entry.learner_key].append(entry)
        names[entry.learner_key] = entry.student
    folder.mkdir(parents=True, exist_ok=True)
    heads = {
        path: path.read_text(encoding="utf-8", errors="replace")[:1000] for path in folder.glob("*.html")
    }
    # The pages of e6aeac2 begin like today's, but lack the tag.
    page_start = PAGE_TEMPLATE.partition("{mark}")[0]
    used_names = {path.stem.casefold() for path, head in heads.items() if not head.startswith(page_start)}
    for key, student in names.items():
        name = re.sub(r"[^\w.-]+", "_", student).strip("._")[:100] or "learner"
        while name.casefold() in used_names:
            name += "_"
        used_names.add(name.casefold())
        (folder / f"{name}.html").write_text(
            _render_page(
                student, _deduplicate_files(submissions_by_learner[key]), grades_by_learner[key], assignments
            ),
            encoding="utf-8",
        )
    for path, head in heads.items():
        # Remove outdated pages that an earlier run wrote under a different name for the learner.
        if path.stem.casefold() not in used_names and GENERATOR_TAG in head:
            path.unlink()
    for platform, by_zip_path in by_platform.items():
        with ZipFile(folder.parent / f"feedback-{platform}.zip", "w") as archive:
            for zip_path, items in by_zip_path.items():
                learner = learners.learner_for(items[0])
                own_lessons = {entry.expected_lesson for entry in items}
                learner_grades = [
                    entry for entry in grades_by_learner[learner.key] if entry.attempt.lesson in own_lessons
                ]
                page = _render_page(learner.name, _deduplicate_files(items), learner_grades, assignments)
                archive.writestr(
                    ZipInfo(zip_path), page, ZIP_DEFLATED
                )  # without a time, so reruns give equal files


def _deduplicate_files(submissions: Sequence[Submission]) -> list[Submission]:
    """Keep only the newest grades of each file, which may also be in an earlier download."""
    newest = {
        (item.content or (item.place, item.name), item.expected_lesson, item.sequence): item
        for item in sorted(submissions, key=lambda submission: submission.graded)
    }
    return list(newest.values())


def _render_page(
    student: str, submissions: Sequence[Submission], grades: Sequence[FinalGrade], assignments: Assignments
) -> str:
    grades = sorted(grades, key=lambda grade: grade.attempt.lesson)
    marks = {grade.attempt.lesson: _describe_mark(grade, assignments) for grade in grades}
    parts = [_render_overview(grades, marks)] if grades else []
    for grade in grades:
        parts.append(_render_lesson_summary(grade, marks[grade.attempt.lesson]))
        parts += [
            _render_attempt(submission, grade)
            for submission in submissions
            if submission.lesson == grade.attempt.lesson
        ]
    for submission in submissions:
        if submission.trouble:
            name = html.escape(Path(submission.name).name)
            heading = f"<p><b>{name}</b></p>" if submission.is_stray else f"<h2>{name}</h2>"
            parts.append(f"{heading}\n<p>Not graded: {html.escape(submission.trouble)}</p>")
    return PAGE_TEMPLATE.format(mark=GENERATOR_TAG, title=html.escape(student), body="\n".join(parts))


def _describe_mark(grade: FinalGrade, assignments: Assignments) -> str:
    """Return the learner's mark as the gradebook has it, or "" if none was entered."""
    assignment = assignments.get(grade.attempt.lesson)
    if grade.row is None or (mark := assignment.marks.get(grade.student)) is None:
        return ""
    return f"{assignment.format_mark(mark)}{', entered by your teacher' if mark.is_kept else ''}"


def _render_overview(grades: Sequence[FinalGrade], marks: Mapping[str, str]) -> str:
    """Render a row for each lesson, with the exercises that count and are worth another look."""
    width = 4 if any(marks.values()) else 3
    rows = ["".join(f"<th>{name}</th>" for name in ("Summary", "Points", "Missed", "Mark")[:width])]
    for grade in grades:
        lesson = grade.attempt.lesson
        earned = grade.exercise_points
        missed = [
            exercise
            for exercise, points in _max_points(grade).items()
            if is_counted(exercise, grade.counted) and earned.get(exercise, 0) < points
        ]
        cells = (
            _lesson_title(lesson),
            f"{format_points(grade.points)} / {grade.attempt.of}",
            ", ".join(missed),
            marks[lesson],
        )
        rows.append("".join(f"<td>{html.escape(cell)}</td>" for cell in cells[:width]))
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
        lines.append(f"<p><b>Your mark in the gradebook: {html.escape(mark)}.</b></p>")
    if suffix:
        counted = [name for name in max_points if is_counted(name, grade.counted)]
        lines.append(f"<p>These exercises count: {', '.join(counted)}.</p>")
    for change in grade.changes:
        before = earned.get(change.target, 0)
        text = f"{change.target}: {format_points(before + change.points)} instead of {before}."
        if change.target == lesson:
            text = (
                f"{round(change.points, 2):+g} points."
                if change.points
                else "It counts as handed in on time."
            )
        lines.append(f"<p>Changed by your teacher. {text} {html.escape(change.reason)}</p>")
    return "\n".join(lines)


def _render_attempt(submission: Submission, grade: FinalGrade) -> str:
    """Render one submitted file with the results of its exercises."""
    details = [html.escape(Path(submission.name).name), *(["handed in late"] if submission.late else [])]
    if grade.attempt_count > 1:
        counted_note = " This one counts." if is_same_file(submission.as_attempt(), grade.attempt) else ""
        details.append(f"{submission.format_score()}.{counted_note}")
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
    errors = [("Error", f"In {cell}") for cell in result.cells]
    return Card(Status.FAIL, title, (*errors, *(row for row in rows if row[1])))

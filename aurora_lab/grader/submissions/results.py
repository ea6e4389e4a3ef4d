"""Writes everything for people after a run: tables, a gradebook and feedback, with a teacher's changes."""

from __future__ import annotations

import html
import re
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from zipfile import ZIP_DEFLATED, ZipFile

from aurora_lab.course.cards import Card, Status
from aurora_lab.course.places import find_places, read_catalog
from aurora_lab.course.shift.record import SHIFT_LESSON_NUMBER, SHIFT_TITLE
from aurora_lab.grader.grade import Result
from aurora_lab.grader.lessons import breakdown
from aurora_lab.grader.report import Submission, markdown, title_of
from aurora_lab.grader.submissions.counting import (
    BEST,
    FILE,
    Adjustments,
    Counted,
    counted,
    exercises_of,
    read_adjustments,
)
from aurora_lab.grader.submissions.gradebook import Wishes, as_points, write_gradebook, write_grades
from aurora_lab.grader.submissions.kept import is_same_file
from aurora_lab.grader.submissions.people import Learner, Learners, Person, Roster, plain
from aurora_lab.grader.submissions.teams import Teams


@dataclass(slots=True)
class Said:
    """Notes for the teacher."""

    notes: list[str] = field(default_factory=list)
    faults: list[str] = field(default_factory=list)
    """Things that somebody has to correct."""


def write_results(
    folder: Path,
    submissions: Sequence[Submission],
    roster: Roster | None = None,
    *,
    which: str = BEST,
    wishes: Wishes | None = None,
    adjusted: Path | None = None,
    teams: Teams | None = None,
    remarks: Mapping[str, str] | None = None,
) -> Said:
    """Write it to the folder of the reports. Raises OSError, RosterError, TableError.

    `adjusted` is the teacher's file; without one, `adjustments.csv` in that folder is taken, if it is there.
    `remarks` are for the feedback on some files, by their `content`.
    """
    said = Said()
    teams = teams or Teams(None, roster)
    learners = Learners((each for item in submissions for each in teams.for_each_member(item)), roster)
    adjusted = adjusted or folder / FILE
    adjustments = read_adjustments(adjusted, learners, exercises_of) if adjusted.exists() else Adjustments()
    said.faults += adjustments.faults
    grades = counted(learners, which, adjustments, exercises_of)
    write_grades(folder / "grades.csv", grades)
    write_pages(folder / "feedback", learners, grades, remarks)
    changes = [
        (item.student, change.item, f"{change.points:+g}", change.reason)
        for item in grades
        for change in item.changes
    ]
    (folder / "grades.md").write_text(markdown(submissions, changes), encoding="utf-8")
    late = sorted({item.student for item in grades if item.attempt.late})
    if late and not any(line.is_for_late for line in adjustments.lines):
        said.notes.append(
            f"Handed in late: {', '.join(late)}. A line for `late` in {FILE} says what that costs."
        )
    if high := [
        f"{item.student} has {as_points(item.points)} of {item.attempt.of} points in lesson {item.attempt.lesson}"
        for item in grades
        if item.points > item.attempt.of
    ]:
        said.notes.append(f"By {FILE}, {'; '.join(high)}.")
    if roster is not None:
        titles = {entry.number: entry.title for entry in read_catalog(find_places().lessons)} | {
            SHIFT_LESSON_NUMBER: SHIFT_TITLE
        }
        said.notes += write_gradebook(folder / "gradebook.csv", roster, grades, titles, wishes)
        _name_strangers(learners, roster, said)
    return said


def _name_strangers(learners: Learners, roster: Roster, said: Said) -> None:
    """Note whose points aren't in the gradebook, and why."""
    people = learners.all()
    strangers = [learner for learner in people if learner.row is None]
    twins = [learner for learner in strangers if len(roster.rows_of(Person(learner.name))) > 1]
    if twins:
        said.notes.append(f"Several people of the roster may be meant, and get no points: {_names(twins)}.")
    if strangers and len(strangers) == len(people):
        said.faults.append(f"Nobody who handed something in is in the roster: {_names(strangers)}.")
    elif len(strangers) > len(twins):
        said.notes.append(f"Not in the roster: {_names([each for each in strangers if each not in twins])}.")
    for learner in strangers:
        # Half a name is too little to give points for.
        names = map(roster.name_of, roster.people())
        similar = [name for name in names if plain(learner.name) in map(plain, name.split())]
        if len(similar) == 1:
            said.notes.append(f"If {learner.name} is {similar[0]}, give the folder that name.")


def _names(learners: Sequence[Learner]) -> str:
    return ", ".join(sorted(learner.name for learner in learners))


# Writes feedback: what each exercise earned and why, what the learner wrote, and what that printed.
#
# A page for each learner, and zips that a platform takes back, with a page for each file that came from there:
#
#     feedback-moodle.zip   View all submissions > Upload multiple feedback files in a zip
#     feedback-canvas.zip   Re-Upload Submissions, on the assignment's page: each page becomes a comment
#     feedback-ilias.zip    Submissions and Grades > Multi-Feedback

PAGE = """<!doctype html>
<html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width">
{mark}
<title>{title}</title>
<style>
:root {{ color-scheme: light dark }}
body {{ font: 16px/1.5 system-ui, sans-serif; max-width: 820px; margin: 2em auto; padding: 0 1em }}
h2 {{ margin-top: 2em }}
details {{ margin: 0 0 1em 19px }}
pre {{ white-space: pre-wrap; overflow-wrap: anywhere; font-size: 14px }}
@media print {{ body {{ margin: 0 }} h2, div {{ break-inside: avoid }} }}
</style>
<h1>{title}</h1>
{body}
</html>
"""
MARK = '<meta name="generator" content="aurora-lab grade">'


def write_pages(
    folder: Path, learners: Learners, grades: Sequence[Counted], remarks: Mapping[str, str] | None = None
) -> int:
    """A page for each learner with something graded; how many there are. Raises OSError."""
    remarks = remarks or {}
    handed_in: defaultdict[tuple[str, ...], list[Submission]] = defaultdict(list)
    by_platform: defaultdict[str, defaultdict[str, list[Submission]]] = defaultdict(lambda: defaultdict(list))
    for submission in learners.submissions:
        handed_in[learners.of(submission).key].append(submission)
        platform, _, place = submission.feedback.partition("/")
        if place:
            by_platform[platform][place].append(submission)
    counts: defaultdict[tuple[str, ...], list[Counted]] = defaultdict(list)
    names = {learner.key: learner.name for learner in learners.all()}
    for item in grades:
        counts[item.key].append(item)
        names[item.key] = item.student
    folder.mkdir(parents=True, exist_ok=True)
    taken: set[str] = set()
    for key, student in names.items():
        name = re.sub(r"[^\w.-]+", "_", student).strip("._")[:100] or "learner"
        while name.casefold() in taken:
            name += "_"
        taken.add(name.casefold())
        (folder / f"{name}.html").write_text(
            _page(student, _once(handed_in[key]), counts[key], remarks), encoding="utf-8"
        )
    for path in folder.glob("*.html"):
        # An earlier run knew somebody by another name: these points are old.
        if (
            path.stem.casefold() not in taken
            and MARK in path.read_text(encoding="utf-8", errors="replace")[:1000]
        ):
            path.unlink()
    for platform, places in by_platform.items():
        with ZipFile(folder.parent / f"feedback-{platform}.zip", "w", ZIP_DEFLATED) as archive:
            for place, items in places.items():
                learner = learners.of(items[0])
                lessons = {item.lesson for item in items}
                theirs = [item for item in counts[learner.key] if item.attempt.lesson in lessons]
                archive.writestr(place, _page(learner.name, items, theirs, remarks))
    return len(names)


def _once(submissions: Sequence[Submission]) -> list[Submission]:
    """Each file with its newest grades, since last week's download has it, too."""
    newest_last = sorted(submissions, key=lambda item: item.graded)
    return list({item.content or (item.place, item.name): item for item in newest_last}.values())


def _page(
    student: str, submissions: Sequence[Submission], grades: Sequence[Counted], remarks: Mapping[str, str]
) -> str:
    said = dict.fromkeys(remarks[each.content] for each in submissions if each.content in remarks)
    parts = [f"<p><b>{html.escape(remark)}</b></p>" for remark in said]
    for item in sorted(grades, key=lambda item: item.attempt.lesson):
        parts.append(_head(item))
        parts += [_tried(each, item) for each in submissions if each.lesson == item.attempt.lesson]
    for submission in submissions:
        if submission.trouble:
            name = html.escape(Path(submission.name).name)
            parts.append(f"<h2>{name}</h2>\n<p>Not graded: {html.escape(submission.trouble)}</p>")
    return PAGE.format(mark=MARK, title=html.escape(student), body="\n".join(parts))


def _head(item: Counted) -> str:
    """The points of a lesson, and what a teacher has changed."""
    lesson, earned = item.attempt.lesson, item.attempt.exercises
    what = SHIFT_TITLE if lesson == SHIFT_LESSON_NUMBER else f"Lesson {lesson}"
    parts = breakdown(lesson, item.exercises, exercises_of(lesson))
    lines = [f"<h2>{what}: {as_points(item.points)} of {item.attempt.of} points{parts}</h2>"]
    for change in item.changes:
        before = earned.get(change.item, 0)
        what = f"{change.item}: {as_points(before + change.points)} instead of {before}."
        if change.item == lesson:
            what = f"{change.points:+g} points." if change.points else "It counts as handed in on time."
        lines.append(f"<p>Changed by your teacher. {what} {html.escape(change.reason)}</p>")
    return "\n".join(lines)


def _tried(submission: Submission, item: Counted) -> str:
    """One of the files that were handed in for a lesson."""
    about = [html.escape(Path(submission.name).name), *(["handed in late"] if submission.late else [])]
    if item.tries > 1:
        counts = " This one counts." if is_same_file(submission.attempt(), item.attempt) else ""
        about.append(f"{submission.points} of {submission.of} points.{counts}")
    lines = [f"<p>{', '.join(about)}</p>"]
    if submission.mismatch:
        lines.append(f"<p><b>Is this the right file? {html.escape(submission.mismatch)}</b></p>")
    if submission.newer:
        lines.append(f"<p>A newer file could not be graded: {html.escape(submission.newer)}</p>")
    return "\n".join([*lines, *(_exercise(result) for result in submission.results)])


def _exercise(result: Result) -> str:
    """What the learner's own check would have said, with the answer and its output, both as plain text."""
    card = _card(result)._repr_html_()
    if not result.answer:
        return card
    printed = f"<div>It printed:</div><pre>{html.escape(result.printed)}</pre>" if result.printed else ""
    answer = f"<summary>Your answer</summary><pre>{html.escape(result.answer)}</pre>{printed}"
    return f"{card}\n<details{'' if result.passed else ' open'}>{answer}</details>"


def _card(result: Result) -> Card:
    title = f"{title_of(result)}: {result.points} of {result.of}"
    if not result.answered:
        return Card(Status.PENDING, title, (("", result.seen),))
    if result.passed:
        remarks = [("Remark", f"An error that cost nothing, in {cell}") for cell in result.cells]
        return Card(Status.PASS, title, (("Seen", result.seen), *remarks))
    rows = (("Seen", result.seen), ("Expected", result.expected), ("Why", result.explanation))
    return Card(Status.FAIL, title, tuple(row for row in rows if row[1]))

"""Writes who took part in a workshop, and what they solved, for a spreadsheet. It's what their own regions noted."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from pathlib import Path

from aurora_lab.course.lesson_record import LessonRecord
from aurora_lab.course.places import CatalogEntry
from aurora_lab.course.progress import ProgressLog
from aurora_lab.course.shift.record import SHIFT_TITLE, load_recent_shift
from aurora_lab.emulator.controlplane.home import Home
from aurora_lab.grader.submissions.gradebook import as_text, write_table

HEAD = ("learner", "lesson", "solved", "of", "done", "exercises", "first solved", "last solved")


def write_attendance(
    path: Path, homes: Mapping[str, Home], lessons: Sequence[CatalogEntry], *, night: bool
) -> None:
    """A line for each learner and lesson that they began, and one for whoever only signed in. Raises OSError."""
    lines: list[Sequence[str]] = [HEAD]
    for name, home in homes.items():
        found = [*_lessons(home, lessons), *(_night(home) if night else ())]
        lines += [[as_text(name), *line] for line in found or [["", "0", "", "no", "", "", ""]]]
    write_table(path, lines)


def _lessons(home: Home, lessons: Sequence[CatalogEntry]) -> Iterator[list[str]]:
    done = ProgressLog(home).solved_exercises()
    for lesson in lessons:
        solved = [name for name in lesson.exercises if name in done]
        if solved or LessonRecord(home, lesson.number).has_activity():
            times = sorted(filter(None, (_local(done[name]) for name in solved))) or [""]
            counts = [
                str(len(solved)),
                str(len(lesson.exercises)),
                "no" if lesson.unsolved_required(done) else "yes",
            ]
            yield [f"{lesson.number} {lesson.title}", *counts, " ".join(solved), times[0], times[-1]]


def _night(home: Home) -> Iterator[list[str]]:
    if (night := load_recent_shift(home)) is not None and night.outcomes:
        well = sum(not each.is_missed for each in night.outcomes)
        title = f"{SHIFT_TITLE} (what was missed before)" if night.again else SHIFT_TITLE
        is_done = len(night.outcomes) == night.planned
        yield [title, str(well), str(night.planned), "yes" if is_done else "no", "", "", ""]


def _local(at: str) -> str:
    """A time of the progress file, as spreadsheets read it. Empty if somebody has edited it."""
    with suppress(ValueError):
        return f"{datetime.fromisoformat(at).astimezone():%Y-%m-%d %H:%M}"
    return ""

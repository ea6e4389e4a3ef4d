"""Writes a CSV file of who attended a workshop and what they solved, as recorded by their own regions."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from pathlib import Path

from aurora_lab.common.home import Home
from aurora_lab.common.learner_folders import read_typed_name
from aurora_lab.course.places import CatalogEntry
from aurora_lab.course.records.progress import ProgressLog
from aurora_lab.course.shift.record import SHIFT_TITLE, load_recent_shift
from aurora_lab.grader.submissions.csv_tables import escape_formula, write_csv
from aurora_lab.workshop.counts import count_core, count_lessons

HEADER = (
    "learner",
    "lesson",
    "solved",
    "of",
    "done",
    "exercises",
    "first solved",
    "last solved",
    "optional solved",
    "filled in",
)


def write_attendance(
    path: Path, homes: Mapping[str, Home], lessons: Sequence[CatalogEntry], *, include_shift: bool
) -> None:
    """Write a row for each learner and started lesson, and one for each learner who only signed in. Raise OSError."""
    lines: list[Sequence[str]] = [HEADER]
    for home in homes.values():
        name = read_typed_name(home.folder.parent)
        rows = [*_lesson_rows(home, lessons), *(_shift_rows(home) if include_shift else ())]
        for row in rows or [["", "0", "", "no"]]:
            lines.append([escape_formula(name), *row, *[""] * (len(HEADER) - len(row) - 1)])
    write_csv(path, lines)


def _lesson_rows(home: Home, lessons: Sequence[CatalogEntry]) -> Iterator[list[str]]:
    solved_at = ProgressLog(home).solved_exercises()
    for lesson, counts in count_lessons(home, lessons).items():
        times = sorted(
            filter(None, (_format_local_time(solved_at.get(name, "")) for name in counts.solved))
        ) or [""]
        yield [
            f"{lesson.number} {lesson.title}",
            str(counts.core_solved),
            str(count_core(lesson)),
            "yes" if counts.is_done else "no",
            " ".join(counts.solved),
            times[0],
            times[-1],
            str(len(counts.solved) - counts.core_solved),
            " ".join(counts.filled_in),
        ]


def _shift_rows(home: Home) -> Iterator[list[str]]:
    if (shift := load_recent_shift(home)) is not None and shift.outcomes:
        handled = sum(not outcome.is_missed for outcome in shift.outcomes)
        title = f"{SHIFT_TITLE} (retry of missed incidents)" if shift.again else SHIFT_TITLE
        is_done = len(shift.outcomes) == shift.planned
        yield [title, str(handled), str(shift.planned), "yes" if is_done else "no"]


def _format_local_time(timestamp: str) -> str:
    """Format a timestamp of the progress file for spreadsheets. Return "" if it was edited and is invalid."""
    with suppress(ValueError, OverflowError, OSError):
        return f"{datetime.fromisoformat(timestamp).astimezone():%Y-%m-%d %H:%M}"
    return ""

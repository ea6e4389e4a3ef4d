"""Decides whether a submission is late: by the platform's verdict, or else by its time and the teacher's deadline.

platform           verdict                          time
Canvas             LATE in the file's name
Moodle             the worksheet's status
Gradescope         the roster's "Lateness (H:M:S)"  submission_metadata.yml
Blackboard                                          the file's name
GitHub Classroom                                    the roster's "submission_timestamp"

A file's modification time says nothing, because downloading and cloning change it.
"""

from __future__ import annotations

import re
from contextlib import suppress
from datetime import datetime

from aurora_lab.grader.submissions.attribution import find_submission_time, is_canvas_file, is_marked_late
from aurora_lab.grader.submissions.column_roles import is_keyword
from aurora_lab.grader.submissions.discovery import SubmittedFile
from aurora_lab.grader.submissions.roster import Roster


def _read_roster_verdict(roster: Roster, row: int, column: int) -> bool | None:
    """Return whether the roster says that the work for a column was late, or None if it doesn't say."""
    if lateness := roster.cell(row, roster.find_companion_column(column, "lateness")):
        # A spreadsheet may have rewritten 00:00:00 as 12:00:00 AM.
        return bool(re.search(r"[1-9]", re.sub(r"(?i)^12(?=:.* ?AM$)", "0", lateness)))
    if roster.is_moodle_worksheet and (
        status := roster.cell(row, roster.find_companion_column(column, "status"))
    ):
        # Only the part with a duration counts, as in "Submitted for grading - 2 hours 5 mins late - Graded".
        durations = [part for part in status.split(" - ") if re.search(r"\d", part)]
        return any(is_keyword(word, "late") for part in durations for word in part.split())
    return None


def _read_roster_time(roster: Roster, row: int, column: int) -> datetime | None:
    text = roster.cell(row, roster.find_companion_column(column, "time"))
    with suppress(ValueError):
        return datetime.fromisoformat(re.sub(r" ?UTC$", "Z", text)).astimezone()
    return None


def decide_lateness(
    file: SubmittedFile, roster: Roster | None, row: int | None, column: int | None, due: datetime | None
) -> tuple[bool | None, bool]:
    """Return whether a file is late, or None if that is unknown, and whether `due` decided it.

    `row` and `column` are its cell in the roster.
    """
    if is_canvas_file(file):
        return is_marked_late(file), False
    time = find_submission_time(file)
    if roster is not None and row is not None and column is not None:
        if (verdict := _read_roster_verdict(roster, row, column)) is not None:
            return verdict, False
        time = time or _read_roster_time(roster, row, column)
    return (time > due, True) if time and due else (None, False)

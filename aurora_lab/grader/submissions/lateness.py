"""Decides when a file was submitted, and whether that was late: by the platform's verdict, or else by the deadline.

platform           verdict                          time
Canvas             LATE in the file's name          none, but the file's id gives the order
Moodle             the worksheet's status           the worksheet's "Last modified (submission)"
Gradescope         the roster's "Lateness (H:M:S)"  submission_metadata.yml
Blackboard                                          the file's name
Brightspace                                         the folder's name
GitHub Classroom                                    the roster's "submission_timestamp"

A file's modification time says nothing, because downloading and cloning change it.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import replace
from datetime import datetime

from aurora_lab.grader.report import Attempt, Submission
from aurora_lab.grader.submissions.attribution import (
    ANONYMOUS,
    find_canvas_file_id,
    find_submission_time,
    is_marked_late,
)
from aurora_lab.grader.submissions.column_roles import is_keyword
from aurora_lab.grader.submissions.discovery import SubmittedFile
from aurora_lab.grader.submissions.roster import BLACKBOARD, BRIGHTSPACE, CANVAS, Roster
from aurora_lab.grader.submissions.timestamps import parse_timestamp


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


def set_time_and_lateness(
    submission: Submission,
    file: SubmittedFile,
    cell: tuple[Roster, int, int] | None,
    due: str,
    stored_attempts: Sequence[Attempt],
) -> tuple[Submission, bool]:
    """Return the submission with what the platform says about it, and whether `due` decided if it is late.

    `cell` is the roster with the row and column of its mark. Where nothing is known, an unchanged file stays as an
    earlier run marked it.
    """
    if submission.platform in (CANVAS, ANONYMOUS):
        return replace(submission, late=is_marked_late(file), sequence=find_canvas_file_id(file)), False
    if time := find_submission_time(file):
        submission = replace(submission, submitted=time.isoformat(), sequence=int(time.timestamp()))
    if cell is not None:
        roster, row, column = cell
        latest = parse_timestamp(roster.cell(row, roster.find_companion_column(column, "time")))
        if superseded := _find_superseded_attempt(submission, latest, stored_attempts):
            # The roster describes only a learner's latest attempt.
            return replace(submission, submitted=superseded.submitted, late=superseded.late), bool(due)
        if latest and not time:
            time = latest
            submission = replace(submission, submitted=latest.isoformat())
        if (verdict := _read_roster_verdict(roster, row, column)) is not None:
            return replace(submission, late=verdict), False
    if time and due:
        return replace(submission, late=time > datetime.fromisoformat(due)), True
    return submission, False


def apply_deadline(submission: Submission, due: str) -> Submission:
    """Decide again whether a stored submission is late, if only the deadline can tell. It may have been moved."""
    if not (due and submission.submitted and submission.platform in (BLACKBOARD, BRIGHTSPACE)):
        return submission
    return replace(
        submission, late=datetime.fromisoformat(submission.submitted) > datetime.fromisoformat(due)
    )


def _find_superseded_attempt(
    submission: Submission, latest: datetime | None, attempts: Sequence[Attempt]
) -> Attempt | None:
    """Return the file's stored attempt, if another file is the one that was submitted at `latest`."""
    times = [(datetime.fromisoformat(item.submitted), item) for item in attempts if item.submitted]
    if latest is None or not any(
        time == latest and item.content != submission.content for time, item in times
    ):
        return None
    return next((item for time, item in times if time < latest and item.content == submission.content), None)

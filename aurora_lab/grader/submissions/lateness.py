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

import re
from collections import defaultdict
from collections.abc import Hashable, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from pathlib import Path

from aurora_lab.grader.report import Attempt, Submission
from aurora_lab.grader.submissions.attribution import ANONYMOUS, find_submission_time, read_canvas_upload
from aurora_lab.grader.submissions.discovery import SubmittedFile
from aurora_lab.grader.submissions.export_layouts import MOODLE_LATE_PATTERN
from aurora_lab.grader.submissions.grade_store import content_hash
from aurora_lab.grader.submissions.roster import BRIGHTSPACE, CANVAS, Roster
from aurora_lab.grader.submissions.timestamps import parse_timestamp


@dataclass(frozen=True, slots=True)
class RosterStatus:
    """The roster's status for a learner, which covers only their latest attempt. None means unknown."""

    is_late: bool | None = None
    submitted: datetime | None = None


def read_roster_status(roster: Roster, row: int, column: int) -> RosterStatus:
    time = roster.cell(row, roster.find_companion_column(column, "time"))
    return RosterStatus(_read_roster_verdict(roster, row, column, time), parse_timestamp(time))


def _read_roster_verdict(roster: Roster, row: int, column: int, time: str) -> bool | None:
    """Return whether the roster says that the work for a column was late, or None if it doesn't say."""
    if lateness := roster.cell(row, roster.find_companion_column(column, "lateness")):
        # A spreadsheet may have rewritten 00:00:00 as 12:00:00 AM.
        return bool(re.search(r"[1-9]", re.sub(r"(?i)^12(?=:.* ?AM$)", "0", lateness)))
    if roster.is_moodle_worksheet and column == roster.assignment_column:
        # In any language, the status comes before the grade.
        status = roster.find_column("status")
        cells = roster.rows[row][:column] if status is None else [roster.cell(row, status)]
        # Where nothing was submitted, the duration says for how long the work is overdue.
        return time != "-" and any(map(MOODLE_LATE_PATTERN.fullmatch, cells))
    return None


def set_time_and_lateness(
    submission: Submission,
    file: SubmittedFile,
    status: RosterStatus,
    due: str,
    stored_attempts: Sequence[Attempt],
) -> Submission:
    """Return a file's submission with what the platform says about it.

    Where nothing is known, an unchanged file stays as an earlier run marked it.
    """
    if submission.platform in (CANVAS, ANONYMOUS):
        is_late, file_id = read_canvas_upload(file)
        return replace(submission, late=is_late, sequence=file_id)
    if time := find_submission_time(file):
        submission = replace(submission, submitted=time.isoformat(), sequence=int(time.timestamp()))
    if superseded := _find_superseded_attempt(submission, status.submitted, stored_attempts):
        submission = replace(submission, submitted=superseded.submitted, late=superseded.late)
        return update_lateness(submission, status, due)
    if status.submitted and not time:
        submission = replace(submission, submitted=status.submitted.isoformat())
    if status.is_late is not None:
        return replace(submission, late=status.is_late)
    return update_lateness(submission, status, due)


def update_lateness(submission: Submission, status: RosterStatus, due: str) -> Submission:
    """Decide again which attempts are late, since the deadline may have moved, or been extended on the platform."""
    latest = status.submitted

    def is_late(attempt: Attempt | Submission) -> bool:
        if not attempt.submitted:
            return attempt.late
        time = datetime.fromisoformat(attempt.submitted)
        if status.is_late is None:
            return time > datetime.fromisoformat(due) if due else attempt.late
        if latest is None or time.replace(microsecond=0) > latest:  # the roster is older than the attempt
            return attempt.late
        return status.is_late and (attempt.late or time >= latest)

    earlier = [replace(attempt, late=is_late(attempt)) for attempt in submission.earlier]
    return replace(submission, late=is_late(submission), earlier=earlier)


def group_uploads(submissions: Sequence[Submission]) -> list[Submission]:
    """Mark the files that a learner submitted together, such as a notebook and its backup.

    Where the names have no time, a download has only each learner's latest attempt.
    """

    def find_key(item: Submission) -> Hashable:
        download, is_zip, _ = item.name.partition(".zip/")
        if not is_zip or item.platform == BRIGHTSPACE:  # its folder has the time, even if that is unreadable
            download = str(Path(item.name).parent)
        # Several of Canvas's downloads may have been unpacked into one folder.
        sequence = 0 if is_zip and item.platform in (CANVAS, ANONYMOUS) else item.sequence
        return item.student, item.student_id, item.assignment, sequence or download

    files: defaultdict[Hashable, list[str]] = defaultdict(list)
    for item in submissions:
        files[find_key(item)].append(f"{item.sequence} {item.content}")
    uploads = {key: content_hash(" ".join(sorted(group)).encode()) for key, group in files.items()}
    return [replace(item, upload=uploads[find_key(item)] if item.platform else "") for item in submissions]


def _find_superseded_attempt(
    submission: Submission, latest: datetime | None, attempts: Sequence[Attempt]
) -> Attempt | None:
    """Return this file's earlier attempt, if a different file was submitted at `latest`."""
    times = [(datetime.fromisoformat(item.submitted), item) for item in attempts if item.submitted]
    if latest is None or not any(
        time == latest and item.content != submission.content for time, item in times
    ):
        return None
    return next((item for time, item in times if time < latest and item.content == submission.content), None)

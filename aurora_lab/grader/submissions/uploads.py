"""Packs a class's personalized courses into one zip, which a learning platform distributes.

Moodle, Canvas and ILIAS accept a zip of feedback files, so each learner's course is uploaded as their feedback file.
The name of each file identifies its learner. The platform chooses these names, so they are read from Moodle's grading
worksheet or from an assignment's zip.
"""

from collections.abc import Mapping
from io import BytesIO
from pathlib import Path
from zipfile import ZIP_DEFLATED, BadZipFile, ZipFile

from aurora_lab.grader.submissions.attribution import FEEDBACK_FILE, identify_submitters, moodle_feedback_path
from aurora_lab.grader.submissions.discovery import SubmittedFile, open_zip
from aurora_lab.grader.submissions.export_layouts import PARTICIPANT_PATTERN
from aurora_lab.grader.submissions.roster import (
    CANVAS,
    Roster,
    RosterError,
    Submitter,
    read_roster,
)

COURSE_ZIP_NAME = "course.zip"


def read_upload_paths(export_file: Path, roster: Roster) -> dict[int, str]:
    """Return the path at which the platform expects each learner's file, by roster row.

    `export_file` is the platform's worksheet or zip for an assignment. Raise OSError or RosterError.
    """
    upload_paths = (
        _paths_from_zip(export_file, roster)
        if export_file.suffix.lower() == ".zip"
        else _paths_from_worksheet(export_file, roster)
    )
    if not upload_paths:
        raise RosterError(
            f"{export_file} lists no learner from the roster. It must be Moodle's grading worksheet, or the "
            "zip of an assignment's submissions."
        )
    return upload_paths


def describe_upload(upload_paths: Mapping[int, str]) -> str:
    """Return what learners have to be told, or ""."""
    if any(path.startswith(f"{CANVAS}/") for path in upload_paths.values()):
        return f"Canvas names each file after the learner's own upload. Have them rename it to {COURSE_ZIP_NAME}."
    return ""


def write_upload_zip(courses: Mapping[int, Path], upload_paths: Mapping[int, str], target: Path) -> None:
    """Write a zip with the course of each learner who has an upload path. Raise OSError."""
    with ZipFile(target, "w") as archive:
        for row, folder in courses.items():
            if upload_path := upload_paths.get(row):
                archive.writestr(
                    upload_path.partition("/")[2].removesuffix(FEEDBACK_FILE) + COURSE_ZIP_NAME,
                    _zip_folder(folder),
                )


def _paths_from_zip(path: Path, roster: Roster) -> dict[int, str]:
    try:
        with open_zip(path) as archive:
            names = [f"{name}x" if name.endswith("/") else name for name in archive.namelist()]
    except BadZipFile as error:
        raise RosterError(f"{path} cannot be read ({error}).") from error
    submitters = identify_submitters(
        [SubmittedFile(name, Path(name), name, path.absolute()) for name in names], roster
    )
    return {
        row: submitter.feedback_path
        for submitter in submitters
        if submitter.feedback_path and (row := roster.find_row(submitter)) is not None
    }


def _paths_from_worksheet(path: Path, roster: Roster) -> dict[int, str]:
    sheet = read_roster(path)
    upload_paths = {}
    for number in sheet.person_rows():
        name = sheet.display_name(number)
        row = roster.find_row(Submitter(name, sheet.stable_id(number)))
        match = PARTICIPANT_PATTERN.fullmatch(sheet.cell(number, sheet.participant_column))
        if row is not None and match:
            upload_paths[row] = moodle_feedback_path(name, match[2])
    return upload_paths


def _zip_folder(folder: Path) -> bytes:
    """Return a zip whose top-level entry is `folder`."""
    content = BytesIO()
    with ZipFile(content, "w", ZIP_DEFLATED) as archive:
        for path in sorted(folder.rglob("*")):
            archive.write(path, path.relative_to(folder.parent))
    return content.getvalue()

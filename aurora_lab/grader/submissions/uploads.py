"""Packs a class's courses into one file, from which a learning platform gives each learner their own.

Moodle, Canvas and ILIAS take feedback for everybody this way, and a course is a file like any other. A file's name says
whose it is. Only the platform knows these names: they come from Moodle's grading worksheet, or from the zip of an
assignment.
"""

from __future__ import annotations

from collections.abc import Mapping
from io import BytesIO
from pathlib import Path
from zipfile import ZIP_DEFLATED, BadZipFile, ZipFile

from aurora_lab.grader.submissions.files import FEEDBACK, File, moodle_place, whose
from aurora_lab.grader.submissions.people import NUMBERED, Person, Roster, RosterError, read_roster

COURSE = "course.zip"


def places_on_platform(like: Path, roster: Roster) -> dict[int, str]:
    """Where a platform looks for each learner's file, by the roster's rows. Raises OSError, RosterError.

    `like` is what the platform exports for an assignment: a worksheet or a zip.
    """
    places = _in_zip(like, roster) if like.suffix.lower() == ".zip" else _in_worksheet(like, roster)
    if not places:
        raise RosterError(
            f"{like} names nobody of the class. It has to be Moodle's grading worksheet, or the zip of what was handed "
            "in for an assignment."
        )
    return places


def zip_for_platform(courses: Mapping[int, Path], places: Mapping[int, str], target: Path) -> None:
    """Write a zip with the course of each learner who has a place. Raises OSError."""
    with ZipFile(target, "w") as archive:
        for row, folder in courses.items():
            if place := places.get(row):
                archive.writestr(place.partition("/")[2].removesuffix(FEEDBACK) + COURSE, _zipped(folder))


def _in_zip(path: Path, roster: Roster) -> dict[int, str]:
    try:
        with ZipFile(path) as archive:
            names = [f"{name}x" if name.endswith("/") else name for name in archive.namelist()]
    except BadZipFile as error:
        raise RosterError(f"{path} cannot be read ({error}).") from error
    people = whose([File(name, Path(name), name, path.absolute()) for name in names], roster)
    return {
        row: person.feedback
        for person in people
        if person.feedback and (row := roster.row_of(person)) is not None
    }


def _in_worksheet(path: Path, roster: Roster) -> dict[int, str]:
    sheet, places = read_roster(path), {}
    for number in sheet.people():
        name = sheet.name_of(number)
        row = roster.row_of(Person(name, sheet.id_of(number)))
        found = next(filter(None, map(NUMBERED.fullmatch, map(str.strip, sheet.rows[number]))), None)
        if row is not None and found:
            places[row] = moodle_place(name, found[1])
    return places


def _zipped(folder: Path) -> bytes:
    """A folder as a zip, with its own name at the top."""
    content = BytesIO()
    with ZipFile(content, "w", ZIP_DEFLATED) as archive:
        for path in sorted(folder.rglob("*")):
            archive.write(path, path.relative_to(folder.parent))
    return content.getvalue()

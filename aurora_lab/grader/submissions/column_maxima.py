"""Reads the maximum points of a gradebook's column, wherever its platform states them.

Canvas             the row "Points Possible"
Blackboard         the header: Homework [Total Pts: 20 Score] |98765
Brightspace        the header: Homework Points Grade <Numeric MaxPoints:20>
Moodle             the worksheet's column "Maximum grade"; the gradebook's export has no maxima
Gradescope         the column "Max Points", or "Homework - Max Points"
GitHub Classroom   the column "points_available"
a teacher's list   the header, as in "Homework (20 points)", or a row such as "Max points"
"""

import re

from aurora_lab.grader.submissions.column_roles import is_keyword
from aurora_lab.grader.submissions.export_layouts import BLACKBOARD_ID_PATTERN
from aurora_lab.grader.submissions.roster import Roster

BLACKBOARD_PATTERN = re.compile(
    r"\[[^\]:\uff1a]+[:\uff1a][^\]\d]*(?P<points>\d[\d.,]*) *(?P<display>[^\]]*)\] *(?:\| *\d+)?$"
)
BRIGHTSPACE_PATTERN = re.compile(r"<[^<>:\uff1a]+[:\uff1a] ?(?P<points>\d(?:[\d.,]*\d)?)[^<>]*>$")
"""In every language, the maximum is the first of the details."""
POINTS_WORD = r"(?:points?|pts?\.?|marks|punkte|puntos)"
TYPED_PATTERN = re.compile(
    rf"(?:(?:\bout of *|\bmax(?:imum|\.)?:? *|(?<=[ (\[])/)(?P<first>\d[\d.,]*) *{POINTS_WORD}?[)\]]?"
    rf"|[(\[](?P<second>\d[\d.,]*) *{POINTS_WORD}[)\]])$",
    re.IGNORECASE,
)
PERCENTAGE_PATTERN = re.compile(r"[(\[](%|\w+)[)\]]$")


def read_column_maximum(roster: Roster, column: int) -> float | None:
    """Return a column's maximum, or None if the roster states none, or 0.

    Raise ValueError with the rest of a sentence about the column if it takes no points, or its scale is unclear.
    """
    stated = {roster.cell(row, column) for row in roster.maxima_rows} - {""}
    if not stated:
        stated = _maxima_in_companion_column(roster, column) or _maximum_in_header(roster.header[column])
    maxima = set()
    for text in stated:
        if (points := parse_points(text)) is None:
            raise ValueError(f"has “{text}” as its maximum, which is not a plain number")
        maxima.add(points)
    if len(maxima := maxima - {0}) > 1:
        raise ValueError(f"has several maxima: {', '.join(f'{points:g}' for points in sorted(maxima))}")
    return next(iter(maxima), None)


def parse_points(text: str) -> float | None:
    """Parse `2`, `2.00`, `2,00` or `1,000.00`. Return None for anything else, and for the ambiguous `1,000`."""
    text = text.strip().replace("\N{ARABIC FULL STOP}", ".")  # the decimal point of Moodle in Urdu
    if match := re.fullmatch(r"(\d{1,3}([.,' \xa0\u202f])\d{3})(?!\2)[.,](\d+)", text):
        return float(f"{match[1].replace(match[2], '')}.{match[3]}")
    is_plain = re.fullmatch(r"\d+(?:[.,]\d+)?", text) and not re.fullmatch(r"[1-9]\d{0,2}[.,]000", text)
    return float(text.replace(",", ".")) if is_plain else None


def _maxima_in_companion_column(roster: Roster, column: int) -> set[str]:
    if roster.find_companion_column(column, "scale") is not None:
        raise ValueError("takes the words of a scale, not points")
    companion = roster.find_companion_column(column, "maximum")
    if companion is None and roster.is_moodle_worksheet and column == roster.assignment_column:
        # The maximum follows the grade, also where columns have been deleted.
        return set(filter(parse_points, (roster.cell(row, column + 1) for row in roster.person_rows())))
    return {roster.cell(row, companion) for row in roster.person_rows()} - {""}


def _maximum_in_header(name: str) -> set[str]:
    if match := BLACKBOARD_PATTERN.search(name):
        # Only at 100 points is a percentage the same number, however the platform reads it.
        is_percentage = is_keyword(match["display"], "percentage") and parse_points(match["points"]) != 100
        if (
            is_percentage or is_keyword(match["display"], "letter") or "/" in match["display"]
        ):  # Complete/Incomplete
            raise ValueError(f"shows grades as “{match['display']}”, not as points")
        return {match["points"]}
    if match := BRIGHTSPACE_PATTERN.search(name):
        return {match["points"]}
    if BLACKBOARD_ID_PATTERN.search(name) or name.endswith(">"):
        raise ValueError("states no maximum that can be read")
    if match := TYPED_PATTERN.search(name):
        return {match["first"] or match["second"]}
    if match := PERCENTAGE_PATTERN.search(name):
        if is_keyword(match[1], "letter"):
            raise ValueError(f"shows grades as “{match[1]}”, not as points")
        if match[1] == "%" or is_keyword(match[1], "percentage"):
            return {"100"}
    return set()

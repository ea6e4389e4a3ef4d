"""Recognizes the columns of a platform's export by their order and their cells, which no translation changes.

Moodle's worksheet   participant, [name, ids …], status, [dates], [group], [marker], grade, maximum or scale,
                     [workflow state], editable, time of the submission, …
Blackboard           last name, first name, user name, …, and headers that end like `[…] |4711`
Brightspace          ids that start with `#`, names, …, and a last column of `#`

Canvas, Gradescope and GitHub don't translate their headers.
"""

import re
from collections.abc import Sequence
from itertools import product

from aurora_lab.grader.submissions.column_roles import ColumnRole

PARTICIPANT_PATTERN = re.compile(r"((?:[a-zA-Z]{4}|[a-zA-Z]*[^\0-\x7f\d])[^\d@.-]*)(\d+)")
"""Matches Moodle's word and number for a learner: `Participant 4711`, `Teilnehmer/in4711` or `参加者4711`."""
MOODLE_TIME_PATTERN = re.compile(r"-|.*\d{4}.*\d[:.]\d\d.*")
MOODLE_LATE_PATTERN = re.compile(
    r"(?:(?! [-–] ).)+ [-–] (?:(?! [-–] |\d).)*\d{1,3} [^\W\d](?:(?! [-–] |\d{4}).)*(?: [-–] .*| [-–])?"
)
"""Matches a status whose second part is a duration and not a date, as in `Submitted - 2 hours 5 mins late - Graded`."""
MOODLE_POINTS_PATTERN = re.compile(r"[-\d.,|\N{ARABIC FULL STOP}]*\|[1-9][\d.,\N{ARABIC FULL STOP}]*")
"""Matches the grades and then their maximum, joined by bars."""
BLACKBOARD_ID_PATTERN = re.compile(r"\] *\| *\d+$")
ID_PATTERN = re.compile(r"@|^#.")
"""Finds an email address, or an id of Brightspace's."""

type Columns = Sequence[Sequence[str]]
"""The cells of each column, without the header."""


def locate_worksheet_columns(columns: Columns) -> dict[str, int]:
    """Return the columns of Moodle's grading worksheet that its cells identify, by their kind in words.toml.

    The grade is often empty, so it is found by what follows: one maximum for everybody, and soon a column of times.
    """
    times = [number for number, cells in enumerate(columns) if all(map(MOODLE_TIME_PATTERN.fullmatch, cells))]
    for time, distance in product(times, (1, 2, 3)):
        if (maximum := time - distance) > 2 and len(cells := set(columns[maximum])) == 1:
            layout = {"points": maximum - 1, "editable": time - 1, "time": time}
            if "\n" in min(cells):  # a scale has a word on each line
                return layout | {"scale": maximum}
            if MOODLE_POINTS_PATTERN.fullmatch("|".join([*columns[maximum - 1], *cells])):
                return layout | {"maximum": maximum}
    return {"time": times[0]} if times else {}


def infer_roles(header: Sequence[str], columns: Columns) -> list[ColumnRole | None]:
    """Infer the roles of columns with unknown names from their cells, such as a column of email addresses."""
    filled = [[*filter(None, cells)] for cells in columns]
    roles = [
        ColumnRole.ID
        if cells and not ID_PATTERN.search(name) and all(map(ID_PATTERN.search, cells))
        else None
        for name, cells in zip(header, filled, strict=True)
    ]
    if any(map(BLACKBOARD_ID_PATTERN.search, header)) and "|" not in "".join(header[:3]):
        roles[:3] = ColumnRole.LAST, ColumnRole.FIRST, ColumnRole.ID
    elif (
        len(header) > 2
        and filled[0]
        and not PARTICIPANT_PATTERN.fullmatch(header[0])
        and all(map(PARTICIPANT_PATTERN.fullmatch, filled[0]))
    ):
        # With anonymous marking, the status is in the name's place.
        roles[:2] = ColumnRole.ID, roles[1] or (None if " -" in "".join(filled[1]) else ColumnRole.WHOLE)
    elif any(roles):
        names = [
            number
            for number, cells in enumerate(filled)
            if roles[number] is None and header[number].strip() and any(map(str.isalpha, "".join(cells)))
        ]
        has_several_words = [len(cell.split()) > 1 for cell in filled[names[0]]] if names else []
        is_full_name = sum(has_several_words) > len(has_several_words) / 2
        for number, role in zip(
            names, [ColumnRole.WHOLE] if is_full_name else [ColumnRole.FIRST, ColumnRole.LAST], strict=False
        ):
            roles[number] = role
    return roles

"""The people in a class: the list that a learning platform exports, and how to find somebody in it."""

from __future__ import annotations

import re
import tomllib
import unicodedata
from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from enum import StrEnum
from pathlib import Path

from aurora_lab.course.own_words import derive_learner_key
from aurora_lab.grader.report import Submission
from aurora_lab.grader.submissions.tables import STANDARD, Dialect, TableError, read_table

# The names of columns in a class's list: by Canvas, Moodle, Blackboard, Brightspace, ILIAS, and by people.
#
# These are in English, German, French, Spanish, Italian, Portuguese, Dutch, the Nordic languages, Polish, Czech and
# Turkish, as `plain` returns them. In other languages, the column's contents decide.


class Role(StrEnum):
    """What a column says about a person."""

    FIRST = "first name"
    LAST = "last name"
    WHOLE = "whole name"
    ID = "id"


WORDS = tomllib.loads(Path(__file__).with_name("words.toml").read_text(encoding="utf-8"))
ROLES = {word: role for role in Role for word in WORDS["person"][role].split()}
LETTERS = str.maketrans(
    {"ł": "l", "đ": "d", "\N{LATIN SMALL LETTER DOTLESS I}": "i", "ß": "ss", "ø": "o", "æ": "ae", "œ": "oe"}
)
"""Letters without an accent that could be removed."""


def plain(text: str) -> str:
    """Letters and digits alone, without case and accents."""
    letters = unicodedata.normalize("NFKC", text).casefold().translate(LETTERS)
    bare = unicodedata.normalize("NFKD", letters)
    return "".join(letter for letter in bare if letter.isalnum())


def roles_of(header: Sequence[str]) -> list[Role | None]:
    """What each column of a header says about a person; None for other columns."""
    columns = [plain(re.sub(r"\([^)]{2,}\)", "", name)) for name in header]  # `Name (last, first)`
    found = [ROLES.get(name) for name in columns]
    half = Role.WHOLE
    if Role.FIRST in found and Role.LAST not in found:
        half = Role.LAST
    elif Role.LAST in found and Role.FIRST not in found:
        half = Role.FIRST
    return [
        role or (half if name in WORDS["person"]["name"].split() else None)
        for role, name in zip(found, columns, strict=True)
    ]


# What a learner's own words are chosen by (see `own_words`).
#
# This must never change: classes have courses that were handed out by it.

IDS = frozenset(
    {
        *("id", "userid", "studentid", "idnumber", "sid", "sisuserid", "sisloginid", "identifier"),
        *("login", "username", "githubusername", "email", "emailaddress", "mail"),
    }
)
WHOLE = frozenset({"student", "name", "fullname", "studentname", "learner"})
FIRST, LAST = frozenset({"firstname", "givenname"}), frozenset({"lastname", "surname", "familyname"})


def learner_in(header: Sequence[str], row: Sequence[str]) -> str:
    """The learner of a roster's row: the first id, else the name, else what stands first."""
    columns = [_plain(name) for name in header]

    def first(names: frozenset[str]) -> str:
        return next(
            (cell for name, cell in zip(columns, row, strict=False) if cell.strip() and name in names), ""
        )

    name = first(WHOLE) or f"{first(FIRST)} {first(LAST)}"
    return _plain(first(IDS)) or _plain(name) or _plain(row[0])


def _plain(text: str) -> str:
    bare = unicodedata.normalize("NFKD", text.casefold())
    return "".join(letter for letter in bare if letter.isalnum())


# The people.

GERMAN = str.maketrans({"ä": "ae", "ö": "oe", "ü": "ue", "ß": "ss", "ø": "oe", "å": "aa", "æ": "ae"})
NUMBERED = re.compile(r"[^\W\d]{4,}(?:/[^\W\d]+)? ?(\d+)")
"""Somebody without a name in Moodle's list for blind marking: `Participant 4711`, `Teilnehmer/in4711`."""


class RosterError(TableError):
    """A roster cannot be used; the message says why."""


@dataclass(frozen=True, slots=True)
class Person:
    """Who handed something in, as far as its path says."""

    name: str
    id: str = ""
    """The learning platform's."""
    feedback: str = ""
    """Where the platform looks for feedback on this file: `moodle/…`, a path in a zip."""


class Roster:
    """The class's list, as a learning platform exports it."""

    def __init__(
        self,
        header: Sequence[str],
        rows: Sequence[Sequence[str]],
        roles: Sequence[Role | None] | None = None,
        dialect: Dialect = STANDARD,
    ) -> None:
        """`rows` may include rows that aren't people, such as Canvas's "Points Possible", and somebody once for each
        group.
        """
        self.header, self.rows, self.dialect = header, rows, dialect
        self.roles = roles_of(header) if roles is None else list(roles)
        self._by_id: dict[str, set[int]] = {}
        self._by_name: dict[str, set[int]] = {}
        self._repeated: dict[int, list[int]] = {}
        for number in range(len(rows)):
            names = spellings(self.name_of(number))
            called_so = sorted({row for name in names for row in self._by_name.get(name, ())})
            first = next((row for row in called_so if self._have_one_id(row, number)), number)
            self._repeated.setdefault(first, []).append(number)
            _add(self._by_id, self._ids_of(number), first)
            _add(self._by_name, names, first)

    def rows_of(self, person: Person) -> set[int]:
        """The first rows of everybody whom a person may be: one, if the list is clear."""
        by_id = {row for each in _logins(person.id) for row in self._by_id.get(each, ())}
        by_name = {row for each in spellings(person.name) for row in self._by_name.get(each, ())}
        # Some numbers are of another list: then the name decides.
        if by_id and len(by_name) != 1:
            return by_id & by_name or by_id
        return by_name or {row for each in _logins(person.name) for row in self._by_id.get(each, ())}

    def row_of(self, person: Person) -> int | None:
        """The row that a person must be; None if there is none, or if several are possible."""
        found = self.rows_of(person)
        return next(iter(found)) if len(found) == 1 else None

    def all_rows_of(self, number: int) -> list[int]:
        """All rows of the person whose first one this is: one for each section or group, as platforms export them."""
        return self._repeated[number]

    @property
    def is_worksheet(self) -> bool:
        """Whether it is Moodle's list for the grades of one assignment, in which everybody has a number."""
        cells = [self._cells(number, Role.ID)[:1] for number in range(len(self.rows))]
        return sum(bool(cell and NUMBERED.fullmatch(cell[0])) for cell in cells) > len(cells) / 2

    def people(self) -> list[int]:
        """The first row of each person. If some rows have an id, those without one aren't people."""
        known = [number for number in self._repeated if self._cells(number, Role.ID)]
        return known or list(self._repeated)

    def name_of(self, number: int) -> str:
        first, last, whole = (
            " ".join(self._cells(number, role)[:1]) for role in (Role.FIRST, Role.LAST, Role.WHOLE)
        )
        if not (whole or first or last):
            return next(iter(self._cells(number, Role.ID)), self.rows[number][0])
        return f"{first} {last}".strip() if first and last else whole or first or last

    def id_of(self, number: int) -> str:
        """What tells the person in a row from all others, in the next export, too."""
        return _bare(next(iter(self._cells(number, Role.ID)), self.name_of(number)))

    def key_of(self, number: int, seed: str) -> str:
        """What decides the words of the person in a row (see `own_words`)."""
        return derive_learner_key(seed, learner_in(self.header, self.rows[number]))

    def _cells(self, number: int, role: Role) -> list[str]:
        named = zip(self.roles, self.rows[number], strict=False)
        return [cell.strip() for found, cell in named if found is role and cell.strip()]

    def _have_one_id(self, one: int, other: int) -> bool:
        """Whether two rows share an id, and all ids that both have: `ann.smith` isn't `annsmith`."""
        columns = zip(self.roles, self.rows[one], self.rows[other], strict=False)
        in_both = [
            here.strip().casefold() == there.strip().casefold()
            for role, here, there in columns
            if role is Role.ID and _bare(here) and _bare(there)
        ]
        return bool(in_both) and all(in_both)

    def _ids_of(self, number: int) -> set[str]:
        return {spelt for cell in self._cells(number, Role.ID) for spelt in _logins(cell)}


def read_roster(path: Path) -> Roster:
    """A roster from a CSV file, in whatever form it was saved. Raises RosterError."""
    try:
        table = read_table(path, lambda lines: sum(role is not None for role in roles_of(lines[0])))
        if table is None:
            table = read_table(path, lambda lines: sum(role is not None for role in _by_contents(lines)))
            roles = _by_contents([table.header, *(cells for _, cells in table.rows)]) if table else None
        else:
            roles = roles_of(table.header)
    except TableError as error:
        raise RosterError(str(error)) from error
    if table is None:
        raise RosterError(
            f"No line of {path} names its columns. Put one above the first learner, as `Name,Email`."
        )
    if not table.rows:
        raise RosterError(
            f"{path} names nobody: it needs a line with the columns' names, and a line for each learner."
        )
    return Roster(table.header, [cells for _, cells in table.rows], roles, table.dialect)


def _by_contents(lines: Sequence[Sequence[str]]) -> list[Role | None]:
    """The roles of columns with unknown names, by their contents, such as addresses in all but the first cell."""
    header, below = lines[0], lines[1:]
    columns = [
        [row[number].strip() for row in below if number < len(row) and row[number].strip()]
        for number in range(len(header))
    ]
    roles: list[Role | None] = [None] * len(header)
    for number, (name, cells) in enumerate(zip(header, columns, strict=True)):
        if cells and "@" not in name and all("@" in cell for cell in cells):
            roles[number] = Role.ID
    if any(roles):
        names = [
            number
            for number, cells in enumerate(columns)
            if roles[number] is None and header[number].strip() and any(map(str.isalpha, "".join(cells)))
        ]
        of_two = [len(cell.split()) > 1 for cell in columns[names[0]]] if names else []
        is_whole = sum(of_two) > len(of_two) / 2
        for number, role in zip(names, [Role.WHOLE] if is_whole else [Role.FIRST, Role.LAST], strict=False):
            roles[number] = role
    return roles


def _add(to: dict[str, set[int]], keys: Iterable[str], number: int) -> None:
    for key in keys:
        to.setdefault(key, set()).add(number)


def _logins(cell: str) -> set[str]:
    """An id, and how others write it: an address without its host, or only a participant's number."""
    numbered = NUMBERED.fullmatch(cell.strip())
    return {_bare(cell), _bare(cell.partition("@")[0]), _bare(numbered[1]) if numbered else ""} - {""}


def _bare(cell: str) -> str:
    """An id without the changes that spreadsheets make: `0042` and `42.0` are 42."""
    text = plain(re.sub(r"^(\s*\d+)[.,]0+\s*$", r"\1", cell))
    return text.lstrip("0") or "0" if text.isdecimal() else text


def spellings(name: str) -> set[str]:
    """A name without blanks and accents, as `Anna van der Berg` and `Van der Berg, Anna`."""
    first, _, last = unicodedata.normalize("NFC", name).casefold().partition(",")
    words = [*last.split(), *first.split()]
    turned = ("".join([*words[place:], *words[:place]]) for place in range(len(words)))
    return {plain(spelt) for order in turned for spelt in (order, order.translate(GERMAN))} - {""}


# Finds out which submissions are the same learner's: by the class's roster, or by the names that came with them.


@dataclass(frozen=True, slots=True)
class Learner:
    name: str
    """As teachers and learners read it; no two have the same."""
    key: tuple[str, ...]
    row: int | None = None
    """The learner's row in the roster."""


class Learners:
    """Everybody who is in the roster, or has handed something in."""

    def __init__(self, submissions: Iterable[Submission], roster: Roster | None = None) -> None:
        self.roster = roster
        self.submissions = list(submissions)
        self._same_name = _same_names(self.submissions)
        keys = [self._key(submission) for submission in self.submissions]
        named: defaultdict[str, set[tuple[str, ...]]] = defaultdict(set)
        for submission, key in zip(self.submissions, keys, strict=True):
            named[_called(submission)].add(key)
        self._of = {
            _place(submission): self._learner(submission, key, len(named[_called(submission)]) > 1)
            for submission, key in zip(self.submissions, keys, strict=True)
        }

    def of(self, submission: Submission) -> Learner:
        """The learner who handed it in."""
        return self._of[_place(submission)]

    def all(self) -> list[Learner]:
        """Everybody who handed something in."""
        return list({learner.key: learner for learner in self._of.values()}.values())

    def names(self) -> list[str]:
        """Everybody's names, even if they have handed in nothing."""
        rows = self.roster.people() if self.roster else []
        return [
            *(self.in_row(row).name for row in rows),
            *(each.name for each in self.all() if each.row is None),
        ]

    def find(self, text: str) -> list[Learner]:
        """The learners that a name, an id or an address may mean, as a teacher types it."""
        if self.roster is not None and (rows := self.roster.rows_of(Person(text, text))):
            return [self.in_row(row) for row in sorted(rows)]
        wanted = spellings(text) | {plain(text)}
        return [
            learner
            for learner in self.all()
            if learner.row is None and wanted & (spellings(learner.name) | set(map(plain, learner.key[1:])))
        ]

    def in_row(self, row: int) -> Learner:
        assert self.roster is not None
        name = self.roster.name_of(row)
        twins = sum(self.roster.name_of(other) == name for other in self.roster.rows_of(Person(name)))
        return Learner(f"{name} ({self.roster.id_of(row)})" if twins > 1 else name, ("row", str(row)), row)

    def _key(self, submission: Submission) -> tuple[str, ...]:
        name = plain(submission.student)
        if self.roster is not None:
            row = self.roster.row_of(Person(submission.student, submission.student_id))
            if row is not None:
                return "row", str(row)
        if not name:
            return "file", *_place(submission)
        return ("person", name, submission.student_id) if name in self._same_name else ("person", name)

    def _learner(self, submission: Submission, key: tuple[str, ...], has_twin: bool) -> Learner:
        if key[0] == "row":
            return self.in_row(int(key[1]))
        name = _called(submission)
        return Learner(f"{name} ({submission.student_id or submission.place})" if has_twin else name, key)


def _place(submission: Submission) -> tuple[str, str]:
    return submission.place, submission.name


def _called(submission: Submission) -> str:
    return submission.student or submission.name


def _same_names(submissions: Sequence[Submission]) -> set[str]:
    """Names that several people have: with several ids in one lesson. Moodle gives a new id for each assignment."""
    ids: defaultdict[tuple[str, str], set[str]] = defaultdict(set)
    for submission in submissions:
        if submission.lesson:
            ids[plain(submission.student), submission.lesson].add(submission.student_id)
    return {name for (name, _), found in ids.items() if len(found - {""}) > 1}

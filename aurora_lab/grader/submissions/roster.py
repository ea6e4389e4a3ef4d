"""Reads the class roster that a learning platform exports, and finds people in it by name or id."""

import re
import unicodedata
from collections import Counter, defaultdict
from collections.abc import Collection, Hashable, Iterable, Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import chain, zip_longest
from pathlib import Path

from aurora_lab.course.formats.own_words import derive_learner_key
from aurora_lab.grader.submissions.column_roles import (
    EXPORT_KEYWORDS,
    KEYWORDS,
    ColumnRole,
    detect_column_roles,
    is_keyword,
    normalize_text,
)
from aurora_lab.grader.submissions.csv_tables import (
    DEFAULT_DIALECT,
    EXTRA_CELLS_MESSAGE,
    CsvDialect,
    TableError,
    read_csv_table,
)
from aurora_lab.grader.submissions.export_layouts import (
    BLACKBOARD_ID_PATTERN,
    PARTICIPANT_PATTERN,
    infer_roles,
    locate_worksheet_columns,
)

KEY_ID_COLUMNS = frozenset(
    {
        *("id", "userid", "studentid", "idnumber", "sid", "sisuserid", "sisloginid", "identifier"),
        *("login", "username", "githubusername", "email", "emailaddress", "mail"),
    }
)
KEY_FULL_NAME_COLUMNS = frozenset({"student", "name", "fullname", "studentname", "learner"})
KEY_FIRST_NAME_COLUMNS = frozenset({"firstname", "givenname"})
KEY_LAST_NAME_COLUMNS = frozenset({"lastname", "surname", "familyname"})

LOGIN_COLUMNS = ("username", "login", "displayid", "benutzername", "anmeldename")

TRANSLITERATIONS = str.maketrans(
    {"ä": "ae", "ö": "oe", "ü": "ue", "ß": "ss", "ø": "oe", "å": "aa", "æ": "ae"}
)
TEST_STUDENT_LOGIN_PATTERN = re.compile(r"[0-9a-f]{40}")
"""Canvas translates its Test Student's name, but always gives it a hash as its login."""
CANVAS = "canvas"
MOODLE = "moodle"
BLACKBOARD = "blackboard"
BRIGHTSPACE = "brightspace"
GRADESCOPE = "gradescope"
GITHUB = "github"
ILIAS = "ilias"
SAKAI = "sakai"
INTERNAL_ID_PLATFORMS = (CANVAS, MOODLE, BRIGHTSPACE)
"""The platforms that put a number of their own into a file's name. It may equal somebody's student number."""


def variant_identity(header: Sequence[str], row: Sequence[str]) -> str:
    """Return the text from which a learner's variant is derived: the first id, else the name, else the first cell.

    The result and the KEY_ column sets must never change, because courses that were already handed out depend on them.
    """
    columns = [_normalize_identity(name) for name in header]

    def first_value(names: frozenset[str]) -> str:
        return next(
            (cell for name, cell in zip(columns, row, strict=False) if cell.strip() and name in names), ""
        )

    name = (
        first_value(KEY_FULL_NAME_COLUMNS)
        or f"{first_value(KEY_FIRST_NAME_COLUMNS)} {first_value(KEY_LAST_NAME_COLUMNS)}"
    )
    return (
        _normalize_identity(first_value(KEY_ID_COLUMNS))
        or _normalize_identity(name)
        or _normalize_identity(row[0])
    )


def _normalize_identity(text: str) -> str:
    """Normalize text for `variant_identity`. Unlike `normalize_text`, this must never change."""
    decomposed = unicodedata.normalize("NFKD", text.casefold())
    return "".join(letter for letter in decomposed if letter.isalnum())


class RosterError(TableError):
    """A roster can't be used. The message says why."""


@dataclass(frozen=True, slots=True)
class Submitter:
    """The person who submitted a file, as derived from its path."""

    name: str
    id: str = ""
    """The id on the learning platform."""
    feedback_path: str = ""
    """The destination of the feedback page, such as `moodle/…`: the platform's name, then a path in its zip."""
    partners: Sequence[Sequence[str]] = ()
    """The name and id of each other member, if the platform lists it as a group's submission."""
    platform: str = ""
    """The platform that `id` is from."""


class Roster:
    """A class list, as a learning platform exports it."""

    def __init__(
        self,
        header: Sequence[str],
        rows: Sequence[Sequence[str]],
        dialect: CsvDialect = DEFAULT_DIALECT,
        head: Sequence[Sequence[str]] = (),
    ) -> None:
        """`rows` may repeat a person for each group, and may include rows such as Canvas's "Points Possible".

        `head` is the header as it is written, and the rows above it.
        """
        self.head = head or [header]
        self.header = header
        self.rows = rows
        self.dialect = dialect
        self.encoding_hint = dialect.describe_encoding("the roster")
        self.normalized_header = [normalize_text(name) for name in header]
        self._columns = _transpose([header, *rows])
        self.is_blackboard = any(map(BLACKBOARD_ID_PATTERN.search, header))
        self.is_brightspace = set(chain(*self._columns[-1:])) == {"#"}
        # A row that somebody has added, such as an average, doesn't have Moodle's cells.
        participants = [row for row in rows if PARTICIPANT_PATTERN.fullmatch(row[0])]
        self._worksheet_columns = (
            locate_worksheet_columns(_transpose([header, *participants])) if participants else {}
        )
        self.roles = self._detect_roles()
        if not self.is_moodle_worksheet:
            self._worksheet_columns = {}
        self._by_id = defaultdict[str, set[int]](set)
        self._by_exact_id = defaultdict[tuple[int, str], set[int]](set)
        """Keyed by the column and the id."""
        self._by_name = defaultdict[str, set[int]](set)
        self._rows_by_first_row: dict[int, list[int]] = {}
        self.maxima_rows = [number for number in range(len(rows)) if self._is_maxima_row(number)]
        """The rows that give each column's maximum, such as Canvas's "Points Possible"."""
        for number in range(len(rows)):
            if number in self.maxima_rows:
                continue
            name = self.display_name(number)
            same_name_rows = sorted(self._rows_with_name(name))
            first = next((row for row in same_name_rows if self._have_same_ids(row, number)), number)
            self._rows_by_first_row.setdefault(first, []).append(number)
            for variant in name_variants(name):
                self._by_name[variant].add(first)
            self._index_ids(number, first)
        self._id_columns = self._find_platform_id_columns()
        """The columns with a platform's ids, for the platforms whose ids this roster has."""

    def detect_platform_ids(self, submitters: Iterable[Submitter]) -> None:
        """Record that this roster has a platform's ids if one submitter matches by both name and id."""
        columns = [number for number, role in enumerate(self.roles) if role is ColumnRole.ID]
        for submitter in submitters:
            if submitter.platform and not self.has_ids_of(submitter.platform):
                rows = self._rows_with_exact_id(submitter.id, columns)
                is_nameless = submitter.name == submitter.id or set(self.roles) <= {ColumnRole.ID, None}
                if rows and (is_nameless or rows & self._rows_with_name(submitter.name)):
                    self._id_columns[submitter.platform] = columns

    def has_ids_of(self, platform: str) -> bool:
        return platform in self._id_columns

    def matching_rows(self, submitter: Submitter) -> set[int]:
        """Return the first row of everyone who matches `submitter`. Several rows mean that the match is ambiguous.

        If the roster has the platform's ids, the id alone decides.
        """
        by_name = self._rows_with_name(submitter.name)
        if submitter.id and self.has_ids_of(submitter.platform):
            by_id = self._rows_with_exact_id(submitter.id, self._id_columns[submitter.platform])
            return by_id & by_name or by_id
        by_id = set() if submitter.platform in INTERNAL_ID_PLATFORMS else self._rows_with_id(submitter.id)
        # The submitter's id may come from another numbering than the roster's ids and match by accident. So a name
        # that matches exactly one person takes priority.
        if by_id and len(by_name) != 1:
            return by_id & by_name or by_id
        return by_name or self._rows_with_id(submitter.name)

    def find_row(self, submitter: Submitter) -> int | None:
        """Return the person's row, or None if no row or several rows match."""
        rows = self.matching_rows(submitter)
        return next(iter(rows)) if len(rows) == 1 else None

    def rows_of_same_person(self, row: int) -> list[int]:
        """Return all rows of the person whose first row is `row`. Platforms export one per section or group."""
        return self._rows_by_first_row[row]

    def cell(self, row: int, column: int | None) -> str:
        """Return a cell without padding, or "" if there is none."""
        return "" if column is None else "".join(self.rows[row][column : column + 1]).strip()

    def find_column(self, kind: str) -> int | None:
        """Return the first column whose header is a keyword of `kind`, or else its place in Moodle's worksheet."""
        return min(self._find_columns(EXPORT_KEYWORDS[kind]), default=self._worksheet_columns.get(kind))

    @cached_property
    def github_column(self) -> int | None:
        """The column of GitHub user names. Classroom 50 calls it `username`, beside `github_id`."""
        logins = self._find_columns(["username"]) if self._find_columns(["githubid"]) else []
        return next(iter(self._find_columns(EXPORT_KEYWORDS["github"]) or logins), None)

    @cached_property
    def assignment_column(self) -> int | None:
        """The column for the points, if this is an export of one assignment rather than of a whole gradebook."""
        if self.is_moodle_worksheet or self.find_column("maximum") is not None:
            grades = self._find_columns(KEYWORDS["gradebook"]["grade"].split())
            return min(grades, default=self.find_column("points"))
        return None

    def find_companion_column(self, column: int, kind: str) -> int | None:
        """Return the column that has a detail about `column`, such as `Homework - Max Points` for `Homework`."""
        prefix = f"{self.header[column]} - "
        for number, name in enumerate(self.header):
            if name.startswith(prefix) and is_keyword(name.removeprefix(prefix), kind):
                return number
        return self.find_column(kind) if column == self.assignment_column else None

    @property
    def is_moodle_worksheet(self) -> bool:
        """Whether this is Moodle's grading worksheet for one assignment, in which everyone has a participant number."""
        return self.participant_column is not None

    @cached_property
    def is_canvas_gradebook(self) -> bool:
        return (
            "ID" in self.header
            and not {"Section", "SIS User ID", "SIS Login ID"}.isdisjoint(self.header)
            and (self.header[0] in ("Student", "LastName") or bool(self.maxima_rows))
        )

    def is_test_student(self, row: int | None) -> bool:
        """Return whether a row is the account behind Canvas's Student View."""
        if row is None or not self.is_canvas_gradebook:
            return False
        has_name = "teststudent" in name_variants(self.display_name(row))
        return has_name or (
            row == len(self.rows) - 1 and any(map(TEST_STUDENT_LOGIN_PATTERN.fullmatch, self._ids(row)))
        )

    def is_excused(self, row: int | None, column: int | None) -> bool:
        return row is not None and is_keyword(self.cell(row, column), "excused")

    def learner_rows(self) -> list[int]:
        return [row for row in self.person_rows() if not self.is_test_student(row)]

    def person_rows(self) -> list[int]:
        """Return the first row of each person. If some rows have an id, those without one aren't people."""
        rows_with_id = [number for number in self._rows_by_first_row if self._ids(number)]
        return rows_with_id or list(self._rows_by_first_row)

    def display_name(self, row: int) -> str:
        first, last, full = (
            " ".join(self._cells_with_role(row, role)[:1])
            for role in (ColumnRole.FIRST, ColumnRole.LAST, ColumnRole.WHOLE)
        )
        if first and last:
            return f"{first} {last}"
        return full or first or last or next(iter(self._ids(row)), self.rows[row][0])

    def stable_id(self, row: int) -> str:
        """Return an id that distinguishes the person in a row from all others, also in later exports."""
        return _normalize_id(next(iter(self._ids(row)), self.display_name(row)))

    def lasting_id(self, row: int) -> str:
        """Like `stable_id`, but also valid for other assignments, for which Moodle has other participant numbers."""
        if not self.is_moodle_worksheet:
            return self.stable_id(row)
        participant = self.cell(row, self.participant_column)
        return next((cell for cell in self._ids(row) if cell != participant), self.stable_id(row))

    def variant_key(self, row: int, seed: str) -> str:
        """Return the key that selects the personalized course of the person in a row."""
        return derive_learner_key(seed, variant_identity(self.header, self.rows[row]))

    def _detect_roles(self) -> list[ColumnRole | None]:
        """Go by the headers. In a platform's export, whose language may be unknown, add what its layout shows."""
        roles = detect_column_roles(self.header)
        is_export = self._worksheet_columns or self.is_blackboard or self.is_brightspace
        if any(roles) and not is_export:
            return roles
        is_nameless = set(roles) <= {ColumnRole.ID, None}
        return [
            role or (inferred if inferred is ColumnRole.ID or is_nameless else None)
            for role, inferred in zip(roles, infer_roles(self.header, self._columns), strict=True)
        ]

    @cached_property
    def participant_column(self) -> int | None:
        # Logins match the pattern, too. `asmith12` has no common prefix, and `student12` is ruled out by its header.
        words = Counter(
            (column, match[1])
            for column, role in enumerate(self.roles)
            if role is ColumnRole.ID and self.normalized_header[column] not in LOGIN_COLUMNS
            for row in range(len(self.rows))
            if (match := PARTICIPANT_PATTERN.fullmatch(self.cell(row, column)))
        )
        return next((column for (column, _), count in words.items() if count > len(self.rows) / 2), None)

    def _find_columns(self, names: Collection[str]) -> list[int]:
        return [number for number, name in enumerate(self.normalized_header) if name in names]

    def _find_platform_id_columns(self) -> dict[str, list[int]]:
        """Recognize a platform's own export, which has its ids even if none of the submitters is in it."""
        find = self._find_columns
        logins = find(LOGIN_COLUMNS)
        participants = self.participant_column
        columns = {
            CANVAS: find(["id"]) if self.maxima_rows or find(["sisuserid", "sisloginid"]) else [],
            MOODLE: [] if participants is None or self.assignment_column is None else [participants],
            GRADESCOPE: find(["sid", "email"]) if find(["sid"]) else [],
            GITHUB: [] if self.github_column is None else [self.github_column],
            BLACKBOARD: logins,
            ILIAS: logins,
            SAKAI: logins,
        }
        return {platform: numbers for platform, numbers in columns.items() if numbers}

    def _rows_with_name(self, name: str) -> set[int]:
        return {row for key in name_variants(name) for row in self._by_name.get(key, ())}

    def _rows_with_id(self, text: str) -> set[int]:
        return {row for key in _id_variants(text) for row in self._by_id.get(key, ())}

    def _rows_with_exact_id(self, text: str, columns: Iterable[int]) -> set[int]:
        return {row for column in columns for row in self._by_exact_id.get((column, _exact_id(text)), ())}

    def _index_ids(self, row: int, first_row: int) -> None:
        """Make the ids in `row` lead to the first row of the same person."""
        for column, role in enumerate(self.roles):
            if role is ColumnRole.ID and (cell := self.cell(row, column)):
                for variant in _id_variants(cell):
                    self._by_id[variant].add(first_row)
                match = PARTICIPANT_PATTERN.fullmatch(cell) if column == self.participant_column else None
                for form in (cell, match[2] if match else cell.partition("@")[0]):
                    self._by_exact_id[column, _exact_id(form)].add(first_row)

    def _is_maxima_row(self, row: int) -> bool:
        # Canvas indents the label in every language.
        labels = {
            cell.strip()
            for cell in self.rows[row]
            if is_keyword(cell, "maximum")
            or (cell.startswith("    ") and cell.strip() and "ID" in self.header)
        }
        return len(labels) == 1 and labels.issuperset(self._ids(row))

    def _ids(self, row: int) -> list[str]:
        return self._cells_with_role(row, ColumnRole.ID)

    def _cells_with_role(self, row: int, role: ColumnRole) -> list[str]:
        cells = zip(self.roles, self.rows[row], strict=False)
        return [cell.strip() for column_role, cell in cells if column_role is role and cell.strip()]

    def _have_same_ids(self, first: int, second: int) -> bool:
        """Return whether two rows share an id and agree in all ids that both have. `ann.smith` isn't `annsmith`."""
        columns = zip(self.roles, self.rows[first], self.rows[second], strict=False)
        comparisons = [
            first_cell.strip().casefold() == second_cell.strip().casefold()
            for role, first_cell, second_cell in columns
            if role is ColumnRole.ID and _normalize_id(first_cell) and _normalize_id(second_cell)
        ]
        return bool(comparisons) and all(comparisons)


def read_roster(path: Path) -> Roster:
    """Read a roster from a CSV file in any dialect. Raise RosterError."""
    try:
        table = read_csv_table(path, lambda lines: sum(map(bool, detect_column_roles(lines[0]))))
        if table is None:
            table = read_csv_table(
                path, lambda lines: sum(map(bool, infer_roles(lines[0], _transpose(lines))))
            )
    except TableError as error:
        raise RosterError(str(error)) from error
    if table is None:
        raise RosterError(
            f"{path} has no header line. Add one above the first learner, such as `Name,Email`."
        )
    if not table.rows:
        raise RosterError(
            f"{path} lists no learners. It needs a header line, followed by a line for each learner."
        )
    width = len(table.header)
    usual_width = max(width, min(len(cells) for _, cells in table.rows))
    usual = {kind for _, cells in table.rows if len(cells) <= usual_width for kind in _cell_kinds(cells)}
    for number, cells in table.rows:
        # An empty extra cell is harmless, unless the others have shifted into columns of another kind.
        if _cell_kinds(cells) - usual or "".join(cells[width:]).strip():
            raise RosterError(f"{path}, line {number}: {EXTRA_CELLS_MESSAGE.format(table.dialect.separator)}")
    return Roster(table.header, [cells for _, cells in table.rows], table.dialect, table.head)


def _cell_kinds(cells: Sequence[str]) -> set[Hashable]:
    """Return each filled cell's column, and whether it starts with a digit."""
    return {(column, cell[0].isdecimal()) for column, cell in enumerate(cells) if cell}


def _transpose(lines: Sequence[Sequence[str]]) -> list[list[str]]:
    """Return the cells below each header in the first line, without padding."""
    return [[*map(str.strip, cells)] for _, *cells in zip_longest(*lines, fillvalue="")][: len(lines[0])]


def _id_variants(cell: str) -> set[str]:
    """Return an id and its other forms: an email address without its domain, or a participant's bare number."""
    match = PARTICIPANT_PATTERN.fullmatch(cell.strip())
    return {
        _normalize_id(cell),
        _normalize_id(cell.partition("@")[0]),
        _normalize_id(match[2]) if match else "",
    } - {""}


def _exact_id(cell: str) -> str:
    """Like `_normalize_id`, but `b.lee` isn't `blee`. Brightspace puts a `#` before each id."""
    text = cell.strip().removeprefix("#").casefold()
    return _normalize_id(text) if re.fullmatch(r"\d+(?:[.,]0+)?", text) else text


def _normalize_id(cell: str) -> str:
    """Undo the changes that spreadsheets make to an id: `0042` and `42.0` both become 42."""
    text = normalize_text(re.sub(r"^(\s*\d+)[.,]0+\s*$", r"\1", cell))
    return text.lstrip("0") or "0" if text.isdecimal() else text


def name_variants(name: str) -> set[str]:
    """Return the normalized forms of a name, so that `Anna van der Berg` matches `Van der Berg, Anna`."""
    first, _, last = unicodedata.normalize("NFC", name).casefold().partition(",")
    words = [*last.split(), *first.split()]
    rotations = ("".join([*words[index:], *words[:index]]) for index in range(len(words)))
    return {
        normalize_text(variant)
        for order in rotations
        for variant in (order, order.translate(TRANSLITERATIONS))
    } - {""}


EMPTY_ROSTER = Roster([], [])
"""Stands in where the instructor has given no roster. Nobody is in it."""

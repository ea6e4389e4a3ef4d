"""Writes the points of each learner in the form that spreadsheets and learning platforms take.

`grades.csv` has a line for each exercise, and one for what a teacher has changed in the whole lesson. `gradebook.csv`
is the roster with a column for each lesson: a platform takes back its own export, with the points in it. A cell that
somebody else has filled stays as it is.
"""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import compress
from pathlib import Path

from aurora_lab.grader.lessons import extras_of
from aurora_lab.grader.submissions.counting import Counted
from aurora_lab.grader.submissions.odd_ones import rare
from aurora_lab.grader.submissions.people import WORDS, Roster, RosterError, plain
from aurora_lab.grader.submissions.tables import STANDARD, Dialect

POINTS_POSSIBLE = "points possible"
"""The first cell of the line in which Canvas has what each assignment is worth."""
END_OF_LINE = "endoflineindicator"
EMPTY = ("", "-", "–")
"""How platforms write that there is no grade."""
FORMULA = ("=", "+", "-", "@", "\t", "\r", "\n", "\uff1d", "\uff0b", "\uff0d", "\uff20")
"""The first characters of formulas; the last four are from Asian keyboards."""
ENTERED = "entered.json"
"""The points written into gradebooks so far, by lesson and learner, to recognize them in a platform's next export."""


@dataclass(frozen=True, slots=True)
class Wishes:
    columns: Mapping[str, str] = field(default_factory=dict)
    """Names of columns, by lesson."""
    newest: Collection[str] = ()
    """The lessons that the class has handed in now."""
    overwrite: bool = False
    """Whether to replace what somebody else has filled in."""


def write_grades(path: Path, grades: Sequence[Counted]) -> None:
    """A line for each learner and exercise, with the reasons of what a teacher has changed. Raises OSError."""
    lines = [["student", "lesson", "exercise", "points", "tries", "reason", "extra"]]
    for item in grades:
        lesson, earned = item.attempt.lesson, item.exercises
        reasons = {change.item: change.reason for change in item.changes}
        found = [(exercise, points, reasons.get(exercise, "")) for exercise, points in earned.items()]
        found += [(lesson, change.points, change.reason) for change in item.changes if change.item == lesson]
        for what, points, reason in found:
            line = [item.student, lesson, what, as_points(points), str(item.tries), reason]
            lines.append([*map(as_text, line), "yes" if what in extras_of(lesson) else ""])
    is_changed = any(item.changes for item in grades)
    has_extras = any(line[-1] for line in lines[1:])
    wanted = [True] * 5 + [is_changed, has_extras]
    write_table(path, [list(compress(line, wanted)) for line in lines])


def write_gradebook(
    path: Path,
    roster: Roster,
    grades: Sequence[Counted],
    titles: Mapping[str, str],
    wishes: Wishes | None = None,
) -> list[str]:
    """The roster with the lessons' points; `titles` are the lessons', by number. Raises OSError, RosterError.

    Returns what the teacher has to know.
    """
    wishes = wishes or Wishes()
    book = _Book(roster, _read_entered(path.parent / ENTERED))
    lessons = sorted({item.attempt.lesson for item in grades if item.row is not None})
    columns = columns_for(roster, titles, lessons, wishes.columns, wishes.newest)
    # A platform makes an assignment of each new column.
    unasked = rare(item.attempt.lesson for item in grades) - {*wishes.newest, *book.entered}
    said = []
    for lesson in lessons:
        column = columns.taken.get(lesson)
        if column is None and lesson in unasked:
            said.append(
                f"Lesson {lesson} gets no column, since hardly anybody handed it in. If it should have one, grade "
                "its files by themselves."
            )
            continue
        if column is None:
            column = book.add_column(f"{lesson} {titles.get(lesson, 'lesson')}")
            said.append(f"Lesson {lesson} gets a new column, “{book.header[column]}”.")
        else:
            said.append(f"Lesson {lesson} goes into the column “{book.header[column]}”.")
        if unclear := columns.unclear.get(lesson):
            said.append(f"It may be one of {', '.join(unclear)}: then name it with --column {lesson}=NAME.")
        if extras := extras_of(lesson):
            said.append(
                f"Its points include the extras, {', '.join(sorted(extras))}. grades.csv has them apart."
            )
        here = [item for item in grades if item.attempt.lesson == lesson]
        book.enter_possible(column, max(item.attempt.of for item in here))
        left = [book.enter(column, item, overwrite=wishes.overwrite) for item in here if item.row is not None]
        if any(left):
            said.append(f"Left as they are, unless you add --overwrite: {'; '.join(filter(None, left))}.")
    write_table(path, [list(map(as_text, book.header)), *book.rows], roster.dialect)
    (path.parent / ENTERED).write_text(json.dumps(book.entered, indent=1) + "\n", encoding="utf-8")
    return said


class _Book:
    """The roster's lines while they are filled."""

    def __init__(self, roster: Roster, entered: dict[str, dict[str, list[str]]]) -> None:
        """`entered` has what was written so far, by lesson and learner."""
        width = max(map(len, [roster.header, *roster.rows]))
        self.header = [*roster.header, *[""] * (width - len(roster.header))]
        self.rows = [[*map(as_text, row), *[""] * (width - len(row))] for row in roster.rows]
        self.entered = entered
        self._roster = roster
        self._decimal_mark = _decimal_mark(roster)

    def add_column(self, name: str) -> int:
        """The number of a new column: the last, or the last but one where Brightspace marks the end of each line."""
        place = len(self.header) - (plain(self.header[-1]) == END_OF_LINE)
        self.header.insert(place, name)
        for row in self.rows:
            row.insert(place, "")
        return place

    def enter_possible(self, column: int, points: int) -> None:
        """Say what a lesson is worth, where Canvas has a line for that."""
        for row in self.rows:
            if row[0].strip().casefold() == POINTS_POSSIBLE:
                row[column] = row[column] or str(points)

    def enter(self, column: int, item: Counted, *, overwrite: bool) -> str:
        """Write a learner's points in each of their rows. Returns a sentence if somebody else's points stay there."""
        assert item.row is not None
        points, others = as_points(item.points), []
        written = self.entered.setdefault(item.attempt.lesson, {}).setdefault(
            self._roster.id_of(item.row), []
        )
        ours = set(map(float, written)) or set(item.seen)
        for row in self._roster.all_rows_of(item.row):
            cell = self.rows[row][column]
            if cell.strip() in EMPTY or overwrite or _number(cell) in ours:
                self.rows[row][column] = points.replace(".", self._decimal_mark)
                written += [points] if points not in written else []
            elif _number(cell) != item.points:
                others.append(cell.strip())
        there = " and ".join(dict.fromkeys(others))
        return f"{item.student} has {there} there and {points} here" if there else ""


def _decimal_mark(roster: Roster) -> str:
    """That of the roster's own numbers. Without any, semicolons mean a spreadsheet that would take 2.5 for a date."""
    cells = (
        cell.strip() for row in roster.rows for role, cell in zip(roster.roles, row, strict=False) if not role
    )
    marks = {found[1] for cell in cells if (found := re.fullmatch(r"\d+([.,])\d{1,2}", cell))}
    return "," if marks == {","} or (not marks and roster.dialect.separator == ";") else "."


def as_points(value: float) -> str:
    """Points without needless zeros."""
    return f"{value:.2f}".rstrip("0").rstrip(".")


def as_text(value: str) -> str:
    """A value that no spreadsheet takes for a formula."""
    is_harmless = re.fullmatch(r"[-+][\d\s.,()/%-]*", value)
    return f"'{value}" if value[:1] in FORMULA and not is_harmless else value


def _number(cell: str) -> float | None:
    """The points in a cell, as `2`, `2.00` or `2,00`."""
    found = re.fullmatch(r"\s*(\d+)(?:[.,](\d+))?\s*", cell)
    return float(f"{found[1]}.{found[2] or 0}") if found else None


def _read_entered(path: Path) -> dict[str, dict[str, list[str]]]:
    try:
        found: dict[str, dict[str, list[str]]] = json.loads(path.read_text(encoding="utf-8"))
    except (OSError, ValueError):
        return {}
    return found


def write_table(path: Path, lines: Iterable[Sequence[str]], dialect: Dialect = STANDARD) -> None:
    path.write_bytes(dialect.encode(lines))


# Finds the column of a gradebook for a lesson's points.
#
# --column 05=NAME              whatever the teacher says
# Hands-on with psql (102)      the lesson's title; a quiz of that name is another thing
# Lesson 05 (98765)             its number, if one column alone has it
# Grade                         in Moodle's worksheet, which is for one assignment

OF_PLATFORM = re.compile(
    r"\(\d+\)\s*$|\[[^\]]*\]\s*(?:\|\s*\d+)?\s*$|<[^>]*>\s*$|\(real\)\s*$", re.IGNORECASE
)
"""What Canvas, Blackboard, Brightspace and Moodle put after an assignment's name."""


@dataclass(slots=True)
class Columns:
    """Where the points of each lesson go."""

    taken: dict[str, int] = field(default_factory=dict)
    """Columns that the gradebook has."""
    unclear: dict[str, list[str]] = field(default_factory=dict)
    """Names of columns that might each be a lesson's."""


def columns_for(
    roster: Roster,
    titles: Mapping[str, str],
    lessons: Collection[str],
    wanted: Mapping[str, str],
    newest: Collection[str] = (),
) -> Columns:
    """The columns for some lessons. Raises RosterError if one of `wanted` isn't there.

    `wanted` has names by lesson, as the teacher gives them, and `newest` the lessons that are graded now.
    """
    found = Columns()
    header = {
        number: name for number, name in enumerate(roster.header) if name and roster.roles[number] is None
    }
    for lesson, name in wanted.items():
        same = [number for number, other in header.items() if plain(other) == plain(name)]
        if not same:
            there = ", ".join(header.values())
            raise RosterError(f"The roster has no column “{name}” for lesson {lesson}. It has: {there}.")
        found.taken[lesson] = same[0]
    for claims in (_has_title, _has_number):
        for lesson in sorted(set(lessons) - {*found.taken, *found.unclear}):
            free = [number for number in header if number not in found.taken.values()]
            scores = {number: claims(header[number], lesson, titles.get(lesson, "")) for number in free}
            best = max(scores.values(), default=0)
            columns = [number for number, score in scores.items() if score == best > 0]
            if len(columns) == 1:
                found.taken[lesson] = columns[0]
            elif columns:
                found.unclear[lesson] = [header[number] for number in columns]
    left = [lesson for lesson in newest if lesson not in found.taken]
    grades = [number for number, name in header.items() if _among([plain(name)], "grade")]
    if roster.is_worksheet and len(left) == len(newest) == 1 and grades:
        found.taken[left[0]] = grades[0]
    return found


def _has_title(name: str, _lesson: str, title: str) -> int:
    """How well a column's name fits a lesson's title; 0: not at all."""
    words, wanted = _words(name), _words(title)
    places = range(len(words) - len(wanted) + 1)
    start = next((place for place in places if wanted and words[place : place + len(wanted)] == wanted), None)
    if start is None:
        return 0
    rest = [*words[:start], *words[start + len(wanted) :]]
    return 0 if _among(rest, "other") else 100 - len(rest)


def _has_number(name: str, lesson: str, _title: str) -> int:
    """How well a column's name fits a lesson's number: `Lesson 5` is lesson 05, `Homework 5` a fifth homework."""
    words = _words(name)
    if _among(words, "other") or re.search(rf"(?<!\d){lesson}[.:/-]\d|\d[.:/-]{lesson}(?!\d)", name):
        return 0
    if lesson in words:
        return 2 if _among(words, "lesson") or len(words) == 1 else 1
    return 2 if str(int(lesson)) in words and _among(words, "lesson") else 0


def _words(name: str) -> list[str]:
    return [plain(word) for word in re.findall(r"\w+", OF_PLATFORM.sub("", name))]


def _among(words: Iterable[str], kind: str) -> bool:
    """Whether some are the words of a kind in words.toml."""
    return not set(words).isdisjoint(WORDS["gradebook"][kind].split())

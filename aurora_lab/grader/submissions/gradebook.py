"""Writes learners' points as CSV files for spreadsheets and learning platforms.

`grades.csv` has a row for each exercise, and one for each adjustment to a whole lesson. `gradebook.csv` is the roster
with a column for each lesson, so that the platform can import its own export again. Cells that someone else has
filled in are left unchanged.
"""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import compress
from pathlib import Path

from aurora_lab.grader.lesson_info import extra_exercise_ids
from aurora_lab.grader.submissions.column_roles import normalize_text
from aurora_lab.grader.submissions.csv_tables import DEFAULT_DIALECT, CsvDialect
from aurora_lab.grader.submissions.gradebook_columns import match_lesson_columns
from aurora_lab.grader.submissions.outliers import find_rare_lessons
from aurora_lab.grader.submissions.roster import Roster
from aurora_lab.grader.submissions.scoring import FinalGrade

POINTS_POSSIBLE_LABEL = "points possible"
"""The first cell of the row in which Canvas lists each assignment's maximum points."""
END_OF_LINE_COLUMN = "endoflineindicator"
EMPTY_CELL_VALUES = ("", "-", "–")
"""How platforms write a missing grade."""
FORMULA_PREFIXES = ("=", "+", "-", "@", "\t", "\r", "\n", "\uff1d", "\uff0b", "\uff0d", "\uff20")
"""Characters that start a spreadsheet formula. The last four are the full-width forms of Asian keyboards."""
ENTERED_POINTS_FILE = "entered.json"
"""Records the points that the grader has written to gradebooks, by lesson and learner.

In the platform's next export, this distinguishes the grader's own points from those that someone else entered.
"""


@dataclass(frozen=True, slots=True)
class GradebookOptions:
    columns: Mapping[str, str] = field(default_factory=dict)
    """Column names by lesson."""
    current_lessons: Collection[str] = ()
    """The lessons that the class submitted in this run."""
    overwrite: bool = False
    """Whether to replace cells that someone else has filled in."""


def write_grades_csv(path: Path, grades: Sequence[FinalGrade]) -> None:
    """Write a row for each learner and exercise, with the reasons for adjustments. Raise OSError."""
    rows = [["student", "lesson", "exercise", "points", "tries", "reason", "extra"]]
    for grade in grades:
        lesson, earned = grade.attempt.lesson, grade.exercise_points
        reasons = {change.target: change.reason for change in grade.changes}
        entries = [(exercise, points, reasons.get(exercise, "")) for exercise, points in earned.items()]
        entries += [
            (lesson, change.points, change.reason) for change in grade.changes if change.target == lesson
        ]
        for target, points, reason in entries:
            row = [grade.student, lesson, target, format_points(points), str(grade.attempt_count), reason]
            rows.append([*map(escape_formula, row), "yes" if target in extra_exercise_ids(lesson) else ""])
    has_adjustments = any(grade.changes for grade in grades)
    has_extras = any(row[-1] for row in rows[1:])
    included_columns = [True] * 5 + [has_adjustments, has_extras]
    write_csv(path, [list(compress(row, included_columns)) for row in rows])


def write_gradebook(
    path: Path,
    roster: Roster,
    grades: Sequence[FinalGrade],
    titles: Mapping[str, str],
    options: GradebookOptions | None = None,
) -> list[str]:
    """Write the roster with a column of points for each lesson, and return notes for the teacher.

    `titles` maps lesson numbers to titles. Raise OSError or RosterError.
    """
    options = options or GradebookOptions()
    book = _Gradebook(roster, _read_entered_points(path.parent / ENTERED_POINTS_FILE))
    lessons = sorted({grade.attempt.lesson for grade in grades if grade.row is not None})
    columns = match_lesson_columns(roster, titles, lessons, options.columns, options.current_lessons)
    # Platforms create an assignment for each new column, so avoid needless ones.
    unassigned = find_rare_lessons(grade.attempt.lesson for grade in grades) - {
        *options.current_lessons,
        *book.entered,
    }
    notes = []
    for lesson in lessons:
        column = columns.matched.get(lesson)
        if column is None and lesson in unassigned:
            notes.append(
                f"Lesson {lesson} gets no column, because very few learners submitted it. To add a column, "
                "grade that lesson's files in a separate run."
            )
            continue
        if column is None:
            column = book.add_column(f"{lesson} {titles.get(lesson, 'lesson')}")
            notes.append(f"Lesson {lesson} gets a new column, “{book.header[column]}”.")
        else:
            notes.append(f"Lesson {lesson} goes into the column “{book.header[column]}”.")
        if candidates := columns.ambiguous.get(lesson):
            notes.append(
                f"Several columns match it: {', '.join(candidates)}. To use one of them, add --column "
                f"{lesson}=NAME."
            )
        if extras := extra_exercise_ids(lesson):
            notes.append(
                f"Its points include the extras, {', '.join(sorted(extras))}. grades.csv lists them separately."
            )
        lesson_grades = [grade for grade in grades if grade.attempt.lesson == lesson]
        book.set_points_possible(column, max(grade.attempt.of for grade in lesson_grades))
        conflicts = [
            book.enter_points(column, grade, overwrite=options.overwrite)
            for grade in lesson_grades
            if grade.row is not None
        ]
        if any(conflicts):
            notes.append(
                "These existing grades were kept (add --overwrite to replace them): "
                f"{'; '.join(filter(None, conflicts))}."
            )
    write_csv(path, [list(map(escape_formula, book.header)), *book.rows], roster.dialect)
    (path.parent / ENTERED_POINTS_FILE).write_text(
        json.dumps(book.entered, indent=1) + "\n", encoding="utf-8"
    )
    return notes


class _Gradebook:
    """A mutable copy of the roster's rows, into which points are entered."""

    def __init__(self, roster: Roster, entered: dict[str, dict[str, list[str]]]) -> None:
        """`entered` holds the points written by earlier runs, by lesson and learner."""
        width = max(map(len, [roster.header, *roster.rows]))
        self.header = [*roster.header, *[""] * (width - len(roster.header))]
        self.rows = [[*map(escape_formula, row), *[""] * (width - len(row))] for row in roster.rows]
        self.entered = entered
        self._roster = roster
        self._decimal_mark = _detect_decimal_mark(roster)

    def add_column(self, name: str) -> int:
        """Append a column, before Brightspace's end-of-line column if there is one, and return its index."""
        index = len(self.header) - (normalize_text(self.header[-1]) == END_OF_LINE_COLUMN)
        self.header.insert(index, name)
        for row in self.rows:
            row.insert(index, "")
        return index

    def set_points_possible(self, column: int, points: int) -> None:
        """Enter a lesson's maximum points, if the roster has Canvas's row for them."""
        for row in self.rows:
            if row[0].strip().casefold() == POINTS_POSSIBLE_LABEL:
                row[column] = row[column] or str(points)

    def enter_points(self, column: int, grade: FinalGrade, *, overwrite: bool) -> str:
        """Write a learner's points into each of their rows. Return a note if someone else's points were kept."""
        assert grade.row is not None
        points, foreign_values = format_points(grade.points), []
        written = self.entered.setdefault(grade.attempt.lesson, {}).setdefault(
            self._roster.stable_id(grade.row), []
        )
        known_points = set(map(float, written)) or set(grade.attempt_points)
        for row in self._roster.rows_of_same_person(grade.row):
            cell = self.rows[row][column]
            if cell.strip() in EMPTY_CELL_VALUES or overwrite or _parse_points(cell) in known_points:
                self.rows[row][column] = points.replace(".", self._decimal_mark)
                written += [points] if points not in written else []
            elif _parse_points(cell) != grade.points:
                foreign_values.append(cell.strip())
        conflict = " and ".join(dict.fromkeys(foreign_values))
        return f"{grade.student} has {conflict} in the gradebook but earned {points}" if conflict else ""


def _detect_decimal_mark(roster: Roster) -> str:
    """Return the decimal mark that the roster's numbers use.

    If the roster has no decimals but uses semicolons as separators, return a comma, because such a spreadsheet would
    read 2.5 as a date.
    """
    cells = (
        cell.strip() for row in roster.rows for role, cell in zip(roster.roles, row, strict=False) if not role
    )
    marks = {match[1] for cell in cells if (match := re.fullmatch(r"\d+([.,])\d{1,2}", cell))}
    return "," if marks == {","} or (not marks and roster.dialect.separator == ";") else "."


def format_points(value: float) -> str:
    """Format points with up to two decimals and no trailing zeros."""
    return f"{value:.2f}".rstrip("0").rstrip(".")


def escape_formula(value: str) -> str:
    """Prefix a quote if a spreadsheet would evaluate `value` as a formula."""
    is_harmless = re.fullmatch(r"[-+][\d\s.,()/%-]*", value)
    return f"'{value}" if value[:1] in FORMULA_PREFIXES and not is_harmless else value


def _parse_points(cell: str) -> float | None:
    """Parse `2`, `2.00` or `2,00`. Return None for anything else."""
    match = re.fullmatch(r"\s*(\d+)(?:[.,](\d+))?\s*", cell)
    return float(f"{match[1]}.{match[2] or 0}") if match else None


def _read_entered_points(path: Path) -> dict[str, dict[str, list[str]]]:
    try:
        entered: dict[str, dict[str, list[str]]] = json.loads(path.read_text(encoding="utf-8"))
    except (OSError, ValueError):
        return {}
    return entered


def write_csv(path: Path, rows: Iterable[Sequence[str]], dialect: CsvDialect = DEFAULT_DIALECT) -> None:
    path.write_bytes(dialect.encode(rows))

"""Writes learners' points as CSV files for spreadsheets and learning platforms.

`grades.csv` has a row for each exercise, and one for each adjustment to a whole lesson. `gradebook.csv` is the roster
with a column for each lesson, so that the platform can import its own export again. Cells that someone else has
filled in are left unchanged. Points are scaled to the column's maximum.
"""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import compress
from pathlib import Path

from aurora_lab.course.places import find_places, read_catalog
from aurora_lab.course.shift.record import SHIFT_LESSON_NUMBER, SHIFT_TITLE
from aurora_lab.grader.lesson_info import extra_exercise_ids
from aurora_lab.grader.submissions.column_maxima import parse_points, read_column_maximum
from aurora_lab.grader.submissions.column_roles import is_keyword, normalize_text
from aurora_lab.grader.submissions.csv_tables import DEFAULT_DIALECT, CsvDialect
from aurora_lab.grader.submissions.gradebook_columns import match_lesson_columns
from aurora_lab.grader.submissions.outliers import find_rare_lessons
from aurora_lab.grader.submissions.roster import Roster, RosterError
from aurora_lab.grader.submissions.scoring import FinalGrade

END_OF_LINE_COLUMN = "endoflineindicator"
EMPTY_CELL_VALUES = ("", "-", "–")
"""How platforms write a missing grade."""
FORMULA_PREFIXES = ("=", "+", "-", "@", "\t", "\r", "\n", "\uff1d", "\uff0b", "\uff0d", "\uff20")
"""Characters that start a spreadsheet formula. The last four are the full-width forms of Asian keyboards."""
ENTERED_POINTS_FILE = "entered.json"
"""Records the points that the grader has written to gradebooks, by lesson and learner.

In the platform's next export, this distinguishes the grader's own points from those that someone else entered.
"""
MAXIMA_FILE = "maxima.json"
"""Records `--out-of` by lesson. Every run enters all lessons again, so it must use the same scales."""


@dataclass(frozen=True, slots=True)
class GradebookOptions:
    columns: Mapping[str, str] = field(default_factory=dict)
    """Column names by lesson."""
    current_lessons: Collection[str] = ()
    """The lessons that the class submitted in this run."""
    overwrite: bool = False
    """Whether to replace cells that someone else has filled in."""
    maxima: Mapping[str, float] = field(default_factory=dict)
    """The teacher's maximum for a lesson's column, which beats the roster's."""


@dataclass(frozen=True, slots=True)
class ColumnPlan:
    """Where a lesson's points go, and on which scale."""

    column: int | None
    """None for a new column."""
    name: str
    lesson_points: int
    maximum: float | None
    """None if it is unknown."""
    note: str

    def scale(self, points: float) -> float:
        if self.maximum is None or not self.lesson_points:
            return points
        return round(points * self.maximum / self.lesson_points, 2)


@dataclass(slots=True)
class GradebookResult:
    notes: list[str] = field(default_factory=list)
    marks: dict[tuple[int | None, str], str] = field(default_factory=dict)
    """What the gradebook now says, by roster row and lesson."""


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


def lesson_titles() -> dict[str, str]:
    titles = {entry.number: entry.title for entry in read_catalog(find_places().lessons)}
    return titles | {SHIFT_LESSON_NUMBER: SHIFT_TITLE}


def plan_columns(
    roster: Roster,
    lesson_points: Mapping[str, int],
    options: GradebookOptions,
    folder: Path | None,
    titles: Mapping[str, str] | None = None,
) -> dict[str, ColumnPlan]:
    """Find the column and scale for each lesson. Raise RosterError if a column's scale is unclear.

    `lesson_points` has each lesson's maximum, or 0 if only grading will tell. `folder` is the reports folder.
    """
    titles = lesson_titles() if titles is None else titles
    columns = match_lesson_columns(roster, titles, lesson_points, options.columns, options.current_lessons)
    stored_maxima = _read_maxima(folder)
    plans = {}
    for lesson, points in sorted(lesson_points.items()):
        column = columns.matched.get(lesson)
        name = f"{lesson} {titles.get(lesson, 'lesson')}" if column is None else roster.header[column]
        try:
            stated = None if column is None else read_column_maximum(roster, column)
        except ValueError as error:
            if lesson not in (*options.maxima, *stored_maxima):
                raise RosterError(
                    f"The column “{name}” for lesson {lesson} {error}. Change it on the platform and export the "
                    f"roster again, or give the number for a perfect notebook: --out-of {lesson}=NUMBER."
                ) from error
            stated = None
        maximum = options.maxima.get(lesson) or stated or stored_maxima.get(lesson)
        if column is None:
            notes = [f"Lesson {lesson} gets a new column, “{name}”."]
            maximum = maximum or points or None
        else:
            notes = [f"Lesson {lesson} goes into the column “{name}”."]
        notes.append(_describe_scale(lesson, points, maximum))
        if stated and stated != maximum:
            notes.append(f"That maximum is from --out-of. The roster says {format_points(stated)}.")
        if candidates := columns.ambiguous.get(lesson):
            notes.append(
                f"Several columns match it: {', '.join(candidates)}. To use one of them, add --column "
                f"{lesson}=NAME."
            )
        if extras := extra_exercise_ids(lesson):
            notes.append(
                f"Its points include the extras, {', '.join(sorted(extras))}. grades.csv lists them separately."
            )
        plans[lesson] = ColumnPlan(column, name, points, maximum, " ".join(notes))
    return plans


def _describe_scale(lesson: str, points: int, maximum: float | None) -> str:
    if maximum is None:
        out_of = f", out of {points}" if points else ""
        return (
            f"The roster gives no maximum for it, so points are entered as earned{out_of}. "
            f"If it has another maximum, add --out-of {lesson}=NUMBER."
        )
    text = f"Its maximum is {format_points(maximum)}"
    if maximum == points:
        return f"{text}, like the lesson's."
    example = f": {points} of {points} is entered as {format_points(maximum)}" if points else ""
    return f"{text}, so points are scaled{example}."


def write_gradebook(
    path: Path,
    roster: Roster,
    grades: Sequence[FinalGrade],
    titles: Mapping[str, str] | None = None,
    options: GradebookOptions | None = None,
) -> GradebookResult:
    """Write the roster with a column of points for each lesson.

    `titles` maps lesson numbers to titles. Raise OSError or RosterError.
    """
    options = options or GradebookOptions()
    book = _Gradebook(roster, _read_entered_points(path.parent / ENTERED_POINTS_FILE))
    lesson_points = {
        lesson: max(grade.attempt.of for grade in grades if grade.attempt.lesson == lesson)
        for lesson in {grade.attempt.lesson for grade in grades if grade.row is not None}
    }
    # Platforms create an assignment for each new column, so avoid needless ones.
    unassigned = find_rare_lessons(grade.attempt.lesson for grade in grades) - {
        *options.current_lessons,
        *book.entered,
    }
    result = GradebookResult()
    for lesson, plan in plan_columns(roster, lesson_points, options, path.parent, titles).items():
        if plan.column is None and lesson in unassigned:
            result.notes.append(
                f"Lesson {lesson} gets no column, because very few learners submitted it. To add a column, "
                "grade that lesson's files in a separate run."
            )
            continue
        result.notes.append(plan.note)
        column = book.add_column(plan.name) if plan.column is None else plan.column
        book.set_points_possible(column, plan.maximum or plan.lesson_points)
        conflicts = []
        for grade in grades:
            if grade.attempt.lesson != lesson or grade.row is None:
                continue
            mark = format_points(plan.scale(grade.points))
            if kept := book.enter_points(column, grade, plan, overwrite=options.overwrite):
                conflicts.append(f"{grade.student} has {kept} in the gradebook but earned {mark}")
            out_of = f" of {format_points(plan.maximum)}" if plan.maximum else ""
            result.marks[grade.row, lesson] = f"{kept} (kept)" if kept else f"{mark}{out_of}"
        if conflicts:
            result.notes.append(
                f"These existing grades were kept (add --overwrite to replace them): {'; '.join(conflicts)}."
            )
    write_csv(path, [list(map(escape_formula, book.header)), *book.rows], roster.dialect)
    (path.parent / ENTERED_POINTS_FILE).write_text(
        json.dumps(book.entered, indent=1) + "\n", encoding="utf-8"
    )
    if options.maxima:
        maxima = {**_read_maxima(path.parent), **options.maxima}
        (path.parent / MAXIMA_FILE).write_text(json.dumps(maxima, indent=1) + "\n", encoding="utf-8")
    return result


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

    def set_points_possible(self, column: int, points: float) -> None:
        """Enter a lesson's maximum points, if the roster has Canvas's row for them."""
        for row in self._roster.maxima_rows:
            if not self.rows[row][column].strip():
                self.rows[row][column] = format_points(points).replace(".", self._decimal_mark)

    def enter_points(self, column: int, grade: FinalGrade, plan: ColumnPlan, *, overwrite: bool) -> str:
        """Write a learner's points into each of their rows. Return someone else's points if they were kept."""
        assert grade.row is not None
        points, foreign_values = format_points(plan.scale(grade.points)), []
        written = self.entered.setdefault(grade.attempt.lesson, {}).setdefault(
            self._roster.stable_id(grade.row), []
        )
        known_points = set(map(float, written)) or set(map(plan.scale, grade.attempt_points))
        for row in self._roster.rows_of_same_person(grade.row):
            cell = self.rows[row][column]
            if overwrite or self._is_ungraded(row, plan.column) or parse_points(cell) in known_points:
                self.rows[row][column] = points.replace(".", self._decimal_mark)
                written += [points] if points not in written else []
            elif parse_points(cell) != plan.scale(grade.points):
                foreign_values.append(cell.strip())
        return " and ".join(dict.fromkeys(foreign_values))

    def _is_ungraded(self, row: int, column: int | None) -> bool:
        cell = self._roster.cell(row, column)
        if column is None or cell in EMPTY_CELL_VALUES or is_keyword(cell, "ungraded"):
            return True
        # Gradescope and GitHub Classroom export 0 for work that nobody has graded. Only Gradescope has a status.
        status = self._roster.cell(row, self._roster.find_companion_column(column, "status"))
        return (
            parse_points(cell) == 0
            and is_keyword(self.header[column], "points")
            and (not status or is_keyword(status, "ungraded"))
        )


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


def _read_maxima(folder: Path | None) -> dict[str, float]:
    if folder is None or not (path := folder / MAXIMA_FILE).exists():
        return {}
    try:
        return {
            lesson: float(value) for lesson, value in json.loads(path.read_text(encoding="utf-8")).items()
        }
    except (OSError, ValueError, TypeError, AttributeError) as error:
        raise RosterError(
            f"{path} cannot be read ({error}). Remove that file, and give each maximum again with --out-of."
        ) from error


def _read_entered_points(path: Path) -> dict[str, dict[str, list[str]]]:
    try:
        entered: dict[str, dict[str, list[str]]] = json.loads(path.read_text(encoding="utf-8"))
    except (OSError, ValueError):
        return {}
    return entered


def write_csv(path: Path, rows: Iterable[Sequence[str]], dialect: CsvDialect = DEFAULT_DIALECT) -> None:
    path.write_bytes(dialect.encode(rows))

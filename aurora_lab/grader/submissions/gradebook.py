"""Writes learners' points as CSV files for spreadsheets and learning platforms.

`grades.csv` has a row for each exercise, and one for each adjustment to a whole lesson. `gradebook.csv` is the roster
with the marks in the assignment's column, so that the platform can import its own export again. All other cells stay
as they are, even those that look like formulas, and so does a mark that somebody else entered, unless an
adjustment names that learner.
"""

import json
import re
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from enum import StrEnum
from itertools import compress
from pathlib import Path

from aurora_lab.common.atomic_write import write_atomically
from aurora_lab.grader.counting import format_points, is_counted
from aurora_lab.grader.lesson_info import extra_exercise_ids
from aurora_lab.grader.report import join_names
from aurora_lab.grader.submissions.adjustments import ADJUSTMENTS_FILE, EARNED_WORD, Adjustments
from aurora_lab.grader.submissions.assignments import Assignment, Assignments, Mark
from aurora_lab.grader.submissions.column_maxima import parse_points
from aurora_lab.grader.submissions.column_roles import is_keyword
from aurora_lab.grader.submissions.csv_tables import escape_formula, write_csv
from aurora_lab.grader.submissions.gradebook_columns import find_column
from aurora_lab.grader.submissions.migration import INHERITED
from aurora_lab.grader.submissions.roster import Roster
from aurora_lab.grader.submissions.scoring import AssignmentGrade, FinalGrade, sum_grades

EMPTY_CELL_VALUES = ("", "-", "–")
"""How platforms write a missing grade."""
ENTERED_POINTS_FILE = "entered.json"
"""Records the marks that the grader has written to gradebooks, by lesson and learner, the newest last.

In the platform's next export, this distinguishes the grader's own marks from those that someone else entered.
"""


class Note(StrEnum):
    """The start of a message that lists learners."""

    CHANGED = "These marks change"
    KEPT = "These existing grades were kept"
    ZERO = "These learners keep a 0, which the platform may have entered for missing work"
    DEDUCTED = (
        "Canvas has less than was entered for this late work, as its Late policy would cause. That stays"
    )
    INCOMPLETE = (
        "These learners get no mark until each of their notebooks is graded, or has points in "
        f"{ADJUSTMENTS_FILE}"
    )
    LOCKED = "Moodle won't import these marks, because they are locked or overridden there"


EnteredMarks = dict[str, dict[str, list[str]]]
Notes = defaultdict[Note, dict[int, str]]
"""What to say about each learner, by note and row."""


def write_grades_csv(path: Path, grades: Sequence[FinalGrade]) -> None:
    """Write a row for each learner and exercise, with the reasons for adjustments. Raise OSError."""
    rows = [["student", "lesson", "exercise", "points", "tries", "reason", "extra", "counted"]]
    has_extras = has_uncounted = False
    for grade in grades:
        lesson = grade.attempt.lesson
        earned = grade.exercise_points
        reasons = {change.target: change.reason for change in grade.changes}
        entries = [(exercise, points, reasons.get(exercise, "")) for exercise, points in earned.items()]
        entries += [
            (lesson, change.points, change.reason) for change in grade.changes if change.target == lesson
        ]
        for target, points, reason in entries:
            row = [
                grade.learner.name,
                lesson,
                target,
                format_points(points),
                str(grade.attempt_count),
                reason,
            ]
            is_extra = target in extra_exercise_ids(lesson)
            counts = target == lesson or is_counted(target, grade.counted)
            has_extras |= is_extra
            has_uncounted |= not counts
            rows.append([*map(escape_formula, row), "yes" if is_extra else "", "yes" if counts else "no"])
    included_columns = [*[True] * 5, any(grade.changes for grade in grades), has_extras, has_uncounted]
    write_csv(path, [list(compress(row, included_columns)) for row in rows])


def write_gradebook(
    path: Path,
    roster: Roster,
    grades: Sequence[FinalGrade],
    assignments: Assignments,
    lessons: Collection[str],
    *,
    adjustments: Adjustments,
    overwrite: bool = False,
) -> list[str]:
    """Write the roster with the marks for `lessons`, update each assignment's `marks`, and return notes.

    Raise OSError.
    """
    entered_file = path.with_name(ENTERED_POINTS_FILE)
    book = _Gradebook(roster, _read_entered_marks(entered_file), overwrite=overwrite)
    notes: list[str] = []
    columns = [find_column(roster, assignment.column) for assignment in assignments.first_parts()]
    for assignment, column in zip(assignments.first_parts(), columns, strict=True):
        own_grades = {
            row: grade for grade in sum_grades(grades, assignment) if (row := grade.learner.row) is not None
        }
        if assignment.lesson in lessons:
            notes += book.enter_marks(assignment, own_grades, column, adjustments)
        elif assignment.marks:
            # With a separate roster for each assignment, this header may belong to a different assignment.
            is_shared = column == roster.assignment_column or columns.count(column) > 1
            notes += book.compare_marks(assignment, own_grades, None if is_shared else column)
    # Record the marks first. Otherwise, after a crash, they would look as if somebody else had entered them.
    write_atomically(entered_file, json.dumps(book.entered, indent=1) + "\n")
    write_csv(path, [*book.head, *book.rows], roster.dialect)
    return notes


class _Gradebook:
    """A mutable copy of the roster, into which marks are entered."""

    def __init__(self, roster: Roster, entered: EnteredMarks, *, overwrite: bool) -> None:
        self.head = [list(row) for row in roster.head]
        self.rows = [list(row) for row in roster.rows]
        self.entered = entered
        self._roster = roster
        self._overwrite = overwrite
        self._decimal_mark = _detect_decimal_mark(roster)

    def enter_marks(
        self,
        assignment: Assignment,
        grades: Mapping[int, AssignmentGrade],
        column: int | None,
        adjustments: Adjustments,
    ) -> Iterator[str]:
        """Fill in an assignment's column, or a new one, and yield notes. `grades` are by row."""
        target = self._add_column(assignment.column) if column is None else column
        for row in self._roster.maxima_rows:
            if not self._roster.cell(row, column) and grades:
                self._set_cell(row, target, assignment.maximum or max(grade.of for grade in grades.values()))
        # Without a record of the entered marks, the grader may have entered that of any attempt.
        is_unrecorded = assignment.count == INHERITED and assignment.lesson not in self.entered
        assignment.marks = {}
        notes: Notes = defaultdict(dict)
        for row, grade in grades.items():
            if not grade.is_complete:
                notes[Note.INCOMPLETE][row] = grade.learner.name
            elif self._is_locked(row, column) and parse_points(self._roster.cell(row, column)) != grade.mark:
                notes[Note.LOCKED][row] = f"{grade.learner.name} earned {format_points(grade.mark)}"
            else:
                assignment.marks[grade.learner.name] = self._enter_mark(
                    grade, row, (column, target), notes, is_unrecorded=is_unrecorded
                )
        for note, items in notes.items():
            yield f"{note}: {'; '.join(items.values())}."
            if note in (Note.ZERO, Note.KEPT):
                learners = [grades[row].learner for row in items]
                lines = adjustments.format_rows(learners, self._roster, assignment, EARNED_WORD)
                yield f"To enter what a learner earned instead, add their line to {lines}"
        if unfounded := self._find_marks_without_grades(assignment, grades, column):
            yield (
                f"These learners have a mark from an earlier run, but nothing that counts for "
                f"{assignment.label}. Correct it on the platform: {join_names(unfounded)}."
            )

    def _enter_mark(
        self,
        grade: AssignmentGrade,
        first_row: int,
        columns: tuple[int | None, int],
        notes: Notes,
        *,
        is_unrecorded: bool,
    ) -> Mark:
        """Write a learner's cells, add to `notes`, and return the mark. `columns` are the roster's and the copy's."""
        column, target = columns
        text = format_points(grade.mark)
        history = self._history(grade.assignment, first_row, column)
        own_values = set(map(float, history))
        if is_unrecorded:
            own_values = {
                grade.assignment.scale(points, grade.of) for points in grade.parts[0].attempt_points
            }
        mark = Mark(text, learner_id=self._roster.lasting_id(first_row))
        for row in self._roster.rows_of_same_person(first_row):
            cell = self._roster.cell(row, column)
            value = parse_points(cell)
            is_ungraded = self._is_ungraded(row, column)
            is_ours = self._overwrite or is_ungraded or value in own_values or grade.replaces(value)
            if is_ours:
                history[:] = [*(old for old in history if old != text), text]
            if value == grade.mark:
                continue
            if is_ours:
                self._set_cell(row, target, grade.mark)
                if not is_ungraded:
                    notes[Note.CHANGED][first_row] = f"{grade.learner.name} from {cell} to {text}"
            else:
                mark = self._kept_mark(grade, row, cell, history)
                note = Note.DEDUCTED if mark.before_deduction else Note.ZERO if value == 0 else Note.KEPT
                notes[note][first_row] = f"{grade.learner.name} has {cell} in the gradebook but earned {text}"
        return mark

    def compare_marks(
        self, assignment: Assignment, grades: Mapping[int, AssignmentGrade], column: int | None
    ) -> Iterator[str]:
        """Read the roster's marks for an assignment outside this run, and yield a note if some are out of date."""
        outdated = []
        names = {grade.learner.name for grade in grades.values()}
        old_names = {mark.learner_id: name for name, mark in assignment.marks.items() if name not in names}
        for row, grade in grades.items():
            learner_id = self._roster.lasting_id(row)
            if learner_id in old_names and grade.learner.name not in assignment.marks:
                assignment.marks[grade.learner.name] = assignment.marks.pop(old_names.pop(learner_id))
            mark = assignment.marks.get(grade.learner.name, Mark(""))
            if column is not None:
                cell = self._roster.cell(row, column)
                history = self._history(assignment, row, column)
                own_values = {grade.mark, *map(float, history)}
                mark = Mark(cell)
                if not self._is_ungraded(row, column) and parse_points(cell) not in own_values:
                    mark = assignment.marks[grade.learner.name] = self._kept_mark(grade, row, cell, history)
            value = parse_points(mark.before_deduction or mark.value)
            if grade.is_complete and value != grade.mark and (not mark.is_kept or grade.replaces(value)):
                outdated.append(grade.learner.name)
        if outdated:
            yield (
                f"The marks for {assignment.label} are missing or out of date for: {join_names(outdated)}. "
                f"This run doesn't write them. To do that, grade with --lesson {','.join(assignment.lessons)}, "
                "that assignment's roster, and neither a download nor --column."
            )

    def _kept_mark(self, grade: AssignmentGrade, row: int, cell: str, history: Sequence[str]) -> Mark:
        """Return the roster's mark, noting any late penalty, which Canvas would deduct again from a changed mark."""
        value = parse_points(cell)
        earned = format_points(grade.mark)
        is_deducted = (
            self._roster.is_canvas_gradebook
            and grade.has_late_attempt
            and earned in history[-1:]
            and 0 < (value or 0) < grade.mark
        )
        return Mark(
            cell if value is None else format_points(value),
            is_kept=True,
            learner_id=self._roster.lasting_id(row),
            before_deduction=earned if is_deducted else "",
        )

    def _history(self, assignment: Assignment, row: int, column: int | None) -> list[str]:
        """Return the marks that the grader has entered for a learner, as a list to modify.

        Older marks are forgotten once the platform has the newest one. If one reappears, a person has entered it.
        """
        learner = self._roster.stable_id(row)
        history = self.entered.setdefault(assignment.lesson, {}).setdefault(learner, [])
        for lesson in assignment.lessons[1:]:  # each may have been a separate assignment before
            history[:0] = self.entered.get(lesson, {}).pop(learner, [])
        if history and parse_points(self._roster.cell(row, column)) == float(history[-1]):
            del history[:-1]
        return history

    def _find_marks_without_grades(
        self, assignment: Assignment, graded_rows: Collection[int], column: int | None
    ) -> list[str]:
        entered = self.entered.get(assignment.lesson, {})
        return [
            self._roster.display_name(row)
            for row in self._roster.person_rows()
            if row not in graded_rows
            and parse_points(self._roster.cell(row, column))
            in set(map(float, entered.get(self._roster.stable_id(row), ())))
        ]

    def _add_column(self, name: str) -> int:
        """Append a column, before Brightspace's end-of-line column if there is one, and return its index."""
        table = [self.head[-1], *self.rows]
        width = max(map(len, table))
        for row in table:
            row.extend([""] * (width - len(row)))
        index = width - self._roster.is_brightspace
        for row in table:
            row.insert(index, name if row is table[0] else "")
        return index

    def _set_cell(self, row: int, column: int, value: float) -> None:
        self.rows[row] += [""] * (column + 1 - len(self.rows[row]))
        self.rows[row][column] = format_points(value).replace(".", self._decimal_mark)

    def _is_locked(self, row: int, column: int | None) -> bool:
        editable = None if column is None else self._roster.find_companion_column(column, "editable")
        return is_keyword(self._roster.cell(row, editable), "no")

    def _is_ungraded(self, row: int, column: int | None) -> bool:
        cell = self._roster.cell(row, column)
        if column is None or cell in EMPTY_CELL_VALUES or is_keyword(cell, "ungraded"):
            return True
        if (
            self._roster.is_blackboard
            and re.fullmatch(r"[^\d/]{3,}", cell)
            and not is_keyword(cell, "excused")
        ):
            # Blackboard translates "Needs Grading". A single word may be an exemption, unless most learners have it.
            cells = [self._roster.cell(other, column) for other in self._roster.person_rows()]
            return " " in cell or 2 * cells.count(cell) > len(cells)
        # Gradescope and GitHub Classroom export 0 for work that nobody has graded. Only Gradescope has a status.
        status = self._roster.cell(row, self._roster.find_companion_column(column, "status"))
        return (
            parse_points(cell) == 0
            and is_keyword(self._roster.header[column], "points")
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


def _read_entered_marks(path: Path) -> EnteredMarks:
    try:
        entered: EnteredMarks = json.loads(path.read_text(encoding="utf-8"))
    except OSError, ValueError:
        return {}
    return entered

"""Reads `adjustments.csv`, in which a teacher overrides points and gives a reason for each change.

    learner      exercise   points      reason
    Ann Smith    05.4       2           Her answer is right, too.
    Ann Smith    05         5           Explained it in person.
    Cy Fox       Week 1     17 of 20    Handed in on paper.
    Di Wu        Week 1     earned      Replaces the 0 for missing work.
    Bo Lee       05         on time     Was ill until Monday.
    everybody    05.6       1           The question was unclear.
    late                    50%         Half the points for late work.

Points replace those earned, and are scaled to the gradebook's column like them. If rows conflict, a row for one learner
beats a row for everybody. Next, a row for one lesson beats a row for all lessons. Otherwise the later row wins.
A learner's `earned` changes no points: it enters what the other rows give, such as a curve or a penalty.
"""

import csv
import re
from collections import defaultdict
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from difflib import get_close_matches
from functools import cached_property
from io import StringIO
from itertools import chain, zip_longest
from operator import attrgetter
from pathlib import Path
from textwrap import indent

from aurora_lab.course.shift.record import SHIFT_LESSON_NUMBER
from aurora_lab.grader.counting import format_points, sum_counted
from aurora_lab.grader.lesson_info import SHIFT_POINTS, max_points_by_exercise
from aurora_lab.grader.submissions.assignments import Assignment, Assignments
from aurora_lab.grader.submissions.column_roles import KEYWORDS, detect_column_roles, normalize_text
from aurora_lab.grader.submissions.csv_tables import (
    EXTRA_CELLS_MESSAGE,
    CsvTable,
    TableError,
    escape_formula,
    read_csv_table,
)
from aurora_lab.grader.submissions.gradebook_columns import visible_name
from aurora_lab.grader.submissions.learners import Learner, LearnerIndex
from aurora_lab.grader.submissions.roster import Roster, Submitter

ADJUSTMENTS_FILE = "adjustments.csv"
DEFAULT_HEADER = ("learner", "exercise", "points", "reason")
EVERYBODY_WORDS = frozenset({"everybody", "everyone", "all"})
LATE_WORD = "late"
LATE_WITHOUT_POLICY = "late without policy"
"""Like LATE_WORD, but confirms that Canvas's own Late policy is off."""
EARNED_WORD = "earned"
NUMBER_PATTERN = re.compile(
    rf"(?!00)(?P<value>\d+(?:[.,]\d+)?)\s?(?:(?P<percent>%)(?P<earned>\s*of {EARNED_WORD})?)?", re.IGNORECASE
)
"""Matches points, but not `00`, which is a lesson number that a stray comma has moved to the wrong column."""
SPLIT_NUMBER_PATTERN = re.compile(
    r"(?i).*\d,(?:[\d.]*\d|earned) ?(?:%(?: of earned)?|(?:/|of|out of|von|sur|de) ?\d+|points?|punkte?)?"
)
"""Matches the points cell joined to the next cell, if a decimal comma may have split or shifted the points."""
JOINED_ROW_PATTERN = re.compile(
    r"(?im)^(?! ?\d$).*\n ?(?!0\d)"
    r"(?:earned|on time|(?:MARK|\d+(?:[.,]\d+)?) ?(?:%(?: of earned)?|(?:/|of|out of|von|sur|de) ?[\d.,]+)?) *$"
)
"""Finds an exercise and its points in cells, one per line. Lists such as `1, 2, 3` or `05.4, 05.5` don't match."""
ON_TIME_WORDS = frozenset({"ontime", "intime", "extension"})
MONTHS = (
    *("jan", "feb", "mar mrz mär", "apr", "may mai", "jun"),
    *("jul", "aug", "sep", "oct okt", "nov", "dec dez"),
)
"""Month abbreviations in English and German. In some languages, Excel turns 05.4 into a date."""
YEAR_SUFFIX_PATTERN = re.compile(r"(?<=\w)[ .-]+20\d\d$")
DAY_MONTH_PATTERN = re.compile(r"\d+(?:\. ?|-)[^\W\d]{3,5}\.?")
"""Matches a day and a month name in any language."""
MARK_PATTERN = re.compile(
    r"(\d+(?:[.,]\d+)?)\s*(?:/|of|out of|von|sur|de)\s*(\d+(?:[.,]\d+)?)", re.IGNORECASE
)


@dataclass(frozen=True, slots=True)
class Adjustment:
    """One row of the adjustments file."""

    line_number: int
    lesson: str = ""
    """Empty for all lessons."""
    exercise: str = ""
    """Empty for the whole lesson."""
    reason: str = ""
    learner: Learner | None = None
    """None for everybody."""
    is_for_late: bool = False
    """Whether it applies only to late work."""
    points: float | None = None
    out_of: float | None = None
    """The scale of `points`, if it isn't the lesson's."""
    fraction: float | None = None
    """The fraction of the earned points to award. If this and `points` are None, late work counts as on time."""
    keeps_points: bool = False
    """Whether the row only replaces the gradebook's mark, and leaves the points to the other rows."""
    is_without_policy: bool = False

    @property
    def is_extension(self) -> bool:
        return self.points is None and self.fraction is None


@dataclass(frozen=True)
class Adjustments:
    entries: Sequence[Adjustment] = ()
    errors: Sequence[str] = ()
    """A message for each invalid row of the file."""
    path: Path = Path(ADJUSTMENTS_FILE)
    header: Sequence[str] = ()
    """Empty if the file doesn't exist yet."""
    separator: str = ","

    @cached_property
    def _by_learner(self) -> dict[object, list[Adjustment]]:
        index: dict[object, list[Adjustment]] = defaultdict(list)
        for entry in self.entries:
            index[entry.learner.key if entry.learner else None].append(entry)
        return index

    def applying_to(self, learner: Learner, lesson: str) -> list[Adjustment]:
        """Return the adjustments for a learner and lesson, with the highest priority last."""
        entries = self._by_learner[None] + self._by_learner[learner.key]
        matches = [entry for entry in entries if entry.lesson in ("", lesson)]
        return sorted(matches, key=lambda entry: (entry.learner is not None, entry.lesson, entry.line_number))

    def format_rows(
        self, learners: Iterable[Learner], roster: Roster, assignment: Assignment, points: str
    ) -> str:
        """Return the file's path and a line to paste for each learner, in the file's own columns and separator."""
        columns = _name_columns(self.header or DEFAULT_HEADER)
        remark = "" if self.header else ", a new file that starts with this header"
        if "exercise" not in columns:
            columns.append("exercise")
            remark = f", and `{self.separator}exercise` to the end of its header"
        text = StringIO()
        writer = csv.writer(text, delimiter=self.separator, lineterminator="\n")
        if not self.header:
            writer.writerow(columns)
        for learner in learners:
            name = learner.name
            if learner.row is not None and roster.find_row(Submitter(name, name)) != learner.row:
                name = roster.lasting_id(learner.row)
            cells = {"learner": name, "exercise": _name_assignment(assignment, roster), "points": points}
            writer.writerow(escape_formula(cells.pop(column, "")) for column in columns)
        return f"{self.path}{remark}:\n{indent(text.getvalue(), '  ')}".rstrip()

    def describe_unused_columns(self) -> list[str]:
        return [
            f"{self.path}: the column “{name}” is ignored. Only learner, exercise, points and reason are read."
            for name, column in zip(self.header, _name_columns(self.header), strict=True)
            if name and not column
        ]


def _name_assignment(assignment: Assignment, roster: Roster) -> str:
    """Return the name of the assignment's column if it is unique, or else the assignment's lessons."""
    name = visible_name(assignment.column)
    if roster.assignment_column is None and name != assignment.column:
        is_unique = [*map(visible_name, roster.header)].count(name) == 1
        if is_unique and re.search(r"[^\W\d]", name):  # without a letter, it would be read as a lesson
            return name
    return "+".join(assignment.lessons)


def read_adjustments(path: Path, learners: LearnerIndex, assignments: Assignments) -> Adjustments:
    """Parse an adjustments file, collecting an error for each invalid row. Raise TableError if it is unreadable."""
    if not path.exists():
        return Adjustments(path=path)
    table = read_csv_table(path, lambda lines: len(set(_name_columns(lines[0])) - {""}))
    if table is None or not {"learner", "points"} <= set(_name_columns(table.header)):
        raise TableError(
            f"{path} has no header line. Add this one at the top: learner,exercise,points,reason"
        )
    parser = _RowParser(learners, assignments, table)
    by_subject = {}
    errors = []
    for number, cells in enumerate(table.head, 1 + table.dialect.has_separator_line):
        with suppress(ValueError):  # a title, or the header itself
            parser.parse(number, cells)
            errors.append(f"{path}, line {number}: the row is above the header. Move it below.")
    for number, cells in table.rows:
        if [*map(str.strip, cells)] == table.header:  # pasted again with more rows
            continue
        try:
            entries = parser.parse(number, cells)
        except ValueError as error:
            errors.append(f"{path}, line {number}: {error}")
        else:
            # Of two rows for the same learner and lessons, the later one wins, even if it is `earned`.
            subject = tuple(
                map(attrgetter("learner", "lesson", "exercise", "is_for_late", "is_extension"), entries)
            )
            by_subject[subject] = entries
    return Adjustments([*chain(*by_subject.values())], errors, path, table.header, table.dialect.separator)


def _name_columns(header: Sequence[str]) -> list[str]:
    """Return each column's name in DEFAULT_HEADER, or "" for an unknown column."""
    names = {word: column for column, words in KEYWORDS["adjustments"].items() for word in words.split()}
    return [
        "learner" if role else names.get(normalize_text(name), "")
        for name, role in zip(header, detect_column_roles(header), strict=True)
    ]


def _cells_by_column(table: CsvTable, row: Sequence[str]) -> dict[str, str]:
    """Raise ValueError if a cell would be lost, or if a decimal comma may have split the points."""
    separator = table.dialect.separator
    columns = _name_columns(table.header)
    start = columns.index("points")
    number = separator.join(map(str.strip, row[start : start + 2]))
    may_be_split = len(row) > len(columns) or columns[start + 1 : start + 2] in (["reason"], [""])
    if may_be_split and SPLIT_NUMBER_PATTERN.fullmatch(number) and "," not in row[start]:
        raise ValueError(
            f"“{number}” may be one number or two cells. Write decimals and exercises with a point, as in 0.5 and "
            "05.4, and the reason in words."
        )
    # A line that is appended to a file without a final newline starts in the last cell of the row before it.
    if JOINED_ROW_PATTERN.search("\n".join(row[len(columns) - (start < 2) :])):
        raise ValueError(
            "this looks like two rows on one line. Start a new line for the second, or put the reason in quotes."
        )
    cells = dict.fromkeys(DEFAULT_HEADER, "")
    previous = ""
    for name, column, cell in zip_longest(table.header, columns, row, fillvalue=""):
        if name:
            previous = column
        if not cell.strip():
            continue
        if column:
            cells[column] = f"{cells[column]} {cell}".strip()
        elif previous == "reason":  # the rest of a reason that has no quotes
            cells[previous] += separator + cell
        elif not name:
            raise ValueError(EXTRA_CELLS_MESSAGE.format(separator))
        elif "exercise" not in columns:  # the row would apply to the whole term
            raise ValueError(f"the column “{name}” is unknown. Call it `exercise` or `reason`.")
    return cells


@dataclass(frozen=True, slots=True)
class _RowParser:
    """Its methods raise ValueError with the reason if a row is invalid."""

    learners: LearnerIndex
    assignments: Assignments
    table: CsvTable

    def parse(self, line_number: int, row: Sequence[str]) -> list[Adjustment]:
        """Return an adjustment for each lesson that the row concerns."""
        name = ",".join(row[:2])
        is_one_column = _name_columns(self.table.header)[1] != "learner"
        if is_one_column and re.match(r"[^,@]+, ?[^\W\d][^,]*$", name) and self.learners.find(name):
            raise ValueError(f'a comma has split the name. Put it in quotes: "{name}".')
        cells = _cells_by_column(self.table, row)
        learner = normalize_text(cells["learner"])
        points = cells["points"]
        lessons, exercise = self._parse_target(cells["exercise"])
        is_without_policy = learner == normalize_text(LATE_WITHOUT_POLICY)
        is_for_late = is_without_policy or learner == LATE_WORD
        adjustment = Adjustment(
            line_number,
            lessons[0],
            exercise,
            cells["reason"],
            is_for_late=is_for_late,
            is_without_policy=is_without_policy,
        )
        if not is_for_late and learner not in EVERYBODY_WORDS:
            adjustment = replace(
                adjustment, learner=_resolve_learner(cells["learner"], self.learners, self.table)
            )
        adjustment = _with_points(adjustment, points)
        if is_for_late and adjustment.exercise:
            raise ValueError(f"only a whole lesson can be late. Write {lessons[0]} instead of {exercise}.")
        if adjustment.points is not None and not adjustment.lesson:
            raise ValueError("the row has points, but names no exercise or lesson.")
        self._validate_scope(adjustment, lessons, points)
        if not self.assignments.accepts_unclear_rows:
            self._validate_meaning(adjustment, learner, points)
        if len(lessons) == 1 and (adjustment.is_extension or (is_for_late and adjustment.points is None)):
            lessons = self.assignments.get(lessons[0]).lessons  # they are handed in together
        return [replace(adjustment, lesson=lesson) for lesson in lessons]

    def _parse_target(self, text: str) -> tuple[list[str], str]:
        """Return the lessons and the exercise that a cell names. The lesson is "" for all."""
        columns = {
            item.lesson: visible_name(item.column) for item in self.assignments.first_parts() if item.column
        }
        if re.search(r"[^\W\d]", text):
            name = normalize_text(visible_name(text))
            named = [lesson for lesson, column in columns.items() if normalize_text(column) == name]
            if len(named) > 1:
                raise ValueError(
                    f"several assignments have a column “{text}”. Write the lesson, such as {named[0]}."
                )
            if named:
                return self.assignments.get(named[0]).lessons, ""
            if columns and not self.assignments.accepts_unclear_rows:
                _reject_unknown_assignment(text, [*columns.values()])
        targets = [_parse_exercise_id(part.strip()) for part in text.split("+")]
        if len(targets) > 1 and any(exercise or not lesson for lesson, exercise in targets):
            raise ValueError(
                f"“{text}” isn't a list of lessons, such as 05+06. Write a row for each exercise."
            )
        return sorted({lesson for lesson, _ in targets}), targets[0][1]

    def _validate_scope(self, adjustment: Adjustment, lessons: Sequence[str], points: str) -> None:
        """Keep a mark for the whole assignment from being taken for one lesson's points, and the reverse."""
        assignment = self.assignments.get(adjustment.lesson)
        if len(lessons) > 1 and adjustment.points and not adjustment.out_of:
            raise ValueError(
                f"“{points}” may be points or the mark. For several lessons, add the maximum: "
                f"`{points} of {self.assignments.format_maximum(lessons)}`."
            )
        is_part = len(lessons) == 1 and assignment.joint_lessons
        if is_part and adjustment.out_of and adjustment.out_of not in self._find_maxima(adjustment.lesson):
            raise ValueError(
                f"{assignment.label} have one mark. To set it, write "
                f"`{_name_assignment(assignment, self.learners.roster)}` instead of {adjustment.lesson}."
            )

    def _validate_meaning(self, adjustment: Adjustment, learner: str, points: str) -> None:
        if learner == LATE_WORD and not adjustment.is_extension and self.learners.roster.is_canvas_gradebook:
            raise ValueError(
                "Canvas deducts its own Late policy from imported marks, and its export doesn't show whether that is "
                f"on. If it is, remove this row. If not, write `{LATE_WITHOUT_POLICY}` instead of `{LATE_WORD}`."
            )
        number = NUMBER_PATTERN.fullmatch(points)
        if number and adjustment.fraction and not (number["earned"] or adjustment.is_for_late):
            share = (
                "the points"
                if adjustment.exercise or adjustment.fraction > 1
                else f"`{number['value']} of 100`"
            )
            raise ValueError(
                f"“{points}” may be a share of the maximum, or of what was earned. Write {share}, or "
                f"`{points} of {EARNED_WORD}`."
            )
        if adjustment.points is None:
            return
        maximum = (
            adjustment.out_of
            or max_points_by_exercise(adjustment.lesson).get(adjustment.exercise)
            or max(self._find_maxima(adjustment.lesson))
        )
        if adjustment.points > maximum:
            is_mark = adjustment.exercise or adjustment.out_of
            raise ValueError(
                f"“{points}” is more than the maximum of {format_points(maximum)}. "
                + (
                    "Enter extra credit on the platform."
                    if is_mark
                    else "Write a mark with its maximum: `17 of 20`."
                )
            )

    def _find_maxima(self, lesson: str) -> set[float]:
        """Return the points that count in each edition of a lesson that was handed in, and in the current edition."""
        if lesson == SHIFT_LESSON_NUMBER:
            return {SHIFT_POINTS}
        cores = {tuple(item.core) for item in self.learners.submissions if item.lesson == lesson}
        assignment = self.assignments.get(lesson)
        return {
            sum_counted(max_points_by_exercise(lesson), assignment.counted_in(core)) for core in {(), *cores}
        }


def _reject_unknown_assignment(text: str, names: Sequence[str]) -> None:
    """Keep `Week 2` from being read as lesson 02 before that week has been graded, or if it is misspelled."""
    words = re.findall(r"[^\W\d]+", text.partition(".")[0] if re.search(r"\d[.,]\d", text) is None else "")
    known = {*KEYWORDS["adjustments"]["exercise"].split(), *KEYWORDS["gradebook"]["lesson"].split(), "all"}
    if words and not text[0].isdecimal() and re.search(r"\d", text) and normalize_text(words[0]) not in known:
        raise ValueError(
            f"no assignment called “{text}” has been graded. Write one of {', '.join(dict.fromkeys(names))}, or a "
            "lesson such as 05."
        )


def _with_points(adjustment: Adjustment, text: str) -> Adjustment:
    """Parse the points cell into a copy of the adjustment. Raise ValueError."""
    if match := NUMBER_PATTERN.fullmatch(text):
        value = float(match["value"].replace(",", "."))
        # 0 without a lesson means 0% of every lesson.
        if match["percent"] or not (value or adjustment.lesson):
            return replace(adjustment, fraction=value / 100)
        return replace(adjustment, points=value)
    if mark := MARK_PATTERN.fullmatch(text):
        value, out_of = (float(number.replace(",", ".")) for number in mark.groups())
        if adjustment.exercise or not out_of:
            raise ValueError(f"“{text}” must be for a whole lesson, and have a maximum above 0.")
        return replace(adjustment, points=value, out_of=out_of)
    if normalize_text(text) == EARNED_WORD:
        return replace(
            adjustment, fraction=1, keeps_points=bool(adjustment.learner) and not adjustment.exercise
        )
    if normalize_text(text) in ON_TIME_WORDS:
        return replace(adjustment, exercise="")  # lateness applies to a whole lesson
    raise ValueError(
        f"“{text}” is not a number of points, a mark such as 17 of 20, `{EARNED_WORD}`, `50% of {EARNED_WORD}` or "
        "`on time`. Points replace those earned and aren't added or subtracted, so write the new total."
    )


def _resolve_learner(text: str, learners: LearnerIndex, table: CsvTable) -> Learner:
    if not text:
        raise ValueError("the row names no learner. For the whole class, write `everybody`.")
    matches = learners.find(text)
    if len(matches) == 1:
        return matches[0]
    if matches:
        raise ValueError(
            f"{text} may be {' or '.join(learner.name for learner in matches)}. Use an id or an email address instead."
        )
    suggestions = get_close_matches(text, learners.all_names(), 1)
    raise ValueError(
        f"no learner is named {text}.{f' Did you mean {suggestions[0]}?' if suggestions else ''}"
        f"{table.dialect.describe_encoding('this file')}{learners.roster.encoding_hint}"
    )


def _parse_exercise_id(text: str) -> tuple[str, str]:
    """Return the lesson and the exercise that a cell names. Either may be empty."""
    if not text or normalize_text(text) == "all":
        return "", ""
    without_year = YEAR_SUFFIX_PATTERN.sub("", text)
    match = re.search(r"(?<!\d)(\d{1,2})(?!\d)(?:[.,]0?(\d{1,2})(?!\d))?", without_year)
    if match is None:
        raise ValueError(f"“{text}” names no exercise. Write an exercise as 05.4, or a lesson as 05.")
    lesson = match[1].zfill(2)
    exercise = match[2]
    if date := re.search(r"\d[. -]+([^\W\d]{3})", without_year):
        exercise = next(
            (str(month_number) for month_number, month in enumerate(MONTHS, 1) if date[1].lower() in month),
            exercise,
        )
    remainder = f"{without_year[: match.start()]} {without_year[match.end() :]}"
    if re.search(r"(?<![^\W\d_])\d", remainder) or (
        exercise is None and DAY_MONTH_PATTERN.fullmatch(without_year)
    ):
        raise ValueError(
            f"“{text}” may be a date, or several exercises. Write a single exercise, such as `exercise 05.4`."
        )
    exercises = max_points_by_exercise(lesson)
    if not exercises and lesson != SHIFT_LESSON_NUMBER:
        raise ValueError(f"there is no lesson {lesson}.")
    if exercise is None:
        return lesson, ""
    if match[1] != lesson and f"{lesson}.{exercise}0" in exercises:
        raise ValueError(
            f"“{text}” may be {lesson}.{exercise} or {lesson}.{exercise}0, because spreadsheets drop zeros. "
            f"Write `exercise {lesson}.{exercise}` or `exercise {lesson}.{exercise}0`."
        )
    if f"{lesson}.{exercise}" not in exercises:
        raise ValueError(
            f"lesson {lesson} has no exercise {lesson}.{exercise}. It has {', '.join(exercises)}."
        )
    return lesson, f"{lesson}.{exercise}"

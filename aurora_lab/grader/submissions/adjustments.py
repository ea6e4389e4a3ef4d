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
"""

from __future__ import annotations

import csv
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from difflib import get_close_matches
from io import StringIO
from pathlib import Path

from aurora_lab.grader.counting import format_points, sum_counted
from aurora_lab.grader.lesson_info import max_points_by_exercise
from aurora_lab.grader.submissions.assignments import Assignment, Assignments
from aurora_lab.grader.submissions.column_roles import KEYWORDS, detect_column_roles, normalize_text
from aurora_lab.grader.submissions.csv_tables import CsvTable, TableError, read_csv_table
from aurora_lab.grader.submissions.gradebook_columns import visible_name
from aurora_lab.grader.submissions.learners import Learner, LearnerIndex
from aurora_lab.grader.submissions.roster import Roster, Submitter

ADJUSTMENTS_FILE = "adjustments.csv"
EVERYBODY_WORDS = frozenset({"everybody", "everyone", "all"})
LATE_WORD = "late"
LATE_WITHOUT_POLICY = "late without policy"
"""Like LATE_WORD, and says that Canvas deducts nothing itself."""
EARNED_WORD = "earned"
NUMBER_PATTERN = re.compile(
    rf"(?P<value>\d+(?:[.,]\d+)?)\s?(?:(?P<percent>%)(?P<earned>\s*of {EARNED_WORD})?)?", re.IGNORECASE
)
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

    @property
    def is_extension(self) -> bool:
        return self.points is None and self.fraction is None


@dataclass(frozen=True, slots=True)
class Adjustments:
    entries: Sequence[Adjustment] = ()
    errors: Sequence[str] = ()
    """A message for each invalid row of the file."""

    def applying_to(self, learner: Learner, lesson: str) -> list[Adjustment]:
        """Return the adjustments for a learner and lesson, with the highest priority last."""
        matches = [
            entry
            for entry in self.entries
            if entry.lesson in ("", lesson) and (entry.learner is None or entry.learner.key == learner.key)
        ]
        return sorted(matches, key=lambda entry: (entry.learner is not None, entry.lesson, entry.line_number))


def format_row(roster: Roster, row: int, assignment: Assignment, points: str) -> str:
    """Return a line of the file that concerns only this learner and this assignment."""
    name = roster.display_name(row)
    learner = name if roster.find_row(Submitter(name, name)) == row else roster.lasting_id(row)
    line = StringIO()
    csv.writer(line).writerow([learner, _name_assignment(assignment, roster), points, ""])
    return line.getvalue().strip()


def _name_assignment(assignment: Assignment, roster: Roster) -> str:
    """Return the column's name if that is sure to tell the assignment from all others, or else its lessons."""
    name = visible_name(assignment.column)
    if roster.assignment_column is None and name != assignment.column:
        is_unique = [*map(visible_name, roster.header)].count(name) == 1
        if is_unique and re.search(r"[^\W\d]", name):  # without a letter, it would be read as a lesson
            return name
    return "+".join(assignment.lessons)


def read_adjustments(path: Path, learners: LearnerIndex, assignments: Assignments) -> Adjustments:
    """Parse an adjustments file, collecting an error for each invalid row. Raise TableError if it is unreadable."""
    table = read_csv_table(path, lambda lines: len(_find_columns(lines[0])))
    if table is None or not {"learner", "points"} <= set(_find_columns(table.header)):
        raise TableError(
            f"{path} has no header line. Add this one at the top: learner,exercise,points,reason"
        )
    parser = _RowParser(learners, assignments)
    lines = []
    errors = []
    for number, cells in table.rows:
        try:
            lines += parser.parse(number, _cells_by_column(table, cells))
        except ValueError as error:
            errors.append(f"{path}, line {number}: {error}")
    return Adjustments(lines, errors)


def _find_columns(header: Sequence[str]) -> dict[str, list[int]]:
    """Return the indexes of the learner, exercise, points and reason columns."""
    columns: dict[str, list[int]] = {}
    for number, role in enumerate(detect_column_roles(header)):
        name = normalize_text(header[number])
        for column, words in KEYWORDS["adjustments"].items():
            if name in words.split():
                columns.setdefault(column, []).append(number)
        if role is not None:
            columns.setdefault("learner", []).append(number)
    return columns


def _cells_by_column(table: CsvTable, cells: Sequence[str]) -> dict[str, str]:
    return {
        column: " ".join(cells[number].strip() for number in numbers if number < len(cells)).strip()
        for column, numbers in _find_columns(table.header).items()
    }


@dataclass(frozen=True, slots=True)
class _RowParser:
    """Its methods raise ValueError with the reason if a row is invalid."""

    learners: LearnerIndex
    assignments: Assignments

    def parse(self, line_number: int, cells: Mapping[str, str]) -> list[Adjustment]:
        """Return an adjustment for each lesson that the row concerns."""
        learner = normalize_text(cells["learner"])
        points = cells["points"]
        lessons, exercise = self._parse_target(cells.get("exercise", ""))
        is_for_late = learner in (LATE_WORD, normalize_text(LATE_WITHOUT_POLICY))
        adjustment = Adjustment(
            line_number, lessons[0], exercise, cells.get("reason", ""), is_for_late=is_for_late
        )
        if not is_for_late and learner not in EVERYBODY_WORDS:
            adjustment = replace(adjustment, learner=_resolve_learner(cells["learner"], self.learners))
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
                f"`{points} of {format_points(assignment.maximum or 20)}`."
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
            share = "the points" if adjustment.exercise else f"`{number['value']} of 100`"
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
        """Return the points that count in each edition of a lesson that was handed in, and in today's."""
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
    """Return the adjustment with what its cell for points says. Raise ValueError."""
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
        return replace(adjustment, fraction=1)
    if normalize_text(text) in ON_TIME_WORDS:
        return replace(adjustment, exercise="")  # lateness applies to a whole lesson
    raise ValueError(
        f"“{text}” is not a number of points, a mark such as 17 of 20, `{EARNED_WORD}`, `50% of {EARNED_WORD}` or "
        "`on time`."
    )


def _resolve_learner(text: str, learners: LearnerIndex) -> Learner:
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
    if not exercises:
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

"""Reads `adjustments.csv`, in which a teacher overrides points and gives a reason for each change.

    learner      exercise   points      reason
    Ann Smith    05.4       2           Her answer is right, too.
    Ann Smith    05         5           Explained it in person.
    Cy Fox       05         17 of 20    Handed in on paper.
    Bo Lee       05         on time     Was ill until Monday.
    everybody    05.6       1           The question was unclear.
    late                    50%         Half the points for late work.

Points replace those earned, and are scaled to the gradebook's column like them. If rows conflict, a row for one learner
beats a row for everybody. Next, a row for one lesson beats a row for all lessons. Otherwise the later row wins.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from difflib import get_close_matches
from pathlib import Path

from aurora_lab.grader.submissions.column_roles import KEYWORDS, detect_column_roles, normalize_text
from aurora_lab.grader.submissions.csv_tables import CsvTable, TableError, read_csv_table
from aurora_lab.grader.submissions.learners import Learner, LearnerIndex

ADJUSTMENTS_FILE = "adjustments.csv"
EVERYBODY_WORDS = frozenset({"everybody", "everyone", "all"})
LATE_WORD = "late"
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
MaxPointsLookup = Callable[[str], Mapping[str, int]]
"""Returns the maximum points of a lesson's exercises, or {} for an unknown lesson."""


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


def read_adjustments(path: Path, learners: LearnerIndex, get_max_points: MaxPointsLookup) -> Adjustments:
    """Parse an adjustments file, collecting an error for each invalid row. Raise TableError if it is unreadable."""
    table = read_csv_table(path, lambda lines: len(_find_columns(lines[0])))
    if table is None or not {"learner", "points"} <= set(_find_columns(table.header)):
        raise TableError(
            f"{path} has no header line. Add this one at the top: learner,exercise,points,reason"
        )
    lines = []
    errors = []
    for number, cells in table.rows:
        try:
            lines.append(
                replace(
                    _parse_adjustment(_cells_by_column(table, cells), learners, get_max_points),
                    line_number=number,
                )
            )
        except ValueError as error:
            errors.append(f"{path}, line {number}: {error}")
    return Adjustments(lines, errors)


def _find_columns(header: Sequence[str]) -> dict[str, list[int]]:
    """Return the indexes of the learner, exercise, points and reason columns."""
    columns: dict[str, list[int]] = {}
    for number, (name, role) in enumerate(
        zip(map(normalize_text, header), detect_column_roles(header), strict=True)
    ):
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


def _parse_adjustment(
    cells: Mapping[str, str], learners: LearnerIndex, get_max_points: MaxPointsLookup
) -> Adjustment:
    """Parse one row. Raise ValueError with the reason if it is invalid."""
    learner_text = cells.get("learner", "")
    reason = cells.get("reason", "")
    lesson, exercise = _parse_exercise_id(cells.get("exercise", ""), get_max_points)
    adjustment = Adjustment(
        0, lesson, exercise, reason, is_for_late=normalize_text(learner_text) == LATE_WORD
    )
    if not adjustment.is_for_late and normalize_text(learner_text) not in EVERYBODY_WORDS:
        adjustment = replace(adjustment, learner=_resolve_learner(learner_text, learners))
    points = cells.get("points", "")
    match = re.fullmatch(r"(\d+(?:[.,]\d+)?)\s?(%?)", points)
    if match:
        value = float(match[1].replace(",", "."))
        is_fraction = match[2] or not (value or lesson)  # 0 without a lesson means 0% of every lesson
        adjustment = (
            replace(adjustment, fraction=value / 100) if is_fraction else replace(adjustment, points=value)
        )
    elif mark := MARK_PATTERN.fullmatch(points):
        value, out_of = (float(number.replace(",", ".")) for number in mark.groups())
        if exercise or not out_of:
            raise ValueError(f"“{points}” must be for a whole lesson, and have a maximum above 0.")
        adjustment = replace(adjustment, points=value, out_of=out_of)
    elif normalize_text(points) in ON_TIME_WORDS:
        adjustment = replace(adjustment, exercise="")  # lateness applies to a whole lesson
    else:
        raise ValueError(
            f"“{points}” is not a number of points, a mark such as 17 of 20, a percentage such as 50%, or `on time`."
        )
    if adjustment.is_for_late and adjustment.exercise:
        raise ValueError(f"only a whole lesson can be late. Write {lesson} instead of {exercise}.")
    if adjustment.points is not None and not lesson:
        raise ValueError("the row has points, but names no exercise or lesson.")
    return adjustment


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


def _parse_exercise_id(text: str, get_max_points: MaxPointsLookup) -> tuple[str, str]:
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
    exercises = get_max_points(lesson)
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

"""Finds the gradebook column for a lesson's points.

The rules, in order of priority:

    --column 05=NAME              the teacher's choice
    Grade, Total Score            the points in an export of one assignment, if this run has one lesson
    Hands-on with psql (102)      the lesson's title, unless the column is for something else, such as a quiz
    Lesson 05 (98765)             the lesson's number, if only one column has it
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field

from aurora_lab.grader.submissions.column_maxima import TYPED_PATTERN
from aurora_lab.grader.submissions.column_roles import KEYWORDS, is_keyword, normalize_text
from aurora_lab.grader.submissions.roster import Roster, RosterError

PLATFORM_SUFFIX_PATTERN = re.compile(
    r"\(\d+\)\s*$|\[[^\]]*\]\s*(?:\|\s*\d+)?\s*$|<[^>]*>\s*$|\(real\)\s*$", re.IGNORECASE
)
"""Matches the suffixes that Canvas, Blackboard, Brightspace and Moodle add to an assignment's name."""


@dataclass(slots=True)
class LessonColumns:
    """The gradebook columns that were found for lessons."""

    matched: dict[str, int] = field(default_factory=dict)
    """The index of each lesson's column."""
    ambiguous: dict[str, list[str]] = field(default_factory=dict)
    """The names of the candidate columns, for lessons that match several."""


def match_lesson_columns(
    roster: Roster,
    titles: Mapping[str, str],
    lessons: Collection[str],
    column_names: Mapping[str, str],
    current_lessons: Collection[str] = (),
) -> LessonColumns:
    """Find each lesson's column in the roster. Raise RosterError if one of `column_names` doesn't exist.

    `column_names` has the teacher's choices by lesson. `current_lessons` are those graded in this run.
    """
    result = LessonColumns()
    header = {
        number: name
        for number, name in enumerate(roster.header)
        if name and roster.roles[number] is None and not _is_detail(name)
    }
    for lesson, name in column_names.items():
        matches = [
            number for number, other in header.items() if normalize_text(other) == normalize_text(name)
        ]
        if not matches:
            available = ", ".join(header.values())
            raise RosterError(f"The roster has no column “{name}” for lesson {lesson}. It has: {available}.")
        result.matched[lesson] = matches[0]
    own_column = roster.assignment_column if len(current_lessons) == 1 else None
    if own_column is not None and own_column not in result.matched.values():
        # Without a stated maximum, it may be a teacher's list that has a column for the lesson, too.
        lesson = min(current_lessons)
        is_named = any(
            score(name, lesson, titles.get(lesson, ""))
            for name in header.values()
            for score in (_score_by_title, _score_by_number)
        )
        if not is_named or roster.find_companion_column(own_column, "maximum") is not None:
            result.matched.setdefault(lesson, own_column)
    for score_column in (_score_by_title, _score_by_number):
        for lesson in sorted(set(lessons) - {*result.matched, *result.ambiguous}):
            unmatched_columns = [number for number in header if number not in result.matched.values()]
            scores = {
                number: score_column(header[number], lesson, titles.get(lesson, ""))
                for number in unmatched_columns
            }
            best = max(scores.values(), default=0)
            columns = [number for number, score in scores.items() if score == best > 0]
            if len(columns) == 1:
                result.matched[lesson] = columns[0]
            elif columns:
                result.ambiguous[lesson] = [header[number] for number in columns]
    return result


def _is_detail(name: str) -> bool:
    """Return whether a column describes another one, as Gradescope's `Lesson 05 - Max Points` does."""
    return any(is_keyword(name.rpartition(" - ")[2], kind) for kind in ("maximum", "lateness", "time"))


def _score_by_title(name: str, _lesson: str, title: str) -> int:
    """Score how well a column's name matches a lesson's title. 0 means no match."""
    words, title_words = _column_words(name), _column_words(title)
    offsets = range(len(words) - len(title_words) + 1)
    start = next(
        (
            offset
            for offset in offsets
            if title_words and words[offset : offset + len(title_words)] == title_words
        ),
        None,
    )
    if start is None:
        return 0
    rest = [*words[:start], *words[start + len(title_words) :]]
    return 0 if _has_keyword(rest, "other") else 100 - len(rest)


def _score_by_number(name: str, lesson: str, _title: str) -> int:
    """Score how well a column's name matches a lesson's number. `Lesson 5` matches 05, but `Homework 5` doesn't."""
    words = _column_words(name)
    if _has_keyword(words, "other") or re.search(rf"(?<!\d){lesson}[.:/-]\d|\d[.:/-]{lesson}(?!\d)", name):
        return 0
    if lesson in words:
        return 2 if _has_keyword(words, "lesson") or len(words) == 1 else 1
    return 2 if str(int(lesson)) in words and _has_keyword(words, "lesson") else 0


def _column_words(name: str) -> list[str]:
    name = TYPED_PATTERN.sub("", PLATFORM_SUFFIX_PATTERN.sub("", name))  # `(10 points)` isn't lesson 10
    return [normalize_text(word) for word in re.findall(r"\w+", name)]


def _has_keyword(words: Iterable[str], kind: str) -> bool:
    """Return whether any of `words` is listed under `kind` in words.toml."""
    return not set(words).isdisjoint(KEYWORDS["gradebook"][kind].split())

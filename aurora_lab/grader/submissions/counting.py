"""Decides which of a learner's tries at a lesson counts, and its points after all changes by the teacher."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from difflib import get_close_matches
from functools import cache
from pathlib import Path

from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.places import CourseError, find_places
from aurora_lab.grader.report import Attempt
from aurora_lab.grader.submissions.kept import is_same_file
from aurora_lab.grader.submissions.people import WORDS, Learner, Learners, plain, roles_of
from aurora_lab.grader.submissions.tables import Table, TableError, read_table

BEST, LAST = "best", "last"


@dataclass(frozen=True, slots=True)
class Change:
    """A change of a learner's points by the teacher."""

    item: str
    """An exercise's id, or a lesson's number."""
    points: float
    """The difference."""
    reason: str


@dataclass(frozen=True, slots=True)
class Counted:
    """The try that counts, with its points."""

    student: str
    attempt: Attempt
    tries: int
    row: int | None = None
    """The learner's row in the roster."""
    changes: Sequence[Change] = ()
    key: tuple[str, ...] = ()
    """The learner's."""
    seen: Sequence[float] = ()
    """The points of each try."""

    @property
    def points(self) -> float:
        return round(self.attempt.points + sum(change.points for change in self.changes), 2)

    @property
    def exercises(self) -> dict[str, float]:
        """The points of each exercise after the teacher's changes to it."""
        earned = dict[str, float](self.attempt.exercises)
        for change in self.changes:
            if change.item != self.attempt.lesson:
                earned[change.item] = earned.get(change.item, 0) + change.points
        return earned


def counted(
    learners: Learners,
    which: str,
    adjustments: Adjustments | None = None,
    worth: Callable[[str], Mapping[str, int]] = lambda _lesson: {},
) -> list[Counted]:
    """The best or the last try of each learner at each lesson.

    `worth` returns a lesson's exercises with their current points, which also apply to earlier tries.
    """
    adjustments = adjustments or Adjustments()
    people = {learner.key: learner for learner in learners.all()}
    tries: defaultdict[tuple[tuple[str, ...], str], list[Attempt]] = defaultdict(list)
    for submission in learners.submissions:
        for attempt in (*submission.earlier, *([submission.attempt()] if submission.results else [])):
            tries[learners.of(submission).key, attempt.lesson].append(attempt)
    for line in adjustments.lines:
        if line.learner is not None and line.points is not None:  # also for what was never handed in
            people.setdefault(line.learner.key, line.learner)
            tries[line.learner.key, line.lesson] += []
    found = []
    for (key, lesson), attempts in tries.items():
        today = [_as_of_today(attempt, worth(lesson)) for attempt in _files(attempts)]
        nothing = Attempt(lesson, "", sum(worth(lesson).values()), {})
        lines = adjustments.about(people[key], lesson)
        found.append(_counted(people[key], today or [nothing], lines, which))
    return sorted(found, key=lambda item: (item.student, item.attempt.lesson))


def _files(attempts: Sequence[Attempt]) -> list[Attempt]:
    """Each file once, in the order in which they came: the newest grades of each count."""
    found: list[Attempt] = []
    newest_last = sorted(attempts, key=lambda item: item.graded)
    for attempt in reversed(newest_last):
        if not any(is_same_file(attempt, other) for other in found):
            found.append(attempt)
    return sorted(found, key=lambda item: item.handed_in)


def _counted(learner: Learner, attempts: Sequence[Attempt], lines: Sequence[Line], which: str) -> Counted:
    seen = [attempt.points for attempt in attempts]
    tries = sum(bool(attempt.handed_in or attempt.exercises) for attempt in attempts)
    found = [
        Counted(learner.name, attempt, tries, learner.row, _changes(attempt, lines), learner.key, seen)
        for attempt in attempts
    ]
    return found[-1] if which == LAST else max(found, key=lambda item: item.points)


def _as_of_today(attempt: Attempt, worth: Mapping[str, int]) -> Attempt:
    """A try without exercises that have been dropped since, and with at most their current points."""
    if not worth:
        return attempt
    exercises = {
        name: min(points, worth[name]) for name, points in attempt.exercises.items() if name in worth
    }
    return replace(attempt, of=sum(worth.values()), exercises=exercises)


def _changes(attempt: Attempt, lines: Sequence[Line]) -> list[Change]:
    """The changes by a teacher's lines: first to exercises, then for late work, then to the whole lesson."""
    changes = []
    by_exercise = {line.exercise: line for line in lines if line.exercise}
    for exercise, line in by_exercise.items():
        earned = attempt.exercises.get(exercise, 0)
        changes.append(Change(exercise, _wanted(line, earned) - earned, line.reason))
    whole = [line for line in lines if not line.exercise]
    total = attempt.points + sum(change.points for change in changes)
    late = [line for line in whole if line.is_for_late or (line.points is None and line.share is None)]
    own = [line for line in whole if line not in late]
    for group in (late if attempt.late else [], own):
        if group:
            wanted = _wanted(group[-1], total)
            changes.append(Change(attempt.lesson, wanted - total, group[-1].reason))
            total = wanted
    return changes


def _wanted(line: Line, earned: float) -> float:
    if line.points is not None:
        return line.points
    return earned if line.share is None else round(earned * line.share, 2)


@cache
def exercises_of(lesson: str) -> Mapping[str, int]:
    """The exercises of a lesson and their points, as the checks have them; none where there is no such lesson.

    Raises BrokenChecksError.
    """
    try:
        file = find_places().checks_path(lesson)
    except CourseError:
        return {}
    found = load_lesson(file).exercises
    return {name: exercise.points for name, exercise in found.items()}


# What a teacher changes by hand: `adjustments.csv`, with a line for each change and its reason.
#
#     learner      exercise   points      reason
#     Ann Smith    05.4       2           Her answer is right, too.
#     Ann Smith    05         8           Explained it in person.
#     Bo Lee       05         on time     Was ill until Monday.
#     everybody    05.6       1           The question was unclear.
#     late                    50%         Half the points for what is late.
#
# Points are the final points, not a difference. If lines contradict each other, one about a learner wins over one for
# everybody, then one about a lesson over one for all lessons, then the later one.

FILE = "adjustments.csv"
EVERYBODY, LATE = frozenset({"everybody", "everyone", "all"}), "late"
ON_TIME = frozenset({"ontime", "intime", "extension"})
MONTHS = (
    *("jan", "feb", "mar mrz mär", "apr", "may mai", "jun"),
    *("jul", "aug", "sep", "oct okt", "nov", "dec dez"),
)
"""In some languages, Excel turns 05.4 into a date."""
YEAR = re.compile(r"(?<=\w)[ .-]+20\d\d$")
DAY = re.compile(r"\d+(?:\. ?|-)[^\W\d]{3,5}\.?")
"""A day and its month, in whatever language."""
ExercisesOf = Callable[[str], Mapping[str, int]]
"""The exercises of a lesson and their points; none where there is no such lesson."""


@dataclass(frozen=True, slots=True)
class Line:
    number: int
    """In the file."""
    lesson: str = ""
    """Empty: all of them."""
    exercise: str = ""
    """Empty: the whole lesson."""
    reason: str = ""
    learner: Learner | None = None
    """None: everybody."""
    is_for_late: bool = False
    """Only about late work."""
    points: float | None = None
    share: float | None = None
    """Of the points earned. With neither, late work counts as if it had come on time."""


@dataclass(frozen=True, slots=True)
class Adjustments:
    lines: Sequence[Line] = ()
    faults: Sequence[str] = ()
    """What is wrong with the other lines of the file."""

    def about(self, learner: Learner, lesson: str) -> list[Line]:
        """The lines about a learner's work on a lesson; the one that wins comes last."""
        found = [
            line
            for line in self.lines
            if line.lesson in ("", lesson) and (line.learner is None or line.learner.key == learner.key)
        ]
        return sorted(found, key=lambda line: (line.learner is not None, line.lesson, line.number))


def read_adjustments(path: Path, learners: Learners, exercises_of: ExercisesOf) -> Adjustments:
    """Raises TableError."""
    table = read_table(path, lambda lines: len(_columns(lines[0])))
    if table is None or not {"learner", "points"} <= set(_columns(table.header)):
        raise TableError(
            f"No line of {path} names its columns. Put this one above the others: learner,exercise,points,reason"
        )
    lines, faults = [], []
    for number, cells in table.rows:
        try:
            lines.append(replace(_line(_named(table, cells), learners, exercises_of), number=number))
        except ValueError as error:
            faults.append(f"{path}, line {number}: {error}")
    return Adjustments(lines, faults)


def _columns(header: Sequence[str]) -> dict[str, list[int]]:
    """Where the learner, the exercise, the points and the reason stand."""
    found: dict[str, list[int]] = {}
    for number, (name, role) in enumerate(zip(map(plain, header), roles_of(header), strict=True)):
        for column, words in WORDS["adjustments"].items():
            if name in words.split():
                found.setdefault(column, []).append(number)
        if role is not None:
            found.setdefault("learner", []).append(number)
    return found


def _named(table: Table, cells: Sequence[str]) -> dict[str, str]:
    return {
        column: " ".join(cells[number].strip() for number in numbers if number < len(cells)).strip()
        for column, numbers in _columns(table.header).items()
    }


def _line(cells: Mapping[str, str], learners: Learners, exercises_of: ExercisesOf) -> Line:
    """The change that a line asks for. Raises ValueError with the reason if it's wrong."""
    learner, reason = cells.get("learner", ""), cells.get("reason", "")
    lesson, exercise = _exercise(cells.get("exercise", ""), exercises_of)
    line = Line(0, lesson, exercise, reason, is_for_late=plain(learner) == LATE)
    if not line.is_for_late and plain(learner) not in EVERYBODY:
        line = replace(line, learner=_learner(learner, learners))
    points = cells.get("points", "")
    number = re.fullmatch(r"(\d+(?:[.,]\d+)?)\s?(%?)", points)
    if number:
        value = float(number[1].replace(",", "."))
        is_share = number[2] or not (value or lesson)  # nothing is nothing in each lesson
        line = replace(line, share=value / 100) if is_share else replace(line, points=value)
    elif plain(points) in ON_TIME:
        line = replace(line, exercise="")  # a lesson is late in whole
    else:
        raise ValueError(f"“{points}” is neither a number of points, nor a share as 50%, nor `on time`.")
    if line.is_for_late and line.exercise:
        raise ValueError(f"a lesson is late in whole. Write {lesson} for {exercise}.")
    if line.points is not None and not lesson:
        raise ValueError("it gives points, and names no exercise or lesson to give them for.")
    return line


def _learner(text: str, learners: Learners) -> Learner:
    if not text:
        raise ValueError("it names no learner. For all of them, write `everybody`.")
    found = learners.find(text)
    if len(found) == 1:
        return found[0]
    if found:
        raise ValueError(
            f"{text} may be {' or '.join(each.name for each in found)}. Write an id or an address."
        )
    close = get_close_matches(text, learners.names(), 1)
    raise ValueError(f"nobody is called {text}.{f' Is it {close[0]}?' if close else ''}")


def _exercise(text: str, exercises_of: ExercisesOf) -> tuple[str, str]:
    """The lesson and the exercise that a cell means; either may be empty."""
    if not text or plain(text) == "all":
        return "", ""
    said = YEAR.sub("", text)
    number = re.search(r"(?<!\d)(\d{1,2})(?!\d)(?:[.,]0?(\d{1,2})(?!\d))?", said)
    if number is None:
        raise ValueError(f"“{text}” names no exercise. Write it as 05.4, or a lesson as 05.")
    lesson, exercise = number[1].zfill(2), number[2]
    if date := re.search(r"\d[. -]+([^\W\d]{3})", said):
        exercise = next(
            (str(place) for place, month in enumerate(MONTHS, 1) if date[1].lower() in month), exercise
        )
    others = f"{said[: number.start()]} {said[number.end() :]}"
    if re.search(r"(?<![^\W\d_])\d", others) or (exercise is None and DAY.fullmatch(said)):
        raise ValueError(f"“{text}” may be a date, or several exercises. Write one, as `exercise 05.4`.")
    known = exercises_of(lesson)
    if not known:
        raise ValueError(f"there is no lesson {lesson}.")
    if exercise is None:
        return lesson, ""
    if number[1] != lesson and f"{lesson}.{exercise}0" in known:
        raise ValueError(
            f"“{text}” may be {lesson}.{exercise} or {lesson}.{exercise}0. Write `exercise {lesson}.…`."
        )
    if f"{lesson}.{exercise}" not in known:
        raise ValueError(f"lesson {lesson} has no exercise {lesson}.{exercise}. It has {', '.join(known)}.")
    return lesson, f"{lesson}.{exercise}"

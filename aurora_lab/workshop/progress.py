"""Reports a class's progress from the records in each learner's home. Their JupyterLabs needn't be running.

The teacher sees each learner (`teacher_view_json`). The class sees only totals (`projector_view_json`).
"""

import json
import math
import os
import time
from bisect import bisect
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from functools import cache
from itertools import pairwise, zip_longest
from pathlib import Path

from aurora_lab.common.home import Home
from aurora_lab.common.json_text import parse_json_object
from aurora_lab.common.learner_folders import HOME_FOLDER_NAME, TEACHER_USER, list_homes, read_typed_name
from aurora_lab.common.type_aliases import Document
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.formats.plaintext import read_lesson_file
from aurora_lab.course.overview.review import read_prediction
from aurora_lab.course.places import Catalog, CatalogEntry, find_places, read_catalog
from aurora_lab.course.records.checkpoint_record import read_checkpoint
from aurora_lab.course.records.lesson_record import LessonRecord, list_records
from aurora_lab.course.shift.record import ShiftRecord, load_recent_shift
from aurora_lab.emulator.controlplane.state.clock import iso_timestamp
from aurora_lab.workshop.counts import LessonCounts, count_lessons

STATE_FILE = "class.json"
"""Beside the learners' folder: the moves, the requests for help, and the accounts that are no learners."""
STUCK_SECONDS = 600
"""A learner who has made no attempt for this long, since the last one or since signing in, may need help."""
MOVED_ON_SECONDS = 300
"""How long others must have worked while a learner was inactive. Less than this suggests a break or a talk."""
STUCK_FAILURES = 5
"""A learner with this many failed checks and hints for an unsolved exercise may need help."""
MAX_SHIFT_AGE_SECONDS = 12 * 3600
"""How long a shift is shown after its last update."""
MAX_TEXT_LENGTH = 500


class NoClassError(Exception):
    """The class or lesson wasn't found. The message says what to do."""


@dataclass(frozen=True, slots=True)
class Attempts:
    """A summary of one learner's attempts at one exercise."""

    passed: bool
    failures: int
    last_mistake: str
    """The mistake's name; empty if there was none."""
    prediction: str
    last_attempt_at: str = ""
    """The time of the last attempt."""
    hints: int = 0
    last_seen: str = ""
    """What the last failed check saw."""
    is_filled_in: bool = False

    @property
    def mistake_text(self) -> str:
        return self.last_seen or self.last_mistake.replace("-", " ")


@dataclass(frozen=True, slots=True)
class LearnerStatus:
    name: str
    attempts: dict[str, Attempts]
    """By exercise id, for the exercises that the learner has started."""
    idle_seconds: float | None
    """The time since the last attempt; None if there was none."""
    is_done: bool = False
    """See `LessonCounts`."""
    shift: ShiftRecord | None = None
    """The learner's shift, if it is recent."""
    signed_in_seconds: float | None = None
    """How long the learner's region has been running; None if it isn't."""
    typed_name: str = ""
    attempt_times: tuple[float, ...] = ()
    """The recorded attempts in all lessons, in seconds since the epoch, oldest first."""
    has_class_moved_on: bool = True
    """Whether the others have kept working while this learner was inactive."""
    latest_lesson: str = ""
    checkpoint: str = ""
    """The lesson or exercise that the learner was taken to, if they have made no attempt since."""
    last_move: tuple[float, str] = (0, "")
    """The time and the goal of their latest checkpoint."""

    @property
    def label(self) -> str:
        return self.typed_name or self.name

    @property
    def activity(self) -> str:
        if self.checkpoint:
            return f"moved to {self.checkpoint}"
        if self.idle_seconds is not None:
            return f"{self.idle_seconds // 60:.0f} min ago" if self.idle_seconds >= 60 else "now"
        if self.signed_in_seconds is not None:
            return f"no check in {self.signed_in_seconds // 60:.0f} min"
        return "not started"

    @property
    def current_exercise(self) -> str:
        """The exercise that was tried last, since the latest move; empty if none was."""
        moved_at = iso_timestamp(datetime.fromtimestamp(self.last_move[0], UTC))
        tried = {
            name: attempts
            for name, attempts in self.attempts.items()
            if (attempts.passed or attempts.failures or attempts.hints)
            and not (self.checkpoint or "" < attempts.last_attempt_at < moved_at)
        }
        return max(tried, key=lambda name: (tried[name].last_attempt_at, name), default="")

    @property
    def inactive_seconds(self) -> float:
        return (self.signed_in_seconds or 0) if self.idle_seconds is None else self.idle_seconds

    @property
    def working_since(self) -> float:
        """The latest time since which the learner has worked for MOVED_ON_SECONDS. A long gap is a break."""
        worked = 0.0
        for after, before in pairwise(reversed(self.attempt_times)):
            worked += after - before if after - before < STUCK_SECONDS else 0
            if worked >= MOVED_ON_SECONDS:
                return before
        return 0

    @property
    def is_stuck(self) -> bool:
        """Whether the learner has been inactive while the class worked, or has needed many attempts and hints."""
        if self.is_done:
            return False
        last = self.attempts.get(self.current_exercise)
        struggles = last is not None and not last.passed and last.failures + last.hints >= STUCK_FAILURES
        return struggles or (self.inactive_seconds > STUCK_SECONDS and self.has_class_moved_on)


def learner_homes(folder: Path, *, with_deleted: bool = False) -> dict[str, Home]:
    """Return each learner's home by name. Raise NoClassError if there are none."""
    others = [TEACHER_USER]
    # Another user could put a link or a pipe in place of any file, so read the hub's copies instead.
    if folder.name == "learners" and any(path.lstat().st_uid != os.geteuid() for path in folder.glob("*")):
        folder = reports if (reports := folder.with_name("reports")).exists() else folder
    if folder.name in ("learners", "reports") and (path := folder.with_name(STATE_FILE)).is_file():
        state = parse_json_object(path.read_bytes())
        others += state.get("teachers", ())
        others += () if with_deleted else state.get("deleted", ())
    by_name = {name: home for name, home in list_homes(folder).items() if name not in others}
    if not by_name:
        raise NoClassError(
            f"There is no learner's region in {folder}: no folder matches {folder / '*' / HOME_FOLDER_NAME}."
        )
    return by_name


def current_lesson(learners: Iterable[Home], entries: Catalog) -> str:
    """Return the lesson that any learner worked on or was taken to last, or else the first lesson."""
    numbers = {entry.number for entry in entries}
    latest = [(at, number) for at, number in map(_find_latest_lesson, learners) if number in numbers]
    return max(latest, default=(0, entries[0].number))[1]


def _find_latest_lesson(home: Home) -> tuple[float, str]:
    changes = ((record.path.stat().st_mtime, record.lesson) for record in list_records(home))
    at, goal = max([read_checkpoint(home), *changes])
    return at, goal[:2]


def select_lesson(requested: str, learners: Iterable[Home], entries: Catalog) -> CatalogEntry:
    """Return the lesson for a number as typed, such as `5`, or the current lesson if blank. Raises NoClassError."""
    number = requested.strip().zfill(2) if requested.strip() else current_lesson(learners, entries)
    for entry in entries:
        if entry.number == number:
            return entry
    raise NoClassError(
        f"There is no lesson {requested.strip()}. The lessons are {entries[0].number} to {entries[-1].number}."
    )


def read_class_status(folder: Path, lesson: str) -> list[LearnerStatus]:
    """Return each learner's status in a lesson. Raises NoClassError."""
    entry = next(
        (candidate for candidate in read_catalog(find_places().lessons) if candidate.number == lesson), None
    )
    homes = learner_homes(folder)
    return mark_class_moved_on(
        [read_learner_status(name, home, lesson, entry) for name, home in homes.items()]
    )


def mark_class_moved_on(learners: Sequence[LearnerStatus]) -> list[LearnerStatus]:
    """Set whether at least half of the others have finished the lesson, or worked since each learner's last attempt.

    It takes half, because somebody always works through a break.
    """
    times = sorted(
        math.inf if each.is_done else each.working_since for each in learners if each.idle_seconds is not None
    )

    def has_moved_on(learner: LearnerStatus) -> bool:
        ahead = len(times) - bisect(times, time.time() - learner.inactive_seconds)
        return 2 * ahead >= len(times) - (learner.idle_seconds is not None)

    return [replace(learner, has_class_moved_on=has_moved_on(learner)) for learner in learners]


def count_predictions(learners: Iterable[LearnerStatus], exercise: str) -> Counter[str]:
    """Count the learners who predicted each letter."""
    return Counter(
        attempts.prediction
        for learner in learners
        if (attempts := learner.attempts.get(exercise)) is not None and attempts.prediction
    )


def teacher_view_json(
    learners: Sequence[LearnerStatus],
    entry: CatalogEntry,
    describe: Callable[[str], Document] = lambda _name: {},
    **more: object,
) -> str:
    """Return the data for the teacher's page: a row for each learner and a column for each exercise.

    `describe` returns more fields for a learner's row.
    """
    rows = [
        {
            **describe(learner.name),
            "name": learner.name,
            "label": learner.label,
            "activity": learner.activity,
            "stuck": learner.is_stuck,
            "done": learner.is_done,
            "at": learner.current_exercise,
            "movedTo": learner.last_move[1],
            "in": learner.latest_lesson,
            "minutes": None if learner.idle_seconds is None else int(learner.idle_seconds // 60),
            "tries": {
                exercise: {
                    "passed": attempts.passed,
                    "failed": attempts.failures,
                    "mistake": attempts.last_mistake,
                    "seen": attempts.mistake_text,
                    "hints": attempts.hints,
                    "filled": attempts.is_filled_in,
                }
                for exercise, attempts in learner.attempts.items()
                if exercise in entry.exercises
            },
            "night": learner.shift
            and {
                "income": learner.shift.income,
                "earned": learner.shift.earned,
                "fixed": sum(bool(outcome.fixed) for outcome in learner.shift.outcomes),
                "of": learner.shift.planned,
            },
        }
        for learner in learners
    ]
    return json.dumps(
        {
            "lesson": f"{entry.number} {entry.title}",
            "notebook": entry.path.name,
            "exercises": entry.exercises,
            "about": _describe_exercises(entry),
            "learners": rows,
            **more,
            "predictions": _predictions_by_exercise(learners, entry),
        }
    )


def projector_view_json(learners: Sequence[LearnerStatus], entry: CatalogEntry) -> str:
    """Return the data for the page that the class sees: counts of passes and predictions, without names.

    It also contains the class's total income for each minute of a shift.
    """
    return json.dumps(
        {
            "lesson": f"{entry.number} {entry.title}",
            "learners": len(learners),
            "about": _describe_exercises(entry),
            "solved": {
                exercise: sum(
                    exercise in learner.attempts and learner.attempts[exercise].passed for learner in learners
                )
                for exercise in entry.exercises
            },
            "predictions": _predictions_by_exercise(learners, entry),
            "income": _total_income(learners),
        }
    )


@cache
def _describe_exercises(entry: CatalogEntry) -> dict[str, Document]:
    """Return each exercise's title, and the question and options of its prediction. Answers are left out."""
    lesson = load_lesson(find_places().checks_path(entry.number))
    descriptions = {}
    for exercise in entry.exercises:
        question, options = read_prediction(read_lesson_file(entry.path), exercise)
        descriptions[exercise] = {
            "title": lesson[exercise].title,
            "extra": exercise in entry.optional_exercises,
            "question": question,
            "options": options,
        }
    return descriptions


def _total_income(learners: Iterable[LearnerStatus]) -> list[list[int]]:
    """Return the class's actual and expected income for each minute of a shift."""
    incomes = [learner.shift.income for learner in learners if learner.shift]
    minutes = zip_longest(*incomes, fillvalue=(0, 0))
    return [[sum(column) for column in zip(*minute, strict=True)] for minute in minutes]


def _predictions_by_exercise(
    learners: Sequence[LearnerStatus], entry: CatalogEntry
) -> dict[str, dict[str, int]]:
    by_exercise = {exercise: count_predictions(learners, exercise) for exercise in entry.exercises}
    return {exercise: dict(sorted(counts.items())) for exercise, counts in by_exercise.items() if counts}


def read_learner_status(name: str, home: Home, lesson: str, entry: CatalogEntry | None) -> LearnerStatus:
    record = LessonRecord(home, lesson)
    attempts = {exercise: _parse_attempts(entry) for exercise, entry in sorted(record.entries().items())}
    mtimes = [other.path.stat().st_mtime for other in list_records(home) if other.has_activity()]
    moved_at, goal = read_checkpoint(home)
    active_at = max([moved_at, *mtimes])
    idle_seconds = max(0.0, time.time() - active_at) if active_at else None
    counts = count_lessons(home, [entry]).get(entry, LessonCounts()) if entry else LessonCounts()
    for exercise in (*counts.solved, *counts.filled_in):
        is_solved = exercise in counts.solved
        tried = attempts.get(exercise) or _parse_attempts({})
        attempts[exercise] = replace(tried, passed=is_solved, is_filled_in=not is_solved)
    shift = load_recent_shift(home, MAX_SHIFT_AGE_SECONDS)
    signed_in_seconds = None
    with suppress(OSError):
        signed_in_seconds = max(0.0, time.time() - home.info_file.stat().st_mtime)
    typed_name = read_typed_name(home.folder.parent)
    return LearnerStatus(
        name,
        attempts,
        idle_seconds,
        counts.is_done,
        shift,
        signed_in_seconds,
        typed_name,
        _read_attempt_times(home),
        latest_lesson=_find_latest_lesson(home)[1],
        checkpoint=goal if moved_at == active_at else "",
        last_move=(moved_at, goal),
    )


def _read_attempt_times(home: Home) -> tuple[float, ...]:
    """Return the time of each exercise's first pass and last failure. The records keep no others."""
    times = []
    for record in list_records(home):
        for entry in record.entries().values():
            last = entry.get("last")
            for timestamp in (entry.get("passed"), last.get("at") if isinstance(last, dict) else None):
                with suppress(ValueError, OverflowError, OSError):
                    times.append(datetime.fromisoformat(str(timestamp)).timestamp())
    return tuple(sorted(times))


def _parse_attempts(entry: Document) -> Attempts:
    last = entry["last"] if isinstance(entry.get("last"), dict) else {}
    return Attempts(
        "passed" in entry,
        _to_count(entry.get("tries")),
        _to_text(last.get("mistake", "")),
        _to_text(entry.get("prediction", ""))[:1],
        max(_to_text(last.get("at", "")), _to_text(entry.get("passed", ""))),
        _to_count(entry.get("hints")),
        _to_text(last.get("seen", "")),
    )


def _to_count(value: object) -> int:
    return value if isinstance(value, int) else 0


def _to_text(value: object) -> str:
    """Learners can edit their records, so limit the length, and drop what a terminal would execute."""
    return "".join(char if char.isprintable() else " " for char in str(value)[:MAX_TEXT_LENGTH])

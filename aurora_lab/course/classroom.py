"""Shows where a class is, from the record in each learner's region. Their JupyterLabs needn't run.

The teacher sees each learner (`as_json`), and the room only how many there are (`for_the_room`).
"""

from __future__ import annotations

import json
import sys
import time
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import zip_longest
from pathlib import Path
from typing import Any

from aurora_lab.course.places import Entry, find_places, read_catalog
from aurora_lab.course.progress import LessonRecord
from aurora_lab.course.shift.record import Night, lately
from aurora_lab.emulator.client.client import RegionError, stop_region
from aurora_lab.emulator.controlplane.home import Home

REGION = "region"
"""The region's folder in a learner's folder."""
TEACHER = "teacher"
"""The hub's user who isn't a learner."""
STUCK_SECONDS = 600
"""Learners may need help if they have tried nothing for this long,"""
STUCK_TRIES = 5
"""or have failed this often."""
NIGHT_SECONDS = 12 * 3600
"""A night on call is shown for so long after its last minute."""


class NoClassError(Exception):
    """There is no class where one was looked for; the message says what to do."""


@dataclass(frozen=True, slots=True)
class Try:
    passed: bool
    failed: int
    """How many tries failed."""
    mistake: str
    """The last mistake; empty if there was none."""
    prediction: str
    at: str = ""
    """The time of the last try; empty in records of earlier releases."""


@dataclass(frozen=True, slots=True)
class Learner:
    name: str
    tries: dict[str, Try]
    """By the exercise's id; only those that were begun."""
    idle_seconds: float | None
    """Since the last try; None if there was none."""
    done: bool = False
    """Whether the lesson is done. Exercises for learners with time left don't count."""
    night: Night | None = None
    """The learner's night on call, if it's one of today."""

    @property
    def at(self) -> str:
        """The exercise that was tried last; empty if none was."""
        tried = {name: each for name, each in self.tries.items() if each.passed or each.failed}
        return max(tried, key=lambda name: (tried[name].at, name), default="")

    @property
    def stuck(self) -> bool:
        """Whether the learner has tried nothing for long, or has failed too often."""
        if self.done or self.idle_seconds is None:
            return False
        last = self.tries.get(self.at)
        in_vain = last is not None and not last.passed and last.failed >= STUCK_TRIES
        return in_vain or self.idle_seconds > STUCK_SECONDS


def homes(folder: Path) -> dict[str, Home]:
    """Each learner's region by name. Raises NoClassError."""
    found = {name: home for name, home in _all_homes(folder).items() if name != TEACHER}
    if not found:
        raise NoClassError(
            f"There is no learner's region in {folder}: none is called {folder / '*' / REGION}."
        )
    return found


def end_regions(folder: Path) -> None:
    """End every learner's region: a checkpoint also starts those of learners who are signed out.

    It ends one after the other, because the hub calls this at its exit, when Python starts no more threads.
    """
    for name, home in _all_homes(folder).items():
        try:
            stop_region(home)
        except RegionError as error:
            sys.stderr.write(f"The region of {name} goes on: {error}\n")


def _all_homes(folder: Path) -> dict[str, Home]:
    return {path.parent.name: Home(path) for path in sorted(folder.glob(f"*/{REGION}")) if path.is_dir()}


def current_lesson(learners: Iterable[Home], entries: Sequence[Entry]) -> str:
    """The lesson that somebody worked on last, or else the first one."""
    newest = [(path.stat().st_mtime, path.stem) for home in learners for path in _records(home)]
    return max(newest)[1].removeprefix("lesson-") if newest else entries[0].number


def chosen(asked: str, learners: Iterable[Home], entries: Sequence[Entry]) -> Entry:
    """The lesson by its number as typed, such as `5`; without a number, the current one. Raises NoClassError."""
    number = asked.strip().zfill(2) if asked.strip() else current_lesson(learners, entries)
    for entry in entries:
        if entry.number == number:
            return entry
    raise NoClassError(
        f"There is no lesson {asked.strip()}. There are {entries[0].number} to {entries[-1].number}."
    )


def look(folder: Path, lesson: str) -> list[Learner]:
    """The class as it is now. Raises NoClassError."""
    entry = next((each for each in read_catalog(find_places().lessons) if each.number == lesson), None)
    return [_learner(name, home, lesson, entry) for name, home in homes(folder).items()]


def predictions(learners: Iterable[Learner], exercise: str) -> Counter[str]:
    """How many learners have predicted each letter."""
    return Counter(
        found.prediction
        for learner in learners
        if (found := learner.tries.get(exercise)) is not None and found.prediction
    )


def as_json(learners: Sequence[Learner], entry: Entry) -> str:
    """The class for a page: a row for each learner, a column for each exercise."""
    rows = [
        {
            "name": learner.name,
            "stuck": learner.stuck,
            "done": learner.done,
            "at": learner.at,
            "minutes": None if learner.idle_seconds is None else int(learner.idle_seconds // 60),
            "tries": {
                exercise: {"passed": one.passed, "failed": one.failed, "mistake": one.mistake}
                for exercise, one in learner.tries.items()
            },
            "night": learner.night
            and {
                "income": learner.night.income,
                "earned": learner.night.earned,
                "fixed": sum(each.fixed for each in learner.night.outcomes),
                "of": learner.night.planned,
            },
        }
        for learner in learners
    ]
    return json.dumps(
        {
            "lesson": f"{entry.number} {entry.title}",
            "notebook": entry.path.name,
            "exercises": entry.exercises,
            "learners": rows,
            "predictions": _all_predictions(learners, entry),
        }
    )


def for_the_room(learners: Sequence[Learner], entry: Entry) -> str:
    """The class for a page that everybody sees: how many have solved and predicted what, and no names.

    It also has what all of them together have earned in each minute of a night on call.
    """
    return json.dumps(
        {
            "lesson": f"{entry.number} {entry.title}",
            "learners": len(learners),
            "solved": {
                exercise: sum(exercise in each.tries and each.tries[exercise].passed for each in learners)
                for exercise in entry.exercises
            },
            "predictions": _all_predictions(learners, entry),
            "income": _all_income(learners),
        }
    )


def _all_income(learners: Iterable[Learner]) -> list[list[int]]:
    """For each minute of a night, what the whole class has earned, and what it could have earned."""
    nights = [learner.night.income for learner in learners if learner.night]
    minutes = zip_longest(*nights, fillvalue=(0, 0))
    return [[sum(column) for column in zip(*minute, strict=True)] for minute in minutes]


def _all_predictions(learners: Sequence[Learner], entry: Entry) -> dict[str, dict[str, int]]:
    found = {exercise: predictions(learners, exercise) for exercise in entry.exercises}
    return {exercise: dict(sorted(many.items())) for exercise, many in found.items() if many}


def _records(home: Home) -> list[Path]:
    return list((home.folder / "course").glob("lesson-[0-9][0-9].json"))


def _worked_in(home: Home, record: Path) -> bool:
    return LessonRecord(home, record.stem.removeprefix("lesson-")).is_worked_in()


def _learner(name: str, home: Home, lesson: str, entry: Entry | None) -> Learner:
    record = LessonRecord(home, lesson)
    tries = {exercise: _try(entry) for exercise, entry in sorted(record.all().items())}
    moved = [path.stat().st_mtime for path in _records(home) if _worked_in(home, path)]
    idle = max(0.0, time.time() - max(moved)) if moved else None
    passed = [exercise for exercise, one in tries.items() if one.passed]
    done = entry is not None and bool(entry.exercises) and not entry.due(passed)
    return Learner(name, tries, idle, done, lately(home, NIGHT_SECONDS))


def _try(entry: dict[str, Any]) -> Try:
    mistakes, last = entry.get("mistakes"), entry.get("last")
    failed = entry.get("tries", 0)
    if not isinstance(last, dict):  # an earlier release counted them, and no more
        often = (
            max(mistakes, key=lambda name: mistakes[name]) if isinstance(mistakes, dict) and mistakes else ""
        )
        last = {"mistake": often}
    return Try(
        "passed" in entry,
        failed if isinstance(failed, int) else 0,
        str(last.get("mistake", "")),
        str(entry.get("prediction", "")),
        max(str(last.get("at", "")), str(entry.get("passed", ""))),
    )

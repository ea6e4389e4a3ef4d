"""Where the course's files lie: in a checkout beside the package, or inside the installed package."""

from __future__ import annotations

import json
import os
import re
from collections.abc import Iterable, Set
from dataclasses import dataclass
from functools import lru_cache
from pathlib import Path
from typing import Any

VARIABLE = "AURORA_LAB_COURSE"
"""Names another folder that holds `lessons`, `checks` and `solutions` (tests use it)."""

WORKSPACE = "AURORA_LAB_WORKSPACE"
"""Names the learner's folder of notebooks."""

SHARED = "looks.py"
"""What exercises share: those of all lessons in `checks/`, those of one lesson in its folder there."""


class CourseError(Exception):
    """The course's own files are missing or wrong; the message says which and what to do."""


@dataclass(frozen=True, slots=True)
class Places:
    root: Path

    @property
    def lessons(self) -> Path:
        """The notebooks that learners open."""
        return self.root / "lessons"

    @property
    def checks(self) -> Path:
        return self.root / "checks"

    @property
    def solutions(self) -> Path:
        """The authored sources and the solved notebooks; in a checkout only."""
        return self.root / "solutions"

    def numbers(self) -> list[str]:
        """The numbers (`05`) of the lessons that have a source, in order."""
        return sorted(path.name.partition("_")[0] for path in self.solutions.glob("[0-9][0-9]_*.py"))

    def source(self, lesson: str) -> Path:
        """The authored source of a lesson given by its number (`05`). Raises CourseError."""
        return _the_one(self.solutions, f"{lesson}_*.py", f"lesson {lesson} has no source")

    def lesson(self, lesson: str) -> Path:
        """The built notebook of a lesson given by its number. Raises CourseError."""
        return _the_one(self.lessons, f"{lesson}_*.ipynb", f"lesson {lesson} has no notebook")

    def check_file(self, lesson: str) -> Path:
        """The checks of a lesson given by its number: a folder, or a single file. Raises CourseError."""
        folder = self.checks / f"lesson_{lesson}"
        if folder.is_dir():
            return folder
        return _the_one(self.checks, f"lesson_{lesson}.py", f"lesson {lesson} has no checks")

    def check_files(self, lesson: str) -> list[Path]:
        """All files that only the checks of this lesson are made of."""
        patterns = f"lesson_{lesson}*.py", f"lesson_{lesson}/[!.]*.py"
        return sorted(file for pattern in patterns for file in self.checks.glob(pattern))


def find_places() -> Places:
    """The folders named by `$AURORA_LAB_COURSE`, of the installed package, or of the checkout.

    Raises CourseError.
    """
    if given := os.environ.get(VARIABLE):
        return Places(Path(given).expanduser().absolute())
    package = Path(__file__).resolve().parents[1]
    for root in (package / "_course", package.parent):
        if (root / "checks").is_dir() and (root / "lessons").is_dir():
            return Places(root)
    raise CourseError(
        f"The lessons are missing beside {package}. Install aurora-lab again, or name their folder "
        f"with {VARIABLE}."
    )


def _the_one(folder: Path, pattern: str, otherwise: str) -> Path:
    found = sorted(folder.glob(pattern))
    if len(found) != 1:
        raise CourseError(f"In {folder}: {otherwise} ({pattern} matches {len(found)} files).")
    return found[0]


# Lists the lessons, from their notebooks alone.

HOME_PAGE = "Home.md"
"""The page in the learner's folder that says how to go on; see `review.py`."""


@dataclass(frozen=True, slots=True)
class Entry:
    number: str
    """Two digits."""
    title: str
    minutes: int
    """0 if the notebook does not say."""
    exercises: tuple[str, ...]
    """The ids of its exercises, in order."""
    path: Path
    extras: frozenset[str] = frozenset()
    """Exercises for learners with time left."""
    predicted: tuple[str, ...] = ()
    """Exercises that begin with a prediction."""

    def left(self, done: Iterable[str]) -> list[str]:
        """The exercises that are not done."""
        finished = set(done)
        return [exercise for exercise in self.exercises if exercise not in finished]

    def due(self, done: Iterable[str]) -> list[str]:
        """The exercises that must be done before the lesson is."""
        return [exercise for exercise in self.left(done) if exercise not in self.extras]


def read_catalog(lessons: Path) -> list[Entry]:
    """The lessons in a folder of built notebooks, in order. An unreadable notebook has no exercises.

    Only notebooks that have changed are read again.
    """
    paths = (path for path in sorted(lessons.glob("*.ipynb")) if re.fullmatch(r"\d\d_\w+", path.stem))
    return [_entry(path, path.stat().st_mtime_ns) for path in paths]


def first_open(entries: list[Entry], done: Set[str]) -> Entry | None:
    """The first lesson that isn't done, or the last one if all are; None if there are no lessons."""
    for entry in entries:
        if not entry.exercises or entry.due(done):
            return entry
    return entries[-1] if entries else None


@lru_cache(64)
def _entry(path: Path, _changed: int) -> Entry:
    number, _, slug = path.stem.partition("_")
    about: dict[str, Any] = {}
    by_role: dict[str, list[str]] = {"check": [], "prediction": []}
    try:
        notebook = json.loads(path.read_text(encoding="utf-8"))
        about = notebook["metadata"].get("aurora_lab", {})
        marks = [cell["metadata"].get("aurora_lab", {}) for cell in notebook["cells"]]
        for role, found in by_role.items():
            found += [str(mark["exercise"]) for mark in marks if mark.get("role") == role]
    except (OSError, ValueError, KeyError, TypeError, AttributeError):
        pass  # the list of lessons is shown all the same
    title = str(about.get("title") or slug.replace("_", " "))
    return Entry(
        number,
        title,
        int(about.get("minutes") or 0),
        tuple(by_role["check"]),
        path,
        frozenset(about.get("extras") or ()),
        tuple(by_role["prediction"]),
    )

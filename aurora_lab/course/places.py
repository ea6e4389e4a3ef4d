"""Locates the course's files, in a checkout or in the installed package, and lists the lessons."""

import json
import os
import re
from collections.abc import Collection, Iterable, Mapping, Sequence, Set
from dataclasses import dataclass, field
from functools import lru_cache
from itertools import takewhile
from pathlib import Path
from urllib.parse import quote

from aurora_lab.common.type_aliases import Document

COURSE_ENV_VAR = "AURORA_LAB_COURSE"
"""Names another folder that holds `lessons`, `checks` and `solutions` (tests use it)."""

WORKSPACE_ENV_VAR = "AURORA_LAB_WORKSPACE"
"""Names the learner's folder of notebooks."""

SHARED_CHECKS_FILE = "common.py"
"""The file with shared code in `checks/` and in each lesson's folder."""

EDITIONS_FOLDER = ".editions"
"""In `lessons/` and `solutions/`. It is hidden, so workspaces don't get a copy."""

EXERCISE_HEADING = re.compile(r"^### (\d\d\.\d+) (.+)$", re.MULTILINE)

HOME_PAGE = "Home.md"
"""The start page in the learner's folder, which says what to do next. See `home_page.py`."""

GLOSSARY_PAGE = "Glossary.md"
"""The copy of the glossary in the learner's folder."""


class CourseError(Exception):
    """The course's files are missing or invalid. The message says which, and what to do."""


@dataclass(frozen=True, slots=True)
class CoursePaths:
    """The folders and files of a course."""

    root: Path
    edition: str = ""
    """The archived edition that `editions.py` reads, or "" for the current one."""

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

    @property
    def glossary(self) -> Path:
        return self.root / "docs" / "learners" / "glossary.md"

    @property
    def is_retired(self) -> bool:
        """Whether the current checks and scenarios no longer serve this edition. See `notebook_migration.py`."""
        return self.edition in self.retired_editions()

    def retired_editions(self) -> list[str]:
        file = self.lessons / EDITIONS_FOLDER / "retired.txt"
        return re.sub("#.*", "", file.read_text(encoding="utf-8")).split() if file.is_file() else []

    def shared_check_files(self) -> list[Path]:
        """Return the files with code that the checks of several lessons share."""
        return list(self.checks.glob(SHARED_CHECKS_FILE))

    def lesson_numbers(self) -> list[str]:
        """Return the numbers (`05`) of the lessons that have a source, in order."""
        return sorted(path.name.partition("_")[0] for path in self.solutions.glob("[0-9][0-9]_*.py"))

    def source_path(self, lesson: str) -> Path:
        """Return the authored source of the lesson with this number (`05`). Raises CourseError."""
        return _glob_single(self.solutions, f"{lesson}_*.py", f"lesson {lesson} has no source")

    def notebook_path(self, lesson: str) -> Path:
        """Return the built notebook of the lesson with this number, in its current edition. Raises CourseError."""
        return _glob_single(self.lessons, f"{lesson}_*.ipynb", f"lesson {lesson} has no notebook")

    def solved_notebook_path(self, lesson: str) -> Path:
        """Return the current edition's notebook with the lesson's solutions. Raises CourseError."""
        return self.source_path(lesson).with_suffix(".ipynb")

    def checks_path(self, lesson: str) -> Path:
        """Return the folder or single file with a lesson's checks. Raises CourseError."""
        folder = self.checks / f"lesson_{lesson}"
        if folder.is_dir():
            return folder
        return _glob_single(self.checks, f"lesson_{lesson}.py", f"lesson {lesson} has no checks")

    def check_files(self, lesson: str) -> list[Path]:
        """Return the files of this lesson's checks, without those that all lessons share."""
        patterns = f"lesson_{lesson}*.py", f"lesson_{lesson}/[!.]*.py"
        return sorted(file for pattern in patterns for file in self.checks.glob(pattern))


def find_places() -> CoursePaths:
    """Locate the course: in `$AURORA_LAB_COURSE`, the installed package, or the checkout. Raises CourseError."""
    if override := os.environ.get(COURSE_ENV_VAR):
        return CoursePaths(Path(override).expanduser().absolute())
    package = Path(__file__).resolve().parents[1]
    for root in (package / "_course", package.parent):
        if (root / "checks").is_dir() and (root / "lessons").is_dir():
            return CoursePaths(root)
    raise CourseError(
        f"The lessons are missing next to {package}. Reinstall aurora-lab, or point to their folder "
        f"with {COURSE_ENV_VAR}."
    )


def _glob_single(folder: Path, pattern: str, error_message: str) -> Path:
    matches = sorted(folder.glob(pattern))
    if not matches:
        raise CourseError(f"In {folder}: {error_message}.")
    if len(matches) > 1:
        names = ", ".join(path.name for path in matches)
        raise CourseError(f"In {folder}: only one file may match {pattern}, but these do: {names}.")
    return matches[0]


@dataclass(frozen=True, slots=True)
class CatalogEntry:
    """A summary of a lesson, read from its notebook."""

    number: str
    """Two digits."""
    title: str
    minutes: int
    """0 if the notebook does not say."""
    exercises: tuple[str, ...]
    """The ids of its exercises, in order."""
    path: Path
    optional_exercises: frozenset[str] = frozenset()
    """Exercises for learners with time left."""
    prediction_exercises: tuple[str, ...] = ()
    """Exercises that begin with a prediction."""
    titles: Mapping[str, str] = field(default_factory=dict, compare=False)
    """The exercises' headings, by id."""
    own_notebook: str = field(default="", compare=False)
    """In a learner's catalog, the path of their notebook within their folder."""

    @property
    def link(self) -> str:
        return quote(self.own_notebook or self.path.name)

    def quote_title(self, exercise: str) -> str:
        """Return an exercise's title in quotes, or its id if it has no heading."""
        return f"“{self.titles[exercise]}”" if exercise in self.titles else exercise

    def unsolved(self, solved: Iterable[str]) -> list[str]:
        finished = set(solved)
        return [exercise for exercise in self.exercises if exercise not in finished]

    def unsolved_required(self, solved: Iterable[str]) -> list[str]:
        """Return the unsolved exercises that aren't optional."""
        return [exercise for exercise in self.unsolved(solved) if exercise not in self.optional_exercises]

    def upcoming(self, solved: Collection[str]) -> list[str]:
        """Return the required exercises below the last solved one. The learner has skipped any unsolved ones above."""
        below = takewhile(lambda name: name not in solved, reversed(self.exercises))
        return [name for name in below if name not in self.optional_exercises][::-1]


Catalog = Sequence[CatalogEntry]
"""Lessons in order: all of them, or those of a path."""


def read_catalog(lessons: Path) -> list[CatalogEntry]:
    """List the lessons in a folder of built notebooks, in order. An unreadable notebook has no exercises.

    Results are cached until a notebook changes.
    """
    paths = (path for path in sorted(lessons.glob("*.ipynb")) if re.fullmatch(r"\d\d_\w+", path.stem))
    return [read_catalog_entry(path, path.stat().st_mtime_ns) for path in paths]


def first_unfinished_lesson(entries: list[CatalogEntry], solved: Set[str]) -> CatalogEntry | None:
    """Return the first lesson that isn't done, the last one if all are, or None if there are no lessons."""
    for entry in entries:
        if not entry.exercises or entry.upcoming(solved):
            return entry
    return entries[-1] if entries else None


@lru_cache(128)
def read_catalog_entry(path: Path, _mtime_ns: int) -> CatalogEntry:
    number, _, slug = path.stem.partition("_")
    metadata: Document = {}
    text = ""
    by_role: dict[str, list[str]] = {"check": [], "prediction": []}
    try:
        notebook = json.loads(path.read_text(encoding="utf-8"))
        metadata = notebook["metadata"].get("aurora_lab", {})
        marks = [cell["metadata"].get("aurora_lab", {}) for cell in notebook["cells"]]
        for role, exercises in by_role.items():
            exercises += [str(mark["exercise"]) for mark in marks if mark.get("role") == role]
        text = "\n".join("".join(cell.get("source", "")) for cell in notebook["cells"])
    except OSError, ValueError, KeyError, TypeError, AttributeError:
        pass  # list the lesson anyway
    title = str(metadata.get("title") or slug.replace("_", " "))
    return CatalogEntry(
        number,
        title,
        int(metadata.get("minutes") or 0),
        tuple(by_role["check"]),
        path,
        frozenset(metadata.get("extras") or ()),
        tuple(by_role["prediction"]),
        dict(EXERCISE_HEADING.findall(text)),
    )

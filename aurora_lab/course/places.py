"""Locates the course's files, and lists the lessons.

The *built-in* course is ours, in a checkout or in the installed package. Any other course is a folder with its own
lessons, and its `course.toml` may take some of ours. Those stay where they are: see `CoursePaths.owner`.
"""

import json
import os
import re
import sys
from collections.abc import Collection, Iterable, Mapping, Sequence, Set
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cached_property, lru_cache
from itertools import takewhile
from pathlib import Path
from urllib.parse import quote

from aurora_lab.common.type_aliases import Document
lazy from aurora_lab.course.course_file import Course, parse_course

COURSE_ENV_VAR = "AURORA_LAB_COURSE"
"""Names the course's folder."""

COURSE_FILE = "course.toml"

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


@dataclass(frozen=True)
class CoursePaths:
    """The folders and files of a course."""

    root: Path
    edition: str = ""
    """The archived edition that `editions.py` reads, or "" for the current one."""

    @property
    def course_file(self) -> Path:
        """Ours is in `lessons/`, with which it is installed. A course may have none."""
        return file if (file := self.root / COURSE_FILE).exists() else self.lessons / COURSE_FILE

    @cached_property
    def course(self) -> Course:
        """Without a course file, this is ours, as far as the folder has the lessons. Raises CourseError."""
        file, own = self.course_file, self._list_own_lessons()
        try:
            if not file.exists():
                return parse_course(find_builtin_course().course_file.read_bytes()).narrow(own)
            course, builtin = parse_course(file.read_bytes()), find_builtin_course()
            course.validate(own, builtin._list_own_lessons() if course.builtin_lessons else ())
        except UnicodeError as error:
            raise CourseError(f"{file} isn't UTF-8. Save it with that encoding.") from error
        except (OSError, ValueError) as error:
            raise CourseError(f"{file}: {error}.") from error
        return course

    def _list_own_lessons(self) -> set[str]:
        files = {
            path.stem
            for path in (*list_lesson_files(self.lessons), *list_lesson_files(self.solutions, ".py"))
        }
        numbers = {stem[:2]: stem for stem in sorted(files)}
        if clashes := files.difference(numbers.values()):
            stem = min(clashes)
            raise CourseError(
                f"In {self.root}: {stem} has the same number as {numbers[stem[:2]]}. Give it another one, or delete "
                "what is left of a renamed lesson from lessons/ and solutions/."
            )
        return {stem[:2] for stem in files}

    def owner(self, lesson: str) -> CoursePaths:
        """Return the course whose folders have this lesson. Raises CourseError."""
        return find_builtin_course() if lesson in self.course.builtin_lessons else self

    def find_file(self, name: str) -> Path:
        """Return the course's file with this relative name, or else the built-in course's."""
        return file if (file := self.root / name).exists() else find_builtin_course().root / name

    @property
    def lessons(self) -> Path:
        """The notebooks that learners open."""
        return self.root / "lessons"

    @property
    def checks(self) -> Path:
        return self.root / "checks"

    @property
    def solutions(self) -> Path:
        """The authored sources and the solved notebooks. Ours are installed only by `aurora-lab-solutions`."""
        return self.root / "solutions"

    @property
    def glossary(self) -> Path:
        return self.find_file("docs/learners/glossary.md")

    @property
    def is_retired(self) -> bool:
        """Whether the current checks and scenarios no longer serve this edition. See `notebook_migration.py`."""
        return self.edition in self.retired_editions()

    def retired_editions(self) -> list[str]:
        file = self.find_file(f"lessons/{EDITIONS_FOLDER}/retired.txt")
        return re.sub("#.*", "", file.read_text(encoding="utf-8")).split() if file.is_file() else []

    def shared_check_files(self) -> list[Path]:
        """Return the files with code that the checks of several lessons share. A handout may have ours and its own."""
        return sorted(file for file in self.checks.glob("[!.]*.py") if not file.name.startswith("lesson_"))

    def lesson_numbers(self) -> list[str]:
        """Return the numbers (`05`) of the lessons that have a source, in order."""
        taken = set(self.course.builtin_lessons).intersection(find_builtin_course().own_lesson_numbers())
        return sorted([*taken, *self.own_lesson_numbers()])

    def own_lesson_numbers(self) -> list[str]:
        """Like `lesson_numbers`, without the lessons that are taken from the built-in course."""
        return [path.name[:2] for path in list_lesson_files(self.solutions, ".py")]

    def source_path(self, lesson: str) -> Path:
        """Return the authored source of the lesson with this number (`05`). Raises CourseError."""
        return _glob_single(self.owner(lesson).solutions, f"{lesson}_*.py", f"lesson {lesson} has no source")

    def notebook_path(self, lesson: str) -> Path:
        """Return the built notebook of the lesson with this number, in its current edition. Raises CourseError."""
        return _glob_single(
            self.owner(lesson).lessons, f"{lesson}_*.ipynb", f"lesson {lesson} has no notebook"
        )

    def solved_notebook_path(self, lesson: str) -> Path:
        """Return the current edition's notebook with the lesson's solutions. Raises CourseError."""
        return self.source_path(lesson).with_suffix(".ipynb")

    def checks_path(self, lesson: str) -> Path:
        """Return the folder or single file with a lesson's checks. Raises CourseError."""
        folder = self.owner(lesson).checks / f"lesson_{lesson}"
        if folder.is_dir():
            return folder
        return _glob_single(folder.parent, f"lesson_{lesson}.py", f"lesson {lesson} has no checks")

    def check_files(self, lesson: str) -> list[Path]:
        """Return the files of this lesson's checks, without those that all lessons share."""
        patterns = f"lesson_{lesson}*.py", f"lesson_{lesson}/[!.]*.py"
        return sorted(file for pattern in patterns for file in self.owner(lesson).checks.glob(pattern))


def find_places() -> CoursePaths:
    """Locate the course: in `$AURORA_LAB_COURSE`, in the running environment's project, or ours. Raises CourseError.

    The working folder doesn't count here, since a kernel or a grader may run among a learner's files.
    """
    if override := os.environ.get(COURSE_ENV_VAR):
        return CoursePaths(Path(override).expanduser().absolute())
    project = Path(sys.prefix).parent
    return CoursePaths(project) if (project / COURSE_FILE).is_file() else find_builtin_course()


def find_enclosing_course() -> Path | None:
    """Return the working folder, or the nearest above it, that has a course file."""
    with suppress(FileNotFoundError):  # The working folder may have been deleted.
        for folder in (Path.cwd(), *Path.cwd().parents):
            if (file := CoursePaths(folder).course_file).is_file():
                return folder if file.parent == folder else None  # A clone or a handout has its own lab.
    return None


def find_builtin_course() -> CoursePaths:
    """Locate our course, in the installed package or the checkout. Raises CourseError."""
    package = Path(__file__).resolve().parents[1]
    for root in (package / "_course", package.parent):
        if (root / "checks").is_dir() and (root / "lessons").is_dir():
            return CoursePaths(root)
    raise CourseError(
        f"The lessons are missing next to {package}. Reinstall aurora-lab, or point to their folder "
        f"with {COURSE_ENV_VAR}."
    )


def list_lesson_files(folder: Path, suffix: str = ".ipynb") -> list[Path]:
    """Return the files that are named like a lesson, in order."""
    return sorted(path for path in folder.glob(f"*{suffix}") if re.fullmatch(r"\d\d_[\w-]+", path.stem))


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

    def rank_progress(self, solved: Collection[str]) -> tuple[bool, int]:
        return not self.unsolved_required(solved), sum(name in solved for name in self.exercises)

    def upcoming(self, solved: Collection[str]) -> list[str]:
        """Return the required exercises below the last solved one. The learner has skipped any unsolved ones above."""
        below = takewhile(lambda name: name not in solved, reversed(self.exercises))
        return [name for name in below if name not in self.optional_exercises][::-1]


Catalog = Sequence[CatalogEntry]
"""Lessons in order: all of them, or those of a path."""


def read_catalog(lessons: Path) -> list[CatalogEntry]:
    """List the lessons in a course's folder of built notebooks, and the built-in ones that it takes, in order.

    An unreadable notebook has no exercises. Results are cached until a notebook changes. Raises CourseError.
    """
    course = CoursePaths(lessons.parent)
    taken = map(course.notebook_path, course.course.builtin_lessons)
    paths = sorted([*list_lesson_files(lessons), *taken], key=lambda path: path.name)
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

"""Measures how close a test is to a changed file, from the test's path, its imports and its lesson.

pytest-testmon can't do this job: it sees only code that runs in the test's process, and most of ours runs in a
region's process.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from dataclasses import dataclass
from functools import cache
from itertools import takewhile
from pathlib import Path, PurePosixPath

DIRECT, IMPORTED, SAME_FOLDER = 0, 1, 2
"""Distances. Each step from the changed file's folder to the test's adds one to the last."""
LESSON_PATTERN = re.compile(r"^(?:solutions|lessons)/(?:.*/)?(\d\d)_|lesson_(\d\d)")
IMPORT_PATTERN = re.compile(r"^ *from ([\w.]+) import (\([^)]*\)|.*)", re.MULTILINE)
TEST_FOLDERS = {"checks": "lessons", "docker": "platforms", "pyproject.toml": "platforms"}
"""The folders of `tests/` for what is outside the package."""


@dataclass(frozen=True)
class Subject:
    """What a test is about."""

    file: str
    """The test's file, relative to the repository."""
    imports: frozenset[str] = frozenset()
    lesson: str = ""
    covers: tuple[str, ...] = ()
    """Prefixes of other paths."""


def lesson_of(path: str) -> str:
    """Return the number of the lesson that a file belongs to, or an empty string."""
    match = LESSON_PATTERN.search(path)
    return (match[1] or match[2]) if match else ""


def imported_modules(file: Path) -> frozenset[str]:
    """Return the dotted names that a file imports with `from`, and their modules."""
    names = set()
    for module, members in IMPORT_PATTERN.findall(file.read_text(encoding="utf-8")):
        names |= {module, *(f"{module}.{member}" for member in re.findall(r"\w+", members))}
    return frozenset(names)


def distance(subject: Subject, changed_files: Iterable[str]) -> int | None:
    """Return the distance to the nearest of the files, or None if the test covers none of them."""
    distances = (_distance(subject, path) for path in changed_files)
    return min((each for each in distances if each is not None), default=None)


def _distance(subject: Subject, path: str) -> int | None:
    lesson, module, folders, stem = _parse(path)
    _, _, test_folders, test_stem = _parse(subject.file)
    is_mirror = folders == test_folders and f"{test_stem}_".startswith(f"test_{stem}_")
    if path == subject.file or is_mirror or path.startswith(subject.covers):
        return DIRECT
    if lesson and lesson == subject.lesson and not path.startswith("tests/"):
        return DIRECT
    if module in subject.imports:
        return IMPORTED
    shared = len(list(takewhile(lambda pair: pair[0] == pair[1], zip(folders, test_folders, strict=False))))
    if lesson or not shared or path.startswith("tests/"):
        return None
    return SAME_FOLDER + len(folders) + len(test_folders) - 2 * shared


@cache
def _parse(path: str) -> tuple[str, str, tuple[str, ...], str]:
    """Return a file's lesson, its module, the folders below `tests/` that mirror its own, and its stem."""
    file = PurePosixPath(path)
    top, folders = file.parts[0], file.parts[1:-1]
    if top not in ("aurora_lab", "tests"):
        folders = (TEST_FOLDERS[top],) if top in TEST_FOLDERS else ()
    module = ".".join((*file.parts[:-1], file.stem)).removeprefix("tests.").removesuffix(".__init__")
    return lesson_of(path), module, folders, file.stem

"""Measures how close a test is to a changed file, from the test's path, its imports and its lesson.

pytest-testmon can't do this job: it sees only code that runs in the test's process, and most of ours runs in a
region's process.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import cache
from pathlib import Path, PurePosixPath
from typing import Any

import pytest

DIRECT, IMPORTED, SAME_FOLDER = 0, 1, 2
LESSON_PATTERN = re.compile(r"^(?:solutions|lessons)/(?:.*/)?(\d\d)_|lesson((?:_\d\d)+)")
LESSON_PARAMETERS = ("lesson", "number", "exercise", "exercise_id")
IMPORT_PATTERN = re.compile(r"^ *from ([\w.]+) import (\([^)]*\)|.*)", re.MULTILINE)
TEST_FOLDERS = {"checks": "lessons", "docker": "platforms", "pyproject.toml": "platforms"}
"""The folders of `tests/` for what is outside the package."""


@dataclass(frozen=True)
class Subject:
    """What a test is about."""

    file: str
    """The test's file, relative to the repository."""
    imports: frozenset[str] = frozenset()
    lessons: frozenset[str] = frozenset()
    covers: str | tuple[str, ...] = ()
    """Prefixes of other paths."""


def slow_options(item: pytest.Item) -> Mapping[str, Any] | None:
    """Return the arguments of the mark `slow`. A parameter's mark overrides the function's, unlike in pytest."""
    marks = item.callspec.marks if hasattr(item, "callspec") else []
    mark = next((mark for mark in marks if mark.name == "slow"), item.get_closest_marker("slow"))
    return mark.kwargs if mark else None


def subject_of(item: pytest.Item) -> Subject:
    file = item.nodeid.partition("::")[0]
    params = item.callspec.params if hasattr(item, "callspec") else {}
    values = [getattr(params[name], "id", params[name]) for name in LESSON_PARAMETERS if name in params]
    lessons = frozenset(value[:2] for value in values if isinstance(value, str)) or _parse(file)[0]
    covers = (slow_options(item) or {}).get("covers", ())
    return Subject(file, _imported_modules(item.path), lessons, covers)


@cache
def _imported_modules(file: Path) -> frozenset[str]:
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
    lessons, module, folders, stem = _parse(path)
    _, _, test_folders, test_stem = _parse(subject.file)
    is_mirror = folders == test_folders and f"{test_stem}_".startswith(f"test_{stem}_")
    if path == subject.file or is_mirror or path.startswith(subject.covers):
        return DIRECT
    if lessons & subject.lessons and not path.startswith("tests/"):
        return DIRECT
    if module in subject.imports:
        return IMPORTED
    if lessons or not folders or path.startswith("tests/"):
        return None
    # No test mirrors or imports a template or a script, so all tests of its package count.
    depth = None if path.endswith(".py") else 1
    return SAME_FOLDER if folders[:depth] == test_folders[:depth] else None


@cache
def _parse(path: str) -> tuple[frozenset[str], str, tuple[str, ...], str]:
    """Return a file's lessons, its module, the folders below `tests/` that mirror its own, and its stem."""
    file = PurePosixPath(path)
    top, folders = file.parts[0], file.parts[1:-1]
    if top not in ("aurora_lab", "tests"):
        folders = (TEST_FOLDERS[top],) if top in TEST_FOLDERS else ()
    module = ".".join((*file.parts[:-1], file.stem)).removeprefix("tests.").removesuffix(".__init__")
    match = LESSON_PATTERN.search(path)
    lessons = frozenset(re.findall(r"\d\d", match[1] or match[2]) if match else ())
    return lessons, module, folders, file.stem

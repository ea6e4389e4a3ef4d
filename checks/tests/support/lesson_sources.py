"""The lessons' text files, each read once for all tests of a process, and a copy of the course."""

from __future__ import annotations

import shutil
from functools import cache
from pathlib import Path

import pytest

from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.lesson_source import REAL_AWS, LessonSource, read_source
from aurora_lab.course.places import CoursePaths, find_places
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.mysql.binaries import default_version, ensure_mysql_binaries


@cache
def source_of(lesson: str) -> LessonSource:
    """A lesson's source, by its number. It is not to be changed."""
    return read_source(find_places().source_path(lesson))


def skip_without_mysql(lesson: str) -> None:
    """Skips with the reason if the lesson needs MySQL, and none can be had here."""
    try:
        if load_lesson(find_places().checks_path(lesson)).needs_mysql:
            ensure_mysql_binaries(default_version())
    except RuntimeUnavailableError as error:
        pytest.skip(f"MySQL cannot run here: {error}")


def with_real_aws() -> list[str]:
    """The lessons that have optional cells for real AWS."""
    places = find_places()
    # By their text: pytest asks while it collects tests, in every process.
    return [
        each
        for each in places.lesson_numbers()
        if f'tags=["{REAL_AWS}"' in places.source_path(each).read_text("utf-8")
    ]


def copied(places: CoursePaths, folder: Path) -> CoursePaths:
    """A copy of the course that a test may spoil."""
    for name in ("lessons", "checks", "solutions"):
        shutil.copytree(
            getattr(places, name), folder / name, ignore=shutil.ignore_patterns("tests", "pictures")
        )
    (folder / "solutions" / "pictures").symlink_to(places.solutions / "pictures")
    return CoursePaths(folder)

"""Reads and caches the lessons' source files, and copies the course for tests that change it."""

import shutil
from functools import cache
from pathlib import Path

import pytest

from aurora_lab.common.timeouts import MAX_LOAD_FACTOR
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.formats.lesson_source import REAL_AWS, LessonSource, read_source
from aurora_lab.course.iac.terraform import ensure_terraform
from aurora_lab.course.places import CoursePaths, find_places
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.mysql.binaries import default_version, ensure_mysql_binaries
from aurora_lab.grader.grade import NOTEBOOK_TIMEOUT_SECONDS

GRADING_TEST_TIMEOUT_SECONDS = NOTEBOOK_TIMEOUT_SECONDS * MAX_LOAD_FACTOR + 60
"""The `timeout` mark of a test that grades a whole lesson. It only catches a grader that hangs itself.

A mark is a fixed deadline. The grader's timeouts, for each cell and for the notebook, allow for the machine's load,
so they have to expire first.
"""


@cache
def load_source(lesson: str) -> LessonSource:
    """Return a lesson's source by its number. The result is cached, so don't modify it."""
    return read_source(find_places().source_path(lesson))


def skip_without_mysql(lesson: str) -> None:
    """Skip the test if the lesson needs MySQL and MySQL isn't available."""
    try:
        if load_lesson(find_places().checks_path(lesson)).needs_mysql:
            ensure_mysql_binaries(default_version())
    except RuntimeUnavailableError as error:
        pytest.skip(f"MySQL cannot run here: {error}")


def skip_without_programs(lesson: str) -> None:
    """Skip the test if the lesson needs MySQL or Terraform, and that isn't available."""
    skip_without_mysql(lesson)
    try:
        if load_lesson(find_places().checks_path(lesson)).needs_terraform:
            ensure_terraform(use_own=False)
    except RuntimeUnavailableError as error:
        pytest.skip(f"Terraform cannot run here: {error}")


def real_aws_lessons() -> list[str]:
    """Return the numbers of the lessons that have optional cells for real AWS."""
    places = find_places()
    # Search the text instead of parsing it, because every worker calls this during collection.
    return [
        number
        for number in places.lesson_numbers()
        if f'tags=["{REAL_AWS}"' in places.source_path(number).read_text("utf-8")
    ]


def copy_course(places: CoursePaths, folder: Path) -> CoursePaths:
    """Copy the course to `folder`, where a test may change it."""
    for name in ("lessons", "checks", "solutions"):
        shutil.copytree(getattr(places, name), folder / name, ignore=shutil.ignore_patterns("pictures"))
    (folder / "solutions" / "pictures").symlink_to(places.solutions / "pictures")
    return CoursePaths(folder)

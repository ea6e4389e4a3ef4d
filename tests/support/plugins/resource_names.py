"""A plugin for the grader's pytest that lists the region's resources after each solved exercise.

A lesson protects the user's resources only under the names that it declares.
"""

import os
import re
from collections.abc import Generator, Iterable
from fnmatch import fnmatchcase
from pathlib import Path

import pytest

from aurora_lab.common.changes import Holding
from aurora_lab.course.exercises import Lesson
from aurora_lab.emulator.client import client
from aurora_lab.grader.items import ExerciseItem

OUTPUT_VARIABLE = "AURORA_LAB_TEST_NAMES"
GENERATED_NAME = re.compile(r"[0-9a-f]{8}|[0-9a-z]{26}|\d{13}| branch-")


def find_undeclared(lesson: Lesson, names: Iterable[str]) -> set[str]:
    """`names` are like `cluster shop`."""
    declared = [name.removesuffix(" in eu-west-1") for name in (*lesson.given_names, *lesson.asked_names)]
    return {
        name
        for name in names
        if not GENERATED_NAME.search(name) and not any(fnmatchcase(name, pattern) for pattern in declared)
    }


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item: pytest.Item) -> Generator[None]:
    yield
    if isinstance(item, ExerciseItem):
        request = {"action": "claim", "lesson": item.exercise.lesson, "names": ["*"], "adopted": []}
        response = client.call_lab_api(item.notebook.region.home, "savepoints", request, 60.0)
        holdings = [Holding(*row) for row in response["holdings"]]
        with Path(os.environ[OUTPUT_VARIABLE]).open("a", encoding="utf-8") as file:
            file.writelines(f"{each.noun} {each.name}\n" for each in holdings if not each.is_part)

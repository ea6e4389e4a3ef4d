"""Gives the tests that run a Terraform lesson more time, and leaves them to few CI runs.

The AWS provider sleeps for 30 seconds after each change, so one run of such a lesson takes many minutes. The tests that
cover all lessons therefore never run it by default, even if it has changed.
"""

from __future__ import annotations

from functools import cache

import pytest

from aurora_lab.course.places import find_places

LABEL = "lessons with Terraform"
TIMEOUT_SECONDS = 3600
SOLUTION_TEST = "test_solution_passes_with_full_points"
SOLUTION_EVERY = 10


@cache
def terraform_lessons() -> frozenset[str]:
    """Return the numbers of the lessons with `TERRAFORM = True`. Loading all checks would slow down collection."""
    return frozenset(
        file.parent.name.removeprefix("lesson_")
        for file in find_places().checks.glob("lesson_*/common.py")
        if "\nTERRAFORM = True\n" in file.read_text(encoding="utf-8")
    )


def mark_terraform_lessons(items: list[pytest.Item]) -> None:
    """Replace the marks `ci` and `timeout` of such a lesson's slow tests, which are those with the mark `ci`."""
    for item in items:
        params = item.callspec.params if hasattr(item, "callspec") else {}
        lesson = str(params.get("lesson") or params.get("exercise")).partition(".")[0]
        if lesson in terraform_lessons() and item.get_closest_marker("ci"):
            period = {"every": SOLUTION_EVERY} if item.name.startswith(SOLUTION_TEST) else {}
            item.add_marker(pytest.mark.ci(LABEL, **period), append=False)
            item.add_marker(pytest.mark.timeout(TIMEOUT_SECONDS), append=False)

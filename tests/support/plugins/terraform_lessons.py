"""Gives the live tests of a Terraform lesson more time, since the AWS provider sleeps for 30 seconds after a change."""

from functools import cache

import pytest

from aurora_lab.course.places import find_places
from support.plugins.selection import DEFAULT, set_of

TIMEOUT_SECONDS = 3600


@cache
def terraform_lessons() -> frozenset[str]:
    """Return the numbers of the lessons with `TERRAFORM = True`. Loading all checks would slow down collection."""
    return frozenset(
        file.parent.name.removeprefix("lesson_")
        for file in find_places().checks.glob("lesson_*/common.py")
        if "\nTERRAFORM = True\n" in file.read_text(encoding="utf-8")
    )


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    for item in items:
        params = item.callspec.params if hasattr(item, "callspec") else {}
        lesson = str(params.get("lesson") or params.get("exercise")).partition(".")[0]
        if lesson in terraform_lessons() and set_of(item) != DEFAULT:
            limits = [mark.args[0] for mark in item.iter_markers("timeout")]
            item.add_marker(pytest.mark.timeout(max([TIMEOUT_SECONDS, *limits])), append=False)

"""What `uv run pytest` leaves to CI: tests with the mark `ci`, each with a word on what it proves.

With `unless="aurora_lab/emulator/dataplane/"`, or several such names, a test is left out only while nothing there is
changed. Each `.ci/run` runs one share of these tests. With `every=1` a test is in every run, with `every=3` in every
third. Tests with the mark `root` or `not_root` are left out for a user who can't run them; CI runs as both.
"""

from __future__ import annotations

import os
import re
from collections import Counter, defaultdict

import pytest

from support.changes import changed_below
from support.shares import deal, parsed

LEFT_OUT = pytest.StashKey[Counter[str]]()
OUTPUT = "left out"


def left_to_ci(config: pytest.Config) -> bool:
    """Whether tests with the mark `ci` are left out: not where a mark of CI, or a test by its name, is asked for."""
    marks = {"ci", "user"}.intersection(re.findall(r"\w+", config.option.markexpr))
    return not marks and not any("::" in each for each in config.args)


def mark_containers(items: list[pytest.Item]) -> None:
    """What the embedded runtime shows in any run is shown on containers by CI."""
    for item in items:
        if item.get_closest_marker("containers"):
            item.add_marker(pytest.mark.ci("the same on containers"))


def leave_out(config: pytest.Config, items: list[pytest.Item], but_share: str | None = None) -> None:
    """Take the tests with the mark `ci` out of `items`, but for one share of them, and note what they prove."""
    other, what = ("not_root", "an ordinary user") if os.geteuid() == 0 else ("root", "root")
    left = {item: f"what only {what} can run" for item in items if item.get_closest_marker(other)}
    if left_to_ci(config):
        marks = {item: mark for item in items if (mark := item.get_closest_marker("ci"))}
        others = _not_in_share(marks, but_share) if but_share else marks
        left |= {item: str(marks[item].args[0]) for item in others if not _is_worked_on(marks[item])}
    config.stash[LEFT_OUT] = Counter(left.values())
    if left:
        config.hook.pytest_deselected(items=list(left))
        items[:] = [item for item in items if item not in left]


def _not_in_share(marks: dict[pytest.Item, pytest.Mark], share: str) -> list[pytest.Item]:
    """The tests that other runs of CI get. Those with `every=N` are split into only N shares."""
    number, shares = parsed(share)
    by_period: dict[int, list[pytest.Item]] = defaultdict(list)
    for item, mark in marks.items():
        by_period[min(mark.kwargs.get("every", shares), shares)].append(item)
    return [
        item
        for period, items in by_period.items()
        for item in deal(items, f"{(number - 1) % period + 1}/{period}")
    ]


def _is_worked_on(mark: pytest.Mark) -> bool:
    folders = mark.kwargs.get("unless", ())
    return changed_below(*([folders] if isinstance(folders, str) else folders))


def sentence(left: Counter[str]) -> str:
    """The last line of a run that has left something out."""
    named = ", ".join(f"{what} ({count})" for what, count in sorted(left.items()))
    return f"Left to CI: {named}. To run them here: uv run pytest -m ci"

"""Deselects the tests that `uv run pytest` leaves to CI. They have the mark `ci`, whose argument is a label.

With `unless="aurora_lab/emulator/dataplane/"`, or several such paths, a test is deselected only if nothing there has
changed. Each `.ci/run` runs one share of these tests. With `every=1` a test is in every run, and with `every=3` in
every third.

Tests with the mark `root` or `not_root` are deselected for a user who can't run them. CI runs as both.
"""

from __future__ import annotations

import os
import re
from collections import Counter, defaultdict

import pytest

from support.plugins.git_changes import has_changes_under
from support.plugins.shares import parse_share, select_share

DESELECTED_COUNTS = pytest.StashKey[Counter[str]]()
WORKER_OUTPUT_KEY = "left out"


def should_deselect_ci_tests(config: pytest.Config) -> bool:
    """Return True unless the command line selects the mark `ci` or `user`, or names a single test."""
    marks = {"ci", "user"}.intersection(re.findall(r"\w+", config.option.markexpr))
    return not marks and not any("::" in argument for argument in config.args)


def mark_container_tests_ci(items: list[pytest.Item]) -> None:
    """Give container tests the mark `ci`. Local runs still test the same behavior on the embedded runtime."""
    for item in items:
        if item.get_closest_marker("containers"):
            item.add_marker(pytest.mark.ci("container variants"))


def deselect_ci_tests(config: pytest.Config, items: list[pytest.Item], keep_share: str | None = None) -> None:
    """Remove the tests with the mark `ci` from `items`, except those in `keep_share`, and count them by label."""
    unrunnable_mark, required_user = (
        ("not_root", "an ordinary user") if os.geteuid() == 0 else ("root", "root")
    )
    deselected = {
        item: f"tests that only {required_user} can run"
        for item in items
        if item.get_closest_marker(unrunnable_mark)
    }
    if should_deselect_ci_tests(config):
        marks = {item: mark for item in items if (mark := item.get_closest_marker("ci"))}
        candidates = _items_outside_share(marks, keep_share) if keep_share else marks
        deselected |= {
            item: str(marks[item].args[0]) for item in candidates if not _has_changed_paths(marks[item])
        }
    config.stash[DESELECTED_COUNTS] = Counter(deselected.values())
    if deselected:
        config.hook.pytest_deselected(items=list(deselected))
        items[:] = [item for item in items if item not in deselected]


def _items_outside_share(marks: dict[pytest.Item, pytest.Mark], share: str) -> list[pytest.Item]:
    """Return the tests that belong to other CI runs. Tests with `every=N` are split into only N shares."""
    number, shares = parse_share(share)
    by_period: dict[int, list[pytest.Item]] = defaultdict(list)
    for item, mark in marks.items():
        by_period[min(mark.kwargs.get("every", shares), shares)].append(item)
    return [
        item
        for period, items in by_period.items()
        for item in select_share(items, f"{(number - 1) % period + 1}/{period}")
    ]


def _has_changed_paths(mark: pytest.Mark) -> bool:
    paths = mark.kwargs.get("unless", ())
    return has_changes_under(*([paths] if isinstance(paths, str) else paths))


def format_summary(counts: Counter[str]) -> str:
    """Return the summary line of a run that has deselected tests."""
    labels = ", ".join(f"{label} ({count})" for label, count in sorted(counts.items()))
    return f"Left to CI: {labels}. To run them here: uv run pytest -m ci"

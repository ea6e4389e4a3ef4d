"""Decides which tests run, within two time budgets: one for the quickest, and one for those that cover a change.

A budget is spent by recorded durations and not by the clock, so the same tree selects the same tests everywhere.
"""

from __future__ import annotations

import math
import os
from collections import Counter, defaultdict
from collections.abc import Generator, Sequence
from functools import cache
from pathlib import Path
from typing import Any

import pytest

from support.plugins import scheduling
from support.plugins.git_changes import changed_files
from support.plugins.proximity import Subject, distance, imported_modules, lesson_of

WORKERS = 4
"""As on the two processors on which the durations are recorded."""
QUICK_BUDGET_SECONDS = 85 * WORKERS
LOCAL_BUDGET_SECONDS = 60 * WORKERS
CI_BUDGET_SECONDS = 3 * 60 * WORKERS

UNCHANGED = "tests of unchanged code"
OVER_BUDGET = "tests of changed code that exceed the time budget"
OTHER_USER = "tests for another kind of user"
LEFT_OUT = pytest.StashKey[dict[str, int]]()


def pytest_addoption(parser: pytest.Parser) -> None:
    group = parser.getgroup("general")
    group.addoption(
        "--ci", action="store_true", help="run all quick tests, and the slow ones of every `.ci/run`"
    )
    group.addoption("--all", action="store_true", help="run all slow tests, which takes hours")


@pytest.hookimpl(wrapper=True)
def pytest_collection_modifyitems(
    config: pytest.Config, items: list[pytest.Item]
) -> Generator[None, None, None]:
    """Add marks before pytest selects by them. Deselect and sort after pytest-randomly has shuffled the tests."""
    for item in items:
        if item.get_closest_marker("containers"):
            item.add_marker(pytest.mark.slow, append=False)
    yield
    other_users_mark = "not_root" if os.geteuid() == 0 else "root"
    left_out = {item: OTHER_USER for item in items if item.get_closest_marker(other_users_mark)}
    if not config.option.all:
        optional = optional_tests(config, [item for item in items if item not in left_out])
        changes = changed_files(config.rootpath, only_own=not config.option.ci) if optional else []
        left_out |= leave_out(
            optional, changes, CI_BUDGET_SECONDS if config.option.ci else LOCAL_BUDGET_SECONDS
        )
    config.stash[LEFT_OUT] = dict(Counter(left_out.values()))
    kept = [item for item in items if item not in left_out]
    kept = scheduling.select_shard(kept, *config.option.shard)
    config.hook.pytest_deselected(items=list(set(items).difference(kept)))
    items[:] = scheduling.longest_first(kept)


def leave_out(
    optional: Sequence[pytest.Item], changes: Sequence[frozenset[str]], budget: float
) -> dict[pytest.Item, str]:
    """Return the optional tests that don't run, each with the reason."""

    @cache
    def priority(subject: Subject) -> tuple[int, int] | None:
        distances = enumerate(distance(subject, files) for files in changes)
        return next(((age, steps) for age, steps in distances if steps is not None), None)

    left_out = {}
    # A file's tests are taken together, because the first of them pays for the servers that they share.
    units = defaultdict(list)
    for item in optional:
        if (rank := priority(subject_of(item))) is None:
            left_out[item] = UNCHANGED
        else:
            units[rank, is_slow(item), scheduling.work_unit(item.nodeid)].append(item)
    nearest_first = sorted(units, key=lambda key: (key[:2], _seconds(units[key]), key))
    return left_out | dict.fromkeys(over_budget([units[key] for key in nearest_first], budget), OVER_BUDGET)


def optional_tests(config: pytest.Config, items: Sequence[pytest.Item]) -> list[pytest.Item]:
    """Return the tests that run only if they cover a change."""
    named_files = {(config.invocation_params.dir / name.partition("::")[0]).resolve() for name in config.args}
    slow = [
        item
        for item in items
        if (mark := _slow_mark(item))
        and not (config.option.ci and mark.kwargs.get("ci"))
        and item.path not in named_files
    ]
    if config.option.ci or config.args_source is pytest.Config.ArgsSource.ARGS:
        return slow
    units = defaultdict(list)
    for item in items:
        if not is_slow(item) and not item.get_closest_marker("essential"):
            units[scheduling.expected_seconds(item), item.path].append(item)
    return slow + over_budget([units[key] for key in sorted(units)], QUICK_BUDGET_SECONDS)


def over_budget(units: Sequence[list[pytest.Item]], budget: float) -> list[pytest.Item]:
    """Spend the budget on the units in their order, and return the tests of those that don't fit."""
    rest = []
    for unit in units:
        if _seconds(unit) <= budget:
            budget -= _seconds(unit)
        else:
            rest += unit
    return rest


def _seconds(items: Sequence[pytest.Item]) -> float:
    # Unlike `sum`, this doesn't depend on the shuffled order.
    return math.fsum(map(scheduling.expected_seconds, items))


def is_slow(item: pytest.Item) -> bool:
    return _slow_mark(item) is not None


def _slow_mark(item: pytest.Item) -> pytest.Mark | None:
    """Prefer a parameter's mark. For pytest, the function's is closer."""
    marks = item.callspec.marks if hasattr(item, "callspec") else []
    return next((mark for mark in marks if mark.name == "slow"), item.get_closest_marker("slow"))


def subject_of(item: pytest.Item) -> Subject:
    file = item.nodeid.partition("::")[0]
    params = item.callspec.params if hasattr(item, "callspec") else {}
    exercise = params.get("exercise")
    named = params.get("lesson") or getattr(exercise, "id", exercise)
    lesson = str(named or lesson_of(file)).partition(".")[0]
    mark = _slow_mark(item)
    covers = mark.kwargs.get("covers", ()) if mark else ()
    return Subject(file, _imports(item.path), lesson, (covers,) if isinstance(covers, str) else tuple(covers))


@cache
def _imports(file: Path) -> frozenset[str]:
    return imported_modules(file)


@pytest.hookimpl(tryfirst=True)
def pytest_sessionfinish(session: pytest.Session) -> None:
    """On an xdist worker, send the counts to the controller, which collects nothing itself."""
    if hasattr(session.config, "workeroutput"):
        session.config.workeroutput["left_out"] = session.config.stash.get(LEFT_OUT, {})


@pytest.hookimpl(optionalhook=True)
def pytest_testnodedown(node: Any) -> None:
    node.config.stash[LEFT_OUT] = getattr(node, "workeroutput", {}).get("left_out", {})


def pytest_terminal_summary(terminalreporter: Any, config: pytest.Config) -> None:
    if left_out := config.stash.get(LEFT_OUT, None):
        counts = "; ".join(f"{count} {reason}" for reason, count in sorted(left_out.items()))
        terminalreporter.write_line(f"Left out: {counts}.")
        if set(left_out) != {OTHER_USER}:
            terminalreporter.write_line("To run more, name a file, or a folder. --all adds its slow tests.")

"""Decides which slow tests run: those that cover a change, nearest first, for as long as a time budget lasts.

The budget is spent by recorded durations and not by the clock, so the same tree selects the same tests everywhere.
"""

from __future__ import annotations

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
LOCAL_BUDGET_SECONDS = 60 * WORKERS
CI_BUDGET_SECONDS = 8 * 60 * WORKERS

UNCHANGED = "slow tests of unchanged code"
OVER_BUDGET = "slow tests of changed code that exceed the time budget"
OTHER_USER = "tests for another kind of user"
LEFT_OUT = pytest.StashKey[dict[str, int]]()


def pytest_addoption(parser: pytest.Parser) -> None:
    group = parser.getgroup("general")
    group.addoption("--ci", action="store_true", help="add the slow tests that every `.ci/run` runs")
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
        left_out |= _leave_out_slow_tests(config, [item for item in items if item not in left_out])
    config.stash[LEFT_OUT] = dict(Counter(left_out.values()))
    kept = [item for item in items if item not in left_out]
    kept = scheduling.select_shard(kept, *config.option.shard)
    config.hook.pytest_deselected(items=list(set(items).difference(kept)))
    items[:] = scheduling.longest_first(kept)


def _leave_out_slow_tests(config: pytest.Config, items: Sequence[pytest.Item]) -> dict[pytest.Item, str]:
    named_files = {(config.invocation_params.dir / name.partition("::")[0]).resolve() for name in config.args}
    marks = {
        item: mark
        for item in items
        if (mark := item.get_closest_marker("slow"))
        and not (config.option.ci and mark.kwargs.get("ci"))
        and item.path not in named_files
    }
    changes = changed_files(config.rootpath, only_own=not config.option.ci) if marks else []

    @cache
    def priority(subject: Subject) -> tuple[int, int] | None:
        distances = enumerate(distance(subject, files) for files in changes)
        return next(((age, steps) for age, steps in distances if steps is not None), None)

    priorities = {item: priority(_subject(item, mark)) for item, mark in marks.items()}
    left_out = {item: UNCHANGED for item in marks if priorities[item] is None}
    # A file's tests are taken together, because the first of them pays for the servers that they share.
    units = defaultdict(list)
    for item in marks.keys() - left_out.keys():
        units[priorities[item], scheduling.work_unit(item.nodeid)].append(item)
    seconds = {key: sum(map(scheduling.expected_seconds, unit)) for key, unit in units.items()}
    budget = CI_BUDGET_SECONDS if config.option.ci else LOCAL_BUDGET_SECONDS
    for key in sorted(units, key=lambda key: (key[0], seconds[key], key[1])):
        if seconds[key] <= budget:
            budget -= seconds[key]
        else:
            left_out |= dict.fromkeys(units[key], OVER_BUDGET)
    return left_out


def _subject(item: pytest.Item, mark: pytest.Mark) -> Subject:
    file = item.nodeid.partition("::")[0]
    params = item.callspec.params if hasattr(item, "callspec") else {}
    lesson = str(params.get("lesson") or params.get("exercise") or lesson_of(file)).partition(".")[0]
    covers = mark.kwargs.get("covers", ())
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
            terminalreporter.write_line("To run slow tests, name their file, or a folder with --all.")

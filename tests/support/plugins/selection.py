"""Selects one of the three sets of tests, by marks alone. See docs/contributing/tests.md."""

import os
import re
from collections.abc import Generator, Iterable
from functools import cache
from pathlib import Path

import pytest

from support.plugins import scheduling

SETS = ("essential", "extended", "slow")
"""The marks of the default set, of CI's and of the rest. Each set includes those before it."""
DEFAULT, CI, ALL = range(len(SETS))
FILE_MARK_PATTERN = re.compile(r"^pytestmark = (?:\[[^\]]*)?pytest\.mark\.(slow|extended)\b", re.MULTILINE)
LESSON_PARAMETERS = ("lesson", "number", "exercise", "exercise_id")


def pytest_addoption(parser: pytest.Parser) -> None:
    group = parser.getgroup("general")
    group.addoption("--essential", action="store_true", help="run the default set of a file or a folder")
    group.addoption("--ci", action="store_true", help="run the tests of `.ci/run`")
    group.addoption("--all", action="store_true", help="run all tests, which takes hours")
    group.addoption("--lesson", metavar="NN", help="run all tests of one lesson, and no others")


def requested_set(config: pytest.Config) -> int:
    if config.option.all:
        return ALL
    if config.option.ci:
        return CI
    if config.option.essential:
        return DEFAULT
    paths = {(config.invocation_params.dir / argument).resolve() for argument in config.args}
    is_whole_suite = config.args_source is not pytest.Config.ArgsSource.ARGS or any(
        (config.rootpath / "tests").is_relative_to(path) for path in paths
    )
    return DEFAULT if is_whole_suite and not config.option.lesson else ALL


def set_of(item: pytest.Item) -> int:
    """Return the first set that has the test. A parameter's mark overrides the function's, unlike in pytest."""
    parameter_marks = item.callspec.marks if hasattr(item, "callspec") else []
    for marks in (parameter_marks, *(node.own_markers for node in item.iter_parents())):
        names = {mark.name for mark in marks}
        if named := names.intersection(SETS):
            return max(map(SETS.index, named))
        if "containers" in names:
            return ALL
    return DEFAULT


def lessons_of(item: pytest.Item) -> Iterable[str]:
    """Return the numbers of the lessons that a test's parameters name, or else its file's name."""
    params = item.callspec.params if hasattr(item, "callspec") else {}
    values = [getattr(params[name], "id", params[name]) for name in LESSON_PARAMETERS if name in params]
    in_name = re.search(r"lesson((?:_\d\d)+)", item.path.name)
    from_file = in_name[1].split("_") if in_name else []
    return [value[:2] for value in values if isinstance(value, str)] or from_file


def drop_included(items: list[pytest.Item]) -> list[pytest.Item]:
    """Leave out a test with the mark `included_in` if the test that it names runs with the same parameters."""
    ids = {item.nodeid for item in items}
    return [
        item
        for item in items
        if not (mark := item.get_closest_marker("included_in"))
        or item.nodeid.replace(item.originalname, mark.args[0]) not in ids
    ]


@cache
def find_unneeded_files(config: pytest.Config) -> frozenset[Path]:
    """Return the files of which no test can run, so that no worker spends time on importing them.

    Such a file is marked for a later set, and has no mark of the requested one. So a mark that is imported from
    `support/` must never move a test to an earlier set than its file's.
    """
    wanted = SETS[: requested_set(config) + 1]
    unneeded = set()
    for path in config.rootpath.glob("tests/**/test_*.py"):
        text = path.read_text(encoding="utf-8")
        if FILE_MARK_PATTERN.search(text) and not any(f"mark.{name}" in text for name in wanted):
            unneeded.add(path)
    return frozenset(unneeded)


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    return collection_path in find_unneeded_files(config) or None


@pytest.hookimpl(wrapper=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> Generator[None]:
    """Deselect and sort after pytest-randomly has shuffled the tests."""
    yield
    last_set, lesson = requested_set(config), config.option.lesson
    other_users_mark = "not_root" if os.geteuid() == 0 else "root"
    wanted = [
        item
        for item in items
        if set_of(item) <= last_set
        and not item.get_closest_marker(other_users_mark)
        and (not lesson or lesson.zfill(2) in lessons_of(item))
    ]
    # A rerun of the failed tests selects them later, and must find each one.
    if not config.getoption("lf", False):
        wanted = drop_included(wanted)
    kept = scheduling.select_shard(wanted, *config.option.shard)
    config.hook.pytest_deselected(items=list(set(items).difference(kept)))
    items[:] = scheduling.longest_first(kept)


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter, config: pytest.Config) -> None:
    if requested_set(config) == DEFAULT:
        terminalreporter.write_line(
            "That was the default set. To run more, name a file or a folder, or use --lesson NN, --ci or --all."
        )

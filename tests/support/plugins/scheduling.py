"""Distributes tests to xdist workers and to shards, by the durations in `tests/durations.json`.

pytest-split would scatter a file's tests, which share servers.
"""

import argparse
import json
import re
from collections import Counter, defaultdict
from collections.abc import Sequence
from functools import cache
from statistics import fmean
from typing import Any

import pytest
from xdist.scheduler import LoadFileScheduling

from support import ROOT, TESTS_FOLDER

DURATIONS_FILE = TESTS_FOLDER / "durations.json"
"""Seconds by test id, for those that take a second or more. Each file has the mean of its other tests."""
QUICK_TEST_SECONDS = 0.1
SEPARATE_UNIT_SECONDS = 30
"""A test that takes this long may run on another worker than the rest of its file."""


def pytest_addoption(parser: pytest.Parser) -> None:
    group = parser.getgroup("general")
    group.addoption(
        "--shard",
        metavar="K/N",
        type=parse_shard,
        default=(1, 1),
        help="run one of N equal parts of the tests",
    )
    group.addoption("--store-durations", action="store_true", help="update tests/durations.json")


def pytest_configure(config: pytest.Config) -> None:
    if config.option.store_durations and not hasattr(config, "workerinput"):
        config.pluginmanager.register(DurationRecorder())


def parse_shard(text: str) -> tuple[int, int]:
    match = re.fullmatch(r"(\d+)/(\d+)", text)
    if match is None or not 1 <= int(match[1]) <= int(match[2]):
        raise argparse.ArgumentTypeError(f"give two numbers, as in 2/4 for the second of four, not {text!r}")
    return int(match[1]), int(match[2])


@cache
def recorded_durations() -> dict[str, float]:
    return dict(json.loads(DURATIONS_FILE.read_text(encoding="utf-8")))


def expected_seconds(item: pytest.Item) -> float:
    """Return the recorded duration. A test with its own timeout that has none counts as a tenth of that."""
    if item.nodeid in recorded_durations():
        return recorded_durations()[item.nodeid]
    timeout = item.get_closest_marker("timeout")
    estimate = timeout.args[0] // 10 if timeout else QUICK_TEST_SECONDS
    return recorded_durations().get(item.nodeid.partition("::")[0], estimate)


@cache
def has_module_fixture(file: str) -> bool:
    """Read the source, because xdist's controller knows only the ids of the tests."""
    paths = (ROOT / file, (ROOT / file).with_name("conftest.py"))
    return any('scope="module"' in path.read_text(encoding="utf-8") for path in paths if path.is_file())


def work_unit(nodeid: str) -> str:
    """Return the name of the group of tests that one worker runs as a whole: a file, or one long test.

    A file with a module-scoped fixture stays whole, or each of its long tests would build that image or cluster again.
    """
    file = nodeid.partition("::")[0]
    is_long = recorded_durations().get(nodeid, 0) >= SEPARATE_UNIT_SECONDS
    return nodeid if is_long and not has_module_fixture(file) else file


def _units_longest_first(items: Sequence[pytest.Item]) -> list[tuple[str, int]]:
    # Count in integers, so that the sums don't depend on the shuffled order.
    milliseconds: Counter[str] = Counter()
    for item in items:
        milliseconds[work_unit(item.nodeid)] += round(1000 * expected_seconds(item))
    return sorted(milliseconds.items(), key=lambda unit: (-unit[1], unit[0]))


def longest_first(items: Sequence[pytest.Item]) -> list[pytest.Item]:
    """Sort by work unit, because a long unit that starts last keeps all other workers idle."""
    positions = {name: position for position, (name, _) in enumerate(_units_longest_first(items))}
    return sorted(items, key=lambda item: positions[work_unit(item.nodeid)])


def select_shard(items: Sequence[pytest.Item], number: int, count: int) -> list[pytest.Item]:
    loads, shards = [0] * count, {}
    for name, length in _units_longest_first(items):
        shards[name] = loads.index(min(loads))
        loads[shards[name]] += length
    return [item for item in items if shards[work_unit(item.nodeid)] == number - 1]


class WorkUnitScheduling(LoadFileScheduling):
    def _split_scope(self, nodeid: str) -> str:
        return work_unit(nodeid)

    def _reschedule(self, node: Any) -> None:
        """Queue a unit only behind a worker's last test. xdist would queue two, however long they take."""
        if self._pending_of(self.assigned_work[node]) <= 1 or not self.workqueue:
            super()._reschedule(node)


def pytest_xdist_make_scheduler(config: pytest.Config, log: Any) -> WorkUnitScheduling:
    return WorkUnitScheduling(config, log)


class DurationRecorder:
    def __init__(self) -> None:
        self.seconds: Counter[str] = Counter()
        self.fixture_seconds: Counter[str] = Counter()
        self.not_passed: set[str] = set()

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        (self.seconds if report.when == "call" else self.fixture_seconds)[report.nodeid] += report.duration
        if not report.passed:
            self.not_passed.add(report.nodeid)

    def pytest_sessionfinish(self) -> None:
        durations = json.loads(DURATIONS_FILE.read_text(encoding="utf-8"))
        files = defaultdict(list)
        for name in self.seconds.keys() - self.not_passed:
            files[name.partition("::")[0]].append(name)
        for file, names in files.items():
            # A shared fixture's time is reported for whichever test happens to come first.
            fixture_seconds = sum(self.fixture_seconds[name] for name in names) / len(names)
            rest = []
            for name in names:
                durations.pop(name, None)
                seconds = self.seconds[name] + fixture_seconds
                if seconds >= 1:
                    durations[name] = round(seconds)
                else:
                    rest.append(seconds)
            if rest:
                durations[file] = max(0.01, round(fmean(rest), 2))
        current = {name: seconds for name, seconds in durations.items() if _is_defined(name)}
        DURATIONS_FILE.write_text(json.dumps(current, indent=0, sort_keys=True) + "\n", encoding="utf-8")


def _is_defined(nodeid: str) -> bool:
    path, *names = nodeid.partition("[")[0].split("::")
    if not (ROOT / path).is_file():
        return False
    return not names or f"def {names[-1]}(" in (ROOT / path).read_text(encoding="utf-8")

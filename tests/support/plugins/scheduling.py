"""Distributes tests to xdist workers, so that `uv run pytest` uses all CPUs by default."""

from __future__ import annotations

import os
import re
from collections import Counter
from collections.abc import Sequence

import pytest
from xdist.scheduler import LoadFileScheduling

LESSON_TEST_PATTERN = re.compile(
    r"/(test_lessons|test_slips|test_standalone_exercise|test_macos)\.py::.*\[(\d\d)"
)
"""Matches a test of one lesson.

Such tests are grouped by lesson instead of by file. In `test_lessons.py`, a lesson's tests reuse the same runs of its
notebook, so they must stay together. The other files are split because each has too many tests for one CI run.
"""


def work_unit(nodeid: str) -> str:
    """Return the name of the group of tests that one worker runs as a whole.

    That is the test's lesson if it has one. Otherwise it is the test's file, because a file's tests share servers.
    """
    lesson = LESSON_TEST_PATTERN.search(nodeid)
    return f"{lesson[1]} {lesson[2]}" if lesson else nodeid.split("::", 1)[0]


class WorkUnitScheduling(LoadFileScheduling):  # type: ignore[misc]
    """xdist's distribution by files, but with a unit for each lesson."""

    def _split_scope(self, nodeid: str) -> str:
        return work_unit(nodeid)


def worker_count(arguments: Sequence[str]) -> int:
    """Return the number of workers for these arguments. 0 means that the tests run in this process.

    Use twice as many workers as CPUs, because most tests wait for servers. A single file or test runs faster
    without workers.
    """
    single = len(arguments) == 1 and ("::" in arguments[0] or arguments[0].endswith(".py"))
    return 0 if single else 2 * (os.cpu_count() or 1)


def sort_longest_first(items: list[pytest.Item]) -> None:
    """Sort the longest units first, because a long unit that starts last keeps all other workers idle.

    Units are ranked by their largest `timeout` mark, and then by their number of tests.
    """
    sizes = Counter(work_unit(item.nodeid) for item in items)
    timeouts = dict.fromkeys(sizes, 0.0)
    for item in items:
        if (mark := item.get_closest_marker("timeout")) and mark.args:
            timeouts[work_unit(item.nodeid)] = max(timeouts[work_unit(item.nodeid)], float(mark.args[0]))
    positions = {
        name: position
        for position, name in enumerate(sorted(sizes, key=lambda name: (-timeouts[name], -sizes[name])))
    }
    items.sort(key=lambda item: positions[work_unit(item.nodeid)])

"""How a run is shared out to processes: `uv run pytest` uses all processors without being told."""

from __future__ import annotations

import os
import re
from collections import Counter
from collections.abc import Sequence

import pytest
from xdist.scheduler import LoadFileScheduling

LESSON = re.compile(r"/(test_lessons|test_slips|test_course_alone|test_macos)\.py::.*\[(\d\d)")
"""A test about one lesson. In `test_lessons.py`, all that are about the same one look at the same runs of its notebook;
the other file has too many for one share of CI.
"""


def unit(nodeid: str) -> str:
    """What one process runs by itself, given a test: its file, whose tests share servers, or its lesson."""
    lesson = LESSON.search(nodeid)
    return f"{lesson[1]} {lesson[2]}" if lesson else nodeid.split("::", 1)[0]


class SideBySide(LoadFileScheduling):  # type: ignore[misc]
    """xdist's distribution by files, but with a unit for each lesson."""

    def _split_scope(self, nodeid: str) -> str:
        return unit(nodeid)


def processes(arguments: Sequence[str]) -> int:
    """How many test processes suit what was asked for; 0: this one alone.

    Twice as many as processors, since most tests wait for servers. A single file, or a test by its name, is done
    sooner without them.
    """
    single = len(arguments) == 1 and ("::" in arguments[0] or arguments[0].endswith(".py"))
    return 0 if single else 2 * (os.cpu_count() or 1)


def longest_first(items: list[pytest.Item]) -> None:
    """Begin with the units that take longest: everybody would wait for one that begins last.

    Those are the ones with a test that may take longer than others; then the ones with most tests.
    """
    sizes = Counter(unit(item.nodeid) for item in items)
    allowed = dict.fromkeys(sizes, 0.0)
    for item in items:
        if (mark := item.get_closest_marker("timeout")) and mark.args:
            allowed[unit(item.nodeid)] = max(allowed[unit(item.nodeid)], float(mark.args[0]))
    places = {
        name: place
        for place, name in enumerate(sorted(sizes, key=lambda name: (-allowed[name], -sizes[name])))
    }
    items.sort(key=lambda item: places[unit(item.nodeid)])

import re

import pytest

from aurora_lab.course.scenarios.drill_timeline import format_timeline
from aurora_lab.testing.drill.outcome import Outcome

TIMES = [0.0, 0.1, 0.2, 0.3, 2.8, 2.9, 3.0, 3.1]
WRITES = [(1e9 + at, "orders", f'{{"number": {number}}}') for number, at in enumerate(TIMES, 1)]


def timeline(writes, **fields):
    _, *lines = format_timeline(writes, Outcome("failover", "", **fields))
    return [re.sub(r"[\d:.]+  orders: number = ", "", line).strip() for line in lines]


def test_program_that_recovers_shows_the_rows_around_its_gap_and_its_error():
    assert timeline(WRITES, last_line="AdminShutdown") == [
        *"234",
        "Then nothing for 2.5 s.",
        "Its last error: AdminShutdown",
        *"567",
    ]


@pytest.mark.parametrize(("count", "shown"), [(0, ""), (1, "1"), (4, "234")])
def test_program_that_stops_shows_its_last_rows(count, shown):
    lines = timeline(
        WRITES[:count], wrote_again=False, last_line="AdminShutdown", mistakes=["ended"], exit_code=1
    )
    assert lines == [*shown, "Then nothing more.", "Its last error: AdminShutdown"]

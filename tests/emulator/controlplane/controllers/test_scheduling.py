"""Tests of how long a controller sleeps until a maintenance window opens."""

from datetime import UTC, datetime, timedelta

import pytest

from aurora_lab.emulator.controlplane.clusters.maintenance import is_maintenance_window_open
from aurora_lab.emulator.controlplane.controllers.scheduling import seconds_until_window

SUNDAY = datetime(2026, 3, 1, 9, 58, 30, tzinfo=UTC)


@pytest.mark.parametrize(
    ("window", "seconds"),
    [
        ("sun:10:00-sun:10:30", 90),
        ("sat:10:00-sat:10:30", 6 * 86_400 + 90),
        ("sun:23:50-mon:00:20", 13 * 3600 + 51 * 60 + 30),
    ],
)
def test_seconds_until_window_ends_exactly_when_window_opens(window: str, seconds: float) -> None:
    assert seconds_until_window(window, SUNDAY) == seconds
    assert is_maintenance_window_open(window, SUNDAY + timedelta(seconds=seconds))
    assert not is_maintenance_window_open(window, SUNDAY + timedelta(seconds=seconds - 1))


def test_seconds_until_open_window_is_at_most_one() -> None:
    assert seconds_until_window("sun:09:30-sun:10:00", SUNDAY) <= 1

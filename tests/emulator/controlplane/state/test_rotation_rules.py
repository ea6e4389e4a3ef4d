"""Tests of rotation schedules."""

from typing import Any

import pytest

from aurora_lab.emulator.controlplane.state.rotation_rules import days_between_rotations


@pytest.mark.parametrize(
    ("rules", "days"),
    [
        ({"AutomaticallyAfterDays": 30}, 30),
        ({"ScheduleExpression": "rate(15 days)", "Duration": "3h"}, 15),
        ({"ScheduleExpression": "rate(1 day)"}, 1),
        ({"ScheduleExpression": "rate(6 hours)"}, 0.25),
    ],
)
def test_schedule_gives_its_interval(rules: dict[str, Any], days: float) -> None:
    assert days_between_rotations(rules) == days


@pytest.mark.parametrize(
    ("rules", "message"),
    [
        ({"AutomaticallyAfterDays": 1001}, "within 1-1000"),
        ({"AutomaticallyAfterDays": 1, "ScheduleExpression": "rate(1 day)"}, "not both"),
        ({"ScheduleExpression": "rate(3 hours)"}, "must be from rate"),
        ({"ScheduleExpression": "rate(5 minutes)"}, "must be from rate"),
        ({"ScheduleExpression": "cron(0 8 ? * SAT *)"}, "not offered"),
        ({"ScheduleExpression": "rate(4 hours)", "Duration": "5h"}, "from 1h to 4h"),
    ],
)
def test_invalid_schedule_is_refused(rules: dict[str, Any], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        days_between_rotations(rules)

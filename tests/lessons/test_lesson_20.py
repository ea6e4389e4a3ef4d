"""Tests which alarms the check of lesson 20 accepts."""

from __future__ import annotations

import pytest

from aurora_lab.course.scenarios.lesson_20 import OLD_INSTANCE
from support.course.replay import replay_edited

OLD_INSTANCE_DIMENSION = {"Name": "DBInstanceIdentifier", "Value": OLD_INSTANCE}


@pytest.mark.parametrize(
    ("change", "mistake"),
    [
        ({"Statistic": "Sum"}, ""),
        ({"Statistic": "Average"}, ""),
        ({"Statistic": "SampleCount"}, "always-on"),
        ({"Statistic": "SampleCount", "Threshold": 1}, "misses-one"),
        ({"Threshold": 0.5}, ""),
        ({"ComparisonOperator": "GreaterThanOrEqualToThreshold", "Threshold": 1}, ""),
        ({"ComparisonOperator": "GreaterThanOrEqualToThreshold", "Threshold": 0}, "always-on"),
        ({"ComparisonOperator": "LessThanThreshold", "Threshold": 1}, "always-on"),
        ({"Namespace": "AWS/EC2"}, "other-metric"),
        ({"Dimensions": []}, "other-instance"),
        ({"Dimensions": [OLD_INSTANCE_DIMENSION, {"Name": "Role", "Value": "WRITER"}]}, "other-instance"),
    ],
    ids=str,
)
def test_alarm_must_be_quiet_when_idle_and_fire_at_one_connection(
    change: dict[str, object], mistake: str
) -> None:
    assert replay_edited("20.8", {"alarm(": lambda alarm: alarm | change}).name == mistake

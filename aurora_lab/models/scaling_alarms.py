"""The two alarms of a target tracking policy. They are CloudWatch alarms, so missing points only delay them."""

from collections.abc import Sequence

from aurora_lab.models.metric_alarm import evaluate_alarm, evaluation_range
from aurora_lab.models.target_tracking import (
    HIGH_ALARM_POINTS,
    LOW_ALARM_POINTS,
    AlarmState,
    DataPoint,
    TrackingPolicy,
)


def evaluate_high_alarm(
    points: Sequence[DataPoint], policy: TrackingPolicy, previous: AlarmState
) -> AlarmState:
    """Return the high alarm's new state. `points` are in chronological order."""
    breaches = [None if point is None else point > policy.target for point in points]
    return _evaluate(breaches, HIGH_ALARM_POINTS, previous)


def evaluate_low_alarm(
    points: Sequence[DataPoint], policy: TrackingPolicy, previous: AlarmState
) -> AlarmState:
    """Return the low alarm's new state. `points` are in chronological order."""
    breaches = [None if point is None else point < policy.low_threshold for point in points]
    return _evaluate(breaches, LOW_ALARM_POINTS, previous)


def _evaluate(breaches: Sequence[bool | None], count: int, previous: AlarmState) -> AlarmState:
    return evaluate_alarm(breaches[-evaluation_range(count) :], count, count, "missing", previous)

"""Evaluates a CloudWatch alarm: M of the last N data points must breach the threshold.

CloudWatch reads a few more than N periods, because points may be missing. It treats missing points as follows
(CloudWatch user guide, "alarms and missing data"):

    N points or more exist         the newest N count, whatever the treatment of missing data
    fewer, `breaching`             missing points count as breaching, as many as are needed to reach N
    fewer, `notBreaching`          missing points count as not breaching
    fewer, `ignore`                the existing points decide if they can; otherwise the alarm keeps its state
    fewer, `missing`               the same, but without any points the state is INSUFFICIENT_DATA; if all
                                   points breach, the alarm fires once the oldest is M periods old
"""

import operator
from collections.abc import Callable, Mapping, Sequence
from typing import Final

from aurora_lab.models.target_tracking import EXTRA_EVALUATION_POINTS, AlarmState

COMPARISON_OPERATORS: Final[Mapping[str, Callable[[float, float], bool]]] = {
    "GreaterThanOrEqualToThreshold": operator.ge,
    "GreaterThanThreshold": operator.gt,
    "LessThanThreshold": operator.lt,
    "LessThanOrEqualToThreshold": operator.le,
}
"""For each `ComparisonOperator`, a function of (value, threshold) that is true for a breach."""
COMPARISON_PHRASES: Final = {
    "GreaterThanOrEqualToThreshold": "greater than or equal to",
    "GreaterThanThreshold": "greater than",
    "LessThanThreshold": "less than",
    "LessThanOrEqualToThreshold": "less than or equal to",
}
MISSING_DATA_TREATMENTS: Final = ("breaching", "notBreaching", "ignore", "missing")
"""The values of `TreatMissingData` in PutMetricAlarm."""


def evaluation_range(periods: int) -> int:
    """Return the number of periods that CloudWatch reads to find `periods` data points."""
    return periods + EXTRA_EVALUATION_POINTS


def evaluate_alarm(
    breaches: Sequence[bool | None],
    datapoints_to_alarm: int,
    periods: int,
    treat_missing: str,
    previous: AlarmState,
) -> AlarmState:
    """Return the alarm's new state. It fires if `datapoints_to_alarm` of the last `periods` points breach.

    `breaches` says for each point whether it breaches, newest last, with None for a missing point. `treat_missing` is
    one of MISSING_DATA_TREATMENTS.
    """
    present = [point for point in breaches if point is not None][-periods:]
    missing_count = periods - len(present)
    breaching = sum(present) + (missing_count if treat_missing == "breaching" else 0)
    if breaching >= datapoints_to_alarm:
        return AlarmState.ALARM
    if not missing_count or treat_missing in ("breaching", "notBreaching") or not all(present):
        return AlarmState.OK
    if treat_missing == "ignore":
        return previous
    oldest_age = next((len(breaches) - index for index, point in enumerate(breaches) if point), 0)
    return AlarmState.ALARM if oldest_age >= datapoints_to_alarm else AlarmState.INSUFFICIENT_DATA

"""Evaluates user-created CloudWatch alarms, and builds the SNS messages for their state changes.

Alarms may watch the region's metrics or custom ones. `moto/persistence/cloudwatch.py` stores them, and sends the
messages once a change is committed. Application Auto Scaling manages its own alarms (see `autoscaling/`).

AWS doesn't fully document state reasons or SNS messages, so their texts and fields follow real messages.
"""

from __future__ import annotations

import importlib
import json
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import cache
from typing import Any, Final

from aurora_lab.emulator.controlplane.api.models import load_partitions
from aurora_lab.emulator.controlplane.autoscaling.alarms import MIN_SAMPLE_INTERVAL_SECONDS
from aurora_lab.emulator.controlplane.notifications.messages import SnsMessage
from aurora_lab.emulator.controlplane.notifications.publisher import EventPublisher
from aurora_lab.emulator.controlplane.state.clock import LabClock
from aurora_lab.emulator.controlplane.state.component import ReconcilingComponent
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind
from aurora_lab.models.metric_alarm import COMPARISON_OPERATORS, evaluate_alarm, evaluation_range
from aurora_lab.models.target_tracking import AlarmState

ALARM: Final = Kind[Document]("MetricAlarm")

MAX_SUBJECT_LENGTH = 100
"""In characters (API `Publish.Subject`)."""
COMPARISON_PHRASES: Final = {
    "GreaterThanOrEqualToThreshold": "greater than or equal to",
    "GreaterThanThreshold": "greater than",
    "LessThanThreshold": "less than",
    "LessThanOrEqualToThreshold": "less than or equal to",
}

RETRY_SECONDS = 1.0
MAX_POLL_SECONDS = 5.0
"""The maximum time between evaluations. The sleep is capped because the lab clock's scale may change meanwhile."""


def user_alarms(backend: Any) -> list[Any]:
    """Return the alarms in moto's CloudWatch backend that don't belong to a scaling policy."""
    return [item for item in backend.alarms.values() if ":scalingPolicy:" not in "".join(item.alarm_actions)]


@dataclass(frozen=True, slots=True)
class Datapoint:
    """The metric's value in one period."""

    at: datetime
    """The start of the period."""
    value: float


def lab_minute_duration(clock: LabClock) -> timedelta:
    """Return the real length of a lab minute, but no less than the minimum sampling interval (1 s)."""
    return timedelta(seconds=max(clock.to_real_seconds(60), MIN_SAMPLE_INTERVAL_SECONDS))


def alarm_datapoints(
    alarm: Any, metric_data: Sequence[Any], minute: timedelta, now: datetime
) -> list[Datapoint | None]:
    """Return one datapoint for each period that the alarm evaluates, the newest last.

    Periods are in lab seconds, as for reader scaling. The region takes a sample about once per lab minute, but not at
    exact times. So the periods aren't aligned to the clock: the last one ends half a lab minute after the newest
    sample, and the others are counted back from there. `metric_data` comes from moto, with naive UTC timestamps.
    """
    samples = [item for item in metric_data if _matches_alarm(alarm, item) and item.timestamp <= now]
    count, period = evaluation_range(alarm.evaluation_periods), minute * alarm.period / 60
    if not samples:
        return [None] * count
    end = max(item.timestamp for item in samples) + minute / 2
    # Tolerate one late sample. After that, each period without a sample counts as a missing datapoint.
    end += period * max(0, (now - end - minute) // period)
    starts = [end - period * number for number in range(count, 0, -1)]
    return [
        _aggregate_period(
            alarm, begin, [item for item in samples if begin < item.timestamp <= begin + period]
        )
        for begin in starts
    ]


def _matches_alarm(alarm: Any, sample: Any) -> bool:
    return (
        (sample.namespace, sample.name) == (alarm.namespace, alarm.metric_name)
        and alarm.unit in (None, sample.unit)
        and _dimensions(sample) == _dimensions(alarm)
    )


def _dimensions(alarm_or_sample: Any) -> set[tuple[str, str]]:
    return {(dimension.name, dimension.value) for dimension in alarm_or_sample.dimensions}


def _aggregate_period(alarm: Any, begin: datetime, samples: Sequence[Any]) -> Datapoint | None:
    if not samples:
        return None
    statistics = importlib.import_module("moto.cloudwatch.models").Statistics([alarm.statistic], begin)
    statistics.metric_data = list(samples)
    return Datapoint(begin, float(statistics.get_statistics_for_type(alarm.statistic)))


def format_state_reason(alarm: Any, state: AlarmState, points: Sequence[Datapoint | None]) -> str:
    """Return CloudWatch's `StateReason` text for an alarm that enters `state`."""
    present = [point for point in points if point is not None][-alarm.evaluation_periods :]
    if state is AlarmState.INSUFFICIENT_DATA or not present:
        count = alarm.evaluation_periods
        treated = (
            ""
            if state is AlarmState.INSUFFICIENT_DATA
            else f" and treated as {_missing_data_treatment(alarm)}"
        )
        return f"Insufficient Data: {_format_datapoint_count(count)} {_was_or_were(count)} unknown{treated}."
    values = ", ".join(f"{point.value} ({point.at:%d/%m/%y %H:%M:%S})" for point in present)
    negated = "" if state is AlarmState.ALARM else " not"
    return (
        f"Threshold Crossed: {_format_datapoint_count(len(present))} [{values}] {_was_or_were(len(present))}{negated} "
        f"{COMPARISON_PHRASES[alarm.comparison_operator]} the threshold ({alarm.threshold})."
    )


def state_change_messages(alarm: Any, old_state: str, region: str, account: str) -> list[SnsMessage]:
    """Return the SNS messages for a moto alarm that has just left `old_state`."""
    if not alarm.actions_enabled:
        return []
    topics = {
        "OK": alarm.ok_actions,
        "ALARM": alarm.alarm_actions,
        "INSUFFICIENT_DATA": alarm.insufficient_data_actions,
    }[alarm.state_value]
    region_name = region_display_name(region)
    message = {
        "AlarmName": alarm.name,
        "AlarmDescription": alarm.description,
        "AWSAccountId": account,
        "AlarmConfigurationUpdatedTimestamp": _format_time(alarm.configuration_updated_timestamp),
        "NewStateValue": alarm.state_value,
        "NewStateReason": alarm.state_reason,
        "StateChangeTime": _format_time(alarm.state_updated_timestamp),
        "Region": region_name,
        "AlarmArn": alarm.alarm_arn,
        "OldStateValue": old_state,
        "OKActions": alarm.ok_actions,
        "AlarmActions": alarm.alarm_actions,
        "InsufficientDataActions": alarm.insufficient_data_actions,
        "Trigger": {
            "MetricName": alarm.metric_name,
            "Namespace": alarm.namespace,
            "StatisticType": "Statistic",
            "Statistic": alarm.statistic.upper(),
            "Unit": alarm.unit,
            "Dimensions": [
                {"value": dimension.value, "name": dimension.name} for dimension in alarm.dimensions
            ],
            "Period": alarm.period,
            "EvaluationPeriods": alarm.evaluation_periods,
            **({"DatapointsToAlarm": alarm.datapoints_to_alarm} if alarm.datapoints_to_alarm else {}),
            "ComparisonOperator": alarm.comparison_operator,
            "Threshold": alarm.threshold,
            "TreatMissingData": _missing_data_treatment(alarm),
            "EvaluateLowSampleCountPercentile": "",
        },
    }
    subject = f'{alarm.state_value}: "{alarm.name}" in {region_name}'[:MAX_SUBJECT_LENGTH]
    return [SnsMessage(topic, json.dumps(message), subject) for topic in topics]


@cache
def region_display_name(name: str) -> str:
    """Return a Region's name as AWS's texts spell it, such as `US West (Oregon)`."""
    for partition in load_partitions():
        if name in partition["regions"]:
            return str(partition["regions"][name]["description"])
    return name


def _missing_data_treatment(alarm: Any) -> str:
    return alarm.treat_missing_data or "missing"


def _format_datapoint_count(number: int) -> str:
    return f"{number} datapoint{'s' if number > 1 else ''}"


def _was_or_were(number: int) -> str:
    return "were" if number > 1 else "was"


def _format_time(when: datetime) -> str:
    return f"{when.isoformat(timespec='milliseconds')}+0000"


class AlarmEvaluator(ReconcilingComponent):
    """The only thread that evaluates alarms, at least once per lab minute.

    As on AWS, a state from `SetAlarmState` lasts until the next evaluation.
    """

    def __init__(self, region: RegionState) -> None:
        super().__init__(region, "alarms", RETRY_SECONDS)
        self._started_at = _naive_utc_now()

    def reconcile(self) -> float | None:
        if not self.region.store.all(ALARM):
            return None
        moto = self.region.component(EventPublisher).open_moto
        if moto is None:
            return RETRY_SECONDS
        with moto("cloudwatch") as cloudwatch:
            alarms = user_alarms(cloudwatch)
            metrics = {(alarm.namespace, alarm.metric_name) for alarm in alarms}
            # CloudWatch may hold a hundred thousand samples, so filter them once for all alarms.
            samples = [item for item in cloudwatch.metric_data if (item.namespace, item.name) in metrics]
            for alarm in alarms:
                self._evaluate(alarm, samples)
        return min(lab_minute_duration(self.region.clock).total_seconds(), MAX_POLL_SECONDS)

    def _evaluate(self, alarm: Any, metric_data: list[Any]) -> None:
        now, minute = _naive_utc_now(), lab_minute_duration(self.region.clock)
        datapoints = alarm_datapoints(alarm, metric_data, minute, now)
        if not any(datapoints) and now - self._started_at < minute * alarm.period / 60 * len(datapoints):
            return  # The region has just started, and has no measurements yet.
        breaching = [
            None
            if point is None
            else COMPARISON_OPERATORS[alarm.comparison_operator](point.value, alarm.threshold)
            for point in datapoints
        ]
        old_state, periods = AlarmState(alarm.state_value), alarm.evaluation_periods
        needed = alarm.datapoints_to_alarm or periods
        state = evaluate_alarm(breaching, needed, periods, alarm.treat_missing_data or "missing", old_state)
        if state is not old_state:
            data = {
                "recentDatapoints": [point.value for point in datapoints if point],
                "threshold": alarm.threshold,
            }
            alarm.update_state(format_state_reason(alarm, state, datapoints), json.dumps(data), state.value)


def _naive_utc_now() -> datetime:
    """Return the current time in moto's format."""
    return datetime.now(UTC).replace(tzinfo=None)

"""CloudWatch alarms that users create, on the region's own metrics and on theirs."""

from __future__ import annotations

import importlib
import inspect
import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import cache
from typing import Any, ClassVar, Final

from aurora_lab.emulator.controlplane.api.models import load_partitions
from aurora_lab.emulator.controlplane.autoscaling.keeper import FASTEST_SECONDS
from aurora_lab.emulator.controlplane.notifications import Keeping, Notice, Notifications, note, plain, show
from aurora_lab.emulator.controlplane.state.clock import LabClock
from aurora_lab.emulator.controlplane.state.part import WatchingPart
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind
from aurora_lab.models.metric_alarm import BEYOND, evaluation_range, judge
from aurora_lab.models.target_tracking import AlarmState

# Keeps alarms when the region ends, because moto loses them with its process.
#
# Application Auto Scaling keeps its own alarms (`autoscaling/keeper.py`).

ALARM: Final = Kind[Document]("MetricAlarm")
ACTIONS = ("alarm_actions", "ok_actions", "insufficient_data_actions")
TIMES = ("configuration_updated_timestamp", "state_updated_timestamp")


def peoples_alarms(backend: Any) -> list[Any]:
    """The alarms in moto's CloudWatch that users have created."""
    return [item for item in backend.alarms.values() if ":scalingPolicy:" not in "".join(item.alarm_actions)]


def _found(backend: Any) -> Mapping[str, Document]:
    return {
        alarm.name: {
            **plain(alarm),
            **{name: list(getattr(alarm, name)) for name in ACTIONS},
            **{name: getattr(alarm, name).isoformat() for name in TIMES},
            "dimensions": [{"Name": each.name, "Value": each.value} for each in alarm.dimensions],
            "tags": backend.tagger.get_tag_dict_for_resource(alarm.alarm_arn),
        }
        for alarm in peoples_alarms(backend)
    }


def _make(backend: Any, kept: Document) -> None:
    put = inspect.unwrap(backend.put_metric_alarm)
    tags = [{"Key": key, "Value": value} for key, value in kept["tags"].items()]
    asked = {name: kept[name] for name in inspect.signature(put).parameters if name in kept}
    alarm = put(**{**asked, "tags": tags})
    state = {name: value for name, value in kept.items() if name.startswith("state_")}
    vars(alarm).update(state, **{name: datetime.fromisoformat(kept[name]) for name in TIMES})


ALARMS: Final = (Keeping(ALARM, _found, _make),)
# The values that an alarm of moto's CloudWatch evaluates: one point for each period, the newest last.
#
# An alarm's periods are seconds of the lab clock, as those of reader scaling are. The region measures once in a lab
# minute, give or take a little, so periods are counted back from the newest sample: it lies in the middle of a
# minute.


@dataclass(frozen=True, slots=True)
class Point:
    """The metric's value in one period."""

    at: datetime
    """When the period began."""
    value: float


def lab_minute(clock: LabClock) -> timedelta:
    """The real length of a lab minute, but at least the second between two measurements."""
    return timedelta(seconds=max(clock.real(60), FASTEST_SECONDS))


def points(alarm: Any, metric_data: Sequence[Any], minute: timedelta, now: datetime) -> list[Point | None]:
    """One point for each period. `metric_data` and its times are moto's: in UTC, without a zone."""
    samples = [item for item in metric_data if _is_of(alarm, item) and item.timestamp <= now]
    count, period = evaluation_range(alarm.evaluation_periods), minute * alarm.period / 60
    if not samples:
        return [None] * count
    end = max(item.timestamp for item in samples) + minute / 2
    # One more sample may be on its way; earlier periods without a sample have no point.
    end += period * max(0, (now - end - minute) // period)
    begins = [end - period * number for number in range(count, 0, -1)]
    return [
        _point(alarm, begin, [item for item in samples if begin < item.timestamp <= begin + period])
        for begin in begins
    ]


def _is_of(alarm: Any, item: Any) -> bool:
    return (
        (item.namespace, item.name) == (alarm.namespace, alarm.metric_name)
        and alarm.unit in (None, item.unit)
        and _dimensions(item) == _dimensions(alarm)
    )


def _dimensions(thing: Any) -> set[tuple[str, str]]:
    return {(each.name, each.value) for each in thing.dimensions}


def _point(alarm: Any, begin: datetime, samples: Sequence[Any]) -> Point | None:
    if not samples:
        return None
    statistics = importlib.import_module("moto.cloudwatch.models").Statistics([alarm.statistic], begin)
    statistics.metric_data = list(samples)
    return Point(begin, float(statistics.get_statistics_for_type(alarm.statistic)))


# The reasons that CloudWatch gives for an alarm's state, and its messages to SNS topics when that changes.
#
# AWS documents neither in full: texts and fields are those of real messages.

LONGEST_SUBJECT = 100
"""Characters (API `Publish.Subject`)."""
COMPARED: Final = {
    "GreaterThanOrEqualToThreshold": "greater than or equal to",
    "GreaterThanThreshold": "greater than",
    "LessThanThreshold": "less than",
    "LessThanOrEqualToThreshold": "less than or equal to",
}


def reason(alarm: Any, state: AlarmState, points: Sequence[Point | None]) -> str:
    known = [point for point in points if point is not None][-alarm.evaluation_periods :]
    if state is AlarmState.INSUFFICIENT_DATA or not known:
        count = alarm.evaluation_periods
        treated = "" if state is AlarmState.INSUFFICIENT_DATA else f" and treated as {_treatment(alarm)}"
        return f"Insufficient Data: {_counted(count)} {_were(count)} unknown{treated}."
    values = ", ".join(f"{point.value} ({point.at:%d/%m/%y %H:%M:%S})" for point in known)
    negated = "" if state is AlarmState.ALARM else " not"
    return (
        f"Threshold Crossed: {_counted(len(known))} [{values}] {_were(len(known))}{negated} "
        f"{COMPARED[alarm.comparison_operator]} the threshold ({alarm.threshold})."
    )


def state_notices(alarm: Any, before: str, region: str, account: str) -> list[Notice]:
    """The messages of a moto alarm whose state was `before`."""
    if not alarm.actions_enabled:
        return []
    topics = {
        "OK": alarm.ok_actions,
        "ALARM": alarm.alarm_actions,
        "INSUFFICIENT_DATA": alarm.insufficient_data_actions,
    }[alarm.state_value]
    place = region_title(region)
    message = {
        "AlarmName": alarm.name,
        "AlarmDescription": alarm.description,
        "AWSAccountId": account,
        "AlarmConfigurationUpdatedTimestamp": _time(alarm.configuration_updated_timestamp),
        "NewStateValue": alarm.state_value,
        "NewStateReason": alarm.state_reason,
        "StateChangeTime": _time(alarm.state_updated_timestamp),
        "Region": place,
        "AlarmArn": alarm.alarm_arn,
        "OldStateValue": before,
        "OKActions": alarm.ok_actions,
        "AlarmActions": alarm.alarm_actions,
        "InsufficientDataActions": alarm.insufficient_data_actions,
        "Trigger": {
            "MetricName": alarm.metric_name,
            "Namespace": alarm.namespace,
            "StatisticType": "Statistic",
            "Statistic": alarm.statistic.upper(),
            "Unit": alarm.unit,
            "Dimensions": [{"value": each.value, "name": each.name} for each in alarm.dimensions],
            "Period": alarm.period,
            "EvaluationPeriods": alarm.evaluation_periods,
            **({"DatapointsToAlarm": alarm.datapoints_to_alarm} if alarm.datapoints_to_alarm else {}),
            "ComparisonOperator": alarm.comparison_operator,
            "Threshold": alarm.threshold,
            "TreatMissingData": _treatment(alarm),
            "EvaluateLowSampleCountPercentile": "",
        },
    }
    subject = f'{alarm.state_value}: "{alarm.name}" in {place}'[:LONGEST_SUBJECT]
    return [Notice(topic, json.dumps(message), subject) for topic in topics]


@cache
def region_title(name: str) -> str:
    """A Region's name in AWS's texts, such as `US West (Oregon)`."""
    for partition in load_partitions():
        if name in partition["regions"]:
            return str(partition["regions"][name]["description"])
    return name


def _treatment(alarm: Any) -> str:
    return alarm.treat_missing_data or "missing"


def _counted(number: int) -> str:
    return f"{number} datapoint{'s' if number > 1 else ''}"


def _were(number: int) -> str:
    return "were" if number > 1 else "was"


def _time(moment: datetime) -> str:
    return f"{moment.isoformat(timespec='milliseconds')}+0000"


# One thread that evaluates the alarms, at least once in a lab minute.

RETRY_SECONDS = 1.0
LOOK_SECONDS = 5.0
"""The maximum time between two checks: the lab clock's scale may change meanwhile."""


class Alarms(WatchingPart):
    """Only this thread evaluates alarms; `SetAlarmState` holds until the next check, as on AWS."""

    before_moto: ClassVar[Mapping[str, str]] = {
        "cloudwatch": "aurora_lab.emulator.controlplane.alarms:show_alarms"
    }
    after_moto: ClassVar[Mapping[str, str]] = {
        "cloudwatch": "aurora_lab.emulator.controlplane.alarms:note_alarms"
    }

    def __init__(self, region: RegionState) -> None:
        super().__init__(region, "alarms", RETRY_SECONDS)
        self._begun = _now()

    def look(self) -> float | None:
        if not self.region.store.all(ALARM):
            return None
        moto = self.region.part(Notifications).moto
        if moto is None:
            return RETRY_SECONDS
        with moto("cloudwatch") as cloudwatch:
            alarms = peoples_alarms(cloudwatch)
            metrics = {(alarm.namespace, alarm.metric_name) for alarm in alarms}
            # CloudWatch may have a hundred thousand samples: one pass for all alarms.
            looked_at = [item for item in cloudwatch.metric_data if (item.namespace, item.name) in metrics]
            for alarm in alarms:
                self._judge(alarm, looked_at)
        return min(lab_minute(self.region.clock).total_seconds(), LOOK_SECONDS)

    def _judge(self, alarm: Any, metric_data: list[Any]) -> None:
        now, minute = _now(), lab_minute(self.region.clock)
        found = points(alarm, metric_data, minute, now)
        if not any(found) and now - self._begun < minute * alarm.period / 60 * len(found):
            return  # The region has only just started, and its measurements are missing.
        beyond = [
            None if point is None else BEYOND[alarm.comparison_operator](point.value, alarm.threshold)
            for point in found
        ]
        before, periods = AlarmState(alarm.state_value), alarm.evaluation_periods
        needed = alarm.datapoints_to_alarm or periods
        state = judge(beyond, needed, periods, alarm.treat_missing_data or "missing", before)
        if state is not before:
            data = {
                "recentDatapoints": [point.value for point in found if point],
                "threshold": alarm.threshold,
            }
            alarm.update_state(reason(alarm, state, found), json.dumps(data), state.value)


def show_alarms(region: RegionState, backend: Any) -> None:
    """Before each answer of CloudWatch: restore the alarms of the region's previous run."""
    show(ALARMS, region, backend)


def note_alarms(region: RegionState, backend: Any) -> None:
    """After each answer: store the present alarms. Any change of state is published."""
    before = backend.kept[ALARM]
    note(ALARMS, region, backend)
    for alarm in peoples_alarms(backend):
        if alarm.name not in before:
            region.part(Alarms).wake()
        elif (state := before[alarm.name]["state_value"]) != alarm.state_value:
            for notice in state_notices(alarm, state, region.name, region.account):
                region.part(Notifications).tell(notice)


def _now() -> datetime:
    """The time in moto's format."""
    return datetime.now(UTC).replace(tzinfo=None)

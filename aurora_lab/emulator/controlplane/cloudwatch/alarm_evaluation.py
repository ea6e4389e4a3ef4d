"""Computes an alarm's state from its metric.

Periods run on the clock of whoever publishes the metric: on the lab clock for AWS/RDS, and in real time for the
metrics of users' programs. AWS doesn't document state reasons, so their texts follow real ones.
"""

import json
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from typing import Final, NamedTuple

from aurora_lab.common.wording import pluralize
from aurora_lab.emulator.controlplane.autoscaling.alarms import lab_minute_duration
from aurora_lab.emulator.controlplane.cloudwatch.alarm_documents import (
    INITIAL_REASON,
    alarm_metric,
    format_time,
    missing_data_treatment,
)
from aurora_lab.emulator.controlplane.cloudwatch.statistics import MINUTE, STATISTICS, aggregate_periods
from aurora_lab.emulator.controlplane.state.metrics import NAMESPACE, MetricSample
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document
from aurora_lab.models.metric_alarm import (
    COMPARISON_OPERATORS,
    COMPARISON_PHRASES,
    evaluate_alarm,
    evaluation_range,
)
from aurora_lab.models.target_tracking import AlarmState

MAX_QUOTED_DATAPOINTS = 15
"""Keeps a state's reason and its data within the API's limits."""
UNPUBLISHED_NOTE: Final = (
    " This local Aurora region has published no such metric with these dimensions. It has only some of AWS's "
    "metrics: see `aws cloudwatch list-metrics`."
)


class Datapoint(NamedTuple):
    at: datetime
    """The start of the period."""
    value: float


class StateChange(NamedTuple):
    state: str
    reason: str
    reason_data: str


def find_state_change(region: RegionState, alarm: Document, started_at: datetime) -> StateChange | None:
    """Evaluate an alarm now. `started_at` is the region's start."""
    if alarm["statistic"] not in STATISTICS:
        return None
    now = datetime.now(UTC)
    minute = lab_minute_duration(region.clock) if alarm["namespace"] == NAMESPACE else MINUTE
    samples = region.metrics.samples(alarm_metric(alarm), alarm.get("unit"))
    datapoints = alarm_datapoints(alarm, samples, minute, now)
    range_start = now - minute * alarm["period"] / 60 * len(datapoints)
    configured_at = datetime.fromisoformat(alarm["configuration_updated_timestamp"])
    if not any(datapoints) and max(configured_at, range_start) < started_at:
        return None  # No samples were taken while the region was stopped.
    state = compute_state(alarm, datapoints)
    note = UNPUBLISHED_NOTE if alarm["namespace"] == NAMESPACE and not samples else ""
    is_new_note = note and alarm["state_reason"] == INITIAL_REASON and now - configured_at > 2 * minute
    if state.value == alarm["state_value"] and not is_new_note:
        return None
    reason = format_state_reason(alarm, state, datapoints) + note + _period_note(alarm, minute)
    return StateChange(state.value, reason, format_reason_data(alarm, datapoints, now))


def _period_note(alarm: Document, minute: timedelta) -> str:
    """Return a note on why an alarm's Sum or SampleCount differs from its graph, or ""."""
    if alarm["statistic"] not in ("Sum", "SampleCount") or minute == MINUTE:
        return ""
    return (
        f" This alarm's period is on the lab clock, and takes {(minute * alarm['period'] / 60).total_seconds():g} "
        f"real seconds. A graph's period is in real time, so its {alarm['statistic']} is about "
        f"{MINUTE / minute:.3g} times the alarm's."
    )


def alarm_datapoints(
    alarm: Document, samples: Sequence[MetricSample], minute: timedelta, now: datetime
) -> list[Datapoint | None]:
    """Return a datapoint, or None, for each period of the alarm's evaluation range. The newest comes last."""
    count = evaluation_range(alarm["evaluation_periods"])
    period = minute * alarm["period"] / 60
    samples = [sample for sample in samples if sample.at <= now]
    end = now
    if samples and alarm["namespace"] == NAMESPACE:
        # The region samples about once per lab minute, but not at exact times. If the periods ended now, some would
        # have two samples and others none. One sample may be late; after that, periods count as missing.
        end = max(sample.at for sample in samples) + min(minute, period) / 2
        end += period * max(0, (now - end - minute) // period)
    start = end - period * count
    periods = aggregate_periods(samples, start, end, alarm["period"], minute)
    statistic = STATISTICS[alarm["statistic"]]
    starts = (start + period * index for index in range(count))
    return [Datapoint(at, float(statistic(periods[at]))) if at in periods else None for at in starts]


def compute_state(alarm: Document, datapoints: Sequence[Datapoint | None]) -> AlarmState:
    compare = COMPARISON_OPERATORS[alarm["comparison_operator"]]
    breaches = [None if point is None else compare(point.value, alarm["threshold"]) for point in datapoints]
    periods = alarm["evaluation_periods"]
    needed = alarm.get("datapoints_to_alarm") or periods
    previous = AlarmState(alarm["state_value"])
    return evaluate_alarm(breaches, needed, periods, missing_data_treatment(alarm), previous)


def format_state_reason(alarm: Document, state: AlarmState, datapoints: Sequence[Datapoint | None]) -> str:
    """Return the `StateReason`, which quotes the datapoints that justify the state."""
    periods = alarm["evaluation_periods"]
    if state is AlarmState.INSUFFICIENT_DATA:
        return f"Insufficient Data: {pluralize(periods, 'datapoint')} {_was_or_were(periods)} unknown."
    is_alarm = state is AlarmState.ALARM
    compare = COMPARISON_OPERATORS[alarm["comparison_operator"]]
    present = _evaluated_datapoints(alarm, datapoints)
    quoted = [point for point in present if compare(point.value, alarm["threshold"]) == is_alarm]
    if not quoted:
        missing = periods - len(present)
        return (
            f"Threshold Crossed: {pluralize(missing, 'datapoint')} {_was_or_were(missing)} missing, "
            f"and treated as {missing_data_treatment(alarm)}."
        )
    values = ", ".join(
        f"{point.value} ({point.at:%d/%m/%y %H:%M:%S})" for point in quoted[-MAX_QUOTED_DATAPOINTS:]
    )
    count = (
        pluralize(periods, "datapoint")
        if len(quoted) == periods
        else f"{len(quoted)} out of the last {periods} datapoints"
    )
    return (
        f"Threshold Crossed: {count} [{values}] {_was_or_were(len(quoted))}{'' if is_alarm else ' not'} "
        f"{COMPARISON_PHRASES[alarm['comparison_operator']]} the threshold ({alarm['threshold']})."
    )


def format_reason_data(alarm: Document, datapoints: Sequence[Datapoint | None], now: datetime) -> str:
    recent = _evaluated_datapoints(alarm, datapoints)[-MAX_QUOTED_DATAPOINTS:]
    data = {
        "version": "1.0",
        "queryDate": format_time(now),
        **({"startDate": format_time(recent[0].at)} if recent else {}),
        "statistic": alarm["statistic"],
        "period": alarm["period"],
        "recentDatapoints": [point.value for point in recent],
        "threshold": alarm["threshold"],
    }
    return json.dumps(data, separators=(",", ":"))


def _evaluated_datapoints(alarm: Document, datapoints: Sequence[Datapoint | None]) -> list[Datapoint]:
    return [point for point in datapoints if point is not None][-alarm["evaluation_periods"] :]


def _was_or_were(number: int) -> str:
    return "were" if number > 1 else "was"

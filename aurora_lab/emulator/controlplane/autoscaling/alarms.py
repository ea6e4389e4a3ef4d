"""The two CloudWatch alarms of each scaling policy: their evaluation and their CloudWatch definitions.

A datapoint is the metric of all readers in one lab minute. The region samples at most once per real second
(`MIN_SAMPLE_INTERVAL_SECONDS`), so when the lab clock's scale exceeds 60, a datapoint covers one real second instead.
CloudWatch shows a period of 60 seconds, as on AWS. These are lab seconds, whereas the metrics have real timestamps.

Users can't change or delete these alarms. On AWS that would break the policy, and AWS warns against it (FACTS 6.10).
"""

from collections.abc import Callable, Mapping, Sequence
from datetime import datetime, timedelta

from aurora_lab.emulator.controlplane.autoscaling.documents import (
    ALARM_SIDES,
    POLICY,
    Policy,
    format_policy_alarms,
    parse_cluster_name,
    parse_tracking_policy,
    tracked_metric,
)
from aurora_lab.emulator.controlplane.state.clock import LabClock
from aurora_lab.emulator.controlplane.state.metrics import NAMESPACE, MetricSample
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document
from aurora_lab.models.metric_alarm import COMPARISON_PHRASES, evaluation_range
from aurora_lab.models.scaling_alarms import evaluate_high_alarm, evaluate_low_alarm
from aurora_lab.models.target_tracking import (
    HIGH_ALARM_POINTS,
    LOW_ALARM_POINTS,
    AlarmState,
    DataPoint,
    PolicyReading,
    TrackingPolicy,
)

PERIOD_SECONDS = 60
MAX_SAMPLE_DELAY_MINUTES = 3.5
"""After this many lab minutes without a sample, a minute is recorded as a missing datapoint."""
MIN_SAMPLE_INTERVAL_SECONDS = 1.0
"""The shortest time between two samples, in real seconds."""
STATISTICS: dict[str, Callable[[Sequence[float]], DataPoint]] = {
    "Average": lambda values: sum(values) / len(values),
    "Sum": sum,
    "Minimum": min,
    "Maximum": max,
    "SampleCount": len,
}


def lab_minute_duration(clock: LabClock) -> timedelta:
    """Return the real length of a lab minute, but no less than the time between two samples."""
    return timedelta(seconds=max(clock.to_real_seconds(PERIOD_SECONDS), MIN_SAMPLE_INTERVAL_SECONDS))


def collect_datapoints(region: RegionState, policy: Policy, now: datetime) -> bool:
    """Append new datapoints to a policy and evaluate its alarms. Return False if there are none."""
    private = policy["_lab"]
    configuration = policy["TargetTrackingScalingPolicyConfiguration"]
    name, statistic, unit = tracked_metric(configuration)
    last_seen = datetime.fromisoformat(private.get("seen") or policy["CreationTime"])
    samples = region.metrics.recent_samples(
        name, DBClusterIdentifier=parse_cluster_name(policy["ResourceId"]), Role="READER"
    )
    samples = [sample for sample in samples if unit in (None, sample.unit)]
    datapoints = _aggregate_samples(samples, STATISTICS[statistic], last_seen)
    minute = lab_minute_duration(region.clock)
    if not datapoints and now - last_seen > minute * MAX_SAMPLE_DELAY_MINUTES:
        datapoints = [(last_seen + minute, None, 0)]
    if not datapoints:
        return False
    points = [*private["points"], *(point for _, point, _ in datapoints)]
    private["points"] = points[-evaluation_range(LOW_ALARM_POINTS) :]
    private["seen"] = datapoints[-1][0].isoformat()
    private["reporters"] = datapoints[-1][2]
    _evaluate_alarms(region, policy, parse_tracking_policy(configuration))
    return True


def build_policy_reading(policy: Policy) -> PolicyReading:
    """Return a policy's alarm states and newest datapoint, as input for the scaling model."""
    private = policy["_lab"]
    high, low = (AlarmState(private["alarms"][side]["state"]) for side in ALARM_SIDES)
    points = private["points"]
    return PolicyReading(
        parse_tracking_policy(policy["TargetTrackingScalingPolicyConfiguration"]),
        points[-1] if points else None,
        high,
        low,
        private.get("reporters"),
    )


def list_scaling_alarms(region: RegionState) -> list[Document]:
    """Return the policies' alarms, with the fields of the alarms that users create."""
    return [
        _build_cloudwatch_alarm(policy, side, names)
        for policy in region.store.view(POLICY).values()
        for side, names in zip(ALARM_SIDES, format_policy_alarms(region, policy), strict=True)
    ]


def _aggregate_samples(
    samples: Sequence[MetricSample], statistic: Callable[[Sequence[float]], DataPoint], after: datetime
) -> list[tuple[datetime, DataPoint, int]]:
    """Return the time, the datapoint and the number of readers for each minute.

    All samples of one minute have the same timestamp.
    """
    times = sorted({sample.at for sample in samples if sample.at > after})
    values = {at: [sample.value for sample in samples if sample.at == at] for at in times}
    return [(at, statistic(readings), len(readings)) for at, readings in values.items()]


def _evaluate_alarms(region: RegionState, policy: Policy, tracking_policy: TrackingPolicy) -> None:
    points: list[DataPoint] = policy["_lab"]["points"]
    for side, evaluate in zip(ALARM_SIDES, (evaluate_high_alarm, evaluate_low_alarm), strict=True):
        alarm = policy["_lab"]["alarms"][side]
        state = evaluate(points, tracking_policy, AlarmState(alarm["state"]))
        if state.value != alarm["state"]:
            alarm.update(
                state=state.value,
                reason=_format_state_reason(side, state, points, tracking_policy),
                since=region.now(),
            )


def _alarm_condition(side: str, tracking_policy: TrackingPolicy) -> tuple[int, str, float]:
    """Return an alarm's `EvaluationPeriods`, `ComparisonOperator` and `Threshold`."""
    if side == "High":
        return HIGH_ALARM_POINTS, "GreaterThanThreshold", tracking_policy.target
    return LOW_ALARM_POINTS, "LessThanThreshold", tracking_policy.low_threshold


def _format_state_reason(
    side: str, state: AlarmState, points: Sequence[DataPoint], tracking_policy: TrackingPolicy
) -> str:
    count, comparison, threshold = _alarm_condition(side, tracking_policy)
    reported = [point for point in points[-evaluation_range(count) :] if point is not None]
    datapoints = [f"{point:.6g}" for point in reported[-count:]]
    if state is AlarmState.INSUFFICIENT_DATA:
        return f"Insufficient Data: {count - len(datapoints)} datapoints were unknown."
    crossed = f"{COMPARISON_PHRASES[comparison]} the threshold ({threshold})"
    verb = "were" if state is AlarmState.ALARM else "were not all"
    return f"Threshold Crossed: {len(datapoints)} datapoints [{', '.join(datapoints)}] {verb} {crossed}."


def _build_cloudwatch_alarm(policy: Policy, side: str, names: Mapping[str, str]) -> Document:
    configuration = policy["TargetTrackingScalingPolicyConfiguration"]
    count, comparison, threshold = _alarm_condition(side, parse_tracking_policy(configuration))
    metric, statistic, unit = tracked_metric(configuration)
    private = policy["_lab"]["alarms"][side]
    dimensions = {"DBClusterIdentifier": parse_cluster_name(policy["ResourceId"]), "Role": "READER"}
    return {
        "name": names["AlarmName"],
        "alarm_arn": names["AlarmARN"],
        "namespace": NAMESPACE,
        "metric_name": metric,
        "comparison_operator": comparison,
        "evaluation_periods": count,
        "period": PERIOD_SECONDS,
        "threshold": threshold,
        "statistic": statistic,
        "description": f"DO NOT EDIT OR DELETE. For TargetTrackingScaling policy {policy['PolicyARN']}.",
        "dimensions": [{"Name": key, "Value": value} for key, value in dimensions.items()],
        "alarm_actions": [policy["PolicyARN"]],
        "ok_actions": [],
        "insufficient_data_actions": [],
        "actions_enabled": True,
        "unit": unit,
        "configuration_updated_timestamp": policy["CreationTime"],
        "state_value": private["state"],
        "state_reason": private["reason"],
        "state_updated_timestamp": private["since"],
    }

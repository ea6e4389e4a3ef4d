"""Tests the target tracking model for readers: each rule, and invariants for any fleet and load."""

from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from aurora_lab.models.scaling_alarms import evaluate_high_alarm, evaluate_low_alarm
from aurora_lab.models.target_tracking import (
    DEFAULT_COOLDOWN_SECONDS,
    LOW_ALARM_POINTS,
    AlarmState,
    DataPoint,
    NotScaledReason,
    PolicyReading,
    ReaderFleet,
    ScalingDecision,
    ScalingHistory,
    TrackingPolicy,
    decide_scaling,
    desired_readers,
)

OK, ALARM, NO_DATA = AlarmState.OK, AlarmState.ALARM, AlarmState.INSUFFICIENT_DATA
POLICY = TrackingPolicy(target=50)
FLEET = ReaderFleet(readers=2, removable=1, minimum=1, maximum=5)
NO_HISTORY = ScalingHistory()

ON_TARGET = PolicyReading(POLICY, 48.0, OK, OK)
NO_METRIC = PolicyReading(POLICY, None, NO_DATA, NO_DATA)

COUNTS = st.integers(0, 15)
FLEETS = st.builds(
    lambda readers, removable, bounds, *flags: ReaderFleet(
        readers, min(removable, readers), *sorted(bounds), *flags
    ),
    COUNTS,
    COUNTS,
    st.tuples(COUNTS, COUNTS),
    st.booleans(),
    st.booleans(),
    st.booleans(),
)
POLICIES = st.builds(
    TrackingPolicy, st.floats(0.5, 1000), st.sampled_from([0, 300]), st.sampled_from([0, 300]), st.booleans()
)
METRICS = st.just(0.0) | st.floats(1e-6, 5000)
READINGS = st.builds(
    lambda policy, points: PolicyReading(
        policy,
        points[-1],
        evaluate_high_alarm(points, policy, NO_DATA),
        evaluate_low_alarm(points, policy, NO_DATA),
    ),
    POLICIES,
    st.one_of(
        METRICS.map(lambda each: [each] * LOW_ALARM_POINTS),
        st.lists(st.none() | METRICS, min_size=1, max_size=20),
    ),
)
AGES = st.none() | st.floats(0, 600)
HISTORIES = st.builds(ScalingHistory, COUNTS, AGES, AGES)


def too_high(metric: float, policy: TrackingPolicy = POLICY) -> PolicyReading:
    return PolicyReading(policy, metric, ALARM, OK)


def too_low(metric: float, policy: TrackingPolicy = POLICY) -> PolicyReading:
    return PolicyReading(policy, metric, OK, ALARM)


def test_new_readers_without_metrics_cause_no_further_scale_out() -> None:
    """Ten connections on one reader need three readers at target 4, and not eight once those exist."""
    policy = TrackingPolicy(target=4)
    grown = ReaderFleet(readers=3, removable=2, minimum=0, maximum=15)
    one_reports = PolicyReading(policy, 10.0, ALARM, OK, reporting_readers=1)
    assert decide_scaling(grown, [one_reports], NO_HISTORY).not_scaled_reason is NotScaledReason.AT_DESIRED
    assert (
        decide_scaling(
            grown, [PolicyReading(policy, 10.0, ALARM, OK, reporting_readers=3)], NO_HISTORY
        ).desired
        == 8
    )


@pytest.mark.parametrize(
    ("points", "before", "state"),
    [
        ([51, 51], NO_DATA, NO_DATA),
        ([51, 51, 51], NO_DATA, ALARM),
        ([51, 51, 50], ALARM, OK),
        ([0] * 20 + [51, 99, 51], OK, ALARM),
        ([51, None, 51], OK, ALARM),
        ([None, None, 51], OK, NO_DATA),
        ([51, None, 51], ALARM, ALARM),
        ([51, None, 51, None, 51], OK, ALARM),
        ([50, 51, None, 51, None, 51], OK, ALARM),
        ([50, None, 51], ALARM, OK),
        ([51, 51, 51, *[None] * 5], ALARM, NO_DATA),
        ([], NO_DATA, NO_DATA),
    ],
)
def test_high_alarm_fires_after_three_data_points_above_target(
    points: list[DataPoint], before: AlarmState, state: AlarmState
) -> None:
    assert evaluate_high_alarm(points, POLICY, before) is state


def test_low_alarm_fires_after_15_data_points_below_90_percent_of_target() -> None:
    assert POLICY.low_threshold == 45 and TrackingPolicy(30).low_threshold == 27
    assert evaluate_low_alarm([44.9] * (LOW_ALARM_POINTS - 1), POLICY, NO_DATA) is NO_DATA
    assert evaluate_low_alarm([44.9] * LOW_ALARM_POINTS, POLICY, NO_DATA) is ALARM
    assert evaluate_low_alarm([*[44.9] * (LOW_ALARM_POINTS - 1), 45], POLICY, ALARM) is OK
    assert evaluate_low_alarm([45, *[44.9] * LOW_ALARM_POINTS], POLICY, OK) is ALARM


def test_desired_reader_count_is_proportional_to_metric() -> None:
    assert decide_scaling(FLEET, [too_high(60)], NO_HISTORY) == ScalingDecision(3, 0)
    assert decide_scaling(FLEET, [too_high(90)], NO_HISTORY) == ScalingDecision(4, 0)
    assert decide_scaling(
        replace(FLEET, readers=5, removable=4), [too_low(21)], NO_HISTORY
    ) == ScalingDecision(3, 0)
    assert desired_readers(3, 0.1, 0.3) == 1


def test_desired_reader_count_is_clamped_to_minimum_and_maximum() -> None:
    assert decide_scaling(FLEET, [too_high(500)], NO_HISTORY) == ScalingDecision(5, 0)
    assert (
        decide_scaling(replace(FLEET, readers=5), [too_high(500)], NO_HISTORY).not_scaled_reason
        is NotScaledReason.AT_MAXIMUM
    )
    assert (
        decide_scaling(replace(FLEET, readers=7), [too_high(500)], NO_HISTORY).not_scaled_reason
        is NotScaledReason.AT_MAXIMUM
    )
    assert (
        decide_scaling(replace(FLEET, minimum=2), [too_low(0)], NO_HISTORY).not_scaled_reason
        is NotScaledReason.AT_MINIMUM
    )
    assert decide_scaling(FLEET, [too_low(44)], NO_HISTORY).not_scaled_reason is NotScaledReason.AT_DESIRED
    # With a minimum of 0, the last reader is removed, and none is ever added again (FACTS 6.5).
    alone = ReaderFleet(readers=1, removable=1, minimum=0, maximum=5)
    assert decide_scaling(alone, [too_low(0)], NO_HISTORY) == ScalingDecision(0, 0)


def test_scale_out_cooldown_blocks_scale_out_unless_it_is_larger() -> None:
    history = ScalingHistory(last_scale_out_target=3, scale_out_age=DEFAULT_COOLDOWN_SECONDS - 1)
    assert decide_scaling(FLEET, [too_high(75)], history).not_scaled_reason is NotScaledReason.COOLDOWN
    assert decide_scaling(FLEET, [too_high(99)], history) == ScalingDecision(4, 0)
    assert decide_scaling(
        FLEET, [too_high(75)], replace(history, scale_out_age=DEFAULT_COOLDOWN_SECONDS)
    ) == ScalingDecision(3, 0)
    assert decide_scaling(
        FLEET, [too_high(75, TrackingPolicy(50, out_cooldown=0))], history
    ) == ScalingDecision(3, 0)


def test_scale_in_cooldown_blocks_scale_in_but_not_scale_out() -> None:
    history = ScalingHistory(scale_in_age=DEFAULT_COOLDOWN_SECONDS - 1)
    assert decide_scaling(FLEET, [too_low(5)], history).not_scaled_reason is NotScaledReason.COOLDOWN
    assert decide_scaling(
        FLEET, [too_low(5)], replace(history, scale_in_age=DEFAULT_COOLDOWN_SECONDS)
    ) == ScalingDecision(1, 0)
    assert decide_scaling(FLEET, [too_high(60)], history) == ScalingDecision(3, 0)


def test_scale_in_removes_only_readers_added_by_auto_scaling() -> None:
    big = replace(FLEET, readers=5)
    assert (
        decide_scaling(replace(big, removable=0), [too_low(0)], NO_HISTORY).not_scaled_reason
        is NotScaledReason.NO_REMOVABLE_READER
    )
    assert decide_scaling(replace(big, removable=2), [too_low(0)], NO_HISTORY) == ScalingDecision(3, 0)


def test_no_scaling_when_unavailable_suspended_or_without_alarm() -> None:
    assert (
        decide_scaling(replace(FLEET, is_available=False), [too_high(99)], NO_HISTORY).not_scaled_reason
        is NotScaledReason.NOT_AVAILABLE
    )
    assert (
        decide_scaling(replace(FLEET, is_available=False), [too_low(1)], NO_HISTORY).not_scaled_reason
        is NotScaledReason.NOT_AVAILABLE
    )
    assert (
        decide_scaling(replace(FLEET, out_suspended=True), [too_high(99)], NO_HISTORY).not_scaled_reason
        is NotScaledReason.SUSPENDED
    )
    assert (
        decide_scaling(replace(FLEET, in_suspended=True), [too_low(1)], NO_HISTORY).not_scaled_reason
        is NotScaledReason.SUSPENDED
    )
    assert decide_scaling(replace(FLEET, in_suspended=True), [too_high(60)], NO_HISTORY) == ScalingDecision(
        3, 0
    )
    assert (
        decide_scaling(
            FLEET, [too_low(1, TrackingPolicy(50, can_scale_in=False))], NO_HISTORY
        ).not_scaled_reason
        is NotScaledReason.NO_ALARM
    )
    assert decide_scaling(FLEET, [ON_TARGET], NO_HISTORY).not_scaled_reason is NotScaledReason.NO_ALARM
    assert decide_scaling(FLEET, [], NO_HISTORY).not_scaled_reason is NotScaledReason.NO_ALARM


def test_policy_rejects_zero_target_and_negative_cooldown() -> None:
    with pytest.raises(ValueError, match="positive"):
        TrackingPolicy(0)
    with pytest.raises(ValueError, match="negative"):
        TrackingPolicy(1, in_cooldown=-1)


def test_scale_out_needs_any_policy_and_scale_in_needs_all() -> None:
    fleet = ReaderFleet(readers=4, removable=3, minimum=1, maximum=15)
    assert decide_scaling(fleet, [too_low(1), too_high(60)], NO_HISTORY) == ScalingDecision(5, 1)
    assert decide_scaling(fleet, [too_high(60), too_high(99)], NO_HISTORY) == ScalingDecision(8, 1)
    assert decide_scaling(fleet, [too_low(1), too_low(30)], NO_HISTORY) == ScalingDecision(3, 1)
    assert (
        decide_scaling(fleet, [too_low(1), ON_TARGET], NO_HISTORY).not_scaled_reason
        is NotScaledReason.NO_ALARM
    )
    assert (
        decide_scaling(fleet, [too_low(1), NO_METRIC], NO_HISTORY).not_scaled_reason
        is NotScaledReason.NO_ALARM
    )
    never_in = PolicyReading(TrackingPolicy(50, can_scale_in=False), 48, OK, OK)
    assert decide_scaling(fleet, [too_low(1), never_in], NO_HISTORY) == ScalingDecision(1, 0)


@given(FLEETS, st.lists(READINGS, max_size=3), HISTORIES)
def test_every_decision_respects_bounds_cooldowns_and_suspension(
    fleet: ReaderFleet, readings: list[PolicyReading], past: ScalingHistory
) -> None:
    decision = decide_scaling(fleet, readings, past)
    if decision.desired is None:
        assert decision.not_scaled_reason is not None
        return
    assert decision.not_scaled_reason is None and decision.policy_index is not None and fleet.is_available
    policy = readings[decision.policy_index].policy
    if decision.desired > fleet.readers:
        assert not fleet.out_suspended and decision.desired <= fleet.maximum
        assert (
            past.scale_out_age is None
            or past.scale_out_age >= policy.out_cooldown
            or decision.desired > past.last_scale_out_target
        )
    else:
        assert fleet.minimum <= decision.desired < fleet.readers
        assert (
            not fleet.in_suspended
            and policy.can_scale_in
            and decision.desired >= fleet.readers - fleet.removable
        )
        assert past.scale_in_age is None or past.scale_in_age >= policy.in_cooldown


@given(FLEETS, st.lists(READINGS, max_size=3), HISTORIES)
def test_cluster_without_readers_never_scales(
    fleet: ReaderFleet, readings: list[PolicyReading], past: ScalingHistory
) -> None:
    without_metric = [replace(each, metric=None) for each in readings]
    assert decide_scaling(replace(fleet, readers=0, removable=0), without_metric, past).desired is None


@given(st.integers(1, 15), METRICS, st.floats(0.5, 1000))
def test_desired_readers_is_smallest_count_that_meets_target(
    readers: int, metric: float, target: float
) -> None:
    number = desired_readers(readers, metric, target)
    load = readers * metric
    assert load <= number * target * (1 + 1e-8)
    assert number == 0 or load > (number - 1) * target * (1 - 1e-8)


@given(FLEETS, POLICIES, METRICS, METRICS)
def test_higher_metric_never_results_in_fewer_readers(
    fleet: ReaderFleet, policy: TrackingPolicy, one: float, other: float
) -> None:
    def readers_after_scaling(metric: float) -> int:
        points: list[DataPoint] = [metric] * LOW_ALARM_POINTS
        reading = PolicyReading(
            policy, metric, evaluate_high_alarm(points, policy, OK), evaluate_low_alarm(points, policy, OK)
        )
        desired = decide_scaling(fleet, [reading], NO_HISTORY).desired
        return fleet.readers if desired is None else desired

    lower, higher = sorted((one, other))
    assert readers_after_scaling(lower) <= readers_after_scaling(higher)


@given(FLEETS, POLICIES, METRICS)
def test_scale_in_never_triggers_scale_out_under_same_load(
    fleet: ReaderFleet, policy: TrackingPolicy, metric: float
) -> None:
    low = min(metric, policy.low_threshold * 0.99)
    desired = decide_scaling(fleet, [too_low(low, policy)], NO_HISTORY).desired
    if desired:
        remaining = replace(fleet, readers=desired, removable=0)
        assert (
            decide_scaling(remaining, [too_high(fleet.readers * low / desired, policy)], NO_HISTORY).desired
            is None
        )

"""Target tracking of readers: each rule of the model, and what holds for any fleet and any load."""

from __future__ import annotations

from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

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
    average_metric,
    decide_scaling,
    desired_readers,
    evaluate_high_alarm,
    evaluate_low_alarm,
)

OK, ALARM, NOTHING = AlarmState.OK, AlarmState.ALARM, AlarmState.INSUFFICIENT_DATA
POLICY = TrackingPolicy(target=50)
FLEET = ReaderFleet(readers=2, removable=1, minimum=1, maximum=5)
NEVER = ScalingHistory()


def too_high(metric: float, policy: TrackingPolicy = POLICY) -> PolicyReading:
    return PolicyReading(policy, metric, ALARM, OK)


def too_low(metric: float, policy: TrackingPolicy = POLICY) -> PolicyReading:
    return PolicyReading(policy, metric, OK, ALARM)


QUIET = PolicyReading(POLICY, 48.0, OK, OK)
SILENT = PolicyReading(POLICY, None, NOTHING, NOTHING)


def test_the_average_is_over_those_who_report() -> None:
    assert average_metric([90, 90, 10]) == pytest.approx(63.33, abs=0.01)
    assert average_metric([None, 30, None]) == 30
    assert average_metric([None]) is None and average_metric([]) is None


def test_readers_that_have_not_reported_yet_ask_for_no_more_readers() -> None:
    """Ten connections on one reader, target 4: three readers; when they are there, not eight."""
    policy = TrackingPolicy(target=4)
    grown = ReaderFleet(readers=3, removable=2, minimum=0, maximum=15)
    one_reports = PolicyReading(policy, 10.0, ALARM, OK, reporting_readers=1)
    assert decide_scaling(grown, [one_reports], NEVER).not_scaled_reason is NotScaledReason.AT_DESIRED
    assert (
        decide_scaling(grown, [PolicyReading(policy, 10.0, ALARM, OK, reporting_readers=3)], NEVER).desired
        == 8
    )


@pytest.mark.parametrize(
    ("points", "before", "state"),
    [
        ([51, 51], NOTHING, NOTHING),
        ([51, 51, 51], NOTHING, ALARM),
        ([51, 51, 50], ALARM, OK),
        ([0] * 20 + [51, 99, 51], OK, ALARM),
        ([51, None, 51], OK, OK),
        ([51, None, 51], ALARM, ALARM),
        ([51, None, 51, None, 51], OK, ALARM),
        ([50, 51, None, 51, None, 51], OK, ALARM),
        ([50, None, 51], ALARM, OK),
        ([51, 51, 51, *[None] * 5], ALARM, NOTHING),
        ([], NOTHING, NOTHING),
    ],
)
def test_three_of_three_minutes_above_the_target_are_high(
    points: list[DataPoint], before: AlarmState, state: AlarmState
) -> None:
    assert evaluate_high_alarm(points, POLICY, before) is state


def test_fifteen_of_fifteen_minutes_below_nine_tenths_are_low() -> None:
    assert POLICY.low_threshold == 45 and TrackingPolicy(30).low_threshold == 27
    assert evaluate_low_alarm([44.9] * (LOW_ALARM_POINTS - 1), POLICY, NOTHING) is NOTHING
    assert evaluate_low_alarm([44.9] * LOW_ALARM_POINTS, POLICY, NOTHING) is ALARM
    assert evaluate_low_alarm([*[44.9] * (LOW_ALARM_POINTS - 1), 45], POLICY, ALARM) is OK
    assert evaluate_low_alarm([45, *[44.9] * LOW_ALARM_POINTS], POLICY, OK) is ALARM


def test_capacity_follows_the_metric_in_proportion() -> None:
    assert decide_scaling(FLEET, [too_high(60)], NEVER) == ScalingDecision(3, 0)
    assert decide_scaling(FLEET, [too_high(90)], NEVER) == ScalingDecision(4, 0)
    assert decide_scaling(replace(FLEET, readers=5, removable=4), [too_low(21)], NEVER) == ScalingDecision(
        3, 0
    )
    assert desired_readers(3, 0.1, 0.3) == 1


def test_bounds() -> None:
    assert decide_scaling(FLEET, [too_high(500)], NEVER) == ScalingDecision(5, 0)
    assert (
        decide_scaling(replace(FLEET, readers=5), [too_high(500)], NEVER).not_scaled_reason
        is NotScaledReason.AT_MAXIMUM
    )
    assert (
        decide_scaling(replace(FLEET, readers=7), [too_high(500)], NEVER).not_scaled_reason
        is NotScaledReason.AT_MAXIMUM
    )
    assert (
        decide_scaling(replace(FLEET, minimum=2), [too_low(0)], NEVER).not_scaled_reason
        is NotScaledReason.AT_MINIMUM
    )
    assert decide_scaling(FLEET, [too_low(44)], NEVER).not_scaled_reason is NotScaledReason.AT_DESIRED
    # A minimum of 0 lets the last reader go, and then nothing ever comes back (FACTS 6.5).
    alone = ReaderFleet(readers=1, removable=1, minimum=0, maximum=5)
    assert decide_scaling(alone, [too_low(0)], NEVER) == ScalingDecision(0, 0)


def test_a_scale_out_holds_up_the_next_unless_that_is_for_more() -> None:
    past = ScalingHistory(last_scale_out_target=3, scale_out_age=DEFAULT_COOLDOWN_SECONDS - 1)
    assert decide_scaling(FLEET, [too_high(75)], past).not_scaled_reason is NotScaledReason.COOLDOWN
    assert decide_scaling(FLEET, [too_high(99)], past) == ScalingDecision(4, 0)
    assert decide_scaling(
        FLEET, [too_high(75)], replace(past, scale_out_age=DEFAULT_COOLDOWN_SECONDS)
    ) == ScalingDecision(3, 0)
    assert decide_scaling(FLEET, [too_high(75, TrackingPolicy(50, out_cooldown=0))], past) == ScalingDecision(
        3, 0
    )


def test_a_scale_in_holds_up_the_next_and_no_scale_out() -> None:
    past = ScalingHistory(scale_in_age=DEFAULT_COOLDOWN_SECONDS - 1)
    assert decide_scaling(FLEET, [too_low(5)], past).not_scaled_reason is NotScaledReason.COOLDOWN
    assert decide_scaling(
        FLEET, [too_low(5)], replace(past, scale_in_age=DEFAULT_COOLDOWN_SECONDS)
    ) == ScalingDecision(1, 0)
    assert decide_scaling(FLEET, [too_high(60)], past) == ScalingDecision(3, 0)


def test_only_its_own_readers_are_removed() -> None:
    big = replace(FLEET, readers=5)
    assert (
        decide_scaling(replace(big, removable=0), [too_low(0)], NEVER).not_scaled_reason
        is NotScaledReason.NO_REMOVABLE_READER
    )
    assert decide_scaling(replace(big, removable=2), [too_low(0)], NEVER) == ScalingDecision(3, 0)


def test_what_holds_it() -> None:
    assert (
        decide_scaling(replace(FLEET, is_available=False), [too_high(99)], NEVER).not_scaled_reason
        is NotScaledReason.NOT_AVAILABLE
    )
    assert (
        decide_scaling(replace(FLEET, is_available=False), [too_low(1)], NEVER).not_scaled_reason
        is NotScaledReason.NOT_AVAILABLE
    )
    assert (
        decide_scaling(replace(FLEET, out_suspended=True), [too_high(99)], NEVER).not_scaled_reason
        is NotScaledReason.SUSPENDED
    )
    assert (
        decide_scaling(replace(FLEET, in_suspended=True), [too_low(1)], NEVER).not_scaled_reason
        is NotScaledReason.SUSPENDED
    )
    assert decide_scaling(replace(FLEET, in_suspended=True), [too_high(60)], NEVER) == ScalingDecision(3, 0)
    assert (
        decide_scaling(FLEET, [too_low(1, TrackingPolicy(50, can_scale_in=False))], NEVER).not_scaled_reason
        is NotScaledReason.NO_ALARM
    )
    assert decide_scaling(FLEET, [QUIET], NEVER).not_scaled_reason is NotScaledReason.NO_ALARM
    assert decide_scaling(FLEET, [], NEVER).not_scaled_reason is NotScaledReason.NO_ALARM
    with pytest.raises(ValueError, match="positive"):
        TrackingPolicy(0)
    with pytest.raises(ValueError, match="negative"):
        TrackingPolicy(1, in_cooldown=-1)


def test_of_several_policies_one_is_enough_to_grow_and_all_are_needed_to_shrink() -> None:
    many = ReaderFleet(readers=4, removable=3, minimum=1, maximum=15)
    assert decide_scaling(many, [too_low(1), too_high(60)], NEVER) == ScalingDecision(5, 1)
    assert decide_scaling(many, [too_high(60), too_high(99)], NEVER) == ScalingDecision(8, 1)
    assert decide_scaling(many, [too_low(1), too_low(30)], NEVER) == ScalingDecision(3, 1)
    assert decide_scaling(many, [too_low(1), QUIET], NEVER).not_scaled_reason is NotScaledReason.NO_ALARM
    assert decide_scaling(many, [too_low(1), SILENT], NEVER).not_scaled_reason is NotScaledReason.NO_ALARM
    never_in = PolicyReading(TrackingPolicy(50, can_scale_in=False), 48, OK, OK)
    assert decide_scaling(many, [too_low(1), never_in], NEVER) == ScalingDecision(1, 0)


COUNTS = st.integers(0, 15)
FLEETS = st.builds(
    lambda readers, made, bounds, *flags: ReaderFleet(readers, min(made, readers), *sorted(bounds), *flags),
    COUNTS,
    COUNTS,
    st.tuples(COUNTS, COUNTS),
    st.booleans(),
    st.booleans(),
    st.booleans(),
)
TRACKINGS = st.builds(
    TrackingPolicy, st.floats(0.5, 1000), st.sampled_from([0, 300]), st.sampled_from([0, 300]), st.booleans()
)
METRICS = st.just(0.0) | st.floats(1e-6, 5000)
READINGS = st.builds(
    lambda policy, points: PolicyReading(
        policy,
        points[-1],
        evaluate_high_alarm(points, policy, NOTHING),
        evaluate_low_alarm(points, policy, NOTHING),
    ),
    TRACKINGS,
    st.one_of(
        METRICS.map(lambda each: [each] * LOW_ALARM_POINTS),
        st.lists(st.none() | METRICS, min_size=1, max_size=20),
    ),
)
AGES = st.none() | st.floats(0, 600)
PASTS = st.builds(ScalingHistory, COUNTS, AGES, AGES)


@given(FLEETS, st.lists(READINGS, max_size=3), PASTS)
def test_whatever_it_does_is_allowed(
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


@given(FLEETS, st.lists(READINGS, max_size=3), PASTS)
def test_without_a_reader_there_is_no_metric_and_nothing_happens(
    fleet: ReaderFleet, readings: list[PolicyReading], past: ScalingHistory
) -> None:
    silent = [replace(each, metric=None) for each in readings]
    assert decide_scaling(replace(fleet, readers=0, removable=0), silent, past).desired is None


@given(st.integers(1, 15), METRICS, st.floats(0.5, 1000))
def test_what_is_wanted_meets_the_target_and_one_reader_less_would_not(
    readers: int, metric: float, target: float
) -> None:
    number = desired_readers(readers, metric, target)
    load = readers * metric
    assert load <= number * target * (1 + 1e-8)
    assert number == 0 or load > (number - 1) * target * (1 - 1e-8)


@given(FLEETS, TRACKINGS, METRICS, METRICS)
def test_more_load_never_means_fewer_readers(
    fleet: ReaderFleet, policy: TrackingPolicy, one: float, other: float
) -> None:
    def goes_to(metric: float) -> int:
        points: list[DataPoint] = [metric] * LOW_ALARM_POINTS
        reading = PolicyReading(
            policy, metric, evaluate_high_alarm(points, policy, OK), evaluate_low_alarm(points, policy, OK)
        )
        to = decide_scaling(fleet, [reading], NEVER).desired
        return fleet.readers if to is None else to

    less, more = sorted((one, other))
    assert goes_to(less) <= goes_to(more)


@given(FLEETS, TRACKINGS, METRICS)
def test_what_was_removed_is_not_wanted_back(
    fleet: ReaderFleet, policy: TrackingPolicy, metric: float
) -> None:
    """The same load over the readers that are left makes no policy ask for more of them: no flapping."""
    low = min(metric, policy.low_threshold * 0.99)
    to = decide_scaling(fleet, [too_low(low, policy)], NEVER).desired
    if to:
        left = replace(fleet, readers=to, removable=0)
        assert decide_scaling(left, [too_high(fleet.readers * low / to, policy)], NEVER).desired is None

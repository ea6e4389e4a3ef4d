"""The rules of target tracking auto scaling for a cluster's readers.

Each rule names its source: FACTS cites the Aurora user guide, and "API" is botocore's model of Application Auto
Scaling.

    1. the metric is the average over all readers that report, including manually created ones, but never the
       writer (FACTS 6.4)
    2. without a reader there is no metric, so no scaling happens (FACTS 6.5)
    3. high alarm: above the target for 3 of 3 one-minute points (observed, FACTS 6.10)
    4. low alarm: below 90 % of the target for 15 of 15 one-minute points (observed elsewhere, FACTS 6.10)
    5. desired capacity: ceil(readers × metric ÷ target), in both directions. AWS publishes no formula; this one scales
      "in proportion to the metric", and rounds up so that it never removes a reader that would be needed again.
       A scale-out counts only the readers in the metric, because a new one has no load yet
    6. the capacity stays between the minimum and the maximum (FACTS 6.2)
    7. no scaling happens while the cluster or one of its instances is not `available` (FACTS 6.6)
    8. scale out if any policy asks for it, and in only if all policies that may scale in do; the largest
       capacity wins (API `PutScalingPolicy`)
    9. during ScaleOutCooldown, another scale-out happens only if it is to more readers (FACTS 6.9)
    10. during ScaleInCooldown, no scale-in happens; a scale-out doesn't wait for it, and ends it (FACTS 6.9)
    11. DisableScaleIn keeps a policy from removing readers; SuspendedState stops one direction or both (FACTS 6.9)
    12. only readers that auto scaling has created are removed (FACTS 6.8)

Rules 3 and 4 are in `scaling_alarms.py`.

Cooldowns count from the end of an activity, in lab seconds. Their length comes from the policy that wants to scale,
whichever policy acted last. AWS doesn't document how the cooldowns of several policies interact.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass
from enum import StrEnum
from operator import itemgetter

DEFAULT_COOLDOWN_SECONDS = 300
"""The default for both cooldowns (FACTS 6.9)."""
HIGH_ALARM_POINTS = 3
"""The number of consecutive one-minute points that must breach the high alarm's threshold (FACTS 6.10)."""
LOW_ALARM_POINTS = 15
"""The number of consecutive one-minute points that must breach the low alarm's threshold (FACTS 6.10)."""
EXTRA_EVALUATION_POINTS = 2
"""How many extra periods CloudWatch reads in case points are missing (CloudWatch user guide, missing data)."""
LOW_THRESHOLD_RATIO = 0.9
"""The low alarm's threshold as a share of the target (FACTS 6.10: 50 → 45, 30 → 27)."""

DataPoint = float | None
"""The metric's value for one minute, or None if no reader reported."""


class AlarmState(StrEnum):
    """The state of a CloudWatch alarm."""

    OK = "OK"
    ALARM = "ALARM"
    INSUFFICIENT_DATA = "INSUFFICIENT_DATA"


class NotScaledReason(StrEnum):
    """The reason for not scaling. The first three values are codes of the API's type of the same name."""

    AT_MAXIMUM = "AlreadyAtMaxCapacity"
    AT_MINIMUM = "AlreadyAtMinCapacity"
    AT_DESIRED = "AlreadyAtDesiredCapacity"
    NO_ALARM = "no alarm"
    NOT_AVAILABLE = "the cluster is not available"
    SUSPENDED = "suspended"
    COOLDOWN = "cooldown"
    NO_REMOVABLE_READER = "no reader that it made"


@dataclass(frozen=True, slots=True)
class TrackingPolicy:
    """A target tracking policy. Raise ValueError if the target isn't positive and finite, or a cooldown is negative."""

    target: float
    out_cooldown: float = DEFAULT_COOLDOWN_SECONDS
    """Lab seconds."""
    in_cooldown: float = DEFAULT_COOLDOWN_SECONDS
    """Lab seconds."""
    can_scale_in: bool = True

    def __post_init__(self) -> None:
        if not (self.target > 0 and math.isfinite(self.target)):
            raise ValueError("the target must be a positive number")
        if min(self.out_cooldown, self.in_cooldown) < 0:
            raise ValueError("a cooldown cannot be negative")

    @property
    def low_threshold(self) -> float:
        """The low alarm's threshold (rule 4)."""
        return self.target * LOW_THRESHOLD_RATIO


@dataclass(frozen=True, slots=True)
class PolicyReading:
    """A policy's latest data point, and the states of its two alarms."""

    policy: TrackingPolicy
    metric: DataPoint
    high: AlarmState
    low: AlarmState
    reporting_readers: int | None = None
    """The number of readers in the metric's average, or None for all."""


@dataclass(frozen=True, slots=True)
class ReaderFleet:
    """A cluster's current readers, and the limits on their number."""

    readers: int
    """All readers, including manually created ones."""
    removable: int
    """The number of readers that auto scaling has created."""
    minimum: int
    maximum: int
    is_available: bool = True
    """Whether the cluster and all of its instances are `available`."""
    out_suspended: bool = False
    in_suspended: bool = False


@dataclass(frozen=True, slots=True)
class ScalingHistory:
    """The latest scaling activities. Ages are in lab seconds, or None if there is no relevant activity."""

    last_scale_out_target: int = 0
    """The number of readers that the last scale-out aimed for."""
    scale_out_age: float | None = None
    scale_in_age: float | None = None


@dataclass(frozen=True, slots=True)
class ScalingDecision:
    """The desired number of readers and the policy that asks for it, or the reason for not scaling."""

    desired: int | None = None
    policy_index: int | None = None
    """An index into the readings. It is also set if an alarm fires but no scaling happens."""
    not_scaled_reason: NotScaledReason | None = None


def desired_readers(readers: int, metric: float, target: float) -> int:
    """Return how many readers would bring the metric to the target, if they shared the load evenly (rule 5)."""
    exact_count = readers * metric / target
    # Rounding errors must not add a reader: 3 × 0.1 ÷ 0.3 needs one.
    return (
        round(exact_count)
        if math.isclose(exact_count, round(exact_count), rel_tol=1e-9)
        else math.ceil(exact_count)
    )


def decide_scaling(
    fleet: ReaderFleet, readings: Sequence[PolicyReading], history: ScalingHistory
) -> ScalingDecision:
    """Decide whether to scale out, scale in, or do nothing (rules 5 to 12)."""
    scale_out_requests = {
        index: _bounded_desired_readers(fleet, reading, _count_reporting_readers(fleet, reading))
        for index, reading in enumerate(readings)
        if reading.high is AlarmState.ALARM and reading.metric is not None
    }
    may_scale_in = {index: reading for index, reading in enumerate(readings) if reading.policy.can_scale_in}
    scale_in_requests = {
        index: _bounded_desired_readers(fleet, reading, fleet.readers)
        for index, reading in may_scale_in.items()
        if reading.low is AlarmState.ALARM and reading.metric is not None
    }
    if scale_out_requests:
        index, desired = max(scale_out_requests.items(), key=itemgetter(1))
        reason = _reason_not_to_scale_out(fleet, desired, readings[index].policy, history)
    elif may_scale_in and scale_in_requests.keys() == may_scale_in.keys():
        index, desired = max(scale_in_requests.items(), key=itemgetter(1))
        reason = _reason_not_to_scale_in(fleet, desired, readings[index].policy, history)
        desired = max(desired, fleet.readers - fleet.removable)
    else:
        return ScalingDecision(not_scaled_reason=NotScaledReason.NO_ALARM)
    return ScalingDecision(None if reason else desired, index, reason)


def _reason_not_to_scale_out(
    fleet: ReaderFleet, desired: int, policy: TrackingPolicy, history: ScalingHistory
) -> NotScaledReason | None:
    if desired <= fleet.readers:
        return NotScaledReason.AT_MAXIMUM if fleet.readers >= fleet.maximum else NotScaledReason.AT_DESIRED
    if fleet.out_suspended:
        return NotScaledReason.SUSPENDED
    if not fleet.is_available:
        return NotScaledReason.NOT_AVAILABLE
    is_cooling_down = history.scale_out_age is not None and history.scale_out_age < policy.out_cooldown
    if is_cooling_down and desired <= history.last_scale_out_target:
        return NotScaledReason.COOLDOWN
    return None


def _reason_not_to_scale_in(
    fleet: ReaderFleet, desired: int, policy: TrackingPolicy, history: ScalingHistory
) -> NotScaledReason | None:
    if desired >= fleet.readers:
        return NotScaledReason.AT_MINIMUM if fleet.readers <= fleet.minimum else NotScaledReason.AT_DESIRED
    if fleet.in_suspended:
        return NotScaledReason.SUSPENDED
    if not fleet.is_available:
        return NotScaledReason.NOT_AVAILABLE
    if history.scale_in_age is not None and history.scale_in_age < policy.in_cooldown:
        return NotScaledReason.COOLDOWN
    if fleet.removable == 0:
        return NotScaledReason.NO_REMOVABLE_READER
    return None


def _count_reporting_readers(fleet: ReaderFleet, reading: PolicyReading) -> int:
    return (
        fleet.readers if reading.reporting_readers is None else min(reading.reporting_readers, fleet.readers)
    )


def _bounded_desired_readers(fleet: ReaderFleet, reading: PolicyReading, readers: int) -> int:
    needed = desired_readers(readers, reading.metric or 0.0, reading.policy.target)
    return min(max(needed, fleet.minimum), fleet.maximum)

"""Target tracking of a cluster's readers, as a table of rules, without a clock or I/O.

The rules, and where each comes from ("UG": the Aurora user guide as FACTS cites it; "API": the model of Application
Auto Scaling that botocore carries):

    1. the metric is the average over all readers that report, including manually created ones, but never the
       writer (FACTS 6.4)
    2. without a reader there is no metric, and nothing ever happens (FACTS 6.5)
    3. high alarm: above the target for 3 of 3 one-minute points (observed, FACTS 6.10)
    4. low alarm: below 90 % of the target for 15 of 15 one-minute points (observed elsewhere, FACTS 6.10)
    5. wanted capacity: ceil(readers × metric ÷ target), in both directions. AWS publishes no formula; this is
       "in proportion to the metric" for whole readers, and never removes a reader that would be needed again;
       a scale-out counts only the readers in the metric, because a new one has no load yet
    6. never outside of minimum and maximum (FACTS 6.2)
    7. nothing while the cluster, or one of its instances, is not `available` (FACTS 6.6)
    8. scale out if one policy says so; in only if all that may scale in say so; the largest capacity wins
       (API `PutScalingPolicy`)
    9. after a scale-out none follows for ScaleOutCooldown, except one to more readers (FACTS 6.9)
    10. after a scale-in none follows for ScaleInCooldown; a scale-out doesn't wait for it, and ends it (FACTS
    6.9) 11. a policy with DisableScaleIn never removes readers; SuspendedState stops one direction or both
    (FACTS 6.9) 12. only readers that auto scaling has made are removed (FACTS 6.8)

Cooldowns count from the end of an activity, in lab seconds. The policy that wants to scale sets their length,
whichever policy acted last: AWS doesn't document how several policies' cooldowns interact.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass
from enum import StrEnum

COOLDOWN_SECONDS = 300
"""The default of both cooldowns (FACTS 6.9)."""
HIGH_POINTS = 3
"""One-minute points of the high alarm, all of which must be above (FACTS 6.10)."""
LOW_POINTS = 15
"""One-minute points of the low alarm, all of which must be below (FACTS 6.10)."""
SPARE_POINTS = 2
"""How many more minutes CloudWatch reads if points are missing (CloudWatch user guide, missing data)."""
LOW_SHARE = 0.9
"""The share of the target below which the low alarm counts (FACTS 6.10: 50 → 45, 30 → 27)."""

Point = float | None
"""The metric in one minute; None if no reader reported."""


class AlarmState(StrEnum):
    """CloudWatch's states of an alarm."""

    OK = "OK"
    ALARM = "ALARM"
    INSUFFICIENT_DATA = "INSUFFICIENT_DATA"


class Hold(StrEnum):
    """The reason for doing nothing. The first three are codes of the API (`NotScaledReason`)."""

    AT_MAXIMUM = "AlreadyAtMaxCapacity"
    AT_MINIMUM = "AlreadyAtMinCapacity"
    AT_DESIRED = "AlreadyAtDesiredCapacity"
    NO_ALARM = "no alarm"
    NOT_AVAILABLE = "the cluster is not available"
    SUSPENDED = "suspended"
    COOLDOWN = "cooldown"
    NONE_OF_ITS_OWN = "no reader that it made"


@dataclass(frozen=True, slots=True)
class Tracking:
    """One policy. Raises ValueError if the target isn't a positive number, or a cooldown is negative."""

    target: float
    out_cooldown: float = COOLDOWN_SECONDS
    """Lab seconds."""
    in_cooldown: float = COOLDOWN_SECONDS
    """Lab seconds."""
    scale_in: bool = True

    def __post_init__(self) -> None:
        if not (self.target > 0 and math.isfinite(self.target)):
            raise ValueError("the target must be a positive number")
        if min(self.out_cooldown, self.in_cooldown) < 0:
            raise ValueError("a cooldown cannot be negative")

    @property
    def low_threshold(self) -> float:
        """The value below which the low alarm counts (rule 4)."""
        return self.target * LOW_SHARE


@dataclass(frozen=True, slots=True)
class Reading:
    """The states of one policy's alarms, and its newest point."""

    policy: Tracking
    metric: Point
    high: AlarmState
    low: AlarmState
    reporters: int | None = None
    """The number of readers in the metric's average; None for all."""


@dataclass(frozen=True, slots=True)
class Fleet:
    """The present readers, and the limits of their number."""

    readers: int
    """All readers, including manually created ones."""
    removable: int
    """The readers that auto scaling has made."""
    minimum: int
    maximum: int
    available: bool = True
    """Whether the cluster and all of its instances are `available`."""
    out_suspended: bool = False
    in_suspended: bool = False


@dataclass(frozen=True, slots=True)
class Past:
    """The target's last activities; None for never, or no longer relevant. Ages are in lab seconds."""

    out_to: int = 0
    """The number of readers that the last scale-out wanted."""
    out_age: float | None = None
    in_age: float | None = None


@dataclass(frozen=True, slots=True)
class Decision:
    """The new number of readers, and the policy that wants it; or the reason for doing nothing."""

    to: int | None = None
    policy: int | None = None
    """Its position in the readings; also set if an alarm is on, but nothing is done."""
    hold: Hold | None = None


def average(values: Sequence[Point]) -> Point:
    """The metric of one minute: the mean of the readers' values (rules 1, 2)."""
    reported = [value for value in values if value is not None]
    return math.fsum(reported) / len(reported) if reported else None


def high_alarm(points: Sequence[Point], policy: Tracking, before: AlarmState) -> AlarmState:
    """The high alarm's state, from the points so far, newest last, and its earlier state (rule 3)."""
    return _alarm([None if p is None else p > policy.target for p in points], HIGH_POINTS, before)


def low_alarm(points: Sequence[Point], policy: Tracking, before: AlarmState) -> AlarmState:
    """The low alarm's state, from the points so far, newest last, and its earlier state (rule 4)."""
    return _alarm([None if p is None else p < policy.low_threshold for p in points], LOW_POINTS, before)


def wanted(readers: int, metric: float, target: float) -> int:
    """How many readers would bring the metric to the target, if they shared the load evenly (rule 5)."""
    share = readers * metric / target
    # Rounding errors must not add a reader: 3 × 0.1 ÷ 0.3 needs one.
    return round(share) if math.isclose(share, round(share), rel_tol=1e-9) else math.ceil(share)


def decide(fleet: Fleet, readings: Sequence[Reading], past: Past) -> Decision:
    """The present decision (rules 5 to 12)."""
    ringing = [
        (_bounded(fleet, reading, _reporting(fleet, reading)), number)
        for number, reading in enumerate(readings)
        if reading.high is AlarmState.ALARM and reading.metric is not None
    ]
    if ringing:
        to, number = max(ringing, key=lambda each: each[0])
        return _out(fleet, to, number, readings[number].policy, past)
    able = [(number, reading) for number, reading in enumerate(readings) if reading.policy.scale_in]
    if able and all(r.low is AlarmState.ALARM and r.metric is not None for _, r in able):
        to, number = max(((_bounded(fleet, r, fleet.readers), n) for n, r in able), key=lambda each: each[0])
        return _in(fleet, to, number, readings[number].policy, past)
    return Decision(hold=Hold.NO_ALARM)


def _out(fleet: Fleet, to: int, number: int, policy: Tracking, past: Past) -> Decision:
    if to <= fleet.readers:
        return Decision(
            policy=number, hold=Hold.AT_MAXIMUM if fleet.readers >= fleet.maximum else Hold.AT_DESIRED
        )
    if fleet.out_suspended:
        return Decision(policy=number, hold=Hold.SUSPENDED)
    if not fleet.available:
        return Decision(policy=number, hold=Hold.NOT_AVAILABLE)
    if past.out_age is not None and past.out_age < policy.out_cooldown and to <= past.out_to:
        return Decision(policy=number, hold=Hold.COOLDOWN)
    return Decision(to, number)


def _in(fleet: Fleet, to: int, number: int, policy: Tracking, past: Past) -> Decision:
    if to >= fleet.readers:
        return Decision(
            policy=number, hold=Hold.AT_MINIMUM if fleet.readers <= fleet.minimum else Hold.AT_DESIRED
        )
    if fleet.in_suspended:
        return Decision(policy=number, hold=Hold.SUSPENDED)
    if not fleet.available:
        return Decision(policy=number, hold=Hold.NOT_AVAILABLE)
    if past.in_age is not None and past.in_age < policy.in_cooldown:
        return Decision(policy=number, hold=Hold.COOLDOWN)
    if fleet.removable == 0:
        return Decision(policy=number, hold=Hold.NONE_OF_ITS_OWN)
    return Decision(max(to, fleet.readers - fleet.removable), number)


def _reporting(fleet: Fleet, reading: Reading) -> int:
    return fleet.readers if reading.reporters is None else min(reading.reporters, fleet.readers)


def _bounded(fleet: Fleet, reading: Reading, readers: int) -> int:
    metric = 0.0 if reading.metric is None else reading.metric
    needed = wanted(readers, metric, reading.policy.target)
    return min(max(needed, fleet.minimum), fleet.maximum)


def _alarm(breaches: Sequence[bool | None], count: int, before: AlarmState) -> AlarmState:
    """CloudWatch's rule for `count` of `count` points, with missing data treated as `missing`."""
    known = [breach for breach in list(breaches)[-count - SPARE_POINTS :] if breach is not None]
    if len(known) >= count:
        return AlarmState.ALARM if all(known[-count:]) else AlarmState.OK
    if not known:
        return AlarmState.INSUFFICIENT_DATA
    return before if all(known) else AlarmState.OK

"""Serverless v2: how an instance's capacity changes each second, and the ACU-seconds that are billed.

This is the only description of the scaling rule. Where AWS's documentation is silent, the lab's choice is marked
(lab).

    one ACU            2 GiB of memory and the corresponding CPU (FACTS 5.1): a quarter of a vCPU, as in
                       the memory-optimized classes, which have 8 GiB per vCPU (lab)
    demand             enough for a CPU utilization of 70 % (lab), for the memory in use, and for the memory
                       that Aurora assumes per connection (FACTS 1.25), in steps of 0.5 (FACTS 5.1). If the
                       CPU is throttled, the demand is at least twice the current capacity (lab)
    bounds             the cluster's range (FACTS 5.1, 5.3), and at least 0.5 while the instance runs
    scaling up         each second, straight to the demand, but limited to an increment that grows with the
                       capacity (FACTS 5.6): half of the current capacity, at least 0.5 (lab). On platform
                       versions 3 and 4, the increment is at least 16 ACUs (FACTS 5.5)
    scaling down       gradually (FACTS 5.6): after every 5 seconds of lower demand, by a sixteenth of the
                       current capacity, at least 0.5 (lab)
    tiers 0 and 1      at least the writer's capacity (FACTS 5.8), or a provisioned writer's memory in ACUs
    tiers 2 to 15      scale only with their own load (FACTS 5.8)
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass

ACU_STEP = 0.5
MIN_ACUS = 0.5
"""The minimum for a running instance. Only a paused one has 0 (FACTS 5.16)."""
BYTES_PER_ACU = 2 << 30
VCPUS_PER_ACU = 0.25
BYTES_PER_CONNECTION = 9_531_392
"""The divisor in the formula for `max_connections` (FACTS 1.25)."""
TARGET_CPU_UTILIZATION = 0.7
FAST_SCALE_UP_ACUS = 16.0
FAST_SCALE_UP_MIN_PLATFORM = 3
SCALE_DOWN_DELAY_SECONDS = 5
TIERS_SCALED_WITH_WRITER = (0, 1)
RESUME_SECONDS = 15.0
DEEP_RESUME_SECONDS = 30.0
DEEP_SLEEP_AFTER_SECONDS = 24 * 3600.0


@dataclass(frozen=True, slots=True)
class Load:
    """The resources that an instance's server uses."""

    vcpus: float = 0.0
    """The number of vCPUs that it keeps busy, or would if the machine had them free."""
    memory_bytes: int = 0
    connections: int = 0
    is_throttled: bool = False
    """Whether the server has reached the CPU limit of its capacity."""


@dataclass(frozen=True, slots=True)
class CapacityBounds:
    """The current limits of an instance's capacity, in ACUs."""

    floor: float
    ceiling: float
    platform: int = 4
    """The cluster's platform version."""


@dataclass(frozen=True, slots=True)
class CapacityState:
    """An instance's current capacity."""

    acus: float
    low_demand_seconds: int = 0
    """How long demand has been below the capacity, since the last scale-down."""


def capacity_bounds(
    minimum: float, maximum: float, writer_acus: float | None = None, platform: int = 4
) -> CapacityBounds:
    """Return the bounds for a cluster's capacity range. Pass `writer_acus` for a reader in tier 0 or 1.

    Raise ValueError for a range that Aurora rejects.
    """
    if not 0 <= minimum <= maximum or maximum < 1:
        raise ValueError(f"there is no range from {minimum:g} to {maximum:g} ACUs")
    floor = max(minimum, MIN_ACUS, writer_acus or 0.0)
    return CapacityBounds(min(_ceil_to_step(floor), maximum), maximum, platform)


def required_acus(load: Load, acus: float) -> float:
    """Return the demand of a load on an instance whose capacity is `acus`, in steps of 0.5 and without bounds."""
    cpu = max(load.vcpus / VCPUS_PER_ACU / TARGET_CPU_UTILIZATION, 2 * acus if load.is_throttled else 0.0)
    memory = max(load.memory_bytes, load.connections * BYTES_PER_CONNECTION) / BYTES_PER_ACU
    return _ceil_to_step(max(cpu, memory))


def max_scale_up_acus(acus: float, platform: int) -> float:
    """Return how many ACUs the capacity may grow by in one second."""
    increment = max(ACU_STEP, _floor_to_step(acus / 2))
    return max(FAST_SCALE_UP_ACUS, increment) if platform >= FAST_SCALE_UP_MIN_PLATFORM else increment


def scale_one_second(state: CapacityState, demand: float, bounds: CapacityBounds) -> CapacityState:
    """Return the instance's state one second later."""
    target = min(max(demand, bounds.floor), bounds.ceiling)
    if state.acus > bounds.ceiling:
        return CapacityState(bounds.ceiling)
    if target > state.acus:
        return CapacityState(min(target, state.acus + max_scale_up_acus(state.acus, bounds.platform)))
    if target == state.acus:
        return CapacityState(state.acus)
    if state.low_demand_seconds + 1 < SCALE_DOWN_DELAY_SECONDS:
        return CapacityState(state.acus, state.low_demand_seconds + 1)
    return CapacityState(max(target, state.acus - max(ACU_STEP, _floor_to_step(state.acus / 16))))


def simulate_scaling(
    state: CapacityState, demand: float, bounds: CapacityBounds, seconds: int
) -> tuple[CapacityState, list[tuple[int, float]]]:
    """Return the state after `seconds` of constant demand, and each change as (elapsed seconds, new ACUs)."""
    changes: list[tuple[int, float]] = []
    for second in range(1, seconds + 1):
        next_state = scale_one_second(state, demand, bounds)
        if next_state == state:
            break
        if next_state.acus != state.acus:
            changes.append((second, next_state.acus))
        state = next_state
    return state, changes


def resume_seconds(paused_for: float) -> float:
    """Return how long an instance takes to resume after being paused for `paused_for` seconds (FACTS 5.15)."""
    return DEEP_RESUME_SECONDS if paused_for > DEEP_SLEEP_AFTER_SECONDS else RESUME_SECONDS


@dataclass(frozen=True, slots=True)
class CapacityPoint:
    """An instance's capacity from `at` until the next point."""

    at: float
    """Seconds since the epoch."""
    acus: float
    scale: float = 1.0
    """The lab clock's speed, in lab seconds per real second."""


def acu_seconds(points: Sequence[CapacityPoint], until: float, since: float = 0.0) -> float:
    """Return the ACU-seconds on the lab clock from `since` to `until`. Aurora bills per second (FACTS 5.21).

    `points` must be in chronological order. The capacity before the first is 0.
    """
    total = 0.0
    ends = [*(point.at for point in points[1:]), until]
    for point, end in zip(points, ends, strict=False):
        seconds = min(end, until) - max(point.at, since)
        total += point.acus * point.scale * max(0.0, seconds)
    return total


def _ceil_to_step(acus: float) -> float:
    # Round first, so that a floating-point error doesn't add a step.
    return math.ceil(round(acus / ACU_STEP, 6)) * ACU_STEP


def _floor_to_step(acus: float) -> float:
    return math.floor(round(acus / ACU_STEP, 6)) * ACU_STEP

"""Tests the Serverless v2 capacity model: documented figures, and invariants for any load."""

from itertools import pairwise

import pytest
from hypothesis import given
from hypothesis import strategies as st

from aurora_lab.models.serverless import (
    ACU_STEP,
    FAST_SCALE_UP_ACUS,
    MIN_ACUS,
    SCALE_DOWN_DELAY_SECONDS,
    CapacityBounds,
    CapacityPoint,
    CapacityState,
    Load,
    acu_seconds,
    capacity_bounds,
    max_scale_up_acus,
    required_acus,
    resume_seconds,
    scale_one_second,
    simulate_scaling,
)

ACUS = st.integers(0, 512).map(lambda number: number * ACU_STEP)
NONZERO_ACUS = st.integers(1, 512).map(lambda number: number * ACU_STEP)
BOUNDS = st.tuples(ACUS, NONZERO_ACUS).map(lambda pair: capacity_bounds(min(pair), max(*pair, 1.0)))
STATES = st.builds(CapacityState, NONZERO_ACUS, st.integers(0, SCALE_DOWN_DELAY_SECONDS - 1))

HISTORIES = st.lists(
    st.tuples(st.integers(0, 10_000), ACUS, st.sampled_from([1.0, 10.0, 300.0])), max_size=20
).map(
    lambda rows: [
        CapacityPoint(float(at), acus, scale) for at, acus, scale in sorted(rows, key=lambda row: row[0])
    ]
)


@pytest.mark.parametrize(
    ("load", "acus"),
    [
        (Load(), 0.0),
        (Load(vcpus=0.7), 4.0),  # four quarters of a vCPU, each used to 70 %
        (Load(memory_bytes=3 << 30), 1.5),
        (Load(connections=1), 0.5),
        (Load(connections=823), 4.0),  # FACTS 5.11: what `max_connections` is with 4 ACUs
        (Load(vcpus=0.1, memory_bytes=9 << 30), 4.5),
    ],
)
def test_required_acus_is_maximum_of_cpu_memory_and_connection_demand(load: Load, acus: float) -> None:
    assert required_acus(load, 1.0) == acus


def test_throttled_cpu_requires_double_current_capacity() -> None:
    assert required_acus(Load(vcpus=0.1, is_throttled=True), 3.0) == 6.0


@pytest.mark.parametrize(
    ("platform", "expected"),
    [
        (1, [1.0, 1.5, 2.0, 3.0, 4.5]),
        (2, [1.0, 1.5, 2.0, 3.0, 4.5]),
        (3, [16.5, 32.5, 48.5]),
        (4, [16.5, 32.5]),
    ],
)
def test_scale_up_step_depends_on_platform_version(platform: int, expected: list[float]) -> None:
    """FACTS 5.5, 5.6: platforms 3 and 4 add 16 ACUs per step. On older ones, the step grows with capacity."""
    _, changes = simulate_scaling(
        CapacityState(0.5), 100.0, CapacityBounds(0.5, 128.0, platform), len(expected)
    )
    assert [acus for _, acus in changes] == expected


def test_idle_instance_scales_down_in_half_acu_steps_to_minimum() -> None:
    state, changes = simulate_scaling(CapacityState(4.0), 0.0, capacity_bounds(0.5, 16.0), 1000)
    assert state.acus == 0.5
    assert [acus for _, acus in changes] == [3.5, 3.0, 2.5, 2.0, 1.5, 1.0, 0.5]
    assert {later - earlier for (earlier, _), (later, _) in pairwise(changes)} == {SCALE_DOWN_DELAY_SECONDS}


def test_low_tier_reader_has_at_least_writer_capacity() -> None:
    """FACTS 5.8."""
    reader_bounds = capacity_bounds(0.5, 16.0, writer_acus=6.0)
    assert simulate_scaling(CapacityState(0.5), 0.0, reader_bounds, 1)[0].acus == 6.0
    assert simulate_scaling(CapacityState(6.0), 9.0, reader_bounds, 1)[0].acus == 9.0
    assert capacity_bounds(0.5, 4.0, writer_acus=8.0).floor == 4.0


@pytest.mark.parametrize(("minimum", "maximum"), [(0, 0.5), (2, 1), (-1, 4)])
def test_invalid_capacity_range_raises_value_error(minimum: float, maximum: float) -> None:
    with pytest.raises(ValueError, match="no range"):
        capacity_bounds(minimum, maximum)


def test_resume_takes_15_seconds_or_30_after_24_hours_paused() -> None:
    """FACTS 5.15."""
    assert (resume_seconds(60), resume_seconds(24 * 3600), resume_seconds(24 * 3600 + 1)) == (15, 15, 30)


@given(STATES, ACUS, BOUNDS)
def test_scaling_step_stays_in_bounds_and_moves_toward_demand(
    state: CapacityState, need: float, allowed: CapacityBounds
) -> None:
    later = scale_one_second(state, need, allowed)
    assert later.acus <= allowed.ceiling
    assert later.acus >= min(state.acus, allowed.floor)
    assert later.acus >= MIN_ACUS
    assert (later.acus / ACU_STEP).is_integer()
    target = min(max(need, allowed.floor), allowed.ceiling)
    if state.acus <= allowed.ceiling:
        assert min(state.acus, target) <= later.acus <= max(state.acus, target)
        assert later.acus - state.acus <= max(
            FAST_SCALE_UP_ACUS, max_scale_up_acus(state.acus, allowed.platform)
        )


@given(STATES, ACUS, BOUNDS)
def test_capacity_converges_monotonically_to_constant_demand(
    state: CapacityState, need: float, allowed: CapacityBounds
) -> None:
    final, changes = simulate_scaling(state, need, allowed, 100_000)
    assert final.acus == min(max(need, allowed.floor), allowed.ceiling)
    assert scale_one_second(final, need, allowed).acus == final.acus
    directions = {
        later > earlier for earlier, later in pairwise([state.acus, *(acus for _, acus in changes)])
    }
    assert len(directions) <= 1


@given(st.floats(0, 64), st.floats(0, 64), st.integers(0, 1 << 40), st.integers(0, 5000))
def test_higher_load_never_requires_fewer_acus(one: float, two: float, memory: int, connections: int) -> None:
    lower, higher = sorted((one, two))
    assert required_acus(Load(lower), 1.0) <= required_acus(Load(higher), 1.0)
    assert required_acus(Load(lower), 1.0) <= required_acus(Load(lower, memory, connections), 1.0)


@given(HISTORIES, st.integers(0, 12_000), st.integers(0, 12_000))
def test_acu_seconds_are_additive_over_adjacent_periods(
    history: list[CapacityPoint], one: int, two: int
) -> None:
    early, late = sorted((float(one), float(two)))
    whole = acu_seconds(history, late)
    assert whole == pytest.approx(acu_seconds(history, early) + acu_seconds(history, late, since=early))
    assert whole >= 0


def test_acu_seconds_weight_capacity_by_duration_and_clock_scale() -> None:
    curve = [CapacityPoint(100.0, 2.0, 10.0), CapacityPoint(110.0, 0.0, 10.0), CapacityPoint(120.0, 4.0, 1.0)]
    assert acu_seconds(curve, 130.0) == 2 * 10 * 10 + 0 + 4 * 10
    assert acu_seconds([], 130.0) == 0

"""Tests the quorum durability formula against a simulation and the Aurora papers (FACTS 1.5, 2.3)."""

import random
from statistics import fmean, stdev

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from aurora_lab.models.availability import (
    Placement,
    Rates,
    lost_within,
    mean_time_to_loss,
)
from aurora_lab.models.quorum import AURORA_QUORUM

TWO_IN_EACH_OF_THREE, ONE_IN_EACH_OF_THREE = Placement((2, 2, 2)), Placement((1, 1, 1))
TWO_OF_THREE = 2
FREQUENT_FAILURES = Rates(copy_mttf=10, copy_mttr=1, az_mttf=50, az_mttr=5)
"""Rates that keep simulations short."""
RATES = Rates(copy_mttf=8766, copy_mttr=10 / 3600, az_mttf=87660, az_mttr=6)
"""A copy fails once a year and is rebuilt in ten seconds, as a 10 GB segment is on a 10 Gbit/s link (FACTS 2.3).
The other figures are only examples: AWS publishes none."""
TIMES = st.floats(0.01, 1000)
ANY_RATES = st.builds(Rates, TIMES, TIMES, TIMES, TIMES)

NO_MORE_OUTAGES = Rates(RATES.copy_mttf, RATES.copy_mttr, az_mttf=1e15, az_mttr=1)
FOUR_LEFT, TWO_LEFT = Placement((2, 2)), Placement((1, 1))
"""The copies that remain of six, and of three, during an outage of one AZ."""


def simulate_time_to_loss(needed: int, placement: Placement, rates: Rates, rng: random.Random) -> float:
    # The parts that can fail are numbered: first the copies, and then the AZs.
    zone_by_copy = [
        placement.total + zone for zone, copies in enumerate(placement.copies) for _ in range(copies)
    ]
    mean_times = [(rates.copy_mttf, rates.copy_mttr)] * placement.total
    mean_times += [(rates.az_mttf, rates.az_mttr)] * len(placement.copies)
    is_up = [True] * len(mean_times)
    elapsed = 0.0
    while sum(is_up[copy] and is_up[zone] for copy, zone in enumerate(zone_by_copy)) >= needed:
        weights = [1 / (mttf if is_up[part] else mttr) for part, (mttf, mttr) in enumerate(mean_times)]
        (changed,) = rng.choices(range(len(weights)), weights)
        is_up[changed] = not is_up[changed]
        elapsed += rng.expovariate(sum(weights))
    return elapsed


@pytest.mark.parametrize("needed", [AURORA_QUORUM.write, AURORA_QUORUM.read])
def test_simulated_time_to_loss_matches_formula(needed: int) -> None:
    rng = random.Random(7)
    times = [simulate_time_to_loss(needed, TWO_IN_EACH_OF_THREE, FREQUENT_FAILURES, rng) for _ in range(500)]
    error = stdev(times) / len(times) ** 0.5
    assert fmean(times) == pytest.approx(
        mean_time_to_loss(needed, TWO_IN_EACH_OF_THREE, FREQUENT_FAILURES), abs=5 * error
    )


def test_time_to_loss_of_one_and_two_copies_matches_textbook_formulas() -> None:
    # One copy is lost when either it or its AZ fails, so the two rates add up.
    assert mean_time_to_loss(1, Placement((1,)), FREQUENT_FAILURES) == pytest.approx(1 / (1 / 10 + 1 / 50))
    # Two copies in AZs that never fail: (3λ + μ) / 2λ².
    safe = Rates(copy_mttf=10, copy_mttr=1, az_mttf=1e12, az_mttr=1)
    assert mean_time_to_loss(1, Placement((1, 1)), safe) == pytest.approx((3 / 10 + 1) / (2 / 100), rel=1e-6)


@pytest.mark.extended
@given(ANY_RATES)
@settings(deadline=None, max_examples=25)
def test_larger_quorum_never_increases_time_to_loss(rates: Rates) -> None:
    times = [mean_time_to_loss(needed, TWO_IN_EACH_OF_THREE, rates) for needed in range(1, 8)]
    assert times == sorted(times, reverse=True)
    assert times[-1] == 0.0


def test_during_az_outage_six_copies_last_100_000_times_longer_than_three() -> None:
    six = mean_time_to_loss(AURORA_QUORUM.read, FOUR_LEFT, NO_MORE_OUTAGES)
    three = mean_time_to_loss(TWO_OF_THREE, TWO_LEFT, NO_MORE_OUTAGES)
    assert three == pytest.approx(RATES.copy_mttf / 2)
    assert six > 100_000 * three
    assert lost_within(RATES.az_mttr, six) < lost_within(RATES.az_mttr, three) / 100_000


def test_time_to_loss_is_inversely_proportional_to_repair_time() -> None:
    # A 10 GB segment is repaired in ten seconds. A whole disk would take hours (FACTS 2.3).
    disk = Rates(RATES.copy_mttf, 3.0, NO_MORE_OUTAGES.az_mttf, 1)
    fast_repair, slow_repair = (
        mean_time_to_loss(AURORA_QUORUM.read, FOUR_LEFT, each) for each in (NO_MORE_OUTAGES, disk)
    )
    # Loss needs a second failure during the repair.
    assert fast_repair / slow_repair == pytest.approx(disk.copy_mttr / RATES.copy_mttr, rel=0.01)


def test_six_copies_last_over_ten_times_longer_than_three() -> None:
    six = mean_time_to_loss(AURORA_QUORUM.read, TWO_IN_EACH_OF_THREE, RATES)
    assert six > 10 * mean_time_to_loss(TWO_OF_THREE, ONE_IN_EACH_OF_THREE, RATES)


def test_invalid_rates_and_placements_raise_value_error() -> None:
    with pytest.raises(ValueError, match="positive"):
        Rates(1, 0, 1, 1)
    with pytest.raises(ValueError, match="at least one copy"):
        Placement((2, 0))
    with pytest.raises(ValueError, match="same size"):
        mean_time_to_loss(1, Placement((2, 1)), FREQUENT_FAILURES)

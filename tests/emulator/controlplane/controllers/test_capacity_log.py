"""Tests that the capacity curves, from which serverless instances are billed, count each second once."""

import random
from collections.abc import Iterator
from contextlib import closing
from itertools import pairwise
from pathlib import Path

import pytest

from aurora_lab.emulator.controlplane.controllers import capacity_log
from aurora_lab.emulator.controlplane.controllers.capacity_log import (
    CapacityLog,
    delete_capacity_curves,
    read_capacity_curves,
)
from aurora_lab.emulator.controlplane.state.metrics import StatisticSet
from aurora_lab.emulator.controlplane.store import Store
from aurora_lab.models.serverless import (
    CapacityPoint,
    CapacityState,
    Load,
    acu_seconds,
    capacity_bounds,
    required_acus,
    simulate_scaling,
)


@pytest.fixture
def store(tmp_path: Path) -> Iterator[Store]:
    with closing(Store(tmp_path / "state.db")) as opened:
        yield opened


def test_capacity_curve_is_stored_per_cluster_read_back_and_deleted(store: Store) -> None:
    log = CapacityLog(store, "cluster-A")
    for at, acus in ((100.0, 0.5), (101.0, 0.5), (102.0, 4.0), (103.0, 0.5), (104.0, 0.5)):
        log.record("db-A", "one", at, acus, 10.0)
    [curve] = log.curves()
    assert curve.points == (
        CapacityPoint(100.0, 0.5, 10.0),
        CapacityPoint(102.0, 4.0, 10.0),
        CapacityPoint(103.0, 0.5, 10.0),
    )
    assert curve.until == 104.0
    assert curve.acu_seconds() == 10 * (2 * 0.5 + 4.0 + 0.5)
    assert CapacityLog(store, "cluster-A").last_acus("db-A") == 0.5
    assert CapacityLog(store, "cluster-B").last_acus("db-A") is None

    delete_capacity_curves(store, "cluster-B")
    assert len(read_capacity_curves(store, "cluster-A")) == 1
    delete_capacity_curves(store, "cluster-A")
    assert read_capacity_curves(store, "cluster-A") == []


def test_clock_scale_change_is_reflected_in_acu_seconds(store: Store) -> None:
    log = CapacityLog(store, "cluster-A")
    log.record("db-A", "one", 100.0, 2.0, 10.0)
    log.record("db-A", "one", 110.0, 2.0, 1.0)
    log.record("db-A", "one", 120.0, 2.0, 1.0)
    [curve] = log.curves()
    assert curve.acu_seconds() == 2 * (100 + 10)


def test_long_gap_while_region_is_down_is_not_billed(store: Store) -> None:
    CapacityLog(store, "cluster-A").record("db-A", "one", 100.0, 2.0, 1.0)
    reopened = CapacityLog(store, "cluster-A")
    reopened.record("db-A", "one", 100.0 + capacity_log.MAX_GAP_SECONDS / 2, 2.0, 1.0)
    [curve] = reopened.curves()
    assert curve.acu_seconds() == capacity_log.MAX_GAP_SECONDS
    much_later = CapacityLog(store, "cluster-A")
    much_later.record("db-A", "one", 1_000_000.0, 2.0, 1.0)
    much_later.record_stop("db-A", 1_000_010.0)
    much_later.record("db-A", "one", 2_000_000.0, 0.0, 1.0)
    [curve] = much_later.curves()
    assert curve.acu_seconds() == capacity_log.MAX_GAP_SECONDS + 20


def test_pruned_points_still_count_toward_acu_seconds(store: Store, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(capacity_log, "MAX_POINTS_PER_DOCUMENT", 5)
    monkeypatch.setattr(capacity_log, "MAX_DOCUMENTS_PER_INSTANCE", 3)
    rng, log, at = random.Random(7), CapacityLog(store, "cluster-A"), 100.0
    points = []
    for number in range(100):
        at += rng.random()
        acus = rng.randrange(1, 20) / 2 + (number % 2) * 100
        points.append(CapacityPoint(at, acus, 10.0))
        log.record("db-A", "one", at, acus, 10.0)
        if number % 9 == 0:
            log = CapacityLog(store, "cluster-A")
    [curve] = log.curves()
    assert len(store.all("Capacity")) == 3
    assert len(curve.points) <= 15
    assert curve.acu_seconds() == pytest.approx(acu_seconds(points, at))


def test_cloudwatch_statistics_sum_to_billed_acu_seconds() -> None:
    """FACTS 5.21: the reported capacity is the billed capacity."""
    rng, state, statistics = random.Random(3), CapacityState(0.5), StatisticSet()
    points, second = [CapacityPoint(0.0, 0.5)], 0
    for _ in range(50):
        seconds = rng.randrange(0, 40)
        required = required_acus(Load(vcpus=rng.random() * 3), state.acus)
        later, changes = simulate_scaling(state, required, capacity_bounds(0.5, 16), seconds)
        statistics.add(state.acus, changes, seconds)
        points += [CapacityPoint(second + after - 1.0, acus) for after, acus in changes]
        state, second = later, second + seconds
    assert statistics.count == second
    assert statistics.total == pytest.approx(acu_seconds(points, float(second)))
    assert (
        0.5
        <= statistics.minimum
        <= statistics.average
        <= statistics.maximum
        == max(point.acus for point in points)
    )
    assert all(earlier.at <= later.at for earlier, later in pairwise(points))

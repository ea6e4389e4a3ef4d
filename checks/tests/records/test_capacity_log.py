"""The curves that a serverless instance's bill is made from: nothing is lost, nothing counted twice."""

from __future__ import annotations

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
from aurora_lab.emulator.controlplane.state.auto_pause import PausedInstances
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
    with closing(Store(tmp_path / "state.db")) as found:
        yield found


def test_a_curve_comes_back_as_it_was_written(store: Store) -> None:
    written = CapacityLog(store, "cluster-A")
    for at, acus in ((100.0, 0.5), (101.0, 0.5), (102.0, 4.0), (103.0, 0.5), (104.0, 0.5)):
        written.record("db-A", "one", at, acus, 10.0)
    [curve] = written.curves()
    assert curve.points == (
        CapacityPoint(100.0, 0.5, 10.0),
        CapacityPoint(102.0, 4.0, 10.0),
        CapacityPoint(103.0, 0.5, 10.0),
    )
    assert curve.until == 104.0
    assert curve.acu_seconds() == 10 * (2 * 0.5 + 4.0 + 0.5)
    assert curve.acu_seconds(since=102.0, until=103.0) == 40.0
    assert CapacityLog(store, "cluster-A").last_acus("db-A") == 0.5
    assert CapacityLog(store, "cluster-B").last_acus("db-A") is None

    delete_capacity_curves(store, "cluster-B")
    assert len(read_capacity_curves(store, "cluster-A")) == 1
    delete_capacity_curves(store, "cluster-A")
    assert read_capacity_curves(store, "cluster-A") == []


def test_another_pace_of_the_clock_is_another_point(store: Store) -> None:
    log = CapacityLog(store, "cluster-A")
    log.record("db-A", "one", 100.0, 2.0, 10.0)
    log.record("db-A", "one", 110.0, 2.0, 1.0)
    log.record("db-A", "one", 120.0, 2.0, 1.0)
    [curve] = log.curves()
    assert curve.acu_seconds() == 2 * (100 + 10)


def test_time_without_a_region_is_not_counted(store: Store) -> None:
    CapacityLog(store, "cluster-A").record("db-A", "one", 100.0, 2.0, 1.0)
    again = CapacityLog(store, "cluster-A")
    again.record("db-A", "one", 100.0 + capacity_log.MAX_GAP_SECONDS / 2, 2.0, 1.0)
    [curve] = again.curves()
    assert curve.acu_seconds() == capacity_log.MAX_GAP_SECONDS
    much_later = CapacityLog(store, "cluster-A")
    much_later.record("db-A", "one", 1_000_000.0, 2.0, 1.0)
    much_later.record_stop("db-A", 1_000_010.0)
    much_later.record("db-A", "one", 2_000_000.0, 0.0, 1.0)
    [curve] = much_later.curves()
    assert curve.acu_seconds() == capacity_log.MAX_GAP_SECONDS + 20


def test_what_is_no_longer_kept_is_still_counted(store: Store, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(capacity_log, "MAX_POINTS_PER_DOCUMENT", 5)
    monkeypatch.setattr(capacity_log, "MAX_DOCUMENTS_PER_INSTANCE", 3)
    rng, log, at = random.Random(7), CapacityLog(store, "cluster-A"), 100.0
    written = []
    for number in range(100):
        at += rng.random()
        acus = rng.randrange(1, 20) / 2 + (number % 2) * 100
        written.append(CapacityPoint(at, acus, 10.0))
        log.record("db-A", "one", at, acus, 10.0)
        if number % 9 == 0:
            log = CapacityLog(store, "cluster-A")
    [curve] = log.curves()
    assert len(store.all("Capacity")) == 3
    assert len(curve.points) <= 15
    assert curve.acu_seconds() == pytest.approx(acu_seconds(written, at))


def test_cloudwatch_is_told_what_the_curve_amounts_to() -> None:
    """FACTS 5.21: what is shown is what is billed."""
    rng, state, spread = random.Random(3), CapacityState(0.5), StatisticSet()
    points, second = [CapacityPoint(0.0, 0.5)], 0
    for _ in range(50):
        seconds = rng.randrange(0, 40)
        need = required_acus(Load(vcpus=rng.random() * 3), state.acus)
        later, changes = simulate_scaling(state, need, capacity_bounds(0.5, 16), seconds)
        spread.add(state.acus, changes, seconds)
        points += [CapacityPoint(second + after - 1.0, acus) for after, acus in changes]
        state, second = later, second + seconds
    assert spread.count == second
    assert spread.total == pytest.approx(acu_seconds(points, float(second)))
    assert 0.5 <= spread.minimum <= spread.average <= spread.maximum == max(point.acus for point in points)
    assert all(earlier.at <= later.at for earlier, later in pairwise(points))


def test_a_connection_to_a_sleeper_waits_and_wakes_its_cluster_once() -> None:
    woken: list[str] = []
    sleepers = PausedInstances(woken.append)
    assert sleepers.request_connection("one")
    touched = sleepers.last_connection_attempt("one")
    assert touched > 0
    sleepers.set_paused({"one": "cluster-A"})
    assert not sleepers.request_connection("one")
    assert not sleepers.request_connection("one")
    assert sleepers.request_connection("two")
    assert woken == ["cluster-A"]
    assert sleepers.is_resume_requested("one")
    assert sleepers.last_connection_attempt("one") >= touched
    sleepers.set_paused({})
    assert sleepers.request_connection("one")
    assert not sleepers.is_resume_requested("one")

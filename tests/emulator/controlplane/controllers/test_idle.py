"""Tests that an idle cluster is rarely measured, and is measured immediately when it is used."""

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from time import monotonic
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.controllers import controller as controller_module
from aurora_lab.emulator.controlplane.controllers import idle
from aurora_lab.emulator.controlplane.controllers.controller import Controller
from aurora_lab.emulator.controlplane.controllers.idle import IdleDetector
from aurora_lab.emulator.controlplane.controllers.metrics_collector import MetricsCollector
from aurora_lab.emulator.dataplane.health_check import WalSample
from support.fakes.planes import FakePlane
from support.fakes.region import FakeRegion, start_fake_region
from support.waiting import eventually

HOUR = 3600.0
IDLE_WAL_SAMPLE = WalSample(1000, "", 0.0)


class IdleSleepCounter:
    """Counts reconcile passes and idle sleeps. An idle sleep lasts an hour unless it is interrupted."""

    def __init__(self, region: FakeRegion) -> None:
        self.region = region
        self.idle_sleeps = self.passes = 0

    def wait_for_more_passes(self) -> None:
        enough = self.passes + 20
        eventually(lambda: self.passes >= enough, "the controller has made 20 more passes")


@pytest.fixture
def counter(fake_region: FakeRegion, monkeypatch: pytest.MonkeyPatch) -> IdleSleepCounter:
    counts, idle_sleep_seconds = IdleSleepCounter(fake_region), Controller._idle_sleep_seconds

    def counting_sleep(controller: Controller[Any], target: Any) -> float:
        seconds = idle_sleep_seconds(controller, target)
        counts.passes += 1
        counts.idle_sleeps += bool(seconds)
        return seconds

    monkeypatch.setattr(Controller, "_idle_sleep_seconds", counting_sleep)
    monkeypatch.setattr(FakePlane, "last_wal_sample", lambda _plane: IDLE_WAL_SAMPLE)
    monkeypatch.setattr(MetricsCollector, "is_sample_due", lambda _collector: True)
    monkeypatch.setattr(MetricsCollector, "seconds_until_sample", lambda _collector: HOUR)
    monkeypatch.setattr(idle, "IDLE_AFTER_SECONDS", 0.0)
    monkeypatch.setattr(
        "aurora_lab.emulator.controlplane.clusters.volume_maintenance.SIZE_INTERVAL_SECONDS", 0.0
    )
    monkeypatch.setattr(controller_module, "MAX_IDLE_SLEEP_SECONDS", HOUR)
    monkeypatch.setattr(controller_module, "MEASURE_INTERVAL_SECONDS", 0.01)
    return counts


@pytest.mark.parametrize(
    "activity",
    [
        lambda region: region.paused_instances.request_connection("shop-1"),
        lambda region: region.controllers.mark_all_active(),
        lambda region: region.rds("ModifyDBCluster", DBClusterIdentifier="shop", DeletionProtection=True),
    ],
    ids=["client connection", "lab API call", "RDS API request"],
)
def test_idle_cluster_is_measured_on_connection_or_api_request(
    counter: IdleSleepCounter, activity: Callable[[FakeRegion], object]
) -> None:
    counter.region.create_cluster("shop")
    for _ in range(3):
        before = counter.idle_sleeps
        counter.region.controllers.wake_all()
        eventually(lambda: counter.idle_sleeps > before, "the controller starts an idle sleep")  # noqa: B023
        before = counter.passes
        activity(counter.region)
        eventually(lambda: counter.passes > before, "the activity wakes the controller")  # noqa: B023
        counter.region.rds("ModifyDBCluster", DBClusterIdentifier="shop", DeletionProtection=False)


def test_idle_rds_instance_sleeps_until_connection_arrives(counter: IdleSleepCounter, tmp_path: Path) -> None:
    (home := tmp_path / "rds").mkdir()
    with start_fake_region(home) as region:
        region.create_rds_instance("pg", MultiAZ=True)
        (plane,) = region.planes.values()
        plane.lag_ms = 0.0
        eventually(lambda: counter.idle_sleeps, "the controller starts an idle sleep")
        before = counter.passes
        region.paused_instances.request_connection("pg")
        eventually(lambda: counter.passes > before, "the connection wakes the controller")


@pytest.mark.parametrize(
    "measurement", [{"connections": 1}, {"lag_ms": 5.0}], ids=["open connection", "replica lag"]
)
def test_cluster_with_connections_or_replica_lag_is_never_idle(
    counter: IdleSleepCounter, monkeypatch: pytest.MonkeyPatch, measurement: dict[str, Any]
) -> None:
    measure = FakePlane.measure
    monkeypatch.setattr(FakePlane, "measure", lambda *a, **k: replace(measure(*a, **k), **measurement))
    counter.region.create_cluster("shop")
    counter.wait_for_more_passes()
    assert not counter.idle_sleeps


def test_idle_requires_client_count_after_last_write(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(idle, "IDLE_AFTER_SECONDS", 0.0)
    detector = IdleDetector()
    for sample in (IDLE_WAL_SAMPLE, replace(IDLE_WAL_SAMPLE, lsn=2000)):
        detector.record_measurement(monotonic(), sample, all_idle=True, clients_counted=True)
        detector.record_measurement(monotonic(), sample, all_idle=True, clients_counted=False)
        assert not detector.is_idle()
        while monotonic() <= detector.last_active:  # the clock may have a coarse resolution
            pass
        detector.record_measurement(monotonic(), sample, all_idle=True, clients_counted=True)
        assert detector.is_idle()

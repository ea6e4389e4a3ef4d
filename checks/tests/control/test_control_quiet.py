"""A cluster that nobody uses is measured seldom, and at once when somebody comes."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from time import monotonic
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.controllers import controller as workers
from aurora_lab.emulator.controlplane.controllers import idle
from aurora_lab.emulator.controlplane.controllers.controller import Controller
from aurora_lab.emulator.controlplane.controllers.idle import IdleDetector
from aurora_lab.emulator.controlplane.controllers.metrics_collector import MetricsCollector
from aurora_lab.emulator.dataplane.health_check import WalSample
from support.fakes.rds_instances import start_fake_rds_region
from support.fakes.region import FakePlane, FakeRegion
from support.waiting import eventually

HOUR = 3600.0
STILL = WalSample(1000, "", 0.0)


class Watched:
    """A cluster whose quiet rests last an hour, so that only something else can end them."""

    def __init__(self, region: FakeRegion) -> None:
        self.region = region
        self.rests = self.passes = 0

    def goes_on(self) -> None:
        enough = self.passes + 20
        eventually(lambda: self.passes >= enough, "it is measured again and again")


@pytest.fixture
def watched(fake_region: FakeRegion, monkeypatch: pytest.MonkeyPatch) -> Watched:
    found, rest = Watched(fake_region), Controller._idle_sleep_seconds

    def counted(worker: Controller[Any], charge: Any) -> float:
        seconds = rest(worker, charge)
        found.passes += 1
        found.rests += bool(seconds)
        return seconds

    monkeypatch.setattr(Controller, "_idle_sleep_seconds", counted)
    monkeypatch.setattr(FakePlane, "last_wal_sample", lambda _plane: STILL)
    monkeypatch.setattr(MetricsCollector, "is_sample_due", lambda _meters: True)
    monkeypatch.setattr(MetricsCollector, "seconds_until_sample", lambda _meters: HOUR)
    monkeypatch.setattr(idle, "IDLE_AFTER_SECONDS", 0.0)
    monkeypatch.setattr(
        "aurora_lab.emulator.controlplane.clusters.volume_maintenance.SIZE_INTERVAL_SECONDS", 0.0
    )
    monkeypatch.setattr(workers, "MAX_IDLE_SLEEP_SECONDS", HOUR)
    monkeypatch.setattr(workers, "MEASURE_INTERVAL_SECONDS", 0.01)
    return found


@pytest.mark.parametrize(
    "comes",
    [
        lambda region: region.paused_instances.request_connection("shop-1"),
        lambda region: region.controllers.mark_all_active(),
        lambda region: region.rds("ModifyDBCluster", DBClusterIdentifier="shop", DeletionProtection=True),
    ],
    ids=["a client", "the lab's interface", "a request"],
)
def test_a_quiet_cluster_is_measured_when_somebody_comes(
    watched: Watched, comes: Callable[[FakeRegion], object]
) -> None:
    watched.region.create_cluster("shop")
    for _ in range(3):
        before = watched.rests
        watched.region.controllers.wake_all()
        eventually(lambda: watched.rests > before, "it is quiet")  # noqa: B023
        before = watched.passes
        comes(watched.region)
        eventually(lambda: watched.passes > before, "it is measured")  # noqa: B023
        watched.region.rds("ModifyDBCluster", DBClusterIdentifier="shop", DeletionProtection=False)


def test_an_rds_instance_is_left_alone_too(watched: Watched, tmp_path: Path) -> None:
    (home := tmp_path / "rds").mkdir()
    with start_fake_rds_region(home) as region:
        region.create_rds_instance("pg", MultiAZ=True)
        (plane,) = region.planes.values()
        plane.lag_ms = 0.0
        eventually(lambda: watched.rests, "it is quiet")
        before = watched.passes
        region.paused_instances.request_connection("pg")
        eventually(lambda: watched.passes > before, "it is measured")


@pytest.mark.parametrize("shows", [{"connections": 1}, {"lag_ms": 5.0}], ids=["a client", "lag"])
def test_a_cluster_in_use_is_never_quiet(
    watched: Watched, monkeypatch: pytest.MonkeyPatch, shows: dict[str, Any]
) -> None:
    measure = FakePlane.measure
    monkeypatch.setattr(FakePlane, "measure", lambda *a, **k: replace(measure(*a, **k), **shows))
    watched.region.create_cluster("shop")
    watched.goes_on()
    assert not watched.rests


def test_clients_have_to_be_counted_after_the_last_write(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(idle, "IDLE_AFTER_SECONDS", 0.0)
    found = IdleDetector()
    for pulse in (STILL, replace(STILL, lsn=2000)):
        found.record_measurement(monotonic(), pulse, all_idle=True, clients_counted=True)
        found.record_measurement(monotonic(), pulse, all_idle=True, clients_counted=False)
        assert not found.is_idle()
        while monotonic() <= found.last_active:  # a clock that ticks slowly
            pass
        found.record_measurement(monotonic(), pulse, all_idle=True, clients_counted=True)
        assert found.is_idle()

"""Makes the controllers of a fake region check their servers often, and injects faults as `aurora-lab fail` does."""

import pytest

from aurora_lab.emulator.controlplane.controllers import controller
from aurora_lab.emulator.controlplane.lab_api.faults import apply_fault
from support.fakes.region import FakeRegion
from support.fakes.runtime import FakeServer
from support.waiting import eventually

SLOWEST_CLOCK, FASTEST_CLOCK = 0.1, 1000.0
"""At these scales, a server counts as dead once it hasn't answered for 300 s, or for 0.03 s."""


def speed_up_health_checks(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(controller, "MEASURE_INTERVAL_SECONDS", 0.02)
    monkeypatch.setattr(controller, "RETRY_DELAY_SECONDS", 0.02)


def wait_for_health_checks(server: FakeServer | None, count: int = 4) -> None:
    """Wait for more health checks of a server that must keep running. Its controller reconciles between any two."""
    assert server is not None
    goal = server.health_checks + count
    eventually(lambda: server.health_checks >= goal or not server.is_running(), "the server is measured")
    assert server.is_running()


def inject(region: FakeRegion, kind: str, name: str, action: str, **params: str) -> None:
    apply_fault(region, {"kind": kind, "name": name, "action": action, **params})

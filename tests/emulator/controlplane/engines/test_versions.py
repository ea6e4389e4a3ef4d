"""Which installation runs a cluster when its version can't be installed."""

from types import SimpleNamespace

import pytest

from aurora_lab.emulator.controlplane.engines import versions
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from support.fakes.clock import FakeClock
from support.fakes.runtime import FakeRuntime


@pytest.mark.extended
def test_default_version_stands_in_until_a_later_installation_succeeds(tmp_path, monkeypatch, caplog):
    def fail(_version):
        raise RuntimeUnavailableError("no network")

    clock, runtime = FakeClock(monkeypatch, versions), FakeRuntime()
    clock.now = 0.5
    manager = versions.VersionManager(runtime, SimpleNamespace(folder=tmp_path))
    runtime.for_version = fail
    assert manager.get_or_default("18.6").version == "17.10"
    assert "PostgreSQL 18.6 is currently unavailable: no network" in caplog.messages
    del runtime.for_version
    assert manager.get_or_default("18.6").version == "17.10"
    clock.now += versions.INSTALL_RETRY_SECONDS
    assert manager.get_or_default("18.6").version == "18.6"

"""Which installation runs a cluster when its version can't be installed, or has several builds."""

import json
from pathlib import Path
from types import SimpleNamespace

import pytest

from aurora_lab.emulator.controlplane.engines import versions
from aurora_lab.emulator.runtime import versions as runtime_versions
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.binaries import Binaries
from aurora_lab.emulator.runtime.embedded import EmbeddedRuntime
from support.fakes.clock import FakeClock
from support.fakes.runtime import FakeRuntime
from support.fakes.script import patch_everywhere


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


@pytest.mark.extended
@pytest.mark.parametrize(
    ("earlier", "had_icu", "has_icu", "expected"),
    [
        ("16.14", True, False, "system"),
        ("16.14", True, True, "lab"),
        ("16.14", False, False, "lab"),
        ("17.10", True, False, "lab"),
    ],
)
def test_home_keeps_the_systems_build_only_if_its_data_may_need_icu(
    tmp_path, monkeypatch, *, earlier, had_icu, has_icu, expected
):
    lab, system = (Binaries(Path(source), "16.14", source, {}) for source in ("lab", "system"))
    (tmp_path / f"{earlier}-0").mkdir()
    (tmp_path / f"{earlier}-0" / "facts.json").write_text(json.dumps({"icu": had_icu}))
    monkeypatch.setattr(versions.PostgreSqlTemplate, "metadata", lambda _: SimpleNamespace(has_icu=has_icu))
    patch_everywhere(monkeypatch, runtime_versions, find_system_binaries=lambda _: [system])
    runtime = FakeRuntime()
    runtime.for_version = lambda _: EmbeddedRuntime(lab)
    manager = versions.VersionManager(runtime, SimpleNamespace(folder=tmp_path))
    assert manager.get_or_install("16.14").runtime.build_id() == expected

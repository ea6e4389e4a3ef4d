"""Tests that concurrent threads can publish a region's changes safely."""

import threading
from pathlib import Path
from unittest.mock import Mock

import pytest

from aurora_lab.common.home import Home
from aurora_lab.emulator.controlplane import region as core
from aurora_lab.emulator.controlplane.clusters import dns_records
from aurora_lab.emulator.endpoints.dns import Record
from aurora_lab.emulator.runtime.base import Runtime
from support.fakes.script import patch_imports


@pytest.mark.timeout(20)
def test_publishing_in_transaction_does_not_deadlock_with_controller_start(
    tmp_path: Path, embedded_runtime: Runtime, monkeypatch: pytest.MonkeyPatch
) -> None:
    region = core.Region(Home(tmp_path), embedded_runtime, 10.0)
    factory_entered = threading.Event()

    def make_controller(region: core.Region, *_: object) -> Mock:
        """Read the store, as real controller factories do."""
        factory_entered.set()
        region.store.all("DBCluster")
        return Mock(serving_servers=frozenset)

    monkeypatch.setitem(core.CONTROLLER_FACTORIES, "cluster", make_controller)
    thread = threading.Thread(target=region.controllers.get_or_start, args=("cluster-NEW",), daemon=True)
    with region.store.transaction():
        thread.start()
        assert factory_entered.wait(10.0)
        region.publish_changes()
    thread.join(10.0)
    assert not thread.is_alive()
    region.store.close()


def test_slow_publish_does_not_overwrite_newer_dns_records(
    tmp_path: Path, embedded_runtime: Runtime, monkeypatch: pytest.MonkeyPatch
) -> None:
    region = core.Region(Home(tmp_path), embedded_runtime, 10.0)
    new = {"new": Record("new", ())}

    def build_stale_records(*_: object) -> dict[str, Record]:
        """Let another publication start and finish before this one returns."""
        patch_imports(monkeypatch, core, dns_records, build_dns_records=lambda *_: new)
        region.publish_changes()
        return {"old": Record("old", ())}

    patch_imports(monkeypatch, core, dns_records, build_dns_records=build_stale_records)
    region.publish_changes()
    assert region.dns_zone.names() == ("new",)
    region.store.close()

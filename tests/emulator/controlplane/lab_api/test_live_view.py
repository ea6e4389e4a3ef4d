"""Tests what the live map gets, and that it leaves an idle cluster's servers alone."""

from dataclasses import replace

from aurora_lab.emulator.controlplane.lab_api import live_view
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER_SNAPSHOT


def test_idle_cluster_is_measured_again_only_after_activity(fake_region, monkeypatch):
    # Each snapshot waits for its own measurements.
    monkeypatch.setattr(live_view, "STALE_AFTER_SECONDS", -1)
    monkeypatch.setattr(live_view, "MIN_REFRESH_INTERVAL_SECONDS", -1)
    monkeypatch.setattr(live_view, "REFRESH_TIMEOUT_SECONDS", 60)
    fake_region.create_cluster("shop", instances=2)
    fake_region.stop_controllers()
    (controller,) = fake_region.controllers.all()
    plane, view = controller.plane, live_view.LiveView(fake_region)
    volume = plane.volume_monitor.status()

    def shows_change(value):
        """Change the reader's lag and the volume's LSN, and return for each whether the map follows."""
        plane.lag_ms = value
        plane.volume_monitor.status = lambda **_: replace(volume, vdl=value)
        (cluster,) = view.snapshot()["clusters"]
        return cluster["instances"][1]["lag_ms"] == value, cluster["volume"]["vdl"] == value

    assert shows_change(10) == shows_change(20) == (True, True)
    controller.idle_detector.is_idle = lambda: True
    assert shows_change(30) == (False, True)
    assert shows_change(40) == (False, False)
    controller.idle_detector.mark_active()
    assert shows_change(50) == (False, True)


def test_manual_snapshots_are_listed(fake_region):
    fake_region.create_cluster("shop", instances=1)
    fake_region.stop_controllers()
    for kind in ("manual", "automated"):
        snapshot = {"SnapshotType": kind, "Status": "available", "_lab": {"folder": kind}}
        fake_region.store.put(CLUSTER_SNAPSHOT, kind, {**snapshot, "DbClusterResourceId": "gone"})
    (listed,) = live_view.LiveView(fake_region).snapshot()["resources"]
    assert (listed["noun"], listed["id"], listed["status"]) == ("snapshot", "manual", "available")

"""Tests the state that the live map gets."""

from __future__ import annotations

from aurora_lab.emulator.controlplane.lab_api import live_view


def test_newest_cluster_comes_last(fake_region, monkeypatch):
    monkeypatch.setattr(live_view, "summarize_clusters", lambda *_: [{"id": "bakery"}, {"id": "mine"}])
    for name in ("mine", "bakery"):
        fake_region.create_cluster(name, instances=0)
    assert [item["id"] for item in live_view.LiveView(fake_region).snapshot()["clusters"]] == [
        "mine",
        "bakery",
    ]

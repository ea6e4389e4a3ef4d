"""Reads and restores the settings that affect everybody's clusters: outages, lags and the clock."""

from collections.abc import Collection, Mapping
from typing import Any

from aurora_lab.emulator.controlplane.lab_api.faults import UNDO, apply_fault
from aurora_lab.emulator.controlplane.schema.documents import REGION
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document

Settings = Mapping[str, Any]
"""Values by "KIND REGION NAME". A setting at its default is missing."""

CLOCK = "clock  "
REGION_FAULTS = {"down": ("region", "kill"), "cut-off": ("network", "cut")}
LAGS = ("replica-lag", "global-lag")


def read_settings(first_region: RegionState) -> Document:
    settings: Document = {CLOCK: first_region.clock.scale}
    for region in first_region.regions.all():
        stored = region.store.view(REGION)
        for key, (kind, action) in REGION_FAULTS.items():
            for name in stored.get(key, {}).get("regions", ()):
                settings[f"{kind} {region.name} {name}"] = action
        for zone, action in stored.get("outages", {}).get("zones", {}).items():
            settings[f"az {region.name} {zone}"] = action
        for key in stored.keys() & LAGS:
            settings[f"{key} {region.name} "] = stored[key]["milliseconds"]
    return settings


def find_changed(before: Settings, after: Settings) -> set[str]:
    return {key for key in before.keys() | after.keys() if before.get(key) != after.get(key)}


def restore_settings(
    first_region: RegionState, saved: Settings, keys: Collection[str], lesson: str = ""
) -> None:
    # A Region's fault also sets those of its zones, so it comes first.
    for key in sorted(keys, reverse=True):
        kind, region_name, name = key.split(" ")
        if saved.get(key) == read_settings(first_region).get(key):
            continue
        if key == CLOCK:
            set_clock_scale(first_region, saved[key])
        elif (region := first_region.regions.get(region_name)) is None:
            continue
        elif kind not in LAGS:
            apply_fault(
                region, {"kind": kind, "name": name, "action": saved.get(key, UNDO), "lesson": lesson}
            )
        elif key in saved:
            region.store.put(REGION, kind, {"milliseconds": saved[key]})
        else:
            region.store.delete(REGION, kind)


def set_clock_scale(first_region: RegionState, scale: float) -> None:
    if first_region.clock.scale != scale:
        first_region.clock.scale = scale
        for region in first_region.regions.all():
            region.ledger.record_clock_scale(scale)

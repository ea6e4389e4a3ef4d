"""Copies a lesson's documents and files as they are at one moment.

The copy is what `kill -9` of the region and its servers would leave behind. Every reconcile step is restartable, so no
step has to finish first, and no client is disconnected.
"""

from __future__ import annotations

import re
from contextlib import ExitStack
from dataclasses import dataclass

from aurora_lab.emulator.controlplane.controllers.registry import ControllerRegistry
from aurora_lab.emulator.controlplane.savepoints.chunk_store import ChunkStore, Entry, Manifest
from aurora_lab.emulator.controlplane.savepoints.ownership import (
    Documents,
    Owner,
    find_folders,
    find_owned_documents,
    plane_ids,
)
from aurora_lab.emulator.controlplane.savepoints.summary import Summary, find_plane, summarize
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER, INSTANCE, REGION
from aurora_lab.emulator.controlplane.state.clock import iso_timestamp
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document
from aurora_lab.emulator.runtime.base import Server

MAX_PASSES = 12
STATUS_FILE = re.compile(r".*(\.log(\.\d+)?|/(storage|topology|global)\.json|/pg_stat_tmp/.*)")
"""These change all the time, and no other file depends on them."""
FAULT_SETTINGS = {"outages": "zones", "down": "regions", "cut-off": "regions"}
LAG_SETTINGS = ("replica-lag", "global-lag")
LAB_SETTINGS = "the lab's outages, lag or clock"


class StillChangingError(Exception):
    """The files didn't stop changing, as while a server is being copied."""


@dataclass(slots=True)
class Savepoint:
    at: str
    summary: Summary
    clock_scale: float
    documents: dict[str, Documents]
    """By Region, like `settings` and `serving`."""
    settings: dict[str, dict[str, Document]]
    serving: dict[str, dict[str, list[str]]]
    """The servers that accepted connections, by data plane."""
    foreign_planes: list[str]
    """The data planes that weren't the lesson's, and so weren't copied."""
    files: dict[str, Entry]


def summarize_lab(first: RegionState, owner: Owner) -> Summary:
    summary: Summary = {}
    for region in first.regions.all():
        suffix = "" if region is first else f" in {region.name}"
        owned = summarize(region, find_owned_documents(region, owner))
        summary |= {name + suffix: digests for name, digests in owned.items()}
    settings = {region.name: values for region in first.regions.all() if (values := _read_settings(region))}
    summary[LAB_SETTINGS] = {"settings": repr((settings, first.clock.scale)), "data": "", "faults": ""}
    return summary


def capture_savepoint(first: RegionState, owner: Owner, chunks: ChunkStore, summary: Summary) -> Savepoint:
    """Copy until two passes in a row find the same. Suspend the servers that keep writing. Raises OSError."""
    regions = first.regions.all()
    previous: tuple[object, Manifest] | None = None
    with ExitStack() as thaw:
        frozen: set[str] = set()
        for region in regions:
            for name in plane_ids(find_owned_documents(region, owner)):
                if (controller := region.component(ControllerRegistry).find(name)) is not None:
                    thaw.enter_context(controller.ignore_failed_health_checks())
        for _ in range(MAX_PASSES):
            documents = {region.name: find_owned_documents(region, owner) for region in regions}
            databases = [(owned.get(CLUSTER), owned.get(INSTANCE)) for owned in documents.values()]
            files = chunks.capture(
                folder
                for region in regions
                for folder in find_folders(region, documents[region.name], owner.plane_ids)
            )
            if previous is not None:
                changed = _changed_paths(previous[1], files)
                if not changed and previous[0] == databases:
                    break
                # A server that a fault has suspended changes nothing, so it isn't resumed here.
                for name, server in _running_servers(first, documents).items():
                    if name not in frozen and any(
                        path.startswith(f"{server.spec.data}/") for path in changed
                    ):
                        frozen.add(name)
                        thaw.callback(server.thaw)
                        server.freeze()
            previous = databases, files
        else:
            raise StillChangingError(", ".join(changed[:3]))
    return Savepoint(
        iso_timestamp(),
        summary,
        first.clock.scale,
        documents,
        {region.name: _read_settings(region) for region in regions},
        {region.name: _serving_servers(region, documents[region.name]) for region in regions},
        sorted({name for region in regions for name in _all_plane_ids(region)} - owner.plane_ids),
        dict(files),
    )


def _read_settings(region: RegionState) -> dict[str, Document]:
    stored = region.store.view(REGION)
    faults = {key: stored[key] for key, field in FAULT_SETTINGS.items() if stored.get(key, {}).get(field)}
    return faults | {key: stored[key] for key in LAG_SETTINGS if key in stored}


def _changed_paths(before: Manifest, after: Manifest) -> list[str]:
    paths = {path for path, _ in before.items() ^ after.items()}
    return sorted(path for path in paths if not STATUS_FILE.fullmatch(path))


def _running_servers(first: RegionState, documents: dict[str, Documents]) -> dict[str, Server]:
    planes = [
        find_plane(region, kind, item)
        for region in first.regions.all()
        for kind, items in documents.get(region.name, {}).items()
        for item in items.values()
    ]
    return {
        name: server
        for plane in planes
        if plane is not None
        for name in plane.layout.instance_names()
        if (server := plane.find_server(name)) is not None
    }


def _serving_servers(region: RegionState, documents: Documents) -> dict[str, list[str]]:
    controllers = (region.component(ControllerRegistry).find(name) for name in plane_ids(documents))
    return {item.resource_id: sorted(item.serving_servers()) for item in controllers if item is not None}


def _all_plane_ids(region: RegionState) -> set[str]:
    return plane_ids({kind: region.store.view(kind) for kind in (CLUSTER, INSTANCE)})  # type: ignore[misc]

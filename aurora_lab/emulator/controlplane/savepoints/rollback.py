"""Rolls a lesson's resources back to a savepoint.

The lesson's servers are killed and its documents deleted. Then files and documents are put back, and new controllers
start the servers, as after a restart of the region. If the region dies in between, the next rollback starts over.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from datetime import UTC, datetime, timedelta
from typing import Any

from aurora_lab.common.timeouts import wait_until
from aurora_lab.emulator.controlplane.autoscaling.documents import POLICY
from aurora_lab.emulator.controlplane.controllers.registry import ControllerRegistry
from aurora_lab.emulator.controlplane.dsql.controller import DsqlComponent
from aurora_lab.emulator.controlplane.dsql.documents import DSQL_CLUSTER, owns_server
from aurora_lab.emulator.controlplane.global_databases.links import get_replication_links
from aurora_lab.emulator.controlplane.lab_api.faults import UNDO, apply_fault
from aurora_lab.emulator.controlplane.moto.mount import MotoMount
from aurora_lab.emulator.controlplane.proxies.controller import ProxyController
from aurora_lab.emulator.controlplane.savepoints.capture import LAG_SETTINGS, Savepoint
from aurora_lab.emulator.controlplane.savepoints.chunk_store import ChunkStore
from aurora_lab.emulator.controlplane.savepoints.ownership import (
    LEDGER,
    MOTO_KINDS,
    Documents,
    Owner,
    find_folders,
    find_owned_documents,
    plane_id,
    plane_ids,
)
from aurora_lab.emulator.controlplane.savepoints.summary import NOUNS, find_plane
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER, INSTANCE, PROXY, REGION
from aurora_lab.emulator.controlplane.state.global_databases import secondary_storage_server
from aurora_lab.emulator.controlplane.state.outages import failed_regions
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind, created_by
from aurora_lab.emulator.dataplane.types import ClusterError

START_TIMEOUT_SECONDS = 60.0
POLL_SECONDS = 0.05
RECONNECT_SECONDS = 3.0
MAX_SCALE_WHILE_STARTING = 10.0
"""On a faster clock, auto-pause would react to the seconds without clients."""

MountFinder = Callable[[RegionState], MotoMount]


class RollbackError(Exception):
    """The message is for the learner."""


def roll_back(
    first: RegionState,
    owner: Owner,
    chunks: ChunkStore,
    savepoint: Savepoint,
    find_mount: MountFinder,
) -> None:
    """Return when the servers accept connections again. Raises RollbackError, DamagedChunkError, OSError."""
    regions = list(first.regions.all())
    current = {region.name: find_owned_documents(region, owner) for region in regions}
    saved = {region.name: savepoint.documents.get(region.name, {}) for region in regions}
    if not owner.plane_ids.isdisjoint(savepoint.foreign_planes):
        raise RollbackError(
            "One of its databases wasn't the lesson's at that point, so there is no copy of it."
        )
    for region in regions:
        _require_free_names(region, current[region.name], saved[region.name])
    chunks.verify(savepoint.files)

    _stop_servers(regions, current)
    folders = []
    for region in regions:
        # A step may have stored more until its controller stopped.
        owned = current[region.name] = find_owned_documents(region, owner)
        folders += find_folders(region, owned, owner.plane_ids)
        _delete_documents(region, owner, owned)
    _restore_settings(first, savepoint)
    chunks.restore(folders, savepoint.files)
    with created_by(owner.app_id):
        for region in regions:
            _restore_records(region, current[region.name], saved[region.name], find_mount)
        for region in regions:
            _put_documents(region, saved[region.name])
    for region in regions:
        _start_servers(region, saved[region.name])
    running = [region for region in regions if region.name not in failed_regions(first)]
    is_ready = wait_until(
        lambda: all(_is_ready(region, savepoint) for region in running), START_TIMEOUT_SECONDS, POLL_SECONDS
    )
    for region in regions:
        _ignore_metrics_for(region, saved[region.name], RECONNECT_SECONDS)
        if identifiers := _identifiers(current[region.name], saved[region.name]):
            _discard_history(region, savepoint.at, identifiers)
            find_mount(region).discard_metrics(datetime.fromisoformat(savepoint.at), identifiers)
    _set_clock_scale(first, savepoint.clock_scale)
    if not is_ready:
        raise RollbackError("Its databases haven't started again. `aurora-lab status` shows why.")


def _require_free_names(region: RegionState, current: Documents, saved: Documents) -> None:
    for kind in filter(NOUNS.__contains__, saved):
        for key in saved[kind].keys() - current.get(kind, {}).keys():
            if key in region.store.view(Kind(kind)) and kind != "Tags":
                raise RollbackError(f"The {NOUNS[kind]} `{key}` that exists now isn't this lesson's.")


def _stop_servers(regions: Collection[RegionState], current: Mapping[str, Documents]) -> None:
    # Stop all controllers first, because those of a global database act on each other's servers.
    controllers = [
        controller
        for region in regions
        for name in plane_ids(current[region.name])
        if (controller := region.component(ControllerRegistry).find(name)) is not None
    ]
    for controller in controllers:
        controller.request_stop()
    for controller in controllers:
        controller.plane.kill_all()  # ends the steps that are waiting for a server
    for controller in controllers:
        controller.stop_reconciling()
        controller.plane.kill_all()


def _delete_documents(region: RegionState, owner: Owner, owned: Documents) -> None:
    with region.store.transaction():
        for kind in owned.keys() - MOTO_KINDS.keys():
            for key in owned[kind]:
                region.store.delete(kind, key)
        for key in find_owned_documents(region, owner).get(LEDGER, {}):  # a deletion writes to the ledger
            region.store.delete(LEDGER, key)
    for name in plane_ids(owned):
        region.remove_controller(name)
    for name in owned.get(INSTANCE, {}):
        region.router.end_blackhole(name)
    clusters: dict[str, Any] = owned.get(CLUSTER, {})
    for cluster in clusters.values():
        region.frontend.resolver.unpin_answers([cluster["Endpoint"], cluster["ReaderEndpoint"]])
        if (storage := secondary_storage_server(cluster)) is not None:
            get_replication_links(region).close_link(storage["resource"])
    for key, proxy in owned.get(PROXY, {}).items():
        region.component(ProxyController).close_deleted_endpoints(key, [proxy["Endpoint"]])
    for identifier, cluster in owned.get(DSQL_CLUSTER, {}).items():
        region.component(DsqlComponent).kill_server(identifier, cluster["endpoint"])
    region.publish_changes()


def _restore_settings(first: RegionState, savepoint: Savepoint) -> None:
    """Restore outages as faults, because they affect other people's clusters, too."""
    for region in first.regions.all():
        saved = savepoint.settings.get(region.name, {})
        for key, kind, action in (("down", "region", "kill"), ("cut-off", "network", "cut")):
            before = set(saved.get(key, {}).get("regions", ()))
            for name in before ^ set(region.store.view(REGION).get(key, {}).get("regions", ())):
                apply_fault(
                    region, {"kind": kind, "name": name, "action": action if name in before else UNDO}
                )
        zones = saved.get("outages", {}).get("zones", {})
        for zone in zones.keys() ^ region.store.view(REGION).get("outages", {}).get("zones", {}).keys():
            apply_fault(region, {"kind": "az", "name": zone, "action": zones.get(zone, UNDO)})
        for key in LAG_SETTINGS:
            if key in saved:
                region.store.put(REGION, key, saved[key])
            else:
                region.store.delete(REGION, key)
    _set_clock_scale(first, min(savepoint.clock_scale, MAX_SCALE_WHILE_STARTING))


def _set_clock_scale(first: RegionState, scale: float) -> None:
    if first.clock.scale != scale:
        first.clock.scale = scale
        for region in first.regions.all():
            region.ledger.record_clock_scale(scale)


def _restore_records(
    region: RegionState, current: Documents, saved: Documents, find_mount: MountFinder
) -> None:
    changes: dict[str, dict[tuple[str, str], Document | None]] = {}
    for kind, service in MOTO_KINDS.items():
        before, now = saved.get(kind, {}), current.get(kind, {})
        for key in before.keys() | now.keys():
            if before.get(key) != now.get(key):
                changes.setdefault(service, {})[kind, key] = before.get(key)
    for service, records in changes.items():
        find_mount(region).replace_records(service, records)


def _put_documents(region: RegionState, saved: Documents) -> None:
    with region.store.transaction():
        # With their ledger entries in place, the other documents add no new ones.
        for kind in sorted(saved.keys() - MOTO_KINDS.keys(), key=lambda kind: (kind != LEDGER, kind)):
            for key, document in saved[kind].items():
                region.store.put(Kind[Document](kind), key, document)
        _ignore_metrics_for(region, saved, START_TIMEOUT_SECONDS)


def _ignore_metrics_for(region: RegionState, saved: Documents, seconds: float) -> None:
    """Keep the scaling policies from taking the time without clients for a lack of load."""
    seen = (datetime.now(UTC) + timedelta(seconds=seconds)).isoformat()
    for key in saved.get(POLICY, {}):
        region.update_document(POLICY, key, lambda policy: policy["_lab"].update({"seen": seen}))


def _start_servers(region: RegionState, saved: Documents) -> None:
    for kind in (CLUSTER, INSTANCE):
        for name in {plane_id(kind, item) for item in saved.get(kind, {}).values()} - {""}:
            region.wake_controller(name)
    if DSQL_CLUSTER in saved:
        region.component(DsqlComponent).wake()
    region.wake_components()
    region.publish_changes()


def _is_ready(region: RegionState, savepoint: Savepoint) -> bool:
    saved: dict[str, Any] = savepoint.documents.get(region.name, {})
    for name, servers in savepoint.serving.get(region.name, {}).items():
        controller = region.component(ControllerRegistry).find(name)
        # A server may pause or be deleted right after it has started.
        expected = {item["DbiResourceId"] for item in _awake_servers(controller)}.intersection(servers)
        if controller is not None and not expected <= controller.serving_servers():
            return False
    for kind, status in ((CLUSTER, "Status"), (INSTANCE, "DBInstanceStatus")):
        for key, before in saved.get(kind, {}).items():
            now: Any = region.store.view(Kind[Document](kind)).get(key)
            if before[status] == "available" and now is not None and now[status] != "available":
                return False
    for cluster in saved.get(DSQL_CLUSTER, {}).values():
        if cluster["status"] == "ACTIVE" and owns_server(cluster):
            if (plane := find_plane(region, DSQL_CLUSTER, cluster)) is None:
                return False
            try:
                plane.last_transaction(plane_id(DSQL_CLUSTER, cluster))
            except ClusterError:
                return False
    return True


def _awake_servers(controller: Any) -> list[Any]:
    target = controller.current_target() if controller is not None else None
    return (
        [item for item in controller.servers_to_measure(target) if not item["_lab"].get("pause")]
        if target
        else []
    )


def _identifiers(*documents: Documents) -> set[str]:
    return {key for owned in documents for items in owned.values() for key in items}


def _discard_history(region: RegionState, since: str, identifiers: Collection[str]) -> None:
    """Drop the evidence of what was undone, and of the restart. Otherwise a check could pass without its answer."""
    region.store.delete_events(since, identifiers)
    region.connection_log.discard(since, identifiers)
    region.metrics.discard(datetime.fromisoformat(since), identifiers)
    region.frontend.resolver.flush_cache()

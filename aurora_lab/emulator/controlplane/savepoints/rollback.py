"""Replaces resources by a savepoint's copy of them.

Their servers are killed and their documents deleted. Then files and documents are put back, and new controllers start
the servers, as after a restart of the region. If the region dies in between, the next rollback starts over.
"""

import base64
import zlib
from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

from aurora_lab.common.timeouts import wait_until
from aurora_lab.emulator.controlplane.autoscaling.documents import POLICY
from aurora_lab.emulator.controlplane.controllers.registry import ControllerRegistry
from aurora_lab.emulator.controlplane.dsql.controller import DsqlComponent
from aurora_lab.emulator.controlplane.dsql.documents import DSQL_CLUSTER, owns_server
from aurora_lab.emulator.controlplane.global_databases.links import get_replication_links
from aurora_lab.emulator.controlplane.insights.sampler import SessionSampler
from aurora_lab.emulator.controlplane.moto.mount import MotoMount
from aurora_lab.emulator.controlplane.proxies.controller import ProxyController
from aurora_lab.emulator.controlplane.savepoints import settings
from aurora_lab.emulator.controlplane.savepoints.capture import find_controllers
from aurora_lab.emulator.controlplane.savepoints.chunk_store import ChunkStore
from aurora_lab.emulator.controlplane.savepoints.resources import (
    Resource,
    add_parts,
    all_addresses,
    find_folders,
    find_plane,
    list_resources,
)
from aurora_lab.emulator.controlplane.savepoints.storage import Copy, Savepoint
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER, INSTANCE, PROXY
from aurora_lab.emulator.controlplane.state.authors import AUTHOR, advance_revision
from aurora_lab.emulator.controlplane.state.billing_ledger import LEDGER_ENTRY
from aurora_lab.emulator.controlplane.state.global_databases import secondary_storage_server
from aurora_lab.emulator.controlplane.state.outages import failed_regions, zone_outages
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind
from aurora_lab.emulator.dataplane.plane import ClusterPlane
from aurora_lab.emulator.dataplane.quorum_commit import NODE_NAMES, READ_QUORUM
from aurora_lab.emulator.dataplane.table_statistics import install_statistics
from aurora_lab.emulator.dataplane.types import ClusterError

START_TIMEOUT_SECONDS = 60.0
POLL_SECONDS = 0.05
RECONNECT_SECONDS = 3.0
MAX_SCALE_WHILE_STARTING = 10.0
"""On a faster clock, auto-pause would react to the seconds without clients."""

MountFinder = Callable[[RegionState], MotoMount]


@dataclass(frozen=True, slots=True)
class Rollback:
    first_region: RegionState
    find_mount: MountFinder
    chunks: ChunkStore
    savepoint: Savepoint
    copy: Copy

    def run(self, replaced: Sequence[Resource], changed_settings: Collection[str], lesson: str) -> bool:
        """Return whether the servers accept connections again. Raises OSError."""
        first_region = self.first_region
        self._stop_servers(replaced)
        replaced = self._read_again(replaced)
        folders = find_folders(first_region, [*replaced, *self.copy.resources])
        self._delete_documents(replaced)
        settings.restore_settings(first_region, self.savepoint.start.settings, changed_settings, lesson)
        scale = first_region.clock.scale
        settings.set_clock_scale(first_region, min(scale, MAX_SCALE_WHILE_STARTING))
        try:
            self._restore_files(folders)
            for region in first_region.regions.all():
                self._restore_records(region, _in(region, replaced))
            for region in first_region.regions.all():
                self._put_documents(region, _in(region, replaced))
            return self._start_servers(replaced)
        finally:
            settings.set_clock_scale(first_region, scale)

    def _stop_servers(self, replaced: Sequence[Resource]) -> None:
        # Stop all controllers first, because those of a global database act on each other's servers.
        controllers = find_controllers(self.first_region, replaced)
        for controller in controllers:
            controller.request_stop(cancel=True)
        for controller in controllers:
            controller.plane.kill_all()  # ends the steps that are waiting for a server
        for controller in controllers:
            controller.stop_reconciling()
            controller.plane.kill_all()

    def _read_again(self, replaced: Sequence[Resource]) -> list[Resource]:
        """Reload the resources, because their controllers may have changed them before stopping."""
        resources = list_resources(self.first_region)
        ids = {item.id for item in replaced}
        roots = [item for item in resources if item.id in ids and item.parent is None]
        former = all_addresses([*replaced, *self.copy.resources]) - all_addresses(resources)
        return add_parts(roots, resources, former)

    def _delete_documents(self, replaced: Sequence[Resource]) -> None:
        addresses = all_addresses(replaced)
        for region in self.first_region.regions.all():
            with region.store.transaction():
                for item in _in(region, replaced):
                    if not _outlasts_servers(item):
                        region.store.delete(item.kind, item.key)
                        # If this rollback is interrupted, the next one must see the deletion.
                        if item.rules.noun:
                            advance_revision(region.store, item.local_id)
                # A deletion writes to the ledger.
                for key, entry in region.store.view(LEDGER_ENTRY).items():
                    if Resource(region.name, LEDGER_ENTRY, key, entry).parent in addresses:
                        region.store.delete(LEDGER_ENTRY, key)
            for item in _in(region, replaced):
                _release(region, item)
            region.publish_changes()

    def _restore_files(self, folders: Sequence[Path]) -> None:
        logs = {}
        for name, size in self.savepoint.log_sizes.items():
            with suppress(FileNotFoundError), (path := self.first_region.home.data / name).open("rb") as file:
                logs[path] = file.read(size)
        self.chunks.restore(folders, self.copy.files)
        self.first_region.runtime.release_removed_folders()
        for path, content in logs.items():
            if path.exists() and len(content) > path.stat().st_size:
                path.write_bytes(content)
        for directory, text in self.savepoint.statistics.items():
            if f"{directory}/global/pg_control" in self.copy.files:
                install_statistics(
                    self.first_region.home.data / directory, zlib.decompress(base64.b64decode(text))
                )

    def _restore_records(self, region: RegionState, replaced: Sequence[Resource]) -> None:
        now = {(item.kind, item.key): item for item in replaced if item.rules.service}
        saved = {
            (item.kind, item.key): item for item in _in(region, self.copy.resources) if item.rules.service
        }
        changes: dict[str, dict[tuple[str, str], Document | None]] = {}
        for key, item in (now | saved).items():
            if now.get(key) != saved.get(key):
                changes.setdefault(item.rules.service, {})[key] = item.document if key in saved else None
        for service, records in changes.items():
            self.find_mount(region).replace_records(service, records)

    def _put_documents(self, region: RegionState, replaced: Sequence[Resource]) -> None:
        saved = _in(region, self.copy.resources)
        saved_ids = {item.id for item in saved}
        with region.store.transaction():
            for item in replaced:
                if _outlasts_servers(item) and not item.rules.service and item.id not in saved_ids:
                    region.store.delete(item.kind, item.key)
            # With their ledger entries in place, the other documents add no new ones.
            for item in sorted(saved, key=lambda item: (item.kind != LEDGER_ENTRY, item.kind)):
                if not item.rules.service:
                    region.store.put(Kind[Document](item.kind), item.key, item.document)
            for name in saved_ids & self.copy.authors.keys():
                region.store.put(AUTHOR, name.removeprefix(f"{region.name} "), self.copy.authors[name])
            _ignore_metrics_for(region, saved, START_TIMEOUT_SECONDS)

    def _start_servers(self, replaced: Sequence[Resource]) -> bool:
        regions = self.first_region.regions.all()
        for region in regions:
            for item in _in(region, self.copy.resources):
                if item.kind == DSQL_CLUSTER:
                    region.component(DsqlComponent).wake()
                elif item.plane_id:
                    region.wake_controller(item.plane_id)
            region.wake_components()
            region.publish_changes()
        running = [region for region in regions if region.name not in failed_regions(self.first_region)]
        is_ready = wait_until(
            lambda: all(map(self._is_ready, running)) or self._is_any_quorum_lost(),
            START_TIMEOUT_SECONDS,
            POLL_SECONDS,
        )
        for region in regions:
            _ignore_metrics_for(region, _in(region, self.copy.resources), RECONNECT_SECONDS)
            if identifiers := {item.key for item in _in(region, [*replaced, *self.copy.resources])}:
                self._discard_history(region, identifiers)
        return is_ready

    def _is_ready(self, region: RegionState) -> bool:
        for name, servers in self.copy.serving.items():
            if (controller := region.component(ControllerRegistry).find(name)) is not None:
                # A server may pause or be deleted right after it has started.
                expected = {
                    item["DbiResourceId"]
                    for item in _awake_servers(controller)
                    if not _may_be_down(region, item)
                }
                if not expected.intersection(servers) <= controller.serving_servers():
                    return False
        return all(self._is_available_again(region, item) for item in _in(region, self.copy.resources))

    def _is_available_again(self, region: RegionState, item: Resource) -> bool:
        before: Any = item.document
        if item.kind in (CLUSTER, INSTANCE):
            status = "Status" if item.kind == CLUSTER else "DBInstanceStatus"
            now = region.store.view(Kind[Document](item.kind)).get(item.key)
            if before[status] != "available" or now is None or _may_be_down(region, now):
                return True
            return bool(now[status] == "available")
        if item.kind == DSQL_CLUSTER and before["status"] == "ACTIVE" and owns_server(before):
            try:
                plane = find_plane(self.first_region, item)
                return plane is not None and bool(plane.last_transaction(item.plane_id))
            except ClusterError:
                return False
        return True

    def _is_any_quorum_lost(self) -> bool:
        return any(
            _lacks_quorum(item.plane) for item in find_controllers(self.first_region, self.copy.resources)
        )

    def _discard_history(self, region: RegionState, identifiers: Collection[str]) -> None:
        """Drop the evidence of what was undone, and of the restart. Otherwise a check could pass without its answer."""
        since = self.savepoint.at
        region.store.delete_events(since, identifiers)
        region.connection_log.discard(since, identifiers)
        region.metrics.discard(datetime.fromisoformat(since), identifiers)
        instances = [
            item.document["DbiResourceId"]
            for item in _in(region, self.copy.resources)
            if item.kind == INSTANCE
        ]
        region.component(SessionSampler).discard(datetime.fromisoformat(since).timestamp(), instances)
        region.frontend.resolver.flush_cache()


def _in(region: RegionState, resources: Sequence[Resource]) -> list[Resource]:
    return [item for item in resources if item.region == region.name]


def _outlasts_servers(item: Resource) -> bool:
    """Return whether the resource must be replaced in one step, because other owners' resources may be using it."""
    return bool(item.rules.service or item.rules.used_in) and item.kind not in (CLUSTER, INSTANCE)


def _release(region: RegionState, item: Resource) -> None:
    """Close what the region holds in memory for a resource whose document is gone."""
    document: Any = item.document
    if item.kind == DSQL_CLUSTER:
        region.component(DsqlComponent).kill_server(item.key, document["endpoint"])
    elif item.plane_id:
        region.remove_controller(item.plane_id)
    if item.kind == INSTANCE:
        region.router.end_blackhole(item.key)
    elif item.kind == CLUSTER:
        region.frontend.resolver.unpin_answers([document["Endpoint"], document["ReaderEndpoint"]])
        if (storage := secondary_storage_server(document)) is not None:
            get_replication_links(region).close_link(storage["resource"])
    elif item.kind == PROXY:
        region.component(ProxyController).close_deleted_endpoints(item.key, [document["Endpoint"]])


def _ignore_metrics_for(region: RegionState, saved: Sequence[Resource], seconds: float) -> None:
    """Keep the scaling policies from taking the time without clients for a lack of load."""
    seen = (datetime.now(UTC) + timedelta(seconds=seconds)).isoformat()
    for item in saved:
        if item.kind == POLICY:
            region.update_document(POLICY, item.key, lambda policy: policy["_lab"].update({"seen": seen}))


def _may_be_down(region: RegionState, document: Document) -> bool:
    """Return whether an AZ outage may affect the database. A savepoint can predate the outage's detection."""
    # A read replica starts only while its source runs.
    source = region.store.view(INSTANCE).get(document.get("ReadReplicaSourceDBInstanceIdentifier", ""))
    if source is not None and _may_be_down(region, dict(source)):
        return True
    zones = zone_outages(region)
    # A cluster and an RDS standby have no zone in their documents.
    return document["AvailabilityZone"] in zones if "AvailabilityZone" in document else bool(zones)


def _lacks_quorum(plane: ClusterPlane) -> bool:
    """Return whether so many storage nodes are down that no writer can recover the volume."""
    return len(NODE_NAMES) - len(plane.nodes.faults()) < READ_QUORUM


def _awake_servers(controller: Any) -> list[Any]:
    target = controller.current_target()
    servers = controller.servers_to_measure(target) if target else []
    return [item for item in servers if not item["_lab"].get("pause")]

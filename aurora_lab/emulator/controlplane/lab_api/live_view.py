"""The region's state for the live map, which polls several times a second.

A request is cheap, and a hung server doesn't block it. Documents and DNS records are current. Values from servers
(LSNs, lag, storage nodes) come from a background thread that the previous request started. So they are one request
old, or older if a server hangs. Without requests, nothing is measured.
"""

import logging
import threading
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from time import monotonic
from typing import Any

from aurora_lab.emulator.controlplane.clusters.controller import ClusterController, get_cluster_controller
from aurora_lab.emulator.controlplane.clusters.replica_lag import get_replica_lag_ms
from aurora_lab.emulator.controlplane.controllers.controller import Controller
from aurora_lab.emulator.controlplane.controllers.registry import instance_controller
from aurora_lab.emulator.controlplane.dsql.documents import DSQL_CLUSTER
from aurora_lab.emulator.controlplane.lab_api.relations import (
    GreenLags,
    add_proxies,
    describe_cluster_relations,
    measure_green_lags,
)
from aurora_lab.emulator.controlplane.lab_api.status import (
    format_server_metrics,
    summarize_clusters,
    summarize_rds_instances,
)
from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER,
    CLUSTER_SNAPSHOT,
    INSTANCE,
    INSTANCE_SNAPSHOT,
    PROXY,
    Instance,
    find_instance,
    instance_server_ports,
)
from aurora_lab.emulator.controlplane.security_groups.rules import find_blocked_instances
from aurora_lab.emulator.controlplane.state.authors import find_owner
from aurora_lab.emulator.controlplane.state.outages import is_region_down, is_zone_down_for, zone_outages
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.resource_kinds import ATTRIBUTED_KINDS
from aurora_lab.emulator.controlplane.store import Document, Kind
from aurora_lab.emulator.dataplane.quorum_commit import VolumeStatus
from aurora_lab.emulator.dataplane.types import ClusterError, Measurement
from aurora_lab.emulator.runtime.base import ToolError

log = logging.getLogger(__name__)

MAX_EVENTS = 8
MAX_CONNECTIONS = 5
MAX_RESOURCES_PER_KIND = 10
OTHER_KINDS: tuple[Kind[Any], ...] = (DSQL_CLUSTER, PROXY, CLUSTER_SNAPSHOT, INSTANCE_SNAPSHOT)
TRUE_VALUES = ("1", "on", "true")
MIN_REFRESH_INTERVAL_SECONDS = 0.2
STALE_AFTER_SECONDS = 1.0
"""After this long without a request, the next request waits for new measurements instead of using old ones."""
REFRESH_TIMEOUT_SECONDS = 1.0
"""The longest wait for new measurements. It is limited because a server may hang."""


class LiveView:
    """Builds the responses to `GET /_lab/live`. It is thread-safe."""

    def __init__(self, region: RegionState) -> None:
        self._region = region
        self._lock = threading.Lock()
        self._thread: threading.Thread | None = None
        self._last_request_at = self._last_refresh_at = float("-inf")
        self._server_measurements: dict[str, Measurement] = {}
        self._volumes: dict[str, VolumeStatus | None] = {}
        self._idle_since: dict[str, float] = {}
        self._green_lags: GreenLags = {}

    def snapshot(self) -> Document:
        """Return clusters and RDS instances as `LabApi.status` does, without memory use, plus recent activity."""
        region = self._region
        self._refresh_if_due()
        undone_lesson = region.regions.first.undone_lesson
        cached = _CachedMetrics(self._server_measurements, self._volumes, region.router.statistics().open)
        return {
            "region": region.name,
            "regions": [other.name for other in region.regions.all()],
            "runtime": region.runtime.name,
            "scale": region.clock.scale,
            "replica_lag_ms": get_replica_lag_ms(region),
            "clusters": self._add_context(CLUSTER, summarize_clusters(region, cached)),
            "databases": self._add_context(INSTANCE, summarize_rds_instances(region, cached)),
            "resources": _list_other_resources(region),
            # A rollback may begin or end while the documents are read.
            "undone_lesson": undone_lesson or region.regions.first.undone_lesson,
            "failovers": [
                {"region": region.name, "cluster": identifier, "steps": steps}
                for identifier, cluster in region.store.view(CLUSTER).items()
                if (steps := get_cluster_controller(region, cluster).failover_recorder.recent_steps(cluster))
            ],
            "events": region.store.last_events(MAX_EVENTS),
            # Omit connections to deleted clusters, which the map doesn't show.
            "connections": region.connection_log.recent_connections(
                MAX_CONNECTIONS, lambda name: region.dns_zone.find_record(name) is not None
            ),
        }

    def _add_context(self, kind: Kind[Any], summaries: list[Document]) -> list[Document]:
        """Add each database's owner, outages and relations to others. Leave out one that has just been deleted."""
        region = self._region
        documents = region.store.view(kind)
        instances = region.store.view(INSTANCE)
        names = {item.get("DbClusterResourceId", name): name for name, item in documents.items()}
        blocked = find_blocked_instances(region)
        summaries = [item for item in summaries if item["id"] in documents]
        for item in summaries:
            document = documents[item["id"]]
            failed_zones = [zone for zone in zone_outages(region) if is_zone_down_for(region, zone, document)]
            former_source = find_instance(region.store, document["_lab"].get("promoted_from", ""))
            item.update(
                region=region.name,
                owner=find_owner(region.store, kind, item["id"], document),
                created_at=document.get("ClusterCreateTime") or document.get("InstanceCreateTime", ""),
                failed_zones=failed_zones,
                is_region_down=is_region_down(region),
                is_clone="clone_of" in document["_lab"],
                source_cluster=names.get(document["_lab"].get("clone_of")),
                promoted_from=former_source and former_source["DBInstanceIdentifier"],
            )
            for instance in item.get("instances", [item]):
                instance["is_down"] = item["is_region_down"] or instance["az"] in failed_zones
                instance["is_blocked"] = instance["id"] in blocked
                instance["is_read_only"] = _has_read_only_parameter(instances.get(instance["id"]))
            add_proxies(region, document, item)
            if kind == CLUSTER:
                item.update(describe_cluster_relations(region, document, item, self._green_lags))
        return summaries

    def _refresh_if_due(self) -> None:
        """Start measuring in the background if that is due. Wait briefly for the result if the values are stale."""
        with self._lock:
            now = monotonic()
            is_stale = now - self._last_request_at > STALE_AFTER_SECONDS
            self._last_request_at = now
            is_refreshing = self._thread is not None and self._thread.is_alive()
            if not is_refreshing and now - self._last_refresh_at > MIN_REFRESH_INTERVAL_SECONDS:
                self._last_refresh_at = now
                self._thread = threading.Thread(target=self._measure_all, name="live map", daemon=True)
                self._thread.start()
            thread = self._thread
        if is_stale and thread is not None:
            thread.join(REFRESH_TIMEOUT_SECONDS)

    def _measure_all(self) -> None:
        servers: dict[str, Measurement] = {}
        volumes: dict[str, VolumeStatus | None] = {}
        idle_since: dict[str, float] = {}
        try:
            for cluster in self._region.store.view(CLUSTER).values():
                controller = get_cluster_controller(self._region, cluster)
                key = controller.resource_id
                if controller.idle_detector.is_idle():
                    idle_since[key] = controller.idle_detector.last_active
                # An idle cluster is measured once, because each measurement would reopen its sessions.
                if key in idle_since and idle_since[key] == self._idle_since.get(key):
                    volumes[key] = self._volumes[key]
                else:
                    volumes[key] = controller.plane.volume_monitor.status(with_memory=False)
            for instance in self._region.store.view(INSTANCE).values():
                owner = instance_controller(self._region, instance)
                if owner.idle_detector.is_idle():
                    continue  # The controller's own measurements are current.
                for server_id in instance_server_ports(instance):
                    if server_id in owner.serving_servers() and owner.plane.is_running(server_id):
                        with suppress(ClusterError, ToolError):
                            servers[server_id] = owner.plane.measure(server_id, brief=True)
            self._green_lags = measure_green_lags(self._region)
        except Exception:
            # A cluster is being created or deleted. The next request measures again.
            log.debug("measuring for the live map failed", exc_info=True)
        else:
            self._server_measurements = servers
            self._volumes = volumes
            self._idle_since = idle_since


def _list_other_resources(region: RegionState) -> list[Document]:
    """List what has no servers for the map to show: DSQL clusters, proxies without a target, and manual snapshots."""
    resources = []
    for kind in OTHER_KINDS:
        rules = ATTRIBUTED_KINDS[kind]
        documents = [
            (key, document)
            for key, document in region.store.view(kind).items()
            if document.get("SnapshotType") != "automated"
            and not key.startswith("preupgrade-")
            and not (kind == PROXY and document["_lab"]["target"])
        ]
        resources += [
            {
                "kind": kind,
                "noun": rules.noun,
                "id": rules.name(key, document),
                "status": str(document.get("Status") or document.get("status")).lower(),
                "owner": find_owner(region.store, kind, key, document),
            }
            for key, document in documents[-MAX_RESOURCES_PER_KIND:]
        ]
    return resources


def _has_read_only_parameter(instance: Instance | None) -> bool:
    parameters = instance["_lab"].get("parameters", {}) if instance else {}
    return str(parameters.get("default_transaction_read_only")).lower() in TRUE_VALUES


@dataclass(frozen=True, slots=True)
class _CachedMetrics:
    """A `MetricsSource` with the previous measurements. Connection counts come from the router."""

    servers: Mapping[str, Measurement]
    volumes: Mapping[str, VolumeStatus | None]
    open_connections: Mapping[str, int]

    def server_metrics(
        self, controller: Controller[Any], server_id: str, identifier: str, is_running: bool, _is_frozen: bool
    ) -> Document:
        measurement = self.servers.get(server_id) or controller.measurements.get(server_id)
        return {
            **format_server_metrics(measurement, is_running, self.open_connections.get(identifier, 0)),
            "is_disconnected": bool(measurement and measurement.stuck),
        }

    def volume_status(self, controller: ClusterController) -> VolumeStatus | None:
        return self.volumes.get(controller.resource_id)

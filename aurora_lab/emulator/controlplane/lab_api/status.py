"""The clusters at a glance, for the lab's own interface: instances, where endpoints lead, the storage nodes."""

from __future__ import annotations

import contextlib
import logging
import threading
from time import monotonic
from typing import TYPE_CHECKING, Any, Protocol

from aurora_lab.emulator.controlplane.clusters.auto_pause import prevents
from aurora_lab.emulator.controlplane.clusters.documents import members
from aurora_lab.emulator.controlplane.clusters.replica_lag import replica_lag
from aurora_lab.emulator.controlplane.clusters.worker import ClusterWorker, worker_of
from aurora_lab.emulator.controlplane.controllers.meters import billed_io
from aurora_lab.emulator.controlplane.controllers.troubles import problem, shown_status
from aurora_lab.emulator.controlplane.controllers.worker import Worker, worker_of_instance
from aurora_lab.emulator.controlplane.engines.known import engine_of
from aurora_lab.emulator.controlplane.metadata.engines import is_serverless
from aurora_lab.emulator.controlplane.resources.documents import (
    CLUSTER,
    INSTANCE,
    Cluster,
    Instance,
    endpoints_of,
    is_database,
    server_of,
    servers_of,
    source_of,
)
from aurora_lab.emulator.controlplane.security_groups.rules import closed_instances
from aurora_lab.emulator.controlplane.state.global_databases import storage_server_of
from aurora_lab.emulator.controlplane.state.pauses import asleep, pause_state
from aurora_lab.emulator.controlplane.state.region_state import RegionState, zone_of
from aurora_lab.emulator.dataplane.quorum_commit import VolumeStatus
from aurora_lab.emulator.dataplane.types import ClusterError, Measurement, NotReachableError
from aurora_lab.emulator.runtime.base import ToolError
from aurora_lab.emulator.runtime.disk import disk_full_message


class Gauge(Protocol):
    """The source of the figures of servers and volumes."""

    def measured(
        self, worker: Worker[Any], resource: str, identifier: str, running: bool, frozen: bool
    ) -> dict[str, Any]:
        """`lag_ms`, `lsn`, `connections` and `memory_bytes` of a server."""

    def volume(self, worker: ClusterWorker) -> VolumeStatus | None:
        """The status of a cluster's volume; None if it has not been measured."""


class Measuring:
    """Measures each time: exact, and slow if a server does not answer."""

    def measured(
        self, worker: Worker[Any], resource: str, _identifier: str, running: bool, frozen: bool
    ) -> dict[str, Any]:
        """See Gauge.measured; `connections` is the server's own count."""
        found = worker.measurements.get(resource)
        if running and not frozen:
            with contextlib.suppress(NotReachableError):
                found = worker.plane.measure(resource)
        return figures(found, running, found.connections if found else 0)

    def volume(self, worker: ClusterWorker) -> VolumeStatus | None:
        return worker.plane.volume_monitor.status()


def figures(found: Measurement | None, running: bool, connections: int) -> dict[str, Any]:
    return {
        "lag_ms": found.lag_ms if found and running else None,
        "lsn": found.lsn if found else None,
        "connections": connections if running else 0,
        "memory_bytes": found.memory if found and running else 0,
    }


def leads_to(region: RegionState, name: str) -> list[str]:
    """The instances that a host name may lead to now, according to the authoritative name server."""
    record = region.zone.find_record(name)
    return [target.instance for target in record.targets] if record is not None else []


def clusters_status(region: RegionState, gauge: Gauge) -> list[dict[str, Any]]:
    return [_cluster(region, gauge, item) for item in region.store.view(CLUSTER).values()]


def _cluster(region: RegionState, gauge: Gauge, cluster: Cluster) -> dict[str, Any]:
    return {
        "id": cluster["DBClusterIdentifier"],
        "status": shown_status(region, cluster),
        "problem": disk_full_message(region.home.data) or problem(region, cluster),
        "engine_version": cluster["EngineVersion"],
        "master_username": cluster["MasterUsername"],
        "database": cluster.get("DatabaseName", engine_of(cluster).first_database),
        "endpoint": cluster["Endpoint"],
        "reader_endpoint": cluster["ReaderEndpoint"],
        "leads_to": {
            "writer": leads_to(region, cluster["Endpoint"]),
            "reader": leads_to(region, cluster["ReaderEndpoint"]),
        },
        "port": cluster["Port"],
        "epoch": cluster["_lab"]["epoch"],
        "custom": [
            {
                "endpoint": item["Endpoint"],
                "type": item["CustomEndpointType"],
                "static": item["StaticMembers"],
                "excluded": item["ExcludedMembers"],
                "leads_to": leads_to(region, item["Endpoint"]),
            }
            for item in endpoints_of(region.store, cluster["DBClusterIdentifier"])
        ],
        "instances": [_instance(region, gauge, cluster, item) for item in members(region, cluster)],
        # A global database's secondary cluster has one server instead.
        "volume": None
        if storage_server_of(cluster) is not None
        else _volume(region, worker_of(region, cluster), gauge),
    }


def _volume(region: RegionState, worker: ClusterWorker, gauge: Gauge) -> dict[str, Any] | None:
    """The storage nodes; positions in bytes of the log. For a clone, `bytes_used` leaves out shared pages."""
    volume = gauge.volume(worker)
    if volume is None:
        return None
    used, counted_to = worker.plane.volume_monitor.bytes_used()
    billed = billed_io(region, worker.resource_id)
    return {
        "bytes_used": used,
        "billed_reads": billed["reads"],
        "billed_writes": billed["writes"],
        "bytes_counted_to": counted_to,
        "epoch": volume.epoch,
        "write_quorum": volume.has_write_quorum,
        "read_quorum": volume.has_read_quorum,
        "pgcl": volume.pgcl,
        "vcl": volume.vcl,
        "vdl": volume.vdl,
        "nodes": [
            {
                "id": node.name,
                "az": zone_of(region, node.name),
                "state": node.state,
                "scl": node.scl,
                "memory_bytes": node.memory,
            }
            for node in volume.nodes
        ],
    }


def _instance(region: RegionState, gauge: Gauge, cluster: Cluster, instance: Instance) -> dict[str, Any]:
    worker = worker_of(region, cluster)
    resource, identifier = instance["DbiResourceId"], instance["DBInstanceIdentifier"]
    running = worker.plane.is_running(resource)
    frozen = running and resource not in worker.serving() and pause_state(instance) is None
    endpoint = (instance.get("Endpoint") or {}).get("Address")
    return {
        "id": identifier,
        "role": "writer" if identifier == cluster["_lab"]["writer"] else "reader",
        "status": shown_status(region, instance),
        "problem": problem(region, instance) or closed_instances(region).get(identifier, ""),
        "az": instance["AvailabilityZone"],
        "tier": instance["PromotionTier"],
        "tier_changed_at": instance["_lab"].get("tier_changed_at"),
        "class": instance["DBInstanceClass"],
        "endpoint": endpoint,
        "leads_to": leads_to(region, endpoint) if endpoint else [],
        "server_port": instance["_lab"]["port"],
        "server": "frozen"
        if frozen
        else "running"
        if running
        else "paused"
        if asleep(instance)
        else "stopped",
        **({"serverless": _serverless(worker, cluster, instance)} if is_serverless(instance) else {}),
        **gauge.measured(worker, resource, identifier, running, frozen),
    }


def _serverless(worker: ClusterWorker, cluster: Cluster, instance: Instance) -> dict[str, Any]:
    """A serverless instance's capacity. `pause`: pausing, paused, resuming, or None while it is awake.

    `idle_lab_seconds`: since the last connection. `enforced`: whether its server is limited to its capacity.
    """
    scaling, resource = cluster.get("ServerlessV2ScalingConfiguration", {}), instance["DbiResourceId"]
    return {
        "acus": worker.scaling.acus(resource),
        "min": scaling.get("MinCapacity"),
        "max": scaling.get("MaxCapacity"),
        "pause": pause_state(instance),
        "pauses_after_lab_seconds": scaling.get("SecondsUntilAutoPause"),
        "idle_lab_seconds": round(worker.pauses.idle(instance), 1),
        "not_paused_because": prevents(worker, cluster, instance),
        "enforced": worker.scaling.enforced(resource),
    }


# The RDS DB instances at a glance, for the lab's own interface.


def databases_status(region: RegionState, gauge: Gauge) -> list[dict[str, Any]]:
    """Every RDS DB instance, with its standby and the instance that it replicates."""
    return [
        _database(region, gauge, item) for item in region.store.view(INSTANCE).values() if is_database(item)
    ]


def _database(region: RegionState, gauge: Gauge, instance: Instance) -> dict[str, Any]:
    private, source = instance["_lab"], source_of(instance)
    standby = private["standby"]
    shown = {
        "id": instance["DBInstanceIdentifier"],
        "role": "read replica" if source else "primary",
        "source": source,
        "status": shown_status(region, instance),
        "problem": disk_full_message(region.home.data)
        or problem(region, instance)
        or closed_instances(region).get(instance["DBInstanceIdentifier"], ""),
        "class": instance["DBInstanceClass"],
        "az": instance["AvailabilityZone"],
        "multi_az": instance["MultiAZ"],
        "storage_gib": instance["AllocatedStorage"],
        "engine_version": instance["EngineVersion"],
        "master_username": instance["MasterUsername"],
        "database": instance.get("DBName", "postgres"),
        "endpoint": instance["Endpoint"]["Address"] if instance["DBInstanceStatus"] != "creating" else None,
        "port": instance["Endpoint"]["Port"],
        "leads_to": leads_to(region, instance["Endpoint"]["Address"]),
        **_server(region, gauge, instance, server_of(instance), private["port"]),
    }
    if standby:
        shown["standby"] = {
            "az": instance["SecondaryAvailabilityZone"],
            "synchronous": private["synchronous"],
            **_server(region, gauge, instance, standby["resource"], standby["port"]),
            "connections": 0,  # A standby serves no client (FACTS 4.2).
        }
    return shown


def _server(region: RegionState, gauge: Gauge, instance: Instance, server: str, port: int) -> dict[str, Any]:
    worker = worker_of_instance(region, instance)
    running = worker.plane.is_running(server)
    frozen = running and server in worker.started and server not in worker.serving()
    return {
        "server_port": port,
        "server": "frozen" if frozen else "running" if running else "stopped",
        **gauge.measured(worker, server, instance["DBInstanceIdentifier"], running, frozen),
    }


# The region's state several times a second, for the live map: cheap, and never waiting for a hanging server.
#
# Documents and host names are shown as they are at this moment. Values from servers (positions, lag, storage nodes)
# were measured in another thread, started by the previous request: so they are one request old, and older if a server
# hangs. Without requests, nothing is measured.

if TYPE_CHECKING:
    from collections.abc import Mapping


log = logging.getLogger(__name__)

EVENTS = 8
CONNECTIONS = 5
AGAIN_SECONDS = 0.2
"""The time between two measurements at least."""
PAUSE_SECONDS = 1.0
"""After a pause this long, a request waits for new values, so that the first one of a series has some."""
WAIT_SECONDS = 1.0
"""The longest wait for new values: a server may hang."""


class LiveView:
    """The answers to `GET /_lab/live`. Safe to share between threads."""

    def __init__(self, region: RegionState) -> None:
        self._region = region
        self._lock = threading.Lock()
        self._thread: threading.Thread | None = None
        self._looked = self._begun = float("-inf")
        self._servers: dict[str, Measurement] = {}
        self._volumes: dict[str, VolumeStatus | None] = {}

    def look(self) -> dict[str, Any]:
        """Clusters and databases as in `status` (without memory), and the latest events."""
        region = self._region
        self._ask()
        kept = _Kept(self._servers, self._volumes, region.router.statistics().open)
        return {
            "region": region.name,
            "runtime": region.runtime.name,
            "scale": region.clock.scale,
            "replica_lag_ms": replica_lag(region),
            "clusters": clusters_status(region, kept),
            "databases": databases_status(region, kept),
            "events": region.store.last_events(EVENTS),
            # Without those to deleted clusters, which the map doesn't show.
            "connections": region.journal.newest(
                CONNECTIONS, lambda name: region.zone.find_record(name) is not None
            ),
        }

    def _ask(self) -> None:
        """Start a new measurement when it is due."""
        with self._lock:
            now = monotonic()
            first = now - self._looked > PAUSE_SECONDS
            self._looked = now
            busy = self._thread is not None and self._thread.is_alive()
            if not busy and now - self._begun > AGAIN_SECONDS:
                self._begun = now
                self._thread = threading.Thread(target=self._measure, name="live map", daemon=True)
                self._thread.start()
            asked = self._thread
        if first and asked is not None:
            asked.join(WAIT_SECONDS)

    def _measure(self) -> None:
        servers: dict[str, Measurement] = {}
        volumes: dict[str, VolumeStatus | None] = {}
        try:
            for cluster in self._region.store.view(CLUSTER).values():
                worker = worker_of(self._region, cluster)
                volumes[worker.resource_id] = worker.plane.volume_monitor.status(with_memory=False)
            for instance in self._region.store.view(INSTANCE).values():
                for resource in servers_of(instance):
                    self._server(worker_of_instance(self._region, instance), resource, servers)
        except Exception:
            # A cluster is being made or removed: the next request gets a new result.
            log.debug("the live map's figures", exc_info=True)
        else:
            self._servers, self._volumes = servers, volumes

    def _server(self, worker: Worker[Any], resource: str, servers: dict[str, Measurement]) -> None:
        if resource not in worker.serving() or not worker.plane.is_running(resource):
            return
        try:
            servers[resource] = worker.plane.measure(resource, brief=True)
        except (ClusterError, ToolError):
            return


class _Kept:
    """A gauge with the previous measurements; the router has the number of an instance's connections."""

    def __init__(
        self,
        servers: Mapping[str, Measurement],
        volumes: Mapping[str, VolumeStatus | None],
        open_: Mapping[str, int],
    ) -> None:
        self._servers, self._volumes, self._open = servers, volumes, open_

    def measured(
        self, worker: Worker[Any], resource: str, identifier: str, running: bool, _frozen: bool
    ) -> dict[str, Any]:
        found = self._servers.get(resource) or worker.measurements.get(resource)
        return figures(found, running, self._open.get(identifier, 0))

    def volume(self, worker: ClusterWorker) -> VolumeStatus | None:
        return self._volumes.get(worker.resource_id)

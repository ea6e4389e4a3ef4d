"""Summarizes clusters and RDS instances for the lab API: their servers, endpoints and storage nodes."""

import contextlib
from typing import Any, Protocol

from aurora_lab.common.disk import disk_full_message
from aurora_lab.emulator.controlplane.clusters.auto_pause import find_pause_blockers
from aurora_lab.emulator.controlplane.clusters.controller import ClusterController, get_cluster_controller
from aurora_lab.emulator.controlplane.clusters.documents import load_cluster_instances
from aurora_lab.emulator.controlplane.clusters.master_authentication import format_lockout_advice
from aurora_lab.emulator.controlplane.controllers.controller import Controller
from aurora_lab.emulator.controlplane.controllers.failures import displayed_status, failure_cause
from aurora_lab.emulator.controlplane.controllers.metrics_collector import read_billed_io
from aurora_lab.emulator.controlplane.controllers.registry import instance_controller
from aurora_lab.emulator.controlplane.engines.registry import get_engine
from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER,
    INSTANCE,
    PROXY,
    PROXY_ENDPOINT,
    Cluster,
    Instance,
    active_server_id,
    cluster_members,
    find_custom_endpoints,
    find_instance,
    is_rds_instance,
    master_uses_iam,
    replica_source,
    resource_id,
)
from aurora_lab.emulator.controlplane.security_groups.rules import (
    find_blocked_instances,
    instance_blocked_reason,
    proxy_blocked_reason,
    proxy_traffic_source,
)
from aurora_lab.emulator.controlplane.simple_resources.instance_classes import is_serverless
from aurora_lab.emulator.controlplane.state.auto_pause import is_paused, pause_state
from aurora_lab.emulator.controlplane.state.databases import is_reader
from aurora_lab.emulator.controlplane.state.global_databases import secondary_storage_server
from aurora_lab.emulator.controlplane.state.outages import is_in_failed_zone, storage_node_zone
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document
from aurora_lab.emulator.dataplane.quorum_commit import VolumeStatus
from aurora_lab.emulator.dataplane.types import Measurement, NotReachableError


class MetricsSource(Protocol):
    """Provides the measurements of servers and volumes for a status summary."""

    def server_metrics(
        self, controller: Controller[Any], server_id: str, identifier: str, is_running: bool, is_frozen: bool
    ) -> Document:
        """Return a server's "lag_ms", "lsn", "connections" and "memory_bytes"."""

    def volume_status(self, controller: ClusterController) -> VolumeStatus | None:
        """Return the status of a cluster's volume, or None if it hasn't been measured."""


class DirectMetrics:
    """A `MetricsSource` that queries the servers on every call. It is exact, but slow if a server hangs."""

    def server_metrics(
        self, controller: Controller[Any], server_id: str, _identifier: str, is_running: bool, is_frozen: bool
    ) -> Document:
        """Measure a server now. "connections" is the count that the server itself reports."""
        measurement = controller.measurements.get(server_id)
        if is_running and not is_frozen:
            with contextlib.suppress(NotReachableError):
                measurement = controller.plane.measure(server_id)
        return format_server_metrics(measurement, is_running, measurement.connections if measurement else 0)

    def volume_status(self, controller: ClusterController) -> VolumeStatus | None:
        return controller.plane.volume_monitor.status()


def format_server_metrics(measurement: Measurement | None, is_running: bool, connections: int) -> Document:
    return {
        "lag_ms": measurement.replica_lag_ms if measurement and is_running else None,
        "lsn": measurement.lsn if measurement else None,
        "connections": connections if is_running else 0,
        "memory_bytes": measurement.memory if measurement and is_running else 0,
    }


def _blocked_proxy_reasons(region: RegionState, target_id: str, instances: list[Instance]) -> list[str]:
    """Return which inbound rules are missing between users' programs, a database's proxies and its instances."""
    reasons = []
    for proxy in region.store.view(PROXY).values():
        if proxy["_lab"]["target"] == target_id:
            name = proxy["DBProxyName"]
            source = proxy_traffic_source(region, proxy)
            endpoints = [proxy, *region.store.group_by(PROXY_ENDPOINT, "DBProxyName").get(name, ())]
            blocked = (proxy_blocked_reason(region, item) for item in endpoints)
            reasons += [f"Proxy {name}: {reason}" for reason in blocked if reason]
            reasons += filter(None, (instance_blocked_reason(region, item, source) for item in instances))
    return list(dict.fromkeys(reasons))


def explain_blocked_instances(region: RegionState) -> dict[str, str]:
    """Return the missing inbound rules on the way to each blocked instance, directly or through a proxy."""
    explanations = {}
    direct = find_blocked_instances(region)
    for name, instance in region.store.view(INSTANCE).items():
        cluster = region.store.view(CLUSTER).get(instance.get("DBClusterIdentifier", ""))
        reasons = _blocked_proxy_reasons(region, resource_id(cluster or instance), [instance])
        if text := " ".join(filter(None, (direct.get(name), *reasons))):
            explanations[name] = text
    return explanations


def list_roles(region: RegionState) -> Document:
    """Return for each cluster whether each of its instances is a reader."""
    return {
        name: {
            item["DBInstanceIdentifier"]: is_reader(cluster, item)
            for item in cluster_members(region.store, name)
        }
        for name, cluster in region.store.view(CLUSTER).items()
    }


def summarize_clusters(region: RegionState, metrics_source: MetricsSource) -> list[Document]:
    return [
        _summarize_cluster(region, metrics_source, cluster) for cluster in region.store.view(CLUSTER).values()
    ]


def _summarize_cluster(region: RegionState, metrics_source: MetricsSource, cluster: Cluster) -> Document:
    source = find_instance(region.store, cluster["_lab"].get("replica", {}).get("source", ""))
    return {
        "id": cluster["DBClusterIdentifier"],
        **({"replica_of": source["DBInstanceIdentifier"]} if source else {}),
        "status": displayed_status(region, cluster),
        "problem": disk_full_message(region.home.data) or failure_cause(region, cluster),
        "proxy_problems": _blocked_proxy_reasons(
            region,
            cluster["DbClusterResourceId"],
            cluster_members(region.store, cluster["DBClusterIdentifier"]),
        ),
        "engine_version": cluster["EngineVersion"],
        "master_username": cluster["MasterUsername"],
        "master_uses_iam": master_uses_iam(cluster) and cluster["IAMDatabaseAuthenticationEnabled"],
        "master_lockout": format_lockout_advice(cluster),
        "internet_gateway": cluster.get("InternetAccessGatewayEnabled", False),
        "database": cluster.get("DatabaseName", get_engine(cluster).default_database),
        "endpoint": cluster["Endpoint"],
        "reader_endpoint": cluster["ReaderEndpoint"],
        "leads_to": {
            "writer": region.dns_zone.instances(cluster["Endpoint"]),
            "reader": region.dns_zone.instances(cluster["ReaderEndpoint"]),
        },
        "port": cluster["Port"],
        "epoch": cluster["_lab"]["epoch"],
        "custom": [
            {
                "endpoint": item["Endpoint"],
                "type": item["CustomEndpointType"],
                "static": item["StaticMembers"],
                "excluded": item["ExcludedMembers"],
                "leads_to": region.dns_zone.instances(item["Endpoint"]),
            }
            for item in find_custom_endpoints(region.store, cluster["DBClusterIdentifier"])
        ],
        "instances": [
            _summarize_aurora_instance(region, metrics_source, cluster, item)
            for item in load_cluster_instances(region, cluster)
        ],
        # A global database's secondary cluster has a single storage server instead of a volume.
        "volume": None
        if secondary_storage_server(cluster) is not None
        else _summarize_volume(region, get_cluster_controller(region, cluster), metrics_source),
    }


def _summarize_volume(
    region: RegionState, controller: ClusterController, metrics_source: MetricsSource
) -> Document | None:
    """Summarize a volume and its storage nodes. LSNs are in bytes. A clone's "bytes_used" excludes shared pages."""
    volume = metrics_source.volume_status(controller)
    if volume is None:
        return None
    bytes_used, counted_to = controller.plane.volume_monitor.bytes_used()
    billed_io = read_billed_io(region, controller.resource_id)
    return {
        "bytes_used": bytes_used,
        "billed_reads": billed_io["reads"],
        "billed_writes": billed_io["writes"],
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
                "az": storage_node_zone(region, node.name),
                "state": node.state,
                "scl": node.scl,
                "memory_bytes": node.memory_bytes,
            }
            for node in volume.nodes
        ],
    }


def _summarize_aurora_instance(
    region: RegionState, metrics_source: MetricsSource, cluster: Cluster, instance: Instance
) -> Document:
    controller = get_cluster_controller(region, cluster)
    server_id = instance["DbiResourceId"]
    identifier = instance["DBInstanceIdentifier"]
    is_running = controller.plane.is_running(server_id)
    is_frozen = is_running and server_id not in controller.serving_servers() and pause_state(instance) is None
    endpoint = (instance.get("Endpoint") or {}).get("Address")
    return {
        "id": identifier,
        "role": "reader" if is_reader(cluster, instance) else "writer",
        "status": displayed_status(region, instance),
        "problem": failure_cause(region, instance) or find_blocked_instances(region).get(identifier, ""),
        "az": instance["AvailabilityZone"],
        # A writer fails over instead.
        "waits_for_az": is_reader(cluster, instance) and is_in_failed_zone(region, instance),
        "tier": instance["PromotionTier"],
        "tier_changed_at": instance["_lab"].get("tier_changed_at"),
        "class": instance["DBInstanceClass"],
        "endpoint": endpoint,
        "leads_to": region.dns_zone.instances(endpoint) if endpoint else [],
        "server_port": instance["_lab"]["port"],
        "server": _server_state(is_running, is_frozen, paused=is_paused(instance)),
        **(
            {"serverless": _summarize_serverless(controller, cluster, instance)}
            if is_serverless(instance)
            else {}
        ),
        **metrics_source.server_metrics(controller, server_id, identifier, is_running, is_frozen),
    }


def _summarize_serverless(controller: ClusterController, cluster: Cluster, instance: Instance) -> Document:
    """Summarize a serverless instance's capacity and auto-pause state.

    "pause" is pausing, paused, resuming, or None while the instance runs. "idle_lab_seconds" counts from the last
    connection. "enforced" says whether the server is limited to its capacity.
    """
    scaling = cluster.get("ServerlessV2ScalingConfiguration", {})
    server_id = instance["DbiResourceId"]
    return {
        "acus": controller.scaling.current_acus(server_id),
        "min": scaling.get("MinCapacity"),
        "max": scaling.get("MaxCapacity"),
        "pause": pause_state(instance),
        "pauses_after_lab_seconds": scaling.get("SecondsUntilAutoPause"),
        "idle_lab_seconds": round(controller.idle_times.idle_lab_seconds(instance), 1),
        "not_paused_because": find_pause_blockers(controller, cluster, instance),
        "enforced": controller.scaling.is_limit_enforced(server_id),
    }


def summarize_rds_instances(region: RegionState, metrics_source: MetricsSource) -> list[Document]:
    """Summarize every RDS instance, including its standby and its replication source."""
    return [
        _summarize_rds_instance(region, metrics_source, instance)
        for instance in region.store.view(INSTANCE).values()
        if is_rds_instance(instance)
    ]


def _summarize_rds_instance(
    region: RegionState, metrics_source: MetricsSource, instance: Instance
) -> Document:
    lab_fields = instance["_lab"]
    source = replica_source(instance)
    standby = lab_fields["standby"]
    summary = {
        "id": instance["DBInstanceIdentifier"],
        "role": "read replica" if source else "primary",
        "source": source,
        "status": displayed_status(region, instance),
        "problem": disk_full_message(region.home.data)
        or failure_cause(region, instance)
        or find_blocked_instances(region).get(instance["DBInstanceIdentifier"], ""),
        "proxy_problems": _blocked_proxy_reasons(region, instance["DbiResourceId"], [instance]),
        "class": instance["DBInstanceClass"],
        "az": instance["AvailabilityZone"],
        "waits_for_az": not standby and is_in_failed_zone(region, instance),
        "multi_az": instance["MultiAZ"],
        "storage_gib": instance["AllocatedStorage"],
        "engine_version": instance["EngineVersion"],
        "master_username": instance["MasterUsername"],
        "database": instance.get("DBName", "postgres"),
        "endpoint": instance["Endpoint"]["Address"] if instance["DBInstanceStatus"] != "creating" else None,
        "port": instance["Endpoint"]["Port"],
        "leads_to": region.dns_zone.instances(instance["Endpoint"]["Address"]),
        **_summarize_rds_server(
            region, metrics_source, instance, active_server_id(instance), lab_fields["port"]
        ),
    }
    if standby and "SecondaryAvailabilityZone" in instance:  # a standby that is being removed has no AZ
        summary["standby"] = {
            "az": instance["SecondaryAvailabilityZone"],
            "synchronous": lab_fields["synchronous"],
            **_summarize_rds_server(region, metrics_source, instance, standby["resource"], standby["port"]),
            "connections": 0,  # A standby serves no client (FACTS 4.2).
        }
    return summary


def _summarize_rds_server(
    region: RegionState, metrics_source: MetricsSource, instance: Instance, server_id: str, port: int
) -> Document:
    controller = instance_controller(region, instance)
    is_running = controller.plane.is_running(server_id)
    is_frozen = (
        is_running
        and server_id in controller.started_servers
        and server_id not in controller.serving_servers()
    )
    return {
        "server_port": port,
        "server": _server_state(is_running, is_frozen, paused=False),
        **metrics_source.server_metrics(
            controller, server_id, instance["DBInstanceIdentifier"], is_running, is_frozen
        ),
    }


def _server_state(is_running: bool, is_frozen: bool, *, paused: bool) -> str:
    if is_running:
        return "frozen" if is_frozen else "running"
    return "paused" if paused else "stopped"

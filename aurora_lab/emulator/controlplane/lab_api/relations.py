"""What the live map draws between databases: global databases, blue/green deployments, Aurora replicas and proxies."""

from collections.abc import Mapping
from contextlib import suppress

from aurora_lab.emulator.controlplane.autoscaling.documents import (
    TARGET,
    Target,
    list_policies,
    tracked_metric,
)
from aurora_lab.emulator.controlplane.blue_green.documents import (
    SWITCHABLE_STATUSES,
    blue_and_green_clusters,
    deployment_id,
)
from aurora_lab.emulator.controlplane.blue_green.provisioning import build_logical_replication
from aurora_lab.emulator.controlplane.clusters.controller import get_cluster_controller
from aurora_lab.emulator.controlplane.global_databases.lag_monitor import get_lag_monitor
from aurora_lab.emulator.controlplane.proxies.controller import ProxyController
from aurora_lab.emulator.controlplane.proxies.documents import additional_endpoints
from aurora_lab.emulator.controlplane.replica_clusters.steps import lag_behind_source_ms
from aurora_lab.emulator.controlplane.schema.documents import (
    PROXY,
    Cluster,
    Instance,
    is_replica_cluster,
    resource_id,
)
from aurora_lab.emulator.controlplane.state.deployments import BLUE_GREEN, Deployment, find_deployment
from aurora_lab.emulator.controlplane.state.global_databases import find_global_database
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document
from aurora_lab.emulator.dataplane.types import ClusterError

GreenLags = Mapping[str, int | None]
"""For each measured deployment, the bytes of WAL that green is behind, or None if it isn't replicating."""


def measure_green_lags(region: RegionState) -> GreenLags:
    lags = {}
    for deployment in region.store.all(BLUE_GREEN):
        blue, green = blue_and_green_clusters(region, deployment)
        if deployment["Status"] not in SWITCHABLE_STATUSES or blue is None or green is None:
            continue
        if blue["_lab"]["writer"] and green["_lab"]["writer"]:
            with suppress(ClusterError):
                replication = build_logical_replication(region, deployment, blue, green)
                lags[deployment_id(deployment)] = replication.lag_bytes()
    return lags


def describe_cluster_relations(
    region: RegionState, cluster: Cluster, summary: Document, green_lags: GreenLags
) -> Document:
    """Return the fields "global", "deployment", "auto_scaling" and "source_lag_ms" of a summary, where they apply."""
    fields: Document = {}
    if global_database := find_global_database(region, cluster):
        monitor = get_lag_monitor(region, global_database)
        fields["global"] = {
            "id": global_database["GlobalClusterIdentifier"],
            "is_primary": global_database["_lab"]["primary"] == cluster["DbClusterResourceId"],
            "leads_to": region.dns_zone.instances(global_database["Endpoint"]),
            "lag_ms": monitor.lags_ms.get(region.name),
            "blocks_commits": monitor.blocks_commits,
        }
    if deployment := find_deployment(region, cluster):
        fields["deployment"] = _describe_deployment(deployment, cluster, green_lags)
    if target := region.store.view(TARGET).get(f"cluster:{cluster['DBClusterIdentifier']}"):
        fields["auto_scaling"] = _describe_auto_scaling(region, target)
    lsns = [item["lsn"] for item in summary["instances"] if item["lsn"] and item["server"] == "running"]
    if is_replica_cluster(cluster) and lsns:
        fields["source_lag_ms"] = lag_behind_source_ms(get_cluster_controller(region, cluster), min(lsns))
    return fields


def _describe_auto_scaling(region: RegionState, target: Target) -> Document:
    """A policy's "value" is the newest data point that its alarms have seen, or None."""
    policies = []
    is_disabled = {
        side: target["SuspendedState"].get(f"DynamicScaling{side}Suspended") for side in ("Out", "In")
    }
    for policy in list_policies(region, target["ResourceId"]):
        configuration = policy["TargetTrackingScalingPolicyConfiguration"]
        value = next(reversed(policy["_lab"]["points"]), None)
        policies.append(
            {
                "metric": tracked_metric(configuration)[0],
                "target": configuration["TargetValue"],
                "value": value,
            }
        )
        is_disabled["In"] = is_disabled["In"] or configuration.get("DisableScaleIn")
    return {
        "min": target["MinCapacity"],
        "max": target["MaxCapacity"],
        "policies": policies,
        "disabled": [side.lower() for side, is_off in is_disabled.items() if is_off],
    }


def _describe_deployment(deployment: Deployment, cluster: Cluster, green_lags: GreenLags) -> Document:
    private = deployment["_lab"]
    identifier = deployment_id(deployment)
    is_blue = private["blue"] == cluster["DbClusterResourceId"]
    is_switched = deployment["Status"] == "SWITCHOVER_COMPLETED" or bool(private.get("switched"))
    return {
        "id": identifier,
        "color": "blue" if is_blue else "green",
        "status": deployment["Status"],
        "is_switched": is_switched,
        "is_read_only": is_switched if is_blue else bool(private.get("follows_blue")) and not is_switched,
        "is_disconnected": green_lags.get(identifier, 0) is None,
        "lag_bytes": green_lags.get(identifier),
    }


def add_proxies(region: RegionState, database: Cluster | Instance, summary: Document) -> None:
    """Add a database's "proxies" to its summary, and their connections, which bypass the router, to its instances."""
    summary["proxies"] = []
    instances = summary.get("instances", [summary])
    for proxy in region.store.view(PROXY).values():
        if proxy["_lab"]["target"] != resource_id(database):
            continue
        controller = region.component(ProxyController)
        pool = controller.find_pool(proxy)
        by_port = {port: count for (_, port), count in pool.open_by_address.copy().items()} if pool else {}
        for instance in instances:
            instance["connections"] += by_port.get(instance["server_port"], 0)
        has_reader_endpoint = any(
            item["TargetRole"] == "READ_ONLY" for item in additional_endpoints(region, proxy)
        )
        summary["proxies"].append(
            {
                "id": proxy["DBProxyName"],
                "clients": controller.count_clients(proxy),
                "connections": sum(by_port.values()),
                "pinned": pool.pinned_count if pool else 0,
                "leads_to": [
                    item["id"]
                    for item in instances
                    if item["status"] == "available" and (has_reader_endpoint or item["role"] != "reader")
                ],
            }
        )

"""Injects and undoes faults in storage nodes, AZs, instances, networks, Regions and DNS.

    kind            actions
    storage-node    "kill": stays down. "pause", "cut": hangs. "destroy": loses its copy.
                    "undo": catches up or is rebuilt
    az              affects its storage nodes and instances in every cluster. "undo" restores them all
    instance        "kill": dies once, and the region restarts it. "pause", "cut": hangs until "undo".
                    "vanish": dies, and its clients' connections stay open without a response until "undo"
    network         "cut" of a storage node, AZ or instance, or of all traffic between a Region and the others
    region          takes down its AZs, API and DSQL endpoints. Data in transit to other Regions is lost
    dns             "keep": a cluster's endpoints keep their current targets, as for a client that ignores the TTL
    downtime        "hold": the next outage of a cluster's writer lasts at least "seconds", or until "undo"

From outside, a hung machine looks like an unreachable one: no data passes, and connections stay open. So "cut"
suspends the processes, as "pause" does.

While an AZ is down, the region starts nothing in it (FACTS 4.12).

A lesson's cell can't aim a fault at somebody else's database, and its outage of an AZ or a Region spares those.
"""

from contextlib import suppress
from typing import Any

from aurora_lab.common.lab_events import format_node_event, format_zone_event
from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.clusters.controller import ClusterController, get_cluster_controller
from aurora_lab.emulator.controlplane.controllers.controller import Controller
from aurora_lab.emulator.controlplane.controllers.registry import instance_controller
from aurora_lab.emulator.controlplane.dsql.controller import DsqlComponent
from aurora_lab.emulator.controlplane.engines.registry import get_engine
from aurora_lab.emulator.controlplane.global_databases.links import get_replication_links
from aurora_lab.emulator.controlplane.lab_api.lookups import LabError, require_instance, unknown_region_error
from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER,
    INSTANCE,
    REGION,
    Cluster,
    Instance,
    active_server_id,
    instance_server_ports,
    is_rds_instance,
    server_zone,
)
from aurora_lab.emulator.controlplane.state.authors import advance_revision, refuse_unless_owner
from aurora_lab.emulator.controlplane.state.common import availability_zones
from aurora_lab.emulator.controlplane.state.global_databases import secondary_storage_server
from aurora_lab.emulator.controlplane.state.outages import (
    is_affected,
    is_zone_down_for,
    outage_lessons,
    storage_node_zone,
    storage_nodes_in_zone,
    zone_outages,
)
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, DocumentView
from aurora_lab.emulator.dataplane.quorum_commit import FAULT_STATES, NODE_NAMES
from aurora_lab.emulator.endpoints.names import cluster_endpoint, reader_endpoint
from aurora_lab.emulator.endpoints.outages import MAX_HOLD_SECONDS

FAULT_KINDS = ("storage-node", "az", "instance", "network", "region", "dns", "downtime")
UNDO = "undo"
KEEP = "keep"
VANISH = "vanish"
HOLD = "hold"


def apply_fault(region: RegionState, params: Document) -> Document:
    """Inject or undo a fault. Raises LabError.

    `params` has "kind", "name", "action" (kill, pause, cut, destroy or undo), and optionally "cluster" and "lesson".
    """
    kind = str(params.get("kind", ""))
    name = str(params.get("name", "")).lower()
    action = str(params.get("action", ""))
    lesson = str(params.get("lesson", ""))
    if kind not in FAULT_KINDS:
        raise LabError(f"The kind of fault must be one of {', '.join(FAULT_KINDS)}.")
    if kind == "network" and region.regions.get(name) is None:
        kind = _network_target_kind(region, name)
        action = action if action == UNDO else "cut"
    if kind in ("region", "network"):
        _apply_region_fault(region, name, kind, action, lesson)
    elif kind == "dns":
        _apply_dns_fault(region, _require_cluster(region, name, lesson), action)
    elif kind == "downtime":
        _hold_outage(region, _require_cluster(region, name, lesson), action, params.get("seconds"))
    elif action not in (*FAULT_STATES, UNDO) and (kind, action) != ("instance", VANISH):
        raise LabError(f"The action must be one of {', '.join(FAULT_STATES)} or {UNDO}.")
    elif kind == "storage-node":
        cluster = _require_cluster(region, params.get("cluster"), lesson)
        _apply_storage_node_fault(region, cluster, name, action)
    elif kind == "az":
        name = _resolve_zone(region, name)
        _apply_zone_fault(region, name, action, lesson)
    else:
        instance = require_instance(region, name)
        _require_owner(region, lesson, INSTANCE, name, instance)
        _apply_instance_fault(region, instance, action)
    region.router.refresh_listeners()
    return {"kind": kind, "name": name, "action": action}


def _apply_region_fault(region: RegionState, name: str, kind: str, action: str, lesson: str) -> None:
    """Take down a Region, cut it off, or bring it back."""
    target = region.regions.get(name)
    if target is None:
        raise unknown_region_error(region, name)
    is_outage = kind == "region"
    store = region.regions.first.store
    if is_outage and action not in ("kill", UNDO):
        raise LabError("A Region can only be killed or brought back. To cut it off, use the fault `network`.")
    key = "down" if is_outage else "cut-off"
    affected_before = set((store.get(REGION, key) or {}).get("regions", []))
    affected_after = affected_before - {name} if action == UNDO else affected_before | {name}
    zones = availability_zones(name) if is_outage else []
    if action == UNDO:
        for zone in zones:
            _apply_zone_fault(target, zone, action, lesson)
    # Mark the Region as down before its AZs fail, and as up only after they are back. That way, no server starts
    # there and no WAL arrives there while only some of its AZs are down.
    store.put(REGION, key, {"regions": sorted(affected_after)})
    get_replication_links(region).apply_lag_and_faults()
    for other_region in region.regions.all():
        other_region.component(DsqlComponent).disconnect_unavailable_endpoints()
    if action != UNDO:
        for zone in zones:
            _apply_zone_fault(target, zone, action, lesson)
    if is_outage:
        for cluster in target.store.all(CLUSTER):
            storage = secondary_storage_server(cluster)
            if storage is not None and is_zone_down_for(target, zones[0], cluster):
                get_cluster_controller(target, cluster).plane.kill(storage["resource"])
            target.wake_cluster(cluster["DBClusterIdentifier"])


def _apply_dns_fault(region: RegionState, cluster: Cluster, action: str) -> None:
    if action not in (KEEP, UNDO):
        raise LabError(f"The action of a DNS fault must be {KEEP} or {UNDO}.")
    name_parts = (region.dns_id, region.name)
    identifier = cluster["DBClusterIdentifier"]
    hosts = [cluster_endpoint(identifier, *name_parts), reader_endpoint(identifier, *name_parts)]
    if action == KEEP:
        region.frontend.resolver.pin_answers(hosts)
    else:
        region.frontend.resolver.unpin_answers(hosts)


def _hold_outage(region: RegionState, cluster: Cluster, action: str, seconds: object) -> None:
    if action not in (HOLD, UNDO):
        raise LabError(f"The action of a downtime must be {HOLD} or {UNDO}.")
    seconds = seconds if action == HOLD else 0
    if not isinstance(seconds, int | float) or not 0 <= seconds <= MAX_HOLD_SECONDS:
        raise LabError(f"The downtime must be from 0 to {MAX_HOLD_SECONDS} seconds, not {seconds!r}.")
    region.router.hold_outage(
        cluster_endpoint(cluster["DBClusterIdentifier"], region.dns_id, region.name), seconds
    )


def _apply_storage_node_fault(region: RegionState, cluster: Cluster, node: str, action: str) -> None:
    if node not in NODE_NAMES:
        raise LabError(f"There is no storage node {node!r}. Available nodes: {', '.join(NODE_NAMES)}.")
    engine = get_engine(cluster)
    if reason := engine.unsupported_locally.get("storage nodes"):
        raise LabError(f"{cluster['DBClusterIdentifier']} is {engine.display_name}, which {reason}.")
    controller = get_cluster_controller(region, cluster)
    if action != UNDO:
        controller.plane.nodes.inject_fault(node, action)
    elif is_zone_down_for(region, storage_node_zone(region, node), cluster):
        raise LabError(
            f"Storage node {node} is in an AZ that is down: bring back {storage_node_zone(region, node)} instead."
        )
    else:
        controller.plane.nodes.clear_fault(node)
    controller.emit_event(format_node_event(node, FAULT_STATES.get(action)))
    controller.maintain_volume()


def _apply_zone_fault(region: RegionState, zone: str, action: str, lesson: str) -> None:
    if action == "destroy":
        raise LabError(
            "An AZ can be killed, paused or cut off, but not destroyed. Destroy its storage nodes one by one."
        )
    zones = zone_outages(region)
    lessons_by_zone = outage_lessons(region)
    earlier = lessons_by_zone.pop(zone, [])
    was_down = zone in zones
    is_everybodys = not lesson or (was_down and not earlier)
    lessons = None if is_everybodys else sorted({*earlier, lesson})
    if action == UNDO:
        zones.pop(zone, None)
    else:
        zones[zone] = action
        if lessons:
            lessons_by_zone[zone] = lessons
    # Record the outage first, so that no controller starts anything in the AZ.
    region.store.put(REGION, "outages", {"zones": zones, "lessons": lessons_by_zone})
    for cluster in region.store.all(CLUSTER):
        if not is_affected(region, cluster, lessons):
            continue
        controller = get_cluster_controller(region, cluster)
        if cluster["Status"] != "deleting":
            # The cluster and its volume may be deleted concurrently.
            with suppress(FileNotFoundError):
                _apply_to_storage_nodes(controller, storage_nodes_in_zone(zone), action)
        for instance in controller.instances(cluster):
            if instance["AvailabilityZone"] == zone:
                _apply_to_server(controller, instance, active_server_id(instance), action)
        controller.emit_event(format_zone_event(zone, FAULT_STATES.get(action), was_down=was_down))
        controller.maintain_volume()
        controller.wake()
    for instance in region.store.all(INSTANCE):
        if is_rds_instance(instance) and is_affected(region, instance, lessons):
            _apply_to_rds_instance(region, instance, zone, action)


def _apply_to_storage_nodes(controller: ClusterController, nodes: list[str], action: str) -> None:
    for node in nodes:
        if action == UNDO:
            controller.plane.nodes.clear_fault(node)
        else:
            controller.plane.nodes.inject_fault(node, action)


def _apply_to_rds_instance(region: RegionState, instance: Instance, zone: str, action: str) -> None:
    """Apply a fault to the servers that an RDS instance has in an AZ: the primary or the standby."""
    controller = instance_controller(region, instance)
    for server_id in instance_server_ports(instance):
        if server_zone(instance, server_id) == zone:
            _apply_to_server(controller, instance, server_id, action)
    controller.wake()


def _apply_instance_fault(region: RegionState, instance: Instance, action: str) -> None:
    if action == "destroy":
        raise LabError(
            "An instance can be killed, paused or cut off, but not destroyed: its data is in the volume."
        )
    controller = instance_controller(region, instance)
    if action != UNDO and not controller.plane.is_running(active_server_id(instance)):
        raise LabError(f"The server of {instance['DBInstanceIdentifier']} is not running.")
    if action == VANISH:
        region.router.blackhole(instance["DBInstanceIdentifier"])
        action = "kill"
    elif action == UNDO:
        region.router.end_blackhole(instance["DBInstanceIdentifier"])
    _apply_to_server(controller, instance, active_server_id(instance), action)
    controller.wake()


def _apply_to_server(controller: Controller[Any], instance: Instance, server_id: str, action: str) -> None:
    advance_revision(controller.region.store, f"{INSTANCE} {instance['DbiResourceId']}")
    if action == UNDO:
        controller.plane.thaw(server_id)
    elif action == "kill":
        controller.set_serving(server_id, False)
        controller.plane.kill(server_id)
    else:
        controller.plane.freeze(server_id)


def _network_target_kind(region: RegionState, name: str) -> str:
    """Return whether `name` is a storage node, an instance or an AZ. A network fault can affect any of them."""
    if name in NODE_NAMES:
        return "storage-node"
    return "instance" if region.store.get(INSTANCE, name) else "az"


def _resolve_zone(region: RegionState, name: str) -> str:
    """Return the full name of an AZ, given its name or letter. Raises LabError."""
    zones = availability_zones(region.name)
    zone = f"{region.name}{name}" if len(name) == 1 else name
    if zone not in zones:
        raise LabError(f"There is no AZ {name!r}. Available AZs: {', '.join(zones)}.")
    return zone


def _require_owner(region: RegionState, lesson: str, kind: str, name: str, database: DocumentView) -> None:
    if lesson:
        try:
            refuse_unless_owner(region.store, lesson, kind, name, database)
        except AwsError as error:
            raise LabError(error.message) from error


def _require_cluster(region: RegionState, name: object, lesson: str) -> Cluster:
    """Return the named cluster, or the only one if `name` is None. Raises LabError."""
    clusters = region.store.all(CLUSTER)
    matches = [
        cluster for cluster in clusters if name is None or cluster["DBClusterIdentifier"] == str(name).lower()
    ]
    if len(matches) == 1:
        _require_owner(region, lesson, CLUSTER, matches[0]["DBClusterIdentifier"], matches[0])
        return matches[0]
    names = ", ".join(cluster["DBClusterIdentifier"] for cluster in clusters) or "none"
    if name is not None:
        raise LabError(f"There is no cluster {name!r}. Available clusters: {names}.")
    raise LabError(f"Specify a cluster (--cluster, or cluster=... in Python). Available clusters: {names}.")

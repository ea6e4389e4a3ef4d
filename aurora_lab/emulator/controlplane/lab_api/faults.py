"""Deliberate faults: what a learner does to a storage node, an AZ, an instance or a network, and undoes.

    what            kill          pause, cut         destroy            undo
    storage-node    stays down    hangs              loses its copy     catches up or is rebuilt
    az              its storage nodes and instances, in every cluster   all of them come back
    instance        once; the region brings it back  -                  lets a hanging one go on
                    `vanish`: killed, and its clients' connections stay open without an answer until `clear_fault`
    network         `cut` of a storage node, an AZ, an instance; of a Region: nothing passes to or from others
    region          all its AZs, its API and its DSQL endpoints; data on the way to other Regions is lost
    dns             of a cluster: with `pin_answers`, its names lead where they lead now, as for a client that
                    ignores the TTL

A machine that hangs looks the same from outside as one that can't be reached: nothing comes in, nothing goes
out, connections stay open. So `cut` suspends the processes, as `pause` does.

While an AZ is down, the region starts nothing in it (FACTS 4.12).
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, Any

from aurora_lab.emulator.controlplane.clusters.worker import worker_of
from aurora_lab.emulator.controlplane.controllers.worker import Worker, worker_of_instance
from aurora_lab.emulator.controlplane.dsql.clusters import DsqlClusters
from aurora_lab.emulator.controlplane.engines.known import engine_of
from aurora_lab.emulator.controlplane.global_databases.links import links_of
from aurora_lab.emulator.controlplane.resources.documents import (
    CLUSTER,
    INSTANCE,
    REGION,
    Cluster,
    Instance,
    is_database,
    server_of,
    servers_of,
    zone_of_server,
)
from aurora_lab.emulator.controlplane.state.global_databases import storage_server_of
from aurora_lab.emulator.controlplane.state.region_state import RegionState, nodes_of, outages, zone_of
from aurora_lab.emulator.dataplane.quorum_commit import FAULT_STATES, NODE_NAMES
from aurora_lab.emulator.endpoints.names import cluster_endpoint, reader_endpoint

if TYPE_CHECKING:
    from aurora_lab.emulator.controlplane.clusters.worker import ClusterWorker

KINDS = ("storage-node", "az", "instance", "network", "region", "dns")
UNDO, KEEP, VANISH = "undo", "keep", "vanish"


class FaultError(Exception):
    """A fault that can't be caused; the message is for the person who requested it."""


def do_fault(region: RegionState, asked: dict[str, Any]) -> dict[str, Any]:
    """Cause or undo a fault: `kind`, `name`, `action` (kill, pause, cut, destroy or undo), maybe `cluster`.

    Raises FaultError.
    """
    kind, name = str(asked.get("kind", "")), str(asked.get("name", "")).lower()
    action = str(asked.get("action", ""))
    if kind not in KINDS:
        raise FaultError(f"A fault is one of {', '.join(KINDS)}.")
    if kind == "region" or (kind == "network" and region.regions.get(name) is not None):
        _on_region(region, name, kind, action)
        return {"kind": kind, "name": name, "action": action}
    if kind == "dns":
        _on_names(region, _cluster(region, name), action)
        return {"kind": kind, "name": name, "action": action}
    if kind == "network":
        kind = _kind_of(region, name)
        action = action if action == UNDO else "cut"
    if action not in (*FAULT_STATES, UNDO) and (kind, action) != ("instance", VANISH):
        raise FaultError(f"What can be done is {', '.join(FAULT_STATES)} and {UNDO}.")
    if kind == "storage-node":
        cluster = _cluster(region, asked.get("cluster"))
        _on_node(region, cluster, name, action)
    elif kind == "az":
        name = _zone(region, name)
        _on_zone(region, name, action)
    else:
        _on_instance(region, _instance(region, name), action)
    return {"kind": kind, "name": name, "action": action}


def _on_region(region: RegionState, name: str, kind: str, action: str) -> None:
    """Take down a Region, cut it off, or bring it back."""
    found = region.regions.get(name)
    if found is None:
        names = ", ".join(each.name for each in region.regions.all())
        raise FaultError(f"The lab has no Region {name!r}. It has: {names}.")
    whole, store = kind == "region", region.regions.first.store
    if whole and action not in ("kill", UNDO):
        raise FaultError("A Region can be killed and brought back; to cut it off, take the fault `network`.")
    key = "down" if whole else "cut-off"
    names_now = set((store.get(REGION, key) or {}).get("regions", []))
    after = names_now - {name} if action == UNDO else names_now | {name}
    zones = [f"{name}{letter}" for letter in sorted({node[0] for node in NODE_NAMES})] if whole else []
    if action == UNDO:
        for zone in zones:
            _on_zone(found, zone, action)
    # Marked as down first and as up last: meanwhile nothing is started there, and nothing arrives.
    store.put(REGION, key, {"regions": sorted(after)})
    links_of(region).adjust()
    for each in region.regions.all():
        each.part(DsqlClusters).silence()
    if action != UNDO:
        for zone in zones:
            _on_zone(found, zone, action)
    if whole:
        for cluster in found.store.all(CLUSTER):
            if (storage := storage_server_of(cluster)) is not None and action != UNDO:
                worker_of(found, cluster).plane.kill(storage["resource"])
            found.wake(cluster["DBClusterIdentifier"])


def _on_names(region: RegionState, cluster: Cluster, action: str) -> None:
    if action not in (KEEP, UNDO):
        raise FaultError(f"DNS can {KEEP} its old answers, and {UNDO} that.")
    label = (region.dns_id, region.name)
    identifier = cluster["DBClusterIdentifier"]
    names = [cluster_endpoint(identifier, *label), reader_endpoint(identifier, *label)]
    if action == KEEP:
        region.front.resolver.pin_answers(names)
    else:
        region.front.resolver.unpin_answers(names)


def _on_node(region: RegionState, cluster: Cluster, node: str, action: str) -> None:
    if node not in NODE_NAMES:
        raise FaultError(f"There is no storage node {node!r}. There are: {', '.join(NODE_NAMES)}.")
    engine = engine_of(cluster)
    if reason := engine.lacks.get("storage nodes"):
        raise FaultError(f"{cluster['DBClusterIdentifier']} is {engine.product}, which {reason}.")
    worker = worker_of(region, cluster)
    if action != UNDO:
        worker.plane.nodes.inject_fault(node, action)
        did = FAULT_STATES[action]
    elif zone_of(region, node) in outages(region):
        raise FaultError(f"Storage node {node} is in an AZ that is out: bring back {zone_of(region, node)}.")
    else:
        worker.plane.nodes.clear_fault(node)
        did = "brought back"
    worker.tell(f"Storage node {node} has been {did}.")
    worker.look_after_volume()


def _on_zone(region: RegionState, zone: str, action: str) -> None:
    if action == "destroy":
        raise FaultError("An AZ can be killed, paused or cut off; destroy its storage nodes one by one.")
    zones = outages(region)
    if action == UNDO:
        zones.pop(zone, None)
    else:
        zones[zone] = action
    # First, so that no worker starts anything there anymore.
    region.store.put(REGION, "outages", {"zones": zones})
    for cluster in region.store.all(CLUSTER):
        worker = worker_of(region, cluster)
        if cluster["Status"] != "deleting":
            # The cluster may be deleted at this moment, with its volume.
            with suppress(FileNotFoundError):
                _on_nodes(worker, nodes_of(zone), action)
        for instance in worker.instances(cluster):
            if instance["AvailabilityZone"] == zone:
                _do(worker, server_of(instance), action)
        worker.tell(
            f"AZ {zone} is back." if action == UNDO else f"AZ {zone} is out ({FAULT_STATES[action]})."
        )
        worker.look_after_volume()
        worker.wake()
    for instance in region.store.all(INSTANCE):
        if is_database(instance):
            _on_database(region, instance, zone, action)


def _on_nodes(worker: ClusterWorker, nodes: list[str], action: str) -> None:
    for node in nodes:
        if action == UNDO:
            worker.plane.nodes.clear_fault(node)
        else:
            worker.plane.nodes.inject_fault(node, action)


def _on_database(region: RegionState, instance: Instance, zone: str, action: str) -> None:
    """Apply a fault to an RDS instance's servers in an AZ: the one with its name, or the standby."""
    worker = worker_of_instance(region, instance)
    for server in servers_of(instance):
        if zone_of_server(instance, server) == zone:
            _do(worker, server, action)
    worker.wake()


def _on_instance(region: RegionState, instance: Instance, action: str) -> None:
    if action == "destroy":
        raise FaultError(
            "An instance can be killed, paused or cut off: its data is the volume's, and it has none to lose."
        )
    worker = worker_of_instance(region, instance)
    if action != UNDO and not worker.plane.is_running(server_of(instance)):
        raise FaultError(f"The server of {instance['DBInstanceIdentifier']} does not run.")
    if action == VANISH:
        region.router.blackhole(instance["DBInstanceIdentifier"])
        action = "kill"
    elif action == UNDO:
        region.router.end_blackhole(instance["DBInstanceIdentifier"])
    _do(worker, server_of(instance), action)
    worker.wake()


def _do(worker: Worker[Any], resource: str, action: str) -> None:
    if action == UNDO:
        worker.plane.thaw(resource)
    elif action == "kill":
        worker.set_serving(resource, False)
        worker.plane.kill(resource)
    else:
        worker.plane.freeze(resource)


def _kind_of(region: RegionState, name: str) -> str:
    """The kind of resource called `name`: a network fault may hit each of the three."""
    if name in NODE_NAMES:
        return "storage-node"
    return "instance" if region.store.get(INSTANCE, name) else "az"


def _zone(region: RegionState, name: str) -> str:
    """An AZ by its name or its letter."""
    zones = [f"{region.name}{letter}" for letter in sorted({node[0] for node in NODE_NAMES})]
    zone = f"{region.name}{name}" if len(name) == 1 else name
    if zone not in zones:
        raise FaultError(f"There is no AZ {name!r}. There are: {', '.join(zones)}.")
    return zone


def _instance(region: RegionState, name: str) -> Instance:
    found = region.store.get(INSTANCE, name)
    if found is None:
        names = ", ".join(item["DBInstanceIdentifier"] for item in region.store.all(INSTANCE))
        raise FaultError(f"There is no instance {name!r}. There are: {names or 'none'}.")
    return found


def _cluster(region: RegionState, name: object) -> Cluster:
    """The named cluster, or the only one."""
    there = region.store.all(CLUSTER)
    found = [item for item in there if name is None or item["DBClusterIdentifier"] == str(name).lower()]
    if len(found) == 1:
        return found[0]
    names = ", ".join(item["DBClusterIdentifier"] for item in there) or "none"
    if name is not None:
        raise FaultError(f"There is no cluster {name!r}. There are: {names}.")
    raise FaultError(f"Say which cluster you mean (--cluster; in Python cluster=...). There are: {names}.")

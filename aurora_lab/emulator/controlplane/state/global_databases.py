"""Global databases as documents: their members, their primary, and a change that is under way.

A `GlobalCluster` is stored in the lab's first Region. These fields of it are the lab's own:

    members  `{"region": …, "resource": …}`, in the order in which the clusters joined
    primary  resource id of the cluster that has the writer, or None
    change   the switchover or failover that is under way; see `global_databases/steps.py`

A member's own document has `_lab.global`: the cluster's *present* role, which its worker adapts to the global
document.

    id       resource id of the global database
    storage  of a secondary cluster: the server that stands in for its storage, `{"resource": …, "port": …}`
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final, TypedDict

from aurora_lab.emulator.controlplane.resources.documents import (
    CLUSTER,
    INSTANCE,
    Cluster,
    Instance,
    find_cluster,
)
from aurora_lab.emulator.controlplane.resources.shapes import GlobalCluster
from aurora_lab.emulator.controlplane.state.region_state import LOWER, RegionState, random_id
from aurora_lab.emulator.controlplane.store import Document, Kind, Store
from aurora_lab.emulator.dataplane.layout import STORAGE_SERVER_PREFIX
from aurora_lab.emulator.endpoints.dns import Record, Target


class GlobalPrivate(TypedDict):
    """The lab's own fields of a global database."""

    members: list[dict[str, str]]
    """`{"region": …, "resource": …}`, in the order in which the clusters joined."""
    primary: str | None
    """Resource id of the cluster that has the writer."""
    change: Any
    """The switchover or failover that is under way; see `global_databases/steps.py`."""


class GlobalDatabase(GlobalCluster):
    _lab: GlobalPrivate


GLOBAL_DATABASE: Final = Kind[GlobalDatabase]("GlobalCluster")


def membership(cluster: Cluster) -> Document | None:
    """A cluster's role in a global database; None if it belongs to none."""
    found: Document | None = cluster["_lab"].get("global")
    return found


def storage_server_of(cluster: Cluster) -> Document | None:
    """The server that stands in for a secondary cluster's storage; None for any other cluster."""
    found: Document | None = (membership(cluster) or {}).get("storage")
    return found


def as_instance(storage: Document) -> Instance:
    """The server that stands in for a secondary cluster's storage, in the form of an instance."""
    name = storage["resource"]
    return {
        "DBInstanceIdentifier": name,
        "DbiResourceId": name,
        "DBInstanceStatus": "available",
        "AvailabilityZone": "",
        "_lab": {"port": storage["port"]},
    }


def storages(store: Store) -> dict[str, int]:
    """The storage servers of a Region's secondary clusters: port by resource id."""
    found = [storage_server_of(cluster) for cluster in store.view(CLUSTER).values()]
    return {item["resource"]: int(item["port"]) for item in found if item is not None}


def new_storage(region: RegionState) -> dict[str, Any]:
    """A name and a port for a new storage server. Raises NoPortError."""
    return {"resource": f"{STORAGE_SERVER_PREFIX}{random_id(16, LOWER)}", "port": region.free_port()}


def global_of(region: RegionState, cluster: Cluster) -> GlobalDatabase | None:
    """The global database that a cluster belongs to, if both documents say so."""
    member = membership(cluster)
    if member is None:
        return None
    for found in region.regions.first.store.view(GLOBAL_DATABASE).values():
        resources = [item["resource"] for item in found["_lab"]["members"]]
        if found["GlobalClusterResourceId"] == member["id"] and cluster["DbClusterResourceId"] in resources:
            return found
    return None


def leads_others(region: RegionState, cluster: Cluster) -> bool:
    """Whether a cluster is a primary with secondary clusters."""
    found = global_of(region, cluster)
    return (
        found is not None
        and found["_lab"]["primary"] == cluster["DbClusterResourceId"]
        and len(found["_lab"]["members"]) > 1
    )


def member_clusters(region: RegionState, found: GlobalDatabase) -> list[tuple[RegionState, Cluster]]:
    """The clusters of a global database, each with its Region, the primary first."""
    clusters = []
    for item in found["_lab"]["members"]:
        there = region.regions.get(item["region"])
        cluster = find_cluster(there.store, item["resource"]) if there is not None else None
        if there is not None and cluster is not None:
            clusters.append((there, cluster))
    primary = found["_lab"]["primary"]
    return sorted(clusters, key=lambda pair: pair[1]["DbClusterResourceId"] != primary)


def write_global(
    region: RegionState, found: GlobalDatabase, change: Callable[[GlobalDatabase], None]
) -> None:
    """Change a global database's document, and nothing else.

    The first Region's state file is always locked last: inside a transaction on it, no other file is read.
    """
    first = region.regions.first
    with first.store.transaction():
        for item in first.store.all(GLOBAL_DATABASE):
            if item["GlobalClusterResourceId"] == found["GlobalClusterResourceId"]:
                change(item)
                first.store.put(GLOBAL_DATABASE, item["GlobalClusterIdentifier"], item)


def wake_members(region: RegionState, found: GlobalDatabase) -> None:
    """Wake the workers of all members."""
    for there, cluster in member_clusters(region, found):
        there.wake(cluster["DBClusterIdentifier"])


def global_records(region: RegionState) -> dict[str, Record]:
    """The writer endpoints of the global databases that have their primary in this Region (FACTS 3.6)."""
    zone = {}
    for found in region.regions.first.store.view(GLOBAL_DATABASE).values():
        primary = found["_lab"]["primary"]
        cluster = find_cluster(region.store, primary) if primary else None
        if cluster is not None:
            writer = region.store.view(INSTANCE).get(cluster["_lab"]["writer"] or "")
            targets = [
                Target(item["DBInstanceIdentifier"], "127.0.0.1", item["_lab"]["port"])
                for item in [writer]
                if item
            ]
            nothing = (
                f"the primary cluster of global database {found['GlobalClusterIdentifier']} has no writer"
            )
            zone[found["Endpoint"]] = Record(found["Endpoint"], tuple(targets), nothing)
    return zone

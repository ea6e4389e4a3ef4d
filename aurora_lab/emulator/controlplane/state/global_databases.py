"""The documents of global databases: their members, their primary, and any change in progress.

A `GlobalCluster` is stored in the lab's first Region. Each member's document has `_lab.global`, the cluster's
*current* role, which its controller reconciles with the global document:

    id       the global database's resource id
    storage  for a secondary cluster, the server that emulates its storage: `{"resource": …, "port": …}`
"""

from collections.abc import Callable
from typing import Any, Final, TypedDict

from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER,
    Cluster,
    Instance,
    find_cluster,
)
from aurora_lab.emulator.controlplane.schema.shapes import GlobalCluster
from aurora_lab.emulator.controlplane.state.databases import explain_stopped, find_writer
from aurora_lab.emulator.controlplane.state.identity import LOWERCASE_ALNUM, random_id
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind, Store
from aurora_lab.emulator.dataplane.layout import STORAGE_SERVER_PREFIX
from aurora_lab.emulator.endpoints.dns import Record, Target


class GlobalPrivate(TypedDict):
    """The emulator's private fields of a global database."""

    members: list[dict[str, str]]
    """`{"region": …, "resource": …}`, in the order in which the clusters joined."""
    primary: str | None
    """Resource id of the cluster that has the writer."""
    change: Any
    """The switchover or failover in progress; see `global_databases/steps.py`."""


class GlobalDatabase(GlobalCluster):
    _lab: GlobalPrivate


GLOBAL_DATABASE: Final = Kind[GlobalDatabase]("GlobalCluster")


def global_membership(cluster: Cluster) -> Document | None:
    """Return the cluster's role in its global database, or None if it belongs to none."""
    return cluster["_lab"].get("global")


def secondary_storage_server(cluster: Cluster) -> Document | None:
    """Return the server that emulates a secondary cluster's or an Aurora read replica's storage, or else None."""
    server: Document | None = (global_membership(cluster) or cluster["_lab"].get("replica") or {}).get(
        "storage"
    )
    return server


def storage_as_instance(storage: Document) -> Instance:
    """Return a minimal instance document for a secondary cluster's storage server."""
    name = storage["resource"]
    return {
        "DBInstanceIdentifier": name,
        "DbiResourceId": name,
        "DBInstanceStatus": "available",
        "AvailabilityZone": "",
        "_lab": {"port": storage["port"]},
    }


def storage_server_ports(store: Store) -> dict[str, int]:
    """Return the ports of the secondary clusters' storage servers in this Region, by resource id."""
    servers = [secondary_storage_server(cluster) for cluster in store.view(CLUSTER).values()]
    return {item["resource"]: int(item["port"]) for item in servers if item is not None}


def allocate_storage_server(region: RegionState) -> Document:
    """Return a resource id and a free port for a new storage server. Raises NoFreePortError."""
    return {
        "resource": f"{STORAGE_SERVER_PREFIX}{random_id(16, LOWERCASE_ALNUM)}",
        "port": region.allocate_port(),
    }


def find_global_database(region: RegionState, cluster: Cluster) -> GlobalDatabase | None:
    """Return the cluster's global database, provided that each of the two documents refers to the other."""
    member = global_membership(cluster)
    if member is None:
        return None
    for global_database in region.regions.first.store.view(GLOBAL_DATABASE).values():
        resources = [item["resource"] for item in global_database["_lab"]["members"]]
        if (
            global_database["GlobalClusterResourceId"] == member["id"]
            and cluster["DbClusterResourceId"] in resources
        ):
            return global_database
    return None


def has_secondary_clusters(region: RegionState, cluster: Cluster) -> bool:
    """Return whether `cluster` is the primary of a global database that has other members."""
    global_database = find_global_database(region, cluster)
    return (
        global_database is not None
        and global_database["_lab"]["primary"] == cluster["DbClusterResourceId"]
        and len(global_database["_lab"]["members"]) > 1
    )


def member_clusters(
    region: RegionState, global_database: GlobalDatabase
) -> list[tuple[RegionState, Cluster]]:
    """Return the global database's clusters, each with its Region, the primary first."""
    clusters = []
    for item in global_database["_lab"]["members"]:
        member_region = region.regions.get(item["region"])
        cluster = find_cluster(member_region.store, item["resource"]) if member_region is not None else None
        if member_region is not None and cluster is not None:
            clusters.append((member_region, cluster))
    primary = global_database["_lab"]["primary"]
    return sorted(clusters, key=lambda pair: pair[1]["DbClusterResourceId"] != primary)


def update_global_database(
    region: RegionState, global_database: GlobalDatabase, change: Callable[[GlobalDatabase], None]
) -> None:
    """Apply `change` to a global database's document in a transaction.

    `change` must touch nothing else. To avoid deadlocks, the first Region's state file is always locked last, so no
    other state file may be read inside this transaction.
    """
    first_region = region.regions.first
    with first_region.store.transaction():
        for item in first_region.store.all(GLOBAL_DATABASE):
            if item["GlobalClusterResourceId"] == global_database["GlobalClusterResourceId"]:
                change(item)
                first_region.store.put(GLOBAL_DATABASE, item["GlobalClusterIdentifier"], item)


def wake_member_controllers(region: RegionState, global_database: GlobalDatabase) -> None:
    for member_region, cluster in member_clusters(region, global_database):
        member_region.wake_cluster(cluster["DBClusterIdentifier"])


def global_dns_records(region: RegionState) -> dict[str, Record]:
    """Return the writer endpoints of the global databases whose primary is in this Region (FACTS 3.6)."""
    records = {}
    for global_database in region.regions.first.store.view(GLOBAL_DATABASE).values():
        primary = global_database["_lab"]["primary"]
        cluster = find_cluster(region.store, primary) if primary else None
        if cluster is not None:
            writer = find_writer(region.store, cluster)
            targets = (
                (Target(writer["DBInstanceIdentifier"], "127.0.0.1", writer["_lab"]["port"]),)
                if writer and not explain_stopped(cluster)
                else ()
            )
            no_target_reason = explain_stopped(cluster) or (
                f"the primary cluster of global database {global_database['GlobalClusterIdentifier']} has no "
                "writer"
            )
            records[global_database["Endpoint"]] = Record(
                global_database["Endpoint"], targets, no_target_reason
            )
    return records

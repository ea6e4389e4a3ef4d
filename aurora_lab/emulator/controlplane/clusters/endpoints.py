"""The DBClusterEndpoint actions: custom endpoints, and a list of all endpoints (FACTS 3.14, 3.15)."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.clusters.documents import get_cluster, members, require_available
from aurora_lab.emulator.controlplane.engines.known import engine_of
from aurora_lab.emulator.controlplane.metadata.tags import tags_at_creation
from aurora_lab.emulator.controlplane.resources.documents import (
    CLUSTER,
    CUSTOM_ENDPOINT,
    INSTANCE,
    TAGS,
    Cluster,
    Instance,
    endpoints_of,
    is_database,
    members_of,
)
from aurora_lab.emulator.controlplane.resources.shapes import DBClusterEndpoint, Tag
from aurora_lab.emulator.controlplane.state import common as rules
from aurora_lab.emulator.controlplane.state.common import QUOTAS, filtered, own_name, public
from aurora_lab.emulator.controlplane.state.common import identifier as checked_name
from aurora_lab.emulator.controlplane.state.global_databases import storage_server_of
from aurora_lab.emulator.controlplane.state.part import Actions
from aurora_lab.emulator.controlplane.state.pauses import pause_state
from aurora_lab.emulator.controlplane.state.region_state import LOST, Identity, RegionState, random_id
from aurora_lab.emulator.controlplane.store import Store
from aurora_lab.emulator.endpoints import names
from aurora_lab.emulator.endpoints.dns import Record, Target

TYPES = ("READER", "WRITER", "ANY")


ENDPOINT_FILTERS: dict[str, Callable[[DBClusterEndpoint], Any]] = {
    "db-cluster-endpoint-type": lambda item: item["EndpointType"].lower(),
    "db-cluster-endpoint-custom-type": lambda item: item.get("CustomEndpointType", "").lower(),
    "db-cluster-endpoint-id": lambda item: item.get("DBClusterEndpointIdentifier", ""),
    "db-cluster-endpoint-status": lambda item: item["Status"],
}


class ClusterEndpointActions(Actions):
    """Custom endpoints."""

    def create_db_cluster_endpoint(
        self,
        *,
        DBClusterIdentifier: str,
        DBClusterEndpointIdentifier: str,
        EndpointType: str,
        StaticMembers: list[str] | None = None,
        ExcludedMembers: list[str] | None = None,
        Tags: Sequence[Tag] | None = None,
    ) -> dict[str, Any]:
        """Create a custom endpoint with a static list of members or an exclusion list, never both."""
        region = self.region
        identifier = checked_name(DBClusterEndpointIdentifier, "DBClusterEndpointIdentifier")
        kind = _kind(EndpointType)
        with region.store.transaction():
            cluster = get_cluster(region, DBClusterIdentifier)
            require_available(cluster)
            if region.store.get(CUSTOM_ENDPOINT, identifier):
                raise aws_error(
                    "DBClusterEndpointAlreadyExistsFault", f"DB cluster endpoint {identifier} already exists"
                )
            if (
                len(endpoints_of(region.store, cluster["DBClusterIdentifier"]))
                >= QUOTAS["CustomEndpointsPerDBCluster"]
            ):
                raise aws_error(
                    "DBClusterEndpointQuotaExceededFault",
                    f"A cluster has at most {QUOTAS['CustomEndpointsPerDBCluster']} custom endpoints.",
                )
            static, excluded = _lists(region, cluster, StaticMembers, ExcludedMembers)
            endpoint: DBClusterEndpoint = {
                "DBClusterEndpointIdentifier": identifier,
                "DBClusterIdentifier": cluster["DBClusterIdentifier"],
                "DBClusterEndpointResourceIdentifier": f"cluster-endpoint-{random_id(26)}",
                "Endpoint": names.custom_endpoint(identifier, region.dns_id, region.name),
                "Status": "available",
                "EndpointType": "CUSTOM",
                "CustomEndpointType": kind,
                "StaticMembers": static,
                "ExcludedMembers": excluded,
                "DBClusterEndpointArn": region.arn("cluster-endpoint", identifier),
            }
            region.store.put(CUSTOM_ENDPOINT, identifier, endpoint)
            tags_at_creation(region, endpoint["DBClusterEndpointArn"], Tags)
        region.publish_changes()
        return {**public(endpoint), "Status": "creating"}

    def describe_db_cluster_endpoints(
        self,
        *,
        DBClusterIdentifier: str | None = None,
        DBClusterEndpointIdentifier: str | None = None,
        Filters: list[dict[str, Any]] | None = None,
        **_: object,
    ) -> dict[str, Any]:
        region = self.region
        clusters = (
            [get_cluster(region, DBClusterIdentifier)] if DBClusterIdentifier else region.store.all(CLUSTER)
        )
        found = [
            endpoint
            for cluster in clusters
            for endpoint in (
                *_built_in(region, cluster),
                *endpoints_of(region.store, cluster["DBClusterIdentifier"]),
            )
        ]
        if DBClusterEndpointIdentifier is not None:
            wanted = own_name(region, "cluster-endpoint", DBClusterEndpointIdentifier)
            found = [item for item in found if item.get("DBClusterEndpointIdentifier") == wanted]
        found = filtered(found, Filters, ENDPOINT_FILTERS)
        return {"DBClusterEndpoints": [public(item) for item in found]}

    def modify_db_cluster_endpoint(
        self,
        *,
        DBClusterEndpointIdentifier: str,
        EndpointType: str | None = None,
        StaticMembers: list[str] | None = None,
        ExcludedMembers: list[str] | None = None,
    ) -> dict[str, Any]:
        """Change type or members; live connections stay where they are (FACTS 3.15)."""
        region = self.region
        with region.store.transaction():
            endpoint = _get(region, DBClusterEndpointIdentifier)
            cluster = get_cluster(region, endpoint["DBClusterIdentifier"])
            if EndpointType is not None:
                endpoint["CustomEndpointType"] = _kind(EndpointType)
            if StaticMembers is not None or ExcludedMembers is not None:
                static, excluded = _lists(region, cluster, StaticMembers, ExcludedMembers)
                endpoint.update({"StaticMembers": static, "ExcludedMembers": excluded})
            region.store.put(CUSTOM_ENDPOINT, endpoint["DBClusterEndpointIdentifier"], endpoint)
        region.publish_changes()
        return {**public(endpoint), "Status": "modifying"}

    def delete_db_cluster_endpoint(self, *, DBClusterEndpointIdentifier: str) -> dict[str, Any]:
        region = self.region
        with region.store.transaction():
            endpoint = _get(region, DBClusterEndpointIdentifier)
            region.store.delete(CUSTOM_ENDPOINT, endpoint["DBClusterEndpointIdentifier"])
            region.store.delete(TAGS, endpoint["DBClusterEndpointArn"])
        region.publish_changes()
        return {**public(endpoint), "Status": "deleting"}


def _built_in_status(region: RegionState, cluster: Cluster, kind: str) -> str:
    """AWS creates a cluster's own endpoints with its first instance, and a secondary cluster has no writer."""
    if cluster["Status"] == "deleting":
        return "deleting"
    if kind == "WRITER" and storage_server_of(cluster) is not None:
        return "inactive"
    created = any(item["DBInstanceStatus"] != "creating" for item in members(region, cluster))
    return "available" if created and cluster["Status"] != "creating" else "creating"


def _built_in(region: RegionState, cluster: Cluster) -> list[DBClusterEndpoint]:
    return [
        {
            "DBClusterIdentifier": cluster["DBClusterIdentifier"],
            "Endpoint": host,
            "Status": _built_in_status(region, cluster, kind),
            "EndpointType": kind,
        }
        for host, kind in ((cluster["Endpoint"], "WRITER"), (cluster["ReaderEndpoint"], "READER"))
    ]


def _get(region: RegionState, identifier: str) -> DBClusterEndpoint:
    endpoint = region.store.get(CUSTOM_ENDPOINT, own_name(region, "cluster-endpoint", identifier))
    if endpoint is None:
        raise aws_error("DBClusterEndpointNotFoundFault", f"DBClusterEndpoint {identifier} not found.")
    return endpoint


def _kind(given: str) -> str:
    if given.upper() not in TYPES:
        raise rules.invalid_parameter_value(
            f"Invalid endpoint type {given}: it must be one of {', '.join(TYPES)}."
        )
    return given.upper()


def _lists(
    region: RegionState, cluster: Cluster, static: list[str] | None, excluded: list[str] | None
) -> tuple[list[str], list[str]]:
    if static and excluded:
        raise rules.invalid_parameter_combination("StaticMembers and ExcludedMembers cannot both be given.")
    known = {item["DBInstanceIdentifier"] for item in members(region, cluster)}
    for name in (*(static or ()), *(excluded or ())):
        if name.lower() not in known:
            raise aws_error(
                "DBInstanceNotFoundFault",
                f"DBInstance {name} not found in cluster {cluster['DBClusterIdentifier']}.",
            )
    return [name.lower() for name in static or ()], [name.lower() for name in excluded or ()]


# Where the region's host names lead at this moment: the records of an authoritative DNS server.

Serving = Callable[[str], bool]
"""Whether the server of the instance with this resource id accepts connections."""


def records(store: Store, identity: Identity, serving: Serving) -> dict[str, Record]:
    """Every endpoint of every cluster, by host name."""
    zone: dict[str, Record] = {}
    for cluster in store.view(CLUSTER).values():
        identifier, greets = cluster["DBClusterIdentifier"], engine_of(cluster).greets
        members = members_of(store, identifier)
        custom = endpoints_of(store, identifier)
        for record in _cluster_records(cluster, members, custom, identity, serving):
            zone[record.name] = replace(record, server_speaks_first=True) if greets else record
    for instance in store.view(INSTANCE).values():
        if is_database(instance):
            record = _database_record(instance, identity)
            zone[record.name] = record
    return zone


def _database_record(instance: Instance, identity: Identity) -> Record:
    """The only name of an RDS DB instance: a standby has none, and gets this at a failover (FACTS 4.2)."""
    name = names.instance_endpoint(instance["DBInstanceIdentifier"], identity.dns_id, identity.region)
    status, port = instance["DBInstanceStatus"], instance["Endpoint"]["Port"]
    if status in ("creating", "stopping", "stopped", "starting"):
        return Record(name, (), f"DB instance {instance['DBInstanceIdentifier']} is {status}", port)
    return Record(name, (_target(instance),), port=port)


def _cluster_records(
    cluster: Cluster,
    members: list[Instance],
    custom: list[DBClusterEndpoint],
    identity: Identity,
    serving: Serving,
) -> Iterable[Record]:
    identifier = cluster["DBClusterIdentifier"]
    writer_id = cluster["_lab"]["writer"]
    writer = [_target(item) for item in members if item["DBInstanceIdentifier"] == writer_id]
    readers = [
        item
        for item in members
        if item["DBInstanceIdentifier"] != writer_id
        # A paused instance resumes when a client connects (FACTS 5.17).
        and (serving(item["DbiResourceId"]) or pause_state(item) is not None)
    ]
    reader_ids = {item["DBInstanceIdentifier"] for item in readers}
    nothing = _nothing_behind(cluster, members)
    label, port = (identity.dns_id, identity.region), cluster["Port"]
    yield Record(names.cluster_endpoint(identifier, *label), tuple(writer), nothing, port)
    # No reader: the reader endpoint leads to the writer, and writes succeed through it (FACTS 3.11).
    # A secondary cluster has no writer either.
    behind_reader = [_target(item) for item in readers] or writer or [_target(item) for item in members]
    yield Record(names.reader_endpoint(identifier, *label), tuple(behind_reader), nothing, port)
    for item in members:
        yield Record(
            names.instance_endpoint(item["DBInstanceIdentifier"], *label), (_target(item),), port=port
        )
    for endpoint in custom:
        chosen = [
            item
            for item in members
            if custom_member(endpoint, item["DBInstanceIdentifier"])
            and _has_type(endpoint, item["DBInstanceIdentifier"], writer_id, reader_ids)
        ]
        name = names.custom_endpoint(endpoint["DBClusterEndpointIdentifier"], *label)
        sentence = (
            f"no instance of cluster {identifier} is a member of custom endpoint "
            f"{endpoint['DBClusterEndpointIdentifier']} (type {endpoint['CustomEndpointType']}) now"
        )
        yield Record(name, tuple(_target(item) for item in chosen), sentence, port)


def custom_member(endpoint: DBClusterEndpoint, instance: str) -> bool:
    """Whether a custom endpoint includes an instance, by its static list or exclusion list (FACTS 3.15)."""
    if endpoint["StaticMembers"]:
        return instance in endpoint["StaticMembers"]
    return instance not in endpoint["ExcludedMembers"]


def _has_type(endpoint: DBClusterEndpoint, instance: str, writer: str | None, readers: set[str]) -> bool:
    """A READER endpoint drops a member that becomes the writer (FACTS 3.15)."""
    kind = endpoint["CustomEndpointType"]
    return (kind != "WRITER" and instance in readers) or (kind != "READER" and instance == writer)


def _target(instance: Instance) -> Target:
    return Target(instance["DBInstanceIdentifier"], "127.0.0.1", instance["_lab"]["port"])


def _nothing_behind(cluster: Cluster, members: list[Instance]) -> str:
    identifier = cluster["DBClusterIdentifier"]
    if storage_server_of(cluster) is not None and members:
        return (
            f"cluster {identifier} is a secondary one of a global database and has no writer: read through its "
            "reader endpoint, and write in the primary Region"
        )
    if cluster["Status"] in LOST | {"stopping", "stopped", "starting"}:
        return f"cluster {identifier} is {cluster['Status']}"
    if not members:
        return f"cluster {identifier} has no instance yet: create one with create-db-instance"
    return f"cluster {identifier} has no writer now"

"""Builds the region's authoritative DNS records: the instances that each endpoint currently resolves to."""

from collections.abc import Callable, Iterable

from aurora_lab.emulator.controlplane.engines.registry import get_engine
from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER,
    INSTANCE,
    Cluster,
    Instance,
    active_server_id,
    cluster_members,
    find_custom_endpoints,
    is_rds_instance,
    is_replica_cluster,
)
from aurora_lab.emulator.controlplane.schema.shapes import DBClusterEndpoint
from aurora_lab.emulator.controlplane.state.auto_pause import pause_state
from aurora_lab.emulator.controlplane.state.databases import explain_stopped
from aurora_lab.emulator.controlplane.state.global_databases import secondary_storage_server
from aurora_lab.emulator.controlplane.state.identity import Identity
from aurora_lab.emulator.controlplane.store import Store
from aurora_lab.emulator.endpoints import names
from aurora_lab.emulator.endpoints.dns import Record, Target

IsServing = Callable[[str], bool]
"""Takes an instance's resource id, and returns whether its server accepts connections."""


def build_dns_records(store: Store, identity: Identity, is_serving: IsServing) -> dict[str, Record]:
    """Return the records of all endpoints of clusters and RDS instances, by host name."""
    records: dict[str, Record] = {}
    for cluster in store.view(CLUSTER).values():
        identifier = cluster["DBClusterIdentifier"]
        server_speaks_first = get_engine(cluster).server_speaks_first
        instances = cluster_members(store, identifier)
        custom_endpoints = find_custom_endpoints(store, identifier)
        stopped_reason = explain_stopped(cluster)
        for record in _cluster_records(cluster, instances, custom_endpoints, identity, is_serving):
            records[record.name] = Record(
                record.name,
                () if stopped_reason else record.targets,
                stopped_reason or record.no_target_reason,
                record.port,
                server_speaks_first,
            )
    for instance in store.view(INSTANCE).values():
        if is_rds_instance(instance):
            record = _rds_instance_record(instance, identity, is_serving)
            records[record.name] = record
    return records


def _rds_instance_record(instance: Instance, identity: Identity, is_serving: IsServing) -> Record:
    """Return an RDS instance's only record.

    The standby has no record of its own, and takes this one over in a failover (FACTS 4.2).
    """
    name = names.instance_endpoint(instance["DBInstanceIdentifier"], identity.dns_id, identity.region)
    status = instance["DBInstanceStatus"]
    port = instance["Endpoint"]["Port"]
    if reason := explain_stopped(instance):
        return Record(name, (), reason, port)
    if status in ("creating", "starting") or instance["_lab"].get("is_closed"):
        return Record(name, (), f"DB instance {instance['DBInstanceIdentifier']} is {status}", port)
    return Record(name, (_dns_target(instance, is_serving),), port=port)


def _cluster_records(
    cluster: Cluster,
    instances: list[Instance],
    custom_endpoints: list[DBClusterEndpoint],
    identity: Identity,
    is_serving: IsServing,
) -> Iterable[Record]:
    identifier = cluster["DBClusterIdentifier"]
    writer_id = cluster["_lab"]["writer"]
    writer_targets = [
        _dns_target(item, is_serving) for item in instances if item["DBInstanceIdentifier"] == writer_id
    ]
    if writer_id is None and is_replica_cluster(cluster):
        # The instance that a promotion makes the writer already serves reads at the cluster endpoint.
        writer_targets = [_dns_target(item, is_serving) for item in instances[:1]]
    readers = [
        item
        for item in instances
        if item["DBInstanceIdentifier"] != writer_id and _takes_clients(item, is_serving)
    ]
    reader_ids = {item["DBInstanceIdentifier"] for item in readers}
    empty_reason = _explain_empty_endpoint(cluster, instances)
    dns_suffix = (identity.dns_id, identity.region)
    port = cluster["Port"]
    yield Record(names.cluster_endpoint(identifier, *dns_suffix), tuple(writer_targets), empty_reason, port)
    # Without readers, the reader endpoint resolves to the writer, and writes succeed through it (FACTS 3.11). A
    # secondary cluster has no writer, so it falls back to all instances.
    reader_targets = (
        [_dns_target(item, is_serving) for item in readers]
        or writer_targets
        or [_dns_target(item, is_serving) for item in instances]
    )
    yield Record(names.reader_endpoint(identifier, *dns_suffix), tuple(reader_targets), empty_reason, port)
    for item in instances:
        yield Record(
            names.instance_endpoint(item["DBInstanceIdentifier"], *dns_suffix),
            (_dns_target(item, is_serving),),
            port=port,
        )
    for endpoint in custom_endpoints:
        endpoint_members = [
            item
            for item in instances
            if is_custom_endpoint_member(endpoint, item["DBInstanceIdentifier"])
            and _matches_endpoint_type(endpoint, item["DBInstanceIdentifier"], writer_id, reader_ids)
        ]
        name = names.custom_endpoint(endpoint["DBClusterEndpointIdentifier"], *dns_suffix)
        custom_empty_reason = (
            f"no instance of cluster {identifier} is a member of custom endpoint "
            f"{endpoint['DBClusterEndpointIdentifier']} (type {endpoint['CustomEndpointType']}) now"
        )
        yield Record(
            name, tuple(_dns_target(item, is_serving) for item in endpoint_members), custom_empty_reason, port
        )


def is_custom_endpoint_member(endpoint: DBClusterEndpoint, instance_name: str) -> bool:
    """Return whether a custom endpoint's static list or exclusion list admits an instance (FACTS 3.15)."""
    if endpoint["StaticMembers"]:
        return instance_name in endpoint["StaticMembers"]
    return instance_name not in endpoint["ExcludedMembers"]


def _matches_endpoint_type(
    endpoint: DBClusterEndpoint, instance_name: str, writer_name: str | None, reader_names: set[str]
) -> bool:
    """Return whether an instance's role fits the endpoint. A READER endpoint drops a promoted member (FACTS 3.15)."""
    endpoint_type = endpoint["CustomEndpointType"]
    return (endpoint_type != "WRITER" and instance_name in reader_names) or (
        endpoint_type != "READER" and instance_name == writer_name
    )


def _takes_clients(instance: Instance, is_serving: IsServing) -> bool:
    # A paused instance resumes when a client connects (FACTS 5.17).
    return is_serving(active_server_id(instance)) or pause_state(instance) is not None


def _dns_target(instance: Instance, is_serving: IsServing) -> Target:
    port = instance["_lab"]["port"]
    probe_port = None if _takes_clients(instance, is_serving) else port
    return Target(instance["DBInstanceIdentifier"], "127.0.0.1", port, probe_port=probe_port)


def _explain_empty_endpoint(cluster: Cluster, instances: list[Instance]) -> str:
    identifier = cluster["DBClusterIdentifier"]
    if secondary_storage_server(cluster) is not None and instances:
        return (
            f"cluster {identifier} is a secondary cluster of a global database and has no writer: read through its "
            "reader endpoint, and write in the primary Region"
        )
    if not instances:
        return f"cluster {identifier} has no instance yet: create one with create-db-instance"
    return f"cluster {identifier} currently has no writer"

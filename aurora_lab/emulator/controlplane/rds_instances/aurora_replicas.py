"""An RDS instance as the source of an Aurora read replica. The replica's own steps are in `replica_clusters/`."""

from aurora_lab.emulator.controlplane.controllers.registry import instance_controller
from aurora_lab.emulator.controlplane.rds_instances.controller import RdsInstanceController
from aurora_lab.emulator.controlplane.rds_instances.servers import start_primary_if_down
from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER,
    Cluster,
    Instance,
    active_server_id,
    find_instance,
    find_replica_cluster,
    instance_server_ports,
)
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.dataplane.postgresql_plane import as_postgresql_plane
from aurora_lab.emulator.dataplane.rds_replication import RdsSource
from aurora_lab.emulator.dataplane.types import NotReachableError


def source_instance(region: RegionState, cluster: Cluster) -> Instance:
    """Return a replica cluster's source, read-only. A source isn't removed while it has a replica."""
    source = find_instance(region.store, cluster["_lab"]["replica"]["source"])
    assert source is not None, "a replica cluster has a source"
    return source


def source_server(region: RegionState, source: Instance) -> RdsSource:
    """Return the server that currently is the source's primary."""
    return RdsSource(as_postgresql_plane(instance_controller(region, source).plane), active_server_id(source))


def drop_slots(region: RegionState, source: Instance, *, standby_only: bool = False) -> None:
    """Drop the replica's slot on the source's servers. Raise ClusterError if one doesn't respond.

    A Multi-AZ standby has the slot if it was the primary before a failover.
    """
    plane = as_postgresql_plane(instance_controller(region, source).plane)
    for server_id in instance_server_ports(source):
        if not (standby_only and server_id == active_server_id(source)):
            RdsSource(plane, server_id).drop_slot()


def promote_before_deletion(controller: RdsInstanceController, source: Instance, cluster: Cluster) -> bool:
    """Start the promotion of a replica cluster whose source is being deleted. Return False while waiting for it."""

    def mark_promoting(item: Cluster) -> None:
        if item["Status"] == "available" and "replica" in item["_lab"]:
            item["Status"] = "promoting"

    # This comes first, so that a source that can't start doesn't block its own deletion.
    if cluster["Status"] == "available":
        controller.region.update_document(CLUSTER, cluster["DBClusterIdentifier"], mark_promoting)
        controller.region.wake_cluster(cluster["DBClusterIdentifier"])
        return True
    # The replica needs the last WAL, and nothing else starts a `deleting` instance after a crash or a restart.
    return start_primary_if_down(controller, source)


def drop_stale_slot(controller: RdsInstanceController, source: Instance) -> bool:
    """Drop the slot of a replica that was promoted or deleted while the source didn't respond."""
    if not source["_lab"].get("stale_slot") or find_replica_cluster(controller.region.store, source):
        return False
    try:
        drop_slots(controller.region, source)
    except NotReachableError:
        return False
    controller.set_instance_private(source, stale_slot=False)
    return True

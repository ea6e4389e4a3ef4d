"""Reconcile steps for a cluster in a global database. They take priority over all other steps.

The global database's document says which cluster should be the primary, and each cluster's document has its current
role. If the two differ, the cluster's controller changes the role. Each step is idempotent, so a region that is
killed resumes the change.

    current role   desired state                   step
    secondary      removed                         promote its storage server to an independent volume (FACTS 9.9)
    secondary      target, in phase `opening`      the same, then make it the primary
    secondary      another cluster is primary      stream WAL from the primary via its storage server to its instances
    primary        switchover to another cluster   stop writes, and verify that the target has all WAL (FACTS 9.6)
    primary        another cluster is primary      discard the data and replicate; after a failover, first take a
                                                   snapshot of the volume (FACTS 9.10)

A switchover has three phases. A failover with data loss starts at the second (FACTS 9.7).

    waiting     the old primary accepts writes until the target has nearly all WAL
    opening     no cluster accepts writes, and the target is promoted
    following   the target is the primary; a switchover ends once the old primary replicates from it

No steps run in a Region that is down.
"""

import logging
from datetime import UTC, datetime

from aurora_lab.common.timeouts import wait_until
from aurora_lab.emulator.controlplane.clusters.backups import delete_backup_documents
from aurora_lab.emulator.controlplane.clusters.controller import ClusterController, get_cluster_controller
from aurora_lab.emulator.controlplane.clusters.failover import choose_failover_target
from aurora_lab.emulator.controlplane.clusters.snapshot_controller import ClusterSnapshotController
from aurora_lab.emulator.controlplane.clusters.snapshot_documents import (
    build_cluster_snapshot,
)
from aurora_lab.emulator.controlplane.clusters.steps import (
    reconcile_cluster,
    reconcile_follower_key,
    reconcile_instances,
)
from aurora_lab.emulator.controlplane.controllers.controller import complete_transition
from aurora_lab.emulator.controlplane.controllers.failures import failure_cause
from aurora_lab.emulator.controlplane.global_databases.lag_monitor import get_lag_monitor
from aurora_lab.emulator.controlplane.global_databases.links import (
    get_global_lag_ms,
    get_global_plane,
    get_replication_links,
    modify_global_database,
)
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER, CLUSTER_SNAPSHOT, Cluster, Instance
from aurora_lab.emulator.controlplane.state.events import emit_rds_event
from aurora_lab.emulator.controlplane.state.global_databases import (
    GlobalDatabase,
    allocate_storage_server,
    find_global_database,
    global_membership,
    member_clusters,
    secondary_storage_server,
)
from aurora_lab.emulator.controlplane.state.outages import is_region_down
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.dataplane.types import ClusterError, InstanceSpec
from aurora_lab.emulator.runtime.base import ToolError

log = logging.getLogger(__name__)

MAX_SWITCHOVER_LAG_BYTES = 1 << 20
"""How much WAL the target may lack when the primary stops accepting writes. That much transfers quickly."""
CATCH_UP_TIMEOUT_LAB_SECONDS = 60.0
"""How long a switchover waits for its target to catch up before it is canceled."""
FINAL_WAL_TIMEOUT_SECONDS = 10.0
"""How long the last WAL may take to reach the target, in addition to the lag."""
FAILOVER_SNAPSHOT_PREFIX = "rds:unplanned-global-failover-"
"""The name prefix of the snapshot that preserves the old primary's volume after a failover."""


def reconcile_cluster_with_global_steps(controller: ClusterController, cluster: Cluster) -> bool:
    """Run the first step that the cluster's global database requires, or else an ordinary step of the cluster."""
    result = _run_global_step(controller, cluster)
    return reconcile_cluster(controller, cluster) if result is None else result


def _run_global_step(controller: ClusterController, cluster: Cluster) -> bool | None:
    """Run a step for the global database and return its result, or None if the ordinary steps should run."""
    region = controller.region
    if global_membership(cluster) is None:
        return None
    if is_region_down(region):
        return False
    global_database = find_global_database(region, cluster)
    if secondary_storage_server(cluster) is not None:
        return _reconcile_secondary(controller, cluster, global_database)
    if global_database is None:
        return _finish_removal(controller, cluster)
    return _reconcile_primary(controller, cluster, global_database)


def _emit_cluster_event(region: RegionState, event_id: str, cluster: Cluster) -> None:
    """Emit an event whose text names the cluster and its Region."""
    identifier = cluster["DBClusterIdentifier"]
    emit_rds_event(region, event_id, identifier, name=identifier, region=region.name)


def storage_server_spec(cluster: Cluster) -> InstanceSpec:
    """Build the description from which the data plane starts a secondary cluster's storage server."""
    storage = secondary_storage_server(cluster)
    assert storage is not None, "a secondary cluster has a storage server"
    return InstanceSpec(storage["resource"], storage["resource"], storage["port"])


def is_promoted_writer_starting(controller: ClusterController, cluster: Cluster) -> bool:
    """Return whether a `promoting` cluster still waits for its writer. It doesn't once the start has failed."""
    writer = controller.writer(cluster)
    is_starting = writer is not None and writer["DBInstanceStatus"] not in ("available", "failed")
    return is_starting and cluster["Status"] == "promoting" and not failure_cause(controller.region, cluster)


def _finish_removal(controller: ClusterController, cluster: Cluster) -> bool | None:
    """Finish removing a cluster from its global database, once its writer (if any) runs on the cluster's volume."""
    if is_promoted_writer_starting(controller, cluster):
        return None

    get_global_plane(controller).set_commits_blocked(False)
    get_global_plane(controller).publish_global_status({})

    def mark_standalone(item: Cluster) -> None:
        item["_lab"].pop("global", None)
        complete_transition(item)

    controller.update_cluster(mark_standalone)
    return True


def _reconcile_secondary(
    controller: ClusterController, cluster: Cluster, global_database: GlobalDatabase | None
) -> bool | None:
    if global_database is None:
        _promote_secondary(controller, cluster)
        return True
    change = global_database["_lab"]["change"]
    if change is not None and change["target"] == cluster["DbClusterResourceId"]:
        if change["phase"] == "waiting":
            return reconcile_instances(controller, cluster)
        _promote_secondary(controller, cluster)
        return True
    if cluster["Status"] == "deleting":
        return None
    if (result := reconcile_follower_key(controller, cluster)) is not None:
        return result
    return _replicate_from_primary(controller, cluster, global_database) or reconcile_instances(
        controller, cluster
    )


def _replicate_from_primary(
    controller: ClusterController, cluster: Cluster, global_database: GlobalDatabase
) -> bool:
    """Make the storage server replicate from the primary. Return False if it already does, or can't yet."""
    region = controller.region
    plane = get_global_plane(controller)
    spec = storage_server_spec(cluster)
    is_up = controller.is_server_up(spec.resource_id)
    if is_up and plane.has_primary(spec.resource_id):
        if not plane.needs_storage_rebuild(spec.resource_id):
            if global_database["_lab"]["change"] is None and cluster["Status"] in ("promoting", "modifying"):
                # The requested change was abandoned, or the API completed it without the controller.
                controller.update_cluster(complete_transition)
            return False
        controller.emit_event("The cluster's storage is too far behind the primary, and is being rebuilt.")
        plane.remove_storage_server(spec.resource_id)
    primary_region, primary = member_clusters(region, global_database)[0]
    if primary["DbClusterResourceId"] != global_database["_lab"]["primary"]:
        return False
    if is_region_down(primary_region):
        if is_up or not plane.start_without_primary(spec):
            return False
        _use_storage_server(controller, cluster)
        return True
    link = get_replication_links(region).ensure_link(region, cluster)
    source = get_global_plane(get_cluster_controller(primary_region, primary))
    if source.writer_address() is None:
        return False
    plane.replicate_from_primary(spec, source.as_replication_source(link))
    _use_storage_server(controller, cluster)
    created = cluster["Status"] == "creating"
    controller.update_cluster(complete_transition)
    if created:
        controller.emit_rds_event("RDS-EVENT-0170", cluster)
    _finish_primary_change(controller, cluster, global_database)
    return True


def _use_storage_server(controller: ClusterController, cluster: Cluster) -> None:
    controller.watch_server(storage_server_spec(cluster).resource_id)
    repoint_instances(controller, cluster)


def repoint_instances(controller: ClusterController, cluster: Cluster) -> None:
    """Make the controller point the instances at the storage server's new process."""
    for instance in controller.instances(cluster):
        controller.started_servers.discard(instance["DbiResourceId"])


def _promote_secondary(controller: ClusterController, cluster: Cluster) -> None:
    """Turn the storage server into the cluster's volume, and restart the instances, one of them as the writer."""
    region = controller.region
    storage = storage_server_spec(cluster)
    controller.background.wait_for_all()
    # Choose the writer now, because once the volume is open, there is nothing to compare the readers with.
    target = choose_failover_target(controller, cluster) or next(iter(controller.instances(cluster)), None)
    get_replication_links(region).close_link(storage.resource_id)
    get_global_plane(controller).promote_storage_server(storage)
    controller.started_servers.discard(storage.resource_id)

    def mark_promoted(item: Cluster) -> None:
        item["_lab"]["writer"] = target["DBInstanceIdentifier"] if target else None
        item["_lab"]["epoch"] += 1
        item["_lab"]["global"]["storage"] = None

    with region.store.transaction():
        mark_instances_for_restart(controller, cluster)
        controller.update_cluster(mark_promoted)


def mark_instances_for_restart(controller: ClusterController, cluster: Cluster) -> None:
    for instance in controller.instances(cluster):
        controller.release_server(instance["DbiResourceId"])
        if instance["DBInstanceStatus"] == "available":
            controller.set_instance_status(instance, "rebooting")


def _reconcile_primary(
    controller: ClusterController, cluster: Cluster, global_database: GlobalDatabase
) -> bool | None:
    cluster_id = cluster["DbClusterResourceId"]
    change = global_database["_lab"]["change"]
    primary = global_database["_lab"]["primary"]
    if change is not None and change["target"] == cluster_id:
        return _become_primary(controller, cluster, global_database)
    if primary != cluster_id:
        _demote_primary(controller, cluster, data_lost=change is None or change["loss"])
        return True
    if change is None:
        get_lag_monitor(controller.region, global_database).measure_if_due(controller, global_database)
        return None
    if change["phase"] == "waiting":
        return _drain_primary(controller, cluster, global_database)
    # A switchover or failover is promoting its target, and no cluster may accept writes until it has finished.
    if change["loss"] and (writer := controller.running_writer(cluster)):
        controller.release_server(writer["DbiResourceId"])
        controller.plane.kill(writer["DbiResourceId"])
    return False


def _become_primary(
    controller: ClusterController, cluster: Cluster, global_database: GlobalDatabase
) -> bool | None:
    """Record the promoted target as the primary, once its writer is available."""
    region = controller.region
    change = global_database["_lab"]["change"]
    if change["phase"] == "following":
        return None
    writer = controller.writer(cluster)
    if writer is None or writer["DBInstanceStatus"] != "available":
        return None

    def set_primary(item: GlobalDatabase) -> None:
        item["_lab"]["primary"] = cluster["DbClusterResourceId"]
        if change["loss"]:
            _clear_primary_change(item)
        else:
            item["_lab"]["change"]["phase"] = "following"

    controller.update_cluster(complete_transition)
    modify_global_database(region, global_database, set_primary)
    _emit_cluster_event(region, "RDS-EVENT-0238" if change["loss"] else "RDS-EVENT-0184", cluster)
    _emit_cluster_event(region, "RDS-EVENT-0397", cluster)
    return True


def _drain_primary(controller: ClusterController, cluster: Cluster, global_database: GlobalDatabase) -> bool:
    """Stop writes once the target has nearly all WAL, and allow its promotion when it has the rest."""
    region = controller.region
    change = global_database["_lab"]["change"]
    members = member_clusters(region, global_database)
    target = next((pair for pair in members if pair[1]["DbClusterResourceId"] == change["target"]), None)
    writer = controller.writer(cluster)
    if target is None or writer is None or secondary_storage_server(target[1]) is None:
        return _cancel_switchover(controller, cluster, global_database)
    target_region, target_cluster = target
    target_plane = get_global_plane(get_cluster_controller(target_region, target_cluster))
    storage_id = storage_server_spec(target_cluster).resource_id
    resource_id = writer["DbiResourceId"]
    lag_seconds = get_global_lag_ms(region.regions.first) / 1000

    def is_nearly_caught_up() -> bool:
        try:
            received_lsn, streaming = target_plane.wal_receiver_status(storage_id)
            return (
                streaming
                and controller.plane.measure(resource_id, brief=True).lsn - received_lsn
                < MAX_SWITCHOVER_LAG_BYTES
            )
        except ClusterError:
            return False

    if not wait_until(
        is_nearly_caught_up, CATCH_UP_TIMEOUT_LAB_SECONDS / region.clock.scale + lag_seconds, 0.05
    ):
        return _cancel_switchover(controller, cluster, global_database)
    controller.background.wait_for_all()
    controller.release_server(resource_id)
    try:
        final_lsn = get_global_plane(controller).stop_writer(
            resource_id, FINAL_WAL_TIMEOUT_SECONDS + 2 * lag_seconds
        )
        has_all_wal = wait_until(
            lambda: target_plane.wal_receiver_status(storage_id)[0] > final_lsn,
            FINAL_WAL_TIMEOUT_SECONDS + lag_seconds,
            0.02,
        )
    except ClusterError, ToolError:
        log.exception("the switchover to %s failed", target_region.name)
        has_all_wal = False
    if not has_all_wal:
        return _cancel_switchover(controller, cluster, global_database)
    _emit_cluster_event(region, "RDS-EVENT-0182", cluster)
    modify_global_database(
        region, global_database, lambda item: item["_lab"]["change"].update({"phase": "opening"})
    )
    return True


def _cancel_switchover(
    controller: ClusterController, cluster: Cluster, global_database: GlobalDatabase
) -> bool:
    """Cancel a switchover whose target can't get all WAL. The old primary keeps its role."""
    region = controller.region
    change = global_database["_lab"]["change"]
    for member_region, member in member_clusters(region, global_database):
        if member["DbClusterResourceId"] in (change["target"], change["old"]):
            member_region.update_document(CLUSTER, member["DBClusterIdentifier"], complete_transition)
    controller.emit_rds_event("RDS-EVENT-0186", cluster, name=change["name"], region=change["region"])
    modify_global_database(region, global_database, _clear_primary_change)
    return True


def _clear_primary_change(global_database: GlobalDatabase) -> None:
    """Record that no switchover or failover is in progress."""
    global_database["_lab"]["change"] = None
    global_database["Status"] = "available"


def _demote_primary(controller: ClusterController, cluster: Cluster, data_lost: bool) -> None:
    """Discard a former primary's data, and make it a secondary of the new primary."""
    region = controller.region
    plane = get_global_plane(controller)
    for instance in controller.instances(cluster):
        controller.set_serving(instance["DbiResourceId"], False)
        plane.kill(instance["DbiResourceId"])
    if data_lost and not _ensure_failover_snapshot(controller, cluster):
        return
    controller.background.cancel()
    controller.background.wait_for_all()
    plane.delete()
    storage = allocate_storage_server(region)

    def end_pause(item: Instance) -> None:
        item["_lab"].pop("pause", None)  # A secondary's instances can't be paused (FACTS 5.18).

    def mark_secondary(item: Cluster) -> None:
        item["_lab"]["writer"] = None
        item["_lab"]["global"]["storage"] = storage
        if item["Status"] == "available":
            item["Status"] = "modifying"

    with region.store.transaction():
        # The backup was deleted with the volume, and the automated snapshots with it.
        delete_backup_documents(region, cluster["DbClusterResourceId"])
        for instance in controller.instances(cluster):
            controller.update_instance(instance, end_pause)
        mark_instances_for_restart(controller, cluster)
        controller.update_cluster(mark_secondary)


def _ensure_failover_snapshot(controller: ClusterController, cluster: Cluster) -> bool:
    """Start a snapshot of the old volume, which has the data lost in the failover. Return whether it has finished."""
    region = controller.region
    store = region.store
    name = cluster["_lab"].get("kept")
    snapshot = store.get(CLUSTER_SNAPSHOT, name or "")
    if name is None:
        name = f"{FAILOVER_SNAPSHOT_PREFIX}{cluster['DBClusterIdentifier']}-{datetime.now(UTC):%Y-%m-%d-%H-%M-%S}"
        snapshot = build_cluster_snapshot(region, name, cluster, "manual")
        with store.transaction():
            store.put(CLUSTER_SNAPSHOT, name, snapshot)
            controller.set_cluster_private(kept=name)
        _emit_cluster_event(region, "RDS-EVENT-0240", cluster)
        region.component(ClusterSnapshotController).wake()
        return False
    return snapshot is None or snapshot["Status"] != "creating"


def _finish_primary_change(
    controller: ClusterController, cluster: Cluster, global_database: GlobalDatabase
) -> None:
    """Finish a switchover or failover, now that the old primary replicates from the new one."""
    region = controller.region
    change = global_database["_lab"]["change"]
    if cluster["_lab"].get("kept"):

        def clear_snapshot_name(item: Cluster) -> None:
            del item["_lab"]["kept"]

        controller.update_cluster(clear_snapshot_name)
        _emit_cluster_event(region, "RDS-EVENT-0241", cluster)
    if change is None or change["old"] != cluster["DbClusterResourceId"] or change["phase"] != "following":
        return
    modify_global_database(region, global_database, _clear_primary_change)
    controller.emit_rds_event("RDS-EVENT-0185", cluster, name=change["name"], region=change["region"])

"""Reconcile steps that remove Aurora instances with the status `deleting`.

instances to delete      step
all of them              remove them at once, whatever else was requested for the cluster
a reader                 remove it
the writer, but not all  fail over to a reader first
"""

from aurora_lab.emulator.controlplane.clusters.controller import ClusterController, start_aurora_instance
from aurora_lab.emulator.controlplane.clusters.failover import (
    begin_failover,
    choose_failover_target,
    find_promoted_instance,
)
from aurora_lab.emulator.controlplane.schema.documents import INSTANCE, TAGS, Cluster, Instance
from aurora_lab.emulator.controlplane.state.databases import is_reader
from aurora_lab.emulator.controlplane.state.outages import is_in_failed_zone
from aurora_lab.emulator.controlplane.state.statuses import KEY_INACCESSIBLE_STATUSES


def abort_obsolete_steps(controller: ClusterController, cluster: Cluster) -> None:
    """Abort background steps whose result, a reader or a base backup, is about to be deleted anyway."""
    for item in controller.instances(cluster):
        if item["DBInstanceStatus"] == "deleting" and is_reader(cluster, item):
            controller.cancel_background_step(item["DbiResourceId"], item["DbiResourceId"])
    needs_backup = cluster["_lab"].get("keep_backup") or cluster["_lab"].get("final_snapshot")
    if cluster["Status"] == "deleting" and not needs_backup:
        controller.cancel_background_step("backup", None)


def delete_next_if_all_deleting(controller: ClusterController, cluster: Cluster) -> bool:
    """If all of a cluster's instances are `deleting`, remove the next one. Return whether that made progress.

    This runs before the cluster's other steps, because those may keep failing.
    """
    instances = controller.instances(cluster)
    if not instances or any(item["DBInstanceStatus"] != "deleting" for item in instances):
        return False
    if any(controller.background.is_running(item["DbiResourceId"]) for item in instances):
        return False
    # If a failover was not finished, the promoted instance has the volume.
    promoted = find_promoted_instance(controller, cluster)
    if promoted is not None and is_reader(cluster, promoted):
        controller.set_cluster_private(writer=promoted["DBInstanceIdentifier"])
        return True
    return delete_instance(controller, cluster, instances[0])


def delete_instance(controller: ClusterController, cluster: Cluster, instance: Instance) -> bool:
    """Remove an instance. If it is the writer and readers remain, fail over first."""
    identifier = instance["DBInstanceIdentifier"]
    resource_id = instance["DbiResourceId"]
    other_instances = [
        item for item in controller.instances(cluster) if item["DBInstanceIdentifier"] != identifier
    ]
    is_writer = cluster["_lab"]["writer"] == identifier
    # A cluster without its KMS key can't fail over. The next writer opens the volume as it is.
    can_fail_over = cluster["Status"] not in KEY_INACCESSIBLE_STATUSES
    # A writer that is deleted before its creation has finished never opened the volume, so its readers would wait
    # forever. The next instance opens the volume instead.
    opened_volume = "booted_at" in instance["_lab"] or controller.plane.is_running(resource_id)
    if (
        can_fail_over
        and opened_volume
        and is_writer
        and any(item["DBInstanceStatus"] != "deleting" for item in other_instances)
    ):
        target = choose_failover_target(controller, cluster)
        if cluster["Status"] != "available":
            return False
        if target is None:
            # The readers may be waiting for this writer, because it died or an upgrade was canceled.
            if controller.plane.is_running(resource_id) or is_in_failed_zone(controller.region, instance):
                return False
            start_aurora_instance(controller, cluster, instance)
        else:
            begin_failover(controller.region, cluster, instance, target, "deleted")
        return True
    controller.set_serving(resource_id, False)
    # Deleting the last instance removes only compute. The data belongs to the cluster (FACTS 1.1).
    controller.plane.remove(resource_id, keep_volume=is_writer)
    controller.started_servers.discard(resource_id)
    store = controller.region.store
    with store.transaction():
        others = [
            item for item in controller.instances(cluster) if item["DBInstanceIdentifier"] != identifier
        ]
        if is_last := is_writer and not others:
            controller.failover_recorder.begin_replacement(identifier)
        store.delete(INSTANCE, identifier)
        store.delete(TAGS, instance["DBInstanceArn"])
        if is_writer:
            # Read again, because an instance may have been added meanwhile.
            candidates = [item["DBInstanceIdentifier"] for item in controller.instances(cluster)]
            next_writer = next((name for name in candidates if name != identifier), None)
            controller.set_cluster_private(writer=next_writer)
    controller.region.publish_changes()
    if is_last:
        controller.failover_recorder.record("emptied", identifier)
    controller.emit_rds_event("RDS-EVENT-0003", instance)
    controller.emit_rds_event("RDS-EVENT-0385", instance)
    updated_cluster = controller.load_cluster()
    if updated_cluster is not None:
        controller.publish_topology(updated_cluster)
    return True

"""The reconcile steps for an RDS instance, its standby and its read replicas.

As with clusters, the document's status and its records of unfinished work (such as a failover) determine what to do,
and every step is idempotent. Each pass runs the first step that applies:

    instance status          step
    deleting                 disconnect the clients, wait for the final snapshot,
                             promote the replicas, remove the instance                → deleted
    creating                 source: create or restore the volume, then the standby;
                             replica: copy the data                                   → available
    rebooting                with a failover record: promote the standby;
                             otherwise restart with the current parameters            → available
    modifying                promote a replica; set the password; add or remove
                             the standby; restart if necessary                        → available
    stopping / starting      stop (after the final snapshot) or start the servers     → stopped / available

    condition                step
    KMS key is disabled      stop the instance until its key is enabled (`stopping.py`)
    primary died or hangs    promote the standby if it is synchronous;
                             otherwise restart the primary in place
    primary's AZ is down     promote a synchronous standby, or wait for the AZ
    standby died or hangs    turn synchronous replication off until it is rebuilt
    replica died             restart it
    primary has changed      repoint the replicas
    parameters changed       write and reload them
    maintenance window open  apply the pending modifications                          → modifying

The standby and the replicas are created in the background, so that they never delay a failover.
"""

import logging
from collections.abc import Callable
from datetime import UTC, datetime
from functools import partial

from aurora_lab.emulator.controlplane.clusters.maintenance import is_maintenance_window_open
from aurora_lab.emulator.controlplane.clusters.volume_steps import VOLUME_RETRY_LIMIT_SECONDS
from aurora_lab.emulator.controlplane.rds_instances.aurora_replicas import (
    drop_stale_slot,
    promote_before_deletion,
)
from aurora_lab.emulator.controlplane.rds_instances.backup_steps import (
    cancel_deletion_if_snapshot_failed,
    create_or_restore_volume,
    finish_restore,
    keep_running_for_final_snapshot,
)
from aurora_lab.emulator.controlplane.rds_instances.controller import (
    RdsInstanceController,
    ReplicationGroup,
    restore_image_folder,
)
from aurora_lab.emulator.controlplane.rds_instances.documents import (
    allocate_server_id_and_port,
    find_replicas,
)
from aurora_lab.emulator.controlplane.rds_instances.events import emit_modification_finished
from aurora_lab.emulator.controlplane.rds_instances.modifications import apply_pending_modifications
from aurora_lab.emulator.controlplane.rds_instances.parameter_steps import sync_parameter_groups
from aurora_lab.emulator.controlplane.rds_instances.promotion import (
    promote_read_replica,
    record_failover,
    run_multi_az_failover,
)
from aurora_lab.emulator.controlplane.rds_instances.servers import (
    is_deleting,
    is_server_zone_up,
    reload_instance,
    start_primary,
    start_primary_if_down,
    start_replica,
    start_servers,
    start_standby,
    stop_servers,
)
from aurora_lab.emulator.controlplane.rds_instances.snapshots import RdsSnapshotController
from aurora_lab.emulator.controlplane.rds_instances.stopping import (
    apply_key_loss,
    auto_start_when_due,
    start_instance,
    stop_instance,
)
from aurora_lab.emulator.controlplane.schema.documents import (
    INSTANCE,
    TAGS,
    Instance,
    active_server_id,
    find_read_replicas,
    find_replica_cluster,
    instance_server_ports,
    replica_source,
)
from aurora_lab.emulator.controlplane.state.events import RDS_INSTANCE_EVENTS, emit_rds_event
from aurora_lab.emulator.dataplane.images import BackupError
from aurora_lab.emulator.runtime.cancellation import cancel_when

log = logging.getLogger(__name__)
Step = Callable[[RdsInstanceController, Instance], bool]


def reconcile_replication_group(controller: RdsInstanceController, group: ReplicationGroup) -> bool:
    """Run the first step that the replication group needs. Return False if there was nothing to do."""
    steps: dict[str, Step] = {
        "deleting": _delete_instance,
        "creating": _create_instance,
        "rebooting": _reboot_instance,
        "modifying": _modify_instance,
        "stopping": stop_instance,
        "stopped": auto_start_when_due,
        "starting": start_instance,
        "available": _reconcile_available,
    }
    # A deletion must not wait for another instance that can't start.
    instances = sorted(group, key=lambda item: item["DBInstanceStatus"] != "deleting")
    for instance in instances:
        step = steps.get(instance["DBInstanceStatus"])
        if apply_key_loss(controller, instance) or (step is not None and step(controller, instance)):
            return True
    return sync_parameter_groups(controller, instances)


def _create_instance(controller: RdsInstanceController, instance: Instance) -> bool:
    """Create an instance. If that still fails at the retry limit, mark it `failed` and emit an event with the
    reason.
    """
    try:
        return _try_create(controller, instance)
    except Exception as error:
        if not _end_creation(controller, instance, error):
            raise
        return True


def _end_creation(
    controller: RdsInstanceController, instance: Instance, error: Exception, background_step: str = ""
) -> bool:
    """Handle an error of an instance's creation. Return False if it should be retried."""
    if is_deleting(controller, instance):
        return True
    if not controller.failures.is_unrecoverable(error, VOLUME_RETRY_LIMIT_SECONDS, background_step):
        return False
    controller.fail_instance(instance, error)
    return True


def _try_create(controller: RdsInstanceController, instance: Instance) -> bool:
    server_id = active_server_id(instance)
    if replica_source(instance) is not None:
        return controller.background.start(server_id, lambda: _create_replica(controller, instance))
    try:
        with cancel_when(partial(is_deleting, controller, instance), controller.plane.abort_operation):
            create_or_restore_volume(controller, instance)
    except BackupError as error:
        if is_deleting(controller, instance):
            return True
        controller.emit_event(f"The DB instance could not be restored: {error}", "failure")
        controller.set_instance_status(instance, "incompatible-restore")
        return True
    if not controller.plane.is_running(server_id):
        controller.rds_plane.set_synchronous_standby(server_id, None)
    start_primary(controller, instance)
    controller.rds_plane.drop_aurora_functions(server_id)
    if instance["_lab"]["standby"]:
        start_standby(controller, reload_instance(controller, instance))
    controller.retain_wal(instance)
    finish_restore(controller, instance)
    controller.finish_instance_step(instance, "RDS-EVENT-0005")
    return True


def _create_replica(controller: RdsInstanceController, instance: Instance) -> None:
    try:
        has_started = start_replica(controller, instance)
    except Exception as error:
        if not _end_creation(controller, instance, error, active_server_id(instance)):
            raise
        return
    if has_started:
        controller.emit_rds_event("RDS-EVENT-0046", instance)
        controller.finish_instance_step(instance, "RDS-EVENT-0005")


def _delete_instance(controller: RdsInstanceController, instance: Instance) -> bool:
    region = controller.region
    identifier = instance["DBInstanceIdentifier"]
    _close_to_clients(controller, instance)
    if keep_running_for_final_snapshot(controller, instance):
        return False
    if cancel_deletion_if_snapshot_failed(controller, instance):
        return True
    if (cluster := find_replica_cluster(region.store, instance)) is not None:
        return promote_before_deletion(controller, instance, cluster)
    replicas = find_read_replicas(region.store, identifier)
    for replica in replicas:
        # Deleting a source promotes its replicas.
        if replica["DBInstanceStatus"] not in ("deleting", "creating"):
            promote_read_replica(controller, replica)
            return True
    if any(replica["DBInstanceStatus"] == "creating" for replica in replicas):
        start_primary_if_down(controller, instance)  # The replica can't finish without it.
    if replicas or (replica_source(instance) is None and controller.backup.archive.is_needed_for_restore()):
        return False
    for server_id in instance_server_ports(instance):
        controller.set_serving(server_id, False)
        controller.cancel_background_step(server_id, server_id)
        controller.started_servers.discard(server_id)
        if replica_source(instance) is not None:
            controller.plane.remove(server_id, keep_volume=False)
    if replica_source(instance) is None:
        controller.cancel_background_step("backup", None)
        controller.plane.kill_all()  # ends the steps that are waiting for a server
        controller.background.wait_for_all()
        controller.plane.delete()
        region.runtime.remove_tree(restore_image_folder(region, controller.resource_id))
        controller.backup.archive.delete()
        region.component(RdsSnapshotController).delete_automated(instance["DbiResourceId"])
    with region.store.transaction():
        region.store.delete(INSTANCE, identifier)
        region.store.delete(TAGS, instance["DBInstanceArn"])
    region.publish_changes()
    emit_rds_event(region, "RDS-EVENT-0003", identifier)
    return True


def _close_to_clients(controller: RdsInstanceController, instance: Instance) -> None:
    """End all sessions for good, so that the final snapshot and the replicas get every acknowledged commit."""
    is_data_kept = instance["_lab"].get("final_snapshot") or find_replicas(controller.region.store, instance)
    if instance["_lab"].get("is_closed") or not is_data_kept:
        return
    controller.background.cancel(*instance_server_ports(instance))
    stop_servers(controller, instance)  # A clean stop waits until the replicas have the WAL.
    controller.set_instance_private(instance, is_closed=True)
    # The primary starts again for the snapshot, so no cached DNS answer may lead to it.
    controller.region.frontend.resolver.flush_cache()
    controller.region.component(RdsSnapshotController).wake()


def _reboot_instance(controller: RdsInstanceController, instance: Instance) -> bool:
    if instance["_lab"]["failover"]:
        return run_multi_az_failover(controller, instance)
    if instance["_lab"].get("restart"):
        stop_servers(controller, instance)
        controller.emit_rds_event("RDS-EVENT-0004", instance)
        controller.set_instance_private(instance, restart=False)
    start_servers(controller, instance)
    controller.finish_instance_step(instance, "RDS-EVENT-0006")
    return True


def _modify_instance(controller: RdsInstanceController, instance: Instance) -> bool:
    private = instance["_lab"]
    if private.get("promote"):
        promote_read_replica(controller, instance)
        return True
    if (password := private.get("new_password")) is not None:
        controller.plane.set_password(active_server_id(instance), instance["MasterUsername"], password)
        controller.set_instance_private(instance, master_password=password, new_password=None)
        controller.update_instance(instance, _clear_pending_password)
        # Aurora has an event with the same id, whose source is a cluster.
        RDS_INSTANCE_EVENTS["RDS-EVENT-0016"].emit(controller.region, instance["DBInstanceIdentifier"])
    if private.get("restart"):
        stop_servers(controller, instance)
        controller.set_instance_private(instance, restart=False)
    if instance["MultiAZ"] and not private["standby"]:
        controller.set_instance_private(instance, standby=allocate_server_id_and_port(controller.region))
    elif not instance["MultiAZ"] and (standby := private["standby"]):
        controller.cancel_background_step(standby["resource"], standby["resource"])
        controller.rds_plane.set_synchronous_standby(active_server_id(instance), None)
        controller.plane.remove(standby["resource"], keep_volume=False)
        controller.started_servers.discard(standby["resource"])
        controller.set_instance_private(instance, standby=None, synchronous=False)
    instance = reload_instance(controller, instance)
    start_servers(controller, instance)
    if changes := private.get("change"):
        emit_modification_finished(controller.region, instance["DBInstanceIdentifier"], changes)
        controller.set_instance_private(instance, change=None)
    controller.set_instance_status(instance)
    return True


def _clear_pending_password(instance: Instance) -> None:
    instance["PendingModifiedValues"].pop("MasterUserPassword", None)


def _reconcile_available(controller: RdsInstanceController, instance: Instance) -> bool:
    window = instance["PreferredMaintenanceWindow"]
    failover = instance["_lab"]["failover"]
    if (
        instance["PendingModifiedValues"]
        and not failover
        and is_maintenance_window_open(window, datetime.now(UTC))
    ):
        apply_pending_modifications(controller.region, instance["DBInstanceIdentifier"])
        return True
    if replica_source(instance) is not None:
        return _reconcile_replica(controller, instance)
    return (
        _reconcile_primary(controller, instance)
        or _reconcile_standby(controller, instance)
        or drop_stale_slot(controller, instance)
    )


def _reconcile_primary(controller: RdsInstanceController, instance: Instance) -> bool:
    private = instance["_lab"]
    server_id = active_server_id(instance)
    if private["failover"]:
        return run_multi_az_failover(controller, instance)
    if not controller.has_server_failed(server_id):
        if server_id in controller.started_servers or not is_server_zone_up(controller, instance, server_id):
            return False
        start_primary(controller, instance)
        return True
    standby = private["standby"]["resource"] if private["standby"] else ""
    standby_ready = controller.plane.is_running(standby) and not controller.has_server_failed(standby)
    if private["synchronous"] and standby_ready and is_server_zone_up(controller, instance, standby):
        controller.update_instance(instance, partial(record_failover, controller.region, planned=False))
        return True
    if not is_server_zone_up(controller, instance, server_id):
        # The primary's disk is in the failed AZ, and no other AZ has a usable copy.
        return False
    controller.kill_server(server_id)
    start_primary(controller, instance)
    controller.emit_rds_event("RDS-EVENT-0006", instance)
    return True


def _reconcile_standby(controller: RdsInstanceController, instance: Instance) -> bool:
    private = instance["_lab"]
    if not private["standby"]:
        return False
    standby = private["standby"]["resource"]
    if private["synchronous"] and controller.has_server_failed(standby):
        # Commits must not wait for an unresponsive standby, so the primary continues without it.
        log.warning("the standby of %s has failed; rebuilding it", instance["DBInstanceIdentifier"])
        controller.set_instance_private(instance, synchronous=False)
        controller.rds_plane.set_synchronous_standby(active_server_id(instance), None)
        controller.kill_server(standby)
        return True
    is_streaming = private["synchronous"] and standby in controller.started_servers
    if is_streaming or not is_server_zone_up(controller, instance, standby):
        return False
    return controller.background.start(standby, lambda: start_standby(controller, instance))


def _reconcile_replica(controller: RdsInstanceController, instance: Instance) -> bool:
    server_id = active_server_id(instance)
    source = controller.replica_source(instance)
    if (
        source is None
        or not controller.plane.is_running(active_server_id(source))
        or source["_lab"]["failover"]
    ):
        return False
    if not is_server_zone_up(controller, instance, server_id):
        return False
    has_current_upstream = instance["_lab"].get("follows") == active_server_id(source)
    if has_current_upstream and controller.is_server_up(server_id):
        return False
    return controller.background.start(server_id, lambda: start_replica(controller, instance))

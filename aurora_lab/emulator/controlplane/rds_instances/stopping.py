"""Reconcile steps that stop and start an RDS instance, on request or when it loses its KMS key.

The statuses and time limits are those of a cluster (`clusters/stopping.py`).
"""

from functools import partial

from aurora_lab.emulator.controlplane.clusters.stopping import (
    MAX_STOPPED_TIME,
    find_key_loss,
)
from aurora_lab.emulator.controlplane.controllers.controller import complete_start, complete_transition
from aurora_lab.emulator.controlplane.rds_instances.backup_steps import keep_running_for_final_snapshot
from aurora_lab.emulator.controlplane.rds_instances.controller import RdsInstanceController
from aurora_lab.emulator.controlplane.rds_instances.servers import start_servers, stop_servers
from aurora_lab.emulator.controlplane.schema.documents import Instance, instance_server_ports, replica_source
from aurora_lab.emulator.controlplane.state.statuses import KEY_INACCESSIBLE_RECOVERABLE


def stop_instance(controller: RdsInstanceController, instance: Instance) -> bool:
    if keep_running_for_final_snapshot(controller, instance):
        return False
    is_primary = replica_source(instance) is None
    controller.background.cancel(*instance_server_ports(instance))
    if is_primary:
        controller.cancel_background_step("backup", None)
        controller.background.wait_for_all()
    if is_primary and controller.backup.archive.restore_window() is None:
        controller.archive_final_wal(instance)  # The first base backup needs a running server.
    stop_servers(controller, instance)
    if is_primary:
        controller.archive_final_wal(instance)
    if "recoverable_until" in instance["_lab"]:
        controller.set_instance_status(instance, KEY_INACCESSIBLE_RECOVERABLE)
    else:
        restart_at = controller.region.clock.timestamp_after(MAX_STOPPED_TIME)
        mark_stopped = partial(complete_transition, status="stopped", AutomaticRestartTime=restart_at)
        controller.finish_instance_step(instance, "RDS-EVENT-0087", mark_stopped)
    return True


def start_instance(controller: RdsInstanceController, instance: Instance) -> bool:
    start_servers(controller, instance)

    controller.finish_instance_step(instance, "RDS-EVENT-0088", complete_start)
    return True


def auto_start_when_due(controller: RdsInstanceController, instance: Instance) -> bool:
    if instance["AutomaticRestartTime"] > controller.region.now():
        return False
    controller.emit_rds_event("RDS-EVENT-0154", instance)
    controller.set_instance_status(instance, "starting")
    return True


def apply_key_loss(controller: RdsInstanceController, instance: Instance) -> bool:
    """Change the status if the KMS key is lost, or has been for 7 days. Return False if neither applies."""
    region = controller.region
    loss = None if instance["_lab"]["failover"] else find_key_loss(region, instance)
    if loss is None:
        return False

    def set_status(document: Instance) -> None:
        if document["DBInstanceStatus"] == instance["DBInstanceStatus"]:
            document["DBInstanceStatus"] = loss.status
            document["_lab"]["recoverable_until"] = loss.recoverable_until
            document.pop("AutomaticRestartTime", None)

    with region.store.transaction():
        controller.update_instance(instance, set_status)
        region.add_event("db-instance", instance["DBInstanceIdentifier"], ["failure"], loss.message)
    return True

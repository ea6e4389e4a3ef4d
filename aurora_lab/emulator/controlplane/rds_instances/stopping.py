"""Reconcile steps that stop and start an RDS instance, on request or when it loses its KMS key.

The statuses and time limits are those of a cluster (`clusters/stopping.py`).
"""

from __future__ import annotations

from aurora_lab.emulator.controlplane.clusters.stopping import (
    MAX_RECOVERABLE_TIME,
    MAX_STOPPED_TIME,
    timestamp_after,
)
from aurora_lab.emulator.controlplane.controllers.controller import complete_transition
from aurora_lab.emulator.controlplane.rds_instances.backup_steps import keep_running_for_final_snapshot
from aurora_lab.emulator.controlplane.rds_instances.controller import RdsInstanceController
from aurora_lab.emulator.controlplane.rds_instances.events import emit_instance_event
from aurora_lab.emulator.controlplane.rds_instances.servers import (
    complete_instance_transition,
    finish_with_event,
    start_servers,
    stop_servers,
)
from aurora_lab.emulator.controlplane.schema.documents import INSTANCE, Instance, replica_source
from aurora_lab.emulator.controlplane.state.kms_keys import find_kms_key, has_inaccessible_key
from aurora_lab.emulator.controlplane.state.statuses import KEY_INACCESSIBLE, KEY_INACCESSIBLE_RECOVERABLE


def stop_instance(controller: RdsInstanceController, instance: Instance) -> bool:
    if keep_running_for_final_snapshot(controller, instance):
        return False
    controller.background.wait_for_all()
    is_primary = replica_source(instance) is None
    if is_primary and controller.backup.archive.restore_window() is None:
        controller.archive_final_wal(instance)  # The first base backup needs a running server.
    stop_servers(controller, instance)
    if is_primary:
        controller.archive_final_wal(instance)
    if "recoverable_until" in instance["_lab"]:
        complete_instance_transition(controller, instance, KEY_INACCESSIBLE_RECOVERABLE)
    else:
        restart_at = timestamp_after(controller.region, MAX_STOPPED_TIME)
        finish_with_event(controller, instance, "RDS-EVENT-0087", "stopped", AutomaticRestartTime=restart_at)
    return True


def start_instance(controller: RdsInstanceController, instance: Instance) -> bool:
    start_servers(controller, instance)

    def mark_started(document: Instance) -> None:
        complete_transition(document)
        document.pop("AutomaticRestartTime", None)
        document["_lab"].pop("recoverable_until", None)

    with controller.region.store.transaction():
        controller.region.update_document(INSTANCE, instance["DBInstanceIdentifier"], mark_started)
        emit_instance_event(controller.region, "RDS-EVENT-0088", instance["DBInstanceIdentifier"])
    return True


def auto_start_when_due(controller: RdsInstanceController, instance: Instance) -> bool:
    if instance["AutomaticRestartTime"] > controller.region.now():
        return False
    emit_instance_event(controller.region, "RDS-EVENT-0154", instance["DBInstanceIdentifier"])
    controller.update_instance(instance, DBInstanceStatus="starting")
    return True


def apply_key_loss(controller: RdsInstanceController, instance: Instance) -> bool:
    """Change the status if the KMS key is lost, or has been for 7 days. Return False if neither applies."""
    region = controller.region
    status = instance["DBInstanceStatus"]
    private = instance["_lab"]
    if (
        status in ("available", "stopped")
        and not private["failover"]
        and has_inaccessible_key(region, instance)
    ):
        new_status = "stopping"
        deadline = timestamp_after(region, MAX_RECOVERABLE_TIME)
        message = (
            "The DB instance has lost its KMS key. Within 7 days, enable the key and start the instance. Key: "
            f"{instance['KmsKeyId']}."
        )
    elif (
        status == KEY_INACCESSIBLE_RECOVERABLE
        and private["recoverable_until"] <= region.now()
        and find_kms_key(region, instance["KmsKeyId"]) is not None
    ):
        new_status = KEY_INACCESSIBLE
        deadline = private["recoverable_until"]
        message = "The DB instance was without its KMS key for 7 days, so it can now only be restored from a backup."
    else:
        return False

    def set_status(document: Instance) -> None:
        if document["DBInstanceStatus"] == status:
            document["DBInstanceStatus"] = new_status
            document["_lab"]["recoverable_until"] = deadline
            document.pop("AutomaticRestartTime", None)

    with region.store.transaction():
        region.update_document(INSTANCE, instance["DBInstanceIdentifier"], set_status)
        region.add_event("db-instance", instance["DBInstanceIdentifier"], ["failure"], message)
    return True

"""Reconcile steps that stop a cluster, on request or when it loses its KMS key (FACTS 4.18, 11.17).

    cluster status           step or trigger                                     → next status
    stopping                 stop the servers, readers first                     → stopped, or …-recoverable
    stopped                  7 lab days have passed                              → starting
    available, stopped       the key is disabled or scheduled for deletion       → stopping, …-recoverable
    …-recoverable            7 lab days have passed                              → inaccessible-encryption-credentials

A cluster in `inaccessible-encryption-credentials-recoverable` must be started by the user once its key is enabled. It
keeps that status while the key is missing from KMS, for example after a restart of the region.
"""

from datetime import timedelta
from functools import partial
from typing import Any, NamedTuple

from aurora_lab.common.lab_events import KEY_LOST
from aurora_lab.emulator.controlplane.clusters.controller import ClusterController
from aurora_lab.emulator.controlplane.controllers.controller import complete_transition
from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER,
    INSTANCE,
    Cluster,
    Instance,
    is_instance,
    is_rds_instance,
    resource_status,
)
from aurora_lab.emulator.controlplane.state.component import Component
from aurora_lab.emulator.controlplane.state.kms_keys import find_kms_key, has_inaccessible_key
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.statuses import KEY_INACCESSIBLE, KEY_INACCESSIBLE_RECOVERABLE

MAX_STOPPED_TIME = timedelta(days=7)
"""Lab time after which a stopped cluster starts automatically (FACTS 4.18)."""
MAX_RECOVERABLE_TIME = timedelta(days=7)
"""Lab time for which a cluster that has lost its KMS key can be recovered (FACTS 11.17)."""


class KeyLoss(NamedTuple):
    status: str
    recoverable_until: str
    message: str


def stop_cluster(controller: ClusterController, cluster: Cluster) -> bool:
    """Stop all of a cluster's servers, and keep its volume."""
    # The first base backup needs a running server, so it may finish.
    if controller.plane.backup.archive.restore_window() is not None:
        controller.cancel_background_step("backup", None)
    for instance in controller.instances(cluster):
        controller.background.cancel(instance["DbiResourceId"])
    controller.background.wait_for_all()
    key_lost = "recoverable_until" in cluster["_lab"]
    status = KEY_INACCESSIBLE_RECOVERABLE if key_lost else "stopped"
    for instance in controller.instances_in_stop_order(cluster):
        controller.stop_server(instance["DbiResourceId"])
        controller.update_instance(instance, partial(_mark_stopped, status=status))
    controller.plane.nodes.stop()
    restart_fields = (
        {}
        if key_lost
        else {"AutomaticRestartTime": controller.region.clock.timestamp_after(MAX_STOPPED_TIME)}
    )
    with controller.region.store.transaction():
        controller.update_cluster(lambda item: complete_transition(item, status, **restart_fields))
        if not key_lost:
            controller.emit_rds_event("RDS-EVENT-0150", cluster)
    return True


def find_key_loss(region: RegionState, document: Cluster | Instance) -> KeyLoss | None:
    """Return the transition that is due because the KMS key is lost, or has been for 7 days."""
    status = resource_status(document)
    title, noun = ("DB instance", "instance") if is_instance(document) else ("cluster", "cluster")
    if status in ("available", "stopped") and has_inaccessible_key(region, document):
        message = (
            f"The {title} {KEY_LOST}. Within 7 days, enable the key and start the {noun}. Key: "
            f"{document['KmsKeyId']}."
        )
        return KeyLoss("stopping", region.clock.timestamp_after(MAX_RECOVERABLE_TIME), message)
    if status == KEY_INACCESSIBLE_RECOVERABLE:
        deadline = document["_lab"]["recoverable_until"]
        if deadline <= region.now() and find_kms_key(region, document["KmsKeyId"]) is not None:
            message = f"The {title} was without its KMS key for 7 days, so it can now only be restored from a backup."
            return KeyLoss(KEY_INACCESSIBLE, deadline, message)
    return None


def apply_key_loss_or_timeout(controller: ClusterController, cluster: Cluster) -> bool:
    """Change the status if the KMS key is lost or a 7-day limit has expired. Return False if neither applies."""
    if loss := find_key_loss(controller.region, cluster):
        return _set_status(
            controller, cluster, loss.status, loss.message, recoverable_until=loss.recoverable_until
        )
    if cluster["Status"] == "stopped" and cluster["AutomaticRestartTime"] <= controller.region.now():
        controller.emit_rds_event("RDS-EVENT-0153", cluster)
        return _set_status(controller, cluster, "starting")
    return False


def _set_status(
    controller: ClusterController,
    cluster: Cluster,
    status: str,
    failure_message: str = "",
    **private_fields: str,
) -> bool:
    """Set the status of a cluster and its instances, unless the cluster's status has changed meanwhile."""

    def set_status(item: Cluster) -> None:
        complete_transition(item, status, _lab={**item["_lab"], **private_fields})
        item.pop("AutomaticRestartTime", None)

    with controller.region.store.transaction():
        current = controller.load_cluster()
        if current is None or current["Status"] != cluster["Status"]:
            return True
        for instance in controller.instances(current):
            controller.set_instance_status(instance, status)
        controller.update_cluster(set_status)
        if failure_message:
            controller.emit_event(failure_message, "failure")
    return True


def _mark_stopped(instance: Instance, status: str) -> None:
    complete_transition(instance, status)
    instance["_lab"].pop("pause", None)


class KmsKeyChangeHook(Component):
    """Wakes the controllers of encrypted databases after each KMS call, since they don't poll their keys."""


def wake_encrypted_databases(region: RegionState, _kms: Any) -> None:
    """Wake the controller of each encrypted cluster and RDS instance, so that it checks its KMS key."""
    for name, cluster in region.store.view(CLUSTER).items():
        if cluster.get("KmsKeyId"):
            region.wake_cluster(name)
    for instance in region.store.view(INSTANCE).values():
        if instance.get("KmsKeyId") and is_rds_instance(instance):
            region.wake_controller(instance["_lab"]["plane"])

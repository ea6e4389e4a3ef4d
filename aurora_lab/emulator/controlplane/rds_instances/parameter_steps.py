"""The reconcile step that applies DB parameter group values to the servers of RDS instances."""

from __future__ import annotations

import logging
from contextlib import suppress
from functools import partial

from aurora_lab.emulator.controlplane.parameters.effects import parameter_group_values
from aurora_lab.emulator.controlplane.parameters.warnings import report_parameters
from aurora_lab.emulator.controlplane.rds_instances.controller import RdsInstanceController, ReplicationGroup
from aurora_lab.emulator.controlplane.schema.documents import (
    INSTANCE,
    INSTANCE_PARAMETER_GROUP,
    Instance,
    InstancePrivate,
    active_server_id,
    instance_server_ports,
)
from aurora_lab.emulator.dataplane.types import NotReachableError, ParameterError

log = logging.getLogger(__name__)


def sync_parameter_groups(controller: RdsInstanceController, instances: ReplicationGroup) -> bool:
    """Apply changed parameter group values to the running servers. Return whether a document was updated."""
    store_version = controller.region.store.change_count
    if store_version == controller.parameters_change_count:
        return False
    for instance in instances:
        if instance["DBInstanceStatus"] != "available" or not controller.plane.is_running(
            active_server_id(instance)
        ):
            continue
        private = instance["_lab"]
        state = _reload_parameters(controller, instance)
        status = _parameter_apply_status(controller, instance, state)
        groups = [{**group, "ParameterApplyStatus": status} for group in instance["DBParameterGroups"]]
        if groups != instance["DBParameterGroups"] or {**private, **state} != private:
            controller.region.update_document(
                INSTANCE,
                instance["DBInstanceIdentifier"],
                partial(_set_parameter_state, state=state, status=status),
            )
            return True
    controller.parameters_change_count = store_version
    return False


def _set_parameter_state(instance: Instance, state: InstancePrivate, status: str) -> None:
    instance["_lab"].update(state)
    for group in instance["DBParameterGroups"]:
        group["ParameterApplyStatus"] = status


def _reload_parameters(controller: RdsInstanceController, instance: Instance) -> InstancePrivate:
    """Reload an instance's parameters if they have changed, and return the private fields to store."""
    private = instance["_lab"]
    spec = controller.server_spec(instance)
    parameters = dict(spec.parameters)
    needs_restart = private.get("waiting_for_restart", False)
    failed = private.get("parameters_failed", False)
    if parameters != private.get("parameters"):
        report_parameters(controller.region, None, instance, parameters, private.get("parameters"))
        try:
            needs_restart = bool(controller.plane.apply_parameters(spec))
            failed = False
            for standby in list(instance_server_ports(instance))[1:]:
                # An unreachable standby gets the new parameters when it is rebuilt.
                with suppress(NotReachableError):
                    controller.plane.apply_parameters(controller.server_spec(instance, standby))
        except ParameterError:
            log.exception("parameters of %s were not applied", instance["DBInstanceIdentifier"])
            failed = True
    return {"parameters": parameters, "waiting_for_restart": needs_restart, "parameters_failed": failed}


def _parameter_apply_status(
    controller: RdsInstanceController, instance: Instance, state: InstancePrivate
) -> str:
    if state["parameters_failed"]:
        return "failed-to-apply"
    store = controller.region.store
    private = instance["_lab"]
    name = instance["DBParameterGroups"][0]["DBParameterGroupName"]
    booted_group = (private.get("booted_groups") or {}).get("instance", name)
    current_values = parameter_group_values(store, INSTANCE_PARAMETER_GROUP, name, None)
    pending = (
        state["waiting_for_restart"]
        or booted_group != name
        or current_values
        != parameter_group_values(store, INSTANCE_PARAMETER_GROUP, name, private.get("booted_at"))
    )
    return "pending-reboot" if pending else "in-sync"

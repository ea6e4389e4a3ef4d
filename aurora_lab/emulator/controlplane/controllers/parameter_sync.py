"""Applies the values of parameter groups to the running servers of an Aurora or RDS instance."""

import logging
from collections.abc import Iterable
from contextlib import suppress
from typing import Any

from aurora_lab.emulator.controlplane.controllers.controller import Controller
from aurora_lab.emulator.controlplane.parameters.effects import (
    parameter_group_values,
    serverless_max_connections,
)
from aurora_lab.emulator.controlplane.parameters.warnings import report_parameters
from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER_PARAMETER_GROUP,
    INSTANCE_PARAMETER_GROUP,
    Cluster,
    Instance,
    InstancePrivate,
    ParameterGroup,
)
from aurora_lab.emulator.controlplane.simple_resources.instance_classes import is_serverless
from aurora_lab.emulator.controlplane.store import Kind
from aurora_lab.emulator.dataplane.types import InstanceSpec, NotReachableError, ParameterError

log = logging.getLogger(__name__)


def sync_instance_parameters(
    controller: Controller[Any],
    cluster: Cluster | None,
    instance: Instance,
    spec: InstanceSpec,
    standbys: Iterable[InstanceSpec] = (),
) -> bool:
    """Reload changed parameters, and update the groups' apply statuses. Return whether the document has changed."""
    store = controller.region.store
    private = instance["_lab"]
    state: InstancePrivate = {
        "parameters": dict(spec.parameters),
        "waiting_for_restart": private.get("waiting_for_restart", False),
        "parameters_failed": private.get("parameters_failed", False),
    }
    if state["parameters"] != private.get("parameters"):
        report_parameters(controller.region, cluster, instance, spec.parameters, private.get("parameters"))
        try:
            state["waiting_for_restart"] = bool(controller.plane.apply_parameters(spec))
            state["parameters_failed"] = False
            for standby in standbys:
                # An unreachable standby gets the new parameters when it is rebuilt.
                with suppress(NotReachableError):
                    controller.plane.apply_parameters(standby)
        except ParameterError:
            log.exception("parameters of %s were not applied", spec.identifier)
            state["parameters_failed"] = True

    def apply_status(scope: str, kind: Kind[ParameterGroup], name: str) -> str:
        if state["parameters_failed"]:
            return "failed-to-apply"
        needs_reboot = (
            state["waiting_for_restart"]
            or _has_pending_max_connections(cluster, instance)
            or (private.get("booted_groups") or {}).get(scope, name) != name
            or parameter_group_values(store, kind, name, None)
            != parameter_group_values(store, kind, name, private.get("booted_at"))
        )
        return "pending-reboot" if needs_reboot else "in-sync"

    if cluster is not None:
        state["cluster_group_status"] = apply_status(
            "cluster", CLUSTER_PARAMETER_GROUP, cluster["DBClusterParameterGroup"]
        )
    group = instance["DBParameterGroups"][0]
    status = apply_status("instance", INSTANCE_PARAMETER_GROUP, group["DBParameterGroupName"])
    if status == group.get("ParameterApplyStatus") and {**private, **state} == private:
        return False

    def record_state(item: Instance) -> None:
        item["_lab"].update(state)
        item["DBParameterGroups"][0]["ParameterApplyStatus"] = status

    controller.update_instance(instance, record_state)
    return True


def _has_pending_max_connections(cluster: Cluster | None, instance: Instance) -> bool:
    """Return whether a reboot would change `max_connections`, which depends on the capacity range (FACTS 5.11)."""
    booted_range = instance["_lab"].get("booted_range")
    if cluster is None or not booted_range or not is_serverless(instance):
        return False
    booted_cluster: Cluster = {**cluster, "ServerlessV2ScalingConfiguration": booted_range}
    return serverless_max_connections(booted_cluster) != serverless_max_connections(cluster)

"""Starts and stops the servers of an RDS instance, and records the results in its document."""

from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial

from aurora_lab.common.cancellation import cancellable
from aurora_lab.emulator.controlplane.parameters.warnings import report_parameters
from aurora_lab.emulator.controlplane.rds_instances.controller import NO_CLUSTER_GROUP, RdsInstanceController
from aurora_lab.emulator.controlplane.schema.documents import (
    INSTANCE,
    Instance,
    InstancePrivate,
    active_server_id,
    instance_server_ports,
    replica_source,
    server_zone,
)
from aurora_lab.emulator.controlplane.state.outages import is_zone_down_for
from aurora_lab.emulator.dataplane.types import InstanceSpec, NotReachableError
from aurora_lab.emulator.runtime.base import ServerStartError


def is_server_zone_up(controller: RdsInstanceController, instance: Instance, server_id: str) -> bool:
    """Return whether the server's Availability Zone is up. No server starts during an outage (FACTS 4.12)."""
    return not is_zone_down_for(controller.region, server_zone(instance, server_id), instance)


def _require_zone_up(controller: RdsInstanceController, instance: Instance, server_id: str) -> None:
    if not is_server_zone_up(controller, instance, server_id):
        raise NotReachableError(
            f"{server_zone(instance, server_id)} has an outage: no server can be started in it."
        )


def start_replica(controller: RdsInstanceController, instance: Instance) -> bool:
    """Start or repoint a read replica to stream from its source's primary. Return False if no primary is running."""
    source = controller.replica_source(instance)
    if source is None or not controller.plane.is_running(active_server_id(source)):
        return False
    server_id = active_server_id(instance)
    _require_zone_up(controller, instance, server_id)
    booting_instance = _with_boot_state(controller, instance)
    spec = controller.server_spec(booting_instance)
    controller.plane.start_reader(spec, controller.server_spec(source))
    _record_boot(controller, booting_instance, spec)
    controller.watch_server(server_id)
    controller.set_instance_private(instance, follows=active_server_id(source))
    controller.set_serving(server_id, True)
    return True


def start_servers(controller: RdsInstanceController, instance: Instance) -> None:
    """Start an instance's servers, including the standby. Raise an error if they can't start now."""
    if replica_source(instance) is not None:
        if not start_replica(controller, instance):
            raise NotReachableError(f"The source of {instance['DBInstanceIdentifier']} is not running.")
        return
    start_primary(controller, instance)
    if instance["_lab"]["standby"]:
        # Reload the document, so that the standby gets the parameters that the primary started with.
        start_standby(controller, reload_instance(controller, instance))


def _with_boot_state(controller: RdsInstanceController, instance: Instance) -> Instance:
    """Return the document to start a server with. Pending parameters apply only if the server is stopped."""
    if controller.plane.is_running(active_server_id(instance)):
        return instance
    groups = {
        "cluster": NO_CLUSTER_GROUP,
        "instance": instance["DBParameterGroups"][0]["DBParameterGroupName"],
    }
    private: InstancePrivate = {
        **instance["_lab"],
        "booted_at": controller.region.now(),
        "booted_groups": groups,
    }
    return {**instance, "_lab": private}


def _record_boot(controller: RdsInstanceController, booting_instance: Instance, spec: InstanceSpec) -> None:
    """Record the parameters that a server was started with. Do nothing if it was already running."""
    private = booting_instance["_lab"]
    if reload_instance(controller, booting_instance)["_lab"].get("booted_at") != private.get("booted_at"):
        report_parameters(controller.region, None, booting_instance, spec.parameters)
        controller.set_instance_private(
            booting_instance,
            booted_at=private["booted_at"],
            booted_groups=private["booted_groups"],
            parameters=dict(spec.parameters),
            waiting_for_restart=False,
            parameters_failed=False,
        )


def start_primary(controller: RdsInstanceController, instance: Instance) -> None:
    """Start the server that the instance's endpoint resolves to, or adopt it if it is already running."""
    server_id = active_server_id(instance)
    _require_zone_up(controller, instance, server_id)
    if not controller.plane.is_running(server_id) and not instance["_lab"]["synchronous"]:
        controller.rds_plane.set_synchronous_standby(server_id, None)
    booting_instance = _with_boot_state(controller, instance)
    spec = controller.server_spec(booting_instance)
    with _reassign_port_on_failure(controller, instance, server_id):
        controller.plane.start_writer(spec)
    _record_boot(controller, booting_instance, spec)
    controller.watch_server(server_id)
    controller.set_serving(server_id, True)


def start_primary_if_down(controller: RdsInstanceController, instance: Instance) -> bool:
    """Return whether the primary was started. It isn't if it runs already, or if its AZ has an outage."""
    server_id = active_server_id(instance)
    if controller.plane.is_running(server_id) or not is_server_zone_up(controller, instance, server_id):
        return False
    start_primary(controller, instance)
    return True


def start_standby(controller: RdsInstanceController, instance: Instance) -> None:
    """Start the standby streaming from the primary, then turn on synchronous replication."""
    server_id = active_server_id(instance)
    standby = instance["_lab"]["standby"]["resource"]
    _require_zone_up(controller, instance, standby)
    with (
        cancellable(partial(is_deleting, controller, instance)),
        _reassign_port_on_failure(controller, instance, standby),
    ):
        controller.plane.start_reader(
            controller.server_spec(instance, standby), controller.server_spec(instance)
        )
    controller.watch_server(standby)
    controller.rds_plane.set_synchronous_standby(server_id, standby)

    def mark_synchronous(document: Instance) -> None:
        if active_server_id(document) == server_id:
            document["_lab"]["synchronous"] = True

    controller.update_instance(instance, mark_synchronous)


@contextmanager
def _reassign_port_on_failure(
    controller: RdsInstanceController, instance: Instance, server_id: str
) -> Iterator[None]:
    """Give a server a new port if it fails to start, because another program may have taken the old one."""
    try:
        yield
    except ServerStartError:
        if not controller.plane.is_running(server_id):
            port = controller.region.allocate_port()
            is_primary = server_id == active_server_id(instance)

            def set_port(document: Instance) -> None:
                (document["_lab"] if is_primary else document["_lab"]["standby"])["port"] = port

            controller.update_instance(instance, set_port)
        raise


def stop_servers(controller: RdsInstanceController, instance: Instance) -> None:
    """Stop an instance's servers cleanly. The primary stops first, so that the standby receives all WAL."""
    for server_id in instance_server_ports(instance):
        controller.stop_server(server_id)


def is_deleting(controller: RdsInstanceController, instance: Instance) -> bool:
    current = controller.region.store.view(INSTANCE).get(instance["DBInstanceIdentifier"], instance)
    return current["DBInstanceStatus"] == "deleting"


def reload_instance(controller: RdsInstanceController, instance: Instance) -> Instance:
    """Return the currently stored document, or `instance` if it has been deleted."""
    return controller.region.store.get(INSTANCE, instance["DBInstanceIdentifier"]) or instance

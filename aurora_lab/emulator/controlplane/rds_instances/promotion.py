"""Read replica promotion, and Multi-AZ failover from an RDS instance's primary to its standby."""

from aurora_lab.emulator.controlplane.controllers.controller import complete_failover, complete_transition
from aurora_lab.emulator.controlplane.rds_instances.controller import RdsInstanceController
from aurora_lab.emulator.controlplane.schema.documents import Instance, active_server_id
from aurora_lab.emulator.controlplane.state.events import emit_rds_event
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.dataplane.rds_plane import RdsInstancePlane


def promote_read_replica(controller: RdsInstanceController, replica: Instance) -> None:
    """Promote a read replica to a standalone instance. It gets its own controller, which restarts it."""
    plane_id = replica["DbiResourceId"]
    source = controller.replica_source(replica)
    controller.release_server(active_server_id(replica))
    new_plane = controller.region.build_data_plane(plane_id)
    assert isinstance(new_plane, RdsInstancePlane)
    controller.rds_plane.promote_read_replica(controller.server_spec(replica), new_plane)

    def mark_promoted(document: Instance) -> None:
        document.pop("ReadReplicaSourceDBInstanceIdentifier", None)
        if source is not None:
            document["_lab"]["promoted_from"] = source["DbiResourceId"]
        document["_lab"].update({"plane": plane_id, "promote": False, "follows": None, "restart": False})
        complete_transition(document, "rebooting")

    controller.update_instance(replica, mark_promoted)
    controller.region.wake_controller(plane_id)


def record_failover(region: RegionState, instance: Instance, *, planned: bool) -> None:
    """Add a failover record to `instance` and emit the start event. The caller stores the document."""
    instance["_lab"]["failover"] = {"planned": planned, "promoted": False}
    emit_rds_event(region, "RDS-EVENT-0013", instance["DBInstanceIdentifier"])


def run_multi_az_failover(controller: RdsInstanceController, instance: Instance) -> bool:
    """Run or resume the recorded failover: promote the standby, then point the endpoint to it."""
    record = instance["_lab"]["failover"]
    if not record["promoted"]:
        old_primary = active_server_id(instance)
        new_primary = instance["_lab"]["standby"]["resource"]
        controller.set_serving(old_primary, False)
        controller.cancel_steps_if_hung(old_primary)
        messages = controller.rds_plane.fail_over(
            controller.server_spec(instance, new_primary),
            controller.server_spec(instance, old_primary),
            record["planned"],
        )
        for message in messages:
            controller.region.add_event("db-instance", instance["DBInstanceIdentifier"], ["failure"], message)
        controller.kill_server(old_primary)
        controller.update_instance(instance, _swap_primary_and_standby)
        controller.watch_server(new_primary)
        controller.started_servers.discard(old_primary)
        controller.set_serving(new_primary, True)

    controller.finish_instance_step(instance, "RDS-EVENT-0049", complete_failover)
    return True


def _swap_primary_and_standby(instance: Instance) -> None:
    """Update the document after a promotion. The old primary's server is later rebuilt as the standby."""
    private = instance["_lab"]
    old_primary = {"resource": active_server_id(instance), "port": private["port"]}
    new_primary = private["standby"]
    private.update(
        {
            "server": new_primary["resource"],
            "port": new_primary["port"],
            "standby": old_primary,
            "synchronous": False,
        }
    )
    private["failover"]["promoted"] = True
    zones = instance["AvailabilityZone"], instance["SecondaryAvailabilityZone"]
    instance["SecondaryAvailabilityZone"], instance["AvailabilityZone"] = zones

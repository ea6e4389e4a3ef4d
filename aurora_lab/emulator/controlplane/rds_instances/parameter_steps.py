"""The reconcile step that applies DB parameter group values to the servers of RDS instances."""

from aurora_lab.emulator.controlplane.controllers.parameter_sync import sync_instance_parameters
from aurora_lab.emulator.controlplane.rds_instances.controller import RdsInstanceController, ReplicationGroup
from aurora_lab.emulator.controlplane.schema.documents import (
    instance_server_ports,
)


def sync_parameter_groups(controller: RdsInstanceController, instances: ReplicationGroup) -> bool:
    """Apply changed parameter group values to the running servers. Return whether a document was updated."""
    store_version = controller.region.store.change_count
    if store_version == controller.parameters_change_count:
        return False
    for instance in instances:
        primary, *standbys = instance_server_ports(instance)
        if instance["DBInstanceStatus"] != "available" or not controller.plane.is_running(primary):
            continue
        standby_specs = (controller.server_spec(instance, standby) for standby in standbys)
        if sync_instance_parameters(
            controller, None, instance, controller.server_spec(instance), standby_specs
        ):
            return True
    controller.parameters_change_count = store_version
    return False

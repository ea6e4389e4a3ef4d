"""Stores and updates the documents of RDS instances for the API actions, and checks their status."""

from collections.abc import Callable

from aurora_lab.emulator.controlplane.api.errors import aws_error, invalid_parameter_value
from aurora_lab.emulator.controlplane.clusters.actions import listen_on_port
from aurora_lab.emulator.controlplane.clusters.documents import (
    get_instance,
    instance_state_error,
    put_instance,
)
from aurora_lab.emulator.controlplane.clusters.instance_actions import validate_instance_name_and_quotas
from aurora_lab.emulator.controlplane.rds_instances.documents import (
    build_rds_instance,
    format_rds_instance,
    is_backing_up,
)
from aurora_lab.emulator.controlplane.schema.documents import INSTANCE, Instance, is_rds_instance
from aurora_lab.emulator.controlplane.simple_resources.placement import resolve_placement
from aurora_lab.emulator.controlplane.simple_resources.subnets import subnet_group_name
from aurora_lab.emulator.controlplane.simple_resources.tags import store_initial_tags
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.resource_engine import record_substitute
from aurora_lab.emulator.controlplane.store import Document


def store_new_rds_instance(
    region: RegionState,
    identifier: str,
    params: Document,
    storage_fields: Document,
    *,
    source: Instance | None = None,
    restore: Document | None = None,
) -> Document:
    """Store a new instance, which its controller then creates, and return the API response.

    `restore` describes the backup that its data comes from. Raises DBInstanceAlreadyExistsFault,
    InstanceQuotaExceededFault, and errors for invalid values.
    """
    with region.store.transaction():
        validate_instance_name_and_quotas(region, identifier, [])
        if source is not None:
            params = {"DBSubnetGroupName": subnet_group_name(source), **params}
        params = {**params, "VpcSecurityGroupIds": resolve_placement(region, params)}
        instance = build_rds_instance(region, identifier, params, storage_fields, source)
        if restore is not None:
            instance["_lab"]["restore"] = restore
        listen_on_port(region, instance["Endpoint"]["Port"])
        record_substitute(region, instance)
        region.store.put(INSTANCE, identifier, instance)
        store_initial_tags(region, instance["DBInstanceArn"], params.get("Tags"))
    region.publish_changes()
    region.wake_controller(instance["_lab"]["plane"])
    region.wake_components()
    return {"DBInstance": format_rds_instance(region, instance)}


def update_rds_instance(region: RegionState, identifier: str, mutate: Callable[[Instance], None]) -> Document:
    """Apply `mutate` to an instance in a transaction, wake its controller, and return the API response.

    `mutate` may change the identifier.
    """
    with region.store.transaction():
        instance = get_instance(region, identifier)
        old_identifier = instance["DBInstanceIdentifier"]
        mutate(instance)
        # Store the new name before deleting the old one, so that the billing ledger treats both as the same instance.
        put_instance(region, instance)
        if instance["DBInstanceIdentifier"] != old_identifier:
            region.store.delete(INSTANCE, old_identifier)
    region.publish_changes()
    if is_rds_instance(instance):
        region.wake_controller(instance["_lab"]["plane"])
        region.wake_components()
    return {"DBInstance": format_rds_instance(region, instance)}


def require_instance_status(
    region: RegionState, instance: Instance, *statuses: str, message: str = ""
) -> None:
    """Raise InvalidDBInstanceStateFault unless the instance has one of `statuses` and is not failing over.

    During a manual snapshot, the status counts as `backing-up`.
    """
    status = instance["DBInstanceStatus"]
    if status == "available" and is_backing_up(region, instance):
        status = "backing-up"
    if status not in statuses or instance["_lab"].get("failover"):
        raise instance_state_error(instance, statuses[0], status, message)


def require_replication_source(region: RegionState, source: Instance) -> None:
    """Raise AwsError unless the instance can be a replica's source."""
    require_instance_status(region, source, "available")
    if "MasterUserSecret" in source:  # FACTS 21.20
        raise invalid_parameter_value(
            "Creating read replicas for source instance with engine postgres where ManageMasterUserPassword is "
            "enabled is not supported. Turn it off with ModifyDBInstance first."
        )
    if not source["BackupRetentionPeriod"]:
        raise aws_error(
            "InvalidDBInstanceStateFault",
            "Automated backups are not enabled for this database instance. "
            "To enable automated backups, use ModifyDBInstance to set the backup retention period to a non-zero "
            "value.",
        )

"""Shared by the actions on RDS DB instances: changing a document in a transaction, checking its status."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.clusters.actions import listen
from aurora_lab.emulator.controlplane.clusters.instance_actions import check_quotas, get_instance
from aurora_lab.emulator.controlplane.metadata.tags import tags_at_creation
from aurora_lab.emulator.controlplane.rds_instances.documents import (
    is_backing_up,
    new_database,
    show_database,
)
from aurora_lab.emulator.controlplane.rds_instances.snapshots import DatabaseSnapshots
from aurora_lab.emulator.controlplane.resources.documents import INSTANCE, Instance, is_database
from aurora_lab.emulator.controlplane.state.region_state import RegionState


def put_new(
    region: RegionState,
    identifier: str,
    asked: dict[str, Any],
    storage: dict[str, Any],
    *,
    source: Instance | None = None,
    restore: dict[str, Any] | None = None,
) -> Instance:
    """Store a new instance for its worker to create, and return it. `restore`: the source of its data.

    Raises DBInstanceAlreadyExistsFault, InstanceQuotaExceededFault, and errors for invalid values.
    """
    with region.store.transaction():
        check_quotas(region, identifier, [])
        instance = new_database(region, identifier, asked, storage, source)
        if restore is not None:
            instance["_lab"]["restore"] = restore
        listen(region, instance["Endpoint"]["Port"])
        region.store.put(INSTANCE, identifier, instance)
        tags_at_creation(region, instance["DBInstanceArn"], asked.get("Tags"))
    region.publish_changes()
    region.wake_database(instance["_lab"]["plane"])
    region.part(DatabaseSnapshots).wake()
    return instance


def change(region: RegionState, identifier: str, how: Callable[[Instance], None]) -> dict[str, Any]:
    """Change an instance's document in a transaction, wake its worker, and return the action's output.

    `how` may give it another identifier.
    """
    with region.store.transaction():
        instance = get_instance(region, identifier)
        before = instance["DBInstanceIdentifier"]
        how(instance)
        # The new name first, so that the ledger sees one instance that continues.
        region.store.put(INSTANCE, instance["DBInstanceIdentifier"], instance)
        if instance["DBInstanceIdentifier"] != before:
            region.store.delete(INSTANCE, before)
    region.publish_changes()
    if is_database(instance):
        region.wake_database(instance["_lab"]["plane"])
    return {"DBInstance": show_database(region, instance)}


def require(region: RegionState, instance: Instance, *statuses: str) -> None:
    """Raises InvalidDBInstanceStateFault in any other status, and while a backup is running."""
    status = instance["DBInstanceStatus"]
    if status == "available" and is_backing_up(region, instance):
        status = "backing-up"
    if status not in statuses or instance["_lab"].get("failover"):
        raise aws_error(
            "InvalidDBInstanceStateFault",
            f"Instance {instance['DBInstanceIdentifier']} is in {status} state: it must be {statuses[0]}.",
        )

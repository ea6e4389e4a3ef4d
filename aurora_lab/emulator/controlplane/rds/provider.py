"""Unites the operations of RDS's API for the front end. Each is a method of its resource's `…Actions`, as in
`clusters/actions.py`: a new one goes there.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from functools import wraps
from inspect import Parameter, Signature, getmembers, isfunction
from pkgutil import resolve_name
from typing import Any, Final

from botocore.model import OperationModel

from aurora_lab.emulator.controlplane.api.dispatch import provider_method_name
from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.api.long_polling import long_poll
from aurora_lab.emulator.controlplane.api.models import service_model
from aurora_lab.emulator.controlplane.clusters.backtracks import BacktrackActions
from aurora_lab.emulator.controlplane.clusters.deletion import ClusterDeletionActions
from aurora_lab.emulator.controlplane.clusters.documents import get_cluster
from aurora_lab.emulator.controlplane.clusters.endpoints import ClusterEndpointActions
from aurora_lab.emulator.controlplane.clusters.instance_actions import InstanceActions, get_instance
from aurora_lab.emulator.controlplane.clusters.maintenance import MaintenanceActions
from aurora_lab.emulator.controlplane.clusters.restores import RestoreActions
from aurora_lab.emulator.controlplane.controllers.worker import HOLD_SECONDS
from aurora_lab.emulator.controlplane.global_databases.actions import MemberActions
from aurora_lab.emulator.controlplane.metadata.account import AccountActions
from aurora_lab.emulator.controlplane.metadata.certificates import CertificateActions
from aurora_lab.emulator.controlplane.metadata.engines import EngineActions, OrderableActions
from aurora_lab.emulator.controlplane.metadata.events import EventActions
from aurora_lab.emulator.controlplane.metadata.option_groups import OptionGroupActions
from aurora_lab.emulator.controlplane.metadata.subnets import SubnetGroupActions
from aurora_lab.emulator.controlplane.metadata.tags import TagActions
from aurora_lab.emulator.controlplane.parameters.actions import ParameterActions
from aurora_lab.emulator.controlplane.parts import PARTS
from aurora_lab.emulator.controlplane.rds_instances.actions import DatabaseActions
from aurora_lab.emulator.controlplane.rds_instances.documents import completed, is_backing_up, is_optimizing
from aurora_lab.emulator.controlplane.rds_instances.migrations import MigrationActions
from aurora_lab.emulator.controlplane.rds_instances.offer import OfferActions
from aurora_lab.emulator.controlplane.rds_instances.restores import (
    AutomatedBackupActions,
    DatabaseRestoreActions,
)
from aurora_lab.emulator.controlplane.rds_instances.snapshot_actions import get_snapshot
from aurora_lab.emulator.controlplane.resources.documents import INSTANCE, POSTGRES, is_database
from aurora_lab.emulator.controlplane.state.common import no_filters, parse_arn
from aurora_lab.emulator.controlplane.state.part import Actions, Part
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document

# The operations that Aurora and RDS for PostgreSQL share: a request goes to the one that owns the resource.


class SharedOperations(Actions):
    def create_db_instance(self, *, Engine: str, **asked: Any) -> dict[str, Any]:
        """Create a database with its own storage, or an instance of an Aurora cluster."""
        if Engine == POSTGRES:
            return DatabaseActions(self.region).create_db_instance(**asked)
        return InstanceActions(self.region).create_db_instance(Engine=Engine, **asked)

    def describe_db_instances(self, **asked: Any) -> dict[str, Any]:
        """Describe instances; a waiter's call also waits while a snapshot is made of one."""
        region = self.region

        def settled() -> bool:
            found = region.store.all(INSTANCE)
            wanted = str(asked.get("DBInstanceIdentifier") or "").rpartition(":")[2].lower()
            return not any(
                is_backing_up(region, item) or is_optimizing(region, item)
                for item in found
                if wanted in ("", item["DBInstanceIdentifier"])
            )

        long_poll(settled, region.changed, HOLD_SECONDS)
        found = InstanceActions(region).describe_db_instances(**asked)["DBInstances"]
        return {"DBInstances": [completed(region, item) if is_database(item) else item for item in found]}

    def modify_db_instance(self, *, DBInstanceIdentifier: str, **asked: Any) -> dict[str, Any]:
        return self._of(DBInstanceIdentifier).modify_db_instance(
            DBInstanceIdentifier=DBInstanceIdentifier, **asked
        )

    def delete_db_instance(self, *, DBInstanceIdentifier: str, **asked: Any) -> dict[str, Any]:
        return self._of(DBInstanceIdentifier).delete_db_instance(
            DBInstanceIdentifier=DBInstanceIdentifier, **asked
        )

    def reboot_db_instance(self, *, DBInstanceIdentifier: str, ForceFailover: bool = False) -> dict[str, Any]:
        return self._of(DBInstanceIdentifier).reboot_db_instance(
            DBInstanceIdentifier=DBInstanceIdentifier, ForceFailover=ForceFailover
        )

    def _of(self, identifier: str) -> InstanceActions | DatabaseActions:
        of_rds = is_database(get_instance(self.region, identifier))
        return DatabaseActions(self.region) if of_rds else InstanceActions(self.region)

    def describe_orderable_db_instance_options(self, *, Engine: str, **asked: Any) -> dict[str, Any]:
        offer = OfferActions if Engine == POSTGRES else OrderableActions
        return offer(self.region).describe_orderable_db_instance_options(Engine=Engine, **asked)

    def restore_db_cluster_from_snapshot(self, *, SnapshotIdentifier: str, **asked: Any) -> dict[str, Any]:
        """Restore from a cluster snapshot or, by its ARN, from a DB snapshot (API `SnapshotIdentifier`)."""
        arn = parse_arn(SnapshotIdentifier)
        restores = MigrationActions if arn is not None and arn.kind == "snapshot" else RestoreActions
        return restores(self.region).restore_db_cluster_from_snapshot(
            SnapshotIdentifier=SnapshotIdentifier, **asked
        )


# Empty lists of resources that don't exist here, as in a new AWS account: programs that only check go on.
#
# The operations are read from the API's own description, so a newer description adds its lists here, too.

PAGES = frozenset({"Marker", "MaxRecords"})
FINDERS: Final[Mapping[str, Callable[[RegionState, str], object]]] = {
    "DBClusterIdentifier": get_cluster,
    "DBInstanceIdentifier": get_instance,
    "DBSnapshotIdentifier": get_snapshot,
}
"""Parameters that name an existing resource; each lookup raises its own not-found error."""
NO_FILTERS = "currently supported"
"""AWS's documentation says this of parameters that it refuses."""
NOT_FOUND = "NotFoundFault"


def with_empty_lists(provider: type) -> type:
    """The provider, with an added method for each list operation that it lacks."""
    model = service_model("rds")
    for name in model.operation_names:
        if name.startswith("Describe") and not hasattr(provider, provider_method_name(name)):
            operation = model.operation_model(name)
            output: Any = operation.output_shape
            lists = [each for each, shape in output.members.items() if shape.type_name == "list"]
            if len(lists) == 1:
                setattr(provider, provider_method_name(name), _method(operation, lists[0]))
    return provider


def _method(operation: OperationModel, items: str) -> Callable[..., Document]:
    shape: Any = operation.input_shape
    names = [name for name in shape.members if name not in PAGES]
    filters = shape.members["Filters"].documentation if "Filters" in names else ""

    def method(self: Any, **asked: Any) -> Document:
        if NO_FILTERS in filters:
            no_filters(asked.get("Filters"))
        for name, value in asked.items():
            # Without an error of its own, a parameter only filters the list.
            if value is None or (fault := _fault(operation, name)) is None:
                continue
            if name not in FINDERS:
                raise aws_error(fault, f"{fault.removesuffix(NOT_FOUND)} {value} not found.")
            FINDERS[name](self.region, value)
        return {items: []}

    method.__name__ = provider_method_name(operation.name)
    method.__doc__ = "Nobody can have any here."
    method.__signature__ = Signature(  # type: ignore[attr-defined]
        [
            Parameter("self", Parameter.POSITIONAL_OR_KEYWORD),
            *(
                Parameter(
                    name,
                    Parameter.KEYWORD_ONLY,
                    default=Parameter.empty if name in shape.required_members else None,
                )
                for name in names
            ),
        ]
    )
    return method


def _fault(operation: OperationModel, member: str) -> str | None:
    """The not-found error for a parameter: for `ExportTaskIdentifier`, `ExportTaskNotFoundFault`."""
    stem = next(
        (member.removesuffix(end) for end in ("Identifier", "Name", "Id") if member.endswith(end)), None
    )
    names = [error.name for error in operation.error_shapes]
    return next((name for name in names if stem and name.removesuffix(NOT_FOUND).endswith(stem)), None)


# All operations of RDS, united.

WITHOUT_PART: Final = (
    MemberActions,
    ClusterDeletionActions,
    BacktrackActions,
    ClusterEndpointActions,
    InstanceActions,
    RestoreActions,
    MaintenanceActions,
    DatabaseActions,
    DatabaseRestoreActions,
    AutomatedBackupActions,
    OfferActions,
    OptionGroupActions,
    ParameterActions,
    EngineActions,
    SubnetGroupActions,
    TagActions,
    EventActions,
    CertificateActions,
    AccountActions,
)
"""The classes of resources that have no `Part`: list a new one here."""


def rds_provider(parts: Iterable[type[Part]] = PARTS) -> type:
    """One class with a method for each operation; those without one are answered as not implemented.

    Raises TypeError if two classes have the same operation, unless `SharedOperations` decides between them.
    """
    shared = _operations(SharedOperations)
    found = dict(shared)
    for owner in (*(resolve_name(name) for part in parts for name in part.actions), *WITHOUT_PART):
        own = _operations(owner)
        if twice := own.keys() & found.keys() - shared.keys():
            raise TypeError(f"{owner.__name__} has what another class has, too: {', '.join(sorted(twice))}")
        found = own | found
    return with_empty_lists(type("RdsProvider", (Actions,), found))


def _operations(owner: type[Actions]) -> dict[str, Callable[..., Any]]:
    """The methods of a class, each called on an instance of that class, so that helpers can't clash."""

    def alone(function: Callable[..., Any]) -> Callable[..., Any]:
        @wraps(function)
        def method(provider: Actions, *context: object, **asked: Any) -> Any:
            return function(owner(provider.region), *context, **asked)

        return method

    return {name: alone(each) for name, each in getmembers(owner, isfunction) if not name.startswith("_")}


RdsProvider = rds_provider()

"""Generates Describe actions that return empty lists for resource types that the emulator lacks.

A new AWS account responds the same way, so programs that only check for such resources keep working. The actions are
read from botocore's service model, so Describe actions that are new in a later botocore are covered automatically.
"""

from collections.abc import Callable, Mapping
from inspect import Parameter, Signature
from typing import Any, Final

from botocore.model import OperationModel

from aurora_lab.emulator.controlplane.api.dispatch import provider_method_name
from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.api.models import service_model
from aurora_lab.emulator.controlplane.clusters.documents import get_cluster, get_instance
from aurora_lab.emulator.controlplane.rds_instances.snapshot_actions import get_db_snapshot
from aurora_lab.emulator.controlplane.state.common import reject_filters
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document

PAGINATION_PARAMS = frozenset({"Marker", "MaxRecords"})
RESOURCE_LOOKUPS: Final[Mapping[str, Callable[[RegionState, str], object]]] = {
    "DBClusterIdentifier": get_cluster,
    "DBInstanceIdentifier": get_instance,
    "DBSnapshotIdentifier": get_db_snapshot,
}
"""Lookups for the parameters that name an existing resource. Each raises its own not-found error."""
UNSUPPORTED_DOC_PHRASE = "currently supported"
"""AWS's documentation has this phrase for parameters that it rejects."""
NOT_FOUND_SUFFIX = "NotFoundFault"


def add_empty_list_actions(provider: type) -> type:
    """Add a method to `provider` for each list action that it lacks, and return it."""
    model = service_model("rds")
    for name in model.operation_names:
        if name.startswith("Describe") and not hasattr(provider, provider_method_name(name)):
            operation = model.operation_model(name)
            output: Any = operation.output_shape
            lists = [member for member, shape in output.members.items() if shape.type_name == "list"]
            if len(lists) == 1:
                setattr(provider, provider_method_name(name), _build_empty_list_method(operation, lists[0]))
    return provider


def _build_empty_list_method(operation: OperationModel, list_field: str) -> Callable[..., Document]:
    shape: Any = operation.input_shape
    names = [name for name in shape.members if name not in PAGINATION_PARAMS]
    filters_doc = shape.members["Filters"].documentation if "Filters" in names else ""

    def method(self: Any, **params: Any) -> Document:
        if UNSUPPORTED_DOC_PHRASE in filters_doc:
            reject_filters(params.get("Filters"))
        for name, value in params.items():
            # A parameter without its own not-found error only filters the list.
            if value is None or (fault := _not_found_fault(operation, name)) is None:
                continue
            if name not in RESOURCE_LOOKUPS:
                raise aws_error(fault, f"{fault.removesuffix(NOT_FOUND_SUFFIX)} {value} not found.")
            RESOURCE_LOOKUPS[name](self.region, value)
        return {list_field: []}

    method.__name__ = provider_method_name(operation.name)
    method.__doc__ = "Return an empty list, because the emulator has no such resources."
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


def _not_found_fault(operation: OperationModel, member: str) -> str | None:
    """Return a parameter's not-found error, such as `ExportTaskNotFoundFault` for `ExportTaskIdentifier`."""
    stem = next(
        (member.removesuffix(suffix) for suffix in ("Identifier", "Name", "Id") if member.endswith(suffix)),
        None,
    )
    names = [error.name for error in operation.error_shapes]
    return next((name for name in names if stem and name.removesuffix(NOT_FOUND_SUFFIX).endswith(stem)), None)

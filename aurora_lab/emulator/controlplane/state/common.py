"""Helpers that API actions share: document lookup, Describe filters, engine families and account quotas."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, Final

from aurora_lab.emulator.controlplane.api.errors import (
    aws_error,
    invalid_parameter_combination,
    invalid_parameter_value,
)
from aurora_lab.emulator.controlplane.engines.registry import get_engine
from aurora_lab.emulator.controlplane.state.arns import parse_arn, resolve_resource_name
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.validation import normalize_identifier
from aurora_lab.emulator.controlplane.store import Document, Kind, Store

__all__ = ["invalid_parameter_combination", "invalid_parameter_value"]

AURORA_POSTGRESQL = "aurora-postgresql"
ZONE_LETTERS = ("a", "b", "c")
"""Suffixes of a Region's Availability Zones. A volume's six copies span three zones (FACTS 1.2, 1.4)."""

Filters = Sequence[Mapping[str, Any]]
type FilterGetters[T] = Mapping[str, Callable[[T], Any]]
"""Maps each supported filter's name to a function that returns a document's value for it."""
IDENTIFIER_FILTERS: Final = {"db-cluster-id": "cluster", "db-instance-id": "db"}
"""The filters that accept an identifier or an ARN, and the resource type that such an ARN must have."""
FILTER_TITLES: Final = {
    "db-cluster-id": "DB Cluster Identifiers",
    "db-instance-id": "DB Instance Identifiers",
    "engine": "Engine Names",
    "parameter-name": "ParameterNames",
}
"""The name that AWS's error messages use for each filter's values."""

QUOTAS: Final[Mapping[str, int]] = {
    "AllocatedStorage": 100_000,
    "AuthorizationsPerDBSecurityGroup": 20,
    "CustomEndpointsPerDBCluster": 5,
    "DBClusterParameterGroups": 50,
    "DBClusterRoles": 5,
    "DBClusters": 40,
    "DBInstanceRoles": 5,
    "DBInstances": 40,
    "DBParameterGroups": 50,
    "DBSecurityGroups": 25,
    "DBSubnetGroups": 50,
    "EventSubscriptions": 20,
    "ManualClusterSnapshots": 100,
    "ManualSnapshots": 100,
    "OptionGroups": 20,
    "ReadReplicasPerMaster": 15,
    "ReservedDBInstances": 40,
    "SubnetsPerDBSubnetGroup": 20,
}
"""The number of resources of each kind that an account may have in a Region, by `AccountQuota` name.

Sources: FACTS 1.24 for instances, clusters and custom endpoints, FACTS 4.5 for read replicas, and the AWS CLI's
documented output of describe-account-attributes for the rest.
"""
MAX_READERS: Final = 15
"""The maximum number of readers per cluster (FACTS 1.1, 6.2)."""


def public_fields(document: Mapping[str, Any]) -> Document:
    """Return the document without its private `_lab` field."""
    return {key: value for key, value in document.items() if key != "_lab"}


def require_document[T](store: Store, kind: Kind[T], name: str, fault_name: str, message: str) -> T:
    """Return the document of this kind and name, or raise the AWS error `fault_name`."""
    document = store.get(kind, name.lower())
    if document is None:
        raise aws_error(fault_name, message)
    return document


def require_resource[T](region: RegionState, kind: Kind[T], arn_kind: str, identifier: str) -> T:
    """Return the resource with this identifier or ARN, or raise the not-found error that is named after its kind."""
    document = region.store.get(kind, resolve_resource_name(region, arn_kind, identifier))
    if document is None:
        raise aws_error(f"{kind}NotFoundFault", f"{kind} {identifier} not found.")
    return document


def parameter_group_family(engine_version: str, engine: str | None = None) -> str:
    """Return a family such as `aurora-postgresql17`. `engine` defaults to the version's Aurora engine."""
    return f"{engine or get_engine(engine_version).name}{major_version(engine_version)}"


def major_version(engine_version: str) -> str:
    """Return the major version, such as `17` or, for MySQL, `8.4`."""
    return get_engine(engine_version).major_version(engine_version)


def availability_zones(region_name: str) -> list[str]:
    return [f"{region_name}{letter}" for letter in ZONE_LETTERS]


def apply_filters[T](documents: Sequence[T], filters: Filters | None, getters: FilterGetters[T]) -> list[T]:
    """Return the documents that match every filter.

    Raises InvalidParameterValue for an unsupported filter or a malformed identifier, and InvalidParameterCombination
    for a filter without values.
    """
    result = list(documents)
    for request_filter in filters or ():
        getter = getters.get(request_filter["Name"])
        if getter is None:
            raise invalid_parameter_value(f"Unrecognized filter name: {request_filter['Name']}")
        _validate_filter_values(request_filter["Name"], request_filter["Values"])
        accepted = set(request_filter["Values"])
        result = [item for item in result if accepted & set(_as_list(getter(item)))]
    return result


def _validate_filter_values(name: str, values: Sequence[str]) -> None:
    if not values:
        title = FILTER_TITLES.get(name, f"values of the filter {name}")
        raise invalid_parameter_combination(f"The list of {title} must not be empty.")
    if name in IDENTIFIER_FILTERS:
        for value in values:
            arn = parse_arn(value)
            type_matches = arn is not None and (arn.service, arn.kind) == ("rds", IDENTIFIER_FILTERS[name])
            normalize_identifier(arn.name if arn and type_matches else value, f"Filter: {name}")


def select_by_fields[M: Mapping[str, Any]](
    documents: Iterable[M], criteria: Mapping[str, str | None]
) -> list[M]:
    """Return the documents whose fields have these values, ignoring case. None matches any value."""
    selected = list(documents)
    for name, value in criteria.items():
        if value is not None:
            selected = [item for item in selected if str(item.get(name)).lower() == value.lower()]
    return selected


def add_filter_value(filters: Filters | None, name: str, value: str) -> Filters:
    """Return `filters` with `value` added to the filter `name`, for a request that also names a resource."""
    values = [existing for item in filters or () if item["Name"] == name for existing in item["Values"]]
    return [
        *(item for item in filters or () if item["Name"] != name),
        {"Name": name, "Values": [*values, value]},
    ]


def reject_filters(filters: Filters | None) -> None:
    """Raise InvalidParameterValue if any filter is given. For actions that support none."""
    apply_filters((), filters, {})


def _as_list(value: Any) -> list[Any]:
    return list(value) if isinstance(value, (list, tuple, set)) else [value]

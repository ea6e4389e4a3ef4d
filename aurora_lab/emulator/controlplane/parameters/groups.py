"""Looks up, creates, modifies and resets DB parameter groups and DB cluster parameter groups."""

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from aurora_lab.emulator.controlplane.api.errors import (
    aws_error,
    invalid_parameter_combination,
    invalid_parameter_value,
)
from aurora_lab.emulator.controlplane.engines.registry import engines_with_version, get_engine_by_family
from aurora_lab.emulator.controlplane.parameters.aurora import ENGINE_DEFAULTS, RESERVED_BY_LAB
from aurora_lab.emulator.controlplane.parameters.catalogue import RDS_LEVEL, postgresql_parameters
from aurora_lab.emulator.controlplane.parameters.effects import parameter_group_values
from aurora_lab.emulator.controlplane.parameters.mysql.effects import validate_character_sets
from aurora_lab.emulator.controlplane.parameters.mysql.table import mysql_parameters
from aurora_lab.emulator.controlplane.parameters.parameter import PREFIXES_ONLY_ON_AWS, Parameter
from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER,
    CLUSTER_PARAMETER_GROUP,
    INSTANCE,
    INSTANCE_PARAMETER_GROUP,
    Cluster,
    ParameterGroup,
    cluster_members,
    parameter_changes,
)
from aurora_lab.emulator.controlplane.schema.shapes import Tag
from aurora_lab.emulator.controlplane.simple_resources.engines import (
    engine_versions_in_use,
    supported_engine_versions,
)
from aurora_lab.emulator.controlplane.simple_resources.tags import store_initial_tags
from aurora_lab.emulator.controlplane.state.arns import resolve_resource_name
from aurora_lab.emulator.controlplane.state.common import QUOTAS, parameter_group_family, require_document
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.validation import normalize_identifier, require_params
from aurora_lab.emulator.controlplane.store import Document, Kind

MAX_PARAMETERS_PER_REQUEST = 20
AWS_FAMILY_PATTERN = re.compile(r"(aurora-postgresql|postgres)([12]\d|9\.\d)|(?!.*postgres)[a-z][\w.-]*\d")
"""What may be a family on AWS."""
MAX_NAME_LENGTH = 255
MAX_CHANGE_HISTORY = 20
"""The number of changes kept for each parameter. Instances that have not rebooted need the older values."""
DEFAULT_GROUP_PREFIX = "default."
PARAMETER_SOURCES = ("user", "system", "engine-default")
LOWER_CASE_TABLE_NAMES = "lower_case_table_names"


@dataclass(frozen=True, slots=True)
class ParameterGroupKind:
    """Describes one of the two kinds of parameter group: for clusters or for instances."""

    store_kind: Kind[ParameterGroup]
    """The document kind. It is also AWS's name for this kind of group, and the prefix of its field names."""
    level: str
    """`cluster` or `instance`. It determines the group's parameters and the resources that can use it."""
    arn_kind: str
    default_description: str

    @property
    def name_field(self) -> str:
        return f"{self.store_kind}Name"

    @property
    def arn_field(self) -> str:
        return f"{self.store_kind}Arn"

    def name(self, group: Mapping[str, Any]) -> str:
        return str(group[self.name_field])

    def arn(self, group: Mapping[str, Any]) -> str:
        return str(group[self.arn_field])

    @property
    def is_cluster(self) -> bool:
        return self.level == "cluster"


CLUSTER_GROUP: Final = ParameterGroupKind(
    CLUSTER_PARAMETER_GROUP, "cluster", "cluster-pg", "Default cluster parameter group for"
)
INSTANCE_GROUP: Final = ParameterGroupKind(
    INSTANCE_PARAMETER_GROUP, "instance", "pg", "Default parameter group for"
)


def version_families(kind: ParameterGroupKind, versions: Iterable[str]) -> set[str]:
    """Return the parameter group families of `versions`. RDS families have no cluster parameter groups."""
    return {
        parameter_group_family(version, engine.name)
        for version in versions
        for engine in engines_with_version(version)
        if engine.is_aurora or not kind.is_cluster
    }


def normalize_family_name(region: RegionState, kind: ParameterGroupKind, name: str) -> str:
    """Return the family's stored name. Raises InvalidParameterValue if this region cannot run the family."""
    if name.lower() not in (families := _available_families(region, kind)):
        message = f"ParameterGroupFamily {name} is not a valid parameter group family"
        offered = f"has only {', '.join(sorted(families))}"
        if AWS_FAMILY_PATTERN.fullmatch(name.lower()):
            raise invalid_parameter_value(f"{message} in this local region, which {offered}")
        raise invalid_parameter_value(message).with_advice(f"The lab {offered}.")
    return name.lower()


def _available_families(region: RegionState, kind: ParameterGroupKind) -> set[str]:
    return version_families(kind, (version for _, version in supported_engine_versions(region)))


def family_parameters(
    region: RegionState, kind: ParameterGroupKind, family_name: str
) -> dict[str, Parameter]:
    """Return a family's parameters by name. Raises InvalidParameterCombination if its engine is not installed."""
    engine = get_engine_by_family(family_name)
    if engine.passes_only_user_parameters:
        return mysql_parameters(family_name, kind.level)
    version = engine.resolve_and_install(region.engines, family_name.removeprefix(engine.name))
    # An RDS DB instance has no cluster group: its DB parameter group has all parameters.
    level = kind.level if engine.is_aurora else RDS_LEVEL
    return postgresql_parameters(region.engines.get_or_install(version).catalogue, level)


def list_parameter_groups(region: RegionState, kind: ParameterGroupKind) -> list[ParameterGroup]:
    """Return all groups of a kind sorted by name, including the default groups of the versions in use."""
    defaults = [
        build_default_group(region, kind, family_name)
        for family_name in version_families(kind, engine_versions_in_use(region))
    ]
    return sorted([*defaults, *region.store.all(kind.store_kind)], key=kind.name)


def build_default_group(region: RegionState, kind: ParameterGroupKind, family_name: str) -> ParameterGroup:
    """Return the document of a family's default group, which cannot be modified."""
    name = f"{DEFAULT_GROUP_PREFIX}{family_name}"
    return _build_group(region, kind, name, family_name, f"{kind.default_description} {family_name}")


def _build_group(
    region: RegionState, kind: ParameterGroupKind, name: str, family_name: str, description: str
) -> ParameterGroup:
    identity: Any = {kind.name_field: name, kind.arn_field: region.arn(kind.arn_kind, name)}
    group: ParameterGroup = {"DBParameterGroupFamily": family_name, "Description": description}
    group.update(identity)
    return group


def is_default_group(name: str) -> bool:
    """Return whether a name has the prefix of default groups, which users can't use."""
    return name.lower().startswith(DEFAULT_GROUP_PREFIX)


def get_parameter_group(region: RegionState, kind: ParameterGroupKind, name: str) -> ParameterGroup:
    """Return a custom or default group by name or ARN. Raises DBParameterGroupNotFound."""
    group_name = resolve_resource_name(region, kind.arn_kind, name)
    family_name = group_name.removeprefix(DEFAULT_GROUP_PREFIX)
    if is_default_group(group_name) and family_name in _available_families(region, kind):
        return build_default_group(region, kind, family_name)
    message = f"{kind.store_kind} not found: {name}"
    return require_document(
        region.store, kind.store_kind, group_name, "DBParameterGroupNotFoundFault", message
    )


def get_custom_group(region: RegionState, kind: ParameterGroupKind, name: str) -> ParameterGroup:
    """Return a user-created group. Raises DBParameterGroupNotFound, or InvalidParameterValue for a default group."""
    document = get_parameter_group(region, kind, name)
    if is_default_group(kind.name(document)):
        raise invalid_parameter_value("Cannot modify a default parameter group.")
    return document


def create_parameter_group(
    region: RegionState,
    kind: ParameterGroupKind,
    name: str,
    description: str,
    *,
    family_name: str,
    tags: Sequence[Tag] | None,
    changes: Document,
) -> ParameterGroup:
    if not description:
        raise invalid_parameter_value("The parameter Description must be provided and must not be blank.")
    stored_name = normalize_identifier(name, kind.name_field, MAX_NAME_LENGTH)
    with region.store.transaction():
        if region.store.get(kind.store_kind, stored_name) is not None:
            raise aws_error(
                "DBParameterGroupAlreadyExistsFault", f"Parameter group {stored_name} already exists"
            )
        if len(region.store.all(kind.store_kind)) >= QUOTAS["DBParameterGroups"]:
            raise aws_error(
                "DBParameterGroupQuotaExceededFault",
                f"Cannot have more than {QUOTAS['DBParameterGroups']} parameter groups.",
            )
        document = _build_group(region, kind, stored_name, family_name, description)
        document["_lab"] = {"changes": changes}
        region.store.put(kind.store_kind, stored_name, document)
        store_initial_tags(region, kind.arn(document), tags)
    return document


def is_group_in_use(region: RegionState, kind: ParameterGroupKind, name: str) -> bool:
    if kind.is_cluster:
        return any(item["DBClusterParameterGroup"] == name for item in region.store.all(CLUSTER))
    return any(
        group["DBParameterGroupName"] == name
        for item in region.store.all(INSTANCE)
        for group in item["DBParameterGroups"]
    )


def format_group_parameters(
    region: RegionState, kind: ParameterGroupKind, document: ParameterGroup
) -> list[Document]:
    """Return every parameter of a group in the API's format, with the user's values."""
    values = parameter_group_values(region.store, kind.store_kind, kind.name(document), None)
    changes = parameter_changes(document)
    responses = []
    for name, parameter in _parameter_definitions(region, kind, document).items():
        response = parameter.to_response(is_cluster=kind.is_cluster)
        if name in values:
            response |= {"ParameterValue": values[name], "Source": "user"}
            # A default value keeps its ApplyMethod (FACTS 3.34). If only one value is allowed, that default is the
            # lab's and not AWS's.
            if values[name] != parameter.value or parameter.value == parameter.allowed:
                response["ApplyMethod"] = changes[name][-1]["method"]
        responses.append(response)
    return responses


def modify_parameters(
    region: RegionState, kind: ParameterGroupKind, name: str, parameters: Sequence[Mapping[str, Any]]
) -> Document:
    """Validate and store new parameter values. Return the API response, which names the group."""
    document = get_parameter_group(region, kind, name)
    definitions = _require_modifiable(_parameter_definitions(region, kind, document), parameters)
    if not parameters:
        raise invalid_parameter_value("The parameter Parameters must be provided and must not be empty.")
    for item in parameters:
        if not item.get("ParameterValue"):
            raise invalid_parameter_value(
                f"The parameter {item['ParameterName']} must have a ParameterValue."
            )
        definitions[item["ParameterName"]].validate_value(item["ParameterValue"])
    values = parameter_group_values(region.store, kind.store_kind, kind.name(document), None)
    requested = {
        item["ParameterName"]: (item["ParameterValue"], _get_apply_method(item)) for item in parameters
    }
    # AWS ignores a parameter whose value doesn't change, even if its ApplyMethod does (FACTS 3.34).
    changes = {key: change for key, change in requested.items() if change[0] != values.get(key)}
    values |= {key: value for key, (value, _) in changes.items()}
    if get_engine_by_family(document["DBParameterGroupFamily"]).passes_only_user_parameters:
        validate_character_sets(values)
    else:
        _validate_tls_versions(values)
    return _store_changes(region, kind, name, changes)


def reset_parameters(
    region: RegionState,
    kind: ParameterGroupKind,
    name: str,
    reset_all: bool | None,
    parameters: Sequence[Mapping[str, Any]] | None,
) -> Document:
    """Remove the user's values for the named parameters, or for all. Raises the same as `modify_parameters`."""
    document = get_custom_group(region, kind, name)
    if parameters and reset_all:
        raise invalid_parameter_combination("ResetAllParameters and Parameters cannot be specified together.")
    if parameters:
        _require_modifiable(_parameter_definitions(region, kind, document), parameters)
        changes = {item["ParameterName"]: (None, _get_apply_method(item)) for item in parameters}
    elif reset_all is False or (reset_all is None and kind.is_cluster):
        raise invalid_parameter_combination(
            "Either ResetAllParameters or a list of Parameters must be specified."
        )
    else:
        # A dynamic parameter returns to its default immediately, a static one at the next reboot (API).
        definitions = _parameter_definitions(region, kind, document)
        changes = {
            item: (None, "pending-reboot" if definitions[item].static else "immediate")
            for item in document["_lab"]["changes"]
            if item in definitions
        }
    return _store_changes(region, kind, name, changes)


def _parameter_definitions(
    region: RegionState, kind: ParameterGroupKind, document: ParameterGroup
) -> dict[str, Parameter]:
    return family_parameters(region, kind, document["DBParameterGroupFamily"])


def _require_modifiable(
    definitions: dict[str, Parameter], parameters: Sequence[Mapping[str, Any]]
) -> dict[str, Parameter]:
    if len(parameters) > MAX_PARAMETERS_PER_REQUEST:
        raise invalid_parameter_value(
            f"At most {MAX_PARAMETERS_PER_REQUEST} parameters can be modified in one request, not {len(parameters)}."
        )
    for item in parameters:
        require_params(item, "ParameterName")
        name = item["ParameterName"]
        if name not in definitions and name.startswith(PREFIXES_ONLY_ON_AWS):
            raise invalid_parameter_value(
                f"The parameter {name} is not offered by this local region, which lacks its extension."
            )
        if name not in definitions:
            raise invalid_parameter_value(
                f"Could not find parameter with name: {name}. Check the spelling. If AWS has this parameter, "
                "this local region lacks it."
            )
        if name in RESERVED_BY_LAB:
            raise invalid_parameter_value(
                f"The parameter {name} cannot be modified. AWS allows it, but this local region's replication and "
                "endpoints depend on it."
            )
        if not definitions[name].modifiable:
            raise invalid_parameter_value(f"The parameter {name} cannot be modified.")
        if definitions[name].static and _get_apply_method(item) == "immediate":
            raise invalid_parameter_combination("cannot use immediate apply method for static parameter")
    return definitions


def _validate_tls_versions(values: Mapping[str, str]) -> None:
    """Raise InvalidParameterCombination if the minimum TLS version exceeds the maximum. No server would start."""
    low = values.get("ssl_min_protocol_version") or ENGINE_DEFAULTS["ssl_min_protocol_version"]
    high = values.get("ssl_max_protocol_version")
    if high and low.lower() > high.lower():
        raise invalid_parameter_combination(
            f"ssl_max_protocol_version {high} is below ssl_min_protocol_version {low}: set both to compatible values."
        )


def require_same_table_name_case(region: RegionState, cluster: Cluster, new_value: str | None) -> None:
    """Raise InvalidParameterCombination if `lower_case_table_names` would change in a cluster with instances.

    MySQL doesn't allow this setting to change after the server's first start.
    """
    name = cluster["DBClusterIdentifier"]
    group = cluster["DBClusterParameterGroup"]
    current = parameter_group_values(region.store, CLUSTER_PARAMETER_GROUP, group, None).get(
        LOWER_CASE_TABLE_NAMES, "0"
    )
    if (new_value or "0") != current and cluster_members(region.store, name):
        raise invalid_parameter_combination(
            f"The parameter value for {LOWER_CASE_TABLE_NAMES} can't be changed for the DB cluster {name}, whose "
            f"value is {current}. Set it in the parameter group of a new cluster, before you create that "
            "cluster's first instance."
        )


def _get_apply_method(item: Mapping[str, Any]) -> str:
    if item.get("ApplyMethod") is None:
        raise invalid_parameter_value(
            f"The parameter ApplyMethod of {item['ParameterName']} must be provided."
        )
    return str(item["ApplyMethod"])


def _store_changes(
    region: RegionState, kind: ParameterGroupKind, name: str, changes: Mapping[str, tuple[str | None, str]]
) -> Document:
    with region.store.transaction():
        document = get_custom_group(region, kind, name)
        if LOWER_CASE_TABLE_NAMES in changes:
            for cluster in region.store.all(CLUSTER):
                if cluster["DBClusterParameterGroup"] == kind.name(document):
                    require_same_table_name_case(region, cluster, changes[LOWER_CASE_TABLE_NAMES][0])
        for parameter, (value, method) in changes.items():
            change = {"value": value, "method": method, "at": region.now()}
            previous = document["_lab"]["changes"].pop(parameter, [])
            # An immediate change makes the earlier ones irrelevant.
            history = [change] if method == "immediate" else [*previous, change][-MAX_CHANGE_HISTORY:]
            if any(item["value"] is not None for item in history):
                document["_lab"]["changes"][parameter] = history
        region.store.put(kind.store_kind, kind.name(document), document)
    region.parameters_changed()
    return {kind.name_field: kind.name(document)}

"""Finds a parameter group of either kind, and the present values of its parameters."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.engines.known import engine_of_family, engines_with
from aurora_lab.emulator.controlplane.metadata.engines import offers, versions_in_use
from aurora_lab.emulator.controlplane.metadata.tags import tags_at_creation
from aurora_lab.emulator.controlplane.parameters.aurora import ENGINE_DEFAULTS, KEPT_BY_THE_LAB
from aurora_lab.emulator.controlplane.parameters.catalogue import DATABASE, parameters
from aurora_lab.emulator.controlplane.parameters.effects import group_values
from aurora_lab.emulator.controlplane.parameters.mysql.effects import check_together
from aurora_lab.emulator.controlplane.parameters.mysql.table import parameters as mysql_parameters
from aurora_lab.emulator.controlplane.parameters.parameter import Parameter
from aurora_lab.emulator.controlplane.resources.documents import (
    CLUSTER,
    CLUSTER_PARAMETERS,
    INSTANCE,
    INSTANCE_PARAMETERS,
    Cluster,
    ParameterGroup,
    changes_of,
    members_of,
)
from aurora_lab.emulator.controlplane.resources.shapes import Tag
from aurora_lab.emulator.controlplane.state.common import (
    QUOTAS,
    family,
    find,
    identifier,
    invalid_parameter_combination,
    invalid_parameter_value,
    own_name,
)
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind

MOST_PARAMETERS_A_CALL = 20
LONGEST_NAME = 255
KEPT_CHANGES = 20
"""How many changes of a parameter are kept, for instances that have not rebooted since."""
DEFAULT = "default."
"""The prefix of default groups' names."""
SOURCES = ("user", "system", "engine-default")
LOWER_CASE = "lower_case_table_names"


@dataclass(frozen=True, slots=True)
class GroupKind:
    store_kind: Kind[ParameterGroup]
    """Also AWS's name for the kind, with which the names of its fields begin."""
    level: str
    """The parameters that the group has, and what uses it: `cluster` or `instance`."""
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


CLUSTER_GROUP: Final = GroupKind(
    CLUSTER_PARAMETERS, "cluster", "cluster-pg", "Default cluster parameter group for"
)
INSTANCE_GROUP: Final = GroupKind(INSTANCE_PARAMETERS, "instance", "pg", "Default parameter group for")


def families(kind: GroupKind, versions: Iterable[str]) -> dict[str, str]:
    """The families of some engine versions, with one version of each. RDS's have no cluster groups."""
    return {
        family(version, engine.name): version
        for version in versions
        for engine in engines_with(version)
        if engine.of_aurora or not kind.is_cluster
    }


def check_family(region: RegionState, kind: GroupKind, name: str) -> str:
    """The family's stored name. Raises InvalidParameterValue if this region cannot run the family."""
    if name.lower() not in families(kind, _all_versions(region)):
        raise invalid_parameter_value(f"ParameterGroupFamily {name} is not a valid parameter group family")
    return name.lower()


def _all_versions(region: RegionState) -> dict[str, None]:
    return dict.fromkeys(version for _, version in offers(region))


def family_parameters(region: RegionState, kind: GroupKind, name: str) -> dict[str, Parameter]:
    """The parameters of a family's groups. Raises InvalidParameterCombination if its engine is missing."""
    engine = engine_of_family(name)
    if engine.options_only:
        return mysql_parameters(name, kind.level)
    version = engine.installed(region.engines, name.removeprefix(engine.name))
    # An RDS DB instance has no cluster group: its DB parameter group has all parameters.
    level = kind.level if engine.of_aurora else DATABASE
    return parameters(region.engines.of(version).catalogue, level)


def groups(region: RegionState, kind: GroupKind) -> list[ParameterGroup]:
    """Every group of the kind, by name, with the default groups of the engine versions in use."""
    defaults = [default_group(region, kind, each) for each in families(kind, versions_in_use(region))]
    return sorted([*defaults, *region.store.all(kind.store_kind)], key=kind.name)


def default_group(region: RegionState, kind: GroupKind, family_name: str) -> ParameterGroup:
    """A family's default group, which cannot be changed."""
    name = f"{DEFAULT}{family_name}"
    return _group(region, kind, name, family_name, f"{kind.default_description} {family_name}")


def _group(
    region: RegionState, kind: GroupKind, name: str, family_name: str, description: str
) -> ParameterGroup:
    named: Any = {kind.name_field: name, kind.arn_field: region.arn(kind.arn_kind, name)}
    group: ParameterGroup = {"DBParameterGroupFamily": family_name, "Description": description}
    group.update(named)
    return group


def is_default(name: str) -> bool:
    """Whether a name is a default group's: users cannot create groups with such names."""
    return name.lower().startswith(DEFAULT)


def find_group(region: RegionState, kind: GroupKind, name: str) -> ParameterGroup:
    """The group `name`, which may be a default group. Raises DBParameterGroupNotFound."""
    plain = own_name(region, kind.arn_kind, name)
    if is_default(plain) and plain.removeprefix(DEFAULT) in families(kind, _all_versions(region)):
        return default_group(region, kind, plain.removeprefix(DEFAULT))
    message = f"{kind.store_kind} not found: {name}"
    return find(region.store, kind.store_kind, plain, "DBParameterGroupNotFoundFault", message)


def find_own_group(region: RegionState, kind: GroupKind, name: str) -> ParameterGroup:
    """A group that a user made. Raises DBParameterGroupNotFound, InvalidParameterValue for a default group."""
    document = find_group(region, kind, name)
    if is_default(kind.name(document)):
        raise invalid_parameter_value("Cannot modify a default parameter group.")
    return document


def create_group(
    region: RegionState,
    kind: GroupKind,
    name: str,
    description: str,
    *,
    family_name: str,
    tags: Sequence[Tag] | None,
    changes: Document,
) -> ParameterGroup:
    if not description.strip():
        raise invalid_parameter_value("The parameter Description must be provided and must not be blank.")
    stored = identifier(name, kind.name_field, LONGEST_NAME)
    with region.store.transaction():
        if region.store.get(kind.store_kind, stored) is not None:
            raise aws_error("DBParameterGroupAlreadyExistsFault", f"Parameter group {stored} already exists")
        if len(region.store.all(kind.store_kind)) >= QUOTAS["DBParameterGroups"]:
            raise aws_error(
                "DBParameterGroupQuotaExceededFault",
                f"Cannot have more than {QUOTAS['DBParameterGroups']} parameter groups.",
            )
        document = _group(region, kind, stored, family_name, description)
        document["_lab"] = {"changes": changes}
        region.store.put(kind.store_kind, stored, document)
        tags_at_creation(region, kind.arn(document), tags)
    return document


def is_used(region: RegionState, kind: GroupKind, name: str) -> bool:
    """Whether any cluster or instance uses the group."""
    if kind.is_cluster:
        return any(item["DBClusterParameterGroup"] == name for item in region.store.all(CLUSTER))
    return any(
        group["DBParameterGroupName"] == name
        for item in region.store.all(INSTANCE)
        for group in item["DBParameterGroups"]
    )


def parameter_shapes(region: RegionState, kind: GroupKind, document: ParameterGroup) -> list[Document]:
    """Every parameter of a group in the API's format, with the user's values."""
    values = group_values(region.store, kind.store_kind, kind.name(document), None)
    changes = changes_of(document)
    shapes = []
    for name, parameter in _known(region, kind, document).items():
        shape = parameter.shape(cluster=kind.is_cluster)
        if name in values:
            shape |= {
                "ParameterValue": values[name],
                "Source": "user",
                "ApplyMethod": changes[name][-1]["method"],
            }
        shapes.append(shape)
    return shapes


def modify(region: RegionState, kind: GroupKind, name: str, asked: Sequence[Mapping[str, Any]]) -> Document:
    """Give parameters new values. Returns the operation's answer, the group's name."""
    document = find_group(region, kind, name)
    known = _check_names(_known(region, kind, document), asked)
    if not asked:
        raise invalid_parameter_value("The parameter Parameters must be provided and must not be empty.")
    for item in asked:
        if not item.get("ParameterValue"):
            raise invalid_parameter_value(
                f"The parameter {item['ParameterName']} must have a ParameterValue."
            )
        known[item["ParameterName"]].check(item["ParameterValue"])
    values = group_values(region.store, kind.store_kind, kind.name(document), None)
    values |= {item["ParameterName"]: item["ParameterValue"] for item in asked}
    if engine_of_family(document["DBParameterGroupFamily"]).options_only:
        check_together(values)
    else:
        _check_protocols(values)
    wanted = {item["ParameterName"]: (item["ParameterValue"], _method(item)) for item in asked}
    return _change(region, kind, name, wanted)


def reset(
    region: RegionState,
    kind: GroupKind,
    name: str,
    everything: bool | None,
    asked: Sequence[Mapping[str, Any]] | None,
) -> Document:
    """Remove the user's values for the named parameters, or for all. Raises the same errors as `modify`."""
    document = find_own_group(region, kind, name)
    if asked and everything:
        raise invalid_parameter_combination("ResetAllParameters and Parameters cannot be specified together.")
    if asked:
        _check_names(_known(region, kind, document), asked)
        wanted = {item["ParameterName"]: (None, _method(item)) for item in asked}
    elif everything is False or (everything is None and kind.is_cluster):
        raise invalid_parameter_combination(
            "Either ResetAllParameters or a list of Parameters must be specified."
        )
    else:
        # A dynamic parameter takes its default back at once, a static one at the next reboot (API).
        known = _known(region, kind, document)
        wanted = {
            item: (None, "pending-reboot" if known[item].static else "immediate")
            for item in document["_lab"]["changes"]
            if item in known
        }
    return _change(region, kind, name, wanted)


def _known(region: RegionState, kind: GroupKind, document: ParameterGroup) -> dict[str, Parameter]:
    return family_parameters(region, kind, document["DBParameterGroupFamily"])


def _check_names(known: dict[str, Parameter], asked: Sequence[Mapping[str, Any]]) -> dict[str, Parameter]:
    if len(asked) > MOST_PARAMETERS_A_CALL:
        raise invalid_parameter_value(
            f"At most {MOST_PARAMETERS_A_CALL} parameters can be modified in one request, not {len(asked)}."
        )
    for item in asked:
        name = item.get("ParameterName")
        if not name:
            raise invalid_parameter_value(
                "The parameter ParameterName must be provided and must not be blank."
            )
        if name not in known:
            raise invalid_parameter_value(f"Could not find parameter with name: {name}")
        if name in KEPT_BY_THE_LAB:
            raise invalid_parameter_value(
                f"The parameter {name} cannot be modified. AWS lets you; here the region's own replication and "
                "endpoints stand on it."
            )
        if not known[name].modifiable:
            raise invalid_parameter_value(f"The parameter {name} cannot be modified.")
        if known[name].static and _method(item) == "immediate":
            raise invalid_parameter_combination("cannot use immediate apply method for static parameter")
    return known


def _check_protocols(values: Mapping[str, str]) -> None:
    """Servers don't start with a lowest TLS version above the highest. Raises InvalidParameterCombination."""
    low, high = (values.get(f"ssl_{end}_protocol_version", "") for end in ("min", "max"))
    if high and (low or ENGINE_DEFAULTS["ssl_min_protocol_version"]).lower() > high.lower():
        raise invalid_parameter_combination(
            f"ssl_max_protocol_version {high} is below ssl_min_protocol_version "
            f"{low or ENGINE_DEFAULTS['ssl_min_protocol_version']}: set both."
        )


def check_case_stays(region: RegionState, cluster: Cluster, wanted: str | None) -> None:
    """MySQL settles `lower_case_table_names` at its first start. Raises InvalidParameterCombination."""
    name, group = cluster["DBClusterIdentifier"], cluster["DBClusterParameterGroup"]
    has = group_values(region.store, CLUSTER_PARAMETERS, group, None).get(LOWER_CASE, "0")
    if (wanted or "0") != has and members_of(region.store, name):
        raise invalid_parameter_combination(
            f"The parameter value for {LOWER_CASE} can't be changed for the DB cluster {name}, which has {has}. "
            "Set it in the group of a new cluster, before you create its first instance."
        )


def _method(item: Mapping[str, Any]) -> str:
    if item.get("ApplyMethod") is None:
        raise invalid_parameter_value(
            f"The parameter ApplyMethod of {item['ParameterName']} must be provided."
        )
    return str(item["ApplyMethod"])


def _change(
    region: RegionState, kind: GroupKind, name: str, wanted: Mapping[str, tuple[str | None, str]]
) -> Document:
    with region.store.transaction():
        document = find_own_group(region, kind, name)
        if LOWER_CASE in wanted:
            for cluster in region.store.all(CLUSTER):
                if cluster["DBClusterParameterGroup"] == kind.name(document):
                    check_case_stays(region, cluster, wanted[LOWER_CASE][0])
        for parameter, (value, method) in wanted.items():
            change = {"value": value, "method": method, "at": region.now()}
            before = document["_lab"]["changes"].pop(parameter, [])
            # An immediate change makes the earlier ones irrelevant.
            history = [change] if method == "immediate" else [*before, change][-KEPT_CHANGES:]
            if any(item["value"] is not None for item in history):
                document["_lab"]["changes"][parameter] = history
        region.store.put(kind.store_kind, kind.name(document), document)
    region.parameters_changed(kind.store_kind, kind.name(document))
    return {kind.name_field: kind.name(document)}

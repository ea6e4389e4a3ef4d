"""Option groups, which are only stored: PostgreSQL has extensions instead of options, so all are empty.

AWS creates one for each engine and major version, `default:postgres-17`, and instances are members of it.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.engines.known import engines_with
from aurora_lab.emulator.controlplane.metadata.engines import offers, versions_in_use
from aurora_lab.emulator.controlplane.metadata.tags import remove_tags, tags_at_creation
from aurora_lab.emulator.controlplane.resources.documents import INSTANCE, INSTANCE_SNAPSHOT, OPTION_GROUP
from aurora_lab.emulator.controlplane.resources.documents import POSTGRES as ENGINE
from aurora_lab.emulator.controlplane.resources.shapes import OptionGroup, Tag
from aurora_lab.emulator.controlplane.state.common import (
    QUOTAS,
    Filters,
    find,
    identifier,
    invalid_parameter_combination,
    invalid_parameter_value,
    major,
    no_filters,
    own_name,
    public,
)
from aurora_lab.emulator.controlplane.state.part import Actions
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document

DEFAULT = "default:"
LONGEST_NAME = 255


def default_option_group(version: str, engine: str = ENGINE) -> str:
    """The name of the default option group of an engine version, as `default:aurora-mysql-8-4`."""
    return f"{DEFAULT}{engine}-{major(version).replace('.', '-')}"


def find_option_group(region: RegionState, name: str) -> OptionGroup:
    """A group by name or ARN, which may be a default one. Raises OptionGroupNotFoundFault."""
    plain = own_name(region, "og", name)
    for engine, version in offers(region):
        if plain == default_option_group(version, engine.name):
            number = major(version)
            return _group(
                region, plain, engine.name, number, f"Default option group for {engine.name} {number}"
            )
    message = f"Specified OptionGroupName: {name} not found."
    return find(region.store, OPTION_GROUP, plain, "OptionGroupNotFoundFault", message)


def option_group_for(region: RegionState, name: str | None) -> str | None:
    """The name of the requested group. Raises OptionGroupNotFoundFault, InvalidParameterCombination."""
    if not name:
        return None
    group = find_option_group(region, name)
    if group["EngineName"] != ENGINE:
        raise invalid_parameter_combination(
            f"The option group {group['OptionGroupName']} is of engine {group['EngineName']}: "
            f"it cannot be used for {ENGINE}."
        )
    return str(group["OptionGroupName"])


class OptionGroupActions(Actions):
    def create_option_group(
        self,
        *,
        OptionGroupName: str,
        EngineName: str,
        MajorEngineVersion: str,
        OptionGroupDescription: str,
        Tags: Sequence[Tag] | None = None,
    ) -> Document:
        region = self.region
        name = identifier(OptionGroupName, "OptionGroupName", LONGEST_NAME)
        if EngineName != ENGINE:
            raise invalid_parameter_value(
                f"Invalid DB engine: {EngineName} has no option groups in this local region."
            )
        if MajorEngineVersion not in map(major, region.engines.versions()):
            raise invalid_parameter_combination(
                f"Cannot find major version {MajorEngineVersion} for {EngineName}"
            )
        if not OptionGroupDescription.strip():
            raise invalid_parameter_value(
                "The parameter OptionGroupDescription must be provided and must not be blank."
            )
        group = _group(region, name, EngineName, MajorEngineVersion, OptionGroupDescription)
        with region.store.transaction():
            if region.store.get(OPTION_GROUP, name) is not None:
                raise aws_error(
                    "OptionGroupAlreadyExistsFault", f"An option group named {name} already exists."
                )
            if len(region.store.all(OPTION_GROUP)) >= QUOTAS["OptionGroups"]:
                raise aws_error(
                    "OptionGroupQuotaExceededFault",
                    f"Cannot have more than {QUOTAS['OptionGroups']} option groups.",
                )
            region.store.put(OPTION_GROUP, name, group)
            tags_at_creation(region, group["OptionGroupArn"], Tags)
        return {"OptionGroup": public(group)}

    def describe_option_groups(
        self,
        *,
        OptionGroupName: str | None = None,
        EngineName: str | None = None,
        MajorEngineVersion: str | None = None,
        Filters: Filters | None = None,
        **_: Any,
    ) -> Document:
        region = self.region
        no_filters(Filters)
        if OptionGroupName is not None:
            if EngineName or MajorEngineVersion:
                raise invalid_parameter_combination(
                    "OptionGroupName cannot be used together with EngineName or MajorEngineVersion."
                )
            return {"OptionGroupsList": [public(find_option_group(region, OptionGroupName))]}
        if MajorEngineVersion and not EngineName:
            raise invalid_parameter_combination(
                "If MajorEngineVersion is specified, EngineName must be specified too."
            )
        names = {
            default_option_group(version, engine.name)
            for version in versions_in_use(region)
            for engine in engines_with(version)
        }
        defaults = [find_option_group(region, name) for name in names]
        found = [
            public(item)
            for item in [*defaults, *region.store.all(OPTION_GROUP)]
            if EngineName in (None, item["EngineName"])
            and MajorEngineVersion in (None, item["MajorEngineVersion"])
        ]
        return {"OptionGroupsList": sorted(found, key=lambda item: str(item["OptionGroupName"]))}

    def delete_option_group(self, *, OptionGroupName: str) -> Document:
        """Raises OptionGroupNotFoundFault; InvalidOptionGroupStateFault for a default or a used group."""
        region = self.region
        with region.store.transaction():
            group = find_option_group(region, OptionGroupName)
            name = str(group["OptionGroupName"])
            if name.startswith(DEFAULT):
                raise aws_error(
                    "InvalidOptionGroupStateFault", f"The default option group {name} cannot be deleted."
                )
            if _is_used(region, name):
                raise aws_error(
                    "InvalidOptionGroupStateFault",
                    f"The option group '{name}' cannot be deleted because it is in use.",
                )
            region.store.delete(OPTION_GROUP, name)
            remove_tags(region, group["OptionGroupArn"])
        return {}


def _is_used(region: RegionState, name: str) -> bool:
    """Whether an instance or a DB snapshot is in a group."""
    return any(
        each["OptionGroupName"] == name
        for item in region.store.all(INSTANCE)
        for each in item.get("OptionGroupMemberships", ())
    ) or any(item["OptionGroupName"] == name for item in region.store.all(INSTANCE_SNAPSHOT))


def _group(region: RegionState, name: str, engine: str, number: str, description: str) -> OptionGroup:
    return {
        "OptionGroupName": name,
        "OptionGroupDescription": description,
        "EngineName": engine,
        "MajorEngineVersion": number,
        "Options": [],
        "AllowsVpcAndNonVpcInstanceMemberships": True,
        "OptionGroupArn": region.arn("og", name),
    }

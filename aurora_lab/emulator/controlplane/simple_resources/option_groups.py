"""Option groups. They are only stored and always empty, because PostgreSQL has extensions instead of options.

AWS creates a default group for each engine and major version, such as `default:postgres-17`, and makes instances
members of it.
"""

from collections.abc import Sequence
from operator import itemgetter
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.engines.registry import ENGINES, engines_with_version
from aurora_lab.emulator.controlplane.schema.documents import INSTANCE, INSTANCE_SNAPSHOT, OPTION_GROUP
from aurora_lab.emulator.controlplane.schema.documents import RDS_POSTGRES as ENGINE
from aurora_lab.emulator.controlplane.schema.shapes import OptionGroup, Tag
from aurora_lab.emulator.controlplane.simple_resources.engines import (
    engine_versions_in_use,
    supported_engine_versions,
)
from aurora_lab.emulator.controlplane.simple_resources.tags import delete_all_tags, store_initial_tags
from aurora_lab.emulator.controlplane.state.arns import resolve_resource_name
from aurora_lab.emulator.controlplane.state.common import (
    QUOTAS,
    Filters,
    invalid_parameter_combination,
    invalid_parameter_value,
    major_version,
    public_fields,
    reject_filters,
    require_document,
)
from aurora_lab.emulator.controlplane.state.component import Actions
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.validation import normalize_identifier
from aurora_lab.emulator.controlplane.store import Document

DEFAULT_GROUP_PREFIX = "default:"
MAX_NAME_LENGTH = 255


def default_option_group_name(version: str, engine: str = ENGINE) -> str:
    """Return the name of an engine version's default option group, such as `default:aurora-mysql-8-4`."""
    return f"{DEFAULT_GROUP_PREFIX}{engine}-{major_version(version).replace('.', '-')}"


def get_option_group(region: RegionState, name: str) -> OptionGroup:
    """Return a custom or default option group by name or ARN. Raises OptionGroupNotFoundFault."""
    group_name = resolve_resource_name(region, "og", name)
    for engine, version in supported_engine_versions(region):
        if group_name == default_option_group_name(version, engine.name):
            major = major_version(version)
            return _build_option_group(
                region, group_name, engine.name, major, f"Default option group for {engine.name} {major}"
            )
    message = f"Specified OptionGroupName: {name} not found."
    return require_document(region.store, OPTION_GROUP, group_name, "OptionGroupNotFoundFault", message)


def resolve_option_group_name(region: RegionState, name: str | None) -> str | None:
    """Return the stored name of the requested option group, or None if the request names none.

    Raises OptionGroupNotFoundFault, or InvalidParameterCombination for a group of another engine.
    """
    if not name:
        return None
    group = get_option_group(region, name)
    if group["EngineName"] != ENGINE:
        raise invalid_parameter_combination(
            f"The option group {group['OptionGroupName']} is for the engine {group['EngineName']}, so it cannot "
            f"be used for {ENGINE}."
        )
    return group["OptionGroupName"]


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
        name = normalize_identifier(OptionGroupName, "OptionGroupName", MAX_NAME_LENGTH)
        if EngineName != ENGINE:
            raise invalid_parameter_value(
                f"Invalid DB engine: {EngineName} has no option groups in this local region."
            )
        if MajorEngineVersion not in map(major_version, ENGINES[ENGINE].supported_versions(region.engines)):
            raise invalid_parameter_combination(
                f"Cannot find major version {MajorEngineVersion} for {EngineName}"
            )
        if not OptionGroupDescription.strip():
            raise invalid_parameter_value(
                "The parameter OptionGroupDescription must be provided and must not be blank."
            )
        group = _build_option_group(region, name, EngineName, MajorEngineVersion, OptionGroupDescription)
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
            store_initial_tags(region, group["OptionGroupArn"], Tags)
        return {"OptionGroup": public_fields(group)}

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
        reject_filters(Filters)
        if OptionGroupName is not None:
            if EngineName or MajorEngineVersion:
                raise invalid_parameter_combination(
                    "OptionGroupName cannot be used together with EngineName or MajorEngineVersion."
                )
            return {"OptionGroupsList": [public_fields(get_option_group(region, OptionGroupName))]}
        if MajorEngineVersion and not EngineName:
            raise invalid_parameter_combination(
                "If MajorEngineVersion is specified, EngineName must be specified too."
            )
        names = {
            default_option_group_name(version, engine.name)
            for version in engine_versions_in_use(region)
            for engine in engines_with_version(version)
        }
        defaults = [get_option_group(region, name) for name in names]
        groups = [
            public_fields(item)
            for item in [*defaults, *region.store.all(OPTION_GROUP)]
            if EngineName in (None, item["EngineName"])
            and MajorEngineVersion in (None, item["MajorEngineVersion"])
        ]
        return {"OptionGroupsList": sorted(groups, key=itemgetter("OptionGroupName"))}

    def delete_option_group(self, *, OptionGroupName: str) -> Document:
        """Raises OptionGroupNotFoundFault, or InvalidOptionGroupStateFault for a default group or one in use."""
        region = self.region
        with region.store.transaction():
            group = get_option_group(region, OptionGroupName)
            name = group["OptionGroupName"]
            if name.startswith(DEFAULT_GROUP_PREFIX):
                raise aws_error(
                    "InvalidOptionGroupStateFault", f"The default option group {name} cannot be deleted."
                )
            if _is_group_in_use(region, name):
                raise aws_error(
                    "InvalidOptionGroupStateFault",
                    f"The option group '{name}' cannot be deleted because it is in use.",
                )
            region.store.delete(OPTION_GROUP, name)
            delete_all_tags(region, group["OptionGroupArn"])
        return {}


def _is_group_in_use(region: RegionState, name: str) -> bool:
    """Return whether an instance or a DB snapshot refers to the option group."""
    return any(
        membership["OptionGroupName"] == name
        for item in region.store.all(INSTANCE)
        for membership in item.get("OptionGroupMemberships", ())
    ) or any(item["OptionGroupName"] == name for item in region.store.all(INSTANCE_SNAPSHOT))


def _build_option_group(
    region: RegionState, name: str, engine: str, major_version: str, description: str
) -> OptionGroup:
    return {
        "OptionGroupName": name,
        "OptionGroupDescription": description,
        "EngineName": engine,
        "MajorEngineVersion": major_version,
        "Options": [],
        "AllowsVpcAndNonVpcInstanceMemberships": True,
        "OptionGroupArn": region.arn("og", name),
    }

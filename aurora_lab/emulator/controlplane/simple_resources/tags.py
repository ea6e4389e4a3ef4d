"""Tags on RDS resources. Any existing resource with an ARN can be tagged."""

import unicodedata
from collections.abc import Mapping, Sequence
from typing import Any, Final

from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.schema.documents import (
    BRANCH,
    CLUSTER,
    CLUSTER_PARAMETER_GROUP,
    CLUSTER_SNAPSHOT,
    CUSTOM_ENDPOINT,
    INSTANCE,
    INSTANCE_PARAMETER_GROUP,
    INSTANCE_SNAPSHOT,
    OPTION_GROUP,
    PROXY,
    PROXY_ENDPOINT,
    RETAINED_BACKUP,
    SUBNET_GROUP,
    SUBSCRIPTION,
    TAGS,
    Tags,
)
from aurora_lab.emulator.controlplane.schema.shapes import Tag
from aurora_lab.emulator.controlplane.simple_resources.engines import supported_engine_versions
from aurora_lab.emulator.controlplane.state.arns import parse_arn, resolve_resource_name
from aurora_lab.emulator.controlplane.state.common import (
    Filters,
    invalid_parameter_value,
    parameter_group_family,
    reject_filters,
)
from aurora_lab.emulator.controlplane.state.component import Actions
from aurora_lab.emulator.controlplane.state.global_databases import GLOBAL_DATABASE, GlobalDatabase
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind

MAX_TAGS = 50
MAX_KEY_LENGTH = 128
MAX_VALUE_LENGTH = 256
RESERVED_PREFIXES = ("aws:", "rds:")
ALLOWED_SYMBOLS = frozenset("_.:/=+-@")
"""Allowed in addition to letters (Unicode L), digits (N) and white space (Z): API `Tag`."""


TAGGABLE_KINDS: Final[Mapping[str, Kind[Any]]] = {
    "cluster-auto-backup": RETAINED_BACKUP,
    "global-cluster": GLOBAL_DATABASE,
    "cluster": CLUSTER,
    "db": INSTANCE,
    "cluster-endpoint": CUSTOM_ENDPOINT,
    "cluster-pg": CLUSTER_PARAMETER_GROUP,
    "pg": INSTANCE_PARAMETER_GROUP,
    "subgrp": SUBNET_GROUP,
    "cluster-snapshot": CLUSTER_SNAPSHOT,
    "snapshot": INSTANCE_SNAPSHOT,
    "db-proxy": PROXY,
    "db-proxy-endpoint": PROXY_ENDPOINT,
    "es": SUBSCRIPTION,
    "og": OPTION_GROUP,
    "branch": BRANCH,
}
"""The document kind for each resource type in an ARN."""
NOT_FOUND_ERROR_PREFIXES: Final[Mapping[str, str]] = {
    CLUSTER_PARAMETER_GROUP: "DBParameterGroup",
    SUBSCRIPTION: "Subscription",
}
"""Kinds whose not-found error code does not start with the kind's name."""


def normalize_tags(tags: Sequence[Tag]) -> list[Tag]:
    """Validate tags and return them in their stored form, sorted by key. Raises InvalidParameterValue."""
    return tags_to_list(_validate_tags(tags))


def store_initial_tags(region: RegionState, arn: str, tags: Sequence[Tag] | None) -> None:
    """Store the tags of a new resource. Raises InvalidParameterValue."""
    if tags:
        _store_tags(region, arn, _validate_tags(tags))


def list_tags(region: RegionState, arn: str) -> list[Tag]:
    """Return a resource's tags, sorted by key."""
    if (global_database := _find_global_database(region, arn)) is not None:
        return list(global_database.get("TagList") or [])
    document = region.store.get(TAGS, arn)
    return list(document["TagList"]) if document else []


def delete_all_tags(region: RegionState, arn: str) -> None:
    region.store.delete(TAGS, arn)


def resource_exists(region: RegionState, arn: str) -> bool:
    kind, name = _parse_kind_and_name(region, arn)
    if kind is None:
        return False
    if kind == GLOBAL_DATABASE:
        return _find_global_database(region, arn) is not None
    if kind == RETAINED_BACKUP:
        # Every cluster has an automated backup, and so do some deleted ones.
        resources = [*region.store.all(CLUSTER), *region.store.all(RETAINED_BACKUP)]
        names = [item["DbClusterResourceId"].lower().removeprefix("cluster-") for item in resources]
        return name.removeprefix("ab-") in names
    return _is_default_group(region, kind, name) or region.store.get(kind, name.lower()) is not None


def add_tags(region: RegionState, resource_name: str, tags: Sequence[Tag]) -> None:
    """Add tags to the resource with this ARN. Raises InvalidParameterValue, or the resource's not-found error."""
    with region.store.transaction():
        arn = _require_resource(region, resource_name)
        _store_tags(region, arn, {**tags_to_dict(list_tags(region, arn)), **_validate_tags(tags)})


def remove_tags_by_key(region: RegionState, resource_name: str, keys: Sequence[str]) -> None:
    """Remove tags from the resource with this ARN, ignoring unknown keys. Raises the same as `add_tags`."""
    with region.store.transaction():
        arn = _require_resource(region, resource_name)
        remaining = {
            key: value for key, value in tags_to_dict(list_tags(region, arn)).items() if key not in keys
        }
        _store_tags(region, arn, remaining)


class TagActions(Actions):
    def add_tags_to_resource(self, *, ResourceName: str, Tags: Sequence[Tag]) -> Document:
        """Raises InvalidParameterValue, or the not-found error of the resource's kind."""
        add_tags(self.region, ResourceName, Tags)
        return {}

    def list_tags_for_resource(self, *, ResourceName: str, Filters: Filters | None = None) -> Document:
        """Raises InvalidParameterValue, or the not-found error of the resource's kind."""
        reject_filters(Filters)
        return {"TagList": list_tags(self.region, _require_resource(self.region, ResourceName))}

    def remove_tags_from_resource(self, *, ResourceName: str, TagKeys: Sequence[str]) -> Document:
        """Unknown keys are ignored. Raises the same as `add_tags_to_resource`."""
        remove_tags_by_key(self.region, ResourceName, TagKeys)
        return {}


def _validate_tags(tags: Sequence[Tag]) -> dict[str, str]:
    result: dict[str, str] = {}
    for tag in tags:
        key = tag.get("Key", "")
        value = tag.get("Value", "")
        if not 1 <= len(key) <= MAX_KEY_LENGTH:
            raise invalid_parameter_value(
                f"A tag key must have from 1 to {MAX_KEY_LENGTH} characters: '{key}'."
            )
        if len(value) > MAX_VALUE_LENGTH:
            raise invalid_parameter_value(
                f"A tag value must have at most {MAX_VALUE_LENGTH} characters (key '{key}')."
            )
        if key.lower().startswith("aws:"):
            raise invalid_parameter_value('Tag keys cannot start with the reserved prefix "aws:".')
        for text in (key, value):
            if text.lower().startswith(RESERVED_PREFIXES):
                raise invalid_parameter_value(
                    f"Tag keys and values cannot begin with 'aws:' or 'rds:': '{text}'."
                )
            if not all(
                character in ALLOWED_SYMBOLS or _is_alphanumeric_or_space(character) for character in text
            ):
                raise invalid_parameter_value(
                    "A tag may contain only letters, digits, white space and the characters _ . : / = + - @ (got "
                    f"'{text}')."
                )
        if key in result:
            raise invalid_parameter_value(f"The tag key '{key}' is given more than once.")
        result[key] = value
    return result


def _store_tags(region: RegionState, arn: str, tags: Mapping[str, str]) -> None:
    """Store a resource's tags.

    An empty list is stored, too, so that the Resource Groups Tagging API still lists the resource.
    """
    if len(tags) > MAX_TAGS:
        raise invalid_parameter_value(f"A resource can have at most {MAX_TAGS} tags.")
    if _find_global_database(region, arn) is not None:
        store = region.regions.first.store
        with store.transaction():
            if (global_database := _find_global_database(region, arn)) is not None:
                global_database["TagList"] = tags_to_list(tags)
                store.put(GLOBAL_DATABASE, global_database["GlobalClusterIdentifier"], global_database)
    else:
        region.store.put(TAGS, arn, Tags(TagList=tags_to_list(tags)))


def _require_resource(region: RegionState, arn: str) -> str:
    """Return the ARN in its stored form. Raises InvalidParameterValue, or the resource's not-found error."""
    kind, name = _parse_kind_and_name(region, arn)
    if kind is None:
        raise invalid_parameter_value(f"Invalid resource name: {arn}")
    if not resource_exists(region, arn):
        message = f"{kind} not found: {name}"
        if kind == CLUSTER:
            message = f"Could not find a DB Cluster matching the resource name: {arn}"
        raise aws_error(f"{NOT_FOUND_ERROR_PREFIXES.get(kind, kind)}NotFoundFault", message)
    return arn.lower()


def _parse_kind_and_name(region: RegionState, arn: str) -> tuple[Kind[Any] | None, str]:
    parsed = parse_arn(arn)
    if parsed is None or not resolve_resource_name(region, parsed.kind, arn):
        return None, arn
    return TAGGABLE_KINDS.get(parsed.kind), parsed.name


def _find_global_database(region: RegionState, arn: str) -> GlobalDatabase | None:
    """Return the global database with this ARN. Its tags are in its own document, in the lab's first Region."""
    parsed = parse_arn(arn)
    if parsed is None or parsed.kind != "global-cluster":
        return None
    return region.regions.first.store.get(GLOBAL_DATABASE, resolve_resource_name(region, parsed.kind, arn))


def _is_default_group(region: RegionState, kind: Kind[Any], name: str) -> bool:
    if kind in (CLUSTER_PARAMETER_GROUP, INSTANCE_PARAMETER_GROUP):
        return name in {
            f"default.{parameter_group_family(version, engine.name)}"
            for engine, version in supported_engine_versions(region)
        }
    if kind == OPTION_GROUP:
        return name.startswith("default:")
    return kind == SUBNET_GROUP and name == "default"


def tags_to_list(tags: Mapping[str, str]) -> list[Tag]:
    return [{"Key": key, "Value": tags[key]} for key in sorted(tags)]


def tags_to_dict(tags: Sequence[Tag]) -> dict[str, str]:
    return {tag["Key"]: tag["Value"] for tag in tags}


def _is_alphanumeric_or_space(character: str) -> bool:
    return unicodedata.category(character)[0] in "LNZ"

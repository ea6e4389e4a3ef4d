"""Tags: on any resource that has an ARN and exists."""

from __future__ import annotations

import unicodedata
from collections.abc import Mapping, Sequence
from typing import Any, Final

from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.metadata.engines import offers
from aurora_lab.emulator.controlplane.resources.documents import (
    BRANCH,
    CLUSTER,
    CLUSTER_PARAMETERS,
    CLUSTER_SNAPSHOT,
    CUSTOM_ENDPOINT,
    ENDPOINT,
    INSTANCE,
    INSTANCE_PARAMETERS,
    INSTANCE_SNAPSHOT,
    OPTION_GROUP,
    PROXY,
    RETAINED_BACKUP,
    SUBNET_GROUP,
    SUBSCRIPTION,
    TAGS,
    Tags,
)
from aurora_lab.emulator.controlplane.resources.shapes import Tag
from aurora_lab.emulator.controlplane.state.common import (
    Filters,
    family,
    invalid_parameter_value,
    no_filters,
    own_name,
    parse_arn,
)
from aurora_lab.emulator.controlplane.state.global_databases import GLOBAL_DATABASE, GlobalDatabase
from aurora_lab.emulator.controlplane.state.part import Actions
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind

MOST_TAGS = 50
LONGEST_KEY, LONGEST_VALUE = 128, 256
RESERVED_PREFIXES = ("aws:", "rds:")
SIGNS = frozenset("_.:/=+-@")
"""Allowed besides letters (Unicode L), digits (N) and white space (Z): API `Tag`."""


TAGGABLE: Final[Mapping[str, Kind[Any]]] = {
    "cluster-auto-backup": RETAINED_BACKUP,
    "global-cluster": GLOBAL_DATABASE,
    "cluster": CLUSTER,
    "db": INSTANCE,
    "cluster-endpoint": CUSTOM_ENDPOINT,
    "cluster-pg": CLUSTER_PARAMETERS,
    "pg": INSTANCE_PARAMETERS,
    "subgrp": SUBNET_GROUP,
    "cluster-snapshot": CLUSTER_SNAPSHOT,
    "snapshot": INSTANCE_SNAPSHOT,
    "db-proxy": PROXY,
    "db-proxy-endpoint": ENDPOINT,
    "es": SUBSCRIPTION,
    "og": OPTION_GROUP,
    "branch": BRANCH,
}
"""The kind of document for each kind of resource in ARNs."""
NOT_FOUND: Final[Mapping[str, str]] = {CLUSTER_PARAMETERS: "DBParameterGroup", SUBSCRIPTION: "Subscription"}
"""Kinds that have another name in the error for a missing one."""


def checked_tags(tags: Sequence[Tag]) -> list[Tag]:
    """Tags in their stored form, ordered by key. Raises InvalidParameterValue."""
    return as_list(_checked(tags))


def tags_at_creation(region: RegionState, arn: str, tags: Sequence[Tag] | None) -> None:
    """Store the tags of a new resource. Raises InvalidParameterValue."""
    if tags:
        _write(region, arn, _checked(tags))


def tags_of(region: RegionState, arn: str) -> list[Tag]:
    """The tags of a resource, ordered by key."""
    if (found := _global_database(region, arn)) is not None:
        return list(found.get("TagList") or [])
    document = region.store.get(TAGS, arn)
    return list(document["TagList"]) if document else []


def remove_tags(region: RegionState, arn: str) -> None:
    region.store.delete(TAGS, arn)


def resource_exists(region: RegionState, arn: str) -> bool:
    kind, name = _parse(region, arn)
    if kind is None:
        return False
    if kind == GLOBAL_DATABASE:
        return _global_database(region, arn) is not None
    if kind == RETAINED_BACKUP:
        # Every cluster has an automated backup, and so do some deleted ones.
        resources = [*region.store.all(CLUSTER), *region.store.all(RETAINED_BACKUP)]
        names = [item["DbClusterResourceId"].lower().removeprefix("cluster-") for item in resources]
        return name.removeprefix("ab-") in names
    return _is_default(region, kind, name) or region.store.get(kind, name.lower()) is not None


def add_tags(region: RegionState, name: str, tags: Sequence[Tag]) -> None:
    """Add tags to the resource with this ARN. Raises InvalidParameterValue, or its kind's not-found error."""
    with region.store.transaction():
        arn = _existing(region, name)
        _write(region, arn, {**as_dict(tags_of(region, arn)), **_checked(tags)})


def take_tags(region: RegionState, name: str, keys: Sequence[str]) -> None:
    """Remove tags from the resource with this ARN, and ignore unknown keys. Raises the same as `add_tags`."""
    with region.store.transaction():
        arn = _existing(region, name)
        kept = {key: value for key, value in as_dict(tags_of(region, arn)).items() if key not in keys}
        _write(region, arn, kept)


class TagActions(Actions):
    def add_tags_to_resource(self, *, ResourceName: str, Tags: Sequence[Tag]) -> Document:
        """Raises InvalidParameterValue, or the not-found error of the resource's kind."""
        add_tags(self.region, ResourceName, Tags)
        return {}

    def list_tags_for_resource(self, *, ResourceName: str, Filters: Filters | None = None) -> Document:
        """Raises InvalidParameterValue, or the not-found error of the resource's kind."""
        no_filters(Filters)
        return {"TagList": tags_of(self.region, _existing(self.region, ResourceName))}

    def remove_tags_from_resource(self, *, ResourceName: str, TagKeys: Sequence[str]) -> Document:
        """Unknown keys are ignored. Raises the same as `add_tags_to_resource`."""
        take_tags(self.region, ResourceName, TagKeys)
        return {}


def _checked(tags: Sequence[Tag]) -> dict[str, str]:
    result: dict[str, str] = {}
    for tag in tags:
        key, value = tag.get("Key", ""), tag.get("Value", "")
        if not 1 <= len(key) <= LONGEST_KEY:
            raise invalid_parameter_value(f"A tag key must have from 1 to {LONGEST_KEY} characters: '{key}'.")
        if len(value) > LONGEST_VALUE:
            raise invalid_parameter_value(
                f"A tag value must have at most {LONGEST_VALUE} characters (key '{key}')."
            )
        for text in (key, value):
            if text.lower().startswith(RESERVED_PREFIXES):
                raise invalid_parameter_value(
                    f"Tag keys and values cannot begin with 'aws:' or 'rds:': '{text}'."
                )
            if not all(character in SIGNS or _is_word(character) for character in text):
                raise invalid_parameter_value(
                    "A tag may contain letters, digits, white space and the signs _ . : / = + - @ only: "
                    f"'{text}'."
                )
        if key in result:
            raise invalid_parameter_value(f"The tag key '{key}' is given more than once.")
        result[key] = value
    return result


def _write(region: RegionState, arn: str, tags: Mapping[str, str]) -> None:
    """Store a resource's tags, even if none are left: the Resource Groups Tagging API still lists it."""
    if len(tags) > MOST_TAGS:
        raise invalid_parameter_value(f"A resource can have at most {MOST_TAGS} tags.")
    if _global_database(region, arn) is not None:
        store = region.regions.first.store
        with store.transaction():
            if (found := _global_database(region, arn)) is not None:
                found["TagList"] = as_list(tags)
                store.put(GLOBAL_DATABASE, found["GlobalClusterIdentifier"], found)
    else:
        region.store.put(TAGS, arn, Tags(TagList=as_list(tags)))


def _existing(region: RegionState, arn: str) -> str:
    """The ARN in its stored form. Raises InvalidParameterValue, or its kind's not-found error."""
    kind, name = _parse(region, arn)
    if kind is None:
        raise invalid_parameter_value(f"Invalid resource name: {arn}")
    if not resource_exists(region, arn):
        raise aws_error(f"{NOT_FOUND.get(kind, kind)}NotFoundFault", f"{kind} not found: {name}")
    return arn.lower()


def _parse(region: RegionState, arn: str) -> tuple[Kind[Any] | None, str]:
    found = parse_arn(arn)
    if found is None or not own_name(region, found.kind, arn):
        return None, arn
    return TAGGABLE.get(found.kind), found.name


def _global_database(region: RegionState, arn: str) -> GlobalDatabase | None:
    """The global database with this ARN. Its own document, in the lab's first Region, has its tags."""
    found = parse_arn(arn)
    if found is None or found.kind != "global-cluster":
        return None
    return region.regions.first.store.get(GLOBAL_DATABASE, own_name(region, found.kind, arn))


def _is_default(region: RegionState, kind: Kind[Any], name: str) -> bool:
    if kind in (CLUSTER_PARAMETERS, INSTANCE_PARAMETERS):
        return name in {f"default.{family(version, engine.name)}" for engine, version in offers(region)}
    if kind == OPTION_GROUP:
        return name.startswith("default:")
    return kind == SUBNET_GROUP and name == "default"


def as_list(tags: Mapping[str, str]) -> list[Tag]:
    return [{"Key": key, "Value": tags[key]} for key in sorted(tags)]


def as_dict(tags: Sequence[Tag]) -> dict[str, str]:
    return {tag["Key"]: tag["Value"] for tag in tags}


def _is_word(character: str) -> bool:
    return unicodedata.category(character)[0] in "LNZ"

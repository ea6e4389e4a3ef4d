"""Finds the lessons' resources in one AWS Region by their tags, with their owners and costs."""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from botocore.exceptions import ClientError

from aurora_lab.common.type_aliases import Document
from aurora_lab.course.display.error_advice import error_code
from aurora_lab.course.real_aws.costs import Cost, estimate_cost
from aurora_lab.course.real_aws.errors import ACCESS_DENIED_CODES, NOT_FOUND_SUFFIXES
from aurora_lab.course.real_aws.resource_kinds import (
    BACKUP,
    CLUSTER,
    CLUSTER_BACKUP,
    ENDPOINT,
    GLOBAL_CLUSTER,
    GROUP_KINDS,
    INSTANCE,
    RESOURCE_KINDS,
    ResourceKind,
)

Tags = dict[str, str]
ResourceKey = tuple[str, str, str]
"""The Region, the kind's title and the name."""

TAG_KEY = "made-by"
TAG_VALUE = "aurora-lab"
LESSON_KEY = "lesson"
EXPIRES_KEY = "expires"
OWNER_KEY = "learner"
KINDS_LISTED_WITHOUT_TAGS: Final = (ENDPOINT, *GROUP_KINDS)
"""Each resource of these kinds needs a separate ListTagsForResource call."""

_LESSON_NAME_PATTERN = re.compile(r"aurora-lab-(\d\d)(-.*)?")
"""Matches the names that the cells give their resources."""


@dataclass(frozen=True, slots=True)
class Resource:
    """An RDS resource that belongs to a lesson."""

    kind: ResourceKind
    name: str
    tags: Tags
    """Empty if the resource belongs to a lesson only through its cluster."""
    status: str
    cluster: str
    """The name of the cluster that this resource is or belongs to, or ""."""
    is_protected: bool
    region: str = ""
    owner: str = ""
    """The value of the owner tag, or ""."""
    arn: str = ""
    global_database: str = ""
    """The name of the global database that a cluster belongs to."""
    cost: Cost = field(default_factory=Cost)

    def __str__(self) -> str:
        return f"{self.kind.title} {self.name}"

    @property
    def key(self) -> ResourceKey:
        """A key that is unique within the account."""
        return self.region, self.kind.title, self.name


@dataclass(frozen=True, slots=True)
class DeniedKind:
    """A resource kind that the caller isn't allowed to list in a Region."""

    kind: ResourceKind
    reason: str
    """The operation and AWS's error code."""


@dataclass(frozen=True, slots=True)
class RegionScan:
    """The resources in one Region, and the kinds that couldn't be listed."""

    resources: tuple[Resource, ...] = ()
    denied: tuple[DeniedKind, ...] = ()


def find_resources(
    rds: Any,
    region: str,
    lesson: str | None,
    skip_unknown: bool = False,
    kinds: Sequence[ResourceKind] = RESOURCE_KINDS,
) -> RegionScan:
    """Return the resources of one lesson (or all), in deletion order. Raise ClientError or BotoCoreError.

    They include the instances and custom endpoints of a lesson's cluster, which must be deleted first. `skip_unknown`
    ignores kinds that the lab's region doesn't implement.
    """
    return _RegionScanner(rds, region, lesson, skip_unknown).scan(kinds)


@dataclass
class _RegionScanner:
    """Lists a Region's resources once."""

    rds: Any
    region: str
    lesson: str | None
    skip_unknown: bool
    denied: dict[ResourceKind, DeniedKind] = field(default_factory=dict)

    def scan(self, kinds: Sequence[ResourceKind]) -> RegionScan:
        described = {kind: list(self._describe_all(kind)) for kind in kinds}
        clusters = {item[CLUSTER.id_field]: item for item in described.get(CLUSTER, [])}
        if INSTANCE in self.denied:
            # Fall back to the clusters' member lists, because instances must be deleted before their cluster.
            described[INSTANCE] = [
                {INSTANCE.id_field: member[INSTANCE.id_field], CLUSTER.id_field: name}
                for name, item in clusters.items()
                for member in item.get("DBClusterMembers", [])
            ]
        writers = {
            member["DBInstanceIdentifier"]
            for item in clusters.values()
            for member in item.get("DBClusterMembers", [])
            if member["IsClusterWriter"]
        }
        # Deleting a writer before its readers causes a failover.
        described.get(INSTANCE, []).sort(key=lambda item: item[INSTANCE.id_field] in writers)
        member_of = {
            member["DBClusterArn"]: str(item[GLOBAL_CLUSTER.id_field])
            for item in described.get(GLOBAL_CLUSTER, [])
            for member in item.get("GlobalClusterMembers", [])
        }
        resources = (
            self._build_resource(kind, item, clusters, member_of)
            for kind, items in described.items()
            for item in items
        )
        return RegionScan(tuple(resource for resource in resources if resource), tuple(self.denied.values()))

    def _build_resource(
        self,
        kind: ResourceKind,
        item: Document,
        clusters: Mapping[str, Document],
        member_of: Mapping[str, str],
    ) -> Resource | None:
        cluster_name = (
            str(item.get("DBClusterIdentifier") or "") if kind in (ENDPOINT, INSTANCE, CLUSTER) else ""
        )
        cluster = clusters.get(cluster_name, {})
        cluster_tags = _tags_to_dict(cluster.get("TagList", []))
        tags = _infer_backup_tags(kind, item) | _tags_to_dict(self._fetch_tags(kind, item))
        has_lesson_tags = _matches_lesson(tags, self.lesson)
        if not has_lesson_tags and not _matches_lesson(cluster_tags, self.lesson):
            return None
        arn = str(item.get(kind.arn_field) or "")
        scaling = cluster.get("ServerlessV2ScalingConfiguration") or {}
        return Resource(
            kind,
            str(item[kind.id_field]),
            tags if has_lesson_tags else {},
            str(item.get("Status") or item.get("DBInstanceStatus") or ""),
            cluster_name,
            bool(item.get("DeletionProtection")),
            self.region,
            tags.get(OWNER_KEY) or cluster_tags.get(OWNER_KEY, ""),
            arn,
            str(member_of.get(arn) or item.get(GLOBAL_CLUSTER.id_field) or "") if kind is CLUSTER else "",
            estimate_cost(kind, item, float(scaling.get("MaxCapacity") or 0)),
        )

    def _describe_all(self, kind: ResourceKind) -> Iterator[Document]:
        try:
            for page in self.rds.get_paginator(kind.describe_operation).paginate(**kind.describe_params):
                for item in page[kind.list_field]:
                    # A cluster's built-in endpoints and AWS's default groups can't be deleted.
                    if item.get("EndpointType", "CUSTOM") == "CUSTOM" and not _is_default_group(item, kind):
                        yield item
        except ClientError as error:
            if not (self.skip_unknown and error_code(error) == "NotImplemented"):
                self._record_denial(kind, error)

    def _fetch_tags(self, kind: ResourceKind, item: Document) -> list[Document]:
        if "TagList" in item:
            return list(item["TagList"])
        if kind not in KINDS_LISTED_WITHOUT_TAGS or kind.arn_field not in item or kind in self.denied:
            return []
        try:
            return list(self.rds.list_tags_for_resource(ResourceName=item[kind.arn_field])["TagList"])
        except ClientError as error:
            if not error_code(error).endswith(NOT_FOUND_SUFFIXES):
                self._record_denial(kind, error)
            return []  # deleted since it was listed, or access is denied

    def _record_denial(self, kind: ResourceKind, error: ClientError) -> None:
        """Record a missing permission, which hides only this kind of resource. Re-raise all other errors."""
        code = error_code(error)
        if code not in ACCESS_DENIED_CODES:
            raise error
        self.denied[kind] = DeniedKind(kind, f"{error.operation_name}: {code}")


def _is_default_group(item: Document, kind: ResourceKind) -> bool:
    return kind in GROUP_KINDS and str(item[kind.id_field]).startswith("default")


def _infer_backup_tags(kind: ResourceKind, item: Document) -> Tags:
    """Infer a retained backup's tags from the name of its cluster or instance.

    A backup has no tags of its own, unless they were requested for it when the cluster or instance was created."""
    name_field = {CLUSTER_BACKUP: "DBClusterIdentifier", BACKUP: "DBInstanceIdentifier"}.get(kind, "")
    match = _LESSON_NAME_PATTERN.fullmatch(str(item.get(name_field) or ""))
    return {TAG_KEY: TAG_VALUE, LESSON_KEY: match[1]} if match else {}


def _tags_to_dict(tag_list: list[Document]) -> Tags:
    return {tag["Key"]: tag.get("Value", "") for tag in tag_list}


def _matches_lesson(tags: Tags, lesson: str | None) -> bool:
    return tags.get(TAG_KEY) == TAG_VALUE and lesson in (None, tags.get(LESSON_KEY))

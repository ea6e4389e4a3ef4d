"""The Resource Groups Tagging API (`aws resourcegroupstaggingapi`): reads and writes tags across services.

It covers the emulator's own RDS, DSQL and CloudWatch resources, and those of moto's services.
"""

import sys
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any, Final

from aurora_lab.emulator.controlplane.api.errors import AwsError, aws_error
from aurora_lab.emulator.controlplane.cloudwatch.provider import CloudWatchProvider, taggable_resources
from aurora_lab.emulator.controlplane.dsql.documents import DSQL_CLUSTER
from aurora_lab.emulator.controlplane.dsql.provider import DsqlProvider
from aurora_lab.emulator.controlplane.moto.persistence.kinds import BUCKET, LOG_GROUP
from aurora_lab.emulator.controlplane.notifications.publisher import EventPublisher
from aurora_lab.emulator.controlplane.notifications.subscriptions import EVENT_RULE, SNS_TOPIC
from aurora_lab.emulator.controlplane.schema.documents import TAGS
from aurora_lab.emulator.controlplane.secrets_manager import SECRET
from aurora_lab.emulator.controlplane.simple_resources.subnets import EC2_SECURITY_GROUP
from aurora_lab.emulator.controlplane.simple_resources.tags import (
    add_tags,
    list_tags,
    remove_tags_by_key,
    resource_exists,
    tags_to_dict,
    tags_to_list,
)
from aurora_lab.emulator.controlplane.state.arns import parse_arn
from aurora_lab.emulator.controlplane.state.component import Actions
from aurora_lab.emulator.controlplane.state.global_databases import GLOBAL_DATABASE
from aurora_lab.emulator.controlplane.state.kms_keys import KMS_KEY
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind

Tags = dict[str, str]
MOTO_SERVICES: Final[Mapping[str, Kind[Document]]] = {
    "ec2": EC2_SECURITY_GROUP,
    "events": EVENT_RULE,
    "kms": KMS_KEY,
    "logs": LOG_GROUP,
    "s3": BUCKET,
    "secretsmanager": SECRET,
    "sns": SNS_TOPIC,
    "sqs": Kind("SqsQueue"),
}
"""The moto services that support tags, each with the kind of document under which its resources are persisted."""

TAGGABLE_SERVICES: Final = {"rds", "dsql", "cloudwatch", *MOTO_SERVICES}

SERVICE = "resourcegroupstaggingapi"
DEFAULT_RESOURCES_PER_PAGE = 50
TAGS_PER_PAGE_RANGE = range(100, 501)


class UnknownResourceError(Exception):
    """No emulated service has a taggable resource with this ARN."""


def tagged_resources(region: RegionState, services: Iterable[str]) -> Iterator[tuple[str, Tags]]:
    """Yield the ARN and tags of each resource that has or had tags. Empty `services` selects all services."""
    selected = set(services) or TAGGABLE_SERVICES
    if "rds" in selected:
        yield from _tagged_rds_resources(region)
    if "dsql" in selected:
        yield from ((item["arn"], item["tags"]) for item in region.store.all(DSQL_CLUSTER) if item["tags"])
    if "cloudwatch" in selected:
        yield from (
            (arn, dict(item["tags"])) for arn, item in taggable_resources(region).items() if item["tags"]
        )
    for service, kind in MOTO_SERVICES.items():
        # Loading one of moto's services takes seconds and memory, and an unused service has no tags.
        owner = region.regions.first if service == "s3" else region
        is_used = f"moto.{service}.models" in sys.modules or bool(owner.store.all(kind))
        if is_used and service in selected:
            yield from _tagged_moto_resources(region, service)


def tag_arn(region: RegionState, arn: str, tags: Tags) -> None:
    """Add tags to a resource. Raises UnknownResourceError, or the service's own errors."""
    service = _require_service(region, arn)
    if service == "rds":
        add_tags(region, arn, tags_to_list(tags))
    elif service == "dsql":
        DsqlProvider(region).tag_resource(resourceArn=arn, tags=tags)
    elif service == "cloudwatch":
        CloudWatchProvider(region).tag_resource(ResourceARN=arn, Tags=tags_to_list(tags))
    else:
        _change_moto_tags(region, service, "tag_resource", arn, tags)


def untag_arn(region: RegionState, arn: str, keys: Sequence[str]) -> None:
    service = _require_service(region, arn)
    if service == "rds":
        remove_tags_by_key(region, arn, keys)
    elif service == "dsql":
        DsqlProvider(region).untag_resource(resourceArn=arn, tagKeys=list(keys))
    elif service == "cloudwatch":
        CloudWatchProvider(region).untag_resource(ResourceARN=arn, TagKeys=keys)
    else:
        _change_moto_tags(region, service, "untag_resource", arn, list(keys))


def _tagged_rds_resources(region: RegionState) -> Iterator[tuple[str, Tags]]:
    arns = list(region.store.view(TAGS))
    if region.regions.first is region:
        arns += [
            item["GlobalClusterArn"] for item in region.store.all(GLOBAL_DATABASE) if item.get("TagList")
        ]
    for arn in arns:
        if resource_exists(region, arn):
            yield arn, tags_to_dict(list_tags(region, arn))


def _tagged_moto_resources(region: RegionState, service: str) -> list[tuple[str, Tags]]:
    open_moto = region.component(EventPublisher).open_moto
    if open_moto is None:
        return []
    with open_moto(service) as backend:
        return [(item.arn, dict(item.tags)) for item in backend.iter_tagged_resources() if item.tags]


def _require_service(region: RegionState, arn: str) -> str:
    parsed = parse_arn(arn)
    if parsed is None or parsed.service not in TAGGABLE_SERVICES:
        raise UnknownResourceError(
            f"{arn} belongs to a service whose tags this local region doesn't support."
        )
    if parsed.account not in ("", region.account) or parsed.region not in ("", region.name):
        raise UnknownResourceError(f"{arn} is not in this Region and account.")
    return parsed.service


def _change_moto_tags(
    region: RegionState, service: str, method_name: str, arn: str, tags_or_keys: Any
) -> None:
    open_moto = region.component(EventPublisher).open_moto
    if open_moto is None:
        raise UnknownResourceError(f"{arn} does not exist.")
    with open_moto(service) as backend:
        if all(item.arn != arn for item in backend.iter_tagged_resources()):
            raise UnknownResourceError(f"{arn} does not exist.")
        try:
            getattr(backend, method_name)(arn, tags_or_keys)
        except NotImplementedError:
            raise UnknownResourceError(f"Use the {service} API to tag this resource.") from None


class TaggingProvider(Actions):
    """The Tagging API's actions, one method each. An action without a method returns a "not implemented" error."""

    def get_resources(
        self,
        *,
        PaginationToken: str = "",
        TagFilters: Sequence[Mapping[str, Any]] = (),
        ResourcesPerPage: int | None = None,
        TagsPerPage: int | None = None,
        ResourceTypeFilters: Sequence[str] = (),
        ResourceARNList: Sequence[str] = (),
    ) -> Document:
        """Return the resources that have or had tags, ordered by ARN."""
        paged = PaginationToken or ResourcesPerPage or TagsPerPage
        if ResourceARNList and (TagFilters or ResourceTypeFilters or paged):
            raise _invalid_parameter_error(
                "ResourceARNList can't be combined with filters or pagination parameters."
            )
        if not 1 <= (ResourcesPerPage or 1) <= 100:
            raise _invalid_parameter_error("ResourcesPerPage must be from 1 to 100.")
        if TagsPerPage is not None and TagsPerPage not in TAGS_PER_PAGE_RANGE:
            raise _invalid_parameter_error("TagsPerPage must be from 100 to 500.")
        if not (PaginationToken or "0").isdecimal():
            raise aws_error("PaginationTokenExpiredException", "The PaginationToken is not valid.", SERVICE)
        types = [criterion.partition(":")[0] for criterion in ResourceTypeFilters]
        types += [arn.service for arn in map(parse_arn, ResourceARNList) if arn is not None]
        resources = sorted(
            (arn, tags)
            for arn, tags in tagged_resources(self.region, types)
            if (not ResourceARNList or arn in ResourceARNList)
            and (not ResourceTypeFilters or _has_resource_type(arn, ResourceTypeFilters))
            and all(_matches_tag_filter(tags, criterion) for criterion in TagFilters)
        )
        start = int(PaginationToken or 0)
        end = len(resources) if ResourceARNList else start + (ResourcesPerPage or DEFAULT_RESOURCES_PER_PAGE)
        page = _limit_by_tag_count(resources[start:end], TagsPerPage)
        end = start + len(page)
        return {
            "ResourceTagMappingList": [
                {"ResourceARN": arn, "Tags": tags_to_list(tags)} for arn, tags in page
            ],
            "PaginationToken": str(end) if end < len(resources) else "",
        }

    def get_tag_keys(self) -> Document:
        return {"TagKeys": sorted({key for _, tags in tagged_resources(self.region, ()) for key in tags})}

    def get_tag_values(self, *, Key: str) -> Document:
        return {
            "TagValues": sorted({tags[Key] for _, tags in tagged_resources(self.region, ()) if Key in tags})
        }

    def list_required_tags(self) -> Document:
        """Return an empty list. Required tags come from an organization's tag policies, and the lab has none."""
        return {"RequiredTags": []}

    def tag_resources(self, *, ResourceARNList: Sequence[str], Tags: Mapping[str, str]) -> Document:
        """Add or change tags. The response lists the resources for which that failed."""
        return _apply_to_each(ResourceARNList, lambda arn: tag_arn(self.region, arn, dict(Tags)))

    def untag_resources(self, *, ResourceARNList: Sequence[str], TagKeys: Sequence[str]) -> Document:
        """Remove tags. The response lists the resources for which that failed."""
        return _apply_to_each(ResourceARNList, lambda arn: untag_arn(self.region, arn, TagKeys))


def _apply_to_each(arns: Sequence[str], change: Callable[[str], None]) -> Document:
    failed = {}
    for arn in arns:
        try:
            change(arn)
        except (AwsError, UnknownResourceError) as error:
            failed[arn] = {
                "StatusCode": 400,
                "ErrorCode": "InvalidParameterException",
                "ErrorMessage": error.message if isinstance(error, AwsError) else str(error),
            }
    return {"FailedResourcesMap": failed}


def _has_resource_type(arn: str, types: Sequence[str]) -> bool:
    """Return whether an ARN has one of the types, such as `rds` or `rds:cluster`."""
    parsed = parse_arn(arn)
    return parsed is not None and (parsed.service in types or f"{parsed.service}:{parsed.kind}" in types)


def _matches_tag_filter(tags: Tags, tag_filter: Mapping[str, Any]) -> bool:
    """Return whether `tags` has the filter's key, with one of its values if it lists any."""
    key = tag_filter.get("Key")
    values = tag_filter.get("Values") or ()
    return key in tags and (not values or tags[key] in values)


def _limit_by_tag_count(resources: list[tuple[str, Tags]], max_tags: int | None) -> list[tuple[str, Tags]]:
    """Return the first resources that have at most `max_tags` tags in total. An untagged resource counts as one."""
    total = 0
    for number, (_, tags) in enumerate(resources):
        total += max(1, len(tags))
        if max_tags is not None and total > max_tags:
            return resources[:number]
    return resources


def _invalid_parameter_error(message: str) -> AwsError:
    return aws_error("InvalidParameterException", message, SERVICE)

"""The Resource Groups Tagging API: tags of resources of many services, read and written in one place."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any, Final

from aurora_lab.emulator.controlplane.alarms import ALARM
from aurora_lab.emulator.controlplane.api.errors import AwsError, aws_error
from aurora_lab.emulator.controlplane.dsql.clusters import KIND as DSQL_CLUSTER
from aurora_lab.emulator.controlplane.dsql.provider import DsqlProvider
from aurora_lab.emulator.controlplane.managed_passwords import SECRET
from aurora_lab.emulator.controlplane.metadata.tags import (
    add_tags,
    as_dict,
    as_list,
    resource_exists,
    tags_of,
    take_tags,
)
from aurora_lab.emulator.controlplane.notifications import RULE, TOPIC, Notifications
from aurora_lab.emulator.controlplane.resources.documents import TAGS
from aurora_lab.emulator.controlplane.security_groups.rules import GROUP
from aurora_lab.emulator.controlplane.state.common import parse_arn
from aurora_lab.emulator.controlplane.state.global_databases import GLOBAL_DATABASE
from aurora_lab.emulator.controlplane.state.part import Actions
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind

# All resources with tags in a Region: RDS's and DSQL's, which are the region's own, and moto's.

Tags = dict[str, str]
MOTO: Final[Mapping[str, Kind[Document] | None]] = {
    "cloudwatch": ALARM,
    "ec2": GROUP,
    "events": RULE,
    "kms": None,
    "logs": None,
    "s3": None,
    "secretsmanager": SECRET,
    "sns": TOPIC,
    "sqs": Kind("SqsQueue"),
}
"""moto's services that support tags, and the kind of document that the state file keeps for them."""


class UnknownResourceError(Exception):
    """No service here has a resource with this ARN that can be tagged."""


def tagged(region: RegionState, services: Iterable[str]) -> Iterator[tuple[str, Tags]]:
    """ARN and tags of each resource that has or had tags, in the given services, or in all."""
    wanted = set(services)
    if not wanted or "rds" in wanted:
        yield from _of_rds(region)
    if not wanted or "dsql" in wanted:
        yield from ((item["arn"], item["tags"]) for item in region.store.all(DSQL_CLUSTER) if item["tags"])
    for service, kept in MOTO.items():
        # Loading one of moto's services takes seconds and memory, and an unused service has no tags.
        used = f"moto.{service}.models" in sys.modules or bool(kept and region.store.all(kept))
        if used and (not wanted or service in wanted):
            yield from _of_moto(region, service)


def tag(region: RegionState, arn: str, tags: Tags) -> None:
    """Raises UnknownResourceError, and the service's own errors."""
    service = _service(region, arn)
    if service == "rds":
        add_tags(region, arn, as_list(tags))
    elif service == "dsql":
        DsqlProvider(region).tag_resource(resourceArn=arn, tags=tags)
    else:
        _change(region, service, "tag_resource", arn, tags)


def untag(region: RegionState, arn: str, keys: Sequence[str]) -> None:
    service = _service(region, arn)
    if service == "rds":
        take_tags(region, arn, keys)
    elif service == "dsql":
        DsqlProvider(region).untag_resource(resourceArn=arn, tagKeys=list(keys))
    else:
        _change(region, service, "untag_resource", arn, list(keys))


def _of_rds(region: RegionState) -> Iterator[tuple[str, Tags]]:
    arns = list(region.store.view(TAGS))
    if region.regions.first is region:
        arns += [
            item["GlobalClusterArn"] for item in region.store.all(GLOBAL_DATABASE) if item.get("TagList")
        ]
    for arn in arns:
        if resource_exists(region, arn):
            yield arn, as_dict(tags_of(region, arn))


def _of_moto(region: RegionState, service: str) -> list[tuple[str, Tags]]:
    opened = region.part(Notifications).moto
    if opened is None:
        return []
    with opened(service) as backend:
        return [(item.arn, dict(item.tags)) for item in backend.iter_tagged_resources() if item.tags]


def _service(region: RegionState, arn: str) -> str:
    found = parse_arn(arn)
    if found is None or found.service not in {"rds", "dsql", *MOTO}:
        raise UnknownResourceError(f"{arn} is of no service whose tags this local region has.")
    if found.account not in ("", region.account) or found.region not in ("", region.name):
        raise UnknownResourceError(f"{arn} is not in this Region and account.")
    return found.service


def _change(region: RegionState, service: str, how: str, arn: str, what: Any) -> None:
    opened = region.part(Notifications).moto
    if opened is None:
        raise UnknownResourceError(f"{arn} does not exist.")
    with opened(service) as backend:
        if all(item.arn != arn for item in backend.iter_tagged_resources()):
            raise UnknownResourceError(f"{arn} does not exist.")
        try:
            getattr(backend, how)(arn, what)
        except NotImplementedError:
            raise UnknownResourceError(f"Tag resources of {service} by its own API.") from None


# The actions of the Resource Groups Tagging API (`aws resourcegroupstaggingapi`).

SERVICE = "resourcegroupstaggingapi"
RESOURCES_A_PAGE = 50
TAGS_A_PAGE = range(100, 501)


class TaggingProvider(Actions):
    """A method for each operation; those without one are answered as not implemented."""

    def get_resources(
        self,
        *,
        PaginationToken: str = "",
        TagFilters: Sequence[Mapping[str, Any]] = (),
        ResourcesPerPage: int | None = None,
        TagsPerPage: int | None = None,
        ResourceTypeFilters: Sequence[str] = (),
        ResourceARNList: Sequence[str] = (),
    ) -> dict[str, Any]:
        """The resources that have or had tags, ordered by ARN."""
        paged = PaginationToken or ResourcesPerPage or TagsPerPage
        if ResourceARNList and (TagFilters or ResourceTypeFilters or paged):
            raise _invalid("ResourceARNList goes with neither filters nor pages.")
        if not 1 <= (ResourcesPerPage or 1) <= 100:
            raise _invalid("ResourcesPerPage must be from 1 to 100.")
        if TagsPerPage is not None and TagsPerPage not in TAGS_A_PAGE:
            raise _invalid("TagsPerPage must be from 100 to 500.")
        if not (PaginationToken or "0").isdecimal():
            raise aws_error(
                "PaginationTokenExpiredException", "This PaginationToken is not one of ours.", SERVICE
            )
        types = [each.partition(":")[0] for each in ResourceTypeFilters]
        types += [arn.service for arn in map(parse_arn, ResourceARNList) if arn is not None]
        found = sorted(
            (arn, tags)
            for arn, tags in tagged(self.region, types)
            if (not ResourceARNList or arn in ResourceARNList)
            and (not ResourceTypeFilters or _is_of_type(arn, ResourceTypeFilters))
            and all(_passes(tags, each) for each in TagFilters)
        )
        start = int(PaginationToken or 0)
        end = len(found) if ResourceARNList else start + (ResourcesPerPage or RESOURCES_A_PAGE)
        page = _with_tags(found[start:end], TagsPerPage)
        end = start + len(page)
        return {
            "ResourceTagMappingList": [{"ResourceARN": arn, "Tags": as_list(tags)} for arn, tags in page],
            "PaginationToken": str(end) if end < len(found) else "",
        }

    def get_tag_keys(self) -> dict[str, Any]:
        return {"TagKeys": sorted({key for _, tags in tagged(self.region, ()) for key in tags})}

    def get_tag_values(self, *, Key: str) -> dict[str, Any]:
        return {"TagValues": sorted({tags[Key] for _, tags in tagged(self.region, ()) if Key in tags})}

    def list_required_tags(self) -> dict[str, Any]:
        """Required tags come from an organization's tag policies, and there is no organization."""
        return {"RequiredTags": []}

    def tag_resources(self, *, ResourceARNList: Sequence[str], Tags: Mapping[str, str]) -> dict[str, Any]:
        """Add or change tags. The answer names the resources for which that failed."""
        return _each(ResourceARNList, lambda arn: tag(self.region, arn, dict(Tags)))

    def untag_resources(self, *, ResourceARNList: Sequence[str], TagKeys: Sequence[str]) -> dict[str, Any]:
        """Remove tags. The answer names the resources for which that failed."""
        return _each(ResourceARNList, lambda arn: untag(self.region, arn, TagKeys))


def _each(arns: Sequence[str], change: Callable[[str], None]) -> dict[str, Any]:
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


def _is_of_type(arn: str, types: Sequence[str]) -> bool:
    """Whether an ARN is of a type such as `rds` or `rds:cluster`."""
    found = parse_arn(arn)
    return found is not None and (found.service in types or f"{found.service}:{found.kind}" in types)


def _passes(tags: Tags, asked: Mapping[str, Any]) -> bool:
    """Whether the tags have the requested key, with one of the requested values if there are any."""
    key, values = asked.get("Key"), asked.get("Values") or ()
    return key in tags and (not values or tags[key] in values)


def _with_tags(found: list[tuple[str, Tags]], most: int | None) -> list[tuple[str, Tags]]:
    """The first resources, with at most `most` tags in all; a resource without tags counts as one."""
    total = 0
    for number, (_, tags) in enumerate(found):
        total += max(1, len(tags))
        if most is not None and total > most:
            return found[:number]
    return found


def _invalid(message: str) -> AwsError:
    return aws_error("InvalidParameterException", message, SERVICE)

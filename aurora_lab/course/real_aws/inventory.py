"""Searches all Regions of an account for resources that lessons have left, and groups them by owner."""

import time
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any

from botocore.exceptions import BotoCoreError, ClientError

from aurora_lab.common.wording import join_names
from aurora_lab.course.display.error_advice import error_code
from aurora_lab.course.real_aws.costs import format_total_cost
from aurora_lab.course.real_aws.errors import (
    INVALID_CREDENTIALS_CODES,
    RealAwsError,
    RequestError,
    to_real_aws_error,
)
from aurora_lab.course.real_aws.owners import Owner
from aurora_lab.course.real_aws.resource_kinds import CLUSTER, INSTANCE, RESOURCE_KINDS
from aurora_lab.course.real_aws.resources import (
    EXPIRES_KEY,
    LESSON_KEY,
    TAG_KEY,
    TAG_VALUE,
    RegionScan,
    Resource,
    find_resources,
)
from aurora_lab.course.real_aws.teardown import is_transient_error

MAX_PARALLEL_REGIONS = 16
MAX_SCAN_ATTEMPTS = 4
MAX_LISTED_REGIONS = 4
"""Messages name up to this many Regions. If there are more, they give only the count."""


@dataclass(frozen=True, slots=True)
class Inventory:
    """The lessons' resources in an account, by owner."""

    mine: tuple[Resource, ...] = ()
    others: tuple[Resource, ...] = ()
    """Resources that are tagged with another owner."""
    unowned: tuple[Resource, ...] = ()
    """Resources without an owner tag, or whose tag names only a shared role."""
    warnings: tuple[str, ...] = ()
    """A message for each part of the account that couldn't be searched."""
    is_incomplete: bool = False
    """Whether the caller may use the session's Region but not list its clusters or instances, or may use none."""
    regions: tuple[str, ...] = ()
    """The Regions whose clusters and instances were listed."""

    def resources_to_delete(self, include_unowned: bool) -> tuple[Resource, ...]:
        return (*self.mine, *(self.unowned if include_unowned else ()))

    def require_complete(self) -> None:
        """Raise RealAwsError if clusters or instances couldn't be listed."""
        if self.is_incomplete:
            raise RealAwsError(f"Some of your resources may be left. {' '.join(self.warnings)}")

    def format_lines(self) -> list[str]:
        """Return a readable list of the resources and their costs."""
        lines = []
        for title, resources in (
            ("Yours", self.mine),
            ("Other people's (not touched)", self.others),
            ("Without an owner", self.unowned),
        ):
            if resources:
                lines.append(f"{title}, {format_total_cost(resource.cost for resource in resources)}:")
            for resource in resources:
                owner_suffix = (
                    f"; made by {resource.owner}" if resource.owner and resources is not self.mine else ""
                )
                lines.append(f"  {_format_resource(resource)}{owner_suffix}")
        return [*lines, *self.warnings]


def scan_account(
    clients: Mapping[str, Any],
    home_region: str,
    owner: Owner,
    lesson: str | None = None,
    *,
    on_lab: bool = False,
    enabled_regions: Callable[[], Collection[str]] = tuple,
) -> Inventory:
    """Search all Regions in parallel. Raise ClientError or BotoCoreError if `home_region` fails.

    `enabled_regions` returns the Regions that the account has enabled, or none if that is unknown.
    """

    def scan_region(region: str) -> RegionScan | BotoCoreError | ClientError:
        attempts = 0
        while True:
            attempts += 1
            try:
                return find_resources(clients[region], region, lesson, on_lab)
            except (BotoCoreError, ClientError) as error:
                # Report other Regions that are unreachable, instead of retrying them.
                may_retry = region == home_region or isinstance(error, ClientError)
                if attempts == MAX_SCAN_ATTEMPTS or not (may_retry and is_transient_error(error)):
                    return error
                time.sleep(2.0**attempts)

    with ThreadPoolExecutor(MAX_PARALLEL_REGIONS) as pool:
        results = dict(zip(clients, pool.map(scan_region, clients), strict=True))
    scans = {region: result for region, result in results.items() if isinstance(result, RegionScan)}
    errors = {region: result for region, result in results.items() if not isinstance(result, RegionScan)}
    if home_region in errors:
        raise errors[home_region]
    # Deduplicate, because a global database is listed in each of its Regions.
    resources = {
        resource.arn or resource.key: resource for result in scans.values() for resource in result.resources
    }.values()
    regions = tuple(
        region
        for region, scan in scans.items()
        if not any(denial.kind in (CLUSTER, INSTANCE) for denial in scan.denied)
    )
    return Inventory(
        mine=tuple(resource for resource in resources if owner.owns(resource.owner)),
        others=tuple(
            resource
            for resource in resources
            if not owner.owns(resource.owner) and not owner.is_ambiguous_tag(resource.owner)
        ),
        unowned=tuple(resource for resource in resources if owner.is_ambiguous_tag(resource.owner)),
        warnings=(*_permission_warnings(scans), *_failed_region_warnings(errors, enabled_regions)),
        is_incomplete=not regions or not (home_region in regions or _is_region_denied(scans[home_region])),
        regions=regions,
    )


def _is_region_denied(scan: RegionScan) -> bool:
    """Return whether every listing was denied. AWS Organizations can block whole Regions."""
    return len(scan.denied) == len(RESOURCE_KINDS)


def _permission_warnings(scans: Mapping[str, RegionScan]) -> Iterator[str]:
    if denied_regions := [region for region, scan in scans.items() if _is_region_denied(scan)]:
        yield (
            f"You have no access to RDS in {_format_regions(denied_regions)}. "
            "If you have ever used RDS there, ask your administrator to check for leftover resources."
        )
    regions_by_denial: dict[str, list[str]] = {}
    for region, scan in scans.items():
        for denial in () if _is_region_denied(scan) else scan.denied:
            regions_by_denial.setdefault(f"{denial.kind.title}s ({denial.reason})", []).append(region)
    for label, regions in regions_by_denial.items():
        yield f"You aren't allowed to list {label} in {_format_regions(regions)}, so some may be left there."


def _failed_region_warnings(
    errors: Mapping[str, RequestError], enabled_regions: Callable[[], Collection[str]]
) -> Iterator[str]:
    """Yield warnings about the Regions whose search failed.

    A Region that isn't enabled is empty, however it fails. It usually rejects the keys. If an enabled one does, the
    keys come from STS's global endpoint, whose tokens aren't valid in opt-in Regions.
    """
    enabled = enabled_regions() if errors else ()
    errors = {region: error for region, error in errors.items() if region in enabled or not enabled}
    refused = [
        region
        for region, error in errors.items()
        if error_code(error) in (*INVALID_CREDENTIALS_CODES, "OptInRequired")
    ]
    if unreachable := [region for region in errors if region not in refused]:
        yield (
            f"There was no answer from {_format_regions(unreachable)}, so something may be left there. "
            f"{to_real_aws_error(errors[unreachable[0]])}"
        )
    if refused and enabled:
        yield (
            f"Your keys aren't accepted in {_format_regions(refused)}, so something may be left there. Set "
            "AWS_STS_REGIONAL_ENDPOINTS=regional, get new keys, and look again."
        )


def _format_resource(resource: Resource) -> str:
    status = f" ({resource.status})" if resource.status else ""
    return f"{resource} in {resource.region}{status}: {_format_origin(resource)}; {resource.cost}"


def _format_origin(resource: Resource) -> str:
    if not resource.tags:
        return f"of cluster {resource.cluster}"
    lesson = f"lesson {resource.tags[LESSON_KEY]}" if LESSON_KEY in resource.tags else "no lesson named"
    try:
        expires = datetime.fromisoformat(resource.tags[EXPIRES_KEY])
        hours = (expires - datetime.now(UTC)).total_seconds() / 3600
    except KeyError, ValueError, TypeError:
        return lesson
    return (
        f"{lesson}, delete it within {hours:.1f} h" if hours > 0 else f"{lesson}, overdue by {-hours:.1f} h"
    )


def format_nothing_left(inventory: Inventory, lesson: str | None, account: str = "") -> str:
    """Return the final message of a complete teardown. `account` names the account that was searched."""
    lesson_filter = f" and lesson={lesson}" if lesson else ""
    account_suffix = f" in {account}" if account else ""
    return (
        f"Looked again{account_suffix}: nothing tagged {TAG_KEY}={TAG_VALUE}{lesson_filter} with your name on "
        f"it is left in {_format_regions(inventory.regions)}."
    )


def _format_regions(regions: Sequence[str]) -> str:
    if len(regions) > MAX_LISTED_REGIONS:
        return f"{len(regions)} Regions"
    return join_names(regions)

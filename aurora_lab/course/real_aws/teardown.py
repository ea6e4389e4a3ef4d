"""Deletes resources from AWS, in all Regions at once, and polls until they are gone.

Each round lists what exists, and deletes the first remaining kind (see RESOURCE_KINDS). An interrupted teardown can
therefore be restarted from anywhere. A call that fails transiently is retried in a later round, with backoff. A
resource that AWS refuses permanently is skipped, and doesn't hold up the others.
"""

import time
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import contextmanager
from typing import Any

from botocore.exceptions import BotoCoreError, ClientError, HTTPClientError, SSLError
from botocore.exceptions import ConnectionError as ClientConnectionError

from aurora_lab.common.timeouts import StallTimeout
from aurora_lab.common.type_aliases import LineWriter
from aurora_lab.course.display.error_advice import error_code
from aurora_lab.course.real_aws.costs import format_total_cost
from aurora_lab.course.real_aws.errors import (
    NOT_FOUND_SUFFIXES,
    CredentialsError,
    RealAwsError,
    RequestError,
    to_real_aws_error,
)
from aurora_lab.course.real_aws.ledger import format_reminders, format_teardown_command
from aurora_lab.course.real_aws.resource_kinds import (
    CLUSTER,
    ENDPOINT,
    GLOBAL_CLUSTER,
    GROUP_KINDS,
    INSTANCE,
    RESOURCE_KINDS,
)
from aurora_lab.course.real_aws.resources import Resource, ResourceKey, find_resources

TEARDOWN_STALL_SECONDS = 1800.0
POLL_SECONDS = 15.0
"""AWS takes minutes to delete a resource, and throttles frequent requests."""
MAX_BACKOFF_FACTOR = 8
INVALID_STATE_SUFFIXES = ("State", "StateFault")
"""Error code suffixes for resources that can't be deleted yet, because they are changing or in use."""
THROTTLING_CODES = ("Throttl", "RequestLimitExceeded", "TooManyRequests", "SlowDown")
"""Substrings of the error codes for throttled requests."""
MIN_SERVER_ERROR_STATUS = 500


def is_transient_error(error: RequestError) -> bool:
    if isinstance(error, ClientError):
        code = error_code(error)
        status = error.response.get("ResponseMetadata", {}).get("HTTPStatusCode", 0)
        return any(fragment in code for fragment in THROTTLING_CODES) or status >= MIN_SERVER_ERROR_STATUS
    return isinstance(error, ClientConnectionError | HTTPClientError) and not isinstance(error, SSLError)


@contextmanager
def end_with_teardown_command(
    lesson: str | None, profile: str | None, *, on_lab: bool, unnamed: bool
) -> Iterator[None]:
    """End the message of a failed or interrupted teardown with the commands that remove what is left."""
    try:
        yield
    except (RealAwsError, KeyboardInterrupt) as error:
        failure = (
            error if isinstance(error, RealAwsError) else RealAwsError("Interrupted, so billing may go on.")
        )
        reminders = [] if on_lab else format_reminders(lesson)
        lines = str(failure).splitlines()
        lines += [reminder for reminder in reminders if reminder not in lines]
        if unnamed or not reminders:
            # Without `--region`, since the one that was searched may have been the wrong one.
            options = ["--on-lab"] * on_lab + ["--unnamed"] * unnamed
            command = format_teardown_command(lesson, None if on_lab else profile, None, *options)
            lines[-1] += f" To remove what is left, run `{command}`."
        raise type(failure)("\n".join(lines)) from error


class Teardown:
    """Deletes the resources that the user confirmed, and any that have been added to those clusters since."""

    def __init__(
        self,
        clients: Mapping[str, Any],
        print_line: LineWriter,
        poll_seconds: float,
        on_lab: bool,
    ) -> None:
        """`clients` maps each Region to an RDS client."""
        self._clients = clients
        self._print = print_line
        self._poll_seconds = poll_seconds
        self._on_lab = on_lab
        self._printed: set[str] = set()
        self._last_errors: dict[ResourceKey, str] = {}
        """AWS's latest reason for not deleting each resource."""
        self._undeletable: dict[ResourceKey, Resource] = {}
        """Resources that AWS refuses to delete, for a reason that waiting won't fix."""
        self._shared_clusters: set[tuple[str, str]] = set()
        """The (Region, name) of clusters that contain another person's resource."""

    def delete_resources(self, confirmed: Collection[Resource], seconds: float) -> None:
        """Delete the resources, and wait until they are gone or for `seconds` without progress.

        Raise RealAwsError if some remain, or CredentialsError.
        """
        timeout = StallTimeout(seconds)
        remaining = list(confirmed)
        failed_rounds = 0  # in a row
        while remaining:
            failed = False
            try:
                remaining = self._find_remaining(confirmed)
                deletable = [resource for resource in remaining if resource.key not in self._undeletable]
                if not deletable or timeout.expired(
                    frozenset((resource.key, resource.status) for resource in remaining)
                ):
                    break
                for region in dict.fromkeys(resource.region for resource in deletable):
                    failed |= self._delete_next_kind(
                        [resource for resource in deletable if resource.region == region]
                    )
            except (BotoCoreError, ClientError) as error:
                if not is_transient_error(error) or timeout.expired():
                    raise self._aborted_error(remaining, error) from error
                self._print_once(f"{to_real_aws_error(error)} Retrying automatically.")
                failed = True
            failed_rounds = failed_rounds + 1 if failed else 0
            time.sleep(self._poll_seconds * min(2**failed_rounds, MAX_BACKOFF_FACTOR))
        if remaining:
            raise RealAwsError(self._format_failure(remaining))

    def _find_remaining(self, confirmed: Collection[Resource]) -> list[Resource]:
        """Return the confirmed resources that still exist, and those that have since joined their clusters.

        Owners are compared too, because a colleague may have created a resource with the same name in the meantime.
        """
        wanted = {resource.kind for resource in confirmed} | {ENDPOINT, INSTANCE, CLUSTER}
        kinds = [kind for kind in RESOURCE_KINDS if kind in wanted]
        owners = {resource.key: resource.owner for resource in confirmed}
        cluster_owners = {
            (resource.region, resource.name): resource.owner
            for resource in confirmed
            if resource.kind is CLUSTER
        }
        remaining = []
        self._shared_clusters.clear()
        for region in dict.fromkeys(resource.region for resource in confirmed):
            scan = find_resources(self._clients[region], region, None, self._on_lab, kinds)
            for resource in scan.resources:
                if resource.owner in (
                    owners.get(resource.key),
                    cluster_owners.get((region, resource.cluster)),
                ):
                    remaining.append(resource)
                elif resource.kind is not CLUSTER:
                    self._shared_clusters.add((region, resource.cluster))
        return remaining

    def _delete_next_kind(self, remaining: list[Resource]) -> bool:
        """Delete the resources of one Region that are next in order. Return whether a call failed transiently."""
        rds = self._clients[remaining[0].region]
        failed = self._remove_blockers(rds, remaining)
        for resource in remaining:
            if resource.kind is remaining[0].kind and resource.status != "deleting":
                failed |= self._delete(rds, resource)
        return failed

    def _remove_blockers(self, rds: Any, remaining: Iterable[Resource]) -> bool:
        """Turn off deletion protection, start stopped clusters, and detach members of global databases.

        AWS refuses to delete them otherwise. Return whether a call failed transiently.
        """
        failed = False
        for resource in remaining:
            if resource.is_protected and resource.tags:
                self._print_once(f"turning off deletion protection for {resource}")
                apply_now = {} if resource.kind is GLOBAL_CLUSTER else {"ApplyImmediately": True}
                modify_params = {
                    resource.kind.id_field: resource.name,
                    "DeletionProtection": False,
                    **apply_now,
                }
                failed |= self._call_and_record(
                    resource, getattr(rds, resource.kind.modify_operation), **modify_params
                )
            if resource.kind is CLUSTER and resource.status == "stopped":
                self._print_once(f"starting {resource}, because AWS can't delete a stopped cluster")
                failed |= self._call_and_record(
                    resource, rds.start_db_cluster, DBClusterIdentifier=resource.name
                )
            if resource.global_database:
                self._print_once(f"taking {resource} out of the global database {resource.global_database}")
                detach_params = {
                    "GlobalClusterIdentifier": resource.global_database,
                    "DbClusterIdentifier": resource.arn,
                }
                failed |= self._call_and_record(resource, rds.remove_from_global_cluster, **detach_params)
        return failed

    def _delete(self, rds: Any, resource: Resource) -> bool:
        self._print_once(f"deleting {resource} in {resource.region}")
        options = dict(resource.kind.delete_params)
        if resource.kind is INSTANCE and resource.cluster:
            options = {}  # a cluster's instance has no snapshots or backups of its own
        return self._call_and_record(
            resource,
            getattr(rds, resource.kind.delete_operation),
            **{resource.kind.id_field: resource.name},
            **options,
        )

    def _call_and_record(self, resource: Resource, action: Callable[..., Any], **params: Any) -> bool:
        """Call `action`, and record AWS's error for the resource. Return whether the call failed transiently."""
        try:
            action(**params)
        except (BotoCoreError, ClientError) as error:
            code = error_code(error)
            if code.endswith(NOT_FOUND_SUFFIXES):
                return False
            converted = to_real_aws_error(error)
            if isinstance(converted, CredentialsError):
                raise
            self._last_errors[resource.key] = str(converted)
            is_blocked = code.endswith(INVALID_STATE_SUFFIXES) or "deletion protection" in str(error).lower()
            if not (is_transient_error(error) or (is_blocked and not self._is_blocked_permanently(resource))):
                self._undeletable[resource.key] = resource
            return is_transient_error(error)
        self._last_errors.pop(resource.key, None)
        return False

    def _is_blocked_permanently(self, resource: Resource) -> bool:
        """Return whether this resource is still in use by another one that the teardown can't or mustn't delete."""
        undeletable = [other for other in self._undeletable.values() if other.region == resource.region]
        if resource.kind is CLUSTER:
            is_shared = (resource.region, resource.name) in self._shared_clusters
            return is_shared or any(other.cluster == resource.name for other in undeletable)
        return resource.kind in GROUP_KINDS and any(
            other.kind in (INSTANCE, CLUSTER) for other in undeletable
        )

    def _print_once(self, message: str) -> None:
        if message not in self._printed:
            self._printed.add(message)
            self._print(message)

    def _aborted_error(self, remaining: Collection[Resource], error: RequestError) -> RealAwsError:
        converted = to_real_aws_error(error)
        return type(converted)(
            f"{converted} {self._format_remaining(remaining)} Once that is fixed, run the teardown again."
        )

    def _format_failure(self, remaining: Collection[Resource]) -> str:
        reasons = list(
            dict.fromkeys(
                self._last_errors[resource.key] for resource in remaining if resource.key in self._last_errors
            )
        )
        return " ".join(
            [
                self._format_remaining(remaining),
                "Run the teardown again; if that doesn't help, delete these resources in the AWS console.",
                *reasons[:3],
            ]
        )

    def _format_remaining(self, remaining: Collection[Resource]) -> str:
        names = ", ".join(
            f"{resource} in {resource.region} ({resource.status or 'still there'})" for resource in remaining
        )
        return (
            f"Not removed, and still billed at {format_total_cost(resource.cost for resource in remaining)}: "
            f"{names}."
        )

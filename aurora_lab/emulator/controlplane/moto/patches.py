"""Patches moto's backends where their validation or lookups differ from AWS's."""

import functools
import inspect
import threading
import time
from collections.abc import Callable
from typing import Any

lazy import flask
lazy from moto.ec2 import exceptions as errors
lazy from moto.ec2.models import vpcs

from aurora_lab.emulator.controlplane.api.long_polling import RECHECK_SECONDS, LongPollSlots
from aurora_lab.emulator.controlplane.region_manager import rds_region_names
from aurora_lab.emulator.controlplane.security_groups.ec2 import patch_default_vpc_ids
from aurora_lab.emulator.controlplane.simple_resources.subnets import (
    DEFAULT_SECURITY_GROUP,
    DEFAULT_SUBNETS,
    DEFAULT_VPC_ID,
)
from aurora_lab.emulator.controlplane.store import Document


class _KeysByIdOrArn(dict[str, Any]):
    """KMS keys that can also be looked up by ARN. Without this, moto can't disable, enable or delete a key by ARN."""

    def __missing__(self, name: str) -> Any:
        _, separator, identifier = name.partition(":key/")
        if not separator:
            raise KeyError(name)
        return self[identifier]


def patch_kms(backend: Any, arn_prefix: str) -> None:
    """Make KMS resolve only ARNs that start with `arn_prefix`. moto compares only the key id at the end."""
    original_get_key_id = backend.get_key_id

    def get_key_id(name: str) -> str:
        return (
            name
            if name.startswith("arn:") and not name.startswith(arn_prefix)
            else str(original_get_key_id(name))
        )

    backend.keys = _KeysByIdOrArn(backend.keys)
    backend.get_key_id = get_key_id


def patch_vpc_endpoint_services() -> None:
    """Make DescribeVpcEndpointServices list services without loading moto's backend for each of them.

    Those backends take seconds to load, and some need packages that the lab doesn't install. Only S3's entries are
    taken from its backend, because it also has a gateway endpoint.
    """
    vpcs.IMPLEMENTED_ENDPOINT_SERVICES = vpcs.COVERED_ENDPOINT_SERVICES = ["s3"]


def patch_vpcs(backend: Any) -> None:
    """Validate a security group's VPC, and give a new default VPC the ids that the RDS API reports."""
    create_default_vpc = backend.create_default_vpc
    delete_subnet = backend.delete_subnet
    delete_vpc = backend.delete_vpc

    def validate_group_request(params: Document) -> None:
        vpc_id = params.get("vpc_id")
        if not vpc_id and backend.default_vpc.id not in backend.vpcs:
            raise errors.EC2ClientError("VPCIdNotSpecified", "No default VPC for this user")
        # As in RDS, a made-up id is accepted, but a VPC's name is not.
        if vpc_id and not vpc_id.startswith("vpc-"):
            raise errors.InvalidVPCIdError(vpc_id)

    def create_default_vpc_with_fixed_ids() -> Any:
        with patch_default_vpc_ids():
            backend.default_vpc = create_default_vpc()
        for resource_id in (DEFAULT_VPC_ID, DEFAULT_SECURITY_GROUP, *DEFAULT_SUBNETS):
            backend.tags.pop(resource_id, None)  # moto keeps the tags of deleted resources.
        return backend.default_vpc

    def delete_subnet_with_associations(subnet_id: str) -> Any:
        subnet = delete_subnet(subnet_id)
        for owner in (*backend.route_tables.values(), *backend.network_acls.values()):
            for association_id, target in list(owner._associations.items()):
                if getattr(target, "subnet_id", target) == subnet_id:
                    del owner._associations[association_id]
        return subnet

    def delete_vpc_with_default_acl(vpc_id: str) -> Any:
        vpc = delete_vpc(vpc_id)
        for acl in list(backend.network_acls.values()):
            if acl.vpc_id == vpc_id and acl.default:
                del backend.network_acls[acl.id]
        return vpc

    backend.create_security_group = with_validation(validate_group_request, backend.create_security_group)
    backend.create_default_vpc = create_default_vpc_with_fixed_ids
    backend.delete_subnet = delete_subnet_with_associations
    backend.delete_vpc = delete_vpc_with_default_acl


def patch_regions(backend: Any) -> None:
    """List only the Regions that the account can use. moto adds other partitions, and calls some Regions disabled."""
    backend.regions = [
        type(region)(region.name, region.endpoint, region.opt_in_status.replace("not-opted-in", "opted-in"))
        for region in backend.regions
        if region.name in rds_region_names()
    ]


def patch_sqs(backend: Any, lock: threading.Condition, long_poll_slots: LongPollSlots) -> None:
    """Make an SQS long poll release moto's `lock` while it waits, so that other requests can send messages.

    A poll returns immediately if too many are already waiting. It takes no message after its client disconnects.
    """
    original_receive = backend.receive_message

    @functools.wraps(original_receive)
    def receive_message(
        queue_name: str, count: int, wait_seconds_timeout: int, *args: Any, **kwargs: Any
    ) -> list[Any]:
        messages: list[Any] = original_receive(queue_name, count, 0, *args, **kwargs)
        if messages or not wait_seconds_timeout:
            return messages
        deadline = time.monotonic() + wait_seconds_timeout
        is_disconnected = flask.request.environ.get("waitress.client_disconnected", lambda: False)
        with long_poll_slots.try_acquire() as granted:
            while (
                granted
                and not messages
                and not long_poll_slots.closed
                and (remaining := deadline - time.monotonic()) > 0
            ):
                # Wake up periodically, too. The lock is not notified when a message becomes visible because its delay
                # or its visibility timeout has ended.
                lock.wait(min(remaining, RECHECK_SECONDS))
                if is_disconnected():
                    break
                messages = original_receive(queue_name, count, 0, *args, **kwargs)
        return messages

    backend.receive_message = receive_message


def with_validation(validate: Callable[[Document], None], method: Callable[..., Any]) -> Callable[..., Any]:
    """Wrap a moto method so that `validate` is first called with its arguments by name."""
    signature = inspect.signature(method)

    @functools.wraps(method)  # Keeps the signature, because several Regions may wrap the same method.
    def wrapper(*args: Any, **kwargs: Any) -> Any:
        validate(signature.bind(*args, **kwargs).arguments)
        return method(*args, **kwargs)

    return wrapper

"""Summarizes each VPC in the store, so that RDS can check placement and evaluate rules without loading EC2."""

from collections.abc import Mapping
from typing import Any, Final

lazy from moto.ec2.models.security_groups import SecurityGroupRule

from aurora_lab.emulator.controlplane.simple_resources.subnets import (
    DEFAULT_GROUP_NAME,
    EC2_SECURITY_GROUP,
    VPC_SUMMARY,
)
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind

VPC_RECORD: Final = Kind[Document]("ec2:Vpc")
SUBNET_RECORD: Final = Kind[Document]("ec2:Subnet")
"""The records from which `moto/persistence/ec2.py` restores VPCs and subnets."""


def add_rule_to_new_default_groups(region: RegionState, backend: Any) -> None:
    """Let the default group of a new VPC allow traffic from its members, as on AWS. moto's allows none."""
    stored = region.store.view(EC2_SECURITY_GROUP)
    for vpc_id in backend.vpcs:
        group = _default_group(backend, vpc_id)
        if group is not None and group.id not in stored and not group.ingress_rules:
            # moto revokes a rule only if its source has the same fields as one from the API.
            source = {"GroupId": group.id, "OwnerId": region.account, "UserId": region.account}
            group.ingress_rules.append(
                SecurityGroupRule(backend, "-1", group.id, None, None, {}, source, is_egress=False)
            )


def store_vpc_summaries(region: RegionState, backend: Any) -> None:
    groups = region.store.view(EC2_SECURITY_GROUP).values()
    stored = region.store.view(VPC_SUMMARY)
    default_groups = {
        group["VpcId"]: group["GroupId"] for group in groups if group["GroupName"] == DEFAULT_GROUP_NAME
    }
    subnet_blocks: dict[str, dict[str, str]] = {}
    for zone_subnets in backend.subnets.values():
        for subnet in zone_subnets.values():
            if subnet.cidr_block:
                subnet_blocks.setdefault(subnet.vpc_id, {})[subnet.id] = subnet.cidr_block
    current = {}
    for vpc in backend.vpcs.values():
        stored_blocks = stored.get(vpc.id, {}).get("SubnetCidrBlocks", {})
        blocks = _keep_unrestored(region, SUBNET_RECORD, stored_blocks, subnet_blocks.get(vpc.id, {}))
        current[vpc.id] = _summarize(backend, vpc, blocks, default_groups.get(vpc.id))
    store_summaries(region, VPC_SUMMARY, VPC_RECORD, current)


def store_summaries(
    region: RegionState, kind: Kind[Document], record_kind: Kind[Document], current: Mapping[str, Document]
) -> None:
    """Replace the stored summaries of a kind with `current`, but keep those whose records moto hasn't restored."""
    before = region.store.view(kind)
    after = _keep_unrestored(region, record_kind, before, current)
    if after == before:
        return
    store = region.store
    with store.transaction():
        for name in before.keys() - after.keys():
            store.delete(kind, name)
        for name, document in after.items():
            if before.get(name) != document:
                store.put(kind, name, document)
    region.publish_changes()


def _keep_unrestored[T](
    region: RegionState, record_kind: Kind[Document], stored: Mapping[str, T], current: Mapping[str, T]
) -> dict[str, T]:
    """Return `current`, plus the entries of `stored` for resources that moto lacks although they have a record.

    Such a resource wasn't deleted: its record couldn't be restored.
    """
    records = region.store.view(record_kind)
    return {**{name: item for name, item in stored.items() if name in records}, **current}


def _summarize(
    backend: Any, vpc: Any, subnet_blocks: Mapping[str, str], default_group_id: str | None
) -> Document:
    dns_attributes = {
        "enable-dns-support": vpc.enable_dns_support,
        "enable-dns-hostnames": vpc.enable_dns_hostnames,
    }
    return {
        "VpcId": vpc.id,
        "CidrBlock": vpc.cidr_block,
        "SubnetCidrBlocks": subnet_blocks,
        "DefaultGroupId": default_group_id,
        "HasInternetGateway": any(
            item.vpc is not None and item.vpc.id == vpc.id for item in backend.internet_gateways.values()
        ),
        "DisabledDnsAttributes": [
            name for name, value in dns_attributes.items() if str(value).lower() != "true"
        ],
        "RunningInstances": [
            {
                "PrivateIpAddress": instance.private_ip_address,
                "GroupIds": [group.id for group in instance.security_groups],
            }
            for reservation in backend.reservations.values()
            for instance in reservation.instances
            if instance.state == "running" and instance.vpc_id == vpc.id
        ],
    }


def _default_group(backend: Any, vpc_id: str) -> Any:
    groups = backend.groups.get(vpc_id, {}).values()
    return next((group for group in groups if group.name == DEFAULT_GROUP_NAME), None)

"""Summarizes each VPC in the store, so that RDS can check placement and evaluate rules without loading EC2."""

from __future__ import annotations

import importlib
from typing import Any

from aurora_lab.emulator.controlplane.metadata.subnets import EC2_SECURITY_GROUP, VPC_SUMMARY
from aurora_lab.emulator.controlplane.notifications.persistence import store_document_changes
from aurora_lab.emulator.controlplane.security_groups.deletion_guards import DEFAULT_GROUP_NAME
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document


def add_rule_to_new_default_groups(region: RegionState, backend: Any) -> None:
    """Let the default group of a new VPC allow traffic from its members, as on AWS. moto's allows none."""
    stored = region.store.view(EC2_SECURITY_GROUP)
    rule_class = importlib.import_module("moto.ec2.models.security_groups").SecurityGroupRule
    for vpc_id in backend.vpcs:
        group = _default_group(backend, vpc_id)
        if group is not None and group.id not in stored and not group.ingress_rules:
            # moto revokes a rule only if its source has the same fields as one from the API.
            source = {"GroupId": group.id, "OwnerId": region.account, "UserId": region.account}
            group.ingress_rules.append(
                rule_class(backend, "-1", group.id, None, None, {}, source, is_egress=False)
            )


def store_vpc_summaries(region: RegionState, backend: Any) -> None:
    stored = dict(region.store.view(VPC_SUMMARY))
    current = {vpc.id: _summarize(backend, vpc) for vpc in backend.vpcs.values()}
    if current != stored:
        store_document_changes(region.store, VPC_SUMMARY, stored, current)
        region.publish_changes()


def _summarize(backend: Any, vpc: Any) -> Document:
    default_group = _default_group(backend, vpc.id)
    dns_attributes = {
        "enable-dns-support": vpc.enable_dns_support,
        "enable-dns-hostnames": vpc.enable_dns_hostnames,
    }
    return {
        "VpcId": vpc.id,
        "CidrBlock": vpc.cidr_block,
        "SubnetCidrBlocks": {
            subnet.id: subnet.cidr_block
            for zone_subnets in backend.subnets.values()
            for subnet in zone_subnets.values()
            if subnet.vpc_id == vpc.id and subnet.cidr_block
        },
        "DefaultGroupId": default_group and default_group.id,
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

"""Keeps EC2's security groups, because EC2 is moto's, whose memory ends with the process.

It also tells RDS which subnets EC2 has (`metadata/subnets.py`).
"""

from __future__ import annotations

import importlib
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Any

from aurora_lab.emulator.controlplane.clusters.documents import SECURITY_GROUP
from aurora_lab.emulator.controlplane.metadata.subnets import (
    DEFAULT_SUBNETS,
    SUBNET,
    VPC,
    subnet_group,
    subnet_group_of,
)
from aurora_lab.emulator.controlplane.notifications import store_changes
from aurora_lab.emulator.controlplane.resources.documents import (
    CLUSTER,
    ENDPOINT,
    INSTANCE,
    PROXY,
    SUBNET_GROUP,
    Proxy,
    is_database,
)
from aurora_lab.emulator.controlplane.resources.shapes import DBProxyEndpoint
from aurora_lab.emulator.controlplane.security_groups.rules import GROUP, known_groups
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind

RULE = ("id", "ip_protocol", "from_port", "to_port", "ip_range", "source_group", "prefix_list_id")
"""The attributes of moto's rules."""


def show(region: RegionState, backend: Any) -> None:
    """Before EC2's first answer: restore the groups of the region's previous run."""
    if "kept_by" in vars(backend):
        return
    backend.kept_by = region.name
    guard(region, backend)
    models = importlib.import_module("moto.ec2.models.security_groups")
    default = backend.groups[VPC][SECURITY_GROUP]
    # AWS's default group lets its own members in, moto's lets nobody in.
    own = models.SecurityGroupRule(
        backend, "-1", SECURITY_GROUP, None, None, {}, {"GroupId": SECURITY_GROUP}, is_egress=False
    )
    default.ingress_rules.append(own)
    for item in region.store.all(GROUP):
        group = models.SecurityGroup(
            backend,
            item["GroupId"],
            item["GroupName"],
            item["Description"],
            item["VpcId"],
            item["Tags"],
            is_default=item["GroupId"] == SECURITY_GROUP,
        )
        group.ingress_rules = [_rule(models, backend, group.id, each, False) for each in item["Ingress"]]
        group.egress_rules = [_rule(models, backend, group.id, each, True) for each in item["Egress"]]
        backend.groups[item["VpcId"]][group.id] = group


def note(region: RegionState, backend: Any) -> None:
    """After each answer: store the present groups and subnets."""
    groups = {group.id: _document(group) for groups in backend.groups.values() for group in groups.values()}
    _keep(region, GROUP, known_groups(region), groups)
    subnets = {
        subnet.id: {
            "SubnetId": subnet.id,
            "VpcId": subnet.vpc_id,
            "AvailabilityZone": subnet.availability_zone,
        }
        for of_zone in backend.subnets.values()
        for subnet in of_zone.values()
        if subnet.id not in DEFAULT_SUBNETS
    }
    _keep(region, SUBNET, {item["SubnetId"]: item for item in region.store.all(SUBNET)}, subnets)


def _keep(
    region: RegionState, kind: Kind[Document], before: Mapping[str, Document], there: Mapping[str, Document]
) -> None:
    if there != before:
        store_changes(region.store, kind, before, there)
        region.publish_changes()


@contextmanager
def same_names() -> Iterator[None]:
    """Gives moto's default VPC, its subnets and its group the ids that the RDS API shows."""
    from unittest.mock import patch  # noqa: PLC0415 - only with moto

    models = importlib.import_module("moto.ec2.models")
    subnets = iter(DEFAULT_SUBNETS)
    another = models.subnets.random_subnet_id
    with (
        patch.object(models.vpcs, "random_vpc_id", lambda: VPC),
        patch.object(models.subnets, "random_subnet_id", lambda: next(subnets, None) or another()),
        patch.object(models.security_groups, "random_security_group_id", lambda: SECURITY_GROUP),
    ):
        yield


def _rule(models: Any, backend: Any, group: str, kept: Mapping[str, Any], is_egress: bool) -> Any:
    made = {name: kept[name] for name in RULE if name != "id"}
    if made["prefix_list_id"] is not None:
        made["prefix_list_id"] = {"PrefixListId": made["prefix_list_id"]}
    rule = models.SecurityGroupRule(backend, group_id=group, is_egress=is_egress, tags=kept["tags"], **made)
    rule.id = kept["id"]
    return rule


def _document(group: Any) -> Document:
    return {
        "GroupId": group.id,
        "GroupName": group.name,
        "Description": group.description,
        "VpcId": group.vpc_id,
        "Tags": _tags(group),
        "Ingress": [_kept(rule) for rule in group.ingress_rules],
        "Egress": [_kept(rule) for rule in group.egress_rules],
    }


def _kept(rule: Any) -> Document:
    return {**{name: getattr(rule, name) for name in RULE}, "tags": _tags(rule)}


def _tags(thing: Any) -> dict[str, str]:
    return {item["key"]: item["value"] for item in thing.get_tags()}


# Keeps EC2 from deleting what a database or a proxy uses, as on AWS, where each has a network interface.
#
# moto answers EC2's calls, but knows no database (EC2 API `DeleteSecurityGroup`, `DeleteSubnet`, `DeleteVpc`).

DEFAULT = "default"
"""The name of each VPC's default group."""


def guard(region: RegionState, backend: Any) -> None:
    """Make moto's EC2 check what this Region uses before it deletes anything."""
    errors = importlib.import_module("moto.ec2.exceptions")
    delete_group, delete_subnet, delete_vpc = (
        backend.delete_security_group,
        backend.delete_subnet,
        backend.delete_vpc,
    )

    def security_group(name: str | None = None, group_id: str | None = None) -> None:
        group = backend.get_security_group_by_name_or_id(group_id or name)
        if group is not None and group.name == DEFAULT:
            raise errors.EC2ClientError(
                "CannotDelete",
                f'the specified group: "{group.id}" name: "{DEFAULT}" cannot be deleted by a user',
            )
        if group is not None and (group.id in security_groups(region) or _is_named(backend, group.id)):
            raise errors.DependencyViolationError(f"resource {group.id} has a dependent object")
        delete_group(name, group_id)

    def subnet(subnet_id: str) -> Any:
        if subnet_id in subnets(region):
            raise errors.DependencyViolationError(
                f"The subnet '{subnet_id}' has dependencies and cannot be deleted."
            )
        return delete_subnet(subnet_id)

    def vpc(vpc_id: str) -> Any:
        if any(group.name != DEFAULT for group in backend.groups.get(vpc_id, {}).values()):
            raise errors.DependencyViolationError(
                f"The vpc '{vpc_id}' has dependencies and cannot be deleted."
            )
        # The VPC's default group is deleted with it.
        backend.delete_security_group = delete_group
        try:
            return delete_vpc(vpc_id)
        finally:
            backend.delete_security_group = security_group

    backend.delete_security_group, backend.delete_subnet, backend.delete_vpc = security_group, subnet, vpc


def security_groups(region: RegionState) -> set[str]:
    """The ids of the groups of databases and proxies."""
    of_databases = {
        group["VpcSecurityGroupId"]
        for item in (*region.store.all(CLUSTER), *region.store.all(INSTANCE))
        for group in item.get("VpcSecurityGroups", ())
    }
    return of_databases | {name for item in _proxies(region) for name in item["VpcSecurityGroupIds"]}


def subnets(region: RegionState) -> set[str]:
    """The ids of the subnets of databases and proxies."""
    # An Aurora instance is in its cluster's subnets.
    alone = (item for item in region.store.all(INSTANCE) if is_database(item))
    names = {subnet_group_of(item) for item in region.store.all(CLUSTER)} | {
        subnet_group_of(item) for item in alone
    }
    groups = (subnet_group(region, DEFAULT), *region.store.all(SUBNET_GROUP))
    of_databases = {
        subnet["SubnetIdentifier"]
        for group in groups
        if group["DBSubnetGroupName"] in names
        for subnet in group["Subnets"]
    }
    return of_databases | {name for item in _proxies(region) for name in item["VpcSubnetIds"]}


def _proxies(region: RegionState) -> list[Proxy | DBProxyEndpoint]:
    return [*region.store.all(PROXY), *region.store.all(ENDPOINT)]


def _is_named(backend: Any, group: str) -> bool:
    """Whether another group's rule names this group, or one of EC2's own network interfaces has it."""
    rules = (
        rule
        for groups in backend.groups.values()
        for other in groups.values()
        if other.id != group
        for rule in (*other.ingress_rules, *other.egress_rules)
    )
    return any((rule.source_group or {}).get("GroupId") == group for rule in rules) or any(
        each.id == group for interface in backend.enis.values() for each in interface.group_set
    )

"""Persists EC2's security groups in the store, because moto, which serves EC2, keeps them only in memory.

It also stores EC2's subnets, so that RDS can find them (`metadata/subnets.py`).
"""

from __future__ import annotations

import importlib
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Any

from aurora_lab.emulator.controlplane.metadata.subnets import (
    DEFAULT_SECURITY_GROUP,
    DEFAULT_SUBNETS,
    DEFAULT_VPC_ID,
    EC2_SECURITY_GROUP,
    SUBNET,
)
from aurora_lab.emulator.controlplane.notifications.persistence import store_document_changes
from aurora_lab.emulator.controlplane.security_groups.deletion_guards import install_deletion_guards
from aurora_lab.emulator.controlplane.security_groups.rules import security_groups_by_id
from aurora_lab.emulator.controlplane.security_groups.vpc_summaries import (
    add_rule_to_new_default_groups,
    store_vpc_summaries,
)
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind

RULE_ATTRIBUTES = ("id", "ip_protocol", "from_port", "to_port", "ip_range", "source_group", "prefix_list_id")
"""The attributes of moto's rules."""


def restore_security_groups(region: RegionState, backend: Any) -> None:
    """Load the stored groups into moto and install the deletion guards, once, before EC2's first response."""
    if "kept_by" in vars(backend):
        return
    backend.kept_by = region.name
    install_deletion_guards(region, backend)
    models = importlib.import_module("moto.ec2.models.security_groups")
    default = backend.groups[DEFAULT_VPC_ID][DEFAULT_SECURITY_GROUP]
    # AWS's default group allows traffic from its own members, whereas moto's allows none.
    self_rule = models.SecurityGroupRule(
        backend,
        "-1",
        DEFAULT_SECURITY_GROUP,
        None,
        None,
        {},
        {"GroupId": DEFAULT_SECURITY_GROUP, "OwnerId": region.account, "UserId": region.account},
        is_egress=False,
    )
    default.ingress_rules.append(self_rule)
    for document in region.store.all(EC2_SECURITY_GROUP):
        group = models.SecurityGroup(
            backend,
            document["GroupId"],
            document["GroupName"],
            document["Description"],
            document["VpcId"],
            document["Tags"],
            is_default=document["GroupId"] == DEFAULT_SECURITY_GROUP,
        )
        group.ingress_rules = [
            _rule_from_document(models, backend, group.id, rule, False) for rule in document["Ingress"]
        ]
        group.egress_rules = [
            _rule_from_document(models, backend, group.id, rule, True) for rule in document["Egress"]
        ]
        backend.groups[document["VpcId"]][group.id] = group


def persist_groups_and_subnets(region: RegionState, backend: Any) -> None:
    """Store moto's current security groups and subnets. Called after each EC2 response."""
    add_rule_to_new_default_groups(region, backend)
    store_vpc_summaries(region, backend)
    groups = {
        group.id: _group_to_document(group) for groups in backend.groups.values() for group in groups.values()
    }
    _store_if_changed(region, EC2_SECURITY_GROUP, security_groups_by_id(region), groups)
    subnets = {
        subnet.id: {
            "SubnetId": subnet.id,
            "VpcId": subnet.vpc_id,
            "AvailabilityZone": subnet.availability_zone,
        }
        for zone_subnets in backend.subnets.values()
        for subnet in zone_subnets.values()
        if subnet.id not in DEFAULT_SUBNETS
    }
    _store_if_changed(region, SUBNET, {item["SubnetId"]: item for item in region.store.all(SUBNET)}, subnets)


def _store_if_changed(
    region: RegionState, kind: Kind[Document], stored: Mapping[str, Document], current: Mapping[str, Document]
) -> None:
    if current != stored:
        store_document_changes(region.store, kind, stored, current)
        region.publish_changes()


@contextmanager
def patch_default_vpc_ids() -> Iterator[None]:
    """Make moto give its default VPC, subnets and security group the ids that the RDS API reports."""
    from unittest.mock import patch  # noqa: PLC0415 - only needed when moto is used

    models = importlib.import_module("moto.ec2.models")
    subnets = iter(DEFAULT_SUBNETS)
    random_subnet_id = models.subnets.random_subnet_id
    with (
        patch.object(models.vpcs, "random_vpc_id", lambda: DEFAULT_VPC_ID),
        patch.object(models.subnets, "random_subnet_id", lambda: next(subnets, None) or random_subnet_id()),
        patch.object(models.security_groups, "random_security_group_id", lambda: DEFAULT_SECURITY_GROUP),
    ):
        yield


def _rule_from_document(
    models: Any, backend: Any, group_id: str, document: Mapping[str, Any], is_egress: bool
) -> Any:
    attributes = {name: document[name] for name in RULE_ATTRIBUTES if name != "id"}
    if attributes["prefix_list_id"] is not None:
        attributes["prefix_list_id"] = {"PrefixListId": attributes["prefix_list_id"]}
    rule = models.SecurityGroupRule(
        backend, group_id=group_id, is_egress=is_egress, tags=document["tags"], **attributes
    )
    rule.id = document["id"]
    return rule


def _group_to_document(group: Any) -> Document:
    return {
        "GroupId": group.id,
        "GroupName": group.name,
        "Description": group.description,
        "VpcId": group.vpc_id,
        "Tags": _read_tags(group),
        "Ingress": [_rule_to_document(rule) for rule in group.ingress_rules],
        "Egress": [_rule_to_document(rule) for rule in group.egress_rules],
    }


def _rule_to_document(rule: Any) -> Document:
    return {**{name: getattr(rule, name) for name in RULE_ATTRIBUTES}, "tags": _read_tags(rule)}


def _read_tags(resource: Any) -> dict[str, str]:
    return dict(resource.ec2_backend.tags.get(resource.id, {}))  # `get_tags` would search all of EC2's tags.

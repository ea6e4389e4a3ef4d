"""Persists EC2's security groups in the store, because moto, which serves EC2, keeps them only in memory.

It also stores EC2's subnets, so that RDS can find them (`metadata/subnets.py`).
"""

from __future__ import annotations

import importlib
import logging
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Any

from aurora_lab.emulator.controlplane.notifications.persistence import store_document_changes
from aurora_lab.emulator.controlplane.security_groups.deletion_guards import install_deletion_guards
from aurora_lab.emulator.controlplane.security_groups.rules import normalize_protocol, security_groups_by_id
from aurora_lab.emulator.controlplane.security_groups.vpc_summaries import (
    SUBNET_RECORD,
    add_rule_to_new_default_groups,
    keep_unrestored,
    store_vpc_summaries,
)
from aurora_lab.emulator.controlplane.simple_resources.subnets import (
    DEFAULT_SECURITY_GROUP,
    DEFAULT_SUBNETS,
    DEFAULT_VPC_ID,
    EC2_SECURITY_GROUP,
    SUBNET,
)
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind

log = logging.getLogger(__name__)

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
    backend.unrestored_groups = {}
    for group_id, document in security_groups_by_id(region).items():
        try:
            group = _group_from_document(models, backend, document)
        except Exception:
            # The group stays in the state file, where its rules still apply, and the others are restored.
            log.exception("could not restore the security group %s", group_id)
            backend.unrestored_groups[group_id] = document
            backend.groups[DEFAULT_VPC_ID].pop(group_id, None)  # moto's default group would replace it.
        else:
            backend.groups[group.vpc_id][group_id] = group


def persist_groups_and_subnets(region: RegionState, backend: Any) -> None:
    """Store moto's current security groups and subnets. Called after each EC2 response."""
    add_rule_to_new_default_groups(region, backend)
    groups = dict(backend.unrestored_groups)
    for vpc_groups in backend.groups.values():
        for group in vpc_groups.values():
            _normalize_rules(group)
            groups[group.id] = _group_to_document(group)
    store_vpc_summaries(region, backend, groups.values())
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
    stored = region.store.view(SUBNET)
    _store_if_changed(region, SUBNET, stored, keep_unrestored(region, SUBNET_RECORD, stored, subnets))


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


def _group_from_document(models: Any, backend: Any, document: Document) -> Any:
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
    return group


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


def _normalize_rules(group: Any) -> None:
    """Give modified rules the form that moto gives to new and restored ones."""
    for rule in (*group.ingress_rules, *group.egress_rules):
        rule.ip_protocol = rule.ip_protocol and normalize_protocol(rule.ip_protocol)
        if rule.ip_protocol == "-1":
            rule.from_port = rule.to_port = None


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

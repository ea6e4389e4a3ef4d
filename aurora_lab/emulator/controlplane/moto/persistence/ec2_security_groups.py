"""Stores security groups. RDS evaluates their rules from these records, without loading moto."""

from collections.abc import Mapping
from typing import Any, Final

from moto.ec2.models import security_groups as models

from aurora_lab.emulator.controlplane.moto.persistence.records import (
    RecordType,
)
from aurora_lab.emulator.controlplane.simple_resources.subnets import DEFAULT_GROUP_NAME, EC2_SECURITY_GROUP
from aurora_lab.emulator.controlplane.store import Document

RULE_ATTRIBUTES = ("id", "ip_protocol", "from_port", "to_port", "ip_range", "source_group", "prefix_list_id")
"""The attributes of moto's rules."""
PROTOCOL_NAMES = {"all": "-1", "1": "icmp", "6": "tcp", "17": "udp"}
"""A request may give a protocol by its number, or by its name in any case."""


def _collect_groups(backend: Any) -> dict[str, Any]:
    groups: dict[str, Any] = {}
    for vpc_groups in backend.groups.values():
        groups.update(vpc_groups)
    return groups


def _load_group(backend: Any, document: Document) -> None:
    group: Any = models.SecurityGroup(
        backend,
        document["GroupId"],
        document["GroupName"],
        document["Description"],
        document["VpcId"],
        document["Tags"],
        is_default=document["GroupName"] == DEFAULT_GROUP_NAME,
    )
    group.ingress_rules = [
        _rule_from_document(backend, group.id, rule, False) for rule in document["Ingress"]
    ]
    group.egress_rules = [_rule_from_document(backend, group.id, rule, True) for rule in document["Egress"]]
    backend.groups[group.vpc_id][group.id] = group


def _rule_from_document(backend: Any, group_id: str, document: Mapping[str, Any], is_egress: bool) -> Any:
    attributes = {name: document[name] for name in RULE_ATTRIBUTES if name != "id"}
    if attributes["prefix_list_id"] is not None:
        attributes["prefix_list_id"] = {"PrefixListId": attributes["prefix_list_id"]}
    rule = models.SecurityGroupRule(backend, group_id=group_id, is_egress=is_egress, **attributes)
    rule.id = document["id"]
    rule.add_tags(document["tags"])  # moto stores tags by id, so they come after it.
    return rule


def _normalize_rules(group: Any) -> None:
    """Give modified rules the form that moto gives to new and restored ones."""
    for rule in (*group.ingress_rules, *group.egress_rules):
        protocol = rule.ip_protocol and str(rule.ip_protocol).lower()
        rule.ip_protocol = PROTOCOL_NAMES.get(protocol, protocol)
        if rule.ip_protocol == "-1":
            rule.from_port = rule.to_port = None


def _dump_group(_backend: Any, group: Any) -> Document:
    _normalize_rules(group)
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


SECURITY_GROUP_TYPE: Final = RecordType(
    EC2_SECURITY_GROUP, ("GroupId", "GroupName", "id"), _collect_groups, _dump_group, _load_group
)

"""Evaluates the inbound rules of security groups, and blocks endpoints that no rule allows access to.

AWS drops the packets of clients that no rule allows (UG `Overview.RDSSecurityGroups`). A group that wasn't created
with the local EC2 API allows every client, because RDS accepts any group id.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Any, ClassVar, Final

from aurora_lab.emulator.controlplane.clusters.documents import DEFAULT_SECURITY_GROUP
from aurora_lab.emulator.controlplane.resources.documents import CLUSTER, INSTANCE, Instance, Proxy
from aurora_lab.emulator.controlplane.state.component import Component
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind
from aurora_lab.emulator.endpoints.dns import Record, Target

EC2_SECURITY_GROUP: Final = Kind[Document]("SecurityGroup")

PROXY_HOST_MARKER = ".proxy-"
"""A substring of every proxy's host name."""


@dataclass(frozen=True, slots=True)
class TrafficSource:
    """A client's IP address and security groups, which inbound rules are matched against."""

    description: str
    address: str
    groups: Sequence[str]


USER_PROGRAMS = TrafficSource("your programs", "172.31.0.10", (DEFAULT_SECURITY_GROUP,))
"""Users' programs count as an EC2 instance in the default VPC, with its default group."""


def proxy_traffic_source(proxy: Proxy) -> TrafficSource:
    """Return the address and groups with which a proxy connects to its databases."""
    return TrafficSource(f"proxy {proxy['DBProxyName']}", "172.31.0.20", proxy["VpcSecurityGroupIds"])


def port_blocked_reason(
    groups_by_id: Mapping[str, Document], security_group_ids: Iterable[str], port: int, source: TrafficSource
) -> str:
    """Return why these security groups keep `source` from reaching a port, or "" if they allow it."""
    group_ids = list(security_group_ids)
    if not group_ids or any(group_id not in groups_by_id for group_id in group_ids):
        return ""
    if any(
        _rule_allows(rule, port, source)
        for group_id in group_ids
        for rule in groups_by_id[group_id]["Ingress"]
    ):
        return ""
    names = " or ".join(f"{groups_by_id[group_id]['GroupName']} ({group_id})" for group_id in group_ids)
    rule = f"--group-id {group_ids[0]} --protocol tcp --port {port} --source-group {source.groups[0]}"
    return (
        f"No inbound rule of security group {names} allows connections from {source.description} on port {port}, "
        f"so clients time out. Add a rule with `aws ec2 authorize-security-group-ingress {rule}`."
    )


def instance_blocked_reason(region: RegionState, instance: Instance, source: TrafficSource) -> str:
    """Return why security groups keep `source` from reaching a DB instance, or "" if they allow it."""
    groups_by_id = security_groups_by_id(region)
    if not groups_by_id:
        return ""
    # A cluster's groups apply to its instances, too.
    cluster = region.store.get(CLUSTER, instance.get("DBClusterIdentifier", "")) or instance
    groups = [item["VpcSecurityGroupId"] for item in cluster["VpcSecurityGroups"]]
    port = int((instance.get("Endpoint") or {}).get("Port") or 5432)
    return port_blocked_reason(groups_by_id, groups, port, source)


def find_blocked_instances(region: RegionState) -> dict[str, str]:
    """Return the reason for each DB instance that users' programs can't reach, by identifier."""
    reasons = {
        instance["DBInstanceIdentifier"]: instance_blocked_reason(region, instance, USER_PROGRAMS)
        for instance in (region.store.all(INSTANCE) if security_groups_by_id(region) else ())
    }
    return {name: reason for name, reason in reasons.items() if reason}


def security_groups_by_id(region: RegionState) -> dict[str, Document]:
    return {group["GroupId"]: group for group in region.store.all(EC2_SECURITY_GROUP)}


def _rule_allows(rule: Mapping[str, Any], port: int, source: TrafficSource) -> bool:
    if rule["ip_protocol"] not in ("-1", "tcp"):
        return False
    if rule["ip_protocol"] == "tcp" and not rule["from_port"] <= port <= rule["to_port"]:
        return False
    if rule["source_group"]:
        return rule["source_group"].get("GroupId") in source.groups
    with suppress(ValueError):
        network = ipaddress.ip_network(rule["ip_range"].get("CidrIp", ""), strict=False)
        return ipaddress.ip_address(source.address) in network
    return False  # a rule for IPv6 or for a prefix list


class SecurityGroupComponent(Component):
    """Makes endpoints unreachable if their security groups block them. moto serves the EC2 API (see `ec2.py`)."""

    before_moto_hooks: ClassVar[Mapping[str, str]] = {
        "ec2": "aurora_lab.emulator.controlplane.security_groups.ec2:restore_security_groups"
    }
    after_moto_hooks: ClassVar[Mapping[str, str]] = {
        "ec2": "aurora_lab.emulator.controlplane.security_groups.ec2:persist_groups_and_subnets"
    }

    def redirect_dns_records(self, records: Mapping[str, Record]) -> Mapping[str, Record]:
        """Return the records with blocked instances marked, so that connections to them time out."""
        blocked = find_blocked_instances(self.region)
        if not blocked:
            return records

        def mark_if_blocked(target: Target) -> Target:
            return replace(target, drops_packets=target.instance in blocked)

        return {
            # A proxy has its own groups, and may have the same name as an instance.
            name: record
            if PROXY_HOST_MARKER in name
            else replace(record, targets=tuple(map(mark_if_blocked, record.targets)))
            for name, record in records.items()
        }

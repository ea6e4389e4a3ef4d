"""Evaluates the inbound rules of security groups, and blocks endpoints that no rule allows access to.

AWS drops the packets of clients that no rule allows (UG `Overview.RDSSecurityGroups`). A database whose groups
are all unknown allows every client, as it does with the default group before EC2 is loaded.

Users' programs have no network of their own. They count as being in the default VPC, and also in the VPC of whichever
database they connect to (`user_programs_source`).
"""

import ipaddress
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Any

from aurora_lab.emulator.controlplane.schema.documents import CLUSTER, INSTANCE, Instance, Proxy
from aurora_lab.emulator.controlplane.simple_resources.placement import attached_security_groups
from aurora_lab.emulator.controlplane.simple_resources.subnets import (
    DEFAULT_SECURITY_GROUP,
    DEFAULT_VPC_ID,
    EC2_SECURITY_GROUP,
    VPC_SUMMARY,
    resource_vpc_id,
)
from aurora_lab.emulator.controlplane.state.component import Component
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document
from aurora_lab.emulator.endpoints.dns import Record, Target

PROXY_PORT = 5432
PROXY_HOST_MARKER = ".proxy-"
"""A substring of every proxy's host name."""
# The positions of the addresses that users' programs and proxies have within a subnet.
CLIENT_HOST_NUMBER = 10
PROXY_HOST_NUMBER = 20


@dataclass(frozen=True, slots=True)
class TrafficSource:
    """A client's IP addresses and security groups, which inbound rules are matched against."""

    description: str
    address: str
    """The client's address in the default VPC."""
    groups: Sequence[str]
    rule_option: str
    """The option of `authorize-security-group-ingress` that selects this client."""
    other_addresses: Sequence[str] = ()


USER_PROGRAMS = TrafficSource(
    "your programs", "172.31.0.10", (DEFAULT_SECURITY_GROUP,), f"--source-group {DEFAULT_SECURITY_GROUP}"
)
"""Users' programs as an EC2 instance in the default VPC, with its default group."""


def user_programs_source(region: RegionState, vpc_id: str) -> TrafficSource:
    """Return the addresses and groups with which users' programs connect to a database in a VPC.

    In a VPC of the user's own, they have its default group and an address in each subnet. They also count as each EC2
    instance that runs in the VPC, which is how they join an application's security group.
    """
    vpc = region.store.view(VPC_SUMMARY).get(vpc_id)
    if vpc is None:
        return USER_PROGRAMS
    hosts = vpc["RunningInstances"]
    addresses = [host["PrivateIpAddress"] for host in hosts if host["PrivateIpAddress"]]
    groups = [*USER_PROGRAMS.groups, *(group for host in hosts for group in host["GroupIds"])]
    if vpc_id == DEFAULT_VPC_ID:
        return replace(USER_PROGRAMS, other_addresses=addresses, groups=groups)
    addresses += [_host_address(block, CLIENT_HOST_NUMBER) for block in vpc["SubnetCidrBlocks"].values()]
    groups.append(vpc["DefaultGroupId"])
    return replace(
        USER_PROGRAMS, other_addresses=addresses, groups=groups, rule_option=f"--cidr {vpc['CidrBlock']}"
    )


def proxy_traffic_source(region: RegionState, proxy: Proxy) -> TrafficSource:
    """Return the addresses and groups with which a proxy connects to its databases."""
    blocks = region.store.view(VPC_SUMMARY).get(proxy["VpcId"], {}).get("SubnetCidrBlocks", {})
    addresses = [
        _host_address(blocks[item], PROXY_HOST_NUMBER) for item in proxy["VpcSubnetIds"] if item in blocks
    ]
    groups = proxy["VpcSecurityGroupIds"]
    return TrafficSource(
        f"proxy {proxy['DBProxyName']}", "172.31.0.20", groups, f"--source-group {groups[0]}", addresses
    )


def port_blocked_reason(
    groups_by_id: Mapping[str, Document], group_ids: Sequence[str], port: int, source: TrafficSource
) -> str:
    """Return why these security groups keep `source` from reaching a port, or "" if they allow it.

    This is the explanation that the map, the checks, the console and a proxy's target health show.
    """
    group_ids = [group_id for group_id in group_ids if group_id in groups_by_id]
    if not group_ids:
        return ""
    rules = [rule for group_id in group_ids for rule in groups_by_id[group_id]["Ingress"]]
    if any(_covers_port(rule, port) and _covers_source(rule, source) for rule in rules):
        return ""
    names = " or ".join(f"{groups_by_id[group_id]['GroupName']} ({group_id})" for group_id in group_ids)
    new_rule = f"--group-id {group_ids[0]} --protocol tcp --port {port} {source.rule_option}"
    return (
        f"No inbound rule of security group {names} allows connections from {source.description} on port {port}, "
        f"so clients time out. {_describe_near_misses(rules, port, source)}"
        f"Add a rule with `aws ec2 authorize-security-group-ingress {new_rule}`."
    )


def instance_blocked_reason(
    region: RegionState, instance: Instance, source: TrafficSource | None = None
) -> str:
    """Return why security groups keep `source`, by default users' programs, from reaching a DB instance, or ""."""
    groups_by_id = region.store.view(EC2_SECURITY_GROUP)
    if not groups_by_id:
        return ""
    # A cluster's groups apply to its instances, too.
    database = region.store.view(CLUSTER).get(instance.get("DBClusterIdentifier", "")) or instance

    port = int((instance.get("Endpoint") or {}).get("Port") or 5432)
    source = source or user_programs_source(region, resource_vpc_id(region, database))
    return port_blocked_reason(groups_by_id, attached_security_groups(database), port, source)


def proxy_blocked_reason(region: RegionState, endpoint: Mapping[str, Any]) -> str:
    """Return why security groups keep users' programs from reaching one of a proxy's endpoints, or ""."""
    source = user_programs_source(region, endpoint["VpcId"])
    return port_blocked_reason(
        region.store.view(EC2_SECURITY_GROUP), endpoint["VpcSecurityGroupIds"], PROXY_PORT, source
    )


def find_blocked_instances(region: RegionState) -> dict[str, str]:
    """Return the reason for each DB instance that users' programs can't reach, by identifier."""
    reasons = {
        name: instance_blocked_reason(region, instance)
        for name, instance in region.store.view(INSTANCE).items()
    }
    return {name: reason for name, reason in reasons.items() if reason}


def _host_address(cidr_block: str, host_number: int) -> str:
    network = ipaddress.ip_network(cidr_block, strict=False)
    return str(network[min(host_number, network.num_addresses - 1)])


def _covers_port(rule: Mapping[str, Any], port: int) -> bool:
    protocol = rule["ip_protocol"]
    return bool(protocol == "-1" or (protocol == "tcp" and rule["from_port"] <= port <= rule["to_port"]))


def _covers_source(rule: Mapping[str, Any], source: TrafficSource) -> bool:
    if rule["source_group"]:
        return rule["source_group"].get("GroupId") in source.groups
    with suppress(ValueError):
        network = ipaddress.ip_network(rule["ip_range"].get("CidrIp", ""), strict=False)
        return any(
            ipaddress.ip_address(address) in network for address in (source.address, *source.other_addresses)
        )
    return False  # a rule for IPv6 or for a prefix list


def _describe_near_misses(rules: Sequence[Mapping[str, Any]], port: int, source: TrafficSource) -> str:
    """Describe the rules that have the right port but another source, or the right source but another port."""
    other_sources = dict.fromkeys(_describe_source(rule) for rule in rules if _covers_port(rule, port))
    if other_sources:
        return f"The port is open only to {', '.join(other_sources)}. "
    other_ports = dict.fromkeys(
        "-".join(dict.fromkeys(str(rule[end]) for end in ("from_port", "to_port")))
        for rule in rules
        if rule["ip_protocol"] == "tcp" and _covers_source(rule, source)
    )
    return f"They are allowed only on port {', '.join(other_ports)}. " if other_ports else ""


def _describe_source(rule: Mapping[str, Any]) -> str:
    if rule["source_group"]:
        return f"members of {rule['source_group'].get('GroupId')}"
    return str(rule["ip_range"].get("CidrIp") or rule["ip_range"].get("CidrIpv6") or "a prefix list")


class SecurityGroupComponent(Component):
    """Makes endpoints unreachable if their security groups block them. moto serves the EC2 API (see `ec2.py`)."""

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

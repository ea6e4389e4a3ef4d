"""Which clients security groups let in. AWS drops all others' packets (UG `Overview.RDSSecurityGroups`).

A group that was not created with EC2's API here lets every client in: RDS accepts any id.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Any, ClassVar, Final

from aurora_lab.emulator.controlplane.clusters.documents import SECURITY_GROUP
from aurora_lab.emulator.controlplane.resources.documents import CLUSTER, INSTANCE, Instance, Proxy
from aurora_lab.emulator.controlplane.state.part import Part
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind
from aurora_lab.emulator.endpoints.dns import Record, Target

GROUP: Final = Kind[Document]("SecurityGroup")


@dataclass(frozen=True, slots=True)
class Sender:
    """A client, as security groups see it."""

    who: str
    address: str
    groups: Sequence[str]


PROGRAMS = Sender("your programs", "172.31.0.10", (SECURITY_GROUP,))
"""Users' programs count as an EC2 instance in the default VPC, with its default group."""


def from_proxy(proxy: Proxy) -> Sender:
    """A proxy as a client of its databases."""
    return Sender(f"proxy {proxy['DBProxyName']}", "172.31.0.20", proxy["VpcSecurityGroupIds"])


def why_closed(known: Mapping[str, Document], groups: Iterable[str], port: int, sender: Sender) -> str:
    """Why a sender cannot reach a port; empty if it can. `known`: groups by id."""
    asked = list(groups)
    if not asked or any(each not in known for each in asked):
        return ""
    if any(_fits(rule, port, sender) for each in asked for rule in known[each]["Ingress"]):
        return ""
    names = " or ".join(f"{known[each]['GroupName']} ({each})" for each in asked)
    rule = f"--group-id {asked[0]} --protocol tcp --port {port} --source-group {sender.groups[0]}"
    return (
        f"No inbound rule of security group {names} lets {sender.who} in on port {port}, so connections time out "
        f"without a word. Add one: `aws ec2 authorize-security-group-ingress {rule}`."
    )


def why_not_reached(region: RegionState, instance: Instance, sender: Sender) -> str:
    """Why a sender cannot reach a DB instance; empty if it can."""
    known = known_groups(region)
    if not known:
        return ""
    # A cluster's groups apply to its instances, too.
    cluster = region.store.get(CLUSTER, instance.get("DBClusterIdentifier", "")) or instance
    groups = [item["VpcSecurityGroupId"] for item in cluster["VpcSecurityGroups"]]
    port = int((instance.get("Endpoint") or {}).get("Port") or 5432)
    return why_closed(known, groups, port, sender)


def closed_instances(region: RegionState) -> dict[str, str]:
    """The DB instances that programs cannot reach, by identifier, with the reasons."""
    found = {
        item["DBInstanceIdentifier"]: why_not_reached(region, item, PROGRAMS)
        for item in (region.store.all(INSTANCE) if known_groups(region) else ())
    }
    return {name: why for name, why in found.items() if why}


def known_groups(region: RegionState) -> dict[str, Document]:
    """EC2's groups by id."""
    return {item["GroupId"]: item for item in region.store.all(GROUP)}


def _fits(rule: Mapping[str, Any], port: int, sender: Sender) -> bool:
    """Whether a rule lets a sender in on a port."""
    if rule["ip_protocol"] not in ("-1", "tcp"):
        return False
    if rule["ip_protocol"] == "tcp" and not rule["from_port"] <= port <= rule["to_port"]:
        return False
    if rule["source_group"]:
        return rule["source_group"].get("GroupId") in sender.groups
    with suppress(ValueError):
        network = ipaddress.ip_network(rule["ip_range"].get("CidrIp", ""), strict=False)
        return ipaddress.ip_address(sender.address) in network
    return False  # a rule for IPv6 or for a prefix list


# Makes endpoints unreachable if their security groups let no client in.

OF_PROXY = ".proxy-"
"""Part of each proxy's host name."""


class SecurityGroups(Part):
    """moto answers EC2's calls (see `ec2.py`)."""

    before_moto: ClassVar[Mapping[str, str]] = {
        "ec2": "aurora_lab.emulator.controlplane.security_groups.ec2:show"
    }
    after_moto: ClassVar[Mapping[str, str]] = {
        "ec2": "aurora_lab.emulator.controlplane.security_groups.ec2:note"
    }

    def detour(self, records: Mapping[str, Record]) -> Mapping[str, Record]:
        """Connections to instances that no client may reach time out."""
        closed = closed_instances(self.region)
        if not closed:
            return records

        def led(target: Target) -> Target:
            return replace(target, drops_packets=target.instance in closed)

        return {
            # A proxy has its own groups, and may have the same name as an instance.
            name: record if OF_PROXY in name else replace(record, targets=tuple(map(led, record.targets)))
            for name, record in records.items()
        }

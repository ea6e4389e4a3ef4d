"""DB subnet groups, which are only stored: the lab has no network of its own to put a server in."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Any, Final

from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.metadata.tags import remove_tags, tags_at_creation
from aurora_lab.emulator.controlplane.resources.documents import (
    CLUSTER,
    INSTANCE,
    SUBNET_GROUP,
    Cluster,
    Instance,
)
from aurora_lab.emulator.controlplane.resources.shapes import DBSubnetGroup, Tag
from aurora_lab.emulator.controlplane.state.common import (
    QUOTAS,
    Filters,
    find,
    invalid_parameter_value,
    no_filters,
    public,
    zones,
)
from aurora_lab.emulator.controlplane.state.part import Actions
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind

DEFAULT = "default"
VPC = "vpc-0a0b0c0d0e0f0a0b0"
DEFAULT_SUBNETS = ("subnet-0a0000000000000a0", "subnet-0b0000000000000b0", "subnet-0c0000000000000c0")
"""One in each Availability Zone."""
FEWEST_ZONES = 2
NAME = re.compile(r"[A-Za-z][A-Za-z0-9._ -]{0,254}")
IDENTIFIER = re.compile(r"subnet-[0-9a-f]{8}(?:[0-9a-f]{9})?")
SUBNET: Final = Kind[Document]("Subnet")
"""The kind of the documents of EC2's subnets, except the default ones (`security_groups/ec2.py`)."""


def subnet_group(region: RegionState, name: str) -> DBSubnetGroup:
    """The group `name`, which may be the default one. Raises DBSubnetGroupNotFoundFault."""
    if name.lower() == DEFAULT:
        return _group(region, DEFAULT, DEFAULT, DEFAULT_SUBNETS)
    message = f"DB subnet group '{name}' does not exist."
    return find(region.store, SUBNET_GROUP, name, "DBSubnetGroupNotFoundFault", message)


class SubnetGroupActions(Actions):
    """Any well-formed subnet id is accepted. A subnet of EC2's here has its own zone and VPC; others get the
    Region's zones in turn, and the VPC of the rest.
    """

    def create_db_subnet_group(
        self,
        *,
        DBSubnetGroupName: str,
        DBSubnetGroupDescription: str,
        SubnetIds: Sequence[str],
        Tags: Sequence[Tag] | None = None,
    ) -> Document:
        name = _checked_name(DBSubnetGroupName)
        region = self.region
        group = _group(region, name, DBSubnetGroupDescription, _checked_subnets(region, SubnetIds))
        with region.store.transaction():
            if region.store.get(SUBNET_GROUP, name) is not None:
                raise aws_error(
                    "DBSubnetGroupAlreadyExistsFault", f"The DB subnet group '{name}' already exists."
                )
            if len(region.store.all(SUBNET_GROUP)) + 1 >= QUOTAS["DBSubnetGroups"]:
                raise aws_error(
                    "DBSubnetGroupQuotaExceededFault",
                    f"Cannot have more than {QUOTAS['DBSubnetGroups']} DB subnet groups.",
                )
            region.store.put(SUBNET_GROUP, name, group)
            tags_at_creation(region, group["DBSubnetGroupArn"], Tags)
        return {"DBSubnetGroup": public(group)}

    def describe_db_subnet_groups(
        self, *, DBSubnetGroupName: str | None = None, Filters: Filters | None = None, **_: Any
    ) -> Document:
        no_filters(Filters)
        if DBSubnetGroupName is not None:
            return {"DBSubnetGroups": [public(subnet_group(self.region, DBSubnetGroupName))]}
        found = [subnet_group(self.region, DEFAULT), *self.region.store.all(SUBNET_GROUP)]
        return {"DBSubnetGroups": sorted(map(public, found), key=lambda item: str(item["DBSubnetGroupName"]))}

    def modify_db_subnet_group(
        self, *, DBSubnetGroupName: str, SubnetIds: Sequence[str], DBSubnetGroupDescription: str | None = None
    ) -> Document:
        region = self.region
        with region.store.transaction():
            old = self._own(DBSubnetGroupName)
            name = str(old["DBSubnetGroupName"])
            description = DBSubnetGroupDescription or str(old["DBSubnetGroupDescription"])
            group = _group(region, name, description, _checked_subnets(region, SubnetIds))
            region.store.put(SUBNET_GROUP, name, group)
        return {"DBSubnetGroup": public(group)}

    def delete_db_subnet_group(self, *, DBSubnetGroupName: str) -> Document:
        """Raises DBSubnetGroupNotFoundFault; InvalidDBSubnetGroupStateFault for the default or a used group."""
        region = self.region
        with region.store.transaction():
            group = self._own(DBSubnetGroupName)
            name = str(group["DBSubnetGroupName"])
            if user := _user(region, name):
                raise aws_error(
                    "InvalidDBSubnetGroupStateFault",
                    f"Cannot delete the subnet group '{name}' because at least one {user} is still using it.",
                )
            region.store.delete(SUBNET_GROUP, name)
            remove_tags(region, group["DBSubnetGroupArn"])
        return {}

    def _own(self, name: str) -> DBSubnetGroup:
        if name.lower() == DEFAULT:
            raise aws_error(
                "InvalidDBSubnetGroupStateFault",
                "The default subnet group can be neither modified nor deleted.",
            )
        return subnet_group(self.region, name)


def subnet_group_of(item: Cluster | Instance) -> str:
    """The name of a cluster's or a DB instance's group. Documents of older releases may lack it."""
    group = item.get("DBSubnetGroup") or DEFAULT
    return str(group["DBSubnetGroupName"] if isinstance(group, dict) else group).lower()


def vpc_of(region: RegionState, item: Cluster | Instance) -> str:
    group = region.store.get(SUBNET_GROUP, subnet_group_of(item))
    return str(group["VpcId"]) if group is not None else VPC


def vpc_of_subnets(region: RegionState, subnets: Sequence[str]) -> str:
    """The id of the subnets' common VPC, as far as EC2 knows them. Raises InvalidSubnet."""
    known = (region.store.get(SUBNET, item) for item in subnets if item not in DEFAULT_SUBNETS)
    found = {str(item["VpcId"]) for item in known if item is not None}
    if any(item in DEFAULT_SUBNETS for item in subnets):
        found.add(VPC)
    if len(found) > 1:
        raise aws_error(
            "InvalidSubnet",
            "The requested subnet is invalid, or multiple subnets were requested that are not all in a common VPC.",
        )
    return found.pop() if found else VPC


def _user(region: RegionState, name: str) -> str | None:
    """A description of a cluster or an instance in the subnet group, or None."""
    for cluster in region.store.all(CLUSTER):
        if subnet_group_of(cluster) == name:
            return f"database cluster: {cluster['DBClusterIdentifier']}"
    for instance in region.store.all(INSTANCE):
        if subnet_group_of(instance) == name:
            return f"database instance: {instance['DBInstanceIdentifier']}"
    return None


def _checked_name(name: str) -> str:
    if not NAME.fullmatch(name) or name.lower() == DEFAULT:
        raise invalid_parameter_value(
            "The parameter DBSubnetGroupName must have at most 255 letters, digits, periods, underscores, spaces "
            "or hyphens, must begin with a letter and must not be 'default'."
        )
    return name.lower()


def _checked_subnets(region: RegionState, subnets: Sequence[str]) -> list[str]:
    unique = list(dict.fromkeys(subnets))
    wrong = [item for item in unique if not IDENTIFIER.fullmatch(item)]
    if wrong or not unique:
        raise aws_error("InvalidSubnet", f"Some input subnets in :[{', '.join(wrong)}] are invalid.")
    if len(unique) > QUOTAS["SubnetsPerDBSubnetGroup"]:
        raise aws_error(
            "DBSubnetQuotaExceededFault",
            f"A DB subnet group has at most {QUOTAS['SubnetsPerDBSubnetGroup']} subnets.",
        )
    vpc_of_subnets(region, unique)
    covered = sorted({_zone(region, unique, item) for item in unique})
    if len(covered) < FEWEST_ZONES:
        raise aws_error(
            "DBSubnetGroupDoesNotCoverEnoughAZs",
            "The DB subnet group doesn't meet Availability Zone (AZ) coverage requirement. Current AZ coverage: "
            f"{', '.join(covered)}. Add subnets to cover at least {FEWEST_ZONES} AZs.",
        )
    return unique


def _zone(region: RegionState, subnets: Sequence[str], subnet: str) -> str:
    names = zones(region.name)
    if subnet in DEFAULT_SUBNETS:
        return names[DEFAULT_SUBNETS.index(subnet)]
    if (known := region.store.get(SUBNET, subnet)) is not None:
        return str(known["AvailabilityZone"])
    return names[subnets.index(subnet) % len(names)]


def _group(region: RegionState, name: str, description: str, subnets: Sequence[str]) -> DBSubnetGroup:
    return {
        "DBSubnetGroupName": name,
        "DBSubnetGroupDescription": description,
        "VpcId": vpc_of_subnets(region, subnets),
        "SubnetGroupStatus": "Complete",
        "Subnets": [
            {
                "SubnetIdentifier": item,
                "SubnetAvailabilityZone": {"Name": _zone(region, subnets, item)},
                "SubnetStatus": "Active",
            }
            for item in subnets
        ],
        "DBSubnetGroupArn": region.arn("subgrp", name),
        "SupportedNetworkTypes": ["IPV4"],
    }

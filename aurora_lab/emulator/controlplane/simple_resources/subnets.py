"""DB subnet groups, which determine a database's VPC and the Availability Zones that its instances can be in."""

import re
from collections.abc import Collection, Sequence
from operator import itemgetter
from typing import Any, Final

from aurora_lab.emulator.controlplane.api.errors import AwsError, aws_error
from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER,
    INSTANCE,
    SUBNET_GROUP,
    Cluster,
    Instance,
)
from aurora_lab.emulator.controlplane.schema.shapes import DBSubnetGroup, Tag
from aurora_lab.emulator.controlplane.simple_resources.tags import delete_all_tags, store_initial_tags
from aurora_lab.emulator.controlplane.state.common import (
    QUOTAS,
    Filters,
    availability_zones,
    invalid_parameter_value,
    public_fields,
    reject_filters,
    require_document,
)
from aurora_lab.emulator.controlplane.state.component import Actions
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind

DEFAULT_SUBNET_GROUP = "default"
DEFAULT_VPC_ID = "vpc-0a0b0c0d0e0f0a0b0"
DEFAULT_SECURITY_GROUP = "sg-0a0b0c0d0e0f0a0b0"
DEFAULT_SUBNETS = ("subnet-0a0000000000000a0", "subnet-0b0000000000000b0", "subnet-0c0000000000000c0")
"""One subnet in each Availability Zone."""
MIN_ZONES = 2
GROUP_NAME_PATTERN = re.compile(r"[A-Za-z][A-Za-z0-9._ -]{0,254}")
SUBNET_ID_PATTERN = re.compile(r"subnet-[0-9a-f]{8}(?:[0-9a-f]{9})?")
SUBNET: Final = Kind[Document]("Subnet")
"""The document kind of EC2 subnets. The default subnets are not stored (`security_groups/ec2.py`)."""
EC2_SECURITY_GROUP: Final = Kind[Document]("SecurityGroup")
DEFAULT_GROUP_NAME = "default"
"""The name of each VPC's default group."""
VPC_SUMMARY: Final = Kind[Document]("VpcSummary")
"""What RDS needs to know about each VPC. It is derived from EC2 (`security_groups/vpc_summaries.py`)."""
DELETED_EC2_RESOURCE: Final = Kind[Document]("DeletedEc2Resource")
"""The ids of deleted VPCs, subnets and security groups, which would otherwise pass for made-up ones."""


def get_subnet_group(region: RegionState, name: str) -> DBSubnetGroup:
    """Return a custom or the default subnet group. Raises DBSubnetGroupNotFoundFault."""
    if name.lower() == DEFAULT_SUBNET_GROUP:
        return _build_subnet_group(region, DEFAULT_SUBNET_GROUP, DEFAULT_SUBNET_GROUP, DEFAULT_SUBNETS)
    message = f"DB subnet group '{name}' does not exist."
    return require_document(region.store, SUBNET_GROUP, name, "DBSubnetGroupNotFoundFault", message)


class SubnetGroupActions(Actions):
    """The API actions on DB subnet groups, which accept any well-formed subnet id that EC2 hasn't deleted.

    A subnet that exists in the lab's EC2 keeps its zone and VPC. Other subnets are assigned to the Region's zones
    round-robin, and to the VPC of the existing subnets.
    """

    def create_db_subnet_group(
        self,
        *,
        DBSubnetGroupName: str,
        DBSubnetGroupDescription: str,
        SubnetIds: Sequence[str],
        Tags: Sequence[Tag] | None = None,
    ) -> Document:
        name = _normalize_group_name(DBSubnetGroupName)
        region = self.region
        group = _build_subnet_group(
            region, name, DBSubnetGroupDescription, _validate_subnets(region, SubnetIds)
        )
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
            store_initial_tags(region, group["DBSubnetGroupArn"], Tags)
        return {"DBSubnetGroup": public_fields(group)}

    def describe_db_subnet_groups(
        self, *, DBSubnetGroupName: str | None = None, Filters: Filters | None = None, **_: Any
    ) -> Document:
        reject_filters(Filters)
        if DBSubnetGroupName is not None:
            return {"DBSubnetGroups": [public_fields(get_subnet_group(self.region, DBSubnetGroupName))]}
        groups = [get_subnet_group(self.region, DEFAULT_SUBNET_GROUP), *self.region.store.all(SUBNET_GROUP)]
        return {"DBSubnetGroups": sorted(map(public_fields, groups), key=itemgetter("DBSubnetGroupName"))}

    def modify_db_subnet_group(
        self, *, DBSubnetGroupName: str, SubnetIds: Sequence[str], DBSubnetGroupDescription: str | None = None
    ) -> Document:
        region = self.region
        with region.store.transaction():
            current = self._get_custom_group(DBSubnetGroupName)
            name = current["DBSubnetGroupName"]
            description = DBSubnetGroupDescription or current["DBSubnetGroupDescription"]
            group = _build_subnet_group(region, name, description, _validate_subnets(region, SubnetIds))
            _validate_subnet_change(region, current, group)
            region.store.put(SUBNET_GROUP, name, group)
        return {"DBSubnetGroup": public_fields(group)}

    def delete_db_subnet_group(self, *, DBSubnetGroupName: str) -> Document:
        """Raises DBSubnetGroupNotFoundFault, or InvalidDBSubnetGroupStateFault for the default group or one in use."""
        region = self.region
        with region.store.transaction():
            group = self._get_custom_group(DBSubnetGroupName)
            name = group["DBSubnetGroupName"]
            if user := _find_group_user(region, name):
                raise aws_error(
                    "InvalidDBSubnetGroupStateFault",
                    f"Cannot delete the subnet group '{name}' because at least one {user} is still using it.",
                )
            region.store.delete(SUBNET_GROUP, name)
            delete_all_tags(region, group["DBSubnetGroupArn"])
        return {}

    def _get_custom_group(self, name: str) -> DBSubnetGroup:
        if name.lower() == DEFAULT_SUBNET_GROUP:
            raise aws_error(
                "InvalidDBSubnetGroupStateFault",
                "The default subnet group can be neither modified nor deleted.",
            )
        return get_subnet_group(self.region, name)


def subnet_group_name(document: Cluster | Instance) -> str:
    """Return the name of a cluster's or instance's subnet group. That is the default one if it stores none."""
    group = document.get("DBSubnetGroup") or DEFAULT_SUBNET_GROUP
    return str(group["DBSubnetGroupName"] if isinstance(group, dict) else group).lower()


def resource_vpc_id(region: RegionState, document: Cluster | Instance) -> str:
    group = region.store.get(SUBNET_GROUP, subnet_group_name(document))
    return group["VpcId"] if group is not None else DEFAULT_VPC_ID


def common_vpc_id(region: RegionState, subnets: Sequence[str], for_proxy: bool = False) -> str:
    """Return the VPC of the subnets that exist in EC2, or the default VPC if none exists.

    Raise AwsError if the subnets are in different VPCs, or if one was deleted.
    """
    if deleted := [item for item in subnets if is_subnet_deleted(region, item)]:
        raise aws_error(
            "InvalidSubnet",
            f"Some input subnets in :[{', '.join(deleted)}] are invalid. They were deleted. Specify existing subnets.",
        )
    documents = (region.store.get(SUBNET, item) for item in subnets if item not in DEFAULT_SUBNETS)
    vpc_ids = {str(item["VpcId"]) for item in documents if item is not None}
    if any(item in DEFAULT_SUBNETS for item in subnets):
        vpc_ids.add(DEFAULT_VPC_ID)
    if len(vpc_ids) > 1 and for_proxy:
        raise AwsError(
            "InvalidParameterCombination",
            f"Subnets must belong to only one VPC but found multiple VPCs: [{', '.join(sorted(vpc_ids))}]",
        )
    if len(vpc_ids) > 1:
        raise aws_error(
            "InvalidSubnet",
            "The requested subnet is invalid, or multiple subnets were requested that are not all in a common VPC.",
        )
    return vpc_ids.pop() if vpc_ids else DEFAULT_VPC_ID


def group_subnet_ids(region: RegionState, subnet_group: str) -> list[str]:
    """Raises DBSubnetGroupNotFoundFault."""
    return list(_zones_by_subnet(get_subnet_group(region, subnet_group)))


def known_vpc_id(region: RegionState, subnet_ids: Collection[str]) -> str | None:
    """Return the VPC of the subnets that exist in EC2, or None if all of them are made up."""
    if any(item in DEFAULT_SUBNETS for item in subnet_ids):
        return DEFAULT_VPC_ID
    for vpc_id, vpc in region.store.view(VPC_SUMMARY).items():
        if any(item in vpc["SubnetCidrBlocks"] for item in subnet_ids):
            return vpc_id
    return None


def is_subnet_deleted(region: RegionState, subnet_id: str) -> bool:
    """Return whether EC2 has deleted a subnet. The default subnets count as deleted only with their VPC."""
    deleted = region.store.view(DELETED_EC2_RESOURCE)
    if subnet_id in DEFAULT_SUBNETS:  # CreateDefaultVpc brings the same ids back.
        return DEFAULT_VPC_ID in deleted and DEFAULT_VPC_ID not in region.store.view(VPC_SUMMARY)
    return subnet_id in deleted and known_vpc_id(region, [subnet_id]) is None


def usable_zones(region: RegionState, subnet_group: str) -> list[str]:
    """Return the Region's Availability Zones in which a subnet group can hold instances.

    A made-up subnet could be in any zone. So could one in a zone that only EC2 has, such as us-west-2d, if the group
    would otherwise lack the two zones that it was accepted for. A deleted subnet is in no zone.
    """
    zones = availability_zones(region.name)
    subnet_zones = _zones_by_subnet(get_subnet_group(region, subnet_group))
    remaining = {item: zone for item, zone in subnet_zones.items() if not is_subnet_deleted(region, item)}
    if not all(known_vpc_id(region, [item]) for item in remaining):
        return zones
    if len(set(subnet_zones.values()).intersection(zones)) < MIN_ZONES:
        return zones
    return [zone for zone in zones if zone in remaining.values()] or zones


def _zones_by_subnet(group: DBSubnetGroup) -> dict[str, str]:
    return {item["SubnetIdentifier"]: item["SubnetAvailabilityZone"]["Name"] for item in group["Subnets"]}


def _validate_subnet_change(region: RegionState, old: DBSubnetGroup, new: DBSubnetGroup) -> None:
    """Raise InvalidParameterValue if a group would change its VPC, or lose the subnet of an instance (FACTS 3.33)."""
    old_zones = _zones_by_subnet(old)
    new_zones = _zones_by_subnet(new)
    if known_vpc_id(region, old_zones) and known_vpc_id(region, new_zones) not in (None, old["VpcId"]):
        raise invalid_parameter_value("The new Subnets are not in the same Vpc as the existing subnet group")
    clusters = region.store.view(CLUSTER)
    occupied_zones = {
        zone
        for item in region.store.view(INSTANCE).values()
        if subnet_group_name(clusters.get(item.get("DBClusterIdentifier", ""), item))
        == old["DBSubnetGroupName"]
        for zone in (item["AvailabilityZone"], item.get("SecondaryAvailabilityZone"))
    }
    # An instance has a zone but no particular subnet, so it counts as being in one that remains, if there is any.
    vacated_zones = occupied_zones - {zone for subnet, zone in old_zones.items() if subnet in new_zones}
    if in_use := [
        subnet
        for subnet, zone in old_zones.items()
        if zone in vacated_zones and known_vpc_id(region, [subnet])
    ]:
        raise invalid_parameter_value(
            f"Some of the subnets to be deleted are currently in use: {', '.join(in_use)}"
        )


def _find_group_user(region: RegionState, name: str) -> str | None:
    """Describe a cluster or instance that uses the subnet group, or return None."""
    for cluster in region.store.all(CLUSTER):
        if subnet_group_name(cluster) == name:
            return f"database cluster: {cluster['DBClusterIdentifier']}"
    for instance in region.store.all(INSTANCE):
        if subnet_group_name(instance) == name:
            return f"database instance: {instance['DBInstanceIdentifier']}"
    return None


def _normalize_group_name(name: str) -> str:
    if not GROUP_NAME_PATTERN.fullmatch(name) or name.lower() == DEFAULT_SUBNET_GROUP:
        raise invalid_parameter_value(
            "The parameter DBSubnetGroupName must have at most 255 letters, digits, periods, underscores, spaces "
            "or hyphens, must begin with a letter and must not be 'default'."
        )
    return name.lower()


def _validate_subnets(region: RegionState, subnets: Sequence[str]) -> list[str]:
    unique = list(dict.fromkeys(subnets))
    malformed = [item for item in unique if not SUBNET_ID_PATTERN.fullmatch(item)]
    if not unique:
        raise aws_error("InvalidSubnet", "Subnet IDs are required.")
    if malformed:
        raise aws_error("InvalidSubnet", f"Some input subnets in :[{', '.join(malformed)}] are invalid.")
    if len(unique) > QUOTAS["SubnetsPerDBSubnetGroup"]:
        raise aws_error(
            "DBSubnetQuotaExceededFault",
            f"A DB subnet group can have at most {QUOTAS['SubnetsPerDBSubnetGroup']} subnets.",
        )
    common_vpc_id(region, unique)
    covered_zones = sorted({_subnet_zone(region, unique, item) for item in unique})
    if len(covered_zones) < MIN_ZONES:
        raise aws_error(
            "DBSubnetGroupDoesNotCoverEnoughAZs",
            "The DB subnet group doesn't meet Availability Zone (AZ) coverage requirement. Current AZ coverage: "
            f"{', '.join(covered_zones)}. Add subnets to cover at least {MIN_ZONES} AZs.",
        )
    return unique


def _subnet_zone(region: RegionState, subnets: Sequence[str], subnet: str) -> str:
    zone_names = availability_zones(region.name)
    if subnet in DEFAULT_SUBNETS:
        return zone_names[DEFAULT_SUBNETS.index(subnet)]
    if (document := region.store.get(SUBNET, subnet)) is not None:
        return str(document["AvailabilityZone"])
    return zone_names[subnets.index(subnet) % len(zone_names)]


def _build_subnet_group(
    region: RegionState, name: str, description: str, subnets: Sequence[str]
) -> DBSubnetGroup:
    return {
        "DBSubnetGroupName": name,
        "DBSubnetGroupDescription": description,
        "VpcId": DEFAULT_VPC_ID if name == DEFAULT_SUBNET_GROUP else common_vpc_id(region, subnets),
        "SubnetGroupStatus": "Complete",
        "Subnets": [
            {
                "SubnetIdentifier": item,
                "SubnetAvailabilityZone": {"Name": _subnet_zone(region, subnets, item)},
                "SubnetStatus": "Active",
            }
            for item in subnets
        ],
        "DBSubnetGroupArn": region.arn("subgrp", name),
        "SupportedNetworkTypes": ["IPV4"],
    }

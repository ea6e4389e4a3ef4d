"""Checks where a database or a proxy is placed against EC2: its security groups, subnets, zone and public access.

Creation, modification and restore all call these functions (FACTS 3.31 to 3.33). They read the documents that each EC2
request leaves in the store, so they never load EC2 itself.

A well-formed subnet id that EC2 has never had passes every check, so that programs can skip EC2. A security group must
exist, because it decides who can connect.
"""

import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import AwsError, aws_error
from aurora_lab.emulator.controlplane.schema.documents import Cluster, Instance, Proxy
from aurora_lab.emulator.controlplane.simple_resources.subnets import (
    DEFAULT_SECURITY_GROUP,
    DEFAULT_SUBNET_GROUP,
    DEFAULT_VPC_ID,
    DELETED_EC2_RESOURCE,
    EC2_SECURITY_GROUP,
    MIN_ZONES,
    VPC_SUMMARY,
    group_subnet_ids,
    is_subnet_deleted,
    known_vpc_id,
    subnet_group_name,
    usable_zones,
)
from aurora_lab.emulator.controlplane.state.common import (
    invalid_parameter_combination,
    invalid_parameter_value,
)
from aurora_lab.emulator.controlplane.state.region_state import RegionState

# Looser than the ids that EC2 generates, to allow made-up ones.
PROXY_SUBNET_ID_PATTERN = re.compile(r"subnet-[\w-]+")


def resolve_placement(
    region: RegionState, params: Mapping[str, Any], current: Cluster | Instance | None = None
) -> list[str]:
    """Validate a database's network parameters, and return the ids of the security groups that it gets.

    `current` is the database that is modified, or the cluster of an instance. Raise AwsError.
    """
    current_group = subnet_group_name(current) if current is not None else DEFAULT_SUBNET_GROUP
    subnet_group = params.get("DBSubnetGroupName") or current_group
    subnet_ids = group_subnet_ids(region, subnet_group)
    if current is None or subnet_group.lower() != current_group:
        _require_remaining_subnet(region, subnet_group, subnet_ids)
    if params.get("MultiAZ"):
        _require_zone_for_standby(region, subnet_group)
    if (zone := params.get("AvailabilityZone")) is not None:
        _require_subnet_in_zone(region, subnet_group, zone, params.get("DBInstanceClass"))
    if params.get("PubliclyAccessible"):
        _require_public_vpc(region, known_vpc_id(region, subnet_ids))
    attached = attached_security_groups(current) if current is not None else []
    if attached and not _may_share_vpc(region, subnet_ids, group_subnet_ids(region, current_group)):
        attached = []  # Security groups belong to their VPC, and stay behind.
    requested = params.get("VpcSecurityGroupIds")
    return resolve_security_groups(region, subnet_ids, attached if requested is None else requested, attached)


def resolve_security_groups(
    region: RegionState,
    subnet_ids: Sequence[str],
    requested: Sequence[str] | None,
    attached: Collection[str] = (),
) -> list[str]:
    """Return the requested groups, or else the default group of the subnets' VPC.

    Groups in `attached` aren't checked again, because Terraform repeats them with each change.
    Raise InvalidParameterValue for a group that doesn't exist, and InvalidParameterCombination for a group of
    another VPC.
    """
    vpc_id = known_vpc_id(region, subnet_ids)
    if not requested:
        vpc = region.store.view(VPC_SUMMARY).get(vpc_id or DEFAULT_VPC_ID, {})
        return [vpc.get("DefaultGroupId") or DEFAULT_SECURITY_GROUP]
    groups = region.store.view(EC2_SECURITY_GROUP)
    for group_id in requested:
        if group_id in attached:
            continue
        if group_id not in groups and group_id in region.store.view(DELETED_EC2_RESOURCE):
            raise _invalid_group_error(group_id, "That group was deleted. Specify an existing one.")
        is_default = group_id == DEFAULT_SECURITY_GROUP  # It exists before EC2 has stored anything.
        if group_id not in groups and not is_default:
            raise _invalid_group_error(group_id, _advise_id(group_id, groups.values(), vpc_id))
        group_vpc_id = DEFAULT_VPC_ID if is_default else groups[group_id].get("VpcId")
        if vpc_id and group_vpc_id and group_vpc_id != vpc_id:
            advice = (
                " Without a DB subnet group of your VPC, a database is placed in the default VPC."
                if vpc_id == DEFAULT_VPC_ID
                else ""
            )
            raise invalid_parameter_combination(
                f"The DB instance and EC2 security group are in different VPCs. The DB instance is in {vpc_id} and "
                f"the EC2 security group is in {group_vpc_id}.{advice}"
            )
    return list(dict.fromkeys(requested))


def validate_instances_fit(region: RegionState, subnet_group: str, instances: Iterable[Instance]) -> None:
    """Raise InvalidVPCNetworkStateFault unless a cluster's instances can move to a subnet group as they are."""
    for instance in instances:
        _require_subnet_in_zone(
            region, subnet_group, instance["AvailabilityZone"], instance["DBInstanceClass"]
        )
        if instance["PubliclyAccessible"]:
            _require_public_vpc(region, known_vpc_id(region, group_subnet_ids(region, subnet_group)))


def attached_security_groups(database: Cluster | Instance) -> list[str]:
    return [item["VpcSecurityGroupId"] for item in database.get("VpcSecurityGroups", ())]


def validate_proxy_subnets(subnet_ids: Sequence[str]) -> None:
    if malformed := [item for item in subnet_ids if not PROXY_SUBNET_ID_PATTERN.fullmatch(item)]:
        raise aws_error("InvalidSubnet", f"Some input subnets in :[{', '.join(malformed)}] are invalid.")


def require_target_in_proxy_vpc(region: RegionState, proxy: Proxy, target: Cluster | Instance) -> None:
    """Raise InvalidParameterValue if a proxy's target is in another VPC."""
    target_subnets = group_subnet_ids(region, subnet_group_name(target))
    if not _may_share_vpc(region, proxy["VpcSubnetIds"], target_subnets):
        raise invalid_parameter_value(
            f"A proxy must be in the same VPC as its database. DBProxy {proxy['DBProxyName']} is in {proxy['VpcId']}, "
            f"and the database is in {known_vpc_id(region, target_subnets)}. Create the proxy in the database's "
            "subnets."
        )


def _may_share_vpc(region: RegionState, subnet_ids: Sequence[str], other_subnet_ids: Sequence[str]) -> bool:
    return len({known_vpc_id(region, subnet_ids), known_vpc_id(region, other_subnet_ids)} - {None}) <= 1


def _advise_id(given: str, groups: Iterable[Mapping[str, Any]], vpc_id: str | None) -> str:
    ids = [
        item["GroupId"] for item in groups if item["GroupName"] == given and vpc_id in (None, item["VpcId"])
    ]
    return (
        f"That is the group's name. Specify its id, {ids[0]}."
        if ids
        else "Specify ids that `aws ec2 describe-security-groups` lists, each as a separate value."
    )


def _invalid_group_error(given: str, advice: str) -> AwsError:
    # The spacing is AWS's.
    return invalid_parameter_value(f"Invalid security group , groupId= {given}, groupName=.").with_advice(
        advice
    )


def _require_remaining_subnet(region: RegionState, subnet_group: str, subnet_ids: Sequence[str]) -> None:
    if not all(is_subnet_deleted(region, item) for item in subnet_ids):
        return
    if subnet_group.lower() == DEFAULT_SUBNET_GROUP:
        raise aws_error(
            "InvalidSubnet",
            "No default subnet detected in VPC. The default VPC was deleted. Specify a DB subnet group, or run "
            "`aws ec2 create-default-vpc`.",
        )
    raise aws_error(
        "InvalidSubnet",
        f"All subnets of the DB subnet group {subnet_group} were deleted. Give it existing ones with "
        "`aws rds modify-db-subnet-group`.",
    )


def _require_zone_for_standby(region: RegionState, subnet_group: str) -> None:
    if len(zones := usable_zones(region, subnet_group)) < MIN_ZONES:
        raise aws_error(
            "DBSubnetGroupDoesNotCoverEnoughAZs",
            f"A Multi-AZ instance needs subnets in {MIN_ZONES} Availability Zones, but the remaining subnets of the DB "
            f"subnet group {subnet_group} are all in {zones[0]}. Add a subnet to the group.",
        )


def _require_subnet_in_zone(
    region: RegionState, subnet_group: str, zone: str, instance_class: str | None
) -> None:
    if zone not in (zones := usable_zones(region, subnet_group)):
        raise aws_error(
            "InvalidVPCNetworkStateFault",
            f"You can't create a {instance_class or 'new'} database instance because there are no subnets with "
            f"available IP addresses in the specified Availability Zone {zone}. Create a new subnet in {zone} and "
            "target that Availability Zone again, or retry the launch with no availability zone, or choose from "
            f"these Availability Zones: {', '.join(zones)}.",
        ).with_advice(f"The DB subnet group {subnet_group} has no subnet in {zone}.")


def _require_public_vpc(region: RegionState, vpc_id: str | None) -> None:
    # AWS's default VPC comes with an internet gateway, although moto's has none.
    if vpc_id is None or vpc_id == DEFAULT_VPC_ID:
        return
    vpc = region.store.view(VPC_SUMMARY)[vpc_id]
    if not vpc["HasInternetGateway"]:
        cause = "has no internet gateway attached"
        commands = f"`aws ec2 attach-internet-gateway --vpc-id {vpc_id} --internet-gateway-id ID`"
    elif disabled := vpc["DisabledDnsAttributes"]:
        cause = "does not support DNS resolution, DNS hostnames, or both"
        commands = " and ".join(
            f"`aws ec2 modify-vpc-attribute --vpc-id {vpc_id} --{name}`" for name in disabled
        )
    else:
        return
    raise aws_error(
        "InvalidVPCNetworkStateFault",
        f"Cannot create a publicly accessible DBInstance. The specified VPC {cause}. Update the VPC and then try "
        f"again: {commands}.",
    )

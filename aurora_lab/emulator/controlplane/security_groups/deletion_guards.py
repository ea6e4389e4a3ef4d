"""Keeps EC2 from deleting resources that a database or a proxy uses.

On AWS, their network interfaces block deletion (EC2 API `DeleteSecurityGroup`, `DeleteSubnet`, `DeleteVpc`). Here
moto serves EC2, and doesn't know about databases.
"""

from typing import Any

lazy from moto.ec2 import exceptions as errors

from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER,
    INSTANCE,
    PROXY,
    PROXY_ENDPOINT,
    SUBNET_GROUP,
    Cluster,
    Instance,
    Proxy,
    is_rds_instance,
)
from aurora_lab.emulator.controlplane.schema.shapes import DBProxyEndpoint
from aurora_lab.emulator.controlplane.simple_resources.placement import attached_security_groups
from aurora_lab.emulator.controlplane.simple_resources.subnets import (
    DEFAULT_GROUP_NAME,
    get_subnet_group,
    subnet_group_name,
)
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document


def install_deletion_guards(region: RegionState, backend: Any) -> None:
    """Patch moto's EC2 backend, so that it refuses to delete security groups, subnets and VPCs that are in use."""
    delete_group = backend.delete_security_group
    delete_subnet = backend.delete_subnet
    delete_vpc = backend.delete_vpc

    def guarded_delete_group(name: str | None = None, group_id: str | None = None) -> None:
        group = backend.get_security_group_by_name_or_id(group_id or name)
        if group is not None and group.name == DEFAULT_GROUP_NAME:
            raise errors.EC2ClientError(
                "CannotDelete",
                f'the specified group: "{group.id}" name: "{DEFAULT_GROUP_NAME}" cannot be deleted by a user',
            )
        if group is not None and (
            group.id in security_group_ids_in_use(region) or _is_group_referenced(backend, group.id)
        ):
            raise errors.DependencyViolationError(f"resource {group.id} has a dependent object")
        delete_group(name, group_id)

    def guarded_delete_subnet(subnet_id: str) -> Any:
        if subnet_id in subnet_ids_in_use(region):
            raise errors.DependencyViolationError(
                f"The subnet '{subnet_id}' has dependencies and cannot be deleted."
            )
        return delete_subnet(subnet_id)

    def guarded_delete_vpc(vpc_id: str) -> Any:
        groups = list(backend.groups.get(vpc_id, {}).values())
        if any(group.name != DEFAULT_GROUP_NAME for group in groups):
            raise errors.DependencyViolationError(
                f"The vpc '{vpc_id}' has dependencies and cannot be deleted."
            )
        # The VPC's default group is deleted with it. The guard would refuse that, so restore moto's method for this
        # call.
        backend.delete_security_group = delete_group
        try:
            return delete_vpc(vpc_id)
        finally:
            backend.delete_security_group = guarded_delete_group

    backend.delete_security_group = guarded_delete_group
    backend.delete_subnet = guarded_delete_subnet
    backend.delete_vpc = guarded_delete_vpc


def security_group_ids_in_use(region: RegionState) -> set[str]:
    """Return the ids of the security groups that databases and proxies use, or are about to."""
    database_group_ids = {name for item in _databases(region) for name in attached_security_groups(item)}
    others = (*_proxies_and_endpoints(region), *_pending_moves_into_vpcs(region))
    return database_group_ids | {name for item in others for name in item["VpcSecurityGroupIds"]}


def subnet_ids_in_use(region: RegionState) -> set[str]:
    """Return the ids of the subnets that databases and proxies use, or are about to."""
    names = {
        subnet_group_name(item) for item in _databases(region) if not item.get("InternetAccessGatewayEnabled")
    }
    names |= {item["DBSubnetGroupName"].lower() for item in _pending_moves_into_vpcs(region)}
    groups = (get_subnet_group(region, DEFAULT_GROUP_NAME), *region.store.all(SUBNET_GROUP))
    database_subnet_ids = {
        subnet["SubnetIdentifier"]
        for group in groups
        if group["DBSubnetGroupName"] in names
        for subnet in group["Subnets"]
    }
    return database_subnet_ids | {
        name for item in _proxies_and_endpoints(region) for name in item["VpcSubnetIds"]
    }


def _databases(region: RegionState) -> list[Cluster | Instance]:
    # An Aurora instance has its cluster's groups and subnets, and its own document isn't updated when they change.
    return [*region.store.all(CLUSTER), *filter(is_rds_instance, region.store.all(INSTANCE))]


def _pending_moves_into_vpcs(region: RegionState) -> list[Document]:
    """Return the network settings that clusters get in their next maintenance window."""
    return [settings for item in region.store.all(CLUSTER) if (settings := item["_lab"].get("network_later"))]


def _proxies_and_endpoints(region: RegionState) -> list[Proxy | DBProxyEndpoint]:
    return [*region.store.all(PROXY), *region.store.all(PROXY_ENDPOINT)]


def _is_group_referenced(backend: Any, group_id: str) -> bool:
    """Return whether another group's rule or an EC2 network interface refers to this group."""
    rules = (
        rule
        for groups in backend.groups.values()
        for other in groups.values()
        if other.id != group_id
        for rule in (*other.ingress_rules, *other.egress_rules)
    )
    return any((rule.source_group or {}).get("GroupId") == group_id for rule in rules) or any(
        attached.id == group_id for interface in backend.enis.values() for attached in interface.group_set
    )

"""Tests that networks survive a restart."""

from __future__ import annotations

from typing import Any

import pytest

from support.fakes.restartable_region import RestartableRegion

pytestmark = pytest.mark.ci(
    "networks after a restart", unless="aurora_lab/emulator/controlplane/moto/", every=1
)

RESOURCES = (
    "vpcs",
    "subnets",
    "route_tables",
    "internet_gateways",
    "egress_only_internet_gateways",
    "network_acls",
    "security_groups",
    "nat_gateways",
    "addresses",
    "network_interfaces",
    "vpc_endpoints",
    "dhcp_options",
    "managed_prefix_lists",
)


def describe_all(ec2: Any) -> list[Any]:
    responses = [getattr(ec2, f"describe_{name}")() for name in RESOURCES]
    for response in responses:
        response.get("SecurityGroups", []).sort(key=lambda group: group["GroupId"])
    return responses


def test_network_keeps_its_ids_and_settings(restartable: RestartableRegion) -> None:
    ec2 = restartable.client("ec2")
    vpc = ec2.create_vpc(CidrBlock="10.7.0.0/16", AmazonProvidedIpv6CidrBlock=True)["Vpc"]["VpcId"]
    ec2.modify_vpc_attribute(VpcId=vpc, EnableDnsHostnames={"Value": True})
    options = ec2.create_dhcp_options(DhcpConfigurations=[{"Key": "domain-name", "Values": ["shop.test"]}])
    ec2.associate_dhcp_options(VpcId=vpc, DhcpOptionsId=options["DhcpOptions"]["DhcpOptionsId"])
    subnet, gone = (
        ec2.create_subnet(VpcId=vpc, CidrBlock=f"10.7.{index}.0/24", AvailabilityZone="us-west-2a")["Subnet"][
            "SubnetId"
        ]
        for index in range(2)
    )
    ec2.delete_subnet(SubnetId=gone)
    ec2.modify_subnet_attribute(SubnetId=subnet, MapPublicIpOnLaunch={"Value": True})
    gateway = ec2.create_internet_gateway()["InternetGateway"]["InternetGatewayId"]
    ec2.attach_internet_gateway(InternetGatewayId=gateway, VpcId=vpc)
    ec2.create_egress_only_internet_gateway(VpcId=vpc)
    address = ec2.allocate_address(Domain="vpc")["AllocationId"]
    nat = ec2.create_nat_gateway(SubnetId=subnet, AllocationId=address)["NatGateway"]["NatGatewayId"]
    public, private = (ec2.create_route_table(VpcId=vpc)["RouteTable"]["RouteTableId"] for _ in range(2))
    ec2.create_route(RouteTableId=public, DestinationCidrBlock="0.0.0.0/0", GatewayId=gateway)
    ec2.create_route(RouteTableId=private, DestinationCidrBlock="0.0.0.0/0", NatGatewayId=nat)
    association = ec2.associate_route_table(RouteTableId=public, SubnetId=subnet)["AssociationId"]
    ec2.replace_route_table_association(AssociationId=association, RouteTableId=private)
    acl = ec2.create_network_acl(VpcId=vpc)["NetworkAcl"]["NetworkAclId"]
    ec2.create_network_acl_entry(
        NetworkAclId=acl,
        RuleNumber=10,
        Protocol="6",
        RuleAction="allow",
        Egress=False,
        CidrBlock="10.0.0.0/8",
        PortRange={"From": 5432, "To": 5432},
    )
    ec2.create_vpc_endpoint(
        VpcId=vpc, ServiceName="com.amazonaws.us-west-2.rds", VpcEndpointType="Interface", SubnetIds=[subnet]
    )
    endpoints = [
        ec2.create_vpc_endpoint(
            VpcId=vpc,
            ServiceName="com.amazonaws.us-west-2.s3",
            VpcEndpointType="Gateway",
            RouteTableIds=[table],
        )["VpcEndpoint"]["VpcEndpointId"]
        for table in (public, private)
    ]
    ec2.create_tags(
        Resources=[vpc, subnet, gateway, address, nat, public, acl], Tags=[{"Key": "Name", "Value": "shop"}]
    )
    ranges = [ec2.associate_vpc_cidr_block(VpcId=vpc, CidrBlock=f"10.{index}.0.0/16") for index in (8, 9)]
    # These two change route tables that the requests don't name.
    ec2.disassociate_vpc_cidr_block(AssociationId=ranges[0]["CidrBlockAssociation"]["AssociationId"])
    ec2.delete_vpc_endpoints(VpcEndpointIds=endpoints[:1])

    restartable.assert_survives_restart(lambda: describe_all(restartable.client("ec2")))
    ec2 = restartable.client("ec2")
    assert ec2.describe_vpc_attribute(VpcId=vpc, Attribute="enableDnsHostnames")["EnableDnsHostnames"][
        "Value"
    ]
    ec2.delete_route(RouteTableId=public, DestinationCidrBlock="0.0.0.0/0")
    ec2.detach_internet_gateway(InternetGatewayId=gateway, VpcId=vpc)
    ec2.delete_internet_gateway(InternetGatewayId=gateway)
    ec2.delete_nat_gateway(NatGatewayId=nat)
    ec2.delete_vpc_endpoints(VpcEndpointIds=endpoints[1:])
    restartable.assert_survives_restart(lambda: describe_all(restartable.client("ec2")))


def test_deleted_default_vpc_stays_deleted_in_its_region(restartable: RestartableRegion) -> None:
    kept = restartable.client("ec2").describe_vpcs()["Vpcs"]
    ec2 = restartable.client("ec2", "us-east-1")
    for subnet in ec2.describe_subnets()["Subnets"]:
        ec2.delete_subnet(SubnetId=subnet["SubnetId"])
    ec2.delete_vpc(VpcId=ec2.describe_vpcs()["Vpcs"][0]["VpcId"])
    restartable.restart()
    assert restartable.client("ec2", "us-east-1").describe_vpcs()["Vpcs"] == []
    assert restartable.client("ec2", "us-east-1").describe_security_groups()["SecurityGroups"] == []
    assert restartable.client("ec2").describe_vpcs()["Vpcs"] == kept


def test_endpoint_services_are_listed(restartable: RestartableRegion) -> None:
    names = [f"com.amazonaws.us-west-2.{name}" for name in ("rds", "s3", "secretsmanager")]
    services = restartable.client("ec2").describe_vpc_endpoint_services(ServiceNames=names)["ServiceDetails"]
    assert sorted((item["ServiceName"], item["ServiceType"][0]["ServiceType"]) for item in services) == [
        (names[0], "Interface"),
        (names[1], "Gateway"),
        (names[1], "Interface"),
        (names[2], "Interface"),
    ]

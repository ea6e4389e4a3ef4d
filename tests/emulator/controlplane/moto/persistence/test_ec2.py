"""Tests that networks survive a restart."""

from typing import Any

import pytest

from aurora_lab.emulator.controlplane.security_groups.vpc_summaries import SUBNET_RECORD, VPC_RECORD
from aurora_lab.emulator.controlplane.simple_resources.subnets import (
    DEFAULT_SECURITY_GROUP,
    DEFAULT_SUBNETS,
    DEFAULT_VPC_ID,
    EC2_SECURITY_GROUP,
    SUBNET,
    VPC_SUMMARY,
)
from support.api.stub_server import expect_client_error
from support.fakes.served_region import RestartableRegion

pytestmark = pytest.mark.extended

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
    assert restartable.client("ec2", "us-east-1").create_default_vpc()["Vpc"]["VpcId"] == DEFAULT_VPC_ID
    restartable.assert_survives_restart(lambda: describe_all(restartable.client("ec2", "us-east-1")))


def test_endpoint_services_are_listed(restartable: RestartableRegion) -> None:
    names = [f"com.amazonaws.us-west-2.{name}" for name in ("rds", "s3", "secretsmanager")]
    services = restartable.client("ec2").describe_vpc_endpoint_services(ServiceNames=names)["ServiceDetails"]
    assert sorted((item["ServiceName"], item["ServiceType"][0]["ServiceType"]) for item in services) == [
        (names[0], "Interface"),
        (names[1], "Gateway"),
        (names[1], "Interface"),
        (names[2], "Interface"),
    ]


def test_default_vpc_is_needed_without_subnet_group_and_comes_back_with_its_ids(
    restartable: RestartableRegion,
) -> None:
    ec2, rds = restartable.client("ec2"), restartable.client("rds")
    login = {
        "Engine": "aurora-postgresql",
        "MasterUsername": "teacher",
        "MasterUserPassword": "correct-horse-9",
    }
    rds.create_db_cluster(
        DBClusterIdentifier="before", Engine="aurora-postgresql", WithExpressConfiguration=True
    )
    ec2.create_tags(Resources=[DEFAULT_VPC_ID], Tags=[{"Key": "Name", "Value": "old"}])
    for subnet in ec2.describe_subnets()["Subnets"]:
        ec2.delete_subnet(SubnetId=subnet["SubnetId"])
    ec2.delete_vpc(VpcId=DEFAULT_VPC_ID)
    code, message = expect_client_error(rds.create_db_cluster, DBClusterIdentifier="shop", **login)
    assert (code, "create-default-vpc" in message) == ("InvalidSubnet", True)
    group = {"GroupName": "db", "Description": "test"}
    assert expect_client_error(ec2.create_security_group, **group)[0] == "VPCIdNotSpecified"
    # An express cluster is in no VPC.
    rds.create_db_cluster(
        DBClusterIdentifier="after", Engine="aurora-postgresql", WithExpressConfiguration=True
    )

    vpc = ec2.create_default_vpc()["Vpc"]
    assert (vpc["VpcId"], vpc.get("Tags", [])) == (DEFAULT_VPC_ID, [])
    assert {item["SubnetId"] for item in ec2.describe_subnets()["Subnets"]} >= set(DEFAULT_SUBNETS)
    assert len(ec2.describe_network_acls()["NetworkAcls"]) == 1
    groups = [DEFAULT_SECURITY_GROUP, ec2.create_security_group(**group)["GroupId"]]
    rds.create_db_cluster(DBClusterIdentifier="shop", VpcSecurityGroupIds=groups, **login)


def test_new_default_subnet_and_modified_rule_are_unchanged_by_restart(
    restartable: RestartableRegion,
) -> None:
    ec2 = restartable.client("ec2")
    last = ec2.describe_subnets()["Subnets"][-1]
    ec2.delete_subnet(SubnetId=last["SubnetId"])
    ec2.create_default_subnet(AvailabilityZone=last["AvailabilityZone"])
    group = {"GroupId": DEFAULT_SECURITY_GROUP}
    for protocol, port in (("6", 5432), ("all", -1)):
        (rule,) = ec2.authorize_security_group_ingress(
            **group, IpProtocol="udp", FromPort=1, ToPort=1, CidrIp="10.0.0.0/8"
        )["SecurityGroupRules"]
        change = {"IpProtocol": protocol, "FromPort": port, "ToPort": port, "CidrIpv4": "10.0.0.0/8"}
        ec2.modify_security_group_rules(
            **group,
            SecurityGroupRules=[
                {"SecurityGroupRuleId": rule["SecurityGroupRuleId"], "SecurityGroupRule": change}
            ],
        )
    restartable.assert_survives_restart(lambda: describe_all(restartable.client("ec2")))


@pytest.mark.parametrize("broken", ["group", "default group", "default VPC", "subnet"])
def test_record_that_cannot_be_restored_changes_nothing_that_rds_reads(
    restartable: RestartableRegion, caplog: pytest.LogCaptureFixture, broken: str
) -> None:
    ec2 = restartable.client("ec2")
    groups = [ec2.create_security_group(GroupName=name, Description="test")["GroupId"] for name in "ab"]
    subnet = ec2.create_subnet(VpcId=DEFAULT_VPC_ID, CidrBlock="172.31.200.0/24")["Subnet"]["SubnetId"]
    kind, name, field = {
        "group": (EC2_SECURITY_GROUP, min(groups), "Egress"),
        "default group": (EC2_SECURITY_GROUP, DEFAULT_SECURITY_GROUP, "Egress"),
        "default VPC": (VPC_RECORD, DEFAULT_VPC_ID, "CidrBlockAssociations"),
        "subnet": (SUBNET_RECORD, subnet, "Ipv6CidrBlockAssociations"),
    }[broken]
    record = restartable.region.store.get(kind, name)
    assert record is not None
    del record[field]
    restartable.region.store.put(kind, name, record)

    def read_store() -> list[Any]:
        return [
            dict(restartable.region.store.view(item))
            for item in (kind, EC2_SECURITY_GROUP, SUBNET, VPC_SUMMARY)
        ]

    before = read_store()
    restartable.restart()
    assert restartable.client("ec2").describe_security_groups(GroupIds=[max(groups)])["SecurityGroups"]
    assert read_store() == before
    assert any("could not restore" in line and name in line for line in caplog.messages)
    caplog.clear()


def test_instances_still_count_after_a_restart_that_does_not_load_ec2(restartable: RestartableRegion) -> None:
    def running_instances() -> list[Any]:
        return list(restartable.region.store.view(VPC_SUMMARY)[DEFAULT_VPC_ID]["RunningInstances"])

    restartable.client("ec2").run_instances(ImageId="ami-12345678", MinCount=1, MaxCount=1)
    assert len(running_instances()) == 1
    restartable.restart()
    assert len(running_instances()) == 1


def test_group_can_be_added_to_made_up_or_unstored_vpc(restartable: RestartableRegion) -> None:
    ec2 = restartable.client("ec2")
    group = {"GroupName": "db", "Description": "test"}
    error = expect_client_error(ec2.create_security_group, **group, VpcId="shop")
    assert error[0] == "InvalidVpcID.NotFound"
    assert ec2.create_security_group(**group, VpcId="vpc-12345678")["GroupId"]
    vpc = ec2.create_vpc(CidrBlock="10.7.0.0/16")["Vpc"]["VpcId"]
    restartable.region.store.delete(VPC_RECORD, vpc)
    restartable.restart()
    assert restartable.client("ec2").create_security_group(**group, VpcId=vpc)["GroupId"]

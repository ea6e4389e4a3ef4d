"""Tests of which rules let users' programs into a VPC of their own, and of the explanation if none does."""

from collections.abc import Iterator
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.security_groups.rules import (
    USER_PROGRAMS,
    find_blocked_instances,
    instance_blocked_reason,
    port_blocked_reason,
)
from aurora_lab.emulator.controlplane.simple_resources.subnets import DEFAULT_SECURITY_GROUP
from support.fakes.network import Vpc, start_region_with_empty_ec2
from support.fakes.served_region import ServedRegion


class Shop:
    """A cluster in a VPC of its own."""

    def __init__(self, served: ServedRegion) -> None:
        self.served, self.vpc = served, Vpc(served)
        served.region.create_cluster("shop", DBSubnetGroupName=self.vpc.subnet_group)
        self.port = served.region.describe_cluster("shop")["Port"]

    def attach_group(self, source: str, port: int | None = None) -> str:
        """Give the cluster a new group whose only rule allows `source`, a range or a group."""
        group, port = self.vpc.add_security_group(), port or self.port
        rule: dict[str, Any] = {"IpProtocol": "tcp", "FromPort": port, "ToPort": port}
        rule |= (
            {"IpRanges": [{"CidrIp": source}]}
            if "/" in source
            else {"UserIdGroupPairs": [{"GroupId": source}]}
        )
        self.vpc.ec2.authorize_security_group_ingress(GroupId=group, IpPermissions=[rule])
        self.served.rds.modify_db_cluster(DBClusterIdentifier="shop", VpcSecurityGroupIds=[group])
        return group

    def problem(self) -> str:
        return "".join(find_blocked_instances(self.served.region).values())


@pytest.fixture(scope="module")
def shop(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Shop]:
    with start_region_with_empty_ec2(tmp_path_factory.mktemp("rules")) as served:
        yield Shop(served)


@pytest.mark.extended
def test_default_group_of_own_vpc_allows_programs_until_its_rule_is_revoked(shop: Shop) -> None:
    ec2, default = shop.vpc.ec2, shop.vpc.default_security_group()
    shop.served.rds.modify_db_cluster(DBClusterIdentifier="shop", VpcSecurityGroupIds=[default])
    assert shop.problem() == ""
    rule = {"IpProtocol": "-1", "UserIdGroupPairs": [{"GroupId": default}]}
    ec2.revoke_security_group_ingress(GroupId=default, IpPermissions=[rule])
    assert f"--group-id {default}" in shop.problem()


@pytest.mark.parametrize("source", ["10.20.0.0/16", "10.20.1.0/24", "172.31.0.0/16", DEFAULT_SECURITY_GROUP])
def test_rule_for_vpc_subnet_or_default_vpc_allows_programs(shop: Shop, source: str) -> None:
    shop.attach_group(source)
    assert shop.problem() == ""


def test_explanation_names_existing_rule_and_missing_one(shop: Shop) -> None:
    group = shop.attach_group("10.99.0.0/16")
    assert "The port is open only to 10.99.0.0/16." in shop.problem()
    assert f"--group-id {group} --protocol tcp --port {shop.port} --cidr 10.20.0.0/16`" in shop.problem()
    shop.attach_group("10.20.0.0/16", port=3306)
    assert "allowed only on port 3306." in shop.problem()


def test_rule_must_name_the_port_of_the_database(shop: Shop) -> None:
    group = shop.attach_group("10.20.0.0/16", port=6543)
    instance = {"DBClusterIdentifier": "shop", "Endpoint": {"Port": 6543}}
    assert instance_blocked_reason(shop.served.region, instance) == ""
    instance["Endpoint"]["Port"] = 3306
    assert f"{group} --protocol tcp --port 3306" in instance_blocked_reason(shop.served.region, instance)


def test_programs_have_the_groups_of_running_ec2_instances(shop: Shop) -> None:
    ec2, web = shop.vpc.ec2, shop.vpc.add_security_group("web")
    shop.attach_group(web)
    assert f"open only to members of {web}." in shop.problem()
    (host,) = ec2.run_instances(
        ImageId="ami-12c6146b", MinCount=1, MaxCount=1, SubnetId=shop.vpc.subnets[0], SecurityGroupIds=[web]
    )["Instances"]
    assert shop.problem() == ""
    ec2.terminate_instances(InstanceIds=[host["InstanceId"]])
    assert f"open only to members of {web}." in shop.problem()


@pytest.mark.parametrize(("protocol", "is_allowed"), [("tcp", True), ("-1", True), ("udp", False)])
def test_protocol_must_include_tcp(protocol: str, is_allowed: bool) -> None:
    rule = {
        "ip_protocol": protocol,
        "from_port": 5432,
        "to_port": 5432,
        "source_group": {},
        "ip_range": {"CidrIp": "0.0.0.0/0"},
    }
    groups = {"sg-1": {"GroupName": "db", "Ingress": [rule]}}
    assert (port_blocked_reason(groups, ["sg-1"], 5432, USER_PROGRAMS) == "") == is_allowed

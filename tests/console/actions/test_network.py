"""Tests of the VPC, subnet group and security groups that the console creates and changes."""

import re

import pytest

from aurora_lab.console.actions.network import CLIENT_CIDR
from aurora_lab.emulator.controlplane.security_groups.rules import find_blocked_instances
from support.console_client import LOGIN, ConsoleClient
from support.fakes.region import FakeRegion
from support.fakes.served_region import ServedRegion

NEW_NETWORK = {
    "Dev/Test": True,
    "Virtual private cloud (VPC)": "Create new VPC",
    "New VPC security group name": "mine",
}
pytestmark = pytest.mark.extended


def test_new_network_lets_in_this_machine_and_its_ids_are_variables(
    console_client: ConsoleClient, fake_lab: FakeRegion
) -> None:
    result = console_client.act("create-database", NEW_NETWORK | LOGIN)
    fake_lab.wait_for_status("database-1")
    assert fake_lab.describe_cluster("database-1")["DBSubnetGroup"] == "database-1-subnets"
    assert find_blocked_instances(fake_lab) == {}
    assert not re.search(r"(vpc|subnet|sg)-[0-9a-f]{8}", result.code() + result.code("boto3"))

    rules = "clusters/database-1/security-groups"
    console_client.get(rules).follow(f"Remove TCP 5432 {CLIENT_CIDR}").submit()
    assert list(find_blocked_instances(fake_lab)) == ["database-1-instance-1"]
    console_client.get(rules).follow("Add inbound rule").submit({"Source": "172.31.0.0/16"})
    assert find_blocked_instances(fake_lab) == {}
    assert console_client.get(rules).rows("table")[0][:3] == ["TCP", "5432", "172.31.0.0/16"]


def test_refused_cluster_leaves_no_network_so_that_the_corrected_form_works(
    console_client: ConsoleClient, console_region: ServedRegion
) -> None:
    page = (
        console_client.get("actions/create-database")
        .fill(NEW_NETWORK | dict.fromkeys(LOGIN, "short"))
        .press()
    )
    assert "MasterUserPassword" in page.error
    assert len(console_region.boto_client("ec2").describe_vpcs()["Vpcs"]) == 1
    assert "aws ec2 create-vpc" in page.submit(LOGIN).code()


def test_page_names_the_missing_rule_until_it_is_added(
    console_client: ConsoleClient, fake_lab: FakeRegion
) -> None:
    console_client.act("create-database", NEW_NETWORK | LOGIN | {"Public access": "Yes"})
    fake_lab.wait_for_status("database-1")
    rules = "clusters/database-1/security-groups"
    console_client.get(rules).follow(f"Remove TCP 5432 {CLIENT_CIDR}").submit()
    assert "--port 5432 --cidr 10.0.0.0/16" in console_client.get(rules).text(".notice")
    console_client.get(rules).follow("Add inbound rule").submit({"Source": "10.0.0.0/16"})
    assert "No inbound rule" not in console_client.get(rules).text("#part")

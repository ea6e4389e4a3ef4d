"""Tests that security groups control access to databases. As on AWS, blocked clients time out."""

from typing import Any

import psycopg
import pytest

from aurora_lab.course.region_view import RegionView
from aurora_lab.course.views.map_model import unique_problems
from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.security_groups.rules import USER_PROGRAMS, port_blocked_reason
from support.live.region import LocalRegion, eventually, unique_name

pytestmark = pytest.mark.extended

TCP = {"ip_protocol": "tcp", "from_port": 5432, "to_port": 5432}


def rule(**overrides: Any) -> dict[str, Any]:
    """Return an ingress rule for all protocols and ports, with overrides."""
    all_traffic = {"ip_protocol": "-1", "from_port": None, "to_port": None}
    return {**all_traffic, "ip_range": {}, "source_group": {}, **overrides}


@pytest.mark.parametrize(
    ("ingress", "is_open"),
    [
        ([], False),
        ([rule(**TCP, ip_range={"CidrIp": "0.0.0.0/0"})], True),
        ([rule(ip_range={"CidrIp": "172.31.0.0/16"})], True),
        ([rule(ip_range={"CidrIp": "10.0.0.0/8"})], False),
        ([rule(ip_range={"CidrIpv6": "::/0"})], False),
        ([rule(**{**TCP, "from_port": 0, "to_port": 65535}, ip_range={"CidrIp": "0.0.0.0/0"})], True),
        ([rule(**{**TCP, "from_port": 3306, "to_port": 3306}, ip_range={"CidrIp": "0.0.0.0/0"})], False),
        ([rule(**{**TCP, "ip_protocol": "udp"}, ip_range={"CidrIp": "0.0.0.0/0"})], False),
        ([rule(**TCP, source_group={"GroupId": USER_PROGRAMS.groups[0]})], True),
        ([rule(**TCP, source_group={"GroupId": "sg-other"})], False),
    ],
)
def test_port_is_open_only_if_rule_matches_protocol_port_and_source(
    ingress: list[dict[str, Any]], is_open: bool
) -> None:
    groups = {"sg-1": {"GroupName": "db", "Ingress": ingress}, "sg-2": {"GroupName": "no", "Ingress": []}}
    assert (port_blocked_reason(groups, ["sg-2", "sg-1"], 5432, USER_PROGRAMS) == "") == is_open
    # Ids that EC2 doesn't have don't open a closed group.
    assert "No inbound rule" in port_blocked_reason(groups, ["sg-2", "sg-made-up"], 5432, USER_PROGRAMS)
    assert port_blocked_reason(groups, ["sg-made-up"], 5432, USER_PROGRAMS) == ""


def test_client_times_out_unless_group_has_ingress_rule_for_port(
    region: LocalRegion, proxied: tuple[str, str]
) -> None:
    (cluster, proxy) = proxied
    ec2, rds = region.boto_client("ec2"), region.rds
    network = rds.describe_db_subnet_groups(DBSubnetGroupName="default")["DBSubnetGroups"][0]
    subnets = ec2.describe_subnets(SubnetIds=[item["SubnetIdentifier"] for item in network["Subnets"]])
    assert {item["VpcId"] for item in subnets["Subnets"]} == {network["VpcId"]}
    host = rds.describe_db_clusters(DBClusterIdentifier=cluster)["DBClusters"][0]["Endpoint"]
    # The cluster has the default group, which admits its members. User programs count as members.
    assert region.query(host, "select 1") == [(1,)]

    created = ec2.create_security_group(
        GroupName=unique_name("db"), Description="shop", VpcId=network["VpcId"]
    )
    group = created["GroupId"]
    rds.modify_db_cluster(DBClusterIdentifier=cluster, VpcSecurityGroupIds=[group], ApplyImmediately=True)
    with pytest.raises(psycopg.errors.ConnectionTimeout):
        region.connect(host, connect_timeout=2)

    def problem() -> str:
        (status,) = (
            item for item in client.call_lab_api(region.home, "status")["clusters"] if item["id"] == cluster
        )
        return str(status["instances"][0]["problem"])

    assert f"--group-id {group} --protocol tcp --port 5432" in problem()
    # An exercise's check that fails reports the same problem to the learner.
    assert RegionView.from_home(region.home).security_group_problems() == [problem()]
    targets = rds.describe_db_proxy_targets(DBProxyName=proxy.partition(".")[0])["Targets"]
    instances = [item for item in targets if item["Type"] == "RDS_INSTANCE"]
    assert {item["TargetHealth"]["Reason"] for item in instances} == {"UNREACHABLE"}

    default = rds.describe_db_proxies()["DBProxies"][0]["VpcSecurityGroupIds"][0]
    pair = {"GroupId": default}
    ec2.authorize_security_group_ingress(
        GroupId=group,
        IpPermissions=[{"IpProtocol": "tcp", "FromPort": 5432, "ToPort": 5432, "UserIdGroupPairs": [pair]}],
    )
    eventually(lambda: problem() == "", "the new ingress rule takes effect")
    assert region.query(host, "select 1") == [(1,)] == region.query(proxy, "select 1")
    ec2.revoke_security_group_ingress(
        GroupId=group,
        IpPermissions=[{"IpProtocol": "tcp", "FromPort": 5432, "ToPort": 5432, "UserIdGroupPairs": [pair]}],
    )
    with pytest.raises(psycopg.errors.ConnectionTimeout):
        region.connect(host, connect_timeout=2)


def test_groups_and_rules_survive_region_restart(region: LocalRegion) -> None:
    ec2 = region.boto_client("ec2")
    group = ec2.create_security_group(
        GroupName=unique_name("kept"),
        Description="kept",
        TagSpecifications=[{"ResourceType": "security-group", "Tags": [{"Key": "team", "Value": "shop"}]}],
    )["GroupId"]
    pairs = [{"GroupId": group, "Description": "its own"}]
    office = [{"CidrIp": "203.0.113.0/24", "Description": "the office"}]
    for rule in ({"UserIdGroupPairs": pairs}, {"IpRanges": office}):
        ec2.authorize_security_group_ingress(
            GroupId=group, IpPermissions=[{"IpProtocol": "tcp", "FromPort": 5432, "ToPort": 5432, **rule}]
        )

    def describe_group() -> Any:
        ec2_client = region.boto_client("ec2")
        groups = ec2_client.describe_security_groups(GroupIds=[group])["SecurityGroups"]
        rules = ec2_client.describe_security_group_rules(Filters=[{"Name": "group-id", "Values": [group]}])
        return groups, rules["SecurityGroupRules"]

    before = describe_group()
    assert len(before[1]) == 3
    client.stop_region(region.home)
    region.start()
    assert describe_group() == before
    region.boto_client("ec2").delete_security_group(GroupId=group)


def test_proxy_with_empty_security_group_times_clients_out(
    region: LocalRegion, proxied: tuple[str, str]
) -> None:
    (_, proxy) = proxied
    ec2, name = region.boto_client("ec2"), proxy.partition(".")[0]
    group = ec2.create_security_group(GroupName=unique_name("px"), Description="nobody")["GroupId"]
    region.rds.modify_db_proxy(DBProxyName=name, SecurityGroups=[group])
    with pytest.raises(psycopg.errors.ConnectionTimeout):
        region.connect(proxy, connect_timeout=2)
    on_map = unique_problems(client.region_status(region.home)["clusters"])
    in_console = client.read_lab_api(region.info, "closed")["instances"].values()
    on_card = RegionView.from_home(region.home).security_group_problems()
    for explanations in (on_map, in_console, on_card):
        assert f"--group-id {group} --protocol tcp --port 5432" in " ".join(explanations)
    assert f"Proxy {name}: No inbound rule" in " ".join(on_map)

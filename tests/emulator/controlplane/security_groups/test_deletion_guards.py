"""Tests of how RDS depends on security groups, subnets and KMS keys, through boto3 with fake servers."""

from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from moto.ec2.models import ec2_backends

from aurora_lab.emulator.controlplane.region_manager import rds_region_names
from aurora_lab.emulator.controlplane.security_groups.ec2 import patch_default_vpc_ids
from support.api.stub_server import expect_client_error
from support.fakes.network import Vpc
from support.fakes.served_region import ServedRegion, start_served_region
from support.waiting import eventually

pytestmark = pytest.mark.extended

LOGIN = {"MasterUsername": "teacher", "MasterUserPassword": "correct-horse-9"}


@pytest.fixture
def served(tmp_path: Path) -> Iterator[ServedRegion]:
    with start_served_region(tmp_path) as region:
        with patch_default_vpc_ids():
            ec2_backends[region.region.account][region.region.name].reset()
        yield region


def test_security_group_cannot_be_deleted_while_cluster_proxy_or_rule_uses_it(served: ServedRegion) -> None:
    ec2, rds = served.boto_client("ec2"), served.rds
    group, other = (
        ec2.create_security_group(GroupName=name, Description="of a test")["GroupId"]
        for name in ("db", "web")
    )
    violation = ("DependencyViolation", f"resource {group} has a dependent object")
    rds.create_db_cluster(
        DBClusterIdentifier="shop", Engine="aurora-postgresql", VpcSecurityGroupIds=[group], **LOGIN
    )
    assert expect_client_error(ec2.delete_security_group, GroupId=group) == violation
    assert expect_client_error(ec2.delete_security_group, GroupName="db") == violation
    rds.modify_db_cluster(DBClusterIdentifier="shop", VpcSecurityGroupIds=[other])
    secret = served.boto_client("secretsmanager").create_secret(Name="px", SecretString="{}")["ARN"]
    rds.create_db_proxy(
        DBProxyName="px",
        EngineFamily="POSTGRESQL",
        RoleArn="arn:aws:iam::123456789012:role/px",
        Auth=[{"AuthScheme": "SECRETS", "SecretArn": secret, "IAMAuth": "DISABLED"}],
        VpcSubnetIds=["subnet-0a0000000000000a0", "subnet-0b0000000000000b0"],
        VpcSecurityGroupIds=[group],
    )
    assert expect_client_error(ec2.delete_security_group, GroupId=group) == violation
    eventually(
        lambda: rds.describe_db_proxies()["DBProxies"][0]["Status"] == "available", "the proxy is available"
    )
    rds.modify_db_proxy(DBProxyName="px", SecurityGroups=[other])
    # The group can't be deleted either while a rule of another group refers to it.
    rule = {"IpProtocol": "tcp", "FromPort": 5432, "ToPort": 5432, "UserIdGroupPairs": [{"GroupId": group}]}
    ec2.authorize_security_group_ingress(GroupId=other, IpPermissions=[rule])
    assert expect_client_error(ec2.delete_security_group, GroupId=group) == violation
    ec2.revoke_security_group_ingress(GroupId=other, IpPermissions=[rule])
    ec2.delete_security_group(GroupId=group)
    assert expect_client_error(ec2.delete_security_group, GroupId=group)[0] == "InvalidGroup.NotFound"


def test_create_cluster_rejects_disabled_or_unknown_kms_key(served: ServedRegion) -> None:
    kms, rds = served.boto_client("kms"), served.rds
    params = {"Engine": "aurora-postgresql", **LOGIN}
    key, disabled = (kms.create_key()["KeyMetadata"]["Arn"] for _ in range(2))
    kms.disable_key(KeyId=disabled)
    response = rds.create_db_cluster(DBClusterIdentifier="shop", KmsKeyId=key.partition("/")[2], **params)
    assert response["DBCluster"]["KmsKeyId"] == key
    for unusable in (disabled, "alias/none"):
        code, message = expect_client_error(
            rds.create_db_cluster, DBClusterIdentifier="b", KmsKeyId=unusable, **params
        )
        assert code == "KMSKeyNotAccessibleFault"
        assert f"[{unusable}] does not exist, is not enabled or you do not have permissions" in message


def test_boto3_waiters_succeed_on_first_attempt(served: ServedRegion) -> None:
    """The region holds a waiter's first call until the resource is ready, which avoids its delay of 30 s."""
    once = {"WaiterConfig": {"MaxAttempts": 1}}
    params = {"DBClusterIdentifier": "shop", "Engine": "aurora-postgresql"}
    served.rds.create_db_cluster(**params, **LOGIN)
    served.rds.create_db_instance(DBInstanceIdentifier="one", DBInstanceClass="db.r6g.large", **params)
    served.rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier="shop", **once)
    served.rds.get_waiter("db_instance_available").wait(DBInstanceIdentifier="one", **once)


def test_default_security_group_is_only_deleted_with_its_vpc(served: ServedRegion) -> None:
    ec2 = served.boto_client("ec2")
    (default,) = ec2.describe_security_groups(GroupNames=["default"])["SecurityGroups"]
    assert expect_client_error(ec2.delete_security_group, GroupId=default["GroupId"]) == (
        "CannotDelete",
        f'the specified group: "{default["GroupId"]}" name: "default" cannot be deleted by a user',
    )
    vpc = ec2.create_vpc(CidrBlock="10.0.0.0/16")["Vpc"]["VpcId"]
    group = ec2.create_security_group(GroupName="mine", Description="of a test", VpcId=vpc)["GroupId"]
    assert expect_client_error(ec2.delete_vpc, VpcId=vpc)[0] == "DependencyViolation"
    ec2.delete_security_group(GroupId=group)
    ec2.delete_vpc(VpcId=vpc)  # This also deletes its default group.


def test_subnet_group_takes_vpc_and_zones_from_ec2_subnets(served: ServedRegion) -> None:
    """Follows the API reference for `DBSubnetGroup` and for the errors of `CreateDBSubnetGroup`."""
    ec2, rds = served.boto_client("ec2"), served.rds
    vpc = ec2.create_vpc(CidrBlock="10.0.0.0/16")["Vpc"]["VpcId"]
    first, same_zone, third = (
        ec2.create_subnet(VpcId=vpc, CidrBlock=f"10.0.{number}.0/24", AvailabilityZone=f"us-west-2{zone}")[
            "Subnet"
        ]["SubnetId"]
        for number, zone in enumerate("aac")
    )
    group_params = {"DBSubnetGroupName": "net", "DBSubnetGroupDescription": "of a test"}
    create = rds.create_db_subnet_group
    assert (
        expect_client_error(create, **group_params, SubnetIds=[first, same_zone])[0]
        == "DBSubnetGroupDoesNotCoverEnoughAZs"
    )
    assert (
        expect_client_error(create, **group_params, SubnetIds=[first, "subnet-0b0000000000000b0"])[0]
        == "InvalidSubnet"
    )
    group = create(**group_params, SubnetIds=[third, first])["DBSubnetGroup"]
    assert group["VpcId"] == vpc
    zones = {item["SubnetIdentifier"]: item["SubnetAvailabilityZone"]["Name"] for item in group["Subnets"]}
    assert zones == {third: "us-west-2c", first: "us-west-2a"}
    rds.create_db_cluster(
        DBClusterIdentifier="shop", Engine="aurora-postgresql", DBSubnetGroupName="net", **LOGIN
    )
    (backup,) = rds.describe_db_cluster_automated_backups()["DBClusterAutomatedBackups"]
    assert backup["VpcId"] == vpc


def test_subnets_and_vpc_cannot_be_deleted_while_cluster_uses_them(served: ServedRegion) -> None:
    ec2, rds = served.boto_client("ec2"), served.rds
    vpc = ec2.create_vpc(CidrBlock="10.0.0.0/16")["Vpc"]["VpcId"]
    subnets = [
        ec2.create_subnet(VpcId=vpc, CidrBlock=f"10.0.{number}.0/24", AvailabilityZone=f"us-west-2{zone}")
        for number, zone in enumerate("ab")
    ]
    first, second = (item["Subnet"]["SubnetId"] for item in subnets)
    rds.create_db_subnet_group(
        DBSubnetGroupName="Net", DBSubnetGroupDescription="of a test", SubnetIds=[first, second]
    )
    params = {"DBClusterIdentifier": "shop", "Engine": "aurora-postgresql", "DBSubnetGroupName": "Net"}
    rds.create_db_cluster(**params, **LOGIN)
    expected = ("DependencyViolation", f"The subnet '{first}' has dependencies and cannot be deleted.")
    assert expect_client_error(ec2.delete_subnet, SubnetId=first) == expected
    assert expect_client_error(ec2.delete_vpc, VpcId=vpc)[0] == "DependencyViolation"
    assert (
        expect_client_error(rds.delete_db_subnet_group, DBSubnetGroupName="net")[0]
        == "InvalidDBSubnetGroupStateFault"
    )
    rds.delete_db_cluster(DBClusterIdentifier="shop", SkipFinalSnapshot=True)
    eventually(lambda: not rds.describe_db_clusters()["DBClusters"], "the cluster is gone")
    rds.delete_db_subnet_group(DBSubnetGroupName="net")
    for subnet in (first, second):
        ec2.delete_subnet(SubnetId=subnet)
    ec2.delete_vpc(VpcId=vpc)


def test_pending_move_into_vpc_protects_its_groups_and_subnets(served: ServedRegion) -> None:
    vpc, shop = Vpc(served, zones="abc"), {"DBClusterIdentifier": "shop"}
    group = vpc.add_security_group()
    served.rds.create_db_cluster(**shop, Engine="aurora-postgresql", WithExpressConfiguration=True)
    served.rds.get_waiter("db_cluster_available").wait(**shop)
    day = f"{datetime.now(UTC) + timedelta(days=3):%a}".lower()
    cluster = served.rds.modify_db_cluster(
        **shop,
        EnableVPCNetworking=True,
        EnableInternetAccessGateway=False,
        DBSubnetGroupName=vpc.subnet_group,
        VpcSecurityGroupIds=[group],
        PreferredBackupWindow="01:00-01:30",
        PreferredMaintenanceWindow=f"{day}:05:00-{day}:05:30",
    )["DBCluster"]
    assert cluster["VpcSecurityGroups"] == []
    assert expect_client_error(vpc.ec2.delete_security_group, GroupId=group)[0] == "DependencyViolation"
    assert expect_client_error(vpc.ec2.delete_subnet, SubnetId=vpc.subnets[0])[0] == "DependencyViolation"


def test_subnets_associations_go_with_it_so_that_its_vpc_can_be_deleted(served: ServedRegion) -> None:
    ec2 = served.boto_client("ec2")
    vpc = ec2.create_vpc(CidrBlock="10.71.0.0/24")["Vpc"]["VpcId"]
    subnet = ec2.create_subnet(VpcId=vpc, CidrBlock="10.71.0.0/26")["Subnet"]["SubnetId"]
    table = ec2.create_route_table(VpcId=vpc)["RouteTable"]["RouteTableId"]
    ec2.associate_route_table(RouteTableId=table, SubnetId=subnet)
    ec2.delete_subnet(SubnetId=subnet)
    (acl,) = ec2.describe_network_acls(Filters=[{"Name": "vpc-id", "Values": [vpc]}])["NetworkAcls"]
    assert acl["Associations"] == []
    ec2.delete_route_table(RouteTableId=table)
    ec2.delete_vpc(VpcId=vpc)


def test_describe_regions_lists_only_regions_that_answer(served: ServedRegion) -> None:
    regions = served.boto_client("ec2").describe_regions()["Regions"]
    assert {"us-east-1", "ap-east-1"} <= {region["RegionName"] for region in regions} <= rds_region_names()
    assert {region["OptInStatus"] for region in regions} == {"opt-in-not-required", "opted-in"}

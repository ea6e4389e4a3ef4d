"""Tests that RDS checks security groups, subnets, zones and public access against EC2."""

import itertools
from collections.abc import Callable, Iterator
from typing import Any

import pytest
from botocore.exceptions import ClientError

from aurora_lab.course.display.error_advice import describe_error
from aurora_lab.emulator.controlplane.clusters.documents import format_security_groups
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER
from aurora_lab.emulator.controlplane.simple_resources.subnets import (
    DEFAULT_SECURITY_GROUP,
    DEFAULT_SUBNETS,
    DEFAULT_VPC_ID,
    usable_zones,
)
from support.api.stub_server import expect_client_error
from support.fakes.network import Vpc, start_region_with_empty_ec2
from support.fakes.served_region import ServedRegion
from support.waiting import eventually

pytestmark = pytest.mark.extended

LOGIN = {"MasterUsername": "teacher", "MasterUserPassword": "correct-horse-9"}
AURORA = {"Engine": "aurora-postgresql"}
NETWORK_FAULT = "InvalidVPCNetworkStateFault"
MADE_UP_SUBNETS = ["subnet-0123456789abcdef0", "subnet-0123456789abcdef1"]
NAMES = (f"db{number}" for number in itertools.count())


@pytest.fixture(scope="module")
def served(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ServedRegion]:
    with start_region_with_empty_ec2(tmp_path_factory.mktemp("placement")) as region:
        yield region


def create_cluster(served: ServedRegion, **params: Any) -> Any:
    return served.rds.create_db_cluster(DBClusterIdentifier=next(NAMES), **AURORA, **LOGIN, **params)[
        "DBCluster"
    ]


def create_rds_instance(served: ServedRegion, **params: Any) -> Any:
    params |= {"Engine": "postgres", "DBInstanceClass": "db.m6g.large", "AllocatedStorage": 20, **LOGIN}
    return served.rds.create_db_instance(DBInstanceIdentifier=next(NAMES), **params)["DBInstance"]


def create_proxy(served: ServedRegion, subnets: list[str], **params: Any) -> Any:
    name = next(NAMES)
    secret = served.boto_client("secretsmanager").create_secret(Name=name, SecretString="{}")["ARN"]
    return served.rds.create_db_proxy(
        DBProxyName=name,
        EngineFamily="POSTGRESQL",
        RoleArn="arn:aws:iam::123456789012:role/proxy",
        Auth=[{"SecretArn": secret}],
        VpcSubnetIds=subnets,
        **params,
    )["DBProxy"]


def group_ids(database: Any) -> list[str]:
    return [item["VpcSecurityGroupId"] for item in database["VpcSecurityGroups"]]


def test_every_action_rejects_group_name_and_group_of_other_vpc(served: ServedRegion) -> None:
    rds, vpc = served.rds, Vpc(served)
    other_group = vpc.add_security_group()
    named_group = vpc.ec2.create_security_group(GroupName="shop-db", Description="test")["GroupId"]
    cluster = served.region.create_cluster(next(NAMES))
    proxy = create_proxy(served, list(DEFAULT_SUBNETS))["DBProxyName"]
    eventually(
        lambda: rds.describe_db_proxies(DBProxyName=proxy)["DBProxies"][0]["Status"] == "available",
        "the proxy is available",
    )
    endpoint = {"DBProxyName": proxy, "VpcSubnetIds": list(DEFAULT_SUBNETS)}
    rds.create_db_proxy_endpoint(DBProxyEndpointName="reads", **endpoint)
    clone = {"SourceDBClusterIdentifier": cluster, "RestoreType": "copy-on-write"}
    actions: list[Callable[..., Any]] = [
        lambda **params: create_cluster(served, **params),
        lambda **params: rds.modify_db_cluster(DBClusterIdentifier=cluster, **params),
        lambda **params: rds.restore_db_cluster_to_point_in_time(
            DBClusterIdentifier="copy", **clone, **params
        ),
        lambda **params: create_rds_instance(served, **params),
        lambda **params: create_proxy(served, list(DEFAULT_SUBNETS), **params),
        lambda **params: rds.modify_db_proxy(DBProxyName=proxy, SecurityGroups=params["VpcSecurityGroupIds"]),
        lambda **params: rds.create_db_proxy_endpoint(DBProxyEndpointName="more", **endpoint, **params),
        lambda **params: rds.modify_db_proxy_endpoint(DBProxyEndpointName="reads", **params),
    ]
    for action in actions:
        for given, code, text in (
            ("shop-db", "InvalidParameterValue", f"Specify its id, {named_group}."),
            (f"{named_group},{other_group}", "InvalidParameterValue", "each as a separate value"),
            (
                other_group,
                "InvalidParameterCombination",
                f"{DEFAULT_VPC_ID} and the EC2 security group is in {vpc.id}",
            ),
        ):
            with pytest.raises(ClientError, match=code) as caught:
                action(VpcSecurityGroupIds=[given])
            assert text in describe_error(caught.value, "", ())


def test_default_group_is_that_of_own_vpc(served: ServedRegion) -> None:
    vpc = Vpc(served)
    default, in_vpc = [vpc.default_security_group()], {"DBSubnetGroupName": vpc.subnet_group}
    assert group_ids(create_cluster(served, **in_vpc)) == default
    assert group_ids(create_rds_instance(served, **in_vpc)) == default
    assert create_proxy(served, vpc.subnets)["VpcSecurityGroupIds"] == default
    error = expect_client_error(
        create_cluster, served=served, VpcSecurityGroupIds=[DEFAULT_SECURITY_GROUP], **in_vpc
    )
    assert error[0] == "InvalidParameterCombination"


def test_instances_stay_in_zones_with_a_subnet(served: ServedRegion) -> None:
    vpc = Vpc(served, zones="bc")
    cluster = served.region.create_cluster(next(NAMES), instances=3, DBSubnetGroupName=vpc.subnet_group)
    members = served.rds.describe_db_instances(Filters=[{"Name": "db-cluster-id", "Values": [cluster]}])
    assert sorted(item["AvailabilityZone"][-1] for item in members["DBInstances"]) == ["b", "b", "c"]
    multi_az = create_rds_instance(served, DBSubnetGroupName=vpc.subnet_group, MultiAZ=True)
    assert (multi_az["AvailabilityZone"], multi_az["SecondaryAvailabilityZone"]) == (
        "us-west-2b",
        "us-west-2c",
    )
    in_zone_a = {"AvailabilityZone": "us-west-2a", "DBSubnetGroupName": vpc.subnet_group}
    member = {
        "DBInstanceIdentifier": "x",
        "DBClusterIdentifier": cluster,
        "DBInstanceClass": "db.r6g.large",
        **AURORA,
    }
    assert expect_client_error(served.rds.create_db_instance, **member, **in_zone_a)[0] == NETWORK_FAULT
    assert expect_client_error(create_rds_instance, served=served, **in_zone_a)[0] == NETWORK_FAULT


def test_public_instance_needs_gateway_and_dns_hostnames(served: ServedRegion) -> None:
    vpc = Vpc(served)
    cluster = served.region.create_cluster(next(NAMES), DBSubnetGroupName=vpc.subnet_group)
    public = {"DBInstanceIdentifier": served.region.writer_id(cluster), "PubliclyAccessible": True}
    code, message = expect_client_error(served.rds.modify_db_instance, **public)
    assert (code, "has no internet gateway attached" in message) == (NETWORK_FAULT, True)
    gateway = vpc.ec2.create_internet_gateway()["InternetGateway"]["InternetGatewayId"]
    vpc.ec2.attach_internet_gateway(InternetGatewayId=gateway, VpcId=vpc.id)
    code, message = expect_client_error(
        create_rds_instance, served=served, DBSubnetGroupName=vpc.subnet_group, PubliclyAccessible=True
    )
    assert (code, f"--vpc-id {vpc.id} --enable-dns-hostnames`" in message) == (NETWORK_FAULT, True)
    vpc.ec2.modify_vpc_attribute(VpcId=vpc.id, EnableDnsHostnames={"Value": True})
    assert served.rds.modify_db_instance(**public)["DBInstance"]["PubliclyAccessible"]


def test_subnet_group_keeps_its_vpc_and_subnets_in_use(served: ServedRegion) -> None:
    vpc, modify = Vpc(served, zones="bc"), served.rds.modify_db_subnet_group
    (in_b, in_c), in_a = vpc.subnets, vpc.add_subnet("a", 9)
    served.region.create_cluster(next(NAMES), DBSubnetGroupName=vpc.subnet_group)
    group = {"DBSubnetGroupName": vpc.subnet_group}
    assert "not in the same Vpc" in expect_client_error(modify, **group, SubnetIds=list(DEFAULT_SUBNETS))[1]
    assert expect_client_error(modify, **group, SubnetIds=[in_a, in_c]) == (
        "InvalidParameterValue",
        f"Some of the subnets to be deleted are currently in use: {in_b}",
    )
    subnets = modify(**group, SubnetIds=[in_a, in_b])["DBSubnetGroup"]["Subnets"]
    assert [item["SubnetIdentifier"] for item in subnets] == [in_a, in_b]


def test_proxy_needs_subnet_ids_in_its_targets_vpc(served: ServedRegion) -> None:
    vpc = Vpc(served)
    cluster = create_cluster(served, DBSubnetGroupName=vpc.subnet_group)["DBClusterIdentifier"]
    assert (
        expect_client_error(create_proxy, served=served, subnets=[",".join(vpc.subnets)])[0]
        == "InvalidSubnet"
    )
    register, target = served.rds.register_db_proxy_targets, {"DBClusterIdentifiers": [cluster]}
    elsewhere = create_proxy(served, list(DEFAULT_SUBNETS))["DBProxyName"]
    assert f"the database is in {vpc.id}" in expect_client_error(register, DBProxyName=elsewhere, **target)[1]
    for subnets in (vpc.subnets, ["subnet-1"]):
        assert register(DBProxyName=create_proxy(served, subnets)["DBProxyName"], **target)["DBProxyTargets"]


def test_made_up_subnets_pass_every_check(served: ServedRegion) -> None:
    vpc = Vpc(served)
    served.rds.create_db_subnet_group(
        DBSubnetGroupName="made-up", DBSubnetGroupDescription="test", SubnetIds=MADE_UP_SUBNETS
    )
    groups = [vpc.add_security_group()]
    instance = create_rds_instance(
        served,
        DBSubnetGroupName="made-up",
        VpcSecurityGroupIds=groups,
        AvailabilityZone="us-west-2c",
        PubliclyAccessible=True,
    )
    assert (group_ids(instance), instance["AvailabilityZone"]) == (groups, "us-west-2c")


@pytest.mark.parametrize("create", [create_cluster, create_rds_instance])
def test_mistyped_security_group_is_refused(served: ServedRegion, create: Any) -> None:
    vpc = Vpc(served)
    group = vpc.add_security_group()
    with pytest.raises(
        served.rds.exceptions.ClientError, match=f"Invalid security group , groupId= {group[:-1]},"
    ):
        create(served, DBSubnetGroupName=vpc.subnet_group, VpcSecurityGroupIds=[group, group[:-1]])


def test_attached_group_that_ec2_lacks_can_be_repeated_and_cloned(served: ServedRegion) -> None:
    cluster, groups = served.region.create_cluster(next(NAMES)), {"VpcSecurityGroupIds": ["a-name"]}
    served.region.update_document(
        CLUSTER, cluster, lambda item: item.update({"VpcSecurityGroups": format_security_groups(["a-name"])})
    )
    clone = served.rds.restore_db_cluster_to_point_in_time(
        DBClusterIdentifier=next(NAMES),
        SourceDBClusterIdentifier=cluster,
        RestoreType="copy-on-write",
        **groups,
    )
    modified = served.rds.modify_db_cluster(DBClusterIdentifier=cluster, BackupRetentionPeriod=3, **groups)
    assert group_ids(clone["DBCluster"]) == group_ids(modified["DBCluster"]) == ["a-name"]


def test_deleted_subnets_and_groups_do_not_pass_for_made_up_ones(served: ServedRegion) -> None:
    vpc = Vpc(served, zones="bc")
    in_vpc, group = {"DBSubnetGroupName": vpc.subnet_group}, vpc.add_security_group()
    vpc.ec2.delete_security_group(GroupId=group)
    with pytest.raises(ClientError, match="InvalidParameterValue") as caught:
        create_cluster(served, VpcSecurityGroupIds=[group], **in_vpc)
    assert "was deleted" in describe_error(caught.value, "", ())

    vpc.ec2.delete_subnet(SubnetId=vpc.subnets[0])
    for params, code in (
        ({"AvailabilityZone": "us-west-2a"}, NETWORK_FAULT),
        ({"AvailabilityZone": "us-west-2b"}, NETWORK_FAULT),
        ({"MultiAZ": True}, "DBSubnetGroupDoesNotCoverEnoughAZs"),
    ):
        assert expect_client_error(create_rds_instance, served=served, **in_vpc, **params)[0] == code
    assert usable_zones(served.region, vpc.subnet_group) == ["us-west-2c"]
    assert expect_client_error(create_proxy, served=served, subnets=vpc.subnets)[0] == "InvalidSubnet"
    modify = served.rds.modify_db_subnet_group
    assert expect_client_error(modify, **in_vpc, SubnetIds=vpc.subnets)[0] == "InvalidSubnet"

    vpc.ec2.delete_subnet(SubnetId=vpc.subnets[1])
    assert expect_client_error(create_cluster, served=served, **in_vpc)[0] == "InvalidSubnet"
    modify(**in_vpc, SubnetIds=[vpc.add_subnet("a", 7), vpc.add_subnet("b", 8)])
    assert group_ids(create_cluster(served, **in_vpc)) == [vpc.default_security_group()]


def test_read_replica_needs_its_sources_key(served: ServedRegion) -> None:
    kms, rds = served.boto_client("kms"), served.rds
    key = kms.create_key()["KeyMetadata"]["Arn"]
    source = create_rds_instance(served, StorageEncrypted=True, KmsKeyId=key)["DBInstanceIdentifier"]
    eventually(
        lambda: (
            rds.describe_db_instances(DBInstanceIdentifier=source)["DBInstances"][0]["DBInstanceStatus"]
            == "available"
        ),
        "the source is available",
    )
    replica = {"DBInstanceIdentifier": next(NAMES), "SourceDBInstanceIdentifier": source}
    assert rds.create_db_instance_read_replica(**replica)["DBInstance"]["KmsKeyId"] == key
    replica["DBInstanceIdentifier"] = next(NAMES)
    kms.disable_key(KeyId=key)
    assert (
        expect_client_error(rds.create_db_instance_read_replica, **replica)[0] == "KMSKeyNotAccessibleFault"
    )

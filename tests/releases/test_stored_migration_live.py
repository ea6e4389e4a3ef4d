"""Tests of networks, keys, roles, buckets, express clusters and Aurora replicas in the homes of earlier releases.

`fill_home.py` shows their contents.
"""

from collections.abc import Iterator

import pytest

from aurora_lab.emulator.controlplane.replica_clusters.steps import PROMOTED_MESSAGE
from support.live.rds_instances import describe_rds_instance, instance_host
from support.live.region import LocalRegion, eventually
from support.releases.commits import open_release_home, releases_with

pytestmark = [pytest.mark.extended, pytest.mark.timeout(1800)]
COUNT_ITEMS = "SELECT count(*) FROM item"


@pytest.fixture(scope="module", params=releases_with("migration"))
def region(request: pytest.FixtureRequest) -> Iterator[LocalRegion]:
    with open_release_home(request.param) as opened:
        yield opened


def test_old_vpc_keeps_its_subnets_and_the_rule_between_its_groups(region: LocalRegion) -> None:
    ec2 = region.boto_client("ec2")
    (vpc,) = (item for item in ec2.describe_vpcs()["Vpcs"] if item["CidrBlock"] == "10.7.0.0/16")
    in_vpc = [{"Name": "vpc-id", "Values": [vpc["VpcId"]]}]
    subnets = ec2.describe_subnets(Filters=in_vpc)["Subnets"]
    assert {(item["AvailabilityZone"], item["CidrBlock"]) for item in subnets} == {
        ("us-west-2a", "10.7.0.0/24"),
        ("us-west-2b", "10.7.1.0/24"),
    }
    groups = {
        item["GroupName"]: item for item in ec2.describe_security_groups(Filters=in_vpc)["SecurityGroups"]
    }
    (rule,) = groups["database"]["IpPermissions"]
    assert (rule["FromPort"], rule["UserIdGroupPairs"][0]["GroupId"]) == (5432, groups["app"]["GroupId"])


def test_old_bucket_keeps_its_objects_and_the_old_key_decrypts_one(region: LocalRegion) -> None:
    s3, kms = region.boto_client("s3"), region.boto_client("kms")
    plain, secret = (s3.get_object(Bucket="notes", Key=key)["Body"].read() for key in ("plain.txt", "secret"))
    assert plain.decode() == "Zoë"
    decrypted, key = kms.decrypt(CiphertextBlob=secret), kms.describe_key(KeyId="alias/own")["KeyMetadata"]
    assert (decrypted["Plaintext"], decrypted["KeyId"]) == (b"42", key["Arn"])


def test_old_role_keeps_its_policies(region: LocalRegion) -> None:
    iam = region.boto_client("iam")
    (trust,) = iam.get_role(RoleName="own")["Role"]["AssumeRolePolicyDocument"]["Statement"]
    (read,) = iam.get_role_policy(RoleName="own", PolicyName="read")["PolicyDocument"]["Statement"]
    assert (trust["Principal"], read["Resource"]) == (
        {"Service": "rds.amazonaws.com"},
        "arn:aws:s3:::notes/*",
    )


def test_old_express_cluster_keeps_its_rows_and_accepts_auth_token(region: LocalRegion) -> None:
    region.wait_available("quick")
    quick = region.describe_cluster("quick")
    assert quick["InternetAccessGatewayEnabled"]
    host, user = quick["Endpoint"], quick["MasterUsername"]
    token = region.rds.generate_db_auth_token(host, quick["Port"], user)
    login = {"user": user, "password": token, "dbname": "postgres"}
    eventually(lambda: not region.connection_error(host, **login), "the cluster's server has started")
    assert region.query(host, COUNT_ITEMS, **login) == [(900,)]


def test_old_aurora_replica_follows_its_source_and_can_be_promoted(region: LocalRegion) -> None:
    region.wait_available("moving")
    moving = region.describe_cluster("moving")
    assert moving["ReplicationSourceIdentifier"] == describe_rds_instance(region, "old")["DBInstanceArn"]
    source, replica = instance_host(region, "old"), moving["Endpoint"]
    eventually(lambda: not any(map(region.connection_error, (source, replica))), "both servers have started")
    assert [region.query(host, COUNT_ITEMS, dbname="shop") for host in (source, replica)] == [[(900,)]] * 2

    region.query(source, "INSERT INTO item VALUES (901, 'on the source')", dbname="shop")
    eventually(lambda: region.query(replica, COUNT_ITEMS, dbname="shop") == [(901,)], "the row is replicated")

    region.rds.promote_read_replica_db_cluster(DBClusterIdentifier="moving")
    eventually(lambda: PROMOTED_MESSAGE in region.event_messages("moving"), "the replica is promoted")
    region.query(replica, "INSERT INTO item VALUES (902, 'on Aurora')", dbname="shop")
    assert region.query(replica, COUNT_ITEMS, dbname="shop") == [(902,)]

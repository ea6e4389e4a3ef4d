"""What surrounds the databases in a home of a later release works on: `fill_home.py` says what is in it."""

from __future__ import annotations

import json
from collections.abc import Iterator

import pytest

from support.live.region import TIMEOUT_SECONDS, LocalRegion, eventually
from support.releases.commits import home_marks, open_release_home, releases_with

pytestmark = home_marks()
WITHOUT_STORED_SECRETS = ("e6aeac2", "361d4cf6")
"""These releases forgot a user's own secrets when the region stopped."""


@pytest.fixture(scope="module", params=releases_with("services"))
def release(request: pytest.FixtureRequest) -> str:
    return str(request.param)


@pytest.fixture(scope="module")
def region(release: str) -> Iterator[LocalRegion]:
    with open_release_home(release) as found:
        yield found


def test_a_security_group_is_still_the_clusters(region: LocalRegion) -> None:
    (group,) = region.boto_client("ec2").describe_security_groups(GroupNames=["till"])["SecurityGroups"]
    assert [rule["FromPort"] for rule in group["IpPermissions"]] == [5432]
    (used,) = region.describe_cluster("full")["VpcSecurityGroups"]
    assert used["VpcSecurityGroupId"] == group["GroupId"]


def test_a_token_still_opens_a_cluster(region: LocalRegion) -> None:
    region.wait_available("full")
    host = region.describe_cluster("full")["Endpoint"]
    token = region.rds.generate_db_auth_token(host, region.info.port, "till")
    login = {"user": "till", "password": token}
    eventually(lambda: not region.connection_error(host, **login), "the cluster's server has started")
    assert region.query(host, "SELECT current_user", **login) == [("till",)]


def test_a_password_that_rds_manages_still_fits(region: LocalRegion) -> None:
    region.wait_available("kept")
    kept = region.describe_cluster("kept")
    arn = kept["MasterUserSecret"]["SecretArn"]
    secret = json.loads(region.boto_client("secretsmanager").get_secret_value(SecretId=arn)["SecretString"])
    login = {"user": secret["username"], "password": secret["password"]}
    eventually(
        lambda: not region.connection_error(kept["Endpoint"], **login), "the cluster's server has started"
    )
    ((version,),) = region.query(kept["Endpoint"], "SHOW server_version_num", **login)
    assert int(version) // 10000 == 18


def test_a_queue_still_hears_of_the_cluster(region: LocalRegion) -> None:
    region.wait_available("full")
    reader = region.describe_cluster("full")["ReaderEndpoint"]
    recovering = "SELECT pg_is_in_recovery()"
    eventually(
        lambda: not region.connection_error(reader) and region.query(reader, recovering) == [(True,)],
        "it reads",
    )
    region.rds.failover_db_cluster(DBClusterIdentifier="full")
    sqs = region.boto_client("sqs")
    queue = sqs.get_queue_url(QueueName="news")["QueueUrl"]
    asked = {"QueueUrl": queue, "WaitTimeSeconds": 5}
    eventually(
        lambda: "failover" in str(sqs.receive_message(**asked).get("Messages")), "the queue hears of it"
    )


def test_the_proxy_opens_with_its_secret(region: LocalRegion, release: str) -> None:
    (proxy,) = region.rds.describe_db_proxies(DBProxyName="door")["DBProxies"]
    if release in WITHOUT_STORED_SECRETS:
        text = json.dumps({"username": "teacher", "password": "correct-horse-9"})
        secret = region.boto_client("secretsmanager").create_secret(Name="till", SecretString=text)["ARN"]
        region.rds.modify_db_proxy(DBProxyName="door", Auth=[{"SecretArn": secret, "IAMAuth": "DISABLED"}])
    eventually(lambda: not region.connection_error(proxy["Endpoint"]), "the proxy leads to the cluster")
    assert region.query(proxy["Endpoint"], "SELECT count(*) FROM item", dbname="shop") == [(900,)]


def test_a_db_snapshot_is_restored(region: LocalRegion) -> None:
    region.rds.restore_db_instance_from_db_snapshot(
        DBInstanceIdentifier="again", DBSnapshotIdentifier="single-before"
    )
    region.rds.get_waiter("db_instance_available").wait(
        DBInstanceIdentifier="again", WaiterConfig={"Delay": 1, "MaxAttempts": int(TIMEOUT_SECONDS)}
    )
    (again,) = region.rds.describe_db_instances(DBInstanceIdentifier="again")["DBInstances"]
    assert region.query(again["Endpoint"]["Address"], "SELECT current_user") == [("teacher",)]


def test_a_dsql_cluster_answers(region: LocalRegion) -> None:
    dsql = region.boto_client("dsql")
    (found,) = dsql.list_clusters()["clusters"]
    seats = dsql.get_cluster(identifier=found["identifier"])
    assert (seats["status"], seats["tags"]) == ("ACTIVE", {"Name": "seats"})
    host = seats["endpoint"]
    login = {"user": "admin", "password": dsql.generate_db_connect_admin_auth_token(host, region.info.region)}
    eventually(lambda: not region.connection_error(host, **login), "the cluster's server has started")
    assert region.query(host, "SELECT 1", **login) == [(1,)]

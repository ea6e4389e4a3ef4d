"""Tests of proxies, secrets and other services in the homes of earlier releases.

`fill_home.py` shows their contents.
"""

import json
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta

import pytest

from aurora_lab.common.home_layout import inspect_home
from support.live.region import TIMEOUT_SECONDS, LocalRegion, eventually
from support.releases.commits import RELEASES, open_release_home, releases_with

pytestmark = [pytest.mark.extended, pytest.mark.timeout(1800)]
WITHOUT_STORED_SECRETS = "e6aeac2"
"""This release didn't store a user's own secrets when the region stopped."""


@pytest.fixture(scope="module", params=releases_with("services", "monitoring", "history"))
def release(request: pytest.FixtureRequest) -> str:
    return str(request.param)


@pytest.fixture(scope="module")
def region(release: str) -> Iterator[LocalRegion]:
    with open_release_home(release) as opened:
        yield opened


def test_old_security_group_keeps_rules_and_stays_attached_to_cluster(region: LocalRegion) -> None:
    (group,) = region.boto_client("ec2").describe_security_groups(GroupNames=["till"])["SecurityGroups"]
    assert [rule["FromPort"] for rule in group["IpPermissions"]] == [5432]
    (attached,) = region.describe_cluster("full")["VpcSecurityGroups"]
    assert attached["VpcSecurityGroupId"] == group["GroupId"]


def test_old_cluster_accepts_iam_auth_token(region: LocalRegion) -> None:
    region.wait_available("full")
    host = region.describe_cluster("full")["Endpoint"]
    token = region.rds.generate_db_auth_token(host, region.info.port, "till")
    login = {"user": "till", "password": token}
    eventually(lambda: not region.connection_error(host, **login), "the cluster's server has started")
    assert region.query(host, "SELECT current_user", **login) == [("till",)]


def test_old_managed_master_password_still_authenticates(region: LocalRegion) -> None:
    region.wait_available("kept")
    cluster = region.describe_cluster("kept")
    arn = cluster["MasterUserSecret"]["SecretArn"]
    secret = json.loads(region.boto_client("secretsmanager").get_secret_value(SecretId=arn)["SecretString"])
    login = {"user": secret["username"], "password": secret["password"]}
    eventually(
        lambda: not region.connection_error(cluster["Endpoint"], **login), "the cluster's server has started"
    )
    ((version,),) = region.query(cluster["Endpoint"], "SHOW server_version_num", **login)
    assert int(version) // 10000 == 18


def test_old_event_subscription_delivers_failover_event_to_queue(region: LocalRegion) -> None:
    region.wait_available("full")
    reader = region.describe_cluster("full")["ReaderEndpoint"]
    recovering = "SELECT pg_is_in_recovery()"
    eventually(
        lambda: not region.connection_error(reader) and region.query(reader, recovering) == [(True,)],
        "the reader endpoint reaches a reader",
    )
    region.rds.failover_db_cluster(DBClusterIdentifier="full")
    sqs = region.boto_client("sqs")
    queue = sqs.get_queue_url(QueueName="news")["QueueUrl"]
    params = {"QueueUrl": queue, "WaitTimeSeconds": 5}
    eventually(
        lambda: "failover" in str(sqs.receive_message(**params).get("Messages")), "the failover event arrives"
    )


def test_old_proxy_authenticates_with_secret_and_reaches_cluster(region: LocalRegion, release: str) -> None:
    (proxy,) = region.rds.describe_db_proxies(DBProxyName="door")["DBProxies"]
    if release == WITHOUT_STORED_SECRETS:
        text = json.dumps({"username": "teacher", "password": "correct-horse-9"})
        secret = region.boto_client("secretsmanager").create_secret(Name="till", SecretString=text)["ARN"]
        region.rds.modify_db_proxy(DBProxyName="door", Auth=[{"SecretArn": secret, "IAMAuth": "DISABLED"}])
    eventually(lambda: not region.connection_error(proxy["Endpoint"]), "the proxy reaches the cluster")
    assert region.query(proxy["Endpoint"], "SELECT count(*) FROM item", dbname="shop") == [(900,)]


def test_old_rds_instance_snapshot_can_be_restored(region: LocalRegion) -> None:
    region.rds.restore_db_instance_from_db_snapshot(
        DBInstanceIdentifier="again", DBSnapshotIdentifier="single-before"
    )
    region.rds.get_waiter("db_instance_available").wait(
        DBInstanceIdentifier="again", WaiterConfig={"Delay": 1, "MaxAttempts": int(TIMEOUT_SECONDS)}
    )
    (restored,) = region.rds.describe_db_instances(DBInstanceIdentifier="again")["DBInstances"]
    assert region.query(restored["Endpoint"]["Address"], "SELECT current_user") == [("teacher",)]


def test_old_dsql_cluster_keeps_tags_and_accepts_auth_token(region: LocalRegion) -> None:
    dsql = region.boto_client("dsql")
    (summary,) = dsql.list_clusters()["clusters"]
    seats = dsql.get_cluster(identifier=summary["identifier"])
    assert (seats["status"], seats["tags"]) == ("ACTIVE", {"Name": "seats"})
    host = seats["endpoint"]
    login = {"user": "admin", "password": dsql.generate_db_connect_admin_auth_token(host, region.info.region)}
    eventually(lambda: not region.connection_error(host, **login), "the cluster's server has started")
    assert region.query(host, "SELECT 1", **login) == [(1,)]


def test_old_alarm_rule_fifo_topic_and_secret_replica_are_kept(region: LocalRegion, release: str) -> None:
    if "monitoring" not in RELEASES[release]:
        assert region.boto_client("cloudwatch").describe_alarms(AlarmNames=["busy"])["MetricAlarms"] == []
        return
    (alarm,) = region.boto_client("cloudwatch").describe_alarms(AlarmNames=["busy"])["MetricAlarms"]
    (target,) = region.boto_client("events").list_targets_by_rule(Rule="failovers")["Targets"]
    assert (alarm["Threshold"], alarm["AlarmActions"]) == (95, [target["Arn"]])
    sqs = region.boto_client("sqs")
    topic = target["Arn"].replace(":news", ":orders.fifo")
    region.boto_client("sns").publish(TopicArn=topic, Message="tea", MessageGroupId="a")
    queue = sqs.get_queue_url(QueueName="orders.fifo")["QueueUrl"]
    assert "tea" in sqs.receive_message(QueueUrl=queue, WaitTimeSeconds=10)["Messages"][0]["Body"]
    replica = region.boto_client("secretsmanager", "eu-west-1").get_secret_value(SecretId="till")
    assert "correct-horse-9" in replica["SecretString"]


def test_old_metric_data_and_alarm_history_are_kept(region: LocalRegion, release: str) -> None:
    cloudwatch, now = region.boto_client("cloudwatch"), datetime.now(UTC)
    points = cloudwatch.get_metric_statistics(
        Namespace="Shop",
        MetricName="Orders",
        StartTime=now - timedelta(days=365),  # the home may come from the cache
        EndTime=now + timedelta(days=1),
        Period=86_400,
        Statistics=["Sum"],
    )["Datapoints"]
    history = cloudwatch.describe_alarm_history(AlarmName="busy")["AlarmHistoryItems"]
    was_stored = "history" in RELEASES[release]
    assert [point["Sum"] for point in points] == ([42] if was_stored else [])
    assert any("rehearsal" in item["HistoryData"] for item in history) == was_stored


def test_uninstall_recognizes_every_file_of_an_old_home(region: LocalRegion) -> None:
    assert inspect_home(region.home.folder).others == []

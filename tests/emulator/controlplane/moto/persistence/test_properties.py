"""Seeded properties of every supporting service: a restart changes no read, and neither does a refused call."""

import sqlite3
from collections.abc import Callable
from typing import Any

import pytest
from botocore.exceptions import ClientError

from aurora_lab.emulator.controlplane.moto.mount import MOTO_SERVICES, PERSISTERS
from aurora_lab.emulator.controlplane.moto.persistence import ec2_security_groups
from aurora_lab.emulator.controlplane.moto.persistence.unrestored import REPLACED_RECORD
from aurora_lab.emulator.controlplane.secrets_manager import SECRET
from aurora_lab.emulator.controlplane.startup_notices import pop_startup_notices
from support.fakes.served_region import RestartableRegion
from support.fakes.supporting_resources import MAKERS, Workload

pytestmark = pytest.mark.extended

SEED = 1


def differences(before: dict[str, Any], after: dict[str, Any]) -> dict[str, Any]:
    return {label: (before[label], after[label]) for label in before if before[label] != after[label]}


def test_every_service_with_resources_is_stored_and_tested() -> None:
    assert MAKERS.keys() - {"cloudwatch"} == PERSISTERS.keys() == MOTO_SERVICES - {"sts"}


@pytest.mark.parametrize("service", MAKERS)
def test_restart_changes_no_read(restartable: RestartableRegion, service: str) -> None:
    work = Workload(restartable, service, SEED)
    for index in range(3):
        MAKERS[service](work, index)
    before = work.read_all()
    restartable.restart()
    assert differences(before, work.read_all()) == {}


@pytest.mark.slow
@pytest.mark.parametrize("service", MAKERS)
def test_call_refused_by_a_full_disk_changes_no_read(
    restartable: RestartableRegion, service: str, caplog: pytest.LogCaptureFixture
) -> None:
    work = Workload(restartable, service, SEED + 1)
    refusals = []

    def fail(*_: object) -> None:
        error = sqlite3.OperationalError("database or disk is full")
        error.sqlite_errorcode = sqlite3.SQLITE_FULL
        raise error

    def refuse_then_send(call: Callable[[], Any]) -> Any:
        before = work.read_all()
        with pytest.MonkeyPatch.context() as patch:
            for method in ("put", "delete"):
                patch.setattr(restartable.region.store, method, fail)
            try:
                return call()  # It succeeds if it changes nothing.
            except ClientError as error:
                refusals.append(error.response["Error"]["Code"])
            assert differences(before, work.read_all()) == {}
        return call()

    work.send = refuse_then_send
    MAKERS[service](work, 1)
    assert set(refusals) == {"DiskFull"}
    caplog.clear()
    before = work.read_all()
    restartable.restart()
    assert differences(before, work.read_all()) == {}


def test_call_that_moto_refuses_halfway_changes_nothing(restartable: RestartableRegion) -> None:
    sns, sqs = restartable.client("sns"), restartable.client("sqs")
    queue, queue_arn = restartable.served.create_queue("orders")
    topic = sns.create_topic(Name="orders")["TopicArn"]
    with pytest.raises(ClientError):
        sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=queue_arn, Attributes={"Unknown": "1"})
    assert sns.list_subscriptions()["Subscriptions"] == []
    sqs.send_message(QueueUrl=queue, MessageBody="1")
    with pytest.raises(ClientError):
        sqs.set_queue_attributes(
            QueueUrl=queue, Attributes={"DelaySeconds": "9", "RedrivePolicy": '{"maxReceiveCount": 1}'}
        )
    assert sqs.get_queue_attributes(QueueUrl=queue, AttributeNames=["DelaySeconds"])["Attributes"] == {
        "DelaySeconds": "0"
    }
    assert restartable.served.receive_messages(queue) == [1]


def test_damaged_secret_is_reported_without_its_value_and_kept(
    restartable: RestartableRegion, caplog: pytest.LogCaptureFixture
) -> None:
    arn = restartable.client("secretsmanager").create_secret(Name="till", SecretString="hunter2")["ARN"]
    (record,) = restartable.region.store.all(SECRET)
    record["versions"] = list(record["versions"].values())
    restartable.region.store.put(SECRET, arn, record)
    restartable.restart()
    secrets = restartable.client("secretsmanager")
    with pytest.raises(ClientError, match=f"ResourceNotRestored.*{arn}"):
        secrets.get_secret_value(SecretId="till")
    (notice,) = pop_startup_notices(restartable.region.home)
    assert all(arn in text and "hunter2" not in text for text in (notice, caplog.text))
    caplog.clear()
    secrets.create_secret(Name="till", SecretString="new")
    restartable.restart()
    assert restartable.client("secretsmanager").get_secret_value(SecretId="till")["SecretString"] == "new"
    assert [item["Record"] for item in restartable.region.store.all(REPLACED_RECORD)] == [record]


@pytest.mark.slow
def test_call_on_a_security_group_serializes_no_other(
    restartable: RestartableRegion, monkeypatch: pytest.MonkeyPatch
) -> None:
    ec2, seen = restartable.client("ec2"), set()
    groups = [ec2.create_security_group(GroupName=name, Description="test")["GroupId"] for name in "abc"]
    monkeypatch.setattr(ec2_security_groups, "_normalize_rules", lambda group: seen.add(group.id))
    ec2.authorize_security_group_ingress(
        GroupId=groups[1], IpProtocol="tcp", FromPort=1, ToPort=1, CidrIp="10.0.0.0/8"
    )
    assert seen == {groups[1]}

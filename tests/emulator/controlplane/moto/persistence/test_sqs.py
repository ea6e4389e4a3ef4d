"""Tests that queued messages survive a restart."""

import json
import time

import pytest
import time_machine

pytestmark = pytest.mark.extended


def receive(restartable, name, **params):
    sqs = restartable.client("sqs")
    url = sqs.get_queue_url(QueueName=name)["QueueUrl"]
    return sqs.receive_message(QueueUrl=url, AttributeNames=["All"], **params).get("Messages", [])


def test_messages_keep_their_order_attributes_and_receipts(restartable):
    sqs = restartable.client("sqs")
    attributes = {"FifoQueue": "true", "ContentBasedDeduplication": "true"}
    url = sqs.create_queue(QueueName="jobs.fifo", Attributes=attributes)["QueueUrl"]
    binary = {"key": {"DataType": "Binary", "BinaryValue": b"\xff\x00"}}
    entries = [
        {"Id": body, "MessageBody": body, "MessageGroupId": "one", "MessageAttributes": binary}
        for body in "dcba"
    ]
    sqs.send_message_batch(QueueUrl=url, Entries=entries)
    (deleted,) = receive(restartable, "jobs.fifo")
    sqs.delete_message(QueueUrl=url, ReceiptHandle=deleted["ReceiptHandle"])
    (in_flight,) = receive(restartable, "jobs.fifo", VisibilityTimeout=600)

    restartable.restart()
    assert receive(restartable, "jobs.fifo") == []
    restartable.client("sqs").change_message_visibility(
        QueueUrl=url, ReceiptHandle=in_flight["ReceiptHandle"], VisibilityTimeout=0
    )

    restartable.restart()
    messages = receive(restartable, "jobs.fifo", MaxNumberOfMessages=10, MessageAttributeNames=["All"])
    counts = [(item["Body"], item["Attributes"]["ApproximateReceiveCount"]) for item in messages]
    assert counts == [("c", "2"), ("b", "1"), ("a", "1")]
    assert messages[0]["MessageId"] == in_flight["MessageId"]
    assert messages[0]["MessageAttributes"] == binary


def test_message_from_a_topic_stays_in_the_dead_letter_queue(restartable):
    sqs, sns = restartable.client("sqs"), restartable.client("sns")
    prefix = "arn:aws:sqs:us-west-2:123456789012:"
    sqs.create_queue(QueueName="dead")
    policy = json.dumps({"deadLetterTargetArn": f"{prefix}dead", "maxReceiveCount": 1})
    sqs.create_queue(QueueName="jobs", Attributes={"RedrivePolicy": policy})
    topic = sns.create_topic(Name="pages")["TopicArn"]
    sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=f"{prefix}jobs")
    sns.publish(TopicArn=topic, Message="wake up")

    restartable.restart()
    assert len(receive(restartable, "jobs", VisibilityTimeout=0)) == 1
    assert receive(restartable, "jobs") == []

    restartable.restart()
    assert receive(restartable, "jobs") == []
    assert [json.loads(item["Body"])["Message"] for item in receive(restartable, "dead")] == ["wake up"]


def test_expired_and_purged_messages_leave_the_state_file(restartable):
    sqs = restartable.client("sqs")
    for name, seconds in (("short", "60"), ("purged", "600"), ("kept", "600")):
        url = sqs.create_queue(QueueName=name, Attributes={"MessageRetentionPeriod": seconds})["QueueUrl"]
        sqs.send_message(QueueUrl=url, MessageBody=name)
        if name == "purged":
            sqs.purge_queue(QueueUrl=url)
    with time_machine.travel(time.time() + 120):
        restartable.restart()
        assert len(receive(restartable, "kept")) == 1
    assert [record["body"] for record in restartable.region.store.all("SqsMessage")] == ["kept"]

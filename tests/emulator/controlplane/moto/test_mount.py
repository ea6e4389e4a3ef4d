"""Tests the services that moto provides on the region's port, and our patches to them, through boto3."""

import io
import json
import logging
import time
import urllib.request
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from concurrent.futures import TimeoutError as FutureTimeout
from typing import Any

import pytest
from botocore.exceptions import ClientError, ReadTimeoutError

from aurora_lab.emulator.controlplane.api.server import HttpServer
from aurora_lab.emulator.controlplane.moto import mount as moto_mount
from support.api.stub_server import boto_client, call_wsgi, serve_providers, stub_application

pytestmark = pytest.mark.extended


@pytest.fixture(scope="module")
def server() -> Iterator[HttpServer]:
    with serve_providers({}) as running:
        yield running


def test_sts_returns_lab_account_in_home_region_and_us_east_1(server: HttpServer) -> None:
    assert boto_client(server, "sts").get_caller_identity()["Account"] == "123456789012"
    assert boto_client(server, "sts", region="us-east-1").get_caller_identity()["Account"] == "123456789012"


def test_s3_round_trips_special_keys_large_objects_and_ranges(server: HttpServer) -> None:
    s3 = boto_client(server, "s3")
    s3.create_bucket(Bucket="lesson-1", CreateBucketConfiguration={"LocationConstraint": "us-west-2"})
    for key in ("with space/and more.txt", "100% + ü?.txt", "a%2Fb", "double//slash"):
        s3.put_object(Bucket="lesson-1", Key=key, Body=key.encode())
        assert s3.get_object(Bucket="lesson-1", Key=key)["Body"].read() == key.encode()
    assert "a%2Fb" in [item["Key"] for item in s3.list_objects_v2(Bucket="lesson-1")["Contents"]]
    assert s3.head_object(Bucket="lesson-1", Key="double//slash")["ContentLength"] == len("double//slash")
    data = bytes(range(256)) * (5 * 4096)
    s3.put_object(Bucket="lesson-1", Key="five megabytes", Body=data)
    s3.upload_fileobj(io.BytesIO(data), "lesson-1", "from a file")
    for key in ("five megabytes", "from a file"):
        assert s3.get_object(Bucket="lesson-1", Key=key)["Body"].read() == data
    assert (
        s3.get_object(Bucket="lesson-1", Key="five megabytes", Range="bytes=1-3")["Body"].read()
        == b"\x01\x02\x03"
    )
    with pytest.raises(s3.exceptions.NoSuchKey):
        s3.get_object(Bucket="lesson-1", Key="nothing")
    s3.delete_object(Bucket="lesson-1", Key="from a file")


def test_s3_supports_multipart_upload_and_presigned_get(server: HttpServer) -> None:
    s3 = boto_client(server, "s3")
    s3.create_bucket(Bucket="lesson-2", CreateBucketConfiguration={"LocationConstraint": "us-west-2"})
    data = b"x" * (9 << 20)
    s3.upload_fileobj(io.BytesIO(data), "lesson-2", "parts")  # above 8 MB boto3 uploads in parts
    assert s3.head_object(Bucket="lesson-2", Key="parts")["ContentLength"] == len(data)
    s3.put_object(Bucket="lesson-2", Key="a b", Body=b"shared")
    for signature in ("s3", "s3v4"):
        client = boto_client(server, "s3", signature_version=signature)
        url = client.generate_presigned_url("get_object", Params={"Bucket": "lesson-2", "Key": "a b"})
        with urllib.request.urlopen(url, timeout=10) as response:
            assert response.read() == b"shared"


def test_kms_encrypts_manages_keys_and_rejects_foreign_key_arns(server: HttpServer) -> None:
    kms = boto_client(server, "kms")
    key = kms.create_key(Description="lesson")["KeyMetadata"]
    assert key["Arn"].startswith("arn:aws:kms:us-west-2:123456789012:key/")
    secret = kms.encrypt(KeyId=key["KeyId"], Plaintext=b"\x00secret")["CiphertextBlob"]
    assert kms.decrypt(CiphertextBlob=secret)["Plaintext"] == b"\x00secret"
    for name in (key["KeyId"], key["Arn"]):
        kms.disable_key(KeyId=name)
        assert kms.describe_key(KeyId=name)["KeyMetadata"]["KeyState"] == "Disabled"
        kms.enable_key(KeyId=name)
        kms.schedule_key_deletion(KeyId=name)
        kms.cancel_key_deletion(KeyId=name)
    with pytest.raises(kms.exceptions.NotFoundException):
        kms.describe_key(KeyId="alias/none")
    for other in ("eu-west-1:123456789012", "us-west-2:999999999999"):
        foreign = key["Arn"].replace("us-west-2:123456789012", other)
        for action in (kms.disable_key, kms.schedule_key_deletion, kms.describe_key):
            with pytest.raises(kms.exceptions.NotFoundException):
                action(KeyId=foreign)


def test_iam_creates_role_and_reports_missing_role(server: HttpServer) -> None:
    iam = boto_client(server, "iam")
    policy = {"Version": "2012-10-17", "Statement": []}
    role = iam.create_role(RoleName="monitoring", AssumeRolePolicyDocument=json.dumps(policy))["Role"]
    assert role["Arn"] == "arn:aws:iam::123456789012:role/monitoring"
    assert iam.get_role(RoleName="monitoring")["Role"]["RoleName"] == "monitoring"
    with pytest.raises(iam.exceptions.NoSuchEntityException):
        iam.get_role(RoleName="none")


def test_secrets_manager_stores_secret_and_reports_missing_secret(server: HttpServer) -> None:
    secrets = boto_client(server, "secretsmanager")
    secrets.create_secret(Name="lesson/password", SecretString="s3cret")
    assert secrets.get_secret_value(SecretId="lesson/password")["SecretString"] == "s3cret"
    with pytest.raises(secrets.exceptions.ResourceNotFoundException):
        secrets.get_secret_value(SecretId="none")


def test_cloudwatch_logs_lists_created_log_group(server: HttpServer) -> None:
    logs = boto_client(server, "logs")
    logs.create_log_group(logGroupName="/aws/rds/cluster/c/postgresql")
    groups = logs.describe_log_groups()["logGroups"]
    assert "/aws/rds/cluster/c/postgresql" in [group["logGroupName"] for group in groups]


def create_topic_with_queue(server: HttpServer, name: str) -> tuple[str, str]:
    """Create a topic and a queue subscribed to it. Return the topic's ARN and the queue's URL."""
    sqs, sns = boto_client(server, "sqs"), boto_client(server, "sns")
    queue = sqs.create_queue(QueueName=name)["QueueUrl"]
    response = sqs.get_queue_attributes(QueueUrl=queue, AttributeNames=["QueueArn"])
    topic = sns.create_topic(Name=name)["TopicArn"]
    sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=response["Attributes"]["QueueArn"])
    return topic, queue


def test_sqs_long_poll_does_not_block_publish_and_returns_on_message() -> None:
    # Long polling works only on the server that this process started last, so this test starts its own.
    with serve_providers({}) as server, ThreadPoolExecutor(1) as pool:
        topic, queue = create_topic_with_queue(server, "long-poll")
        started = time.monotonic()
        future = pool.submit(boto_client(server, "sqs").receive_message, QueueUrl=queue, WaitTimeSeconds=20)
        with pytest.raises(FutureTimeout):
            future.result(timeout=0.5)
        boto_client(server, "sns").publish(TopicArn=topic, Message="hello")
        (message,) = future.result(timeout=10)["Messages"]
        assert json.loads(message["Body"])["Message"] == "hello"
        assert time.monotonic() - started < 10
        # Without a message, it returns after WaitTimeSeconds.
        started = time.monotonic()
        assert "Messages" not in boto_client(server, "sqs").receive_message(QueueUrl=queue, WaitTimeSeconds=1)
        assert 1 <= time.monotonic() - started < 10


def test_sqs_long_poll_of_disconnected_client_consumes_no_message() -> None:
    with serve_providers({}) as server:
        topic, queue = create_topic_with_queue(server, "gone")
        short_timeout_client = boto_client(server, "sqs", read_timeout=0.5)
        for _ in range(3):
            with pytest.raises(ReadTimeoutError):
                short_timeout_client.receive_message(QueueUrl=queue, WaitTimeSeconds=20)
        boto_client(server, "sns").publish(TopicArn=topic, Message="hello")
        (message,) = boto_client(server, "sqs").receive_message(QueueUrl=queue, WaitTimeSeconds=5)["Messages"]
        assert json.loads(message["Body"])["Message"] == "hello"


def test_sqs_long_poll_returns_empty_when_server_closes() -> None:
    with serve_providers({}) as server, ThreadPoolExecutor(1) as pool:
        _, queue = create_topic_with_queue(server, "end")
        future = pool.submit(boto_client(server, "sqs").receive_message, QueueUrl=queue, WaitTimeSeconds=20)
        with pytest.raises(FutureTimeout):
            future.result(timeout=0.5)
        server.close()
        assert "Messages" not in future.result(timeout=5)


def test_sns_rejects_http_and_sms_and_tolerates_deleted_queue(server: HttpServer) -> None:
    sns = boto_client(server, "sns")
    topic, queue = create_topic_with_queue(server, "takes")
    for unsupported_call in (
        lambda: sns.subscribe(TopicArn=topic, Protocol="http", Endpoint="http://127.0.0.1:1/"),
        lambda: sns.publish(PhoneNumber="+15550100", Message="hello"),
    ):
        with pytest.raises(ClientError) as caught:
            unsupported_call()
        assert caught.value.response["Error"]["Code"] == "NotImplemented"
    # A deleted queue doesn't make Publish fail.
    boto_client(server, "sqs").delete_queue(QueueUrl=queue)
    assert sns.publish(TopicArn=topic, Message="hello")["MessageId"]


def test_email_subscription_stays_pending(server: HttpServer) -> None:
    sns = boto_client(server, "sns")
    topic, _ = create_topic_with_queue(server, "mail")
    request = {"TopicArn": topic, "Protocol": "email", "Endpoint": "me@example.com"}
    assert sns.subscribe(**request)["SubscriptionArn"] == "pending confirmation"
    arn = sns.subscribe(**request, ReturnSubscriptionArn=True)["SubscriptionArn"]
    assert sns.get_subscription_attributes(SubscriptionArn=arn)["Attributes"]["PendingConfirmation"] == "true"
    queue, mail = sns.list_subscriptions_by_topic(TopicArn=topic)["Subscriptions"]
    assert queue["SubscriptionArn"].startswith(topic)
    assert mail == {**mail, **request, "SubscriptionArn": "PendingConfirmation"}
    attributes = sns.get_topic_attributes(TopicArn=topic)["Attributes"]
    assert (attributes["SubscriptionsPending"], attributes["SubscriptionsConfirmed"]) == ("1", "1")
    assert sns.publish(TopicArn=topic, Message="hello")["MessageId"]
    with pytest.raises(sns.exceptions.InvalidParameterException, match="sends no mail"):
        sns.confirm_subscription(TopicArn=topic, Token="made-up")
    with pytest.raises(sns.exceptions.InvalidParameterException, match="Email address"):
        sns.subscribe(**{**request, "Endpoint": "me"})


def test_s3_handles_concurrent_puts_and_gets(server: HttpServer) -> None:
    s3 = boto_client(server, "s3")
    s3.create_bucket(Bucket="lesson-3", CreateBucketConfiguration={"LocationConstraint": "us-west-2"})

    def put(n: int) -> bytes:
        s3.put_object(Bucket="lesson-3", Key=f"k{n}", Body=str(n).encode())
        return s3.get_object(Bucket="lesson-3", Key=f"k{n}")["Body"].read()

    with ThreadPoolExecutor(16) as pool:
        assert list(pool.map(put, range(60))) == [str(n).encode() for n in range(60)]


def test_operation_missing_in_moto_returns_not_implemented(server: HttpServer) -> None:
    with pytest.raises(ClientError) as caught:
        boto_client(server, "iam").get_organizations_access_report(JobId="a" * 36)
    assert caught.value.response["Error"]["Code"] == "NotImplemented"
    assert caught.value.response["ResponseMetadata"]["HTTPStatusCode"] == 501


def test_s3_request_without_operation_causes_no_server_error() -> None:
    """The request has S3's legacy signature and no bucket. Some versions of moto treat it as ListBuckets."""
    app = stub_application({}, moto_mount.MotoMount())
    status, _, body = call_wsgi(app, "Action=DescribeDBClusters", Authorization="AWS key:signature")
    if status == 200:
        assert b"<ListAllMyBucketsResult" in body
    else:
        assert (status, b"<Code>InvalidAction</Code>" in body) == (400, True), body


def test_request_signed_for_other_region_is_rejected(server: HttpServer) -> None:
    with pytest.raises(ClientError, match="us-west-2") as caught:
        boto_client(server, "kms", region="eu-west-1").list_keys()
    assert caught.value.response["Error"]["Code"] == "InvalidSignatureException"


def html_app(status: str, body: bytes) -> Any:
    def app(_environ: object, start: Any) -> list[bytes]:
        start(status, [("Content-Type", "text/html; charset=utf-8")])
        return [body]

    return app


def test_moto_html_page_or_exception_becomes_aws_error(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    mount = moto_mount.MotoMount()
    app = stub_application({}, mount)
    signed = {
        "Authorization": "AWS4-HMAC-SHA256 Credential=a/b/us-west-2/kms/aws4_request, SignedHeaders=h, Signature=0"
    }
    json_headers = {"Content_Type": "application/x-amz-json-1.1", "X_Amz_Target": "TrentService.X"}
    monkeypatch.setattr(mount, "_load_app", lambda _service: html_app("404 NOT FOUND", b"<html>"))
    status, _, body = call_wsgi(app, "{}", **signed, **json_headers)
    assert (status, json.loads(body)["__type"]) == (400, "UnknownOperationException")

    def crashing_app(_environ: object, _start: Any) -> list[bytes]:
        raise KeyError("a mistake of moto's")

    monkeypatch.setattr(mount, "_load_app", lambda _service: crashing_app)
    with caplog.at_level(logging.ERROR):
        status, _, body = call_wsgi(app, "{}", **signed, **json_headers)
    assert (status, json.loads(body)["__type"]) == (500, "InternalFailure")
    assert caplog.records

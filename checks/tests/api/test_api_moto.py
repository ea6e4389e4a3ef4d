"""The services that are moto's, behind the region's own port, through boto3."""

from __future__ import annotations

import io
import json
import logging
import time
import urllib.request
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from concurrent.futures import TimeoutError as FutureTimeout
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest
from botocore.exceptions import ClientError, ReadTimeoutError

from aurora_lab.emulator.controlplane.api.server import HttpServer
from aurora_lab.emulator.controlplane.moto import mount as moto_mount
from aurora_lab.emulator.controlplane.moto.mount import create_wsgi_app
from support.api.stub_server import boto_client, call_wsgi, serve_providers


@pytest.fixture(scope="module")
def server() -> Iterator[HttpServer]:
    with serve_providers({}) as running:
        yield running


def test_sts(server: HttpServer) -> None:
    assert boto_client(server, "sts").get_caller_identity()["Account"] == "123456789012"
    assert boto_client(server, "sts", region="us-east-1").get_caller_identity()["Account"] == "123456789012"


def test_s3_keys_and_uploads(server: HttpServer) -> None:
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


def test_s3_multipart_and_presigned(server: HttpServer) -> None:
    s3 = boto_client(server, "s3")
    s3.create_bucket(Bucket="lesson-2", CreateBucketConfiguration={"LocationConstraint": "us-west-2"})
    data = b"x" * (9 << 20)
    s3.upload_fileobj(io.BytesIO(data), "lesson-2", "parts")  # above 8 MB boto3 uploads in parts
    assert s3.head_object(Bucket="lesson-2", Key="parts")["ContentLength"] == len(data)
    s3.put_object(Bucket="lesson-2", Key="a b", Body=b"shared")
    for signature in ("s3", "s3v4"):
        client = boto_client(server, "s3", signature_version=signature)
        address = client.generate_presigned_url("get_object", Params={"Bucket": "lesson-2", "Key": "a b"})
        with urllib.request.urlopen(address, timeout=10) as answer:
            assert answer.read() == b"shared"


def test_kms(server: HttpServer) -> None:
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


def test_iam(server: HttpServer) -> None:
    iam = boto_client(server, "iam")
    policy = {"Version": "2012-10-17", "Statement": []}
    role = iam.create_role(RoleName="monitoring", AssumeRolePolicyDocument=json.dumps(policy))["Role"]
    assert role["Arn"] == "arn:aws:iam::123456789012:role/monitoring"
    assert iam.get_role(RoleName="monitoring")["Role"]["RoleName"] == "monitoring"
    with pytest.raises(iam.exceptions.NoSuchEntityException):
        iam.get_role(RoleName="none")


def test_cloudwatch(server: HttpServer) -> None:
    cloudwatch = boto_client(server, "cloudwatch")
    now = datetime.now(UTC).replace(microsecond=0)
    data: list[dict[str, Any]] = [
        {
            "MetricName": "Load",
            "Timestamp": now,
            "Value": float(n),
            "Dimensions": [{"Name": "N", "Value": "x" * 200}],
        }
        for n in range(100)
    ]
    cloudwatch.put_metric_data(Namespace="Lesson", MetricData=data)  # long enough for boto3 to compress it
    found = cloudwatch.get_metric_statistics(
        Namespace="Lesson",
        MetricName="Load",
        Dimensions=data[0]["Dimensions"],
        StartTime=now - timedelta(minutes=5),
        EndTime=now + timedelta(minutes=5),
        Period=60,
        Statistics=["Average", "SampleCount"],
    )["Datapoints"]
    assert sum(point["SampleCount"] for point in found) == 100


@pytest.mark.parametrize(("period", "taken"), [(1, True), (20, True), (45, False), (90, False), (300, True)])
def test_cloudwatch_takes_the_periods_that_aws_takes(server: HttpServer, period: int, taken: bool) -> None:
    cloudwatch, now = boto_client(server, "cloudwatch"), datetime.now(UTC)
    metric = {"Namespace": "Lesson", "MetricName": "Load"}
    times = {"StartTime": now - timedelta(minutes=5), "EndTime": now}
    query = {"Id": "load", "MetricStat": {"Metric": metric, "Period": period, "Stat": "Sum"}}
    alarm = {
        "AlarmName": "a",
        "EvaluationPeriods": 1,
        "ComparisonOperator": "LessThanThreshold",
        "Threshold": 1,
    }
    for action, asked, code in (
        (
            cloudwatch.get_metric_statistics,
            {**metric, **times, "Period": period, "Statistics": ["Sum"]},
            "InvalidParameterValue",
        ),
        (cloudwatch.get_metric_data, {**times, "MetricDataQueries": [query]}, "ValidationError"),
        # An alarm looks every ten seconds at most.
        (
            cloudwatch.put_metric_alarm,
            {**metric, **alarm, "Statistic": "Sum", "Period": 10 if period == 1 else period},
            "ValidationError",
        ),
    ):
        if taken:
            action(**asked)
            cloudwatch.delete_alarms(AlarmNames=["a"])
            continue
        with pytest.raises(ClientError, match="or a multiple of 60") as refused:
            action(**asked)
        assert refused.value.response["Error"]["Code"] == code


@pytest.mark.parametrize(
    ("statistic", "code"),
    [("p99", "NotImplemented"), ("TM(10%:90%)", "NotImplemented"), ("Median", "ValidationError")],
)
def test_cloudwatch_says_which_statistics_it_lacks(server: HttpServer, statistic: str, code: str) -> None:
    cloudwatch, now = boto_client(server, "cloudwatch"), datetime.now(UTC)
    metric = {"Namespace": "Lesson", "MetricName": "Load"}
    cloudwatch.put_metric_data(Namespace="Lesson", MetricData=[{"MetricName": "Load", "Value": 1.0}])
    query = {"Id": "a", "MetricStat": {"Metric": metric, "Period": 60, "Stat": statistic}}
    times = {"StartTime": now - timedelta(minutes=5), "EndTime": now + timedelta(minutes=5)}
    with pytest.raises(ClientError) as refused:
        cloudwatch.get_metric_data(MetricDataQueries=[query], **times)
    assert refused.value.response["Error"]["Code"] == code


@pytest.mark.parametrize("expression", ["load * 2", 'SELECT AVG(Load) FROM "Lesson"'])
def test_cloudwatch_refuses_the_expressions_that_it_lacks(server: HttpServer, expression: str) -> None:
    cloudwatch, now = boto_client(server, "cloudwatch"), datetime.now(UTC)
    times = {"StartTime": now - timedelta(minutes=5), "EndTime": now + timedelta(minutes=5)}
    cloudwatch.put_metric_data(Namespace="Lesson", MetricData=[{"MetricName": "Load", "Value": 1.0}])
    metric = {"Metric": {"Namespace": "Lesson", "MetricName": "Load"}, "Period": 60, "Stat": "Sum"}
    queries = [{"Id": "load", "MetricStat": metric}, {"Id": "same", "Expression": "load"}]
    first, second = cloudwatch.get_metric_data(MetricDataQueries=queries, **times)["MetricDataResults"]
    assert first["Values"] == second["Values"] != []
    queries[1]["Expression"] = expression
    with pytest.raises(ClientError) as refused:
        cloudwatch.get_metric_data(MetricDataQueries=queries, **times)
    assert refused.value.response["Error"]["Code"] == "NotImplemented"


@pytest.mark.parametrize(
    ("asked", "code"),
    [
        ({"Period": 60, "Statistics": ["Sum"], "days": 2}, "InvalidParameterCombination"),
        ({"Period": 300, "Statistics": ["Sum"], "days": 2}, ""),
        ({"Period": 1, "Statistics": ["Sum"], "days": 1}, ""),
        ({"Period": 60, "ExtendedStatistics": ["p90"], "days": 1}, "NotImplemented"),
    ],
)
def test_cloudwatch_has_statistics_of_a_limited_time(
    server: HttpServer, asked: dict[str, Any], code: str
) -> None:
    now = datetime.now(UTC)
    about = {"Namespace": "Lesson", "MetricName": "Load", "EndTime": now}
    asked = {**asked, **about, "StartTime": now - timedelta(days=asked["days"])}
    del asked["days"]
    try:
        boto_client(server, "cloudwatch").get_metric_statistics(**asked)
        found = ""
    except ClientError as error:
        found = error.response["Error"]["Code"]
    assert found == code


def test_secretsmanager(server: HttpServer) -> None:
    secrets = boto_client(server, "secretsmanager")
    secrets.create_secret(Name="lesson/password", SecretString="s3cret")
    assert secrets.get_secret_value(SecretId="lesson/password")["SecretString"] == "s3cret"
    with pytest.raises(secrets.exceptions.ResourceNotFoundException):
        secrets.get_secret_value(SecretId="none")


def test_logs(server: HttpServer) -> None:
    logs = boto_client(server, "logs")
    logs.create_log_group(logGroupName="/aws/rds/cluster/c/postgresql")
    assert logs.describe_log_groups()["logGroups"][0]["logGroupName"] == "/aws/rds/cluster/c/postgresql"


def subscribed(server: HttpServer, name: str) -> tuple[str, str]:
    """A topic, and the address of a queue that has subscribed to it."""
    sqs, sns = boto_client(server, "sqs"), boto_client(server, "sns")
    queue = sqs.create_queue(QueueName=name)["QueueUrl"]
    asked = sqs.get_queue_attributes(QueueUrl=queue, AttributeNames=["QueueArn"])
    topic = sns.create_topic(Name=name)["TopicArn"]
    sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=asked["Attributes"]["QueueArn"])
    return topic, queue


def test_a_long_poll_holds_nobody_up_and_hears_at_once() -> None:
    # What waits belongs to the newest server of a process.
    with serve_providers({}) as server, ThreadPoolExecutor(1) as pool:
        topic, queue = subscribed(server, "long-poll")
        begun = time.monotonic()
        answer = pool.submit(boto_client(server, "sqs").receive_message, QueueUrl=queue, WaitTimeSeconds=20)
        with pytest.raises(FutureTimeout):
            answer.result(timeout=0.5)
        boto_client(server, "sns").publish(TopicArn=topic, Message="hello")
        (message,) = answer.result(timeout=10)["Messages"]
        assert json.loads(message["Body"])["Message"] == "hello"
        assert time.monotonic() - begun < 10
        # It is over when its time is, and nothing has come.
        begun = time.monotonic()
        assert "Messages" not in boto_client(server, "sqs").receive_message(QueueUrl=queue, WaitTimeSeconds=1)
        assert 1 <= time.monotonic() - begun < 10


def test_who_has_gone_takes_no_message() -> None:
    with serve_providers({}) as server:
        topic, queue = subscribed(server, "gone")
        impatient = boto_client(server, "sqs", read_timeout=0.5)
        for _ in range(3):
            with pytest.raises(ReadTimeoutError):
                impatient.receive_message(QueueUrl=queue, WaitTimeSeconds=20)
        boto_client(server, "sns").publish(TopicArn=topic, Message="hello")
        (message,) = boto_client(server, "sqs").receive_message(QueueUrl=queue, WaitTimeSeconds=5)["Messages"]
        assert json.loads(message["Body"])["Message"] == "hello"


def test_a_long_poll_ends_with_the_region() -> None:
    with serve_providers({}) as server, ThreadPoolExecutor(1) as pool:
        _, queue = subscribed(server, "end")
        answer = pool.submit(boto_client(server, "sqs").receive_message, QueueUrl=queue, WaitTimeSeconds=20)
        with pytest.raises(FutureTimeout):
            answer.result(timeout=0.5)
        server.close()
        assert "Messages" not in answer.result(timeout=5)


def test_sns_delivers_what_it_takes(server: HttpServer) -> None:
    sns = boto_client(server, "sns")
    topic, queue = subscribed(server, "takes")
    for refused in (
        lambda: sns.subscribe(TopicArn=topic, Protocol="email", Endpoint="me@example.com"),
        lambda: sns.publish(PhoneNumber="+15550100", Message="hello"),
    ):
        with pytest.raises(ClientError) as caught:
            refused()
        assert caught.value.response["Error"]["Code"] == "NotImplemented"
    # A queue that is gone takes nothing from the others.
    boto_client(server, "sqs").delete_queue(QueueUrl=queue)
    assert sns.publish(TopicArn=topic, Message="hello")["MessageId"]


def test_from_many_threads(server: HttpServer) -> None:
    s3 = boto_client(server, "s3")
    s3.create_bucket(Bucket="lesson-3", CreateBucketConfiguration={"LocationConstraint": "us-west-2"})

    def put(n: int) -> bytes:
        s3.put_object(Bucket="lesson-3", Key=f"k{n}", Body=str(n).encode())
        return s3.get_object(Bucket="lesson-3", Key=f"k{n}")["Body"].read()

    with ThreadPoolExecutor(16) as pool:
        assert list(pool.map(put, range(60))) == [str(n).encode() for n in range(60)]


def test_what_moto_lacks_is_an_aws_error(server: HttpServer) -> None:
    with pytest.raises(ClientError) as caught:
        boto_client(server, "iam").get_organizations_access_report(JobId="a" * 36)
    assert caught.value.response["Error"]["Code"] == "NotImplemented"
    assert caught.value.response["ResponseMetadata"]["HTTPStatusCode"] == 501


def test_a_request_that_is_no_operation_is_no_failure_of_the_region() -> None:
    """Signed as S3's oldest clients did, and for no bucket: some versions of moto list the buckets then."""
    app = create_wsgi_app({}, moto_mount.MotoMount())
    status, _, body = call_wsgi(app, "Action=DescribeDBClusters", Authorization="AWS key:signature")
    if status == 200:
        assert b"<ListAllMyBucketsResult" in body
    else:
        assert (status, b"<Code>InvalidAction</Code>" in body) == (400, True), body


def test_the_region_is_checked_here_too(server: HttpServer) -> None:
    with pytest.raises(ClientError, match="us-west-2") as caught:
        boto_client(server, "kms", region="eu-west-1").list_keys()
    assert caught.value.response["Error"]["Code"] == "InvalidSignatureException"


def _answering(status: str, body: bytes) -> Any:
    def app(_environ: object, start: Any) -> list[bytes]:
        start(status, [("Content-Type", "text/html; charset=utf-8")])
        return [body]

    return app


def test_a_page_never_reaches_a_client(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    mount = moto_mount.MotoMount()
    app = create_wsgi_app({}, mount)
    signed = {
        "Authorization": "AWS4-HMAC-SHA256 Credential=a/b/us-west-2/kms/aws4_request, SignedHeaders=h, Signature=0"
    }
    json_headers = {"Content_Type": "application/x-amz-json-1.1", "X_Amz_Target": "TrentService.X"}
    monkeypatch.setattr(mount, "_load_app", lambda _service: _answering("404 NOT FOUND", b"<html>"))
    status, _, body = call_wsgi(app, "{}", **signed, **json_headers)
    assert (status, json.loads(body)["__type"]) == (400, "UnknownOperationException")

    def broken(_environ: object, _start: Any) -> list[bytes]:
        raise KeyError("a mistake of moto's")

    monkeypatch.setattr(mount, "_load_app", lambda _service: broken)
    with caplog.at_level(logging.ERROR):
        status, _, body = call_wsgi(app, "{}", **signed, **json_headers)
    assert (status, json.loads(body)["__type"]) == (500, "InternalFailure")
    assert caplog.records

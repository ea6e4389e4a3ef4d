"""Tests the API application over HTTP with real clients: boto3 and the AWS CLI."""

import json
import os
import subprocess
import sys
import threading
import time
import urllib.error
import urllib.request
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from botocore.exceptions import ClientError

from aurora_lab.common.timeouts import wait_until
from aurora_lab.emulator.controlplane.api.errors import AwsError, aws_error
from aurora_lab.emulator.controlplane.api.long_polling import WAITER_SLOTS, is_waiter, long_poll
from aurora_lab.emulator.controlplane.api.server import HttpServer
from support.api.stub_server import boto_client, serve_providers
from support.commands import run_command
from support.environment import environment_without

pytestmark = pytest.mark.extended

AWS_CLI = Path(sys.executable).with_name("aws")


class FakeRds:
    """An RDS provider whose clusters are `creating` until `make_available` is called."""

    def __init__(self) -> None:
        self.from_waiter: list[bool] = []
        """For each request, whether a waiter sent it."""
        self.changed = threading.Condition()
        self.available = False

    def describe_db_clusters(self, *, DBClusterIdentifier: str | None = None, **_: object) -> dict[str, Any]:
        self.from_waiter.append(WAITER_SLOTS.get() is not None)
        if DBClusterIdentifier == "gone":
            raise aws_error("DBClusterNotFoundFault", "DBCluster gone not found.")
        long_poll(lambda: self.available, self.changed, 20.0)
        status = "available" if self.available else "creating"
        return {"DBClusters": [{"DBClusterIdentifier": f"c{n}", "Status": status} for n in range(120)]}

    def describe_db_instances(self, **_: object) -> dict[str, Any]:
        raise aws_error("DBInstanceNotFound", "DBInstance i not found.")

    def make_available(self) -> None:
        self.available = True
        with self.changed:
            self.changed.notify_all()


@pytest.fixture
def clusters() -> FakeRds:
    return FakeRds()


@pytest.fixture
def server(clusters: FakeRds) -> Iterator[HttpServer]:
    with serve_providers({"rds": clusters}) as running:
        yield running


def run_aws_cli(server: HttpServer, *arguments: str) -> subprocess.CompletedProcess[str]:
    """Run the AWS CLI as a learner would, pointed at `server` only by environment variables."""
    inherited = environment_without("AWS_")
    environment = inherited | {
        "AWS_ENDPOINT_URL": f"http://127.0.0.1:{server.port}",
        "AWS_ACCESS_KEY_ID": "AURORALABDUMMYKEY",
        "AWS_SECRET_ACCESS_KEY": "dummy",
        "AWS_DEFAULT_REGION": "us-west-2",
        "AWS_CONFIG_FILE": os.devnull,
        "AWS_SHARED_CREDENTIALS_FILE": os.devnull,
        "AWS_MAX_ATTEMPTS": "1",
    }
    return run_command([sys.executable, str(AWS_CLI), *arguments], env=environment)


def test_boto3_raises_modeled_exceptions_for_provider_errors(server: HttpServer) -> None:
    client = boto_client(server, "rds")
    with pytest.raises(client.exceptions.DBClusterNotFoundFault) as caught:
        client.describe_db_clusters(DBClusterIdentifier="gone")
    assert caught.value.response["Error"]["Message"] == "DBCluster gone not found."
    assert caught.value.response["ResponseMetadata"]["HTTPStatusCode"] == 404
    with pytest.raises(client.exceptions.DBInstanceNotFoundFault):
        client.describe_db_instances(DBInstanceIdentifier="i")
    with pytest.raises(ClientError, match=r"\(NotImplemented\).*CreateDBCluster"):
        client.create_db_cluster(DBClusterIdentifier="c", Engine="aurora-postgresql")


def test_aws_cli_prints_errors_and_fetches_all_pages(server: HttpServer, clusters: FakeRds) -> None:
    failed = run_aws_cli(server, "rds", "describe-db-clusters", "--db-cluster-identifier", "gone")
    assert failed.returncode != 0
    assert (
        "(DBClusterNotFoundFault) when calling the DescribeDBClusters operation: DBCluster gone"
        in failed.stderr
    )
    listed = run_aws_cli(
        server, "rds", "describe-db-clusters", "--query", "length(DBClusters)", "--output", "json"
    )
    assert json.loads(listed.stdout) == 120, listed.stderr
    assert len(clusters.from_waiter) == 3
    assert not any(clusters.from_waiter)


def test_boto3_waiter_is_long_polled_until_cluster_is_available(
    server: HttpServer, clusters: FakeRds
) -> None:
    threading.Timer(0.3, clusters.make_available).start()
    started = time.monotonic()
    boto_client(server, "rds").get_waiter("db_cluster_available").wait(DBClusterIdentifier="c0")
    # Without long polling, the waiter would retry after 30 s.
    assert time.monotonic() - started < 15
    assert len(clusters.from_waiter) >= 1
    assert all(clusters.from_waiter)


def test_aws_cli_waiter_is_long_polled_until_cluster_is_available(
    server: HttpServer, clusters: FakeRds
) -> None:
    asked_at = []

    def make_available_after_first_request() -> None:
        wait_until(lambda: clusters.from_waiter, 50.0)
        asked_at.append(time.monotonic())
        clusters.make_available()

    threading.Thread(target=make_available_after_first_request, daemon=True).start()
    result = run_aws_cli(server, "rds", "wait", "db-cluster-available", "--db-cluster-identifier", "c0")
    assert result.returncode == 0, result.stderr
    assert time.monotonic() - asked_at[0] < 28, "the waiter has slept until its second request"
    assert clusters.from_waiter
    assert all(clusters.from_waiter)


def test_plain_describe_call_returns_current_status_without_long_poll(
    server: HttpServer, clusters: FakeRds
) -> None:
    response = boto_client(server, "rds").describe_db_clusters()
    assert response["DBClusters"][0]["Status"] == "creating"
    assert not clusters.from_waiter[0]


def test_deleted_waiter_succeeds_for_missing_instance(server: HttpServer) -> None:
    boto_client(server, "rds").get_waiter("db_instance_deleted").wait(DBInstanceIdentifier="i")


@pytest.mark.parametrize(
    ("agent", "expected"),
    [
        ("Boto3/1.44.5 md/Botocore#1.44.5 ua/2.1 m/b,D,B,Z cfg/retry-mode#legacy Botocore/1.44.5", True),
        ("Boto3/1.44.5 md/Botocore#1.44.5 ua/2.1 m/B cfg/retry-mode#legacy", True),
        ("Boto3/1.44.5 md/Botocore#1.44.5 ua/2.1 m/b,D,AB,BA cfg/retry-mode#legacy", False),
        ("Boto3/1.44.5 md/Botocore#1.44.5 md/B ua/2.1", False),
        ("aws-cli/1.46.3 xm/B", False),
        ("APN/1.0 Ansible/2.22.1 amazon.aws/10.1.2", True),
        ("", False),
    ],
)
def test_is_waiter_recognizes_waiters_by_user_agent(agent: str, expected: bool) -> None:
    assert is_waiter(agent) is expected


def test_presigned_urls_are_dispatched_to_their_operation(server: HttpServer) -> None:
    client = boto_client(server, "rds")
    url = client.generate_presigned_url("describe_db_clusters", Params={}, HttpMethod="GET")
    with urllib.request.urlopen(url, timeout=10) as response:
        assert b"<DBClusterIdentifier>c0</DBClusterIdentifier>" in response.read()
    unimplemented_url = client.generate_presigned_url(
        "delete_db_cluster", Params={"DBClusterIdentifier": "c"}
    )
    with pytest.raises(urllib.error.HTTPError) as caught:
        urllib.request.urlopen(urllib.request.Request(unimplemented_url, data=b""), timeout=10)
    with caught.value as response:
        assert response.status == 501


@pytest.mark.parametrize(
    ("service", "operation"),
    [
        ("autoscaling", "describe_auto_scaling_groups"),
        ("dynamodb", "list_tables"),
        ("lambda", "list_functions"),
        ("route53", "list_hosted_zones"),
        ("kinesis", "list_streams"),
        ("ses", "list_identities"),
        ("pi", "list_tags_for_resource"),
        ("pricing", "describe_services"),
    ],
)
def test_unsupported_service_returns_not_implemented_in_its_protocol(
    server: HttpServer, service: str, operation: str
) -> None:
    arguments = {"ServiceType": "RDS", "ResourceARN": "arn:aws:pi:us-west-2:1:x"} if service == "pi" else {}
    with pytest.raises(ClientError) as caught:
        getattr(boto_client(server, service), operation)(**arguments)
    error = caught.value.response
    assert error["Error"]["Code"] == "NotImplemented"
    assert service in error["Error"]["Message"]
    assert error["ResponseMetadata"]["HTTPStatusCode"] == 501


def test_unmodeled_error_reaches_boto3_with_code_message_and_status() -> None:
    class Rds:
        def describe_events(self) -> dict[str, Any]:
            raise AwsError("Custom", "Déjà vu <&>", 409)

    with serve_providers({"rds": Rds()}) as server, pytest.raises(ClientError, match="Déjà vu <&>") as caught:
        boto_client(server, "rds").describe_events()
    assert caught.value.response["Error"]["Code"] == "Custom"
    assert caught.value.response["ResponseMetadata"]["HTTPStatusCode"] == 409

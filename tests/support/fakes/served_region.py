"""A fake region behind a real HTTP port, so that boto3 can call RDS and moto's services without PostgreSQL."""

import importlib
import json
import sys
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager
from functools import cached_property
from pathlib import Path
from typing import Any

from aurora_lab.emulator.controlplane.api.server import HttpServer, start_http_server
from aurora_lab.emulator.controlplane.interfaces import HttpApplications
from support.api.stub_server import boto_client
from support.fakes.region import FakeRegion, start_fake_region

MOTO_SERVICES = ("sqs", "sns", "events", "secretsmanager")
"""moto keeps their state in memory for the whole process, so only one served region can run at a time."""


class ServedRegion:
    """A fake region, its HTTP server, and boto3 clients for it."""

    def __init__(self, region: FakeRegion, server: HttpServer) -> None:
        self.region, self.server = region, server

    def boto_client(self, service: str, region: str = "us-west-2") -> Any:
        return boto_client(self.server, service, region)

    @cached_property
    def rds(self) -> Any:
        return self.boto_client("rds")

    def create_queue(self, name: str) -> tuple[str, str]:
        """Create an SQS queue, and return its URL and ARN."""
        sqs = self.boto_client("sqs")
        url = sqs.create_queue(QueueName=name)["QueueUrl"]
        response = sqs.get_queue_attributes(QueueUrl=url, AttributeNames=["QueueArn"])
        return url, response["Attributes"]["QueueArn"]

    def create_subscribed_topic(self, name: str) -> tuple[str, str]:
        """Create an SNS topic with a subscribed queue. Return the topic's ARN and the queue's URL."""
        sns = self.boto_client("sns")
        topic: str = sns.create_topic(Name=name)["TopicArn"]
        url, queue_arn = self.create_queue(name)
        sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=queue_arn)
        return topic, url

    def receive_messages(self, queue_url: str, count: int = 1) -> list[dict[str, Any]]:
        """Wait for at least `count` messages, delete them from the queue, and return their bodies."""
        sqs, bodies = self.boto_client("sqs"), []
        while len(bodies) < count:
            response = sqs.receive_message(QueueUrl=queue_url, WaitTimeSeconds=10, MaxNumberOfMessages=10)
            assert response.get("Messages"), f"no further message arrived; received so far: {bodies}"
            for message in response["Messages"]:
                bodies.append(json.loads(message["Body"]))
                sqs.delete_message(QueueUrl=queue_url, ReceiptHandle=message["ReceiptHandle"])
        return bodies


@contextmanager
def start_served_region(
    folder: Path, start_region: Callable[[Path], AbstractContextManager[FakeRegion]] = start_fake_region
) -> Iterator[ServedRegion]:
    """Serve a fake region in `folder`. moto's state is reset, as in a new process."""
    get_backend = importlib.import_module("moto.backends").get_backend
    with start_region(folder) as region:
        for service in MOTO_SERVICES:
            for _, _, backend in get_backend(service).iter_backends():
                backend.reset()
        _forget_persisted_services()
        server = start_http_server(HttpApplications(region, "fake", lambda: "", lambda: None).app)
        try:
            yield ServedRegion(region, server)
        finally:
            server.close()


def _forget_persisted_services() -> None:
    """Drop the backends in all Regions, without importing a service that no test has used."""
    for service in ("ec2", "iam", "kms", "logs", "s3"):
        if f"moto.{service}.models" in sys.modules:
            backends = importlib.import_module("moto.backends").get_backend(service)
            if service == "s3":
                for _, _, backend in backends.iter_backends():
                    backend.reset()
            backends.clear()


class RestartableRegion:
    """A `ServedRegion` that a test can restart, to compare what it answers before and after."""

    def __init__(self, folder: Path) -> None:
        self._folder, self._stack = folder, ExitStack()
        self._start()

    def _start(self) -> None:
        self.served = self._stack.enter_context(start_served_region(self._folder))
        self.region = self.served.region
        self._clients: dict[tuple[str, str], Any] = {}

    def client(self, service: str, region: str = "us-west-2") -> Any:
        if (service, region) not in self._clients:
            self._clients[service, region] = self.served.boto_client(service, region)
        return self._clients[service, region]

    def close(self) -> None:
        self._stack.close()

    def restart(self) -> None:
        """Start again with empty backends. Nothing is saved on the way out, so this is like a kill."""
        self.close()
        self._start()

    def assert_survives_restart(self, describe: Callable[[], Any]) -> None:
        before = _without_metadata(describe())
        self.restart()
        after = _without_metadata(describe())
        assert after == before, next(
            (f"{old} != {new}" for old, new in zip(before, after, strict=True) if old != new)
        )


def _without_metadata(responses: list[dict[str, Any]]) -> list[dict[str, Any]]:
    return [{name: value for name, value in item.items() if name != "ResponseMetadata"} for item in responses]

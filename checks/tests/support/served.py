"""A region on paper behind a real HTTP port: boto3 reaches what moto has beside RDS, without a PostgreSQL server."""

from __future__ import annotations

import importlib
import json
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cached_property
from pathlib import Path
from typing import Any

from aurora_lab.emulator.controlplane.api.server import HttpServer, start_http_server
from aurora_lab.emulator.controlplane.interfaces import HttpApplications
from support.paper import PaperRegion, paper_region
from support.stub_region import boto

KEPT_BY_MOTO = ("sqs", "sns", "events", "logs", "cloudwatch", "secretsmanager")
"""What a region's process forgets at its end. All regions of this process have it in common: one at a time."""


class Served:
    """A region, and clients of its port."""

    def __init__(self, region: PaperRegion, server: HttpServer) -> None:
        self.region, self.server = region, server

    def boto(self, service: str) -> Any:
        return boto(self.server, service)

    @cached_property
    def rds(self) -> Any:
        return self.boto("rds")

    def queue(self, name: str) -> tuple[str, str]:
        """The address and the ARN of a new queue."""
        sqs = self.boto("sqs")
        address = sqs.create_queue(QueueName=name)["QueueUrl"]
        asked = sqs.get_queue_attributes(QueueUrl=address, AttributeNames=["QueueArn"])
        return address, asked["Attributes"]["QueueArn"]

    def topic(self, name: str) -> tuple[str, str]:
        """The ARN of a new topic, and the address of a queue that has subscribed to it."""
        sns = self.boto("sns")
        topic: str = sns.create_topic(Name=name)["TopicArn"]
        address, queue = self.queue(name)
        sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=queue)
        return topic, address

    def heard(self, queue: str, count: int = 1) -> list[dict[str, Any]]:
        """The bodies of the next messages in a queue, at least so many; each is waited for."""
        sqs, found = self.boto("sqs"), []
        while len(found) < count:
            answer = sqs.receive_message(QueueUrl=queue, WaitTimeSeconds=10, MaxNumberOfMessages=10)
            assert answer.get("Messages"), f"nothing more came; before: {found}"
            for message in answer["Messages"]:
                found.append(json.loads(message["Body"]))
                sqs.delete_message(QueueUrl=queue, ReceiptHandle=message["ReceiptHandle"])
        return found


@contextmanager
def served_region(folder: Path) -> Iterator[Served]:
    """A region on `folder`, as a new process finds it."""
    backends = importlib.import_module("moto.backends").get_backend
    with paper_region(folder) as region:
        for service in KEPT_BY_MOTO:
            backends(service)[region.account][region.name].reset()
        server = start_http_server(HttpApplications(region, "on paper", lambda: "", lambda: None).app)
        try:
            yield Served(region, server)
        finally:
            server.close()

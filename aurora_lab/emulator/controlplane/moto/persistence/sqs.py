"""Stores SQS queues, but not their messages."""

from __future__ import annotations

from typing import Any, Final

from moto.sqs import models

from aurora_lab.emulator.controlplane.moto.persistence.fields import (
    read_open_fields,
    write_open_fields,
)
from aurora_lab.emulator.controlplane.moto.persistence.records import (
    Persister,
    RecordPersister,
    RecordType,
)
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind


def open_persister(region: RegionState, backend: Any, _app: Any) -> Persister:
    persister = RecordPersister(region, backend, (QUEUE,))
    # A dead-letter queue may be newer than its source.
    for queue in backend.queues.values():
        if policy := getattr(queue, "redrive_policy", None):
            queue.dead_letter_queue = backend.queues.get(
                policy.get("deadLetterTargetArn", "").rpartition(":")[2]
            )
    return persister


def _dump_queue(_backend: Any, queue: Any) -> Document:
    return {name: value for name, value in read_open_fields(queue).items() if name != "dead_letter_queue"}


def _load_queue(backend: Any, record: Document) -> None:
    queue = models.Queue(record["_name"], backend.region_name, backend.account_id)
    write_open_fields(queue, record)
    backend.queues[record["_name"]] = queue


QUEUE: Final = RecordType(Kind("SqsQueue"), ("_name",), lambda sqs: sqs.queues, _dump_queue, _load_queue)

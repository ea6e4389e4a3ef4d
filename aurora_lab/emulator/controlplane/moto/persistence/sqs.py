"""Stores SQS queues and their messages."""

import time
from typing import Any, Final

import cbor2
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
    persister = RecordPersister(region, backend, (QUEUE, MESSAGE))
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


def _collect_messages(backend: Any, attribute: str = "_messages") -> Document:
    return {
        f"{name}/{message.id}": (name, message)
        for name, queue in backend.queues.items()
        for message in getattr(queue, attribute)
    }


def _dump_message(_backend: Any, item: tuple[str, Any]) -> Document:
    name, message = item
    return {
        **read_open_fields(message),
        "Id": f"{name}/{message.id}",
        "message_attributes": cbor2.dumps(message.message_attributes).hex(),  # Values may be binary.
    }


def _load_message(backend: Any, record: Document) -> None:
    queue = backend.queues[record["Id"].partition("/")[0]]
    message = models.Message(record["id"], record["body"])
    write_open_fields(message, record)
    message.message_attributes = cbor2.loads(bytes.fromhex(record["message_attributes"]))
    if time.time() < record["sent_timestamp"] / 1000 + queue.message_retention_period:
        queue._messages.append(message)
        if not message.visible:
            queue.pending_messages.add(message)


MESSAGE: Final = RecordType(
    Kind("SqsMessage"),
    ("Id", "receipt_handle"),
    _collect_messages,
    _dump_message,
    _load_message,
    changing=lambda sqs: _collect_messages(sqs, "pending_messages"),
)
QUEUE: Final = RecordType(Kind("SqsQueue"), ("_name",), lambda sqs: sqs.queues, _dump_queue, _load_queue)

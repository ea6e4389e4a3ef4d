"""Persists moto's SNS, SQS and EventBridge resources in the state file, because moto keeps them only in memory.

Queued messages are still lost when the region stops.
"""

from __future__ import annotations

import json
import logging
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import Any, Final

from aurora_lab.emulator.controlplane.notifications.publisher import EventPublisher
from aurora_lab.emulator.controlplane.notifications.subscriptions import EVENT_RULE, SNS_TOPIC
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind, Store

log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class MotoPersister:
    """Copies one kind of resource from moto to the state file, and back."""

    kind: Kind[Document]
    dump: Callable[[Any], Mapping[str, Document]]
    """Returns all of moto's resources of this kind, by id."""
    restore: Callable[[Any, Document], None]
    """Recreates a stored resource in moto."""


def restore_moto_resources(persisters: tuple[MotoPersister, ...], region: RegionState, backend: Any) -> None:
    """Restore the resources of the region's previous run, unless this backend has them already."""
    if "persisted" in vars(backend):
        return
    persisted = {}
    for persister in persisters:
        for item in region.store.all(persister.kind):
            try:
                persister.restore(backend, item)
            except Exception:
                # The resource stays in the state file, and the others are restored.
                log.exception("could not restore this %s in moto: %s", persister.kind, item)
        persisted[persister.kind] = dict(persister.dump(backend))
    backend.persisted = persisted


def persist_moto_resources(persisters: tuple[MotoPersister, ...], region: RegionState, backend: Any) -> None:
    """Write the backend's changed resources to the state file. Runs after each request."""
    for persister in persisters:
        before, after = backend.persisted[persister.kind], dict(persister.dump(backend))
        if after != before:
            store_document_changes(region.store, persister.kind, before, after)
            backend.persisted[persister.kind] = after
            region.component(EventPublisher).wake()


def store_document_changes(
    store: Store, kind: Kind[Document], before: Mapping[str, Document], after: Mapping[str, Document]
) -> None:
    """Apply the difference between `before` and `after`, both by id, to the stored documents of a kind."""
    with store.transaction():
        for name in before.keys() - after.keys():
            store.delete(kind, name)
        for name, document in after.items():
            if before.get(name) != document:
                store.put(kind, name, document)


def json_attributes(model: Any) -> Document:
    """Return the attributes of a moto object that are JSON scalars or objects."""
    attributes: Document = {}
    for name, value in vars(model).items():
        if isinstance(value, dict):
            with suppress(TypeError):
                attributes[name] = json.loads(json.dumps(value))  # Copy it, because moto mutates its own.
        elif value is None or isinstance(value, str | int | float):
            attributes[name] = value
    return attributes


def _restore_queue(backend: Any, document: Document) -> None:
    queue = backend.create_queue(document["_name"])
    vars(queue).update(document)
    for source_queue in backend.queues.values():
        if source_queue.redrive_policy:
            target = source_queue.redrive_policy["deadLetterTargetArn"].rpartition(":")[2]
            source_queue.dead_letter_queue = backend.queues.get(target)


def _restore_topic(backend: Any, document: Document) -> None:
    vars(backend.create_topic(document["name"])).update(document)


def _dump_subscriptions(backend: Any) -> Mapping[str, Document]:
    return {
        arn: {**json_attributes(item), "topic": item.topic.arn} for arn, item in backend.subscriptions.items()
    }


def _restore_subscription(backend: Any, document: Document) -> None:
    subscription = backend.subscribe(document["topic"], document["endpoint"], document["protocol"])
    backend.subscriptions[document["arn"]] = backend.subscriptions.pop(subscription.arn)
    subscription.arn, subscription.attributes = document["arn"], document["attributes"]
    if policy := subscription.attributes.get("FilterPolicy"):
        backend.set_subscription_attributes(subscription.arn, "FilterPolicy", policy)


def _dump_buses(backend: Any) -> Mapping[str, Document]:
    return {name: {"name": name} for name in backend.event_buses if name != "default"}


def _restore_bus(backend: Any, document: Document) -> None:
    backend.create_event_bus(document["name"])


def _dump_rules(backend: Any) -> Mapping[str, Document]:
    return {
        rule.arn: {
            **json_attributes(rule),
            "pattern": rule.event_pattern.dump(),
            "targets": json.loads(json.dumps(rule.targets)),
            "tags": backend.tagger.get_tag_dict_for_resource(rule.arn),
        }
        for bus in backend.event_buses.values()
        for rule in bus.rules.values()
    }


def _restore_rule(backend: Any, document: Document) -> None:
    rule = backend.put_rule(
        document["name"],
        event_bus_arn=document["event_bus_name"],
        event_pattern=document["pattern"],
        tags=[{"Key": key, "Value": value} for key, value in document["tags"].items()],
    )
    attributes = {name: value for name, value in document.items() if name not in ("pattern", "tags")}
    vars(rule).update(attributes)


SQS_PERSISTERS: Final = (
    MotoPersister(
        Kind("SqsQueue"),
        lambda sqs: {name: json_attributes(item) for name, item in sqs.queues.items()},
        _restore_queue,
    ),
)
SNS_PERSISTERS: Final = (
    MotoPersister(
        SNS_TOPIC,
        lambda sns: {arn: json_attributes(item) for arn, item in sns.topics.items()},
        _restore_topic,
    ),
    MotoPersister(Kind("SnsSubscription"), _dump_subscriptions, _restore_subscription),
)
EVENTBRIDGE_PERSISTERS: Final = (
    MotoPersister(Kind("EventBus"), _dump_buses, _restore_bus),
    MotoPersister(EVENT_RULE, _dump_rules, _restore_rule),
)
restore_queues, persist_queues = (
    partial(restore_moto_resources, SQS_PERSISTERS),
    partial(persist_moto_resources, SQS_PERSISTERS),
)
restore_topics, persist_topics = (
    partial(restore_moto_resources, SNS_PERSISTERS),
    partial(persist_moto_resources, SNS_PERSISTERS),
)
restore_rules, persist_rules = (
    partial(restore_moto_resources, EVENTBRIDGE_PERSISTERS),
    partial(persist_moto_resources, EVENTBRIDGE_PERSISTERS),
)

"""Stores SNS topics and their subscriptions."""

import json
from typing import Any, Final

from moto.sns import models
from moto.sns.utils import FilterPolicyMatcher

from aurora_lab.emulator.controlplane.moto.persistence.fields import (
    read_fields,
    read_open_fields,
    write_fields,
    write_open_fields,
)
from aurora_lab.emulator.controlplane.moto.persistence.other_resources import with_other_resources
from aurora_lab.emulator.controlplane.moto.persistence.records import (
    Persister,
    RecordPersister,
    RecordType,
)
from aurora_lab.emulator.controlplane.moto.sns_patches import patch_subscription
from aurora_lab.emulator.controlplane.notifications.subscriptions import SNS_TOPIC
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind

SUBSCRIPTION_FIELDS: Final = {
    name: name for name in ("arn", "endpoint", "protocol", "attributes", "confirmed")
}


def open_persister(region: RegionState, backend: Any, _app: Any) -> Persister:
    return RecordPersister(region, backend, RECORD_TYPES)


def _load_topic(backend: Any, record: Document) -> None:
    topic = models.Topic(record["name"], backend)
    write_open_fields(topic, record)
    backend.topics[topic.arn] = topic


def _dump_subscription(_backend: Any, subscription: Any) -> Document:
    return {**read_fields(subscription, SUBSCRIPTION_FIELDS), "topic": subscription.topic.arn}


def _load_subscription(backend: Any, record: Document) -> None:
    # `subscribe` would validate the queue and the filter, which may have changed since they were accepted.
    topic = backend.topics[record["topic"]]
    subscription: Any = models.Subscription(backend.account_id, topic, record["endpoint"], record["protocol"])
    write_fields(subscription, record, SUBSCRIPTION_FIELDS)
    if policy := subscription.attributes.get("FilterPolicy"):
        subscription._filter_policy = json.loads(policy)
        scope = subscription.attributes.get("FilterPolicyScope")
        subscription._filter_policy_matcher = FilterPolicyMatcher(subscription._filter_policy, scope)
    patch_subscription(subscription)
    backend.subscriptions[subscription.arn] = subscription


RECORD_TYPES: Final = with_other_resources(
    (
        RecordType(
            SNS_TOPIC, ("arn",), lambda sns: sns.topics, lambda _, topic: read_open_fields(topic), _load_topic
        ),
        RecordType(
            Kind("SnsSubscription"),
            ("arn",),
            lambda sns: sns.subscriptions,
            _dump_subscription,
            _load_subscription,
        ),
    ),
    Kind("sns:Other"),
    "applications platform_endpoints sms_attributes",
    shared="",
)

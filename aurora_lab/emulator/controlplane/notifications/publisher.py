"""The thread that reads the event log and publishes events to moto's SNS and EventBridge.

An event is queued for the topic of each matching subscription and, if any rule exists, for EventBridge. A queued
message is dropped if its topic no longer exists.

The actions that change a subscription read the log first, so that events from before the change are sent according to
the subscription's old settings.
"""

import threading
from collections import deque
from collections.abc import Callable
from contextlib import AbstractContextManager
from typing import Any

from aurora_lab.emulator.controlplane.notifications.messages import (
    SnsMessage,
    build_eventbridge_event,
    build_sns_message,
)
from aurora_lab.emulator.controlplane.notifications.subscriptions import (
    EVENT_RULE,
    subscription_matches_event,
)
from aurora_lab.emulator.controlplane.schema.documents import SUBSCRIPTION
from aurora_lab.emulator.controlplane.simple_resources.tags import list_tags, tags_to_dict
from aurora_lab.emulator.controlplane.state.component import ReconcilingComponent
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document
lazy from aurora_lab.emulator.controlplane.notifications.eventbridge import put_on_default_bus

POLL_SECONDS = 0.25
"""The time between two reads of the event log, while there are subscribers."""
MotoOpener = Callable[[str], AbstractContextManager[Any]]
"""Returns a context manager that locks and yields moto's backend for a service name."""


class EventPublisher(ReconcilingComponent):
    """The only thread that publishes to SNS and EventBridge."""

    def __init__(self, region: RegionState) -> None:
        super().__init__(region, "notifications", POLL_SECONDS)
        self.open_moto: MotoOpener | None = None
        """Gives access to moto's services. Messages stay queued until it is set."""
        self._pending: deque[SnsMessage | Document] = deque()
        """Messages for SNS topics, and events for EventBridge's default bus."""
        self._read_lock = threading.Lock()
        self._last_sequence = max((event["sequence"] for event in region.store.last_events(1)), default=0)

    def attach_moto(self, open_moto: MotoOpener) -> None:
        self.open_moto = open_moto
        self.wake()

    def enqueue(self, message: SnsMessage) -> None:
        self._pending.append(message)
        self.wake()

    def enqueue_bus_event(self, event: Document) -> None:
        """Queue an event for EventBridge's default bus, unless there is no rule that could match it."""
        if self.region.store.view(EVENT_RULE):
            self._pending.append(event)
            self.wake()

    def reconcile(self) -> float | None:
        self.collect_new_events()
        while self.open_moto is not None and self._pending:
            message = self._pending.popleft()
            if isinstance(message, SnsMessage):
                _publish_to_sns(self.open_moto, message)
            else:
                with self.open_moto("events") as events:
                    put_on_default_bus(events, message)
        store = self.region.store
        return POLL_SECONDS if any(store.view(SUBSCRIPTION)) or any(store.view(EVENT_RULE)) else None

    def collect_new_events(self) -> None:
        """Queue messages for new entries of the event log. Calling this inside a transaction could deadlock."""
        with self._read_lock:
            store = self.region.store
            subscriptions = store.all(SUBSCRIPTION)
            rules = store.all(EVENT_RULE)
            for event in store.events(self._last_sequence):
                self._last_sequence = event["sequence"]
                topics = [
                    subscription["SnsTopicArn"]
                    for subscription in subscriptions
                    if subscription_matches_event(subscription, event)
                ]
                if topics or rules:
                    self._enqueue_event(event, topics, bool(rules))

    def _enqueue_event(self, event: Document, topics: list[str], to_eventbridge: bool) -> None:
        region = self.region
        tags = tags_to_dict(list_tags(region, event["SourceArn"].lower()))
        self._pending += [build_sns_message(topic, event, region.name, tags) for topic in topics]
        if to_eventbridge:
            self._pending.append(build_eventbridge_event(event, region.name, region.account, tags))


def _publish_to_sns(open_moto: MotoOpener, message: SnsMessage) -> None:
    attributes = {name: {"Type": "String", "Value": value} for name, value in message.attributes.items()}
    with open_moto("sns") as sns:
        if message.topic in sns.topics:
            sns.publish(
                message.message, message.topic, subject=message.subject, message_attributes=attributes
            )

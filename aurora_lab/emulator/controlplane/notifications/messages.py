"""Formats RDS events as SNS messages and as EventBridge events.

Sources: UG USER_Events.TagsAttributesForFiltering for attributes and tags, and UG rds-cloudwatch-events.sample for
EventBridge. AWS doesn't fully document the SNS messages, so their fields follow real ones.
"""

import json
import uuid
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final

from aurora_lab.emulator.controlplane.schema.shapes import EventSubscription
from aurora_lab.emulator.controlplane.state.events import (
    CLUSTER_SNAPSHOT_SOURCE,
    CLUSTER_SOURCE,
    INSTANCE_SNAPSHOT_SOURCE,
    INSTANCE_SOURCE,
    PARAMETER_GROUP_SOURCE,
)
from aurora_lab.emulator.controlplane.store import Document

SNS_SUBJECT: Final = "RDS Notification Message"
EVENT_DOCS_URL: Final = "http://docs.aws.amazon.com/AmazonRDS/latest/UserGuide/USER_Events.Messages.html"
CONSOLE_PAGES: Final[Mapping[str, str]] = {
    CLUSTER_SOURCE: "dbclusters:id={name}",
    INSTANCE_SOURCE: "dbinstance:id={name}",
    CLUSTER_SNAPSHOT_SOURCE: "snapshot:engine=aurora;id={name}",
    INSTANCE_SNAPSHOT_SOURCE: "snapshot:id={name}",
    PARAMETER_GROUP_SOURCE: "parameter-groups:",
    "db-proxy": "proxies:",
    "blue-green-deployment": "databases:",
}
"""The AWS console's page for each source type."""
EVENTBRIDGE_TYPES: Final[Mapping[str, tuple[str, str]]] = {
    CLUSTER_SOURCE: ("RDS DB Cluster Event", "CLUSTER"),
    INSTANCE_SOURCE: ("RDS DB Instance Event", "DB_INSTANCE"),
    CLUSTER_SNAPSHOT_SOURCE: ("RDS DB Cluster Snapshot Event", "CLUSTER_SNAPSHOT"),
    INSTANCE_SNAPSHOT_SOURCE: ("RDS DB Snapshot Event", "SNAPSHOT"),
    PARAMETER_GROUP_SOURCE: ("RDS DB Parameter Group Event", "DB_PARAM"),
    "db-proxy": ("RDS DB Proxy Event", "DB_PROXY"),
    "blue-green-deployment": ("RDS Blue Green Deployment Event", "BLUE_GREEN_DEPLOYMENT"),
}
"""EventBridge's `detail-type` and `SourceType` for each source type."""


@dataclass(frozen=True, slots=True)
class SnsMessage:
    topic: str
    message: str
    subject: str
    attributes: Mapping[str, str] = field(default_factory=dict)


def build_confirmation_message(subscription: EventSubscription) -> SnsMessage:
    """Return the first message that a new subscription's topic receives. It is plain text, not JSON."""
    topic = subscription["SnsTopicArn"]
    source = subscription["SourceType"]
    kind = f" of type {source}" if source else ""
    text = f"RDS will attempt to send you event notifications{kind} to the topic {topic}"
    return SnsMessage(topic, f"This is a message to notify that {text}.", SNS_SUBJECT)


def build_sns_message(topic: str, event: Document, region: str, tags: Mapping[str, str]) -> SnsMessage:
    """Return the SNS message for an entry of the event log."""
    name = event["SourceIdentifier"]
    page = CONSOLE_PAGES[event["SourceType"]].format(name=name)
    event_id = event["_lab"]["event_id"]  # None for the emulator's own events
    message = {
        "Event Source": event["SourceType"],
        "Event Time": event["at"].replace("T", " ").removesuffix("Z"),
        "Identifier Link": f"https://console.aws.amazon.com/rds/home?region={region}#{page}",
        "Source ID": name,
        "Source ARN": event["SourceArn"],
        **({"Event ID": f"{EVENT_DOCS_URL}#{event_id}"} if event_id else {}),
        "Event Message": event["Message"],
        "Tags": dict(tags),
    }
    attributes = {**({"EventID": event_id} if event_id else {}), "Resource": event["SourceArn"]}
    return SnsMessage(topic, json.dumps(message), SNS_SUBJECT, attributes)


def build_eventbridge_event(event: Document, region: str, account: str, tags: Mapping[str, str]) -> Document:
    """Return the EventBridge event for an entry of the event log."""
    detail_type, source_type = EVENTBRIDGE_TYPES[event["SourceType"]]
    return {
        "version": "0",
        "id": str(uuid.uuid4()),
        "detail-type": detail_type,
        "source": "aws.rds",
        "account": account,
        "time": f"{event['at'][:19]}Z",
        "region": region,
        "resources": [event["SourceArn"]],
        "detail": {
            "EventCategories": event["EventCategories"],
            "SourceType": source_type,
            "SourceArn": event["SourceArn"],
            "Date": event["at"],
            "Message": event["Message"],
            "SourceIdentifier": event["SourceIdentifier"],
            "EventID": event["_lab"]["event_id"],
            "Tags": dict(tags),
        },
    }

"""The documents of event subscriptions, and the matching of events against them."""

from collections.abc import Mapping, Sequence
from typing import Any, Final

from aurora_lab.emulator.controlplane.schema.shapes import EventSubscription
from aurora_lab.emulator.controlplane.state.events import (
    CLUSTER_SNAPSHOT_SOURCE,
    CLUSTER_SOURCE,
    EVENT_CATEGORIES,
    INSTANCE_SNAPSHOT_SOURCE,
    INSTANCE_SOURCE,
    PARAMETER_GROUP_SOURCE,
)
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind, pick_fields

SNS_TOPIC: Final = Kind[Document]("SnsTopic")
"""Stored by ARN."""
EVENT_RULE: Final = Kind[Document]("EventRule")
PROXY_SOURCE: Final = "db-proxy"
KIND_BY_SOURCE_TYPE: Final[Mapping[str, Kind[Any]]] = {
    CLUSTER_SOURCE: Kind("DBCluster"),
    INSTANCE_SOURCE: Kind("DBInstance"),
    CLUSTER_SNAPSHOT_SOURCE: Kind("DBClusterSnapshot"),
    INSTANCE_SNAPSHOT_SOURCE: Kind("DBSnapshot"),
    PARAMETER_GROUP_SOURCE: Kind("DBParameterGroup"),
    PROXY_SOURCE: Kind("DBProxy"),
    "blue-green-deployment": Kind("BlueGreenDeployment"),
}
"""The document kind of each source type. The emulator has no resources of the other types."""
SOURCE_TYPES: Final = (*EVENT_CATEGORIES, "zero-etl", "custom-engine-version")
"""The valid values of `SourceType` in CreateEventSubscription, from the API reference."""


def source_exists(region: RegionState, source_type: str, name: str) -> bool:
    kind = KIND_BY_SOURCE_TYPE.get(source_type)
    if kind is None:
        return False
    if source_type == PROXY_SOURCE:  # Proxies are stored by resource id, but their events have their names.
        return any(proxy["DBProxyName"] == name for proxy in region.store.all(kind))
    return region.store.get(kind, name) is not None


def event_categories(source_type: str | None) -> set[str]:
    """Return the event categories of a source type, or of all types for None."""
    return {
        category
        for source, categories in EVENT_CATEGORIES.items()
        if source_type in (None, source)
        for category in categories
    }


def subscription_matches_event(subscription: EventSubscription, event: Document) -> bool:
    """Return whether a subscription matches an event. An unset criterion matches every event."""
    categories: Sequence[str] = subscription["EventCategoriesList"]
    return bool(
        subscription["Enabled"]
        and subscription["SourceType"] in (None, event["SourceType"])
        and (not subscription["SourceIdsList"] or event["SourceIdentifier"] in subscription["SourceIdsList"])
        and (not categories or set(categories) & set(event["EventCategories"]))
    )


def format_subscription(region: RegionState, subscription: EventSubscription, status: str = "") -> Document:
    """Return the subscription as the API describes it. Pass `status` while it is being changed."""
    topic_exists = region.store.get(SNS_TOPIC, subscription["SnsTopicArn"]) is not None
    fields = pick_fields(subscription, subscription)
    return {**fields, "Status": status or ("active" if topic_exists else "topic-not-exist")}

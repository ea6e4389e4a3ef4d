"""The RDS actions for event subscriptions."""

import re
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.notifications.messages import build_confirmation_message
from aurora_lab.emulator.controlplane.notifications.publisher import EventPublisher
from aurora_lab.emulator.controlplane.notifications.subscriptions import (
    SNS_TOPIC,
    SOURCE_TYPES,
    event_categories,
    format_subscription,
    source_exists,
)
from aurora_lab.emulator.controlplane.schema.documents import SUBSCRIPTION
from aurora_lab.emulator.controlplane.schema.shapes import EventSubscription, Tag
from aurora_lab.emulator.controlplane.simple_resources.tags import delete_all_tags, store_initial_tags
from aurora_lab.emulator.controlplane.state.arns import parse_arn
from aurora_lab.emulator.controlplane.state.common import (
    QUOTAS,
    Filters,
    invalid_parameter_combination,
    invalid_parameter_value,
    reject_filters,
    require_document,
)
from aurora_lab.emulator.controlplane.state.component import Actions
from aurora_lab.emulator.controlplane.store import Document, pick_fields

SUBSCRIPTION_NAME_PATTERN = re.compile(r"[A-Za-z0-9-]{1,254}")


class SubscriptionActions(Actions):
    """A new subscription is active at once. Changes apply only to later events."""

    def create_event_subscription(
        self,
        *,
        SubscriptionName: str,
        SnsTopicArn: str,
        SourceType: str | None = None,
        EventCategories: Sequence[str] | None = None,
        SourceIds: Sequence[str] | None = None,
        Enabled: bool = True,
        Tags: Sequence[Tag] | None = None,
    ) -> Document:
        """Subscribe an SNS topic to RDS events.

        Raises SubscriptionAlreadyExist, EventSubscriptionQuotaExceeded, SNSInvalidTopic, SNSTopicArnNotFound,
        SubscriptionCategoryNotFound, SourceNotFound, InvalidParameterValue and InvalidParameterCombination.
        """
        region = self.region
        if not SUBSCRIPTION_NAME_PATTERN.fullmatch(SubscriptionName):
            raise invalid_parameter_value(
                "The parameter SubscriptionName must have fewer than 255 characters, and only letters, digits "
                "and hyphens."
            )
        publisher = region.component(EventPublisher)
        publisher.collect_new_events()
        subscription: EventSubscription = {
            "CustomerAwsId": region.account,
            "CustSubscriptionId": SubscriptionName,
            "EventSubscriptionArn": region.arn("es", SubscriptionName),
            "SnsTopicArn": SnsTopicArn,
            "SubscriptionCreationTime": region.now().replace("T", " ").removesuffix("Z"),
            "SourceType": SourceType or None,  # type: ignore[typeddict-item]  # optional on AWS, too
            "SourceIdsList": [],
            "EventCategoriesList": list(EventCategories or ()),
            "Enabled": Enabled,
        }
        _require_source_type(subscription)
        self._validate_subscription(subscription)
        for source in SourceIds or ():
            self._add_source(subscription, source)
        with region.store.transaction():
            if region.store.get(SUBSCRIPTION, SubscriptionName.lower()) is not None:
                raise aws_error("SubscriptionAlreadyExistFault", "Subscription already exists")
            if len(region.store.all(SUBSCRIPTION)) >= QUOTAS["EventSubscriptions"]:
                raise aws_error(
                    "EventSubscriptionQuotaExceededFault",
                    f"An account can have at most {QUOTAS['EventSubscriptions']} event subscriptions.",
                )
            store_initial_tags(region, subscription["EventSubscriptionArn"].lower(), Tags)
            region.store.put(SUBSCRIPTION, SubscriptionName.lower(), subscription)
        if Enabled:
            publisher.enqueue(build_confirmation_message(subscription))
        publisher.wake()
        return {"EventSubscription": format_subscription(region, subscription, "creating")}

    def describe_event_subscriptions(
        self, *, SubscriptionName: str | None = None, Filters: Filters | None = None
    ) -> Document:
        reject_filters(Filters)
        subscriptions = (
            [self._require_subscription(SubscriptionName)]
            if SubscriptionName
            else self.region.store.all(SUBSCRIPTION)
        )
        return {"EventSubscriptionsList": [format_subscription(self.region, item) for item in subscriptions]}

    def modify_event_subscription(
        self,
        *,
        SubscriptionName: str,
        SnsTopicArn: str | None = None,
        SourceType: str | None = None,
        EventCategories: Sequence[str] | None = None,
        Enabled: bool | None = None,
    ) -> Document:
        """Modify a subscription. An empty source type or category list matches everything.

        Raises SubscriptionNotFound, and the errors of `create_event_subscription`.
        """
        requested: Document = {
            "SnsTopicArn": SnsTopicArn,
            "SourceType": SourceType,
            "EventCategoriesList": None if EventCategories is None else list(EventCategories),
            "Enabled": Enabled,
        }
        changed = pick_fields(requested, requested)
        if "SourceType" in changed:
            changed["SourceType"] = SourceType or None
        with self._editing(SubscriptionName) as subscription:
            subscription.update(changed)
            if changed.keys() & {"SourceType", "EventCategoriesList"}:
                _require_source_type(subscription)
            self._validate_subscription(subscription)
            return self._save_modified(subscription)

    def delete_event_subscription(self, *, SubscriptionName: str) -> Document:
        region = self.region
        with self._editing(SubscriptionName) as subscription:
            region.store.delete(SUBSCRIPTION, SubscriptionName.lower())
            delete_all_tags(region, subscription["EventSubscriptionArn"].lower())
        return {"EventSubscription": format_subscription(region, subscription, "deleting")}

    def add_source_identifier_to_subscription(
        self, *, SubscriptionName: str, SourceIdentifier: str
    ) -> Document:
        with self._editing(SubscriptionName) as subscription:
            self._add_source(subscription, SourceIdentifier)
            return self._save_modified(subscription)

    def remove_source_identifier_from_subscription(
        self, *, SubscriptionName: str, SourceIdentifier: str
    ) -> Document:
        with self._editing(SubscriptionName) as subscription:
            if SourceIdentifier.lower() not in subscription["SourceIdsList"]:
                raise aws_error(
                    "SourceNotFoundFault",
                    f"{SourceIdentifier} is not a source of the subscription {SubscriptionName}.",
                )
            subscription["SourceIdsList"].remove(SourceIdentifier.lower())
            return self._save_modified(subscription)

    @contextmanager
    def _editing(self, name: str) -> Iterator[EventSubscription]:
        """Yield a subscription to edit in a transaction. First match pending events against its old settings."""
        self.region.component(EventPublisher).collect_new_events()
        with self.region.store.transaction():
            yield self._require_subscription(name)

    def _require_subscription(self, name: str) -> EventSubscription:
        message = f"Event Subscription {name} not found."
        return require_document(self.region.store, SUBSCRIPTION, name, "SubscriptionNotFoundFault", message)

    def _save_modified(self, subscription: EventSubscription) -> Document:
        self.region.store.put(SUBSCRIPTION, subscription["CustSubscriptionId"].lower(), subscription)
        return {"EventSubscription": format_subscription(self.region, subscription, "modifying")}

    def _add_source(self, subscription: EventSubscription, source: str) -> None:
        source_type = subscription["SourceType"]
        if source_type is None:
            raise invalid_parameter_combination("SourceType must be specified when SourceIds are specified.")
        if not source_exists(self.region, source_type, source.lower()):
            raise aws_error("SourceNotFoundFault", f"Could not find source :{source}")
        if source.lower() not in subscription["SourceIdsList"]:
            subscription["SourceIdsList"].append(source.lower())

    def _validate_subscription(self, subscription: EventSubscription) -> None:
        source_type = subscription["SourceType"]
        topic = subscription["SnsTopicArn"]
        if source_type is not None and source_type not in SOURCE_TYPES:
            raise invalid_parameter_value(
                f"Invalid value {source_type} for parameter SourceType: it must be one of {', '.join(SOURCE_TYPES)}."
            )
        for category in subscription["EventCategoriesList"]:
            if category not in event_categories(source_type):
                raise aws_error(
                    "SubscriptionCategoryNotFoundFault",
                    f"{source_type or 'RDS'} has no event category '{category}'. "
                    f"Valid categories: {', '.join(sorted(event_categories(source_type))) or 'none'}.",
                )
        arn = parse_arn(topic)
        if arn is None or arn.service != "sns" or arn.name.endswith(".fifo"):
            raise aws_error(
                "SNSInvalidTopicFault", f"{topic} is not the ARN of an SNS topic that RDS can send to."
            )
        if self.region.store.get(SNS_TOPIC, topic) is None:
            raise aws_error(
                "SNSTopicArnNotFoundFault",
                f"Failed to create Subscription because of Topic {topic} Not Found.",
            ).with_advice("Create the topic in this Region, with `aws sns create-topic`.")


def _require_source_type(subscription: EventSubscription) -> None:
    if subscription["EventCategoriesList"] and not subscription["SourceType"]:
        raise invalid_parameter_combination("If SourceType is null, Categories must also be null.")

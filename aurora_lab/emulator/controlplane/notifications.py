"""Sends the region's events to subscribers."""

from __future__ import annotations

import functools
import importlib
import json
import logging
import re
import threading
import time
import uuid
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager, suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime
from functools import partial
from typing import Any, ClassVar, Final

from aurora_lab.emulator.controlplane.api.errors import aws_error, not_implemented_error
from aurora_lab.emulator.controlplane.metadata.tags import as_dict, remove_tags, tags_at_creation, tags_of
from aurora_lab.emulator.controlplane.resources.documents import SUBSCRIPTION
from aurora_lab.emulator.controlplane.resources.shapes import EventSubscription, Tag
from aurora_lab.emulator.controlplane.state.common import (
    QUOTAS,
    Filters,
    find,
    invalid_parameter_combination,
    invalid_parameter_value,
    no_filters,
    parse_arn,
)
from aurora_lab.emulator.controlplane.state.events import (
    CATEGORIES,
    CLUSTER,
    DATABASE_SNAPSHOT,
    INSTANCE,
    PARAMETER_GROUP,
    SNAPSHOT,
)
from aurora_lab.emulator.controlplane.state.part import Actions, WatchingPart
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind, Store, picked

# EventBridge's targets: which of them an event reaches, and with what text.
#
# moto has few kinds of targets, ignores `Input` and `InputPath`, and sends to disabled rules. Here an event reaches
# SQS queues, SNS topics and log groups; other targets are refused when a rule names them.

log = logging.getLogger(__name__)
Others = Callable[[str], Any]
"""Returns moto's backend of a service, by its name."""
STEP = re.compile(r"\.([^.\[\]*]+)|\[(\d+)\]")
PATH = re.compile(rf"\$(?:{STEP.pattern})*")
VARIABLE = re.compile(r"<([\w.-]+)>")
QUOTE = re.compile(r'(?<!\\)"')


def correct_events(backend: Any, others: Others) -> None:
    """Make EventBridge send events as this module says, and refuse what moto would accept and never do."""
    put_rule, put_targets = backend.put_rule, backend.put_targets
    error = importlib.import_module("moto.events.exceptions").ValidationException

    @functools.wraps(put_rule)
    def rule_with_targets(name: str, **asked: Any) -> Any:
        if asked.get("scheduled_expression"):
            raise not_implemented_error("The parameter ScheduleExpression of PutRule")
        rule = put_rule(name, **asked)
        rule.send_to_targets = functools.partial(_send, rule, others)
        return rule

    @functools.wraps(put_targets)
    def known_targets(name: str, event_bus_arn: str | None, targets: Sequence[Mapping[str, Any]]) -> None:
        for target in targets:
            arn = parse_arn(target["Arn"])
            if arn is None or arn.service not in SENDERS:
                raise not_implemented_error(
                    f"The target {target['Arn']} (events reach SQS queues, SNS topics and log groups only)"
                )
            if (arn.region, arn.account) != (backend.region_name, backend.account_id):
                raise error(
                    f"Parameter Arn is not valid. Reason: {target['Arn']} is not in this Region and account."
                )
            transformer = target.get("InputTransformer") or {}
            for path in (target.get("InputPath") or "$", *transformer.get("InputPathsMap", {}).values()):
                if not PATH.fullmatch(path):
                    raise not_implemented_error(f"The path {path} of a target's input")
        put_targets(name, event_bus_arn, targets)

    def no_archive(*_: Any, **__: Any) -> None:
        raise not_implemented_error("The operation CreateArchive")

    backend.put_rule, backend.put_targets = rule_with_targets, known_targets
    backend.create_archive = no_archive
    # moto's own method returns nothing.
    importlib.import_module("moto.events.responses").EventsHandler.test_event_pattern = _test_event_pattern


def put_on_bus(backend: Any, event: Mapping[str, Any]) -> None:
    """Pass an event of AWS's own to the rules of the default bus."""
    for rule in list(backend.event_buses["default"].rules.values()):
        rule.send_to_targets(event)


def text_for(target: Mapping[str, Any], event: Mapping[str, Any], about_rule: Mapping[str, str]) -> str:
    """The text that a target gets for an event. `about_rule`: the variables that describe the rule."""
    if target.get("Input"):
        return str(target["Input"])
    if path := target.get("InputPath"):
        return _short(_at(path, event))
    if transformer := target.get("InputTransformer"):
        paths: Mapping[str, str] = transformer.get("InputPathsMap") or {}
        found = {name: _at(path, event) for name, path in paths.items()}
        text = _filled(transformer["InputTemplate"], {**found, **about_rule, **_about(event)})
        with suppress(ValueError):
            return _short(json.loads(text))
        return text
    return _short(event)


def _test_event_pattern(handler: Any) -> tuple[str, dict[str, Any]]:
    """The operation TestEventPattern, as a method of moto's handler."""
    patterns = importlib.import_module("moto.events.models").EventPattern
    pattern, event = handler._get_param("EventPattern"), json.loads(handler._get_param("Event"))
    return json.dumps({"Result": patterns.load(pattern).matches_event(event)}), handler.response_headers


def _send(rule: Any, others: Others, given: Mapping[str, Any]) -> None:
    """Replaces moto's `Rule.send_to_targets`."""
    event = {name: value for name, value in given.items() if name != "ingestion-time"}
    if not isinstance(event["time"], str):
        event["time"] = _iso(event["time"])
    if rule.state == "DISABLED" or not rule.event_pattern.matches_event(event):
        return
    about_rule = {"aws.events.rule-arn": rule.arn, "aws.events.rule-name": rule.name}
    for target in rule.targets:
        arn = parse_arn(target["Arn"])
        assert arn is not None, target
        try:
            SENDERS[arn.service](others(arn.service), target, arn.name, text_for(target, event, about_rule))
        except Exception as error:
            # If a queue or a topic is gone, the other targets still get the event.
            log.warning("an event did not reach %s: %s", target["Arn"], error)


def _to_queue(sqs: Any, target: Mapping[str, Any], name: str, text: str) -> None:
    group = (target.get("SqsParameters") or {}).get("MessageGroupId")
    sqs.send_message(name, text, group_id=group)


def _to_topic(sns: Any, target: Mapping[str, Any], _name: str, text: str) -> None:
    sns.publish(text, target["Arn"])


def _to_log(logs: Any, _target: Mapping[str, Any], name: str, text: str) -> None:
    group, stream = name.removesuffix(":*"), str(uuid.uuid4())
    logs.create_log_stream(group, stream)
    logs.put_log_events(group, stream, [{"timestamp": int(time.time() * 1000), "message": text}])


SENDERS: Mapping[str, Callable[[Any, Mapping[str, Any], str, str], None]] = {
    "sqs": _to_queue,
    "sns": _to_topic,
    "logs": _to_log,
}


def _about(event: Mapping[str, Any]) -> dict[str, Any]:
    """The variables that every template has."""
    return {
        "aws.events.event": {name: value for name, value in event.items() if name != "detail"},
        "aws.events.event.json": event,
        "aws.events.event.ingestion-time": _iso(time.time()),
    }


def _filled(template: str, values: Mapping[str, Any]) -> str:
    """Fill in a template's variables: inside quotes as they are, elsewhere as JSON, or nothing if missing."""

    def value(found: re.Match[str]) -> str:
        known = values.get(found[1])
        if known is None:
            return ""
        in_quotes = len(QUOTE.findall(template[: found.start()])) % 2
        return known if in_quotes and isinstance(known, str) else json.dumps(known)

    return VARIABLE.sub(value, template)


def _at(path: str, event: Any) -> Any:
    """The value at a path such as `$.detail.EventCategories[0]`; None if there is none."""
    for name, index in STEP.findall(path):
        try:
            event = event[name] if name else event[int(index)]
        except (KeyError, IndexError, TypeError):
            return None
    return event


def _short(value: Any) -> str:
    return json.dumps(value, separators=(",", ":"))


def _iso(moment: float | datetime) -> str:
    """The time in the format of AWS's events. moto's datetimes are in UTC and do not say so."""
    if not isinstance(moment, datetime):
        moment = datetime.fromtimestamp(moment, UTC)
    elif moment.tzinfo is not None:
        moment = moment.astimezone(UTC)
    return moment.strftime("%Y-%m-%dT%H:%M:%SZ")


# Event subscriptions: their documents, and the events that each of them matches.

TOPIC: Final = Kind[Document]("SnsTopic")
"""The kind of the documents of SNS topics, by ARN."""
RULE: Final = Kind[Document]("EventRule")
SOURCES: Final[Mapping[str, Kind[Any]]] = {
    CLUSTER: Kind("DBCluster"),
    INSTANCE: Kind("DBInstance"),
    SNAPSHOT: Kind("DBClusterSnapshot"),
    DATABASE_SNAPSHOT: Kind("DBSnapshot"),
    PARAMETER_GROUP: Kind("DBParameterGroup"),
    "db-proxy": Kind("DBProxy"),
    "blue-green-deployment": Kind("BlueGreenDeployment"),
}
"""The kind of document of each source type; other types have no resources here."""
SOURCE_TYPES: Final = (*CATEGORIES, "zero-etl", "custom-engine-version")
"""API `CreateEventSubscription.SourceType`."""


def known_categories(source_type: str | None) -> set[str]:
    """The categories of a source type; None: of all types."""
    return {
        category
        for source, categories in CATEGORIES.items()
        if source_type in (None, source)
        for category in categories
    }


def _require_source_type(subscription: EventSubscription) -> None:
    if subscription["EventCategoriesList"] and not subscription["SourceType"]:
        raise invalid_parameter_combination("If SourceType is null, Categories must also be null.")


def tells_of(subscription: EventSubscription, event: Document) -> bool:
    """Whether a subscription matches an event. A criterion that it does not name matches all."""
    categories: Sequence[str] = subscription["EventCategoriesList"]
    return bool(
        subscription["Enabled"]
        and subscription["SourceType"] in (None, event["SourceType"])
        and (not subscription["SourceIdsList"] or event["SourceIdentifier"] in subscription["SourceIdsList"])
        and (not categories or set(categories) & set(event["EventCategories"]))
    )


def shown(region: RegionState, subscription: EventSubscription, status: str = "") -> Document:
    """A subscription in the API's format; `status` while it is being changed."""
    there = region.store.get(TOPIC, subscription["SnsTopicArn"]) is not None
    found = {name: value for name, value in subscription.items() if value is not None}
    return {**found, "Status": status or ("active" if there else "topic-not-exist")}


# RDS's messages about events: to SNS topics, and on EventBridge's default bus.
#
# Sources: UG USER_Events.TagsAttributesForFiltering for the attributes and tags, UG rds-cloudwatch-events.sample for
# EventBridge. AWS doesn't document messages to topics in full; the fields are those of real ones.

SUBJECT: Final = "RDS Notification Message"
TEXTS: Final = "http://docs.aws.amazon.com/AmazonRDS/latest/UserGuide/USER_Events.Messages.html"
CONSOLE: Final[Mapping[str, str]] = {
    CLUSTER: "dbclusters:id={name}",
    INSTANCE: "dbinstance:id={name}",
    SNAPSHOT: "snapshot:engine=aurora;id={name}",
    DATABASE_SNAPSHOT: "snapshot:id={name}",
    PARAMETER_GROUP: "parameter-groups:",
    "db-proxy": "proxies:",
    "blue-green-deployment": "databases:",
}
"""The console's page about a source."""
ON_THE_BUS: Final[Mapping[str, tuple[str, str]]] = {
    CLUSTER: ("RDS DB Cluster Event", "CLUSTER"),
    INSTANCE: ("RDS DB Instance Event", "DB_INSTANCE"),
    SNAPSHOT: ("RDS DB Cluster Snapshot Event", "CLUSTER_SNAPSHOT"),
    DATABASE_SNAPSHOT: ("RDS DB Snapshot Event", "SNAPSHOT"),
    PARAMETER_GROUP: ("RDS DB Parameter Group Event", "DB_PARAM"),
    "db-proxy": ("RDS DB Proxy Event", "DB_PROXY"),
    "blue-green-deployment": ("RDS Blue Green Deployment Event", "BLUE_GREEN_DEPLOYMENT"),
}
"""EventBridge's names for the events of each source type, and for the type itself."""


@dataclass(frozen=True, slots=True)
class Notice:
    """A message to an SNS topic."""

    topic: str
    message: str
    subject: str
    attributes: Mapping[str, str] = field(default_factory=dict)


def greeting(subscription: EventSubscription) -> Notice:
    """The first message to a topic; it is plain text, not JSON."""
    topic, source = subscription["SnsTopicArn"], subscription["SourceType"]
    kind = f" of type {source}" if source else ""
    text = f"RDS will attempt to send you event notifications{kind} to the topic {topic}"
    return Notice(topic, f"This is a message to notify that {text}.", SUBJECT)


def notice(topic: str, event: Document, region: str, tags: Mapping[str, str]) -> Notice:
    """The message to a topic about an event of the event log."""
    name = event["SourceIdentifier"]
    page = CONSOLE[event["SourceType"]].format(name=name)
    event_id = event["_lab"]["event_id"]  # not for events of the lab's own
    message = {
        "Event Source": event["SourceType"],
        "Event Time": event["at"].replace("T", " ").removesuffix("Z"),
        "Identifier Link": f"https://console.aws.amazon.com/rds/home?region={region}#{page}",
        "Source ID": name,
        "Source ARN": event["SourceArn"],
        **({"Event ID": f"{TEXTS}#{event_id}"} if event_id else {}),
        "Event Message": event["Message"],
        "Tags": dict(tags),
    }
    attributes = {**({"EventID": event_id} if event_id else {}), "Resource": event["SourceArn"]}
    return Notice(topic, json.dumps(message), SUBJECT, attributes)


def bus_event(event: Document, region: str, account: str, tags: Mapping[str, str]) -> Document:
    """EventBridge's event for an event of the event log."""
    detail_type, source_type = ON_THE_BUS[event["SourceType"]]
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


# One thread that reads the event log, and passes events on to moto's SNS and EventBridge.
#
#     condition                               what is done
#     an event matches subscriptions          a notice for each of their topics waits (`collect`)
#     an event, while there are rules         the event waits for EventBridge, too
#     a notice or an event waits              it is published, unless its topic is gone
#
# Before a subscription changes, the log is read: earlier events are sent as it was configured then.

LOOK_SECONDS = 0.25
"""The time between two reads of the event log, while there are subscribers."""
Opener = Callable[[str], AbstractContextManager[Any]]
"""Opens moto's backend of a service, by its name, and locks it meanwhile."""


class Notifications(WatchingPart):
    """Only this thread publishes."""

    actions = ("aurora_lab.emulator.controlplane.notifications:SubscriptionActions",)
    before_moto: ClassVar[Mapping[str, str]] = {
        "sqs": "aurora_lab.emulator.controlplane.notifications:show_queues",
        "sns": "aurora_lab.emulator.controlplane.notifications:show_topics",
        "events": "aurora_lab.emulator.controlplane.notifications:show_rules",
    }
    after_moto: ClassVar[Mapping[str, str]] = {
        "sqs": "aurora_lab.emulator.controlplane.notifications:note_queues",
        "sns": "aurora_lab.emulator.controlplane.notifications:note_topics",
        "events": "aurora_lab.emulator.controlplane.notifications:note_rules",
    }

    def __init__(self, region: RegionState) -> None:
        super().__init__(region, "notifications", LOOK_SECONDS)
        self.moto: Opener | None = None
        """Access to moto's services. Until there is one, notices and events wait."""
        self._waiting: deque[Notice | Document] = deque()
        """Notices for topics, and events for EventBridge's default bus."""
        self._reading = threading.Lock()
        self._read = max((event["sequence"] for event in region.store.last_events(1)), default=0)

    def reach(self, moto: Opener) -> None:
        """Set the access to moto's services."""
        self.moto = moto
        self.wake()

    def tell(self, told: Notice) -> None:
        self._waiting.append(told)
        self.wake()

    def look(self) -> float | None:
        self.collect()
        while self.moto is not None and self._waiting:
            told = self._waiting.popleft()
            if isinstance(told, Notice):
                _publish(self.moto, told)
            else:
                with self.moto("events") as events:
                    put_on_bus(events, told)
        store = self.region.store
        return LOOK_SECONDS if any(store.view(SUBSCRIPTION)) or any(store.view(RULE)) else None

    def collect(self) -> None:
        """Read new events from the log. Not to be called in a transaction, for which this may wait."""
        with self._reading:
            store = self.region.store
            subscriptions, rules = store.all(SUBSCRIPTION), store.all(RULE)
            for event in store.events(self._read):
                self._read = event["sequence"]
                topics = [item["SnsTopicArn"] for item in subscriptions if tells_of(item, event)]
                if topics or rules:
                    self._tell_of(event, topics, bool(rules))

    def _tell_of(self, event: Document, topics: list[str], on_the_bus: bool) -> None:
        region = self.region
        tags = as_dict(tags_of(region, event["SourceArn"].lower()))
        self._waiting += [notice(topic, event, region.name, tags) for topic in topics]
        if on_the_bus:
            self._waiting.append(bus_event(event, region.name, region.account, tags))


def _publish(moto: Opener, told: Notice) -> None:
    attributes = {name: {"Type": "String", "Value": value} for name, value in told.attributes.items()}
    with moto("sns") as sns:
        if told.topic in sns.topics:
            sns.publish(told.message, told.topic, subject=told.subject, message_attributes=attributes)


# The operations on RDS event subscriptions.

NAME = re.compile(r"[A-Za-z0-9-]{1,254}")


class SubscriptionActions(Actions):
    """Each change applies to later events only; a subscription is active at once."""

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
        """Raises SubscriptionAlreadyExist, EventSubscriptionQuotaExceeded, SNSInvalidTopic, SNSTopicArnNotFound,
        SubscriptionCategoryNotFound, SourceNotFound, InvalidParameterValue and InvalidParameterCombination.
        """
        region = self.region
        if not NAME.fullmatch(SubscriptionName):
            raise invalid_parameter_value(
                "The parameter SubscriptionName must have fewer than 255 characters: letters, digits and hyphens."
            )
        region.part(Notifications).collect()
        made: EventSubscription = {
            "CustomerAwsId": region.account,
            "CustSubscriptionId": SubscriptionName,
            "EventSubscriptionArn": region.arn("es", SubscriptionName),
            "SnsTopicArn": SnsTopicArn,
            "SubscriptionCreationTime": region.now().replace("T", " ").removesuffix("Z"),
            "SourceType": SourceType or None,  # type: ignore[typeddict-item]  # AWS stores none, too
            "SourceIdsList": [],
            "EventCategoriesList": list(EventCategories or ()),
            "Enabled": Enabled,
        }
        _require_source_type(made)
        self._check(made)
        for source in SourceIds or ():
            self._add(made, source)
        with region.store.transaction():
            if region.store.get(SUBSCRIPTION, SubscriptionName.lower()) is not None:
                raise aws_error(
                    "SubscriptionAlreadyExistFault", f"Subscription {SubscriptionName} already exists."
                )
            if len(region.store.all(SUBSCRIPTION)) >= QUOTAS["EventSubscriptions"]:
                raise aws_error(
                    "EventSubscriptionQuotaExceededFault",
                    f"An account can have at most {QUOTAS['EventSubscriptions']} event subscriptions.",
                )
            tags_at_creation(region, made["EventSubscriptionArn"].lower(), Tags)
            region.store.put(SUBSCRIPTION, SubscriptionName.lower(), made)
        if Enabled:
            region.part(Notifications).tell(greeting(made))
        region.part(Notifications).wake()
        return {"EventSubscription": shown(region, made, "creating")}

    def describe_event_subscriptions(
        self, *, SubscriptionName: str | None = None, Filters: Filters | None = None
    ) -> Document:
        no_filters(Filters)
        found = [self._find(SubscriptionName)] if SubscriptionName else self.region.store.all(SUBSCRIPTION)
        return {"EventSubscriptionsList": [shown(self.region, item) for item in found]}

    def modify_event_subscription(
        self,
        *,
        SubscriptionName: str,
        SnsTopicArn: str | None = None,
        SourceType: str | None = None,
        EventCategories: Sequence[str] | None = None,
        Enabled: bool | None = None,
    ) -> Document:
        """An empty type or list of categories means all. Raises as for creating, and SubscriptionNotFound."""
        asked: Document = {
            "SnsTopicArn": SnsTopicArn,
            "SourceType": SourceType,
            "EventCategoriesList": None if EventCategories is None else list(EventCategories),
            "Enabled": Enabled,
        }
        changed = picked(asked, asked)
        if "SourceType" in changed:
            changed["SourceType"] = SourceType or None
        self.region.part(Notifications).collect()
        with self.region.store.transaction():
            found = self._find(SubscriptionName)
            found.update(changed)
            # Earlier releases stored categories without a type: such a subscription can still be disabled.
            if changed.keys() & {"SourceType", "EventCategoriesList"}:
                _require_source_type(found)
            self._check(found)
            return self._changed(found)

    def delete_event_subscription(self, *, SubscriptionName: str) -> Document:
        region = self.region
        region.part(Notifications).collect()
        with region.store.transaction():
            found = self._find(SubscriptionName)
            region.store.delete(SUBSCRIPTION, SubscriptionName.lower())
            remove_tags(region, found["EventSubscriptionArn"].lower())
        return {"EventSubscription": shown(region, found, "deleting")}

    def add_source_identifier_to_subscription(
        self, *, SubscriptionName: str, SourceIdentifier: str
    ) -> Document:
        self.region.part(Notifications).collect()
        with self.region.store.transaction():
            found = self._find(SubscriptionName)
            self._add(found, SourceIdentifier)
            return self._changed(found)

    def remove_source_identifier_from_subscription(
        self, *, SubscriptionName: str, SourceIdentifier: str
    ) -> Document:
        self.region.part(Notifications).collect()
        with self.region.store.transaction():
            found = self._find(SubscriptionName)
            if SourceIdentifier.lower() not in found["SourceIdsList"]:
                raise aws_error(
                    "SourceNotFoundFault",
                    f"{SourceIdentifier} is no source of the subscription {SubscriptionName}.",
                )
            found["SourceIdsList"].remove(SourceIdentifier.lower())
            return self._changed(found)

    def _find(self, name: str) -> EventSubscription:
        message = f"Event subscription {name} not found."
        return find(self.region.store, SUBSCRIPTION, name, "SubscriptionNotFoundFault", message)

    def _changed(self, subscription: EventSubscription) -> Document:
        self.region.store.put(SUBSCRIPTION, subscription["CustSubscriptionId"].lower(), subscription)
        return {"EventSubscription": shown(self.region, subscription, "modifying")}

    def _add(self, subscription: EventSubscription, source: str) -> None:
        kind = subscription["SourceType"]
        if kind is None:
            raise invalid_parameter_combination("SourceType must be specified when SourceIds are specified.")
        if kind not in SOURCES or self.region.store.get(SOURCES[kind], source.lower()) is None:
            raise aws_error("SourceNotFoundFault", f"There is no {kind} named {source}.")
        if source.lower() not in subscription["SourceIdsList"]:
            subscription["SourceIdsList"].append(source.lower())

    def _check(self, subscription: EventSubscription) -> None:
        source, topic = subscription["SourceType"], subscription["SnsTopicArn"]
        if source is not None and source not in SOURCE_TYPES:
            raise invalid_parameter_value(
                f"Invalid value {source} for parameter SourceType: it must be one of {', '.join(SOURCE_TYPES)}."
            )
        for category in subscription["EventCategoriesList"]:
            if category not in known_categories(source):
                raise aws_error(
                    "SubscriptionCategoryNotFoundFault",
                    f"{source or 'No source type'} has no event category '{category}': "
                    f"there are {', '.join(sorted(known_categories(source))) or 'none'}.",
                )
        arn = parse_arn(topic)
        if arn is None or arn.service != "sns" or arn.name.endswith(".fifo"):
            raise aws_error(
                "SNSInvalidTopicFault", f"{topic} is not the ARN of an SNS topic that RDS can send to."
            )
        if self.region.store.get(TOPIC, topic) is None:
            raise aws_error(
                "SNSTopicArnNotFoundFault",
                f"There is no SNS topic {topic} in this Region. `aws sns create-topic` makes one.",
            )


# Keeps what users create in SNS, SQS and EventBridge, because moto loses it with its process.
#
# The messages in a queue are lost when the region stops.


@dataclass(frozen=True, slots=True)
class Keeping:
    """How one kind of resource is copied from moto into the state file, and back."""

    kind: Kind[Document]
    found: Callable[[Any], Mapping[str, Document]]
    """All resources of the kind that moto has, by id."""
    made: Callable[[Any, Document], None]
    """Creates a resource in moto that is missing there."""


def show(keepings: tuple[Keeping, ...], region: RegionState, backend: Any) -> None:
    """Before the first answer of a service: restore the resources of the region's previous run."""
    if "kept" in vars(backend):
        return
    kept = {}
    for keeping in keepings:
        for item in region.store.all(keeping.kind):
            try:
                keeping.made(backend, item)
            except Exception:
                # The resource stays in the state file, and the others are restored.
                log.exception("moto does not take this %s: %s", keeping.kind, item)
        kept[keeping.kind] = dict(keeping.found(backend))
    backend.kept = kept


def note(keepings: tuple[Keeping, ...], region: RegionState, backend: Any) -> None:
    """After each answer: store the present resources."""
    for keeping in keepings:
        before, now = backend.kept[keeping.kind], dict(keeping.found(backend))
        if now != before:
            store_changes(region.store, keeping.kind, before, now)
            backend.kept[keeping.kind] = now
            region.part(Notifications).wake()


def store_changes(
    store: Store, kind: Kind[Document], before: Mapping[str, Document], now: Mapping[str, Document]
) -> None:
    """Bring the stored documents of a kind from one state, by id, to another."""
    with store.transaction():
        for name in before.keys() - now.keys():
            store.delete(kind, name)
        for name, document in now.items():
            if before.get(name) != document:
                store.put(kind, name, document)


def plain(thing: Any) -> Document:
    """Those attributes of a moto object that are plain data."""
    found: Document = {}
    for name, value in vars(thing).items():
        if isinstance(value, dict):
            with suppress(TypeError):
                found[name] = json.loads(json.dumps(value))  # a copy, because moto changes its own
        elif value is None or isinstance(value, str | int | float):
            found[name] = value
    return found


def _make_queue(backend: Any, kept: Document) -> None:
    queue = backend.create_queue(kept["_name"])
    vars(queue).update(kept)
    for each in backend.queues.values():
        if each.redrive_policy:
            target = each.redrive_policy["deadLetterTargetArn"].rpartition(":")[2]
            each.dead_letter_queue = backend.queues.get(target)


def _make_topic(backend: Any, kept: Document) -> None:
    vars(backend.create_topic(kept["name"])).update(kept)


def _subscriptions(backend: Any) -> Mapping[str, Document]:
    return {arn: {**plain(item), "topic": item.topic.arn} for arn, item in backend.subscriptions.items()}


def _make_subscription(backend: Any, kept: Document) -> None:
    made = backend.subscribe(kept["topic"], kept["endpoint"], kept["protocol"])
    backend.subscriptions[kept["arn"]] = backend.subscriptions.pop(made.arn)
    made.arn, made.attributes = kept["arn"], kept["attributes"]
    if policy := made.attributes.get("FilterPolicy"):
        backend.set_subscription_attributes(made.arn, "FilterPolicy", policy)


def _buses(backend: Any) -> Mapping[str, Document]:
    return {name: {"name": name} for name in backend.event_buses if name != "default"}


def _make_bus(backend: Any, kept: Document) -> None:
    backend.create_event_bus(kept["name"])


def _rules(backend: Any) -> Mapping[str, Document]:
    return {
        rule.arn: {
            **plain(rule),
            "pattern": rule.event_pattern.dump(),
            "targets": json.loads(json.dumps(rule.targets)),
            "tags": backend.tagger.get_tag_dict_for_resource(rule.arn),
        }
        for bus in backend.event_buses.values()
        for rule in bus.rules.values()
    }


def _make_rule(backend: Any, kept: Document) -> None:
    rule = backend.put_rule(
        kept["name"],
        event_bus_arn=kept["event_bus_name"],
        event_pattern=kept["pattern"],
        tags=[{"Key": key, "Value": value} for key, value in kept["tags"].items()],
    )
    more = {name: value for name, value in kept.items() if name not in ("pattern", "tags")}
    vars(rule).update(more)


QUEUES: Final = (
    Keeping(
        Kind("SqsQueue"), lambda sqs: {name: plain(item) for name, item in sqs.queues.items()}, _make_queue
    ),
)
TOPICS: Final = (
    Keeping(TOPIC, lambda sns: {arn: plain(item) for arn, item in sns.topics.items()}, _make_topic),
    Keeping(Kind("SnsSubscription"), _subscriptions, _make_subscription),
)
RULES: Final = (Keeping(Kind("EventBus"), _buses, _make_bus), Keeping(RULE, _rules, _make_rule))
show_queues, note_queues = partial(show, QUEUES), partial(note, QUEUES)
show_topics, note_topics = partial(show, TOPICS), partial(note, TOPICS)
show_rules, note_rules = partial(show, RULES), partial(note, RULES)

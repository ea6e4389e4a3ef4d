"""Stores EventBridge's buses, and their rules with their targets."""

from typing import Any, Final

from moto.events import models

from aurora_lab.emulator.controlplane.moto.persistence.fields import (
    dump_time,
    load_tags,
    load_time,
    read_fields,
    write_fields,
)
from aurora_lab.emulator.controlplane.moto.persistence.other_resources import with_other_resources
from aurora_lab.emulator.controlplane.moto.persistence.records import (
    Changes,
    Persister,
    RecordPersister,
    RecordType,
)
from aurora_lab.emulator.controlplane.notifications.publisher import EventPublisher
from aurora_lab.emulator.controlplane.notifications.subscriptions import EVENT_RULE
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind

DEFAULT_BUS = "default"
BUS_FIELDS: Final = {
    "name": "name",
    "arn": "arn",
    "description": "description",
    "kms_key_identifier": "kms_key_identifier",
    "dead_letter_config": "dead_letter_config",
}
BUS_TIMES: Final = ("creation_time", "last_modified_time")
RULE_FIELDS: Final = {
    name: name
    for name in (
        "name",
        "event_bus_name",
        "description",
        "role_arn",
        "state",
        "managed_by",
        "created_by",
        "targets",
    )
}


def open_persister(region: RegionState, backend: Any, _app: Any) -> Persister:
    def wake_publisher(changes: Changes) -> None:
        if changes:  # It sleeps while there are no rules.
            region.store.after_commit(region.component(EventPublisher).wake)

    return RecordPersister(
        region, backend, RECORD_TYPES, on_save=wake_publisher, implied_names=(DEFAULT_BUS,)
    )


def _dump_bus(backend: Any, bus: Any) -> Document:
    return {
        **read_fields(bus, BUS_FIELDS),
        **{name: dump_time(getattr(bus, name)) for name in BUS_TIMES},
        "statements": [statement.describe() for statement in bus._statements.values()],
        "tags": backend.tagger.get_tag_dict_for_resource(bus.arn),
    }


def _load_bus(backend: Any, record: Document) -> None:
    bus = models.EventBus(backend.account_id, backend.region_name, record["name"])
    write_fields(bus, record, BUS_FIELDS)
    vars(bus).update({name: load_time(record[name]) for name in BUS_TIMES})
    for statement in record["statements"]:
        bus._statements[statement["Sid"]] = models.EventBusPolicyStatement.from_dict(statement)
    backend.tagger.tags[bus.arn] = record["tags"]
    backend.event_buses[bus.name] = bus


def _collect_rules(backend: Any) -> dict[str, Any]:
    return {rule.arn: rule for bus in backend.event_buses.values() for rule in bus.rules.values()}


def _dump_rule(backend: Any, rule: Any) -> Document:
    return {
        "arn": rule.arn,
        **read_fields(rule, RULE_FIELDS),
        "pattern": rule.event_pattern.dump(),
        "tags": backend.tagger.get_tag_dict_for_resource(rule.arn),
    }


def _load_rule(backend: Any, record: Document) -> None:
    rule = backend.put_rule(
        record["name"],
        event_bus_arn=record["event_bus_name"],
        event_pattern=record["pattern"],
        tags=load_tags(record["tags"]),
    )
    write_fields(rule, record, RULE_FIELDS)


RECORD_TYPES: Final = with_other_resources(
    (
        RecordType(
            Kind("EventBus"), ("name", "arn"), lambda events: events.event_buses, _dump_bus, _load_bus
        ),
        RecordType(EVENT_RULE, ("arn", "name"), _collect_rules, _dump_rule, _load_rule),
    ),
    Kind("events:Other"),
    "approved_parent_event_bus_names connections destinations event_sources partner_event_sources",
)

"""Stores the alarms that users have created, and reports changes of their state."""

from __future__ import annotations

import inspect
from datetime import datetime
from functools import partial
from typing import Any, Final

from aurora_lab.emulator.controlplane.alarms import ALARM, AlarmEvaluator, state_change_messages, user_alarms
from aurora_lab.emulator.controlplane.moto.persistence.fields import (
    load_tags,
    read_open_fields,
)
from aurora_lab.emulator.controlplane.moto.persistence.records import (
    Changes,
    Persister,
    RecordPersister,
    RecordType,
)
from aurora_lab.emulator.controlplane.notifications.publisher import EventPublisher
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document

ACTION_FIELDS: Final = ("alarm_actions", "ok_actions", "insufficient_data_actions")
TIME_FIELDS: Final = ("configuration_updated_timestamp", "state_updated_timestamp")


def open_persister(region: RegionState, backend: Any, _app: Any) -> Persister:
    def notify(changes: Changes) -> None:
        for (_, name), (old, new) in changes.items():
            if old is None:
                region.store.after_commit(region.component(AlarmEvaluator).wake)
            elif new is not None and old["state_value"] != new["state_value"]:
                alarm, publisher = backend.alarms[name], region.component(EventPublisher)
                for message in state_change_messages(alarm, old["state_value"], region.name, region.account):
                    region.store.after_commit(partial(publisher.enqueue, message))

    return RecordPersister(region, backend, (ALARM_TYPE,), on_save=notify)


def _collect_alarms(backend: Any) -> dict[str, Any]:
    return {alarm.name: alarm for alarm in user_alarms(backend)}


def _dump_alarm(backend: Any, alarm: Any) -> Document:
    return {
        **read_open_fields(alarm),
        **{name: getattr(alarm, name) for name in ACTION_FIELDS},
        **{name: getattr(alarm, name).isoformat() for name in TIME_FIELDS},
        "dimensions": [{"Name": dimension.name, "Value": dimension.value} for dimension in alarm.dimensions],
        "tags": backend.tagger.get_tag_dict_for_resource(alarm.alarm_arn),
    }


def _load_alarm(backend: Any, record: Document) -> None:
    state = {name: value for name, value in record.items() if name.startswith("state_")}
    times = {name: datetime.fromisoformat(record[name]) for name in TIME_FIELDS}
    put = inspect.unwrap(backend.put_metric_alarm)
    params = {name: record[name] for name in inspect.signature(put).parameters if name in record}
    alarm = put(**{**params, "tags": load_tags(record["tags"])})
    vars(alarm).update(state, **times)


ALARM_TYPE: Final = RecordType(ALARM, ("name", "alarm_arn"), _collect_alarms, _dump_alarm, _load_alarm)

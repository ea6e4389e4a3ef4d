"""Stores the changes of alarms, announces them, and keeps the alarms' states current."""

from collections import deque
from datetime import UTC, datetime
from functools import partial

from aurora_lab.emulator.controlplane.autoscaling.alarms import lab_minute_duration, list_scaling_alarms
from aurora_lab.emulator.controlplane.cloudwatch.alarm_documents import ACTION_FIELDS, ALARM
from aurora_lab.emulator.controlplane.notifications.publisher import EventPublisher
from aurora_lab.emulator.controlplane.notifications.subscriptions import SNS_TOPIC
from aurora_lab.emulator.controlplane.state.arns import parse_arn
from aurora_lab.emulator.controlplane.state.component import ReconcilingComponent
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document
lazy from aurora_lab.emulator.controlplane.cloudwatch import alarm_evaluation, alarm_messages

RETRY_SECONDS = 1.0
MAX_POLL_SECONDS = 5.0
"""The maximum time between evaluations. The sleep is capped because the lab clock's scale may change meanwhile."""
MAX_HISTORY_ITEMS = 5000


class AlarmController(ReconcilingComponent):
    """The only thread that evaluates users' alarms, at least once per lab minute.

    As on AWS, a state from `SetAlarmState` lasts until the next evaluation.
    """

    def __init__(self, region: RegionState) -> None:
        super().__init__(region, "alarms", RETRY_SECONDS)
        self.history: deque[Document] = deque(maxlen=MAX_HISTORY_ITEMS)
        """The API's `AlarmHistoryItem`s, oldest first."""
        self._started_at = datetime.now(UTC)
        self._scaling_alarms = _scaling_alarms_by_name(region)

    def save(self, old: Document | None, new: Document) -> None:
        """Store an alarm, and announce the change once it is committed. Call this in a transaction."""
        self.region.store.put(ALARM, new["name"], new)
        self.region.store.after_commit(partial(self._announce, old, new))

    def delete(self, alarm: Document) -> None:
        """Delete an alarm, and announce that after the commit. Call this in a transaction."""
        self.region.store.delete(ALARM, alarm["name"])
        self.region.store.after_commit(partial(self._announce_configuration, "delete", None, alarm))

    def set_state(self, alarm: Document, state: str, reason: str, reason_data: str | None) -> None:
        """Save an alarm with a new state and reason. Call this in a transaction."""
        fields = {"state_value": state, "state_reason": reason, "state_reason_data": reason_data}
        if state != alarm["state_value"]:
            fields["state_updated_timestamp"] = self.region.now()
        self.save(alarm, {**alarm, **fields})

    def reconcile(self) -> float | None:
        self._announce_scaling_alarms()
        alarms = self.region.store.view(ALARM)
        if not alarms and not self._scaling_alarms:
            return None
        for alarm in alarms.values():
            if change := alarm_evaluation.find_state_change(self.region, alarm, self._started_at):
                with self.region.store.transaction():
                    # A request may have changed the alarm meanwhile.
                    if self.region.store.get(ALARM, alarm["name"]) == alarm:
                        self.set_state(alarm, *change)
        return min(lab_minute_duration(self.region.clock).total_seconds(), MAX_POLL_SECONDS)

    def _announce_scaling_alarms(self) -> None:
        """Application Auto Scaling evaluates these itself."""
        before = self._scaling_alarms
        self._scaling_alarms = _scaling_alarms_by_name(self.region)
        for name, alarm in self._scaling_alarms.items():
            self._announce(before.get(name), alarm)
        for name in before.keys() - self._scaling_alarms.keys():
            self._announce_configuration("delete", None, before[name])

    def _announce(self, old: Document | None, new: Document) -> None:
        if old is None:
            self._announce_configuration("create", None, new)
        elif old["configuration_updated_timestamp"] != new["configuration_updated_timestamp"]:
            self._announce_configuration("update", old, new)
        elif old["state_value"] != new["state_value"]:
            self._announce_state(old, new)

    def _announce_configuration(self, operation: str, old: Document | None, alarm: Document) -> None:
        self.history.append(alarm_messages.build_configuration_item(operation, alarm))
        event = alarm_messages.build_configuration_event(self.region, operation, old, alarm)
        self.region.component(EventPublisher).enqueue_bus_event(event)

    def _announce_state(self, old: Document, alarm: Document) -> None:
        region = self.region
        publisher = region.component(EventPublisher)
        self.history.append(alarm_messages.build_state_item(old, alarm))
        publisher.enqueue_bus_event(alarm_messages.build_state_event(region, old, alarm))
        actions = alarm[ACTION_FIELDS[alarm["state_value"]]] if alarm["actions_enabled"] else ()
        for topic in filter(is_topic_arn, actions):
            topic_exists = topic in region.store.view(SNS_TOPIC)
            self.history.append(alarm_messages.build_action_item(alarm, topic, topic_exists=topic_exists))
            publisher.enqueue(alarm_messages.build_sns_message(region, topic, old, alarm))


def is_topic_arn(text: str) -> bool:
    arn = parse_arn(text)
    return arn is not None and arn.service == "sns"


def _scaling_alarms_by_name(region: RegionState) -> dict[str, Document]:
    return {alarm["name"]: alarm for alarm in list_scaling_alarms(region)}

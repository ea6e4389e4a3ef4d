"""Formats the changes of alarms as SNS messages, EventBridge events and history items.

The events follow CloudWatch's user guide, "Alarm events and EventBridge". AWS doesn't fully document SNS messages or
history items, so their fields follow real ones.
"""

import json
import uuid
from datetime import UTC, datetime
from functools import cache
from typing import Final

from aurora_lab.emulator.controlplane.api.models import load_partitions
from aurora_lab.emulator.controlplane.cloudwatch.alarm_documents import (
    alarm_metric,
    format_time,
    missing_data_treatment,
)
from aurora_lab.emulator.controlplane.notifications.messages import SnsMessage
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document

MAX_SUBJECT_LENGTH = 100
"""In characters (API `Publish.Subject`)."""
MAX_SUMMARY_LENGTH = 255
HISTORY_ALARM_FIELDS: Final = {"create": "createdAlarm", "update": "updatedAlarm", "delete": "deletedAlarm"}


def build_sns_message(region: RegionState, topic: str, old: Document, alarm: Document) -> SnsMessage:
    region_name = _region_display_name(region.name)
    datapoints = alarm.get("datapoints_to_alarm")
    message = {
        "AlarmName": alarm["name"],
        "AlarmDescription": alarm.get("description"),
        "AWSAccountId": region.account,
        "AlarmConfigurationUpdatedTimestamp": _reformat_time(alarm["configuration_updated_timestamp"]),
        "NewStateValue": alarm["state_value"],
        "NewStateReason": alarm["state_reason"],
        "StateChangeTime": _reformat_time(alarm["state_updated_timestamp"]),
        "Region": region_name,
        "AlarmArn": alarm["alarm_arn"],
        "OldStateValue": old["state_value"],
        "OKActions": alarm["ok_actions"],
        "AlarmActions": alarm["alarm_actions"],
        "InsufficientDataActions": alarm["insufficient_data_actions"],
        "Trigger": {
            "MetricName": alarm["metric_name"],
            "Namespace": alarm["namespace"],
            "StatisticType": "Statistic",
            "Statistic": alarm["statistic"].upper(),
            "Unit": alarm.get("unit"),
            "Dimensions": [{"value": item["Value"], "name": item["Name"]} for item in alarm["dimensions"]],
            "Period": alarm["period"],
            "EvaluationPeriods": alarm["evaluation_periods"],
            **({"DatapointsToAlarm": datapoints} if datapoints else {}),
            "ComparisonOperator": alarm["comparison_operator"],
            "Threshold": alarm["threshold"],
            "TreatMissingData": missing_data_treatment(alarm),
            "EvaluateLowSampleCountPercentile": "",
        },
    }
    subject = f'{alarm["state_value"]}: "{alarm["name"]}" in {region_name}'[:MAX_SUBJECT_LENGTH]
    return SnsMessage(topic, json.dumps(message), subject)


def build_state_event(region: RegionState, old: Document, alarm: Document) -> Document:
    configuration = _without_none(
        {"description": alarm.get("description"), "metrics": [_format_metric(alarm)]}
    )
    detail = {
        "state": _format_state(alarm),
        "previousState": _format_state(old),
        "configuration": configuration,
    }
    return _build_event(region, "CloudWatch Alarm State Change", alarm, detail)


def build_configuration_event(
    region: RegionState, operation: str, old: Document | None, alarm: Document
) -> Document:
    """`operation` is `create`, `update` or `delete`. Only an update has an `old` alarm."""
    detail = {
        "operation": operation,
        "state": {
            "value": alarm["state_value"],
            "timestamp": _reformat_time(alarm["state_updated_timestamp"]),
        },
        "configuration": _format_configuration(alarm),
    }
    if old is not None:
        detail["previousConfiguration"] = _format_configuration(old)
    return _build_event(region, "CloudWatch Alarm Configuration Change", alarm, detail)


def build_state_item(old: Document, alarm: Document) -> Document:
    summary = f"Alarm updated from {old['state_value']} to {alarm['state_value']}"
    data = {
        "version": "1.0",
        "oldState": _format_history_state(old),
        "newState": _format_history_state(alarm),
    }
    return _build_history_item(alarm, "StateUpdate", summary, data)


def build_configuration_item(operation: str, alarm: Document) -> Document:
    data = {
        "version": "1.0",
        "type": operation.title(),
        HISTORY_ALARM_FIELDS[operation]: _format_configuration(alarm),
    }
    return _build_history_item(alarm, "ConfigurationUpdate", f'Alarm "{alarm["name"]}" {operation}d', data)


def build_action_item(alarm: Document, topic: str, *, topic_exists: bool) -> Document:
    summary = f"{'Successfully executed' if topic_exists else 'Failed to execute'} action {topic}"
    data = {"actionState": "Succeeded" if topic_exists else "Failed", "notificationResource": topic}
    return _build_history_item(alarm, "Action", summary, data)


def _build_history_item(alarm: Document, item_type: str, summary: str, data: Document) -> Document:
    return {
        "AlarmName": alarm["name"],
        "AlarmType": "MetricAlarm",
        "Timestamp": datetime.now(UTC),
        "HistoryItemType": item_type,
        "HistorySummary": summary[:MAX_SUMMARY_LENGTH],
        "HistoryData": json.dumps(data, separators=(",", ":")),
    }


def _build_event(region: RegionState, detail_type: str, alarm: Document, detail: Document) -> Document:
    return {
        "version": "0",
        "id": str(uuid.uuid4()),
        "detail-type": detail_type,
        "source": "aws.cloudwatch",
        "account": region.account,
        "time": f"{region.now()[:19]}Z",
        "region": region.name,
        "resources": [alarm["alarm_arn"]],
        "detail": {"alarmName": alarm["name"], **detail},
    }


def _format_state(alarm: Document) -> Document:
    return _without_none(
        {
            "value": alarm["state_value"],
            "reason": alarm["state_reason"],
            "reasonData": alarm.get("state_reason_data"),
            "timestamp": _reformat_time(alarm["state_updated_timestamp"]),
        }
    )


def _format_history_state(alarm: Document) -> Document:
    return _without_none(
        {
            "stateValue": alarm["state_value"],
            "stateReason": alarm["state_reason"],
            "stateReasonData": json.loads(alarm.get("state_reason_data") or "null"),
        }
    )


def _format_configuration(alarm: Document) -> Document:
    return _without_none(
        {
            "evaluationPeriods": alarm["evaluation_periods"],
            "datapointsToAlarm": alarm.get("datapoints_to_alarm"),
            "threshold": alarm["threshold"],
            "comparisonOperator": alarm["comparison_operator"],
            "treatMissingData": missing_data_treatment(alarm),
            "metrics": [_format_metric(alarm)],
            "alarmName": alarm["name"],
            "description": alarm.get("description"),
            "actionsEnabled": alarm["actions_enabled"],
            "timestamp": _reformat_time(alarm["configuration_updated_timestamp"]),
            "okActions": list(alarm["ok_actions"]),
            "alarmActions": list(alarm["alarm_actions"]),
            "insufficientDataActions": list(alarm["insufficient_data_actions"]),
        }
    )


def _format_metric(alarm: Document) -> Document:
    metric = alarm_metric(alarm)
    metric_stat = {
        "metric": {"namespace": metric.namespace, "name": metric.name, "dimensions": dict(metric.dimensions)},
        "period": alarm["period"],
        "stat": alarm["statistic"],
        "unit": alarm.get("unit"),
    }
    query_id = uuid.uuid5(uuid.NAMESPACE_URL, alarm["alarm_arn"])
    return {"id": str(query_id), "metricStat": _without_none(metric_stat), "returnData": True}


def _without_none(fields: Document) -> Document:
    return {name: value for name, value in fields.items() if value is not None}


def _reformat_time(stored: str) -> str:
    return format_time(datetime.fromisoformat(stored))


@cache
def _region_display_name(name: str) -> str:
    """Return a Region's name as AWS's texts spell it, such as `US West (Oregon)`."""
    for partition in load_partitions():
        if name in partition["regions"]:
            return str(partition["regions"][name]["description"])
    return name

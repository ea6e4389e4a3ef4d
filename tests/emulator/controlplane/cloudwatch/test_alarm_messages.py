"""Tests the SNS messages, events and history items of alarms, whose fields programs read."""

import json
import uuid
from unittest.mock import ANY

import pytest

from aurora_lab.emulator.controlplane.notifications.subscriptions import SNS_TOPIC
from support.fakes.alarms import ARN, START, TILL, TOPIC

CREATED_AT = "2026-11-23T12:00:00.000+0000"
FIRED_AT = "2026-11-23T12:00:05.000+0000"
ACTIONS = {
    "OKActions": [f"{TOPIC}OK"],
    "AlarmActions": [f"{TOPIC}ALARM"],
    "InsufficientDataActions": [f"{TOPIC}INSUFFICIENT_DATA"],
}
METRIC = {
    "id": ANY,
    "metricStat": {
        "metric": {"namespace": "Shop", "name": "Waiting", "dimensions": {"Till": "1"}},
        "period": 60,
        "stat": "Maximum",
        "unit": "Count",
    },
    "returnData": True,
}
CONFIGURATION = {
    "alarmName": "orders",
    "description": "Busy",
    "evaluationPeriods": 3,
    "datapointsToAlarm": 2,
    "threshold": 10,
    "comparisonOperator": "GreaterThanThreshold",
    "treatMissingData": "missing",
    "metrics": [METRIC],
    "actionsEnabled": True,
    "timestamp": CREATED_AT,
    "okActions": ACTIONS["OKActions"],
    "alarmActions": ACTIONS["AlarmActions"],
    "insufficientDataActions": ACTIONS["InsufficientDataActions"],
}


@pytest.fixture
def fired(alarms):
    alarms.put_alarm(
        **ACTIONS,
        AlarmDescription="Busy",
        Dimensions=TILL,
        Unit="Count",
        EvaluationPeriods=3,
        DatapointsToAlarm=2,
    )
    alarms.wait(5)
    alarms.set_state("ALARM", StateReasonData='{"a": 1}')
    return alarms


def test_sns_message(fired):
    (message,) = fired.sns_messages
    assert message.subject == 'ALARM: "orders" in US West (Oregon)'
    assert json.loads(message.message) == {
        "AlarmName": "orders",
        "AlarmDescription": "Busy",
        "AWSAccountId": "123456789012",
        "AlarmConfigurationUpdatedTimestamp": CREATED_AT,
        "NewStateValue": "ALARM",
        "NewStateReason": "a drill",
        "StateChangeTime": FIRED_AT,
        "Region": "US West (Oregon)",
        "AlarmArn": ARN,
        "OldStateValue": "INSUFFICIENT_DATA",
        **ACTIONS,
        "Trigger": {
            "MetricName": "Waiting",
            "Namespace": "Shop",
            "StatisticType": "Statistic",
            "Statistic": "MAXIMUM",
            "Unit": "Count",
            "Dimensions": [{"name": "Till", "value": "1"}],
            "Period": 60,
            "EvaluationPeriods": 3,
            "DatapointsToAlarm": 2,
            "ComparisonOperator": "GreaterThanThreshold",
            "Threshold": 10,
            "TreatMissingData": "missing",
            "EvaluateLowSampleCountPercentile": "",
        },
    }


@pytest.mark.parametrize("is_enabled", [True, False])
def test_each_transition_notifies_its_own_topic_once(alarms, is_enabled):
    alarms.put_alarm(**ACTIONS, ActionsEnabled=is_enabled)
    states = ["ALARM", "OK", "INSUFFICIENT_DATA", "ALARM"]
    for state in states:
        alarms.set_state(state)
        alarms.set_state(state)
    assert [message.topic for message in alarms.sns_messages] == [
        TOPIC + state for state in states
    ] * is_enabled
    assert len(alarms.events) == 5
    assert not any("DatapointsToAlarm" in message.message for message in alarms.sns_messages)


def test_events(fired):
    fired.put_alarm(Threshold=20.0)
    fired.api.delete_alarms(AlarmNames=["orders"])
    created, changed, updated, deleted = fired.events
    assert len({uuid.UUID(event["id"]) for event in fired.events}) == 4
    assert changed == {
        "version": "0",
        "id": ANY,
        "detail-type": "CloudWatch Alarm State Change",
        "source": "aws.cloudwatch",
        "account": "123456789012",
        "time": "2026-11-23T12:00:05Z",
        "region": "us-west-2",
        "resources": [ARN],
        "detail": {
            "alarmName": "orders",
            "state": {"value": "ALARM", "reason": "a drill", "reasonData": '{"a": 1}', "timestamp": FIRED_AT},
            "previousState": {"value": "INSUFFICIENT_DATA", "reason": ANY, "timestamp": CREATED_AT},
            "configuration": {"description": "Busy", "metrics": [METRIC]},
        },
    }
    assert created["detail-type"] == "CloudWatch Alarm Configuration Change"
    assert created["detail"] == {
        "alarmName": "orders",
        "operation": "create",
        "state": {"value": "INSUFFICIENT_DATA", "timestamp": CREATED_AT},
        "configuration": CONFIGURATION,
    }
    assert uuid.UUID(created["detail"]["configuration"]["metrics"][0]["id"])
    assert updated["detail"]["previousConfiguration"] == CONFIGURATION
    assert updated["detail"]["configuration"]["threshold"] == 20
    assert deleted["detail"] == {
        "alarmName": "orders",
        "operation": "delete",
        "state": {"value": "ALARM", "timestamp": FIRED_AT},
        "configuration": updated["detail"]["configuration"],
    }


def test_history_items(fired):
    fired.store.put(SNS_TOPIC, f"{TOPIC}OK", {})
    fired.set_state("OK")
    created, changed, failed, _, succeeded = fired.history(ScanBy="TimestampAscending")
    assert created == {
        "AlarmName": "orders",
        "AlarmType": "MetricAlarm",
        "Timestamp": START,
        "HistoryItemType": "ConfigurationUpdate",
        "HistorySummary": 'Alarm "orders" created',
        "HistoryData": ANY,
    }
    assert json.loads(created["HistoryData"]) == {
        "version": "1.0",
        "type": "Create",
        "createdAlarm": CONFIGURATION,
    }
    assert json.loads(changed["HistoryData"]) == {
        "version": "1.0",
        "oldState": {"stateValue": "INSUFFICIENT_DATA", "stateReason": ANY},
        "newState": {"stateValue": "ALARM", "stateReason": "a drill", "stateReasonData": {"a": 1}},
    }
    assert [(item["HistoryItemType"], json.loads(item["HistoryData"])) for item in (failed, succeeded)] == [
        ("Action", {"actionState": "Failed", "notificationResource": f"{TOPIC}ALARM"}),
        ("Action", {"actionState": "Succeeded", "notificationResource": f"{TOPIC}OK"}),
    ]

"""Tests what the actions on alarms store, return and refuse."""

from datetime import timedelta

import pytest

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.cloudwatch import alarm_actions, alarm_controller, alarm_documents
from support.fakes.alarms import ARN, SETTINGS, START, TILL, TOPIC

OPTIONAL = {
    "AlarmDescription": "Too many orders wait.",
    "ActionsEnabled": False,
    "OKActions": [f"{TOPIC}ok"],
    "AlarmActions": [f"{TOPIC}alarm"],
    "InsufficientDataActions": [f"{TOPIC}no-data"],
    "Dimensions": TILL,
    "Unit": "Count",
    "DatapointsToAlarm": 1,
    "TreatMissingData": "ignore",
    "EvaluateLowSampleCountPercentile": "evaluate",
}


def error_code(action, **params):
    try:
        action(**params)
    except AwsError as error:
        return error.code
    return None


def test_second_put_replaces_all_settings_but_keeps_state_and_tags(alarms):
    alarms.put_alarm(**OPTIONAL, Tags=[{"Key": "team", "Value": "shop"}])
    alarms.wait(1)
    alarms.set_state("ALARM", StateReasonData="{}")
    described = {
        **SETTINGS,
        **OPTIONAL,
        "AlarmArn": ARN,
        "AlarmConfigurationUpdatedTimestamp": START,
        "StateValue": "ALARM",
        "StateReason": "a drill",
        "StateReasonData": "{}",
        "StateUpdatedTimestamp": START + timedelta(seconds=1),
        "StateTransitionedTimestamp": START + timedelta(seconds=1),
    }
    assert alarms.describe() == described
    alarms.wait(1)
    alarms.put_alarm(Tags=[{"Key": "team", "Value": "other"}])
    assert alarms.describe() == {
        **described,
        **{name: [] if isinstance(value, list) else None for name, value in OPTIONAL.items()},
        "ActionsEnabled": True,
        "AlarmConfigurationUpdatedTimestamp": START + timedelta(seconds=2),
    }
    assert alarms.store.get(alarm_documents.ALARM, "orders")["tags"] == {"team": "shop"}


@pytest.mark.parametrize(
    ("params", "code"),
    [
        ({"AlarmName": "with space"}, None),
        ({"AlarmName": "with\ttab"}, "ValidationError"),
        ({"Period": 10}, None),
        ({"Period": 45}, "ValidationError"),
        ({"EvaluationPeriods": 1440}, None),
        ({"EvaluationPeriods": 1441}, "ValidationError"),
        ({"Period": 3600, "EvaluationPeriods": 168}, None),
        ({"Period": 3600, "EvaluationPeriods": 169}, "ValidationError"),
        ({"DatapointsToAlarm": 2}, "ValidationError"),
        ({"TreatMissingData": "good"}, "ValidationError"),
        ({"EvaluateLowSampleCountPercentile": "ignore"}, None),
        ({"EvaluateLowSampleCountPercentile": "skip"}, "ValidationError"),
        ({"AlarmActions": ["pager"]}, "ValidationError"),
        ({"OKActions": ["arn:aws:sns:eu-west-1:123456789012:far"]}, "ValidationError"),
        ({"InsufficientDataActions": ["arn:aws:automate:us-west-2:ec2:stop"]}, "NotImplemented"),
        ({"Dimensions": [{"Name": "Target", "Value": "x"}]}, None),
        ({"Namespace": "AWS/RDS", "Dimensions": [{"Name": "Target", "Value": "x"}]}, "NotImplemented"),
        ({"ComparisonOperator": "GreaterThanUpperThreshold"}, "NotImplemented"),
        ({"ExtendedStatistic": "p90"}, "NotImplemented"),
    ],
)
def test_alarm_is_stored_only_if_it_is_valid(alarms, params, code):
    assert error_code(alarms.put_alarm, **params) == code
    assert len(alarms.api.describe_alarms()["MetricAlarms"]) == (code is None)


@pytest.fixture
def two_alarms(alarms):
    alarms.put_alarm(AlarmName="tills", Statistic="Sum", Period=300, Unit="Count", OKActions=[f"{TOPIC}ok"])
    alarms.wait(1)
    alarms.put_alarm()
    alarms.wait(1)
    alarms.set_state("ALARM")
    return alarms


@pytest.mark.parametrize(
    ("filters", "names"),
    [
        ({}, ["orders", "tills"]),
        ({"AlarmNames": ["tills", "gone"]}, ["tills"]),
        ({"AlarmNamePrefix": "or"}, ["orders"]),
        ({"AlarmTypes": ["MetricAlarm"]}, ["orders", "tills"]),
        ({"AlarmTypes": ["CompositeAlarm"]}, []),
        ({"StateValue": "ALARM"}, ["orders"]),
        ({"ActionPrefix": TOPIC}, ["tills"]),
        ({"ActionPrefix": f"{TOPIC}other"}, []),
    ],
    ids=str,
)
def test_describe_alarms_applies_each_filter(two_alarms, filters, names):
    response = two_alarms.api.describe_alarms(**filters)
    assert [alarm["AlarmName"] for alarm in response["MetricAlarms"]] == names
    assert response["CompositeAlarms"] == []


@pytest.mark.parametrize(
    ("filters", "names"),
    [
        ({}, ["orders", "tills"]),
        ({"Namespace": "Other"}, []),
        ({"Dimensions": TILL}, []),
        ({"Statistic": "Sum"}, ["tills"]),
        ({"ExtendedStatistic": "p90"}, []),
        ({"Period": 60}, ["orders"]),
        ({"Unit": "Count"}, ["tills"]),
    ],
    ids=str,
)
def test_describe_alarms_for_metric_applies_each_filter(two_alarms, filters, names):
    params = {"Namespace": "Shop", "MetricName": "Waiting", **filters}
    response = two_alarms.api.describe_alarms_for_metric(**params)
    assert [alarm["AlarmName"] for alarm in response["MetricAlarms"]] == names


@pytest.mark.parametrize(
    ("filters", "seconds"),
    [
        ({}, [2, 1, 0]),
        ({"ScanBy": "TimestampAscending"}, [0, 1, 2]),
        ({"AlarmName": "orders"}, [2, 1]),
        ({"AlarmTypes": ["CompositeAlarm"]}, []),
        ({"HistoryItemType": "StateUpdate"}, [2]),
        ({"StartDate": START + timedelta(seconds=1)}, [2, 1]),
        ({"EndDate": START + timedelta(seconds=1)}, [1, 0]),
    ],
    ids=str,
)
def test_history_applies_each_filter(two_alarms, filters, seconds):
    assert [item["Timestamp"].second for item in two_alarms.history(**filters)] == seconds


def test_invalid_requests_change_nothing(two_alarms):
    api = two_alarms.api
    before = api.describe_alarms()
    assert error_code(api.describe_alarms, AlarmNames=["a"], AlarmNamePrefix="a") == "ValidationError"
    assert error_code(two_alarms.set_state, state="OK", StateReasonData="{") == "InvalidFormat"
    assert (
        error_code(api.set_alarm_state, AlarmName="x", StateValue="OK", StateReason="x") == "ResourceNotFound"
    )
    assert api.describe_alarms() == before


def test_only_named_alarms_are_disabled_enabled_and_deleted(two_alarms):
    api = two_alarms.api
    for action, enabled, changes in (
        (api.enable_alarm_actions, [True, True], 0),
        (api.disable_alarm_actions, [True, False], 1),
        (api.enable_alarm_actions, [True, True], 1),
        (api.delete_alarms, [True], 1),
    ):
        two_alarms.wait(1)
        two_alarms.events.clear()
        action(AlarmNames=["gone", "tills"])
        assert [alarm["ActionsEnabled"] for alarm in api.describe_alarms()["MetricAlarms"]] == enabled
        assert len(two_alarms.events) == changes


def test_alarm_of_a_scaling_policy_is_listed_and_announced_but_cannot_be_changed(alarms, monkeypatch):
    alarms.put_alarm(AlarmActions=["arn:aws:sns:us-west-2:123456789012:unused"])
    scaling = [
        {**alarms.store.get(alarm_documents.ALARM, "orders"), "alarm_actions": ["arn:aws:autoscaling:::p"]}
    ]
    alarms.api.delete_alarms(AlarmNames=["orders"])
    alarms.events.clear()
    for module in (alarm_actions, alarm_controller, alarm_documents):
        monkeypatch.setattr(module, "list_scaling_alarms", lambda region: region.store and scaling)
    assert alarms.controller.reconcile() == 5
    assert error_code(alarms.put_alarm) == error_code(alarms.set_state, state="OK") == "NotImplemented"
    alarms.restart()
    scaling[0] = {**scaling[0], "state_value": "ALARM"}
    assert alarms.evaluate()["StateValue"] == "ALARM"
    scaling.clear()
    alarms.controller.reconcile()
    assert [event["detail"].get("operation") for event in alarms.events] == ["create", None, "delete"]
    assert alarms.sns_messages == []

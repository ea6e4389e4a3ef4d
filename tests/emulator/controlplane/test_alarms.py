"""Tests of user-defined CloudWatch alarms: evaluation, SNS notifications, persistence and validation."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest
from botocore.exceptions import ClientError

from support.fakes.served_region import ServedRegion, start_served_region
from support.waiting import eventually

ALARM: dict[str, Any] = {
    "AlarmName": "orders",
    "Namespace": "Shop",
    "MetricName": "Waiting",
    "Statistic": "Minimum",
    # Long enough in real time that the datapoints don't expire on a slow machine.
    "Period": 600,
    "EvaluationPeriods": 1,
    "Threshold": 10.0,
    "ComparisonOperator": "GreaterThanOrEqualToThreshold",
}

QUERY = {"Id": "q", "MetricStat": {"Metric": {"MetricName": "m"}, "Period": 60, "Stat": "Sum"}}


def describe_alarm(served: ServedRegion, name: str = "orders") -> dict[str, Any]:
    (alarm,) = served.boto_client("cloudwatch").describe_alarms(AlarmNames=[name])["MetricAlarms"]
    description: dict[str, Any] = alarm
    return description


def test_custom_metric_alarm_notifies_on_alarm_and_on_ok(served_region: ServedRegion) -> None:
    cloudwatch, (topic, queue) = (
        served_region.boto_client("cloudwatch"),
        served_region.create_subscribed_topic("rings"),
    )
    cloudwatch.put_metric_alarm(**ALARM, AlarmActions=[topic], OKActions=[topic])
    assert describe_alarm(served_region)["StateValue"] == "INSUFFICIENT_DATA"

    def put_data_and_receive(*data: dict[str, Any]) -> dict[str, Any]:
        cloudwatch.put_metric_data(
            Namespace="Shop", MetricData=[{"MetricName": "Waiting", **datum} for datum in data]
        )
        (notification,) = served_region.receive_messages(queue)
        message: dict[str, Any] = json.loads(notification["Message"])
        assert notification["Subject"] == f'{message["NewStateValue"]}: "orders" in US West (Oregon)'
        return message

    # A datapoint with a dimension belongs to a different metric.
    alarm_message = put_data_and_receive(
        {"Value": 1, "Dimensions": [{"Name": "Till", "Value": "1"}]}, {"Value": 12}, {"Value": 14}
    )
    assert (alarm_message["NewStateValue"], alarm_message["OldStateValue"]) == ("ALARM", "INSUFFICIENT_DATA")
    assert "1 datapoint [12.0 (" in alarm_message["NewStateReason"]
    assert (
        alarm_message["Trigger"]["Statistic"] == "MINIMUM"
        and alarm_message["AlarmArn"] == describe_alarm(served_region)["AlarmArn"]
    )
    assert put_data_and_receive({"Value": 3})["NewStateValue"] == "OK"


@pytest.mark.slow(ci=True)
def test_rds_metric_alarm_notifies_and_auto_scaling_adds_reader(served_region: ServedRegion) -> None:
    region, name = served_region.region, served_region.region.create_cluster("shop")
    topic, queue = served_region.create_subscribed_topic("crowded")
    dimension_values = {"DBInstanceIdentifier": "till"}
    alarm = {**ALARM, "Namespace": "AWS/RDS", "MetricName": "DatabaseConnections", "AlarmActions": [topic]}
    dimensions = [{"Name": key, "Value": value} for key, value in dimension_values.items()]
    served_region.boto_client("cloudwatch").put_metric_alarm(**alarm, Dimensions=dimensions)
    region.metrics.record("DatabaseConnections", 12.0, "Count", dimension_values)
    (notification,) = served_region.receive_messages(queue)
    trigger = json.loads(notification["Message"])["Trigger"]
    assert trigger["Dimensions"] == [{"value": "till", "name": "DBInstanceIdentifier"}]
    served_region.boto_client("application-autoscaling").register_scalable_target(
        ServiceNamespace="rds",
        ResourceId=f"cluster:{name}",
        ScalableDimension="rds:cluster:ReadReplicaCount",
        MinCapacity=1,
        MaxCapacity=2,
    )
    eventually(lambda: len(region.describe_cluster(name)["DBClusterMembers"]) == 2, "there is a reader")


def test_set_alarm_state_notifies_unless_actions_are_disabled(served_region: ServedRegion) -> None:
    cloudwatch, (topic, queue) = (
        served_region.boto_client("cloudwatch"),
        served_region.create_subscribed_topic("set"),
    )
    alarm = {**ALARM, "AlarmActions": [topic], "TreatMissingData": "ignore"}
    cloudwatch.put_metric_alarm(**alarm)
    cloudwatch.set_alarm_state(AlarmName="orders", StateValue="ALARM", StateReason="a drill")
    (notification,) = served_region.receive_messages(queue)
    assert json.loads(notification["Message"])["NewStateReason"] == "a drill"
    cloudwatch.put_metric_alarm(**{**alarm, "Threshold": 20.0})
    assert (describe_alarm(served_region)["StateValue"], describe_alarm(served_region)["Threshold"]) == (
        "ALARM",
        20.0,
    )
    cloudwatch.disable_alarm_actions(AlarmNames=["orders"])
    cloudwatch.set_alarm_state(AlarmName="orders", StateValue="OK", StateReason="over")
    cloudwatch.set_alarm_state(AlarmName="orders", StateValue="ALARM", StateReason="unheard")
    cloudwatch.enable_alarm_actions(AlarmNames=["orders"])
    cloudwatch.set_alarm_state(AlarmName="orders", StateValue="OK", StateReason="over")
    cloudwatch.set_alarm_state(AlarmName="orders", StateValue="ALARM", StateReason="heard")
    (notification,) = served_region.receive_messages(queue)
    assert json.loads(notification["Message"])["NewStateReason"] == "heard"


@pytest.mark.slow(ci=True)
def test_alarms_keep_state_and_tags_after_region_restart(tmp_path: Path) -> None:
    with start_served_region(tmp_path) as before:
        topic, _ = before.create_subscribed_topic("kept")
        tags = [{"Key": "team", "Value": "shop"}]
        extra = {"AlarmActions": [topic], "Dimensions": [{"Name": "Till", "Value": "1"}], "Tags": tags}
        cloudwatch = before.boto_client("cloudwatch")
        for name, period in (("slow", 86_400), ("quick", 60)):
            cloudwatch.put_metric_alarm(**{**ALARM, **extra, "AlarmName": name, "Period": period})
            cloudwatch.set_alarm_state(AlarmName=name, StateValue="ALARM", StateReason="a drill")
        slow_alarm = describe_alarm(before, "slow")
        assert slow_alarm["StateValue"] == "ALARM"
    with start_served_region(tmp_path) as after:
        # Metrics don't survive a restart, so an alarm keeps its state until its evaluation period has passed.
        assert describe_alarm(after, "slow") == slow_alarm
        response = after.boto_client("cloudwatch").list_tags_for_resource(ResourceARN=slow_alarm["AlarmArn"])
        assert response["Tags"] == tags
        eventually(
            lambda: describe_alarm(after, "quick")["StateValue"] == "INSUFFICIENT_DATA",
            "the alarm is evaluated",
        )


@pytest.mark.parametrize(
    ("overrides", "code", "message"),
    [
        ({"AlarmActions": ["arn:aws:automate:us-west-2:ec2:stop"]}, "NotImplemented", "SNS topics"),
        ({"Metrics": [QUERY]}, "NotImplemented", "Metrics"),
        ({"ExtendedStatistic": "p90"}, "NotImplemented", "ExtendedStatistic"),
        ({"ComparisonOperator": "GreaterThanUpperThreshold"}, "NotImplemented", "GreaterThanUpper"),
        ({"DatapointsToAlarm": 2}, "ValidationError", "DatapointsToAlarm"),
        ({"TreatMissingData": "good"}, "ValidationError", "notBreaching"),
        ({"Statistic": None}, "ValidationError", "Statistic"),
    ],
)
def test_unsupported_or_invalid_alarm_is_rejected(
    served_region: ServedRegion, overrides: dict[str, Any], code: str, message: str
) -> None:
    cloudwatch = served_region.boto_client("cloudwatch")
    params = {name: value for name, value in {**ALARM, **overrides}.items() if value is not None}
    with pytest.raises(ClientError, match=message) as caught:
        cloudwatch.put_metric_alarm(**params)
    assert caught.value.response["Error"]["Code"] == code
    assert cloudwatch.describe_alarms()["MetricAlarms"] == []

"""Tests of CloudWatch alarms: evaluation, notifications, history, persistence and validation."""

import json
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest
from botocore.exceptions import ClientError

from support.fakes.autoscaling import scalable_target, tracking_policy
from support.fakes.served_region import ServedRegion, start_served_region
from support.waiting import eventually

pytestmark = pytest.mark.extended

ALARM: dict[str, Any] = {
    "AlarmName": "orders",
    "Namespace": "Shop",
    "MetricName": "Waiting",
    "Statistic": "Minimum",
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


def wait_for_state(served: ServedRegion, state: str, name: str = "orders") -> dict[str, Any]:
    eventually(lambda: describe_alarm(served, name)["StateValue"] == state, f"{name} is {state}")
    return describe_alarm(served, name)


def test_datapoints_to_alarm_decides_on_the_points_of_the_graph(served_region, cloudwatch) -> None:
    now = datetime.now(UTC)
    data = [
        {"MetricName": "Waiting", "Value": value, "Timestamp": now - timedelta(minutes=10 * age)}
        for age, value in enumerate((12, 3, 14))
    ]
    cloudwatch.put_metric_data(Namespace="Shop", MetricData=data)
    for name, needed in (("two", {"DatapointsToAlarm": 2}), ("three", {"DatapointsToAlarm": 3}), ("all", {})):
        cloudwatch.put_metric_alarm(**{**ALARM, "AlarmName": name, "EvaluationPeriods": 3, **needed})
    alarm = wait_for_state(served_region, "ALARM", "two")
    assert "2 out of the last 3 datapoints [14.0 (" in alarm["StateReason"]
    graph = cloudwatch.get_metric_statistics(
        Namespace="Shop",
        MetricName="Waiting",
        StartTime=now - timedelta(minutes=29),
        EndTime=now + timedelta(minutes=1),
        Period=600,
        Statistics=["Minimum"],
    )["Datapoints"]
    recent = json.loads(alarm["StateReasonData"])["recentDatapoints"]
    assert recent == [point["Minimum"] for point in graph] == [14, 3, 12]
    for name in ("three", "all"):
        assert (
            "1 out of the last 3 datapoints [3.0 ("
            in wait_for_state(served_region, "OK", name)["StateReason"]
        )


def test_alarm_on_an_unpublished_metric_says_so(served_region, cloudwatch) -> None:
    metric = {"Namespace": "AWS/RDS", "MetricName": "ReadLatency", "TreatMissingData": "notBreaching"}
    cloudwatch.put_metric_alarm(**{**ALARM, **metric})
    assert "has published no such metric" in wait_for_state(served_region, "OK")["StateReason"]


@pytest.mark.slow
def test_alarm_on_a_cluster_sees_its_instances(served_region, cloudwatch) -> None:
    name = served_region.region.create_cluster("shop", 2)
    settings = {**ALARM, "Namespace": "AWS/RDS", "MetricName": "DatabaseConnections", "Threshold": 0}
    dimension_sets = [
        {"DBClusterIdentifier": name},
        {"DBClusterIdentifier": name, "Role": "READER"},
        {"DatabaseClass": "db.r6g.large"},
        {"EngineName": "aurora-postgresql"},
        {"SourceRegion": "us-west-2"},
        {},
    ]
    for number, values in enumerate(dimension_sets):
        dimensions = [{"Name": key, "Value": value} for key, value in values.items()]
        cloudwatch.put_metric_alarm(**{**settings, "AlarmName": str(number)}, Dimensions=dimensions)
        wait_for_state(served_region, "ALARM", str(number))


def subscribe_to_alarm_events(served: ServedRegion) -> str:
    events = served.boto_client("events")
    url, arn = served.create_queue("alarm-events")
    events.put_rule(Name="alarms", EventPattern='{"source": ["aws.cloudwatch"]}')
    events.put_targets(Rule="alarms", Targets=[{"Id": "queue", "Arn": arn}])
    return url


def test_changes_reach_eventbridge_and_the_history(served_region, cloudwatch) -> None:
    queue = subscribe_to_alarm_events(served_region)
    gone = "arn:aws:sns:us-west-2:123456789012:gone"
    settings = {**ALARM, "TreatMissingData": "ignore", "AlarmActions": [gone]}
    cloudwatch.put_metric_alarm(**settings)
    cloudwatch.set_alarm_state(AlarmName="orders", StateValue="ALARM", StateReason="a drill")
    cloudwatch.put_metric_alarm(**{**settings, "Threshold": 20.0})
    cloudwatch.delete_alarms(AlarmNames=["orders"])
    created, changed, updated, deleted = served_region.receive_messages(queue, 4)
    assert [event["detail"]["operation"] for event in (created, updated, deleted)] == [
        "create",
        "update",
        "delete",
    ]
    assert changed["detail-type"] == "CloudWatch Alarm State Change"
    history = cloudwatch.describe_alarm_history(ScanBy="TimestampAscending")["AlarmHistoryItems"]
    assert [item["HistorySummary"] for item in history] == [
        'Alarm "orders" created',
        "Alarm updated from INSUFFICIENT_DATA to ALARM",
        f"Failed to execute action {gone}",
        'Alarm "orders" updated',
        'Alarm "orders" deleted',
    ]


@pytest.mark.slow
def test_alarms_of_a_scaling_policy_send_events(served_region) -> None:
    name = served_region.region.create_cluster("shop", 2)
    queue = subscribe_to_alarm_events(served_region)
    scaling = served_region.boto_client("application-autoscaling")
    scaling.register_scalable_target(**scalable_target(name), MinCapacity=1, MaxCapacity=2)
    scaling.put_scaling_policy(**scalable_target(name), PolicyName="p", **tracking_policy(50))
    events = served_region.receive_messages(queue, 3)
    assert [event["detail"].get("operation") for event in events[:3]] == ["create", "create", None]
    assert events[2]["detail"]["alarmName"].startswith("TargetTracking-cluster:shop-")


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


def test_alarms_keep_state_and_tags_after_region_restart(tmp_path: Path) -> None:
    with start_served_region(tmp_path) as before:
        topic, _ = before.create_subscribed_topic("kept")
        tags = [{"Key": "team", "Value": "shop"}]
        extra = {"AlarmActions": [topic], "Dimensions": [{"Name": "Till", "Value": "1"}], "Tags": tags}
        cloudwatch = before.boto_client("cloudwatch")
        for name, period in (("slow", 86_400), ("quick", 60)):
            settings = {"AlarmName": name, "Period": period, "Namespace": "AWS/RDS"}
            cloudwatch.put_metric_alarm(**{**ALARM, **extra, **settings})
            datum = {"MetricName": "Waiting", "Value": 12, "Dimensions": extra["Dimensions"]}
            cloudwatch.put_metric_data(Namespace="AWS/RDS", MetricData=[datum])
            wait_for_state(before, "ALARM", name)
        slow_alarm = describe_alarm(before, "slow")
    with start_served_region(tmp_path) as after:
        # Metrics don't survive a restart, so an alarm keeps its state until its evaluation period has passed.
        assert describe_alarm(after, "slow") == slow_alarm
        response = after.boto_client("cloudwatch").list_tags_for_resource(ResourceARN=slow_alarm["AlarmArn"])
        assert response["Tags"] == tags
        wait_for_state(after, "INSUFFICIENT_DATA", "quick")


@pytest.mark.parametrize(
    ("overrides", "code", "message"),
    [
        ({"Metrics": [QUERY]}, "NotImplemented", "Metrics"),
        ({"Statistic": None}, "ValidationError", "Statistic"),
        ({"Statistic": "Avg"}, "ValidationError", "Average"),
        ({"ThresholdMetricId": "band"}, "NotImplemented", "ThresholdMetricId"),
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

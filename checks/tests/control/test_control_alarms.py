"""CloudWatch alarms of people's own: they ring, tell, outlive the region, and refuse what would never ring."""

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
    # Ten seconds here: a slow machine does not lose what it looks at.
    "Period": 600,
    "EvaluationPeriods": 1,
    "Threshold": 10.0,
    "ComparisonOperator": "GreaterThanOrEqualToThreshold",
}


def shown(served: ServedRegion, name: str = "orders") -> dict[str, Any]:
    (alarm,) = served.boto_client("cloudwatch").describe_alarms(AlarmNames=[name])["MetricAlarms"]
    found: dict[str, Any] = alarm
    return found


def test_a_metric_of_ones_own_rings_and_is_silent_again(served_region: ServedRegion) -> None:
    cloudwatch, (topic, queue) = (
        served_region.boto_client("cloudwatch"),
        served_region.create_subscribed_topic("rings"),
    )
    cloudwatch.put_metric_alarm(**ALARM, AlarmActions=[topic], OKActions=[topic])
    assert shown(served_region)["StateValue"] == "INSUFFICIENT_DATA"

    def heard_of(*data: dict[str, Any]) -> dict[str, Any]:
        cloudwatch.put_metric_data(
            Namespace="Shop", MetricData=[{"MetricName": "Waiting", **each} for each in data]
        )
        (told,) = served_region.receive_messages(queue)
        message: dict[str, Any] = json.loads(told["Message"])
        assert told["Subject"] == f'{message["NewStateValue"]}: "orders" in US West (Oregon)'
        return message

    # What one till says is another metric.
    rung = heard_of(
        {"Value": 1, "Dimensions": [{"Name": "Till", "Value": "1"}]}, {"Value": 12}, {"Value": 14}
    )
    assert (rung["NewStateValue"], rung["OldStateValue"]) == ("ALARM", "INSUFFICIENT_DATA")
    assert "1 datapoint [12.0 (" in rung["NewStateReason"]
    assert rung["Trigger"]["Statistic"] == "MINIMUM" and rung["AlarmArn"] == shown(served_region)["AlarmArn"]
    assert heard_of({"Value": 3})["NewStateValue"] == "OK"


def test_a_metric_of_rds_rings_and_adds_a_reader(served_region: ServedRegion) -> None:
    region, name = served_region.region, served_region.region.create_cluster("shop")
    topic, queue = served_region.create_subscribed_topic("crowded")
    about = {"DBInstanceIdentifier": "till"}
    alarm = {**ALARM, "Namespace": "AWS/RDS", "MetricName": "DatabaseConnections", "AlarmActions": [topic]}
    dimensions = [{"Name": key, "Value": value} for key, value in about.items()]
    served_region.boto_client("cloudwatch").put_metric_alarm(**alarm, Dimensions=dimensions)
    region.metrics.record("DatabaseConnections", 12.0, "Count", about)
    (told,) = served_region.receive_messages(queue)
    trigger = json.loads(told["Message"])["Trigger"]
    assert trigger["Dimensions"] == [{"value": "till", "name": "DBInstanceIdentifier"}]
    served_region.boto_client("application-autoscaling").register_scalable_target(
        ServiceNamespace="rds",
        ResourceId=f"cluster:{name}",
        ScalableDimension="rds:cluster:ReadReplicaCount",
        MinCapacity=1,
        MaxCapacity=2,
    )
    eventually(lambda: len(region.describe_cluster(name)["DBClusterMembers"]) == 2, "there is a reader")


def test_a_state_that_is_set_is_told_and_one_that_is_changed_stays(served_region: ServedRegion) -> None:
    cloudwatch, (topic, queue) = (
        served_region.boto_client("cloudwatch"),
        served_region.create_subscribed_topic("set"),
    )
    ignoring = {**ALARM, "AlarmActions": [topic], "TreatMissingData": "ignore"}
    cloudwatch.put_metric_alarm(**ignoring)
    cloudwatch.set_alarm_state(AlarmName="orders", StateValue="ALARM", StateReason="a drill")
    (told,) = served_region.receive_messages(queue)
    assert json.loads(told["Message"])["NewStateReason"] == "a drill"
    cloudwatch.put_metric_alarm(**{**ignoring, "Threshold": 20.0})
    assert (shown(served_region)["StateValue"], shown(served_region)["Threshold"]) == ("ALARM", 20.0)
    cloudwatch.disable_alarm_actions(AlarmNames=["orders"])
    cloudwatch.set_alarm_state(AlarmName="orders", StateValue="OK", StateReason="over")
    cloudwatch.set_alarm_state(AlarmName="orders", StateValue="ALARM", StateReason="unheard")
    cloudwatch.enable_alarm_actions(AlarmNames=["orders"])
    cloudwatch.set_alarm_state(AlarmName="orders", StateValue="OK", StateReason="over")
    cloudwatch.set_alarm_state(AlarmName="orders", StateValue="ALARM", StateReason="heard")
    (told,) = served_region.receive_messages(queue)
    assert json.loads(told["Message"])["NewStateReason"] == "heard"


def test_alarms_outlive_the_region(tmp_path: Path) -> None:
    with start_served_region(tmp_path) as before:
        topic, _ = before.create_subscribed_topic("kept")
        tags = [{"Key": "team", "Value": "shop"}]
        more = {"AlarmActions": [topic], "Dimensions": [{"Name": "Till", "Value": "1"}], "Tags": tags}
        cloudwatch = before.boto_client("cloudwatch")
        for name, period in (("slow", 86_400), ("quick", 60)):
            cloudwatch.put_metric_alarm(**{**ALARM, **more, "AlarmName": name, "Period": period})
            cloudwatch.set_alarm_state(AlarmName=name, StateValue="ALARM", StateReason="a drill")
        noted = shown(before, "slow")
        assert noted["StateValue"] == "ALARM"
    with start_served_region(tmp_path) as after:
        # Measures have gone with the region, so an alarm stays as it was for as long as it looks back.
        assert shown(after, "slow") == noted
        asked = after.boto_client("cloudwatch").list_tags_for_resource(ResourceARN=noted["AlarmArn"])
        assert asked["Tags"] == tags
        eventually(lambda: shown(after, "quick")["StateValue"] == "INSUFFICIENT_DATA", "it has looked")


QUERY = {"Id": "q", "MetricStat": {"Metric": {"MetricName": "m"}, "Period": 60, "Stat": "Sum"}}


@pytest.mark.parametrize(
    ("asked", "code", "said"),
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
def test_what_would_never_ring_is_refused(
    served_region: ServedRegion, asked: dict[str, Any], code: str, said: str
) -> None:
    cloudwatch = served_region.boto_client("cloudwatch")
    wanted = {name: value for name, value in {**ALARM, **asked}.items() if value is not None}
    with pytest.raises(ClientError, match=said) as caught:
        cloudwatch.put_metric_alarm(**wanted)
    assert caught.value.response["Error"]["Code"] == code
    assert cloudwatch.describe_alarms()["MetricAlarms"] == []

"""CloudWatch's three protocols, its pages of alarms, and its tags."""

from datetime import UTC, datetime, timedelta

import botocore.session
import pytest
from botocore.exceptions import ClientError

from aurora_lab.emulator.controlplane.cloudwatch.alarm_documents import ALARM

pytestmark = pytest.mark.extended

METRIC = {"Namespace": "Shop", "MetricName": "Load"}
SETTINGS = {
    **METRIC,
    "Statistic": "Sum",
    "Period": 3600,
    "EvaluationPeriods": 1,
    "Threshold": 1.5,
    "ComparisonOperator": "GreaterThanThreshold",
    "TreatMissingData": "ignore",
}
TOPIC = "arn:aws:sns:us-west-2:123456789012:pager"
TILL = [{"Name": "Till", "Value": "1"}]
TAGS = [{"Key": "team", "Value": "shop"}]


def names(response):
    return [alarm["AlarmName"] for alarm in response["MetricAlarms"]]


@pytest.mark.parametrize("protocol", ["query", "json", "smithy-rpc-v2-cbor"])
def test_each_protocol_carries_data_and_errors(served_region, monkeypatch, protocol):
    monkeypatch.setattr("botocore.model.PRIORITY_ORDERED_SUPPORTED_PROTOCOLS", (protocol,))
    cloudwatch = botocore.session.get_session().create_client(
        "cloudwatch",
        "us-west-2",
        endpoint_url=f"http://127.0.0.1:{served_region.server.port}",
        aws_access_key_id="AURORALABDUMMYKEY",
        aws_secret_access_key="dummy",
    )
    content_types = set()
    cloudwatch.meta.events.register(
        "before-send", lambda request, **_: content_types.add(request.headers["Content-Type"])
    )
    now = datetime.now(UTC).replace(second=0, microsecond=0)
    cloudwatch.put_metric_data(
        Namespace="Shop", MetricData=[{"MetricName": "Load", "Value": 2.5, "Timestamp": now}]
    )
    points = cloudwatch.get_metric_statistics(
        **METRIC, StartTime=now, EndTime=now + timedelta(minutes=1), Period=60, Statistics=["Sum"]
    )["Datapoints"]
    assert points == [{"Timestamp": now, "Sum": 2.5, "Unit": "None"}]
    cloudwatch.put_metric_alarm(
        AlarmName="a", **SETTINGS, Dimensions=TILL, AlarmActions=[TOPIC], ActionsEnabled=False
    )
    (alarm,) = cloudwatch.describe_alarms()["MetricAlarms"]
    assert alarm == {
        **alarm,
        **SETTINGS,
        "Dimensions": TILL,
        "AlarmActions": [TOPIC],
        "ActionsEnabled": False,
    }
    with pytest.raises(ClientError) as caught:
        cloudwatch.set_alarm_state(AlarmName="none", StateValue="OK", StateReason="a test")
    assert caught.value.response["Error"]["Code"] == "ResourceNotFound"
    (content_type,) = content_types
    assert {"query": b"urlencoded", "json": b"json"}.get(protocol, b"cbor") in content_type


def test_alarms_are_listed_in_pages(cloudwatch):
    for name in "cab":
        cloudwatch.put_metric_alarm(AlarmName=name, **SETTINGS)
    pages = cloudwatch.get_paginator("describe_alarms").paginate(MaxRecords=2)
    assert list(map(names, pages)) == [["a", "b"], ["c"]]
    with pytest.raises(ClientError, match="InvalidNextToken"):
        cloudwatch.describe_alarms(NextToken="x")


def test_composite_alarms_and_reports_of_insight_rules_are_not_implemented(cloudwatch):
    with pytest.raises(ClientError, match="NotImplemented"):
        cloudwatch.describe_alarms(ParentsOfAlarmName="other")
    now = datetime.now(UTC)
    with pytest.raises(ClientError, match="NotImplemented"):
        cloudwatch.get_insight_rule_report(RuleName="a", StartTime=now, EndTime=now, Period=60)


def test_update_replaces_the_configuration_but_not_the_tags(served_region, cloudwatch):
    cloudwatch.put_metric_alarm(AlarmName="a", **SETTINGS, AlarmDescription="first", Tags=TAGS)
    cloudwatch.put_metric_alarm(AlarmName="a", **SETTINGS, Tags=[{"Key": "other", "Value": "ignored"}])
    (alarm,) = cloudwatch.describe_alarms()["MetricAlarms"]
    arn = {"ResourceARN": alarm["AlarmArn"]}
    assert "AlarmDescription" not in alarm
    assert cloudwatch.list_tags_for_resource(**arn)["Tags"] == TAGS
    tagging = served_region.boto_client("resourcegroupstaggingapi")
    tagging.tag_resources(ResourceARNList=[alarm["AlarmArn"]], Tags={"floor": "2"})
    cloudwatch.untag_resource(**arn, TagKeys=["team"])
    (tagged,) = tagging.get_resources(ResourceTypeFilters=["cloudwatch:alarm"])["ResourceTagMappingList"]
    assert tagged == {**arn, "Tags": [{"Key": "floor", "Value": "2"}]}
    cloudwatch.delete_alarms(AlarmNames=["a", "unknown"])
    with pytest.raises(cloudwatch.exceptions.ResourceNotFoundException):
        cloudwatch.list_tags_for_resource(**arn)


def test_alarm_that_moto_stored_is_described_and_evaluated(served_region, cloudwatch):
    stored = {
        **dict.fromkeys(("datapoints_to_alarm", "extended_statistic", "description", "unit", "rule")),
        **dict.fromkeys(
            ("configuration_updated_timestamp", "state_updated_timestamp"), "2026-01-02T03:04:05.600000"
        ),
        **{field: [] for field in ("alarm_actions", "ok_actions", "insufficient_data_actions", "dimensions")},
        "alarm_arn": "arn:aws:cloudwatch:us-west-2:123456789012:alarm:old",
        "namespace": "Shop",
        "metric_name": "Load",
        "comparison_operator": "GreaterThanThreshold",
        "evaluation_periods": 1,
        "period": 60,
        "threshold": 1.0,
        "actions_enabled": True,
        "treat_missing_data": None,
        "state_reason": "a test",
        "state_reason_data": "{}",
        "state_value": "OK",
        "tags": {},
    }
    for name, statistic in (("misspelled", "Avg"), ("old", "Sum")):
        served_region.region.store.put(ALARM, name, {**stored, "name": name, "statistic": statistic})
    (alarm,) = cloudwatch.describe_alarms(AlarmNames=["old"])["MetricAlarms"]
    assert alarm["StateUpdatedTimestamp"] == datetime(2026, 1, 2, 3, 4, 5, 600_000, UTC)
    cloudwatch.put_metric_data(Namespace="Shop", MetricData=[{"MetricName": "Load", "Value": 2}])
    cloudwatch.get_waiter("alarm_exists").wait(
        AlarmNames=["old"], StateValue="ALARM", WaiterConfig={"Delay": 0.1, "MaxAttempts": 600}
    )

"""CloudWatch's three protocols, its filters for alarms, its tags, and the resources that it only records."""

from __future__ import annotations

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


def test_filters_of_alarms_combine(cloudwatch):
    cloudwatch.put_metric_alarm(AlarmName="shop-b", **SETTINGS, OKActions=[TOPIC])
    cloudwatch.put_metric_alarm(AlarmName="shop-a", **{**SETTINGS, "Period": 7200}, Dimensions=TILL)
    cloudwatch.put_metric_alarm(AlarmName="other", **{**SETTINGS, "Statistic": "Maximum"})
    for name in ("shop-a", "other"):
        cloudwatch.set_alarm_state(AlarmName=name, StateValue="ALARM", StateReason="a test")
    describe = cloudwatch.describe_alarms
    assert names(describe(AlarmNamePrefix="shop", StateValue="ALARM")) == ["shop-a"]
    assert names(describe(AlarmNames=["other", "shop-b"], StateValue="ALARM")) == ["other"]
    assert names(describe(ActionPrefix=TOPIC[:20])) == ["shop-b"]
    assert names(describe(AlarmTypes=["CompositeAlarm"])) == []
    pages = cloudwatch.get_paginator("describe_alarms").paginate(MaxRecords=2)
    assert list(map(names, pages)) == [["other", "shop-a"], ["shop-b"]]
    for_metric = cloudwatch.describe_alarms_for_metric
    assert names(for_metric(**METRIC)) == ["other", "shop-b"]
    assert names(for_metric(**METRIC, Statistic="Sum")) == ["shop-b"]
    assert names(for_metric(**METRIC, Dimensions=TILL, Period=7200)) == ["shop-a"]
    assert names(for_metric(**METRIC, Period=7200)) == names(for_metric(**METRIC, Unit="Bytes")) == []
    for params, code in (
        ({"AlarmNames": ["a"], "AlarmNamePrefix": "a"}, "ValidationError"),
        ({"NextToken": "x"}, "InvalidNextToken"),
        ({"ParentsOfAlarmName": "other"}, "NotImplemented"),
    ):
        with pytest.raises(ClientError, match=code):
            describe(**params)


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


def test_dashboards_are_recorded(cloudwatch):
    cloudwatch.put_dashboard(DashboardName="shop", DashboardBody='{"widgets": []}', Tags=TAGS)
    dashboard = cloudwatch.get_dashboard(DashboardName="shop")
    assert dashboard["DashboardBody"] == '{"widgets": []}'
    assert dashboard["DashboardArn"] == "arn:aws:cloudwatch::123456789012:dashboard/shop"
    assert cloudwatch.list_tags_for_resource(ResourceARN=dashboard["DashboardArn"])["Tags"] == TAGS
    assert [
        item["Size"] for item in cloudwatch.list_dashboards(DashboardNamePrefix="sh")["DashboardEntries"]
    ] == [15]
    with pytest.raises(cloudwatch.exceptions.DashboardInvalidInputError):
        cloudwatch.put_dashboard(DashboardName="shop", DashboardBody="[")
    cloudwatch.delete_dashboards(DashboardNames=["shop"])
    with pytest.raises(ClientError, match="ResourceNotFound"):
        cloudwatch.get_dashboard(DashboardName="shop")


def test_insight_rules_are_recorded_and_their_reports_refused(cloudwatch):
    for name in "ab":
        cloudwatch.put_insight_rule(RuleName=name, RuleDefinition="{}")
    failures = cloudwatch.disable_insight_rules(RuleNames=["b", "c"])["Failures"]
    assert [failure["FailureResource"] for failure in failures] == ["c"]
    first = cloudwatch.describe_insight_rules(MaxResults=1)
    rules = (
        first["InsightRules"]
        + cloudwatch.describe_insight_rules(NextToken=first["NextToken"])["InsightRules"]
    )
    assert [(rule["Name"], rule["State"]) for rule in rules] == [("a", "ENABLED"), ("b", "DISABLED")]
    now = datetime.now(UTC)
    with pytest.raises(ClientError, match="NotImplemented"):
        cloudwatch.get_insight_rule_report(RuleName="a", StartTime=now, EndTime=now, Period=60)
    assert cloudwatch.delete_insight_rules(RuleNames=["a", "b"])["Failures"] == []
    assert cloudwatch.describe_insight_rules()["InsightRules"] == []

"""Tests that log groups survive a restart."""

import time
from typing import Any

import pytest

from support.fakes.served_region import RestartableRegion


@pytest.mark.extended
def test_groups_keep_their_settings_and_streams(restartable: RestartableRegion) -> None:
    logs = restartable.client("logs")
    for name in ("/shop", "/gone"):
        logs.create_log_group(logGroupName=name, tags={"team": "shop"})
        logs.create_log_stream(logGroupName=name, logStreamName="web")
    logs.delete_log_group(logGroupName="/gone")
    logs.put_retention_policy(logGroupName="/shop", retentionInDays=7)
    metric = {"metricName": "errors", "metricNamespace": "shop", "metricValue": "1"}
    logs.put_metric_filter(
        logGroupName="/shop", filterName="errors", filterPattern="ERROR", metricTransformations=[metric]
    )
    logs.put_resource_policy(policyName="events", policyDocument="{}")
    arn = logs.describe_log_groups()["logGroups"][0]["logGroupArn"]
    logs.tag_resource(resourceArn=arn, tags={"stage": "test"})

    def describe() -> list[Any]:
        logs = restartable.client("logs")
        return [
            restartable.client("resourcegroupstaggingapi").get_resources(ResourceTypeFilters=["logs"]),
            logs.describe_log_groups(),
            logs.describe_log_streams(logGroupName="/shop"),
            logs.describe_metric_filters(),
            logs.describe_resource_policies(),
            logs.list_tags_for_resource(resourceArn=arn),
        ]

    restartable.assert_survives_restart(describe)
    restartable.client("resourcegroupstaggingapi").untag_resources(ResourceARNList=[arn], TagKeys=["team"])
    restartable.restart()
    assert restartable.client("logs").list_tags_for_resource(resourceArn=arn)["tags"] == {"stage": "test"}


@pytest.mark.extended
def test_events_survive_until_their_retention_ends_or_their_stream_is_deleted(restartable):
    logs, now, day = restartable.client("logs"), int(time.time() * 1000), 86_400_000
    logs.create_log_group(logGroupName="app")
    for stream, ages in (("web", [20, 0]), ("web", [0]), ("old", [3]), ("gone", [0])):
        names = {"logGroupName": "app", "logStreamName": stream}
        if not logs.describe_log_streams(logGroupName="app", logStreamNamePrefix=stream)["logStreams"]:
            logs.create_log_stream(**names)
        events = [{"timestamp": now - age * day, "message": f"{stream} {age}"} for age in ages]
        logs.put_log_events(**names, logEvents=events)
    logs.delete_log_stream(logGroupName="app", logStreamName="gone")

    def messages():
        events = restartable.client("logs").filter_log_events(logGroupName="app")["events"]
        return sorted(event["message"] for event in events)

    restartable.assert_survives_restart(
        lambda: [restartable.client("logs").get_log_events(logGroupName="app", logStreamName="web")]
    )
    assert messages() == ["old 3", "web 0", "web 0"]
    restartable.client("logs").put_retention_policy(logGroupName="app", retentionInDays=1)
    restartable.restart()
    assert messages() == ["web 0", "web 0"]
    assert len(restartable.region.store.all("logs:EventBatch")) == 2

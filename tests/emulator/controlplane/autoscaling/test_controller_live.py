"""Tests reader auto scaling under real load, through boto3."""

from collections.abc import Iterator
from contextlib import ExitStack
from typing import Any

import psycopg
import pytest

from support.live.region import LocalRegion, eventually, start_local_region

CLOCK_SCALE = 120.0
"""A lab minute takes half a second. Metrics are sampled at most once a second, so an alarm period takes one."""
CONNECTIONS = 10
"""With a target of 4 connections per reader, this many connections need three readers."""
INSTANCE_SQL = "SELECT aurora_db_instance_identifier()"


@pytest.fixture
def region() -> Iterator[LocalRegion]:
    with start_local_region("embedded", CLOCK_SCALE) as running:
        yield running


def scalable_target(cluster: str) -> dict[str, str]:
    return {
        "ServiceNamespace": "rds",
        "ResourceId": f"cluster:{cluster}",
        "ScalableDimension": "rds:cluster:ReadReplicaCount",
    }


def put_tracking_policy(scaling: Any, cluster: str, metric: str, value: float) -> None:
    scaling.put_scaling_policy(
        PolicyName=metric,
        **scalable_target(cluster),
        PolicyType="TargetTrackingScaling",
        TargetTrackingScalingPolicyConfiguration={
            "TargetValue": value,
            "PredefinedMetricSpecification": {"PredefinedMetricType": f"RDSReaderAverage{metric}"},
        },
    )


def alarm_states(region: LocalRegion, cluster: str) -> dict[str, str]:
    """The state of each alarm of a cluster, by metric and side."""
    prefix = f"TargetTracking-cluster:{cluster}-Alarm"
    metric_alarms = region.boto_client("cloudwatch").describe_alarms(AlarmNamePrefix=prefix)["MetricAlarms"]
    return {
        f"{item['MetricName']} {'High' if '-AlarmHigh-' in item['AlarmName'] else 'Low'}": item["StateValue"]
        for item in metric_alarms
    }


def connected_instances(connections: list[psycopg.Connection[Any]]) -> list[str]:
    return [connection.execute(INSTANCE_SQL).fetchall()[0][0] for connection in connections]


@pytest.mark.slow
def test_readers_scale_out_under_load_and_scale_in_after_region_restart(region: LocalRegion) -> None:
    scaling = region.boto_client("application-autoscaling")
    name, writer_only = (
        region.create_cluster(instances=2, prefix="fleet"),
        region.create_cluster(prefix="alone"),
    )
    writer, first = f"{name}-1", f"{name}-2"
    for cluster in (name, writer_only):
        scaling.register_scalable_target(**scalable_target(cluster), MinCapacity=0, MaxCapacity=5)
        put_tracking_policy(scaling, cluster, "DatabaseConnections", 4)
    put_tracking_policy(scaling, name, "CPUUtilization", 95)

    def added_readers() -> dict[str, dict[str, Any]]:
        instances = region.describe_instances(name)
        return {
            identifier: instances[identifier] for identifier in instances if identifier not in (writer, first)
        }

    def activities(cluster: str, **params: Any) -> list[dict[str, Any]]:
        response = scaling.describe_scaling_activities(
            ServiceNamespace="rds", ResourceId=f"cluster:{cluster}", **params
        )
        items: list[dict[str, Any]] = response["ScalingActivities"]
        return items

    def reader(cluster: str) -> str:
        return str(region.describe_cluster(cluster)["ReaderEndpoint"])

    with ExitStack() as load:
        old = [load.enter_context(region.connect(reader(name))) for _ in range(CONNECTIONS)]
        for _ in range(CONNECTIONS):
            load.enter_context(region.connect(reader(writer_only)))
        assert set(connected_instances(old)) == {first}
        eventually(
            lambda: [item for item in activities(name) if item["StatusCode"] == "Successful"],
            "the scale-out has succeeded",
        )
        assert set(alarm_states(region, name)) == {
            f"{metric} {side}"
            for metric in ("CPUUtilization", "DatabaseConnections")
            for side in ("High", "Low")
        }
        assert len(added_readers()) == 2
        for identifier, item in added_readers().items():
            assert identifier.startswith("application-autoscaling-")
            assert (item["DBInstanceStatus"], item["PromotionTier"]) == ("available", 15)
            assert item["DBInstanceClass"] == region.describe_instances(name)[writer]["DBInstanceClass"]
            assert item["TagList"] == [
                {"Key": "application-autoscaling:resourceId", "Value": f"cluster:{name}"}
            ]
            events = region.rds.describe_events(SourceIdentifier=identifier, SourceType="db-instance")
            assert "DB instance created" in [event["Message"] for event in events["Events"]]
        # Existing connections stay on their reader; new ones reach the new readers.
        eventually(
            lambda: region.query(reader(name), INSTANCE_SQL)[0][0] in added_readers(),
            "the endpoint resolves to a new reader",
        )
        assert set(connected_instances(old)) == {first}
        # Without a reader, the connections go to the writer, whose load doesn't trigger scaling.
        assert alarm_states(region, writer_only)["DatabaseConnections High"] == "INSUFFICIENT_DATA"
    region.kill()
    region.start()
    scaling = region.boto_client("application-autoscaling")
    eventually(lambda: not added_readers(), "the added readers are deleted")
    assert set(region.describe_instances(name)) == {writer, first}
    eventually(lambda: activities(name)[0]["StatusCode"] == "Successful", "the scale-in is over")
    shrunk, grown = activities(name)
    assert grown["Description"] == "Setting read replica count to 3."
    assert "AlarmHigh" in grown["Cause"] and grown["Cause"].endswith("policy DatabaseConnections")
    assert shrunk["Description"] == "Setting read replica count to 1." and "AlarmLow" in shrunk["Cause"]
    assert activities(writer_only, IncludeNotScaledActivities=True) == []
    assert len(region.describe_instances(writer_only)) == 1
    scaling.deregister_scalable_target(**scalable_target(name))
    policies = scaling.describe_scaling_policies(ServiceNamespace="rds")["ScalingPolicies"]
    assert {item["ResourceId"] for item in policies} == {f"cluster:{writer_only}"}

"""Tests of the auto scaling controller, one reconcile pass at a time, in a region without servers."""

from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest
from botocore.exceptions import ClientError

from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.autoscaling.activities import scale_out_cooldowns
from aurora_lab.emulator.controlplane.autoscaling.alarms import (
    build_policy_reading,
    collect_datapoints,
    list_scaling_alarms,
)
from aurora_lab.emulator.controlplane.autoscaling.documents import store_policy
from aurora_lab.emulator.controlplane.cloudwatch.provider import CloudWatchProvider
from aurora_lab.emulator.controlplane.clusters.instance_actions import InstanceActions
from support.api.stub_server import boto_client, serve_providers
from support.fakes.autoscaling import AutoScaling, scalable_target, tracking_policy
from support.fakes.dataplane import fail_with
from support.fakes.region import FakeRegion, start_fake_region


@pytest.fixture
def scaling(idle_region: FakeRegion) -> AutoScaling:
    return AutoScaling(idle_region)


def register_target(
    scaling: AutoScaling, low: int = 0, high: int = 5, cluster: str = "shop", **extra: Any
) -> None:
    scaling.provider.register_scalable_target(
        **scalable_target(cluster), MinCapacity=low, MaxCapacity=high, **extra
    )


def put_policy(
    scaling: AutoScaling, value: float = 10, name: str = "p", cluster: str = "shop", **extra: Any
) -> None:
    scaling.provider.put_scaling_policy(
        PolicyName=name, **scalable_target(cluster), **tracking_policy(value, **extra)
    )


def activities(scaling: AutoScaling, **extra: Any) -> list[dict[str, Any]]:
    """Return the scaling activities, newest first."""
    response = scaling.provider.describe_scaling_activities(ServiceNamespace="rds", **extra)
    items: list[dict[str, Any]] = response["ScalingActivities"]
    return items


def not_scaled_reasons(scaling: AutoScaling) -> list[str]:
    """Return the codes of the reasons for not scaling, newest first."""
    items = activities(scaling, IncludeNotScaledActivities=True)
    return [reason["Code"] for item in items for reason in item.get("NotScaledReasons", [])]


def cooldowns(seconds: int = 0) -> dict[str, Any]:
    return {"ScaleOutCooldown": seconds, "ScaleInCooldown": seconds}


def test_readers_scale_out_with_load_and_scale_in_without_it(scaling: AutoScaling) -> None:
    scaling.add_cluster("shop", readers=1)
    register_target(scaling)
    put_policy(scaling, **cooldowns())
    scaling.simulate_minutes("shop", total=25, count=2)
    assert activities(scaling) == []
    scaling.simulate_minutes("shop", total=25, count=1)
    _, *added = scaling.readers("shop")
    assert len(added) == 2
    for reader in added:
        assert reader["DBInstanceIdentifier"].startswith("application-autoscaling-")
        assert (reader["DBInstanceClass"], reader["PromotionTier"]) == ("db.r6g.large", 15)
        tags = scaling.store.get("Tags", reader["DBInstanceArn"]) or {}
        assert tags["TagList"] == [{"Key": "application-autoscaling:resourceId", "Value": "cluster:shop"}]
    (activity,) = activities(scaling)
    assert (
        activity["Description"] == "Setting read replica count to 3."
        and activity["StatusCode"] == "Successful"
    )
    assert activity["Cause"].startswith("monitor alarm TargetTracking-cluster:shop-AlarmHigh-")
    assert activity["Cause"].endswith(" in state ALARM triggered policy p")
    assert activity["StatusMessage"].endswith("Change successfully fulfilled by rds.")
    scaling.simulate_minutes("shop", total=0, count=14)
    assert len(scaling.readers("shop")) == 3
    scaling.simulate_minutes("shop", total=0, count=1)
    # Scale-in stops above the minimum, because it never deletes manually created readers.
    assert [item["DBInstanceIdentifier"] for item in scaling.readers("shop")] == ["shop-1"]
    assert activities(scaling)[0]["Description"] == "Setting read replica count to 1."
    scaling.simulate_minutes("shop", total=0, count=20)
    assert len(scaling.readers("shop")) == 1 and len(activities(scaling)) == 2


def test_new_reader_without_metrics_does_not_cause_further_scale_out(scaling: AutoScaling) -> None:
    scaling.add_cluster("shop", readers=2)
    register_target(scaling)
    put_policy(scaling, 4, **cooldowns())
    scaling.simulate_minutes("shop", 12, 3)
    assert len(scaling.readers("shop")) == 3
    # Only two of the three readers report in this minute. Scaling to 3 × 6 ÷ 4 readers would be too many.
    at = datetime.now(UTC)
    for _ in range(2):
        scaling.region.metrics.record(
            "DatabaseConnections", 6.0, "Count", {"DBClusterIdentifier": "shop", "Role": "READER"}, at=at
        )
    scaling.reconcile()
    scaling.reconcile()
    assert len(scaling.readers("shop")) == 3
    scaling.simulate_minutes("shop", 12, 3)
    assert len(scaling.readers("shop")) == 3
    scaling.simulate_minutes("shop", 20, 3)
    assert len(scaling.readers("shop")) == 5


def test_cluster_without_readers_is_not_scaled(scaling: AutoScaling) -> None:
    scaling.add_cluster("shop")
    register_target(scaling)
    put_policy(scaling)
    later = datetime.now(UTC) + timedelta(hours=1)
    scaling.region.metrics.record(
        "DatabaseConnections", 900, "Count", {"DBClusterIdentifier": "shop", "Role": "WRITER"}, at=later
    )
    for _ in range(20):
        scaling.reconcile()
    assert scaling.readers("shop") == [] and activities(scaling, IncludeNotScaledActivities=True) == []
    assert {alarm["state_value"] for alarm in list_scaling_alarms(scaling.region)} == {"INSUFFICIENT_DATA"}


def test_alarm_becomes_insufficient_data_after_minutes_without_metrics(scaling: AutoScaling) -> None:
    scaling.add_cluster("shop", readers=1)
    register_target(scaling, 1, 1)
    put_policy(scaling)
    scaling.simulate_minutes("shop", total=20, count=3)
    (policy,) = scaling.store.all("ScalingPolicy")
    states = []
    now = datetime.fromisoformat(policy["_lab"]["seen"]) + timedelta(minutes=3)
    assert not collect_datapoints(scaling.region, policy, now), (
        "a datapoint that is only late doesn't count as missing yet"
    )
    for _ in range(5):
        now += timedelta(minutes=1)
        assert collect_datapoints(scaling.region, policy, now)
        states.append(policy["_lab"]["alarms"]["High"]["state"])
        assert build_policy_reading(policy).metric is None
    assert states == ["ALARM"] * 4 + ["INSUFFICIENT_DATA"]


def test_idle_cluster_scales_in_although_every_other_sample_is_late(scaling: AutoScaling) -> None:
    scaling.add_cluster("shop", readers=1)
    register_target(scaling)
    put_policy(scaling)
    scaling.simulate_minutes("shop", total=25, count=3)
    assert len(scaling.readers("shop")) > 1
    for _ in range(10):
        scaling.simulate_minutes("shop", total=0, count=1)
        (policy,) = scaling.store.all("ScalingPolicy")
        policy["_lab"]["points"].append(None)
        store_policy(scaling.region, policy)
    assert len(scaling.readers("shop")) == 1


@pytest.mark.parametrize(("unit", "state"), [("Count", "ALARM"), ("Percent", "INSUFFICIENT_DATA")])
def test_alarm_counts_only_datapoints_with_policy_unit(scaling: AutoScaling, unit: str, state: str) -> None:
    scaling.add_cluster("shop", readers=1)
    register_target(scaling)
    custom = {
        "MetricName": "DatabaseConnections",
        "Namespace": "AWS/RDS",
        "Statistic": "Average",
        "Unit": unit,
        "Dimensions": [{"Name": "DBClusterIdentifier", "Value": "shop"}, {"Name": "Role", "Value": "READER"}],
    }
    scaling.provider.put_scaling_policy(
        PolicyName="p",
        **scalable_target("shop"),
        PolicyType="TargetTrackingScaling",
        TargetTrackingScalingPolicyConfiguration={"TargetValue": 10, "CustomizedMetricSpecification": custom},
    )
    scaling.simulate_minutes("shop", total=25, count=3)
    (high, _) = list_scaling_alarms(scaling.region)
    assert (high["unit"], high["state_value"]) == (unit, state)


def test_cooldowns_delay_scaling_and_expire_on_lab_clock(scaling: AutoScaling) -> None:
    def backdate(key: str, lab_seconds: float) -> None:
        """Move the time of the last scaling activity back by `lab_seconds`."""
        stored = scaling.store.get("ScalableTarget", "cluster:shop")
        assert stored is not None
        stored["_lab"]["past"][key] -= scaling.region.clock.to_real_seconds(lab_seconds)
        scaling.store.put("ScalableTarget", "cluster:shop", stored)

    scaling.add_cluster("shop", readers=1)
    register_target(scaling, 0, 15)
    put_policy(scaling, **cooldowns(3000))
    scaling.simulate_minutes("shop", total=40, count=3)
    assert len(scaling.readers("shop")) == 4
    # A scale-out doesn't delay a scale-in.
    scaling.simulate_minutes("shop", total=25, count=15)
    assert len(scaling.readers("shop")) == 3
    scaling.simulate_minutes("shop", total=5, count=15)
    assert len(scaling.readers("shop")) == 3, "the scale-in cooldown delays the next scale-in"
    backdate("in_at", 3000)
    scaling.simulate_minutes("shop", total=15, count=1)
    assert len(scaling.readers("shop")) == 2
    scaling.simulate_minutes("shop", total=35, count=3)
    assert len(scaling.readers("shop")) == 2, "the scale-out cooldown delays the next scale-out"
    scaling.simulate_minutes("shop", total=45, count=1)
    assert len(scaling.readers("shop")) == 5, "a larger scale-out doesn't wait for the cooldown"
    scaling.simulate_minutes("shop", total=25, count=15)
    assert len(scaling.readers("shop")) == 3, "a scale-out ends the scale-in cooldown"
    scaling.simulate_minutes("shop", total=35, count=3)
    assert len(scaling.readers("shop")) == 3
    backdate("out_at", 3000)
    scaling.simulate_minutes("shop", total=35, count=1)
    assert len(scaling.readers("shop")) == 4


def test_each_scale_out_records_cooldown_in_effect(scaling: AutoScaling) -> None:
    scaling.add_cluster("shop", readers=1)
    register_target(scaling)
    put_policy(scaling, **cooldowns(60))
    scaling.simulate_minutes("shop", total=25, count=3)
    put_policy(scaling, **cooldowns(36_000))
    (activity,) = activities(scaling)
    assert scale_out_cooldowns(scaling.region, "cluster:shop") == {activity["ActivityId"]: 60}
    scaling.simulate_minutes("shop", total=45, count=3)
    assert scale_out_cooldowns(scaling.region, "cluster:shop")[activities(scaling)[0]["ActivityId"]] == 36_000
    scaling.simulate_minutes("shop", total=0, count=15)
    assert len(activities(scaling)) == 3
    assert len(scale_out_cooldowns(scaling.region, "cluster:shop")) == 2, (
        "a scale-in records no scale-out cooldown"
    )


def test_min_and_max_capacity_are_enforced_only_on_available_cluster(scaling: AutoScaling) -> None:
    scaling.add_cluster("shop")
    register_target(scaling, 2, 5)
    scaling.simulate_minutes("shop", total=0, count=1)
    assert len(scaling.readers("shop")) == 2
    assert activities(scaling)[0]["Cause"] == "minimum capacity was set to 2"
    register_target(scaling, 0, 1)
    scaling.simulate_minutes("shop", total=0, count=1)
    assert len(scaling.readers("shop")) == 1
    assert activities(scaling)[0]["Cause"] == "maximum capacity was set to 1"
    scaling.add_cluster("busy", status="modifying")
    register_target(scaling, 1, 1, cluster="busy")
    scaling.simulate_minutes("busy", total=0, count=1)
    assert scaling.readers("busy") == []


def test_reason_for_not_scaling_is_recorded_once(scaling: AutoScaling) -> None:
    scaling.add_cluster("shop", readers=1)
    register_target(scaling, 1, 2)
    put_policy(scaling, **cooldowns())
    scaling.simulate_minutes("shop", total=90, count=9)
    assert len(scaling.readers("shop")) == 2
    assert not_scaled_reasons(scaling) == ["AlreadyAtMaxCapacity"]
    assert [item["Description"] for item in activities(scaling)] == ["Setting read replica count to 2."]
    scaling.simulate_minutes("shop", total=0, count=25)
    assert not_scaled_reasons(scaling) == ["AlreadyAtMinCapacity", "AlreadyAtMaxCapacity"]


@pytest.mark.parametrize("suspended", ["DynamicScalingOutSuspended", "DynamicScalingInSuspended"])
def test_suspended_direction_does_not_scale(scaling: AutoScaling, suspended: str) -> None:
    scaling.add_cluster("shop", readers=1)
    register_target(scaling, SuspendedState={suspended: True})
    put_policy(scaling, **cooldowns())
    scaling.simulate_minutes("shop", total=30, count=3)
    grown = len(scaling.readers("shop"))
    scaling.simulate_minutes("shop", total=0, count=15)
    counts = (grown, len(scaling.readers("shop")))
    assert counts == ((1, 1) if "Out" in suspended else (3, 3))


def test_rds_error_marks_scaling_activity_failed(
    scaling: AutoScaling, monkeypatch: pytest.MonkeyPatch
) -> None:
    scaling.add_cluster("shop", readers=1)
    register_target(scaling)
    put_policy(scaling)
    error = aws_error("InstanceQuotaExceededFault", "Quota exceeded.")
    monkeypatch.setattr(InstanceActions, "create_db_instance", fail_with(error))
    scaling.simulate_minutes("shop", total=30, count=3)
    (failed,) = activities(scaling)
    assert (failed["StatusCode"], failed["StatusMessage"]) == (
        "Failed",
        "Failed to set read replica count to 3. Reason: Quota exceeded.",
    )


def test_scaling_activity_resumes_after_region_restart(tmp_path: Path) -> None:
    with start_fake_region(tmp_path, idle=True) as region:
        scaling = AutoScaling(region)
        scaling.add_cluster("shop", readers=1)
        register_target(scaling)
        put_policy(scaling, **cooldowns())
        scaling.simulate_minutes("shop", total=30, count=2)
    for status, readers in (("Pending", 1), ("InProgress", 3), ("Successful", 3)):
        with start_fake_region(tmp_path, idle=True) as region:
            scaling = AutoScaling(region)
            dimensions = {"DBClusterIdentifier": "shop", "Role": "READER"}
            region.metrics.record("DatabaseConnections", 30, "Count", dimensions)
            scaling.reconcile()
            (activity,) = activities(scaling)
            assert (activity["StatusCode"], len(scaling.readers("shop"))) == (status, readers)


def test_deleting_cluster_removes_its_target_and_policies(scaling: AutoScaling) -> None:
    scaling.add_cluster("shop", readers=1)
    register_target(scaling)
    put_policy(scaling)
    scaling.store.delete("DBCluster", "shop")
    scaling.reconcile()
    assert scaling.store.all("ScalableTarget") == [] and scaling.store.all("ScalingPolicy") == []


def test_cloudwatch_describes_policy_alarms_until_policy_is_deleted(scaling: AutoScaling) -> None:
    scaling.add_cluster("shop", readers=1)
    register_target(scaling)
    put_policy(scaling, 50)
    with serve_providers({"cloudwatch": CloudWatchProvider(scaling.region)}) as server:
        cloudwatch = boto_client(server, "cloudwatch")

        def describe_alarm(side: str) -> dict[str, Any]:
            prefix = f"TargetTracking-cluster:shop-Alarm{side}"
            matches: list[dict[str, Any]] = cloudwatch.describe_alarms(AlarmNamePrefix=prefix)["MetricAlarms"]
            assert len(matches) == 1
            return matches[0]

        assert {describe_alarm(side)["StateValue"] for side in ("High", "Low")} == {"INSUFFICIENT_DATA"}
        scaling.simulate_minutes("shop", total=60, count=3)
        high, low = describe_alarm("High"), describe_alarm("Low")
        assert (high["StateValue"], low["StateValue"]) == ("ALARM", "OK")
        assert "3 datapoints [60" in high["StateReason"] and high["Period"] == 60
        for alarm, operator, threshold, points in (
            (high, "GreaterThanThreshold", 50, 3),
            (low, "LessThanThreshold", 45, 15),
        ):
            assert (alarm["ComparisonOperator"], alarm["Threshold"]) == (operator, threshold)
            assert (alarm["EvaluationPeriods"], alarm["Statistic"]) == (points, "Average")
            assert {dimension["Name"]: dimension["Value"] for dimension in alarm["Dimensions"]} == {
                "DBClusterIdentifier": "shop",
                "Role": "READER",
            }
        since = describe_alarm("High")["StateUpdatedTimestamp"]
        cloudwatch.delete_alarms(AlarmNames=[high["AlarmName"]])
        assert describe_alarm("High")["StateUpdatedTimestamp"] == since
        with pytest.raises(ClientError, match="belongs to a scaling policy"):
            cloudwatch.disable_alarm_actions(AlarmNames=[high["AlarmName"]])
        scaling.provider.delete_scaling_policy(PolicyName="p", **scalable_target("shop"))
        assert cloudwatch.describe_alarms()["MetricAlarms"] == []

"""What the scaling thread does, pass by pass, on a region without servers."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.autoscaling.activities import scale_out_cooldowns
from aurora_lab.emulator.controlplane.autoscaling.alarms import (
    build_policy_reading,
    collect_datapoints,
    list_scaling_alarms,
)
from aurora_lab.emulator.controlplane.moto.mount import MotoMount
from support.api.stub_server import boto_client, serve_providers
from support.fakes.autoscaling import FakeScalingRegion, make_scaling_region, scalable_target, tracking_policy


@pytest.fixture
def region(tmp_path: Path) -> Iterator[FakeScalingRegion]:
    with make_scaling_region(tmp_path) as opened:
        yield opened


def register(
    region: FakeScalingRegion, low: int = 0, high: int = 5, cluster: str = "shop", **more: Any
) -> None:
    region.provider.register_scalable_target(
        **scalable_target(cluster), MinCapacity=low, MaxCapacity=high, **more
    )


def put(
    region: FakeScalingRegion, value: float = 10, name: str = "p", cluster: str = "shop", **more: Any
) -> None:
    region.provider.put_scaling_policy(
        PolicyName=name, **scalable_target(cluster), **tracking_policy(value, **more)
    )


def activities(region: FakeScalingRegion, **more: Any) -> list[dict[str, Any]]:
    """What DescribeScalingActivities answers, newest first."""
    answer = region.provider.describe_scaling_activities(ServiceNamespace="rds", **more)
    found: list[dict[str, Any]] = answer["ScalingActivities"]
    return found


def reasons(region: FakeScalingRegion) -> list[str]:
    """Why it did not scale, newest first."""
    found = activities(region, IncludeNotScaledActivities=True)
    return [reason["Code"] for item in found for reason in item.get("NotScaledReasons", [])]


def at_once(cooldown: int = 0) -> dict[str, Any]:
    return {"ScaleOutCooldown": cooldown, "ScaleInCooldown": cooldown}


def test_the_fleet_grows_and_shrinks_with_the_load(region: FakeScalingRegion) -> None:
    region.add_cluster("shop", readers=1)
    register(region)
    put(region, **at_once())
    region.simulate_minutes("shop", total=25, count=2)
    assert activities(region) == []
    region.simulate_minutes("shop", total=25, count=1)
    _, *made = region.readers("shop")
    assert len(made) == 2
    for reader in made:
        assert reader["DBInstanceIdentifier"].startswith("application-autoscaling-")
        assert (reader["DBInstanceClass"], reader["PromotionTier"]) == ("db.r6g.large", 15)
        tags = region.store.get("Tags", reader["DBInstanceArn"]) or {}
        assert tags["TagList"] == [{"Key": "application-autoscaling:resourceId", "Value": "cluster:shop"}]
    (done,) = activities(region)
    assert done["Description"] == "Setting read replica count to 3." and done["StatusCode"] == "Successful"
    assert done["Cause"].startswith("monitor alarm TargetTracking-cluster:shop-AlarmHigh-")
    assert done["Cause"].endswith(" in state ALARM triggered policy p")
    assert done["StatusMessage"].endswith("Change successfully fulfilled by rds.")
    region.simulate_minutes("shop", total=0, count=14)
    assert len(region.readers("shop")) == 3
    region.simulate_minutes("shop", total=0, count=1)
    # It would go down to the minimum, and leaves what was made by hand.
    assert [item["DBInstanceIdentifier"] for item in region.readers("shop")] == ["shop-1"]
    assert activities(region)[0]["Description"] == "Setting read replica count to 1."
    region.simulate_minutes("shop", total=0, count=20)
    assert len(region.readers("shop")) == 1 and len(activities(region)) == 2


def test_a_reader_that_has_not_reported_yet_is_not_counted_as_load(region: FakeScalingRegion) -> None:
    region.add_cluster("shop", readers=2)
    register(region)
    put(region, 4, **at_once())
    region.simulate_minutes("shop", 12, 3)
    assert len(region.readers("shop")) == 3
    # The third is there, and the next minute is that of the two: 3 × 6 ÷ 4 readers would be too many.
    at = datetime.now(UTC)
    for _ in range(2):
        region.metrics.record(
            "DatabaseConnections", 6.0, "Count", {"DBClusterIdentifier": "shop", "Role": "READER"}, at=at
        )
    region.reader_scaling.reconcile()
    region.reader_scaling.reconcile()
    assert len(region.readers("shop")) == 3
    region.simulate_minutes("shop", 12, 3)
    assert len(region.readers("shop")) == 3
    region.simulate_minutes("shop", 20, 3)
    assert len(region.readers("shop")) == 5


def test_without_a_reader_nothing_happens(region: FakeScalingRegion) -> None:
    region.add_cluster("shop")
    register(region)
    put(region)
    later = datetime.now(UTC) + timedelta(hours=1)
    region.metrics.record(
        "DatabaseConnections", 900, "Count", {"DBClusterIdentifier": "shop", "Role": "WRITER"}, at=later
    )
    for _ in range(20):
        region.reader_scaling.reconcile()
    assert region.readers("shop") == [] and activities(region, IncludeNotScaledActivities=True) == []
    assert {alarm.state for alarm in list_scaling_alarms(region)} == {"INSUFFICIENT_DATA"}  # type: ignore[arg-type]


def test_minutes_without_a_report_end_in_insufficient_data(region: FakeScalingRegion) -> None:
    region.add_cluster("shop", readers=1)
    register(region, 1, 1)
    put(region)
    region.simulate_minutes("shop", total=20, count=3)
    (policy,) = region.store.all("ScalingPolicy")
    states = []
    now = datetime.fromisoformat(policy["_lab"]["seen"]) + timedelta(minutes=3)
    assert not collect_datapoints(region, policy, now), "a minute may be late"  # type: ignore[arg-type]
    for _ in range(5):
        now += timedelta(minutes=1)
        assert collect_datapoints(region, policy, now)  # type: ignore[arg-type]
        states.append(policy["_lab"]["alarms"]["High"]["state"])
        assert build_policy_reading(policy).metric is None
    assert states == ["ALARM"] * 4 + ["INSUFFICIENT_DATA"]


@pytest.mark.parametrize(("unit", "state"), [("Count", "ALARM"), ("Percent", "INSUFFICIENT_DATA")])
def test_only_values_in_the_unit_that_is_asked_for_count(
    region: FakeScalingRegion, unit: str, state: str
) -> None:
    region.add_cluster("shop", readers=1)
    register(region)
    custom = {
        "MetricName": "DatabaseConnections",
        "Namespace": "AWS/RDS",
        "Statistic": "Average",
        "Unit": unit,
        "Dimensions": [{"Name": "DBClusterIdentifier", "Value": "shop"}, {"Name": "Role", "Value": "READER"}],
    }
    region.provider.put_scaling_policy(
        PolicyName="p",
        **scalable_target("shop"),
        PolicyType="TargetTrackingScaling",
        TargetTrackingScalingPolicyConfiguration={"TargetValue": 10, "CustomizedMetricSpecification": custom},
    )
    region.simulate_minutes("shop", total=25, count=3)
    (high, _) = list_scaling_alarms(region)  # type: ignore[arg-type]
    assert (high.definition["unit"], high.state) == (unit, state)


def test_cooldowns_run_on_the_lab_clock(region: FakeScalingRegion) -> None:
    def age(key: str, lab_seconds: float) -> None:
        """As if what was done last had been done so much earlier."""
        stored = region.store.get("ScalableTarget", "cluster:shop")
        assert stored is not None
        stored["_lab"]["past"][key] -= region.clock.to_real_seconds(lab_seconds)
        region.store.put("ScalableTarget", "cluster:shop", stored)

    region.add_cluster("shop", readers=1)
    register(region, 0, 15)
    put(region, **at_once(3000))
    region.simulate_minutes("shop", total=40, count=3)
    assert len(region.readers("shop")) == 4
    # A scale-out holds up no scale-in.
    region.simulate_minutes("shop", total=25, count=15)
    assert len(region.readers("shop")) == 3
    region.simulate_minutes("shop", total=5, count=15)
    assert len(region.readers("shop")) == 3, "a scale-in holds up the next one"
    age("in_at", 3000)
    region.simulate_minutes("shop", total=15, count=1)
    assert len(region.readers("shop")) == 2
    region.simulate_minutes("shop", total=35, count=3)
    assert len(region.readers("shop")) == 2, "a scale-out holds up the next one"
    region.simulate_minutes("shop", total=45, count=1)
    assert len(region.readers("shop")) == 5, "but not one for more readers than it was for"
    region.simulate_minutes("shop", total=25, count=15)
    assert len(region.readers("shop")) == 3, "and it ends the cooldown of a scale-in"
    region.simulate_minutes("shop", total=35, count=3)
    assert len(region.readers("shop")) == 3
    age("out_at", 3000)
    region.simulate_minutes("shop", total=35, count=1)
    assert len(region.readers("shop")) == 4


def test_which_cooldown_a_scale_out_met_is_known_afterwards(region: FakeScalingRegion) -> None:
    region.add_cluster("shop", readers=1)
    register(region)
    put(region, **at_once(60))
    region.simulate_minutes("shop", total=25, count=3)
    put(region, **at_once(36_000))
    (made,) = activities(region)
    assert scale_out_cooldowns(region, "cluster:shop") == {made["ActivityId"]: 60}
    region.simulate_minutes("shop", total=45, count=3)
    assert scale_out_cooldowns(region, "cluster:shop")[activities(region)[0]["ActivityId"]] == 36_000
    region.simulate_minutes("shop", total=0, count=15)
    assert len(activities(region)) == 3
    assert len(scale_out_cooldowns(region, "cluster:shop")) == 2, "a scale-in met none"


def test_bounds_bring_the_fleet_into_range_where_the_cluster_is_active(region: FakeScalingRegion) -> None:
    region.add_cluster("shop")
    register(region, 2, 5)
    region.simulate_minutes("shop", total=0, count=1)
    assert len(region.readers("shop")) == 2
    assert activities(region)[0]["Cause"] == "minimum capacity was set to 2"
    register(region, 0, 1)
    region.simulate_minutes("shop", total=0, count=1)
    assert len(region.readers("shop")) == 1
    assert activities(region)[0]["Cause"] == "maximum capacity was set to 1"
    region.add_cluster("busy", status="modifying")
    register(region, 1, 1, cluster="busy")
    region.simulate_minutes("busy", total=0, count=1)
    assert region.readers("busy") == []


def test_why_it_does_not_scale_is_kept_once(region: FakeScalingRegion) -> None:
    region.add_cluster("shop", readers=1)
    register(region, 1, 2)
    put(region, **at_once())
    region.simulate_minutes("shop", total=90, count=9)
    assert len(region.readers("shop")) == 2
    assert reasons(region) == ["AlreadyAtMaxCapacity"]
    assert [item["Description"] for item in activities(region)] == ["Setting read replica count to 2."]
    region.simulate_minutes("shop", total=0, count=25)
    assert reasons(region) == ["AlreadyAtMinCapacity", "AlreadyAtMaxCapacity"]


@pytest.mark.parametrize("suspended", ["DynamicScalingOutSuspended", "DynamicScalingInSuspended"])
def test_a_suspended_direction(region: FakeScalingRegion, suspended: str) -> None:
    region.add_cluster("shop", readers=1)
    register(region, SuspendedState={suspended: True})
    put(region, **at_once())
    region.simulate_minutes("shop", total=30, count=3)
    grown = len(region.readers("shop"))
    region.simulate_minutes("shop", total=0, count=15)
    seen = (grown, len(region.readers("shop")))
    assert seen == ((1, 1) if "Out" in suspended else (3, 3))


def test_a_refusal_is_a_failed_activity(region: FakeScalingRegion) -> None:
    region.add_cluster("shop", readers=1)
    register(region)
    put(region)
    region.reader_scaling.instance_actions.create_error = aws_error(
        "InstanceQuotaExceededFault", "Quota exceeded."
    )  # type: ignore[attr-defined]
    region.simulate_minutes("shop", total=30, count=3)
    (failed,) = activities(region)
    assert (failed["StatusCode"], failed["StatusMessage"]) == (
        "Failed",
        "Failed to set read replica count to 3. Reason: Quota exceeded.",
    )


def test_a_killed_region_goes_on_where_it_was(region: FakeScalingRegion, tmp_path: Path) -> None:
    region.add_cluster("shop", readers=1)
    register(region)
    put(region, **at_once())
    region.simulate_minutes("shop", total=30, count=2)
    reopened = FakeScalingRegion(tmp_path / "region.sqlite3")
    about = {"DBClusterIdentifier": "shop", "Role": "READER"}
    reopened.metrics.record("DatabaseConnections", 30, "Count", about)
    reopened.reader_scaling.reconcile()
    (begun,) = activities(reopened)
    assert begun["StatusCode"] == "Pending" and len(reopened.readers("shop")) == 1
    reopened.store.close()
    again = FakeScalingRegion(tmp_path / "region.sqlite3")
    again.reader_scaling.reconcile()
    assert activities(again)[0]["StatusCode"] == "InProgress" and len(again.readers("shop")) == 3
    again.reader_scaling.reconcile()
    assert activities(again)[0]["StatusCode"] == "Successful"
    again.store.close()


def test_a_deleted_cluster_takes_its_target_along(region: FakeScalingRegion) -> None:
    region.add_cluster("shop", readers=1)
    register(region)
    put(region)
    region.store.delete("DBCluster", "shop")
    region.reader_scaling.reconcile()
    assert region.store.all("ScalableTarget") == [] and region.store.all("ScalingPolicy") == []


def test_cloudwatch_shows_the_alarms_as_they_are(region: FakeScalingRegion) -> None:
    region.add_cluster("shop", readers=1)
    register(region)
    put(region, 50)

    def alarms() -> list[Any]:
        return list_scaling_alarms(region)  # type: ignore[arg-type]

    with serve_providers({}, fallback=MotoMount(region.metrics, alarms=alarms)) as server:
        cloudwatch = boto_client(server, "cloudwatch")

        def shown(side: str) -> dict[str, Any]:
            prefix = f"TargetTracking-cluster:shop-Alarm{side}"
            found: list[dict[str, Any]] = cloudwatch.describe_alarms(AlarmNamePrefix=prefix)["MetricAlarms"]
            assert len(found) == 1
            return found[0]

        assert {shown(side)["StateValue"] for side in ("High", "Low")} == {"INSUFFICIENT_DATA"}
        region.simulate_minutes("shop", total=60, count=3)
        high, low = shown("High"), shown("Low")
        assert (high["StateValue"], low["StateValue"]) == ("ALARM", "OK")
        assert "3 datapoints [60" in high["StateReason"] and high["Period"] == 60
        for alarm, operator, threshold, points in (
            (high, "GreaterThanThreshold", 50, 3),
            (low, "LessThanThreshold", 45, 15),
        ):
            assert (alarm["ComparisonOperator"], alarm["Threshold"]) == (operator, threshold)
            assert (alarm["EvaluationPeriods"], alarm["Statistic"]) == (points, "Average")
            assert {each["Name"]: each["Value"] for each in alarm["Dimensions"]} == {
                "DBClusterIdentifier": "shop",
                "Role": "READER",
            }
        since = shown("High")["StateUpdatedTimestamp"]
        cloudwatch.delete_alarms(AlarmNames=[high["AlarmName"]])
        assert shown("High")["StateUpdatedTimestamp"] == since
        mine = {"AlarmName": "mine", "EvaluationPeriods": 1, "ComparisonOperator": "LessThanThreshold"}
        cloudwatch.put_metric_alarm(
            **mine, Threshold=1, Period=60, MetricName="m", Namespace="n", Statistic="Sum"
        )
        region.provider.delete_scaling_policy(PolicyName="p", **scalable_target("shop"))
        assert [item["AlarmName"] for item in cloudwatch.describe_alarms()["MetricAlarms"]] == ["mine"]

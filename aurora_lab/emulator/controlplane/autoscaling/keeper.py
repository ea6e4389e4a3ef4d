"""One thread that acts for Application Auto Scaling: alarms, decisions, activities.

    condition                        what is done
    an unfinished activity           its next step
    a target whose cluster is gone   it is removed, with its policies and alarms
    a new minute of a metric         alarms are evaluated, the model decides, an activity begins

All state is in the documents, so a killed region continues where it was.
"""

from __future__ import annotations

import uuid
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import cached_property
from typing import TYPE_CHECKING, Any

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.autoscaling.documents import (
    ACTIVITY,
    OPEN,
    POLICY,
    PREFIX,
    RESOURCE_TAG,
    SIDES,
    TARGET,
    Activity,
    Policy,
    Target,
    activities_of,
    alarm_name,
    cluster_name,
    cluster_of,
    is_its_own,
    is_settled,
    new_activity,
    policies_of,
    put_activity,
    put_policy,
    readers_of,
    remove_target,
    tracked_metric,
    tracking,
)
from aurora_lab.emulator.controlplane.clusters.documents import members
from aurora_lab.emulator.controlplane.resources.documents import INSTANCE, Cluster
from aurora_lab.emulator.controlplane.state.metrics import NAMESPACE, Sample
from aurora_lab.emulator.controlplane.state.part import WatchingPart
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import picked
from aurora_lab.models.target_tracking import (
    HIGH_POINTS,
    LOW_POINTS,
    SPARE_POINTS,
    AlarmState,
    Decision,
    Fleet,
    Hold,
    Past,
    Point,
    Reading,
    Tracking,
    average,
    decide,
    high_alarm,
    low_alarm,
)

if TYPE_CHECKING:
    from aurora_lab.emulator.controlplane.clusters.instance_actions import InstanceActions


LOOK_SECONDS = 0.25
"""Real seconds between two checks while there are targets or activities."""


class ReaderScaling(WatchingPart):
    """Only this thread follows policies and carries out activities."""

    def __init__(self, region: RegionState) -> None:
        super().__init__(region, "reader scaling", LOOK_SECONDS)

    def look(self) -> float | None:
        store = self.region.store
        going_on = [item for item in store.all(ACTIVITY) if item["StatusCode"] in OPEN]
        for activity in going_on:
            advance(self.region, self.instances, activity)
        targets = store.all(TARGET)
        for target in targets:
            with store.transaction():
                self._look_at(target["ResourceId"])
        return LOOK_SECONDS if going_on or targets else None

    @cached_property
    def instances(self) -> InstanceActions:
        """The API's operations on instances, which scaling uses like any client."""
        # Imported late, as in the daemon, because it takes most of the import time.
        from aurora_lab.emulator.controlplane.clusters.instance_actions import InstanceActions  # noqa: PLC0415

        return InstanceActions(self.region)

    def _look_at(self, resource: str) -> None:
        region = self.region
        target = region.store.get(TARGET, resource)
        cluster = cluster_of(region, resource)
        if target is None:
            return
        if cluster is None:
            remove_target(region, resource)
            return
        now, policies = datetime.now(UTC), policies_of(region, resource)
        changed = [policy for policy in policies if take_points(region, policy, now)]
        for policy in changed:
            put_policy(region, policy)
        if changed and open_activity(region, resource) is None:
            decision = decide(
                self._fleet(target, cluster),
                [reading(policy) for policy in policies],
                past_of(region, target),
            )
            begin_decided(region, cluster, policies, decision)

    def _fleet(self, target: Target, cluster: Cluster) -> Fleet:
        region, suspended = self.region, target["SuspendedState"]
        return Fleet(
            readers=len(readers_of(region, cluster)),
            removable=removable(region, target["ResourceId"], cluster),
            minimum=target["MinCapacity"],
            maximum=target["MaxCapacity"],
            available=is_settled(region, cluster),
            out_suspended=suspended["DynamicScalingOutSuspended"],
            in_suspended=suspended["DynamicScalingInSuspended"],
        )


# The two CloudWatch alarms of each policy: how their states are determined, and how CloudWatch shows them.
#
# A point is the metric of all readers in one lab minute. The region samples no more often than once in a real second
# (`SAMPLE_LAB_SECONDS`), so on a lab clock that is faster than 60 a point is one of those samples. CloudWatch shows a
# period of 60 seconds, as on AWS: here these are seconds of the lab clock, while the times of its metrics are the
# real ones.
#
# The alarms belong to Application Auto Scaling. If a user deletes or changes one in CloudWatch, the next check
# restores it; on AWS the policy would be broken (FACTS 6.10: AWS warns not to).

PERIOD_SECONDS = 60
LATE_MINUTES = 3.5
"""After so many lab minutes without a sample, a minute counts as one without a point."""
FASTEST_SECONDS = 1.0
"""The minimum of real seconds between two samples."""
STATISTICS: dict[str, Callable[[Sequence[float]], Point]] = {
    "Average": average,
    "Sum": sum,
    "Minimum": min,
    "Maximum": max,
    "SampleCount": len,
}


@dataclass(frozen=True, slots=True)
class Alarm:
    """An alarm as CloudWatch shows it."""

    name: str
    definition: Mapping[str, object]
    """The arguments of moto's `put_metric_alarm`."""
    state: str
    reason: str
    since: datetime


def take_points(region: RegionState, policy: Policy, now: datetime) -> bool:
    """Add new minutes to a policy's points, and update its alarms; False if there are none."""
    private = policy["_lab"]
    configuration = policy["TargetTrackingScalingPolicyConfiguration"]
    name, statistic, unit = tracked_metric(configuration)
    seen = datetime.fromisoformat(private.get("seen") or policy["CreationTime"])
    samples = region.metrics.newest(
        name, DBClusterIdentifier=cluster_name(policy["ResourceId"]), Role="READER"
    )
    samples = [sample for sample in samples if unit in (None, sample.unit)]
    minutes = _minutes(samples, STATISTICS[statistic], seen)
    minute = timedelta(seconds=max(region.clock.real(PERIOD_SECONDS), FASTEST_SECONDS))
    if not minutes and now - seen > minute * LATE_MINUTES:
        minutes = [(seen + minute, None, 0)]
    if not minutes:
        return False
    points = [*private["points"], *(point for _, point, _ in minutes)]
    private["points"] = points[-LOW_POINTS - SPARE_POINTS :]
    private["seen"] = minutes[-1][0].isoformat()
    private["reporters"] = minutes[-1][2]
    _judge(region, policy, tracking(configuration))
    return True


def reading(policy: Policy) -> Reading:
    """The states of a policy's alarms and its newest point, for the model."""
    private = policy["_lab"]
    high, low = (AlarmState(private["alarms"][side]["state"]) for side in SIDES)
    points = private["points"]
    return Reading(
        tracking(policy["TargetTrackingScalingPolicyConfiguration"]),
        points[-1] if points else None,
        high,
        low,
        private.get("reporters"),
    )


def cloudwatch_alarms(region: RegionState) -> list[Alarm]:
    return [_alarm(policy, side) for policy in region.store.all(POLICY) for side in SIDES]


def _minutes(
    samples: Sequence[Sample], statistic: Callable[[Sequence[float]], Point], seen: datetime
) -> list[tuple[datetime, Point, int]]:
    """The time, the point and the number of readers for each minute; its samples have the same time."""
    times = sorted({sample.at for sample in samples if sample.at > seen})
    values = {at: [each.value for each in samples if each.at == at] for at in times}
    return [(at, statistic(found), len(found)) for at, found in values.items()]


def _judge(region: RegionState, policy: Policy, rule: Tracking) -> None:
    points: list[Point] = policy["_lab"]["points"]
    for side, judge in zip(SIDES, (high_alarm, low_alarm), strict=True):
        alarm = policy["_lab"]["alarms"][side]
        state = judge(points, rule, AlarmState(alarm["state"]))
        if state.value != alarm["state"]:
            alarm.update(state=state.value, reason=_reason(side, state, points, rule), since=region.now())


def _reason(side: str, state: AlarmState, points: Sequence[Point], rule: Tracking) -> str:
    count = HIGH_POINTS if side == "High" else LOW_POINTS
    known = [f"{point:.6g}" for point in points[-count - SPARE_POINTS :] if point is not None][-count:]
    if state is AlarmState.INSUFFICIENT_DATA:
        return f"Insufficient Data: {count} datapoints were unknown."
    threshold = rule.target if side == "High" else rule.low_threshold
    crossed = f"{'greater' if side == 'High' else 'less'} than the threshold ({threshold})"
    word = "were" if state is AlarmState.ALARM else "were not all"
    return f"Threshold Crossed: {len(known)} datapoints [{', '.join(known)}] {word} {crossed}."


def _alarm(policy: Policy, side: str) -> Alarm:
    configuration = policy["TargetTrackingScalingPolicyConfiguration"]
    rule, (metric, statistic, unit) = tracking(configuration), tracked_metric(configuration)
    private = policy["_lab"]["alarms"][side]
    high, name = side == "High", alarm_name(policy, side)
    dimensions = {"DBClusterIdentifier": cluster_name(policy["ResourceId"]), "Role": "READER"}
    definition = {
        "name": name,
        "namespace": NAMESPACE,
        "metric_name": metric,
        "comparison_operator": "GreaterThanThreshold" if high else "LessThanThreshold",
        "evaluation_periods": HIGH_POINTS if high else LOW_POINTS,
        "period": PERIOD_SECONDS,
        "threshold": rule.target if high else rule.low_threshold,
        "statistic": statistic,
        "description": f"DO NOT EDIT OR DELETE. For TargetTrackingScaling policy {policy['PolicyARN']}.",
        "dimensions": [{"Name": key, "Value": value} for key, value in dimensions.items()],
        "alarm_actions": [policy["PolicyARN"]],
        "unit": unit,
    }
    since = datetime.fromisoformat(private["since"]).astimezone(UTC)
    return Alarm(name, definition, private["state"], private["reason"], since)


# Scaling activities: create or delete instances until the cluster has the desired number of readers.
#
# As elsewhere in the region, an activity's status says what is to be done, so a killed region continues it:
#
#     status        what is done                                                                → next
#     Pending       the readers to add are created, those to remove deleted, as by RDS's own API → InProgress, Failed
#     InProgress    until each of them is available, or gone                                     → Successful, Failed
#
# Descriptions and messages follow the pattern that AWS documents for other services ("Setting desired count to 1.",
# "Change successfully fulfilled by ecs."). Its words for Aurora are not published.


LAST_TIER = 15
"""The promotion tier of readers that auto scaling creates (FACTS 6.7)."""
NOT_SCALED = (Hold.AT_MAXIMUM, Hold.AT_MINIMUM, Hold.AT_DESIRED)
"""Reasons not to scale for which AWS records an activity."""


def adjust(region: RegionState, target: Target, cluster: Cluster) -> None:
    """Bring the readers into the target's range, if the cluster is active (API `RegisterScalableTarget`)."""
    resource = target["ResourceId"]
    if not is_settled(region, cluster) or open_activity(region, resource) is not None:
        return
    readers = len(readers_of(region, cluster))
    if readers < target["MinCapacity"]:
        to = target["MinCapacity"]
        begin(region, resource, cluster, to, f"minimum capacity was set to {to}")
    elif readers > target["MaxCapacity"]:
        to = max(target["MaxCapacity"], readers - removable(region, resource, cluster))
        if to < readers:
            cause = f"maximum capacity was set to {target['MaxCapacity']}"
            begin(region, resource, cluster, to, cause)


def begin(
    region: RegionState,
    resource: str,
    cluster: Cluster,
    to: int,
    cause: str,
    *,
    direction: str | None = None,
    cooldown: float | None = None,
) -> None:
    """Store an activity that leads to `to` readers. The newest of auto scaling's own readers go first: AWS
    does not document its choice.

    `direction`: `out` or `in` if a policy asks, which starts a cooldown. `cooldown`: its ScaleOutCooldown.
    """
    readers = readers_of(region, cluster)
    activity = new_activity(region, resource, f"Setting read replica count to {to}.", cause, "Pending")
    surplus = len(readers) - to
    own = [item["DBInstanceIdentifier"] for item in readers if is_its_own(region, resource, item)]
    activity["_lab"].update(
        {
            "to": to,
            "direction": direction,
            "cooldown": cooldown,
            "add": [f"{PREFIX}{uuid.uuid4()}" for _ in range(-surplus)],
            "remove": own[::-1][: max(surplus, 0)],
        }
    )
    put_activity(region, activity)


def begin_decided(region: RegionState, cluster: Cluster, policies: list[Policy], decision: Decision) -> None:
    """Begin the model's decision, or record why an alarm doesn't lead to scaling."""
    if decision.policy is None:
        return
    policy = policies[decision.policy]
    resource = policy["ResourceId"]
    readers = len(readers_of(region, cluster))
    outward = policy["_lab"]["alarms"]["High"]["state"] == "ALARM"
    alarm = alarm_name(policy, SIDES[0] if outward else SIDES[1])
    cause = f"monitor alarm {alarm} in state ALARM triggered policy {policy['PolicyName']}"
    if decision.to is not None:
        begin(
            region,
            resource,
            cluster,
            decision.to,
            cause,
            direction="out" if decision.to > readers else "in",
            cooldown=tracking(policy["TargetTrackingScalingPolicyConfiguration"]).out_cooldown,
        )
    elif decision.hold in NOT_SCALED:
        _note_not_scaled(region, resource, decision.hold, cause, readers)


def cooldowns(region: RegionState, resource: str) -> dict[str, float]:
    """By activity, the ScaleOutCooldown in seconds that applied when a policy's scale-out began."""
    return {
        item["ActivityId"]: seconds
        for item in activities_of(region, resource)
        if item["_lab"].get("direction") == "out" and (seconds := item["_lab"].get("cooldown")) is not None
    }


def open_activity(region: RegionState, resource: str) -> Activity | None:
    """The unfinished activity, or None."""
    return next((item for item in activities_of(region, resource) if item["StatusCode"] in OPEN), None)


def removable(region: RegionState, resource: str, cluster: Cluster) -> int:
    """How many readers were created by auto scaling."""
    return sum(is_its_own(region, resource, item) for item in readers_of(region, cluster))


def past_of(region: RegionState, target: Target) -> Past:
    """The last scaling by the target's policies, with its age in lab seconds."""
    past, now = target["_lab"]["past"], datetime.now(UTC).timestamp()

    def age(key: str) -> float | None:
        return None if past.get(key) is None else (now - past[key]) * region.clock.scale

    return Past(past.get("out_to", 0), age("out_at"), age("in_at"))


def advance(region: RegionState, instances: InstanceActions, activity: Activity) -> None:
    """Take the next step of an unfinished activity."""
    cluster = cluster_of(region, activity["ResourceId"])
    if cluster is None:
        _finish(region, activity, "the DB cluster is gone")
    elif activity["StatusCode"] == "Pending":
        try:
            _order(region, instances, cluster, activity)
        except AwsError as error:
            _finish(region, activity, error.message)
        else:
            activity["StatusCode"] = "InProgress"
            activity["StatusMessage"] = (
                f"Successfully set read replica count to {activity['_lab']['to']}. "
                "Waiting for change to be fulfilled by rds."
            )
            put_activity(region, activity)
    else:
        _look(region, cluster, activity)


def _order(region: RegionState, instances: InstanceActions, cluster: Cluster, activity: Activity) -> None:
    for name in activity["_lab"]["add"]:
        if region.store.get(INSTANCE, name) is None:
            writer = region.store.get(INSTANCE, cluster["_lab"]["writer"] or "")
            if writer is None:
                raise AwsError("InvalidDBClusterStateFault", "the DB cluster has no writer")
            instances.create_db_instance(
                DBInstanceIdentifier=name,
                DBInstanceClass=writer["DBInstanceClass"],
                Engine=writer["Engine"],
                DBClusterIdentifier=cluster["DBClusterIdentifier"],
                PromotionTier=LAST_TIER,
                Tags=[{"Key": RESOURCE_TAG, "Value": activity["ResourceId"]}],
            )
    for name in activity["_lab"]["remove"]:
        reader = region.store.get(INSTANCE, name)
        # A reader that has become the writer in a failover stays.
        if reader and reader["DBInstanceStatus"] != "deleting" and name != cluster["_lab"]["writer"]:
            instances.delete_db_instance(DBInstanceIdentifier=name, SkipFinalSnapshot=True)


def _look(region: RegionState, cluster: Cluster, activity: Activity) -> None:
    private = activity["_lab"]
    present = {item["DBInstanceIdentifier"]: item["DBInstanceStatus"] for item in members(region, cluster)}
    added = [present[name] for name in private["add"] if name in present]
    if private["add"] and not added:
        _finish(region, activity, "the new readers were deleted")
        return
    gone = all(present.get(name) != "deleting" for name in private["remove"])
    if gone and all(status == "available" for status in added):
        _finish(region, activity)


def _finish(region: RegionState, activity: Activity, failure: str | None = None) -> None:
    private, now = activity["_lab"], datetime.now(UTC).timestamp()
    count = f"set read replica count to {private['to']}."
    if failure is None:
        status, message = "Successful", f"Successfully {count} Change successfully fulfilled by rds."
    else:
        status, message = "Failed", f"Failed to {count} Reason: {failure}"
    activity.update({"StatusCode": status, "StatusMessage": message, "EndTime": region.now()})
    with region.store.transaction():
        put_activity(region, activity)
        target = region.store.get(TARGET, activity["ResourceId"])
        if target is None or failure is not None:
            return
        if private["direction"] == "out":
            # A scale-out ends the cooldown of a scale-in (model, rule 10).
            target["_lab"]["past"] = {"out_to": private["to"], "out_at": now}
        elif private["direction"] == "in":
            target["_lab"]["past"]["in_at"] = now
        region.store.put(TARGET, activity["ResourceId"], target)


def _note_not_scaled(region: RegionState, resource: str, hold: Hold, cause: str, readers: int) -> None:
    """Record why an alarm didn't scale; only once in a row, because the alarm goes on."""
    newest = next(iter(activities_of(region, resource)), None)
    code = hold.value
    if newest and [reason["Code"] for reason in newest.get("NotScaledReasons", [])] == [code]:
        return
    target = region.store.get(TARGET, resource)
    names = {Hold.AT_MAXIMUM: ("MaxCapacity",), Hold.AT_MINIMUM: ("MinCapacity",)}
    figures: Any = picked(target or {}, names[hold]) if hold in names else {"CurrentCapacity": readers}
    status = "Successful" if hold is Hold.AT_DESIRED else "Failed"
    activity = new_activity(region, resource, "Attempting to scale due to alarm triggered", cause, status)
    figures["Code"] = code
    activity["NotScaledReasons"] = [figures]
    activity["EndTime"] = activity["StartTime"]
    put_activity(region, activity)

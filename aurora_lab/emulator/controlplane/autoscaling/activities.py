"""Scaling activities, which create or delete instances until a cluster has the desired number of readers.

An activity's status determines its next step, so a killed region resumes it:

    status        action                                                 → next status
    Pending       create and delete readers through the RDS API          → InProgress, Failed
    InProgress    wait until each reader is available or deleted         → Successful, Failed

AWS has not published its descriptions and messages for Aurora. Ours follow the pattern that AWS documents for other
services ("Setting desired count to 1.", "Change successfully fulfilled by ecs.").
"""

import uuid
from datetime import UTC, datetime
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.autoscaling.documents import (
    READER_NAME_PREFIX,
    RESOURCE_TAG,
    TARGET,
    UNFINISHED_STATUSES,
    Activity,
    Policy,
    Target,
    alarm_name,
    build_activity,
    can_scale,
    find_target_cluster,
    is_autoscaled_reader,
    list_activities,
    list_readers,
    parse_tracking_policy,
    store_activity,
)
from aurora_lab.emulator.controlplane.clusters.documents import load_cluster_instances
from aurora_lab.emulator.controlplane.schema.documents import INSTANCE, Cluster
from aurora_lab.emulator.controlplane.state.databases import find_writer
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import pick_fields
from aurora_lab.models.target_tracking import NotScaledReason, ScalingDecision, ScalingHistory
lazy from aurora_lab.emulator.controlplane.clusters.instance_actions import InstanceActions

AUTOSCALED_PROMOTION_TIER = 15
"""Readers that auto scaling creates have the lowest failover priority (FACTS 6.7)."""
RECORDED_NOT_SCALED_REASONS = {
    NotScaledReason.AT_MAXIMUM: "MaxCapacity",
    NotScaledReason.AT_MINIMUM: "MinCapacity",
    NotScaledReason.AT_DESIRED: "CurrentCapacity",
}
"""Reasons not to scale for which AWS records an activity, and the capacity that it reports with each."""


def enforce_capacity_range(region: RegionState, target: Target, cluster: Cluster) -> None:
    """Scale the readers into the target's range if the cluster is available (API `RegisterScalableTarget`)."""
    resource_id = target["ResourceId"]
    if not can_scale(region, cluster) or find_unfinished_activity(region, resource_id) is not None:
        return
    readers = len(list_readers(region, cluster))
    if readers < target["MinCapacity"]:
        desired = target["MinCapacity"]
        start_activity(region, resource_id, cluster, desired, f"minimum capacity was set to {desired}")
    elif readers > target["MaxCapacity"]:
        desired = max(target["MaxCapacity"], readers - count_autoscaled_readers(region, resource_id, cluster))
        if desired < readers:
            cause = f"maximum capacity was set to {target['MaxCapacity']}"
            start_activity(region, resource_id, cluster, desired, cause)


def start_activity(
    region: RegionState,
    resource_id: str,
    cluster: Cluster,
    desired_readers: int,
    cause: str,
    *,
    direction: str | None = None,
    cooldown: float | None = None,
) -> None:
    """Store an activity that scales the cluster to `desired_readers`.

    The newest auto-scaled readers are removed first. AWS does not document its order.

    If a policy triggered the activity, `direction` is `out` or `in`, which starts a cooldown, and `cooldown` is the
    policy's ScaleOutCooldown.
    """
    readers = list_readers(region, cluster)
    activity = build_activity(
        region, resource_id, f"Setting read replica count to {desired_readers}.", cause, "Pending"
    )
    surplus = len(readers) - desired_readers
    autoscaled = [
        item["DBInstanceIdentifier"] for item in readers if is_autoscaled_reader(region, resource_id, item)
    ]
    activity["_lab"].update(
        {
            "to": desired_readers,
            "direction": direction,
            "cooldown": cooldown,
            "add": [f"{READER_NAME_PREFIX}{uuid.uuid4()}" for _ in range(-surplus)],
            "remove": autoscaled[::-1][: max(surplus, 0)],
        }
    )
    store_activity(region, activity)


def apply_scaling_decision(
    region: RegionState, cluster: Cluster, policies: list[Policy], decision: ScalingDecision
) -> None:
    """Start the activity that `decide_scaling` chose, or record why an alarm did not cause scaling."""
    if decision.policy_index is None:
        return
    policy = policies[decision.policy_index]
    resource_id = policy["ResourceId"]
    readers = len(list_readers(region, cluster))
    is_scale_out = policy["_lab"]["alarms"]["High"]["state"] == "ALARM"
    alarm = alarm_name(policy, "High" if is_scale_out else "Low")
    cause = f"monitor alarm {alarm} in state ALARM triggered policy {policy['PolicyName']}"
    if decision.desired is not None:
        start_activity(
            region,
            resource_id,
            cluster,
            decision.desired,
            cause,
            direction="out" if decision.desired > readers else "in",
            cooldown=parse_tracking_policy(policy["TargetTrackingScalingPolicyConfiguration"]).out_cooldown,
        )
    elif decision.not_scaled_reason in RECORDED_NOT_SCALED_REASONS:
        _record_not_scaled(region, resource_id, decision.not_scaled_reason, cause, readers)


def scale_out_cooldowns(region: RegionState, resource_id: str) -> dict[str, float]:
    """Map the activity id of each policy-triggered scale-out to its ScaleOutCooldown, in seconds."""
    return {
        item["ActivityId"]: seconds
        for item in list_activities(region, resource_id)
        if item["_lab"].get("direction") == "out" and (seconds := item["_lab"].get("cooldown")) is not None
    }


def find_unfinished_activity(region: RegionState, resource_id: str) -> Activity | None:
    return next(
        (item for item in list_activities(region, resource_id) if item["StatusCode"] in UNFINISHED_STATUSES),
        None,
    )


def count_autoscaled_readers(region: RegionState, resource_id: str, cluster: Cluster) -> int:
    return sum(is_autoscaled_reader(region, resource_id, item) for item in list_readers(region, cluster))


def read_scaling_history(region: RegionState, target: Target) -> ScalingHistory:
    """Return the last scaling by the target's policies, with ages in lab seconds."""
    past = target["_lab"]["past"]
    now = datetime.now(UTC).timestamp()

    def age(key: str) -> float | None:
        return None if past.get(key) is None else (now - past[key]) * region.clock.scale

    return ScalingHistory(past.get("out_to", 0), age("out_at"), age("in_at"))


def advance_activity(region: RegionState, instance_actions: InstanceActions, activity: Activity) -> None:
    """Run the next step of an unfinished activity."""
    cluster = find_target_cluster(region, activity["ResourceId"])
    if cluster is None:
        _finish_activity(region, activity, "the DB cluster no longer exists")
    elif activity["StatusCode"] == "Pending":
        try:
            _create_and_delete_readers(region, instance_actions, cluster, activity)
        except AwsError as error:
            _finish_activity(region, activity, error.message)
        else:
            activity["StatusCode"] = "InProgress"
            activity["StatusMessage"] = (
                f"Successfully set read replica count to {activity['_lab']['to']}. "
                "Waiting for change to be fulfilled by rds."
            )
            store_activity(region, activity)
    else:
        _finish_if_fulfilled(region, cluster, activity)


def _create_and_delete_readers(
    region: RegionState, instance_actions: InstanceActions, cluster: Cluster, activity: Activity
) -> None:
    for name in activity["_lab"]["add"]:
        if region.store.get(INSTANCE, name) is None:
            writer = find_writer(region.store, cluster)
            if writer is None:
                raise AwsError("InvalidDBClusterStateFault", "the DB cluster has no writer")
            instance_actions.create_db_instance(
                DBInstanceIdentifier=name,
                DBInstanceClass=writer["DBInstanceClass"],
                Engine=writer["Engine"],
                DBClusterIdentifier=cluster["DBClusterIdentifier"],
                PromotionTier=AUTOSCALED_PROMOTION_TIER,
                Tags=[{"Key": RESOURCE_TAG, "Value": activity["ResourceId"]}],
            )
    for name in activity["_lab"]["remove"]:
        reader = region.store.get(INSTANCE, name)
        # Don't delete a reader that a failover has promoted to writer.
        if reader and reader["DBInstanceStatus"] != "deleting" and name != cluster["_lab"]["writer"]:
            instance_actions.delete_db_instance(DBInstanceIdentifier=name, SkipFinalSnapshot=True)


def _finish_if_fulfilled(region: RegionState, cluster: Cluster, activity: Activity) -> None:
    private = activity["_lab"]
    statuses = {
        item["DBInstanceIdentifier"]: item["DBInstanceStatus"]
        for item in load_cluster_instances(region, cluster)
    }
    added = [statuses[name] for name in private["add"] if name in statuses]
    if private["add"] and not added:
        _finish_activity(region, activity, "the new readers were deleted")
        return
    all_removed = all(statuses.get(name) != "deleting" for name in private["remove"])
    if all_removed and all(status == "available" for status in added):
        _finish_activity(region, activity)


def _finish_activity(region: RegionState, activity: Activity, failure: str | None = None) -> None:
    private = activity["_lab"]
    now = datetime.now(UTC).timestamp()
    description = f"set read replica count to {private['to']}."
    if failure is None:
        status = "Successful"
        message = f"Successfully {description} Change successfully fulfilled by rds."
    else:
        status = "Failed"
        message = f"Failed to {description} Reason: {failure}"
    activity.update({"StatusCode": status, "StatusMessage": message, "EndTime": region.now()})
    with region.store.transaction():
        store_activity(region, activity)
        target = region.store.get(TARGET, activity["ResourceId"])
        if target is None or failure is not None:
            return
        if private["direction"] == "out":
            # A scale-out ends the cooldown of a scale-in (rule 10 in `models/target_tracking.py`).
            target["_lab"]["past"] = {"out_to": private["to"], "out_at": now}
        elif private["direction"] == "in":
            target["_lab"]["past"]["in_at"] = now
        region.store.put(TARGET, activity["ResourceId"], target)


def _record_not_scaled(
    region: RegionState, resource_id: str, not_scaled_reason: NotScaledReason, cause: str, readers: int
) -> None:
    """Record why an alarm did not cause scaling. Skip the reason if it repeats the latest activity's."""
    newest = next(iter(list_activities(region, resource_id)), None)
    code = not_scaled_reason.value
    if newest and [reason["Code"] for reason in newest.get("NotScaledReasons", [])] == [code]:
        return
    target: Any = region.store.get(TARGET, resource_id) or {}
    capacities = {**target, "CurrentCapacity": readers}
    details: Any = pick_fields(capacities, [RECORDED_NOT_SCALED_REASONS[not_scaled_reason]])
    status = "Successful" if not_scaled_reason is NotScaledReason.AT_DESIRED else "Failed"
    activity = build_activity(
        region, resource_id, "Attempting to scale due to alarm triggered", cause, status
    )
    details["Code"] = code
    activity["NotScaledReasons"] = [details]
    activity["EndTime"] = activity["StartTime"]
    store_activity(region, activity)

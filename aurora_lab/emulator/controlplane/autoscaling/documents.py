"""Builds, stores and looks up the documents of scalable targets, scaling policies and scaling activities."""

import secrets
import time
import uuid
from collections.abc import Iterable, Mapping
from typing import Any, Final, TypedDict

from aurora_lab.emulator.controlplane.clusters.documents import load_cluster_instances
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER, Cluster, Instance
from aurora_lab.emulator.controlplane.schema.shapes import ScalableTarget, ScalingActivity, ScalingPolicy
from aurora_lab.emulator.controlplane.simple_resources.tags import list_tags, tags_to_dict
from aurora_lab.emulator.controlplane.state.global_databases import secondary_storage_server
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind
from aurora_lab.models.target_tracking import DEFAULT_COOLDOWN_SECONDS, AlarmState, TrackingPolicy

SERVICE_NAMESPACE = "rds"
SCALABLE_DIMENSION = "rds:cluster:ReadReplicaCount"
"""The only scalable dimension of RDS (FACTS 6.1)."""
READER_NAME_PREFIX = "application-autoscaling-"
RESOURCE_TAG = "application-autoscaling:resourceId"
"""With READER_NAME_PREFIX, this tag marks the readers that auto scaling created (FACTS 6.7)."""
SERVICE_LINKED_ROLE = (
    "aws-service-role/rds.application-autoscaling.amazonaws.com/"
    "AWSServiceRoleForApplicationAutoScaling_RDSCluster"
)
"""The IAM role with which auto scaling manages Aurora readers (FACTS 6.13)."""
ALARM_SIDES = ("High", "Low")
UNFINISHED_STATUSES = ("Pending", "InProgress")
MAX_ACTIVITIES_PER_TARGET = 200
"""How many scaling activities are kept. AWS limits them by age instead, to six weeks."""
PREDEFINED_METRICS = {
    "RDSReaderAverageCPUUtilization": "CPUUtilization",
    "RDSReaderAverageDatabaseConnections": "DatabaseConnections",
}
"""The metric that each predefined metric type tracks (FACTS 6.3)."""


class TargetPrivate(TypedDict):
    tags: dict[str, str]
    past: Document
    """When a policy last scaled out (`out_at`) and in (`in_at`), as Unix times.

    `out_to` is the number of readers after the last scale-out.
    """


class Target(ScalableTarget):
    _lab: TargetPrivate


class PolicyPrivate(TypedDict, total=False):
    alarms: dict[str, Document]
    """The id, state, reason and time of the last state change, for each of `High` and `Low`."""
    points: list[Any]
    """The metric's recent datapoints, one per minute, oldest first."""
    seen: str
    reporters: Any
    """The number of readers that contributed to the newest datapoint."""


class Policy(ScalingPolicy):
    _lab: PolicyPrivate


class ActivityPrivate(TypedDict, total=False):
    begun: int
    direction: str | None
    """`out` or `in` if a policy started the activity."""
    cooldown: float | None
    to: int
    """The desired number of readers."""
    add: list[str]
    """Identifiers of the instances to create. `remove` lists those to delete."""
    remove: list[str]


class Activity(ScalingActivity):
    _lab: ActivityPrivate


TARGET: Final = Kind[Target]("ScalableTarget")
POLICY: Final = Kind[Policy]("ScalingPolicy")
ACTIVITY: Final = Kind[Activity]("ScalingActivity")


def parse_cluster_name(resource_id: str) -> str:
    """Return `shop` for the resource id `cluster:shop`."""
    return resource_id.partition(":")[2]


def find_target_cluster(region: RegionState, resource_id: str) -> Cluster | None:
    """Return a target's cluster, or None if it is deleted or being deleted."""
    cluster = region.store.get(CLUSTER, parse_cluster_name(resource_id))
    return None if cluster is None or cluster["Status"] == "deleting" else cluster


def list_readers(region: RegionState, cluster: Cluster) -> list[Instance]:
    """Return all instances except the writer, oldest first, including those being created or deleted."""
    writer = cluster["_lab"]["writer"]
    return [
        item for item in load_cluster_instances(region, cluster) if item["DBInstanceIdentifier"] != writer
    ]


def can_scale(region: RegionState, cluster: Cluster) -> bool:
    """Return whether the cluster and all its instances are available, as scaling requires (FACTS 6.6).

    A secondary cluster of a global database never scales (FACTS 6.14).
    """
    instances = load_cluster_instances(region, cluster)
    return (
        cluster["Status"] == "available"
        and secondary_storage_server(cluster) is None
        and bool(instances)
        and all(item["DBInstanceStatus"] == "available" for item in instances)
    )


def is_autoscaled_reader(region: RegionState, resource_id: str, reader: Instance) -> bool:
    """Return whether auto scaling created a reader, judging by its name and its tag (FACTS 6.7, 6.8)."""
    tags = tags_to_dict(list_tags(region, reader["DBInstanceArn"]))
    return (
        reader["DBInstanceIdentifier"].startswith(READER_NAME_PREFIX)
        and tags.get(RESOURCE_TAG) == resource_id
    )


def build_target(region: RegionState, resource_id: str, minimum: int, maximum: int) -> Target:
    """Return the document of a new scalable target, without tags."""
    arn = f"arn:aws:application-autoscaling:{region.name}:{region.account}:scalable-target/"
    return {
        "ServiceNamespace": SERVICE_NAMESPACE,
        "ResourceId": resource_id,
        "ScalableDimension": SCALABLE_DIMENSION,
        "MinCapacity": minimum,
        "MaxCapacity": maximum,
        "RoleARN": f"arn:aws:iam::{region.account}:role/{SERVICE_LINKED_ROLE}",
        "CreationTime": region.now(),
        "SuspendedState": {
            "DynamicScalingInSuspended": False,
            "DynamicScalingOutSuspended": False,
            "ScheduledScalingSuspended": False,
        },
        "ScalableTargetARN": arn + secrets.token_hex(18),
        "_lab": {"tags": {}, "past": {}},
    }


def build_policy(region: RegionState, resource_id: str, name: str) -> Policy:
    """Return the document of a new scaling policy, without its configuration."""
    identifier = uuid.uuid4()
    arn = f"arn:aws:autoscaling:{region.name}:{region.account}:scalingPolicy:{identifier}"
    return {
        "PolicyARN": f"{arn}:resource/{SERVICE_NAMESPACE}/{resource_id}:policyName/{name}",
        "PolicyName": name,
        "ServiceNamespace": SERVICE_NAMESPACE,
        "ResourceId": resource_id,
        "ScalableDimension": SCALABLE_DIMENSION,
        "PolicyType": "TargetTrackingScaling",
        "CreationTime": region.now(),
        "_lab": {"alarms": {side: _initial_alarm_state(region) for side in ALARM_SIDES}, "points": []},
    }


def _initial_alarm_state(region: RegionState) -> Document:
    return {
        "id": str(uuid.uuid4()),
        "state": AlarmState.INSUFFICIENT_DATA.value,
        "reason": "Unchecked: Initial alarm creation",
        "since": region.now(),
    }


def build_activity(
    region: RegionState, resource_id: str, description: str, cause: str, status: str
) -> Activity:
    return {
        "ActivityId": str(uuid.uuid4()),
        "ServiceNamespace": SERVICE_NAMESPACE,
        "ResourceId": resource_id,
        "ScalableDimension": SCALABLE_DIMENSION,
        "Description": description,
        "Cause": cause,
        "StartTime": region.now(),
        "StatusCode": status,
        # Orders activities that have the same StartTime.
        "_lab": {"begun": time.time_ns()},
    }


def alarm_name(policy: Policy, side: str) -> str:
    """Return AWS's name for an alarm, such as `TargetTracking-cluster:shop-AlarmHigh-UUID`."""
    return f"TargetTracking-{policy['ResourceId']}-Alarm{side}-{policy['_lab']['alarms'][side]['id']}"


def format_policy_alarms(region: RegionState, policy: Policy) -> list[dict[str, str]]:
    arn = f"arn:aws:cloudwatch:{region.name}:{region.account}:alarm:"
    names = [alarm_name(policy, side) for side in ALARM_SIDES]
    return [{"AlarmName": name, "AlarmARN": arn + name} for name in names]


def policy_store_key(resource_id: str, name: str) -> str:
    return f"{resource_id}/{name}"


def list_policies(region: RegionState, resource_id: str) -> list[Policy]:
    return [item for item in region.store.all(POLICY) if item["ResourceId"] == resource_id]


def list_activities(region: RegionState, resource_id: str) -> list[Activity]:
    """Return a target's scaling activities, newest first."""
    activities = [item for item in region.store.all(ACTIVITY) if item["ResourceId"] == resource_id]
    return sort_newest_first(activities)


def sort_newest_first(activities: Iterable[Activity]) -> list[Activity]:
    """Sort activities in the order in which the API returns them."""
    return sorted(
        activities, key=lambda item: (item["StartTime"], item["_lab"].get("begun", 0)), reverse=True
    )


def store_policy(region: RegionState, policy: Policy) -> None:
    region.store.put(POLICY, policy_store_key(policy["ResourceId"], policy["PolicyName"]), policy)


def store_activity(region: RegionState, activity: Activity) -> None:
    """Store an activity, and delete its target's oldest activities beyond the limit."""
    with region.store.transaction():
        region.store.put(ACTIVITY, activity["ActivityId"], activity)
        for expired in list_activities(region, activity["ResourceId"])[MAX_ACTIVITIES_PER_TARGET:]:
            region.store.delete(ACTIVITY, expired["ActivityId"])


def remove_target(region: RegionState, resource_id: str) -> None:
    """Remove a target with its policies and alarms. Its readers and activities are kept."""
    with region.store.transaction():
        for policy in list_policies(region, resource_id):
            region.store.delete(POLICY, policy_store_key(resource_id, policy["PolicyName"]))
        region.store.delete(TARGET, resource_id)


def parse_tracking_policy(configuration: Mapping[str, Any]) -> TrackingPolicy:
    """Convert a policy's configuration for the scaling model, with AWS's defaults (FACTS 6.9)."""
    return TrackingPolicy(
        target=configuration["TargetValue"],
        out_cooldown=configuration.get("ScaleOutCooldown", DEFAULT_COOLDOWN_SECONDS),
        in_cooldown=configuration.get("ScaleInCooldown", DEFAULT_COOLDOWN_SECONDS),
        can_scale_in=not configuration.get("DisableScaleIn", False),
    )


def tracked_metric(configuration: Mapping[str, Any]) -> tuple[str, str, str | None]:
    """Return the name and statistic of the metric that a policy tracks, and the unit to filter samples by, if any."""
    if predefined := configuration.get("PredefinedMetricSpecification"):
        return PREDEFINED_METRICS[predefined["PredefinedMetricType"]], "Average", None
    custom = configuration["CustomizedMetricSpecification"]
    return custom["MetricName"], custom["Statistic"], custom.get("Unit")

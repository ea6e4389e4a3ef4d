"""Scalable targets, policies and scaling activities as documents, and what the API shows of them."""

from __future__ import annotations

import secrets
import time
import uuid
from collections.abc import Iterable, Mapping
from typing import Any, Final, TypedDict

from aurora_lab.emulator.controlplane.api.errors import AwsError, aws_error, not_implemented_error
from aurora_lab.emulator.controlplane.clusters.documents import members
from aurora_lab.emulator.controlplane.metadata.tags import as_dict, tags_of
from aurora_lab.emulator.controlplane.resources.documents import CLUSTER, Cluster, Instance
from aurora_lab.emulator.controlplane.resources.shapes import ScalableTarget, ScalingActivity, ScalingPolicy
from aurora_lab.emulator.controlplane.state.common import MOST_READERS
from aurora_lab.emulator.controlplane.state.global_databases import storage_server_of
from aurora_lab.emulator.controlplane.state.metrics import NAMESPACE as RDS_METRICS
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind
from aurora_lab.models.target_tracking import COOLDOWN_SECONDS, AlarmState, Tracking


class TargetPrivate(TypedDict):
    tags: dict[str, str]
    past: dict[str, Any]
    """The last scaling by its policies: `out_to`, and `out_at` and `in_at` in seconds since the epoch."""


class Target(ScalableTarget):
    _lab: TargetPrivate


class PolicyPrivate(TypedDict, total=False):
    alarms: dict[str, dict[str, Any]]
    """For `High` and `Low`: id, state, reason, and the time of the last change."""
    points: list[Any]
    """The metric's values of the last minutes, the newest last."""
    seen: str
    reporters: Any
    """The number of readers in the newest point."""


class Policy(ScalingPolicy):
    _lab: PolicyPrivate


class ActivityPrivate(TypedDict, total=False):
    begun: int
    direction: str | None
    """`out` or `in` if a policy began the activity."""
    cooldown: float | None
    to: int
    """The desired number of readers."""
    add: list[str]
    """Instance identifiers, as in `remove`."""
    remove: list[str]


class Activity(ScalingActivity):
    _lab: ActivityPrivate


TARGET: Final = Kind[Target]("ScalableTarget")
POLICY: Final = Kind[Policy]("ScalingPolicy")
ACTIVITY: Final = Kind[Activity]("ScalingActivity")
NAMESPACE = "rds"
DIMENSION = "rds:cluster:ReadReplicaCount"
"""FACTS 6.1."""
PREFIX = "application-autoscaling-"
RESOURCE_TAG = "application-autoscaling:resourceId"
"""FACTS 6.7."""
ROLE = "aws-service-role/rds.application-autoscaling.amazonaws.com/AWSServiceRoleForApplicationAutoScaling_RDSCluster"
"""FACTS 6.13."""
SIDES = ("High", "Low")
OPEN = ("Pending", "InProgress")
"""Statuses of an activity that is not over."""
KEPT_ACTIVITIES = 200
"""For each target; AWS keeps activities for six weeks."""


def cluster_name(resource: str) -> str:
    """`shop` of `cluster:shop`."""
    return resource.partition(":")[2]


def cluster_of(region: RegionState, resource: str) -> Cluster | None:
    """A target's cluster, or None if it is deleted or being deleted."""
    cluster = region.store.get(CLUSTER, cluster_name(resource))
    return None if cluster is None or cluster["Status"] == "deleting" else cluster


def readers_of(region: RegionState, cluster: Cluster) -> list[Instance]:
    """All instances except the writer, the oldest first, including those being created or deleted."""
    writer = cluster["_lab"]["writer"]
    return [item for item in members(region, cluster) if item["DBInstanceIdentifier"] != writer]


def is_settled(region: RegionState, cluster: Cluster) -> bool:
    """Whether the cluster and all its instances are available, as scaling requires (FACTS 6.6).

    False for a secondary cluster of a global database (FACTS 6.14).
    """
    instances = members(region, cluster)
    return (
        cluster["Status"] == "available"
        and storage_server_of(cluster) is None
        and bool(instances)
        and all(item["DBInstanceStatus"] == "available" for item in instances)
    )


def is_its_own(region: RegionState, resource: str, reader: Instance) -> bool:
    """Whether auto scaling created a reader, by its name and its tag (FACTS 6.7, 6.8)."""
    tags = as_dict(tags_of(region, reader["DBInstanceArn"]))
    return reader["DBInstanceIdentifier"].startswith(PREFIX) and tags.get(RESOURCE_TAG) == resource


def new_target(region: RegionState, resource: str, minimum: int, maximum: int) -> Target:
    """The document of a new target, without tags."""
    arn = f"arn:aws:application-autoscaling:{region.name}:{region.account}:scalable-target/"
    return {
        "ServiceNamespace": NAMESPACE,
        "ResourceId": resource,
        "ScalableDimension": DIMENSION,
        "MinCapacity": minimum,
        "MaxCapacity": maximum,
        "RoleARN": f"arn:aws:iam::{region.account}:role/{ROLE}",
        "CreationTime": region.now(),
        "SuspendedState": {
            "DynamicScalingInSuspended": False,
            "DynamicScalingOutSuspended": False,
            "ScheduledScalingSuspended": False,
        },
        "ScalableTargetARN": arn + secrets.token_hex(18),
        "_lab": {"tags": {}, "past": {}},
    }


def new_policy(region: RegionState, resource: str, name: str) -> Policy:
    """The document of a new policy, without its configuration."""
    identifier = uuid.uuid4()
    arn = f"arn:aws:autoscaling:{region.name}:{region.account}:scalingPolicy:{identifier}"
    return {
        "PolicyARN": f"{arn}:resource/{NAMESPACE}/{resource}:policyName/{name}",
        "PolicyName": name,
        "ServiceNamespace": NAMESPACE,
        "ResourceId": resource,
        "ScalableDimension": DIMENSION,
        "PolicyType": "TargetTrackingScaling",
        "CreationTime": region.now(),
        "_lab": {"alarms": {side: new_alarm(region) for side in SIDES}, "points": []},
    }


def new_alarm(region: RegionState) -> Document:
    """A new alarm, without data."""
    return {
        "id": str(uuid.uuid4()),
        "state": AlarmState.INSUFFICIENT_DATA.value,
        "reason": "Unchecked: Initial alarm creation",
        "since": region.now(),
    }


def new_activity(region: RegionState, resource: str, description: str, cause: str, status: str) -> Activity:
    return {
        "ActivityId": str(uuid.uuid4()),
        "ServiceNamespace": NAMESPACE,
        "ResourceId": resource,
        "ScalableDimension": DIMENSION,
        "Description": description,
        "Cause": cause,
        "StartTime": region.now(),
        "StatusCode": status,
        # For the order of activities that have the same StartTime.
        "_lab": {"begun": time.time_ns()},
    }


def alarm_name(policy: Policy, side: str) -> str:
    """AWS's name for an alarm, such as `TargetTracking-cluster:shop-AlarmHigh-UUID`."""
    return f"TargetTracking-{policy['ResourceId']}-Alarm{side}-{policy['_lab']['alarms'][side]['id']}"


def alarms_of(region: RegionState, policy: Policy) -> list[dict[str, str]]:
    arn = f"arn:aws:cloudwatch:{region.name}:{region.account}:alarm:"
    names = [alarm_name(policy, side) for side in SIDES]
    return [{"AlarmName": name, "AlarmARN": arn + name} for name in names]


def policy_id(resource: str, name: str) -> str:
    """The id of a policy's document."""
    return f"{resource}/{name}"


def policies_of(region: RegionState, resource: str) -> list[Policy]:
    return [item for item in region.store.all(POLICY) if item["ResourceId"] == resource]


def activities_of(region: RegionState, resource: str) -> list[Activity]:
    found = [item for item in region.store.all(ACTIVITY) if item["ResourceId"] == resource]
    return newest_first(found)


def newest_first(activities: Iterable[Activity]) -> list[Activity]:
    """Activities in the API's order."""
    return sorted(
        activities, key=lambda item: (item["StartTime"], item["_lab"].get("begun", 0)), reverse=True
    )


def put_policy(region: RegionState, policy: Policy) -> None:
    region.store.put(POLICY, policy_id(policy["ResourceId"], policy["PolicyName"]), policy)


def put_activity(region: RegionState, activity: Activity) -> None:
    """Store an activity, and drop the oldest ones of its target."""
    with region.store.transaction():
        region.store.put(ACTIVITY, activity["ActivityId"], activity)
        for old in activities_of(region, activity["ResourceId"])[KEPT_ACTIVITIES:]:
            region.store.delete(ACTIVITY, old["ActivityId"])


def remove_target(region: RegionState, resource: str) -> None:
    """Remove a target with its policies and alarms. Its readers and activities stay."""
    with region.store.transaction():
        for policy in policies_of(region, resource):
            region.store.delete(POLICY, policy_id(resource, policy["PolicyName"]))
        region.store.delete(TARGET, resource)


# Requests that Application Auto Scaling refuses beyond its model, with AWS's texts if they are known.

SERVICE = "application-autoscaling"
PREDEFINED = {
    "RDSReaderAverageCPUUtilization": "CPUUtilization",
    "RDSReaderAverageDatabaseConnections": "DatabaseConnections",
}
"""The metric that each predefined metric type tracks (FACTS 6.3)."""
MOST_TAGS = 50


def invalid(message: str) -> AwsError:
    return aws_error("ValidationException", message, SERVICE)


def not_found(message: str) -> AwsError:
    return aws_error("ObjectNotFoundException", message, SERVICE)


def no_target(resource: str) -> AwsError:
    """The error for a target that is not registered."""
    return not_found(
        f"No scalable target registered for service namespace: {NAMESPACE}, resource ID: {resource}, "
        f"scalable dimension: {DIMENSION}"
    )


def check_namespace(namespace: str) -> None:
    """Raises NotImplemented for anything but Aurora's readers."""
    if namespace != NAMESPACE:
        raise not_implemented_error(f"The service namespace {namespace} of Application Auto Scaling")


def checked_resource(namespace: str, resource: str, dimension: str) -> str:
    """The resource id in lower case, like clusters' names. Raises ValidationException, NotImplemented."""
    check_namespace(namespace)
    kind, _, name = resource.partition(":")
    if dimension != DIMENSION or kind != "cluster" or not name:
        raise invalid(
            "Unsupported service namespace, resource type or scalable dimension: for rds the resource ID is "
            f"cluster:NAME and the scalable dimension {DIMENSION}."
        )
    return f"cluster:{name.lower()}"


def check_filter(resource: object, dimension: str | None) -> None:
    """A dimension filters only together with a resource (API `DescribeScalableTargets`)."""
    if dimension is not None and not resource:
        raise invalid("If you specify a scalable dimension, you must also specify a resource ID.")


def check_capacity(minimum: int | None, maximum: int | None) -> tuple[int, int]:
    """Check a target's range (FACTS 6.2). Raises ValidationException."""
    for name, value in (("MinCapacity", minimum), ("MaxCapacity", maximum)):
        if value is None:
            raise invalid(f"{name} is required when a new scalable target is registered.")
        if not 0 <= value <= MOST_READERS:
            raise invalid(f"{name} must be from 0 to {MOST_READERS} for an Aurora DB cluster: {value}.")
    assert minimum is not None and maximum is not None
    if minimum > maximum:
        raise invalid("Maximum capacity cannot be less than minimum capacity.")
    return minimum, maximum


def checked_tags(arn: str, tags: dict[str, str]) -> dict[str, str]:
    if any(key.lower().startswith("aws:") for key in tags):
        raise invalid("Tag keys cannot begin with aws:, which is reserved.")
    if len(tags) > MOST_TAGS:
        raise aws_error(
            "TooManyTagsException",
            f"A scalable target can have at most {MOST_TAGS} tags.",
            SERVICE,
            ResourceName=arn,
        )
    return tags


def checked_configuration(
    resource: str, kind: str | None, configuration: Mapping[str, Any] | None, *, step: bool, predictive: bool
) -> Any:
    """The configuration of a target tracking policy, the only type here. `step`, `predictive`: whether the
    request has a configuration of those types. Raises ValidationException, NotImplemented.
    """
    if kind is None:
        raise invalid("PolicyType is required when a scaling policy is created.")
    if kind == "PredictiveScaling":
        raise invalid("PredictiveScaling is not supported for the service namespace rds.")
    if kind == "StepScaling" or step:
        raise not_implemented_error("Step scaling")
    if predictive:
        raise invalid("PredictiveScalingPolicyConfiguration needs the policy type PredictiveScaling.")
    if configuration is None:
        raise invalid(f"TargetTrackingScalingPolicyConfiguration is required for the policy type {kind}.")
    _check_metric(resource, configuration)
    for name in ("ScaleOutCooldown", "ScaleInCooldown"):
        if configuration.get(name, 0) < 0:
            raise invalid(f"{name} cannot be negative: {configuration[name]}.")
    try:
        tracking(configuration)
    except ValueError as error:
        raise invalid(f"TargetValue is not valid: {error}.") from error
    return configuration


def tracking(configuration: Mapping[str, Any]) -> Tracking:
    """A configuration in the model's format, with AWS's defaults (FACTS 6.9)."""
    return Tracking(
        target=configuration["TargetValue"],
        out_cooldown=configuration.get("ScaleOutCooldown", COOLDOWN_SECONDS),
        in_cooldown=configuration.get("ScaleInCooldown", COOLDOWN_SECONDS),
        scale_in=not configuration.get("DisableScaleIn", False),
    )


def tracked_metric(configuration: Mapping[str, Any]) -> tuple[str, str, str | None]:
    """The name and statistic of a configuration's metric, and the unit of the samples that count, if any."""
    if predefined := configuration.get("PredefinedMetricSpecification"):
        return PREDEFINED[predefined["PredefinedMetricType"]], "Average", None
    custom = configuration["CustomizedMetricSpecification"]
    return custom["MetricName"], custom["Statistic"], custom.get("Unit")


def _check_metric(resource: str, configuration: Mapping[str, Any]) -> None:
    predefined = configuration.get("PredefinedMetricSpecification")
    custom = configuration.get("CustomizedMetricSpecification")
    if (predefined is None) == (custom is None):
        raise invalid(
            "Exactly one of PredefinedMetricSpecification and CustomizedMetricSpecification must be specified."
        )
    if custom is not None:
        _check_custom(resource, custom)
        return
    assert predefined is not None
    kind = predefined["PredefinedMetricType"]
    if kind not in PREDEFINED:
        raise invalid(
            f"The predefined metric {kind} cannot be used with {DIMENSION}: use one of {', '.join(PREDEFINED)}."
        )
    if predefined.get("ResourceLabel") is not None:
        raise invalid(f"A resource label cannot be specified for the predefined metric {kind}.")


def _check_custom(resource: str, custom: Document) -> None:
    if custom.get("Metrics") is not None:
        raise not_implemented_error("Metric math in a scaling policy")
    missing = [name for name in ("MetricName", "Namespace", "Statistic") if not custom.get(name)]
    if missing:
        raise invalid(f"CustomizedMetricSpecification needs {', '.join(missing)}.")
    wanted = {"DBClusterIdentifier": cluster_name(resource), "Role": "READER"}
    dimensions = {item["Name"]: item["Value"] for item in custom.get("Dimensions") or []}
    if custom["Namespace"] != RDS_METRICS or dimensions != wanted:
        raise not_implemented_error(
            f"A customized metric other than one of {RDS_METRICS} with the dimensions "
            f"DBClusterIdentifier={wanted['DBClusterIdentifier']} and Role=READER"
        )

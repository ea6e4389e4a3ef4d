from collections.abc import Iterable
from datetime import datetime

from aurora_lab.course.exercises import Mistake
from aurora_lab.course.region_view import Document, RegionView

from ..looks import cluster_of, names

CLUSTER, USER = "rail", "announcer"
WRITER = "rail-1"
BY_HAND = frozenset({"rail-2", "rail-3"})
PREFIX = "application-autoscaling-"
TRACKING = "TargetTrackingScalingPolicyConfiguration"
CONNECTIONS, CPU = "RDSReaderAverageDatabaseConnections", "RDSReaderAverageCPUUtilization"
TARGET, LARGEST, LOAD = 2.0, 6, 8


def the_readers(region: RegionView) -> dict[str, Document]:
    """All instances but the writer. Mistake where there is no cluster or no writer."""
    found = region.instances(CLUSTER)
    if WRITER not in found:
        cluster_of(region, CLUSTER)
        raise Mistake(
            "no-instance",
            f"The DB cluster `{CLUSTER}` has no instance `{WRITER}`.",
            "This lesson's writer.",
            "A cell at the start of the lesson creates it.",
        )
    return {name: item for name, item in found.items() if name != WRITER}


def own(readers: Iterable[str]) -> list[str]:
    """Those that auto scaling made, by their names."""
    return sorted(name for name in readers if name.startswith(PREFIX))


def the_target(region: RegionView) -> Document:
    """The scalable target. Raises Mistake."""
    found = region.scalable_target(CLUSTER)
    if found is None:
        raise Mistake(
            "no-target",
            f"The readers of `{CLUSTER}` aren't registered with Application Auto Scaling.",
            "A scalable target.",
            "`scaling.register_scalable_target(...)` is the first of the two calls.",
        )
    return found


def the_tracking(
    region: RegionView,
    metric: str,
    missing: str = "no-policy",
    why: str = "`scaling.put_scaling_policy(...)` creates one.",
) -> Document:
    """The configuration of the policy that tracks a metric; Mistake `missing` where there is none."""
    found = region.scaling_policies(CLUSTER)
    for item in found.values():
        if metric_of(item) == metric:
            return dict(item[TRACKING])
    if not found and missing == "other-metric":
        raise Mistake(
            "no-policy",
            "The readers are registered, but there's no policy yet.",
            f"A target tracking policy on {metric}.",
            "`scaling.put_scaling_policy(...)` creates one. It's the second of the two calls.",
        )
    raise Mistake(
        missing,
        f"The policies: {names(f'{name} ({metric_of(item)})' for name, item in found.items())}.",
        f"A target tracking policy on {metric}.",
        why,
    )


def metric_of(policy: Document) -> str:
    """The predefined metric of a policy, or the custom metric's name."""
    tracking = policy[TRACKING]
    predefined = tracking.get("PredefinedMetricSpecification", {}).get("PredefinedMetricType")
    return str(predefined or tracking.get("CustomizedMetricSpecification", {}).get("MetricName"))


def scale_outs(region: RegionView) -> list[Document]:
    """The activities in which a high alarm has led to more readers, oldest first."""
    return [
        item
        for item in reversed(region.scaling_activities(CLUSTER))
        if item["StatusCode"] == "Successful" and "-AlarmHigh-" in item["Cause"]
    ]


def added_by_policy(region: RegionView) -> list[tuple[datetime, datetime]]:
    """Begin and end of each scale-out, oldest first."""
    return [(item["StartTime"], item["EndTime"]) for item in scale_outs(region)]


# What wrong answers are made of.
NO_READERS = """
board(0)
for name in readers():
    rds.delete_db_instance(DBInstanceIdentifier=name)
    rds.get_waiter("db_instance_deleted").wait(DBInstanceIdentifier=name)
"""
UNREGISTERED = "scaling.deregister_scalable_target(**TARGET)\n"

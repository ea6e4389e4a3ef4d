"""Says what scales on the map: a cluster's readers, and a serverless instance's capacity, each within its limits."""

from typing import NamedTuple

from aurora_lab.common.wording import pluralize
from aurora_lab.course.views.map_model import READER, LiveState

METRIC_LABELS = {"DatabaseConnections": "connections per reader", "CPUUtilization": "% CPU per reader"}


class Gauge(NamedTuple):
    value: float
    minimum: float
    maximum: float


def find_reader_gauge(cluster: LiveState) -> Gauge | None:
    if not (scaling := cluster.get("auto_scaling")):
        return None
    readers = sum(item["role"] == READER for item in cluster["instances"])
    return Gauge(readers, scaling["min"], scaling["max"])


def find_capacity_gauge(instance: LiveState) -> Gauge | None:
    values = [(instance.get("serverless") or {}).get(name) for name in ("acus", "min", "max")]
    return None if None in values else Gauge(*map(float, values))  # type: ignore[arg-type]


def format_auto_scaling(cluster: LiveState) -> list[str]:
    """Return a line for the readers and their limits, one for each policy, and one for each direction that is off."""
    if not (gauge := find_reader_gauge(cluster)):
        return []
    scaling = cluster["auto_scaling"]
    limits = "" if scaling.get("hides_limits") else f", min {gauge.minimum:g}, max {gauge.maximum:g}"
    return [
        f"auto scaling: {pluralize(int(gauge.value), 'reader')}{limits}",
        *(map(_format_policy, scaling["policies"]) if scaling["policies"] else ["no scaling policy"]),
        *(f"scale-{direction} is off" for direction in scaling["disabled"]),
    ]


def _format_policy(policy: LiveState) -> str:
    now = "no data" if policy["value"] is None else f"{round(policy['value'], 1):g} now"
    return f"{METRIC_LABELS.get(policy['metric'], policy['metric'])}: {now}, target {policy['target']:g}"

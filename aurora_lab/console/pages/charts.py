"""CloudWatch metrics of a cluster or an instance, as the geometry of SVG line charts."""

import math
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta

from aurora_lab.console.aws import Aws
from aurora_lab.console.databases import SERVERLESS_CLASS, Database, Role
from aurora_lab.emulator.client import client

RANGE_MINUTES = 10
RANGE = timedelta(minutes=RANGE_MINUTES)
PERIOD_SECONDS = 10
MAX_SAMPLE_DELAY_SECONDS = 2
Point = tuple[datetime, float]
# The plot's coordinate system. The stylesheet stretches it.
WIDTH = 300
HEIGHT = 100


@dataclass(frozen=True, slots=True)
class Metric:
    name: str
    unit: str
    factor: float = 1
    lab_minutes: int = 1
    """The time between two samples."""


CPU = Metric("CPUUtilization", "percent")
CONNECTIONS = Metric("DatabaseConnections", "connections")
REPLICA_LAG = Metric("AuroraReplicaLag", "milliseconds")
CAPACITY = Metric("ServerlessDatabaseCapacity", "ACUs")
GLOBAL_LAG = Metric("AuroraGlobalDBReplicationLag", "milliseconds")
VOLUME_METRICS = (
    Metric("VolumeBytesUsed", "MB", 1e-6),
    Metric("VolumeReadIOPs", "billed reads", lab_minutes=5),
    Metric("VolumeWriteIOPs", "billed writes", lab_minutes=5),
)
MEMORY = Metric("FreeableMemory", "MB", 1e-6)
LOAD = Metric("DBLoad", "active sessions")
SOURCE_LAG = Metric("ReplicaLag", "seconds")
VOLUME_LEFT = Metric("AuroraVolumeBytesLeftTotal", "TB", 1e-12)
_AURORA_METRICS = (Metric("BufferCacheHitRatio", "percent"), Metric("EngineUptime", "seconds"))
_POSTGRESQL_METRICS = (
    Metric("MaximumUsedTransactionIDs", "transactions"),
    Metric("OldestReplicationSlotLag", "MB", 1e-6),
    Metric("TransactionLogsDiskUsage", "MB", 1e-6),
)
ENGINE_METRICS = {
    "aurora-postgresql": (*_AURORA_METRICS, Metric("FreeLocalStorage", "MB", 1e-6), *_POSTGRESQL_METRICS),
    "aurora-mysql": (
        *_AURORA_METRICS,
        Metric("RollbackSegmentHistoryListLength", "transactions"),
        Metric("BlockedTransactions", "transactions"),
    ),
    "postgres": (Metric("FreeStorageSpace", "MB", 1e-6), *_POSTGRESQL_METRICS),
}


@dataclass(frozen=True, slots=True)
class Series:
    label: str
    color: int
    """The position of its database, so that an instance has the same color in every chart."""
    path: str
    latest: str


@dataclass(frozen=True, slots=True)
class Chart:
    metric: Metric
    top: str
    """The value at the top of the vertical axis, which starts at 0."""
    series: Sequence[Series]
    ticks: Sequence[datetime]
    """The times at the start, the middle and the end of the horizontal axis."""
    minutes: int = RANGE_MINUTES
    view_box: str = f"0 0 {WIDTH} {HEIGHT}"


def load_charts(aws: Aws, database: Database) -> list[Chart]:
    instances = database.children if database.kind == "cluster" else [database]
    sources = {CPU: instances, CONNECTIONS: instances}
    if database.cluster is not None:
        sources[REPLICA_LAG] = [instance for instance in instances if not instance.is_writer]
        sources[CAPACITY] = [
            item for item in instances if item.document["DBInstanceClass"] == SERVERLESS_CLASS
        ]
    if database.kind == "cluster":
        sources |= {metric: [database] for metric in VOLUME_METRICS}
        sources[GLOBAL_LAG] = [database] if database.role is Role.SECONDARY_CLUSTER else []
        sources[VOLUME_LEFT] = [database] if database.engine == "aurora-mysql" else []
    sources |= dict.fromkeys((MEMORY, *ENGINE_METRICS.get(database.engine, ())), instances)
    sources[LOAD] = [item for item in instances if item.document.get("PerformanceInsightsEnabled")]
    sources[SOURCE_LAG] = [
        item for item in instances if item.document.get("ReadReplicaSourceDBInstanceIdentifier")
    ]
    # Whole periods, so that the points don't jitter from one refresh to the next.
    end = datetime.fromtimestamp(
        math.ceil(datetime.now(UTC).timestamp() / PERIOD_SECONDS) * PERIOD_SECONDS, UTC
    )
    colors = {instance.key: index for index, instance in enumerate(instances)}
    clock_scale = client.read_lab_api(aws.connection.info, "clock")["scale"]
    return [
        build_chart(
            metric,
            [(item.identifier, colors.get(item.key, 0), _read(aws, metric, item, end)) for item in items],
            end,
            clock_scale,
        )
        for metric, items in sources.items()
        if items
    ]


def build_chart(
    metric: Metric, lines: Sequence[tuple[str, int, Sequence[Point]]], end: datetime, clock_scale: float
) -> Chart:
    """Scale lines to the plot. Each has a label, a color and points. A line breaks where samples are missing."""
    top = _round_up(max((value for *_, points in lines for _, value in points), default=0))
    sample_seconds = 60 * metric.lab_minutes / clock_scale + MAX_SAMPLE_DELAY_SECONDS
    max_gap = timedelta(seconds=math.ceil(sample_seconds / PERIOD_SECONDS) * PERIOD_SECONDS)
    series = [
        Series(label, color, _format_path(points, end, top, max_gap), _format(points[-1][1]))
        for label, color, points in lines
        if points
    ]
    return Chart(metric, _format(top), series, (end - RANGE, end - RANGE / 2, end))


def _format_path(points: Sequence[Point], end: datetime, top: float, max_gap: timedelta) -> str:
    commands = []
    previous = end - 2 * RANGE - max_gap
    for at, value in points:
        position = f"{(1 - (end - at) / RANGE) * WIDTH:.1f},{HEIGHT - value / top * HEIGHT:.1f}"
        # The first point of a stretch is repeated, so that a single one is drawn as a dot.
        commands.append(f"M{position} L{position}" if at - previous > max_gap else position)
        previous = at
    return " ".join(commands)


def _read(aws: Aws, metric: Metric, database: Database, end: datetime) -> list[Point]:
    dimension = "DBClusterIdentifier" if database.kind == "cluster" else "DBInstanceIdentifier"
    response = aws.read(
        "cloudwatch",
        "get_metric_statistics",
        Namespace="AWS/RDS",
        MetricName=metric.name,
        Dimensions=[{"Name": dimension, "Value": database.identifier}],
        StartTime=end - RANGE,
        EndTime=end,
        Period=PERIOD_SECONDS,
        Statistics=["Average"],
    )
    points = response["Datapoints"]
    # A metric that isn't in use has the value -1, which is below the axis.
    return sorted((point["Timestamp"], max(0, point["Average"]) * metric.factor) for point in points)


def _round_up(value: float) -> float:
    """Return the next of 1, 2, 5, 10, 20 and so on."""
    magnitude = 10 ** math.floor(math.log10(max(value, 1)))
    return float(next(step * magnitude for step in (1, 2, 5, 10) if step * magnitude >= value))


def _format(value: float) -> str:
    return f"{value:,.0f}" if value >= 100 else f"{round(value, 1):g}"

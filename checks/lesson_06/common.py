"""Shared by the checks of lesson 06: serverless capacity, bursts of load, pauses and resumes."""

from dataclasses import dataclass
from datetime import datetime, timedelta
from math import ceil
from typing import Any

from aurora_lab.course.exercises import Mistake
from aurora_lab.course.region_view import Document, RegionView, SqlError
from aurora_lab.models.billing import HOURS_PER_MONTH
from aurora_lab.models.price_book import price_book

from ..common import require_existing

GIVEN_NAMES = ["instance ferry-[1-9]"]
ASKED_NAMES = ["cluster ferry", "snapshot night"]
CLUSTER = DATABASE = "ferry"
WRITER = "ferry-1"
FOLLOWING_READER = "ferry-2"
INDEPENDENT_READER = "ferry-3"
PAUSING_EVENT = "Initiated pause for the DB instance."
PAUSED_EVENT = "Successfully paused the DB instance."
RESUMING_EVENT = "Initiated resume for the DB instance."
RESUMED_EVENT = "Successfully resumed the DB instance."
# The lesson's capacity range. 16 ACUs are 32 GiB (FACTS 5.1).
MIN_ACUS = 0.5
MAX_ACUS = 16.0

PRODUCTION_INSTANCES = 2
CACHE_GIB_PER_ACU = 1.35
"""FACTS 5.26."""
HEADROOM = 1.3
REQUESTS = (*[50] * 6, 300, 1000, 800, *[200] * 7, 300, 900, 800, 200, 200, 200, 50, 50)
"""The lesson's requests per second, in each hour of the day."""
ABSOLUTE_TOLERANCE = 0.01
CURVE_POINT_EXPLANATION = (
    "That's more than one value. Use `max(...)` on the ACU values to get the highest one."
)
UNDEFINED_TABLE = "42P01"


@dataclass(frozen=True, slots=True)
class Workload:
    """The figures that 06.9 and 06.10 give for the ferry company."""

    requests_per_acu: int = 50
    working_set_gib: int = 16
    budget_dollars: int = 5400
    smallest_class: str = "db.r6g.2xlarge"

    @property
    def needed_acus(self) -> list[float]:
        return [requests / self.requests_per_acu for requests in REQUESTS]

    @property
    def min_acus(self) -> float:
        return ceil(2 * self.working_set_gib / CACHE_GIB_PER_ACU) / 2

    @property
    def max_acus(self) -> float:
        """The lowest maximum that has enough headroom."""
        return round(max(self.needed_acus) * HEADROOM, 1)


def set_range_code(minimum: float, maximum: float, **settings: int) -> str:
    """Return notebook code that changes the cluster's capacity range, and waits."""
    scaling = {"MinCapacity": minimum, "MaxCapacity": maximum, **settings}
    return (
        f'rds.modify_db_cluster(DBClusterIdentifier="ferry", ServerlessV2ScalingConfiguration={scaling}, '
        "ApplyImmediately=True)\nferry.wait_until_available()\n"
    )


def monthly_cost(average_acus: float) -> float:
    """Return the dollars per month for the production instances at this average capacity."""
    acu_price = float(price_book().get("acu.standard").price)
    return average_acus * acu_price * float(HOURS_PER_MONTH) * PRODUCTION_INSTANCES


def capacity_range(cluster: Document) -> tuple[float, float]:
    """Return the cluster's minimum and maximum capacity in ACUs. Raise Mistake if it has no range."""
    scaling = cluster.get("ServerlessV2ScalingConfiguration")
    if not scaling:
        raise Mistake(
            "no-range",
            f"The cluster `{CLUSTER}` has no capacity range.",
            "A ServerlessV2ScalingConfiguration.",
            "Set one with `MinCapacity` and `MaxCapacity`.",
        )
    return float(scaling["MinCapacity"]), float(scaling["MaxCapacity"])


def require_instance(region: RegionView, name: str) -> Document:
    """Return the instance. Raise Mistake unless it exists and is available."""
    instance = region.instance(name)
    if instance is None:
        raise Mistake(
            "no-instance",
            f"There is no DB instance `{name}`.",
            f"The instance `{name}`, available.",
            f'Create it with `ferry.add_instance("{name}", size="db.serverless")`.',
        )
    if instance["DBInstanceStatus"] != "available":
        raise Mistake(
            "not-available",
            f"The DB instance `{name}` is {instance['DBInstanceStatus']}.",
            f"The instance `{name}`, available.",
            "Run `ferry.wait_until_available()`, and check again.",
        )
    return instance


def query_writer(region: RegionView, query: str) -> list[tuple[Any, ...]]:
    """Run a query on the writer and return its rows. Raise Mistake if the query fails."""
    require_instance(region, WRITER)
    try:
        return region.sql(WRITER, query, database=DATABASE)
    except SqlError as error:
        raise Mistake(
            "no-answer-from-the-writer",
            f"The query on `{WRITER}` failed: {error}",
            "A running writer.",
            "If the writer is paused, resume it with `ferry.query('select 1')`, and check again.",
        ) from error


@dataclass(frozen=True, slots=True)
class Rush:
    """One burst of load, as recorded in the table `rush`. Times are seconds since the epoch."""

    started_at: float
    ended_at: float
    host: str


def latest_rush(region: RegionView) -> Rush | None:
    """Return the latest burst of load, or None. The first one creates the table."""
    try:
        rows = query_writer(
            region,
            "select extract(epoch from began)::float8, extract(epoch from ended)::float8, asked"
            " from rush order by ended desc limit 1",
        )
    except Mistake as mistake:
        if isinstance(mistake.__cause__, SqlError) and mistake.__cause__.sqlstate == UNDEFINED_TABLE:
            return None
        raise
    return Rush(*rows[0]) if rows else None


def peak_acus(region: RegionView, name: str, since: float) -> float:
    """Return an instance's highest capacity in ACUs after the Unix time `since`."""
    points = capacity_points(region, name)
    if not points:
        return 0.0
    ends = [at for at, _, _ in points[1:]] + [float("inf")]
    return max((acus for (_, acus, _), end in zip(points, ends, strict=True) if end > since), default=0.0)


def capacity_points(region: RegionView, name: str) -> list[tuple[float, float, float]]:
    """Return the capacity history, as (time, ACUs, lab clock scale), of the newest instance that had this name."""
    capacity = require_existing(region.capacity(CLUSTER), f"cluster `{CLUSTER}`")
    histories = [history for history in capacity if history["instance"] == name]
    newest = max(histories, key=lambda history: float(history["until"]), default=None)
    return [(point["at"], point["acus"], point["scale"]) for point in newest["points"]] if newest else []


def instance_events(region: RegionView, name: str) -> list[tuple[datetime, str]]:
    """Return (time, message) for an instance's events since its latest creation, oldest first."""
    events = [(event["Date"], str(event["Message"])) for event in region.events(name, "db-instance")]
    created_index = max(
        (index for index, (_, text) in enumerate(events) if text.startswith("DB instance created")), default=0
    )
    return events[created_index:]


def is_paused(region: RegionView, name: str) -> bool:
    messages = [
        text
        for _, text in instance_events(region, name)
        if text in (PAUSED_EVENT, RESUMING_EVENT, RESUMED_EVENT)
    ]
    return messages[-1:] == [PAUSED_EVENT]


@dataclass(frozen=True, slots=True)
class Resume:
    """A completed resume of a paused instance."""

    pause_started_at: datetime
    """When the preceding pause began. A client may connect before the pause is complete."""
    started_at: datetime
    completed_at: datetime

    def was_triggered_at(self, attempt_at: datetime) -> bool:
        """Return whether a connection attempt at this time found the instance paused, and not yet resuming."""
        # Allow 1 s at the start, because a connection reaches the instance a moment after the attempt begins. Allow 1
        # ms at the end, because the event log truncates its times to milliseconds.
        return (
            self.pause_started_at - timedelta(seconds=1)
            <= attempt_at
            <= self.started_at + timedelta(milliseconds=1)
        )


def completed_resumes(region: RegionView, name: str) -> list[Resume]:
    """Return an instance's completed resumes, oldest first."""
    resumes = list[Resume]()
    pause_started_at = None
    started_at = None
    for at, text in instance_events(region, name):
        if text == PAUSING_EVENT:
            pause_started_at = at
            started_at = None
        elif text == RESUMING_EVENT:
            started_at = at
        elif text == RESUMED_EVENT and pause_started_at and started_at:
            resumes.append(Resume(pause_started_at, started_at, at))
    return resumes


def reject_curve_point(variable: str, value: Any) -> None:
    """Raise Mistake if the value is a list of values or a (time, ACUs) point, instead of one number."""
    if isinstance(value, list | tuple) and len(value) > 1:
        raise Mistake(
            "a-point",
            f"`{variable}` is {str(value)[:100]}.",
            "A single number, in ACUs.",
            CURVE_POINT_EXPLANATION,
        )

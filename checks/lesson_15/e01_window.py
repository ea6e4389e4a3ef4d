from collections import Counter

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import require_available, require_cluster
from .common import (
    CLUSTER,
    TIME_ZONE,
    parse_maintenance_window,
    pending_engine_version,
    query_writer,
)

UTC_OFFSETS = {"winter": -8, "summer": -7}
MAX_QUIET_SHARE = 0.1
"""An hour is quiet if it has at most this fraction of the busiest hour's parcels."""

_CANCEL_UPGRADE = (
    'rds.modify_db_cluster(DBClusterIdentifier="depot", EngineVersion=MINOR, ApplyImmediately=True)\n'
)


def _set_window_code(hours: str) -> str:
    """Return a cell that sets the maintenance window on the day after tomorrow, so that it isn't open now."""
    return f"""
from datetime import UTC, datetime, timedelta
day = format(datetime.now(UTC) + timedelta(days=2), "%a")
window = "{{0}}:{{1}}-{{0}}:{{2}}".format(day, *"{hours}".split())
rds.modify_db_cluster(DBClusterIdentifier="depot", PreferredMaintenanceWindow=window)
"""


@exercise(
    "15.1",
    "Move the maintenance window",
    hints=[
        "Call `rds.modify_db_cluster` twice: first for the version, and then for the window.",
        "The cluster's current version is `MINOR`. Pick an hour that has no bar in the chart, and add 8 hours to get "
        "UTC.",
        "Fill in the blanks:\n"
        'rds.modify_db_cluster(DBClusterIdentifier="depot", EngineVersion=..., ApplyImmediately=True)\n'
        'rds.modify_db_cluster(DBClusterIdentifier="depot", PreferredMaintenanceWindow="tue:...:00-tue:...:30")',
    ],
    wrong={
        "still-waiting": Wrong(
            _set_window_code("21:00 21:30"),
            "The upgrade will start as soon as the window opens. To cancel it, request the cluster's current version, "
            "with `ApplyImmediately=True`.",
        ),
        "busy-window": Wrong(
            _CANCEL_UPGRADE,
            "Maintenance in that window would interrupt the depot's work again. Pick an hour that has no bar in the "
            "chart, and convert it to UTC.",
        ),
        "one-season": Wrong(
            _CANCEL_UPGRADE + _set_window_code("01:00 01:30"),
            "The window stays at the same time in UTC, so in Portland it moves by an hour with daylight saving time. "
            "Pick an hour in the middle of the quiet part of the day.",
        ),
        "local-time": Wrong(
            _CANCEL_UPGRADE + _set_window_code("13:00 13:30"),
            "In Portland time, that would be a quiet hour. But the window is in UTC, which is 8 hours ahead of "
            "Portland, or 7 in summer.",
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "The data files don't change, but the PostgreSQL software does. So the writer has to restart, which drops "
        "every connection. On AWS, zero-downtime patching tries to keep them open, but can't always do so [16.2].",
        tempting='**a**. "Minor" sounds as if nobody would notice.',
        ask="When is the maintenance window of your most important cluster, in your own time zone?",
        question="Clients are writing to a cluster when its maintenance window opens, and it gets a new minor "
        "version. What do they notice?",
    ),
)
def check_maintenance_window(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that no upgrade is pending, and that the maintenance window is in the depot's quiet hours."""
    cluster = require_available(require_cluster(region, CLUSTER))
    if version := pending_engine_version(cluster):
        raise Mistake(
            "still-waiting",
            f"The upgrade to {version} is still pending.",
            "No pending upgrade.",
        )
    window_text = cluster["PreferredMaintenanceWindow"]
    hours = parse_maintenance_window(cluster).hours_of_day()
    quiet_hours = _find_quiet_hours(region)
    busy_seasons = [
        season
        for season, offset in UTC_OFFSETS.items()
        if not {(hour + offset) % 24 for hour in hours} <= quiet_hours
    ]
    if not busy_seasons:
        return Passed(f"No upgrade is pending, and the depot is quiet during the window {window_text} (UTC).")
    if len(busy_seasons) == 1 and not hours <= quiet_hours:
        raise Mistake(
            "one-season",
            f"In {busy_seasons[0]}, the depot is busy during the window {window_text} (UTC).",
            "An hour when the depot is quiet, all year.",
        )
    raise Mistake(
        "local-time" if hours <= quiet_hours else "busy-window",
        f"The window is {window_text} (UTC), when the depot is busy.",
        "An hour when the depot is quiet.",
    )


def _find_quiet_hours(region: RegionView) -> set[int]:
    """Return the hours of the day, in Portland's time, in which the depot has few parcels."""
    rows = query_writer(
        region,
        CLUSTER,
        "select extract(hour from at at time zone %s)::int, count(*) from parcels group by 1",
        TIME_ZONE,
    )
    parcels = Counter({int(hour): int(count) for hour, count in rows})
    return {hour for hour in range(24) if parcels[hour] <= MAX_QUIET_SHARE * max(parcels.values())}

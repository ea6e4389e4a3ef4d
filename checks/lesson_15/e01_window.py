from collections import Counter

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import require_available, require_cluster
from .common import CLUSTER, TIME_ZONE, parse_maintenance_window, pending_engine_version, query_writer

MAX_QUIET_SHARE = 0.1
"""An hour is quiet if it has at most this fraction of the busiest hour's parcels."""

_CANCEL_UPGRADE = (
    'rds.modify_db_cluster(DBClusterIdentifier="depot", EngineVersion=MINOR, ApplyImmediately=True)\n'
)
_SCHEDULE_UPGRADE = (
    'rds.modify_db_cluster(DBClusterIdentifier="depot", EngineVersion=MAJOR, AllowMajorVersionUpgrade=True)\n'
)


def _set_window_code(hours: str) -> str:
    """Return a cell that sets the maintenance window on the day after tomorrow, so that it isn't open now."""
    return f"""
from datetime import UTC, datetime, timedelta
day = format(datetime.now(UTC) + timedelta(days=2), "%a")
window = "{{0}}:{{1}}-{{0}}:{{2}}".format(day, *"{hours}".split())
rds.modify_db_cluster(DBClusterIdentifier="depot", PreferredMaintenanceWindow=window)
"""


_SET_NIGHT_WINDOW = _set_window_code("08:00 08:30")


@exercise(
    "15.1",
    "Not at night",
    leaves="""
rds.modify_db_cluster(DBClusterIdentifier="depot", EngineVersion=MINOR)
tonight = depot.scan("tonight", depot.open_window)
""",
    hints=[
        "It's two requests to `modify_db_cluster`: first one about the version, and then one about the window.",
        "The version that the cluster has is `MINOR`. And which hours of the day have no bars? Portland is 8 hours "
        "behind UTC, or 7 in summer.",
        "Nearly all of it:\n"
        'rds.modify_db_cluster(DBClusterIdentifier="depot", EngineVersion=..., ApplyImmediately=True)\n'
        'rds.modify_db_cluster(DBClusterIdentifier="depot", PreferredMaintenanceWindow="tue:...:00-tue:...:30")',
    ],
    wrong={
        "still-waiting": Wrong(
            _set_window_code("21:00 21:30"),
            "The upgrade will start as soon as the window opens, whenever that is. Call it off: ask for the version "
            "that the cluster has, with `ApplyImmediately=True`.",
            _SET_NIGHT_WINDOW,
        ),
        "busy-window": Wrong(
            _CANCEL_UPGRADE,
            (
                "The next maintenance in that window will stop the belts again. Pick an hour without a bar, and "
                "convert it to UTC."
            ),
            _SCHEDULE_UPGRADE,
        ),
        "local-time": Wrong(
            _CANCEL_UPGRADE + _set_window_code("13:00 13:30"),
            "On the depot's own clocks, that would be a quiet hour. But Aurora reads the window as UTC, so it would "
            "open early in the morning in Portland.",
            _SET_NIGHT_WINDOW + _SCHEDULE_UPGRADE,
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "The data files stay as they are, but PostgreSQL itself is new, so the writer has to restart, and that breaks "
        "every connection.",
        tempting='**a**. "Minor" sounds like something that nobody notices.',
        ask="When is the maintenance window of your most important cluster, in your own time zone?",
        question="Programs are writing to a cluster when its maintenance window opens, and it gets a new minor "
        "version. What do they notice?",
    ),
)
def check_maintenance_window(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that no upgrade is pending, and that the maintenance window is in the depot's quiet hours."""
    cluster = require_available(require_cluster(region, CLUSTER))
    if version := pending_engine_version(cluster):
        raise Mistake(
            "still-waiting",
            f"The upgrade to {version} is still waiting for the window.",
            "The upgrade is called off.",
        )
    window_text, hours = (
        cluster["PreferredMaintenanceWindow"],
        parse_maintenance_window(cluster).hours_of_day(),
    )
    if _is_depot_quiet(region, hours, "UTC"):
        return Passed(f"No upgrade is waiting, and at {window_text} (UTC), the depot is quiet.")
    is_quiet_locally = _is_depot_quiet(region, hours, TIME_ZONE)
    raise Mistake(
        "local-time" if is_quiet_locally else "busy-window",
        f"The window is {window_text} (UTC), when the depot is busy.",
        "An hour when the depot is quiet.",
    )


def _is_depot_quiet(region: RegionView, hours: set[int], time_zone: str) -> bool:
    """Return whether the depot has few parcels in each of these hours of the day, read in `time_zone`."""
    rows = query_writer(
        region,
        CLUSTER,
        "select extract(hour from at at time zone %s)::int, count(*) from parcels group by 1",
        time_zone,
    )
    parcels = Counter({int(hour): int(count) for hour, count in rows})
    return max(parcels[hour] for hour in hours) <= MAX_QUIET_SHARE * max(parcels.values())

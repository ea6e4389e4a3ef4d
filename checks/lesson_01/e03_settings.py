from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import require_cluster
from .common import CLUSTER, modify_cluster_code

RETENTION_DAYS = 7
MAINTENANCE_WINDOW = "mon:03:00-mon:04:00"

_MONDAY_WINDOW = 'PreferredMaintenanceWindow="Mon:03:00-Mon:04:00"'


@exercise(
    "01.3",
    "Change the settings",
    hints=[
        "Copy the `rds.modify_db_cluster` call from the cell above, and change its arguments.",
        "`BackupRetentionPeriod` is a number of days. `PreferredMaintenanceWindow` is a string, and Monday is `Mon`.",
        "Almost the whole answer:\n"
        'rds.modify_db_cluster(DBClusterIdentifier="bakery", BackupRetentionPeriod=...,\n'
        '    PreferredMaintenanceWindow="Mon:03:00-...")',
    ],
    wrong={
        "still-one-day": Wrong(
            modify_cluster_code(_MONDAY_WINDOW),
            "One day is the default [11.1]. Set `BackupRetentionPeriod`. If the API rejects one argument, it "
            "changes nothing, so fix any error first.",
        ),
        "other-days": Wrong(
            modify_cluster_code(f"BackupRetentionPeriod=35, {_MONDAY_WINDOW}"),
            "The owner asked for seven days. Set `BackupRetentionPeriod` to that number.",
        ),
        "other-window": Wrong(
            modify_cluster_code("BackupRetentionPeriod=7"),
            "The retention period is correct. Also set `PreferredMaintenanceWindow` to the expected window. If the "
            "API says that two windows overlap, also change `PreferredBackupWindow`.",
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "In Aurora, automated backups are always on: you can keep them for 1 to 35 days, but not 0. RDS's other "
        "engines allow 0 [11.1].",
        tempting="**a**. On RDS, people do it for test databases.",
        ask="Have you ever needed a backup of a database that seemed unimportant?",
        question="The owner of a shop that runs on Aurora wants to save money. Can she turn automated backups "
        "off, by setting the retention period to 0 days?",
    ),
)
def check_settings(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the cluster keeps backups for seven days and has its maintenance window on Mondays."""
    cluster = require_cluster(region, CLUSTER)
    days = cluster["BackupRetentionPeriod"]
    window = cluster["PreferredMaintenanceWindow"].lower()
    retention = "1 day" if days == 1 else f"{days} days"
    seen = f"`{CLUSTER}` keeps its backups for {retention}; its maintenance window is {window}."
    expected = f"{RETENTION_DAYS} days, and {MAINTENANCE_WINDOW}."
    if days == 1:
        raise Mistake("still-one-day", seen, expected)
    if days != RETENTION_DAYS:
        raise Mistake("other-days", seen, expected)
    if window != MAINTENANCE_WINDOW:
        raise Mistake("other-window", seen, expected)
    return Passed(seen)

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import require_existing
from .common import (
    MYSQL_COMMAND,
    bash_cell,
    is_writer_pending_reboot,
    require_cluster_and_writer,
    set_parameter_command,
)

RETENTION_HOURS = 3 * 24
RETENTION_QUERY = "select value from mysql.rds_configuration where name = 'binlog retention hours'"

_SET_ROW_FORMAT = set_parameter_command("binlog_format", "ROW", "pending-reboot")


def _set_retention(hours: int) -> str:
    return f"""{MYSQL_COMMAND} -e "call mysql.rds_set_configuration('binlog retention hours', {hours})\""""


@exercise(
    "18.7",
    "Turn on the binlog",
    needs=("18.1", "18.2", "18.3"),
    hints=[
        "The first step is one line of SQL. The rest is like setting `sql_mode`, but your group is attached.",
        "Call the procedure before the reboot, while the writer is still available. Three days is 72 hours.",
        "Almost the whole answer:\n"
        'mysql -h "$WRITER" -u teacher -e "call mysql.rds_set_configuration(...)"\n'
        "aws rds modify-db-cluster-parameter-group --db-cluster-parameter-group-name school-settings \\\n"
        "  --parameters ParameterName=...,ParameterValue=...,ApplyMethod=pending-reboot\n"
        'aws rds reboot-db-instance --db-instance-identifier "$writer"',
    ],
    wrong={
        "not-row": Wrong(
            bash_cell(_set_retention(RETENTION_HOURS)),
            "The lab's binlog is always on, but on AWS, this parameter turns it on. Set it in the cluster's own "
            "group, as you set `sql_mode`.",
        ),
        "too-short": Wrong(
            bash_cell(_set_retention(3), _SET_ROW_FORMAT),
            "The number is in hours. Without this setting, Aurora usually drops the binlog within a day [12.24]. Call "
            "`mysql.rds_set_configuration` with enough for three days.",
        ),
        "writer-not-rebooted": Wrong(
            bash_cell(_set_retention(RETENTION_HOURS), _SET_ROW_FORMAT),
            "The binlog starts when the writer is rebooted [12.24]. Reboot the current writer, after you have set the "
            "parameter.",
        ),
    },
    prediction=Prediction(
        "abc",
        "c",
        "In `ROW` format, the binlog has the whole row twice, before and after [12.18], even though only one "
        "number changed.",
        tempting="**a**. Only four bytes have changed.",
        ask="Which of your tables has a counter next to a large text?",
        question="A row has a number and an essay of 10 KB. You add one to the number. How much does that commit "
        "write to MySQL's binlog, in ROW format?",
    ),
)
def check_binlog_enabled(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the writer was rebooted with `binlog_format` ROW, and keeps its binlog for three days."""
    cluster, writer = require_cluster_and_writer(region)
    group = cluster["DBClusterParameterGroup"]
    parameters = require_existing(region.parameters(group), f"parameter group `{group}`")
    if (binlog_format := parameters.get("binlog_format", "OFF")).upper() != "ROW":
        raise Mistake(
            "not-row", f"In the cluster's group, `{group}`, `binlog_format` is {binlog_format}.", "ROW."
        )
    ((hours,),) = region.mysql(writer, RETENTION_QUERY)
    if hours is None or int(hours) < RETENTION_HOURS:
        raise Mistake("too-short", f"`binlog retention hours` is {hours or 'not set'}.", "Three days.")
    if is_writer_pending_reboot(cluster):
        seen = f"The group says ROW, but the writer, {writer}, is `pending-reboot`."
        raise Mistake("writer-not-rebooted", seen, "A writer that is `in-sync`.")
    return Passed(
        f"{writer} has started with `binlog_format` set to ROW, and keeps its binlog for {hours} hours."
    )

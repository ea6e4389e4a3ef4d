from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from .common import (
    CLUSTER,
    PARAMETER_GROUP,
    is_writer_pending_reboot,
    require_cluster_and_writer,
    set_parameter_code,
)

STRICT_MODES = ("STRICT_TRANS_TABLES", "STRICT_ALL_TABLES", "TRADITIONAL")

_CREATE_GROUP = f'school.create_group("{PARAMETER_GROUP}")\n'
_SET_STRICT_MODE = set_parameter_code("sql_mode", "STRICT_TRANS_TABLES", "immediate")
_DELETE_GROUP = f'rds.delete_db_cluster_parameter_group(DBClusterParameterGroupName="{PARAMETER_GROUP}")\n'


def _change_group_code(group: str) -> str:
    return (
        f'rds.modify_db_cluster(DBClusterIdentifier="school", DBClusterParameterGroupName={group}, '
        "ApplyImmediately=True)\nschool.settle()\n"
    )


_RESTORE_DEFAULT_GROUP = (
    _change_group_code('"default.aurora-mysql" + cluster["EngineVersion"][:3]') + _DELETE_GROUP
)


@exercise(
    "18.3",
    "Make it strict",
    needs=("18.1", "18.2"),
    hints=[
        "The group needs the value, the cluster needs the group, and the instance has to pick it up. You can repeat "
        "each of these calls, so keep them all in the cell.",
        "The answer cell prints `pending-reboot` for an instance that hasn't picked up its new group yet. "
        "`rds.reboot_db_instance` takes a `DBInstanceIdentifier`.",
        "Nearly all of it:\n"
        "rds.modify_db_cluster_parameter_group(**group, Parameters=[\n"
        '    {"ParameterName": ..., "ParameterValue": ..., "ApplyMethod": "immediate"}])\n'
        'rds.modify_db_cluster(DBClusterIdentifier="school", **group, ApplyImmediately=True)\n'
        "school.settle()\n"
        "rds.reboot_db_instance(...)",
    ],
    wrong={
        "default-group": Wrong(
            _CREATE_GROUP + _SET_STRICT_MODE,
            "A group does nothing until a cluster uses it. Once yours exists, pass its name to "
            "`rds.modify_db_cluster`, as `DBClusterParameterGroupName`.",
            _DELETE_GROUP,
        ),
        "not-strict": Wrong(
            _CREATE_GROUP + _change_group_code(repr(PARAMETER_GROUP)),
            "A new group has the default values. Set `sql_mode` in this one, with "
            "`rds.modify_db_cluster_parameter_group`.",
            _RESTORE_DEFAULT_GROUP,
        ),
        "not-rebooted": Wrong(
            _CREATE_GROUP + _SET_STRICT_MODE + _change_group_code(repr(PARAMETER_GROUP)),
            "`immediate` is about changes to a group that an instance already has. An instance only picks up a "
            "different group when it's rebooted [12.22]. Call `rds.reboot_db_instance` for the current writer: "
            "`school.writer()`.",
            _RESTORE_DEFAULT_GROUP,
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "Without a strict `sql_mode`, MySQL cuts the value off, and only leaves a warning, which few programs read. "
        "That's Aurora's default [12.21].",
        tempting="**a**. MySQL itself has been strict for years.",
        ask="How long would it take you to notice? And could you get the lost letters back?",
        question="A new Aurora MySQL cluster has the default parameter group. You insert a name of 21 characters "
        "into a `varchar(12)`. What does the server do?",
    ),
)
def check_strict_sql_mode(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the cluster's custom parameter group sets a strict `sql_mode`, and that the writer uses it."""
    cluster, writer = require_cluster_and_writer(region)
    group = cluster["DBClusterParameterGroup"]
    expected = "A strict `sql_mode`, from the cluster's own parameter group."
    if group.startswith("default."):
        raise Mistake("default-group", f"The cluster uses the group `{group}`.", expected)
    group_mode = region.parameters(group).get("sql_mode", "")
    if not _is_strict(group_mode):
        description = f"sets `sql_mode` to {group_mode}" if group_mode else "doesn't set `sql_mode`"
        raise Mistake("not-strict", f"The cluster uses the group `{group}`, which {description}.", expected)
    ((mode,),) = region.mysql(writer, "select @@global.sql_mode")
    if _is_strict(mode):
        return Passed(f"`{group}` is the cluster's group, and new sessions on {writer} get {mode}.")
    seen = f"`{group}` says {group_mode}, but the `sql_mode` of {writer} is {mode or 'empty'}."
    if is_writer_pending_reboot(cluster):
        raise Mistake("not-rebooted", f"{seen} Its status is `pending-reboot`.", expected)
    explanation = (
        f"Has {writer} been rebooted since the cluster got this group? If not, call `rds.reboot_db_instance`. If it "
        "has, and you've only just changed the value, check again in a moment."
    )
    instance_group = region.instances(CLUSTER)[writer]["DBParameterGroups"][0]["DBParameterGroupName"]
    if not instance_group.startswith("default."):
        explanation += (
            f" Or does its own DB parameter group, `{instance_group}`, set `sql_mode`? That group wins."
        )
    raise Mistake("not-applied", seen, expected, explanation)


def _is_strict(mode: str) -> bool:
    return any(strict_mode in mode.upper() for strict_mode in STRICT_MODES)

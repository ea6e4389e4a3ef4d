from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import require_existing
from .common import (
    CLUSTER,
    PARAMETER_GROUP,
    WAIT_COMMANDS,
    bash_cell,
    is_writer_pending_reboot,
    require_cluster_and_writer,
    set_parameter_command,
)

STRICT_MODES = ("STRICT_TRANS_TABLES", "STRICT_ALL_TABLES", "TRADITIONAL")

_SET_STRICT_MODE = set_parameter_command("sql_mode", "STRICT_TRANS_TABLES", "immediate")


def _attach_group(group: str) -> tuple[str, ...]:
    return (
        "aws rds modify-db-cluster --db-cluster-identifier school --apply-immediately "
        f"--db-cluster-parameter-group-name {group}",
        *WAIT_COMMANDS,
    )


@exercise(
    "18.3",
    "Change a parameter",
    hints=[
        "The group needs the value, the cluster needs the group, and the instance has to pick it up. Keep all of "
        "these commands in the cell.",
        "The cell prints `pending-reboot` for an instance that hasn't picked up its new group yet.",
        "The group is `school-settings`, and the parameter is `sql_mode`. After the three commands from the task, "
        "add the one that reboots `$writer`.",
    ],
    wrong={
        "default-group": Wrong(
            bash_cell(_SET_STRICT_MODE),
            "A group has no effect until a cluster uses it. Attach yours with `aws rds modify-db-cluster`.",
        ),
        "not-strict": Wrong(
            bash_cell(*_attach_group(PARAMETER_GROUP)),
            "A new group has the default values. Set `sql_mode` in this one, with "
            "`aws rds modify-db-cluster-parameter-group`.",
        ),
        "not-rebooted": Wrong(
            bash_cell(_SET_STRICT_MODE, *_attach_group(PARAMETER_GROUP)),
            "`immediate` applies to changes in a group that an instance already uses. An instance only picks up a "
            "different group when it's rebooted [12.22]. At the end of your answer, add "
            "`aws rds reboot-db-instance` for the writer.",
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "Without a strict `sql_mode`, MySQL truncates the value, and only issues a warning, which few programs read. "
        "That's Aurora's default [12.21].",
        tempting="**a**. MySQL itself has been strict for years.",
        ask="How long would it take you to notice? And could you get the lost characters back?",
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
    group_mode = require_existing(region.parameters(group), f"parameter group `{group}`").get("sql_mode", "")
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
        f"{writer} has to be rebooted once after the cluster gets this group: `aws rds reboot-db-instance`. If "
        "you've done that, and have only just changed the value, check again in a moment."
    )
    instance_group = region.instances(CLUSTER)[writer]["DBParameterGroups"][0]["DBParameterGroupName"]
    if not instance_group.startswith("default."):
        explanation += f" Also check its own DB parameter group, `{instance_group}`, which takes precedence."
    raise Mistake("not-applied", seen, expected, explanation)


def _is_strict(mode: str) -> bool:
    return any(strict_mode in mode.upper() for strict_mode in STRICT_MODES)

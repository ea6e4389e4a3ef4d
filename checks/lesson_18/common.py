"""Shared by the checks of lesson 18: the school's Aurora MySQL cluster, and notebook code for wrong answers."""

from aurora_lab.course.exercises import Mistake
from aurora_lab.course.region_view import Document, RegionView

from ..common import require_available_writer, require_cluster

GIVEN_NAMES = ["instance school-[1-9]"]
ASKED_NAMES = ["cluster school", "cluster parameter group school-settings"]
CLUSTER = "school"
PARAMETER_GROUP = "school-settings"
MYSQL_COMMAND = 'mysql -h "$WRITER" -u teacher school'
WAIT_COMMANDS = (
    "aws rds wait db-cluster-available --db-cluster-identifier school",
    "aws rds wait db-instance-available --filters Name=db-cluster-id,Values=school",
)
MYSQL = True
CELL_SECONDS = 120  # MySQL takes seconds to start, and longer for a region's first cluster


def require_cluster_and_writer(region: RegionView) -> tuple[Document, str]:
    """Return the cluster and the name of its writer. Raise Mistake unless it runs MySQL and is available."""
    cluster = require_cluster(region, CLUSTER, "You create it in 18.1.")
    if cluster["Engine"] != "aurora-mysql":
        raise Mistake(
            "other-engine",
            f"The engine of `{CLUSTER}` is {cluster['Engine']}.",
            "aurora-mysql.",
            "A cluster's engine can't be changed. Correct your answer to 18.1.",
        )
    if not cluster["DBClusterMembers"]:
        raise Mistake(
            "no-instance",
            f"`{CLUSTER}` has no DB instance.",
            "A writer.",
            "Add one with `aws rds create-db-instance`, as in 18.1.",
        )
    return cluster, require_available_writer(region, cluster)


def list_tables(region: RegionView, writer: str) -> set[str]:
    """Return the names of the school's tables and views."""
    query = "select table_name from information_schema.tables where table_schema = 'school'"
    return {str(name) for (name,) in region.mysql(writer, query)}


def row_ids(region: RegionView, writer: str, table: str) -> set[int]:
    """Return the ids in one of the school's tables, or an empty set if the table doesn't exist."""
    if table not in list_tables(region, writer):
        return set()
    return {int(row_id) for (row_id,) in region.mysql(writer, f"select id from school.{table}")}


def is_writer_pending_reboot(cluster: Document) -> bool:
    """Return whether the writer needs a reboot to apply the cluster's parameter group."""
    return any(
        member["IsClusterWriter"] and member["DBClusterParameterGroupStatus"] == "pending-reboot"
        for member in cluster["DBClusterMembers"]
    )


def bash_cell(*commands: str) -> str:
    """Return a notebook cell that runs these shell commands."""
    return "\n".join(["%%bash", *commands, ""])


def set_parameter_command(name: str, value: str, apply_method: str) -> str:
    """Return a command that sets a parameter in the school's cluster parameter group."""
    return (
        f"aws rds modify-db-cluster-parameter-group --db-cluster-parameter-group-name {PARAMETER_GROUP} "
        f"--parameters ParameterName={name},ParameterValue={value},ApplyMethod={apply_method}"
    )

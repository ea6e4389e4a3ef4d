from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import require_cluster
from .common import (
    CLUSTER,
    DELETE_FIRST_INSTANCE_CODE,
    LOGIN,
    create_instances_code,
    require_available_status,
)

ENGINE = "aurora-postgresql"

_DELETE_CLUSTER = """
rds.delete_db_cluster(DBClusterIdentifier="library", SkipFinalSnapshot=True)
rds.get_waiter("db_cluster_deleted").wait(DBClusterIdentifier="library")
"""

_CORRECT_ARGUMENTS = 'MasterUsername=os.environ["PGUSER"], DatabaseName="library",'


def _create_cluster_code(arguments: str) -> str:
    return f"""
rds.create_db_cluster(
    DBClusterIdentifier="library",
    Engine="aurora-postgresql",
    MasterUserPassword=os.environ["PGPASSWORD"],
    {arguments}
)
rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier="library")
"""


@exercise(
    "05.1",
    "Create the cluster",
    leaves="""
lab.cluster("library").create()
""",
    hints=[
        "One command creates the cluster: `aws rds create-db-cluster`. Each row of the table is one of its options.",
        "The options are `--db-cluster-identifier`, `--engine`, `--database-name`, `--master-username`, and "
        "`--master-user-password`. A backslash at the end of a line continues the command on the next line.",
        "Nearly all of it:\n"
        "aws rds create-db-cluster --db-cluster-identifier library --engine aurora-postgresql \\\n"
        '  --master-username "$PGUSER" ...two options are missing...\n'
        "aws rds wait db-cluster-available --db-cluster-identifier library",
    ],
    wrong={
        "other-user": Wrong(
            _create_cluster_code('MasterUsername="postgres", DatabaseName="library",'),
            "You choose the master user when you create a cluster, and it can't be changed later. Delete the cluster "
            "with `aws rds delete-db-cluster --db-cluster-identifier library --skip-final-snapshot` and create it "
            "again.",
            _DELETE_CLUSTER,
        ),
        "no-database": Wrong(
            _create_cluster_code('MasterUsername=os.environ["PGUSER"],'),
            "The option is `--database-name`; the identifier names the cluster, not a database in it. Delete the "
            "cluster with `aws rds delete-db-cluster --db-cluster-identifier library --skip-final-snapshot` and "
            "create it again.",
            _DELETE_CLUSTER,
        ),
        "instance-too": Wrong(
            _create_cluster_code(_CORRECT_ARGUMENTS) + create_instances_code(("library-1", "us-west-2a")),
            "You're ahead of the lesson: an instance takes a second call, and that comes in 05.2. If you've already "
            "done 05.2, everything is fine. If not, delete the instance and look at an empty cluster first.",
            DELETE_FIRST_INSTANCE_CODE + _DELETE_CLUSTER,
        ),
    },
    prediction=Prediction(
        "abc",
        "a",
        "Both endpoints are there from the start. What's missing is an instance: you add those yourself "
        "[1.26].",
        tempting="**c**. Elsewhere, a server gets its name when it starts.",
        ask="What could you set up in advance, if you know the address before the database is there?",
        question="A new Aurora cluster is `available`, but it doesn't have an instance yet. Does it have "
        "endpoints, the host names that clients connect to?",
    ),
)
def check_cluster(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the cluster has the right engine, master user and database, and no instances."""
    cluster = require_cluster(
        region,
        CLUSTER,
        "You create it in the cell above this one. If it failed, its output says why: look for `error`.",
    )
    if cluster["Engine"] != ENGINE:
        raise Mistake("other-engine", f"The engine of `{CLUSTER}` is {cluster['Engine']}.", f"{ENGINE}.")
    if cluster["MasterUsername"] != LOGIN.user:
        raise Mistake(
            "other-user",
            f"The master user of `{CLUSTER}` is {cluster['MasterUsername']}.",
            f"The master user {LOGIN.user}.",
        )
    if cluster.get("DatabaseName") != LOGIN.database:
        name = cluster.get("DatabaseName")
        raise Mistake(
            "no-database",
            f"`{CLUSTER}` was created with the database {name}."
            if name
            else f"`{CLUSTER}` was created without a database.",
            f"A database named {LOGIN.database}.",
        )
    require_available_status(cluster["Status"], f"cluster `{CLUSTER}`")
    members = [member["DBInstanceIdentifier"] for member in cluster["DBClusterMembers"]]
    if members:
        raise Mistake(
            "instance-too",
            f"`{CLUSTER}` already has an instance: {', '.join(members)}.",
            "A cluster with no instances, so you can look at it before you go on.",
        )
    return Passed(f"`{CLUSTER}` is available. Its list of members is empty.")

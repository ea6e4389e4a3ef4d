from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import require_cluster, require_existing
from .common import CLUSTER, LOGIN, bash_cell, create_instance, require_available_status

ENGINE = "aurora-postgresql"


def _create_cluster(
    user: str = "$PGUSER", password: str = "$PGPASSWORD", database: str = "--database-name library"
) -> str:
    return (
        f"aws rds create-db-cluster --db-cluster-identifier library --engine aurora-postgresql {database} \\\n"
        f'  --master-username "{user}" --master-user-password "{password}" \\\n'
        '  --query "DBCluster.[Endpoint, ReaderEndpoint, DBClusterMembers]"\n'
        "aws rds wait db-cluster-available --db-cluster-identifier library\n"
    )


@exercise(
    "05.1",
    "Create the cluster",
    hints=[
        "Type the command between `%%bash` and the wait. Each option is followed by a space and its value.",
        "The identifier and the database's name are both `library`. Nothing may follow a `\\` on its line, not even a "
        "space.",
        "Fill in the rest:\n" + _create_cluster(database="--database-name ..."),
    ],
    wrong={
        "other-user": Wrong(
            bash_cell(_create_cluster(user="postgres")),
            'Later cells log in as the user in `$PGUSER`. Use `--master-username "$PGUSER"`.',
        ),
        "other-password": Wrong(
            bash_cell(_create_cluster(password="PGPASSWORD")),
            'Later cells log in with the password in `$PGPASSWORD`. Use `--master-user-password "$PGPASSWORD"`, '
            "including the `$`.",
        ),
        "no-database": Wrong(
            bash_cell(_create_cluster(database="")),
            "The identifier names the cluster, and `--database-name` names the database in it. Both are `library`.",
        ),
        "instance-too": Wrong(
            bash_cell(_create_cluster(), create_instance("library-1", "us-west-2a")),
            "The first instance comes in the next exercise. Create only the cluster in this cell.",
        ),
    },
    prediction=Prediction(
        "abc",
        "a",
        "Both endpoints are there from the start. Only the instances are missing [1.26].",
        tempting="**c**. Elsewhere, a server gets its name when it starts.",
        ask="What could you set up in advance, if you know the address before the database is there?",
        question="The command that creates a cluster returns at once, long before the cluster is ready. What does "
        "its JSON response already contain?",
    ),
)
def check_cluster(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the cluster has the right engine, master user, password and database, and no instances."""
    cluster = require_cluster(
        region,
        CLUSTER,
        "You create it in the answer cell above. If that cell failed, look for `error` in its output. "
        "`command not found` usually means that a `\\` is missing, or has a space after it.",
    )
    if cluster["Engine"] != ENGINE:
        raise Mistake(
            "other-engine",
            f"The engine of `{CLUSTER}` is {cluster['Engine']}.",
            f"{ENGINE}.",
            f"Use `--engine {ENGINE}`.",
        )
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
    if not require_existing(region.has_master_password(CLUSTER, LOGIN.password), f"cluster `{CLUSTER}`"):
        raise Mistake(
            "other-password",
            f"The master password of `{CLUSTER}` isn't the one in `$PGPASSWORD`.",
            f"The password {LOGIN.password}.",
        )
    members = [member["DBInstanceIdentifier"] for member in cluster["DBClusterMembers"]]
    if members:
        raise Mistake(
            "instance-too",
            f"`{CLUSTER}` already has an instance: {', '.join(members)}.",
            "A cluster without instances.",
        )
    return Passed(f"`{CLUSTER}` is available, and has no instances yet.")

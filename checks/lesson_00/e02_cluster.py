from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import require_cluster
from .common import CLUSTER, LOGIN

ENGINE = "aurora-postgresql"


def _create_cluster_code(name: str, user: str = "$PGUSER", options: str = "", engine: str = ENGINE) -> str:
    return (
        f"!aws rds create-db-cluster --db-cluster-identifier {name} --engine {engine} \\\n"
        f'  --master-username "{user}" --master-user-password "$PGPASSWORD" {options} --query DBCluster.Status\n'
        f"!aws rds wait db-cluster-available --db-cluster-identifier {name}\n"
    )


def _delete_cluster_code(name: str) -> str:
    return f"""
rds.delete_db_cluster(DBClusterIdentifier="{name}", SkipFinalSnapshot=True)
rds.get_waiter("db_cluster_deleted").wait(DBClusterIdentifier="{name}")
"""


@exercise(
    "00.2",
    "Fix it",
    hints=[
        "Run the cell and read the last line it prints: the region tells you which value it doesn't understand.",
        "It's the engine. The error message also tells you the engine's real name.",
        'Change the first line to `os.environ["ENGINE"] = "aurora-..."`, with the name from the error message.',
    ],
    wrong={
        "no-cluster": Wrong(
            _create_cluster_code("frist"),
            "If you created one with another name, delete it with `aws rds delete-db-cluster "
            "--skip-final-snapshot --db-cluster-identifier NAME`. Otherwise, run your answer cell and read the "
            "last line it prints.",
            _delete_cluster_code("frist"),
        ),
        "other-engine": Wrong(
            _create_cluster_code("first", engine="aurora-mysql"),
            "Aurora has two engines, and the next cells speak PostgreSQL. Delete the cluster with `aws rds "
            "delete-db-cluster --db-cluster-identifier first --skip-final-snapshot`, and create it again with "
            "`aurora-postgresql`.",
            _delete_cluster_code("first"),
        ),
        "other-user": Wrong(
            _create_cluster_code("first", user="postgres"),
            "You choose the master user when you create a cluster, and it can't be changed later. Delete the "
            "cluster with `aws rds delete-db-cluster --db-cluster-identifier first --skip-final-snapshot` and "
            "create it again.",
            _delete_cluster_code("first"),
        ),
        "protected": Wrong(
            _create_cluster_code("first", options="--deletion-protection"),
            "Deletion protection is a good habit for anything you want to keep. Here, turn it off: `aws rds "
            "modify-db-cluster --db-cluster-identifier first --no-deletion-protection`.",
            "!aws rds modify-db-cluster --db-cluster-identifier first --no-deletion-protection --query "
            "DBCluster.Status\n"
            "!aws rds wait db-cluster-available --db-cluster-identifier first\n"
            + _delete_cluster_code("first"),
        ),
    },
    prediction=Prediction(
        "abc",
        "c",
        "The API rejects anything it doesn't understand, and says why.",
        tempting="**a**. Search engines guess what you mean, and many APIs forgive a typo.",
        ask="Would you rather have a service that guesses, or one that refuses? What about a service that bills you?",
    ),
)
def check_cluster(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the cluster has the lesson's engine and master user, and no deletion protection."""
    cluster = require_cluster(region, CLUSTER)
    if cluster["Engine"] != ENGINE:
        raise Mistake("other-engine", f"The engine of `{CLUSTER}` is {cluster['Engine']}.", f"{ENGINE}.")
    if cluster["MasterUsername"] != LOGIN.user:
        raise Mistake(
            "other-user",
            f"The master user of `{CLUSTER}` is {cluster['MasterUsername']}.",
            f"The master user {LOGIN.user}, as in `$PGUSER`.",
        )
    if cluster["DeletionProtection"]:
        raise Mistake(
            "protected", f"`{CLUSTER}` has deletion protection.", "A cluster that you can remove in 00.6."
        )
    return Passed(f"The cluster `{CLUSTER}` is there, with the engine {cluster['Engine']}.")

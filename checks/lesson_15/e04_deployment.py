from aurora_lab.course.exercises import Evidence, Mistake, Passed, Pending, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import require_cluster
from .common import (
    CLUSTER,
    green_cluster_name,
    has_switched_over,
    latest_major_version,
    major_version,
    query_writer,
    require_deployment,
)

_DELETE_DEPLOYMENT = """
rds.delete_blue_green_deployment(
    BlueGreenDeploymentIdentifier=deployment["BlueGreenDeploymentIdentifier"], DeleteTarget=True)
scanners.wait_for_deployment("deleted")
"""


@exercise(
    "15.4",
    "Recreate the deployment",
    needs=("15.1",),
    hints=[
        'The identifier is `deployment["BlueGreenDeploymentIdentifier"]`.',
        "Deleting takes a while, so wait for it. Then copy the `rds.create_blue_green_deployment` call from above.",
        "Fill in the blanks:\n"
        "rds.delete_blue_green_deployment(\n"
        '    BlueGreenDeploymentIdentifier=deployment["BlueGreenDeploymentIdentifier"], DeleteTarget=True)\n'
        'scanners.wait_for_deployment("deleted")\n'
        "rds.create_blue_green_deployment(...)\n"
        'deployment = scanners.wait_for_deployment("AVAILABLE")',
    ],
    wrong={
        "column-gone": Wrong(
            'depot.query("alter table parcels drop photo")\n',
            "Your colleague's feature needs that column, and a deployment can't be repaired by dropping it. Keep "
            "it, and recreate the deployment.",
        ),
        "repaired-by-hand": Wrong(
            """
host = lab.cluster(deployment["Target"].split(":")[-1]).describe()["Endpoint"]
with psycopg.connect(host=host, autocommit=True, options="-c default_transaction_read_only=off") as session:
    session.execute("alter table parcels add photo text")
""",
            "Both clusters have the column now, but a degraded deployment never recovers. Delete it with its green "
            "cluster, and create it again.",
        ),
        "no-deployment": Wrong(
            _DELETE_DEPLOYMENT,
            "Create a new deployment with `rds.create_blue_green_deployment`, as in the cell above the prediction.",
        ),
    },
    prediction=Prediction(
        "abc",
        "c",
        "Logical replication copies rows, but not schema changes [16.12]. The two clusters no longer match, so Aurora "
        "won't switch over.",
        tempting="**a**. People expect replication to copy everything, as it does for a reader.",
        ask="Who at your company could run `alter table` today without asking anyone?",
        question="A blue/green deployment is ready. Before you switch over, somebody adds a column to a table in the "
        "blue cluster. What happens?",
    ),
)
def check_blue_green_deployment(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that a blue/green deployment is ready or has switched over, and that the new column was kept."""
    column_query = (
        "select count(*) from pg_attribute where attrelid = 'parcels'::regclass and attname = 'photo'"
    )
    if not query_writer(region, CLUSTER, column_query)[0][0]:
        raise Mistake("column-gone", "`parcels` has no column `photo`.", "The new column `photo`.")
    if has_switched_over(region):
        return Passed(f"The deployment has switched over: its green cluster is `{CLUSTER}` now.")
    deployment = require_deployment(region, CLUSTER)
    status = deployment["Status"]
    green_name = green_cluster_name(deployment)
    seen = f"The deployment is {status}."
    expected = "A deployment that's AVAILABLE."
    if status == "INVALID_CONFIGURATION":
        is_repaired_by_hand = (
            green_name and region.cluster(green_name) and query_writer(region, green_name, column_query)[0][0]
        )
        raise Mistake(
            "repaired-by-hand" if is_repaired_by_hand else "still-degraded",
            seen,
            expected,
            f"The deployment can't be repaired. {deployment.get('StatusDetails', '')}",
        )
    if status in ("PROVISIONING", "DELETING", "SWITCHOVER_IN_PROGRESS"):
        raise Pending(
            "not-ready", seen, expected, "Wait until that step has finished, and then run the check again."
        )
    green_cluster = require_cluster(region, green_name)
    if major_version(green_cluster["EngineVersion"]) < latest_major_version(region):
        raise Mistake(
            "same-version",
            f"The green cluster has version {green_cluster['EngineVersion']}.",
            "The next major version.",
            "Create the deployment with `TargetEngineVersion=MAJOR`.",
        )
    if abandoned := _abandoned_green_clusters(region, green_name):
        raise Mistake(
            "green-left",
            f"The old green cluster, `{abandoned[0]}`, is still running.",
            "Only the new deployment's green cluster.",
            "It would cost money on AWS. Only `DeleteTarget=True` deletes a green cluster with its deployment.",
        )
    return Passed(
        f"`{green_name}` has version {green_cluster['EngineVersion']} and the new column, and is in sync."
    )


def _abandoned_green_clusters(region: RegionView, current: str) -> list[str]:
    """Return the green clusters of deleted deployments."""
    names = {cluster["id"] for cluster in region.status()["clusters"]} - {current}
    return [
        name
        for name in sorted(names)
        if name.startswith(f"{CLUSTER}-green-") and (region.cluster(name) or {}).get("Status") == "available"
    ]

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
    BlueGreenDeploymentIdentifier=deployment["BlueGreenDeploymentIdentifier"], DeleteTarget={})
depot.deployment("gone")
"""
_CREATE_INVALID_DEPLOYMENT = """
rds.create_blue_green_deployment(BlueGreenDeploymentName="again", Source=depot.about()["DBClusterArn"])
depot.deployment("AVAILABLE")
depot.ask("alter table routes add note text")
deployment = depot.deployment("INVALID_CONFIGURATION")
depot.ask("alter table routes drop note")
"""


@exercise(
    "15.4",
    "Start over",
    needs=("15.1",),
    leaves="""
depot.ask("alter table nightly alter call type text")
depot.allow_logical_replication()
depot.settle()
deployment = deploy()
tonight = rehearsed = reboot = []  # plotted beside the next one
""",
    hints=[
        '`deployment["StatusDetails"]` says what to do, in its last sentence.',
        "`rds.delete_blue_green_deployment` takes the identifier, and `DeleteTarget=True` if the green cluster should "
        'go, too. It takes a while: `depot.deployment("gone")` waits.',
        "Nearly all of it:\n"
        "rds.delete_blue_green_deployment(\n"
        '    BlueGreenDeploymentIdentifier=deployment["BlueGreenDeploymentIdentifier"], DeleteTarget=...)\n'
        'depot.deployment("gone")\n'
        "deployment = ...",
    ],
    wrong={
        "column-gone": Wrong(
            'depot.ask("alter table parcels drop photo")\n',
            "That doesn't repair the deployment, and it takes your colleague's column away. Add it again, and start "
            "over with a new deployment, which copies it.",
            'depot.ask("alter table parcels add photo text")\n',
        ),
        "repaired-by-hand": Wrong(
            """
host = depot.deployment()["Target"].split(":")[-1]
host = lab.cluster(host).about()["Endpoint"]
with psycopg.connect(host=host, autocommit=True, options="-c default_transaction_read_only=off") as session:
    session.execute("alter table parcels add photo text")
""",
            "Both clusters have the column now, but Aurora no longer trusts this deployment, whatever you repair. "
            "Delete it together with its green cluster, and create it again.",
        ),
        "no-deployment": Wrong(
            _DELETE_DEPLOYMENT.format("True"),
            "The old one is gone. Now create a new one: `deployment = deploy()`.",
            _CREATE_INVALID_DEPLOYMENT,
        ),
    },
    prediction=Prediction(
        "abc",
        "c",
        "Logical replication copies rows, not DDL [16.12]. The two clusters have drifted apart, and Aurora won't "
        "switch over to a copy that no longer matches.",
        tempting="**a**. The green cluster follows the blue one, so why wouldn't it follow this?",
        ask="Who at your company could run an `alter table` today without asking anyone?",
        question="A blue/green deployment is ready: `depot`, and a copy with the next major version. Before "
        "you switch over, somebody adds a column to a table in `depot`. What does `alter table` do?",
    ),
)
def check_blue_green_deployment(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that a blue/green deployment is ready or has switched over, and that the new column was kept."""
    column_query = (
        "select count(*) from pg_attribute where attrelid = 'parcels'::regclass and attname = 'photo'"
    )
    if not query_writer(region, CLUSTER, column_query)[0][0]:
        raise Mistake(
            "column-gone", "`parcels` has no column `photo` anymore.", "Your colleague's column is there."
        )
    if has_switched_over(region):
        return Passed(f"The deployment has switched over: its green cluster is `{CLUSTER}` now.")
    deployment = require_deployment(region, CLUSTER)
    status, green_name = deployment["Status"], green_cluster_name(deployment)
    seen, expected = f"The deployment is {status}.", "A deployment that's AVAILABLE."
    if status == "INVALID_CONFIGURATION":
        is_repaired_by_hand = (
            green_name and region.cluster(green_name) and query_writer(region, green_name, column_query)[0][0]
        )
        raise Mistake(
            "repaired-by-hand" if is_repaired_by_hand else "still-spoilt",
            seen,
            expected,
            f"The deployment can't be repaired. {deployment.get('StatusDetails', '')}",
        )
    if status in ("PROVISIONING", "DELETING", "SWITCHOVER_IN_PROGRESS"):
        raise Pending(
            "not-ready", seen, expected, 'Wait for it: `depot.deployment("AVAILABLE")`. Then check again.'
        )
    green_cluster = require_cluster(region, green_name)
    if major_version(green_cluster["EngineVersion"]) < latest_major_version(region):
        raise Mistake(
            "same-version",
            f"The green cluster has version {green_cluster['EngineVersion']}.",
            "The next major version.",
            "Delete this deployment, and call `deploy()`: it asks for that version, with `TargetEngineVersion`.",
        )
    return Passed(
        f"`{green_name}` has version {green_cluster['EngineVersion']} and the new column, and follows `{CLUSTER}`."
    )

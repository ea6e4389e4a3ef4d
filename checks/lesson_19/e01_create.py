from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import Document, Login, RegionView, SqlError

from ..common import format_names, require_cluster
from .common import (
    CLUSTER,
    DATABASE,
    FIRST_INSTANCE,
    PASSWORD,
    add_instances_code,
    create_rds_instance_code,
    find_readers,
    require_instance_available,
    require_museum,
    require_writer_name,
)

PROPOSED_NAME = "database-1"
_PRODUCTION_SETTINGS = 'DeletionProtection=True, StorageType="aurora-iopt1"'
START_OVER = "Delete its instances, and then the cluster without a final snapshot. Clear the answer cell, and"


def _create_cluster_code(name: str = CLUSTER, login: str = f'MasterUserPassword="{PASSWORD}"') -> str:
    return f"""
rds.create_db_cluster(
    DBClusterIdentifier="{name}", Engine="aurora-postgresql", MasterUsername="postgres", {login},
)
rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier="{name}")
"""


@exercise(
    "19.1",
    "Create a cluster",
    hints=[
        "The Create database button is above the table on the Databases page.",
        "Choose Easy create first: that makes the form short. The form defaults to Production and the name "
        "`database-1`, so change both.",
        f"Type `{PASSWORD}` into both password fields, and submit the form. Then click the answer cell, open Show "
        "as code in the green banner, and click Insert into notebook. If the banner is gone, look under Code history.",
    ],
    wrong={
        "proposed-name": Wrong(
            _create_cluster_code(PROPOSED_NAME),
            f"`{PROPOSED_NAME}` is the form's default name. To rename that cluster, select it, click Modify, "
            "change DB cluster identifier, and choose Apply immediately. Insert that action's code, too.",
        ),
        "not-aurora": Wrong(
            create_rds_instance_code(CLUSTER),
            "The engine type PostgreSQL creates an RDS instance, which has no cluster. Delete it (Actions > Delete), "
            "clear the answer cell, and create the database again with Aurora (PostgreSQL Compatible).",
        ),
        "no-instance": Wrong(
            _create_cluster_code(),
            "`create-db-cluster` alone leaves the cluster empty, and the console can't add its first instance [1.35]. "
            "Add one with `aws rds create-db-instance`, or delete the cluster and use the form.",
        ),
        "other-password": Wrong(
            _create_cluster_code(login='MasterUserPassword="generated-4u"')
            + add_instances_code(FIRST_INSTANCE),
            "You don't have to start over. Select the cluster, click Modify, and type the lesson's password into New "
            "master password and its confirmation. Then click Continue and Modify cluster.",
        ),
        "production": Wrong(
            _create_cluster_code(login=f'MasterUserPassword="{PASSWORD}", {_PRODUCTION_SETTINGS}')
            + add_instances_code(FIRST_INSTANCE),
            "Those are the settings of Production, which also adds a reader and costs far more on AWS. Select the "
            f"cluster, click Modify, and clear Enable deletion protection. {START_OVER} choose Dev/Test.",
        ),
        "managed-password": Wrong(
            _create_cluster_code(login="ManageMasterUserPassword=True") + add_instances_code(FIRST_INSTANCE),
            "That's a good choice at work, but this lesson signs in with its own password. Add this line to the end "
            "of the answer cell, and run it: `aws rds modify-db-cluster --db-cluster-identifier museum "
            '--no-manage-master-user-password --master-user-password "$PGPASSWORD" --apply-immediately`',
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "The console calls `create-db-cluster`, and then `create-db-instance` for the writer [1.29].",
        tempting="**a**. Lesson 00 just showed that a new cluster is empty.",
        ask="Your colleague's script does 'the same as the console' with one call. What will they get?",
        question="`aws rds create-db-cluster` creates a cluster without instances. What does "
        "the console's Create database form create?",
    ),
)
def check_cluster(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that an Aurora PostgreSQL cluster has a writer that accepts the lesson's password."""
    if region.cluster(CLUSTER) is None and not region.find_renamed_cluster(CLUSTER):
        _reject_other_databases(region)
    require_cluster(region, CLUSTER, "Fill in the Create database form, and click the button at the bottom.")
    cluster = require_museum(region)
    _require_engine_and_password(cluster)
    if cluster["DeletionProtection"] and cluster.get("StorageType") == "aurora-iopt1":
        raise Mistake(
            "production",
            f"`{CLUSTER}` has deletion protection and I/O-Optimized storage.",
            "The settings of Dev/Test.",
        )
    writer = require_writer_name(cluster)
    require_instance_available(region.instances(CLUSTER)[writer])
    try:
        region.query(cluster["Endpoint"], "select 1", Login(cluster["MasterUsername"], PASSWORD, DATABASE))
    except SqlError as error:
        if "authentication failed" not in str(error):  # a refused connection has no SQLSTATE
            raise
        raise Mistake(
            "other-password",
            f"`{CLUSTER}` rejects the user `{cluster['MasterUsername']}` with the lesson's password.",
            f"The master password `{PASSWORD}`.",
        ) from error
    readers = find_readers(region, cluster)
    also = f" Its readers: {format_names(readers)}." if readers else ""
    return Passed(f"`{CLUSTER}` is available, and so is its writer, `{writer}`.{also}")


def _reject_other_databases(region: RegionView) -> None:
    expected = f"An Aurora cluster named `{CLUSTER}`."
    if (instance := region.instance(CLUSTER)) and not instance.get("DBClusterIdentifier"):
        raise Mistake(
            "not-aurora", f"`{CLUSTER}` is a DB instance with the engine {instance['Engine']}.", expected
        )
    if region.cluster(PROPOSED_NAME):
        raise Mistake("proposed-name", f"There is a cluster `{PROPOSED_NAME}`, but no `{CLUSTER}`.", expected)


def _require_engine_and_password(cluster: Document) -> None:
    if cluster["Engine"] != "aurora-postgresql":
        raise Mistake(
            "other-engine",
            f"`{CLUSTER}` has the engine {cluster['Engine']}.",
            "The engine aurora-postgresql.",
            f"You can't change a cluster's engine. {START_OVER} choose Aurora (PostgreSQL Compatible).",
        )
    if cluster.get("InternetAccessGatewayEnabled"):
        raise Mistake(
            "express",
            f"`{CLUSTER}` uses the internet access gateway, which doesn't support password authentication [13.29].",
            f"A cluster with the master password `{PASSWORD}`.",
            f"Express configuration creates such a cluster. {START_OVER} choose Easy create.",
        )
    if cluster.get("MasterUserSecret"):
        raise Mistake(
            "managed-password",
            f"AWS Secrets Manager manages the password of `{CLUSTER}`.",
            f"The master password `{PASSWORD}`.",
        )

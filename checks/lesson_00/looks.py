from aurora_lab.course.exercises import Mistake
from aurora_lab.course.region_view import Document, Login, RegionView

from ..looks import cluster_of

CLUSTER = "first"
INSTANCE = "first-1"
LOGIN = Login("me", "first-steps-1", "postgres")


def the_instance(region: RegionView) -> Document:
    """The lesson's instance, available. Raises Mistake."""
    cluster_of(region, CLUSTER)
    found = region.instances(CLUSTER)
    if INSTANCE not in found and (other := region.instance(INSTANCE)):
        raise Mistake(
            "elsewhere",
            f"`{INSTANCE}` belongs to {other.get('DBClusterIdentifier') or 'no cluster'}.",
            f"It belongs to `{CLUSTER}`.",
            f'An instance can\'t move. Delete it, and create it again with `DBClusterIdentifier="{CLUSTER}"` and '
            "the engine `aurora-postgresql`.",
        )
    if not found:
        raise Mistake(
            "no-instance",
            f"`{CLUSTER}` has no DB instance.",
            f"The DB instance `{INSTANCE}` in it.",
            "Run your answer to 00.3. If it ends with an error, read the message.",
        )
    if INSTANCE not in found:
        raise Mistake(
            "other-name",
            f"The instances of `{CLUSTER}`: {', '.join(sorted(found))}.",
            f"An instance named `{INSTANCE}`.",
        )
    instance = found[INSTANCE]
    if instance["DBInstanceStatus"] != "available":
        raise Mistake(
            "not-available",
            f"The status of `{INSTANCE}` is {instance['DBInstanceStatus']}.",
            "It is available.",
            "Start the cluster with `rds.start_db_cluster`, and wait for it."
            if instance["DBInstanceStatus"] == "stopped"
            else "Wait for it, then check again. `aurora-lab events` in a terminal shows what has happened.",
        )
    return instance


# What wrong answers are made of.


def instances(*names: str, size: str = "db.t4g.medium") -> str:
    return f"""
for name in {names!r}:
    rds.create_db_instance(
        DBInstanceIdentifier=name,
        DBClusterIdentifier="first",
        Engine="aurora-postgresql",
        DBInstanceClass="{size}",
    )
for name in {names!r}:
    rds.get_waiter("db_instance_available").wait(DBInstanceIdentifier=name)
"""


def without(*names: str) -> str:
    return f"""
for name in {names!r}:
    rds.delete_db_instance(DBInstanceIdentifier=name)
for name in {names!r}:
    rds.get_waiter("db_instance_deleted").wait(DBInstanceIdentifier=name)
"""

"""Shared by the checks of lesson 00: names, lookups, and notebook code for wrong answers."""

from aurora_lab.course.exercises import Mistake
from aurora_lab.course.region_view import Document, Login, RegionView

from ..common import require_cluster, require_existing

GIVEN_NAMES = ["instance first-[1-9]"]
ASKED_NAMES = ["cluster first"]
CLUSTER = "first"
INSTANCE = "first-1"
LOGIN = Login("me", "first-steps-1", "postgres")
PASSWORD_ADVICE = f'The notebook logs in with that password. Use `MasterUserPassword="{LOGIN.password}"`.'


def require_instance(region: RegionView) -> Document:
    """Return the lesson's instance. Raise Mistake unless it is in the cluster and available."""
    require_cluster(region, CLUSTER)
    instances = region.instances(CLUSTER)
    if INSTANCE not in instances and (other_instance := region.instance(INSTANCE)):
        raise Mistake(
            "elsewhere",
            f"`{INSTANCE}` belongs to {other_instance.get('DBClusterIdentifier') or 'no cluster'}.",
            f"It belongs to `{CLUSTER}`.",
            f'For the instance, use `DBClusterIdentifier="{CLUSTER}"` and the engine `aurora-postgresql`.',
        )
    if not instances:
        raise Mistake(
            "no-instance",
            f"`{CLUSTER}` has no DB instance.",
            f"The DB instance `{INSTANCE}` in it.",
            "Run the cell that adds the instance. If it ends with an error, compare your values with these: "
            f'`DBInstanceIdentifier="{INSTANCE}"`, `DBClusterIdentifier="{CLUSTER}"` and '
            '`DBInstanceClass="db.t4g.medium"`.',
        )
    if INSTANCE not in instances:
        raise Mistake(
            "other-name",
            f"`{CLUSTER}` has these instances: {', '.join(sorted(instances))}.",
            f"An instance named `{INSTANCE}`.",
        )
    instance = instances[INSTANCE]
    if instance["DBInstanceStatus"] != "available":
        raise Mistake(
            "not-available",
            f"The status of `{INSTANCE}` is {instance['DBInstanceStatus']}.",
            "The status `available`.",
            "Start the cluster with `rds.start_db_cluster`, and wait for it."
            if instance["DBInstanceStatus"] == "stopped"
            else "Wait until `lab.map()` shows it as available, then check again.",
        )
    return instance


def require_password(region: RegionView) -> None:
    """Raise Mistake unless the cluster's master password is the one that the notebook logs in with."""
    if not require_existing(region.has_master_password(CLUSTER, LOGIN.password), f"cluster `{CLUSTER}`"):
        raise Mistake(
            "other-password",
            f"The master password of `{CLUSTER}` isn't the one from the first cell.",
            f"The password `{LOGIN.password}`.",
            PASSWORD_ADVICE,
        )


def create_instances_code(*names: str, instance_class: str = "db.t4g.medium") -> str:
    return f"""
for name in {names!r}:
    rds.create_db_instance(
        DBInstanceIdentifier=name,
        DBClusterIdentifier="first",
        Engine="aurora-postgresql",
        DBInstanceClass="{instance_class}",
    )
for name in {names!r}:
    rds.get_waiter("db_instance_available").wait(DBInstanceIdentifier=name)
"""


def delete_instances_code(*names: str) -> str:
    return f"""
for name in {names!r}:
    rds.delete_db_instance(DBInstanceIdentifier=name)
for name in {names!r}:
    rds.get_waiter("db_instance_deleted").wait(DBInstanceIdentifier=name)
"""

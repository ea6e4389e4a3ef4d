from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from .common import CLUSTER, INSTANCE, create_instances_code, require_instance


@exercise(
    "00.3",
    "Add an instance",
    hints=[
        "Copy the code from the task, and replace each `...` with a name in quotes.",
        "`DBInstanceIdentifier` is the new instance's name. `DBClusterIdentifier` is the name of your cluster, "
        "`first`.",
        "Almost the whole answer:\n"
        'rds.create_db_instance(DBInstanceIdentifier="first-1", DBClusterIdentifier="first", ...)\n'
        'rds.get_waiter("db_instance_available").wait(DBInstanceIdentifier="first-1")',
    ],
    wrong={
        "other-name": Wrong(
            create_instances_code("first"),
            'Later cells expect the name `first-1`. Use `DBInstanceIdentifier="first-1"` in both calls.',
        ),
        "other-class": Wrong(
            create_instances_code("first-1", instance_class="db.r6g.large"),
            "The class sets the memory, the CPUs and the price. Correct `DBInstanceClass`.",
        ),
        "one-too-many": Wrong(
            create_instances_code("first-1", "first-2"),
            "This lesson needs only one instance. Create just `first-1`.",
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "The volume only stores data. SQL runs on an instance, and this cluster has none [1.26].",
        tempting="**c**. In most databases, the data and the server come as one unit.",
        ask='When you say "the database", do you mean the data or the server?',
        question="An Aurora cluster has a volume, which holds the data, and DB instances. What can you do with "
        "a cluster that has no instance?",
    ),
)
def check_instance(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the cluster has exactly one instance, which is available and has the required class."""
    instance = require_instance(region)
    if instance["DBInstanceClass"] != "db.t4g.medium":
        raise Mistake(
            "other-class",
            f"`{INSTANCE}` has the class {instance['DBInstanceClass']}.",
            "The class db.t4g.medium.",
        )
    extra_instances = sorted(set(region.instances(CLUSTER)) - {INSTANCE})
    if extra_instances:
        raise Mistake("one-too-many", f"There is also {', '.join(extra_instances)}.", f"Just `{INSTANCE}`.")
    return Passed(f"`{INSTANCE}` is available: your cluster can run SQL now.")

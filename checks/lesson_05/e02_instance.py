from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import format_names, require_cluster, require_writer
from .common import (
    CLUSTER,
    DELETE_FIRST_INSTANCE_CODE,
    create_instances_code,
    delete_instances_code,
    require_available_status,
)


@exercise(
    "05.2",
    "Add an instance",
    hints=[
        "To put an instance in a cluster, pass the cluster's identifier. Each row of the table is one argument.",
        "The arguments are `DBInstanceIdentifier`, `DBClusterIdentifier`, `Engine`, `DBInstanceClass`, and "
        "`AvailabilityZone`. The user and password belong to the cluster, not to an instance.",
        "Nearly all of it:\n"
        'rds.create_db_instance(DBInstanceIdentifier="library-1", DBClusterIdentifier="library", ...)\n'
        'rds.get_waiter("db_instance_available").wait(DBInstanceIdentifier="library-1")',
    ],
    wrong={
        "other-name": Wrong(
            create_instances_code(("library", "us-west-2a")),
            "A cluster and its instances each have their own names. Later cells expect this instance to be called "
            "library-1. Delete it with `rds.delete_db_instance`, and create it again. The cluster and its volume "
            "stay.",
            delete_instances_code("library"),
        ),
        "other-class": Wrong(
            create_instances_code(("library-1", "us-west-2a"), instance_class="db.t4g.medium"),
            "The class determines memory, processors, and price. Change it with `rds.modify_db_instance(..., "
            "ApplyImmediately=True)`, or delete the instance and create it again.",
            DELETE_FIRST_INSTANCE_CODE,
        ),
        "other-az": Wrong(
            create_instances_code(("library-1", "us-west-2b")),
            "One of the readers in 05.4 would end up in the same AZ. Set `AvailabilityZone` to us-west-2a. You can't "
            "move an instance, so delete it and create it again.",
            DELETE_FIRST_INSTANCE_CODE,
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "A cluster has one writer, and the first instance gets that role. All the others become readers [1.1].",
        tempting='**c**. "Writer" sounds like a role that only makes sense next to a reader.',
        ask="What would have to happen for this instance to lose the role?",
        question="You add the first DB instance to a new cluster. Which role does it get?",
    ),
)
def check_instance(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that library-1 is available in us-west-2a with the required class, and that there is a writer."""
    cluster = require_cluster(region, CLUSTER)
    instances = region.instances(CLUSTER)
    if not instances:
        raise Mistake("no-instance", f"`{CLUSTER}` has no DB instance.", "The instance `library-1` in it.")
    if "library-1" not in instances:
        raise Mistake(
            "other-name",
            f"The instances of `{CLUSTER}`: {format_names(instances)}.",
            "An instance named `library-1`.",
        )
    instance = instances["library-1"]
    if instance["DBInstanceClass"] != "db.r6g.large":
        raise Mistake(
            "other-class",
            f"`library-1` has the class {instance['DBInstanceClass']}.",
            "The class db.r6g.large.",
        )
    if instance["AvailabilityZone"] != "us-west-2a":
        raise Mistake("other-az", f"`library-1` is in {instance['AvailabilityZone']}.", "It's in us-west-2a.")
    require_available_status(instance["DBInstanceStatus"], "`library-1`")
    writer = require_writer(cluster)
    return Passed(f"`library-1` is available in us-west-2a, and the cluster says its writer is {writer}.")

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import format_names, require_cluster, require_writer
from .common import CLUSTER, bash_cell, create_instance, require_available_status


@exercise(
    "05.2",
    "Add an instance",
    hints=[
        "There are three blanks. Two are the instance's name, and one is its AZ.",
        "The instance is `library-1`, and its cluster is `library`. It needs no login: that belongs to the cluster.",
        "Fill in the rest:\n" + create_instance("library-1", "..."),
    ],
    wrong={
        "other-name": Wrong(
            bash_cell(create_instance("library", "us-west-2a")),
            "Later cells expect the name library-1. Use it in both commands.",
        ),
        "other-class": Wrong(
            bash_cell(create_instance("library-1", "us-west-2a", "db.t4g.medium")),
            "The class determines the memory, the CPUs and the price. Correct `--db-instance-class`.",
        ),
        "other-az": Wrong(
            bash_cell(create_instance("library-1", "us-west-2b")),
            "The other two AZs are for the readers. Correct `--availability-zone`.",
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "A cluster has one writer, and the first instance gets that role. All the others become readers [1.32].",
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
            f"`{CLUSTER}` has these instances: {format_names(instances)}.",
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
    return Passed(f"`library-1` is available in us-west-2a, and the cluster's writer is {writer}.")

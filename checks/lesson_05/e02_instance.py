from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import format_names, require_cluster, require_writer
from .common import CLUSTER, PRODUCTION_CLASSES, bash_cell, create_instance, require_available_status


@exercise(
    "05.2",
    "Add an instance",
    hints=[
        "Which kind of class suits a database that is never idle?",
        "The instance is `library-1`, its cluster is `library`, and its engine is the cluster's. It needs no login.",
        "Fill in the rest:\n" + create_instance("library-1", "us-west-2a", "..."),
    ],
    wrong={
        "other-name": Wrong(
            bash_cell(create_instance("library", "us-west-2a")),
            "Later cells expect the name library-1. Use it in both commands.",
        ),
        "burstable": Wrong(
            bash_cell(create_instance("library-1", "us-west-2a", "db.t4g.medium")),
            "AWS recommends burstable classes only for development and tests [12.14]. Choose a memory "
            "optimized one.",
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
        tempting="**c**. The writer does the hardest work, so people expect the largest instance to get it.",
        ask="What would have to happen for this instance to lose the role?",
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
    if instance["DBInstanceClass"] not in PRODUCTION_CLASSES:
        raise Mistake(
            "burstable" if instance["DBInstanceClass"].startswith("db.t") else "other-class",
            f"`library-1` has the class {instance['DBInstanceClass']}.",
            "One of the task's classes that suits a constant load.",
            "Choose one of the classes that the task offers.",
        )
    if instance["AvailabilityZone"] != "us-west-2a":
        raise Mistake("other-az", f"`library-1` is in {instance['AvailabilityZone']}.", "It's in us-west-2a.")
    require_available_status(instance["DBInstanceStatus"], "`library-1`")
    writer = require_writer(cluster)
    return Passed(f"`library-1` is available in us-west-2a, and the cluster's writer is {writer}.")

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import format_names, require_available_writer, require_cluster
from .common import CLUSTER, LOGIN, READER_ZONES, psql_capture_code, read_psql_number

COPIES = 6

_COUNT_NODES_QUERY = "select count(*) from aurora_lab_storage_nodes()"
_ADD_READERS = 'add("bakery-3", "us-west-2c")\nadd("bakery-4", "us-west-2a")\n'
_REMOVE_READERS = 'remove("bakery-3")\nremove("bakery-4")\n'


@exercise(
    "01.5",
    "Measure it",
    hints=[
        "You run the same count both times. Only the number of instances changes in between.",
        'Add readers between two psql calls: `before = !psql -h "$WRITER" -Atc "select count(*) from ..."`, then add.',
        "Almost the whole answer:\n"
        'before = !psql -h "$WRITER" -Atc "select count(*) from aurora_lab_storage_nodes()"\n'
        'add("bakery-3", "us-west-2c")\n'
        "... the other reader, and the same count into `after`",
    ],
    wrong={
        "no-reader": Wrong(
            psql_capture_code("before", _COUNT_NODES_QUERY) + psql_capture_code("after", _COUNT_NODES_QUERY),
            "Both counts are from a cluster with one instance. Add the two readers in between.",
        ),
        "one-reader": Wrong(
            psql_capture_code("before", _COUNT_NODES_QUERY)
            + 'add("bakery-3", "us-west-2c")\n'
            + psql_capture_code("after", _COUNT_NODES_QUERY),
            "One reader would be enough to see it. But later exercises need the second one, so add bakery-4 and "
            "count again.",
            'remove("bakery-3")\n',
        ),
        "counted-instances": Wrong(
            psql_capture_code("before", "select count(*) from aurora_replica_status()")
            + _ADD_READERS
            + psql_capture_code("after", "select count(*) from aurora_replica_status()"),
            "`aurora_replica_status()` has a row for each instance. The storage nodes are rows of "
            "`aurora_lab_storage_nodes()`.",
            _REMOVE_READERS,
        ),
    },
    variables=("before", "after"),
    prediction=Prediction(
        "abc",
        "b",
        "There are six copies, two in each of three AZs [1.4], no matter how many instances you have [1.2].",
        tempting="**c**. It's a sensible guess: six copies for each instance.",
        ask="What would each new reader cost if it needed copies of its own?",
    ),
)
def check_storage_copies(region: RegionView, evidence: Evidence) -> Passed:
    """Check that two readers were added in other AZs, and that both storage node counts are six."""
    writer = require_available_writer(region, require_cluster(region, CLUSTER))
    instances = region.instances(CLUSTER)
    readers = set(instances) - {writer}
    if not readers:
        raise Mistake("no-reader", f"`{writer}` is the only instance.", "Two readers as well.")
    if readers != set(READER_ZONES):
        mistake_name = "one-reader" if readers < set(READER_ZONES) else "other-names"
        raise Mistake(
            mistake_name, f"The readers: {format_names(readers)}.", f"{format_names(READER_ZONES)}."
        )
    zones = {name: instances[name]["AvailabilityZone"] for name in READER_ZONES}
    if zones != READER_ZONES:
        seen = ", ".join(f"{name} in {zone}" for name, zone in zones.items())
        raise Mistake("other-azs", f"{seen}.", "bakery-3 in us-west-2c, bakery-4 in us-west-2a.")
    nodes = region.sql(
        writer, "select availability_zone from aurora_lab_storage_nodes()", database=LOGIN.database
    )
    before, after = read_psql_number(evidence, "before"), read_psql_number(evidence, "after")
    if (before, after) == (1, 3):
        raise Mistake("counted-instances", "`before` is 1 and `after` is 3.", "The number of log copies.")
    if (before, after) != (COPIES, len(nodes)):
        raise Mistake(
            "other-count",
            f"`before` is {before:g} and `after` is {after:g}; now there are {len(nodes)} storage nodes.",
            "The number of log copies, before and after you add the readers.",
            "Count the rows of `aurora_lab_storage_nodes()`: each is a copy. Several copies can share an AZ.",
        )
    return Passed(
        f"{len(nodes)} copies in {len({zone for (zone,) in nodes})} AZs, with one instance and with {len(instances)}."
    )

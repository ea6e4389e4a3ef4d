from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise, need
from aurora_lab.course.region_view import RegionView

from ..common import format_names, read_number, require_available_writer, require_cluster
from .common import CLUSTER, LOGIN, READER_ZONES, has_connected_since, query_code

COPIES = 6

_COUNT_NODES_QUERY = "select count(*) from aurora_lab_storage_nodes()"
_COUNT_INSTANCES_QUERY = "select count(*) from aurora_replica_status()"
_ADD_FIRST_READER = 'bakery.add_instance("bakery-3", "us-west-2c")\n'
_ADD_READERS = _ADD_FIRST_READER + 'bakery.add_instance("bakery-4", "us-west-2a")\n'


@exercise(
    "01.5",
    "Count the copies",
    hints=[
        "You need four lines: a query, two new instances, and the same query again.",
        "The first line is `before = lab.query(cluster_endpoint, count_copies)`. Add the readers as in 01.4.",
        "Almost the whole answer:\n"
        "before = lab.query(cluster_endpoint, count_copies)\n"
        'bakery.add_instance("bakery-3", "us-west-2c")\n'
        "bakery.add_instance(..., ...)\n"
        "after = ...",
    ],
    wrong={
        "no-reader": Wrong(
            query_code(_COUNT_NODES_QUERY, "before") + query_code(_COUNT_NODES_QUERY, "after"),
            "The two readers belong between the two counts, with `bakery.add_instance`. If your cell ended with an "
            "error, read the message.",
        ),
        "one-reader": Wrong(
            query_code(_COUNT_NODES_QUERY, "before")
            + _ADD_FIRST_READER
            + query_code(_COUNT_NODES_QUERY, "after"),
            "The task needs both readers. Compare their names with it. If your cell ended with an error, read the "
            "message.",
        ),
        "counted-instances": Wrong(
            query_code(_COUNT_INSTANCES_QUERY, "before")
            + _ADD_READERS
            + query_code(_COUNT_INSTANCES_QUERY, "after"),
            "Those are the numbers of instances. To count storage nodes, run the query in `count_copies`.",
        ),
        "query-text": Wrong(
            _ADD_READERS + f'before = after = "{_COUNT_NODES_QUERY}"\n',
            "Run the query with `lab.query(cluster_endpoint, count_copies)`, and store what that returns.",
        ),
        "constant": Wrong(
            _ADD_READERS + "before, after = 6, 6\n",
            "Get `after` from the database: run the query in `count_copies` after you add the readers.",
        ),
    },
    variables=("before", "after"),
    prediction=Prediction(
        "abc",
        "b",
        "There are six copies, two in each of three AZs [1.4], no matter how many instances you have [1.2].",
        tempting="**c**. In other databases, each server has its own storage.",
        ask="What would each new reader cost if it needed its own copies?",
    ),
)
def check_storage_copies(region: RegionView, evidence: Evidence) -> Passed:
    """Check that two instances were added in other AZs, and that both storage node counts are six.

    The instances' roles don't matter, because a later failover changes them.
    """
    cluster = require_cluster(region, CLUSTER)
    writer = require_available_writer(region, cluster)
    instances = region.instances(CLUSTER)
    if len(instances) == 1:
        raise Mistake("no-reader", f"`{writer}` is the only instance.", "A writer and two readers.")
    if absent := READER_ZONES.keys() - instances.keys():
        raise Mistake(
            "one-reader" if len(absent) == 1 else "other-names",
            f"The instances: {format_names(instances)}.",
            f"{format_names(absent)} as well.",
            "Later exercises need the names from the task.",
        )
    zones = {name: instances[name]["AvailabilityZone"] for name in READER_ZONES}
    if zones != READER_ZONES:
        seen = ", ".join(f"{name} in {zone}" for name, zone in zones.items())
        raise Mistake(
            "other-azs",
            f"{seen}.",
            "bakery-3 in us-west-2c, bakery-4 in us-west-2a.",
            "Correct the AZs in your calls of `bakery.add_instance`.",
        )
    nodes = region.sql(
        writer, "select availability_zone from aurora_lab_storage_nodes()", database=LOGIN.database
    )
    for name in ("before", "after"):
        if "aurora_lab_storage_nodes" in str(need(evidence, name)):
            raise Mistake("query-text", f"`{name}` holds the text of the query.", "The query's result.")
    before = read_number(evidence, "before")
    after = read_number(evidence, "after")
    if (before, after) == (1, 3):
        raise Mistake("counted-instances", "`before` is 1 and `after` is 3.", "The number of storage nodes.")
    if (before, after) != (COPIES, len(nodes)):
        raise Mistake(
            "other-count",
            f"`before` is {before:g} and `after` is {after:g}; now there are {len(nodes)} storage nodes.",
            "The number of storage nodes, before and after you add the readers.",
            "Count the rows of `aurora_lab_storage_nodes()`. Each row is one copy.",
        )
    added_at = max(instances[name]["InstanceCreateTime"] for name in READER_ZONES)
    if not has_connected_since(region, cluster, added_at):
        raise Mistake(
            "constant", "No query has run since the readers were added.", "A count after you add them."
        )
    return Passed(
        f"{len(nodes)} copies in {len({zone for (zone,) in nodes})} AZs, with one instance and with {len(instances)}."
    )

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import format_names, read_number, read_string, require_available_writer
from .common import CLUSTER, MASTER_USER, require_shop_cluster

SESSION_COUNT_QUERY = (
    "select count(*) from pg_stat_activity where usename = %s and backend_type = 'client backend'"
)

_QUERY_EACH_CONNECTION = """
query = "select aurora_db_instance_identifier(), current_setting('transaction_read_only')"
found = florist.each(pool, query)
"""


@exercise(
    "14.1",
    "Find them",
    hints=[
        "Ask each connection two things in one query: where it is, and whether it can write.",
        (
            "`current_setting('transaction_read_only')` returns the same value as `show`, but works inside a "
            "`select`. Count the rows with `on`."
        ),
        "Nearly all of it:\n"
        "query = \"select aurora_db_instance_identifier(), current_setting('transaction_read_only')\"\n"
        'found = [name for name, read_only in florist.each(pool, query) if read_only == "on"]\n'
        "stuck, where = len(found), ...",
    ],
    wrong={
        "other-number": Wrong(
            _QUERY_EACH_CONNECTION
            + 'stuck, where = len(found), [name for name, read_only in found if read_only == "on"][0]\n',
            "Some of the pool's connections are fine: the ones it opened when DNS was right again. Only count those "
            "where `transaction_read_only` is `on`.",
        ),
        "the-writer": Wrong(
            _QUERY_EACH_CONNECTION
            + 'stuck, where = len([1 for _, read_only in found if read_only == "on"]), florist.writer()\n',
            "That's the new writer, and it takes orders. Which instance do the connections that can't write lead to?",
        ),
        "none-now": Wrong(
            "pool.close()\npool = shop()\n" + _QUERY_EACH_CONNECTION + "stuck, where = 0, florist.writer()\n",
            (
                "Restarting the pool fixed it, but also closed the connections that you needed to count. Run the cell "
                "with `florist.bad_day` again, and look before you close the pool."
            ),
            'florist.bad_day(sell, "Tuesday")',
        ),
    },
    variables=("stuck", "where"),
    prediction=Prediction(
        "abc",
        "c",
        "A pool replaces connections that are broken. These still answer; they just lead to an instance that's a "
        "reader now, and refuses to write [7.12].",
        tempting="**a**. Everything has recovered. That's what the graphs say, too.",
        ask="How would you find out that one connection in seven can't write?",
        question="After a failover, the DNS cache on a shop's computer kept the old writer's address for a "
        "while, and the shop's connection pool opened new connections in that time. Now the cache is right "
        "again, and every connection answers `select 1`. Then comes a rush of 42 customers. How many of their "
        "orders are lost?",
    ),
)
def check_connections_on_reader(region: RegionView, evidence: Evidence) -> Passed:
    """Check that the learner counted the shop's connections to a reader, and named that reader."""
    stuck, where = read_number(evidence, "stuck"), read_string(evidence, "where")
    sessions_by_reader = _count_sessions_by_reader(region)
    total = sum(sessions_by_reader.values())
    if not total:
        raise Mistake(
            "none-now",
            "At the moment, none of the shop's connections lead to a reader.",
            "The pool as the bad day left it.",
        )
    if where in region.instances(CLUSTER) and where not in sessions_by_reader:
        raise Mistake("the-writer", f"`where` is {where}.", f"A reader: {format_names(sessions_by_reader)}.")
    if where not in sessions_by_reader:
        raise Mistake(
            "no-name",
            f"`where` is {where[:60]}.",
            f"The name of an instance: {format_names(sessions_by_reader)}.",
            "`aurora_db_instance_identifier()` returns it, and a row is a tuple: `row[0]` is its first column.",
        )
    if not stuck:
        raise Mistake(
            "none-counted",
            "`stuck` is 0.",
            f"The number of the shop's connections that lead to {where}.",
            "`florist.each` returns a row for each connection, and a row is a tuple: compare `row[0]`, not the row.",
        )
    if stuck != total:
        raise Mistake(
            "other-number",
            f"`stuck` is {stuck:g}.",
            f"The number of the shop's connections that lead to {where}.",
        )
    return Passed(f"{where} has {total} of the shop's connections, and it's a reader.")


def _count_sessions_by_reader(region: RegionView) -> dict[str, int]:
    """Return the number of the shop's sessions on each reader."""
    writer = require_available_writer(region, require_shop_cluster(region))
    readers = [name for name in region.instances(CLUSTER) if name != writer]
    return {name: int(region.sql(name, SESSION_COUNT_QUERY, MASTER_USER)[0][0]) for name in readers}

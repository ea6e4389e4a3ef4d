from collections import Counter

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import format_counts, format_names, require_cluster, require_writer
from .common import (
    CLUSTER,
    QUERY_WRITER_CODE,
    RESTARTED_EVENT,
    Order,
    completed_failovers,
    event_times,
    fetch_orders,
    psql_capture_code,
    psql_code,
    read_psql_number,
    require_all_orders,
    time_range,
)

ORDER_RANGE = (501, 700)

_COUNT_MISSING = psql_capture_code(
    "missing", "select 200 - count(*) from orders where id between 501 and 700"
)
_DELETE_ORDERS = """
for name in instances():
    rds.get_waiter("db_instance_available").wait(DBInstanceIdentifier=name)
""" + psql_code("delete from orders where id > 500")


@exercise(
    "01.7",
    "Measure the gap",
    hints=[
        "Do the same as in 01.1, with other numbers and the current writer: use `who` in the fault.",
        '`who = !psql -h "$WRITER" -Atc "select aurora_db_instance_identifier()"` gives a list of one name. The fault '
        'is then f"instance {who[0]}".',
        "Almost the whole answer:\n"
        'gap = take_orders(501, 700, fault=f"instance ...")\n'
        'missing = !psql -h "$WRITER" -Atc "select 200 - count(*) from orders where id between ..."',
    ],
    wrong={
        "a-reader-died": Wrong(
            QUERY_WRITER_CODE
            + """
import time
reader = next(name for name in instances() if name != who[0])
gap = take_orders(501, 700, fault=f"instance {reader}")
for _ in range(100):
    log = rds.describe_events(SourceType="db-instance", SourceIdentifier=reader)["Events"]
    if log[-1]["Message"] == "DB instance restarted.":
        break
    time.sleep(0.1)
"""
            + _COUNT_MISSING,
            "The shop didn't notice, because you killed a reader. Delete these orders with `delete from orders "
            "where id > 500`, ask `$WRITER` which instance is the writer, and kill that instance.",
            _DELETE_ORDERS,
        ),
        "no-crash": Wrong(
            "gap = take_orders(501, 700)\n" + _COUNT_MISSING,
            "No instance was killed while these orders came in. Does the fault name one? `who` is a list, so its "
            "name is `who[0]`. Delete these orders (`delete from orders where id > 500`), and try again.",
            _DELETE_ORDERS,
        ),
        "nobody-waited": Wrong(
            "gap = take_orders(501, 700)\n" + QUERY_WRITER_CODE + 'lab.fault("instance", who[0])\n'
            "take_orders(701, 740)\n" + _COUNT_MISSING,
            "These orders were stored before the writer died: it died too late, or they were left over from an earlier "
            "try. Delete them (`delete from orders where id > 500`), ask again who the writer is, and kill it halfway "
            "through.",
            _DELETE_ORDERS,
        ),
        "other-count": Wrong(
            QUERY_WRITER_CODE
            + 'gap = take_orders(501, 700, fault=f"instance {who[0]}")\n'
            + psql_capture_code("missing", "select count(*) from orders where id between 501 and 700"),
            "You've counted the orders that are there. Subtract that from 200 to see how many aren't.",
            _DELETE_ORDERS,
        ),
    },
    variables=("gap", "missing"),
    prediction=Prediction(
        "abc",
        "b",
        "Readers follow asynchronously, but writes to storage are synchronous [1.3]. The promoted reader "
        "has the volume [2.40].",
        tempting="**a**. The reader never had those orders, so how could it show them?",
        ask="What lags: the data, or the reader's view of it?",
    ),
)
def check_failover(region: RegionView, evidence: Evidence) -> Passed:
    """Check that all orders are stored, and that two writers took them, with a failover in between."""
    writer = require_writer(require_cluster(region, CLUSTER))
    orders = require_all_orders(fetch_orders(region, writer, *ORDER_RANGE), *ORDER_RANGE)
    since = time_range(orders)[0]
    failovers = completed_failovers(region, since)
    if not failovers:
        crashed = [
            name
            for name in region.instances(CLUSTER)
            if event_times(region, name, RESTARTED_EVENT, since=since)
        ]
        if crashed:
            raise Mistake(
                "a-reader-died",
                f"Killed and restarted: {format_names(crashed)}. The writer kept running.",
                "The writer dies while it's taking orders.",
            )
        raise Mistake(
            "no-crash",
            f"All orders were taken by {_format_orders_per_instance(orders)}.",
            "The writer dies halfway through.",
        )
    new_writer = failovers[-1][1]
    if len({order.taken_by for order in orders.values()}) < 2:
        raise Mistake(
            "nobody-waited",
            f"{new_writer} became the writer, but all orders were taken by {_format_orders_per_instance(orders)}.",
            "Orders from both before and after the failover.",
        )
    if read_psql_number(evidence, "missing") != 0:
        raise Mistake(
            "other-count",
            f"`missing` is {read_psql_number(evidence, 'missing'):g}; the table has all {len(orders)} orders.",
            "How many of orders 501 to 700 are not in the table.",
        )
    return Passed(
        f"{_format_orders_per_instance(orders)}. {new_writer} took over, no order is missing, and one customer waited "
        f"{read_psql_number(evidence, 'gap'):g} s."
    )


def _format_orders_per_instance(orders: dict[int, Order]) -> str:
    return format_counts(Counter(order.taken_by for order in orders.values()))

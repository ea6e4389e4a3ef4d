from collections import Counter

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import format_names, read_number, require_cluster, require_writer
from .common import (
    CLUSTER,
    RESTARTED_EVENT,
    Order,
    completed_failovers,
    event_times,
    fetch_orders,
    has_connected_since,
    query_code,
    read_downtime,
    require_all_orders,
    time_range,
)

ORDER_RANGE = (501, 700)

_ORDERS_WITH_CRASH = (
    'gap = lab.take_orders(cluster_endpoint, 501, 700, fault=f"instance {bakery.writer()}")\n'
)
_ORDERS_WITHOUT_CRASH = "gap = lab.take_orders(cluster_endpoint, 501, 700)\n"
_COUNT_MISSING = query_code("select 200 - count(*) from orders where id between 501 and 700", "missing")


@exercise(
    "01.7",
    "Measure a failover",
    hints=[
        "A failover replaces the writer. Which instance has to crash for that to happen?",
        'The fault is "instance " followed by the name that `bakery.writer()` returns.',
        'Almost the whole answer:\ngap = lab.take_orders(cluster_endpoint, 501, 700, fault="instance " + ...)',
    ],
    wrong={
        "a-reader-died": Wrong(
            """
import time
reader = next(name for name in bakery.instances() if name != bakery.writer())
gap = lab.take_orders(cluster_endpoint, 501, 700, fault=f"instance {reader}")
for _ in range(100):
    if bakery.events(reader)[-1][1] == "DB instance restarted.":
        break
    time.sleep(0.1)
"""
            + _COUNT_MISSING,
            "A reader's crash doesn't affect writes. Use the name that `bakery.writer()` returns: the writer changes "
            "with each failover.",
        ),
        "no-crash": Wrong(
            _ORDERS_WITHOUT_CRASH + _COUNT_MISSING,
            "There was no failover during these orders. The cluster needs a reader, and `lab.take_orders` needs a "
            "`fault` that names the current writer.",
        ),
        "nobody-waited": Wrong(
            _ORDERS_WITHOUT_CRASH
            + 'lab.fault("instance", bakery.writer())\nlab.take_orders(cluster_endpoint, 701, 740)\n'
            + _COUNT_MISSING,
            "These orders were all stored before the failover. Crash the current writer with the `fault` argument "
            "instead.",
        ),
        "other-count": Wrong(
            _ORDERS_WITH_CRASH
            + query_code("select count(*) from orders where id between 501 and 700", "missing"),
            "Count only orders 501 to 700, because the table also has older ones. Then subtract that count from 200.",
        ),
        "constant": Wrong(
            _ORDERS_WITH_CRASH + "missing = 0\n",
            "Ask the new writer: count the orders with `lab.query` after `lab.take_orders` has returned.",
        ),
    },
    variables=("gap", "missing"),
    prediction=Prediction(
        "abc",
        "b",
        "The writer doesn't wait for readers, but it does wait for the volume [1.3]. The promoted reader uses the "
        "same volume [2.40].",
        tempting="**a**. The reader had never seen those orders, and with ordinary replication they would be lost.",
        ask="What lags: the data, or the reader's view of it?",
    ),
)
def check_failover(region: RegionView, evidence: Evidence) -> Passed:
    """Check that all orders are stored, and that two writers took them, with a failover in between."""
    cluster = require_cluster(region, CLUSTER)
    writer = require_writer(cluster)
    orders = require_all_orders(fetch_orders(region, writer, *ORDER_RANGE), *ORDER_RANGE)
    since, until = time_range(orders)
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
                f"{format_names(crashed)} crashed and restarted, but the writer kept running.",
                "The writer crashes while it's taking orders.",
            )
        raise Mistake(
            "no-crash",
            f"{_format_orders_per_instance(orders)}, and there was no failover.",
            "The writer crashes halfway through.",
        )
    new_writer = failovers[-1][1]
    if len({order.taken_by for order in orders.values()}) < 2:
        raise Mistake(
            "nobody-waited",
            f"{_format_orders_per_instance(orders)}. {new_writer} became the writer only after that.",
            "Orders from both before and after the failover.",
        )
    if read_number(evidence, "missing") != 0:
        raise Mistake(
            "other-count",
            f"`missing` is {read_number(evidence, 'missing'):g}, but the table has all {len(orders)} orders.",
            "How many of orders 501 to 700 are not in the table.",
        )
    if not has_connected_since(region, cluster, until):
        raise Mistake(
            "constant", "No query has run since the last order was taken.", "A query that counts the orders."
        )
    return Passed(
        f"{_format_orders_per_instance(orders)}. None is missing. {new_writer} is the writer now, after "
        f"{read_downtime(evidence, 'gap'):g} s of downtime."
    )


def _format_orders_per_instance(orders: dict[int, Order]) -> str:
    counts = Counter(order.taken_by for order in orders.values())
    return ", and ".join(f"{name} took {count} orders" for name, count in counts.items())

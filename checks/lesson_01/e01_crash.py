from datetime import datetime

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import from_epoch, require_cluster, require_writer
from .common import (
    CLUSTER,
    FIRST_ORDER,
    LAST_ORDER,
    RESTARTED_EVENT,
    event_times,
    fetch_orders,
    psql_capture_code,
    psql_code,
    read_psql_number,
    require_all_orders,
    time_range,
)

SHUTDOWN_EVENT = "DB instance shutdown."
LAST_OPENING_ORDER = 20
"""The orders up to this one are taken when the shop opens, before the exercise."""

_TRUNCATE_ORDERS = psql_code("truncate orders")
_COUNT_MISSING = psql_capture_code("missing", "select 200 - count(*) from orders where id <= 200")
_ORDERS_WITH_CRASH = 'wait = take_orders(1, 200, fault="instance bakery-1")\n'


@exercise(
    "01.1",
    "Crash, and count",
    leaves="""
bakery.ask("insert into orders select generate_series(1, 200)")
""",
    hints=[
        "`take_orders` takes three arguments: the first number, the last one, and what goes wrong halfway through.",
        "You can only count the orders that are there, so subtract. `count(*)` of the orders up to 200 tells you "
        "how many there are, and `name = !command` stores what a command prints.",
        "Almost the whole answer:\n"
        'wait = take_orders(1, 200, fault="...")\n'
        'missing = !psql -h "$WRITER" -Atc "select 200 - ... from orders where id <= 200"',
    ],
    wrong={
        "no-crash": Wrong(
            "wait = take_orders(1, 200)\n" + _COUNT_MISSING,
            "The shop had a quiet day: nothing was killed while orders were coming in. Empty the table with "
            "`truncate orders`, then pass the fault to `take_orders`.",
            _TRUNCATE_ORDERS,
        ),
        "shut-down": Wrong(
            "wait = take_orders(1, 100)\n"
            'rds.reboot_db_instance(DBInstanceIdentifier="bakery-1")\n'
            'rds.get_waiter("db_instance_available").wait(DBInstanceIdentifier="bakery-1")\n'
            "wait = take_orders(101, 200)\n" + _COUNT_MISSING,
            "A reboot is polite: PostgreSQL writes everything to disk before it shuts down. A crash doesn't. Empty "
            "the table with `truncate orders`, and let `take_orders` cause the fault.",
            _TRUNCATE_ORDERS,
        ),
        "nobody-waited": Wrong(
            'wait = take_orders(1, 200)\nlab.fault("instance", "bakery-1")\ntake_orders(201, 240)\n'
            + _COUNT_MISSING,
            "You pulled the plug after closing time. Empty the table with `truncate orders`, and make the crash "
            "happen halfway through: `take_orders` can do that.",
            _TRUNCATE_ORDERS,
        ),
        "other-count": Wrong(
            _ORDERS_WITH_CRASH + psql_capture_code("missing", "select count(*) from orders where id <= 200"),
            "That's how many orders are there. You want the number that aren't, so subtract it from 200.",
            _TRUNCATE_ORDERS,
        ),
    },
    variables=("wait", "missing"),
    prediction=Prediction(
        "abc",
        "c",
        "Writes go synchronously to storage nodes in three AZs [1.3]. Nothing was stored only on the "
        "instance that crashed.",
        tempting="**b**. Anyone who has lost a file in a power outage expects to lose the last second.",
        ask='What does "confirmed" have to mean, so that you can rely on it?',
    ),
)
def check_crash(region: RegionView, evidence: Evidence) -> Passed:
    """Check that all orders are stored, the writer crashed while they came in, and `missing` is right."""
    cluster = require_cluster(region, CLUSTER)
    writer = require_writer(cluster)
    orders = require_all_orders(
        fetch_orders(region, writer, FIRST_ORDER, LAST_ORDER), FIRST_ORDER, LAST_ORDER
    )
    since, until = time_range(
        {number: order for number, order in orders.items() if number > LAST_OPENING_ORDER}
    )
    restart_times = event_times(region, "bakery-1", RESTARTED_EVENT, since=since)
    if event_times(region, "bakery-1", SHUTDOWN_EVENT, since=since):
        raise Mistake(
            "shut-down",
            "The event log says `DB instance shutdown.`: bakery-1 got a warning, and had time to finish.",
            "A server that's killed while orders are coming in.",
        )
    # The restart event of an earlier crash may be logged only after these orders began, so check the server's start
    # time too.
    if not restart_times or (started_at := _server_start_time(region)) <= since:
        raise Mistake(
            "no-crash",
            f"Orders {FIRST_ORDER} to {LAST_ORDER} are stored, but bakery-1 didn't restart while they came in.",
            "A crash halfway through.",
        )
    # The server may have taken orders before its restart event was logged, so use the earlier of the event's time and
    # the server's start time.
    recovered_at = min(restart_times[0], started_at)
    if recovered_at > until:
        raise Mistake(
            "nobody-waited",
            "bakery-1 was restarted after the last of these orders.",
            "Orders before the crash, and orders after it.",
        )
    missing = read_psql_number(evidence, "missing")
    if missing != LAST_ORDER - FIRST_ORDER + 1 - len(orders):
        raise Mistake(
            "other-count",
            f"`missing` is {missing:g}; the table has {len(orders)} of the {LAST_ORDER} orders.",
            "How many of orders 1 to 200 are not in the table.",
        )
    orders_after = sum(order.taken_at > recovered_at for order in orders.values())
    return Passed(
        f"{len(orders) - orders_after} orders were taken before bakery-1 was back and {orders_after} after, and "
        f"none of the {LAST_ORDER} is missing. One customer waited {read_psql_number(evidence, 'wait'):g} s."
    )


def _server_start_time(region: RegionView) -> datetime:
    """Return when PostgreSQL on bakery-1 last started."""
    ((start_epoch,),) = region.sql(
        "bakery-1", "select extract(epoch from pg_postmaster_start_time())::float8"
    )
    return from_epoch(float(start_epoch))

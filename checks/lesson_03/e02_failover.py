from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import count_connections, require_cluster, require_writer
from .common import CLUSTER, find_sale, instance_endpoint, last_failover_time

_WAIT_FOR_INSTANCES = """
for number in (1, 2, 3):
    rds.get_waiter("db_instance_available").wait(DBInstanceIdentifier=f"tickets-{number}")
time.sleep(2 * lab.dns_ttl())
"""
_SELL_THROUGH_WRITER = "sell(3, cluster_endpoint)\n"
_FAIL_OVER_WITHOUT_TARGET = """
rds.failover_db_cluster(DBClusterIdentifier="tickets")
rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier="tickets")
"""


_SELL_AGAIN_ADVICE = "Sell ticket 3 only after the wait, through the cluster endpoint."


def _failover_code(target: str) -> str:
    return f"""
rds.failover_db_cluster(DBClusterIdentifier="tickets", TargetDBInstanceIdentifier="{target}")
rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier="tickets")
"""


@exercise(
    "03.2",
    "Fail over, and fix the setting",
    hints=[
        "Which of the four kinds of endpoints always points to the writer?",
        "It's in the variable `cluster_endpoint`. Assign that to `host` between the two sales.",
        "Almost the whole answer:\n"
        'rds.failover_db_cluster(DBClusterIdentifier="tickets", TargetDBInstanceIdentifier=...)\n'
        'while tickets.writer() == "tickets-1": time.sleep(1)\n'
        "tickets.wait_until_available()\n"
        "sell(2, host)\n"
        "host = ...\n"
        "sell(3, host)",
    ],
    wrong={
        "skipped-failover": Wrong(
            _SELL_THROUGH_WRITER,
            "Only a failover shows whether an endpoint keeps working. Start with the failover to tickets-2, and "
            "wait for it. If your cell ended with an error, read the message.",
        ),
        "other-target": Wrong(
            _FAIL_OVER_WITHOUT_TARGET + _WAIT_FOR_INSTANCES + "sell(2, host)\n" + _SELL_THROUGH_WRITER,
            "If you don't name a target, Aurora picks the reader itself. Use "
            '`TargetDBInstanceIdentifier="tickets-2"`.',
        ),
        "sold-before": Wrong(
            _SELL_THROUGH_WRITER + _failover_code("tickets-2") + _WAIT_FOR_INSTANCES + "sell(2, host)\n",
            f"Ticket 3 was sold before the failover. {_SELL_AGAIN_ADVICE}",
        ),
        "another-instance-name": Wrong(
            # The wait opens a connection of its own to the cluster endpoint. The check must not count it as the
            # learner's.
            _failover_code("tickets-2")
            + 'tickets.wait_until_available()\nsell(2, host)\nhost = instance_endpoint("tickets-2")\nsell(3, host)\n',
            "An instance endpoint works only until the next failover. Which kind of endpoint follows the writer?",
        ),
        "connected-only": Wrong(
            _failover_code("tickets-2")
            + _WAIT_FOR_INSTANCES
            + 'sell(2, host)\nsell(3, instance_endpoint("tickets-2"))\n'
            + _SELL_THROUGH_WRITER,
            f"Ticket 3 was already sold when you connected to the cluster endpoint. {_SELL_AGAIN_ADVICE}",
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "An instance endpoint keeps its name and its instance, even when the instance changes roles [3.3].",
        tempting='**a**. "The database\'s address" should point to the database, whichever instance that is today.',
        ask="Who would notice first that the name points to a reader?",
        question="A program's settings contain the instance endpoint of `tickets-1`, which is the writer. After a "
        "failover, `tickets-2` is the writer. Where does the name in the settings point now?",
    ),
)
def check_failover(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that ticket 3 was sold through the cluster endpoint after a failover to tickets-2.

    The old host name must have been tried too.
    """
    cluster = require_cluster(region, CLUSTER)
    writer = require_writer(cluster)
    since = last_failover_time(region, "tickets-2")
    if writer == "tickets-1":
        raise Mistake("skipped-failover", "The writer is still tickets-1.", "A failover to tickets-2.")
    if writer != "tickets-2" or since is None:
        raise Mistake("other-target", f"The writer is {writer}.", "The writer is tickets-2.")
    sale = find_sale(region, cluster, writer, 3)
    if sale is None:
        raise Mistake(
            "not-sold",
            "Ticket 3 hasn't been sold.",
            "Ticket 3, sold after the failover.",
            "Run `sell(3, ...)` with an endpoint that points to the writer, and read what it prints.",
        )
    if sale.sold_by != writer:
        raise Mistake(
            "sold-before", f"Ticket 3 was sold by {sale.sold_by}.", f"A sale by {writer}, the new writer."
        )
    if not count_connections(region, cluster["Endpoint"], since):
        raise Mistake(
            "another-instance-name",
            f"Ticket 3 was sold by {writer}, but nobody has used the cluster endpoint since the failover.",
            "An endpoint that will still work after the next failover.",
        )
    if sale.host not in (None, cluster["Endpoint"]):
        later_connections = count_connections(region, cluster["Endpoint"], sale.sold_at)
        raise Mistake(
            "connected-only" if later_connections else "another-instance-name",
            f"Ticket 3 was sold through {sale.host}.",
            "Ticket 3, sold through an endpoint that will still work after the next failover.",
        )
    if not count_connections(region, instance_endpoint(region, "tickets-1"), since):
        raise Mistake(
            "not-tried",
            "Since the failover, nobody has connected to the instance endpoint of tickets-1.",
            "An attempt to sell ticket 2 with the old setting.",
            "Call `sell(2, host)` after the wait, and before you change `host`.",
        )
    return Passed(
        "The instance endpoint of tickets-1 now points to a reader. "
        f"The cluster endpoint pointed to {sale.sold_by}, which sold ticket 3."
    )

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import count_connections, require_cluster, require_writer
from .common import CLUSTER, find_sale, instance_endpoint, last_failover_time

_WAIT_FOR_INSTANCES = """
for number in (1, 2, 3):
    rds.get_waiter("db_instance_available").wait(DBInstanceIdentifier=f"tickets-{number}")
time.sleep(2 * lab.dns_ttl())
"""
_DELETE_SALES = '!psql -q -h "$WRITER" -c "delete from sold where id > 1"\n'
_SELL_THROUGH_WRITER = 'sell(3, os.environ["WRITER"])\n'


def _failover_code(target: str) -> str:
    return f"""
rds.failover_db_cluster(DBClusterIdentifier="tickets", TargetDBInstanceIdentifier="{target}")
rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier="tickets")
"""


_FAIL_BACK = _WAIT_FOR_INSTANCES + _failover_code("tickets-1") + _WAIT_FOR_INSTANCES + _DELETE_SALES


@exercise(
    "03.2",
    "Break it, and repair it",
    hints=[
        "Which of the four kinds of names always leads to the writer?",
        'It\'s in `$WRITER`: `os.environ["WRITER"]`. If ticket 3 is refused, wait `lab.dns_ttl()` seconds and sell '
        "it again.",
        "Nearly all of it:\n"
        'rds.failover_db_cluster(DBClusterIdentifier="tickets", TargetDBInstanceIdentifier=...)\n'
        'rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier="tickets")\n'
        'rds.get_waiter("db_instance_available").wait(DBInstanceIdentifier=...)\n'
        "sell(2, host)\n"
        "host = os.environ[...]\n"
        "sell(3, host)",
    ],
    wrong={
        "no-failover": Wrong(
            _SELL_THROUGH_WRITER,
            "That may be a good name, but only a failover can prove it. Fail over to tickets-2 first.",
            _DELETE_SALES,
        ),
        "other-target": Wrong(
            _failover_code("tickets-3") + _WAIT_FOR_INSTANCES + "sell(2, host)\n" + _SELL_THROUGH_WRITER,
            "If you don't name a target, Aurora picks the reader itself. Fail over again, this time to tickets-2, "
            "and sell ticket 3 again.",
            _FAIL_BACK,
        ),
        "sold-before": Wrong(
            _SELL_THROUGH_WRITER + _failover_code("tickets-2") + _WAIT_FOR_INSTANCES + "sell(2, host)\n",
            "Ticket 3 was sold before the failover, so it doesn't prove anything about the name. Delete it and sell "
            "it again.",
            _FAIL_BACK,
        ),
        "another-instance-name": Wrong(
            # `settle` opens a connection of its own to the writer endpoint. The check must not count it as the
            # learner's.
            _failover_code("tickets-2")
            + 'tickets.settle()\nsell(2, host)\nhost = own_name("tickets-2")\nsell(3, host)\n',
            "The name of tickets-2 is right until the next failover, and then it breaks the same way. Run "
            "`!psql -h \"$WRITER\" -c 'delete from sold where id = 3'`, and sell it again, through the name that "
            "follows the writer.",
            'host = own_name("tickets-1")\n' + _FAIL_BACK,
        ),
        "connected-only": Wrong(
            _failover_code("tickets-2")
            + _WAIT_FOR_INSTANCES
            + 'sell(2, host)\nsell(3, own_name("tickets-2"))\n'
            + _SELL_THROUGH_WRITER,
            (
                "Ticket 3 was already sold when you connected to the writer endpoint, so no sale has gone through "
                "that name yet. Run `!psql -h \"$WRITER\" -c 'delete from sold where id = 3'`, and sell it again, "
                "through `$WRITER`."
            ),
            _FAIL_BACK,
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "An instance endpoint keeps its name and its instance, even when the instance changes roles [3.3].",
        tempting='**a**. "The database\'s address" should lead to the database, whichever instance that is today.',
        ask="Who would notice first that the name leads to a reader?",
        question="A program's settings contain the instance endpoint of `tickets-1`, which is the writer. After a "
        "failover, `tickets-2` is the writer. Where does the name in the settings lead now?",
    ),
)
def check_failover(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that ticket 3 was sold through the writer endpoint after a failover to tickets-2.

    The old host name must have been tried too.
    """
    cluster = require_cluster(region, CLUSTER)
    writer = require_writer(cluster)
    since = last_failover_time(region, "tickets-2")
    if writer == "tickets-1":
        raise Mistake("no-failover", "The writer is still tickets-1.", "A failover to tickets-2.")
    if writer != "tickets-2" or since is None:
        raise Mistake("other-target", f"The writer is {writer}.", "The writer is tickets-2.")
    sale = find_sale(region, cluster, writer, 3)
    if sale is None:
        raise Mistake(
            "not-sold",
            "Ticket 3 hasn't been sold.",
            "Ticket 3, sold after the failover.",
            "Was it refused with 25006? Then an old DNS answer still led to the old writer. Sell it again.",
        )
    if sale.sold_by != writer:
        raise Mistake(
            "sold-before", f"Ticket 3 was sold by {sale.sold_by}.", f"A sale by {writer}, the new writer."
        )
    if not count_connections(region, cluster["Endpoint"], since):
        raise Mistake(
            "another-instance-name",
            f"Ticket 3 was sold by {writer}, but nobody has used the writer endpoint since the failover.",
            "A name that will still be right after the next failover.",
        )
    if sale.host not in (None, cluster["Endpoint"]):
        later_connections = count_connections(region, cluster["Endpoint"], sale.sold_at)
        raise Mistake(
            "connected-only" if later_connections else "another-instance-name",
            f"Ticket 3 was sold through {sale.host}.",
            "Ticket 3, sold through a name that will still be right after the next failover.",
        )
    if not count_connections(region, instance_endpoint(region, "tickets-1"), since):
        raise Mistake(
            "not-tried",
            "Since the failover, nobody has connected with the old setting, the name of tickets-1.",
            "Ticket 2, tried with the old setting.",
            "Run `sell(2, own_name('tickets-1'))`, and read what it says.",
        )
    return Passed(
        f"The name of tickets-1 now leads to a reader. The writer endpoint led to {sale.sold_by}, which sold ticket 3."
    )

from datetime import datetime

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise, need
from aurora_lab.course.region_view import RegionView

from ..common import decode_literal, from_epoch, read_number_dict
from .common import CLUSTER, query_writer

PROXY_CONNECTIONS = 5

_CONNECT_DIRECTLY = "direct = [psycopg.connect(host=WRITER, autocommit=True) for _ in range(5)]\n"
_CONNECT_THROUGH_PROXY = "through = [psycopg.connect(host=PROXY, autocommit=True) for _ in range(5)]\n"
_FAIL_OVER = "florist.fail_over(next(name for name in florist.instances() if name != florist.writer()))\n"
_COUNT_ALIVE = """
alive = {"direct": clients.count_live_connections(direct), "through": clients.count_live_connections(through)}
"""


@exercise(
    "14.5",
    "Fail over behind a proxy",
    needs=("14.4",),
    hints=[
        "Open all ten connections first, and then fail over.",
        "`[psycopg.connect(host=WRITER, autocommit=True) for _ in range(5)]` is a list of five connections.",
        "Fill in the blank:\n"
        "direct = [psycopg.connect(host=WRITER, autocommit=True) for _ in range(5)]\n"
        "through = [...]\n"
        "florist.fail_over(reader)",
    ],
    wrong={
        "constant": Wrong(
            _FAIL_OVER + 'alive = {"direct": 0, "through": 5}\n',
            "Put five open connections in each list, and let the last lines of the answer cell count them.",
        ),
        "still-connected": Wrong(
            _FAIL_OVER + _CONNECT_DIRECTLY + _CONNECT_THROUGH_PROXY + _COUNT_ALIVE,
            "Open the connections first, with `host=WRITER` for `direct`. Then call `florist.fail_over` with the name "
            "of the reader.",
        ),
        "not-at-the-proxy": Wrong(
            _CONNECT_DIRECTLY + _CONNECT_DIRECTLY.replace("direct", "through") + _FAIL_OVER + _COUNT_ALIVE,
            "`through` needs five open connections, each with `host=PROXY` and `autocommit=True`. Without autocommit, "
            "a query starts a transaction, and a failover drops connections that are in one.",
        ),
        "other-shape": Wrong(
            _CONNECT_DIRECTLY + _CONNECT_THROUGH_PROXY + _FAIL_OVER + "alive = [0, 5]\n",
            "Keep the last lines of the answer cell. They count the working connections in `direct` and `through`.",
        ),
    },
    variables=("alive",),
    prediction=Prediction(
        "abc",
        "b",
        "A failover drops every connection to the old writer [3.19]. The proxy keeps its idle clients connected, and "
        "routes them to the new writer [7.41].",
        tempting="**a**. Lesson 08 showed that a failover drops all connections. That's still true for the proxy's own "
        "connections to the database.",
        ask="Which of your programs can't be changed, and would benefit most from this?",
        question="Five idle clients are connected to the cluster endpoint, and five to RDS Proxy. The cluster fails "
        "over. Which of them still have a working connection?",
    ),
)
def check_proxy_keeps_connections(region: RegionView, evidence: Evidence) -> Passed:
    """Check that all five proxy connections survived the failover, and that no direct connection did."""
    alive = decode_literal(need(evidence, "alive"))
    if not isinstance(alive, dict) or not {"direct", "through"} <= set(alive):
        raise Mistake(
            "other-shape",
            f"`alive` is {str(alive)[:100]}.",
            "The numbers that the answer cell computes at the end.",
        )
    alive = read_number_dict(evidence, "alive", "direct", "through")
    first_visit = query_writer(region, "select extract(epoch from min(at))::float8 from visits")[0][0]
    failed_over = first_visit is not None and _has_failed_over_since(region, from_epoch(first_visit))
    if not failed_over:
        raise Mistake(
            "still-connected",
            "There has been no failover in this part of the lesson.",
            "A failover while all ten are open.",
        )
    if alive["direct"]:
        raise Mistake(
            "still-connected",
            f"{alive['direct']:g} of the direct connections still work.",
            "A failover while all ten are open.",
        )
    if alive["through"] < PROXY_CONNECTIONS:
        raise Mistake(
            "not-at-the-proxy",
            f"{alive['through']:g} of the connections in `through` still work.",
            f"All {PROXY_CONNECTIONS}.",
        )
    if not _were_both_lists_counted(region):
        raise Mistake(
            "constant",
            "The numbers in `alive` don't come from counting five direct connections and five proxy connections.",
            "Five connections of each kind, counted after the failover.",
        )
    return Passed(
        f"After the failover, none of the direct connections worked, and all {alive['through']:g} proxy "
        "connections did."
    )


def _were_both_lists_counted(region: RegionView) -> bool:
    """Return whether the last two calls of `count_live_connections` counted enough connections of each kind."""
    if query_writer(region, "select to_regclass('connection_counts') is null")[0][0]:
        return False
    rows = query_writer(region, "select direct, proxied from connection_counts order by at desc limit 2")
    return bool(rows) and all(max(column) >= PROXY_CONNECTIONS for column in zip(*rows, strict=True))


def _has_failed_over_since(region: RegionView, since: datetime) -> bool:
    return any(
        event["Message"].startswith("Completed failover") and event["Date"] > since
        for event in region.events(CLUSTER)
    )

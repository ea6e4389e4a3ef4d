from datetime import datetime

from aurora_lab.common.wording import pluralize
from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise, need
from aurora_lab.course.region_view import RegionView

from ..common import decode_literal, from_epoch, read_number_dict
from .common import CLUSTER, query_writer

PROXY_CONNECTIONS = 5


@exercise(
    "14.5",
    "Keep the branches connected",
    needs=("14.4",),
    hints=[
        "A failover drops every connection to the old writer. What else can a branch connect to?",
        "The proxy can only keep a client that is between transactions. By default, psycopg starts a transaction "
        "with the first query, and keeps it open.",
        "Fill in the blanks: `psycopg.connect(host=..., autocommit=...)`",
    ],
    wrong={
        "not-at-the-proxy": Wrong(
            "def connect_branch():\n    return psycopg.connect(host=WRITER, autocommit=True)\n",
            "A direct connection ends when the old writer restarts. The proxy's host name is in `PROXY`.",
        ),
        "dropped": Wrong(
            "def connect_branch():\n    return psycopg.connect(host=PROXY)\n",
            "The proxy drops a client that is in a transaction. Unless a psycopg connection is in autocommit mode, "
            "its first query starts one, which stays open.",
        ),
        "too-few": Wrong(
            "shared = psycopg.connect(host=PROXY, autocommit=True)\ndef connect_branch():\n    return shared\n",
            "Each branch needs its own open connection, and so does each of the five direct clients.",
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
            "The numbers that the test computes.",
            "Run the lines that count the connections after the failover.",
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
    direct, proxied = _count_tested_connections(region)
    if direct and not proxied:
        raise Mistake(
            "not-at-the-proxy",
            "None of the connections went through the proxy.",
            "Five that survive a failover.",
        )
    if min(direct, proxied) < PROXY_CONNECTIONS:
        raise Mistake(
            "too-few",
            f"The test had {pluralize(proxied, 'connection')} to the proxy, and {direct} to the database.",
            "Five of each, counted after the failover.",
        )
    if alive["through"] < PROXY_CONNECTIONS:
        raise Mistake(
            "dropped",
            f"The failover ended {PROXY_CONNECTIONS - alive['through']:g} of the {PROXY_CONNECTIONS} connections to "
            "the proxy.",
            "All of them survive.",
        )
    return Passed(
        f"After the failover, none of the direct connections worked, and all {alive['through']:g} proxy "
        "connections did."
    )


def _count_tested_connections(region: RegionView) -> tuple[int, int]:
    """Return how many direct and how many proxy connections the last two `count_live_connections` calls got."""
    if query_writer(region, "select to_regclass('connection_counts') is null")[0][0]:
        return 0, 0
    rows = query_writer(region, "select direct, proxied from connection_counts order by at desc limit 2")
    return max((row[0] for row in rows), default=0), max((row[1] for row in rows), default=0)


def _has_failed_over_since(region: RegionView, since: datetime) -> bool:
    return any(
        event["Message"].startswith("Completed failover") and event["Date"] > since
        for event in region.events(CLUSTER)
    )

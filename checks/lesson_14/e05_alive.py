from datetime import datetime

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise, need
from aurora_lab.course.region_view import RegionView

from ..common import decode_literal, from_epoch, read_number_dict
from .common import CLUSTER, query_writer

PROXY_CONNECTIONS = 5

_CONNECT_DIRECTLY = "direct = [psycopg.connect(host=WRITER, autocommit=True) for _ in range(5)]\n"
_CONNECT_THROUGH_PROXY = "through = [psycopg.connect(host=PROXY, autocommit=True) for _ in range(5)]\n"
_FAIL_OVER = "florist.fail_over(next(name for name in florist.instances() if name != florist.writer()))\n"
_COUNT_ALIVE = 'alive = {"direct": florist.alive(direct), "through": florist.alive(through)}\n'


@exercise(
    "14.5",
    "Through a failover",
    leaves="",
    hints=[
        "Open all ten connections first, and fail over after that.",
        "`[psycopg.connect(host=WRITER, autocommit=True) for _ in range(5)]` is a list of five connections.",
        "Nearly all of it:\n"
        "direct = [psycopg.connect(host=WRITER, autocommit=True) for _ in range(5)]\n"
        "through = [...]\n"
        "florist.fail_over(reader)",
    ],
    wrong={
        "still-connected": Wrong(
            _FAIL_OVER + _CONNECT_DIRECTLY + _CONNECT_THROUGH_PROXY + _COUNT_ALIVE,
            "Either you opened all ten after the failover, or there hasn't been one. Open them first, and then call "
            "`florist.fail_over` with the name of the reader.",
        ),
        "not-at-the-proxy": Wrong(
            _CONNECT_DIRECTLY + _CONNECT_DIRECTLY.replace("direct", "through") + _FAIL_OVER + _COUNT_ALIVE,
            "Does `through` have five different connections, all still open, and made with `host=PROXY` and "
            "`autocommit=True`? (Without autocommit, a connection that has run something is in a transaction, and a "
            "failover cuts those.)",
        ),
        "other-shape": Wrong(
            _CONNECT_DIRECTLY
            + _CONNECT_THROUGH_PROXY
            + _FAIL_OVER
            + "alive = [florist.alive(direct), florist.alive(through)]\n",
            "Leave the last two lines of the answer cell as they are: they count what's in `direct` and in `through`.",
        ),
    },
    variables=("alive",),
    prediction=Prediction(
        "abc",
        "b",
        "A failover cuts every connection to the old writer [3.19]. The proxy keeps its idle clients, and leads them "
        "to the new one [7.41].",
        tempting="**a**. Lesson 08 said that every failover breaks all connections. That's still true, even for "
        "the proxy's own connections.",
        ask="Which of your programs can't be changed, and would need this most?",
        question="Five programs are connected to the writer endpoint, and five to an RDS Proxy. All are idle. "
        "The writer fails over. How many of each still have a working connection afterward?",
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
    if alive["direct"] or not failed_over:
        raise Mistake(
            "still-connected",
            f"{alive['direct']:g} of the direct connections still answer.",
            "A failover while all ten are open.",
        )
    if alive["through"] < PROXY_CONNECTIONS:
        raise Mistake(
            "not-at-the-proxy",
            f"{alive['through']:g} of the connections in `through` still answer.",
            f"All {PROXY_CONNECTIONS}.",
        )
    return Passed(
        f"After the failover, none of the direct connections worked, and all {alive['through']:g} proxy "
        "connections did."
    )


def _has_failed_over_since(region: RegionView, since: datetime) -> bool:
    return any(
        event["Message"].startswith("Completed failover") and event["Date"] > since
        for event in region.events(CLUSTER)
    )

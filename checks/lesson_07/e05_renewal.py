from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import Document, RegionView, SqlError

from ..common import format_names, read_dict, require_cluster
from .common import CLUSTER, POOL_SIZE, USER, WRITER, auto_scaled_readers, fetch_readers

SESSION_COUNT_QUERY = (
    "select count(*) from pg_stat_activity where usename = %s and backend_type = 'client backend'"
)

_CLOSE_OLDEST = "    app.pool.pop(0).close()\n"
_OPEN = "    app.pool.append(psycopg.connect(host=READER, autocommit=True))\n"
_RECONNECT_ALL = "app.set_connections(0)\napp.set_connections(8)\n"


@exercise(
    "07.5",
    "Recycle the connections",
    hints=[
        "A client looks up the reader endpoint only when it connects. So `renew()` has to close one connection, "
        "and open another.",
        "`app.pool.pop(0)` removes the oldest connection from the list and returns it. It doesn't close it.",
        "def renew():\n    oldest = app.pool.pop(0)\n    oldest.close()\n    app.pool.append(...)",
    ],
    wrong={
        "skipped-renew": Wrong(
            "def renew(): ...\n" + _RECONNECT_ALL,
            "Put the code that replaces a connection inside `renew()`. Then run your answer and the cell below it.",
        ),
        "all-at-once": Wrong(
            "def renew():\n    app.set_connections(0)\n    app.set_connections(8)\n",
            "Closing several connections at once interrupts the app. Replace only the oldest one in each call.",
        ),
        "not-oldest": Wrong(
            "def renew():\n    app.pool.pop().close()\n" + _OPEN,
            "If you don't replace the oldest connection, some never move. It's the first one in the list: `pop(0)`.",
        ),
        "not-closed": Wrong(
            "def renew():\n    app.pool.pop(0)\n" + _OPEN,
            "Removing a connection from the list doesn't close it. Call its `close()` method.",
        ),
        "fewer": Wrong(
            "def renew():\n" + _CLOSE_OLDEST,
            "The pool has to keep its size. For each connection that you close, append a new one to it.",
        ),
        "other-endpoint": Wrong(
            "def renew():\n" + _CLOSE_OLDEST + _OPEN.replace("READER", 'rail.describe()["Endpoint"]'),
            "Connect to the reader endpoint, `READER`. It's the one that spreads connections over all readers.",
        ),
    },
    variables=("renewal",),
    prediction=Prediction(
        "abc",
        "b",
        "An open connection never moves to a new reader [6.11], and the average hides the imbalance.",
        tempting="**a**. People expect the reader endpoint to rebalance connections.",
        ask="How long does a connection live in your pool? Would it ever reach a new reader?",
        question="An app has 8 connections to `rail-2` and `rail-3`. Auto scaling adds two readers. Where are "
        "the 8 connections now?",
    ),
)
def check_rebalanced_connections(region: RegionView, evidence: Evidence) -> Passed:
    """Check that `renew` replaces one connection at a time, and that every reader now has a connection.

    The writer must have none, and the total must not have dropped.
    """
    readers = fetch_readers(region)
    if not auto_scaled_readers(readers):
        raise Mistake(
            "none-made",
            f"The cluster's readers: {format_names(readers)}.",
            "Readers that auto scaling added.",
            "Solve 07.2 first.",
        )
    _verify_renewal(read_dict(evidence, "renewal"), require_cluster(region, CLUSTER)["ReaderEndpoint"])
    sessions = {name: _count_sessions(region, name) for name in sorted(readers)}
    writer_sessions = _count_sessions(region, WRITER)
    counts = ", ".join(f"{name[:28]}: {count}" for name, count in sessions.items())
    seen = f"Connections on {counts}; on the writer: {writer_sessions}."
    if writer_sessions:
        raise Mistake(
            "at-the-writer",
            seen,
            "Connections only on readers.",
            "Close the connections to the writer, including any that you opened in a terminal.",
        )
    if sum(sessions.values()) < POOL_SIZE:
        raise Mistake("fewer", seen, f"{POOL_SIZE} connections.")
    if not all(sessions.values()):
        raise Mistake(
            "one-is-empty" if any(sessions[name] for name in auto_scaled_readers(readers)) else "still-there",
            seen,
            "A connection on every reader, including the new ones.",
            "Open connections never move. Keep recycling them until every reader has one.",
        )
    return Passed(seen)


def _verify_renewal(record: Document, reader_endpoint: str) -> None:
    """Raise Mistake unless the recorded call of `renew` replaced just the oldest connection."""
    expected = "Each call closes the oldest connection, and adds a new one to the pool."
    if not record.keys() >= {"closed", "removed", "hosts", "appended"}:
        raise Mistake(
            "not-tested",
            "`renew()` hasn't been tested yet.",
            expected,
            "Run the cell with `app.rebalance(renew)`. If it ends with an error, fix `renew()`.",
        )
    closed = record["closed"]
    removed = record["removed"]
    hosts = record["hosts"]
    seen = f"One call of `renew()` closed {len(closed)} of the pool's connections, and added {len(hosts)}."
    if not (closed or removed or hosts):
        raise Mistake("skipped-renew", seen, expected)
    if len(closed) > 1:
        raise Mistake("all-at-once", seen, expected)
    if removed and not closed:
        raise Mistake("not-closed", seen, expected)
    if closed and closed != [0]:
        raise Mistake("not-oldest", "`renew()` closed a connection that wasn't the oldest.", expected)
    if not hosts:
        raise Mistake("fewer", seen, expected)
    if other_hosts := set(hosts) - {reader_endpoint}:
        raise Mistake(
            "other-endpoint", f"`renew()` connected to {format_names(other_hosts)}.", reader_endpoint
        )
    if not (closed == removed == [0] and record["appended"]):
        raise Mistake(
            "other-pool",
            f"{seen} It removed {len(removed)} from the list.",
            expected,
            "Remove the first connection from `app.pool`, close it, and append one new connection at the end.",
        )


def _count_sessions(region: RegionView, instance: str) -> int:
    """Count the sessions of the lesson's user on an instance. Raise Mistake if it doesn't respond."""
    try:
        ((count,),) = region.sql(instance, SESSION_COUNT_QUERY, USER)
    except SqlError as error:
        raise Mistake(
            "no-answer-from-it",
            f"{instance} isn't responding: {error}",
            "The instance answers queries.",
            "Wait until it is available, then check again.",
        ) from error
    return int(count)

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView, SqlError

from ..common import format_names
from .common import AUTO_SCALED_PREFIX, PASSENGERS, USER, WRITER, auto_scaled_readers, fetch_readers

SESSION_COUNT_QUERY = (
    "select count(*) from pg_stat_activity where usename = %s and backend_type = 'client backend'"
)

_MOVE_PASSENGER = """
leaving = next(rider for rider in passengers if rider[1].startswith({source!r}))
passengers.remove(leaving)
leaving[0].close()
name = max(name for name in readers() if name.startswith({target!r}))
session = psycopg.connect(host=readers()[name]["Endpoint"]["Address"], autocommit=True)
passengers.append((session, name))
"""
_MANUAL_PREFIX = "rail-"


@exercise(
    "07.5",
    "Move them over",
    hints=[
        "A client asks the reader endpoint only when it connects. So which connections have to be replaced?",
        "`renew()` takes two lines: one closes the oldest connection, and `board(8)` brings the number back to 8. "
        "`len(seats())` is the number of instances with passengers.",
        "Nearly all of it:\n"
        "def renew():\n"
        "    passengers.pop(0)[0].close()\n"
        "    ...\n"
        "while len(seats()) < ...:\n"
        "    renew()",
    ],
    wrong={
        "still-there": Wrong(
            "print(seats())\n",
            "Waiting doesn't help: a connection never moves on its own. You have to close each one and connect again.",
        ),
        # This entry must come first among those that move passengers. The undo code of a later entry reconnects
        # through the reader endpoint, which may put a passenger on any reader, and this entry needs the new readers
        # to be empty.
        "one-is-empty": Wrong(
            _MOVE_PASSENGER.format(source=_MANUAL_PREFIX, target=AUTO_SCALED_PREFIX),
            "One passenger has moved, but there are two new readers, and each needs at least one passenger. Keep "
            "going until no reader has 0.",
            _MOVE_PASSENGER.format(source=AUTO_SCALED_PREFIX, target=_MANUAL_PREFIX),
        ),
        "fewer": Wrong(
            "for _ in range(4):\n    passengers.pop(0)[0].close()\n",
            "You closed connections, but nobody took their place. After each one you close, let a passenger come "
            "back: `board(8)`.",
            "board(8)\n",
        ),
        "at-the-writer": Wrong(
            """
passengers.pop(0)[0].close()
session = psycopg.connect(host=cluster["Endpoint"], autocommit=True)
passengers.append((session, "rail-1"))
""",
            "That connection went to the cluster endpoint, which leads to the writer. To reach the readers, use the "
            "reader endpoint, as `board` does.",
            "passengers.pop()[0].close()\nboard(8)\n",
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "An open connection never moves to a new reader [6.11], and the average doesn't show it.",
        tempting="**a**. Four readers, eight passengers: surely something spreads them out.",
        ask="How long does a connection live in your pool? Would it ever reach a new reader?",
        question="8 passengers had a connection each, to `rail-2` and `rail-3`. Then auto scaling added two "
        "readers. Where are the 8 passengers now?",
    ),
)
def check_rebalanced_connections(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that every reader, old or new, has a connection, and that the writer has none.

    The total number of connections must not have dropped.
    """
    readers = fetch_readers(region)
    if not auto_scaled_readers(readers):
        raise Mistake(
            "none-made",
            f"The cluster's readers: {format_names(readers)}.",
            "Readers that auto scaling added.",
            "Solve 07.2 first.",
        )
    sessions = {name: _count_sessions(region, name) for name in sorted(readers)}
    writer_sessions = _count_sessions(region, WRITER)
    seen = (
        ", ".join(f"{name[:28]}: {session_count}" for name, session_count in sessions.items())
        + f"; the writer: {writer_sessions}."
    )
    if writer_sessions:
        raise Mistake("at-the-writer", seen, "Passengers only on readers.")
    if sum(sessions.values()) < PASSENGERS:
        raise Mistake("fewer", seen, f"{PASSENGERS} passengers.")
    if not all(sessions.values()) and any(sessions[name] for name in auto_scaled_readers(readers)):
        raise Mistake(
            "one-is-empty",
            seen,
            "A passenger on each reader.",
            "Some passengers have reached a new reader. Keep renewing until no reader has 0.",
        )
    if not all(sessions.values()):
        raise Mistake("still-there", seen, "A passenger on every reader, including the new ones.")
    return Passed(seen)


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

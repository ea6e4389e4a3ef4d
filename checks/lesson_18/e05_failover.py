from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import format_names
from .common import list_tables, require_cluster_and_writer

ANSWERS_BEFORE_FAILOVER, TOTAL_ANSWERS = 5, 10
LATEST_EXAM_QUERY = """select o.number, o.error, a.taken_by, a.session
  from school.outcomes o left join school.answers a using (number)
  where o.number div 100 = (select max(number) div 100 from school.outcomes) order by 1"""
"""Returns each student's outcome in the latest exam, joined with the stored answer."""
CLOSED_CONNECTION_ERROR = "(0, '')"
"""PyMySQL's entire error message for a query on a closed connection."""


def _hand_in_code(on_error: str, first_statement: str = "pass") -> str:
    return f"""
session = school.connect()
def hand_in(number):
    {first_statement}
    try:
        session.cursor().execute("insert into answers (number) values (%s)", [number])
    except pymysql.OperationalError as error:
        {on_error}
school.exam(hand_in)
"""


@exercise(
    "18.5",
    "Get all ten answers",
    needs=("18.1", "18.4"),
    leaves="",
    hints=[
        (
            "DNS is right again after a moment, but the errors continue. When does a program look up a host name? "
            "And which instance is this program connected to?"
        ),
        "A reader refuses a write with its own error number, and the connection stays open. Treat that error like a "
        "lost connection.",
        "Nearly all of it:\nif error.args[0] in (2006, 2013, ...):\n    session.connect()\nraise",
    ],
    wrong={
        "stays-on-a-reader": Wrong(
            _hand_in_code("session.open or session.connect(); raise"),
            "That error comes from the old writer, which is a reader now. DNS never moves an open connection [3.19]. "
            "After this error, does `hand_in` open a new one, to `$WRITER`, and use it from then on?",
        ),
        "not-stored": Wrong(
            _hand_in_code("session.connect()"),
            (
                "The student thinks that the answer is handed in, and doesn't try again. Does `hand_in` swallow an "
                "error, where it should `raise` it or repeat the insert? Or does it leave the insert uncommitted?"
            ),
        ),
        "new-each-time": Wrong(
            _hand_in_code("raise", first_statement="session = school.connect()"),
            "That gets through the failover, but every answer pays for a TLS handshake and a login. Keep the "
            "connection, and only replace it after an error.",
        ),
    },
    prediction=Prediction(
        "abc",
        "c",
        "The new connection led to the old writer, and stayed there: a name is only looked up when you connect "
        "[3.19]. A reader answers every write with error 1290, but it doesn't hang up.",
        tempting="**b**. DNS caused it, so DNS should fix it.",
        ask="What would your monitoring show? The database is up, and so is the connection.",
        question="A program keeps one connection to Aurora MySQL, and only reconnects when it loses it. After a "
        "failover, it reconnects while DNS still points to the old writer. For how long do its writes fail?",
    ),
)
def check_reconnect_after_failover(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that no answer of the latest exam was lost in the failover, and that connections were reused."""
    _, writer = require_cluster_and_writer(region)
    exam = region.mysql(writer, LATEST_EXAM_QUERY) if "outcomes" in list_tables(region, writer) else []
    if not exam:
        raise Mistake(
            "no-exam",
            "No exam has run to completion.",
            "`school.exam(hand_in)` has run.",
            "Run your answer cell, and read what it prints.",
        )
    expected = f"All {TOTAL_ANSWERS} answers, from before and after the failover."
    stored_summary = (
        f"{sum(instance is not None for _, _, instance, _ in exam)} of {TOTAL_ANSWERS} answers are in the "
        "table."
    )
    for number, error, instance, _ in exam:
        if error:
            seen = f"{stored_summary} The last try for {number} ended with: {error}"
            if "--read-only" in error:
                raise Mistake("stays-on-a-reader", seen, expected)
            if error == CLOSED_CONNECTION_ERROR:
                raise Mistake(
                    "closed",
                    seen,
                    expected,
                    "That's PyMySQL's error for a connection that is already closed. `session.connect()` reopens it, "
                    "while `school.connect()` returns another one. Which connection does the next try use?",
                )
            raise Mistake(
                "still-fails",
                seen,
                expected,
                "Start with the first error that the exam printed. After an error, does the next try get a "
                "connection that works, and does `hand_in` return once the answer is stored?",
            )
        if instance is None:
            lost = format_names(
                str(student) for student, failed, stored_by, _ in exam if not failed and stored_by is None
            )
            raise Mistake(
                "not-stored",
                f"{stored_summary} Missing, although `hand_in` raised no error: {lost}.",
                expected,
            )
    expected_reuse = "One connection, for as long as it works."
    for half in (exam[:ANSWERS_BEFORE_FAILOVER], exam[ANSWERS_BEFORE_FAILOVER:]):
        if len({session for *_, session in half}) == len(half):
            seen = (
                f"{stored_summary} {half[0][0]} to {half[-1][0]} each came through a connection of their own."
            )
            raise Mistake("new-each-time", seen, expected_reuse)
    writers = dict.fromkeys(instance for _, _, instance, _ in exam)
    return Passed(f"{stored_summary} They went to {', and then to '.join(writers)}.")

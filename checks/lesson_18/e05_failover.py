from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..looks import names
from .looks import tables, the_school

BEFORE, ANSWERS = 5, 10
NEWEST = """select o.number, o.error, a.taken_by, a.session
  from school.outcomes o left join school.answers a using (number)
  where o.number div 100 = (select max(number) div 100 from school.outcomes) order by 1"""
"""How each student of the newest exam fared, and what the database has of it."""
CLOSED = "(0, '')"
"""All that PyMySQL says about a query on a closed connection."""


def _hand_in(after_an_error: str, first: str = "pass") -> str:
    return f"""
session = school.connect()
def hand_in(number):
    {first}
    try:
        session.cursor().execute("insert into answers (number) values (%s)", [number])
    except pymysql.OperationalError as error:
        {after_an_error}
school.exam(hand_in)
"""


@exercise(
    "18.5",
    "Get all ten answers",
    needs=("18.1", "18.4"),
    leaves="",
    hints=[
        "DNS is right again after a moment, but the errors go on. When does a program look up a host name? And which "
        "instance is this one connected to?",
        "A reader refuses a write with its own error number, and the connection stays open. Treat that error like a "
        "lost connection.",
        "Nearly all of it:\nif error.args[0] in (2006, 2013, ...):\n    session.connect()\nraise",
    ],
    wrong={
        "stays-on-a-reader": Wrong(
            _hand_in("session.open or session.connect(); raise"),
            "That error comes from the old writer, which is a reader now. DNS never moves an open connection [3.19]. "
            "After this error, does `hand_in` open a new one, to `$WRITER`, and use it from then on?",
        ),
        "not-stored": Wrong(
            _hand_in("session.connect()"),
            "The student thinks that it's handed in, and doesn't try again. Does `hand_in` swallow an error, where it "
            "should `raise` it or repeat the insert? Or does it leave the insert uncommitted?",
        ),
        "new-each-time": Wrong(
            _hand_in("raise", first="session = school.connect()"),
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
def check_failover(region: RegionView, _evidence: Evidence) -> Passed:
    """Both writers took answers of the newest exam, none is missing, and connections were kept."""
    _, writer = the_school(region)
    exam = region.mysql(writer, NEWEST) if "outcomes" in tables(region, writer) else []
    if not exam:
        raise Mistake(
            "no-exam",
            "No exam has been held to its end.",
            "`school.exam(hand_in)` has run.",
            "Run your answer cell, and read what it prints.",
        )
    expected = f"All {ANSWERS} answers, from before and after the failover."
    stored = f"{sum(by is not None for _, _, by, _ in exam)} of {ANSWERS} answers are in the table."
    for number, error, by, _ in exam:
        if error:
            seen = f"{stored} The last try for {number} ended with: {error}"
            if "--read-only" in error:
                raise Mistake("stays-on-a-reader", seen, expected)
            if error == CLOSED:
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
        if by is None:
            lost = names(str(each) for each, failed, taker, _ in exam if not failed and taker is None)
            raise Mistake(
                "not-stored", f"{stored} Missing, although `hand_in` raised no error: {lost}.", expected
            )
    kept = "One connection, for as long as it works."
    for part in (exam[:BEFORE], exam[BEFORE:]):
        if len({session for *_, session in part}) == len(part):
            seen = f"{stored} {part[0][0]} to {part[-1][0]} each came through a connection of their own."
            raise Mistake("new-each-time", seen, kept)
    writers = dict.fromkeys(by for _, _, by, _ in exam)
    return Passed(f"{stored} They went to {', and then to '.join(writers)}.")

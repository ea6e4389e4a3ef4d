from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from .looks import (
    ask,
    complaints,
    named,
    nobody_harmed,
    pid_of_the_cause,
    same_server,
    sessions,
    the_incident,
)

REPORT = "accountant"
QUEUE_SECONDS = 2.5
"""The longest that anybody may queue behind the column that's added."""

_MIGRATION = 'cause_5 = "relation", "migration"\n'
_CANCEL = """pizza.ask(\"\"\"select pg_cancel_backend(pid) from pg_stat_activity
  where application_name = 'migration'\"\"\")
"""
_QUEUE = "pizza.incident(5, seed=16)\n"


@exercise(
    "16.5",
    "Nobody can order",
    leaves="",
    hints=[
        "Who was the last to come before everything stopped? Start there: nothing is lost if that one tries again "
        "later.",
        "`pg_cancel_backend(pid)` stops the migration's statement. Then run `alter table` yourself, in a session with "
        "a `lock_timeout`, and in a loop.",
        "Nearly all of it:\n"
        "session.execute(\"set lock_timeout = '300ms'\")\n"
        "while True:\n"
        "    try:\n"
        '        session.execute("alter table ...")\n'
        "        break\n"
        "    except psycopg.errors.LockNotAvailable:\n"
        "        time.sleep(0.5)",
    ],
    wrong={
        "other-program": Wrong(
            'cause_5 = "relation", "accountant"\n',
            "The tills got along with the report for hours, and they don't block each other. Who's in their "
            "`blocked_by`? (If you've ended any other sessions, run the cell with `pizza.incident` again.)",
        ),
        "report-lost": Wrong(
            _MIGRATION + _CANCEL.replace("cancel", "terminate").replace("migration", "accountant"),
            "The report has to start over, after hours. Run the cell with `pizza.incident` again, and end only the "
            "one that can try again at no cost.",
            _QUEUE,
        ),
        "no-column": Wrong(
            _MIGRATION + _CANCEL,
            "People can order again. Now for the column: run `alter table` in a session with a short `lock_timeout`, "
            "again and again, until it gets through.",
            _QUEUE,
        ),
        "queued-again": Wrong(
            _MIGRATION + _CANCEL + 'pizza.ask("alter table orders add column gift boolean")\n',
            "While `alter table` waits, it blocks everybody, as the migration did. Did it have a short "
            "`lock_timeout`, set in the same session? (Each `pizza.ask` is a new one.) Run the cell with "
            "`pizza.incident` again, and then your answer.",
            _QUEUE,
        ),
    },
    variables=("cause_5",),
    copied=pid_of_the_cause(5),
    prediction=Prediction(
        "abc",
        "c",
        "Locks are given out in order. The migration is next, and it needs the table to itself, so everybody queues "
        "behind it.",
        tempting="**a**. It's what everybody has learned about PostgreSQL, and it's true: the report blocks nobody.",
        ask="What would your migration tool have done here?",
    ),
)
def check_queue(region: RegionView, evidence: Evidence) -> Passed:
    """The column is there, the report goes on, and nobody had to queue again."""
    now = the_incident(region, 5)
    wait = named(region, now, evidence, "cause_5")
    same_server(region, now)
    if sessions(region, now.behind_it):
        raise Mistake(
            "still-queuing",
            "The migration is still waiting, and so is everybody behind it.",
            "Its statement is canceled.",
            "`select pg_cancel_backend(PID)` ends a session's statement. `pizza.table(WHO)` shows the pid.",
        )
    if not sessions(region, REPORT) or REPORT in complaints(region):
        raise Mistake("report-lost", "The accountant's report was ended.", "The report goes on.")
    nobody_harmed(region)
    there = ask(
        region,
        "select 1 from pg_attribute where attrelid = 'orders'::regclass and attname = 'gift' and not attisdropped",
    )
    if not there:
        raise Mistake("no-column", "`orders` has no column `gift`.", "The column that the migration was for.")
    ((longest,),) = ask(region, "select coalesce(max(seconds), 0)::float8 from queues")
    if longest > QUEUE_SECONDS:
        raise Mistake(
            "queued-again",
            f"`orders` got its column, and once more, everybody queued behind it: for {longest:.0f} s.",
            "Nobody waits for longer than a moment.",
        )
    return Passed(
        f"{wait}, because of the {now.behind_it}. The column is there, the report is still running, and nobody had "
        "to queue for it."
    )

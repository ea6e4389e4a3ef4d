from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from .common import (
    count_sessions,
    errors_by_program,
    make_culprit_pid_finder,
    query_writer,
    require_incident,
    require_instances_unchanged,
    require_no_program_errors,
    verify_cause,
)

REPORT_PROGRAM = "accountant"
MAX_QUEUE_SECONDS = 2.5
"""The longest that a session may wait behind the `alter table`."""

_NAME_CAUSE = 'cause_5 = "relation", "migration"\n'
_CANCEL_MIGRATION = """pizza.ask(\"\"\"select pg_cancel_backend(pid) from pg_stat_activity
  where application_name = 'migration'\"\"\")
"""
_RESTART_INCIDENT = "pizza.incident(5, seed=16)\n"


@exercise(
    "16.5",
    "Nobody can order",
    leaves="",
    hints=[
        (
            "Which session arrived last before everything stopped? Start there: nothing is lost if that one tries "
            "again later."
        ),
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
            _NAME_CAUSE + _CANCEL_MIGRATION.replace("cancel", "terminate").replace("migration", "accountant"),
            (
                "The report has to start over, after hours of work. Run the cell with `pizza.incident` again, and "
                "end only the session that can try again at no cost."
            ),
            _RESTART_INCIDENT,
        ),
        "no-column": Wrong(
            _NAME_CAUSE + _CANCEL_MIGRATION,
            "People can order again. Now for the column: run `alter table` in a session with a short `lock_timeout`, "
            "again and again, until it gets through.",
            _RESTART_INCIDENT,
        ),
        "queued-again": Wrong(
            _NAME_CAUSE + _CANCEL_MIGRATION + 'pizza.ask("alter table orders add column gift boolean")\n',
            "While `alter table` waits, it blocks everybody, as the migration did. Did it have a short "
            "`lock_timeout`, set in the same session? (Each `pizza.ask` is a new one.) Run the cell with "
            "`pizza.incident` again, and then your answer.",
            _RESTART_INCIDENT,
        ),
    },
    variables=("cause_5",),
    copied=make_culprit_pid_finder(5),
    prediction=Prediction(
        "abc",
        "c",
        "Locks are given out in order. The migration is next, and it needs the table to itself, so everybody queues "
        "behind it.",
        tempting="**a**. It's what everybody has learned about PostgreSQL, and it's true: the report blocks nobody.",
        ask="What would your migration tool have done here?",
    ),
)
def check_lock_queue_cleared(region: RegionView, evidence: Evidence) -> Passed:
    """Check that the column was added without ending the report or blocking other sessions again."""
    incident = require_incident(region, 5)
    wait_event = verify_cause(region, incident, evidence, "cause_5")
    require_instances_unchanged(region, incident)
    if count_sessions(region, incident.culprit):
        raise Mistake(
            "still-queuing",
            "The migration is still waiting, and so is everybody behind it.",
            "The migration's statement is canceled.",
            "`select pg_cancel_backend(PID)` ends a session's statement. `pizza.table(WHO)` shows the pid.",
        )
    if not count_sessions(region, REPORT_PROGRAM) or REPORT_PROGRAM in errors_by_program(region):
        raise Mistake("report-lost", "The accountant's report was ended.", "The report keeps running.")
    require_no_program_errors(region)
    has_column = query_writer(
        region,
        "select 1 from pg_attribute where attrelid = 'orders'::regclass and attname = 'gift' and not attisdropped",
    )
    if not has_column:
        raise Mistake("no-column", "`orders` has no column `gift`.", "The column that the migration was for.")
    ((longest,),) = query_writer(region, "select coalesce(max(seconds), 0)::float8 from queues")
    if longest > MAX_QUEUE_SECONDS:
        raise Mistake(
            "queued-again",
            f"`orders` got its column, and once more, everybody queued behind it: for {longest:.0f} s.",
            "Nobody waits for longer than a moment.",
        )
    return Passed(
        f"{wait_event}, because of the {incident.culprit}. The column is there, the report is still running, "
        "and nobody had to queue for it."
    )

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
_CANCEL_MIGRATION = """pizza.query(\"\"\"select pg_cancel_backend(pid) from pg_stat_activity
  where application_name = 'migration'\"\"\")
"""


@exercise(
    "16.5",
    "Finish the migration",
    needs=(),
    hints=[
        "Which pid is in the tills' `blocked_by`? That session hasn't done any work yet, so it's safe to cancel.",
        "`pg_cancel_backend(pid)` cancels the migration's statement. Then run `alter table` yourself, in a loop, in a "
        "session with a `lock_timeout`.",
        "Fill in the blanks:\n"
        "session.execute(\"set lock_timeout = '300ms'\")\n"
        "for attempt in range(1, 101):\n"
        "    try:\n"
        '        session.execute("alter table ...")\n'
        "        break\n"
        "    except psycopg.errors.LockNotAvailable:\n"
        "        time.sleep(min(0.25 * attempt, 1))\n"
        "else:\n"
        '    raise TimeoutError("The table stayed locked.")',
    ],
    wrong={
        "other-program": Wrong(
            'cause_5 = "relation", "accountant"\n',
            "The report ran for hours without blocking the tills. Which pid is in their `blocked_by`? Cancel only "
            "that one.",
        ),
        "report-lost": Wrong(
            _NAME_CAUSE + _CANCEL_MIGRATION.replace("cancel", "terminate").replace("migration", "accountant"),
            "The report has lost hours of work. Cancel only the session that hasn't done any work yet.",
        ),
        "no-column": Wrong(
            _NAME_CAUSE + _CANCEL_MIGRATION,
            "The tills are selling again. Also add the column: run `alter table` in a session with a short "
            "`lock_timeout`, and retry until it succeeds.",
        ),
        "queued-again": Wrong(
            _NAME_CAUSE + _CANCEL_MIGRATION + 'pizza.query("alter table orders add column gift boolean")\n',
            "While `alter table` waits, it blocks everyone else. It needs a `lock_timeout` of about 300 ms, "
            "set in the session that runs it, and a pause between attempts, in which the tills catch up.",
        ),
    },
    variables=("cause_5",),
    copied=make_culprit_pid_finder(5),
    prediction=Prediction(
        "abc",
        "c",
        "Locks are granted in order. The migration is first in the lock queue, and needs an exclusive lock, so "
        "everyone else waits behind it.",
        tempting="**a**. It's true that reads don't block writes: the report alone blocks nobody.",
        ask="What would your migration tool have done here?",
        question="A report has been reading a table for hours. A migration that adds a column to that table has to "
        "wait for it. What happens to clients that insert into the table?",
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
            "You've found the cause, but the migration is still waiting, and so is everyone behind it.",
            "The migration's statement is canceled.",
            "`select pg_cancel_backend(PID)` cancels a session's statement. `pizza.query(SESSIONS)` shows the pid.",
        )
    if not count_sessions(region, REPORT_PROGRAM) or REPORT_PROGRAM in errors_by_program(region):
        raise Mistake("report-lost", "The accountant's report was ended.", "The report keeps running.")
    require_no_program_errors(region)
    has_column = query_writer(
        region,
        "select 1 from pg_attribute where attrelid = 'orders'::regclass and attname = 'gift' and not attisdropped",
    )
    if not has_column:
        raise Mistake("no-column", "`orders` has no column `gift`.", "The column that the migration adds.")
    ((longest,),) = query_writer(region, "select coalesce(max(seconds), 0)::float8 from queues")
    if longest > MAX_QUEUE_SECONDS:
        raise Mistake(
            "queued-again",
            f"The column was added, but the tills waited in the lock queue for {longest:.0f} s.",
            "Nobody waits for longer than a moment.",
        )
    return Passed(
        f"The tills were waiting for a table lock (`{wait_event}`) behind the {incident.culprit}. The column was "
        "added, the report is still running, and the lock queue lasted "
        f"{longest:.1f} s at most."
    )

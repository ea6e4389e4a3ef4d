from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from .common import (
    START_INCIDENT_2_CODE,
    count_sessions,
    make_culprit_pid_finder,
    require_incident,
    require_instances_unchanged,
    require_no_program_errors,
    verify_cause,
)

_NAME_CAUSE = 'cause_2 = "transactionid", "stocktake"\n'


@exercise(
    "16.2",
    "Nothing moves",
    leaves="",
    hints=[
        "Which session appears in every other session's `blocked_by`, and isn't blocked itself?",
        "It isn't running anything, so there's nothing to cancel. Its pid is in the first column.",
        'Nearly all of it:\ncause_2 = "transactionid", "..."\n'
        'pizza.ask("""select pg_terminate_backend(pid) from pg_stat_activity\n'
        '  where application_name = \'...\'""")',
    ],
    wrong={
        "still-there": Wrong(
            _NAME_CAUSE + 'pizza.ask("""select pg_cancel_backend(pid) from pg_stat_activity\n'
            '  where application_name = \'stocktake\'""")\n',
            (
                "Did you cancel the session? Canceling stops a statement, and this session isn't running one: close "
                "its connection with `pg_terminate_backend`. If you did that, was it the right pid? Each time the "
                "incident begins, the pids change: `pizza.table(WHO)` shows them."
            ),
        ),
        "harmed": Wrong(
            _NAME_CAUSE + 'pizza.ask("""select pg_terminate_backend(pid) from pg_stat_activity\n'
            '  where state = \'idle in transaction\'""")\n',
            (
                "The tills are selling again, but you've also disconnected a session that wasn't blocking anybody. "
                "Run the cell with `pizza.incident` again, and end only the session that the tills are `blocked_by`."
            ),
            START_INCIDENT_2_CODE,
        ),
        "restarted": Wrong(
            _NAME_CAUSE + 'rds.reboot_db_instance(DBInstanceIdentifier="pizza-1")\npizza.settle()\n',
            "A restart cuts off all the programs to get rid of one. Run the cell with `pizza.incident` again, and end "
            "that one session.",
            START_INCIDENT_2_CODE,
        ),
        "other-program": Wrong(
            'cause_2 = "transactionid", "till"\npizza.ask("""select pg_terminate_backend(pid) from pg_stat_activity\n'
            '  where application_name = \'till\'""")\n',
            "Follow `blocked_by`, from a till to the session that nobody blocks: the numbers are pids. (If you've "
            "ended any other sessions, run the cell with `pizza.incident` again.)",
            START_INCIDENT_2_CODE,
        ),
    },
    variables=("cause_2",),
    copied=make_culprit_pid_finder(2),
    prediction=Prediction(
        "abc",
        "b",
        "The plot counts sessions that have something to do [7.47]. This one has nothing to do, and it holds the rows "
        "that all the others need.",
        tempting="**c**. It has to do with a lock, so it must be in there somewhere. But it's the one that doesn't "
        "wait.",
        ask="What in your programs can stop between `begin` and `commit`?",
        question="A plot shows a database's load: which sessions are active, and what they're waiting for. A "
        "program has begun a transaction, changed some rows, and then forgotten about it. The tills need the "
        "same rows. Where will you see the program's session in the plot?",
    ),
)
def check_blocking_session_ended(region: RegionView, evidence: Evidence) -> Passed:
    """Check that the session that held the row locks was terminated, and no other."""
    incident = require_incident(region, 2)
    wait_event = verify_cause(region, incident, evidence, "cause_2")
    require_instances_unchanged(region, incident)
    if count_sessions(region, incident.culprit):
        raise Mistake(
            "still-there",
            f"The transaction of {incident.culprit} is still open, and the tills wait for it.",
            "That program's session is terminated.",
        )
    require_no_program_errors(region)
    return Passed(
        f"{wait_event}, because of {incident.culprit}. You ended one session, and nobody else lost theirs."
    )

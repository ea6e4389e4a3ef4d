from aurora_lab.course.exercises import Evidence, Mistake, Passed, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from .common import (
    START_INCIDENT_2_CODE,
    query_writer,
    require_incident,
    require_instances_unchanged,
    require_no_program_errors,
)


def _set_timeout_code(target: str, value: str = "2s") -> str:
    return (
        f"pizza.ask(\"alter {target} set idle_in_transaction_session_timeout = '{value}'\")\n"
        "pizza.night(seed=16)\n"
    )


def _reset_timeout_code(target: str) -> str:
    return f'pizza.ask("alter {target} reset idle_in_transaction_session_timeout")\n'


@exercise(
    "16.6",
    "Sleep well",
    hints=[
        "The setting belongs to one user: the one whose program forgets to end its transaction.",
        "In 16.2 you found out which program that is. Its user has the same name.",
        "Nearly all of it: `pizza.ask(\"alter role ... set idle_in_transaction_session_timeout = '2s'\")`",
    ],
    wrong={
        "woken": Wrong(
            _set_timeout_code("role till"),
            "Before the night begins, is the timeout set for the user of the forgetful program? Is it as short "
            "as 2 seconds? (The tills don't need one: they never forget.)",
            _reset_timeout_code("role till"),
        ),
        "harmed": Wrong(
            _set_timeout_code("database pizza"),
            "Does the setting apply to other users, too? If you've set it for the database, take that back with `alter "
            "database pizza reset idle_in_transaction_session_timeout`; for another user, it's `alter role NAME "
            "reset all`. Then run your answer again.",
            _reset_timeout_code("database pizza"),
        ),
        "no-night": Wrong(
            "pizza.ask(\"alter role stocktake set idle_in_transaction_session_timeout = '2s'\")\n"
            + START_INCIDENT_2_CODE,
            "Run your whole answer cell, down to `pizza.night`, and no `pizza.incident` after it: that resets the "
            "users' settings.",
        ),
    },
)
def check_idle_transaction_timeout(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that PostgreSQL's timeout ended the forgotten transaction, and no other."""
    if not query_writer(region, "select 1 from incidents where ended_by is not null"):
        raise Mistake(
            "no-night",
            "The night hasn't begun.",
            "A night that you sleep through: `pizza.night(seed=16)`.",
        )
    incident = require_incident(region, 2)
    require_instances_unchanged(region, incident)
    if incident.ended_by and "transaction timeout" not in incident.ended_by:
        raise Mistake(
            "by-hand",
            f"The session of {incident.culprit} was ended, but not by a timeout: {incident.ended_by}",
            "PostgreSQL ends the session by itself, within a few seconds.",
            "Did you end it yourself? Tonight, you're asleep.",
        )
    if not incident.ended_by:
        raise Mistake(
            "woken",
            f"The transaction of {incident.culprit} was still open when the phone rang.",
            "PostgreSQL ends the transaction by itself, within a few seconds.",
        )
    require_no_program_errors(region)
    return Passed(f"PostgreSQL ended the transaction of {incident.culprit} by itself, and no other.")

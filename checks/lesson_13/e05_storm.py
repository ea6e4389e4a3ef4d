from functools import partial
from itertools import pairwise

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import format_names, verify_trials
from .common import failed_azs, format_report_numbers, latest_ride, query_writer

MAX_DOWNTIME_SECONDS = 60
DUPLICATE_PERIOD, DUPLICATE_OFFSET = 10, 3
"""In every ten reports, the radio sends the one at this offset twice."""
TRIAL_ROW_COUNT_SQL = " + ".join(
    f"(select count(*) from {table} where number = -t.number)" for table in ("report", "past")
)
"""An SQL expression that counts the rows stored for one trial, a report whose connection was cut at a random moment.

It counts in both tables, because a later ride moves the rows from `report` to `past`.
"""

_INSERT = '"insert into report values (%s, %s)'
_ON_CONFLICT = " on conflict do nothing"


def _report_code(loop: str, host: str = "WRITER", conflict_clause: str = _ON_CONFLICT) -> str:
    return (
        "def report(number):\n"
        f"    {loop}:\n"
        "        try:\n"
        f"            with psycopg.connect(host={host}, autocommit=True, connect_timeout=2) as session:\n"
        f'                return session.execute({_INSERT}{conflict_clause}", [number, number % 8])\n'
        "        except psycopg.Error:\n"
        "            time.sleep(0.05)\n"
        "storm(report)\n"
    )


@exercise(
    "13.5",
    "Break",
    cell_seconds=90,  # the storm has to wait for a `report` that sleeps for seconds between tries
    hints=[
        "Who could send the report again? The radio won't. So `report` has to keep going until the table has it.",
        "Use a loop, with a new connection each time, and a short pause after an error. And think of the reports that "
        "come twice: when the second copy arrives, the row already exists. With `on conflict do nothing`, that isn't "
        "an error.",
        "Nearly all of it:\n"
        "def report(number):\n"
        "    while True:\n"
        "        try:\n"
        "            with psycopg.connect(host=WRITER, autocommit=True) as session:\n"
        '                return session.execute("insert ... on conflict ...", ...)\n'
        "        except psycopg.Error:\n"
        "            ...",
    ],
    wrong={
        "not-sent-again": Wrong(
            _report_code("for _ in range(2)"),
            "An error means that the report may not be there, and nobody else will send it again. Keep trying until "
            "it's there: a failover takes longer than a few tries.",
        ),
        "stuck": Wrong(
            _report_code("while True", conflict_clause=""),
            (
                "The last stored report is one that the radio sends twice. Does the second copy conflict with the "
                "first one's row, so that your loop retries forever? Then tell the database what to do `on conflict`."
            ),
        ),
        "one-machine": Wrong(
            'MACHINE = bikes.instances()[bikes.writer()]["Endpoint"]["Address"]\n'
            + _report_code("while True", host="MACHINE"),
            "No report reached the instance that took over. Does `report` connect to `WRITER`, the endpoint that "
            "follows the writer? And after an error, does it open a new connection, within a few seconds?",
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "What was confirmed is there. For reports that came while there was no writer, the radio got an error, and "
        "forgot them.",
        tempting="**c**. It's right for many databases. Lesson 01 was about why it isn't here.",
        ask="Whose job is it to remember a report that got an error: the radio's, or the database's?",
        question="Rental bikes send reports to Aurora by radio, and the radio sends each one only once. The "
        "writer fails, and a reader takes over. Which reports are missing afterward?",
    ),
)
def check_az_outage_survived(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that no report was lost during an AZ outage, and that the downtime is within the brief's limit."""
    ride = latest_ride(region, lambda ride: bool(failed_azs(region, ride)))
    failed_zones = failed_azs(region, ride)
    seen = f"{len(ride.reports)} reports, {ride.first_number} to {ride.last_number}."
    if not failed_zones:
        raise Mistake(
            "no-storm",
            f"{seen} No AZ has failed since the bikes went out.",
            "A ride through the storm.",
            "Run the answer cell to the end: `storm(report)`.",
        )
    expected = "Each report once, through an AZ outage and the death of a writer."
    if (
        ride.last_number - ride.first_number < DUPLICATE_PERIOD
        and ride.last_number % DUPLICATE_PERIOD == DUPLICATE_OFFSET
    ):
        raise Mistake("stuck", f"{seen} No more came after that, during the whole storm.", expected)
    if ride.missing_numbers:
        raise Mistake(
            "not-sent-again", f"{seen} Missing: {format_report_numbers(ride.missing_numbers)}.", expected
        )
    writers = {report.taken_by for report in ride.reports}
    downtime = max(
        ((following.at - report.at).total_seconds() for report, following in pairwise(ride.reports)),
        default=0.0,
    )
    if len(writers) < 2:
        raise Mistake(
            "one-machine",
            f"{seen} All were recorded by {format_names(writers)}. The longest time without a report was "
            f"{downtime:.1f} s.",
            expected,
        )
    if downtime > MAX_DOWNTIME_SECONDS:
        raise Mistake(
            "too-long",
            f"{seen} The longest time without a report was {downtime:.0f} s.",
            f"Back within {MAX_DOWNTIME_SECONDS} s.",
            "How long does your `report` wait before it tries again?",
        )
    seen = (
        f"{seen} None is missing. {failed_zones[0]} failed, and the longest time without a report was "
        f"{downtime:.1f} s."
    )
    return Passed(f"{seen} {verify_trials(partial(query_writer, region), TRIAL_ROW_COUNT_SQL)}".rstrip())

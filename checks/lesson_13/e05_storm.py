from functools import partial
from itertools import pairwise

from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import format_names
from ..drills import verify_trials
from .common import failed_azs, format_report_numbers, latest_ride, query_writer

MAX_DOWNTIME_SECONDS = 60
# In every ten reports, the one at this offset is sent twice.
DUPLICATE_PERIOD = 10
DUPLICATE_OFFSET = 3

TRIAL_ROW_COUNT_SQL = " + ".join(
    f"(select count(*) from {table} where number = -t.number)" for table in ("report", "past")
)
"""An SQL expression that counts the rows stored for one trial, a report whose connection was cut at a random moment.

It counts in both tables, because a later ride moves the rows from `report` to `past`.
"""

_INSERT = '"insert into report values (%s, %s)'
_TRANSIENT_ERRORS = "(psycopg.OperationalError, psycopg.errors.ReadOnlySqlTransaction)"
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
        "fleet.run_outage_test(report)\n"
    )


@exercise(
    "13.5",
    "Survive an outage",
    cell_seconds=90,  # the test has to wait for a `report` that sleeps for seconds between attempts
    hints=[
        "The bikes never resend a failed report, so `report` has to retry until the row is in the table.",
        "Use a loop that opens a new connection for each attempt, and pauses briefly after an error. Some reports "
        "arrive twice. With `on conflict do nothing`, the second insert isn't an error.",
        "def report(number):\n"
        "    for attempt in range(120):\n"
        "        try:\n"
        "            with psycopg.connect(host=WRITER, autocommit=True) as session:\n"
        '                return session.execute("insert ... on conflict ...", ...)\n'
        "        except (psycopg.OperationalError, psycopg.errors.ReadOnlySqlTransaction):\n"
        "            ...  # sleep, longer each time; after the loop, raise an error",
    ],
    wrong={
        "not-sent-again": Wrong(
            _report_code("for _ in range(2)"),
            "After an error, the row may not be stored, and the bike doesn't resend it. Keep retrying until the insert "
            "succeeds: a failover takes longer than a few attempts. End the insert with `on conflict do nothing`, or "
            "the loop never gets past a report that is stored already.",
        ),
        "stuck": Wrong(
            _report_code("while True", conflict_clause=""),
            "The last stored report is one that is sent twice. A loop that retries a duplicate key error never ends. "
            "Use `on conflict do nothing`.",
        ),
        "raises": Wrong(
            _report_code("while True", conflict_clause="").replace("psycopg.Error", _TRANSIENT_ERRORS),
            "An insert fails on the primary key if a report arrives twice, or if a retry follows an insert whose reply "
            "was lost. Make the insert idempotent, with `on conflict do nothing`.",
        ),
        "one-machine": Wrong(
            'INSTANCE = bikes.instances()[bikes.writer()]["Endpoint"]["Address"]\n'
            + _report_code("while True", host="INSTANCE"),
            "No report reached the instance that took over. After an error, `report` has to open a new connection to "
            "the cluster endpoint, `WRITER`, within a few seconds.",
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "Every committed report is kept. Without retries, those sent during the downtime fail, and are lost.",
        tempting="**c**. That's true of asynchronous replicas, but Aurora's readers share the writer's storage.",
        ask="Who is responsible for a report that got an error: the client or the database?",
        question="Rental bikes send reports to Aurora, and never retry after an error. The writer fails, and a "
        "reader takes over. Which reports are missing afterward?",
    ),
)
def check_az_outage_survived(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that no report was lost during an AZ outage, and that the downtime is within the brief's limit."""
    ride = latest_ride(region, lambda ride: bool(failed_azs(region, ride)))
    failed_zones = failed_azs(region, ride)
    seen = f"The table has {len(ride.reports)} reports, numbered {ride.first_number} to {ride.last_number}."
    if not failed_zones:
        raise Mistake(
            "no-storm",
            f"{seen} No AZ failed while they were sent.",
            "A complete outage test.",
            "Let the answer cell finish. Its last line is `fleet.run_outage_test(report)`.",
        )
    expected = "Each report is stored once, despite an AZ outage and a writer crash."
    if (
        ride.last_number - ride.first_number < DUPLICATE_PERIOD
        and ride.last_number % DUPLICATE_PERIOD == DUPLICATE_OFFSET
    ):
        raise Mistake("stuck", f"{seen} No later report was stored.", expected)
    if ride.missing_numbers:
        raise Mistake(
            "not-sent-again", f"{seen} It lacks {format_report_numbers(ride.missing_numbers)}.", expected
        )
    writers = {report.taken_by for report in ride.reports}
    downtime = max(
        ((following.at - report.at).total_seconds() for report, following in pairwise(ride.reports)),
        default=0.0,
    )
    if len(writers) < 2:
        raise Mistake(
            "one-machine",
            f"{seen} All were recorded by {format_names(writers)}. The longest gap between reports was "
            f"{downtime:.1f} s.",
            expected,
        )
    if downtime > MAX_DOWNTIME_SECONDS:
        raise Mistake(
            "too-long",
            f"{seen} The longest gap between reports was {downtime:.0f} s.",
            f"Recovery within {MAX_DOWNTIME_SECONDS} s.",
            "Keep the pause between attempts short.",
        )
    if rejected := _list_failed_calls(region, ride.first_number, ride.last_number):
        raise Mistake(
            "raises",
            f"{seen} None is missing, but `report` raised an error for {format_report_numbers(rejected)}.",
            "`report` returns without an error if its row is in the table.",
        )
    seen = (
        f"{seen} None is missing. {failed_zones[0]} failed, and the longest time without a report was "
        f"{downtime:.1f} s."
    )
    return Passed(f"{seen} {verify_trials(partial(query_writer, region), TRIAL_ROW_COUNT_SQL)}".rstrip())


def _list_failed_calls(region: RegionView, first: int, last: int) -> list[int]:
    """Return the numbers of the reports whose call raised an error."""
    if query_writer(region, "select to_regclass('failed_call')::text") == [(None,)]:
        return []
    query = f"select distinct number from failed_call where number between {first} and {last} order by 1"
    return [number for (number,) in query_writer(region, query)]

"""Shared by the checks of lesson 16: incidents, their causes, and notebook code for wrong answers.

Each check verifies that the learner named the incident's cause, that the fix works, and that the fix harmed no
instance or program.
"""

import re
import time
from dataclasses import dataclass
from datetime import datetime

from aurora_lab.course.exercises import Copied, Evidence, Mistake, need
from aurora_lab.course.region_view import RegionView, Row
from aurora_lab.course.scenarios.pizzeria_incidents import INCIDENTS, PLAN_FLIP, choose_culprit
from aurora_lab.course.scenarios.pizzeria_schema import MIGRATION_PROGRAM, PROGRAM_USERS

from ..common import (
    decode_literal,
    format_names,
    from_epoch,
    query_instance,
    require_available_writer,
    require_cluster,
    require_logs,
    unwrap_singleton,
)

GIVEN_NAMES = [
    "cluster pizza",
    "instance pizza-[1-9]",
    "cluster parameter group pizza-logical",
    "topic on-call",
    "queue on-call",
]
ASKED_NAMES = ["event subscription pizza-events*", "alarm slot-lag"]
CLUSTER = "pizza"
DATABASE = "pizza"
SAMPLE_COUNT = 15
POLL_SECONDS = 0.1
RECONNECT_TIMEOUT_SECONDS = 5.0
"""How long to wait for disconnected tills to reconnect."""
ERROR_REPORT_SECONDS = 0.5
"""The time that a disconnected program needs to reconnect and record its error."""
PROGRAMS = (*PROGRAM_USERS, MIGRATION_PROGRAM)
EXPECTED_CAUSE = "Two strings: the wait event with the most load, and the program that causes it."

START_INCIDENT_2_CODE = "pizzeria.start_incident(2, seed=16)\n"
WITH_TRANSACTION_CODE = "with session.transaction():"


@dataclass(frozen=True, slots=True)
class ActiveIncident:
    """The incident that is in progress at the pizzeria."""

    number: int
    culprit: str
    """The program that causes the incident."""
    instance_classes: dict[str, str]
    """The class of each instance when the incident began."""
    started_at: datetime
    ended_by: str | None
    """The error that ended the culprit's session in 16.6."""


def query_writer(region: RegionView, query: str, *parameters: object) -> list[Row]:
    """Run a query in the pizzeria's database. Raise Mistake if the writer isn't available."""
    writer = require_available_writer(region, require_cluster(region, CLUSTER))
    return query_instance(region, writer, DATABASE, query, *parameters)


def require_incident(region: RegionView, number: int) -> ActiveIncident:
    """Return the active incident. Raise Mistake if it has another number, or if no till is connected."""
    rows = query_writer(
        region,
        "select number, seed, instances, extract(epoch from began)::float8, ended_by from incidents",
    )
    if not rows or rows[0][0] != number:
        raise Mistake(
            "other-incident",
            "This exercise's incident isn't in progress.",
            f"Incident {number}.",
            f"Run the cell with `pizzeria.start_incident({number}, ...)`, and then your answer.",
        )
    ((_, seed, instance_classes, started_at, ended_by),) = rows
    time.sleep(ERROR_REPORT_SECONDS)
    deadline = time.monotonic() + RECONNECT_TIMEOUT_SECONDS
    while not count_sessions(region, "till"):
        if time.monotonic() < deadline:
            time.sleep(POLL_SECONDS)
            continue
        raise Mistake(
            "closed",
            "None of the tills is connected.",
            "The tills keep selling while you work.",
            "The programs run in the notebook's kernel, so they stop if it restarts. Try again.",
        )
    return ActiveIncident(
        number, choose_culprit(number, seed), instance_classes, from_epoch(started_at), ended_by
    )


def verify_cause(region: RegionView, incident: ActiveIncident, evidence: Evidence, variable: str) -> str:
    """Verify the wait event and the program that a notebook variable names, and return the wait event.

    Raise Mistake if either is missing or wrong.
    """
    answer = decode_literal(need(evidence, variable))
    parts = answer.split(",") if isinstance(answer, str) else answer
    parts = [unwrap_singleton(part) for part in parts] if isinstance(parts, list) else parts
    if not isinstance(parts, list) or len(parts) != 2 or "?" in parts:
        raise Mistake(
            "not-named",
            f"`{variable}` is {str(answer)[:80]}.",
            EXPECTED_CAUSE,
            "The plot shows the wait event, and `pizza.query(SESSIONS)` lists the programs."
            if incident.number not in (1, PLAN_FLIP)
            else "The plot shows the wait event, and the list below it shows the statement with the most load.",
        )
    seen = f"`{variable}` names {' and '.join(f'`{str(part).strip()[:60]}`' for part in parts)}."
    terms = [str(term).rpartition(":")[2].strip().lower() for term in parts]
    wait_events = {event.lower(): event for event in INCIDENTS[incident.number].waits}
    wait_event, program_or_pid = sorted(terms, key=lambda term: term not in wait_events)  # in either order
    if wait_event not in wait_events:
        raise Mistake(
            "other-wait",
            seen,
            "The wait event with the most load.",
            "Find the largest area in the plot, and use its name from the legend. For `IO: DataFileRead`, for "
            "example, that would be `DataFileRead`.",
        )
    program = (
        _find_program_by_pid(region, int(program_or_pid))
        if re.fullmatch("[0-9]{1,9}", program_or_pid)
        else _match_program(program_or_pid)
    )
    if not program:
        raise Mistake(
            "no-such-program",
            f"{seen} That isn't the name or pid of any of the pizzeria's programs.",
            f"One of these: {format_names(PROGRAMS)}.",
        )
    if program != incident.culprit:
        raise Mistake(
            "other-program",
            f"{seen} That session belongs to {program}." if program_or_pid.isdecimal() else seen,
            "The program that blocks the others, or that causes the load.",
            "For a lock, `blocked_by` shows which session is blocking the others. Otherwise, look for the program "
            "whose statement has the most load.",
        )
    return wait_events[wait_event]


def _match_program(name: str) -> str:
    """Return the program that a name such as "the tills" refers to, or ''."""
    singular = name.removeprefix("the ").removesuffix("s")
    return next((program for program in PROGRAMS if program.removesuffix("s") == singular), "")


def _find_program_by_pid(region: RegionView, pid: int) -> str:
    """Return the program that has or had the session with this pid, or ''.

    A session that has ended is looked up in the server log.
    """
    if rows := query_writer(region, "select application_name from pg_stat_activity where pid = %s", pid):
        return _match_program(str(rows[0][0]))
    writer = require_available_writer(region, require_cluster(region, CLUSTER))
    # Read two log files, because each covers only one hour and the session may have ended in the previous one.
    for server_log in require_logs(region, writer):
        if users := re.findall(
            rf":(\w+)@{DATABASE}:\[{pid}\]:.*(?:administrator command|user request)", server_log
        ):
            # The migration signs in as the tables' owner.
            return users[-1] if users[-1] in PROGRAM_USERS else MIGRATION_PROGRAM
    return ""


def require_instances_unchanged(region: RegionView, incident: ActiveIncident) -> None:
    """Raise Mistake if an instance was added, resized or restarted during the incident."""
    classes = {name: item["DBInstanceClass"] for name, item in region.instances(CLUSTER).items()}
    if added := classes.keys() - incident.instance_classes.keys():
        raise Mistake(
            "another-instance",
            f"There's a new instance: {format_names(added)}.",
            "Only the original instances.",
            "A reader can't take writes, and no load moves to it automatically. Leave it out, because it costs "
            "money.",
        )
    if classes.items() - incident.instance_classes.items():
        raise Mistake(
            "bigger",
            f"The instances are {format_names(f'{name} ({size})' for name, size in classes.items())}.",
            f"Their original class: {format_names(incident.instance_classes.values())}.",
            "Hardware isn't the problem here. Leave the class as it is.",
        )
    ((server_start_epoch,),) = query_writer(
        region, "select extract(epoch from pg_postmaster_start_time())::float8"
    )
    if from_epoch(server_start_epoch) > incident.started_at:
        raise Mistake(
            "restarted",
            "The writer was restarted during the incident.",
            "The writer keeps running.",
            "A reboot disconnects every client, and doesn't fix the cause.",
        )


def errors_by_program(region: RegionView) -> dict[str, str]:
    """Return an error message for each program that has lost its connection or an order."""
    rows = query_writer(
        region, "select program, min(error) from complaints group by program order by program"
    )
    return {str(program): str(error) for program, error in rows}


def require_no_program_errors(region: RegionView) -> None:
    """Raise Mistake if any program has recorded an error."""
    if errors := errors_by_program(region):
        program, error = next(iter(errors.items()))
        raise Mistake(
            "harmed",
            f"These programs had errors: {format_names(errors)}. `{program}` reported: {error}",
            "Only the program that caused the incident is affected.",
            "Act only on the program that causes the incident.",
        )


def count_sessions(region: RegionView, program: str) -> int:
    query = "select count(*) from pg_stat_activity where application_name = %s"
    return int(query_writer(region, query, program)[0][0])


def make_culprit_pid_finder(number: int) -> Copied:
    """Return a function that finds the pid of the session that causes an incident.

    Pass it to `exercise` as `copied`, for answers in which the learner copies that pid from an earlier cell's output.
    """

    def find_pid(region: RegionView) -> int:
        query = "select pid from pg_stat_activity where application_name = %s"
        rows = query_writer(region, query, require_incident(region, number).culprit)
        return int(rows[0][0]) if rows else 0

    return find_pid

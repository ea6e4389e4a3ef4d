"""Three questions about each incident: was the cause named, does the fix hold, and was nobody harmed?"""

import re
import time
from dataclasses import dataclass
from datetime import datetime

from aurora_lab.course.exercises import Copied, Evidence, Mistake, need
from aurora_lab.course.region_view import RegionView, Row
from aurora_lab.course.scenarios.pizzeria_incidents import INCIDENTS, choose_culprit
from aurora_lab.course.scenarios.pizzeria_schema import MIGRATION_PROGRAM, PROGRAM_USERS

from ..looks import alone, cluster_of, meant, moment, names, rows_of, running_writer

CLUSTER, DATABASE = "pizza", "pizza"
LOOKS, LOOK_SECONDS = 15, 0.1
CONNECT_SECONDS = 5.0
"""Until tills that have just been cut off are back."""
COMPLAINT_SECONDS = 0.5
"""Until a program that has just been cut off is back, and says so."""
AGAIN = "To start over, run the cell with `pizza.incident` again, and then your answer."
PROGRAMS = (*PROGRAM_USERS, MIGRATION_PROGRAM)
BOTH = "The wait that makes up most of the load, and the program behind it: two words."


@dataclass(frozen=True, slots=True)
class Now:
    """The incident that the pizzeria has now."""

    number: int
    behind_it: str
    """The program."""
    instances: dict[str, str]
    """The class of each instance, as it was."""
    began: datetime
    ended_by: str | None
    """What ended the program at night."""


def ask(region: RegionView, query: str, *values: object) -> list[Row]:
    """Rows of the pizzeria's tables, as the writer has them. Raises Mistake."""
    writer = running_writer(region, cluster_of(region, CLUSTER))
    return rows_of(region, writer, DATABASE, query, *values)


def the_incident(region: RegionView, number: int) -> Now:
    """The incident, if it's this one, and the programs are running. Raises Mistake."""
    found = ask(
        region,
        "select number, seed, instances, extract(epoch from began)::float8, ended_by from incidents",
    )
    if not found or found[0][0] != number:
        raise Mistake(
            "other-incident",
            "The pizzeria has another incident now, or none.",
            f"Incident {number}.",
            f"Run the cell with `pizza.incident({number}, ...)` again, and then your answer.",
        )
    ((_, seed, instances, began, ended_by),) = found
    time.sleep(COMPLAINT_SECONDS)
    until = time.monotonic() + CONNECT_SECONDS
    while not sessions(region, "till"):
        if time.monotonic() < until:
            time.sleep(LOOK_SECONDS)
            continue
        raise Mistake(
            "closed",
            "None of the tills is connected.",
            "They sell while you work.",
            "Has the kernel been restarted? The programs run in it, and end with it. " + AGAIN,
        )
    return Now(number, choose_culprit(number, seed), instances, moment(began), ended_by)


def named(region: RegionView, now: Now, evidence: Evidence, name: str) -> str:
    """First: was the cause named? Returns the wait. Raises Mistake."""
    told = meant(need(evidence, name))
    parts = told.split(",") if isinstance(told, str) else told
    parts = [alone(part) for part in parts] if isinstance(parts, list) else parts
    if not isinstance(parts, list) or len(parts) != 2 or "?" in parts:
        raise Mistake(
            "not-named",
            f"`{name}` is {str(told)[:80]}.",
            BOTH,
            "`lab.load` shows the wait, and `pizza.table(WHO)` the programs."
            if now.number > 1
            else "The plot shows the wait, and the list below it the statement with the most load.",
        )
    seen = f"`{name}` is {' and '.join(str(part).strip()[:60] for part in parts)}."
    words = [str(word).rpartition(":")[2].strip().lower() for word in parts]
    waits = {each.lower(): each for each in INCIDENTS[now.number].waits}
    wait, who = sorted(words, key=lambda word: word not in waits)  # in either order
    if wait not in waits:
        raise Mistake(
            "other-wait",
            seen,
            "The wait that makes up most of the load.",
            "Look at the legend of the plot: the largest area counts. Use the second word, as `transactionid` in "
            "`Lock: transactionid`. If the plot is old, run its cell again.",
        )
    program = program_of(region, int(who)) if re.fullmatch("[0-9]{1,9}", who) else _program(who)
    if not program:
        raise Mistake(
            "no-such-program",
            f"{seen} That's neither one of the pizzeria's programs nor the pid of one.",
            f"One of these: {names(PROGRAMS)}.",
        )
    if program != now.behind_it:
        raise Mistake(
            "other-program",
            f"{seen} That session belongs to {program}." if who.isdecimal() else seen,
            "The program that all the others wait for, or that causes the load.",
            "With locks, `blocked_by` says whom the others are waiting for. Without locks, it's the program whose "
            "statement has the most load.",
        )
    return waits[wait]


def _program(word: str) -> str:
    """The program that somebody means, who may say "the tills"; empty if there is none."""
    meant = word.removeprefix("the ").removesuffix("s")
    return next((each for each in PROGRAMS if each.removesuffix("s") == meant), "")


def program_of(region: RegionView, pid: int) -> str:
    """The program that has or had a session; empty if none. Once a session is ended, only the server's log knows it."""
    if found := ask(region, "select application_name from pg_stat_activity where pid = %s", pid):
        return _program(str(found[0][0]))
    for log in region.logs(running_writer(region, cluster_of(region, CLUSTER)), 2):  # each has an hour
        if ended := re.findall(rf":(\w+)@{DATABASE}:\[{pid}\]:.*(?:administrator command|user request)", log):
            # The migration signs in as the tables' owner.
            return ended[-1] if ended[-1] in PROGRAM_USERS else MIGRATION_PROGRAM
    return ""


def same_server(region: RegionView, now: Now) -> None:
    """Third, the instances: nobody has replaced or restarted them. Raises Mistake."""
    there = {name: item["DBInstanceClass"] for name, item in region.instances(CLUSTER).items()}
    if added := there.keys() - now.instances.keys():
        raise Mistake(
            "another-instance",
            f"There's a new instance: {names(added)}.",
            "The instances that were there.",
            "A reader takes no writes, and none of this load moves to it by itself. Delete it: it costs money.",
        )
    if there.items() - now.instances.items():
        raise Mistake(
            "bigger",
            f"The instances are {names(f'{name} ({size})' for name, size in there.items())}.",
            f"The class they had: {names(now.instances.values())}.",
            "Hardware isn't the problem here. Change the class back. " + AGAIN,
        )
    ((started,),) = ask(region, "select extract(epoch from pg_postmaster_start_time())::float8")
    if moment(started) > now.began:
        raise Mistake(
            "restarted",
            "The writer was restarted during the incident.",
            "It keeps running.",
            "A restart cuts off everybody, and the cause comes back with the program. " + AGAIN,
        )


def complaints(region: RegionView) -> dict[str, str]:
    """The programs that have lost their connection, or an order, each with its error."""
    rows = ask(region, "select program, min(error) from complaints group by program order by program")
    return {str(program): str(error) for program, error in rows}


def nobody_harmed(region: RegionView) -> None:
    """Third, the programs: none has had an error. Raises Mistake."""
    if harmed := complaints(region):
        who, error = next(iter(harmed.items()))
        raise Mistake(
            "harmed",
            f"Errors in {names(harmed)}. {who} says: {error}",
            "Nobody but the cause is disturbed.",
            "Did your cure cut them off, or does a function of yours fail now and then? Errors stay on record. "
            + AGAIN,
        )


def sessions(region: RegionView, program: str) -> int:
    """How many sessions a program has."""
    return int(
        ask(region, "select count(*) from pg_stat_activity where application_name = %s", program)[0][0]
    )


def pid_of_the_cause(number: int) -> Copied:
    """The session behind an incident, for answers with a pid in them."""

    def find(region: RegionView) -> int:
        query = "select pid from pg_stat_activity where application_name = %s"
        found = ask(region, query, the_incident(region, number).behind_it)
        return int(found[0][0]) if found else 0

    return find


# What wrong answers are made of.
FROZEN = "pizza.incident(2, seed=16)\n"
TRANSACTION = "with session.transaction():"

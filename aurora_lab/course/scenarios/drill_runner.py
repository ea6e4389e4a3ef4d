"""Runs a drill on a learner's cluster, against the program in a notebook cell."""

import os
import random
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path
from textwrap import fill
from typing import Any

import psycopg

from aurora_lab.common.environment import notebook_variables
from aurora_lab.common.timeouts import wait_or_raise
from aurora_lab.course.display.output import overwrite_line, print_line
from aurora_lab.course.scenarios.drill_timeline import Write, plot_timeline
from aurora_lab.course.scenarios.random_cuts import RandomCuts, RelayedCluster, open_relay
from aurora_lab.emulator.client.client import RegionError
from aurora_lab.emulator.runtime import ownership
from aurora_lab.testing.cluster import READY_TIMEOUT_SECONDS, AddressesByHost, JsonRows, ProgramCluster
from aurora_lab.testing.connection_env import build_program_environment
from aurora_lab.testing.drill.findings import MAX_QUOTED_CHARACTERS, describe_findings
from aurora_lab.testing.drill.incidents import INCIDENTS, Incident, IncidentContext, UnsupportedIncidentError
from aurora_lab.testing.drill.options import DrillOptions
from aurora_lab.testing.drill.outcome import DrillError, Limits, Outcome
from aurora_lab.testing.drill.output import describe_exit
from aurora_lab.testing.drill.program import ProgramUnderTest
from aurora_lab.testing.drill.recorder import TRANSACTION_WAIT_SECONDS, execute_on_writer
from aurora_lab.testing.drill.run import INFRASTRUCTURE_ERRORS, Drill
from aurora_lab.testing.drill.triggers import query_recorder
from aurora_lab.testing.name_resolution import resolvable_endpoints
from aurora_lab.testing.temporary_region import require_region_info

ALLOWED_INCIDENTS = {item.name: item for item in INCIDENTS if not item.is_permanent}
"""The incidents that don't change a cluster permanently, by name."""
# How long a program may take to write for the first time, and to write again after an incident. They allow for a
# connection pool, which doubles its backoff after each refused connection.
FIRST_WRITE_SECONDS = 20.0
MAX_DOWNTIME_SECONDS = 8.0

GRADING_TIMEOUT_FACTOR = 3.0
"""Stretches the time limits during grading, when no user is waiting and the machine may be busy."""
LINE_WIDTH = 92
"""The number of columns that JupyterLab shows beside its file list."""
UNFINISHED_HISTORY = "unfinished_notes"
"""The history table's name until the drill has a result, so that no check judges an interrupted drill."""
RECORD_INSTANCE_SQL = (
    "ALTER TABLE aurora_lab_drill.notes ADD instance text DEFAULT aurora_db_instance_identifier()"
)
WRITES_SQL = """SELECT extract(epoch FROM at)::float8, instance, coalesce(after, before) ->> 'number'
  FROM aurora_lab_drill.notes ORDER BY at"""
LOSE_WRITE_SQL = "SELECT aurora_lab_drill.cut_writing(%s, %s)"
CREATE_ENDING_SQL = (
    "CREATE TABLE ending (program text, has_survived bool, has_ended bool, error text, output text)"
)
"""How a program's run ended, which a check can't tell from its rows."""


class NotebookCluster(ProgramCluster):
    """A learner's cluster, which can also be used from a notebook that is being graded.

    A notebook that is being graded doesn't have the region's token, so it can't administer the region or reach all of
    its addresses. It uses the learner's login and the region's first address instead.
    """

    @property
    def port(self) -> int:
        """A learner may have chosen another port than the region's."""
        return int(self.describe()["Port"])

    def endpoint_addresses(self) -> AddressesByHost:
        """Return the address of each endpoint, by host name."""
        info = require_region_info(self.home)
        addresses = super().endpoint_addresses()
        return addresses if info.token else dict.fromkeys(addresses, info.address)

    @property
    def has_superuser(self) -> bool:
        """Whether administrative statements run as a superuser."""
        return bool(require_region_info(self.home).token)

    def execute_as_admin(self, instance: str, sql: str, *values: Any) -> JsonRows:
        """Run a statement on one instance, and return its rows."""
        if self.has_superuser:
            return super().execute_as_admin(instance, sql, *values)
        description = self.rds.describe_db_instances(DBInstanceIdentifier=instance)["DBInstances"][0]
        try:
            with self.connect(description["Endpoint"]["Address"]) as session:
                cursor = session.execute(sql.encode(), values or None)
                return [] if cursor.description is None else [list(row) for row in cursor]
        except psycopg.OperationalError as error:  # callers expect this error of an instance that is down
            raise RegionError(str(error)) from error

    def wait_until_healthy(self, seconds: float = READY_TIMEOUT_SECONDS) -> None:
        """Wait until there is a writer, without waiting for the old writer to recover. Raise TimeoutError."""
        wait_or_raise(self._has_writer, f"{self.name} has a writer", seconds)

    def _has_writer(self) -> bool:
        status = self.status()
        return status["status"] == "available" and any(
            (item["role"], item["status"], item["server"]) == ("writer", "available", "running")
            for item in status["instances"]
        )


class _Timeline:
    """Collects a drill's faults and the program's writes, in seconds since the drill began."""

    def __init__(self, cluster: ProgramCluster) -> None:
        self._cluster = cluster
        self._started_at = time.time()
        self._ended_at = 0.0
        self._injections: list[tuple[IncidentContext, Incident]] = []
        self._writes: list[Write] = []

    def watch(self, incident: Incident) -> Incident:
        """Return an incident that also records when it strikes."""

        def inject(context: IncidentContext) -> Iterator[None]:
            self._injections.append((context, incident))
            return incident.injector(context)

        return replace(incident, injector=inject)

    def read_writes(self, outcome: Outcome) -> None:
        """Read the writes so far, which are gone once the drill ends. Raise RegionError if it has failed."""
        if outcome.went_wrong:
            raise RegionError(outcome.skipped)
        self._ended_at = time.time() - self._started_at
        rows = query_recorder(self._cluster, self._cluster.writer_and_readers()[0], WRITES_SQL)
        self._writes = [Write(at - self._started_at, instance, number) for at, instance, number in rows]

    def plot(self) -> None:
        faults = {
            (context.struck_at or context.started_at) - self._started_at: incident
            for context, incident in self._injections
        }
        if self._writes:
            plot_timeline(self._writes, faults, self._ended_at)


def _lose_write(context: IncidentContext) -> Iterator[None]:
    """End the session of a write that is waiting for a lock, and so is certain not to be stored."""
    cluster = context.cluster
    seconds = TRANSACTION_WAIT_SECONDS + 2 * context.write_interval
    if query_recorder(
        cluster, cluster.writer_and_readers()[0], LOSE_WRITE_SQL, cluster.login.user, seconds
    ) != [[True]]:
        raise UnsupportedIncidentError("the program had stopped writing")
    context.struck_at = time.time()
    yield


LOST_WRITE = Incident("cut", "a connection broke before its write was stored", _lose_write)
"""Follows a failover, whose interrupted write is always stored. A program has to survive both outcomes."""


def _fail_over_again(context: IncidentContext) -> Iterator[None]:
    context.cluster.wait_for(context.cluster.is_healthy, "the old writer is back as a reader")
    context.mark_start()
    yield from ALLOWED_INCIDENTS["old-names"].injector(context)


STALE_DNS = Incident(
    "stale DNS", "another failover, and DNS still pointed to the old writer", _fail_over_again
)
"""The only fault that is certain to send a write to a reader, which the lessons ask a program to survive."""
FOLLOW_UPS = {("failover",): (LOST_WRITE, STALE_DNS), ("cut", "crash"): (STALE_DNS,)}
"""What the lessons' drills add, so that a program meets each outcome that its exercise teaches."""


def run_cell_drill(
    program: str, cluster: ProgramCluster, incidents: Sequence[str], seeds: Sequence[int] = ()
) -> RandomCuts | None:
    """Run the drill, and plot what the program stored. The written rows are kept for the checks.

    After the incidents, cut a connection once for each of `seeds`. Return the results of these cuts, or None if the
    program didn't get that far.
    """
    if not cluster.is_healthy():
        print_line(f"Waiting until all instances of {cluster.name} have recovered.")
        wait_or_raise(
            cluster.is_healthy, f"all instances of {cluster.name} have recovered", READY_TIMEOUT_SECONDS
        )
    factor = 1.0 if require_region_info(cluster.home).token else GRADING_TIMEOUT_FACTOR
    timeline = _Timeline(cluster)
    history_table = "_".join(["notes", *incidents]).replace("-", "_")
    with ExitStack() as stack:
        relay = stack.enter_context(open_relay(cluster)) if seeds else None
        program_view = RelayedCluster(cluster, relay) if relay else cluster
        # Unlike a user's own program, a lesson's must not read their dotfiles.
        variables = build_program_environment(program_view, os.environ) | notebook_variables(os.environ)
        resolver = stack.enter_context(
            resolvable_endpoints(program_view.endpoint_addresses(), variables, program_view.router_address)
        )
        file = Path(
            stack.enter_context(tempfile.TemporaryDirectory(prefix=ownership.temp_prefix("drill"))),
            "program.py",
        )
        # The blank line stands in for the `%%drill` line, so that errors have the cell's line numbers.
        file.write_text(f"\n{program}", encoding="utf-8")
        process = ProgramUnderTest([sys.executable, str(file)], variables, resolver, None)
        options = DrillOptions(
            Limits(MAX_DOWNTIME_SECONDS * factor),
            random.SystemRandom().randrange(1 << 16),
            lambda step: _show_status(f"Drill: {step} ..."),
            first_write_timeout=FIRST_WRITE_SECONDS * factor,
            history_table=UNFINISHED_HISTORY,
        )
        drill = Drill(cluster, process, options)
        cuts = RandomCuts(relay, process, seeds, MAX_DOWNTIME_SECONDS * factor) if relay else None
        planned_incidents = [
            *(ALLOWED_INCIDENTS[name] for name in incidents),
            *([cuts.incident] if cuts else []),
            *FOLLOW_UPS.get(tuple(incidents), ()),
        ]
        loses_write = LOST_WRITE in planned_incidents
        outcomes: list[Outcome] = []

        def on_outcome(outcome: Outcome) -> None:
            timeline.read_writes(outcome)
            outcomes.append(outcome)
            if loses_write and outcome.wrote_again:
                outcome.mistakes = []  # The check decides, and needs all faults for that.

        try:
            query_recorder(cluster, cluster.writer_and_readers()[0], RECORD_INSTANCE_SQL)
            try:
                drill.run(list(map(timeline.watch, planned_incidents)), in_order=True, on_outcome=on_outcome)
                lines = _describe_outcomes(outcomes, has_card=bool(incidents))
            except DrillError as error:
                lines = str(error).splitlines()
            if tuple(incidents) in FOLLOW_UPS and outcomes:
                _record_ending(cluster, program, outcomes[-1], process.recent_output())
            execute_on_writer(cluster, f"ALTER TABLE {UNFINISHED_HISTORY} RENAME TO {history_table}")
        except INFRASTRUCTURE_ERRORS as error:
            _show_result([f"There is no result: {error}", "Run this cell again."])
            return None
    _show_result(lines)
    if incidents:
        timeline.plot()
    return cuts if cuts and cuts.passed_by_seed else None


def _record_ending(cluster: ProgramCluster, program: str, last: Outcome, output: Sequence[str]) -> None:
    has_survived = last.incident == STALE_DNS.name and last.wrote_again
    texts = [text.replace("\0", "") for text in (last.last_line, "\n".join(output))]
    execute_on_writer(cluster, CREATE_ENDING_SQL)
    statement = "INSERT INTO ending VALUES (%s, %s, %s, %s, %s)"
    execute_on_writer(cluster, statement, f"\n{program}", has_survived, last.exit_code is not None, *texts)


def _describe_outcomes(outcomes: Sequence[Outcome], *, has_card: bool) -> list[str]:
    """Say how the program ended, and quote its last error. Only a replay, which has no card, gets the findings."""
    last = outcomes[-1]
    if not has_card:
        return describe_findings(last, suggests_options=False).splitlines()
    lines = [f"The drill left out `{item.incident}`: {item.skipped}." for item in outcomes if item.skipped]
    has_recovered = last.exit_code is None and all(item.wrote_again and item.passed for item in outcomes)
    if has_recovered:
        lines.append(
            "Your program kept writing after each fault, and was still running when the drill stopped it."
        )
    elif last.exit_code is None:
        lines.append("Your program was still running when the drill ended.")
    else:
        lines.append(f"Your program {describe_exit(last.exit_code)}.")
    label = "It got past errors such as" if has_recovered else "The last error that it printed"
    errors = [f"{label}: {item.last_line[:MAX_QUOTED_CHARACTERS]}" for item in outcomes if item.last_line]
    return lines + errors[-1:]


def _show_status(text: str) -> None:
    overwrite_line(text.ljust(LINE_WIDTH))


def _show_result(lines: Sequence[str]) -> None:
    """Print the lines in place of the status."""
    _show_status("")
    overwrite_line("")
    print_line("\n".join(fill(line, LINE_WIDTH) for line in lines))

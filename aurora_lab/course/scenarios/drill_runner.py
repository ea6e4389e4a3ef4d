"""Runs a drill on a learner's cluster, against the program in a notebook cell."""

from __future__ import annotations

import os
import random
import sys
import tempfile
import time
from collections.abc import Sequence
from contextlib import ExitStack
from io import StringIO
from pathlib import Path
from typing import Any

import psycopg
from rich.console import Console

from aurora_lab.common.timeouts import wait_or_raise
from aurora_lab.course.display.output import print_line
from aurora_lab.course.scenarios.drill_timeline import format_timeline
from aurora_lab.course.scenarios.random_cuts import RandomCuts, RelayedCluster, open_relay
from aurora_lab.emulator.client.client import RegionError
from aurora_lab.emulator.runtime import ownership
from aurora_lab.testing.cluster import READY_TIMEOUT_SECONDS, AddressesByHost, JsonRows, ProgramCluster
from aurora_lab.testing.connection_env import build_program_environment
from aurora_lab.testing.drill import report
from aurora_lab.testing.drill.findings import describe_findings
from aurora_lab.testing.drill.incidents import INCIDENTS
from aurora_lab.testing.drill.outcome import DrillError, Limits, Outcome
from aurora_lab.testing.drill.output import describe_exit
from aurora_lab.testing.drill.program import ProgramUnderTest
from aurora_lab.testing.drill.recorder import execute_on_writer
from aurora_lab.testing.drill.run import Drill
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
REPORT_WIDTH = 92
"""The number of columns that JupyterLab shows beside its file list."""
FAILOVER_WRITES_SQL = """select extract(epoch from at)::float8, place::text, coalesce(after, before)::text
  from notes_failover order by at"""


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
                return [list(row) for row in cursor] if cursor.description else []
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


def run_cell_drill(
    program: str, cluster: ProgramCluster, incidents: Sequence[str], seeds: Sequence[int] = ()
) -> RandomCuts | None:
    """Run the drill, printing each step and then the report. The written rows are kept for the checks.

    After the incidents, cut a connection once for each of `seeds`. Return the results of these cuts, or None if the
    program didn't get that far.
    """
    if not cluster.is_healthy():
        print_line(f"Waiting until all instances of {cluster.name} have recovered.")
        wait_or_raise(
            cluster.is_healthy, f"all instances of {cluster.name} have recovered", READY_TIMEOUT_SECONDS
        )
    factor = 1.0 if require_region_info(cluster.home).token else GRADING_TIMEOUT_FACTOR
    started_at = time.monotonic()
    with ExitStack() as stack:
        relay = stack.enter_context(open_relay(cluster)) if seeds else None
        program_view = RelayedCluster(cluster, relay) if relay else cluster
        variables = build_program_environment(program_view, os.environ)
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
        drill = Drill(
            cluster,
            process,
            Limits(MAX_DOWNTIME_SECONDS * factor),
            random.SystemRandom().randrange(1 << 16),
            lambda step: print_line(f"{time.monotonic() - started_at:4.1f} s  {step}"),
            first_write_timeout=FIRST_WRITE_SECONDS * factor,
            history_table="_".join(["notes", *incidents]).replace("-", "_"),
        )
        cuts = RandomCuts(relay, process, seeds, MAX_DOWNTIME_SECONDS * factor) if relay else None
        planned_incidents = [ALLOWED_INCIDENTS[name] for name in incidents] + (
            [cuts.incident] if cuts else []
        )
        try:
            outcomes = drill.run(planned_incidents, in_order=True)
        except DrillError as error:
            print_line(str(error))
            return None
    if list(incidents) == ["failover"] and not outcomes[0].skipped:
        _print_timeline(cluster, outcomes[0])
    else:
        _print_report(outcomes)
    return cuts if cuts and cuts.passed_by_seed else None


def _print_timeline(cluster: ProgramCluster, outcome: Outcome) -> None:
    """A single failover ends the first path, whose learners look for their own rows. The check gives the verdict."""
    rows = execute_on_writer(cluster, FAILOVER_WRITES_SQL)
    timeline = format_timeline([(at, table, row) for at, table, row in rows], outcome)
    print_line("\n" + "\n".join(timeline))
    if outcome.exit_code is not None:  # The advice for that would be the exercise's answer.
        print_line(f"\nIt {describe_exit(outcome.exit_code)}.")
    elif outcome.mistakes:
        print_line("\n" + _format_findings(outcome, ""))


def _print_report(outcomes: Sequence[Outcome]) -> None:
    text = StringIO()
    report.print_table(
        outcomes, Console(file=text, width=REPORT_WIDTH, soft_wrap=True, highlight=False, force_jupyter=False)
    )
    for outcome in outcomes:
        text.write(f"\nWhen {outcome.what}:\n{_format_findings(outcome, '  ')}\n")
    print_line("\n" + text.getvalue().rstrip())


def _format_findings(outcome: Outcome, indent: str) -> str:
    """Leave out the example code, because writing the fix is the learner's exercise."""
    return report.wrap(describe_findings(outcome, suggests_options=False), REPORT_WIDTH, indent)

"""Lesson 16's scenario: a pizzeria's programs run on a cluster, and the learner is on call for five incidents."""

from __future__ import annotations

import json
import os
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from random import Random
from typing import Any

from aurora_lab.common.timeouts import load_factor, wait_until
from aurora_lab.course.display.output import print_line
from aurora_lab.course.scenarios.base import Scenario
from aurora_lab.course.scenarios.pizzeria_incidents import INCIDENTS, ProgramFactory, find_incident_error
from aurora_lab.course.scenarios.pizzeria_programs import Program, running_programs, stop_programs
from aurora_lab.course.scenarios.pizzeria_schema import (
    CREATE_INDEX_SQL,
    CREATE_USERS_SQL,
    IDLE_TRANSACTION_PROGRAMS,
    LOOKUP_COLUMNS,
    MIGRATION_PROGRAM,
    PROGRAM_USERS,
    RECREATE_TABLES_SQL,
    RESET_USER_SETTINGS_SQL,
    TILLS,
)
from aurora_lab.course.scenarios.pizzeria_workloads import CheckoutWork, ScooterTrackingWork, dry_run_work
from aurora_lab.course.scenarios.waiting import wait_while

CALL_DELAY_SECONDS = 8.0
"""How long an incident runs before the learner is told about it ("The phone rings"), so that the load plot has data.

Performance Insights takes one sample a second.
"""
READY_SECONDS = 15.0
DEPLOYED_CALLS = 3
"""How many times each program must have run its new version before `deploy` returns."""
NIGHT_SECONDS = 10.0
COMPLAINT_SECONDS = 1.0
"""How long a disconnected program needs to reconnect and record its complaint."""
MAX_TABLE_CHARS = 90
"""The maximum width of a printed table, because JupyterLab wraps longer lines."""
TERMINATE_SESSIONS_SQL = """select pg_terminate_backend(pid, 5000) from pg_stat_activity
  where application_name = any(%s) and pid <> pg_backend_pid()"""
IDLE_IN_TRANSACTION_SQL = """select exists (select from pg_stat_activity
  where application_name = %s and state = 'idle in transaction')"""


class PizzeriaScenario(Scenario):
    """A pizzeria whose programs keep running while the learner repairs the database."""

    _started: tuple[Callable[[], list[Program]], list[Program]] | None = None
    """A function that starts the current incident again, and the incident's programs."""
    _earlier_process_ids: tuple[tuple[int, Program], ...] = ()

    def set_up(self) -> None:
        """Create the tables, and start the programs. They run in the background until `tear_down`."""
        self._start_programs(0, 0, {})
        print_line(f"The pizzeria is open: {TILLS} tills are selling.")

    def start_incident(self, number: int, seed: int, **functions: Callable[..., Any]) -> None:
        """Start an incident, with fresh tables and connections. The same seed produces the same incident.

        Two incidents need a function from the notebook: `till=sell` or `scooters=save`.
        """
        if problem := find_incident_error(number, functions):
            print_line(problem)
            return
        self._start_programs(number, seed, functions)
        time.sleep(CALL_DELAY_SECONDS)
        print_line(f'The phone rings:\n"{INCIDENTS[number].call}"')

    def start_unattended_incident(self, seed: int) -> None:
        """Repeat incident 2 unattended: a program leaves its transaction open, and nobody terminates it.

        The settings of the programs' database users are kept.
        """
        blocker = next(
            program
            for program in self._start_programs(2, seed, {}, keep_settings=True)
            if not program.reconnects
        )
        print_line(f"{blocker.program} has left its transaction open, and all the tills are blocked.")
        started_at = time.monotonic()
        ended = wait_until(lambda: not blocker.is_alive(), NIGHT_SECONDS, 0.05)
        blocked_seconds = time.monotonic() - started_at
        time.sleep(COMPLAINT_SECONDS * load_factor())
        self.cluster.query("update incidents set ended_by = %s", blocker.error)
        if ended:
            print_line(
                f"After {blocked_seconds:.0f} seconds, the tills are selling again. PostgreSQL reports:"
            )
            print_line(blocker.error)
        else:
            print_line(f"After {blocked_seconds:.0f} seconds, the tills are still waiting. The phone rings.")

    def deploy(self, **functions: Callable[..., Any]) -> None:
        """Replace a running program's function: `till=sell` or `scooters=save`. The program keeps its connections."""
        import psycopg  # noqa: PLC0415 - keeps `from aurora_lab import lab` fast

        for name, function in functions.items():
            programs = [program for program in running_programs(self.cluster.name) if program.program == name]
            workloads = [
                program.work
                for program in programs
                if isinstance(program.work, (CheckoutWork, ScooterTrackingWork))
            ]
            if not workloads:
                print_line(
                    f"No running program named {name} accepts a new version. Start the incident first."
                )
                continue
            try:
                with psycopg.connect(host=self._host, autocommit=True) as session:
                    dry_run_work(type(workloads[0])(function, Random(0)), session)
            except Exception as error:  # the learner's function may raise anything
                print_line(f"{name}: the old version keeps running, because the new one fails.")
                print_line(f"{type(error).__name__}: {error}")
                continue
            for workload in workloads:
                workload.function = function
            self._wait_until_deployed(name, programs)

    def print_query(self, query: str) -> None:
        """Run a query on the writer, and print the result as a table."""
        import psycopg  # noqa: PLC0415

        with psycopg.connect(host=self._host, autocommit=True) as session:
            cursor = session.execute(query.encode())
            names = [column.name for column in cursor.description or ()]
            rows = [
                ["" if value is None else " ".join(str(value).split()) for value in row] for row in cursor
            ]
        widths = [max(map(len, column)) for column in zip(names, *rows, strict=True)]
        for row in (names, ["-" * width for width in widths], *rows):
            line = "  ".join(text.ljust(width) for text, width in zip(row, widths, strict=True))
            print_line(line[:MAX_TABLE_CHARS].rstrip())

    def tear_down(self) -> None:
        """Stop the programs, and delete the cluster with its instances."""
        self._stop_programs()
        self.cluster.delete()

    def _describe_clients(self) -> Any:
        return self._started or ()

    def _before_rollback(self) -> None:
        for program in running_programs(self.cluster.name):
            program.stop_event.set()  # The rollback ends their sessions.

    def _after_rollback(self, clients: Any) -> None:
        if not clients:
            return
        start_again, old_programs = clients
        successors = dict(zip(old_programs, start_again(), strict=True))
        time.sleep(CALL_DELAY_SECONDS)
        earlier = [
            *self._earlier_process_ids,
            *((pid, old) for old in old_programs for pid in old.process_ids),
        ]
        self._earlier_process_ids = tuple((pid, successors[old]) for pid, old in earlier if old in successors)

    def _new_process_ids(self) -> dict[int, int]:
        return {
            pid: program.process_ids[-1]
            for pid, program in self._earlier_process_ids
            if program.process_ids and program.is_alive()
        }

    @property
    def _host(self) -> str:
        return str(self.cluster.describe()["Endpoint"])

    def _start_programs(
        self, number: int, seed: int, functions: dict[str, Callable[..., Any]], *, keep_settings: bool = False
    ) -> list[Program]:
        self.cluster.wait_until_available()
        self._stop_programs()
        factory = ProgramFactory(self._host, number, seed, functions)
        instances = self.cluster.instances()
        unmonitored = [name for name, item in instances.items() if not item.get("PerformanceInsightsEnabled")]
        for name in unmonitored:
            self.cluster.rds.modify_db_instance(
                DBInstanceIdentifier=name, EnablePerformanceInsights=True, ApplyImmediately=True
            )
        if unmonitored:
            self.cluster.wait_until_available()
        self._recreate_schema(factory, keep_settings=keep_settings)
        self.cluster.query(
            "insert into incidents (number, seed, instances) values (%s, %s, %s)",
            number,
            seed,
            json.dumps({name: item["DBInstanceClass"] for name, item in instances.items()}),
        )
        programs = factory.build_programs()
        self._started = partial(self._start_programs, number, seed, functions, keep_settings=True), programs
        for program in programs:
            program.start()
            if number and program.program in (*IDLE_TRANSACTION_PROGRAMS, "accountant"):
                self._wait_for_open_transaction(program)
        return programs

    def _recreate_schema(self, factory: ProgramFactory, *, keep_settings: bool) -> None:
        """Create the users and fresh tables. In incident 1, omit the index on the culprit's lookup column."""
        import psycopg  # noqa: PLC0415

        with psycopg.connect(host=self._host) as session:
            session.execute("select set_config('lab.password', %s, true)", [os.environ["PGPASSWORD"]])
            session.execute(CREATE_USERS_SQL.encode())
            if not keep_settings:
                session.execute(RESET_USER_SETTINGS_SQL.encode())
            session.execute(RECREATE_TABLES_SQL.encode())
            for name, column in LOOKUP_COLUMNS.items():
                if factory.number != 1 or name != factory.culprit:
                    session.execute(CREATE_INDEX_SQL.format(column=column).encode())
        self.cluster.query("vacuum analyze orders")

    def _stop_programs(self) -> None:
        def terminate_sessions() -> None:
            # A deleted cluster has no sessions.
            with suppress(self.cluster.rds.exceptions.DBClusterNotFoundFault):
                self.cluster.query(TERMINATE_SESSIONS_SQL, [*PROGRAM_USERS, MIGRATION_PROGRAM])

        stop_programs(running_programs(self.cluster.name), terminate_sessions)

    def _wait_for_open_transaction(self, program: Program) -> None:
        """Wait until a program has opened its transaction, or has already lost it to a short timeout."""

        def pending_reason() -> str:
            has_begun = (
                self.cluster.query(IDLE_IN_TRANSACTION_SQL, program.program) == [(True,)]
                or not program.is_alive()
            )
            return (
                ""
                if has_begun
                else f"The program {program.program} hasn't opened its transaction yet. {program.error}".strip()
            )

        wait_while(pending_reason, READY_SECONDS, then="Run this cell again.")

    def _wait_until_deployed(self, name: str, programs: list[Program]) -> None:
        before = {program: (program.calls, program.error) for program in programs}

        def new_error() -> str:
            return next(
                (program.error for program, (_, error) in before.items() if program.error != error), ""
            )

        def calls_remaining() -> int:
            return sum(
                max(0, calls + DEPLOYED_CALLS - program.calls) for program, (calls, _) in before.items()
            )

        wait_until(lambda: new_error() or not calls_remaining(), READY_SECONDS, 0.05, calls_remaining)
        if calls_remaining():
            print_line(f"{name}: the new version isn't working. {new_error()}")
        else:
            print_line(f"{name}: the new version is in use.")

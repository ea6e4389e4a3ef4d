"""Lesson 16's scenario: a pizzeria's programs run on a cluster, and the learner is on call for its incidents."""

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
from aurora_lab.course.scenarios.pizzeria_incidents import (
    INCIDENTS,
    PLAN_FLIP,
    SLOT_LEAK,
    ProgramFactory,
    find_incident_error,
)
from aurora_lab.course.scenarios.pizzeria_programs import Program, running_programs, stop_programs
from aurora_lab.course.scenarios.pizzeria_schema import (
    ABANDONED_SLOT,
    CONSUME_TRANSACTION_IDS_SQL,
    CREATE_INDEX_SQL,
    CREATE_PUBLICATION_SQL,
    CREATE_SLOT_SQL,
    CREATE_USERS_SQL,
    DATABASE_AGES_SQL,
    DISTORT_STATISTICS_SQL,
    IDLE_TRANSACTION_PROGRAMS,
    LIVE_SLOT,
    LOOKUP_COLUMNS,
    MIGRATION_PROGRAM,
    PROGRAM_USERS,
    RECREATE_TABLES_SQL,
    RESET_USER_SETTINGS_SQL,
    TILLS,
)
from aurora_lab.course.scenarios.pizzeria_workloads import CheckoutWork, ScooterTrackingWork, dry_run_work
from aurora_lab.course.scenarios.waiting import wait_while
from aurora_lab.testing.cluster import create_parameter_group

CALL_DELAY_SECONDS = 8.0
"""How long an incident runs before the learner is told about it ("The phone rings"), so that the load plot has data.

Performance Insights takes one sample a second.
"""
RESUME_SECONDS = 1.0
"""How long the reconnected programs need to reproduce their incident after a rollback."""
READY_SECONDS = 15.0
DEPLOYED_CALLS = 3
"""How many times each program must have run its new version before `deploy` returns."""
NIGHT_SECONDS = 10.0
COMPLAINT_SECONDS = 1.0
"""How long a disconnected program needs to reconnect and record its complaint."""
# What piles up behind the abandoned slot.
AGED_TRANSACTIONS = 100_000
RETAINED_WAL_MB = 20

LOGICAL_PARAMETERS = {
    "rds.logical_replication": "1",
    # Autovacuum starts on every database at an age of 200 million, which would take half an hour to reach. Aurora's
    # lower limit of 100 million applies only to plain numbers.
    "autovacuum_freeze_max_age": f"LEAST({{DBInstanceClassMemory/1}},{AGED_TRANSACTIONS})",
    "vacuum_freeze_min_age": "0",
}
AUTOVACUUM_STALL_SECONDS = 20.0
PAGER = "on-call"
"""The name of the SNS topic, and of the SQS queue that stands in for a phone."""
LOGICAL_GROUP = "pizza-logical"
ALARM = "slot-lag"
SUBSCRIPTION = "pizza-events"
TERMINATE_SESSIONS_SQL = """select pg_terminate_backend(pid, 5000) from pg_stat_activity
  where application_name = any(%s) and pid <> pg_backend_pid()"""
SHORT_TIMEOUTS_SQL = """select 1 from pg_db_role_setting
  where setrole = to_regrole(%s) and setconfig::text ~ 'transaction(_session)?_timeout='
  union all select 1 from pg_settings where name ~ 'transaction(_session)?_timeout$' and setting ~ '^[1-9].{0,4}$'"""
"""Finds a transaction timeout for this user, or one of less than 100,000 ms for all users."""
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
        if not self.cluster.query(SHORT_TIMEOUTS_SQL, blocker.program):
            self.cluster.query("update incidents set ended_by = ''")
            print_line(f"No short timeout is set for {blocker.program}, so nothing ends it. The phone rings.")
            return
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

    def create_pager(self) -> tuple[str, str]:
        """Create an SNS topic with an SQS queue as its subscriber. Return the topic's ARN and the queue's URL."""
        sns = self.cluster.client("sns")
        sqs = self.cluster.client("sqs")
        topic = sns.create_topic(Name=PAGER)["TopicArn"]
        queue = sqs.create_queue(QueueName=PAGER)["QueueUrl"]
        queue_arn = sqs.get_queue_attributes(QueueUrl=queue, AttributeNames=["QueueArn"])["Attributes"][
            "QueueArn"
        ]
        sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=queue_arn)
        return topic, queue

    def fail_over(self) -> None:
        """Stop the programs, and fail over to a reader. Add one if there is none."""
        self._stop_programs()
        cluster = self.cluster
        if not cluster.readers():
            cluster.add_instance(f"{cluster.name}-2")
        cluster.fail_over(next(iter(cluster.readers())))
        print_line(f"The writer is now {cluster.writer()}.")

    def wait_for_autovacuum(self) -> None:
        """Wait while autovacuum freezes the old databases, unless the abandoned slot still holds it back."""

        def count_old() -> int:
            return sum(age >= AGED_TRANSACTIONS for _, age in self._rows(DATABASE_AGES_SQL))

        if not self._rows("select 1 from pg_replication_slots where slot_name = %s", ABANDONED_SLOT):
            print_line("Waiting for autovacuum.")
            wait_until(lambda: not count_old(), AUTOVACUUM_STALL_SECONDS, 0.5, count_old)

    def wait_for_alarm(self) -> None:
        """Wait up to three lab minutes for the alarm to go off, and print its state."""
        cloudwatch = self.cluster.cloudwatch

        def state() -> str:
            alarms = cloudwatch.describe_alarms(AlarmNames=[ALARM])["MetricAlarms"]
            return str(alarms[0]["StateValue"]) if alarms else "missing"

        wait_until(
            lambda: state() in ("ALARM", "missing"), 3 * max(1.0, self.cluster.lab_minute_seconds), 0.2
        )
        print_line(f"The alarm {ALARM} is {state()}.")

    def deploy(self, **functions: Callable[..., Any]) -> None:
        """Replace a running program's function: `till=sell` or `scooters=save`. The program keeps its connections."""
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
                with self._connect() as session:
                    dry_run_work(type(workloads[0])(function, Random(0)), session)
            except Exception as error:  # the learner's function may raise anything
                print_line(f"{name}: the old version keeps running, because the new one fails.")
                print_line(f"{type(error).__name__}: {error}")
                continue
            for workload in workloads:
                workload.function = function
            self._wait_until_deployed(name, programs)

    def tear_down(self) -> None:
        """Stop the programs, and delete the cluster with its instances, and what the optional sections have created."""
        self._stop_programs()
        self.cluster.delete()
        rds = self.cluster.rds
        for subscription in rds.describe_event_subscriptions()["EventSubscriptionsList"]:
            is_pagers = subscription["SnsTopicArn"].endswith(f":{PAGER}")
            if is_pagers and subscription["CustSubscriptionId"].startswith(SUBSCRIPTION):
                rds.delete_event_subscription(SubscriptionName=subscription["CustSubscriptionId"])
        if self._has_logical_group():
            rds.delete_db_cluster_parameter_group(DBClusterParameterGroupName=LOGICAL_GROUP)
            self.cluster.cloudwatch.delete_alarms(AlarmNames=[ALARM])
            topic, queue = self.create_pager()
            self.cluster.client("sns").delete_topic(TopicArn=topic)
            self.cluster.client("sqs").delete_queue(QueueUrl=queue)

    _workload_tables = ("orders", "stock", "takings", "positions", "complaints", "queues", "incidents")
    _has_independent_clients = True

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
        wait_until(lambda: all(program.process_ids for program in successors.values()), READY_SECONDS, 0.05)
        time.sleep(RESUME_SECONDS)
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

    def _start_programs(
        self, number: int, seed: int, functions: dict[str, Callable[..., Any]], *, keep_settings: bool = False
    ) -> list[Program]:
        self.cluster.wait_until_available()
        self._stop_programs()
        if number == SLOT_LEAK:
            self._enable_logical_replication()
        elif (first := f"{self.cluster.name}-1") in self.cluster.readers():
            self.cluster.fail_over(first)  # The lesson's cells plot this instance's load.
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
        with self._connect(autocommit=False) as session:
            session.execute("select set_config('lab.password', %s, true)", [os.environ["PGPASSWORD"]])
            session.execute(CREATE_USERS_SQL.encode())
            if not keep_settings:
                session.execute(RESET_USER_SETTINGS_SQL.encode())
            session.execute(RECREATE_TABLES_SQL.encode())
            for name, column in LOOKUP_COLUMNS.items():
                if factory.number != 1 or name != factory.culprit:
                    session.execute(CREATE_INDEX_SQL.format(column=column).encode())
        self.cluster.query("vacuum analyze orders")
        self.cluster.query(
            "select pg_drop_replication_slot(slot_name) from pg_replication_slots where plugin is not null"
        )
        if factory.number == PLAN_FLIP:
            self.cluster.query(DISTORT_STATISTICS_SQL.format(column=LOOKUP_COLUMNS[factory.culprit]))
            self.cluster.query("create extension if not exists pg_stat_statements")
        if factory.number == SLOT_LEAK:
            self._abandon_slot()

    def _has_logical_group(self) -> bool:
        groups = self.cluster.rds.describe_db_cluster_parameter_groups()["DBClusterParameterGroups"]
        return any(group["DBClusterParameterGroupName"] == LOGICAL_GROUP for group in groups)

    def _enable_logical_replication(self) -> None:
        """Also reboot if it is enabled already, so that each attempt at an event subscription gets an event."""
        cluster = self.cluster
        if not self._has_logical_group():
            create_parameter_group(cluster.rds, LOGICAL_GROUP, LOGICAL_PARAMETERS)
        cluster.rds.modify_db_cluster(
            DBClusterIdentifier=cluster.name, DBClusterParameterGroupName=LOGICAL_GROUP
        )
        cluster.rds.reboot_db_instance(DBInstanceIdentifier=cluster.writer())
        cluster.wait_until_available()

    def _abandon_slot(self) -> None:
        """Let WAL and transactions pile up behind one slot. The other is created last, as if it had kept up."""
        query = self.cluster.query
        query(CREATE_PUBLICATION_SQL)
        query(CREATE_SLOT_SQL, ABANDONED_SLOT)
        query(CONSUME_TRANSACTION_IDS_SQL.format(count=AGED_TRANSACTIONS))
        query(
            "select count(pg_logical_emit_message(true, 'sales', repeat('x', 1000000))) "
            f"from generate_series(1, {RETAINED_WAL_MB})"
        )
        query(CREATE_SLOT_SQL, LIVE_SLOT)

        def has_caught_up() -> bool:
            # A new slot starts with the oldest slot's `catalog_xmin`, which advances when it reads a checkpoint.
            query("checkpoint")
            query("select pg_replication_slot_advance(%s, pg_current_wal_lsn())", LIVE_SLOT)
            is_young = (
                "select slot_name from pg_replication_slots where slot_name = %s and age(catalog_xmin) < %s"
            )
            return bool(query(is_young, LIVE_SLOT, AGED_TRANSACTIONS))

        wait_until(has_caught_up, 30.0, 0.1)

    def _stop_programs(self) -> None:
        def terminate_sessions() -> None:
            # A deleted cluster has no sessions.
            with suppress(self.cluster.rds.exceptions.DBClusterNotFoundFault):
                self.cluster.query(TERMINATE_SESSIONS_SQL, [*PROGRAM_USERS, MIGRATION_PROGRAM, LIVE_SLOT])

        stop_programs(running_programs(self.cluster.name), terminate_sessions)
        self._started = None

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

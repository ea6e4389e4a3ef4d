"""The pizzeria of a shift: its cluster in the learner's region, its tables and its client programs."""

import math
import re
import time
from collections.abc import Callable, Hashable, Iterable
from contextlib import suppress
from functools import partial
from itertools import chain, count, islice
from random import Random
from typing import Any

from aurora_lab.common.home import Home
from aurora_lab.common.timeouts import StallTimeout, wait_or_raise
from aurora_lab.course.scenarios import pizzeria_schema, pizzeria_workloads
from aurora_lab.course.scenarios.cluster import LabCluster
from aurora_lab.course.scenarios.pizzeria_incidents import READ_STOCK_SQL
from aurora_lab.course.scenarios.pizzeria_programs import Program
from aurora_lab.course.scenarios.waiting import cluster_filters, find_cluster
from aurora_lab.course.shift.clients import (
    Seller,
    SeparateConnectionQuery,
    ShopClient,
    build_menu_query,
    build_order_lookup,
)
from aurora_lab.emulator.client.client import RegionError
from aurora_lab.testing.cluster import DEFAULT_INSTANCE_CLASS, JsonRows, Login, ProgramCluster, create_cluster
from aurora_lab.testing.temporary_region import aws_client

CLUSTER = "pizzeria"
DATABASE = "pizza"
TABLETS = "tablets"
"""The program that reads from the reader, and sells through the writer."""
SELLERS = ("till", "till", *pizzeria_schema.LOOKUP_COLUMNS, TABLETS)
ACCOUNTANT = "accountant"
KITCHEN = "kitchen"
PROGRAMS = (*dict.fromkeys(SELLERS), *pizzeria_schema.IDLE_TRANSACTION_PROGRAMS, ACCOUNTANT, KITCHEN)
INSTANCE_COUNT = 2
"""A writer and a reader."""
DISHES = 60
RECOVERY_TIMEOUT_SECONDS = 30.0
"""The stall timeout while the cluster or its programs recover."""
SALES_WINDOW_SECONDS = 6.0
MIN_SERVED_FRACTION = 0.6
"""The share of its customers that a seller must serve to count as healthy.

A busy machine loses some customers, but an incident loses over half.
"""
SCAN_SAMPLES = 5
SLOW_SALE_SECONDS = 1.0
MIN_GUESTS = 200
MAX_GUESTS = 1000

EXTRA_SCHEMA_SQL = f"""
alter table orders add column program text default current_setting('application_name');
drop table if exists menu;
create table menu (dish int primary key, price int);
insert into menu select n, n from generate_series(1, {DISHES}) n;
grant select on menu to public"""
TERMINATE_PROGRAM_SQL = """select pg_terminate_backend(pid) from pg_stat_activity
  where application_name = %s and pid <> pg_backend_pid()"""
TERMINATE_IDLE_TRANSACTIONS_SQL = """select pg_terminate_backend(pid) from pg_stat_activity
  where state like 'idle in transaction%%' and application_name <> all(%s)"""
TRANSIENT_ERROR = re.compile(r"(?![0-9A-Z]{5} )|08|57")
"""Matches errors that a restart explains: those without a SQLSTATE, or in class 08 or 57."""
COUNT_CONNECTIONS_SQL = "select count(*) from pg_stat_activity where application_name = %s"

PARAMETERS = {"rds.logical_replication": "1", "autovacuum_naptime": "5"}
"""For the incidents with a replication slot and with a vacuum that prevents wraparound."""
SHIFT_TAG = {"Key": "made-by", "Value": "aurora-lab shift"}


class Shop:
    """Runs the pizzeria's workload on a cluster until closed. Any method may raise RegionError."""

    def __init__(self, cluster: ProgramCluster, seed: int) -> None:
        self.cluster = cluster
        self.sellers: list[Seller] = []
        self.bystanders: list[ShopClient] = []
        """Programs that keep a transaction open without blocking anyone."""
        self._seed = seed
        self._guests = 0
        """The number of guests in one order. Each sale runs one lookup per guest, so this sets its cost."""
        self._tablets: SeparateConnectionQuery | None = None

    def open(self) -> None:
        """Create the tables, and start the programs."""
        with self.cluster.connect(autocommit=False) as owner:
            owner.execute("select set_config('lab.password', %s, true)", [self.cluster.login.password])
            role = "do $$ begin if to_regrole('{0}') is null then create role {0}; end if; end $$"
            owner.execute(role.format(TABLETS).encode())
            owner.execute(pizzeria_schema.CREATE_USERS_SQL.encode())
            owner.execute(pizzeria_schema.RECREATE_TABLES_SQL.encode())
            owner.execute(EXTRA_SCHEMA_SQL.encode())
            for column in pizzeria_schema.LOOKUP_COLUMNS.values():
                owner.execute(pizzeria_schema.CREATE_INDEX_SQL.format(column=column).encode())
            owner.execute(t"alter role {TABLETS:i} login password {self.cluster.login.password:l}")
            owner.execute(t"grant select, insert, update on all tables in schema public to {TABLETS:i}")
        self.admin_query("vacuum analyze")
        # Use enough guests that a seller falls behind if each lookup has to scan a whole table.
        self._guests = min(
            max(MIN_GUESTS, math.ceil(SLOW_SALE_SECONDS / self._measure_scan_seconds())), MAX_GUESTS
        )
        self._tablets = SeparateConnectionQuery(self._connect_to_reader, build_menu_query(self._guests))
        for name in pizzeria_schema.IDLE_TRANSACTION_PROGRAMS:
            self.bystanders.append(
                self.start_program(
                    ShopClient(
                        self.cluster.endpoint,
                        name,
                        pizzeria_workloads.build_idle_transaction_work(READ_STOCK_SQL),
                    )
                )
            )
        for number, name in enumerate(SELLERS):
            seller = Seller(
                self.cluster.endpoint, name, self._pre_sale_query(name), Random(f"{number} {self._seed}")
            )
            self.sellers.append(seller)
        for seller in self.sellers:
            seller.started_at = time.monotonic()
            seller.start()

    def close(self) -> None:
        """Stop the programs."""
        for client in self.clients():
            client.stop_event.set()
        if not self.outage_reason():
            for name in {client.program for client in self.clients()}:
                self.terminate_sessions(name)
        for client in self.clients():
            client.join(RECOVERY_TIMEOUT_SECONDS)
        if self._tablets:
            self._tablets.close()

    def clients(self) -> Iterable[ShopClient]:
        return chain(self.sellers, self.bystanders)

    def sellers_named(self, program: str) -> list[Seller]:
        return [seller for seller in self.sellers if seller.program == program]

    def writer_id(self) -> str:
        return self.cluster.writer_and_readers()[0]

    def reader_id(self) -> str:
        """Return the reader that the tablets use, or else the first reader."""
        readers = self.cluster.writer_and_readers()[1]
        return next(
            (
                instance
                for instance in readers
                if self.admin_query(COUNT_CONNECTIONS_SQL, TABLETS, instance=instance) != [[0]]
            ),
            readers[0],
        )

    def instance_endpoint(self, instance: str) -> str:
        return next(
            str(item["endpoint"]) for item in self.cluster.status()["instances"] if item["id"] == instance
        )

    def admin_query(self, sql: str, *values: Any, instance: str = "") -> JsonRows:
        """Run a statement as the administrator, who can always connect, on `instance` or else on the writer."""
        timeout = StallTimeout(RECOVERY_TIMEOUT_SECONDS)
        while True:
            # A missing cluster raises LookupError, which isn't retried.
            try:
                return self.cluster.execute_as_admin(instance or self.writer_id(), sql, *values)
            except (RegionError, StopIteration) as error:
                if not TRANSIENT_ERROR.match(str(error)) or timeout.expired(str(error)):
                    raise
                time.sleep(0.1)

    def start_program(self, program: Program) -> Any:
        """Start a program, and wait until it's connected and has sent something."""
        program.start()
        has_queried_sql = (
            "select exists (select from pg_stat_activity where application_name = %s and query <> '')"
        )
        instance = next(
            (name for name in self.instance_classes() if self.instance_endpoint(name) == program.host), ""
        )
        try:
            self.wait_until(
                lambda: self.admin_query(has_queried_sql, program.program, instance=instance) == [[True]],
                f"{program.program} has sent a query",
            )
        except TimeoutError:
            self.stop_program(program)
            raise
        return program

    def stop_program(self, program: Program) -> None:
        """Stop a program, and terminate all sessions with its name."""
        program.stop_event.set()
        self.terminate_sessions(program.program)
        program.join(RECOVERY_TIMEOUT_SECONDS)

    def terminate_sessions(self, program: str) -> None:
        """Terminate a program's sessions on all instances."""
        for instance in self.instance_classes():
            self.admin_query(TERMINATE_PROGRAM_SQL, program, instance=instance)

    def instance_classes(self) -> dict[str, str]:
        """Return each instance's class, by identifier."""
        documents = self.cluster.rds.describe_db_instances(Filters=cluster_filters(self.cluster.name))[
            "DBInstances"
        ]
        return {item["DBInstanceIdentifier"]: item["DBInstanceClass"] for item in documents}

    def restore_cluster(self) -> bool:
        """Bring the cluster back to a healthy writer and reader. Return whether a learner's transaction was open.

        Such a transaction is terminated, because the next incident may need the same tables.
        """
        self.wait_until(
            lambda: self._cluster_status() in ("available", "stopped"), f"{CLUSTER} is available or stopped"
        )
        if self._cluster_status() == "stopped":
            self.cluster.rds.start_db_cluster(DBClusterIdentifier=CLUSTER)
        # Let transitions finish first, because an instance that is being deleted would still be counted.
        self.wait_until(self._is_stable, f"{CLUSTER} and its instances are available")
        existing = self.instance_classes()
        free_names = (name for number in count(1) if (name := f"{CLUSTER}-{number}") not in existing)
        for name in islice(free_names, max(0, INSTANCE_COUNT - len(existing))):
            self.cluster.rds.create_db_instance(
                DBInstanceIdentifier=name,
                DBClusterIdentifier=CLUSTER,
                DBInstanceClass=DEFAULT_INSTANCE_CLASS,
                Engine="aurora-postgresql",
            )
        self.wait_until(self.cluster.is_healthy, f"{CLUSTER} is healthy")
        return bool(self.admin_query(TERMINATE_IDLE_TRANSACTIONS_SQL, [*PROGRAMS]))

    def _is_stable(self) -> bool:
        """Return whether the cluster and all its instances, if it has any, are available."""
        status = self.cluster.status()
        return {status["status"], *(item["status"] for item in status["instances"])} == {"available"}

    def outage_reason(self) -> str:
        """Return why sales have stopped for good, such as `the cluster pizzeria was deleted`, or "" if they haven't."""
        try:
            return f"the cluster {CLUSTER} was deleted" if self.is_deleted() else ""
        except RegionError, OSError:
            return "the region was stopped"

    def is_deleted(self) -> bool:
        """Return whether the cluster is gone, or about to be."""
        try:
            return self._cluster_status() == "deleting"
        except LookupError:
            return True

    def _cluster_status(self) -> str:
        """Return the cluster's status. Raise LookupError if it is gone, and RegionError if the region is down."""
        return str(self.cluster.status()["status"])

    def fail_over(self, program: str) -> None:
        """Fail over to the reader. Wait until the cluster is healthy and every program except `program` has
        reconnected.
        """
        target = self.reader_id()
        self.cluster.rds.failover_db_cluster(
            DBClusterIdentifier=self.cluster.name, TargetDBInstanceIdentifier=target
        )
        self.wait_until(
            lambda: self.writer_id() == target and self.cluster.is_healthy(), f"{target} is the writer"
        )
        recovered_at = time.monotonic()
        other_sellers = [client for client in self.sellers if client.program != program]
        self.wait_until(
            lambda: all(client.sale_times[-1:] > [recovered_at] for client in other_sellers),
            "the other programs are selling again",
        )
        for client in self.bystanders:
            self.wait_until(
                partial(self._ensure_on_writer, client.program), f"{client.program} has reconnected"
            )

    def _ensure_on_writer(self, program: str) -> bool:
        """Return whether a program is on the writer. If stale DNS sent it to a reader, disconnect it there."""
        if self.admin_query(COUNT_CONNECTIONS_SQL, program) != [[0]]:
            return True
        for reader in self.cluster.writer_and_readers()[1]:
            self.admin_query(TERMINATE_PROGRAM_SQL, program, instance=reader)
        return False

    def is_selling(self) -> bool:
        """Return whether every seller has served most of its recent customers."""
        now = time.monotonic()
        since = now - SALES_WINDOW_SECONDS
        return all(
            sum(sold_at > since for sold_at in seller.sale_times)
            >= MIN_SERVED_FRACTION * (seller.customers_arrived(now) - seller.customers_arrived(since))
            for seller in self.sellers
        )

    def wait_until(self, condition: Callable[[], bool], description: str) -> None:
        """Wait for a condition, tolerating the errors of a failover. Raises TimeoutError."""

        def is_met() -> bool:
            try:
                return condition()
            except RegionError, StopIteration:
                return False

        wait_or_raise(is_met, description, RECOVERY_TIMEOUT_SECONDS, 0.1, self._recovery_progress)

    def _recovery_progress(self) -> Hashable:
        """Return a value that changes during recovery: the number of active sellers, and the instances' states."""
        since = time.monotonic() - SALES_WINDOW_SECONDS
        selling = sum(seller.sale_times[-1:] > [since] for seller in self.sellers)
        try:
            instances = self.cluster.status()["instances"]
        except RegionError, LookupError:
            instances = []
        return selling, *((item["id"], item["role"], item["status"], item["server"]) for item in instances)

    def _measure_scan_seconds(self) -> float:
        """Return the best time that this machine takes to scan the orders table."""
        durations = []
        with self.cluster.connect() as owner:
            for _ in range(SCAN_SAMPLES):
                started_at = time.monotonic()
                owner.execute("select count(*) from orders where price = 7")
                durations.append(time.monotonic() - started_at)
        return min(durations)

    def _pre_sale_query(self, program: str) -> Callable[[Any], object]:
        if program in pizzeria_schema.LOOKUP_COLUMNS:
            rng = Random(f"{program} {self._seed}")
            return build_order_lookup(pizzeria_schema.LOOKUP_COLUMNS[program], self._guests, rng)
        if program == TABLETS and self._tablets:
            return self._tablets
        return build_menu_query(self._guests)

    def _connect_to_reader(self) -> Any:
        login = {"user": TABLETS, "application_name": TABLETS}
        return self.cluster.connect(self.cluster.reader_endpoint, **login)


def recreate_cluster(home: Home) -> ProgramCluster:
    """Create a cluster with a writer and a reader, replacing the last shift's.

    Raise RegionError if a cluster with that name exists and wasn't created by a shift.
    """
    rds = aws_client(home)
    existing = find_cluster(rds, CLUSTER)
    if existing and SHIFT_TAG not in existing["TagList"]:
        raise RegionError(
            f"There's a cluster {CLUSTER} that isn't from a shift. Delete it first, or choose another region "
            "with --home."
        )
    if existing and existing["Status"] == "stopped":  # a stopped cluster can't be deleted
        rds.start_db_cluster(DBClusterIdentifier=CLUSTER)
        old = ProgramCluster(home, CLUSTER, Login("", ""))
        wait_or_raise(lambda: old.status()["status"] == "available", f"the old {CLUSTER} is available")
    LabCluster(CLUSTER, None, lambda: 0.5).delete()
    with suppress(rds.exceptions.DBParameterGroupNotFoundFault):
        rds.delete_db_cluster_parameter_group(DBClusterParameterGroupName=CLUSTER)
    cluster = create_cluster(home, CLUSTER, 1, database=DATABASE, parameters=PARAMETERS, tags=[SHIFT_TAG])
    writer, readers = cluster.writer_and_readers()
    for name in (writer, *readers):
        rds.modify_db_instance(
            DBInstanceIdentifier=name, EnablePerformanceInsights=True, ApplyImmediately=True
        )
    cluster.wait_until_healthy()
    return cluster

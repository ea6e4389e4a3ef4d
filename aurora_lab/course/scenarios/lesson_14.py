"""Lesson 14's scenario: shows how clients keep and lose their connections.

A shop sells through a pool during a failover, twenty clients share an RDS proxy's connections, and a program
reconnects after its token or password has changed.
"""

import logging
import time
from collections import Counter
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from threading import Barrier, BoundedSemaphore, BrokenBarrierError
from typing import Any

import psycopg

from aurora_lab.course.display.output import print_line
from aurora_lab.course.scenarios.attempts import summarize_error
from aurora_lab.course.scenarios.base import Scenario
from aurora_lab.course.scenarios.trials import NumberedCall
from aurora_lab.course.scenarios.waiting import PERMANENT_CONNECT_ERROR, wait_while

# The number of customers in a rush, and how many of them order concurrently.
CUSTOMERS = 42
CONCURRENT_CUSTOMERS = 7

CUSTOMERS_AFTER_FAILOVER = 4
"""Fewer than the pool's size, because each of these customers makes the pool replace a connection."""
PAUSE_SECONDS = 0.1
POOL_BACKOFF_SECONDS = 5.0
"""Long enough for the pool to retry. It doubles its backoff after each refused connection."""
# The workload that compares direct connections with the proxy.
CLIENTS = 20
WRITES_PER_CLIENT = 10
THINK_SECONDS = 0.05

MAX_CONCURRENT_WRITERS = 4
"""Enforced with a semaphore, because on a slow machine the think time alone wouldn't limit concurrency."""
PROXY_SECONDS = 30.0
CREATE_OPENED_FUNCTION_SQL = """create or replace function opened() returns timestamptz language sql as
  'select backend_start from pg_stat_activity where pid = pg_backend_pid()'"""
CREATE_TABLES_SQL = (
    """create table if not exists orders (number int primary key, at timestamptz default clock_timestamp(),
  taken_by text default aurora_db_instance_identifier(), program text default current_setting('application_name'))""",
    """create table if not exists rushes (
  name text, first int, last int, moved_to text, at timestamptz default clock_timestamp())""",
    """create table if not exists visits (
  name text, client int, host text, backend int default pg_backend_pid(),
  zone text default current_setting('TimeZone'), at timestamptz default clock_timestamp())""",
    """create table if not exists logins (name text, part int, by text default session_user,
  opened timestamptz default opened(), at timestamptz default clock_timestamp())""",
)
CREATE_CONNECTION_COUNTS_SQL = """create table if not exists connection_counts (
  direct int, proxied int, alive int, at timestamptz default clock_timestamp())"""


class FlowerShopScenario(Scenario):
    """A flower shop whose programs hold long-lived connections to a cluster."""

    def set_up(self) -> None:
        """Create the shop's tables, unless they exist."""
        for statement in (CREATE_OPENED_FUNCTION_SQL, *CREATE_TABLES_SQL):
            self.cluster.query(statement)

    def run_rush(self, sell: Callable[[int], object], name: str) -> None:
        """Send 42 customers, seven at a time. Each calls `sell(number)` once, and doesn't retry after an error."""
        self._send_customers(sell, name, CUSTOMERS)

    def fail_over_with_stale_dns(self, sell: Callable[[int], object], name: str) -> None:
        """Fail over while the client's DNS cache ignores the TTL. Once DNS is correct again, send a rush."""
        self.cluster.wait_until_available()
        _pool_errors.listen()
        old_writer = self.cluster.writer()
        new_writer = next((name for name in self.cluster.instances() if name != old_writer), old_writer)
        self.cluster.inject_fault("dns", self.cluster.name)
        try:
            self.cluster.rds.failover_db_cluster(
                DBClusterIdentifier=self.cluster.name, TargetDBInstanceIdentifier=new_writer
            )
            self._wait_for_available_status()
            self.cluster.rds.get_waiter("db_instance_available").wait(Filters=self.cluster.filters)
            print_line(
                f"{new_writer} is now the writer, but the client's DNS cache still points to {old_writer}."
            )
            self._send_customers(sell, f"{name}, right after the failover", CUSTOMERS_AFTER_FAILOVER)
        finally:
            self.cluster.inject_fault("dns", self.cluster.name, "undo")
        print_line("DNS is correct again. The next customers arrive in a few seconds.")
        time.sleep(POOL_BACKOFF_SECONDS)
        self._send_customers(sell, name, CUSTOMERS, new_writer)

    def query_each_connection(self, pool: Any, query: str) -> list[tuple[Any, ...]]:
        """Take all connections of a pool at once, run the query on each, and return one row per connection."""
        sessions = [pool.getconn() for _ in range(pool.get_stats()["pool_size"])]
        try:
            return [session.execute(query).fetchone() for session in sessions]
        finally:
            for session in sessions:
                pool.putconn(session)

    def wait_for_proxy(self) -> str:
        """Poll DescribeDBProxies until the proxy that is named after the cluster is available. Return its endpoint."""

        def describe_proxy() -> dict[str, str]:
            return dict(self.cluster.rds.describe_db_proxies(DBProxyName=self.cluster.name)["DBProxies"][0])

        def pending_reason() -> str:
            status = describe_proxy()["Status"]
            return "" if status == "available" else f"The proxy is still {status}."

        wait_while(pending_reason, PROXY_SECONDS, then="To wait longer: PROXY = clients.wait_for_proxy()")
        return describe_proxy()["Endpoint"]

    def run_clients(self, host: str, start: str | None, name: str) -> None:
        """Let 20 clients connect to a host, run `start` once, and then write ten rows each, with pauses.

        Print how many database connections they used.
        """
        all_connected = Barrier(CLIENTS)
        writer_slots = BoundedSemaphore(MAX_CONCURRENT_WRITERS)
        insert = "insert into visits (name, client, host) values (%s, %s, %s)"

        def run_client(number: int) -> None:
            try:
                with psycopg.connect(host=host, autocommit=True) as session:
                    if start and start.strip():
                        session.execute(start.encode())
                    all_connected.wait()
                    for _ in range(WRITES_PER_CLIENT):
                        with writer_slots:
                            session.execute(insert, [name, number, host])
                        time.sleep(THINK_SECONDS)
            except psycopg.Error:
                all_connected.abort()  # release the clients that are waiting at the barrier
                raise

        self.cluster.query("delete from visits where name = %s", name)
        with ThreadPoolExecutor(CLIENTS) as executor:
            futures = [executor.submit(run_client, number) for number in range(CLIENTS)]
        errors = Counter(
            summarize_error(error)
            for future in futures
            if (error := future.exception()) is not None and not isinstance(error, BrokenBarrierError)
        )
        if errors:
            print_line(
                f"{name}: all clients stopped, because some got an error.{_format_error_counts(errors)}"
            )
            return
        ((used,),) = self._rows("select count(distinct backend) from visits where name = %s", name)
        print_line(f"{name}: {CLIENTS} clients used {used} database connections.")

    def count_live_connections(self, sessions: Sequence[Any]) -> int:
        """Return how many of these connections still work, and record it for the check. Duplicates count once."""
        errors: Counter[str] = Counter()
        distinct = {id(session): session for session in sessions}.values()
        if any(session.closed and not session.broken for session in distinct):
            print_line(
                "Your code has already closed some of these connections. A `with` block does that when it ends."
            )
        hosts = [session.info.host for session in distinct if session.broken or not session.closed]
        for session in distinct:
            try:
                session.execute("select 1")
            except psycopg.Error as error:
                errors[summarize_error(error)] += 1
        alive = len(distinct) - errors.total()
        proxied = sum(".proxy-" in host for host in hosts)
        if errors:
            print_line(f"Lost {'proxy' if proxied else 'direct'} connections:{_format_error_counts(errors)}")
        self.cluster.query(CREATE_CONNECTION_COUNTS_SQL)
        self.cluster.query(
            "insert into connection_counts values (%s, %s, %s)", len(hosts) - proxied, proxied, alive
        )
        return alive

    def log_in_twice(self, login: Callable[[], Any], name: str, meanwhile: Callable[[], object]) -> int:
        """Connect twice, and call `meanwhile()` in between. `login()` returns a connection, or its parameters.

        Each connection is recorded in the table `logins`. Return how many of the two succeeded.
        """
        for attempt, ordinal in enumerate(("first", "second"), start=1):
            try:
                result = login()
                if not isinstance(result, dict | psycopg.Connection):
                    kind = type(result).__name__
                    print_line(
                        f"The function must return a connection or a dictionary, but it returned a {kind}."
                    )
                    return attempt - 1
                with psycopg.connect(**result) if isinstance(result, dict) else result as session:
                    session.execute("insert into logins (name, part) values (%s, %s)", [name, attempt])
                print_line(f"The {ordinal} connection works.")
            except psycopg.Error as error:
                print_line(
                    f"The {ordinal} connection was refused. {str(error).split('failed: ')[-1].strip()}"
                )
                return attempt - 1
            except Exception as error:
                print_line(f"`{login.__name__}()` raised an error. {type(error).__name__}: {error}")
                return attempt - 1
            if attempt == 1:
                meanwhile()
        return 2

    def tear_down(self) -> None:
        """Delete the proxy and its secret, if they exist, and the cluster with its instances."""
        if self._has_proxy():
            self.cluster.rds.delete_db_proxy(DBProxyName=self.cluster.name)
        secrets = self.cluster.client("secretsmanager")
        with suppress(secrets.exceptions.ResourceNotFoundException):
            secrets.delete_secret(SecretId=f"{self.cluster.name}-proxy", ForceDeleteWithoutRecovery=True)
        self.cluster.delete()

    def _has_proxy(self) -> bool:
        proxies = self.cluster.rds.describe_db_proxies()["DBProxies"]
        return any(item["DBProxyName"] == self.cluster.name for item in proxies)

    def _send_customers(
        self, sell: NumberedCall, name: str, customers: int, moved_to: str | None = None
    ) -> None:
        first = self._record_rush(name, customers, moved_to)
        errors: Counter[str] = Counter()
        _pool_errors.listen()
        with ThreadPoolExecutor(CONCURRENT_CUSTOMERS) as executor:
            for start in range(first, first + customers, CONCURRENT_CUSTOMERS):
                numbers = range(start, min(start + CONCURRENT_CUSTOMERS, first + customers))
                sales = [executor.submit(sell, number) for number in numbers]
                errors.update(
                    summarize_error(error) for sale in sales if (error := sale.exception()) is not None
                )
                if errors.total() == numbers.stop - first and _pool_errors.has_permanent_error():
                    # Each of the remaining customers would only wait for the pool's timeout.
                    errors["not sent, because retrying can't fix the pool's error"] = (
                        first + customers - numbers.stop
                    )
                    errors = +errors
                    break
                time.sleep(PAUSE_SECONDS)
        summary = (
            f"{errors.total()} of {customers} orders were lost."
            if errors
            else f"all {customers} orders were stored."
        )
        print_line(f"{name}: {summary}{_format_error_counts(errors)}")
        if _pool_errors.errors and any("get a connection" in error for error in errors):
            print_line(f"  The pool couldn't connect: {_pool_errors.errors[-1]}")

    def _record_rush(self, name: str, customers: int, moved_to: str | None) -> int:
        """Record a rush, and return the number of its first order."""
        query = """insert into rushes (name, first, last, moved_to)
          select %s, coalesce(max(last), 0) + 1, coalesce(max(last), 0) + %s, %s from rushes returning first"""
        # Use the writer's instance endpoint, because the cluster endpoint's DNS record may be stale.
        with self._connect(self._instance_host()) as session:
            ((first,),) = session.execute(query, [name, customers, moved_to]).fetchall()
        return int(first)


class _PoolErrorHandler(logging.Handler):
    """Collects a pool's connection errors from its log. The pool's callers only see a timeout."""

    def __init__(self) -> None:
        super().__init__(logging.WARNING)
        self.errors: list[str] = []

    def listen(self) -> None:
        """Start collecting errors, and stop the pool from printing one for each connection."""
        log = logging.getLogger("psycopg.pool")
        log.propagate = False
        if self not in log.handlers:
            log.addHandler(self)
        self.errors.clear()

    def has_permanent_error(self) -> bool:
        """Return whether the pool fails to connect because of its settings."""
        return any(
            PERMANENT_CONNECT_ERROR.search(error) or "invalid connection option" in error
            for error in self.errors
        )

    def emit(self, record: logging.LogRecord) -> None:
        causes = [arg for arg in record.args or () if isinstance(arg, Exception)]
        self.errors.extend(map(summarize_error, causes))


_pool_errors = _PoolErrorHandler()


def _format_error_counts(errors: Counter[str]) -> str:
    return "".join(f"\n  {count} × {error}" for error, count in errors.most_common())

"""What lesson 14 does to a cluster to see how its clients hold on to their connections.

A shop sells through a pool while the writer moves, twenty clients share what an RDS proxy has, and a program connects
again after its token or its password has changed.
"""

from __future__ import annotations

import json
import logging
import os
import time
from collections import Counter
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from threading import Barrier, BoundedSemaphore, BrokenBarrierError
from typing import Any

from aurora_lab.course.real_aws.cells import to_stdout
from aurora_lab.course.scenarios.incidents import WatchedCluster, short
from aurora_lab.course.waiting import wait_while

CUSTOMERS, AT_ONCE = 42, 7
"""The customers of a rush, and how many of them order at once."""
EARLY = 4
"""Customers right after a failover: fewer than the pool's connections, since each makes it replace one."""
PAUSE_SECONDS = 0.1
SECONDS_LATER = 5.0
"""The time after which a pool that was refused has tried again: it doubles its pause each time."""
CLIENTS, VISITS, THINKS = 20, 10, 0.05
"""The clients of a visit, how often each writes, and its pause in between, in seconds."""
BUSY = 4
"""How many of them may write at once. On a slow machine, their pauses alone wouldn't limit that."""
PROXY_SECONDS = 30.0
ROLE = "arn:aws:iam::123456789012:role/reads-the-secret"
"""On AWS a proxy needs one, to read its secret with."""
OPENED = """create or replace function opened() returns timestamptz language sql as
  'select backend_start from pg_stat_activity where pid = pg_backend_pid()'"""
TABLES = (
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


class ConnectedCluster(WatchedCluster):
    """A cluster with a shop on it, whose programs keep their connections."""

    def open_shop(self) -> None:
        """Create the shop's tables, unless they are there."""
        for statement in (OPENED, *TABLES):
            self.ask(statement)

    def rush(self, sell: Callable[[int], object], name: str) -> None:
        """Send 42 customers, seven at a time: each calls `sell(number)` once, and leaves if there is an error."""
        self._rush(sell, name, CUSTOMERS)

    def bad_day(self, sell: Callable[[int], object], name: str) -> None:
        """Fail over on a machine whose DNS cache ignores the TTL. Minutes later it's right, and a rush begins."""
        self.settle()
        _reasons.listen()
        old = self.writer()
        new = next((name for name in self.instances() if name != old), old)
        self._break("dns", self.name)
        try:
            self.rds.failover_db_cluster(DBClusterIdentifier=self.name, TargetDBInstanceIdentifier=new)
            self.rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier=self.name)
            self.rds.get_waiter("db_instance_available").wait(Filters=self._own)
            to_stdout(f"The writer is {new} now, but on this machine, DNS still says {old}.")
            self._rush(sell, f"{name}, right after the failover", EARLY)
        finally:
            self._break("dns", self.name, "undo")
        to_stdout("DNS is right again. The next rush begins in a few seconds.")
        time.sleep(SECONDS_LATER)
        self._rush(sell, name, CUSTOMERS, new)

    def each(self, pool: Any, query: str) -> list[tuple[Any, ...]]:
        """Borrow every connection of a pool at once, and ask each of them the same. Returns a row for each."""
        sessions = [pool.getconn() for _ in range(pool.get_stats()["pool_size"])]
        try:
            return [session.execute(query).fetchone() for session in sessions]
        finally:
            for session in sessions:
                pool.putconn(session)

    def proxy(self) -> str:
        """Put an RDS proxy in front of the cluster, with this shell's login in a secret. Returns its host name."""
        login = {"username": os.environ["PGUSER"], "password": os.environ["PGPASSWORD"]}
        found = [
            item for item in self.rds.describe_db_proxies()["DBProxies"] if item["DBProxyName"] == self.name
        ]
        if not found:
            secret = self._client("secretsmanager").create_secret(
                Name=f"{self.name}-login-{time.time_ns()}", SecretString=json.dumps(login)
            )
            groups = self.rds.describe_db_subnet_groups()["DBSubnetGroups"]
            self.rds.create_db_proxy(
                DBProxyName=self.name,
                EngineFamily="POSTGRESQL",
                Auth=[{"SecretArn": secret["ARN"], "IAMAuth": "DISABLED"}],
                RoleArn=ROLE,
                VpcSubnetIds=[item["SubnetIdentifier"] for item in groups[0]["Subnets"]],
            )
            self.rds.register_db_proxy_targets(DBProxyName=self.name, DBClusterIdentifiers=[self.name])

        def shown() -> dict[str, str]:
            return dict(self.rds.describe_db_proxies(DBProxyName=self.name)["DBProxies"][0])

        def still() -> str:
            status = shown()["Status"]
            return "" if status == "available" else f"The proxy is still {status}."

        wait_while(still, PROXY_SECONDS, then="Run this cell again.")
        return shown()["Endpoint"]

    def visit(self, host: str, start: str | None, name: str) -> None:
        """Let 20 clients connect to a host and run `start`, once; each then writes ten rows, with pauses.

        Says how many database connections that took.
        """
        import psycopg  # noqa: PLC0415

        together, writing = Barrier(CLIENTS), BoundedSemaphore(BUSY)
        insert = "insert into visits (name, client, host) values (%s, %s, %s)"

        def client(number: int) -> None:
            try:
                with psycopg.connect(host=host, autocommit=True) as session:
                    if start and start.strip():
                        session.execute(start.encode())
                    together.wait()
                    for _ in range(VISITS):
                        with writing:
                            session.execute(insert, [name, number, host])
                        time.sleep(THINKS)
            except psycopg.Error:
                together.abort()  # the others need not wait
                raise

        self.ask("delete from visits where name = %s", name)
        with ThreadPoolExecutor(CLIENTS) as crowd:
            done = [crowd.submit(client, number) for number in range(CLIENTS)]
        errors = Counter(
            short(error)
            for each in done
            if (error := each.exception()) is not None and not isinstance(error, BrokenBarrierError)
        )
        if errors:
            to_stdout(f"{name}: {_tally(errors)}")
            return
        rows = self.ask("select count(distinct backend) from visits where name = %s", name) or []
        to_stdout(f"{name}: {CLIENTS} clients used {rows[0][0]} database connections.")

    def alive(self, sessions: Sequence[Any]) -> int:
        """How many of these connections still answer. One that is there twice counts once."""
        import psycopg  # noqa: PLC0415

        errors: Counter[str] = Counter()
        different = {id(session): session for session in sessions}.values()
        if any(session.closed and not session.broken for session in different):
            to_stdout("Your program has closed some of them itself. A `with` block does that when it ends.")
        for session in different:
            try:
                session.execute("select 1")
            except psycopg.Error as error:
                errors[short(error)] += 1
        if errors:
            to_stdout(_tally(errors).strip())
        return len(different) - errors.total()

    def again(self, login: Callable[[], Any], name: str, meanwhile: Callable[[], object]) -> int:
        """Connect with what `login()` returns, and note it in `logins`; call `meanwhile()`; connect again.

        Returns how many of the two connections worked.
        """
        import psycopg  # noqa: PLC0415

        for part, called in enumerate(("first", "second"), start=1):
            try:
                found = login()
            except Exception as error:
                to_stdout(f"`{login.__name__}()` ended with an error. {type(error).__name__}: {error}")
                return part - 1
            if not isinstance(found, dict):
                to_stdout(f"The function must return a dictionary, and this is a {type(found).__name__}.")
                return part - 1
            try:
                with psycopg.connect(**found, autocommit=True) as session:
                    session.execute("insert into logins (name, part) values (%s, %s)", [name, part])
                to_stdout(f"The {called} connection works.")
            except psycopg.Error as error:
                to_stdout(f"The {called} connection was refused. {str(error).split('failed: ')[-1].strip()}")
                return part - 1
            if part == 1:
                meanwhile()
        return 2

    def close_shop(self) -> None:
        """Delete the proxy, if there is one, and the cluster with its instances."""
        for item in self.rds.describe_db_proxies()["DBProxies"]:
            if item["DBProxyName"] == self.name:
                self.rds.delete_db_proxy(DBProxyName=self.name)
        self.delete()

    def _rush(
        self, sell: Callable[[int], object], name: str, customers: int, moved_to: str | None = None
    ) -> None:
        # Not the cluster's name, which DNS may lead elsewhere.
        host = self.instances()[self.writer()]["Endpoint"]["Address"]
        first = self._note(host, name, customers, moved_to)
        errors: Counter[str] = Counter()
        _reasons.listen()
        with ThreadPoolExecutor(AT_ONCE) as tills:
            for start in range(first, first + customers, AT_ONCE):
                numbers = range(start, min(start + AT_ONCE, first + customers))
                sales = [tills.submit(sell, number) for number in numbers]
                errors.update(short(error) for sale in sales if (error := sale.exception()) is not None)
                time.sleep(PAUSE_SECONDS)
        lost = (
            f"{errors.total()} of {customers} orders were lost."
            if errors
            else f"all {customers} orders are in."
        )
        to_stdout(f"{name}: {lost}{_tally(errors)}")
        if _reasons.found and any("get a connection" in error for error in errors):
            to_stdout(f"  The pool couldn't connect: {_reasons.found[-1]}")

    def _note(self, host: str, name: str, customers: int, moved_to: str | None) -> int:
        """Record a rush; returns the number of its first order."""
        import psycopg  # noqa: PLC0415

        query = """insert into rushes (name, first, last, moved_to)
          select %s, coalesce(max(last), 0) + 1, coalesce(max(last), 0) + %s, %s from rushes returning first"""
        with psycopg.connect(host=host, autocommit=True) as session:
            ((first,),) = session.execute(query, [name, customers, moved_to]).fetchall()
        return int(first)


class _Reasons(logging.Handler):
    """Keeps why a pool couldn't connect. Its users only hear that there was no connection in time."""

    def __init__(self) -> None:
        super().__init__(logging.WARNING)
        self.found: list[str] = []

    def listen(self) -> None:
        """From now on, nothing of it is printed for each connection."""
        log = logging.getLogger("psycopg.pool")
        log.propagate = False
        if self not in log.handlers:
            log.addHandler(self)
        self.found.clear()

    def emit(self, record: logging.LogRecord) -> None:
        causes = [each for each in record.args or () if isinstance(each, Exception)]
        self.found.extend(map(short, causes))


_reasons = _Reasons()


def _tally(errors: Counter[str]) -> str:
    return "".join(f"\n  {many} × {error}" for error, many in errors.most_common())

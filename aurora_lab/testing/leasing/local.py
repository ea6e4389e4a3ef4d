"""Leases databases in a cluster in a temporary region. If a test breaks the cluster, it is replaced."""

from collections.abc import Iterator
from contextlib import AbstractContextManager, ExitStack, closing, contextmanager, suppress
from copy import copy
from dataclasses import replace
from itertools import count
from typing import Any

import psycopg
import pymysql
from psycopg import sql

from aurora_lab.common.home import DUMMY_KEY, DUMMY_SECRET, Home
from aurora_lab.common.timeouts import wait_or_raise
from aurora_lab.common.type_aliases import Environment
from aurora_lab.emulator.client import client
from aurora_lab.emulator.client.client import endpoint_socket_addresses
from aurora_lab.emulator.endpoints.addresses import SocketAddress
from aurora_lab.testing.cluster import MYSQL, POSTGRESQL, AddressesByHost, ProgramCluster, create_cluster
from aurora_lab.testing.connection_env import (
    build_connection_variables,
    build_database_url,
    build_program_environment,
)
from aurora_lab.testing.drill.incidents import UNSUPPORTED_INCIDENTS, UnsupportedIncidentError, replica_lag
from aurora_lab.testing.drill.recorder import Recorder, RefusalCounter, execute_on_writer
from aurora_lab.testing.drill.recorder_factory import create_recorder
from aurora_lab.testing.leasing.lease import Lease
from aurora_lab.testing.name_resolution import resolvable_endpoints
from aurora_lab.testing.temporary_region import require_region_info, temporary_region

CLUSTER_NAME = "aurora"
READER_COUNT = 1
CLUSTER_PARAMETERS = {POSTGRESQL: {"rds.force_ssl": "0"}, MYSQL: {"performance_schema": "1"}}
"""PostgreSQL doesn't require TLS, because some drivers use it only when configured to. MySQL has its performance
schema enabled, because it counts refused writes only there.
"""
ADMIN_DATABASES = {POSTGRESQL: "postgres", MYSQL: "office"}
"""The database from which the tests' databases are created."""
CREATE_DATABASE_SQL = {
    # Without fsync, file_copy is ten times as fast as wal_log.
    POSTGRESQL: "CREATE DATABASE {} STRATEGY file_copy",
    MYSQL: "CREATE DATABASE {}",
}
MYSQL_SESSIONS_SQL = """
SELECT processlist_id FROM performance_schema.threads
WHERE name = 'thread/sql/one_connection' AND (processlist_db = %s OR thread_id IN (
    SELECT owner_thread_id FROM performance_schema.metadata_locks WHERE object_schema = %s))"""
"""The clients that use a database or hold a lock in it, whatever their default database is."""
TOKEN_USER = "app_with_token"
RECOVERY_TIMEOUT_SECONDS = 30.0
CONNECTION_ERRORS = (psycopg.Error, pymysql.Error, client.RegionError, OSError)


class LocalLease(Lease):
    def __init__(
        self, cluster: ProgramCluster, addresses: dict[str, SocketAddress], cleanup: ExitStack
    ) -> None:
        url = build_database_url(cluster.login, addresses[cluster.endpoint], cluster.engine)
        super().__init__(url, cluster.login.database, cleanup)
        self._cluster = cluster
        self._addresses = addresses
        self._is_dns_frozen = False
        self.may_be_broken = False
        self.endpoint = cluster.endpoint
        self.reader_endpoint = cluster.reader_endpoint

    def reader_url(self) -> str:
        wait_or_raise(lambda: self._can_connect(self.reader_endpoint), "the reader has the test's database")
        return build_database_url(
            self._cluster.login, self._addresses[self.reader_endpoint], self._cluster.engine
        )

    def connection_variables(self) -> Environment:
        self.reader_url()
        addresses = self._addresses[self.endpoint], self._addresses[self.reader_endpoint]
        # The certificates don't list these addresses, so they can't be verified.
        tls = {"PGSSLMODE": "require"} if self._cluster.engine == POSTGRESQL else {}
        return {**build_connection_variables(self._cluster.login, *addresses, self._cluster.engine), **tls}

    def environment(self, environ: Environment) -> Environment:
        return {**build_program_environment(self._cluster, environ), **self.connection_variables()}

    def with_names(self, environ: Environment) -> list[str]:
        strategy = self.cleanup.enter_context(
            resolvable_endpoints(self._cluster.endpoint_addresses(), environ, self._cluster.router_address)
        )
        assignments = [f"{name}={value}" for name, value in strategy.variables.items()]
        return [*(["env", *assignments] if assignments else []), *strategy.command_prefix]

    def rds_client_options(self) -> dict[str, str]:
        self.may_be_broken = True
        info = require_region_info(self._cluster.home)
        keys = {"aws_access_key_id": DUMMY_KEY, "aws_secret_access_key": DUMMY_SECRET}
        return {"region_name": info.region, "endpoint_url": info.url, **keys}

    def token_user(self) -> str:
        self._require_supported("token")
        cluster = self._cluster
        params = {"DBClusterIdentifier": self._cluster.name, "ApplyImmediately": True}
        self.cleanup.callback(cluster.rds.modify_db_cluster, **params, EnableIAMDatabaseAuthentication=False)
        cluster.rds.modify_db_cluster(**params, EnableIAMDatabaseAuthentication=True)
        cluster.wait_until_healthy()
        statements = t"""
            DO $$ BEGIN CREATE ROLE {TOKEN_USER:i} LOGIN; EXCEPTION WHEN duplicate_object THEN NULL; END $$;
            GRANT rds_iam, {cluster.login.user:i} TO {TOKEN_USER:i}"""
        execute_on_writer(cluster, sql.as_string(statements))
        return TOKEN_USER

    def fail_over(self, downtime: float = 0) -> None:
        with self._outage(downtime):
            self._cluster.rds.failover_db_cluster(DBClusterIdentifier=self._cluster.name)

    def crash(self, downtime: float = 0) -> None:
        with self._outage(downtime):
            self._cluster.inject_fault("instance", self._cluster.writer_and_readers()[0], "kill")

    def lag(self, milliseconds: int) -> AbstractContextManager[None]:
        self._require_supported("lag")
        return replica_lag(self._cluster.home, milliseconds)

    @contextmanager
    def keep_old_names(self) -> Iterator[None]:
        self._is_dns_frozen = True
        self._cluster.inject_fault("dns", self._cluster.name, "keep")
        try:
            yield
        finally:
            self._is_dns_frozen = False
            self._cluster.inject_fault("dns", self._cluster.name, "undo")

    def expire_tokens(self) -> None:
        self._require_supported("token")
        client.call_lab_api(self._cluster.home, "expire-tokens", {})

    def _require_supported(self, incident: str) -> None:
        if reason := UNSUPPORTED_INCIDENTS.get(self._cluster.engine, {}).get(incident):
            raise UnsupportedIncidentError(f"Not supported: {reason}")

    @contextmanager
    def _outage(self, downtime: float) -> Iterator[None]:
        """Hold the outage that the block causes, and wait until it is over. Then update DNS unless it is frozen."""
        self.may_be_broken = True
        with self._cluster.hold_outage(downtime):
            yield
            self._cluster.wait_until_healthy()
            if downtime:
                self._cluster.wait_for(
                    self._can_connect, "the outage is over", downtime + RECOVERY_TIMEOUT_SECONDS
                )
        if not self._is_dns_frozen:
            self._cluster.inject_fault("dns", self._cluster.name, "undo")

    def _can_connect(self, host: str = "") -> bool:
        with suppress(*CONNECTION_ERRORS), closing(self._cluster.connect(host)):
            return True
        return False

    def require_healthy(self) -> None:
        """Wait until the cluster is ready for the next test. Raise an exception if it doesn't recover."""
        self._cluster.wait_until_healthy(RECOVERY_TIMEOUT_SECONDS)
        self._cluster.inject_fault("dns", self._cluster.name, "undo")
        if len(self._cluster.writer_and_readers()[1]) != READER_COUNT:
            raise LookupError("a reader is missing")

    def _create_recorder(self) -> Recorder:
        return create_recorder(self._cluster)

    def _start_refusal_counter(self) -> RefusalCounter:
        return self._recorder.start_refusal_counter()


class LocalLeaseProvider:
    """Creates and leases databases in a test run's cluster, and replaces the cluster if a test leaves it broken."""

    def __init__(self, home: Home, engine: str = POSTGRESQL) -> None:
        """Create the cluster. May raise `client.RegionError` or TimeoutError."""
        self._engine = engine
        self._replacement_regions = ExitStack()
        self._database_numbers = count(1)
        self._create_cluster(home)

    def close(self) -> None:
        """Remove the replacement regions. The first region belongs to the caller."""
        self._replacement_regions.close()

    def endpoint_addresses(self) -> AddressesByHost:
        """Return the IP address of each endpoint, by host name."""
        return self._cluster.endpoint_addresses()

    @contextmanager
    def temporary_database(self) -> Iterator[str]:
        """Create a database and yield its name.

        It is dropped only when the next one is created, so that the last test doesn't wait for the drop.
        """
        try:
            name = self._create_database()
        except CONNECTION_ERRORS:
            self._create_cluster(self._replacement_regions.enter_context(temporary_region(CLUSTER_NAME)))
            name = self._create_database()
        self._databases_in_use.add(name)
        yield name
        if name in self._databases_in_use:
            self._databases_in_use.remove(name)
            self._pending_drops.append(name)

    @contextmanager
    def lease(self, database: str, *, for_test: bool) -> Iterator[LocalLease]:  # noqa: ARG002 - unused: only AWS leases take turns
        """Lease `database` and repair the cluster afterwards.

        Raise LookupError if the database was lost with a broken cluster.
        """
        if database not in self._databases_in_use:
            raise LookupError(
                "An earlier test broke the cluster beyond repair, so the database that the tests share was "
                "lost. Run that test separately."
            )
        cluster = copy(self._cluster)
        cleanup = ExitStack()
        cluster.login = replace(cluster.login, database=database)
        lease = LocalLease(cluster, self._addresses, cleanup)
        yield lease
        try:
            cleanup.close()
            if lease.may_be_broken and database in self._databases_in_use:
                lease.require_healthy()
        except Exception:
            # The cluster can't be repaired, whatever the cause, so discard its region.
            if database in self._databases_in_use:
                self._databases_in_use.clear()
            with suppress(client.RegionError):
                client.stop_region(cluster.home)

    def _create_cluster(self, home: Home) -> None:
        engine = self._engine
        self._cluster = create_cluster(
            home,
            CLUSTER_NAME,
            READER_COUNT,
            engine=engine,
            database=ADMIN_DATABASES[engine],
            parameters=CLUSTER_PARAMETERS[engine],
        )
        self._addresses = endpoint_socket_addresses(home)
        # Fill the cached description once, for all copies of the cluster object.
        _ = self._cluster.endpoint
        self._databases_in_use: set[str] = set()
        self._pending_drops: list[str] = []

    def _create_database(self) -> str:
        """Drop the released databases and create a new one. May raise one of `CONNECTION_ERRORS`."""
        name = f"test_{next(self._database_numbers)}"
        with closing(self._cluster.connect()) as admin_connection, admin_connection.cursor() as cursor:
            while self._pending_drops:
                self._drop_database(cursor, self._pending_drops.pop())
            cursor.execute(CREATE_DATABASE_SQL[self._engine].format(name))
        return name

    def _drop_database(self, cursor: Any, name: str) -> None:
        """Drop a database, terminating its sessions."""
        if self._engine == POSTGRESQL:
            cursor.execute(t"DROP DATABASE IF EXISTS {name:i} WITH (FORCE)")
            return
        # A lock on the reader would keep it from applying the drop, and so from getting the next database.
        with (
            suppress(*CONNECTION_ERRORS),
            closing(self._cluster.connect(self._cluster.reader_endpoint)) as reader,
        ):
            _kill_mysql_sessions(reader.cursor(), name)
        _kill_mysql_sessions(cursor, name)
        # The default is a year. After the timeout, the cluster is replaced.
        cursor.execute("SET lock_wait_timeout = 10")
        cursor.execute(f"DROP DATABASE IF EXISTS {name}")


def _kill_mysql_sessions(cursor: Any, database: str) -> None:
    cursor.execute(MYSQL_SESSIONS_SQL, (database, database))
    for (session_id,) in cursor.fetchall():
        with suppress(pymysql.OperationalError):  # the session has just ended
            cursor.execute("KILL %s", (session_id,))

"""Logical replication from a cluster to its clone, database by database, for blue/green deployments.

    publish          the source gets a publication and a slot in each database, so it keeps its WAL
    (clone)          the target has everything up to `clone_lsn`, but no publication; it may be upgraded
    subscribe        the target receives everything that was committed after that LSN
    copy_sequences   sequence values are not replicated, so they are copied at the end
    unsubscribe, unpublish

PostgreSQL's logical replication leaves out DDL, large objects and unlogged tables. Fingerprints detect such
unreplicated changes, and an event trigger on the source warns about GRANT and REVOKE. The module-level functions
stop writes for the switchover.
"""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from typing import Final

lazy import psycopg

from aurora_lab.emulator.dataplane.configuration import format_conninfo
from aurora_lab.emulator.dataplane.connections import (
    ADMIN_USER,
    Address,
    AdminConnection,
    connect,
    first_error_line,
)
from aurora_lab.emulator.dataplane.servers import PostgreSqlServers
from aurora_lab.emulator.dataplane.template import read_sql_file
from aurora_lab.emulator.dataplane.types import ClusterError
from aurora_lab.emulator.dataplane.wal import format_lsn
from aurora_lab.emulator.dataplane.wal_files import read_timeline_ends

_DATABASES_SQL = """
    SELECT datname, oid::bigint FROM pg_database
    WHERE datallowconn AND NOT datistemplate AND datconnlimit <> -2 AND datname <> 'rdsadmin' ORDER BY oid
"""
_SUBSCRIPTION_SQL = """
    SELECT s.oid::bigint, s.subenabled, s.subconninfo FROM pg_subscription s JOIN pg_database d ON d.oid = s.subdbid
    WHERE d.datname = current_database() AND s.subname = %s
"""
_DROP_DEPLOYMENT_OBJECTS_SQL = """
    SELECT format('DROP PUBLICATION %I', pubname) FROM pg_publication
    WHERE pubowner = current_user::regrole AND starts_with(pubname, 'bgd_')
    UNION ALL
    SELECT format(unnest(ARRAY[
        'ALTER SUBSCRIPTION %I DISABLE', 'ALTER SUBSCRIPTION %I SET (slot_name = NONE)', 'DROP SUBSCRIPTION %I'
    ]), subname) FROM pg_subscription s JOIN pg_database d ON d.oid = s.subdbid
    WHERE d.datname = current_database() AND subowner = current_user::regrole AND starts_with(subname, 'bgd_')
"""
_SEQUENCES_SQL = """
    SELECT schemaname, sequencename, last_value FROM pg_sequences WHERE last_value IS NOT NULL
"""

_WARNING_TRIGGER_NAME = "rds_privileges_not_replicated"
_WARNING_FUNCTION_SQL = t"""
    CREATE OR REPLACE FUNCTION pg_catalog.{_WARNING_TRIGGER_NAME:i}() RETURNS event_trigger LANGUAGE plpgsql AS $$
    BEGIN
        RAISE WARNING 'This % is not replicated to the green environment.', tg_tag
            USING HINT = 'Execute it there, too.';
    END $$
"""
_WARNING_TRIGGER_SQL = t"""
    CREATE EVENT TRIGGER {_WARNING_TRIGGER_NAME:i} ON ddl_command_end
    WHEN TAG IN ('GRANT', 'REVOKE', 'ALTER DEFAULT PRIVILEGES')
    EXECUTE FUNCTION pg_catalog.{_WARNING_TRIGGER_NAME:i}()
"""

SCHEMA_FINGERPRINT_SQL = read_sql_file("schema_mark.sql")
GRANTS_FINGERPRINT_SQL = read_sql_file("grants_mark.sql")
VIEWS_FINGERPRINT_SQL = """
    SELECT md5(string_agg(format('%s %s', oid, relfilenode), ',' ORDER BY oid)) FROM pg_class
    WHERE relkind = 'm' AND relpersistence <> 't'
"""
"""Detects a REFRESH, which gives a materialized view a new file."""
FINGERPRINT_QUERIES: Final[Mapping[str, str]] = {
    "schema": SCHEMA_FINGERPRINT_SQL,
    "views": VIEWS_FINGERPRINT_SQL,
    "grants": GRANTS_FINGERPRINT_SQL,
}
"""Queries that fingerprint everything that logical replication leaves out, to detect changes."""


class _Writer:
    """The writer of the source or of the target."""

    def __init__(self, servers: PostgreSqlServers, name: str) -> None:
        self.servers = servers
        self.name = name
        self.query = partial(servers.sessions.query, name)

    def list_databases(self) -> dict[str, int]:
        """Return the oids of the replicated databases, by name."""
        return dict(self.query(_DATABASES_SQL))

    @contextmanager
    def connect(self, database: str) -> Iterator[AdminConnection]:
        """Yield an administrator's connection to a database. Turn PostgreSQL's errors into ClusterError."""
        try:
            with self.servers.sessions.open(self.name, dbname=database) as connection:
                yield connection
        except psycopg.Error as error:
            raise ClusterError(f"{first_error_line(error)} (database {database})") from error


class LogicalReplication:
    """Replication from a source to its clone. Methods are idempotent, and raise NotReachableError or ClusterError."""

    def __init__(
        self,
        name: str,
        source: PostgreSqlServers,
        source_writer: str,
        target: PostgreSqlServers,
        target_writer: str,
    ) -> None:
        """`name` is used for the publications and subscriptions, and as the prefix of the slot names."""
        self.name = name
        self._source = _Writer(source, source_writer)
        self._target = _Writer(target, target_writer)

    def slot_name(self, oid: int) -> str:
        """Return the name of the replication slot for a database of the source."""
        return f"{self.name}_{oid}"

    def publish(self) -> int:
        """Create a publication and a replication slot in each source database. Return the number of databases."""
        for database, oid in self._source.list_databases().items():
            with self._source.connect(database) as connection:
                publications = connection.execute(
                    "SELECT FROM pg_publication WHERE pubname = %s", (self.name,)
                )
                if not publications.fetchall():
                    connection.execute(t"CREATE PUBLICATION {self.name:i} FOR ALL TABLES")
                slot = self.slot_name(oid)
                slots = connection.execute("SELECT FROM pg_replication_slots WHERE slot_name = %s", (slot,))
                if not slots.fetchall():
                    connection.execute("SELECT pg_create_logical_replication_slot(%s, 'pgoutput')", (slot,))
                install_grant_warnings(connection)
        return len(self._source.list_databases())

    def unreplicated_fingerprints(self) -> dict[str, dict[str, str]]:
        """Return the result of each of FINGERPRINT_QUERIES, by database."""
        fingerprints: dict[str, dict[str, str]] = {name: {} for name in FINGERPRINT_QUERIES}
        for database in self._source.list_databases():
            with self._source.connect(database) as connection:
                for name, query in FINGERPRINT_QUERIES.items():
                    ((digest,),) = connection.execute(query).fetchall()
                    fingerprints[name][database] = str(digest)
        return fingerprints

    def list_other_slots_and_subscriptions(self) -> list[str]:
        """Describe the source's other logical replication slots, and its subscriptions."""
        query = """
            SELECT 'the replication slot ' || slot_name FROM pg_replication_slots
            WHERE slot_type = 'logical' AND NOT starts_with(slot_name, %s)
            UNION ALL SELECT 'the subscription ' || subname FROM pg_subscription ORDER BY 1
        """
        return [str(name) for (name,) in self._source.query(query, self.name)]

    def failure_reason(self) -> str:
        """Return why the target isn't replicating, or an empty string if it is."""
        inactive_query = (
            "SELECT count(*) FILTER (WHERE NOT active) FROM pg_replication_slots "
            "WHERE starts_with(slot_name, %s)"
        )
        ((inactive_count,),) = self._source.query(inactive_query, self.name)
        if not inactive_count:
            return ""
        errors_query = "SELECT sum(apply_error_count) FROM pg_stat_subscription_stats"
        ((error_count,),) = self._target.query(errors_query)
        reason = (
            "a replicated change conflicts with the green cluster's data; see its server log"
            if error_count
            else "no apply worker is running"
        )
        return (
            f"the green cluster isn't replicating {inactive_count} of the blue cluster's databases ({reason})"
        )

    def clone_lsn(self) -> int:
        """Return the source's LSN up to which the target, a newly opened clone, has everything."""
        pg_wal = self._target.servers.layout.data_dir(self._target.name) / "pg_wal"
        histories = sorted(pg_wal.glob("*.history"))
        if not histories:
            raise ClusterError(
                "The clone has no timeline history, so its position in the source's WAL is unknown."
            )
        return max(read_timeline_ends(histories[-1]).values())

    def subscribe(self, start_lsn: int) -> None:
        """Subscribe the target to the source's changes, starting at `start_lsn`."""
        start = format_lsn(start_lsn)
        for database, oid in self._source.list_databases().items():
            with self._target.connect(database) as connection:
                if not (rows := connection.execute(_SUBSCRIPTION_SQL, (self.name,)).fetchall()):
                    connection.execute(
                        t"CREATE SUBSCRIPTION {self.name:i} CONNECTION {self._source_conninfo(database):l} "
                        t"PUBLICATION {self.name:i} WITH (enabled = false, create_slot = false, copy_data = false, "
                        t"synchronous_commit = 'on', slot_name = {self.slot_name(oid):l})"
                    )
                    rows = connection.execute(_SUBSCRIPTION_SQL, (self.name,)).fetchall()
                ((subscription, enabled, _),) = rows
                if not enabled:
                    origin = f"pg_{subscription}"
                    connection.execute(
                        "SELECT pg_replication_origin_advance(%s, %s::pg_lsn)", (origin, start)
                    )
                    connection.execute(t"ALTER SUBSCRIPTION {self.name:i} ENABLE")

    def repoint_subscriptions(self) -> None:
        """Point the target's subscriptions at the source's current writer."""
        for database in self._target.list_databases():
            with self._target.connect(database) as connection:
                cursor = connection.execute(_SUBSCRIPTION_SQL, (self.name,))
                dsn = self._source_conninfo(database)
                if any(current_dsn != dsn for _, _, current_dsn in cursor.fetchall()):
                    connection.execute(t"ALTER SUBSCRIPTION {self.name:i} CONNECTION {dsn:l}")

    def lag_bytes(self, up_to_lsn: int | None = None) -> int | None:
        """Return how many bytes of the source's WAL the target hasn't confirmed, up to now or to an LSN.

        Return None if the target isn't replicating.
        """
        query = """
            SELECT active, (coalesce(%s::pg_lsn, pg_current_wal_lsn()) - confirmed_flush_lsn)::bigint
            FROM pg_replication_slots WHERE slot_name = %s
        """
        lsn_text = None if up_to_lsn is None else format_lsn(up_to_lsn)
        max_lag = 0
        for oid in self._source.list_databases().values():
            rows = self._source.query(query, lsn_text, self.slot_name(oid))
            if not rows or not rows[0][0]:
                return None
            max_lag = max(max_lag, int(rows[0][1]))
        return max_lag

    def copy_sequences(self) -> None:
        for database in self._source.list_databases():
            with self._source.connect(database) as connection:
                values = connection.execute(_SEQUENCES_SQL).fetchall()
            with (
                self._target.connect(database) as connection,
                connection.transaction(),
            ):
                for schema, name, value in values:
                    connection.execute(
                        t"SELECT setval(format('%I.%I', {schema}::text, {name}::text)::regclass, {value})"
                    )

    def unsubscribe(self) -> None:
        for database in self._target.list_databases():
            with self._target.connect(database) as connection:
                if connection.execute(_SUBSCRIPTION_SQL, (self.name,)).fetchall():
                    connection.execute(t"ALTER SUBSCRIPTION {self.name:i} DISABLE")
                    connection.execute(t"ALTER SUBSCRIPTION {self.name:i} SET (slot_name = NONE)")
                    connection.execute(t"DROP SUBSCRIPTION {self.name:i}")

    def unpublish(self) -> None:
        for database, oid in self._source.list_databases().items():
            with self._source.connect(database) as connection:
                connection.execute(t"DROP PUBLICATION IF EXISTS {self.name:i}")
                drop_grant_warnings(connection)
                connection.execute(
                    "SELECT pg_terminate_backend(active_pid) FROM pg_replication_slots "
                    "WHERE slot_name = %s AND active",
                    (self.slot_name(oid),),
                )
                connection.execute(
                    "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = %s",
                    (self.slot_name(oid),),
                )

    def _source_conninfo(self, database: str) -> str:
        """Return the target's connection string to the source. A password file hides the password from SQL."""
        host, port = self._source.servers.require_running(self._source.name).peer_address
        return format_conninfo(
            host=host,
            port=port,
            user=ADMIN_USER,
            dbname=database,
            passfile=self._target.servers.layout.passfile,
            sslmode="disable",
            gssencmode="disable",
            connect_timeout=3,
        )


def drop_deployment_objects(address: Address, password: str) -> None:
    """Remove what a deployment has added to the source of a restored volume. Raise psycopg.Error.

    Its publication would refuse updates of tables without a key, its subscription would compete for blue's slot, and
    a copy of green would stay read-only.
    """
    with connect(address, password) as connection:
        connection.execute("ALTER ROLE ALL RESET default_transaction_read_only")
        databases = [name for name, _ in connection.execute(_DATABASES_SQL)]
    for database in databases:
        with connect(address, password, dbname=database) as connection:
            for (statement,) in connection.execute(_DROP_DEPLOYMENT_OBJECTS_SQL).fetchall():
                connection.execute(statement)
            drop_grant_warnings(connection)


def set_read_only(servers: PostgreSqlServers, writer: str, read_only: bool) -> None:
    """Make transactions read-only by default, or undo that. It doesn't affect the administrator."""
    change = "SET default_transaction_read_only = on" if read_only else "RESET default_transaction_read_only"
    servers.sessions.query(writer, f"ALTER ROLE ALL {change}")


def get_connection_limits(servers: PostgreSqlServers, writer: str) -> dict[str, int]:
    query = "SELECT datname, datconnlimit FROM pg_database WHERE datallowconn AND datconnlimit <> -2"
    return {
        str(name): int(limit) for name, limit in servers.sessions.query(writer, query) if name != "rdsadmin"
    }


def set_connection_limits(servers: PostgreSqlServers, writer: str, limits: Mapping[str, int]) -> None:
    """Set the maximum number of connections by database. With 0, only the administrator can connect."""
    with _Writer(servers, writer).connect("postgres") as connection:
        for database, limit in limits.items():
            connection.execute(t"ALTER DATABASE {database:i} CONNECTION LIMIT {limit:l}")


def terminate_client_sessions(servers: PostgreSqlServers, writer: str) -> int:
    """Terminate all sessions except the lab's, and return their number."""
    query = """
        SELECT pg_terminate_backend(pid) FROM pg_stat_activity
        WHERE backend_type = 'client backend' AND usename NOT IN ('rdsadmin', 'rdsrepladmin')
    """
    return len(servers.sessions.query(writer, query))


def oldest_write_transaction_age(servers: PostgreSqlServers, writer: str) -> float:
    """Return the age in seconds of the oldest open transaction that has written anything."""
    query = """
        SELECT coalesce(max(extract(epoch FROM now() - xact_start)), 0)::float FROM pg_stat_activity
        WHERE backend_type = 'client backend' AND backend_xid IS NOT NULL
    """
    return float(servers.sessions.query_value(writer, query))


def current_wal_lsn(servers: PostgreSqlServers, writer: str) -> int:
    """Return the LSN at which the writer's WAL ends."""
    return int(
        servers.sessions.query_value(
            writer, f"SELECT (({servers.end_of_wal_query()})::pg_lsn - '0/0')::bigint"
        )
    )


def install_grant_warnings(connection: AdminConnection) -> None:
    """Install an event trigger that warns that GRANT and REVOKE are not replicated. Idempotent."""
    drop_grant_warnings(connection)
    connection.execute(_WARNING_FUNCTION_SQL)
    connection.execute(_WARNING_TRIGGER_SQL)


def drop_grant_warnings(connection: AdminConnection) -> None:
    """Remove the event trigger that `install_grant_warnings` creates, if it exists."""
    connection.execute(t"DROP EVENT TRIGGER IF EXISTS {_WARNING_TRIGGER_NAME:i}")
    connection.execute(t"DROP FUNCTION IF EXISTS pg_catalog.{_WARNING_TRIGGER_NAME:i}()")

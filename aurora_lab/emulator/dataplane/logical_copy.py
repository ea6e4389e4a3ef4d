"""A clone of a cluster that then follows it by logical replication, database by database.

    publish          the source gets a publication and a slot in each database: it keeps its log for the copy
    clone            the copy has everything up to a position (`end_of_clone`); then it may be upgraded
    subscribe        the copy receives everything that was committed after that position
    copy_sequences   sequences' values are not replicated, so they are copied at the end
    unsubscribe, unpublish

PostgreSQL's logical replication leaves out DDL, large objects and unlogged tables. `marks` shows their
changes.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Final

from aurora_lab.emulator.dataplane.configuration import conninfo
from aurora_lab.emulator.dataplane.connections import ADMINISTRATOR, AdminConnection, first_line
from aurora_lab.emulator.dataplane.log_copies import forks
from aurora_lab.emulator.dataplane.servers import Servers
from aurora_lab.emulator.dataplane.template import sql_file
from aurora_lab.emulator.dataplane.types import ClusterError
from aurora_lab.emulator.runtime.later import psycopg, sql

_DATABASES = """
    SELECT datname, oid::bigint FROM pg_database
    WHERE datallowconn AND NOT datistemplate AND datconnlimit <> -2 AND datname <> 'rdsadmin' ORDER BY oid
"""
_SUBSCRIPTION = """
    SELECT s.oid::bigint, s.subenabled, s.subconninfo FROM pg_subscription s JOIN pg_database d ON d.oid = s.subdbid
    WHERE d.datname = current_database() AND s.subname = %s
"""
_SEQUENCES = """
    SELECT schemaname, sequencename, last_value FROM pg_sequences WHERE last_value IS NOT NULL
"""


class LogicalCopy:
    """A source and its copy. All methods are repeatable, and raise NotReachableError and ClusterError."""

    def __init__(self, name: str, source: Servers, writer: str, copy: Servers, copys_writer: str) -> None:
        """`name`: the name of the publications and subscriptions, and the prefix of the slots."""
        self.name = name
        self._source, self._writer = source, writer
        self._copy, self._copys_writer = copy, copys_writer

    def slot(self, oid: int) -> str:
        """The name of the replication slot for a database of the source."""
        return f"{self.name}_{oid}"

    def publish(self) -> int:
        """Give each of the source's databases a publication, and a slot for its log. Returns their number."""
        for database, oid in _databases(self._source, self._writer).items():
            with _open(self._source, self._writer, database) as connection:
                there = connection.execute("SELECT FROM pg_publication WHERE pubname = %s", (self.name,))
                if not there.fetchall():
                    connection.execute(
                        sql.SQL("CREATE PUBLICATION {} FOR ALL TABLES").format(sql.Identifier(self.name))
                    )
                slot = self.slot(oid)
                known = connection.execute("SELECT FROM pg_replication_slots WHERE slot_name = %s", (slot,))
                if not known.fetchall():
                    connection.execute("SELECT pg_create_logical_replication_slot(%s, 'pgoutput')", (slot,))
                begin(connection)
        return len(_databases(self._source, self._writer))

    def marks(self) -> dict[str, dict[str, str]]:
        """Fingerprints of everything that isn't replicated (MARKS), by database."""
        found: dict[str, dict[str, str]] = {name: {} for name in MARKS}
        for database in _databases(self._source, self._writer):
            with _open(self._source, self._writer, database) as connection:
                for name, query in MARKS.items():
                    ((digest,),) = connection.execute(query.encode()).fetchall()
                    found[name][database] = str(digest)
        return found

    def others(self) -> list[str]:
        """The source's other slots and subscriptions for logical replication."""
        query = """
            SELECT 'the replication slot ' || slot_name FROM pg_replication_slots
            WHERE slot_type = 'logical' AND NOT starts_with(slot_name, %s)
            UNION ALL SELECT 'the subscription ' || subname FROM pg_subscription ORDER BY 1
        """
        return [str(name) for (name,) in self._source.sessions.rows(self._writer, query, self.name)]

    def stopped_at(self) -> str:
        """The reason why the copy doesn't follow; empty if it does."""
        active = "SELECT count(*) FILTER (WHERE NOT active) FROM pg_replication_slots WHERE starts_with(slot_name, %s)"
        ((idle,),) = self._source.sessions.rows(self._writer, active, self.name)
        if not idle:
            return ""
        errors = "SELECT sum(apply_error_count) FROM pg_stat_subscription_stats"
        ((failed,),) = self._copy.sessions.rows(self._copys_writer, errors)
        why = (
            "what it has been sent conflicts with what it has: its log says more"
            if failed
            else "no worker runs"
        )
        return f"in {idle} databases the green cluster does not follow the blue one ({why})"

    def end_of_clone(self) -> int:
        """The position in the source's log up to which the copy, a newly opened clone, has everything."""
        log = self._copy.layout.data(self._copys_writer) / "pg_wal"
        histories = sorted(log.glob("*.history"))
        if not histories:
            raise ClusterError("The copy does not say where it left the log of its source.")
        return max(forks(histories[-1]).values())

    def part(self) -> None:
        """Remove the warnings about privileges from a clone, because only its source needs them."""
        for database in _databases(self._copy, self._copys_writer):
            with _open(self._copy, self._copys_writer, database) as connection:
                end(connection)

    def subscribe(self, position: int) -> None:
        """Have the copy follow the source from a position of its log."""
        start = f"{position >> 32:X}/{position & 0xFFFFFFFF:X}"
        for database, oid in _databases(self._source, self._writer).items():
            with _open(self._copy, self._copys_writer, database) as connection:
                if not (found := connection.execute(_SUBSCRIPTION.encode(), (self.name,)).fetchall()):
                    connection.execute(
                        sql.SQL(
                            "CREATE SUBSCRIPTION {} CONNECTION {} PUBLICATION {} WITH (enabled = false, "
                            "create_slot = false, copy_data = false, synchronous_commit = 'on', slot_name = {})"
                        ).format(
                            sql.Identifier(self.name),
                            sql.Literal(self._way(database)),
                            sql.Identifier(self.name),
                            sql.Literal(self.slot(oid)),
                        )
                    )
                    found = connection.execute(_SUBSCRIPTION.encode(), (self.name,)).fetchall()
                ((subscription, enabled, _),) = found
                if not enabled:
                    origin = f"pg_{subscription}"
                    connection.execute(
                        "SELECT pg_replication_origin_advance(%s, %s::pg_lsn)", (origin, start)
                    )
                    self._alter(connection, "ENABLE")
                # The clone has the source's publication, too.
                connection.execute(sql.SQL("DROP PUBLICATION IF EXISTS {}").format(sql.Identifier(self.name)))

    def follow(self) -> None:
        """Point the copy's subscriptions at the source's present writer."""
        for database in _databases(self._copy, self._copys_writer):
            with _open(self._copy, self._copys_writer, database) as connection:
                found, way = connection.execute(_SUBSCRIPTION.encode(), (self.name,)), self._way(database)
                if any(known != way for _, _, known in found.fetchall()):
                    self._alter(connection, "CONNECTION {}", way)

    def behind(self, since: int | None = None) -> int | None:
        """The bytes of the source's log that the copy hasn't confirmed, up to now or to a position.

        None if the copy doesn't follow.
        """
        query = """
            SELECT active, (coalesce(%s::pg_lsn, pg_current_wal_lsn()) - confirmed_flush_lsn)::bigint
            FROM pg_replication_slots WHERE slot_name = %s
        """
        until = None if since is None else f"{since >> 32:X}/{since & 0xFFFFFFFF:X}"
        most = 0
        for oid in _databases(self._source, self._writer).values():
            rows = self._source.sessions.rows(self._writer, query, until, self.slot(oid))
            if not rows or not rows[0][0]:
                return None
            most = max(most, int(rows[0][1]))
        return most

    def copy_sequences(self) -> None:
        for database in _databases(self._source, self._writer):
            with _open(self._source, self._writer, database) as connection:
                values = connection.execute(_SEQUENCES.encode()).fetchall()
            with _open(self._copy, self._copys_writer, database) as connection, connection.transaction():
                for schema, name, value in values:
                    sequence = sql.Identifier(schema, name).as_string(connection)
                    connection.execute("SELECT setval(%s::regclass, %s)", (sequence, value))

    def unsubscribe(self) -> None:
        for database in _databases(self._copy, self._copys_writer):
            with _open(self._copy, self._copys_writer, database) as connection:
                if connection.execute(_SUBSCRIPTION.encode(), (self.name,)).fetchall():
                    self._alter(connection, "DISABLE")
                    self._alter(connection, "SET (slot_name = NONE)")
                    connection.execute(sql.SQL("DROP SUBSCRIPTION {}").format(sql.Identifier(self.name)))

    def unpublish(self) -> None:
        for database, oid in _databases(self._source, self._writer).items():
            with _open(self._source, self._writer, database) as connection:
                connection.execute(sql.SQL("DROP PUBLICATION IF EXISTS {}").format(sql.Identifier(self.name)))
                end(connection)
                connection.execute(
                    "SELECT pg_terminate_backend(active_pid) FROM pg_replication_slots "
                    "WHERE slot_name = %s AND active",
                    (self.slot(oid),),
                )
                connection.execute(
                    "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = %s",
                    (self.slot(oid),),
                )

    def _way(self, database: str) -> str:
        """The connection string from the copy's server to the source's; a file hides the password from
        SQL."""
        host, port = self._source.need(self._writer).peer_address
        return conninfo(
            host=host,
            port=port,
            user=ADMINISTRATOR,
            dbname=database,
            passfile=self._copy.layout.passfile,
            sslmode="disable",
            gssencmode="disable",
            connect_timeout=3,
        )

    def _alter(self, connection: AdminConnection, change: str, *values: str) -> None:
        literals = [sql.Literal(value) for value in values]
        changed = sql.SQL(change).format(*literals) if literals else sql.SQL(change)
        connection.execute(sql.SQL("ALTER SUBSCRIPTION {} ").format(sql.Identifier(self.name)) + changed)


# Who may write.


def set_read_only(servers: Servers, writer: str, read_only: bool) -> None:
    """Make transactions read-only by default, or undo that. It doesn't affect the administrator."""
    change = "SET default_transaction_read_only = on" if read_only else "RESET default_transaction_read_only"
    servers.sessions.rows(writer, f"ALTER ROLE ALL {change}")


def connection_limits(servers: Servers, writer: str) -> dict[str, int]:
    query = "SELECT datname, datconnlimit FROM pg_database WHERE datallowconn AND datconnlimit <> -2"
    return {
        str(name): int(limit) for name, limit in servers.sessions.rows(writer, query) if name != "rdsadmin"
    }


def limit_connections(servers: Servers, writer: str, limits: Mapping[str, int]) -> None:
    """Set the maximum number of connections by database. With 0, only the administrator can connect."""
    with _open(servers, writer, "postgres") as connection:
        for database, limit in limits.items():
            connection.execute(
                sql.SQL("ALTER DATABASE {} CONNECTION LIMIT {}").format(
                    sql.Identifier(database), sql.Literal(limit)
                )
            )


def drop_clients(servers: Servers, writer: str) -> int:
    """End all sessions except the lab's own. Returns their number."""
    query = """
        SELECT pg_terminate_backend(pid) FROM pg_stat_activity
        WHERE backend_type = 'client backend' AND usename NOT IN ('rdsadmin', 'rdsrepladmin')
    """
    return len(servers.sessions.rows(writer, query))


def longest_write(servers: Servers, writer: str) -> float:
    """The age in seconds of the oldest open transaction that has written anything."""
    query = """
        SELECT coalesce(max(extract(epoch FROM now() - xact_start)), 0)::float FROM pg_stat_activity
        WHERE backend_type = 'client backend' AND backend_xid IS NOT NULL
    """
    ((seconds,),) = servers.sessions.rows(writer, query)
    return float(seconds)


def position(servers: Servers, writer: str) -> int:
    """The end of the writer's log, in bytes."""
    ((found,),) = servers.sessions.rows(writer, f"SELECT (({servers.end_of_log()})::pg_lsn - '0/0')::bigint")
    return int(found)


def _databases(servers: Servers, writer: str) -> dict[str, int]:
    """The oids of the replicated databases, by name."""
    return {str(name): int(oid) for name, oid in servers.sessions.rows(writer, _DATABASES)}


@contextmanager
def _open(servers: Servers, writer: str, database: str) -> Iterator[AdminConnection]:
    """The administrator's connection to a database. Raises ClusterError for what PostgreSQL refuses."""
    try:
        with servers.sessions.open(writer, dbname=database) as connection:
            yield connection
    except psycopg.Error as error:
        raise ClusterError(f"{first_line(error)} (database {database})") from error


# Warns of changed privileges in a cluster that others follow: GRANT and REVOKE are not replicated.

_NAME = "rds_privileges_not_replicated"
_FUNCTION = """
    CREATE OR REPLACE FUNCTION pg_catalog.{}() RETURNS event_trigger LANGUAGE plpgsql AS $$
    BEGIN
        RAISE WARNING 'This % is not replicated to the green environment.', tg_tag
            USING HINT = 'Execute it there, too.';
    END $$
"""
_TRIGGER = """
    CREATE EVENT TRIGGER {0} ON ddl_command_end
    WHEN TAG IN ('GRANT', 'REVOKE', 'ALTER DEFAULT PRIVILEGES') EXECUTE FUNCTION pg_catalog.{0}()
"""


def begin(connection: AdminConnection) -> None:
    """Install the warnings in a database. Can be repeated."""
    end(connection)
    for text in (_FUNCTION, _TRIGGER):
        connection.execute(sql.SQL(text).format(sql.Identifier(_NAME)))


def end(connection: AdminConnection) -> None:
    """Remove the warnings from a database, or from a clone, which has them from its source."""
    connection.execute(sql.SQL("DROP EVENT TRIGGER IF EXISTS {}").format(sql.Identifier(_NAME)))
    connection.execute(sql.SQL("DROP FUNCTION IF EXISTS pg_catalog.{}()").format(sql.Identifier(_NAME)))


# Fingerprints of everything that logical replication doesn't carry over, to detect changes of it.

SCHEMA, GRANTS = sql_file("schema_mark.sql"), sql_file("grants_mark.sql")
VIEWS = """
    SELECT md5(string_agg(format('%s %s', oid, relfilenode), ',' ORDER BY oid)) FROM pg_class
    WHERE relkind = 'm' AND relpersistence <> 't'
"""
"""The materialized views: REFRESH gives each a new file."""
MARKS: Final[Mapping[str, str]] = {"schema": SCHEMA, "views": VIEWS, "grants": GRANTS}

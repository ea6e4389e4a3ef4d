"""Finds what has been written to a PostgreSQL server during given periods, by the transaction ids in its rows."""

from collections import Counter
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from typing import Any, cast

lazy import psycopg

from aurora_lab.common.changes import UNREADABLE
lazy from aurora_lab.emulator.dataplane.connections import AdminConnection

Connect = Callable[[str], "psycopg.Connection[Any]"]
"""Connects to a database as the administrator."""
Period = tuple[str, str]
"""The write positions at a period's start and end."""
Written = tuple[str, str]
"""What was written, such as "table" or "rows", and the object's name. ANY_DATA stands for what can't be named."""
ANY_DATA: Written = ("data", "")
UNREADABLE_DATA: Written = (UNREADABLE, "")
"""The server's own transactions, such as autovacuum's, also move its write position."""

SCAN_TIMEOUT_SECONDS = 300.0
NEXT_XID_SQL = "SELECT age('3'::xid)::bigint + 3"
DATABASES_SQL = (
    "SELECT datname::text FROM pg_database WHERE datallowconn AND NOT datistemplate AND datname <> 'rdsadmin'"
)
_IN_PERIODS = "xmin::text::int8 <@ %(periods)s::int8multirange"
# The region itself changes the master user's password, and that of a user who signs in with a token.
_SERVER_OBJECTS_SQL = f"""
    SELECT 'database', datname::text FROM pg_database WHERE oid >= 16384 AND {_IN_PERIODS}
    UNION ALL
    SELECT 'role', rolname::text FROM pg_authid WHERE oid >= 16384 AND rolname !~ '^rds' AND {_IN_PERIODS}
        AND oid NOT IN (
            SELECT member FROM pg_auth_members WHERE roleid::regrole::text IN ('rds_superuser', 'rds_iam'))
    UNION
    SELECT 'role', rolname::text FROM pg_roles WHERE oid >= 16384 AND rolname !~ '^rds' AND oid IN (
        SELECT member FROM pg_auth_members WHERE {_IN_PERIODS}
        UNION ALL SELECT setrole FROM pg_db_role_setting WHERE {_IN_PERIODS})"""
_OF_USERS = "NOT IN (SELECT oid FROM pg_roles WHERE rolname = current_user)"
_DEFINITIONS_SQL = f"""
    SELECT CASE WHEN relkind = 'i' THEN 'index' WHEN relkind IN ('v', 'm') THEN 'view'
        WHEN relkind = 'S' THEN 'sequence' WHEN relkind = 'c' THEN 'type' ELSE 'table' END, relname::text
    FROM pg_class WHERE relkind <> 'I' AND relpersistence <> 't' AND relowner {_OF_USERS}
        AND relnamespace <> 'pg_toast'::regnamespace AND oid NOT IN (SELECT conindid FROM pg_constraint)
        AND ({_IN_PERIODS} OR oid IN (
            SELECT attrelid FROM pg_attribute WHERE {_IN_PERIODS}
            UNION ALL SELECT conrelid FROM pg_constraint WHERE {_IN_PERIODS}
            UNION ALL SELECT polrelid FROM pg_policy WHERE {_IN_PERIODS}
            UNION ALL SELECT ev_class FROM pg_rewrite WHERE {_IN_PERIODS}
            UNION ALL SELECT objoid FROM pg_description WHERE classoid = 'pg_class'::regclass AND {_IN_PERIODS}))
    UNION ALL
    SELECT 'type', typname::text FROM pg_type WHERE typtype IN ('d', 'e', 'r') AND typowner {_OF_USERS}
        AND ({_IN_PERIODS} OR oid IN (SELECT enumtypid FROM pg_enum WHERE {_IN_PERIODS}))
    UNION ALL
    SELECT DISTINCT 'large object', loid::text FROM pg_largeobject WHERE {_IN_PERIODS}
    UNION ALL
    SELECT 'publication', pubname::text FROM pg_publication WHERE pubowner {_OF_USERS} AND {_IN_PERIODS}
    UNION ALL
    SELECT 'foreign server', srvname::text FROM pg_foreign_server WHERE {_IN_PERIODS}
    UNION ALL
    SELECT 'function', proname::text FROM pg_proc WHERE proowner {_OF_USERS} AND {_IN_PERIODS}
    UNION ALL
    SELECT 'schema', nspname::text FROM pg_namespace WHERE nspowner {_OF_USERS} AND {_IN_PERIODS}
    UNION ALL
    SELECT 'trigger', tgname::text FROM pg_trigger WHERE NOT tgisinternal AND {_IN_PERIODS}
    UNION ALL
    SELECT 'extension', extname::text FROM pg_extension WHERE {_IN_PERIODS}"""
_TABLES_SQL = f"""SELECT nspname::text, relname::text FROM pg_class JOIN pg_namespace n ON n.oid = relnamespace
    WHERE relkind = 'r' AND relpersistence <> 't' AND relowner {_OF_USERS}"""

_DELETIONS_SQL = f"""SELECT relname::text, sum(pg_stat_get_tuples_deleted(oid))::int8 FROM pg_class
    WHERE relkind IN ('r', 'p', 'i', 'v', 'm', 'S') AND relpersistence <> 't' AND relowner {_OF_USERS}
        AND relnamespace <> 'pg_toast'::regnamespace AND oid NOT IN (SELECT conindid FROM pg_constraint)
    GROUP BY relname
    UNION SELECT proname::text, 0 FROM pg_proc WHERE oid >= 16384 AND proowner {_OF_USERS}
    UNION SELECT nspname::text, 0 FROM pg_namespace WHERE nspowner {_OF_USERS}
    UNION SELECT typname::text, 0 FROM pg_type WHERE typtype IN ('d', 'e', 'r') AND typowner {_OF_USERS}
    UNION SELECT tgname::text, 0 FROM pg_trigger WHERE NOT tgisinternal
    UNION SELECT datname::text, 0 FROM pg_database WHERE oid >= 16384 AND datname <> 'rdsadmin'
    UNION SELECT rolname::text, 0 FROM pg_roles WHERE oid >= 16384 AND rolname !~ '^rds'
    ORDER BY 2"""


def count_deletions(connect: Connect) -> dict[str, int]:
    """Return the objects' names, with their counts of deleted rows. A deletion leaves no id. Raises ClusterError."""
    with connect("postgres") as connection:
        counts = Counter(dict(connection.execute(_DELETIONS_SQL).fetchall()))
        databases = {name for (name,) in connection.execute(DATABASES_SQL)}
    for database in databases - {"postgres"}:
        with connect(database) as connection:
            counts.update(dict(connection.execute(_DELETIONS_SQL).fetchall()))
    return counts


def find_deletions(
    before: Mapping[str, int], after: Mapping[str, int], ignored_tables: Collection[str]
) -> list[Written]:
    """Compare two results of `count_deletions`."""
    return [
        ("deleted rows" if name in after else "dropped", name)
        for name, count in before.items()
        if name not in after or (after[name] > count and name not in ignored_tables)
    ]


def find_writes(
    connect: Connect, periods: Sequence[Period], ignored_tables: Collection[str]
) -> list[Written]:
    """Return the objects that were defined or altered during the periods, and the tables with rows written then.

    This scans the tables, so its time grows with their size. Raises ClusterError.
    """
    ranges = [f"[{start},{end})" for start, end in periods if int(start) < int(end)]
    if not ranges:
        return []
    params = {"periods": f"{{{','.join(ranges)}}}"}
    with connect("postgres") as connection:
        written: list[Written] = connection.execute(_SERVER_OBJECTS_SQL, params).fetchall()
        databases = connection.execute(DATABASES_SQL).fetchall()
    for (database,) in databases:
        with connect(database) as connection:
            cast("AdminConnection", connection).seconds = SCAN_TIMEOUT_SECONDS
            connection.execute("SET lock_timeout = '200ms'; SET statement_timeout = 0")
            written += connection.execute(_DEFINITIONS_SQL, params).fetchall()
            for schema, table in connection.execute(_TABLES_SQL).fetchall():
                is_listed = table in ignored_tables or ("table", table) in written
                if not is_listed and _has_rows_from(connection, schema, table, params["periods"]):
                    written.append(("rows", table))
    return written


def _has_rows_from(connection: psycopg.Connection[Any], schema: str, table: str, periods: str) -> bool:
    query = (
        t"SELECT FROM ONLY {schema:i}.{table:i} WHERE xmin::text::int8 <@ {periods:l}::int8multirange LIMIT 1"
    )
    # Lessons lock their tables on purpose.
    with suppress(psycopg.errors.LockNotAvailable, psycopg.errors.UndefinedTable):
        return connection.execute(query).rowcount > 0
    return False

"""Keeps Aurora's own roles, functions and views in a volume up to date, even if an older release made it.

A comment on the administrator's database, which snapshots keep, names the volume's version of them. If it is
today's, that one query is all that is done. The same query notices another ICU.

The learner's own objects stay. A function whose parameters or result change can't be replaced. If a learner's
view uses the old function, the view keeps it, under another name.
"""

from __future__ import annotations

import logging
from collections.abc import Mapping

from aurora_lab.emulator.dataplane.connections import AdminConnection, first_line
from aurora_lab.emulator.dataplane.servers import Servers
from aurora_lab.emulator.dataplane.template import note, noted, sql_file
from aurora_lab.emulator.dataplane.types import ClusterError
from aurora_lab.emulator.runtime.later import psycopg

# Text sorted by ICU's rules, when a volume gets a PostgreSQL with another version of ICU.
#
# The new version may sort differently. Then an index in the old order misses rows, and PostgreSQL only warns. So the
# indexes are built again before the versions are noted.

SAME_ICU = """
    SELECT collversion = pg_collation_actual_version(oid) FROM pg_collation
    WHERE collname = 'und-x-icu' AND collnamespace = 'pg_catalog'::regnamespace
"""
"""Whether a database is sorted by the server's ICU; NULL if that has none, or the database none of its collations."""
_OUTDATED = """
    SELECT oid FROM pg_collation WHERE collprovider = 'i' AND collversion <> pg_collation_actual_version(oid)
    UNION ALL
    SELECT 'pg_catalog."default"'::regcollation FROM pg_database WHERE datname = current_database()
    AND datlocprovider = 'i' AND datcollversion <> pg_database_collation_actual_version(oid)
"""
_INDEXES = f"""
    WITH outdated AS ({_OUTDATED})
    SELECT indexrelid::regclass::text FROM pg_index JOIN pg_class ON pg_class.oid = indexrelid AND relkind = 'i'
    WHERE indcollation::oid[] && (SELECT array_agg(oid) FROM outdated) OR indexrelid IN (
        SELECT objid FROM pg_depend JOIN outdated ON refobjid = outdated.oid
        WHERE classid = 'pg_class'::regclass AND refclassid = 'pg_collation'::regclass
    )
"""
"""The second condition finds collations in an index's expressions."""
_NOTE = """
    UPDATE pg_collation SET collversion = pg_collation_actual_version(oid)
    WHERE collprovider = 'i' AND collversion <> pg_collation_actual_version(oid);
    UPDATE pg_database SET datcollversion = pg_database_collation_actual_version(oid)
    WHERE datname = current_database() AND datlocprovider = 'i'
"""

# What a volume gets when it is opened.

log = logging.getLogger(__name__)


def sort_again(connection: AdminConnection) -> None:
    """Build a database's outdated indexes again, and add the collations that it lacks.

    If that fails, as for two values that the new version takes for equal, PostgreSQL goes on warning.
    """
    try:
        with connection.transaction():
            connection.execute("SELECT pg_import_system_collations('pg_catalog')")
            indexes = [name for (name,) in connection.execute(_INDEXES.encode())]
            for name in indexes:
                connection.execute(f"REINDEX INDEX {name}".encode())
            for statement in _NOTE.split(";"):
                connection.execute(statement.encode())
    except psycopg.Error as error:
        log.warning("%s keeps the order of another ICU: %s", connection.info.dbname, first_line(error))
    else:
        log.info("%s has the order of this ICU, in %d indexes", connection.info.dbname, len(indexes))


Signatures = Mapping[str, tuple[int, str]]
"""For each of Aurora's functions, by name and input types: its oid, all parameters and its result."""

_SIGNATURES = r"""
    SELECT oid::regprocedure::text, oid, pg_get_function_arguments(oid) || ' returns ' || pg_get_function_result(oid)
    FROM pg_proc WHERE pronamespace = 'pg_catalog'::regnamespace AND proname LIKE 'aurora\_%'
"""
_SAYS = f"""
    SELECT shobj_description(oid, 'pg_database'), to_regproc('pg_catalog.aurora_version') IS NOT NULL, ({SAME_ICU})
    FROM pg_database WHERE datname = current_database() AND NOT pg_is_in_recovery()
"""
_OTHERS = """
    SELECT datname FROM pg_database
    WHERE datname <> current_database() AND datconnlimit <> -2 AND (datallowconn OR datname = 'template0')
"""
_ON = "SET LOCAL allow_system_table_mods = on"
_PATIENCE = "SET LOCAL lock_timeout = '2s'"
"""A long transaction that has read pg_settings must not make this one block all others."""


def bring_up_to_date(servers: Servers, writer: str) -> None:
    """Give a running writer's volume today's functions, roles and views. Readers get them with the log.

    An RDS DB instance has none of Aurora's functions; a cluster made from its snapshot gets them here.
    Restartable. If it fails, the volume keeps its functions until the writer starts again.
    """
    is_aurora = not servers.flush  # Only servers without storage nodes flush.
    try:
        says = servers.sessions.rows(writer, _SAYS)
        if not says:
            return
        (noted_there, functions_there, same_icu), has_icu = says[0], servers.template.facts().icu
        another_icu = has_icu if same_icu is None else not same_icu
        if noted_there == noted() and (functions_there or not is_aurora) and not another_icu:
            return
        with servers.sessions.open(writer) as administrator:
            administrator.execute(sql_file("roles.sql").encode())
            todays = _replace_all(administrator, is_aurora=is_aurora)
            others = [name for (name,) in administrator.execute(_OTHERS.encode())]
            administrator.execute("ALTER DATABASE template0 ALLOW_CONNECTIONS true")
            for name in others:
                with servers.sessions.open(writer, dbname=name) as connection:
                    _replace(connection, todays)
                    if another_icu:
                        sort_again(connection)
            administrator.execute("ALTER DATABASE template0 ALLOW_CONNECTIONS false")
            if another_icu:
                sort_again(administrator)
            note(administrator)
        log.info("%s has today's functions now, in %d databases", writer, len(others) + 1)
    except (ClusterError, psycopg.Error) as error:
        said = first_line(error) if isinstance(error, psycopg.Error) else error
        log.warning("%s keeps the functions of an older release until its next start: %s", writer, said)


def _signatures(connection: AdminConnection) -> Signatures:
    return {name: (oid, whole) for name, oid, whole in connection.execute(_SIGNATURES.encode())}


def _replace_all(administrator: AdminConnection, *, is_aurora: bool) -> Signatures:
    """Create the functions again in the administrator's database, which has no users' objects."""
    with administrator.transaction():
        administrator.execute(_ON)
        administrator.execute(_PATIENCE)
        before = _signatures(administrator)
        for name in before:
            administrator.execute(f"DROP FUNCTION {name}".encode())
        administrator.execute(sql_file("functions.sql").encode())
        todays = _signatures(administrator)
        for name in () if is_aurora else todays:
            administrator.execute(f"DROP FUNCTION {name}".encode())
    return todays if is_aurora else {}


def _replace(connection: AdminConnection, todays: Signatures) -> None:
    """Give a database today's functions, and drop those that no longer exist."""
    with connection.transaction():
        connection.execute(_ON)
        connection.execute(_PATIENCE)
        for name, (oid, whole) in _signatures(connection).items():
            doomed = name
            if name in todays:
                if todays[name][1] == whole:
                    continue
                aside = f"aurora_lab_old_{oid}"
                connection.execute(f"ALTER FUNCTION {name} RENAME TO {aside}".encode())
                doomed = aside + name[name.index("(") :]
            try:
                with connection.transaction():
                    connection.execute(f"DROP FUNCTION {doomed}".encode())
            except psycopg.errors.DependentObjectsStillExist:
                log.info("%s stays in %s: a view or function there asks it", doomed, connection.info.dbname)
        connection.execute(sql_file("functions.sql").encode())
        for name in () if todays else _signatures(connection):
            connection.execute(f"DROP FUNCTION {name}".encode())

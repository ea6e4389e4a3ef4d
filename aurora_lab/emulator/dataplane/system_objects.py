"""Migrates Aurora's built-in roles, functions and views in a volume to those of this release, when its writer starts.

A comment on the administrator's database, which snapshots keep, records their version. If it is current, they are
left alone. The learner's objects are preserved. A function whose parameters or result have changed can't be replaced,
so a learner's view that uses it keeps the old function under another name.

The query for that comment also detects a change of the ICU version, which may sort text differently. An index in
the old order would miss rows, and PostgreSQL only warns. So it is rebuilt before the new version is recorded.
"""

import logging
from collections.abc import Mapping

lazy import psycopg

from aurora_lab.emulator.dataplane.connections import AdminConnection, first_error_line
from aurora_lab.emulator.dataplane.servers import PostgreSqlServers
from aurora_lab.emulator.dataplane.template import (
    read_sql_file,
    record_system_objects_version,
    system_objects_version,
)
from aurora_lab.emulator.dataplane.types import ClusterError
from aurora_lab.emulator.runtime import rdsutils

SAME_ICU_SQL = """
    SELECT collversion = pg_collation_actual_version(oid) FROM pg_collation
    WHERE collname = 'und-x-icu' AND collnamespace = 'pg_catalog'::regnamespace
"""
"""Whether a database's collations match the server's ICU. NULL if either the server or the database lacks ICU."""
_OUTDATED_COLLATIONS_SQL = """
    SELECT oid FROM pg_collation WHERE collprovider = 'i' AND collversion <> pg_collation_actual_version(oid)
    UNION ALL
    SELECT 'pg_catalog."default"'::regcollation FROM pg_database WHERE datname = current_database()
    AND datlocprovider = 'i' AND datcollversion <> pg_database_collation_actual_version(oid)
"""
_OUTDATED_INDEXES_SQL = f"""
    WITH outdated AS ({_OUTDATED_COLLATIONS_SQL})
    SELECT indexrelid::regclass::text FROM pg_index JOIN pg_class ON pg_class.oid = indexrelid AND relkind = 'i'
    WHERE indcollation::oid[] && (SELECT array_agg(oid) FROM outdated) OR indexrelid IN (
        SELECT objid FROM pg_depend JOIN outdated ON refobjid = outdated.oid
        WHERE classid = 'pg_class'::regclass AND refclassid = 'pg_collation'::regclass
    )
"""
"""Lists the indexes that use an outdated collation. The second condition covers index expressions."""
_REFRESH_COLLATION_VERSIONS_SQL = """
    UPDATE pg_collation SET collversion = pg_collation_actual_version(oid)
    WHERE collprovider = 'i' AND collversion <> pg_collation_actual_version(oid);
    UPDATE pg_database SET datcollversion = pg_database_collation_actual_version(oid)
    WHERE datname = current_database() AND datlocprovider = 'i'
"""


log = logging.getLogger(__name__)

Signatures = Mapping[str, tuple[int, str]]
"""Maps each Aurora function, by name and input types, to its oid and its full signature."""

_SIGNATURES_SQL = r"""
    SELECT oid::regprocedure::text, oid, pg_get_function_arguments(oid) || ' returns ' || pg_get_function_result(oid)
    FROM pg_proc WHERE pronamespace = 'pg_catalog'::regnamespace AND proname LIKE 'aurora\_%'
"""
_INSTALLED_VERSION_SQL = f"""
    SELECT shobj_description(oid, 'pg_database'), to_regproc('pg_catalog.aurora_version') IS NOT NULL, ({SAME_ICU_SQL})
    FROM pg_database WHERE datname = current_database() AND NOT pg_is_in_recovery()
"""
_MASTER_REPLICATION_SQL = """
    UPDATE pg_authid SET rolreplication = NOT rolreplication
    WHERE rolreplication <> %s AND current_setting('server_version_num')::int >= 160000 AND oid IN (
        SELECT member FROM pg_auth_members
        WHERE roleid = to_regrole('rds_superuser') AND grantor = to_regrole(current_user)
    )
"""
"""Sets the master user's REPLICATION attribute, which stands in for `rds_replication` without the full `rdsutils`.

`pg_hba.conf` still refuses physical replication. In PostgreSQL 15, the attribute would stop the user from changing
their own password.
"""
_OTHER_DATABASES_SQL = """
    SELECT datname FROM pg_database
    WHERE datname <> current_database() AND datconnlimit <> -2 AND (datallowconn OR datname = 'template0')
"""
_ALLOW_CATALOG_CHANGES_SQL = "SET LOCAL allow_system_table_mods = on"
_LOCK_TIMEOUT_SQL = "SET LOCAL lock_timeout = '2s'"
"""Without a timeout, the update could wait behind a long transaction that read pg_settings, and block all others."""


def reindex_for_icu(connection: AdminConnection) -> None:
    """Rebuild the indexes with outdated ICU collations, and import missing collations.

    If that fails, for example because the new version considers two values equal, PostgreSQL keeps warning.
    """
    try:
        with connection.transaction():
            connection.execute("SELECT pg_import_system_collations('pg_catalog')")
            indexes = [name for (name,) in connection.execute(_OUTDATED_INDEXES_SQL)]
            for name in indexes:
                connection.execute(f"REINDEX INDEX {name}")
            for statement in _REFRESH_COLLATION_VERSIONS_SQL.split(";"):
                connection.execute(statement)
    except psycopg.Error as error:
        log.warning(
            "could not reindex %s for this ICU version: %s", connection.info.dbname, first_error_line(error)
        )
    else:
        log.info("reindexed %s for this ICU version (%d indexes)", connection.info.dbname, len(indexes))


def update_system_objects(servers: PostgreSqlServers, writer: str) -> None:
    """Install the current functions, roles and views on a running writer. Readers get them through the WAL.

    An RDS instance has none of Aurora's functions; a cluster that is restored from its snapshot gets them here.
    Restartable. On failure, the volume keeps its old functions until the writer starts again.
    """
    is_aurora = not servers.fsync  # Only RDS instances, which have no storage nodes, use fsync.
    try:
        rows = servers.sessions.query(writer, _INSTALLED_VERSION_SQL)
        if not rows:
            return
        installed_version, has_functions, same_icu = rows[0]
        metadata = servers.template.metadata()
        has_rdsutils = rdsutils.NAME in metadata.preload and metadata.major in rdsutils.MAJORS
        servers.sessions.query(writer, _MASTER_REPLICATION_SQL, not has_rdsutils)
        icu_changed = metadata.has_icu if same_icu is None else not same_icu
        if (
            installed_version == system_objects_version()
            and (has_functions or not is_aurora)
            and not icu_changed
        ):
            return
        with servers.sessions.open(writer) as administrator:
            administrator.execute(read_sql_file("roles.sql"))
            current = _recreate_in_admin_database(administrator, is_aurora=is_aurora)
            other_databases = [name for (name,) in administrator.execute(_OTHER_DATABASES_SQL)]
            administrator.execute("ALTER DATABASE template0 ALLOW_CONNECTIONS true")
            for name in other_databases:
                with servers.sessions.open(writer, dbname=name) as connection:
                    _update_functions(connection, current)
                    if icu_changed:
                        reindex_for_icu(connection)
            administrator.execute("ALTER DATABASE template0 ALLOW_CONNECTIONS false")
            if icu_changed:
                reindex_for_icu(administrator)
            record_system_objects_version(administrator)
        log.info("updated the built-in functions of %s in %d databases", writer, len(other_databases) + 1)
    except (ClusterError, psycopg.Error) as error:
        reason = first_error_line(error) if isinstance(error, psycopg.Error) else error
        log.warning(
            "could not update the built-in functions of %s, and will retry at its next start: %s",
            writer,
            reason,
        )


def _read_signatures(connection: AdminConnection) -> Signatures:
    return {name: (oid, signature) for name, oid, signature in connection.execute(_SIGNATURES_SQL)}


def _recreate_in_admin_database(administrator: AdminConnection, *, is_aurora: bool) -> Signatures:
    """Drop and recreate the functions in the administrator's database, which has no user objects."""
    with administrator.transaction():
        administrator.execute(_ALLOW_CATALOG_CHANGES_SQL)
        administrator.execute(_LOCK_TIMEOUT_SQL)
        _drop_functions(administrator)
        administrator.execute(read_sql_file("functions.sql"))
        if not is_aurora:
            _drop_functions(administrator)
        return _read_signatures(administrator)


def _drop_functions(connection: AdminConnection) -> None:
    for name in _read_signatures(connection):
        connection.execute(f"DROP FUNCTION {name}")


def _update_functions(connection: AdminConnection, current: Signatures) -> None:
    """Install the current functions in a database, and drop obsolete ones."""
    with connection.transaction():
        connection.execute(_ALLOW_CATALOG_CHANGES_SQL)
        connection.execute(_LOCK_TIMEOUT_SQL)
        for name, (oid, signature) in _read_signatures(connection).items():
            obsolete = name
            if name in current:
                if current[name][1] == signature:
                    continue
                old_name = f"aurora_lab_old_{oid}"
                connection.execute(f"ALTER FUNCTION {name} RENAME TO {old_name}")
                obsolete = old_name + name[name.index("(") :]
            try:
                with connection.transaction():
                    connection.execute(f"DROP FUNCTION {obsolete}")
            except psycopg.errors.DependentObjectsStillExist:
                log.info(
                    "keeping %s in %s: a view or function depends on it", obsolete, connection.info.dbname
                )
        connection.execute(read_sql_file("functions.sql"))
        if not current:
            _drop_functions(connection)

"""Prepares a volume when its writer starts.

A new volume gets its master user and initial database. A volume from an earlier release gets the current `mysql`
schema, and its tables are converted to InnoDB.
"""

import logging
from dataclasses import replace

import pymysql

from aurora_lab.emulator.dataplane.mysql import system_schema
from aurora_lab.emulator.dataplane.mysql.servers import MySqlServers
from aurora_lab.emulator.dataplane.mysql.sessions import error_message, quote_identifier
from aurora_lab.emulator.dataplane.types import ClusterError, MasterUser, NotReachableError

log = logging.getLogger(__name__)
_USER_EXISTS_QUERY = "SELECT 1 FROM mysql.user WHERE user = %s"

CONVERT_TIMEOUT_SECONDS = 600.0
"""The timeout for converting one table to InnoDB."""
_NON_INNODB_TABLES_QUERY = """
    SELECT table_schema, table_name FROM information_schema.tables
    WHERE table_type = 'BASE TABLE' AND engine <> 'InnoDB'
      AND table_schema NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')
"""


def needs_bootstrap(servers: MySqlServers) -> bool:
    """Return whether the master user and the initial database have yet to be created."""
    record = servers.layout.bootstrap_record()
    return record is not None and record.master is not None


def bootstrap_volume(servers: MySqlServers, writer: str) -> None:
    """Create the master user and the initial database on the running writer. Idempotent.

    Raise NotReachableError or ClusterError.
    """
    record = servers.layout.bootstrap_record()
    if record is None or record.master is None:
        return
    with servers.sessions.cached_cursor(writer) as cursor:
        # If a backtracked volume has the master user but no initial database, that database was dropped on purpose.
        backtracked = record.template.parent == servers.layout.volume
        dropped = backtracked and cursor.execute(_USER_EXISTS_QUERY, (record.master.username,))
        if record.database and not dropped:
            cursor.execute(f"CREATE DATABASE IF NOT EXISTS {quote_identifier(record.database)}")
        _create_master_user(cursor, servers, record.master)
    servers.layout.set_bootstrap_record(replace(record, master=None, database=None))


def _create_master_user(cursor: pymysql.cursors.Cursor, servers: MySqlServers, master: MasterUser) -> None:
    cursor.execute("CREATE USER IF NOT EXISTS %s@'%%' IDENTIFIED BY %s", (master.username, master.password))
    set_master_password(cursor, servers, master)


def set_master_password(cursor: pymysql.cursors.Cursor, servers: MySqlServers, master: MasterUser) -> None:
    """Set the password with the plugin of the version or cluster (FACTS 12.19), and restore the master user's role."""
    plugin = "mysql_native_password"
    if not servers.template.version.startswith("8.0"):
        cursor.execute("SELECT @@global.authentication_policy")
        ((policy,),) = cursor.fetchall()
        plugin = policy.partition(":")[2] or "caching_sha2_password"
    cursor.execute("ALTER USER %s@'%%' IDENTIFIED WITH %s BY %s", (master.username, plugin, master.password))
    cursor.execute("GRANT rds_superuser_role TO %s@'%%' WITH ADMIN OPTION", (master.username,))
    cursor.execute("SET DEFAULT ROLE ALL TO %s@'%%'", (master.username,))


def update_system_schema(servers: MySqlServers, writer: str) -> None:
    """Update the privileges and procedures on an earlier release's volume.

    Readers and backups get the changes through the binlog.
    """
    mysql_version = servers.runtime.version()
    try:
        with servers.sessions.cached_cursor(writer) as cursor:
            if not system_schema.is_schema_current(cursor, mysql_version):
                system_schema.install_schema(cursor, mysql_version)
    except NotReachableError:
        raise
    except ClusterError as error:  # earlier releases let users create tables with these names
        log.warning("The mysql schema was not updated: %s", error)


def convert_tables_to_innodb(servers: MySqlServers, writer: str) -> bool:
    """Convert tables of other storage engines, which earlier releases of the lab allowed, to InnoDB.

    Return whether any table was converted. Readers and backups don't have the rows of such tables.
    """
    converted = False
    # This query uses the default timeout, so that the caller notices a hung writer.
    if not (tables := servers.sessions.query(writer, _NON_INNODB_TABLES_QUERY)):
        return False
    with servers.sessions.open(writer, CONVERT_TIMEOUT_SECONDS) as connection, connection.cursor() as cursor:
        for schema, table in tables:
            try:
                cursor.execute(
                    f"ALTER TABLE {quote_identifier(schema)}.{quote_identifier(table)} ENGINE = InnoDB"
                )
                converted = True
            except pymysql.MySQLError as error:
                log.warning("%s.%s could not be converted to InnoDB: %s", schema, table, error_message(error))
    return converted

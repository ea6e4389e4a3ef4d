"""Migrates a volume or snapshot of an earlier release when its writer starts, since that needs a running server.

It gets the current `mysql` schema, and its tables are converted to InnoDB.
"""

import logging

import pymysql

from aurora_lab.emulator.dataplane.mysql import system_schema
from aurora_lab.emulator.dataplane.mysql.servers import MySqlServers
from aurora_lab.emulator.dataplane.mysql.sessions import error_message, quote_identifier
from aurora_lab.emulator.dataplane.types import ClusterError, NotReachableError

log = logging.getLogger(__name__)

CONVERT_TIMEOUT_SECONDS = 600.0
"""The timeout for converting one table to InnoDB."""
_NON_INNODB_TABLES_QUERY = """
    SELECT table_schema, table_name FROM information_schema.tables
    WHERE table_type = 'BASE TABLE' AND engine <> 'InnoDB'
      AND table_schema NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')
"""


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

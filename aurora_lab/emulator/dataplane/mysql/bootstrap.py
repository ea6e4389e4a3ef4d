"""Gives a new volume its master user and initial database, when its writer starts."""

from dataclasses import replace

import pymysql

from aurora_lab.emulator.dataplane.mysql.servers import MySqlServers
from aurora_lab.emulator.dataplane.mysql.sessions import quote_identifier
from aurora_lab.emulator.dataplane.types import MasterUser

_USER_EXISTS_QUERY = "SELECT 1 FROM mysql.user WHERE user = %s"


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

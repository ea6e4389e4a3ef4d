"""Installs `system.sql` into the `mysql` schema of a template or a volume (FACTS 12.20)."""

from hashlib import sha256
from importlib.resources import files

from pymysql.cursors import Cursor

from aurora_lab.emulator.runtime.mysql.versions import parse_version

PRIVILEGES_80 = "SET_USER_ID"
PRIVILEGES_84 = (
    "SET_ANY_DEFINER, ALLOW_NONEXISTENT_DEFINER, OPTIMIZE_LOCAL_TABLE, "
    "FLUSH_OPTIMIZER_COSTS, FLUSH_PRIVILEGES, FLUSH_STATUS, FLUSH_TABLES, FLUSH_USER_RESOURCES"
)
_INSTALLED_DIGEST_QUERY = """
    SELECT table_comment FROM information_schema.tables
    WHERE table_schema = 'mysql' AND table_name = 'rds_configuration'
"""


def load_system_sql(mysql_version: str) -> str:
    """Return `system.sql` with the privileges of a MySQL version filled in."""
    text = files("aurora_lab.emulator.dataplane.mysql").joinpath("system.sql").read_text(encoding="utf-8")
    return text.replace(
        "{rights_of_the_version}", PRIVILEGES_84 if parse_version(mysql_version) >= (8, 4) else PRIVILEGES_80
    )


def system_sql_digest(mysql_version: str) -> str:
    """Return the digest that marks `system.sql` as installed.

    It is stored as a comment on the table `mysql.rds_configuration`, so snapshots and restores keep it.
    """
    return sha256(load_system_sql(mysql_version).encode()).hexdigest()[:12]


def is_schema_current(cursor: Cursor, mysql_version: str) -> bool:
    cursor.execute(_INSTALLED_DIGEST_QUERY)
    return cursor.fetchone() == (system_sql_digest(mysql_version),)


def install_schema(cursor: Cursor, mysql_version: str) -> None:
    """Run `system.sql` with an administrator's cursor. Idempotent. Raise pymysql.Error."""
    # Routines store the settings that they were created with, which must not depend on the cluster's parameters.
    cursor.execute("SET sql_mode = 'STRICT_ALL_TABLES', autocommit = 1")
    for statement in load_system_sql(mysql_version).split(";\n\n"):
        cursor.execute(statement)
    cursor.execute("ALTER TABLE mysql.rds_configuration COMMENT = %s", (system_sql_digest(mysql_version),))

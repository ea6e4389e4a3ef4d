"""Brings the database `mysql` of a template or a volume up to `system.sql` (FACTS 12.20)."""

from __future__ import annotations

from hashlib import sha256
from importlib.resources import files

from pymysql.cursors import Cursor

from aurora_lab.emulator.runtime.mysql.versions import number

RIGHTS_OF_80 = "SET_USER_ID"
RIGHTS_OF_84 = (
    "SET_ANY_DEFINER, ALLOW_NONEXISTENT_DEFINER, OPTIMIZE_LOCAL_TABLE, "
    "FLUSH_OPTIMIZER_COSTS, FLUSH_PRIVILEGES, FLUSH_STATUS, FLUSH_TABLES, FLUSH_USER_RESOURCES"
)
_EDITION = """
    SELECT table_comment FROM information_schema.tables
    WHERE table_schema = 'mysql' AND table_name = 'rds_configuration'
"""


def script(server: str) -> str:
    """The statements for a version of MySQL."""
    text = files("aurora_lab.emulator.dataplane.mysql").joinpath("system.sql").read_text(encoding="utf-8")
    return text.replace("{rights_of_the_version}", RIGHTS_OF_84 if number(server) >= (8, 4) else RIGHTS_OF_80)


def edition(server: str) -> str:
    """The mark of data that have had the script. It lies in them, so it gets into snapshots and restores."""
    return sha256(script(server).encode()).hexdigest()[:12]


def is_current(cursor: Cursor, server: str) -> bool:
    cursor.execute(_EDITION)
    return cursor.fetchone() == (edition(server),)


def install(cursor: Cursor, server: str) -> None:
    """Run the script as the administrator. Repeatable. Raises pymysql.Error."""
    # Routines keep these as they are now, whatever the cluster's parameters say.
    cursor.execute("SET sql_mode = 'STRICT_ALL_TABLES', autocommit = 1")
    for statement in script(server).split(";\n\n"):
        cursor.execute(statement)
    cursor.execute("ALTER TABLE mysql.rds_configuration COMMENT = %s", (edition(server),))

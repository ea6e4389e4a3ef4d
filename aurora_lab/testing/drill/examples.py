"""Short code examples that fix each mistake, for the driver that the program uses."""

import re
from collections.abc import Sequence

from aurora_lab.testing.cluster import MYSQL, POSTGRESQL

DRIVER_MARKERS = {
    POSTGRESQL: {
        "asyncpg": re.compile(r"/asyncpg/"),
        "psycopg": re.compile(r"/psycopg(_binary|_c)?/(pq|_psycopg|connection)\b"),
        "JDBC": re.compile(r"/postgresql(-jdbc\d*)?(-[\d.]+)?\.jar$|\borg\.postgresql\."),
        "node-postgres": re.compile(r"/node_modules/pg(-pool|-protocol)?/"),
        "libpq": re.compile(r"/libpq[-.]"),
    },
    MYSQL: {
        "JDBC": re.compile(r"/mysql-connector-j[^/]*\.jar$|\bcom\.mysql\.cj\."),
        "Ruby's mysql2": re.compile(r"/mysql2/mysql2\.(so|bundle)$"),
        "mysqlclient": re.compile(r"/MySQLdb/"),
        "PyMySQL": re.compile(r"/pymysql/|\bpymysql\.err\."),
    },
}
"""Matches a file of each driver, or its name in a stack trace. A runtime proves nothing: each has several drivers."""
NO_TIMEOUT = "waits without a limit"
KEEPS_BAD_CONNECTION = "keeps a bad connection"
NO_ERROR_LISTENER = "hears no error"
CONFIRMS_TOO_EARLY = "confirms too early"
STORES_TWICE = "stores twice"
WRITES_TO_READER = "writes to a reader"
LONG_BACKOFF = "pauses"
LEAKS_POOL = "leaks its pool"
NEVER_COMMITS = "never commits"
RETRIES_STORED_KEY = "retries a stored key"
ANY_DRIVER = "any driver"
TABLES = "your tables"
"""A placeholder that the report replaces with the tables' names."""

POSTGRESQL_EXAMPLES: dict[str, dict[str, tuple[str, ...]]] = {
    NO_TIMEOUT: {
        "psycopg": (
            "psycopg.connect(url, connect_timeout=3, tcp_user_timeout=3000,",
            "                keepalives_idle=1, keepalives_interval=1, keepalives_count=3)",
        ),
        "asyncpg": ("pool = await asyncpg.create_pool(url, timeout=3, command_timeout=2)",),
        "JDBC": ("jdbc:postgresql://HOST/DATABASE?connectTimeout=3&socketTimeout=2",),
        "node-postgres": (
            "new Pool({ connectionString, connectionTimeoutMillis: 3000, query_timeout: 3000 });",
        ),
        "libpq": (
            "# in the connection string, or one per line under [NAME] in ~/.pg_service.conf, with PGSERVICE=NAME",
            "connect_timeout=3 tcp_user_timeout=3000",
            "keepalives_idle=1 keepalives_interval=1 keepalives_count=3",
        ),
    },
    KEEPS_BAD_CONNECTION: {
        "psycopg": (
            "except psycopg.Error:",
            "    connection.close()  # SQLAlchemy: engine.dispose(); Django: django.db.connection.close()",
            "    raise",
        ),
        "asyncpg": (
            "except (OSError, asyncpg.PostgresError, asyncpg.InterfaceError):",
            "    await pool.expire_connections()",
            "    raise",
        ),
        "JDBC": (
            "} catch (SQLException error) {  // with HikariCP",
            "    pool.getHikariPoolMXBean().softEvictConnections();",
            "}",
        ),
        "node-postgres": (
            "const client = await pool.connect();",
            "try { await work(client); client.release(); }",
            "catch (error) { client.release(true); throw error; }",
        ),
    },
    LEAKS_POOL: {
        "psycopg": ("with pool.connection() as connection:  # returns it, even after an error",),
    },
    NO_ERROR_LISTENER: {
        "node-postgres": (
            "pool.on('error', console.error);  // for idle connections",
            "pool.on('connect', (client) => client.on('error', console.error));  // for those in use",
        )
    },
    CONFIRMS_TOO_EARLY: {ANY_DRIVER: ("COMMIT;", "-- only now confirm the row")},
    STORES_TWICE: {
        ANY_DRIVER: (
            "-- in a new table, whose primary key $1 is made once, before the first attempt",
            "INSERT INTO request_keys VALUES ($1) ON CONFLICT DO NOTHING RETURNING true;",
            f"-- only if that returned a row, and in the same transaction, write to {TABLES}",
        )
    },
}
# A driver option that accepts only the writer works with every pool. node-postgres has no such option.
POSTGRESQL_EXAMPLES[WRITES_TO_READER] = {
    "psycopg": ('psycopg.connect(url, target_session_attrs="read-write")',),
    "asyncpg": ('pool = await asyncpg.create_pool(url, target_session_attrs="read-write")',),
    "JDBC": ("jdbc:postgresql://HOST/DATABASE?targetServerType=primary",),
    "node-postgres": POSTGRESQL_EXAMPLES[KEEPS_BAD_CONNECTION]["node-postgres"],
    "libpq": ("export PGTARGETSESSIONATTRS=read-write",),
}

MYSQL_EXAMPLES: dict[str, dict[str, tuple[str, ...]]] = {
    NO_TIMEOUT: {
        "JDBC": ("jdbc:mysql://HOST/DATABASE?connectTimeout=3000&socketTimeout=2000",),
        "Ruby's mysql2": (
            "Mysql2::Client.new(host: host, connect_timeout: 3, read_timeout: 2, write_timeout: 2)",
        ),
        **dict.fromkeys(
            ("PyMySQL", "mysqlclient"),
            ("connect(host=host, connect_timeout=3, read_timeout=2, write_timeout=2)",),
        ),
    },
    KEEPS_BAD_CONNECTION: {"JDBC": POSTGRESQL_EXAMPLES[KEEPS_BAD_CONNECTION]["JDBC"]},
    WRITES_TO_READER: {"JDBC": POSTGRESQL_EXAMPLES[KEEPS_BAD_CONNECTION]["JDBC"]},
    CONFIRMS_TOO_EARLY: POSTGRESQL_EXAMPLES[CONFIRMS_TOO_EARLY],
    STORES_TWICE: {
        ANY_DRIVER: (
            "-- in a new table, whose primary key is made once, before the first attempt",
            "INSERT INTO request_keys VALUES (?);",
            "-- on error 1062, an earlier attempt has succeeded: ROLLBACK, and stop here",
            f"-- otherwise, in the same transaction, write to {TABLES}",
        )
    },
}


def example_fix_lines(mistake: str, driver: str, engine: str = POSTGRESQL) -> list[str]:
    """Return the lines to print below the advice, or an empty list if there is no example for this driver."""
    if mistake == LONG_BACKOFF:
        return [
            (
                "Use a longer --gap SECONDS to find out whether the program paused or stopped, or to allow an "
                "acceptable pause."
            )
        ]
    by_driver = (MYSQL_EXAMPLES if engine == MYSQL else POSTGRESQL_EXAMPLES).get(mistake, {})
    name = driver if driver in by_driver else ANY_DRIVER
    return [f"With {name}:", *(f"    {line}" for line in by_driver[name])] if name in by_driver else []


def detect_driver(evidence: Sequence[str], engine: str) -> str:
    """Return the one driver that a program's files and output show, or an empty string if there is none, or several."""
    names = {name for name, marker in DRIVER_MARKERS[engine].items() if any(map(marker.search, evidence))}
    if "psycopg" in names:
        names.discard("libpq")  # psycopg is built on it
    return names.pop() if len(names) == 1 else ""

"""Short code examples that fix each mistake, for the driver that the program uses."""

from __future__ import annotations

from collections.abc import Sequence

from aurora_lab.testing.cluster import MYSQL, POSTGRESQL

DRIVER_PATH_MARKERS = {
    POSTGRESQL: {
        "asyncpg": "/asyncpg/",
        "psycopg": "/psycopg",
        "JDBC": "/libjvm.",
        "node-postgres": "/bin/node",
        "libpq": "/libpq",
    },
    MYSQL: {"JDBC": "/libjvm.", "Ruby's mysql2": "/mysql2/mysql2.", "Python": "/bin/python"},
}
"""Part of the path of a file that each driver loads. Drivers don't identify themselves when they connect."""
NO_TIMEOUT, KEEPS_BAD_CONNECTION, NO_ERROR_LISTENER = (
    "waits without a limit",
    "keeps a bad connection",
    "hears no error",
)
CONFIRMS_TOO_EARLY, STORES_TWICE, WRITES_TO_READER = (
    "confirms too early",
    "stores twice",
    "writes to a reader",
)
LONG_BACKOFF = "pauses"
ANY_DRIVER = "any driver"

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
    NO_ERROR_LISTENER: {
        "node-postgres": (
            "pool.on('error', console.error);  // for idle connections",
            "pool.on('connect', (client) => client.on('error', console.error));  // for those in use",
        )
    },
    CONFIRMS_TOO_EARLY: {ANY_DRIVER: ("INSERT INTO orders …;", "COMMIT;", "-- only now tell the customer")},
    STORES_TWICE: {
        ANY_DRIVER: (
            "-- $1 is generated once, before the first attempt",
            "INSERT INTO orders (id, item) VALUES ($1, $2)",
            "ON CONFLICT (id) DO NOTHING;",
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
        "Python": (
            "# PyMySQL and mysqlclient",
            "connect(host=host, connect_timeout=3, read_timeout=2, write_timeout=2)",
        ),
    },
    KEEPS_BAD_CONNECTION: {"JDBC": POSTGRESQL_EXAMPLES[KEEPS_BAD_CONNECTION]["JDBC"]},
    WRITES_TO_READER: {"JDBC": POSTGRESQL_EXAMPLES[KEEPS_BAD_CONNECTION]["JDBC"]},
    CONFIRMS_TOO_EARLY: POSTGRESQL_EXAMPLES[CONFIRMS_TOO_EARLY],
    STORES_TWICE: {
        ANY_DRIVER: (
            "-- the id is generated once, before the first attempt",
            "INSERT INTO orders (id, item) VALUES (?, ?)",
            "ON DUPLICATE KEY UPDATE id = id;",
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


def detect_driver(loaded_files: Sequence[str], engine: str) -> str:
    """Guess a program's driver from the files that it has loaded. Return an empty string if none matches."""
    return next(
        (
            name
            for name, marker in DRIVER_PATH_MARKERS[engine].items()
            if any(marker in path for path in loaded_files)
        ),
        "",
    )

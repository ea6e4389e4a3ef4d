"""What mends a mistake, in three lines for the driver that the program uses."""

from __future__ import annotations

from collections.abc import Sequence

from aurora_lab.testing.cluster import MYSQL, POSTGRESQL

DRIVERS = {
    POSTGRESQL: {
        "asyncpg": "/asyncpg/",
        "psycopg": "/psycopg",
        "JDBC": "/libjvm.",
        "node-postgres": "/bin/node",
        "libpq": "/libpq",
    },
    MYSQL: {"JDBC": "/libjvm.", "Ruby's mysql2": "/mysql2/mysql2.", "Python": "/bin/python"},
}
"""How to know each by a file that its process has loaded. Drivers don't name themselves when they connect."""
WAITS, KEEPS, UNHEARD = "waits without a limit", "keeps a bad connection", "hears no error"
EARLY, TWICE, READER = "confirms too early", "stores twice", "writes to a reader"
PAUSES = "pauses"
ANY = "any driver"

EXAMPLES: dict[str, dict[str, tuple[str, ...]]] = {
    WAITS: {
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
            "# in the connection string, or one a line under [NAME] in ~/.pg_service.conf, with PGSERVICE=NAME",
            "connect_timeout=3 tcp_user_timeout=3000",
            "keepalives_idle=1 keepalives_interval=1 keepalives_count=3",
        ),
    },
    KEEPS: {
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
    UNHEARD: {
        "node-postgres": (
            "pool.on('error', console.error);  // for idle connections",
            "pool.on('connect', (client) => client.on('error', console.error));  // for those in use",
        )
    },
    EARLY: {ANY: ("INSERT INTO orders …;", "COMMIT;", "-- only now tell the customer")},
    TWICE: {
        ANY: (
            "-- $1 is made once, before the first try",
            "INSERT INTO orders (id, item) VALUES ($1, $2)",
            "ON CONFLICT (id) DO NOTHING;",
        )
    },
}
# A driver that takes only the writer works with every pool. node-postgres has no such option.
EXAMPLES[READER] = {
    "psycopg": ('psycopg.connect(url, target_session_attrs="read-write")',),
    "asyncpg": ('pool = await asyncpg.create_pool(url, target_session_attrs="read-write")',),
    "JDBC": ("jdbc:postgresql://HOST/DATABASE?targetServerType=primary",),
    "node-postgres": EXAMPLES[KEEPS]["node-postgres"],
    "libpq": ("export PGTARGETSESSIONATTRS=read-write",),
}

OF_MYSQL: dict[str, dict[str, tuple[str, ...]]] = {
    WAITS: {
        "JDBC": ("jdbc:mysql://HOST/DATABASE?connectTimeout=3000&socketTimeout=2000",),
        "Ruby's mysql2": (
            "Mysql2::Client.new(host: host, connect_timeout: 3, read_timeout: 2, write_timeout: 2)",
        ),
        "Python": (
            "# PyMySQL and mysqlclient",
            "connect(host=host, connect_timeout=3, read_timeout=2, write_timeout=2)",
        ),
    },
    KEEPS: {"JDBC": EXAMPLES[KEEPS]["JDBC"]},
    READER: {"JDBC": EXAMPLES[KEEPS]["JDBC"]},
    EARLY: EXAMPLES[EARLY],
    TWICE: {
        ANY: (
            "-- the id is made once, before the first try",
            "INSERT INTO orders (id, item) VALUES (?, ?)",
            "ON DUPLICATE KEY UPDATE id = id;",
        )
    },
}


def example(mistake: str, driver: str, engine: str = POSTGRESQL) -> list[str]:
    """The lines to show below the advice; none if there are none for this driver."""
    if mistake == PAUSES:
        return [
            "A longer --gap SECONDS tells a pause from a stop, and allows for a pause that you can live with."
        ]
    known = (OF_MYSQL if engine == MYSQL else EXAMPLES).get(mistake, {})
    name = driver if driver in known else ANY
    return [f"With {name}:", *(f"    {line}" for line in known[name])] if name in known else []


def driver_for(loaded: Sequence[str], engine: str) -> str:
    """The driver that a program seems to use, by the files that it has loaded; empty if there's no telling."""
    return next((name for name, sign in DRIVERS[engine].items() if any(sign in path for path in loaded)), "")

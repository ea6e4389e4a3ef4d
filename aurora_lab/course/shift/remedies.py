"""For each incident, two shell commands that fix it without harming any other program.

The first command usually identifies the culprit. The tests fix each incident with exactly these commands.
"""

from aurora_lab.course.scenarios.pizzeria_schema import LOOKUP_COLUMNS
from aurora_lab.course.shift.shop import CLUSTER
from aurora_lab.testing.cluster import ProgramCluster

TERMINATE_SQL = "select pg_terminate_backend(pid) from pg_stat_activity where application_name = '{program}'"
REMEDIES = {
    "old connection": (
        'psql -h $READER -c "select application_name, query from pg_stat_activity where datname is not null"',
        f'psql -h $READER -c "{TERMINATE_SQL}"',
    ),
    "old endpoint": (
        f"aws rds describe-db-cluster-endpoints --db-cluster-identifier {CLUSTER}",
        (
            "aws rds modify-db-cluster-endpoint --db-cluster-endpoint-identifier {program}-orders "
            "--endpoint-type WRITER --static-members $(psql -XAtc 'select server_id from aurora_replica_status()')"
        ),
    ),
    "old password": (
        'psql -c "select rolname, rolvaliduntil from pg_roles where rolvaliduntil < now()"',
        """psql -c "alter role {program} valid until 'infinity'\"""",
    ),
    "no connections": (
        'psql -d postgres -c "select application_name, state, count(*) from pg_stat_activity group by 1, 2"',
        f"""psql -d postgres -c "{TERMINATE_SQL} and state = 'idle'\"""",
    ),
    "migration": (
        """psql -c "select application_name, query from pg_stat_activity where wait_event = 'relation'\"""",
        f"""psql -c "{TERMINATE_SQL} and wait_event = 'relation'\"""",
    ),
    "read only": (
        'psql -c "select rolname, rolconfig from pg_roles where rolconfig is not null"',
        'psql -c "alter role {program} reset default_transaction_read_only"',
    ),
    "forgotten transaction": (
        'psql -c "select application_name, state from pg_stat_activity where backend_xid is not null"',
        f'psql -c "{TERMINATE_SQL} and backend_xid is not null"',
    ),
    "no index": (
        """psql -c "select application_name, query from pg_stat_activity where state = 'active'\"""",
        'psql -c "create index concurrently on orders ({column})"',
    ),
    "dead rows": (
        'psql -h $READER -c "select application_name, xact_start from pg_stat_activity where backend_xmin is not null"',
        f'psql -h $READER -c "{TERMINATE_SQL} and backend_xmin is not null"',
    ),
    "plan flip": (
        """psql -c "select application_name, query from pg_stat_activity where state = 'active'\"""",
        'psql -c "analyze orders"',
    ),
    "abandoned slot": (
        'psql -c "select slot_name, active, age(catalog_xmin) from pg_replication_slots"',
        """psql -c "select pg_drop_replication_slot('{program}')\"""",
    ),
    "old transaction IDs": (
        """psql -c "select application_name, query from pg_stat_activity where wait_event = 'relation'\"""",
        f"""psql -c "{TERMINATE_SQL} and wait_event = 'relation'\"""",
    ),
    # The program can reconnect until the reader has replayed NOLOGIN, but the program's lock blocks that replay. Its
    # session may therefore have to be terminated several times.
    "report": (
        'psql -c "alter role {program} nologin"',
        f'for try in 1 2 3 4 5; do psql -h $READER -c "{TERMINATE_SQL}"; sleep 1; done',
    ),
}


def remedy_commands(incident: str, program: str) -> list[str]:
    """Return the two commands that fix the named incident when `program` causes it."""
    return [line.format(program=program, column=LOOKUP_COLUMNS.get(program)) for line in REMEDIES[incident]]


def shell_exports(cluster: ProgramCluster) -> list[str]:
    """Return the `export` lines that point a lab shell to the pizzeria's cluster."""
    login = cluster.login
    return [
        f"export PGHOST={cluster.endpoint}",
        f"export READER={cluster.reader_endpoint}",
        f"export PGUSER={login.user} PGPASSWORD={login.password} PGDATABASE={login.database}",
    ]

"""What mends each incident without harming anybody, as two lines for the terminal of a shift.

The first usually shows who is behind it. The tests cure each incident with these very lines.
"""

from __future__ import annotations

from aurora_lab.course.scenarios.lesson_16 import LOOKUPS
from aurora_lab.course.shift.shop import CLUSTER
from aurora_lab.testing.cluster import ProgramCluster

END = "select pg_terminate_backend(pid) from pg_stat_activity where application_name = '{program}'"
CURES = {
    "old connection": (
        'psql -h $READER -c "select application_name, query from pg_stat_activity where datname is not null"',
        f'psql -h $READER -c "{END}"',
    ),
    "old endpoint": (
        f"aws rds describe-db-cluster-endpoints --db-cluster-identifier {CLUSTER}",
        (
            "aws rds modify-db-cluster-endpoint --db-cluster-endpoint-identifier {program}-orders "
            "--static-members $(psql -XAtc 'select aurora_db_instance_identifier()')"
        ),
    ),
    "old password": (
        'psql -c "select rolname, rolvaliduntil from pg_roles where rolvaliduntil < now()"',
        """psql -c "alter role {program} valid until 'infinity'\"""",
    ),
    "no connections": (
        'psql -d postgres -c "select application_name, state, count(*) from pg_stat_activity group by 1, 2"',
        f"""psql -d postgres -c "{END} and state = 'idle'\"""",
    ),
    "migration": (
        """psql -c "select application_name, query from pg_stat_activity where wait_event = 'relation'\"""",
        f"""psql -c "{END} and wait_event = 'relation'\"""",
    ),
    "read only": (
        'psql -c "select rolname, rolconfig from pg_roles where rolconfig is not null"',
        'psql -c "alter role {program} reset default_transaction_read_only"',
    ),
    "forgotten transaction": (
        'psql -c "select application_name, state from pg_stat_activity where backend_xid is not null"',
        f'psql -c "{END} and backend_xid is not null"',
    ),
    "no index": (
        """psql -c "select application_name, query from pg_stat_activity where state = 'active'\"""",
        'psql -c "create index concurrently on orders ({column})"',
    ),
    "dead rows": (
        'psql -h $READER -c "select application_name, xact_start from pg_stat_activity where backend_xmin is not null"',
        f'psql -h $READER -c "{END} and backend_xmin is not null"',
    ),
    # It comes back until the reader has heard that it may not, and its own lock keeps the reader from hearing.
    "report": (
        'psql -c "alter role {program} nologin"',
        f'for try in 1 2 3 4 5; do psql -h $READER -c "{END}"; sleep 1; done',
    ),
}


def cure(incident: str, program: str) -> list[str]:
    """The two lines for an incident, by its name, and the program behind it."""
    return [line.format(program=program, column=LOOKUPS.get(program)) for line in CURES[incident]]


def exports(cluster: ProgramCluster) -> list[str]:
    """The lines that lead a lab shell to the pizzeria."""
    login = cluster.login
    return [
        f"export PGHOST={cluster.endpoint}",
        f"export READER={cluster.reader_endpoint}",
        f"export PGUSER={login.user} PGPASSWORD={login.password} PGDATABASE={login.database}",
    ]

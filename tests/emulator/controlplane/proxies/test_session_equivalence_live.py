"""Tests that random sessions get the same results through a proxy as on direct connections."""

from dataclasses import dataclass, field
from typing import Any, cast

import psycopg
import pytest
from hypothesis import HealthCheck, example, given, settings
from hypothesis import strategies as st
from psycopg.pq import TransactionStatus

from support.live.proxies import backend_pid
from support.live.region import LocalRegion, unique_name

NON_PINNING = (
    "select 6 * 7",
    "insert into {t} values (1), (2)",
    "insert into {t} values (%s)",
    "update {t} set n = n + %s",
    "select count(*), sum(n) from {t}",
    "select n from {t} where n > %s order by n",
    "begin",
    "commit",
    "rollback",
    "savepoint here",
    "rollback to here",
    "set local work_mem = '7MB'",
    "begin; set local work_mem = '6MB'; insert into {t} values (5)",
    "show work_mem",
    "select 1 / 0",
    "select * from nowhere",
    "execute greeting",  # exists only if a pinned session has prepared it
    "truncate {t}; select 1",
    "do $$ begin perform 1; end $$",
)
PINNING = (
    "set work_mem = '9MB'",
    "reset work_mem",
    "select set_config('work_mem', '8MB', false)",
    "create temp table if not exists own (n int)",
    "prepare greeting as select 'hello'",
    "declare rows cursor with hold for select generate_series(1, 3)",
    "select nextval('{t}_numbers')",
    "select lastval()",
    "select pg_try_advisory_lock({key})",
    "listen news",
    "select '" + "x" * 17_000 + "'",
)
"""The statements that pin a PostgreSQL session, according to AWS (UG `rds-proxy-pinning`)."""
DEPENDENT = (
    "insert into own values (1)",
    "select count(*) from own",
    "fetch 2 from rows",
    "select 'anything'",
)
"""Statements that use session state left by a pinning statement, but don't pin the session themselves."""
PINS = {*PINNING, "execute greeting"}

steps = st.tuples(
    st.integers(0, 1), st.sampled_from((*NON_PINNING, *NON_PINNING, *DEPENDENT, *PINNING)), st.integers(0, 9)
)


@dataclass
class SessionPair:
    """The same session twice: through the proxy, and on a direct connection."""

    proxied: psycopg.Connection[Any]
    direct: psycopg.Connection[Any]
    tables: tuple[str, str]
    pinned: bool = False
    history: list[str] = field(default_factory=list)

    def execute_and_compare(self, sql: str, number: int) -> None:
        """Run a statement on both: rows or error, and the state of the transaction, must be the same."""
        # In a failed transaction, a statement has no effect.
        self.pinned |= sql in PINS and self.direct.info.transaction_status != TransactionStatus.INERROR
        self.history.append(sql[:60])
        outcomes = [
            outcome(session, sql.replace("{t}", table).replace("{key}", str(key)), number)
            for key, (session, table) in enumerate(
                zip((self.proxied, self.direct), self.tables, strict=True), id(self) % 1_000_000 * 2
            )
        ]
        assert outcomes[0] == outcomes[1], self.history


def outcome(session: psycopg.Connection[Any], sql: str, number: int) -> tuple[Any, ...]:
    """Return a statement's rows, status or SQLSTATE, and the transaction status after it."""
    try:
        cursor = session.execute(cast("Any", sql), [number] if "%s" in sql else None)
        rows = cursor.fetchall() if cursor.description else cursor.statusmessage
    except psycopg.Error as error:
        rows = error.sqlstate
    return rows, session.info.transaction_status


@pytest.mark.slow
@settings(max_examples=25, deadline=None, suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(program=st.lists(steps, min_size=4, max_size=25), prepares=st.sampled_from((None, 0, 2)))
@example(program=[(0, sql, 1) for sql in NON_PINNING] + [(1, sql, 2) for sql in NON_PINNING], prepares=0)
@example(
    program=[(0, sql, 1) for sql in (*PINNING, *DEPENDENT, "execute greeting", "show work_mem")], prepares=2
)
def test_random_statements_give_same_results_as_direct_connection(
    region: LocalRegion,
    proxied: tuple[str, str],
    program: list[tuple[int, str, int]],
    prepares: int | None,
) -> None:
    (cluster, host) = proxied
    writer = region.rds.describe_db_clusters(DBClusterIdentifier=cluster)["DBClusters"][0]["Endpoint"]
    with region.connect(writer) as administrator:
        pairs = []
        for _ in range(2):
            tables = (unique_name("a").replace("-", "_"), unique_name("b").replace("-", "_"))
            for table in tables:
                administrator.execute(
                    cast("Any", f"create table {table} (n int); create sequence {table}_numbers")
                )
            connections = [
                region.connect(endpoint, prepare_threshold=prepares) for endpoint in (host, writer)
            ]
            pairs.append(SessionPair(connections[0], connections[1], tables))
    try:
        for index, sql, number in program:
            pairs[index].execute_and_compare(sql, number)
        for pair in pairs:
            pair.execute_and_compare("rollback", 0)
        with region.connect(host) as newcomer:
            shared = backend_pid(newcomer)
            for pair in pairs:
                has_separate_backend = backend_pid(pair.proxied) != shared
                # psycopg sends DEALLOCATE ALL after a ROLLBACK if it has prepared statements, which may pin the
                # session too.
                assert has_separate_backend == pair.pinned or (
                    has_separate_backend and prepares is not None
                ), pair.history
    finally:
        for pair in pairs:
            pair.proxied.close()
            pair.direct.close()

"""Whatever sessions do through a proxy, each gets what it would get on a connection of its own."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any, cast

import psycopg
from hypothesis import HealthCheck, example, given, settings
from hypothesis import strategies as st
from psycopg.pq import TransactionStatus

from support import marks
from support.live.proxies import backend_pid
from support.live.region import LocalRegion, unique_name

FREE = (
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
    "execute greeting",  # there is none, unless a session that is pinned has prepared it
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
"""What AWS documents for PostgreSQL (UG `rds-proxy-pinning`)."""
AFTER = ("insert into own values (1)", "select count(*) from own", "fetch 2 from rows", "select 'anything'")
"""What relies on one of these; nothing of it pins."""
PINS = {*PINNING, "execute greeting"}

steps = st.tuples(st.integers(0, 1), st.sampled_from((*FREE, *FREE, *AFTER, *PINNING)), st.integers(0, 9))


@dataclass
class Pair:
    """The same session twice: through the proxy, and on a connection of its own."""

    proxied: psycopg.Connection[Any]
    alone: psycopg.Connection[Any]
    tables: tuple[str, str]
    pinned: bool = False
    done: list[str] = field(default_factory=list)

    def do(self, sql: str, number: int) -> None:
        """Run a statement on both: rows or error, and the state of the transaction, must be the same."""
        # In a transaction that has failed, a statement changes nothing.
        self.pinned |= sql in PINS and self.alone.info.transaction_status != TransactionStatus.INERROR
        self.done.append(sql[:60])
        found = [
            outcome(session, sql.replace("{t}", table).replace("{key}", str(key)), number)
            for key, (session, table) in enumerate(
                zip((self.proxied, self.alone), self.tables, strict=True), id(self) % 1_000_000 * 2
            )
        ]
        assert found[0] == found[1], self.done


def outcome(session: psycopg.Connection[Any], sql: str, number: int) -> tuple[Any, ...]:
    """What a client sees of a statement."""
    try:
        cursor = session.execute(cast("Any", sql), [number] if "%s" in sql else None)
        rows = cursor.fetchall() if cursor.description else cursor.statusmessage
    except psycopg.Error as error:
        rows = error.sqlstate
    return rows, session.info.transaction_status


@marks.proxies
@settings(max_examples=25, deadline=None, suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(program=st.lists(steps, min_size=4, max_size=25), prepares=st.sampled_from((None, 0, 2)))
@example(program=[(0, sql, 1) for sql in FREE] + [(1, sql, 2) for sql in FREE], prepares=0)
@example(program=[(0, sql, 1) for sql in (*PINNING, *AFTER, "execute greeting", "show work_mem")], prepares=2)
def test_sessions_get_what_they_would_get_alone(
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
            own = [region.connect(end, prepare_threshold=prepares) for end in (host, writer)]
            pairs.append(Pair(own[0], own[1], tables))
    try:
        for which, sql, number in program:
            pairs[which].do(sql, number)
        for pair in pairs:
            pair.do("rollback", 0)
        with region.connect(host) as newcomer:
            shared = backend_pid(newcomer)
            for pair in pairs:
                stays = backend_pid(pair.proxied) != shared
                # psycopg itself says DEALLOCATE ALL after a ROLLBACK when it has prepared statements.
                assert stays == pair.pinned or (stays and prepares is not None), pair.done
    finally:
        for pair in pairs:
            pair.proxied.close()
            pair.alone.close()

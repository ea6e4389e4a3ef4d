"""What the drill notes of a program, whatever that does to its tables, and that the program doesn't notice."""

from __future__ import annotations

import os
import re
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from itertools import count
from pathlib import Path
from typing import Any

import psycopg
import pytest

from aurora_lab.emulator.runtime.binaries import client_bin_folder
from aurora_lab.testing.cluster import ProgramCluster, temporary_cluster
from aurora_lab.testing.connection_env import build_program_environment
from aurora_lab.testing.drill import duplicates, lost_writes, triggers
from aurora_lab.testing.drill.lost_writes import LostWriteDetector
from aurora_lab.testing.drill.program import ConfirmedWrite
from aurora_lab.testing.drill.triggers import TriggerRecorder
from aurora_lab.testing.temporary_region import require_region_info
from support import marks

Session = psycopg.Connection[Any]
ORDINARY = Path(__file__).with_name("ordinary.sql")
NUMBERS = count()
KEYS = ("11", "12", "13")
ORDERS = "CREATE TABLE orders (id int PRIMARY KEY, item text)"
STORE = "INSERT INTO orders (id) VALUES (11), (12), (13)"


@pytest.fixture(scope="module")
def whole_cluster() -> Iterator[ProgramCluster]:
    with temporary_cluster("recorder", 0) as found:
        yield found


class ByLogin(ProgramCluster):
    """A cluster in which nobody is a superuser."""

    @property
    def has_superuser(self) -> bool:
        return False

    def execute_as_admin(self, _instance: str, sql: str, *values: Any) -> list[list[Any]]:
        with self.connect() as session:
            found = session.execute(sql.encode(), values or None)
            return [list(row) for row in found] if found.description else []


@contextmanager
def fresh_database(
    cluster: ProgramCluster, kind: type[ProgramCluster] = ProgramCluster
) -> Iterator[ProgramCluster]:
    name = f"shop_{next(NUMBERS)}"
    with cluster.connect() as office:
        office.execute(f"CREATE DATABASE {name}".encode())
    yield kind(cluster.home, cluster.name, replace(cluster.login, database=name))


@pytest.fixture
def cluster(whole_cluster: ProgramCluster) -> Iterator[ProgramCluster]:
    """The cluster, with a fresh database in which a drill has begun."""
    with fresh_database(whole_cluster) as found:
        triggers.install_recorder(found)
        yield found
        triggers.uninstall_recorder(found)


@pytest.fixture
def program(cluster: ProgramCluster) -> Iterator[Session]:
    with cluster.connect() as session:
        yield session


@pytest.fixture(autouse=True)
def _at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    """No transaction is under way when the drill looks."""
    monkeypatch.setattr(lost_writes, "COMMIT_GRACE_SECONDS", 0.0)


def look(cluster: ProgramCluster, table: str, *keys: str) -> tuple[list[str], list[str]]:
    """What the drill finds about rows that a program has confirmed: those that were lost, and unchecked tables."""
    claims = [ConfirmedWrite(time.time(), table, key) for key in keys]
    return LostWriteDetector(TriggerRecorder(cluster)).find_lost_rows(claims)


@marks.drill
@pytest.mark.parametrize(
    "statements",
    [
        pytest.param([ORDERS, STORE], id="plain"),
        pytest.param([ORDERS, STORE, "DELETE FROM orders"], id="deleted"),
        pytest.param([ORDERS, STORE, "TRUNCATE orders"], id="truncated"),
        pytest.param([ORDERS, STORE, "UPDATE orders SET id = id + 100"], id="another key"),
        pytest.param([ORDERS, STORE, "ALTER TABLE orders RENAME TO old_orders"], id="renamed"),
        pytest.param([ORDERS, STORE, "ALTER TABLE orders RENAME id TO number"], id="column renamed"),
        pytest.param([ORDERS, STORE, "ALTER TABLE orders ALTER id TYPE text"], id="another type"),
        pytest.param([ORDERS, STORE, "DROP TABLE orders", ORDERS], id="created again"),
        pytest.param(
            [
                ORDERS,
                STORE,
                "DELETE FROM orders",
                "DROP SCHEMA public CASCADE",
                "CREATE SCHEMA public",
                ORDERS,
            ],
            id="schema created again",
        ),
        pytest.param(
            [ORDERS, "ALTER TABLE orders DISABLE TRIGGER ALL", STORE, "TRUNCATE orders"], id="disabled"
        ),
        pytest.param(
            [ORDERS, "DO 'BEGIN ALTER TABLE orders DISABLE TRIGGER ALL; END'", STORE, "TRUNCATE orders"],
            id="disabled by a function",
        ),
        pytest.param(
            ["SET session_replication_role = replica", ORDERS, STORE, "TRUNCATE orders"], id="as a replica"
        ),
        pytest.param([ORDERS, f"{STORE} ON CONFLICT (id) DO UPDATE SET item = 'tea'"], id="upserted"),
        pytest.param(
            [
                "CREATE TABLE orders AS SELECT generate_series(11, 13) AS id",
                "ALTER TABLE orders ADD PRIMARY KEY (id)",
            ],
            id="stored as the table was made",
        ),
        pytest.param(
            [
                "CREATE SCHEMA shop CREATE TABLE orders (id int PRIMARY KEY)",
                "SET search_path = shop",
                STORE,
                "TRUNCATE orders",
            ],
            id="made with its schema",
        ),
        pytest.param(
            [
                "CREATE TABLE orders (id int, line int DEFAULT 1, PRIMARY KEY (line, id))",
                STORE,
                "TRUNCATE orders",
            ],
            id="two columns",
        ),
        pytest.param(
            [
                "CREATE TABLE orders (id int, month int DEFAULT 1, PRIMARY KEY (id, month)) PARTITION BY LIST (month)",
                "CREATE TABLE january PARTITION OF orders FOR VALUES IN (1) PARTITION BY HASH (id)",
                "CREATE TABLE january_0 PARTITION OF january FOR VALUES WITH (MODULUS 1, REMAINDER 0)",
                "CREATE TABLE february PARTITION OF orders FOR VALUES IN (2)",
                STORE,
                "UPDATE orders SET month = 2",
                "ALTER TABLE orders DETACH PARTITION february",
                "DROP TABLE february",
            ],
            id="moved between partitions",
        ),
        pytest.param(
            [
                ORDERS,
                "CREATE TABLE old_orders (PRIMARY KEY (id)) INHERITS (orders)",
                "INSERT INTO old_orders (id) VALUES (11), (12), (13)",
                "DROP TABLE old_orders",
            ],
            id="in a child that is gone",
        ),
        pytest.param(
            [
                "CREATE TABLE orders (id int PRIMARY KEY, item json)",
                r"""INSERT INTO orders VALUES (11, '"\u0000"'), (12, '"\ud800"'), (13, '1e999999')""",
                "TRUNCATE orders",
            ],
            id="what jsonb can't hold",
        ),
        pytest.param(
            [
                'CREATE TABLE "Orders" ("Id" char(9) PRIMARY KEY)',
                """INSERT INTO "Orders" VALUES (11), (12), (13)""",
            ],
            id="quoted",
        ),
    ],
)
def test_a_row_that_was_stored_isnt_lost(
    statements: list[str], cluster: ProgramCluster, program: Session
) -> None:
    for statement in statements:
        program.execute(statement.encode())
    assert look(cluster, "orders", *KEYS, "14") == (["orders 14"], [])


def test_a_row_is_found_by_another_spelling(cluster: ProgramCluster, program: Session) -> None:
    program.execute("CREATE TABLE orders (id uuid PRIMARY KEY)")
    (key,) = program.execute("INSERT INTO orders VALUES (gen_random_uuid()) RETURNING id").fetchone() or ()
    assert look(cluster, "orders", key.hex, str(key).upper()) == ([], [])


@pytest.mark.parametrize(
    ("statements", "table"),
    [
        pytest.param(["CREATE TABLE orders (id int)", STORE], "orders", id="no key"),
        pytest.param(
            ["CREATE TABLE orders (id int PRIMARY KEY, number int)", STORE], "Order", id="another name"
        ),
        pytest.param([ORDERS, "INSERT INTO orders VALUES (1), (2), (3)"], "orders", id="another number"),
        pytest.param([ORDERS, STORE, "CREATE VIEW sold AS TABLE orders"], "sold", id="view"),
        pytest.param([f"{ORDERS.replace('TABLE', 'TEMP TABLE')}", STORE], "orders", id="temporary"),
    ],
)
def test_what_cant_be_followed_isnt_checked(
    statements: list[str], table: str, cluster: ProgramCluster, program: Session
) -> None:
    for statement in statements:
        program.execute(statement.encode())
    assert look(cluster, table, *KEYS) == ([], [table])


def test_a_program_may_confirm_late_what_is_forgotten(cluster: ProgramCluster, program: Session) -> None:
    """Many programs print in pieces of 8 KB."""
    writer, found = cluster.writer_and_readers()[0], LostWriteDetector(TriggerRecorder(cluster))
    program.execute(ORDERS)
    program.execute("INSERT INTO orders SELECT generate_series(1, 9)")
    assert found.find_lost_rows([ConfirmedWrite(0, "orders", str(key)) for key in range(1, 5)]) == ([], [])
    triggers.query_recorder(cluster, writer, "DELETE FROM aurora_lab_drill.notes")
    found.records_pruned = True
    program.execute("DELETE FROM orders")
    program.execute(STORE)
    late = [ConfirmedWrite(0, "orders", key) for key in ("5", "9", *KEYS, "14")]
    assert found.find_lost_rows(late) == (["orders 14"], [])


def test_a_partition_may_be_attached(cluster: ProgramCluster, program: Session) -> None:
    program.execute(
        "CREATE TABLE events (id int, month int, PRIMARY KEY (month, id)) PARTITION BY LIST (month)"
    )
    program.execute("CREATE TABLE january (LIKE events INCLUDING ALL)")
    program.execute("ALTER TABLE events ATTACH PARTITION january FOR VALUES IN (1)")
    program.execute("INSERT INTO events VALUES (7, 1)")
    writes = "SELECT place, operation, after FROM aurora_lab_drill.writes"
    assert triggers.query_recorder(cluster, cluster.writer_and_readers()[0], writes) == [
        ["events", "INSERT", {"id": 7, "month": 1}]
    ]


def test_a_program_doesnt_notice(whole_cluster: ProgramCluster, cluster: ProgramCluster) -> None:
    """All that it does is answered as in a database without the drill, and a dump is the same."""
    with fresh_database(whole_cluster) as other:
        expected, found = (
            (
                printed(each, "psql", "--file", str(ORDINARY)),
                printed(each, "pg_dump", "--enable-row-security"),
            )
            for each in (other, cluster)
        )
    assert "counts INSERT 1" in expected[0]
    assert "CREATE TABLE public.orders" in expected[1]
    assert found == expected


def printed(cluster: ProgramCluster, program: str, *arguments: str) -> str:
    """What a program of PostgreSQL's prints, without what differs each time."""
    variables = {
        **build_program_environment(cluster, os.environ),
        "PGHOSTADDR": require_region_info(cluster.home).address,
    }
    done = subprocess.run(
        [client_bin_folder() / program, *arguments],
        env=variables,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=120,
        check=True,
    )
    return re.sub(r"(?m)^\\(un)?restrict .*$", "", done.stdout)


def test_counting_statements_leaves_nothing_in_the_cluster(whole_cluster: ProgramCluster) -> None:
    with fresh_database(whole_cluster) as cluster, cluster.connect() as program:
        recorder, writer = TriggerRecorder(cluster), cluster.writer_and_readers()[0]
        recorder.start()
        program.execute("SELECT count(*) FROM pg_am")
        assert ["SELECT count(*) FROM pg_am", 1] in recorder.statement_counts(writer)
        recorder.stop()
    office = ProgramCluster(
        cluster.home, cluster.name, replace(cluster.login, database=triggers.ADMIN_DATABASE)
    )
    assert (
        office.execute_as_admin(writer, "SELECT FROM pg_extension WHERE extname = 'pg_stat_statements'") == []
    )


def test_a_superuser_is_only_needed_to_hide(whole_cluster: ProgramCluster) -> None:
    """On AWS, the drill has the program's own login."""
    with fresh_database(whole_cluster, ByLogin) as cluster, cluster.connect() as program:
        triggers.install_recorder(cluster)
        for statement in (ORDERS, "ALTER TABLE orders DISABLE TRIGGER ALL", STORE, "TRUNCATE orders"):
            program.execute(statement.encode())
        assert look(cluster, "orders", *KEYS, "14") == (["orders 14"], [])
        triggers.uninstall_recorder(cluster, "notes")
        left = program.execute("SELECT place, count(*) FROM notes GROUP BY place").fetchall()
        assert left == [("orders", 3)]


@pytest.mark.parametrize(
    ("table", "store", "twice"),
    [
        pytest.param(
            "id serial PRIMARY KEY, cents int", "INSERT INTO payments (cents) VALUES (250)", 1, id="new key"
        ),
        pytest.param("id int, cents int", "INSERT INTO payments VALUES (7, 250)", 1, id="no key"),
        pytest.param(
            "id serial, cents int) PARTITION BY HASH (id",
            "INSERT INTO payments (cents) VALUES (250)",
            1,
            id="partitioned",
        ),
        pytest.param(
            "id serial, cents int DEFAULT 0, receipt uuid DEFAULT gen_random_uuid()",
            "INSERT INTO payments (cents) VALUES (250)",
            1,
            id="defaults",
        ),
        pytest.param("id int, cents int", "UPDATE payments SET cents = cents + 250", 1, id="added"),
        pytest.param("id int, cents int", "UPDATE payments SET cents = 250", 0, id="set"),
        pytest.param(
            "id int PRIMARY KEY, cents int",
            "INSERT INTO payments VALUES (7, 250) ON CONFLICT DO NOTHING",
            0,
            id="key",
        ),
        pytest.param(
            "id int PRIMARY KEY, cents int",
            "WITH old AS (DELETE FROM payments WHERE id = 7) SELECT; INSERT INTO payments VALUES (7, 250)",
            0,
            id="replaced",
        ),
    ],
)
def test_a_double_is_there_twice(
    table: str, store: str, twice: int, cluster: ProgramCluster, program: Session
) -> None:
    program.execute(f"CREATE TABLE payments ({table})".encode())
    if "PARTITION" in table:
        for number in range(2):
            part = f"p{number} PARTITION OF payments FOR VALUES WITH (MODULUS 2, REMAINDER {number})"
            program.execute(f"CREATE TABLE {part}".encode())
    program.execute("INSERT INTO payments VALUES (0, 1)")
    assert doubles_of(store, cluster, program) == twice


def test_a_heartbeat_is_no_double(cluster: ProgramCluster, program: Session) -> None:
    beat = "INSERT INTO beats (worker) VALUES ('a')"
    program.execute("CREATE TABLE beats (at timestamptz DEFAULT now(), worker text)")
    program.execute(beat)
    assert doubles_of(beat, cluster, program) == 0


def doubles_of(store: str, cluster: ProgramCluster, program: Session) -> int:
    """What the drill finds if a program gets no answer, and repeats the statement."""
    writer, began = cluster.writer_and_readers()[0], time.time()
    program.execute(store.encode())
    newest = "SELECT transaction::text FROM aurora_lab_drill.notes ORDER BY at DESC LIMIT 1"
    ((untold,),) = triggers.query_recorder(cluster, writer, newest)
    program.execute(store.encode())
    return duplicates.count_duplicate_transactions(TriggerRecorder(cluster), {untold}, began)


@marks.slow("aurora_lab/testing/drill/")
def test_a_cut_that_finds_no_write_says_so(cluster: ProgramCluster, program: Session) -> None:
    program.execute(ORDERS)
    assert not TriggerRecorder(cluster).interrupt_transaction()
    program.execute("BEGIN")
    program.execute(STORE)
    assert TriggerRecorder(cluster).interrupt_transaction()
    with pytest.raises(psycopg.OperationalError):
        program.execute("SELECT pg_sleep(10)")


class WithoutEventTriggers(ByLogin):
    """As on a server without `rdsutils`."""

    def execute_as_admin(self, instance: str, sql: str, *values: Any) -> list[list[Any]]:
        if "CREATE EVENT TRIGGER" in sql:
            raise psycopg.errors.InsufficientPrivilege("permission denied to create event trigger")
        return super().execute_as_admin(instance, sql, *values)


def test_heartbeat_finds_new_tables_without_event_triggers(whole_cluster: ProgramCluster) -> None:
    with fresh_database(whole_cluster, WithoutEventTriggers) as cluster, cluster.connect() as session:
        triggers.install_recorder(cluster)
        try:
            session.execute(ORDERS)
            session.execute("SELECT aurora_lab_drill.lab_drill_beat()")
            session.execute(STORE)
            noted = triggers.query_recorder(
                cluster, "", "SELECT place, after ->> 'id' FROM aurora_lab_drill.writes"
            )
            assert sorted(noted) == [["orders", key] for key in KEYS]
        finally:
            triggers.uninstall_recorder(cluster)

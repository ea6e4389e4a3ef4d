"""Tests the trigger recorder: it records writes across schema changes, and is invisible to the program."""

import os
import re
import subprocess
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import replace
from itertools import count
from pathlib import Path
from typing import Any
from unittest.mock import MagicMock

import psycopg
import pytest

from aurora_lab.emulator.client.client import RegionError
from aurora_lab.emulator.runtime.binaries import client_bin_folder
from aurora_lab.testing.cluster import ProgramCluster, temporary_cluster
from aurora_lab.testing.connection_env import build_program_environment
from aurora_lab.testing.drill import duplicates, lost_writes, triggers
from aurora_lab.testing.drill.lost_writes import LostWriteDetector
from aurora_lab.testing.drill.positions import Point, Position, Target
from aurora_lab.testing.drill.program import ConfirmedWrite
from aurora_lab.testing.drill.triggers import TriggerRecorder
from aurora_lab.testing.temporary_region import require_region_info
from aurora_lab.testing.write_probe import WriteProbe

pytestmark = pytest.mark.extended

Session = psycopg.Connection[Any]
ORDINARY_SQL_FILE = Path(__file__).with_name("ordinary.sql")
DATABASE_NUMBERS = count()
KEYS = ("11", "12", "13")
CREATE_ORDERS = "CREATE TABLE orders (id int PRIMARY KEY, item text)"
INSERT_ORDERS = "INSERT INTO orders (id) VALUES (11), (12), (13)"


@pytest.fixture(scope="module")
def shared_cluster() -> Iterator[ProgramCluster]:
    with temporary_cluster("recorder", 0) as cluster:
        yield cluster


class ClusterWithoutSuperuser(ProgramCluster):
    @property
    def has_superuser(self) -> bool:
        return False

    def execute_as_admin(self, _instance: str, sql: str, *values: Any) -> list[list[Any]]:
        with self.connect() as session:
            cursor = session.execute(sql.encode(), values or None)
            return [list(row) for row in cursor] if cursor.description else []


@contextmanager
def fresh_database(
    cluster: ProgramCluster, cluster_class: type[ProgramCluster] = ProgramCluster
) -> Iterator[ProgramCluster]:
    name = f"shop_{next(DATABASE_NUMBERS)}"
    with cluster.connect() as connection:
        connection.execute(f"CREATE DATABASE {name}".encode())
    yield cluster_class(cluster.home, cluster.name, replace(cluster.login, database=name))


@pytest.fixture
def cluster(shared_cluster: ProgramCluster) -> Iterator[ProgramCluster]:
    """The cluster, with the recorder installed in a fresh database."""
    with fresh_database(shared_cluster) as cluster:
        triggers.install_recorder(cluster)
        yield cluster
        triggers.uninstall_recorder(cluster)


@pytest.fixture
def program(cluster: ProgramCluster) -> Iterator[Session]:
    with cluster.connect() as session:
        yield session


@pytest.fixture(autouse=True)
def _no_commit_grace(monkeypatch: pytest.MonkeyPatch) -> None:
    """These tests have no transaction in progress when they check for lost rows."""
    monkeypatch.setattr(lost_writes, "COMMIT_GRACE_SECONDS", 0.0)


def find_lost_rows(cluster: ProgramCluster, table: str, *keys: str) -> tuple[list[str], list[str]]:
    """Treat the keys as confirmed by the program, and return the lost rows and the unchecked tables."""
    confirmed = [ConfirmedWrite(time.time(), table, key) for key in keys]
    return LostWriteDetector(TriggerRecorder(cluster)).find_lost_rows(confirmed)


@pytest.mark.slow
@pytest.mark.parametrize(
    "statements",
    [
        pytest.param([CREATE_ORDERS, INSERT_ORDERS], id="plain"),
        pytest.param([CREATE_ORDERS, INSERT_ORDERS, "DELETE FROM orders"], id="deleted"),
        pytest.param([CREATE_ORDERS, INSERT_ORDERS, "TRUNCATE orders"], id="truncated"),
        pytest.param(
            [CREATE_ORDERS, INSERT_ORDERS, "UPDATE orders SET id = id + 100"], id="primary key updated"
        ),
        pytest.param([CREATE_ORDERS, INSERT_ORDERS, "ALTER TABLE orders RENAME TO old_orders"], id="renamed"),
        pytest.param(
            [CREATE_ORDERS, INSERT_ORDERS, "ALTER TABLE orders RENAME id TO number"], id="column renamed"
        ),
        pytest.param(
            [CREATE_ORDERS, INSERT_ORDERS, "ALTER TABLE orders ALTER id TYPE text"], id="key type changed"
        ),
        pytest.param([CREATE_ORDERS, INSERT_ORDERS, "DROP TABLE orders", CREATE_ORDERS], id="created again"),
        pytest.param(
            [
                CREATE_ORDERS,
                INSERT_ORDERS,
                "DELETE FROM orders",
                "DROP SCHEMA public CASCADE",
                "CREATE SCHEMA public",
                CREATE_ORDERS,
            ],
            id="schema created again",
        ),
        pytest.param(
            [CREATE_ORDERS, "ALTER TABLE orders DISABLE TRIGGER ALL", INSERT_ORDERS, "TRUNCATE orders"],
            id="triggers disabled",
        ),
        pytest.param(
            [
                CREATE_ORDERS,
                "DO 'BEGIN ALTER TABLE orders DISABLE TRIGGER ALL; END'",
                INSERT_ORDERS,
                "TRUNCATE orders",
            ],
            id="triggers disabled in a DO block",
        ),
        pytest.param(
            ["SET session_replication_role = replica", CREATE_ORDERS, INSERT_ORDERS, "TRUNCATE orders"],
            id="session_replication_role is replica",
        ),
        pytest.param(
            [CREATE_ORDERS, f"{INSERT_ORDERS} ON CONFLICT (id) DO UPDATE SET item = 'tea'"], id="upserted"
        ),
        pytest.param(
            [
                "CREATE TABLE orders AS SELECT generate_series(11, 13) AS id",
                "ALTER TABLE orders ADD PRIMARY KEY (id)",
            ],
            id="rows from CREATE TABLE AS",
        ),
        pytest.param(
            [
                "CREATE SCHEMA shop CREATE TABLE orders (id int PRIMARY KEY)",
                "SET search_path = shop",
                INSERT_ORDERS,
                "TRUNCATE orders",
            ],
            id="table created inside CREATE SCHEMA",
        ),
        pytest.param(
            [
                "CREATE TABLE orders (id int, line int DEFAULT 1, PRIMARY KEY (line, id))",
                INSERT_ORDERS,
                "TRUNCATE orders",
            ],
            id="composite primary key",
        ),
        pytest.param(
            [
                "CREATE TABLE orders (id int, month int DEFAULT 1, PRIMARY KEY (id, month)) PARTITION BY LIST (month)",
                "CREATE TABLE january PARTITION OF orders FOR VALUES IN (1) PARTITION BY HASH (id)",
                "CREATE TABLE january_0 PARTITION OF january FOR VALUES WITH (MODULUS 1, REMAINDER 0)",
                "CREATE TABLE february PARTITION OF orders FOR VALUES IN (2)",
                INSERT_ORDERS,
                "UPDATE orders SET month = 2",
                "ALTER TABLE orders DETACH PARTITION february",
                "DROP TABLE february",
            ],
            id="moved between partitions",
        ),
        pytest.param(
            [
                CREATE_ORDERS,
                "CREATE TABLE old_orders (PRIMARY KEY (id)) INHERITS (orders)",
                "INSERT INTO old_orders (id) VALUES (11), (12), (13)",
                "DROP TABLE old_orders",
            ],
            id="rows in a dropped child table",
        ),
        pytest.param(
            [
                "CREATE TABLE orders (id int PRIMARY KEY, item json)",
                r"""INSERT INTO orders VALUES (11, '"\u0000"'), (12, '"\ud800"'), (13, '1e999999')""",
                "TRUNCATE orders",
            ],
            id="json values that are invalid as jsonb",
        ),
        pytest.param(
            [
                'CREATE TABLE "Orders" ("Id" char(9) PRIMARY KEY)',
                """INSERT INTO "Orders" VALUES (11), (12), (13)""",
            ],
            id="quoted identifiers",
        ),
    ],
)
def test_committed_row_is_not_reported_lost_after_table_changes(
    statements: list[str], cluster: ProgramCluster, program: Session
) -> None:
    for statement in statements:
        program.execute(statement.encode())
    assert find_lost_rows(cluster, "orders", *KEYS, "14") == (["orders 14"], [])


def test_uuid_key_matches_without_hyphens_and_in_upper_case(
    cluster: ProgramCluster, program: Session
) -> None:
    program.execute("CREATE TABLE orders (id uuid PRIMARY KEY)")
    (key,) = program.execute("INSERT INTO orders VALUES (gen_random_uuid()) RETURNING id").fetchone() or ()
    assert find_lost_rows(cluster, "orders", key.hex, str(key).upper()) == ([], [])


@pytest.mark.parametrize(
    ("statements", "table"),
    [
        pytest.param(["CREATE TABLE orders (id int)", INSERT_ORDERS], "orders", id="no key"),
        pytest.param(
            ["CREATE TABLE orders (id int PRIMARY KEY, number int)", INSERT_ORDERS],
            "Order",
            id="confirmed table name does not exist",
        ),
        pytest.param(
            [CREATE_ORDERS, "INSERT INTO orders VALUES (1), (2), (3)"],
            "orders",
            id="no confirmed key matches a row",
        ),
        pytest.param([CREATE_ORDERS, INSERT_ORDERS, "CREATE VIEW sold AS TABLE orders"], "sold", id="view"),
        pytest.param(
            [f"{CREATE_ORDERS.replace('TABLE', 'TEMP TABLE')}", INSERT_ORDERS], "orders", id="temporary"
        ),
    ],
)
def test_table_without_matching_primary_key_is_reported_unchecked(
    statements: list[str], table: str, cluster: ProgramCluster, program: Session
) -> None:
    for statement in statements:
        program.execute(statement.encode())
    assert find_lost_rows(cluster, table, *KEYS) == ([], [table])


def test_row_confirmed_after_records_were_pruned_is_not_reported_lost(
    cluster: ProgramCluster, program: Session
) -> None:
    """Confirmations arrive late because many programs buffer 8 KB of output."""
    writer, detector = cluster.writer_and_readers()[0], LostWriteDetector(TriggerRecorder(cluster))
    program.execute(CREATE_ORDERS)
    program.execute("INSERT INTO orders SELECT generate_series(1, 9)")
    assert detector.find_lost_rows([ConfirmedWrite(0, "orders", str(key)) for key in range(1, 5)]) == ([], [])
    triggers.query_recorder(cluster, writer, "DELETE FROM aurora_lab_drill.notes")
    detector.records_pruned = True
    program.execute("DELETE FROM orders")
    program.execute(INSERT_ORDERS)
    late = [ConfirmedWrite(0, "orders", key) for key in ("5", "9", *KEYS, "14")]
    assert detector.find_lost_rows(late) == (["orders 14"], [])


def test_write_to_attached_partition_is_recorded_once_for_parent_table(
    cluster: ProgramCluster, program: Session
) -> None:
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


def test_recorder_changes_neither_query_results_nor_pg_dump(
    shared_cluster: ProgramCluster, cluster: ProgramCluster
) -> None:
    with fresh_database(shared_cluster) as unrecorded:
        expected, actual = (
            (
                run_client_tool(each, "psql", "--file", str(ORDINARY_SQL_FILE)),
                run_client_tool(each, "pg_dump", "--enable-row-security"),
            )
            for each in (unrecorded, cluster)
        )
    assert "counts INSERT 1" in expected[0]
    assert "CREATE TABLE public.orders" in expected[1]
    assert actual == expected


def run_client_tool(cluster: ProgramCluster, program: str, *arguments: str) -> str:
    """Run a PostgreSQL client program, and return its output without the random restrict keys."""
    variables = {
        **build_program_environment(cluster, os.environ),
        "PGHOSTADDR": require_region_info(cluster.home).address,
    }
    result = subprocess.run(
        [client_bin_folder() / program, *arguments],
        env=variables,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=120,
        check=True,
    )
    return re.sub(r"(?m)^\\(un)?restrict .*$", "", result.stdout)


def test_recorder_counts_statements_and_drops_extension_on_stop(shared_cluster: ProgramCluster) -> None:
    with fresh_database(shared_cluster) as cluster, cluster.connect() as program:
        recorder, writer = TriggerRecorder(cluster), cluster.writer_and_readers()[0]
        recorder.start()
        program.execute("SELECT count(*) FROM pg_am")
        assert ["SELECT count(*) FROM pg_am", 1] in recorder.statement_counts(writer)
        recorder.stop()
    admin_cluster = ProgramCluster(
        cluster.home, cluster.name, replace(cluster.login, database=triggers.ADMIN_DATABASE)
    )
    assert (
        admin_cluster.execute_as_admin(
            writer, "SELECT FROM pg_extension WHERE extname = 'pg_stat_statements'"
        )
        == []
    )


def test_recorder_detects_lost_rows_without_superuser(shared_cluster: ProgramCluster) -> None:
    """On AWS, the drill only has the program's login."""
    with fresh_database(shared_cluster, ClusterWithoutSuperuser) as cluster, cluster.connect() as program:
        triggers.install_recorder(cluster)
        for statement in (
            CREATE_ORDERS,
            "ALTER TABLE orders DISABLE TRIGGER ALL",
            INSERT_ORDERS,
            "TRUNCATE orders",
        ):
            program.execute(statement.encode())
        assert find_lost_rows(cluster, "orders", *KEYS, "14") == (["orders 14"], [])
        triggers.uninstall_recorder(cluster, "notes")
        saved_counts = program.execute("SELECT place, count(*) FROM notes GROUP BY place").fetchall()
        assert saved_counts == [("orders", 4)]


@pytest.mark.parametrize(
    ("columns", "statement", "duplicate_count"),
    [
        pytest.param(
            "id serial PRIMARY KEY, cents int",
            "INSERT INTO payments (cents) VALUES (250)",
            1,
            id="serial key",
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
            id="generated column defaults",
        ),
        pytest.param("id int, cents int", "UPDATE payments SET cents = cents + 250", 1, id="relative update"),
        pytest.param("id int, cents int", "UPDATE payments SET cents = 250", 0, id="absolute update"),
        pytest.param(
            "id int PRIMARY KEY, cents int",
            "INSERT INTO payments VALUES (7, 250) ON CONFLICT DO NOTHING",
            0,
            id="ON CONFLICT DO NOTHING",
        ),
        pytest.param(
            "id int PRIMARY KEY, cents int",
            "WITH old AS (DELETE FROM payments WHERE id = 7) SELECT; INSERT INTO payments VALUES (7, 250)",
            0,
            id="delete, then insert",
        ),
        *(
            pytest.param("id int, cents int", statement, 0, id=statement)
            for statement in (
                "INSERT INTO payments VALUES (7, 250); TRUNCATE payments",
                "TRUNCATE payments; INSERT INTO payments VALUES (7, 250)",
            )
        ),
    ],
)
def test_retried_statement_is_duplicate_unless_idempotent(
    columns: str, statement: str, duplicate_count: int, cluster: ProgramCluster, program: Session
) -> None:
    program.execute(f"CREATE TABLE payments ({columns})".encode())
    if "PARTITION" in columns:
        for number in range(2):
            partition = f"p{number} PARTITION OF payments FOR VALUES WITH (MODULUS 2, REMAINDER {number})"
            program.execute(f"CREATE TABLE {partition}".encode())
    program.execute("INSERT INTO payments VALUES (0, 1)")
    assert duplicates_after_retry(statement, cluster, program) == duplicate_count


@pytest.mark.parametrize(
    ("statements", "risks"),
    [
        ("INSERT INTO orders VALUES (1)", []),
        ("INSERT INTO orders VALUES (1); SET LOCAL synchronous_commit = off", ["synchronous_commit = off"]),
        ("CREATE TABLE log (id int); SET LOCAL synchronous_commit = off; INSERT INTO log VALUES (1)", []),
    ],
)
def test_setting_that_endangers_confirmed_rows_is_named(cluster, program, statements, risks):
    program.execute(CREATE_ORDERS)
    program.execute(statements)
    assert TriggerRecorder(cluster).list_durability_risks(["Orders"]) == risks


def test_recurring_identical_insert_is_not_counted_as_duplicate(
    cluster: ProgramCluster, program: Session
) -> None:
    beat = "INSERT INTO beats (worker) VALUES ('a')"
    program.execute("CREATE TABLE beats (at timestamptz DEFAULT now(), worker text)")
    program.execute(beat)
    assert duplicates_after_retry(beat, cluster, program) == 0


def duplicates_after_retry(statement: str, cluster: ProgramCluster, program: Session) -> int:
    """Run a statement twice, as if its first acknowledgement was lost, and count the duplicates.

    Before that, run it with other numbers, as the program's usual work.
    """
    writer, since = cluster.writer_and_readers()[0], time.time()
    for number in range(20, 40):
        program.execute(statement.replace("250", str(number**2)).replace("7", str(number)).encode())
    began = time.time()
    program.execute(statement.encode())
    newest = "SELECT transaction::text FROM aurora_lab_drill.notes ORDER BY at DESC LIMIT 1"
    ((unacknowledged,),) = triggers.query_recorder(cluster, writer, newest)
    program.execute(statement.encode())
    detector = duplicates.DuplicateDetector(TriggerRecorder(cluster))
    return len(detector.examine(since, began, {unacknowledged}, []).duplicates)


def test_transaction_is_interrupted_at_the_chosen_statement(shared_cluster: ProgramCluster) -> None:
    statements = ["BEGIN", "INSERT INTO t VALUES (1)", "INSERT INTO t VALUES (2)", "COMMIT"]
    failed_at = []

    def write() -> Iterator[None]:
        with cluster.connect() as session:
            while True:
                for statement in statements:
                    try:
                        session.execute(statement.encode())
                    except psycopg.OperationalError:
                        failed_at.append(statement)
                        return
                yield

    with fresh_database(shared_cluster, ClusterWithoutSuperuser) as cluster:
        cluster.execute_as_admin("", "CREATE TABLE t (n int)")
        recorder = TriggerRecorder(cluster)
        recorder.start()
        with closing(WriteProbe(write, 0.02)):
            cluster.wait_for(lambda: recorder.row_changes(0), "it has written")
            kind = tuple(row.digest for row in recorder.row_changes(0)[:2])
            for position in (
                Position(kind[:1], Point.DURING_WRITE),
                Position(kind, Point.DURING_WRITE),
                Position(kind, Point.BEFORE_COMMIT),
            ):
                assert recorder.interrupt_transaction(Target(position, kind, 30))[0] == position.point
        assert recorder.interrupt_transaction(Target(position, kind, 0.1))[0] is None
        recorder.stop()
    assert failed_at == statements[1:]


def test_digest_depends_on_the_statement_and_a_new_state_but_not_on_values(
    cluster: ProgramCluster, program: Session
) -> None:
    program.execute("CREATE TABLE jobs (id int, state text)")
    for statement in (
        "INSERT INTO jobs VALUES (1, 'it''s new')",
        "INSERT INTO jobs VALUES (-2, NULL), (3, 'b') /* request f00 */",
        "UPDATE jobs SET state = 'running' WHERE id = 1",
        "UPDATE jobs SET state = 'running' WHERE id = 3",
        "UPDATE jobs SET state = 'done' WHERE id = 3",
    ):
        program.execute(statement.encode())
    digests = [row.digest for row in TriggerRecorder(cluster).row_changes(0)]
    assert [digests.index(digest) for digest in digests] == [0, 0, 0, 3, 3, 5]


class WithoutEventTriggers(ClusterWithoutSuperuser):
    """Refuses CREATE EVENT TRIGGER, as a server without `rdsutils` does for users who aren't superusers."""

    def execute_as_admin(self, instance: str, sql: str, *values: Any) -> list[list[Any]]:
        if "CREATE EVENT TRIGGER" in sql:
            raise psycopg.errors.InsufficientPrivilege("permission denied to create event trigger")
        return super().execute_as_admin(instance, sql, *values)


def test_heartbeat_finds_new_tables_without_event_triggers(shared_cluster: ProgramCluster) -> None:
    with fresh_database(shared_cluster, WithoutEventTriggers) as cluster, cluster.connect() as session:
        triggers.install_recorder(cluster)
        try:
            session.execute(CREATE_ORDERS)
            session.execute("SELECT aurora_lab_drill.lab_drill_beat()")
            session.execute(INSERT_ORDERS)
            recorded = triggers.query_recorder(
                cluster, "", "SELECT place, after ->> 'id' FROM aurora_lab_drill.writes"
            )
            assert sorted(recorded) == [["orders", key] for key in KEYS]
        finally:
            triggers.uninstall_recorder(cluster)


def test_recorder_works_under_a_publication_for_all_tables(cluster: ProgramCluster, program: Session) -> None:
    for statement in ("CREATE PUBLICATION everything FOR ALL TABLES", CREATE_ORDERS, INSERT_ORDERS):
        program.execute(statement.encode())
    writer = cluster.writer_and_readers()[0]
    ((last_write,),) = triggers.query_recorder(cluster, writer, "SELECT aurora_lab_drill.beat()")
    assert float(last_write) > 0
    triggers.query_recorder(cluster, writer, "DELETE FROM aurora_lab_drill.notes")


def test_recorder_is_not_installed_where_it_would_break_a_subscriber() -> None:
    cluster = MagicMock()
    cluster.execute_as_admin.return_value = [["everything", "warehouse"]]
    with pytest.raises(RegionError, match=r"publication everything .* slot warehouse"):
        triggers.install_recorder(cluster)
    assert not any("CREATE" in each.args[1] for each in cluster.execute_as_admin.mock_calls)


def test_tables_of_one_name_are_told_apart_by_schema(cluster: ProgramCluster, program: Session) -> None:
    program.execute("CREATE SCHEMA tenant CREATE TABLE orders (id int, item text UNIQUE)")
    for statement in (CREATE_ORDERS, INSERT_ORDERS, "INSERT INTO tenant.orders VALUES (1)"):
        program.execute(statement.encode())
    recorder = TriggerRecorder(cluster)
    assert [row.table for row in recorder.row_changes(0)] == [*["orders"] * 3, "tenant.orders"]
    assert recorder.active_tables(0, 0) == {"orders", "tenant.orders"}
    assert recorder.unique_indexes(["tenant.orders"]) == [("tenant.orders", ["item"])]
    assert recorder.volatile_columns(["orders"]) == {("orders", "id")}

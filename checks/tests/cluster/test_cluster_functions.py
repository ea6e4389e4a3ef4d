"""Aurora's functions: names, columns, order, meanings; in every database, for every user, on every instance."""

from __future__ import annotations

import os
import uuid
from collections.abc import Iterator
from datetime import UTC, datetime
from typing import Any

import psycopg
import pytest

from aurora_lab.emulator.dataplane.quorum_commit import NODE_NAMES
from aurora_lab.emulator.dataplane.types import InstanceSpec, TopologyRow
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.binaries import find_binaries
from support import marks
from support.commands import run_command
from support.live.cluster import (
    DATABASE,
    MASTER,
    DataPlaneCluster,
    on_each_runtime,
    shared_on_each_runtime,
    wait_until,
)

COLUMNS = {
    "aurora_replica_status()": (
        "server_id session_id durable_lsn highest_lsn_rcvd current_read_lsn cur_replay_latency_in_usec "
        "active_txns is_current last_transport_error last_error_timestamp last_update_timestamp feedback_xmin "
        "feedback_epoch replica_lag_in_msec log_stream_speed_in_kib_per_second log_buffer_sequence_number "
        "oldest_read_view_trx_id oldest_read_view_lsn pending_read_ios read_ios iops cpu"
    ),
    "aurora_global_db_status()": (
        "aws_region highest_lsn_written durability_lag_in_msec rpo_lag_in_msec last_lag_calculation_time "
        "feedback_epoch feedback_xmin"
    ),
    "aurora_global_db_instance_status()": (
        "server_id session_id aws_region durable_lsn highest_lsn_rcvd feedback_epoch feedback_xmin "
        "oldest_read_view_lsn visibility_lag_in_msec"
    ),
    "aurora_ccm_status()": (
        "buffers_sent_last_minute buffers_found_last_minute buffers_sent_last_scan buffers_found_last_scan "
        "buffers_sent_current_scan buffers_found_current_scan current_scan_progress"
    ),
}
"""FACTS 7.30, 7.35, 7.36, 7.22."""

TOPOLOGY = (
    "SELECT SERVER_ID, CASE WHEN SESSION_ID OPERATOR(pg_catalog.=) 'MASTER_SESSION_ID' THEN TRUE ELSE FALSE END, "
    "CPU, COALESCE(REPLICA_LAG_IN_MSEC, 0), LAST_UPDATE_TIMESTAMP FROM pg_catalog.aurora_replica_status() "
    "WHERE EXTRACT(EPOCH FROM(pg_catalog.NOW() OPERATOR(pg_catalog.-) LAST_UPDATE_TIMESTAMP)) "
    "OPERATOR(pg_catalog.<=) 300 OR SESSION_ID OPERATOR(pg_catalog.=) 'MASTER_SESSION_ID' "
    "OR LAST_UPDATE_TIMESTAMP IS NULL"
)
"""What Aurora's drivers ask to learn who writes and who reads."""

pytestmark = marks.slow("aurora_lab/emulator/dataplane/sql/", "aurora_lab/emulator/runtime/rdsutils/")


def status(cluster: DataPlaneCluster, instance: InstanceSpec, **options: Any) -> dict[str, dict[str, Any]]:
    with cluster.connect(instance, **options) as connection:
        cursor = connection.execute("SELECT * FROM aurora_replica_status()")
        names = [column.name for column in cursor.description or ()]
        rows = [dict(zip(names, row, strict=True)) for row in cursor]
    return {row["server_id"]: row for row in rows}


@pytest.mark.parametrize("function", COLUMNS)
def test_columns_have_their_names_in_their_order(shared_cluster: DataPlaneCluster, function: str) -> None:
    with shared_cluster.connect(shared_cluster.one) as connection:
        cursor = connection.execute(f"SELECT * FROM {function}".encode())
        assert [column.name for column in cursor.description or ()] == COLUMNS[function].split()
    result = f"SELECT pg_get_function_result('pg_catalog.{function}'::regprocedure)"
    assert shared_cluster.query_value(shared_cluster.one, result) == "SETOF record"


@shared_on_each_runtime
@pytest.mark.parametrize("here", ["one", "two"])
def test_every_instance_shows_all_of_them(shared_cluster: DataPlaneCluster, here: str) -> None:
    rows = status(shared_cluster, getattr(shared_cluster, here))
    assert list(rows) == ["one", "two"], "the writer comes first"
    writer, reader = rows["one"], rows["two"]
    assert writer["session_id"] == "MASTER_SESSION_ID"
    assert uuid.UUID(reader["session_id"])
    assert writer["replica_lag_in_msec"] is None
    assert 0 <= reader["replica_lag_in_msec"] < 5000
    assert isinstance(writer["durable_lsn"], int)
    assert reader["durable_lsn"] > 0
    for name, row in rows.items():
        if name == here:
            assert row["last_update_timestamp"] is None
        else:
            assert abs((datetime.now(UTC) - row["last_update_timestamp"]).total_seconds()) < 60


def test_a_readers_session_stays_the_same_and_is_the_one_published(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=1)
    sessions = {status(cluster, each)["two"]["session_id"] for each in (cluster.one, cluster.two)}
    assert len(sessions) == 1
    session = str(uuid.uuid4())
    cluster.plane.publish_topology(
        [
            TopologyRow("one", cluster.one.resource_id, "writer"),
            TopologyRow("two", cluster.two.resource_id, "reader", session, 1234.5),
            TopologyRow("three", cluster.three.resource_id, "reader", lag_ms=77.0),
        ]
    )
    assert status(cluster, cluster.one)["two"]["session_id"] == session
    rows = status(cluster, cluster.two)
    assert rows["three"]["replica_lag_in_msec"] == 77.0
    assert rows["two"]["replica_lag_in_msec"] == 1234.5
    assert status(cluster, cluster.one)["three"]["replica_lag_in_msec"] == 77.0


def test_an_unpublished_instance_knows_itself(cluster: DataPlaneCluster) -> None:
    cluster.plane.create_volume(MASTER, DATABASE)
    cluster.plane.start_writer(cluster.one)
    rows = status(cluster, cluster.one)
    assert list(rows) == ["one"]
    assert rows["one"]["session_id"] == "MASTER_SESSION_ID"


def test_the_new_writer_shows_on_every_instance_at_once(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=2)
    with cluster.connect(cluster.three) as connection:
        cluster.plane.promote(cluster.two, cluster.one)
        cluster.publish_topology(cluster.two, cluster.three)
        writer = "SELECT server_id FROM aurora_replica_status() WHERE session_id = 'MASTER_SESSION_ID'"
        assert connection.execute(writer).fetchall() == [("two",)]
        assert cluster.query(cluster.two, writer) == [("two",)]


@shared_on_each_runtime
def test_the_drivers_questions_are_answered(shared_cluster: DataPlaneCluster) -> None:
    for instance, writer in ((shared_cluster.one, True), (shared_cluster.two, False)):
        with shared_cluster.connect(instance) as connection:
            rows = connection.execute(TOPOLOGY.encode()).fetchall()
            assert {(row[0], row[1]) for row in rows} == {("one", True), ("two", False)}
            assert all(float(row[2]) == 0.0 and float(row[3]) >= 0 for row in rows)
            extensions = connection.execute(
                "SELECT (setting OPERATOR(pg_catalog.~~) '%aurora_stat_utils%') AS aurora_stat_utils "
                "FROM pg_catalog.pg_settings WHERE name OPERATOR(pg_catalog.=) 'rds.extensions'"
            ).fetchall()
            assert extensions == [(True,)]
            writer_here = connection.execute(
                "SELECT SERVER_ID FROM pg_catalog.aurora_replica_status() WHERE SESSION_ID OPERATOR(pg_catalog.=) "
                "'MASTER_SESSION_ID' AND SERVER_ID OPERATOR(pg_catalog.=) "
                "pg_catalog.aurora_db_instance_identifier()"
            ).fetchall()
            assert bool(writer_here) == writer
            regproc = connection.execute("SELECT 'pg_catalog.aurora_global_db_status'::pg_catalog.regproc")
            assert regproc.fetchone() is not None
    tools = "SELECT 1 FROM rds_tools.multi_az_db_cluster_source_dbi_resource_id()"
    assert shared_cluster.expect_error(shared_cluster.one, tools).sqlstate == "3F000"


def test_versions_and_names(shared_cluster: DataPlaneCluster) -> None:
    assert (
        shared_cluster.query_value(shared_cluster.one, "SELECT aurora_version()")
        == f"{shared_cluster.runtime.version()}.1"
    )
    assert shared_cluster.query_value(shared_cluster.one, "SELECT aurora_db_instance_identifier()") == "one"
    assert shared_cluster.query_value(shared_cluster.two, "SELECT aurora_db_instance_identifier()") == "two"
    listed = dict(
        shared_cluster.query(shared_cluster.one, 'SELECT "Name", "Description" FROM aurora_list_builtins()')
    )
    assert {*COLUMNS} <= {f"{name}()" for name in listed}
    assert all(listed.values())


def test_no_session_can_be_made_to_show_another_name(shared_cluster: DataPlaneCluster) -> None:
    with shared_cluster.connect(shared_cluster.one) as connection:
        with pytest.raises(psycopg.errors.CantChangeRuntimeParam):
            connection.execute("SET cluster_name = 'other'")
        connection.execute("SET aurora.db_instance_identifier = 'other'")
        connection.execute("CREATE TEMP TABLE pg_proc (i int)")
        connection.execute("CREATE SCHEMA IF NOT EXISTS mine")
        connection.execute(
            "CREATE OR REPLACE FUNCTION mine.current_setting(text) RETURNS text LANGUAGE sql AS $$ SELECT '/etc' $$"
        )
        connection.execute("SET search_path = mine, pg_temp, pg_catalog")
        assert connection.execute("SELECT pg_catalog.aurora_db_instance_identifier()").fetchone() == ("one",)
        assert len(connection.execute("SELECT * FROM pg_catalog.aurora_replica_status()").fetchall()) == 2
        connection.execute("SET search_path = public")
        connection.execute("DROP SCHEMA mine CASCADE")


def test_any_user_may_ask_in_any_database(cluster: DataPlaneCluster) -> None:
    cluster.start()
    cluster.query(cluster.one, "CREATE ROLE visitor LOGIN PASSWORD 'correct-horse-9'")
    cluster.query(cluster.one, "CREATE DATABASE from_template1")
    cluster.query(cluster.one, "CREATE DATABASE from_template0 TEMPLATE template0")
    for database in (DATABASE, "postgres", "from_template1", "from_template0"):
        rows = status(cluster, cluster.one, dbname=database, user="visitor")
        assert list(rows) == ["one"]
        extensions = "SELECT count(*) FROM pg_settings WHERE name = 'rds.extensions'"
        assert cluster.query_value(cluster.one, extensions, dbname=database, user="visitor") == 1


@on_each_runtime
def test_a_crash_is_answered_by_a_restart_in_place(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=1)
    cluster.query(cluster.one, "CREATE TABLE kept AS SELECT generate_series(1, 10) AS i")
    server = cluster.plane.find_server(cluster.one.resource_id)
    assert server is not None
    with cluster.connect(cluster.two) as reading:
        for kind in ("instance", "dispatcher", "Node"):
            with cluster.connect(cluster.one) as bystander:
                with pytest.raises(psycopg.OperationalError):
                    cluster.query(cluster.one, f"SELECT aurora_inject_crash('{kind}')")
                wait_until(lambda: recovered(cluster, cluster.one), "the writer is back")
                with pytest.raises(psycopg.OperationalError):
                    bystander.execute("SELECT 1")
            assert reading.execute("SELECT 1").fetchone() == (1,), "readers stay open"
            assert server.is_running(), "it was restarted in place, by itself"
    assert cluster.query_value(cluster.one, "SELECT count(*) FROM kept") == 10
    cluster.query(cluster.one, "INSERT INTO kept VALUES (11)")
    wait_until(
        lambda: cluster.query_value(cluster.two, "SELECT count(*) FROM kept") == 11, "the reader follows"
    )


def test_a_reader_can_be_crashed_too(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=1)
    with pytest.raises(psycopg.OperationalError):
        cluster.query(cluster.two, "SELECT aurora_inject_crash('instance')")
    wait_until(lambda: recovered(cluster, cluster.two), "the reader is back")
    cluster.query(cluster.one, "CREATE TABLE kept AS SELECT 1 AS i")
    wait_until(
        lambda: cluster.query_value(cluster.two, "SELECT to_regclass('kept') IS NOT NULL"),
        "the reader follows",
    )


def recovered(cluster: DataPlaneCluster, instance: InstanceSpec) -> bool:
    try:
        return bool(cluster.query_value(instance, "SELECT true"))
    except psycopg.OperationalError:
        return False


def test_who_may_not_crash_an_instance_and_how_not(shared_cluster: DataPlaneCluster) -> None:
    shared_cluster.query(shared_cluster.one, "DROP ROLE IF EXISTS bystander")
    shared_cluster.query(shared_cluster.one, "CREATE ROLE bystander LOGIN PASSWORD 'correct-horse-9'")
    crash = "SELECT aurora_inject_crash('instance')"
    assert shared_cluster.expect_error(shared_cluster.one, crash, user="bystander").sqlstate == "42501"
    shared_cluster.query(shared_cluster.one, "DROP ROLE bystander")
    for kind in ("'everything'", "NULL", "''"):
        assert (
            shared_cluster.expect_error(shared_cluster.one, f"SELECT aurora_inject_crash({kind})").sqlstate
            == "22023"
        )


@pytest.mark.parametrize(
    ("call", "says"),
    [
        ("replica_failure(100.5, 1, '')", "between 0 and 100"),
        ("replica_failure('NaN', 1, '')", "between 0 and 100"),
        ("replica_failure(100, -1, 'two')", "0 or more seconds"),
        ("replica_failure(100, 1, 'one')", "no Aurora Replica named 'one'"),
        ("replica_failure(100, 1, 'of-another-cluster')", "no Aurora Replica named 'of-another-cluster'"),
        ("replica_failure(100, 1, NULL)", "no Aurora Replica named NULL"),
        ("disk_failure(NULL, 0, true, 1)", "between 0 and 100"),
        ("disk_failure(100, 6, true, 1)", "between 0 and 5"),
        ("disk_failure(100, -1, false, 1)", "between 0 and 5"),
        ("disk_failure(100, 0, NULL, 1)", "is_disk must be"),
        ("disk_failure(100, 0, true, NULL)", "0 or more seconds"),
        ("disk_congestion(100, 0, true, 1, 30, 30)", "greater than minimum"),
        ("disk_congestion(100, 0, true, 1, 30, 101)", "between 0 and 100 milliseconds"),
    ],
)
def test_an_injection_that_cannot_be_done_says_why(
    shared_cluster: DataPlaneCluster, call: str, says: str
) -> None:
    refusal = shared_cluster.expect_error(shared_cluster.one, f"SELECT aurora_inject_{call}")
    assert refusal.sqlstate == "22023"
    assert says in str(refusal)
    assert not shared_cluster.plane.layout.injections.exists()


@pytest.fixture
def visitor(shared_cluster: DataPlaneCluster) -> Iterator[str]:
    """A user without any rights."""
    shared_cluster.query(shared_cluster.one, "CREATE ROLE passer_by LOGIN PASSWORD 'correct-horse-9'")
    yield "passer_by"
    shared_cluster.query(shared_cluster.one, "DROP ROLE passer_by")


def test_only_rds_superuser_injects_and_only_by_auroras_functions(
    shared_cluster: DataPlaneCluster, visitor: str
) -> None:
    for call in (
        "replica_failure(100, 1, '')",
        "disk_failure(100, 0, true, 1)",
        "disk_congestion(100, 0, true, 1, 30, 40)",
    ):
        assert (
            shared_cluster.expect_error(
                shared_cluster.one, f"SELECT aurora_inject_{call}", user=visitor
            ).sqlstate
            == "42501"
        )
    helper = "SELECT aurora_lab_inject('mine', ARRAY['a1'], 100, 1, NULL)"
    assert shared_cluster.expect_error(shared_cluster.one, helper).sqlstate == "42501"
    assert not shared_cluster.plane.layout.injections.exists()


def test_the_volume_has_a_disk_for_each_storage_node(shared_cluster: DataPlaneCluster) -> None:
    ((disks, nodes),) = shared_cluster.query(
        shared_cluster.two, "SELECT disks, nodes FROM aurora_show_volume_status()"
    )
    assert disks == nodes == len(NODE_NAMES)
    indexed = f"SELECT (aurora_lab_node_at(i, false))[1] FROM generate_series(0, {nodes - 1}) AS i"
    assert shared_cluster.query(shared_cluster.one, indexed) == [(name,) for name in NODE_NAMES]


def test_statistics_are_postgresqls_and_show_a_user_no_more(
    shared_cluster: DataPlaneCluster, visitor: str
) -> None:
    with (
        shared_cluster.connect(shared_cluster.one),
        shared_cluster.connect(shared_cluster.one, user=visitor) as connection,
    ):
        for name, own in (
            ("activity", "plan_id"),
            (
                "database",
                "storage_blks_read orcache_blks_hit local_blks_read storage_blk_read_time local_blk_read_time "
                "orcache_blk_read_time",
            ),
        ):
            with connection.transaction():  # It sees one snapshot of the statistics.
                view = connection.execute(f"SELECT * FROM pg_stat_{name}".encode())
                function = connection.execute(f"SELECT * FROM aurora_stat_{name}()".encode())
            columns = [column.name for column in view.description or ()]
            assert [column.name for column in function.description or ()] == columns + own.split()
            assert function.rowcount == view.rowcount
        others = connection.execute(
            "SELECT DISTINCT query FROM aurora_stat_activity() WHERE usename <> current_user"
        )
        assert others.fetchall() == [("<insufficient privilege>",)]
    reads = """
        SELECT storage_blks_read = pg_stat_get_db_blocks_fetched(datid) - blks_hit AND storage_blks_read > 0
        FROM aurora_stat_database() WHERE datname = 'rdsadmin'
    """
    wait_until(
        lambda: shared_cluster.query_value(shared_cluster.one, reads), "the blocks that were read are counted"
    )


@pytest.mark.parametrize(
    "query",
    [
        "SELECT type_name, event_name, waits, wait_time FROM aurora_stat_system_waits() "
        "NATURAL JOIN aurora_stat_wait_event() NATURAL JOIN aurora_stat_wait_type()",
        "SELECT (aurora_stat_backend_waits(pid)).* FROM pg_stat_activity",
        "SELECT aurora_stat_dml_activity(oid) FROM pg_database",
        "SELECT aurora_stat_get_db_commit_latency(oid) FROM pg_database",
    ],
)
def test_what_postgresql_does_not_count_is_refused_with_advice(
    shared_cluster: DataPlaneCluster, query: str
) -> None:
    refusal = shared_cluster.expect_error(shared_cluster.one, query)
    assert refusal.sqlstate == "0A000"
    assert "is not available in this lab" in str(refusal)
    assert refusal.diag.message_hint


@pytest.mark.parametrize(
    "command",
    [
        [
            "psql",
            "-Xc",
            r"\d",
            "-c",
            r"\df",
            "-c",
            r"\dv pg_settings",
            "-c",
            r"\l",
            "-c",
            r"\du",
            "-c",
            r"\dx",
        ],
        ["psql", "-XAtc", "SHOW rds.extensions"],
        ["pg_dump", "--schema-only"],
        ["pg_dumpall", "--no-role-passwords", "--roles-only"],
    ],
    ids=lambda command: " ".join(command[:2]),
)
def test_postgresqls_own_tools_see_nothing_odd(shared_cluster: DataPlaneCluster, command: list[str]) -> None:
    try:
        binaries = find_binaries()
    except RuntimeUnavailableError as error:
        pytest.skip(f"no client tools on this machine: {error}")
    server = shared_cluster.plane.find_server(shared_cluster.one.resource_id)
    assert server is not None
    environment = {
        "PATH": "/usr/bin:/bin",
        **binaries.environment,
        "PGHOST": server.address[0],
        "PGPORT": str(server.address[1]),
        "PGUSER": MASTER.username,
        "PGPASSWORD": MASTER.password,
        "PGSSLMODE": "require",
        "PGDATABASE": DATABASE,
        "HOME": os.environ.get("HOME", "/"),
    }
    done = run_command([str(binaries.path(command[0])), *command[1:]], env=environment)
    assert done.returncode == 0, done.stderr
    assert "ERROR" not in done.stderr, done.stderr
    if command[0] == "pg_dump":
        assert "aurora_" not in done.stdout
        assert "pg_settings" not in done.stdout

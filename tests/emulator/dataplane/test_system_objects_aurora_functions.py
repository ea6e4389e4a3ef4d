"""Aurora's built-in SQL functions: their columns, results and privileges, on writers and readers."""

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
"""The columns of each status function on Aurora, in order (FACTS 7.30, 7.35, 7.36, 7.22)."""

TOPOLOGY_SQL = (
    "SELECT SERVER_ID, CASE WHEN SESSION_ID OPERATOR(pg_catalog.=) 'MASTER_SESSION_ID' THEN TRUE ELSE FALSE END, "
    "CPU, COALESCE(REPLICA_LAG_IN_MSEC, 0), LAST_UPDATE_TIMESTAMP FROM pg_catalog.aurora_replica_status() "
    "WHERE EXTRACT(EPOCH FROM(pg_catalog.NOW() OPERATOR(pg_catalog.-) LAST_UPDATE_TIMESTAMP)) "
    "OPERATOR(pg_catalog.<=) 300 OR SESSION_ID OPERATOR(pg_catalog.=) 'MASTER_SESSION_ID' "
    "OR LAST_UPDATE_TIMESTAMP IS NULL"
)
"""The query with which AWS's drivers find the writer and the readers."""

pytestmark = pytest.mark.extended


def replica_status(
    cluster: DataPlaneCluster, instance: InstanceSpec, **options: Any
) -> dict[str, dict[str, Any]]:
    with cluster.connect(instance, **options) as connection:
        cursor = connection.execute("SELECT * FROM aurora_replica_status()")
        names = [column.name for column in cursor.description or ()]
        rows = [dict(zip(names, row, strict=True)) for row in cursor]
    return {row["server_id"]: row for row in rows}


@pytest.mark.parametrize("function", COLUMNS)
def test_status_function_has_aurora_column_names_and_order(
    shared_cluster: DataPlaneCluster, function: str
) -> None:
    with shared_cluster.connect(shared_cluster.one) as connection:
        cursor = connection.execute(f"SELECT * FROM {function}".encode())
        assert [column.name for column in cursor.description or ()] == COLUMNS[function].split()
    result_type_sql = f"SELECT pg_get_function_result('pg_catalog.{function}'::regprocedure)"
    assert shared_cluster.query_value(shared_cluster.one, result_type_sql) == "SETOF record"


@shared_on_each_runtime
@pytest.mark.parametrize("queried", ["one", "two"])
def test_replica_status_lists_writer_and_reader_on_every_instance(
    shared_cluster: DataPlaneCluster, queried: str
) -> None:
    rows = replica_status(shared_cluster, getattr(shared_cluster, queried))
    assert list(rows) == ["one", "two"], "the writer comes first"
    writer, reader = rows["one"], rows["two"]
    assert writer["session_id"] == "MASTER_SESSION_ID"
    assert uuid.UUID(reader["session_id"])
    assert writer["replica_lag_in_msec"] is None
    assert 0 <= reader["replica_lag_in_msec"] < 5000
    assert isinstance(writer["durable_lsn"], int)
    assert reader["durable_lsn"] > 0
    for name, row in rows.items():
        if name == queried:
            assert row["last_update_timestamp"] is None
        else:
            assert abs((datetime.now(UTC) - row["last_update_timestamp"]).total_seconds()) < 60


def test_replica_status_shows_published_session_id_and_lag(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=1)
    sessions = {replica_status(cluster, each)["two"]["session_id"] for each in (cluster.one, cluster.two)}
    assert len(sessions) == 1
    session = str(uuid.uuid4())
    cluster.plane.publish_topology(
        [
            TopologyRow("one", cluster.one.resource_id, "writer"),
            TopologyRow("two", cluster.two.resource_id, "reader", session, 1234.5),
            TopologyRow("three", cluster.three.resource_id, "reader", lag_ms=77.0),
        ]
    )
    assert replica_status(cluster, cluster.one)["two"]["session_id"] == session
    rows = replica_status(cluster, cluster.two)
    assert rows["three"]["replica_lag_in_msec"] == 77.0
    assert rows["two"]["replica_lag_in_msec"] == 1234.5
    assert replica_status(cluster, cluster.one)["three"]["replica_lag_in_msec"] == 77.0


def test_replica_status_lists_only_own_instance_before_topology_is_published(
    cluster: DataPlaneCluster,
) -> None:
    cluster.plane.create_volume(MASTER, DATABASE)
    cluster.plane.start_writer(cluster.one)
    rows = replica_status(cluster, cluster.one)
    assert list(rows) == ["one"]
    assert rows["one"]["session_id"] == "MASTER_SESSION_ID"


def test_replica_status_shows_new_writer_immediately_after_failover(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=2)
    with cluster.connect(cluster.three) as connection:
        cluster.plane.promote(cluster.two, cluster.one)
        cluster.publish_topology(cluster.two, cluster.three)
        writer_sql = "SELECT server_id FROM aurora_replica_status() WHERE session_id = 'MASTER_SESSION_ID'"
        assert connection.execute(writer_sql).fetchall() == [("two",)]
        assert cluster.query(cluster.two, writer_sql) == [("two",)]


@shared_on_each_runtime
def test_aws_driver_topology_queries_identify_writer_and_reader(shared_cluster: DataPlaneCluster) -> None:
    for instance, is_writer in ((shared_cluster.one, True), (shared_cluster.two, False)):
        with shared_cluster.connect(instance) as connection:
            rows = connection.execute(TOPOLOGY_SQL.encode()).fetchall()
            assert {(row[0], row[1]) for row in rows} == {("one", True), ("two", False)}
            assert all(float(row[2]) == 0.0 and float(row[3]) >= 0 for row in rows)
            extensions = connection.execute(
                "SELECT (setting OPERATOR(pg_catalog.~~) '%aurora_stat_utils%') AS aurora_stat_utils "
                "FROM pg_catalog.pg_settings WHERE name OPERATOR(pg_catalog.=) 'rds.extensions'"
            ).fetchall()
            assert extensions == [(True,)]
            own_writer_rows = connection.execute(
                "SELECT SERVER_ID FROM pg_catalog.aurora_replica_status() WHERE SESSION_ID OPERATOR(pg_catalog.=) "
                "'MASTER_SESSION_ID' AND SERVER_ID OPERATOR(pg_catalog.=) "
                "pg_catalog.aurora_db_instance_identifier()"
            ).fetchall()
            assert bool(own_writer_rows) == is_writer
            regproc = connection.execute("SELECT 'pg_catalog.aurora_global_db_status'::pg_catalog.regproc")
            assert regproc.fetchone() is not None
    rds_tools_sql = "SELECT 1 FROM rds_tools.multi_az_db_cluster_source_dbi_resource_id()"
    assert shared_cluster.expect_error(shared_cluster.one, rds_tools_sql).sqlstate == "3F000"


def test_aurora_version_instance_identifier_and_list_builtins_return_values(
    shared_cluster: DataPlaneCluster,
) -> None:
    assert (
        shared_cluster.query_value(shared_cluster.one, "SELECT aurora_version()")
        == f"{shared_cluster.runtime.version()}.1"
    )
    assert shared_cluster.query_value(shared_cluster.one, "SELECT aurora_db_instance_identifier()") == "one"
    assert shared_cluster.query_value(shared_cluster.two, "SELECT aurora_db_instance_identifier()") == "two"
    descriptions = dict(
        shared_cluster.query(shared_cluster.one, 'SELECT "Name", "Description" FROM aurora_list_builtins()')
    )
    assert {*COLUMNS} <= {f"{name}()" for name in descriptions}
    assert all(descriptions.values())


def test_session_settings_cannot_spoof_instance_identifier(shared_cluster: DataPlaneCluster) -> None:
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


def test_unprivileged_user_can_query_replica_status_in_every_database(cluster: DataPlaneCluster) -> None:
    cluster.start()
    cluster.query(cluster.one, "CREATE ROLE visitor LOGIN PASSWORD 'correct-horse-9'")
    cluster.query(cluster.one, "CREATE DATABASE from_template1")
    cluster.query(cluster.one, "CREATE DATABASE from_template0 TEMPLATE template0")
    for database in (DATABASE, "postgres", "from_template1", "from_template0"):
        rows = replica_status(cluster, cluster.one, dbname=database, user="visitor")
        assert list(rows) == ["one"]
        extensions = "SELECT count(*) FROM pg_settings WHERE name = 'rds.extensions'"
        assert cluster.query_value(cluster.one, extensions, dbname=database, user="visitor") == 1


@on_each_runtime
def test_inject_crash_restarts_writer_in_place_and_keeps_reader_sessions(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=1)
    cluster.query(cluster.one, "CREATE TABLE kept AS SELECT generate_series(1, 10) AS i")
    server = cluster.plane.find_server(cluster.one.resource_id)
    assert server is not None
    with cluster.connect(cluster.two) as reader_session:
        for kind in ("instance", "dispatcher", "Node"):
            with cluster.connect(cluster.one) as bystander:
                with pytest.raises(psycopg.OperationalError):
                    cluster.query(cluster.one, f"SELECT aurora_inject_crash('{kind}')")
                wait_until(lambda: accepts_queries(cluster, cluster.one), "the writer is back")
                with pytest.raises(psycopg.OperationalError):
                    bystander.execute("SELECT 1")
            assert reader_session.execute("SELECT 1").fetchone() == (1,), (
                "a session on the reader survives the writer's crash"
            )
            assert server.is_running(), "the server restarted itself in place"
    assert cluster.query_value(cluster.one, "SELECT count(*) FROM kept") == 10
    cluster.query(cluster.one, "INSERT INTO kept VALUES (11)")
    wait_until(
        lambda: cluster.query_value(cluster.two, "SELECT count(*) FROM kept") == 11,
        "the reader has the new row",
    )


def test_inject_crash_on_reader_restarts_it_and_replication_resumes(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=1)
    with pytest.raises(psycopg.OperationalError):
        cluster.query(cluster.two, "SELECT aurora_inject_crash('instance')")
    wait_until(lambda: accepts_queries(cluster, cluster.two), "the reader is back")
    cluster.query(cluster.one, "CREATE TABLE kept AS SELECT 1 AS i")
    wait_until(
        lambda: cluster.query_value(cluster.two, "SELECT to_regclass('kept') IS NOT NULL"),
        "the reader has the new table",
    )


def accepts_queries(cluster: DataPlaneCluster, instance: InstanceSpec) -> bool:
    try:
        return bool(cluster.query_value(instance, "SELECT true"))
    except psycopg.OperationalError:
        return False


def test_inject_crash_rejects_unprivileged_user_and_invalid_type(shared_cluster: DataPlaneCluster) -> None:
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
    ("call", "message"),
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
def test_fault_injection_with_invalid_argument_fails_with_reason(
    shared_cluster: DataPlaneCluster, call: str, message: str
) -> None:
    error = shared_cluster.expect_error(shared_cluster.one, f"SELECT aurora_inject_{call}")
    assert error.sqlstate == "22023"
    assert message in str(error)
    assert not shared_cluster.plane.layout.injections.exists()


@pytest.fixture
def unprivileged_user(shared_cluster: DataPlaneCluster) -> Iterator[str]:
    shared_cluster.query(shared_cluster.one, "CREATE ROLE passer_by LOGIN PASSWORD 'correct-horse-9'")
    yield "passer_by"
    shared_cluster.query(shared_cluster.one, "DROP ROLE passer_by")


def test_fault_injection_needs_rds_superuser_and_internal_function_is_denied(
    shared_cluster: DataPlaneCluster, unprivileged_user: str
) -> None:
    for call in (
        "replica_failure(100, 1, '')",
        "disk_failure(100, 0, true, 1)",
        "disk_congestion(100, 0, true, 1, 30, 40)",
    ):
        assert (
            shared_cluster.expect_error(
                shared_cluster.one, f"SELECT aurora_inject_{call}", user=unprivileged_user
            ).sqlstate
            == "42501"
        )
    internal_call = "SELECT aurora_lab_inject('mine', ARRAY['a1'], 100, 1, NULL)"
    assert shared_cluster.expect_error(shared_cluster.one, internal_call).sqlstate == "42501"
    assert not shared_cluster.plane.layout.injections.exists()


def test_show_volume_status_reports_one_disk_per_storage_node(shared_cluster: DataPlaneCluster) -> None:
    ((disks, nodes),) = shared_cluster.query(
        shared_cluster.two, "SELECT disks, nodes FROM aurora_show_volume_status()"
    )
    assert disks == nodes == len(NODE_NAMES)
    nodes_by_index_sql = f"SELECT (aurora_lab_node_at(i, false))[1] FROM generate_series(0, {nodes - 1}) AS i"
    assert shared_cluster.query(shared_cluster.one, nodes_by_index_sql) == [(name,) for name in NODE_NAMES]


def test_aurora_stat_functions_extend_pg_stat_views_with_same_privileges(
    shared_cluster: DataPlaneCluster, unprivileged_user: str
) -> None:
    with (
        shared_cluster.connect(shared_cluster.one),
        shared_cluster.connect(shared_cluster.one, user=unprivileged_user) as connection,
    ):
        for name, extra_columns in (
            ("activity", "plan_id"),
            (
                "database",
                "storage_blks_read orcache_blks_hit local_blks_read storage_blk_read_time local_blk_read_time "
                "orcache_blk_read_time",
            ),
        ):
            with connection.transaction():  # Both queries see the same snapshot of the statistics.
                view = connection.execute(f"SELECT * FROM pg_stat_{name}".encode())
                function = connection.execute(f"SELECT * FROM aurora_stat_{name}()".encode())
            columns = [column.name for column in view.description or ()]
            assert [column.name for column in function.description or ()] == columns + extra_columns.split()
            assert function.rowcount == view.rowcount
        others = connection.execute(
            "SELECT DISTINCT query FROM aurora_stat_activity() WHERE usename <> current_user"
        )
        assert others.fetchall() == [("<insufficient privilege>",)]
    reads_sql = """
        SELECT storage_blks_read = pg_stat_get_db_blocks_fetched(datid) - blks_hit AND storage_blks_read > 0
        FROM aurora_stat_database() WHERE datname = 'rdsadmin'
    """
    wait_until(
        lambda: shared_cluster.query_value(shared_cluster.one, reads_sql),
        "the blocks that were read are counted",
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
def test_unsupported_aurora_stat_function_fails_with_hint(
    shared_cluster: DataPlaneCluster, query: str
) -> None:
    error = shared_cluster.expect_error(shared_cluster.one, query)
    assert error.sqlstate == "0A000"
    assert "is not available in this lab" in str(error)
    assert error.diag.message_hint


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
def test_psql_and_pg_dump_succeed_and_dump_omits_aurora_objects(
    shared_cluster: DataPlaneCluster, command: list[str]
) -> None:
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
    result = run_command([str(binaries.path(command[0])), *command[1:]], env=environment)
    assert result.returncode == 0, result.stderr
    assert "ERROR" not in result.stderr, result.stderr
    if command[0] == "pg_dump":
        assert "aurora_" not in result.stdout
        assert "pg_settings" not in result.stdout

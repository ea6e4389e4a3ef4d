"""Readers stream WAL, reject writes, and recover after they or their writer have failed."""

import psycopg
import pytest

from aurora_lab.emulator.dataplane.quorum_commit import NODE_NAMES
from aurora_lab.emulator.dataplane.types import NotReachableError, NotTheWriterError
from aurora_lab.emulator.runtime.base import ServerStartError
from support.live.cluster import DATABASE, MASTER, DataPlaneCluster, on_each_runtime, wait_until
from support.live.cluster_actions import discard_old_wal

pytestmark = pytest.mark.extended


def wait_for_replay(cluster: DataPlaneCluster, *readers: object) -> None:
    """Wait until each reader has replayed all that the writer has written."""
    with cluster.plane.connect(cluster.one.resource_id) as admin:
        (lsn,) = admin.execute(cluster.plane.servers.end_of_wal_query().encode()).fetchone() or ("",)
    for reader in readers:
        replayed_sql = f"SELECT pg_last_wal_replay_lsn() >= '{lsn}'"
        wait_until(
            lambda r=reader, replayed_sql=replayed_sql: cluster.query_value(r, replayed_sql),
            "the reader has caught up",
        )


@on_each_runtime
def test_readers_stream_writer_rows_and_reject_writes(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=2)
    cluster.query(cluster.one, "CREATE TABLE orders AS SELECT generate_series(1, 1000) AS i")
    wait_for_replay(cluster, cluster.two, cluster.three)
    for reader in (cluster.two, cluster.three):
        assert cluster.query_value(reader, "SELECT count(*) FROM orders") == 1000
        error = cluster.expect_error(reader, "INSERT INTO orders VALUES (0)")
        assert error.sqlstate == "25006"
        assert "cannot execute INSERT in a read-only transaction" in str(error)
    with cluster.plane.connect(cluster.one.resource_id) as admin:
        streaming = admin.execute("SELECT application_name, state FROM pg_stat_replication")
        names = (cluster.two.name, cluster.three.name, *NODE_NAMES)
        assert dict(streaming.fetchall()) == dict.fromkeys(names, "streaming")


def test_start_reader_on_running_reader_keeps_its_sessions(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=1)
    with cluster.connect(cluster.two) as open_connection:
        cluster.plane.start_reader(cluster.two, cluster.one)
        assert open_connection.execute("SELECT 1").fetchone() == (1,)


@pytest.mark.slow
@on_each_runtime
def test_new_reader_replays_wal_written_with_higher_lock_limit(cluster: DataPlaneCluster) -> None:
    # PostgreSQL pauses a standby forever if the WAL records higher limits than the standby's own.
    plane, locks = cluster.plane, "max_locks_per_transaction"
    plane.create_volume(MASTER, DATABASE)
    plane.start_writer(cluster.with_parameters(cluster.one, {locks: "100"}))
    lower = cluster.with_parameters(cluster.one, {locks: "20"})
    cluster.restart(lower)
    cluster.query(cluster.one, "CREATE TABLE late AS SELECT 7 AS n")
    plane.start_reader(cluster.with_parameters(cluster.two, {locks: "20"}), lower)
    assert cluster.query_value(cluster.two, "SELECT n FROM late") == 7


@pytest.mark.slow
def test_reader_starts_streaming_when_writer_wal_ends_inside_record(
    cluster: DataPlaneCluster, caplog: pytest.LogCaptureFixture
) -> None:
    cluster.start(readers=0)
    with cluster.plane.connect(cluster.one.resource_id) as admin:
        # Full pages are written soon, but the record's last page only with the next commit.
        admin.execute("SELECT pg_logical_emit_message(false, '', repeat('x', 30000))")

        def ends_inside_record() -> bool:
            row = admin.execute("SELECT (pg_current_wal_lsn() - '0/0') % 8192 = 0").fetchone()
            return row == (True,)

        wait_until(ends_inside_record, "the WAL ends inside the record")
    cluster.plane.start_reader(cluster.two, cluster.one)
    assert "does not stream" not in caplog.text


def test_killed_reader_restarts_on_same_data_dir_and_catches_up(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=1)
    inode = cluster.plane.layout.data_dir(cluster.two.name).stat().st_ino
    cluster.plane.kill(cluster.two.resource_id)
    cluster.query(cluster.one, "CREATE TABLE meanwhile AS SELECT 1 AS i")
    cluster.plane.start_reader(cluster.two, cluster.one)
    wait_for_replay(cluster, cluster.two)
    assert cluster.query_value(cluster.two, "SELECT count(*) FROM meanwhile") == 1
    assert cluster.plane.layout.data_dir(cluster.two.name).stat().st_ino == inode


@pytest.mark.slow
def test_reader_is_recreated_when_wal_it_needs_is_gone(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=1)
    cluster.plane.stop(cluster.two.resource_id)
    inode = cluster.plane.layout.data_dir(cluster.two.name).stat().st_ino
    cluster.query(cluster.one, "CREATE TABLE meanwhile AS SELECT 1 AS i")
    discard_old_wal(cluster, cluster.one)
    cluster.plane.start_reader(cluster.two, cluster.one)
    assert cluster.plane.layout.data_dir(cluster.two.name).stat().st_ino != inode
    assert cluster.query_value(cluster.two, "SELECT count(*) FROM meanwhile") == 1


@pytest.mark.slow
def test_former_writer_is_recreated_without_a_start_when_wal_since_the_failover_is_gone(
    cluster: DataPlaneCluster, caplog: pytest.LogCaptureFixture
) -> None:
    cluster.start(readers=1)
    cluster.plane.promote(cluster.two, cluster.one, planned=False)
    cluster.query(cluster.two, "CREATE TABLE meanwhile AS SELECT 1 AS i")
    discard_old_wal(cluster, cluster.two)
    cluster.plane.start_reader(cluster.one, cluster.two)
    assert "cannot be rewound" in caplog.text
    assert cluster.query_value(cluster.one, "SELECT count(*) FROM meanwhile") == 1


@pytest.mark.slow
@on_each_runtime
def test_start_reader_recovers_frozen_reader(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=1)
    cluster.plane.freeze(cluster.two.resource_id)
    assert cluster.plane.is_running(cluster.two.resource_id)
    cluster.plane.start_reader(cluster.two, cluster.one)
    assert cluster.query_value(cluster.two, "SELECT pg_is_in_recovery()")


@pytest.mark.slow
def test_start_reader_discards_incomplete_copy(cluster: DataPlaneCluster) -> None:
    cluster.start()
    incomplete = cluster.plane.layout.temp_path(cluster.plane.layout.data_dir(cluster.two.name))
    cluster.runtime.make_folder(incomplete)
    cluster.runtime.write(incomplete / "PG_VERSION", "17\n")
    cluster.plane.start_reader(cluster.two, cluster.one)
    assert cluster.query_value(cluster.two, "SELECT pg_is_in_recovery()")
    assert not incomplete.exists()


def test_reader_sessions_survive_writer_restart_and_crash(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=1)
    with cluster.connect(cluster.two) as reader_session:
        cluster.restart(cluster.one)
        assert reader_session.execute("SELECT 1").fetchone() == (1,)
        cluster.plane.kill(cluster.one.resource_id)
        assert reader_session.execute("SELECT 1").fetchone() == (1,)
        cluster.plane.start_writer(cluster.one)
        cluster.query(cluster.one, "CREATE TABLE after_restart AS SELECT 1 AS i")
        wait_for_replay(cluster, cluster.two)
        assert reader_session.execute("SELECT count(*) FROM after_restart").fetchone() == (1,)


@pytest.mark.slow
def test_readers_are_repointed_when_writer_changes_port(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=1)
    cluster.plane.stop(cluster.one.resource_id)
    moved = type(cluster.one)(cluster.one.identifier, cluster.one.resource_id, cluster.three.port)
    cluster.plane.start_writer(moved)
    cluster.query(moved, "CREATE TABLE moved AS SELECT 1 AS i")
    wait_for_replay(cluster, cluster.two)
    assert cluster.query_value(cluster.two, "SELECT count(*) FROM moved") == 1


def test_start_reader_rejects_source_that_is_not_running_writer(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=1)
    with pytest.raises(NotTheWriterError):
        cluster.plane.start_reader(cluster.three, cluster.two)
    with pytest.raises(NotTheWriterError):
        cluster.plane.start_reader(cluster.one, cluster.one)
    cluster.plane.kill(cluster.one.resource_id)
    with pytest.raises(NotReachableError):
        cluster.plane.start_reader(cluster.three, cluster.one)


def test_reader_keeps_data_dir_when_its_port_is_in_use(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=1)
    inode = cluster.plane.layout.data_dir(cluster.two.name).stat().st_ino
    cluster.plane.stop(cluster.two.resource_id)
    conflicting = type(cluster.two)("two", cluster.two.resource_id, cluster.one.port)
    with pytest.raises(ServerStartError):
        cluster.plane.start_reader(conflicting, cluster.one)
    cluster.plane.start_reader(cluster.two, cluster.one)
    assert cluster.plane.layout.data_dir(cluster.two.name).stat().st_ino == inode


def test_replication_login_with_wrong_password_is_rejected(cluster: DataPlaneCluster) -> None:
    # Ports are reused and all clusters come from one template, so a reader must not be able to stream from another
    # cluster's writer.
    cluster.start()
    with pytest.raises(psycopg.OperationalError, match="password authentication failed"):
        cluster.connect(
            cluster.one, user="rdsrepladmin", password=cluster.password, sslmode="disable", replication="true"
        )


def test_replica_lag_setting_delays_commits_on_readers_but_not_promotion(
    cluster: DataPlaneCluster,
) -> None:
    cluster.start(readers=2)
    cluster.query(cluster.one, "CREATE TABLE late (n int)")
    wait_for_replay(cluster, cluster.two, cluster.three)
    cluster.plane.set_replica_lag(60_000)
    delay_sql = "SHOW recovery_min_apply_delay"
    wait_until(lambda: cluster.query_value(cluster.two, delay_sql) == "1min", "the reader has the setting")
    cluster.query(cluster.one, "INSERT INTO late VALUES (1)")
    lsn = cluster.query_value(cluster.one, "SELECT pg_current_wal_lsn()")
    received_sql = f"SELECT pg_last_wal_receive_lsn_builtin() >= '{lsn}'"
    wait_until(lambda: cluster.query_value(cluster.two, received_sql), "the reader has received the commit")
    assert cluster.query_value(cluster.two, "SELECT count(*) FROM late") == 0
    cluster.plane.kill(cluster.one.resource_id)
    # The promoted reader skips the delay, because a minute is longer than a promotion may take.
    cluster.plane.promote(cluster.two, cluster.one)
    assert cluster.query_value(cluster.two, "SELECT count(*) FROM late") == 1
    # A repointed reader has all commits from before the failover, and then lags again.
    cluster.plane.repoint_reader(cluster.three, cluster.two)
    assert cluster.query_value(cluster.three, "SELECT count(*) FROM late") == 1
    wait_until(lambda: cluster.query_value(cluster.three, delay_sql) == "1min", "the reader lags again")
    cluster.query(cluster.two, "INSERT INTO late VALUES (2)")
    lsn = cluster.query_value(cluster.two, "SELECT pg_current_wal_lsn()")
    received_sql = f"SELECT pg_last_wal_receive_lsn_builtin() >= '{lsn}'"
    wait_until(
        lambda: cluster.query_value(cluster.three, received_sql), "the reader has received the new row"
    )
    assert cluster.query_value(cluster.three, "SELECT count(*) FROM late") == 1
    cluster.plane.set_replica_lag(0)
    wait_until(
        lambda: cluster.query_value(cluster.three, "SELECT count(*) FROM late") == 2,
        "the reader shows the new row",
    )

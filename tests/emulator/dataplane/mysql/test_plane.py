"""The data plane of Aurora MySQL: readers, replica promotion, parameters, restores and backtracks."""

import errno
import os
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

import pymysql
import pytest

from aurora_lab.emulator.dataplane.images import BackupError
from aurora_lab.emulator.dataplane.mysql import binlog, server_options
from aurora_lab.emulator.dataplane.mysql.migration import convert_tables_to_innodb
from aurora_lab.emulator.dataplane.types import InstanceSpec, NotReachableError, ParameterError, RestoreSource
from aurora_lab.emulator.dataplane.wal_archive import MAX_BASE_BACKUPS
from support.live.cluster import ClusterFactory
from support.live.mysql_cluster import DATABASE, MASTER, MySqlCluster
from support.waiting import eventually

pytestmark = pytest.mark.extended

COUNT_SQL = "SELECT COUNT(*) FROM acknowledged"
INSERT_SQL = "INSERT INTO acknowledged VALUES (1)"


def test_reader_replicates_commits_and_rejects_writes(shared_mysql_cluster: MySqlCluster) -> None:
    before = shared_mysql_cluster.query_value(shared_mysql_cluster.one, COUNT_SQL)
    shared_mysql_cluster.query(shared_mysql_cluster.one, INSERT_SQL)
    eventually(
        lambda: shared_mysql_cluster.query_value(shared_mysql_cluster.two, COUNT_SQL) > before,
        "the reader has the row",
    )
    with pytest.raises(pymysql.err.OperationalError, match="read-only"):
        shared_mysql_cluster.query(shared_mysql_cluster.two, INSERT_SQL)


def test_lost_session_on_reader_does_not_make_the_writer_unreachable(
    shared_mysql_cluster: MySqlCluster,
) -> None:
    sessions = shared_mysql_cluster.plane.servers.sessions
    writer, reader = shared_mysql_cluster.one.name, shared_mysql_cluster.two.name
    writer_session = sessions.query_value(writer, "SELECT CONNECTION_ID()")
    with sessions.open(reader) as lost:
        sessions.query(reader, f"KILL {lost.thread_id()}")
        exists_sql = f"SELECT 1 FROM information_schema.processlist WHERE id = {lost.thread_id()}"
        eventually(lambda: not sessions.query(reader, exists_sql), "the session has ended")
        with pytest.raises(pymysql.OperationalError):
            lost.query("DO 1")
    # The error of another connection would surface only in a read that has to wait.
    assert sessions.query(writer, "SELECT CONNECTION_ID(), SLEEP(0.1)") == [(writer_session, 0)]


def test_master_user_can_create_trigger(shared_mysql_cluster: MySqlCluster) -> None:
    shared_mysql_cluster.query(shared_mysql_cluster.one, "CREATE TABLE watched (i int)")
    shared_mysql_cluster.query(
        shared_mysql_cluster.one,
        "CREATE TRIGGER t BEFORE INSERT ON watched FOR EACH ROW SET NEW.i = NEW.i + 1",
    )
    shared_mysql_cluster.query(shared_mysql_cluster.one, "INSERT INTO watched VALUES (1)")
    assert shared_mysql_cluster.query_value(shared_mysql_cluster.one, "SELECT i FROM watched") == 2


def test_replica_promotion_under_load_loses_no_acknowledged_commit(mysql_cluster: MySqlCluster) -> None:
    mysql_cluster.start(readers=1)
    acknowledged, stop = 0, threading.Event()
    writer, other = mysql_cluster.one, mysql_cluster.two

    def write(instance: InstanceSpec) -> None:
        nonlocal acknowledged
        with (
            suppress(pymysql.Error, OSError),
            mysql_cluster.connect(instance) as connection,
            connection.cursor() as cursor,
        ):
            while not stop.is_set():
                cursor.execute(INSERT_SQL)
                acknowledged += 1

    for _ in range(3):
        target_count = acknowledged + 20
        thread = threading.Thread(target=write, args=(writer,))
        thread.start()
        eventually(lambda: acknowledged >= target_count, "rows are written", 30)  # noqa: B023
        mysql_cluster.plane.promote(other, writer)
        thread.join(30)
        writer, other = other, writer
        mysql_cluster.plane.start_reader(other, writer)
        # The last row may be committed without being acknowledged.
        assert acknowledged <= mysql_cluster.query_value(writer, COUNT_SQL) <= acknowledged + 1
        acknowledged = mysql_cluster.query_value(writer, COUNT_SQL)
        assert mysql_cluster.query_value(other, COUNT_SQL) == acknowledged
    stop.set()


def test_interrupted_replica_promotion_is_completed_by_new_plane(
    mysql_cluster: MySqlCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    mysql_cluster.start(readers=1)
    mysql_cluster.query(mysql_cluster.one, INSERT_SQL)

    def interrupt(*_: object) -> None:
        raise KeyboardInterrupt

    with monkeypatch.context() as patch:
        patch.setattr(mysql_cluster.plane, "_start_writer_on_volume", interrupt)
        with pytest.raises(KeyboardInterrupt):
            mysql_cluster.plane.promote(mysql_cluster.two, mysql_cluster.one)
    mysql_cluster.plane = mysql_cluster.new_plane()
    mysql_cluster.plane.promote(mysql_cluster.two, mysql_cluster.one)
    mysql_cluster.plane.start_reader(mysql_cluster.one, mysql_cluster.two)
    assert (
        mysql_cluster.query_value(mysql_cluster.two, COUNT_SQL)
        == mysql_cluster.query_value(mysql_cluster.one, COUNT_SQL)
        == 1
    )


def test_removing_last_instance_keeps_data_for_next_writer(mysql_cluster: MySqlCluster) -> None:
    mysql_cluster.start()
    mysql_cluster.query(mysql_cluster.one, INSERT_SQL)
    mysql_cluster.plane.remove(mysql_cluster.one.resource_id, keep_volume=True)
    mysql_cluster.plane.start_writer(mysql_cluster.two)
    assert mysql_cluster.query_value(mysql_cluster.two, COUNT_SQL) == 1


@pytest.mark.slow
@pytest.mark.parametrize("has_hard_links", [True, False], ids=["hard links", "no hard links"])
def test_point_in_time_restore_works_with_and_without_hard_links(
    mysql_cluster: MySqlCluster,
    mysql_cluster_factory: ClusterFactory,
    monkeypatch: pytest.MonkeyPatch,
    has_hard_links: bool,
) -> None:
    if not has_hard_links:
        monkeypatch.setattr(os, "link", _refuse_link)
    mysql_cluster.start()
    for number in range(5):
        mysql_cluster.query(mysql_cluster.one, INSERT_SQL)
        mysql_cluster.plane.backup.archive_commits(None)
        if has_hard_links and number == 2:
            # This base backup has the rows so far. Later rows are replayed from the binlog.
            mysql_cluster.plane.backup.create_base_backup(mysql_cluster.one.name)
    before = time.time()
    mysql_cluster.query(mysql_cluster.one, "DELETE FROM acknowledged")
    past_image, latest_image = (
        mysql_cluster.folder.with_name(f"{mysql_cluster.folder.name}.{name}") for name in ("then", "now")
    )
    mysql_cluster.plane.export_image(past_image, before)
    mysql_cluster.plane.export_image(latest_image)
    for image, until, count in ((past_image, before, 5), (latest_image, None, 0)):
        with mysql_cluster_factory.cluster() as other:
            other.plane.restore_volume(RestoreSource(image, until), MASTER, DATABASE)
            other.plane.start_writer(other.one)
            assert other.query_value(other.one, COUNT_SQL) == count


def _refuse_link(*_arguments: object, **_options: object) -> None:
    raise OSError(errno.EPERM, os.strerror(errno.EPERM))


@pytest.mark.slow
def test_backtrack_moves_volume_back_and_forward_within_backup_window(mysql_cluster: MySqlCluster) -> None:
    mysql_cluster.start(readers=1)
    moments = []
    for statement in ("INSERT INTO acknowledged VALUES (1), (2)", "DELETE FROM acknowledged WHERE i = 1"):
        mysql_cluster.query(mysql_cluster.one, statement)
        moments.append(time.time())
    for moment, count in ((moments[0], 2), (moments[1], 1)):
        mysql_cluster.plane.measure(mysql_cluster.one.resource_id)
        mysql_cluster.plane.backtrack(moment, MASTER)
        mysql_cluster.plane.start_writer(mysql_cluster.one)
        mysql_cluster.plane.start_reader(mysql_cluster.two, mysql_cluster.one)
        assert (
            mysql_cluster.query_value(mysql_cluster.one, COUNT_SQL)
            == mysql_cluster.query_value(mysql_cluster.two, COUNT_SQL)
            == count
        )
        assert mysql_cluster.plane.measure(mysql_cluster.two.resource_id).lag_ms == 0
        mysql_cluster.query(mysql_cluster.one, INSERT_SQL)
    assert mysql_cluster.query_value(mysql_cluster.one, COUNT_SQL) == 2
    earliest = mysql_cluster.plane.backup.archive.manifest().bases[0].at
    with pytest.raises(BackupError, match="does not reach back"):
        mysql_cluster.plane.backtrack(earliest - 1.0, MASTER)
    assert mysql_cluster.query_value(mysql_cluster.one, COUNT_SQL) == 2
    mysql_cluster.query(mysql_cluster.one, "DROP DATABASE shop")
    # `earliest` is a time before the first instance started.
    for moment, databases in (
        (time.time(), []),
        (earliest, [("shop",)]),
    ):
        mysql_cluster.plane.backtrack(moment, MASTER, DATABASE)
        mysql_cluster.plane.start_writer(mysql_cluster.one)
        assert (
            mysql_cluster.query(mysql_cluster.one, "SHOW DATABASES LIKE 'shop'", database=None) == databases
        )
    assert mysql_cluster.query(mysql_cluster.one, "SHOW TABLES") == []


@pytest.mark.slow
def test_earlier_states_stay_reachable_after_many_backtracks(mysql_cluster: MySqlCluster) -> None:
    mysql_cluster.start()
    moments = []
    for number in range(MAX_BASE_BACKUPS + 1):
        mysql_cluster.query(mysql_cluster.one, f"INSERT INTO acknowledged VALUES ({number})")
        moments.append(time.time())
        mysql_cluster.plane.backtrack(moments[0], MASTER)
        mysql_cluster.plane.start_writer(mysql_cluster.one)
        assert mysql_cluster.query_value(mysql_cluster.one, COUNT_SQL) == 1
    for moment, newest in ((moments[2], 2), (moments[-1], MAX_BASE_BACKUPS), (moments[1], 1)):
        mysql_cluster.plane.backtrack(moment, MASTER)
        mysql_cluster.plane.start_writer(mysql_cluster.one)
        assert mysql_cluster.query(mysql_cluster.one, "SELECT i FROM acknowledged ORDER BY i") == [
            (0,),
            (newest,),
        ]


@pytest.mark.slow
def test_readers_and_restores_keep_all_rows_after_binlog_reset(
    mysql_cluster: MySqlCluster, mysql_cluster_factory: ClusterFactory
) -> None:
    mysql_cluster.start(readers=2)
    plane, images = mysql_cluster.plane, []
    with mysql_cluster.connect(mysql_cluster.two) as reader_session, reader_session.cursor() as cursor:
        for number in range(1, 4):
            mysql_cluster.query(mysql_cluster.one, INSERT_SQL)
            eventually(
                lambda: mysql_cluster.query_value(mysql_cluster.two, COUNT_SQL) == number * 2 - 1,  # noqa: B023
                "the reader has the row",
            )
            plane.backup.archive_commits(None)
            if number == 2:
                # This reader misses transactions that the binlog reset discards.
                plane.kill(mysql_cluster.three.resource_id)
                mysql_cluster.query(mysql_cluster.one, "DELETE FROM acknowledged LIMIT 1")
                mysql_cluster.query(mysql_cluster.one, INSERT_SQL)
                eventually(
                    lambda: mysql_cluster.query_value(mysql_cluster.two, COUNT_SQL) == 3,
                    "the reader has the row",
                )
            plane.measure(mysql_cluster.one.resource_id)
            mysql_cluster.query(mysql_cluster.one, "RESET BINARY LOGS AND GTIDS")
            mysql_cluster.query(mysql_cluster.one, INSERT_SQL)
            images.append(
                (
                    mysql_cluster.folder.with_name(f"{mysql_cluster.folder.name}.{number}"),
                    time.time(),
                    number * 2,
                )
            )
            plane.backup.archive_commits(None)
            assert plane.measure(mysql_cluster.two.resource_id).stuck == "the writer's binary log was reset"
            for reader in (mysql_cluster.two, mysql_cluster.three):
                plane.start_reader(reader, mysql_cluster.one)
                assert mysql_cluster.query_value(reader, COUNT_SQL) == number * 2
                plane.measure(mysql_cluster.one.resource_id)
                measurement = plane.measure(reader.resource_id)
                assert (measurement.stuck, measurement.lag_ms) == ("", 0)
            cursor.execute(COUNT_SQL)  # A reader that was up to date keeps its sessions.
            assert cursor.fetchone() == (number * 2,)
    plane.backup.create_base_backup(mysql_cluster.one.name)
    mysql_cluster.query(mysql_cluster.one, "DELETE FROM acknowledged")
    for image, until, count in images:
        plane.export_image(image, until)
        with mysql_cluster_factory.cluster() as other:
            other.plane.restore_volume(RestoreSource(image, until), MASTER, DATABASE)
            other.plane.start_writer(other.one)
            assert other.query_value(other.one, COUNT_SQL) == count


@pytest.mark.parametrize(
    "statement",
    [
        "SET sql_log_bin = 0",
        "SET SESSION binlog_row_image = 'MINIMAL'",
        "PURGE BINARY LOGS BEFORE NOW()",
        "SET GLOBAL gtid_purged = ''",
        "SET gtid_next = 'AUTOMATIC'",
        "STOP REPLICA",
    ],
)
def test_master_user_is_denied_statements_that_break_replication(
    shared_mysql_cluster: MySqlCluster, statement: str
) -> None:
    for instance in (shared_mysql_cluster.one, shared_mysql_cluster.two):
        with pytest.raises(pymysql.MySQLError, match="Access denied; you need"):
            shared_mysql_cluster.query(instance, statement)


@pytest.mark.slow
def test_concurrent_reader_clones_and_base_backup_all_succeed(mysql_cluster: MySqlCluster) -> None:
    mysql_cluster.start()
    mysql_cluster.query(mysql_cluster.one, INSERT_SQL)
    plane = mysql_cluster.plane
    with ThreadPoolExecutor() as threads:
        futures = [
            threads.submit(plane.start_reader, each, mysql_cluster.one)
            for each in (mysql_cluster.two, mysql_cluster.three)
        ]
        futures.append(threads.submit(plane.backup.create_base_backup, mysql_cluster.one.name))
        for each in futures:
            each.result()
    assert [
        mysql_cluster.query_value(each, COUNT_SQL) for each in (mysql_cluster.two, mysql_cluster.three)
    ] == [
        1,
        1,
    ]


def _block_replication_with_lock(
    cluster: MySqlCluster, reader_session: pymysql.connections.Connection[Any]
) -> None:
    """Hold a metadata lock on a reader, so that it can't apply an ALTER TABLE."""
    with reader_session.cursor() as cursor:
        cursor.execute("BEGIN")
        cursor.execute(COUNT_SQL)
    cluster.query(cluster.one, "ALTER TABLE acknowledged ADD COLUMN j int")


def _reset_reader_gtids(cluster: MySqlCluster, reader_session: pymysql.connections.Connection[Any]) -> None:
    """Make a reader request all transactions again."""
    with reader_session.cursor() as cursor:
        cursor.execute("RESET BINARY LOGS AND GTIDS")
    cluster.restart(cluster.one)


@pytest.mark.slow
@pytest.mark.parametrize("break_replication", [_block_replication_with_lock, _reset_reader_gtids])
def test_reader_health_check_detects_stuck_replication_and_start_repairs_it(
    mysql_cluster: MySqlCluster,
    break_replication: Callable[[MySqlCluster, pymysql.connections.Connection[Any]], None],
) -> None:
    mysql_cluster.start(readers=1)
    mysql_cluster.query(mysql_cluster.one, INSERT_SQL)
    plane, two = mysql_cluster.plane, mysql_cluster.two
    eventually(lambda: mysql_cluster.query_value(two, COUNT_SQL), "the reader has the row")
    with mysql_cluster.connect(two) as reader_session:
        break_replication(mysql_cluster, reader_session)

        def replication_error() -> str:
            plane.measure(mysql_cluster.one.resource_id)
            return plane.measure(two.resource_id).stuck

        eventually(replication_error, "the health check fails")
        mysql_cluster.query(mysql_cluster.one, "DELETE FROM acknowledged")
        plane.start_reader(two, mysql_cluster.one)
    assert mysql_cluster.query_value(two, COUNT_SQL) == 0
    assert not plane.measure(two.resource_id).stuck


@pytest.mark.parametrize("engine", ["MyISAM", "MEMORY", "CSV", "ARCHIVE"])
def test_storage_engines_other_than_innodb_are_rejected(
    shared_mysql_cluster: MySqlCluster, engine: str
) -> None:
    with pytest.raises(pymysql.MySQLError, match=f"Storage engine {engine} is disabled"):
        shared_mysql_cluster.query(
            shared_mysql_cluster.one, f"CREATE TABLE other (i int NOT NULL) ENGINE = {engine}"
        )


@pytest.mark.slow
def test_migrated_myisam_rows_reach_readers_and_backups(
    mysql_cluster: MySqlCluster, mysql_cluster_factory: ClusterFactory, monkeypatch: pytest.MonkeyPatch
) -> None:
    with monkeypatch.context() as patch:
        patch.delitem(server_options._FIXED_OPTIONS, "disabled_storage_engines")  # type: ignore[attr-defined]
        mysql_cluster.start()
        mysql_cluster.query(mysql_cluster.one, "CREATE TABLE old (i int) ENGINE = MyISAM")
        mysql_cluster.query(mysql_cluster.one, "INSERT INTO old VALUES (1), (2)")
        mysql_cluster.plane.start_reader(mysql_cluster.two, mysql_cluster.one)
        assert mysql_cluster.query_value(mysql_cluster.two, "SELECT COUNT(*) FROM old") == 0
        mysql_cluster.plane.stop(mysql_cluster.one.resource_id)
    mysql_cluster.plane.start_writer(mysql_cluster.one)
    mysql_cluster.plane.start_reader(mysql_cluster.two, mysql_cluster.one)
    image = mysql_cluster.folder.with_name(f"{mysql_cluster.folder.name}.image")
    mysql_cluster.plane.export_image(image, time.time())
    with mysql_cluster_factory.cluster() as other:
        other.plane.restore_volume(RestoreSource(image, time.time()), MASTER, DATABASE)
        other.plane.start_writer(other.one)
        for each, instance in ((mysql_cluster, mysql_cluster.two), (other, other.one)):
            assert each.query_value(instance, "SELECT COUNT(*) FROM old") == 2


@pytest.mark.slow
def test_innodb_conversion_on_frozen_writer_raises_instead_of_hanging(mysql_cluster: MySqlCluster) -> None:
    mysql_cluster.start()
    mysql_cluster.plane.freeze(mysql_cluster.one.resource_id)
    with pytest.raises(NotReachableError):
        convert_tables_to_innodb(mysql_cluster.plane.servers, mysql_cluster.one.name)


@pytest.mark.slow
def test_new_plane_recovers_writer_left_frozen(mysql_cluster: MySqlCluster) -> None:
    mysql_cluster.start()
    mysql_cluster.plane.freeze(mysql_cluster.one.resource_id)
    mysql_cluster.plane.close()
    mysql_cluster.plane = mysql_cluster.new_plane()
    mysql_cluster.plane.start_writer(mysql_cluster.one)
    assert mysql_cluster.query(mysql_cluster.one, "SELECT 1") == [(1,)]


def test_dynamic_parameter_applies_static_is_pending_and_invalid_is_rejected(
    mysql_cluster: MySqlCluster,
) -> None:
    mysql_cluster.start()
    changed = replace(mysql_cluster.one, parameters={"max_connections": "77", "performance_schema": "ON"})
    assert mysql_cluster.plane.apply_parameters(changed) == {"performance_schema"}
    assert mysql_cluster.query_value(mysql_cluster.one, "SELECT @@max_connections") == 77
    mysql_cluster.restart(changed)
    assert mysql_cluster.query_value(mysql_cluster.one, "SELECT @@performance_schema") == 1
    assert mysql_cluster.plane.apply_parameters(changed) == frozenset()
    with pytest.raises(ParameterError, match="time zone"):
        mysql_cluster.plane.apply_parameters(
            replace(mysql_cluster.one, parameters={"default_time_zone": "Nowhere/Else"})
        )


def test_reset_parameter_returns_to_aurora_default(shared_mysql_cluster: MySqlCluster) -> None:
    variables_sql = "SELECT @@sql_mode, @@require_secure_transport"
    changed = {"sql_mode": "STRICT_ALL_TABLES", "require_secure_transport": "OFF"}
    shared_mysql_cluster.plane.apply_parameters(replace(shared_mysql_cluster.one, parameters=changed))
    assert shared_mysql_cluster.query(shared_mysql_cluster.one, variables_sql) == [("STRICT_ALL_TABLES", 0)]
    shared_mysql_cluster.plane.apply_parameters(shared_mysql_cluster.one)
    assert shared_mysql_cluster.query(shared_mysql_cluster.one, variables_sql) == [
        ("NO_ENGINE_SUBSTITUTION", 1)
    ]


@pytest.mark.slow
def test_lower_case_table_names_is_fixed_by_first_writer_and_kept_in_restores(
    mysql_cluster: MySqlCluster, mysql_cluster_factory: ClusterFactory
) -> None:
    mysql_cluster.one = replace(mysql_cluster.one, parameters={"lower_case_table_names": "1"})
    mysql_cluster.start(readers=1)
    mixed_case_sql = "SELECT COUNT(*) FROM SHOP.Acknowledged"
    assert mysql_cluster.query_value(mysql_cluster.two, mixed_case_sql) == 0
    with pytest.raises(ParameterError, match="only a new, empty cluster"):
        mysql_cluster.plane.apply_parameters(
            replace(mysql_cluster.one, parameters={"lower_case_table_names": "0"})
        )
    for name, until in (("snapshot", None), ("moment", time.time())):
        image = mysql_cluster.folder.with_name(f"{mysql_cluster.folder.name}.{name}")
        mysql_cluster.plane.export_image(image, until)
        with mysql_cluster_factory.cluster() as other:
            other.plane.restore_volume(RestoreSource(image, until), MASTER, DATABASE)
            (message,) = other.plane.start_writer(
                replace(other.one, parameters={"lower_case_table_names": "0"})
            )
            assert "keeps lower_case_table_names = 1" in message
            assert other.query_value(other.one, mixed_case_sql) == 0


@pytest.mark.slow
def test_writer_keeps_binlog_files_for_retention_hours(mysql_cluster: MySqlCluster) -> None:
    mysql_cluster.start()
    backup = mysql_cluster.plane.backup
    mysql_cluster.query(mysql_cluster.one, "CALL mysql.rds_set_configuration('binlog retention hours', 2)")
    for _ in range(2):
        backup.create_base_backup(mysql_cluster.one.name)

    def prune_and_list() -> list[int]:
        backup.reconcile(time.time())
        assert [file.name for file in backup.archive.binlog_files()] == [binlog.binlog_name(3)]
        return [
            binlog.binlog_number(row[0]) for row in mysql_cluster.query(mysql_cluster.one, "SHOW BINARY LOGS")
        ]

    assert prune_and_list() == [1, 2, 3]
    os.utime(mysql_cluster.plane.layout.seed / binlog.binlog_name(1), (0, time.time() - 3 * 3600))
    assert prune_and_list() == [2, 3]
    mysql_cluster.query(mysql_cluster.one, "CALL mysql.rds_set_configuration('binlog retention hours', NULL)")
    assert prune_and_list() == [3]


def test_named_time_zones_work_in_convert_tz_and_as_parameter(mysql_cluster: MySqlCluster) -> None:
    mysql_cluster.start()
    convert_sql = "SELECT CONVERT_TZ('2026-07-01 12:00:00', 'UTC', 'US/Eastern')"
    assert str(mysql_cluster.query_value(mysql_cluster.one, convert_sql)) == "2026-07-01 08:00:00"
    assert (
        mysql_cluster.plane.apply_parameters(
            replace(mysql_cluster.one, parameters={"default_time_zone": "Asia/Tokyo"})
        )
        == frozenset()
    )
    assert mysql_cluster.query_value(mysql_cluster.one, "SELECT @@time_zone") == "Asia/Tokyo"


@pytest.mark.slow
def test_writer_starts_without_invalid_parameter_and_reports_it(mysql_cluster: MySqlCluster) -> None:
    mysql_cluster.plane.create_volume(MASTER, DATABASE)
    (message,) = mysql_cluster.plane.start_writer(
        replace(mysql_cluster.one, parameters={"character_set_server": "klingon"})
    )
    assert "one did not start with its parameters" in message
    assert "character_set_server" in message


def test_truncated_binlog_is_read_up_to_last_complete_event(
    tmp_path: Path, shared_mysql_cluster: MySqlCluster
) -> None:
    shared_mysql_cluster.query(shared_mysql_cluster.one, INSERT_SQL)
    newest = binlog.list_binlog_files(shared_mysql_cluster.plane.layout.seed)[-1]
    commits = [(item.position, item.committed_at) for item in binlog.read_transactions(newest)]
    assert abs(commits[-1][1] - time.time()) < 60
    torn = tmp_path / "binlog.000001"
    torn.write_bytes(newest.read_bytes()[: commits[-1][0] + 30])
    assert [(item.position, item.committed_at) for item in binlog.read_transactions(torn)] == commits[:-1]

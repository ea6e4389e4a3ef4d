"""Aurora MySQL clusters: roles, failover, parameters, and restores to any moment."""

from __future__ import annotations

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
from aurora_lab.emulator.dataplane.mysql.bootstrap import convert_tables_to_innodb
from aurora_lab.emulator.dataplane.mysql.metrics import gtid_position
from aurora_lab.emulator.dataplane.types import InstanceSpec, NotReachableError, ParameterError, RestoreSource
from aurora_lab.emulator.dataplane.wal_archive import MAX_BASE_BACKUPS
from aurora_lab.emulator.runtime.mysql.versions import LENIENT_MARKER
from support import marks
from support.live.cluster import ClusterFactory
from support.live.mysql_cluster import DATABASE, MASTER, MySqlCluster
from support.waiting import eventually

COUNT = "SELECT COUNT(*) FROM acknowledged"
INSERT = "INSERT INTO acknowledged VALUES (1)"


def test_a_reader_shows_commits_and_refuses_writes(shared_mysql_cluster: MySqlCluster) -> None:
    before = shared_mysql_cluster.query_value(shared_mysql_cluster.one, COUNT)
    shared_mysql_cluster.query(shared_mysql_cluster.one, INSERT)
    eventually(
        lambda: shared_mysql_cluster.query_value(shared_mysql_cluster.two, COUNT) > before,
        "the reader has the row",
    )
    with pytest.raises(pymysql.err.OperationalError, match="read-only"):
        shared_mysql_cluster.query(shared_mysql_cluster.two, INSERT)


def test_triggers_need_no_more_rights_than_on_aurora(shared_mysql_cluster: MySqlCluster) -> None:
    shared_mysql_cluster.query(shared_mysql_cluster.one, "CREATE TABLE watched (i int)")
    shared_mysql_cluster.query(
        shared_mysql_cluster.one,
        "CREATE TRIGGER t BEFORE INSERT ON watched FOR EACH ROW SET NEW.i = NEW.i + 1",
    )
    shared_mysql_cluster.query(shared_mysql_cluster.one, "INSERT INTO watched VALUES (1)")
    assert shared_mysql_cluster.query_value(shared_mysql_cluster.one, "SELECT i FROM watched") == 2


def test_no_acknowledged_commit_is_lost_in_failovers(mysql_cluster: MySqlCluster) -> None:
    mysql_cluster.start(readers=1)
    acknowledged, over = 0, threading.Event()
    writer, other = mysql_cluster.one, mysql_cluster.two

    def write(instance: InstanceSpec) -> None:
        nonlocal acknowledged
        with (
            suppress(pymysql.Error, OSError),
            mysql_cluster.connect(instance) as connection,
            connection.cursor() as cursor,
        ):
            while not over.is_set():
                cursor.execute(INSERT)
                acknowledged += 1

    for _ in range(3):
        wanted = acknowledged + 20
        writing = threading.Thread(target=write, args=(writer,))
        writing.start()
        eventually(lambda: acknowledged >= wanted, "rows are written", 30)  # noqa: B023
        mysql_cluster.plane.promote(other, writer)
        writing.join(30)
        writer, other = other, writer
        mysql_cluster.plane.start_reader(other, writer)
        # The last row may be stored without an answer.
        assert acknowledged <= mysql_cluster.query_value(writer, COUNT) <= acknowledged + 1
        acknowledged = mysql_cluster.query_value(writer, COUNT)
        assert mysql_cluster.query_value(other, COUNT) == acknowledged
    over.set()


@marks.slow("aurora_lab/emulator/dataplane/mysql/", "aurora_lab/emulator/runtime/mysql/")
def test_a_promotion_goes_on_after_its_region_has_died(
    mysql_cluster: MySqlCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    mysql_cluster.start(readers=1)
    mysql_cluster.query(mysql_cluster.one, INSERT)

    def die(*_: object) -> None:
        raise KeyboardInterrupt

    with monkeypatch.context() as patch:
        patch.setattr(mysql_cluster.plane, "_start_writer_on_volume", die)
        with pytest.raises(KeyboardInterrupt):
            mysql_cluster.plane.promote(mysql_cluster.two, mysql_cluster.one)
    mysql_cluster.plane = mysql_cluster.new_plane()
    mysql_cluster.plane.promote(mysql_cluster.two, mysql_cluster.one)
    mysql_cluster.plane.start_reader(mysql_cluster.one, mysql_cluster.two)
    assert (
        mysql_cluster.query_value(mysql_cluster.two, COUNT)
        == mysql_cluster.query_value(mysql_cluster.one, COUNT)
        == 1
    )


def test_the_volume_outlives_its_instances(mysql_cluster: MySqlCluster) -> None:
    mysql_cluster.start()
    mysql_cluster.query(mysql_cluster.one, INSERT)
    mysql_cluster.plane.remove(mysql_cluster.one.resource_id, keep_volume=True)
    mysql_cluster.plane.start_writer(mysql_cluster.two)
    assert mysql_cluster.query_value(mysql_cluster.two, COUNT) == 1


@marks.mysql
@pytest.mark.parametrize("links", [True, False], ids=["hard links", "none"])
def test_any_moment_can_be_restored(
    mysql_cluster: MySqlCluster,
    mysql_cluster_factory: ClusterFactory,
    monkeypatch: pytest.MonkeyPatch,
    links: bool,
) -> None:
    if not links:
        monkeypatch.setattr(os, "link", _refuse)
    mysql_cluster.start()
    for number in range(5):
        mysql_cluster.query(mysql_cluster.one, INSERT)
        mysql_cluster.plane.backup.archive_commits(None)
        if links and number == 2:
            mysql_cluster.plane.backup.create_base_backup(
                mysql_cluster.one.name
            )  # which has all so far; the rest is replayed
    before = time.time()
    mysql_cluster.query(mysql_cluster.one, "DELETE FROM acknowledged")
    then, now = (
        mysql_cluster.folder.with_name(f"{mysql_cluster.folder.name}.{name}") for name in ("then", "now")
    )
    mysql_cluster.plane.export_image(then, before)
    mysql_cluster.plane.export_image(now)
    for image, until, count in ((then, before, 5), (now, None, 0)):
        with mysql_cluster_factory.cluster() as other:
            other.plane.restore_volume(RestoreSource(image, until), MASTER, DATABASE)
            other.plane.start_writer(other.one)
            assert other.query_value(other.one, COUNT) == count


def _refuse(*_arguments: object, **_options: object) -> None:
    raise OSError(errno.EPERM, os.strerror(errno.EPERM))


@marks.mysql
def test_a_volume_is_set_back_in_place_and_forward_again(mysql_cluster: MySqlCluster) -> None:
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
            mysql_cluster.query_value(mysql_cluster.one, COUNT)
            == mysql_cluster.query_value(mysql_cluster.two, COUNT)
            == count
        )
        assert mysql_cluster.plane.measure(mysql_cluster.two.resource_id).lag_ms == 0
        mysql_cluster.query(mysql_cluster.one, INSERT)
    assert mysql_cluster.query_value(mysql_cluster.one, COUNT) == 2
    first = mysql_cluster.plane.backup.archive.manifest().bases[0].at
    with pytest.raises(BackupError, match="does not reach back"):
        mysql_cluster.plane.backtrack(first - 1.0, MASTER)
    assert mysql_cluster.query_value(mysql_cluster.one, COUNT) == 2
    mysql_cluster.query(mysql_cluster.one, "DROP DATABASE shop")
    for moment, databases in (
        (time.time(), []),
        (first, [("shop",)]),
    ):  # the latter before its first instance
        mysql_cluster.plane.backtrack(moment, MASTER, DATABASE)
        mysql_cluster.plane.start_writer(mysql_cluster.one)
        assert (
            mysql_cluster.query(mysql_cluster.one, "SHOW DATABASES LIKE 'shop'", database=None) == databases
        )
    assert mysql_cluster.query(mysql_cluster.one, "SHOW TABLES") == []


@marks.mysql
def test_no_moment_is_lost_by_going_back_and_forth(mysql_cluster: MySqlCluster) -> None:
    mysql_cluster.start()
    moments = []
    for number in range(MAX_BASE_BACKUPS + 1):
        mysql_cluster.query(mysql_cluster.one, f"INSERT INTO acknowledged VALUES ({number})")
        moments.append(time.time())
        mysql_cluster.plane.backtrack(moments[0], MASTER)
        mysql_cluster.plane.start_writer(mysql_cluster.one)
        assert mysql_cluster.query_value(mysql_cluster.one, COUNT) == 1
    for moment, newest in ((moments[2], 2), (moments[-1], MAX_BASE_BACKUPS), (moments[1], 1)):
        mysql_cluster.plane.backtrack(moment, MASTER)
        mysql_cluster.plane.start_writer(mysql_cluster.one)
        assert mysql_cluster.query(mysql_cluster.one, "SELECT i FROM acknowledged ORDER BY i") == [
            (0,),
            (newest,),
        ]


@marks.mysql
def test_a_reset_of_the_binary_log_is_nothing_to_readers_and_backups(
    mysql_cluster: MySqlCluster, mysql_cluster_factory: ClusterFactory
) -> None:
    mysql_cluster.start(readers=2)
    plane, images = mysql_cluster.plane, []
    with mysql_cluster.connect(mysql_cluster.two) as reading, reading.cursor() as cursor:
        for number in range(1, 4):
            mysql_cluster.query(mysql_cluster.one, INSERT)
            eventually(
                lambda: mysql_cluster.query_value(mysql_cluster.two, COUNT) == number * 2 - 1,  # noqa: B023
                "the reader has it",
            )
            plane.backup.archive_commits(None)
            if number == 2:
                plane.kill(mysql_cluster.three.resource_id)  # it will lack what is reset
                mysql_cluster.query(mysql_cluster.one, "DELETE FROM acknowledged LIMIT 1")
                mysql_cluster.query(mysql_cluster.one, INSERT)
                eventually(
                    lambda: mysql_cluster.query_value(mysql_cluster.two, COUNT) == 3, "the reader has it"
                )
            plane.measure(mysql_cluster.one.resource_id)
            mysql_cluster.query(mysql_cluster.one, "RESET BINARY LOGS AND GTIDS")
            mysql_cluster.query(mysql_cluster.one, INSERT)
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
                assert mysql_cluster.query_value(reader, COUNT) == number * 2
                plane.measure(mysql_cluster.one.resource_id)
                measured = plane.measure(reader.resource_id)
                assert (measured.stuck, measured.lag_ms) == ("", 0)
            cursor.execute(COUNT)  # a session on a reader that had all goes on
            assert cursor.fetchone() == (number * 2,)
    plane.backup.create_base_backup(mysql_cluster.one.name)
    mysql_cluster.query(mysql_cluster.one, "DELETE FROM acknowledged")
    for image, until, count in images:
        plane.export_image(image, until)
        with mysql_cluster_factory.cluster() as other:
            other.plane.restore_volume(RestoreSource(image, until), MASTER, DATABASE)
            other.plane.start_writer(other.one)
            assert other.query_value(other.one, COUNT) == count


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
def test_the_master_user_keeps_no_transaction_from_readers(
    shared_mysql_cluster: MySqlCluster, statement: str
) -> None:
    for instance in (shared_mysql_cluster.one, shared_mysql_cluster.two):
        with pytest.raises(pymysql.MySQLError, match="Access denied; you need"):
            shared_mysql_cluster.query(instance, statement)


@marks.mysql
def test_copies_of_the_writer_wait_for_their_turn(mysql_cluster: MySqlCluster) -> None:
    mysql_cluster.start()
    mysql_cluster.query(mysql_cluster.one, INSERT)
    plane = mysql_cluster.plane
    with ThreadPoolExecutor() as threads:
        made = [
            threads.submit(plane.start_reader, each, mysql_cluster.one)
            for each in (mysql_cluster.two, mysql_cluster.three)
        ]
        made.append(threads.submit(plane.backup.create_base_backup, mysql_cluster.one.name))
        for each in made:
            each.result()
    assert [mysql_cluster.query_value(each, COUNT) for each in (mysql_cluster.two, mysql_cluster.three)] == [
        1,
        1,
    ]


def _lock(cluster: MySqlCluster, reading: pymysql.connections.Connection[Any]) -> None:
    """Keep a reader from applying an ALTER TABLE."""
    with reading.cursor() as cursor:
        cursor.execute("BEGIN")
        cursor.execute(COUNT)
    cluster.query(cluster.one, "ALTER TABLE acknowledged ADD COLUMN j int")


def _forget(cluster: MySqlCluster, reading: pymysql.connections.Connection[Any]) -> None:
    """Let a reader ask for all transactions again."""
    with reading.cursor() as cursor:
        cursor.execute("RESET BINARY LOGS AND GTIDS")
    cluster.restart(cluster.one)


@marks.mysql
@pytest.mark.parametrize("disturb", [_lock, _forget])
def test_a_reader_that_its_clients_keep_from_following_is_mended(
    mysql_cluster: MySqlCluster, disturb: Callable[[MySqlCluster, pymysql.connections.Connection[Any]], None]
) -> None:
    mysql_cluster.start(readers=1)
    mysql_cluster.query(mysql_cluster.one, INSERT)
    plane, two = mysql_cluster.plane, mysql_cluster.two
    eventually(lambda: mysql_cluster.query_value(two, COUNT), "the reader has the row")
    with mysql_cluster.connect(two) as reading:
        disturb(mysql_cluster, reading)

        def seen() -> str:
            plane.measure(mysql_cluster.one.resource_id)
            return plane.measure(two.resource_id).stuck

        eventually(seen, "the region sees that it doesn't follow")
        mysql_cluster.query(mysql_cluster.one, "DELETE FROM acknowledged")
        plane.start_reader(two, mysql_cluster.one)
    assert mysql_cluster.query_value(two, COUNT) == 0
    assert not plane.measure(two.resource_id).stuck


@pytest.mark.parametrize("engine", ["MyISAM", "MEMORY", "CSV", "ARCHIVE"])
def test_engines_that_aurora_lacks_are_refused(shared_mysql_cluster: MySqlCluster, engine: str) -> None:
    with pytest.raises(pymysql.MySQLError, match=f"Storage engine {engine} is disabled"):
        shared_mysql_cluster.query(
            shared_mysql_cluster.one, f"CREATE TABLE other (i int NOT NULL) ENGINE = {engine}"
        )


@marks.slow("aurora_lab/emulator/dataplane/mysql/", "aurora_lab/emulator/runtime/mysql/")
def test_rows_of_other_engines_from_earlier_releases_reach_readers_and_backups(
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


@marks.mysql
def test_a_writer_that_hangs_as_it_starts_holds_nobody_up(mysql_cluster: MySqlCluster) -> None:
    mysql_cluster.start()
    mysql_cluster.plane.freeze(mysql_cluster.one.resource_id)
    with pytest.raises(NotReachableError):
        convert_tables_to_innodb(mysql_cluster.plane.servers, mysql_cluster.one.name)


@marks.mysql
def test_a_writer_that_a_killed_caller_left_frozen_goes_on(mysql_cluster: MySqlCluster) -> None:
    mysql_cluster.start()
    mysql_cluster.plane.freeze(mysql_cluster.one.resource_id)
    mysql_cluster.plane.close()
    mysql_cluster.plane = mysql_cluster.new_plane()
    mysql_cluster.plane.start_writer(mysql_cluster.one)
    assert mysql_cluster.query(mysql_cluster.one, "SELECT 1") == [(1,)]


@marks.slow("aurora_lab/emulator/dataplane/mysql/", "aurora_lab/emulator/runtime/mysql/")
def test_parameters_are_set_at_once_or_wait_for_a_restart(mysql_cluster: MySqlCluster) -> None:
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


def test_a_parameter_that_is_reset_has_auroras_default_again(shared_mysql_cluster: MySqlCluster) -> None:
    shown = "SELECT @@sql_mode, @@require_secure_transport"
    changed = {"sql_mode": "STRICT_ALL_TABLES", "require_secure_transport": "OFF"}
    shared_mysql_cluster.plane.apply_parameters(replace(shared_mysql_cluster.one, parameters=changed))
    assert shared_mysql_cluster.query(shared_mysql_cluster.one, shown) == [("STRICT_ALL_TABLES", 0)]
    shared_mysql_cluster.plane.apply_parameters(shared_mysql_cluster.one)
    assert shared_mysql_cluster.query(shared_mysql_cluster.one, shown) == [("NO_ENGINE_SUBSTITUTION", 1)]


@marks.mysql
def test_names_in_lower_case_are_settled_by_the_first_writer(
    mysql_cluster: MySqlCluster, mysql_cluster_factory: ClusterFactory
) -> None:
    mysql_cluster.one = replace(mysql_cluster.one, parameters={"lower_case_table_names": "1"})
    mysql_cluster.start(readers=1)
    other_case = "SELECT COUNT(*) FROM SHOP.Acknowledged"
    assert mysql_cluster.query_value(mysql_cluster.two, other_case) == 0
    with pytest.raises(ParameterError, match="only a new, empty cluster"):
        mysql_cluster.plane.apply_parameters(
            replace(mysql_cluster.one, parameters={"lower_case_table_names": "0"})
        )
    for name, until in (("snapshot", None), ("moment", time.time())):
        image = mysql_cluster.folder.with_name(f"{mysql_cluster.folder.name}.{name}")
        mysql_cluster.plane.export_image(image, until)
        with mysql_cluster_factory.cluster() as other:
            other.plane.restore_volume(RestoreSource(image, until), MASTER, DATABASE)
            (note,) = other.plane.start_writer(replace(other.one, parameters={"lower_case_table_names": "0"}))
            assert "keeps lower_case_table_names = 1" in note
            assert other.query_value(other.one, other_case) == 0


@marks.mysql
def test_the_writer_keeps_its_log_for_the_retention_hours(mysql_cluster: MySqlCluster) -> None:
    mysql_cluster.start()
    kept = mysql_cluster.plane.backup
    mysql_cluster.query(mysql_cluster.one, "CALL mysql.rds_set_configuration('binlog retention hours', 2)")
    for _ in range(2):
        kept.create_base_backup(mysql_cluster.one.name)

    def left() -> list[int]:
        kept.reconcile(time.time())
        assert [file.name for file in kept.archive.binlog_files()] == [binlog.binlog_name(3)]
        return [
            binlog.binlog_number(row[0]) for row in mysql_cluster.query(mysql_cluster.one, "SHOW BINARY LOGS")
        ]

    assert left() == [1, 2, 3]
    os.utime(mysql_cluster.plane.layout.seed / binlog.binlog_name(1), (0, time.time() - 3 * 3600))
    assert left() == [2, 3]
    mysql_cluster.query(mysql_cluster.one, "CALL mysql.rds_set_configuration('binlog retention hours', NULL)")
    assert left() == [3]


def test_time_zones_are_known_by_name(mysql_cluster: MySqlCluster) -> None:
    mysql_cluster.start()
    summer = "SELECT CONVERT_TZ('2026-07-01 12:00:00', 'UTC', 'US/Eastern')"
    assert str(mysql_cluster.query_value(mysql_cluster.one, summer)) == "2026-07-01 08:00:00"
    assert (
        mysql_cluster.plane.apply_parameters(
            replace(mysql_cluster.one, parameters={"default_time_zone": "Asia/Tokyo"})
        )
        == frozenset()
    )
    assert mysql_cluster.query_value(mysql_cluster.one, "SELECT @@time_zone") == "Asia/Tokyo"


@marks.mysql
def test_a_server_that_does_not_start_with_its_parameters_starts_without(mysql_cluster: MySqlCluster) -> None:
    mysql_cluster.plane.create_volume(MASTER, DATABASE)
    (note,) = mysql_cluster.plane.start_writer(
        replace(mysql_cluster.one, parameters={"character_set_server": "klingon"})
    )
    assert "one did not start with its parameters" in note
    assert "character_set_server" in note


def test_log_that_ends_in_the_middle_of_an_event_is_read_to_there(
    tmp_path: Path, shared_mysql_cluster: MySqlCluster
) -> None:
    shared_mysql_cluster.query(shared_mysql_cluster.one, INSERT)
    newest = binlog.list_binlog_files(shared_mysql_cluster.plane.layout.seed)[-1]
    whole = list(binlog.read_commit_times(newest))
    assert abs(whole[-1][1] - time.time()) < 60
    torn = tmp_path / "binlog.000001"
    torn.write_bytes(newest.read_bytes()[: whole[-1][0] + 30])
    assert list(binlog.read_commit_times(torn)) == whole[:-1]
    assert binlog.find_offset_after(newest, whole[-2][1]) == whole[-1][0]


@pytest.mark.parametrize(
    ("executed", "count"), [("", 0), ("a-b:1-9,\nc-d:1-2", 11), ("a-b:3", 3), ("a-b:1-2:tag:1-5", 7)]
)
def test_transactions_are_counted(executed: str, count: int) -> None:
    assert gtid_position(executed) == count


def test_a_new_volume_needs_no_notice_about_strict_mode(shared_mysql_cluster: MySqlCluster) -> None:
    assert (shared_mysql_cluster.plane.layout.volume / LENIENT_MARKER).exists()

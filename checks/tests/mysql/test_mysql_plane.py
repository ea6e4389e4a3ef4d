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
from support import further
from support.mysql_cluster import DATABASE, MASTER, MySqlCluster
from support.small_cluster import Ground
from support.waiting import eventually

COUNT = "SELECT COUNT(*) FROM acknowledged"
INSERT = "INSERT INTO acknowledged VALUES (1)"


def test_a_reader_shows_commits_and_refuses_writes(shared: MySqlCluster) -> None:
    before = shared.value(shared.one, COUNT)
    shared.ask(shared.one, INSERT)
    eventually(lambda: shared.value(shared.two, COUNT) > before, "the reader has the row")
    with pytest.raises(pymysql.err.OperationalError, match="read-only"):
        shared.ask(shared.two, INSERT)


def test_triggers_need_no_more_rights_than_on_aurora(shared: MySqlCluster) -> None:
    shared.ask(shared.one, "CREATE TABLE watched (i int)")
    shared.ask(shared.one, "CREATE TRIGGER t BEFORE INSERT ON watched FOR EACH ROW SET NEW.i = NEW.i + 1")
    shared.ask(shared.one, "INSERT INTO watched VALUES (1)")
    assert shared.value(shared.one, "SELECT i FROM watched") == 2


def test_no_acknowledged_commit_is_lost_in_failovers(cluster: MySqlCluster) -> None:
    cluster.start(readers=1)
    acknowledged, over = 0, threading.Event()
    writer, other = cluster.one, cluster.two

    def write(instance: InstanceSpec) -> None:
        nonlocal acknowledged
        with (
            suppress(pymysql.Error, OSError),
            cluster.connect(instance) as connection,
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
        cluster.plane.promote(other, writer)
        writing.join(30)
        writer, other = other, writer
        cluster.plane.start_reader(other, writer)
        # The last row may be stored without an answer.
        assert acknowledged <= cluster.value(writer, COUNT) <= acknowledged + 1
        acknowledged = cluster.value(writer, COUNT)
        assert cluster.value(other, COUNT) == acknowledged
    over.set()


@further.slow("aurora_lab/emulator/dataplane/mysql/", "aurora_lab/emulator/runtime/mysql/")
def test_a_promotion_goes_on_after_its_region_has_died(
    cluster: MySqlCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster.start(readers=1)
    cluster.ask(cluster.one, INSERT)

    def die(*_: object) -> None:
        raise KeyboardInterrupt

    with monkeypatch.context() as patch:
        patch.setattr(cluster.plane, "_start_writer_on_volume", die)
        with pytest.raises(KeyboardInterrupt):
            cluster.plane.promote(cluster.two, cluster.one)
    cluster.plane = cluster.new_plane()
    cluster.plane.promote(cluster.two, cluster.one)
    cluster.plane.start_reader(cluster.one, cluster.two)
    assert cluster.value(cluster.two, COUNT) == cluster.value(cluster.one, COUNT) == 1


def test_the_volume_outlives_its_instances(cluster: MySqlCluster) -> None:
    cluster.start()
    cluster.ask(cluster.one, INSERT)
    cluster.plane.remove(cluster.one.resource_id, keep_volume=True)
    cluster.plane.start_writer(cluster.two)
    assert cluster.value(cluster.two, COUNT) == 1


@further.mysql
@pytest.mark.parametrize("links", [True, False], ids=["hard links", "none"])
def test_any_moment_can_be_restored(
    cluster: MySqlCluster, ground: Ground, monkeypatch: pytest.MonkeyPatch, links: bool
) -> None:
    if not links:
        monkeypatch.setattr(os, "link", _refuse)
    cluster.start()
    for number in range(5):
        cluster.ask(cluster.one, INSERT)
        cluster.plane.backup.archive_commits(None)
        if links and number == 2:
            cluster.plane.backup.create_base_backup(
                cluster.one.name
            )  # which has all so far; the rest is replayed
    before = time.time()
    cluster.ask(cluster.one, "DELETE FROM acknowledged")
    then, now = (cluster.folder.with_name(f"{cluster.folder.name}.{name}") for name in ("then", "now"))
    cluster.plane.export_image(then, before)
    cluster.plane.export_image(now)
    for image, until, count in ((then, before, 5), (now, None, 0)):
        with ground.cluster() as other:
            other.plane.restore_volume(RestoreSource(image, until), MASTER, DATABASE)
            other.plane.start_writer(other.one)
            assert other.value(other.one, COUNT) == count


def _refuse(*_arguments: object, **_options: object) -> None:
    raise OSError(errno.EPERM, os.strerror(errno.EPERM))


@further.mysql
def test_a_volume_is_set_back_in_place_and_forward_again(cluster: MySqlCluster) -> None:
    cluster.start(readers=1)
    moments = []
    for statement in ("INSERT INTO acknowledged VALUES (1), (2)", "DELETE FROM acknowledged WHERE i = 1"):
        cluster.ask(cluster.one, statement)
        moments.append(time.time())
    for moment, count in ((moments[0], 2), (moments[1], 1)):
        cluster.plane.measure(cluster.one.resource_id)
        cluster.plane.backtrack(moment, MASTER)
        cluster.plane.start_writer(cluster.one)
        cluster.plane.start_reader(cluster.two, cluster.one)
        assert cluster.value(cluster.one, COUNT) == cluster.value(cluster.two, COUNT) == count
        assert cluster.plane.measure(cluster.two.resource_id).lag_ms == 0
        cluster.ask(cluster.one, INSERT)
    assert cluster.value(cluster.one, COUNT) == 2
    first = cluster.plane.backup.archive.manifest().bases[0].at
    with pytest.raises(BackupError, match="does not reach back"):
        cluster.plane.backtrack(first - 1.0, MASTER)
    assert cluster.value(cluster.one, COUNT) == 2
    cluster.ask(cluster.one, "DROP DATABASE shop")
    for moment, databases in (
        (time.time(), []),
        (first, [("shop",)]),
    ):  # the latter before its first instance
        cluster.plane.backtrack(moment, MASTER, DATABASE)
        cluster.plane.start_writer(cluster.one)
        assert cluster.ask(cluster.one, "SHOW DATABASES LIKE 'shop'", database=None) == databases
    assert cluster.ask(cluster.one, "SHOW TABLES") == []


@further.mysql
def test_no_moment_is_lost_by_going_back_and_forth(cluster: MySqlCluster) -> None:
    cluster.start()
    moments = []
    for number in range(MAX_BASE_BACKUPS + 1):
        cluster.ask(cluster.one, f"INSERT INTO acknowledged VALUES ({number})")
        moments.append(time.time())
        cluster.plane.backtrack(moments[0], MASTER)
        cluster.plane.start_writer(cluster.one)
        assert cluster.value(cluster.one, COUNT) == 1
    for moment, newest in ((moments[2], 2), (moments[-1], MAX_BASE_BACKUPS), (moments[1], 1)):
        cluster.plane.backtrack(moment, MASTER)
        cluster.plane.start_writer(cluster.one)
        assert cluster.ask(cluster.one, "SELECT i FROM acknowledged ORDER BY i") == [(0,), (newest,)]


@further.mysql
def test_a_reset_of_the_binary_log_is_nothing_to_readers_and_backups(
    cluster: MySqlCluster, ground: Ground
) -> None:
    cluster.start(readers=2)
    plane, images = cluster.plane, []
    with cluster.connect(cluster.two) as reading, reading.cursor() as cursor:
        for number in range(1, 4):
            cluster.ask(cluster.one, INSERT)
            eventually(lambda: cluster.value(cluster.two, COUNT) == number * 2 - 1, "the reader has it")  # noqa: B023
            plane.backup.archive_commits(None)
            if number == 2:
                plane.kill(cluster.three.resource_id)  # it will lack what is reset
                cluster.ask(cluster.one, "DELETE FROM acknowledged LIMIT 1")
                cluster.ask(cluster.one, INSERT)
                eventually(lambda: cluster.value(cluster.two, COUNT) == 3, "the reader has it")
            plane.measure(cluster.one.resource_id)
            cluster.ask(cluster.one, "RESET BINARY LOGS AND GTIDS")
            cluster.ask(cluster.one, INSERT)
            images.append(
                (cluster.folder.with_name(f"{cluster.folder.name}.{number}"), time.time(), number * 2)
            )
            plane.backup.archive_commits(None)
            assert plane.measure(cluster.two.resource_id).stuck == "the writer's binary log was reset"
            for reader in (cluster.two, cluster.three):
                plane.start_reader(reader, cluster.one)
                assert cluster.value(reader, COUNT) == number * 2
                plane.measure(cluster.one.resource_id)
                measured = plane.measure(reader.resource_id)
                assert (measured.stuck, measured.lag_ms) == ("", 0)
            cursor.execute(COUNT)  # a session on a reader that had all goes on
            assert cursor.fetchone() == (number * 2,)
    plane.backup.create_base_backup(cluster.one.name)
    cluster.ask(cluster.one, "DELETE FROM acknowledged")
    for image, until, count in images:
        plane.export_image(image, until)
        with ground.cluster() as other:
            other.plane.restore_volume(RestoreSource(image, until), MASTER, DATABASE)
            other.plane.start_writer(other.one)
            assert other.value(other.one, COUNT) == count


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
def test_the_master_user_keeps_no_transaction_from_readers(shared: MySqlCluster, statement: str) -> None:
    for instance in (shared.one, shared.two):
        with pytest.raises(pymysql.MySQLError, match="Access denied; you need"):
            shared.ask(instance, statement)


@further.mysql
def test_copies_of_the_writer_wait_for_their_turn(cluster: MySqlCluster) -> None:
    cluster.start()
    cluster.ask(cluster.one, INSERT)
    plane = cluster.plane
    with ThreadPoolExecutor() as threads:
        made = [
            threads.submit(plane.start_reader, each, cluster.one) for each in (cluster.two, cluster.three)
        ]
        made.append(threads.submit(plane.backup.create_base_backup, cluster.one.name))
        for each in made:
            each.result()
    assert [cluster.value(each, COUNT) for each in (cluster.two, cluster.three)] == [1, 1]


def _lock(cluster: MySqlCluster, reading: pymysql.connections.Connection[Any]) -> None:
    """Keep a reader from applying an ALTER TABLE."""
    with reading.cursor() as cursor:
        cursor.execute("BEGIN")
        cursor.execute(COUNT)
    cluster.ask(cluster.one, "ALTER TABLE acknowledged ADD COLUMN j int")


def _forget(cluster: MySqlCluster, reading: pymysql.connections.Connection[Any]) -> None:
    """Let a reader ask for all transactions again."""
    with reading.cursor() as cursor:
        cursor.execute("RESET BINARY LOGS AND GTIDS")
    cluster.restart(cluster.one)


@further.mysql
@pytest.mark.parametrize("disturb", [_lock, _forget])
def test_a_reader_that_its_clients_keep_from_following_is_mended(
    cluster: MySqlCluster, disturb: Callable[[MySqlCluster, pymysql.connections.Connection[Any]], None]
) -> None:
    cluster.start(readers=1)
    cluster.ask(cluster.one, INSERT)
    plane, two = cluster.plane, cluster.two
    eventually(lambda: cluster.value(two, COUNT), "the reader has the row")
    with cluster.connect(two) as reading:
        disturb(cluster, reading)

        def seen() -> str:
            plane.measure(cluster.one.resource_id)
            return plane.measure(two.resource_id).stuck

        eventually(seen, "the region sees that it doesn't follow")
        cluster.ask(cluster.one, "DELETE FROM acknowledged")
        plane.start_reader(two, cluster.one)
    assert cluster.value(two, COUNT) == 0
    assert not plane.measure(two.resource_id).stuck


@pytest.mark.parametrize("engine", ["MyISAM", "MEMORY", "CSV", "ARCHIVE"])
def test_engines_that_aurora_lacks_are_refused(shared: MySqlCluster, engine: str) -> None:
    with pytest.raises(pymysql.MySQLError, match=f"Storage engine {engine} is disabled"):
        shared.ask(shared.one, f"CREATE TABLE other (i int NOT NULL) ENGINE = {engine}")


@further.slow("aurora_lab/emulator/dataplane/mysql/", "aurora_lab/emulator/runtime/mysql/")
def test_rows_of_other_engines_from_earlier_releases_reach_readers_and_backups(
    cluster: MySqlCluster, ground: Ground, monkeypatch: pytest.MonkeyPatch
) -> None:
    with monkeypatch.context() as patch:
        patch.delitem(server_options._FIXED_OPTIONS, "disabled_storage_engines")  # type: ignore[attr-defined]
        cluster.start()
        cluster.ask(cluster.one, "CREATE TABLE old (i int) ENGINE = MyISAM")
        cluster.ask(cluster.one, "INSERT INTO old VALUES (1), (2)")
        cluster.plane.start_reader(cluster.two, cluster.one)
        assert cluster.value(cluster.two, "SELECT COUNT(*) FROM old") == 0
        cluster.plane.stop(cluster.one.resource_id)
    cluster.plane.start_writer(cluster.one)
    cluster.plane.start_reader(cluster.two, cluster.one)
    image = cluster.folder.with_name(f"{cluster.folder.name}.image")
    cluster.plane.export_image(image, time.time())
    with ground.cluster() as other:
        other.plane.restore_volume(RestoreSource(image, time.time()), MASTER, DATABASE)
        other.plane.start_writer(other.one)
        for each, instance in ((cluster, cluster.two), (other, other.one)):
            assert each.value(instance, "SELECT COUNT(*) FROM old") == 2


@further.mysql
def test_a_writer_that_hangs_as_it_starts_holds_nobody_up(cluster: MySqlCluster) -> None:
    cluster.start()
    cluster.plane.freeze(cluster.one.resource_id)
    with pytest.raises(NotReachableError):
        convert_tables_to_innodb(cluster.plane.servers, cluster.one.name)


@further.mysql
def test_a_writer_that_a_killed_caller_left_frozen_goes_on(cluster: MySqlCluster) -> None:
    cluster.start()
    cluster.plane.freeze(cluster.one.resource_id)
    cluster.plane.close()
    cluster.plane = cluster.new_plane()
    cluster.plane.start_writer(cluster.one)
    assert cluster.ask(cluster.one, "SELECT 1") == [(1,)]


@further.slow("aurora_lab/emulator/dataplane/mysql/", "aurora_lab/emulator/runtime/mysql/")
def test_parameters_are_set_at_once_or_wait_for_a_restart(cluster: MySqlCluster) -> None:
    cluster.start()
    changed = replace(cluster.one, parameters={"max_connections": "77", "performance_schema": "ON"})
    assert cluster.plane.apply_parameters(changed) == {"performance_schema"}
    assert cluster.value(cluster.one, "SELECT @@max_connections") == 77
    cluster.restart(changed)
    assert cluster.value(cluster.one, "SELECT @@performance_schema") == 1
    assert cluster.plane.apply_parameters(changed) == frozenset()
    with pytest.raises(ParameterError, match="time zone"):
        cluster.plane.apply_parameters(replace(cluster.one, parameters={"default_time_zone": "Nowhere/Else"}))


def test_a_parameter_that_is_reset_has_auroras_default_again(shared: MySqlCluster) -> None:
    shown = "SELECT @@sql_mode, @@require_secure_transport"
    changed = {"sql_mode": "STRICT_ALL_TABLES", "require_secure_transport": "OFF"}
    shared.plane.apply_parameters(replace(shared.one, parameters=changed))
    assert shared.ask(shared.one, shown) == [("STRICT_ALL_TABLES", 0)]
    shared.plane.apply_parameters(shared.one)
    assert shared.ask(shared.one, shown) == [("NO_ENGINE_SUBSTITUTION", 1)]


@further.mysql
def test_names_in_lower_case_are_settled_by_the_first_writer(cluster: MySqlCluster, ground: Ground) -> None:
    cluster.one = replace(cluster.one, parameters={"lower_case_table_names": "1"})
    cluster.start(readers=1)
    other_case = "SELECT COUNT(*) FROM SHOP.Acknowledged"
    assert cluster.value(cluster.two, other_case) == 0
    with pytest.raises(ParameterError, match="only a new, empty cluster"):
        cluster.plane.apply_parameters(replace(cluster.one, parameters={"lower_case_table_names": "0"}))
    for name, until in (("snapshot", None), ("moment", time.time())):
        image = cluster.folder.with_name(f"{cluster.folder.name}.{name}")
        cluster.plane.export_image(image, until)
        with ground.cluster() as other:
            other.plane.restore_volume(RestoreSource(image, until), MASTER, DATABASE)
            (note,) = other.plane.start_writer(replace(other.one, parameters={"lower_case_table_names": "0"}))
            assert "keeps lower_case_table_names = 1" in note
            assert other.value(other.one, other_case) == 0


@further.mysql
def test_the_writer_keeps_its_log_for_the_retention_hours(cluster: MySqlCluster) -> None:
    cluster.start()
    kept = cluster.plane.backup
    cluster.ask(cluster.one, "CALL mysql.rds_set_configuration('binlog retention hours', 2)")
    for _ in range(2):
        kept.create_base_backup(cluster.one.name)

    def left() -> list[int]:
        kept.reconcile(time.time())
        assert [file.name for file in kept.archive.binlog_files()] == [binlog.binlog_name(3)]
        return [binlog.binlog_number(row[0]) for row in cluster.ask(cluster.one, "SHOW BINARY LOGS")]

    assert left() == [1, 2, 3]
    os.utime(cluster.plane.layout.seed / binlog.binlog_name(1), (0, time.time() - 3 * 3600))
    assert left() == [2, 3]
    cluster.ask(cluster.one, "CALL mysql.rds_set_configuration('binlog retention hours', NULL)")
    assert left() == [3]


def test_time_zones_are_known_by_name(cluster: MySqlCluster) -> None:
    cluster.start()
    summer = "SELECT CONVERT_TZ('2026-07-01 12:00:00', 'UTC', 'US/Eastern')"
    assert str(cluster.value(cluster.one, summer)) == "2026-07-01 08:00:00"
    assert (
        cluster.plane.apply_parameters(replace(cluster.one, parameters={"default_time_zone": "Asia/Tokyo"}))
        == frozenset()
    )
    assert cluster.value(cluster.one, "SELECT @@time_zone") == "Asia/Tokyo"


@further.mysql
def test_a_server_that_does_not_start_with_its_parameters_starts_without(cluster: MySqlCluster) -> None:
    cluster.plane.create_volume(MASTER, DATABASE)
    (note,) = cluster.plane.start_writer(replace(cluster.one, parameters={"character_set_server": "klingon"}))
    assert "one did not start with its parameters" in note
    assert "character_set_server" in note


def test_log_that_ends_in_the_middle_of_an_event_is_read_to_there(
    tmp_path: Path, shared: MySqlCluster
) -> None:
    shared.ask(shared.one, INSERT)
    newest = binlog.list_binlog_files(shared.plane.layout.seed)[-1]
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


def test_a_new_volume_needs_no_notice_about_strict_mode(shared: MySqlCluster) -> None:
    assert (shared.plane.layout.volume / LENIENT_MARKER).exists()

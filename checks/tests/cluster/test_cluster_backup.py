"""The continuous backup of a volume, and volumes that are restored from it."""

from __future__ import annotations

import hashlib
import os
import struct
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.emulator.dataplane import rds_backup, rds_plane, wal, wal_files, wal_replay
from aurora_lab.emulator.dataplane import wal_archive as replay
from aurora_lab.emulator.dataplane import wal_archiver as backup
from aurora_lab.emulator.dataplane.images import BackupError
from aurora_lab.emulator.dataplane.mysql.backup import MySqlArchive
from aurora_lab.emulator.dataplane.types import ClusterError, RestoreSource
from aurora_lab.emulator.dataplane.volume_size import PAGE_BYTES, PageCounter, fingerprint_volume
from aurora_lab.emulator.dataplane.wal_archive import BackupArchive, BaseBackup, segment_number
from aurora_lab.emulator.runtime.base import ServerStartError
from support.live.cluster import DATABASE, MASTER, ClusterFactory, DataPlaneCluster, wait_until
from support.live.cluster_actions import discard_old_wal, wait_for_storage_nodes

PAD_TO_END_OF_SEGMENT = """DO $$ BEGIN
    WHILE 1048576 - (pg_current_wal_insert_lsn() - '0/0') % 1048576 > 100 LOOP
        PERFORM pg_logical_emit_message(false, 'p', '');
    END LOOP;
END $$"""


def restored(
    ground: ClusterFactory, cluster: DataPlaneCluster, image: Path, moment: float | None = None
) -> list[int]:
    """What table `t` has in a volume that is restored from an image, and that the volume can be written to."""
    with ground.restore_target(cluster) as other:
        other.plane.restore_volume(RestoreSource(image, moment), MASTER, DATABASE)
        other.plane.restore_volume(RestoreSource(image, moment), MASTER, DATABASE)
        other.plane.start_writer(other.one)
        found = [row[0] for row in other.query(other.one, "SELECT i FROM t ORDER BY i")]
        other.query(other.one, "INSERT INTO t VALUES (-1)")
        other.plane.start_reader(other.two, other.one)
        # What was restored has a backup of its own, from the same base on.
        again = other.folder.with_name(f"{other.folder.name}.again")
        other.plane.export_image(again)
        try:
            with ground.restore_target(cluster) as third:
                third.plane.restore_volume(RestoreSource(again), MASTER)
                third.plane.start_writer(third.one)
                assert third.query_value(third.one, "SELECT count(*) FROM t") == len(found) + 1
        finally:
            other.runtime.remove_tree(again)
        return found


def test_a_restore_whose_shutdown_checkpoint_spans_two_segments_opens(
    cluster: DataPlaneCluster,
    embedded_cluster_factory: ClusterFactory,
    export_folder: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    cluster.start(readers=0)
    cluster.query(cluster.one, "CREATE TABLE t AS SELECT 1 AS i")
    cluster.plane.export_image(export_folder / "now")
    restore, keep, kept = wal_replay.restore_image, wal.trim_to_checkpoint, []

    def restore_and_pad(servers, *arguments):
        server = restore(servers, *arguments)
        stop = server.stop

        def pad_and_stop(mode: str) -> None:
            with wal_replay.try_connect_as_admin(servers, server)[0] as session:
                session.execute(PAD_TO_END_OF_SEGMENT)
            stop(mode)

        monkeypatch.setattr(server, "stop", pad_and_stop)
        return server

    def keep_and_count(folder: Path, redo: str) -> None:
        keep(folder, redo)
        kept.append(len(wal_files.complete_segments(folder)))

    monkeypatch.setattr(wal_replay, "restore_image", restore_and_pad)
    monkeypatch.setattr(wal, "trim_to_checkpoint", keep_and_count)
    assert restored(embedded_cluster_factory, cluster, export_folder / "now") == [1]
    assert 2 in kept


@pytest.mark.ci("long scenes")
def test_a_volume_is_restored_as_it_was_at_any_moment(
    cluster: DataPlaneCluster, embedded_cluster_factory: ClusterFactory, export_folder: Path
) -> None:
    cluster.start(readers=1)
    cluster.query(cluster.one, "CREATE TABLE t AS SELECT 1 AS i")
    moment = cluster.query_value(cluster.one, "SELECT extract(epoch FROM clock_timestamp())::float8")
    cluster.query(cluster.one, "INSERT INTO t VALUES (2)")
    dropped = cluster.query_value(cluster.one, "SELECT extract(epoch FROM clock_timestamp())::float8")
    cluster.query(cluster.one, "DROP TABLE t")
    cluster.query(cluster.one, "CREATE TABLE t AS SELECT 3 AS i")
    cluster.plane.export_image(export_folder / "now")
    cluster.plane.export_image(export_folder / "then", moment)
    assert cluster.plane.backup.archive.manifest().latest >= dropped
    # Nothing lives on but what was exported.
    cluster.plane.delete()
    assert restored(embedded_cluster_factory, cluster, export_folder / "then", moment) == [1]
    assert restored(embedded_cluster_factory, cluster, export_folder / "now", dropped) == [1, 2]
    assert restored(embedded_cluster_factory, cluster, export_folder / "now") == [3]
    # Later than all that was ever committed.
    assert restored(embedded_cluster_factory, cluster, export_folder / "now", time.time()) == [3]


@pytest.mark.ci("long scenes")
def test_a_failover_does_not_interrupt_the_backup(
    cluster: DataPlaneCluster, embedded_cluster_factory: ClusterFactory, export_folder: Path
) -> None:
    cluster.start(readers=1)
    cluster.query(cluster.one, "CREATE TABLE t AS SELECT 1 AS i")
    before = cluster.query_value(cluster.one, "SELECT extract(epoch FROM clock_timestamp())::float8")
    cluster.query(cluster.one, "INSERT INTO t VALUES (2)")
    cluster.plane.promote(cluster.two, cluster.one)
    cluster.query(cluster.two, "INSERT INTO t VALUES (3)")
    cluster.plane.export_image(export_folder)
    assert restored(embedded_cluster_factory, cluster, export_folder) == [1, 2, 3]
    assert restored(embedded_cluster_factory, cluster, export_folder, before) == [1]


@pytest.mark.ci("long scenes")
def test_newer_bases_take_the_place_of_old_log(
    cluster: DataPlaneCluster, embedded_cluster_factory: ClusterFactory, export_folder: Path
) -> None:
    cluster.start()
    plane, archive = cluster.plane, cluster.plane.backup.archive
    plane.volume_monitor.reconcile(60.0)
    cluster.query(cluster.one, "CREATE TABLE t AS SELECT generate_series(1, 3000) AS i")
    for _ in range(3):
        with plane.connect(cluster.one.resource_id) as administrator:
            administrator.execute("CHECKPOINT")
            administrator.execute("SELECT pg_switch_wal()")
        cluster.query(cluster.one, "UPDATE t SET i = i")
    wait_for_storage_nodes(cluster, cluster.one)
    plane.volume_monitor.reconcile(60.0)
    first, _ = archive.restore_window() or (0.0, 0.0)
    assert not archive.has_gap()
    plane.backup.create_base_backup()
    oldest, newest = archive.manifest().bases
    assert oldest.at == first
    assert segment_number(newest.first_log) > segment_number(oldest.first_log)
    cluster.query(cluster.one, "DELETE FROM t WHERE i > 2")
    plane.export_image(export_folder)
    plane.backup.reconcile(0.0)
    assert len(archive.manifest().bases) == 2, "it is still needed"
    rubbish = archive.segment_dir / ".segment.new-0000"
    rubbish.touch()
    os.utime(rubbish, (0, 0))
    plane.backup.reconcile(time.time())
    assert archive.manifest().bases == (newest,)
    assert {segment_number(name) for name in archive.segment_names()} >= {segment_number(newest.first_log)}
    assert min(archive.segment_names())[8:] == newest.first_log[8:]
    assert [Path(newest.data)] == list((archive.folder / "bases").iterdir())
    assert not rubbish.exists()
    with pytest.raises(BackupError, match="does not reach back"):
        plane.export_image(export_folder.with_name("never"), first)
    assert restored(embedded_cluster_factory, cluster, export_folder) == [1, 2]


@pytest.mark.ci("long scenes")
def test_log_that_is_missing_makes_it_begin_anew(
    cluster: DataPlaneCluster, embedded_cluster_factory: ClusterFactory, export_folder: Path
) -> None:
    cluster.start(readers=1)
    archive = cluster.plane.backup.archive
    began = archive.restore_window()
    cluster.query(cluster.one, "CREATE TABLE t AS SELECT 1 AS i")
    # Written and lost again before it was backed up.
    discard_old_wal(cluster, cluster.one)
    cluster.plane.volume_monitor.reconcile(60.0)
    assert archive.has_gap()
    cluster.plane.backup.reconcile(0.0)
    assert not archive.has_gap()
    assert began is not None
    assert (archive.restore_window() or (0.0, 0.0))[0] > began[0]
    cluster.query(cluster.one, "INSERT INTO t VALUES (2)")
    cluster.plane.export_image(export_folder)
    assert restored(embedded_cluster_factory, cluster, export_folder) == [1, 2]


def test_a_volume_that_nobody_has_opened_can_be_restored(
    cluster: DataPlaneCluster, embedded_cluster_factory: ClusterFactory, export_folder: Path
) -> None:
    cluster.plane.create_volume(MASTER, DATABASE)
    cluster.plane.export_image(export_folder)
    with embedded_cluster_factory.restored_cluster(cluster, export_folder) as other:
        assert other.query_value(other.one, "SELECT 1") == 1


def test_log_is_kept_by_the_nodes_until_it_is_backed_up(
    cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster.start()
    monkeypatch.setattr("aurora_lab.emulator.dataplane.storage_nodes.MIN_RETAINED_SEGMENTS", 1)
    plane, archive = cluster.plane, cluster.plane.backup.archive
    with plane.connect(cluster.one.resource_id) as administrator:
        for _ in range(4):
            administrator.execute("SELECT pg_switch_wal()")
            administrator.execute("SELECT txid_current()")
    wait_for_storage_nodes(cluster, cluster.one)
    copy = plane.nodes.wal_dir("a1")
    wait_until(
        lambda: len([file for file in copy.iterdir() if len(file.name) == 24]) >= 4, "segments are finished"
    )
    finished = {file.name for file in copy.iterdir() if len(file.name) == 24}
    monkeypatch.setattr(plane.backup, "archive_commits", lambda _writer: None)
    plane.volume_monitor.reconcile(60.0)
    assert {file.name for file in copy.iterdir()} >= finished
    monkeypatch.undo()
    monkeypatch.setattr("aurora_lab.emulator.dataplane.storage_nodes.MIN_RETAINED_SEGMENTS", 1)
    plane.volume_monitor.reconcile(60.0)
    assert not {file.name for file in copy.iterdir()} >= finished
    assert set(archive.segment_names()) >= finished


@pytest.mark.ci("long scenes")
def test_a_restore_from_damaged_log_is_no_restore(
    cluster: DataPlaneCluster, embedded_cluster_factory: ClusterFactory, export_folder: Path
) -> None:
    cluster.start()
    with cluster.plane.connect(cluster.one.resource_id) as administrator:
        for _ in range(3):
            administrator.execute("SELECT pg_switch_wal()")
            administrator.execute("CREATE TABLE IF NOT EXISTS t AS SELECT 1 AS i")
    wait_for_storage_nodes(cluster, cluster.one)
    cluster.plane.export_image(export_folder)
    damaged = sorted(file for file in (export_folder / "log").iterdir() if len(file.name) == 24)[-2]
    size = damaged.stat().st_size
    damaged.unlink()  # It is a link.
    damaged.write_bytes(bytes(size))
    with embedded_cluster_factory.restore_target(cluster) as other:
        with pytest.raises(BackupError, match="is damaged"):
            other.plane.restore_volume(RestoreSource(export_folder), MASTER)
        assert not other.plane.has_volume()


def test_a_base_is_found_where_the_home_has_moved(
    embedded_cluster_factory: ClusterFactory, tmp_path: Path
) -> None:
    """What it is in the template or in the backup is written down with its whole path."""
    before, after, backup = tmp_path / "before", tmp_path / "after", "s3/backups/one"
    for place in ("template/17.10-abc/data", f"{backup}/bases/d1"):
        (before / place / "global").mkdir(parents=True)
        (before / place / "global" / "pg_control").write_bytes(bytes(8))  # how a base is known
        archive = BackupArchive(embedded_cluster_factory.runtime, before / backup)
        archive.replace_bases(BaseBackup(str(before / place), "", "", 0.0))
        before.rename(after)
        (moved,) = BackupArchive(embedded_cluster_factory.runtime, after / backup).manifest().bases
        assert moved.data == str(after / place)
        after.rename(before)


@pytest.mark.parametrize("kind", [BackupArchive, MySqlArchive])
def test_a_clock_that_was_ahead_leaves_no_moment_to_come(
    embedded_cluster_factory: ClusterFactory,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    kind: type[BackupArchive],
) -> None:
    now, week = time.time(), 7 * 86_400.0
    (tmp_path / "base/global").mkdir(parents=True)
    (tmp_path / "base/global/pg_control").write_bytes(bytes(8))
    base = BaseBackup(str(tmp_path / "base"), "0" * 24, "0" * 24, now - 60)
    archive = kind(embedded_cluster_factory.runtime, tmp_path / "backup")
    archive.initialize(base)
    with monkeypatch.context() as ahead:
        ahead.setattr("aurora_lab.emulator.dataplane.wal_archive.time", lambda: now + week)
        archive.record_archived_until(now + week, {})
        assert archive.restore_window() == (now - 60, now + week)
    again = kind(embedded_cluster_factory.runtime, tmp_path / "backup")
    for each in (archive, again):
        each.record_archived_until(now + 0.001, {})
        found = each.restore_window()
        assert found is not None
        assert found[0] == now - 60
        assert now < found[1] <= time.time()


@pytest.mark.parametrize(("kind", "kept"), [(BackupArchive, [0, 2, 4, 6]), (MySqlArchive, [0, 3, 5, 6])])
def test_a_backup_has_four_copies_of_the_volume_at_most(
    embedded_cluster_factory: ClusterFactory, tmp_path: Path, kind: type[BackupArchive], kept: list[int]
) -> None:
    """In Aurora MySQL, no log leads to a volume that was set back, so its copy stays."""
    set_back = 3
    archive = kind(embedded_cluster_factory.runtime, tmp_path / "backup")
    for each in range(7):
        (data := archive.new_base_path()).mkdir(parents=True)
        log = "" if each == set_back and kind is MySqlArchive else f"{each:024}"
        archive.add_base(BaseBackup(str(data), f"{each:024}", log, 1000.0 + each))
    assert [int(base.first_log) for base in archive.manifest().bases] == kept


def write_segments(cluster: DataPlaneCluster, *numbers: int) -> float:
    """Add each number to `t` in a segment of its own, and back that up. Returns a moment after the last."""
    with cluster.plane.connect(cluster.one.resource_id) as administrator:
        for each in numbers:
            cluster.query(cluster.one, f"CREATE TABLE IF NOT EXISTS t (i int); INSERT INTO t VALUES ({each})")
            administrator.execute("CHECKPOINT")
            administrator.execute("SELECT pg_switch_wal()")
    wait_for_storage_nodes(cluster, cluster.one)
    cluster.plane.volume_monitor.reconcile(60.0)
    return time.time()


def rows_of(
    ground: ClusterFactory, cluster: DataPlaneCluster, image: Path, moment: float | None = None
) -> list[int]:
    with ground.restore_target(cluster) as other:
        other.plane.restore_volume(RestoreSource(image, moment), MASTER, DATABASE)
        other.plane.start_writer(other.one)
        return [row[0] for row in other.query(other.one, "SELECT i FROM t ORDER BY i")]


def content(folder: Path) -> dict[Path, int]:
    return {file: hash(file.read_bytes()) for file in folder.rglob("*") if file.is_file()}


@pytest.mark.ci("long scenes", unless="aurora_lab/emulator/dataplane/")
def test_a_large_volume_has_one_base_that_moves_forward(
    cluster: DataPlaneCluster,
    embedded_cluster_factory: ClusterFactory,
    export_folder: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    for name, value in (
        ("BASE_INTERVAL_BYTES", 1 << 20),
        ("LARGE_VOLUME_BYTES", 0),
        ("MAX_ARCHIVE_BYTES", 4 << 20),
    ):
        monkeypatch.setattr(backup, name, value)
    monkeypatch.setattr(replay, "MAX_ARCHIVE_BYTES", 4 << 20)
    monkeypatch.setattr(backup, "supports_reflinks", lambda _folder: False)
    cluster.start()
    plane, archive = cluster.plane, cluster.plane.backup.archive
    write_segments(cluster, 1, 2)
    plane.backup.reconcile(0.0)
    first = archive.manifest().bases[-1]
    plane.export_image(export_folder / "before")
    before = content(export_folder / "before")
    write_segments(cluster, 3, 4, 5)
    plane.backup.reconcile(0.0)
    assert archive.manifest().bases == (first,), "no second copy, and no log is given up yet"
    too_early = write_segments(cluster, 6)
    write_segments(cluster, 7)
    moment = write_segments(cluster, 8, 9)
    write_segments(cluster, 10)

    def die(servers: object, server: object) -> None:
        if (found := administrator(servers, server)) is not None:
            found[0].close()
        server.kill()

    administrator = wal_replay.try_connect_as_admin
    with monkeypatch.context() as patch:
        patch.setattr(wal_replay, "try_connect_as_admin", die)
        with pytest.raises(ClusterError, match="has ended"):
            plane.backup.reconcile(0.0)
    plane.export_image(export_folder / "interrupted")
    cluster.new_plane().backup.reconcile(0.0)
    archive = BackupArchive(cluster.runtime, archive.folder)
    (moved,) = archive.manifest().bases
    assert [Path(moved.data)] == list((archive.folder / "bases").iterdir()) == [Path(first.data)]
    assert archive.archived_bytes(moved.end_log) == 3 << 20
    assert archive.archived_bytes() <= 5 << 20
    assert too_early < moved.at < moment
    with pytest.raises(BackupError, match="does not reach back"):
        archive.export_image(export_folder / "never", too_early)
    archive.export_image(export_folder / "after", None)
    assert rows_of(embedded_cluster_factory, cluster, export_folder / "after", moved.at)[:7] == list(
        range(1, 8)
    )
    assert rows_of(embedded_cluster_factory, cluster, export_folder / "after", moment) == list(range(1, 10))
    assert rows_of(embedded_cluster_factory, cluster, export_folder / "interrupted") == list(range(1, 11))
    assert rows_of(embedded_cluster_factory, cluster, export_folder / "before") == [1, 2]
    assert content(export_folder / "before") == before, (
        "neither the base's server nor a restore writes to an image"
    )


def test_a_large_base_that_no_log_leads_on_from_goes_before_the_next_comes(
    cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(backup, "LARGE_VOLUME_BYTES", 0)
    cluster.start()
    plane, archive = cluster.plane, cluster.plane.backup.archive
    write_segments(cluster, 1, 2)
    plane.backup.create_base_backup()
    discard_old_wal(cluster, cluster.one)
    plane.volume_monitor.reconcile(60.0)
    copy, meanwhile = wal_replay.take_base_backup, []

    def base_backup(*asked: Any) -> str:
        meanwhile.append((archive.restore_window(), list(archive.folder.glob("bases/*"))))
        return copy(*asked)

    monkeypatch.setattr(wal_replay, "take_base_backup", base_backup)
    plane.backup.reconcile(0.0)
    assert meanwhile == [(None, [])]
    assert not archive.has_gap()


def test_a_large_rds_instance_is_copied_once_and_after_a_bulk_load(
    cluster: DataPlaneCluster,
    embedded_cluster_factory: ClusterFactory,
    export_folder: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    for name, value in (("LARGE_VOLUME_BYTES", 1), ("BULK_LOAD_BYTES", 1 << 20), ("WAL_KEEP_BYTES", 4 << 20)):
        monkeypatch.setattr(rds_backup, name, value)
    plane = cluster.plane = rds_plane.RdsInstancePlane(
        cluster.runtime, cluster.folder, cluster.template, *cluster.tls, cluster.password
    )
    plane.create_volume(MASTER, DATABASE)
    plane.start_writer(cluster.one)
    cluster.query(cluster.one, "CREATE TABLE t (i int)")
    its, server = rds_backup.RdsWalArchiver(cluster.runtime, plane, cluster.folder / "its"), cluster.one.name
    its.archive_commits(server)
    copy, bases_meanwhile = wal_replay.take_base_backup, []

    def base_backup(*asked: Any) -> str:
        bases_meanwhile.append(list(its.archive.folder.glob("bases/*")))
        return copy(*asked)

    def latest_after_load(segments: int, *, outruns: bool) -> float:
        with plane.connect(server) as administrator:
            for _ in range(segments):
                cluster.query(cluster.one, "INSERT INTO t VALUES (1)")
                ((last,),) = administrator.execute("SELECT pg_walfile_name(pg_switch_wal() - 1)")
        if outruns:
            (plane.layout.data_dir(server) / "pg_wal" / last).unlink()
        assert not its.reconcile(server, 0.0)
        return its.archive.manifest().latest

    monkeypatch.setattr(wal_replay, "take_base_backup", base_backup)
    first = its.archive.manifest().latest
    assert first < (kept_up := latest_after_load(3, outruns=False))
    assert latest_after_load(6, outruns=True) == latest_after_load(3, outruns=False) == kept_up
    assert bases_meanwhile == []
    cluster.query(cluster.one, "INSERT INTO t VALUES (2)")
    assert its.reconcile(server, 0.0)
    assert bases_meanwhile == [[]]
    its.export_image(export_folder, server, None)
    assert rows_of(embedded_cluster_factory, cluster, export_folder) == [*[1] * 12, 2]


@pytest.mark.parametrize("shares", [False, True])
def test_after_a_pause_a_restore_has_next_to_nothing_to_replay(
    cluster: DataPlaneCluster,
    embedded_cluster_factory: ClusterFactory,
    export_folder: Path,
    monkeypatch: pytest.MonkeyPatch,
    shares: bool,
) -> None:
    monkeypatch.setattr(backup, "IDLE_BASE_BYTES", 8 << 20)
    monkeypatch.setattr(backup, "MIN_IDLE_SECONDS", 3600.0)
    monkeypatch.setattr(backup, "supports_reflinks", lambda _folder: shares)
    cluster.start()
    plane, archive = cluster.plane, cluster.plane.backup.archive
    write_segments(cluster, 1)
    assert plane.backup.reconcile(0.0), "too little log to wait for a pause"
    cluster.query(cluster.one, "CREATE TABLE big AS SELECT repeat('x', 1000) FROM generate_series(1, 15000)")
    plane.volume_monitor.reconcile(60.0)
    assert not plane.backup.reconcile(0.0)
    assert len(archive.manifest().bases) == 1
    os.utime(archive.segment_dir, (0, 0))
    assert plane.backup.reconcile(0.0)
    _, newest = archive.manifest().bases
    assert archive.archived_bytes(newest.first_log) <= 1 << 20
    assert not list(Path(newest.data).glob("pg_wal/0*")), "the log is in the backup once"
    cluster.query(cluster.one, "INSERT INTO t SELECT count(*) FROM big")
    plane.export_image(export_folder)
    assert rows_of(embedded_cluster_factory, cluster, export_folder) == [1, 15000]


def test_a_base_is_worth_its_copy_after_half_its_size_in_log(
    embedded_cluster_factory: ClusterFactory, tmp_path: Path
) -> None:
    archive = BackupArchive(embedded_cluster_factory.runtime, tmp_path / "backup")
    (data := tmp_path / "base").mkdir()
    (data / "table").write_bytes(bytes(1000))
    archive.initialize(BaseBackup(str(data), "0" * 24, "0" * 24, 1.0))
    assert [archive.is_base_backup_due(log, 100) for log in (100, 500, 501)] == [False, False, True]
    assert not archive.is_base_backup_due(600, 600)


def test_an_idle_backup_is_written_until_it_covers_the_last_commit(
    embedded_cluster_factory: ClusterFactory, tmp_path: Path
) -> None:
    archive = BackupArchive(embedded_cluster_factory.runtime, tmp_path / "backup")
    archive.record_archived_until(100.0, {})
    archive.record_archived_until(101.0, {})
    kept = []
    for moment in (102.0, 120.0, 500.0):
        archive.extend_restore_window(moment)
        assert archive.manifest().latest == moment
        kept.append(BackupArchive(archive.runtime, archive.folder).manifest().latest)
    assert kept == [100.0, 120.0, 120.0]


def test_a_base_that_is_being_made_can_be_abandoned(cluster: DataPlaneCluster) -> None:
    cluster.start()
    plane, archive = cluster.plane, cluster.plane.backup.archive
    write_segments(cluster, 1, 2)
    endless = archive.segment_dir / archive.segment_names()[-2]
    endless.unlink()
    os.mkfifo(endless)  # Its reader waits for good.
    endless.chmod(0o666)
    with ThreadPoolExecutor(1) as threads:
        making = threads.submit(plane.backup.create_base_backup)
        wait_until(lambda: cluster.runtime.find_orphans(plane.layout.volume, ()), "a server replays")
        wait_until(lambda: plane.abort_operation() or making.done(), "it has ended")
        assert isinstance(making.exception(), (ClusterError, ServerStartError, OSError))
    assert not cluster.runtime.find_orphans(plane.layout.volume, ())
    assert len(archive.manifest().bases) == 1
    assert cluster.query_value(cluster.one, "SELECT count(*) FROM t") == 2


def test_a_node_that_receives_a_segment_again_leaves_the_backup_as_it_is(
    embedded_cluster_factory: ClusterFactory, tmp_path: Path
) -> None:
    archive = BackupArchive(embedded_cluster_factory.runtime, tmp_path / "backup")
    segment = tmp_path / "a1" / f"{1:08}{5:016}"
    for folder in (archive.segment_dir, segment.parent):
        folder.mkdir(parents=True)
    segment.write_text("finished")
    archive.link_segment(segment)
    assert (archive.segment_dir / segment.name).samefile(segment)
    wal_files.truncate_after_segment(segment.parent, segment.name)
    (reopened,) = segment.parent.iterdir()
    assert (reopened.suffix, reopened.read_text()) == (".partial", "finished")
    reopened.write_text("received again")
    assert (archive.segment_dir / segment.name).read_text() == "finished"


def test_a_clone_counts_pages_by_their_place_in_the_log(tmp_path: Path) -> None:
    def pages(*positions: int) -> bytes:
        return b"".join(struct.pack("=II", 0, position).ljust(PAGE_BYTES, b"x") for position in positions)

    table, free_space = tmp_path / "base/5/16400", tmp_path / "base/5/16400_fsm"
    table.parent.mkdir(parents=True)
    table.write_bytes(pages(10, 20, 30))
    free_space.write_bytes(pages(0, 0))
    os.utime(table, (0, 0))
    fork = fingerprint_volume(tmp_path, 30)
    digests = (hashlib.blake2b(pages(each), digest_size=8).hexdigest() for each in (10, 20, 30))
    of_earlier_release = {**fork, "base/5/16400": "".join(digests)}
    assert (
        PageCounter(fork).unshared_bytes(tmp_path)
        == PageCounter(of_earlier_release).unshared_bytes(tmp_path)
        == 0
    )
    table.write_bytes(pages(10, 31, 30, 0))
    free_space.write_bytes(pages(0) + bytes(PAGE_BYTES))
    assert (
        PageCounter(fork).unshared_bytes(tmp_path)
        == PageCounter(of_earlier_release).unshared_bytes(tmp_path)
        == 3 * PAGE_BYTES
    )

"""WAL archiving, base backups and point-in-time restores of a volume, with real servers."""

import os
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.emulator.dataplane import (
    rds_backup,
    rds_plane,
    wal,
    wal_archive,
    wal_archiver,
    wal_files,
    wal_replay,
)
from aurora_lab.emulator.dataplane.images import BackupError
from aurora_lab.emulator.dataplane.types import ClusterError, RestoreSource
from aurora_lab.emulator.dataplane.wal_archive import BackupArchive
from aurora_lab.emulator.dataplane.wal_files import segment_number
from aurora_lab.emulator.runtime.base import ServerStartError
from support.live.cluster import DATABASE, MASTER, ClusterFactory, DataPlaneCluster, wait_until
from support.live.cluster_actions import discard_old_wal, wait_for_storage_nodes

pytestmark = pytest.mark.extended

PAD_TO_END_OF_SEGMENT = """DO $$ BEGIN
    WHILE 1048576 - (pg_current_wal_insert_lsn() - '0/0') % 1048576 > 100 LOOP
        PERFORM pg_logical_emit_message(false, 'p', '');
    END LOOP;
END $$"""


def restore_and_verify(
    factory: ClusterFactory, cluster: DataPlaneCluster, image: Path, moment: float | None = None
) -> list[int]:
    """Restore an image and return the rows of table `t`. Also check that the new volume accepts writes."""
    with factory.restore_target(cluster) as other:
        other.plane.restore_volume(RestoreSource(image, moment), MASTER, DATABASE)
        other.plane.restore_volume(RestoreSource(image, moment), MASTER, DATABASE)
        other.plane.start_writer(other.one)
        rows = [row[0] for row in other.query(other.one, "SELECT i FROM t ORDER BY i")]
        other.query(other.one, "INSERT INTO t VALUES (-1)")
        other.plane.start_reader(other.two, other.one)
        # The restored volume has its own backup, which starts from the same base backup.
        second_image = other.folder.with_name(f"{other.folder.name}.again")
        other.plane.export_image(second_image)
        try:
            with factory.restore_target(cluster) as third:
                third.plane.restore_volume(RestoreSource(second_image), MASTER)
                third.plane.start_writer(third.one)
                assert third.query_value(third.one, "SELECT count(*) FROM t") == len(rows) + 1
        finally:
            other.runtime.remove_tree(second_image)
        return rows


def test_restore_succeeds_when_shutdown_checkpoint_spans_two_segments(
    cluster: DataPlaneCluster,
    embedded_cluster_factory: ClusterFactory,
    export_folder: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    cluster.start(readers=0)
    cluster.query(cluster.one, "CREATE TABLE t AS SELECT 1 AS i")
    cluster.plane.export_image(export_folder / "now")
    restore, trim, segment_counts = wal_replay.restore_image, wal.trim_to_checkpoint, []

    def restore_and_pad(servers, *arguments):
        server = restore(servers, *arguments)
        stop = server.stop

        def pad_and_stop() -> None:
            with wal_replay.try_connect_as_admin(servers, server)[0] as session:
                session.execute(PAD_TO_END_OF_SEGMENT)
            stop()

        monkeypatch.setattr(server, "stop", pad_and_stop)
        return server

    def trim_and_count(folder: Path, redo: str) -> None:
        trim(folder, redo)
        segment_counts.append(len(wal_files.complete_segments(folder)))

    monkeypatch.setattr(wal_replay, "restore_image", restore_and_pad)
    monkeypatch.setattr(wal, "trim_to_checkpoint", trim_and_count)
    assert restore_and_verify(embedded_cluster_factory, cluster, export_folder / "now") == [1]
    assert 2 in segment_counts


@pytest.mark.slow
def test_point_in_time_restore_has_rows_committed_until_target_time(
    cluster: DataPlaneCluster, embedded_cluster_factory: ClusterFactory, export_folder: Path
) -> None:
    cluster.start(readers=1)
    cluster.query(cluster.one, "CREATE TABLE t AS SELECT 1 AS i")
    moment = cluster.query_value(cluster.one, "SELECT extract(epoch FROM clock_timestamp())::float8")
    cluster.query(cluster.one, "INSERT INTO t VALUES (2)")
    before_drop = cluster.query_value(cluster.one, "SELECT extract(epoch FROM clock_timestamp())::float8")
    cluster.query(cluster.one, "DROP TABLE t")
    cluster.query(cluster.one, "CREATE TABLE t AS SELECT 3 AS i")
    cluster.plane.export_image(export_folder / "now")
    cluster.plane.export_image(export_folder / "then", moment)
    assert cluster.plane.backup.archive.manifest().latest >= before_drop
    # Only the exported images remain.
    cluster.plane.delete()
    assert restore_and_verify(embedded_cluster_factory, cluster, export_folder / "then", moment) == [1]
    assert restore_and_verify(embedded_cluster_factory, cluster, export_folder / "now", before_drop) == [1, 2]
    assert restore_and_verify(embedded_cluster_factory, cluster, export_folder / "now") == [3]
    # A target time after the last commit.
    assert restore_and_verify(embedded_cluster_factory, cluster, export_folder / "now", time.time()) == [3]


def test_wal_archiving_continues_across_failover(
    cluster: DataPlaneCluster, embedded_cluster_factory: ClusterFactory, export_folder: Path
) -> None:
    cluster.start(readers=1)
    cluster.query(cluster.one, "CREATE TABLE t AS SELECT 1 AS i")
    before = cluster.query_value(cluster.one, "SELECT extract(epoch FROM clock_timestamp())::float8")
    cluster.query(cluster.one, "INSERT INTO t VALUES (2)")
    cluster.plane.promote(cluster.two, cluster.one)
    cluster.query(cluster.two, "INSERT INTO t VALUES (3)")
    cluster.plane.export_image(export_folder)
    assert restore_and_verify(embedded_cluster_factory, cluster, export_folder) == [1, 2, 3]
    assert restore_and_verify(embedded_cluster_factory, cluster, export_folder, before) == [1]


@pytest.mark.slow
def test_retention_prunes_old_base_backup_its_wal_and_stale_files(
    cluster: DataPlaneCluster, embedded_cluster_factory: ClusterFactory, export_folder: Path
) -> None:
    cluster.start()
    plane, archive = cluster.plane, cluster.plane.backup.archive
    plane.volume_monitor.reconcile(60.0)
    cluster.query(cluster.one, "CREATE TABLE t AS SELECT generate_series(1, 3000) AS i")
    for _ in range(3):
        with plane.connect(cluster.one.resource_id) as admin:
            admin.execute("CHECKPOINT")
            admin.execute("SELECT pg_switch_wal()")
        cluster.query(cluster.one, "UPDATE t SET i = i")
    wait_for_storage_nodes(cluster, cluster.one)
    plane.volume_monitor.reconcile(60.0)
    earliest, _ = archive.restore_window() or (0.0, 0.0)
    assert not archive.has_gap()
    plane.backup.create_base_backup()
    oldest, newest = archive.manifest().bases
    assert oldest.at == earliest
    assert segment_number(newest.first_log) > segment_number(oldest.first_log)
    cluster.query(cluster.one, "DELETE FROM t WHERE i > 2")
    plane.export_image(export_folder)
    plane.backup.reconcile(0.0)
    assert len(archive.manifest().bases) == 2, "the retention period still needs the older base backup"
    stale_file = archive.segment_dir / ".segment.new-0000"
    stale_file.touch()
    os.utime(stale_file, (0, 0))
    plane.backup.reconcile(time.time())
    assert archive.manifest().bases == (newest,)
    assert {segment_number(name) for name in archive.segment_names()} >= {segment_number(newest.first_log)}
    assert min(archive.segment_names())[8:] == newest.first_log[8:]
    assert [Path(newest.data)] == list((archive.folder / "bases").iterdir())
    assert not stale_file.exists()
    with pytest.raises(BackupError, match="does not reach back"):
        plane.export_image(export_folder.with_name("never"), earliest)
    assert restore_and_verify(embedded_cluster_factory, cluster, export_folder) == [1, 2]


@pytest.mark.slow
def test_wal_archiving_restarts_with_new_base_backup_after_gap(
    cluster: DataPlaneCluster, embedded_cluster_factory: ClusterFactory, export_folder: Path
) -> None:
    cluster.start(readers=1)
    archive = cluster.plane.backup.archive
    first_window = archive.restore_window()
    cluster.query(cluster.one, "CREATE TABLE t AS SELECT 1 AS i")
    # The WAL is lost before it is archived.
    discard_old_wal(cluster, cluster.one)
    cluster.plane.volume_monitor.reconcile(60.0)
    assert archive.has_gap()
    cluster.plane.backup.reconcile(0.0)
    assert not archive.has_gap()
    assert first_window is not None
    assert (archive.restore_window() or (0.0, 0.0))[0] > first_window[0]
    cluster.query(cluster.one, "INSERT INTO t VALUES (2)")
    cluster.plane.export_image(export_folder)
    assert restore_and_verify(embedded_cluster_factory, cluster, export_folder) == [1, 2]


def test_volume_that_never_had_an_instance_can_be_restored(
    cluster: DataPlaneCluster, embedded_cluster_factory: ClusterFactory, export_folder: Path
) -> None:
    cluster.plane.create_volume(MASTER, DATABASE)
    cluster.plane.export_image(export_folder)
    with embedded_cluster_factory.restored_cluster(cluster, export_folder) as other:
        assert other.query_value(other.one, "SELECT 1") == 1


def test_storage_nodes_retain_segments_until_wal_archiving_has_copied_them(
    cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster.start()
    monkeypatch.setattr("aurora_lab.emulator.dataplane.storage_nodes.MIN_RETAINED_SEGMENTS", 1)
    plane, archive = cluster.plane, cluster.plane.backup.archive
    with plane.connect(cluster.one.resource_id) as admin:
        for _ in range(4):
            admin.execute("SELECT pg_switch_wal()")
            admin.execute("SELECT txid_current()")
    wait_for_storage_nodes(cluster, cluster.one)
    wal_dir = plane.nodes.wal_dir("a1")
    wait_until(
        lambda: len([file for file in wal_dir.iterdir() if len(file.name) == 24]) >= 4,
        "segments are finished",
    )
    finished = {file.name for file in wal_dir.iterdir() if len(file.name) == 24}
    monkeypatch.setattr(plane.backup, "archive_commits", lambda _writer: None)
    plane.volume_monitor.reconcile(60.0)
    assert {file.name for file in wal_dir.iterdir()} >= finished
    monkeypatch.undo()
    monkeypatch.setattr("aurora_lab.emulator.dataplane.storage_nodes.MIN_RETAINED_SEGMENTS", 1)
    plane.volume_monitor.reconcile(60.0)
    assert not {file.name for file in wal_dir.iterdir()} >= finished
    assert set(archive.segment_names()) >= finished


def test_restore_from_corrupt_wal_fails_and_leaves_no_volume(
    cluster: DataPlaneCluster, embedded_cluster_factory: ClusterFactory, export_folder: Path
) -> None:
    cluster.start()
    with cluster.plane.connect(cluster.one.resource_id) as admin:
        for _ in range(3):
            admin.execute("SELECT pg_switch_wal()")
            admin.execute("CREATE TABLE IF NOT EXISTS t AS SELECT 1 AS i")
    wait_for_storage_nodes(cluster, cluster.one)
    cluster.plane.export_image(export_folder)
    damaged = sorted(file for file in (export_folder / "log").iterdir() if len(file.name) == 24)[-2]
    size = damaged.stat().st_size
    damaged.unlink()  # It is a hard link, so writing to it would also damage the archived file.
    damaged.write_bytes(bytes(size))
    with embedded_cluster_factory.restore_target(cluster) as other:
        with pytest.raises(BackupError, match="is damaged"):
            other.plane.restore_volume(RestoreSource(export_folder), MASTER)
        assert not other.plane.has_volume()


def write_segments(cluster: DataPlaneCluster, *numbers: int) -> float:
    """Insert each number into `t` in its own segment, and archive the WAL. Return a time after the last commit."""
    with cluster.plane.connect(cluster.one.resource_id) as admin:
        for each in numbers:
            cluster.query(cluster.one, f"CREATE TABLE IF NOT EXISTS t (i int); INSERT INTO t VALUES ({each})")
            admin.execute("CHECKPOINT")
            admin.execute("SELECT pg_switch_wal()")
    wait_for_storage_nodes(cluster, cluster.one)
    cluster.plane.volume_monitor.reconcile(60.0)
    return time.time()


def restored_rows(
    factory: ClusterFactory, cluster: DataPlaneCluster, image: Path, moment: float | None = None
) -> list[int]:
    with factory.restore_target(cluster) as other:
        other.plane.restore_volume(RestoreSource(image, moment), MASTER, DATABASE)
        other.plane.start_writer(other.one)
        return [row[0] for row in other.query(other.one, "SELECT i FROM t ORDER BY i")]


def file_hashes(folder: Path) -> dict[Path, int]:
    return {file: hash(file.read_bytes()) for file in folder.rglob("*") if file.is_file()}


@pytest.mark.slow
def test_large_volume_rolls_its_single_base_backup_forward(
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
        monkeypatch.setattr(wal_archiver, name, value)
    monkeypatch.setattr(wal_archive, "MAX_ARCHIVE_BYTES", 4 << 20)
    monkeypatch.setattr(wal_archiver, "supports_reflinks", lambda _folder: False)
    cluster.start()
    plane, archive = cluster.plane, cluster.plane.backup.archive
    write_segments(cluster, 1, 2)
    plane.backup.reconcile(0.0)
    first = archive.manifest().bases[-1]
    plane.export_image(export_folder / "before")
    before = file_hashes(export_folder / "before")
    write_segments(cluster, 3, 4, 5)
    plane.backup.reconcile(0.0)
    assert archive.manifest().bases == (first,), "there is no second base backup, and no WAL is pruned yet"
    too_early = write_segments(cluster, 6)
    write_segments(cluster, 7)
    moment = write_segments(cluster, 8, 9)
    write_segments(cluster, 10)

    def kill_server(servers: object, server: object) -> None:
        if (connection := try_connect(servers, server)) is not None:
            connection[0].close()
        server.kill()

    try_connect = wal_replay.try_connect_as_admin
    with monkeypatch.context() as patch:
        patch.setattr(wal_replay, "try_connect_as_admin", kill_server)
        with pytest.raises(ClusterError, match="has exited"):
            plane.backup.reconcile(0.0)
    plane.export_image(export_folder / "interrupted")
    cluster.new_plane().backup.reconcile(0.0)
    archive = BackupArchive(cluster.runtime, archive.folder)
    (advanced,) = archive.manifest().bases
    assert [Path(advanced.data)] == list((archive.folder / "bases").iterdir()) == [Path(first.data)]
    assert archive.archived_bytes(advanced.end_log) == 3 << 20
    assert archive.archived_bytes() <= 5 << 20
    assert too_early < advanced.at < moment
    with pytest.raises(BackupError, match="does not reach back"):
        archive.export_image(export_folder / "never", too_early)
    archive.export_image(export_folder / "after", None)
    assert restored_rows(embedded_cluster_factory, cluster, export_folder / "after", advanced.at)[:7] == list(
        range(1, 8)
    )
    assert restored_rows(embedded_cluster_factory, cluster, export_folder / "after", moment) == list(
        range(1, 10)
    )
    assert restored_rows(embedded_cluster_factory, cluster, export_folder / "interrupted") == list(
        range(1, 11)
    )
    assert restored_rows(embedded_cluster_factory, cluster, export_folder / "before") == [1, 2]
    assert file_hashes(export_folder / "before") == before, (
        "neither the replay nor a restore modifies an image"
    )


def test_large_base_backup_before_wal_gap_is_deleted_before_new_one_is_taken(
    cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(wal_archiver, "LARGE_VOLUME_BYTES", 0)
    cluster.start()
    plane, archive = cluster.plane, cluster.plane.backup.archive
    write_segments(cluster, 1, 2)
    plane.backup.create_base_backup()
    discard_old_wal(cluster, cluster.one)
    plane.volume_monitor.reconcile(60.0)
    take_base_backup, states_during_backup = wal_replay.take_base_backup, []

    def base_backup(*arguments: Any) -> str:
        states_during_backup.append((archive.restore_window(), list(archive.folder.glob("bases/*"))))
        return take_base_backup(*arguments)

    monkeypatch.setattr(wal_replay, "take_base_backup", base_backup)
    plane.backup.reconcile(0.0)
    assert states_during_backup == [(None, [])]
    assert not archive.has_gap()


def test_large_rds_instance_defers_new_base_backup_until_bulk_load_ends(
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
    archiver, server = (
        rds_backup.RdsWalArchiver(cluster.runtime, plane, cluster.folder / "its"),
        cluster.one.name,
    )
    archiver.archive_commits(server)
    take_base_backup, bases_during_backup = wal_replay.take_base_backup, []

    def base_backup(*arguments: Any) -> str:
        bases_during_backup.append(list(archiver.archive.folder.glob("bases/*")))
        return take_base_backup(*arguments)

    def latest_after_load(segments: int, *, lose_segment: bool) -> float:
        with plane.connect(server) as admin:
            for _ in range(segments):
                cluster.query(cluster.one, "INSERT INTO t VALUES (1)")
                ((last,),) = admin.execute("SELECT pg_walfile_name(pg_switch_wal() - 1)")
        if lose_segment:
            (plane.layout.data_dir(server) / "pg_wal" / last).unlink()
        assert not archiver.reconcile(server, 0.0)
        return archiver.archive.manifest().latest

    monkeypatch.setattr(wal_replay, "take_base_backup", base_backup)
    first = archiver.archive.manifest().latest
    assert first < (kept_up := latest_after_load(3, lose_segment=False))
    assert latest_after_load(6, lose_segment=True) == latest_after_load(3, lose_segment=False) == kept_up
    assert bases_during_backup == []
    cluster.query(cluster.one, "INSERT INTO t VALUES (2)")
    assert archiver.reconcile(server, 0.0)
    assert bases_during_backup == [[]]
    archiver.export_image(export_folder, server, None)
    assert restored_rows(embedded_cluster_factory, cluster, export_folder) == [*[1] * 12, 2]


@pytest.mark.slow
@pytest.mark.parametrize("has_reflinks", [False, True])
def test_idle_volume_gets_new_base_backup_so_restore_replays_little_wal(
    cluster: DataPlaneCluster,
    embedded_cluster_factory: ClusterFactory,
    export_folder: Path,
    monkeypatch: pytest.MonkeyPatch,
    has_reflinks: bool,
) -> None:
    monkeypatch.setattr(wal_archiver, "IDLE_BASE_BYTES", 8 << 20)
    monkeypatch.setattr(wal_archiver, "MIN_IDLE_SECONDS", 3600.0)
    monkeypatch.setattr(wal_archiver, "supports_reflinks", lambda _folder: has_reflinks)
    cluster.start()
    plane, archive = cluster.plane, cluster.plane.backup.archive
    write_segments(cluster, 1)
    assert plane.backup.reconcile(0.0), (
        "with so little WAL, no new base backup is waiting for the volume to become idle"
    )
    cluster.query(cluster.one, "CREATE TABLE big AS SELECT repeat('x', 1000) FROM generate_series(1, 15000)")
    plane.volume_monitor.reconcile(60.0)
    assert not plane.backup.reconcile(0.0)
    assert len(archive.manifest().bases) == 1
    os.utime(archive.segment_dir, (0, 0))
    assert plane.backup.reconcile(0.0)
    _, newest = archive.manifest().bases
    assert archive.archived_bytes(newest.first_log) <= 1 << 20
    assert not list(Path(newest.data).glob("pg_wal/0*")), "the base backup doesn't duplicate the archived WAL"
    cluster.query(cluster.one, "INSERT INTO t SELECT count(*) FROM big")
    plane.export_image(export_folder)
    assert restored_rows(embedded_cluster_factory, cluster, export_folder) == [1, 15000]


def test_aborted_base_backup_leaves_no_server_and_no_new_base(cluster: DataPlaneCluster) -> None:
    cluster.start()
    plane, archive = cluster.plane, cluster.plane.backup.archive
    write_segments(cluster, 1, 2)
    fifo = archive.segment_dir / archive.segment_names()[-2]
    fifo.unlink()
    os.mkfifo(fifo)  # The replay blocks on it forever.
    fifo.chmod(0o666)
    with ThreadPoolExecutor(1) as threads:
        future = threads.submit(plane.backup.create_base_backup)
        wait_until(
            lambda: cluster.runtime.find_orphans(plane.layout.volume, ()),
            "a temporary server is replaying WAL for the base backup",
        )
        wait_until(lambda: plane.abort_operation() or future.done(), "the base backup has ended")
        assert isinstance(future.exception(), (ClusterError, ServerStartError, OSError))
    assert not cluster.runtime.find_orphans(plane.layout.volume, ())
    assert len(archive.manifest().bases) == 1
    assert cluster.query_value(cluster.one, "SELECT count(*) FROM t") == 2

"""How a WAL archive records its base backups, segments and restore window, without a server."""

import time
from pathlib import Path

import pytest

from aurora_lab.emulator.dataplane import wal_archive, wal_files
from aurora_lab.emulator.dataplane.mysql.backup import MySqlArchive
from aurora_lab.emulator.dataplane.wal_archive import BackupArchive, BaseBackup
from support.fakes.script import patch_imports
from support.live.cluster import ClusterFactory


def test_base_backup_paths_follow_moved_home(
    embedded_cluster_factory: ClusterFactory, tmp_path: Path
) -> None:
    """The manifest stores absolute paths, into the template or into the backup."""
    before, after, backup = tmp_path / "before", tmp_path / "after", "s3/backups/one"
    for relative_path in ("template/17.10-abc/data", f"{backup}/bases/d1"):
        (before / relative_path / "global").mkdir(parents=True)
        # Marks a folder as a base backup.
        (before / relative_path / "global" / "pg_control").write_bytes(bytes(8))
        archive = BackupArchive(embedded_cluster_factory.runtime, before / backup)
        archive.replace_bases(BaseBackup(str(before / relative_path), "", "", 0.0))
        before.rename(after)
        (moved,) = BackupArchive(embedded_cluster_factory.runtime, after / backup).manifest().bases
        assert moved.data == str(after / relative_path)
        after.rename(before)


@pytest.mark.parametrize("archive_class", [BackupArchive, MySqlArchive])
def test_restore_window_does_not_end_in_future_after_clock_is_set_back(
    embedded_cluster_factory: ClusterFactory,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    archive_class: type[BackupArchive],
) -> None:
    now, week = time.time(), 7 * 86_400.0
    (tmp_path / "base/global").mkdir(parents=True)
    (tmp_path / "base/global/pg_control").write_bytes(bytes(8))
    base = BaseBackup(str(tmp_path / "base"), "0" * 24, "0" * 24, now - 60)
    archive = archive_class(embedded_cluster_factory.runtime, tmp_path / "backup")
    archive.initialize(base)
    with monkeypatch.context() as ahead:
        patch_imports(ahead, wal_archive, time, time=lambda: now + week)
        archive.record_archived_until(now + week, {})
        assert archive.restore_window() == (now - 60, now + week)
    reopened = archive_class(embedded_cluster_factory.runtime, tmp_path / "backup")
    for each in (archive, reopened):
        each.record_archived_until(now + 0.001, {})
        window = each.restore_window()
        assert window is not None
        assert window[0] == now - 60
        assert now < window[1] <= time.time()


def test_base_backup_is_due_when_wal_exceeds_half_its_size(
    embedded_cluster_factory: ClusterFactory, tmp_path: Path
) -> None:
    archive = BackupArchive(embedded_cluster_factory.runtime, tmp_path / "backup")
    (data := tmp_path / "base").mkdir()
    (data / "table").write_bytes(bytes(1000))
    archive.initialize(BaseBackup(str(data), "0" * 24, "0" * 24, 1.0))
    assert [archive.is_base_backup_due(log, 100) for log in (100, 500, 501)] == [False, False, True]
    assert not archive.is_base_backup_due(600, 600)


def test_idle_archive_stops_persisting_manifest_once_it_covers_last_commit(
    embedded_cluster_factory: ClusterFactory, tmp_path: Path
) -> None:
    archive = BackupArchive(embedded_cluster_factory.runtime, tmp_path / "backup")
    archive.record_archived_until(100.0, {})
    archive.record_archived_until(101.0, {})
    persisted = []
    for moment in (102.0, 120.0, 500.0):
        archive.extend_restore_window(moment)
        assert archive.manifest().latest == moment
        persisted.append(BackupArchive(archive.runtime, archive.folder).manifest().latest)
    assert persisted == [100.0, 120.0, 120.0]


def test_archived_segment_is_unchanged_when_storage_node_rewrites_it(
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

"""The WAL archive without a server: timelines, gaps, pruning, and the resulting restore window."""

from __future__ import annotations

from pathlib import Path

import pytest

from aurora_lab.emulator.dataplane import wal, wal_archive
from aurora_lab.emulator.dataplane.mysql.backup import MySqlArchive
from aurora_lab.emulator.dataplane.wal_archive import BackupArchive, BaseBackup
from aurora_lab.emulator.runtime.base import Runtime

MB = 1 << 20


def segment_name(timeline: int, number: int) -> str:
    return wal.segment_name(timeline, number * MB)


def add_base(archive: BackupArchive, first_log: str, at: float) -> None:
    (data := archive.new_base_path()).joinpath("global").mkdir(parents=True)
    (data / "global/pg_control").write_bytes(bytes(8))
    archive.segment_dir.mkdir(exist_ok=True)
    archive.add_base(BaseBackup(str(data), first_log, first_log, at))


def shrink_events(archive: BackupArchive, earliest: float = 0.0) -> list[str]:
    emitted: list[str] = []
    archive.emit_shrink_event(earliest, emitted.append)
    return emitted


def test_segment_of_abandoned_timeline_does_not_fill_archive_gap(
    embedded_runtime: Runtime, tmp_path: Path
) -> None:
    archive = BackupArchive(embedded_runtime, tmp_path)
    add_base(archive, segment_name(1, 4), 1.0)
    (archive.segment_dir / "00000002.history").write_text("1\t0/500100\tno recovery target specified\n")
    for each in (
        segment_name(1, 4),
        segment_name(1, 5),
        segment_name(1, 6),
        segment_name(2, 6),
        f"{segment_name(2, 7)}.partial",
    ):
        (archive.segment_dir / each).touch()
    assert archive.missing_segments(segment_name(1, 4)) == [segment_name(2, 5)]
    assert archive.has_gap()
    (archive.segment_dir / segment_name(2, 5)).touch()
    assert not archive.has_gap()


def test_gap_shrinks_restore_window_and_emits_one_event(embedded_runtime: Runtime, tmp_path: Path) -> None:
    archive = BackupArchive(embedded_runtime, tmp_path)
    for number in (1, 3, 6):
        add_base(archive, segment_name(1, number), 60.0 * number)
    for number in (1, 3, 4, 5, 6, 7):
        (archive.segment_dir / segment_name(1, number)).touch()
    archive.drop_bases_before_gap()
    assert archive.restore_window() == (180.0, 180.0)
    after_restart = BackupArchive(embedded_runtime, tmp_path)
    (message,) = shrink_events(after_restart)
    assert "earliest restorable time is now 1970-01-01T00:03:00.001Z" in message
    assert "missing from the backup" in message
    assert shrink_events(after_restart) == shrink_events(BackupArchive(embedded_runtime, tmp_path)) == []


@pytest.mark.parametrize(
    ("archive_class", "logs"),
    [
        (BackupArchive, [segment_name(1, 1), segment_name(1, 2)]),
        (MySqlArchive, ["binlog.000001", "binlog.000002"]),
    ],
)
@pytest.mark.parametrize(("retained_from", "reported"), [(0.0, True), (150.0, False)])
def test_archive_over_size_limit_is_pruned_and_reports_new_earliest_time(
    embedded_runtime: Runtime,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    *,
    archive_class: type[BackupArchive],
    logs: list[str],
    retained_from: float,
    reported: bool,
) -> None:
    monkeypatch.setattr(wal_archive, "MAX_ARCHIVE_BYTES", 150)
    archive = archive_class(embedded_runtime, tmp_path)
    for log, at in zip(logs, (60.0, 120.0), strict=True):
        add_base(archive, log, at)
        (archive.segment_dir / log).write_bytes(bytes(100))
    archive.has_pending_restore = lambda: True
    archive.prune(retained_from)
    assert archive.restore_window() == (60.0, 60.0), (
        "the older base backup is kept while a restore is pending"
    )
    archive.has_pending_restore = lambda: False
    archive.prune(retained_from)
    assert archive.restore_window() == (120.0, 120.0)
    events = shrink_events(archive, retained_from)
    assert [("00:02:00.001Z" in each, "1 GB" in each) for each in events] == [(True, True)] * reported


def test_export_image_flushes_partial_segment(
    embedded_runtime: Runtime, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    archive, flushed = BackupArchive(embedded_runtime, tmp_path / "backup"), []
    add_base(archive, segment_name(1, 1), 1.0)
    (archive.segment_dir / f"{segment_name(1, 1)}.partial").touch()
    monkeypatch.setattr(embedded_runtime, "flush", lambda path, **_: flushed.append(path.name))
    archive.export_image(tmp_path / "image", None)
    assert flushed == [f"{segment_name(1, 1)}.partial"]

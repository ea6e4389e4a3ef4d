"""WAL files without a server: timelines, gaps in an archive, and the restore window that follows from them."""

from __future__ import annotations

import struct
from pathlib import Path

import pytest

from aurora_lab.emulator.dataplane import wal
from aurora_lab.emulator.dataplane import wal_archive as archive_module
from aurora_lab.emulator.dataplane.mysql.backup import MySqlArchive
from aurora_lab.emulator.dataplane.wal import PAGE_BYTES
from aurora_lab.emulator.dataplane.wal_archive import BackupArchive, BaseBackup
from aurora_lab.emulator.runtime.base import Runtime

MB = 1 << 20


def name(timeline: int, number: int) -> str:
    return wal.segment_name(timeline, number * MB)


def page(lsn: int, remaining: int = 0) -> bytes:
    return struct.pack("=8xQI", lsn, remaining).ljust(PAGE_BYTES, b"\0")


def add_base(archive: BackupArchive, first_log: str, at: float) -> None:
    (data := archive.new_base_path()).joinpath("global").mkdir(parents=True)
    (data / "global/pg_control").write_bytes(bytes(8))
    archive.segment_dir.mkdir(exist_ok=True)
    archive.add_base(BaseBackup(str(data), first_log, first_log, at))


def messages(archive: BackupArchive, earliest: float = 0.0) -> list[str]:
    emitted: list[str] = []
    archive.emit_shrink_event(earliest, emitted.append)
    return emitted


def test_an_abandoned_timeline_does_not_fill_a_gap(embedded_runtime: Runtime, tmp_path: Path) -> None:
    archive = BackupArchive(embedded_runtime, tmp_path)
    add_base(archive, name(1, 4), 1.0)
    (archive.segment_dir / "00000002.history").write_text("1\t0/500100\tno recovery target specified\n")
    for each in (name(1, 4), name(1, 5), name(1, 6), name(2, 6), f"{name(2, 7)}.partial"):
        (archive.segment_dir / each).touch()
    assert archive.missing_segments(name(1, 4)) == [name(2, 5)]
    assert archive.has_gap()
    (archive.segment_dir / name(2, 5)).touch()
    assert not archive.has_gap()


def test_moments_before_a_gap_are_no_longer_offered(embedded_runtime: Runtime, tmp_path: Path) -> None:
    archive = BackupArchive(embedded_runtime, tmp_path)
    for number in (1, 3, 6):
        add_base(archive, name(1, number), 60.0 * number)
    for number in (1, 3, 4, 5, 6, 7):
        (archive.segment_dir / name(1, number)).touch()
    archive.drop_bases_before_gap()
    assert archive.restore_window() == (180.0, 180.0)
    after_restart = BackupArchive(embedded_runtime, tmp_path)
    (message,) = messages(after_restart)
    assert "earliest restorable time is now 1970-01-01T00:03:00.001Z" in message
    assert "missing from the backup" in message
    assert messages(after_restart) == messages(BackupArchive(embedded_runtime, tmp_path)) == []


@pytest.mark.parametrize(
    ("kind", "logs"),
    [(BackupArchive, [name(1, 1), name(1, 2)]), (MySqlArchive, ["binlog.000001", "binlog.000002"])],
)
@pytest.mark.parametrize(("retained_from", "reported"), [(0.0, True), (150.0, False)])
def test_a_full_backup_reports_its_new_earliest_time(
    embedded_runtime: Runtime,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    *,
    kind: type[BackupArchive],
    logs: list[str],
    retained_from: float,
    reported: bool,
) -> None:
    monkeypatch.setattr(archive_module, "MAX_ARCHIVE_BYTES", 150)
    archive = kind(embedded_runtime, tmp_path)
    for log, at in zip(logs, (60.0, 120.0), strict=True):
        add_base(archive, log, at)
        (archive.segment_dir / log).write_bytes(bytes(100))
    archive.has_pending_restore = lambda: True
    archive.prune(retained_from)
    assert archive.restore_window() == (60.0, 60.0), "an accepted restore still needs it"
    archive.has_pending_restore = lambda: False
    archive.prune(retained_from)
    assert archive.restore_window() == (120.0, 120.0)
    said = messages(archive, retained_from)
    assert [("00:02:00.001Z" in each, "1 GB" in each) for each in said] == [(True, True)] * reported


def test_an_image_has_its_partial_segment_on_disk(
    embedded_runtime: Runtime, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    archive, flushed = BackupArchive(embedded_runtime, tmp_path / "backup"), []
    add_base(archive, name(1, 1), 1.0)
    (archive.segment_dir / f"{name(1, 1)}.partial").touch()
    monkeypatch.setattr(embedded_runtime, "flush", lambda path, **_: flushed.append(path.name))
    archive.export_image(tmp_path / "image", None)
    assert flushed == [f"{name(1, 1)}.partial"]


def test_recycled_segments_are_not_taken_for_the_end_of_the_wal(tmp_path: Path) -> None:
    (tmp_path / name(1, 5)).write_bytes(page(5 * MB) + page(5 * MB + PAGE_BYTES) + page(MB + 2 * PAGE_BYTES))
    (tmp_path / name(1, 6)).write_bytes(page(2 * MB))
    (tmp_path / name(1, 7)).write_bytes(bytes(PAGE_BYTES))
    assert wal.last_written_page(tmp_path) == (1, 5 * MB + PAGE_BYTES)


@pytest.mark.parametrize(
    ("length", "continued", "unfinished"),
    [(20_000, 20_000 - 192, True), (20_000, 0, False), (1_000, 1_000 - 192, False), (0, 0, False)],
)
def test_only_an_unfinished_record_excuses_a_short_replay(
    tmp_path: Path, length: int, continued: int, unfinished: bool
) -> None:
    first = bytearray(page(MB))
    struct.pack_into("=I", first, PAGE_BYTES - 192, length)
    (tmp_path / f"{name(1, 1)}.partial").write_bytes(first + page(MB + PAGE_BYTES, continued))
    start, end = MB + PAGE_BYTES - 192, MB + 2 * PAGE_BYTES
    assert wal.is_incomplete_record(tmp_path, 1, start, end) is unfinished

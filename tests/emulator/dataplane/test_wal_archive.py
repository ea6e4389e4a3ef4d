"""The WAL archive without a server: timelines, gaps, pruning, and the resulting restore window."""

import os
import time
from pathlib import Path

import pytest

from aurora_lab.emulator.dataplane import wal, wal_archive
from aurora_lab.emulator.dataplane.mysql.backup import MySqlArchive
from aurora_lab.emulator.dataplane.wal_archive import BackupArchive, BaseBackup
from aurora_lab.emulator.runtime.files import ServerFiles, ServerUser
from support.fakes.script import patch_imports

MB = 1 << 20


@pytest.fixture
def files() -> ServerFiles:
    """The part of a runtime that an archive uses. It needs no PostgreSQL."""
    return ServerFiles(ServerUser.current())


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


def test_segment_of_abandoned_timeline_does_not_fill_archive_gap(files: ServerFiles, tmp_path: Path) -> None:
    archive = BackupArchive(files, tmp_path)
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


def test_gap_shrinks_restore_window_and_emits_one_event(files: ServerFiles, tmp_path: Path) -> None:
    archive = BackupArchive(files, tmp_path)
    for number in (1, 3, 6):
        add_base(archive, segment_name(1, number), 60.0 * number)
    for number in (1, 3, 4, 5, 6, 7):
        (archive.segment_dir / segment_name(1, number)).touch()
    archive.drop_bases_before_gap()
    assert archive.restore_window() == (180.0, 180.0)
    after_restart = BackupArchive(files, tmp_path)
    (message,) = shrink_events(after_restart)
    assert "earliest restorable time is now 1970-01-01T00:03:00.001Z" in message
    assert "missing from the backup" in message
    assert shrink_events(after_restart) == shrink_events(BackupArchive(files, tmp_path)) == []


@pytest.mark.parametrize(
    ("archive_class", "logs"),
    [
        (BackupArchive, [segment_name(1, 1), segment_name(1, 2)]),
        (MySqlArchive, ["binlog.000001", "binlog.000002"]),
    ],
)
@pytest.mark.parametrize(("retained_from", "reported"), [(0.0, True), (150.0, False)])
def test_archive_over_size_limit_is_pruned_and_reports_new_earliest_time(
    files: ServerFiles,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    *,
    archive_class: type[BackupArchive],
    logs: list[str],
    retained_from: float,
    reported: bool,
) -> None:
    monkeypatch.setattr(wal_archive, "MAX_ARCHIVE_BYTES", 150)
    archive = archive_class(files, tmp_path)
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
    files: ServerFiles, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    archive, flushed = BackupArchive(files, tmp_path / "backup"), []
    add_base(archive, segment_name(1, 1), 1.0)
    (archive.segment_dir / f"{segment_name(1, 1)}.partial").touch()
    monkeypatch.setattr(files, "flush", lambda path, **_: flushed.append(path.name))
    archive.export_image(tmp_path / "image", None)
    assert flushed == [f"{segment_name(1, 1)}.partial"]


def log_name(archive: BackupArchive, number: int) -> str:
    return f"binlog.{number:06}" if isinstance(archive, MySqlArchive) else segment_name(1, number)


def fill(archive: BackupArchive, bases, logs) -> BackupArchive:
    """Add base backups and logs of 100 bytes. A base backup's number is both its first log and its time."""
    for number in bases:
        add_base(archive, log_name(archive, number), number)
    for number in logs:
        (archive.segment_dir / log_name(archive, number)).write_bytes(bytes(100))
    return archive


def stored(archive: BackupArchive) -> tuple[list[float], list[int], str]:
    """Return the numbers of the base backups and logs, and why the window has shrunk, as a new process reads them."""
    manifest = type(archive)(archive.runtime, archive.folder).manifest()
    logs = [number for number in range(20) if (archive.segment_dir / log_name(archive, number)).exists()]
    return [base.at for base in manifest.bases], logs, manifest.shrink_reason


@pytest.mark.parametrize("archive_class", [BackupArchive, MySqlArchive])
@pytest.mark.parametrize(
    ("earliest", "max_bytes", "bases", "reason"),
    [
        (3.9, 600, [2, 4, 6], ""),
        (4, 600, [4, 6], ""),
        (99, 600, [6], ""),
        (0, 599, [4, 6], wal_archive.SIZE_LIMIT_REASON),
        (0, 1, [6], wal_archive.SIZE_LIMIT_REASON),
    ],
)
def test_prune_keeps_exactly_what_a_restore_to_the_earliest_time_needs(
    files, tmp_path, monkeypatch, *, archive_class, earliest, max_bytes, bases, reason
) -> None:
    monkeypatch.setattr(wal_archive, "MAX_ARCHIVE_BYTES", max_bytes)
    archive = fill(archive_class(files, tmp_path), (2, 4, 6), range(1, 8))
    archive.prune(earliest)
    assert stored(archive) == (bases, list(range(bases[0], 8)), reason)
    assert len(list(tmp_path.glob("bases/*"))) == len(bases)
    assert archive.archived_bytes() == 100 * (8 - bases[0])


def test_prune_compares_segments_by_position_whatever_their_timeline(files, tmp_path) -> None:
    archive = BackupArchive(files, tmp_path)
    add_base(archive, segment_name(2, 4), 1.0)
    names = [segment_name(3, 3), segment_name(1, 4), segment_name(1, 5)]
    for name in names:
        (archive.segment_dir / name).write_bytes(bytes(100))
    assert archive.archived_bytes(segment_name(2, 4)) == 100
    assert archive.archived_bytes() == 300
    archive.prune(0)
    assert archive.segment_names() == names[1:]


def test_prune_removes_leftovers_but_not_a_file_that_is_being_copied(files, tmp_path) -> None:
    archive = fill(BackupArchive(files, tmp_path), [1], [1])
    leftovers = [
        tmp_path / "bases/roll.log",
        archive.segment_dir / ".a.new-1",
        archive.segment_dir / ".b.new-2",
    ]
    for path in leftovers:
        path.touch()
    os.utime(leftovers[1], (0, time.time() - wal_archive.STALE_FILE_SECONDS - 1))
    archive.prune(0)
    assert [path.exists() for path in leftovers] == [False, False, True]


@pytest.mark.parametrize("archive_class", [BackupArchive, MySqlArchive])
@pytest.mark.parametrize(
    ("bases", "kept"),
    [
        ((1, 2, 3, 4), [1, 2, 3, 4]),
        ((1, 2, 3, 9, 15), [1, 3, 9, 15]),
        ((1, 7, 8, 9, 15), [1, 7, 9, 15]),
        ((1, 7, 13, 14, 15), [1, 7, 13, 15]),
    ],
)
def test_fifth_base_backup_displaces_the_one_that_saves_the_least_replay(
    files, tmp_path, archive_class, bases, kept
) -> None:
    assert stored(fill(archive_class(files, tmp_path), bases, ()))[0] == kept


def test_base_backups_of_backtracks_are_never_thinned_out(files, tmp_path) -> None:
    archive = MySqlArchive(files, tmp_path)
    for number in range(6):
        archive.add_base(BaseBackup(str(tmp_path), "binlog.000001", "", number))
    assert len(archive.manifest().bases) == 6


@pytest.mark.parametrize(
    ("bases", "logs", "is_restoring", "kept"),
    [
        ((1, 3), (1, 2, 3, 4), False, [1, 3]),
        ((1, 3), (1, 3, 4), False, [3]),
        ((1, 3), (1, 3, 4), True, [1, 3]),
        ((1, 3), (1, 2, 4), False, [1, 3]),
        ((1, 3, 5, 6), (1, 3, 4, 6, 7), False, [6]),
    ],
)
def test_base_backups_before_the_last_gap_are_dropped_if_one_remains(
    files, tmp_path, *, bases, logs, is_restoring, kept
) -> None:
    archive = fill(BackupArchive(files, tmp_path), bases, logs)
    archive.has_pending_restore = lambda: is_restoring
    archive.drop_bases_before_gap()
    assert stored(archive) == (kept, list(logs), wal_archive.MISSING_WAL_REASON * (len(kept) < len(bases)))


def test_dropping_the_newest_base_backup_shrinks_the_window_only_if_it_is_the_last(files, tmp_path) -> None:
    archive = fill(BackupArchive(files, tmp_path), (1, 2, 3), ())
    for expected in (([1, 2], [], ""), ([1], [], ""), ([], [], wal_archive.MISSING_BASE_REASON)):
        archive.drop_newest_base()
        assert stored(archive) == expected


def test_dropping_all_base_backups_keeps_the_newest_wal(files, tmp_path) -> None:
    archive = fill(BackupArchive(files, tmp_path), (1, 2), range(1, 6))
    archive.drop_all_bases(2 * MB)
    assert stored(archive) == ([], [4, 5], wal_archive.MISSING_WAL_REASON)
    assert not list(tmp_path.glob("bases/*"))


def test_dropping_all_base_backups_keeps_a_new_timeline_that_is_behind_the_abandoned_one(
    files, tmp_path
) -> None:
    archive = fill(BackupArchive(files, tmp_path), [1], range(1, 6))
    (archive.segment_dir / segment_name(2, 3)).touch()
    archive.drop_all_bases(2 * MB)
    assert archive.segment_names() == [*(segment_name(1, number) for number in (3, 4, 5)), segment_name(2, 3)]


def test_prune_goes_on_if_another_thread_removes_a_file_first(files, tmp_path, monkeypatch) -> None:
    def unlink_second(path, **options):
        unlink(path, missing_ok=True)
        unlink(path, **options)

    archive = fill(BackupArchive(files, tmp_path), [3], range(1, 5))
    (leftover := archive.segment_dir / ".a.new-1").touch()
    os.utime(leftover, (0, 0))
    unlink = Path.unlink
    monkeypatch.setattr(Path, "unlink", unlink_second)
    archive.prune(0)
    assert (stored(archive), leftover.exists()) == (([3], [3, 4], ""), False)


@pytest.mark.parametrize(("bases", "reason"), [((), ""), ((1, 2), wal_archive.MISSING_WAL_REASON)])
def test_base_backup_after_a_gap_replaces_all_others(files, tmp_path, bases, reason) -> None:
    new = fill(BackupArchive(files, tmp_path / "other"), [5], ()).manifest().bases[0]
    archive = fill(BackupArchive(files, tmp_path / "backup"), bases, ())
    archive.record_archived_until(99, {})
    archive.replace_bases(new)
    assert (stored(archive), archive.restore_window()) == (([5], [], reason), (5, 5))
    archive.delete()
    assert (archive.restore_window(), [path.name for path in tmp_path.iterdir()]) == (None, ["other"])


def test_prune_goes_on_if_a_copy_completes_meanwhile(files, tmp_path, monkeypatch) -> None:
    def complete_copy():
        copy.rename(archive.segment_dir / segment_name(1, 2))
        return time.time()

    archive = fill(BackupArchive(files, tmp_path), [1], [1])
    (copy := archive.segment_dir / ".a.new-1").touch()
    patch_imports(
        monkeypatch, wal_archive, time, time=lambda: complete_copy() if copy.exists() else time.time()
    )
    monkeypatch.setattr(wal_archive, "_clamp_to_now", lambda manifest: manifest)
    archive.prune(0)
    assert stored(archive) == ([1], [1, 2], "")

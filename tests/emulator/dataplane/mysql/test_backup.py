"""The continuous backup of MySQL's binlog, on files that no server wrote."""

import os
from pathlib import Path
from time import time
from typing import Any

import pytest

from aurora_lab.emulator.dataplane.layout import WriterState
from aurora_lab.emulator.dataplane.mysql.backup import MySqlArchive, MySqlBackup, read_binlog_end
from aurora_lab.emulator.dataplane.mysql.binlog import is_continuation
from aurora_lab.emulator.dataplane.mysql.binlog_generations import BinlogGeneration, current_generation
from aurora_lab.emulator.dataplane.wal_archive import BaseBackup
from support.fakes.dataplane import add_instance, fake_mysql_servers, list_names, read_files, write_files


@pytest.fixture
def servers(tmp_path: Path) -> Any:
    """A running writer, which can be cloned."""
    created = fake_mysql_servers(tmp_path)
    created.sessions.expect("BINARY LOGS")
    created.layout.set_writer_state(WriterState("one"))
    add_instance(created, "one")
    write_files(created.layout.seed, {"table": "now"})

    def clone(_writer: str, target: str) -> list[Any]:
        write_files(Path(target), {"table": "clone"})
        return []

    created.sessions.answers["CLONE"] = clone
    return created


def start_backup(servers: Any, first_log: str = "binlog.000001") -> MySqlBackup:
    archive = MySqlArchive(servers.runtime, servers.layout.folder.with_name("backup"))
    archive.initialize(BaseBackup(str(servers.template.ensure_data_dir()), first_log, "", 100.0))
    return MySqlBackup(servers, archive)


@pytest.mark.parametrize(
    ("archived", "current", "continues"),
    [
        (b"a" * 30, b"a" * 30, True),
        (b"a" * 30, b"a" * 30 + b"b", True),
        (b"a" * 21 + b"\1\1" + b"a", b"a" * 30, True),
        (b"a" * 20 + b"\1" + b"aaa", b"a" * 30, False),
        (b"a" * 23 + b"\1", b"a" * 30, False),
        (b"a" * 5000, b"a" * 4999, False),
    ],
    ids=["same", "grown", "in-use flag", "before the flag", "after the flag", "shorter"],
)
def test_file_continues_an_archived_copy_of_its_beginning(
    tmp_path: Path, archived: bytes, current: bytes, continues: bool
) -> None:
    write_files(tmp_path, {"archived": archived, "current": current})
    assert is_continuation(tmp_path / "current", tmp_path / "archived") is continues


def test_archive_keeps_its_numbering_across_resets_of_the_binlog(servers: Any) -> None:
    backup, seed = start_backup(servers), servers.layout.seed
    generations = []
    for files in (
        {"binlog.000001": "a", "binlog.000002": "bb"},
        {"binlog.000001": "ccc"},
        {"binlog.000001": "dddd"},
    ):
        for file in seed.glob("binlog.*"):
            file.unlink()
        write_files(seed, files)
        backup.archive_commits("one")
        backup.archive_commits("one")
        generations.append(current_generation(servers))
    assert generations == [
        BinlogGeneration(),
        BinlogGeneration(1, 2, ("binlog.000002", 2)),
        BinlogGeneration(2, 3, ("binlog.000001", 3)),
    ]
    assert [file.read_text() for file in backup.archive.binlog_files()] == ["a", "bb", "ccc", "dddd"]
    assert read_binlog_end(backup.archive.folder) == ("binlog.000004", 4)
    assert servers.layout.volume / "log.json" in servers.runtime.flushed


def test_archive_skips_pruned_files_and_refreshes_copies(servers: Any) -> None:
    backup = start_backup(servers, "binlog.000002")
    write_files(backup.archive.segment_dir, {"binlog.000002": "b"})
    write_files(servers.layout.seed, {"binlog.000001": "a", "binlog.000002": "bb", "binlog.000003": ""})
    backup.archive_commits(None)
    assert read_files(backup.archive.segment_dir) == {"binlog.000002": "bb", "binlog.000003": ""}
    assert read_binlog_end(backup.archive.folder) == ("binlog.000002", 2)
    assert backup.archive.manifest().latest > 100.0


def test_end_that_a_power_cut_left_empty_is_unknown(tmp_path: Path) -> None:
    assert read_binlog_end(tmp_path) is read_binlog_end(write_files(tmp_path, {"end.json": ""})) is None


@pytest.mark.parametrize(
    ("writer", "until", "files"),
    [
        ("one", None, {"base/table": "clone"}),
        ("one", float("inf"), {"base/table": "clone"}),
        (None, None, {"base/table": "now", "base/binlog.000001": "a"}),
        ("one", 100.0, {"base/origin": "template", "log/binlog.000001": "a"}),
    ],
)
def test_image_is_a_copy_of_the_volume_or_a_base_backup_with_its_binlog(
    servers: Any, tmp_path: Path, writer: str | None, until: float | None, files: dict[str, str]
) -> None:
    write_files(servers.layout.seed, {"binlog.000001": "a"})
    for _ in range(2):
        start_backup(servers).export_image(tmp_path / "image", writer, until)
    assert read_binlog_end(tmp_path / "image") == (("binlog.000001", 1) if until == 100.0 else None)
    (tmp_path / "image/end.json").unlink(missing_ok=True)
    assert read_files(tmp_path / "image") == files


@pytest.mark.parametrize(("hours", "purged_to"), [(None, "binlog.000003"), (2, "binlog.000002"), (4, None)])
def test_writer_purges_what_the_backup_has_pruned_unless_its_retention_keeps_it(
    servers: Any, hours: int | None, purged_to: str | None
) -> None:
    for number, age_hours in ((1, 3), (2, 1), (3, 0)):
        write_files(servers.layout.seed, {f"binlog.00000{number}": "a"})
        os.utime(servers.layout.seed / f"binlog.00000{number}", (0, time() - age_hours * 3600))
    servers.sessions.answers["retention hours"] = [(hours,)]
    assert start_backup(servers, "binlog.000003").reconcile(0.0) is True
    assert servers.sessions.matching("PURGE") == (
        [("one", "PURGE BINARY LOGS TO %s", purged_to)] if purged_to else []
    )


def test_backup_without_a_base_backup_clones_the_writer_once(servers: Any, tmp_path: Path) -> None:
    backup = MySqlBackup(
        servers, MySqlArchive(servers.runtime, write_files(tmp_path / "backup", {"log/binlog.000001": "a"}))
    )
    write_files(servers.layout.seed, {"binlog.000001": "a", "lower_case_table_names": "2"})
    for _ in range(2):
        backup.reconcile(0.0)
    (base,) = backup.archive.manifest().bases
    assert (base.first_log, base.end_log) == ("binlog.000001", "binlog.000001")
    assert read_files(Path(base.data)) == {"table": "clone", "lower_case_table_names": "2"}
    assert len(servers.sessions.matching("CLONE")) == 1


def test_backtracked_volume_continues_after_the_newest_archived_file(servers: Any, tmp_path: Path) -> None:
    backup = start_backup(servers)
    write_files(
        backup.archive.segment_dir, {"binlog.000001": "a", "binlog.000002": "b", "binlog.000003": "c"}
    )
    backup.add_backtracked_base(data := write_files(tmp_path / "backtracked", {"table": "earlier"}))
    base = backup.archive.manifest().bases[-1]
    assert (base.first_log, base.end_log) == ("binlog.000004", "")
    assert list_names(data) == list_names(Path(base.data)) == ["binlog.000003", "table"]

"""The backup of an RDS instance whose primary is down or has lost WAL, on scripted servers."""

import struct
from pathlib import Path
from typing import Any

import psycopg
import pytest

from aurora_lab.emulator.dataplane import rds_backup
from aurora_lab.emulator.dataplane.images import BackupError
from aurora_lab.emulator.dataplane.layout import WriterState
from aurora_lab.emulator.dataplane.rds_backup import RdsWalArchiver
from aurora_lab.emulator.dataplane.rds_plane import RdsInstancePlane
from aurora_lab.emulator.dataplane.types import (
    NotReachableError,
)
from aurora_lab.emulator.dataplane.wal_archive import BaseBackup
from support.fakes.dataplane import add_instance, fake_plane, list_names, read_files, segment, write_files

MB = 1 << 20


@pytest.fixture
def plane(tmp_path: Path) -> Any:
    """A primary that has written the first page of its third segment."""

    def pg_basebackup(_flag: str, target: str, *_: str) -> None:
        write_files(Path(target), {"backup_label": f"START WAL LOCATION: 0/0 (file {segment(3)})"})

    created = fake_plane(RdsInstancePlane, tmp_path)
    created.servers.sessions.expect("pg_logical_emit_message", "replication_slot", "synchronous_commit")
    add_instance(created.servers, "one")
    created.layout.set_writer_state(WriterState("one"))
    page = struct.pack("=8xQ", 3 * MB).ljust(8192, b"w")
    write_files(pg_wal(created), {segment(1): "first", segment(2): "second", segment(3): page + bytes(8192)})
    created.servers.sessions.answers["pg_walfile_name"] = [(segment(3), 3 * MB + 100)]
    created.servers.runtime.tools["pg_basebackup"] = pg_basebackup
    return created


@pytest.fixture
def archiver(plane: Any, tmp_path: Path) -> RdsWalArchiver:
    created = RdsWalArchiver(plane.servers.runtime, plane, tmp_path / "backup")
    created.archive.initialize(
        BaseBackup(str(plane.servers.template.ensure_data_dir()), segment(1), segment(1), 100.0)
    )
    return created


def pg_wal(plane: Any) -> Path:
    return plane.layout.data_dir("one") / "pg_wal"


def kill_primary(plane: Any) -> None:
    plane.servers.kill("one")
    plane.servers.sessions.answers = {"": NotReachableError()}


def test_standby_releases_the_wal_that_is_archived(plane: Any, archiver: RdsWalArchiver) -> None:
    add_instance(plane.servers, "two", standby=True)
    archiver.reconcile("one", 0.0, ["two"])
    assert archiver._slot_lsns == {"one": 3 * MB, "two": 3 * MB}


def test_dead_primarys_wal_is_read_from_its_files(plane: Any, archiver: RdsWalArchiver) -> None:
    kill_primary(plane)
    archiver.archive_and_flush("ONE")
    partial = segment(3, 1, ".partial")
    assert list_names(archiver.archive.segment_dir) == [segment(1), segment(2), partial]
    assert (archiver.archive.segment_dir / partial).read_bytes() == (pg_wal(plane) / segment(3)).read_bytes()
    manifest = archiver.archive.manifest()
    assert (manifest.end_lsn, manifest.limits, manifest.latest > 100) == (
        3 * MB,
        plane.layout.writer_limits().highest,
        True,
    )
    assert archiver.archive.segment_dir in plane.servers.runtime.flushed


def test_only_an_earlier_time_can_be_exported_during_a_failover(
    plane: Any, archiver: RdsWalArchiver, tmp_path: Path
) -> None:
    kill_primary(plane)
    plane.layout.set_writer_state(WriterState("one", "two"))
    for until in (None, 101.0):
        with pytest.raises(NotReachableError, match="one is not the primary"):
            archiver.export_image(tmp_path / "image", "ONE", until)
    archiver.export_image(tmp_path / "image", "ONE", 100.0)
    assert read_files(tmp_path / "image/base") == {"origin": "template"}


def test_gap_needs_a_running_primary_for_a_new_base_backup(plane: Any, archiver: RdsWalArchiver) -> None:
    (pg_wal(plane) / segment(1)).unlink()
    answers = plane.servers.sessions.answers
    kill_primary(plane)
    with pytest.raises(BackupError, match="has a gap in its WAL, and its source isn't running"):
        archiver.archive_commits("ONE")
    add_instance(plane.servers, "one")
    plane.servers.sessions.answers = answers | {
        "pg_logical_emit_message(true": psycopg.OperationalError("no answer")
    }
    with pytest.raises(NotReachableError, match=r"one did not confirm a commit \(no answer\)"):
        archiver.archive_commits("ONE")
    plane.servers.sessions.answers = answers
    archiver.archive_commits("ONE")
    (base,) = archiver.archive.manifest().bases
    assert (base.first_log, base.end_log, plane.layout.all_stale_files()) == (segment(3), segment(3), [])


def test_base_backup_of_a_large_volume_waits_for_the_end_of_a_bulk_load(
    archiver: RdsWalArchiver, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name, value in {
        "LARGE_VOLUME_BYTES": len("template"),
        "BULK_LOAD_BYTES": MB,
        "BASE_INTERVAL_BYTES": 1,
    }.items():
        monkeypatch.setattr(rds_backup, name, value)
    rounds = [(archiver.reconcile("ONE", 0.0), len(archiver.archive.manifest().bases)) for _ in range(2)]
    assert rounds == [(False, 1), (True, 2)]

"""Which kind of base backup a cluster takes, and from where, on scripted servers."""

from pathlib import Path
from typing import Any

import psycopg
import pytest

from aurora_lab.emulator.dataplane import connections, power_cut, wal_archiver
from aurora_lab.emulator.dataplane.images import BackupError
from aurora_lab.emulator.dataplane.layout import WriterState
from aurora_lab.emulator.dataplane.postgresql_plane import PostgreSqlPlane
from aurora_lab.emulator.dataplane.quorum_commit import NODE_NAMES, NoReadQuorumError
from aurora_lab.emulator.dataplane.types import (
    NotReachableError,
)
from aurora_lab.emulator.dataplane.wal_archive import BaseBackup
from aurora_lab.emulator.runtime import files, processes
from support.fakes.dataplane import add_instance, fake_plane, list_names, segment, write_files
from support.fakes.script import patch_everywhere, patch_imports

MB = 1 << 20


@pytest.fixture
def plane(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Any:
    """A cluster without a backup, whose tools report the second segment as the start of a replay."""

    def pg_basebackup(_flag: str, target: str, _option: str, source: str, *_: str) -> None:
        host = psycopg.conninfo.conninfo_to_dict(source)["host"]
        write_files(
            Path(target), {"backup_label": f"START WAL LOCATION: 0/0 (file {segment(2)})", "origin": host}
        )

    created = fake_plane(PostgreSqlPlane, tmp_path)
    created.servers.sessions.expect("CHECKPOINT")
    sessions = created.servers.sessions
    control = f"Latest checkpoint's REDO WAL file: {segment(2)}"
    created.servers.runtime.tools = {"pg_basebackup": pg_basebackup, "pg_controldata": lambda *_: control}
    sessions.answers |= {
        "pg_last_wal_replay_lsn": [(99 * MB,)],
        "state = 'streaming'": [(node, True, 1) for node in NODE_NAMES],
        "pg_switch_wal": [(segment(5), 5 * MB + 100)],
    }
    patch_everywhere(monkeypatch, connections, connect=lambda *_: sessions.open("replay"))
    patch_imports(monkeypatch, wal_archiver, files, supports_reflinks=lambda _: False)
    return created


def open_volume(plane: Any, base_segment: int = 1, durable_nodes: int = 4) -> None:
    """Add the writer `one` and a base backup. `durable_nodes` have segments 1 to 5, and three have the sixth."""
    add_instance(plane.servers, "one")
    plane.layout.set_writer_state(WriterState("one"))
    plane.nodes.records.begin_epoch(list(NODE_NAMES), None, None)
    for index, node in enumerate(NODE_NAMES[:durable_nodes]):
        write_files(
            plane.nodes.wal_dir(node),
            {segment(number): "wal" * 1000 for number in range(1, 7 if index < 3 else 6)},
        )
    archive = plane.backup.archive
    data = write_files(archive.new_base_path(), {"origin": "old", "pg_wal/keep": ""})
    archive.initialize(BaseBackup(str(data), segment(base_segment), segment(base_segment), 100.0))
    plane.backup.archive_commits("one")


def bases(plane: Any) -> list[tuple[str, int, int]]:
    """Return the origin, and the numbers of the first and the last segment, of each base backup."""
    assert plane.layout.all_stale_files() == []
    return [
        (Path(base.data, "origin").read_text(), int(base.first_log[8:], 16), int(base.end_log[8:], 16))
        for base in plane.backup.archive.manifest().bases
    ]


@pytest.mark.parametrize(
    ("limits", "expected"),
    [
        ({"BASE_INTERVAL_BYTES": 15_000}, [("old", 1, 1)]),
        ({"BASE_INTERVAL_BYTES": 14_999}, [("old", 1, 1), ("old", 2, 5)]),
        (
            {"BASE_INTERVAL_BYTES": 14_999, "LARGE_VOLUME_BYTES": 3, "MAX_ARCHIVE_BYTES": 15_000},
            [("old", 1, 1)],
        ),
        (
            {"BASE_INTERVAL_BYTES": 14_999, "LARGE_VOLUME_BYTES": 3, "MAX_ARCHIVE_BYTES": 14_999},
            [("old", 2, 5)],
        ),
        (
            {
                "BASE_INTERVAL_BYTES": 0,
                "LARGE_VOLUME_BYTES": 3,
                "MAX_ARCHIVE_BYTES": 0,
                "MAX_ROLL_FORWARD_BYTES": 2 * MB,
            },
            [("old", 2, 3)],
        ),
        ({"IDLE_BASE_BYTES": 14_999, "MIN_IDLE_SECONDS": -60}, [("old", 1, 1), ("old", 2, 5)]),
        ({"IDLE_BASE_BYTES": 15_000, "MIN_IDLE_SECONDS": -60}, [("old", 1, 1)]),
        (
            {"IDLE_BASE_REFLINK_BYTES": 14_999, "MIN_IDLE_SECONDS": -60, "supports_reflinks": lambda _: True},
            [("old", 1, 1), ("old", 2, 5)],
        ),
    ],
    ids=[
        "little WAL",
        "enough WAL",
        "large",
        "large and full",
        "in steps",
        "idle",
        "idle with little WAL",
        "reflinks",
    ],
)
def test_base_backup_ends_at_the_last_segment_that_a_write_quorum_has(
    plane: Any, monkeypatch: pytest.MonkeyPatch, limits: dict[str, Any], expected: list[tuple[str, int, int]]
) -> None:
    """The archive has 15,000 bytes of WAL after a much smaller base backup."""
    open_volume(plane)
    for name, value in limits.items():
        monkeypatch.setattr(wal_archiver, name, value)
    assert plane.backup.reconcile(0.0) is True
    assert bases(plane) == expected


def test_base_backup_without_a_write_quorum_fails_and_is_not_retried_at_once(
    plane: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    open_volume(plane, durable_nodes=3)
    monkeypatch.setattr(wal_archiver, "BASE_INTERVAL_BYTES", 0)
    monkeypatch.setattr(wal_archiver, "RETRY_SECONDS", 3600.0)
    with pytest.raises(BackupError, match="too few storage nodes"):
        plane.backup.reconcile(0.0)
    plane.backup.reconcile(0.0)
    assert bases(plane) == [("old", 1, 1)]


def test_failed_checkpoint_postpones_an_idle_base_backup(plane: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    open_volume(plane)
    monkeypatch.setattr(wal_archiver, "IDLE_BASE_BYTES", 0)
    monkeypatch.setattr(wal_archiver, "MIN_IDLE_SECONDS", -60)
    plane.servers.sessions.answers["CHECKPOINT"] = psycopg.OperationalError("no answer")
    with pytest.raises(NotReachableError, match=r"checkpoint on one failed \(no answer\)"):
        plane.backup.reconcile(0.0)
    assert plane.backup.reconcile(0.0) is False


@pytest.mark.parametrize(("has_reader", "source"), [(False, "one"), (True, "two")])
def test_gap_is_closed_from_a_reader_if_possible_and_not_while_a_restore_is_pending(
    plane: Any, has_reader: bool, source: str
) -> None:
    open_volume(plane, base_segment=0)
    add_instance(plane.servers, "two", standby=True, running=has_reader)
    assert plane.backup.archive.manifest().latest == 100.0
    plane.backup.archive.has_pending_restore = lambda: True
    assert (plane.backup.reconcile(0.0), bases(plane)) == (False, [("old", 0, 0)])
    plane.backup.archive.has_pending_restore = lambda: False
    assert (plane.backup.reconcile(0.0), bases(plane)) == (True, [(source, 2, 2)])


def test_volume_that_no_writer_has_opened_is_backed_up_from_its_seed(plane: Any) -> None:
    write_files(plane.layout.seed, {"origin": "seed"})
    assert (plane.backup.reconcile(0.0), bases(plane)) == (True, [("seed", 2, 2)])
    assert plane.backup.archive.manifest().limits == plane.layout.writer_limits().highest


def test_archiving_needs_a_read_quorum(plane: Any) -> None:
    open_volume(plane)
    plane.servers.sessions.answers["state = 'streaming'"] = [("a1", True, 1), ("a2", True, 1)]
    for node in NODE_NAMES[:3]:
        plane.nodes.records.set_fault(node, "kill")
    plane.backup.archive_commits(None)
    plane.nodes.records.set_fault("c2", "kill")
    for writer in ("one", None):
        with pytest.raises(NoReadQuorumError, match="2"):
            plane.backup.archive_commits(writer)


@pytest.mark.parametrize(("base_segment", "needs_rebuild"), [(1, True), (0, False)])
def test_reboot_sets_the_instances_data_aside_only_if_the_backup_can_replace_it(
    plane: Any, monkeypatch: pytest.MonkeyPatch, base_segment: int, needs_rebuild: bool
) -> None:
    open_volume(plane, base_segment)
    plane.servers.runtime.kill_background_tools = lambda _: None
    for boot, expected in (("first", False), ("second", needs_rebuild), ("second", needs_rebuild)):
        patch_everywhere(monkeypatch, processes, boot_id=lambda boot=boot: boot)
        assert power_cut.invalidate_after_reboot(plane.servers, plane.nodes, plane.backup) is expected
    assert (plane.has_volume(), power_cut.has_rebooted(plane.servers)) == (True, False)
    assert plane.layout.writer_state() == WriterState(None if needs_rebuild else "one")
    power_cut.remove_invalidated_data(plane.servers)
    assert list_names(plane.layout.instances) == (["one.d"] if needs_rebuild else ["one", "one.d"])

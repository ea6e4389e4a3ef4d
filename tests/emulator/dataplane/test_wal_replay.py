"""How a replay is configured, and how its failures are classified, on a fake runtime."""

import json
import os
from contextlib import nullcontext
from dataclasses import replace
from pathlib import Path
from typing import Any

import psycopg
import pytest

from aurora_lab.emulator.dataplane import connections, wal_replay
from aurora_lab.emulator.dataplane.images import BackupError
from aurora_lab.emulator.dataplane.wal_archive import BackupArchive, BaseBackup
from aurora_lab.emulator.runtime.base import ServerSpec, ServerStartError
from support.fakes.dataplane import (
    PASSWORD,
    TEMPLATE_PASSWORD,
    add_instance,
    fake_postgresql_servers,
    list_names,
    read_files,
    segment,
    write_files,
)
from support.fakes.script import patch_everywhere

MB = 1 << 20
TARGET_NOT_REACHED = "FATAL: recovery ended before configured recovery target was reached"


@pytest.fixture
def servers(tmp_path: Path) -> Any:
    return fake_postgresql_servers(tmp_path)


@pytest.fixture
def image(tmp_path: Path) -> Path:
    """An image whose WAL ends at 0/200100, in a partial segment."""
    manifest = {
        "first_log": segment(1),
        "end_log": segment(1),
        "limits": {"max_connections": 200},
        "end_lsn": 2 * MB + 256,
    }
    files = (
        "base/base/table",
        "base/postmaster.pid",
        "base/standby.signal",
        "base/pg_wal/keep",
        f"log/{segment(1)}",
        f"log/{segment(2)}.partial",
    )
    return write_files(tmp_path / "image", {**dict.fromkeys(files, ""), "image.json": json.dumps(manifest)})


def recover(servers: Any, *logs: str, end: str = "0/200100") -> list[ServerSpec]:
    """Make a start fail for each of `logs`, and the next one promote at `end`. Return the list of attempts."""
    attempts: list[ServerSpec] = []

    def start(spec: ServerSpec) -> None:
        attempts.append(spec)
        if len(attempts) <= len(logs):
            spec.log_file.write_text(logs[len(attempts) - 1])
            raise ServerStartError("it exited")
        write_files(spec.data, {"pg_wal/00000002.history": f"1\t{end}\treason\n"})

    servers.runtime.on_start = start
    return attempts


@pytest.mark.parametrize(
    ("until", "logs", "targets"),
    [
        (None, [], [None]),
        (86400.5, [], ["1970-01-02 00:00:00.500000+00:00"]),
        (0.0, [TARGET_NOT_REACHED], ["1970-01-01 00:00:00+00:00", ""]),
    ],
)
def test_restore_replays_to_its_target_or_to_the_end_if_nothing_was_committed_later(
    servers: Any, image: Path, until: float | None, logs: list[str], targets: list[str | None]
) -> None:
    attempts, data = recover(servers, *logs), servers.layout.seed
    assert wal_replay.restore_image(servers, image, data, until).is_running()
    assert [spec.settings.get("recovery_target_time") for spec in attempts] == targets
    assert {spec.settings["max_connections"] for spec in attempts} == {"200"}
    assert list_names(data) == ["base", "pg_wal", "postgresql.conf", "recovery.signal"]
    assert data / "base" in servers.runtime.flushed
    assert list_names(data / "pg_wal") == [segment(1), segment(2), "00000002.history", "keep"]
    assert "restore_command = 'exit 1'" in (data / "postgresql.conf").read_text()


@pytest.mark.parametrize("until", [None, 1.0])
@pytest.mark.parametrize(
    ("log", "error_type", "message"),
    [
        (
            "FATAL: WAL ends before end of online backup",
            BackupError,
            r"gap: WAL ends before end of online backup\.$",
        ),
        ("PANIC: could not find redo location 0/1", BackupError, r"gap: could not find redo location\.$"),
        ("FATAL: out of memory", ServerStartError, "it exited"),
    ],
)
def test_only_missing_wal_is_blamed_on_the_backup(
    servers: Any, image: Path, until: float | None, *, log: str, error_type: type[Exception], message: str
) -> None:
    recover(servers, log)
    with pytest.raises(error_type, match=message):
        wal_replay.restore_image(servers, image, servers.layout.seed, until)


def test_server_that_stops_short_of_the_images_end_is_killed(servers: Any, image: Path) -> None:
    recover(servers, end="0/100100")
    with pytest.raises(BackupError, match=rf"stops at 0/100100 \(segment {segment(1)}\), before 0/200100"):
        wal_replay.restore_image(servers, image, servers.layout.seed, None)
    assert not servers.runtime.started[0].is_running()


@pytest.mark.parametrize(
    ("last_segment", "history", "message"),
    [
        (segment(3, 2), "1\t0/300000\tx\n", "00000002.history is missing"),
        (segment(3), "1\t0/200100\tx\n", "stops at 0/200100 .* before 0/300000"),
        (segment(3), "1\t0/100100\tx\n2\t0/100200\tx\n", None),
    ],
    ids=["lost history", "lost segment", "abandoned timeline"],
)
def test_replay_must_reach_the_last_segment_unless_a_newer_timeline_abandoned_it(
    image: Path, tmp_path: Path, last_segment: str, history: str, message: str | None
) -> None:
    write_files(image / "log", {last_segment: ""})
    pg_wal = write_files(tmp_path / "pg_wal", {"00000009.history": history})
    with pytest.raises(BackupError, match=message) if message else nullcontext():
        wal_replay.require_complete_replay(image, pg_wal)


def test_folder_without_a_manifest_is_no_image(servers: Any, tmp_path: Path) -> None:
    with pytest.raises(BackupError, match="There is no volume image in"):
        wal_replay.restore_image(servers, tmp_path, servers.layout.seed, None)


@pytest.mark.parametrize(
    ("accepted", "refusal", "login"),
    [
        (PASSWORD, "password authentication failed", (PASSWORD, True)),
        (TEMPLATE_PASSWORD, "password authentication failed", (TEMPLATE_PASSWORD, False)),
        ("another", "password authentication failed", None),
        (TEMPLATE_PASSWORD, "the database system is starting up", None),
    ],
)
def test_templates_password_shows_that_a_volume_is_not_bootstrapped(
    servers: Any, monkeypatch: pytest.MonkeyPatch, accepted: str, refusal: str, login: object
) -> None:
    def connect(address: tuple[str, int], password: str) -> str:
        if (address, password) != (("127.0.0.1", 6001), accepted):
            raise psycopg.OperationalError(refusal)
        return password

    add_instance(servers, "one")
    patch_everywhere(monkeypatch, connections, connect=connect)
    assert wal_replay.try_connect_as_admin(servers, servers.find("one")) == login


@pytest.fixture
def replay_lsns(servers: Any, monkeypatch: pytest.MonkeyPatch) -> list[int]:
    """The LSNs that a replaying server will report. Its last checkpoint is in the second segment."""
    lsns = [2 * MB - 1, 2 * MB]
    servers.sessions.answers["pg_last_wal_replay_lsn"] = lambda _: [(lsns.pop(0),)]
    servers.runtime.tools["pg_controldata"] = lambda *_: f"Latest checkpoint's REDO WAL file: {segment(2)}"
    patch_everywhere(monkeypatch, connections, connect=lambda *_: servers.sessions.open("replay"))
    return lsns


def test_copy_is_rolled_forward_as_a_standby_and_keeps_no_wal(
    servers: Any, image: Path, replay_lsns: list[int]
) -> None:
    data = servers.layout.volume / "base"
    assert (wal_replay.roll_forward_copy(servers, image, data, 2 * MB), replay_lsns) == (segment(2), [])
    (server,) = servers.runtime.started
    assert (sorted(read_files(data)), server.is_running()) == (
        ["base/table", "pg_wal/keep", "postgresql.conf"],
        False,
    )


def test_base_backup_is_rolled_forward_in_place_without_changing_its_images(
    servers: Any, tmp_path: Path, replay_lsns: list[int]
) -> None:
    archive = BackupArchive(servers.runtime, tmp_path / "backup")
    data = write_files(
        archive.folder / "bases/only", {"table": "old", ".table.new-1": "", f"pg_wal/{segment(1)}": "stale"}
    )
    (tmp_path / "in an image").hardlink_to(data / "table")
    archive.initialize(BaseBackup(str(data), segment(1), segment(1), 100.0))
    archive.record_archived_until(300.0, {"max_connections": 200})
    write_files(
        archive.segment_dir, dict.fromkeys([segment(1), segment(2), segment(3), "00000002.history"], "wal")
    )
    replayed = []
    servers.runtime.on_start = lambda _: replayed.append(
        (read_files(data / "pg_wal"), (data / "table").write_text("new"))
    )
    wal_replay.roll_forward_in_place(servers, archive, data, [segment(2), segment(1)], 200.0)
    settings = servers.runtime.started[0].spec.settings
    assert [settings[name] for name in ("fsync", "ssl", "max_connections", "max_wal_senders")] == [
        "on",
        "off",
        "200",
        "40",
    ]
    assert (replayed[0][0], replay_lsns) == (
        dict.fromkeys([segment(1), segment(2), "00000002.history"], "wal"),
        [],
    )
    assert archive.manifest().bases == (BaseBackup(str(data), segment(2), segment(2), 200.0),)
    assert "about 1 GB" in archive.manifest().shrink_reason
    assert ((tmp_path / "in an image").read_text(), list_names(data)) == (
        "old",
        ["pg_wal", "postgresql.conf", "table"],
    )
    with pytest.raises(BackupError, match="was dropped while it was being rolled forward"):
        archive.update_base(tmp_path, at=250.0)


def test_restored_volumes_backup_has_only_the_wal_of_its_own_history(
    servers: Any, image: Path, tmp_path: Path
) -> None:
    for name in (
        segment(1),
        segment(2, 1, ".partial"),
        segment(2, 2),
        segment(3, 2),
        segment(4, 2, ".partial"),
        segment(4, 3),
    ):
        write_files(image / "log", {name: ""})
        os.truncate(image / "log" / name, MB)
    write_files(image / "log", dict.fromkeys(["00000002.history", "00000003.history", "notes"], ""))
    own = {segment(3, 2): "", segment(3, 4): "", segment(4, 4): "", segment(5, 4): ""}
    pg_wal = write_files(tmp_path / "pg_wal", {**own, "00000004.history": "1\t0/200100\tx\n2\t0/300000\tx\n"})
    archive = BackupArchive(servers.runtime, write_files(tmp_path / "backup", {"log/stale": ""}))
    archive.initialize_from_image(image, pg_wal, segment(4, 4), 100.0)
    assert list_names(archive.segment_dir) == [
        *(segment(1), segment(2, 1, ".partial"), "00000002.history", segment(2, 2), segment(3, 2)),
        *("00000004.history", segment(3, 4), segment(4, 4, ".partial")),
    ]
    manifest = archive.manifest()
    (base,) = manifest.bases
    assert (replace(base, data=""), manifest.latest) == (
        BaseBackup("", segment(1), segment(3, 2), 100.0),
        100.0,
    )
    assert (manifest.limits, read_files(Path(base.data))) == (
        {"max_connections": 200},
        read_files(image / "base"),
    )
    with pytest.raises(BackupError, match="does not reach back"):
        archive.export_image(tmp_path / "earlier", 99.0)

"""Which parts of a binlog a restore replays, and how a failed replay is reported, on hand-made files."""

import struct
from pathlib import Path
from typing import Any
from uuid import UUID

import pytest

from aurora_lab.emulator.dataplane.images import BackupError
from aurora_lab.emulator.dataplane.layout import BootstrapRecord
from aurora_lab.emulator.dataplane.mysql import replay
from aurora_lab.emulator.dataplane.mysql import sessions as mysql_sessions
from aurora_lab.emulator.dataplane.mysql.binlog import MAGIC, Transaction, read_transactions
from aurora_lab.emulator.dataplane.mysql.plane import MySqlPlane
from aurora_lab.emulator.dataplane.types import (
    ClusterError,
    MasterUser,
    RestoreSource,
)
from support.fakes.dataplane import fake_plane, write_files
from support.fakes.script import patch_imports

SERVER = UUID(int=7)


def event(kind: int, body: bytes) -> bytes:
    return struct.pack("<IBIIIH", 0, kind, 1, 19 + len(body) + 4, 0, 0) + body + b"CRC!"


def header(previous_gtids: int = 0) -> bytes:
    previous = (
        struct.pack("<Q16sQQQ", 1, SERVER.bytes, 1, 1, previous_gtids + 1) if previous_gtids else bytes(8)
    )
    return MAGIC + event(15, b"\1") + event(35, previous)


def transaction(
    number: int, statement: bytes = b"BEGIN", charset: int = 255, length_prefix: bytes = b"\xfc"
) -> bytes:
    """Return a transaction that was committed `number` seconds after the epoch."""
    status = b"\0flag" + b"\1sql_mode" + b"\6\3std" + b"\3auto" + b"\4" + struct.pack("<HHH", charset, 0, 0)
    query = event(2, struct.pack("<IIBHH", 0, 0, 4, 0, len(status)) + status + b"shop\0" + statement)
    width = {b"": 1, b"\xfc": 2, b"\xfd": 3, b"\xfe": 8}[length_prefix]
    gtid = (
        struct.pack("<x16sQ17x", SERVER.bytes, number)
        + (number * 10**6).to_bytes(7, "little")
        + length_prefix
    )
    return event(33, gtid + (len(event(33, gtid)) + width + len(query)).to_bytes(width, "little")) + query


@pytest.mark.parametrize("length_prefix", [b"", b"\xfc", b"\xfd", b"\xfe"])
@pytest.mark.parametrize(
    ("charset", "text"),
    [(8, b"DROP EVENT caf\xe9"), (255, "DROP EVENT café".encode()), (9999, "DROP EVENT café".encode())],
)
def test_statement_is_decoded_in_its_clients_character_set(
    tmp_path: Path, length_prefix: bytes, charset: int, text: bytes
) -> None:
    first = header() + transaction(1, text, charset, length_prefix)
    write_files(tmp_path, {"binlog": first + transaction(2, length_prefix=length_prefix)[:-1]})
    assert list(read_transactions(tmp_path / "binlog")) == [
        Transaction(len(header()), 1.0, (str(SERVER), 1), True, "shop", "DROP EVENT café"),
        Transaction(len(first), 2.0, (str(SERVER), 2), False),
    ]


@pytest.fixture
def image(tmp_path: Path) -> Path:
    """The binlog has a gap in its GTIDs, and is reset before the third file, whose last transaction is torn."""
    files = {
        "base/auto.cnf": "uuid",
        "base/table": "base",
        "log/binlog.000001": header() + transaction(1) + transaction(2, b"CREATE EVENT e DO SELECT 1"),
        "log/binlog.000002": header(2) + transaction(3, b"CREATE TABLE t (id INT)") + transaction(5),
        "log/binlog.000003": header() + transaction(6) + transaction(7)[:-1],
    }
    return write_files(tmp_path / "image", files)


@pytest.mark.parametrize(
    ("until", "gtids", "last_commits", "last_size"),
    [
        (0.5, [""], [0], len(header())),
        (3.0, ["S:1-2,S:1-3"], [3], len(header(2) + transaction(3, b"CREATE TABLE t (id INT)"))),
        (None, ["S:1-2,S:1-3,S:5-5", "S:6-6"], [5, 6], len(header() + transaction(6))),
    ],
)
def test_plan_has_a_batch_for_each_reset_and_ends_before_the_first_later_or_torn_commit(
    image: Path, until: float | None, gtids: list[str], last_commits: list[int], last_size: int
) -> None:
    batches = replay.plan_replay(image, until)
    assert [batch.expected_gtids().replace(str(SERVER), "S") for batch in batches] == gtids
    assert ([batch.last_commit_at for batch in batches], [*batches[-1].files.values()][-1]) == (
        last_commits,
        last_size,
    )
    assert [each.gtid[1] for batch in batches for each in batch.event_ddl] == ([] if until == 0.5 else [2])


@pytest.fixture
def plane(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Any:
    """A MySQL cluster without a volume, on which every replay succeeds."""
    created = fake_plane(MySqlPlane, tmp_path)
    created.servers.sessions.expect("information_schema.events", "REPLICA", "RESET", "time_zone")
    sessions = created.servers.sessions
    sessions.answers = {
        "@@lower_case_table_names": [(0,)],
        "GTID_SUBTRACT": [("",)],
        "SHOW REPLICA STATUS": [
            {"Last_SQL_Errno": 0, "Replica_SQL_Running_State": "Replica has read all relay log"}
        ],
    }
    patch_imports(monkeypatch, replay, mysql_sessions, connect=lambda *_, **__: sessions.open("replay"))
    return created


def test_restore_replays_each_batch_as_a_relay_log_with_events_and_strict_mode_off(
    plane: Any, image: Path
) -> None:
    master = MasterUser("admin", "secret")
    for _ in range(2):
        plane.restore_volume(RestoreSource(image), master, "shop")
    (server,) = plane.servers.runtime.started
    settings = server.spec.settings
    assert [settings[name] for name in ("event-scheduler", "innodb-strict-mode", "super-read-only")] == [
        "DISABLED",
        "OFF",
        "ON",
    ]
    assert (settings["init-file"], server.is_running()) == (f"{server.spec.data}.sql", False)
    assert [len(plane.servers.sessions.matching(text)) for text in ("START REPLICA", "RESET BINARY")] == [
        2,
        1,
    ]
    seed = plane.layout.seed
    assert (seed / "relay-replay.index").read_text() == "./relay-replay.000001\n"
    assert ((seed / "relay-replay.000001").read_bytes(), (seed / "auto.cnf").exists()) == (
        header() + transaction(6),
        False,
    )
    assert plane.layout.bootstrap_record() == BootstrapRecord(image, "", master, "shop")


@pytest.mark.parametrize(
    ("answers", "error_type", "message"),
    [
        ({"GTID_SUBTRACT": [("a:1,\nb:2",)]}, BackupError, "lacks the transactions a:1, b:2"),
        (
            {"SHOW REPLICA": [{"Last_SQL_Errno": 1062, "Last_SQL_Error": "Duplicate"}]},
            BackupError,
            "replayed: Duplicate",
        ),
        (
            {"SHOW REPLICA": [{"Last_SQL_Errno": 3, "Last_SQL_Error": "No space left on device"}]},
            ClusterError,
            "No space",
        ),
    ],
)
def test_failed_replay_is_the_backups_fault_unless_the_disk_is_full(
    plane: Any, image: Path, answers: dict[str, Any], error_type: type[Exception], message: str
) -> None:
    plane.servers.sessions.answers |= answers
    with pytest.raises(ClusterError, match=message) as raised:
        plane.restore_volume(RestoreSource(image), MasterUser("admin", "secret"))
    assert (type(raised.value), plane.has_volume(), plane.servers.runtime.started[0].is_running()) == (
        error_type,
        False,
        False,
    )

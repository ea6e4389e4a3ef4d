"""Opening and reading a server's log."""

import os
from pathlib import Path

import pytest

from aurora_lab.emulator.runtime import server_log
from aurora_lab.emulator.runtime.files import ServerUser


@pytest.mark.parametrize(
    ("size", "sizes"),
    [(16 << 20, {"db.log": (16 << 20) + 1}), ((16 << 20) + 1, {"db.log": 1, "db.log.1": (16 << 20) + 1})],
)
def test_log_is_rotated_above_16_mb(tmp_path: Path, size: int, sizes: dict[str, int]) -> None:
    (log := tmp_path / "db.log").touch()
    os.truncate(log, size)
    with server_log.open_server_log(log, ServerUser(0, 0, drop_privileges=False)) as file:
        file.write(b"x")
    assert {file.name: file.stat().st_size for file in tmp_path.iterdir()} == sizes


def test_missing_empty_and_undecodable_logs_can_be_read(tmp_path: Path) -> None:
    log = tmp_path / "db.log"
    assert (server_log.read_log_tail(log), server_log.read_log_from(log, 0)) == ("(no log)", "")
    log.write_bytes(b"\n")
    assert server_log.read_log_tail(log) == "(empty)"
    log.write_bytes(b"a" + b"b" * 4095 + b"\xff")
    assert (server_log.read_log_end(log), server_log.read_log_from(log, 4095)) == (
        "b" * 4095 + "\ufffd",
        "b\ufffd",
    )

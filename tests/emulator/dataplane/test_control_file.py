"""Reading and changing PostgreSQL's `pg_control`."""

import struct
from pathlib import Path

import pytest

from aurora_lab.emulator.dataplane.control_file import mark_as_stopped_in_recovery, read_final_xid
from aurora_lab.emulator.dataplane.table_statistics import install_statistics
from support.fakes.dataplane import write_files


def control_file(state: int, content_bytes: int = 288) -> bytes:
    content = struct.pack("=16sI44sI", b"system", state, b"checkpoint", 750).ljust(content_bytes, b"\1")
    remainder = 0xFFFFFFFF
    for bit in (byte >> shift & 1 for byte in content for shift in range(8)):
        remainder = remainder >> 1 ^ 0x82F63B78 * ((remainder ^ bit) & 1)
    return (content + struct.pack("=I", ~remainder & 0xFFFFFFFF)).ljust(8192, b"\0")


@pytest.mark.parametrize(("state", "xid"), [(1, 750), (2, None), (6, None)])
def test_final_transaction_id_is_known_only_after_a_clean_shutdown(
    tmp_path: Path, state: int, xid: int | None
) -> None:
    assert read_final_xid(tmp_path) is None
    assert read_final_xid(write_files(tmp_path, {"global/pg_control": control_file(state)})) == xid


@pytest.mark.parametrize("content_bytes", [288, 292])
def test_changed_state_gets_a_valid_checksum_wherever_the_version_has_it(content_bytes: int) -> None:
    assert mark_as_stopped_in_recovery(control_file(6, content_bytes)) == control_file(2, content_bytes)


def test_damaged_file_is_not_given_a_valid_checksum() -> None:
    assert mark_as_stopped_in_recovery(b"x" + control_file(6)[1:]) is None


@pytest.mark.parametrize(("state", "new_state", "statistics"), [(6, 2, b"new"), (1, 1, b"old")])
def test_statistics_are_installed_only_in_a_running_primarys_copy(
    tmp_path: Path, state: int, new_state: int, statistics: bytes
) -> None:
    write_files(tmp_path, {"global/pg_control": control_file(state), "pg_stat/pgstat.stat": b"old"})
    install_statistics(tmp_path, b"new")
    assert (tmp_path / "global/pg_control").read_bytes() == control_file(new_state)
    assert (tmp_path / "pg_stat/pgstat.stat").read_bytes() == statistics

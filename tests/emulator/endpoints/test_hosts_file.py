"""Tests that adding and removing the lab's block in a hosts file changes nothing else."""

import errno
import os
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from aurora_lab.emulator.endpoints.hosts_file import (
    BEGIN_MARKER,
    END_MARKER,
    MarkerError,
    format_entries,
    read_hosts,
    remove_lab_block,
    replace_lab_block,
    write_hosts,
)

LAB_ENTRIES = format_entries({"b.rds.amazonaws.com": "127.0.0.2", "a.rds.amazonaws.com": "127.0.0.3"})
OTHER_LINES = st.text(alphabet="a1. #\t\r\x0b\x85\u2028\udc80\n").map(lambda text: text and f"{text}\n")


@given(OTHER_LINES, OTHER_LINES)
def test_adding_and_removing_lab_block_preserves_other_lines(before: str, after: str) -> None:
    installed = replace_lab_block(before, LAB_ENTRIES)
    assert (
        installed
        == before
        + f"{BEGIN_MARKER}\n127.0.0.3 a.rds.amazonaws.com\n127.0.0.2 b.rds.amazonaws.com\n{END_MARKER}\n"
    )
    assert replace_lab_block(installed, LAB_ENTRIES) == installed
    assert remove_lab_block(installed + after) == before + after
    assert remove_lab_block(before) == before


def test_missing_final_newline_is_added_before_lab_block() -> None:
    assert (
        replace_lab_block("127.0.0.1 localhost", []) == f"127.0.0.1 localhost\n{BEGIN_MARKER}\n{END_MARKER}\n"
    )


@pytest.mark.parametrize(
    "text", [f"{BEGIN_MARKER}\nx\n", f"x\n{END_MARKER}\n", f"{BEGIN_MARKER}\n{BEGIN_MARKER}\n{END_MARKER}\n"]
)
def test_unmatched_marker_raises_marker_error(text: str) -> None:
    with pytest.raises(MarkerError, match="has no matching marker"):
        remove_lab_block(text)


def test_write_preserves_raw_bytes_file_mode_and_symlink(tmp_path: Path) -> None:
    real, link = tmp_path / "real", tmp_path / "hosts"
    real.write_bytes(b"127.0.0.1 localhost\r\n\xff\xfe latin\n")
    real.chmod(0o640)
    os.utime(real, (0, 0))
    link.symlink_to(real)
    write_hosts(link, replace_lab_block(read_hosts(link), LAB_ENTRIES))
    assert real.read_bytes().startswith(b"127.0.0.1 localhost\r\n\xff\xfe latin\n# aurora-lab begin\n")
    assert real.stat().st_mode & 0o777 == 0o640
    assert real.stat().st_mtime > 0
    assert link.is_symlink()
    assert sorted(path.name for path in tmp_path.iterdir()) == ["hosts", "real"]


def test_bind_mounted_file_is_overwritten_in_place(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A container's /etc/hosts is a bind mount, which can't be replaced by a rename."""

    def busy(_self: Path, _target: Path) -> Path:
        raise OSError(errno.EBUSY, "Device or resource busy")

    monkeypatch.setattr(Path, "replace", busy)
    file = tmp_path / "hosts"
    file.write_text("a longer text than the new one\n")
    write_hosts(file, "short\n")
    assert file.read_text() == "short\n"
    assert list(tmp_path.iterdir()) == [file]


def test_users_line_between_the_markers_is_kept():
    entry = "127.0.0.2 shop.cluster-abc.us-west-2.rds.amazonaws.com"
    assert remove_lab_block(f"{BEGIN_MARKER}\n10.0.0.7 nas\n{entry}\n{END_MARKER}\n") == "10.0.0.7 nas\n"

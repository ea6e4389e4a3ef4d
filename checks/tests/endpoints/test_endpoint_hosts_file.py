"""The hosts file: ours come and go, and nothing else changes."""

from __future__ import annotations

import errno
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

OURS = format_entries({"b.example": "127.0.0.2", "a.example": "127.0.0.3"})
others = st.text(alphabet="a1. #\t\r\x0b\x85\u2028\udc80\n").map(lambda text: text and f"{text}\n")


@given(others, others)
def test_every_other_line_stays(before: str, after: str) -> None:
    installed = replace_lab_block(before, OURS)
    assert installed == before + f"{BEGIN_MARKER}\n127.0.0.3 a.example\n127.0.0.2 b.example\n{END_MARKER}\n"
    assert replace_lab_block(installed, OURS) == installed
    assert remove_lab_block(installed + after) == before + after
    assert remove_lab_block(before) == before


def test_a_last_line_without_an_end_gets_one() -> None:
    assert (
        replace_lab_block("127.0.0.1 localhost", []) == f"127.0.0.1 localhost\n{BEGIN_MARKER}\n{END_MARKER}\n"
    )


@pytest.mark.parametrize(
    "text", [f"{BEGIN_MARKER}\nx\n", f"x\n{END_MARKER}\n", f"{BEGIN_MARKER}\n{BEGIN_MARKER}\n{END_MARKER}\n"]
)
def test_half_a_pair_of_markers_changes_nothing(text: str) -> None:
    with pytest.raises(MarkerError, match="has no matching marker"):
        remove_lab_block(text)


def test_the_file_keeps_its_bytes_its_rights_and_its_place(tmp_path: Path) -> None:
    real, link = tmp_path / "real", tmp_path / "hosts"
    real.write_bytes(b"127.0.0.1 localhost\r\n\xff\xfe latin\n")
    real.chmod(0o640)
    link.symlink_to(real)
    write_hosts(link, replace_lab_block(read_hosts(link), OURS))
    assert real.read_bytes().startswith(b"127.0.0.1 localhost\r\n\xff\xfe latin\n# aurora-lab begin\n")
    assert real.stat().st_mode & 0o777 == 0o640
    assert link.is_symlink()
    assert sorted(path.name for path in tmp_path.iterdir()) == ["hosts", "real"]


def test_a_file_that_is_a_mount_is_written_to(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """As a container's /etc/hosts."""

    def busy(_self: Path, _target: Path) -> Path:
        raise OSError(errno.EBUSY, "Device or resource busy")

    monkeypatch.setattr(Path, "replace", busy)
    file = tmp_path / "hosts"
    file.write_text("a longer text than the new one\n")
    write_hosts(file, "short\n")
    assert file.read_text() == "short\n"
    assert list(tmp_path.iterdir()) == [file]

"""Tests how a full disk is recognized."""

import errno
import shutil
from types import SimpleNamespace

import pytest

from aurora_lab.common import disk
from support.fakes.script import patch_imports


@pytest.mark.parametrize(
    ("cause", "is_full"),
    [
        (OSError(errno.ENOSPC, "kein Platz"), True),
        (OSError(errno.EDQUOT, "kein Platz"), True),
        (ValueError("could not write: No space left on device"), True),
        (ValueError("Disk quota exceeded"), True),
        (ValueError("database or disk is full"), True),
        (OSError(errno.EIO, "Input/output error"), False),
    ],
)
@pytest.mark.parametrize("link", ["__cause__", "__context__"])
def test_full_disk_is_found_in_a_chain_of_errors_even_with_a_cycle(cause, is_full, link):
    error = RuntimeError()
    setattr(error, link, cause)
    setattr(cause, link, error)
    assert disk.is_disk_full_error(error) is is_full


@pytest.mark.parametrize(("free", "is_full"), [(2 * 2**20, False), (2 * 2**20 - 1, True)])
def test_disk_is_full_without_room_for_two_wal_segments(tmp_path, monkeypatch, free, is_full):
    assert disk.disk_full_message(tmp_path / "missing") == ""
    patch_imports(monkeypatch, disk, shutil, disk_usage={tmp_path: SimpleNamespace(free=free)}.get)
    assert (
        disk.disk_full_message(tmp_path).partition(". ")[0]
        == f"The disk that holds {tmp_path} is full" * is_full
    )

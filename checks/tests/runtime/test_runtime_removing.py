"""Removing a folder with large files."""

from __future__ import annotations

import os
import threading
from pathlib import Path

import pytest

from aurora_lab.runtime import files
from aurora_lab.runtime.files import ServerFiles, ServerUser
from waiting import eventually


def test_nobody_waits_for_the_blocks_of_a_large_file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (folder := tmp_path / "data" / "base").mkdir(parents=True)
    (folder / "small").touch()
    (large := folder / "large").write_bytes(bytes(100))
    state, close, freed_by = large.stat(), os.close, []

    def noting(descriptor: int) -> None:
        found = os.fstat(descriptor)
        if os.path.samestat(found, state):
            freed_by.append((threading.current_thread().name, found.st_nlink))
        close(descriptor)

    monkeypatch.setattr(files, "LARGE_FILE_BYTES", 100)
    monkeypatch.setattr(os, "close", noting)
    ServerFiles(ServerUser.current()).remove_tree(folder.parent)
    assert not folder.parent.exists()
    assert eventually(lambda: freed_by, "it is closed") == [("freeing files", 0)]

"""Tests copying and removing folders that contain large files."""

import os
import random
import sys
import threading
from pathlib import Path

import pytest

from aurora_lab.emulator.runtime import files
from aurora_lab.emulator.runtime.base import ToolError
from aurora_lab.emulator.runtime.files import ServerFiles, ServerUser
from support.fakes.script import patch_everywhere
from support.waiting import eventually


def test_remove_tree_frees_large_file_in_background_thread(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (folder := tmp_path / "data" / "base").mkdir(parents=True)
    (folder / "small").touch()
    (large := folder / "large").write_bytes(bytes(100))
    large_stat, close, freed_by = large.stat(), os.close, []

    def recording_close(descriptor: int) -> None:
        file_stat = os.fstat(descriptor)
        if os.path.samestat(file_stat, large_stat):
            freed_by.append((threading.current_thread().name, file_stat.st_nlink))
        close(descriptor)

    monkeypatch.setattr(files, "LARGE_FILE_BYTES", 100)
    patch_everywhere(monkeypatch, os, close=recording_close)
    ServerFiles(ServerUser.current()).remove_tree(folder.parent)
    assert not folder.parent.exists()
    assert eventually(lambda: freed_by, "the large file is closed") == [("freeing files", 0)]


@pytest.fixture
def volume(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A folder with a file that is 10.5 copy chunks long, on a file system without reflinks."""
    if sys.platform != "linux":
        pytest.skip("large files are copied in chunks only on Linux")
    monkeypatch.setattr(files, "LARGE_FILE_BYTES", 400)
    monkeypatch.setattr(files, "COPY_CHUNK_BYTES", 100)
    monkeypatch.setattr(files, "supports_reflinks", lambda _: False)
    (folder := tmp_path / "volume" / "base").mkdir(parents=True)
    (folder / "small").write_text("17")
    (folder / "link").symlink_to("large")
    (folder / "large").write_bytes(random.Random(1).randbytes(1050))
    (folder / "large").chmod(0o640)
    for path in (folder.parent, folder, folder / "large"):
        ServerUser.current().chown(path)
    return folder.parent


def test_copy_tree_syncs_large_file_per_chunk_and_preserves_owner_and_mode(
    volume: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    sizes: list[int] = []
    patch_everywhere(monkeypatch, os, fdatasync=lambda opened: sizes.append(os.fstat(opened).st_size))
    ServerFiles(ServerUser.current()).copy_tree(volume, copy := volume.with_name("copy"))
    assert len(sizes) == 11
    assert all(size <= 100 * chunks for chunks, size in enumerate(sizes, 2))
    for path in (volume, *volume.rglob("*")):
        one, other = path.lstat(), (copied := copy / path.relative_to(volume)).lstat()
        assert (one.st_mode, one.st_uid, one.st_gid) == (other.st_mode, other.st_uid, other.st_gid)
        assert path.is_dir() or path.read_bytes() == copied.read_bytes()


def test_copy_tree_aborts_when_destination_is_removed(volume: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    runtime, copy, flushes = ServerFiles(ServerUser.current()), volume.with_name("copy"), []
    patch_everywhere(monkeypatch, os, fdatasync=lambda _: flushes.append(runtime.remove_tree(copy)))
    with pytest.raises(ToolError, match="was removed"):
        runtime.copy_tree(volume, copy)
    assert len(flushes) == 1
    assert not copy.exists()


def test_copy_tree_on_full_disk_raises_and_removes_partial_copy(
    volume: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def raise_enospc(_: int) -> None:
        raise OSError(28, "No space left on device")

    patch_everywhere(monkeypatch, os, fdatasync=raise_enospc)
    with pytest.raises(ToolError, match="free some space"):
        ServerFiles(ServerUser.current()).copy_tree(volume, copy := volume.with_name("copy"))
    assert not copy.exists()

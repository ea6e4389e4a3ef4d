"""Waiting for a new file."""

from __future__ import annotations

import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from aurora_lab.emulator.runtime import folder_watcher
from aurora_lab.emulator.runtime.folder_watcher import FolderWatcher


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has inotify")
def test_a_wait_ends_with_a_new_file_not_with_time(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(folder_watcher, "sleep", lambda _seconds: pytest.fail("it looks each second"))
    found = FolderWatcher()
    found.add_folder(tmp_path / "just removed")
    found.add_folder(tmp_path)
    found.wait()
    with ThreadPoolExecutor(1) as threads:
        waiting = threads.submit(found.wait)
        with pytest.raises(TimeoutError):
            waiting.result(0.05)
        (tmp_path / "wanted").touch()
        waiting.result(60)


def test_a_folder_that_cannot_be_listened_to_is_looked_at(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    slept: list[float] = []
    monkeypatch.setattr(folder_watcher, "sleep", slept.append)
    found = FolderWatcher()
    found.add_folder(tmp_path / ("too long" * 100))
    found.wait()
    assert slept == [folder_watcher.POLL_SECONDS]

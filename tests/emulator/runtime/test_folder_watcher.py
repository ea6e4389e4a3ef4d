"""Tests waiting for a new file, with inotify and with the polling fallback."""

import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from aurora_lab.emulator.runtime import folder_watcher
from aurora_lab.emulator.runtime.folder_watcher import FolderWatcher
from support.fakes.script import patch_imports


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has inotify")
def test_wait_blocks_without_polling_until_file_is_created(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    patch_imports(monkeypatch, folder_watcher, time, sleep=lambda _seconds: pytest.fail("the watcher polls"))
    watcher = FolderWatcher()
    watcher.add_folder(tmp_path / "just removed")
    watcher.add_folder(tmp_path)
    watcher.wait()
    with ThreadPoolExecutor(1) as threads:
        waiting = threads.submit(watcher.wait)
        with pytest.raises(TimeoutError):
            waiting.result(0.05)
        (tmp_path / "wanted").touch()
        waiting.result(60)


def test_unwatchable_folder_falls_back_to_polling(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    slept: list[float] = []
    patch_imports(monkeypatch, folder_watcher, time, sleep=slept.append)
    watcher = FolderWatcher()
    watcher.add_folder(tmp_path / ("too long" * 100))
    watcher.wait()
    assert slept == [folder_watcher.POLL_SECONDS]

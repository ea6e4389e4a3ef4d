"""Waiting for a new file."""

from __future__ import annotations

import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from aurora_lab.emulator.runtime import bell
from aurora_lab.emulator.runtime.bell import Bell


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has inotify")
def test_a_wait_ends_with_a_new_file_not_with_time(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(bell, "sleep", lambda _seconds: pytest.fail("it looks each second"))
    found = Bell()
    found.listen_to(tmp_path / "just removed")
    found.listen_to(tmp_path)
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
    monkeypatch.setattr(bell, "sleep", slept.append)
    found = Bell()
    found.listen_to(tmp_path / ("too long" * 100))
    found.wait()
    assert slept == [bell.LOOK_SECONDS]

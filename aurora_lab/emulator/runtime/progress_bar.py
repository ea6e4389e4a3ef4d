"""Shows the progress of downloads, which may run in another process (see `downloads.py`)."""

import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from time import time
from typing import TextIO

from aurora_lab.common.threads import background_loop
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.downloads import BAR_FILE, POLL_SECONDS
from aurora_lab.emulator.runtime.package_cache import packages_folder

BAR_EXPIRY_SECONDS = 10.0
"""The age at which a progress bar is taken to be that of a killed process."""


def download_progress() -> str:
    """Return the progress bar of one of the user's running downloads, or ""."""
    with suppress(OSError, RuntimeUnavailableError):
        return read_progress(packages_folder())
    return ""


def download_heartbeat() -> float:
    """Return a progress value for a wait that may depend on a download, which has its own stall timeout."""
    with suppress(OSError, RuntimeUnavailableError):
        return read_heartbeat(packages_folder())
    return 0.0


def read_progress(packages: Path, prefix: str = "") -> str:
    """Return the progress bar of a running download whose target's name starts with `prefix`, or ""."""
    for file, _ in _fresh_bars(packages, prefix):
        with suppress(OSError):  # it has just finished
            return file.read_text(encoding="utf-8")
    return ""


def read_heartbeat(packages: Path) -> float:
    """Return a value that changes for as long as any download runs, and is 0 otherwise."""
    return max((modified_at for _, modified_at in _fresh_bars(packages, "")), default=0.0)


def _fresh_bars(packages: Path, prefix: str) -> Iterator[tuple[Path, float]]:
    for file in sorted(packages.glob(f".{prefix}*.download/{BAR_FILE}")):
        with suppress(OSError):
            if time() - (modified_at := file.stat().st_mtime) < BAR_EXPIRY_SECONDS:
                yield file, modified_at


class ProgressLine:
    """The last line of a terminal or a cell, which each progress bar overwrites."""

    def __init__(self, stream: TextIO) -> None:
        self._stream = stream
        self._shown = ""

    def draw(self, bar: str) -> None:
        """Replace the line. With "", erase it."""
        if bar != self._shown:
            self._stream.write(f"\r{bar:<{len(self._shown)}}" + ("" if bar else "\r"))
            self._stream.flush()
            self._shown = bar


@contextmanager
def watch_progress(packages: Path, prefix: str, on_change: Callable[[str], None]) -> Iterator[None]:
    """Pass each new result of `read_progress` to `on_change` during the block, from another thread."""

    def poll(finished: threading.Event) -> None:
        previous = ""
        while not finished.wait(POLL_SECONDS):
            if (bar := read_progress(packages, prefix)) not in ("", previous):
                on_change(previous := bar)

    with background_loop(poll, "download progress"):
        yield


@contextmanager
def show_progress(packages: Path, prefix: str, stream: TextIO) -> Iterator[None]:
    """Keep a progress bar on the last line of a terminal or cell during the block, and then erase it."""
    line = ProgressLine(stream)
    try:
        with watch_progress(packages, prefix, line.draw):
            yield
    finally:
        line.draw("")

"""Ends work on files that nobody wants any more, such as the restore of a cluster that is being deleted.

A step may be killed at any moment, and only leaves rubbish behind. So it isn't asked to stop: the servers and tools
that it waits for are ended, and it fails.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import psutil

from aurora_lab.emulator.runtime import processes
from aurora_lab.emulator.runtime.base import Runtime

LOOK_SECONDS = 0.05


def end_work(runtime: Runtime, beginning: Path) -> None:
    """End the servers, and this process's tools, that work on a path that begins like this one.

    A tool in a container goes on to its end.
    """
    starts = (str(beginning), str(beginning.resolve()))
    for server in runtime.strays(beginning.parent, ()):
        if str(server.spec.data).startswith(starts):
            server.kill()
    for tool in psutil.Process().children(recursive=True):
        if any(word.startswith(starts) for word in processes.command_line(tool)):
            with suppress(psutil.Error):
                tool.kill()


@contextmanager
def ended_if(unwanted: Callable[[], bool], end: Callable[[], None]) -> Iterator[None]:
    """Call `end` while the block runs and is unwanted: again and again, since it may begin other work."""
    over = threading.Event()

    def watch() -> None:
        while not over.wait(LOOK_SECONDS):
            if unwanted():
                end()

    watcher = threading.Thread(target=watch, name="unwanted work", daemon=True)
    watcher.start()
    try:
        yield
    finally:
        over.set()
        watcher.join()

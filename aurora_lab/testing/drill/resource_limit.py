"""Ends a drill before its records fill the disk or the memory. A temporary region's files are often in memory, too."""

import os
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from itertools import chain
from pathlib import Path

import psutil

from aurora_lab.common.threads import start_daemon
from aurora_lab.testing.drill.outcome import DrillError

MAX_GIGABYTES = 2
POLL_SECONDS = 1.0
BLOCK_BYTES = 512


@contextmanager
def limit_resources(
    folders: Sequence[Path], kill_program: Callable[[], None]
) -> Iterator[Callable[[], None]]:
    """Kill the program once `folders` and this process have grown too much. The yielded function then raises."""
    limit = _measure_bytes(folders) + MAX_GIGABYTES * 10**9
    exceeded = threading.Event()
    finished = threading.Event()

    def watch() -> None:
        while not finished.wait(POLL_SECONDS):
            if _measure_bytes(folders) > limit:
                exceeded.set()
                kill_program()

    def check() -> None:
        if exceeded.is_set():
            raise DrillError(
                f"The drill and its cluster have grown past the limit of {MAX_GIGABYTES} GB of disk and memory. The "
                "drill records every row that the program writes, so use smaller batches or pause between them, or "
                "run fewer incidents with --only."
            )

    thread = start_daemon(watch, name="aurora-lab-drill-limit")
    try:
        yield check
    finally:
        finished.set()
        thread.join()


def _measure_bytes(folders: Sequence[Path]) -> int:
    blocks_by_inode = {}  # backups are hard links
    for parent, _, names in chain.from_iterable(map(os.walk, folders)):
        for name in names:
            with suppress(OSError):  # it has just been deleted
                status = os.lstat(f"{parent}/{name}")
                blocks_by_inode[status.st_ino] = status.st_blocks
    return BLOCK_BYTES * sum(blocks_by_inode.values()) + psutil.Process().memory_info().rss

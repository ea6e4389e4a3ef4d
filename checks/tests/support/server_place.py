"""Where servers of tests have their files."""

from __future__ import annotations

import os
import shutil
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest

from aurora_lab.emulator.runtime import processes
from support.running import ran

ENOUGH_MEMORY = 2 << 30


@contextmanager
def server_place() -> Iterator[Path]:
    """A folder with a short path that the servers' user can reach, on memory-backed disk where it fits.

    Afterwards it is gone, and so is every server that still runs on files in it.
    """
    memory = Path("/dev/shm")
    fits = memory.is_dir() and os.access(memory, os.W_OK) and shutil.disk_usage(memory).free > ENOUGH_MEMORY
    folder = Path(tempfile.mkdtemp(prefix="al-", dir=memory if fits else None)).resolve()
    folder.chmod(0o755)
    try:
        yield folder
    finally:
        for main, data in processes.find_postmasters(folder):
            processes.kill_server(main, data)
        shutil.rmtree(folder, ignore_errors=True)


@contextmanager
def small_disk(megabytes: float) -> Iterator[Path]:
    """A file system that a test can fill. Only root may mount one."""
    with server_place() as place:
        disk = place / "disk"
        disk.mkdir()
        options = f"size={int(megabytes * 1024)}k,mode=0755"
        done = ran(["mount", "-t", "tmpfs", "-o", options, "tmpfs", str(disk)], timeout=None)
        if done.returncode:
            pytest.skip(f"no small disk can be mounted here: {done.stderr.strip()}")
        try:
            yield disk
        finally:
            ran(["umount", "--lazy", str(disk)], check=True)


def fill(folder: Path) -> Path:
    """Leave no byte free on a disk: by a file, whose path this returns."""
    filler = folder / "filler"
    with suppress(OSError), filler.open("ab", buffering=0) as file:
        while True:
            file.write(bytes(4096))
    return filler

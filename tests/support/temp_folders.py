"""Temporary folders and small file systems for the servers that tests start."""

import os
import shutil
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest

from aurora_lab.emulator.runtime import processes
from support.commands import run_command

MIN_FREE_SHM_BYTES = 2 << 30


@contextmanager
def temporary_server_folder() -> Iterator[Path]:
    """Yield a folder with a short path that the servers' user can access, in memory if there is room.

    Afterwards, kill every server that still runs in the folder, and delete it.
    """
    shm = Path("/dev/shm")
    fits = shm.is_dir() and os.access(shm, os.W_OK) and shutil.disk_usage(shm).free > MIN_FREE_SHM_BYTES
    folder = Path(tempfile.mkdtemp(prefix="al-", dir=shm if fits else None)).resolve()
    folder.chmod(0o755)
    try:
        yield folder
    finally:
        for main, data in processes.find_postmasters(folder):
            processes.kill_server(main, data)
        shutil.rmtree(folder, ignore_errors=True)


@contextmanager
def mount_small_disk(megabytes: float) -> Iterator[Path]:
    """Mount a tmpfs that a test can fill. Only root can do that; for other users, skip the test."""
    with temporary_server_folder() as folder:
        disk = folder / "disk"
        disk.mkdir()
        options = f"size={int(megabytes * 1024)}k,mode=0755"
        result = run_command(["mount", "-t", "tmpfs", "-o", options, "tmpfs", str(disk)], timeout=None)
        if result.returncode:
            pytest.skip(f"can't mount a tmpfs here: {result.stderr.strip()}")
        try:
            yield disk
        finally:
            run_command(["umount", "--lazy", str(disk)], check=True)


def fill_disk(folder: Path) -> Path:
    """Write a file until the disk is full, and return its path."""
    filler = folder / "filler"
    with suppress(OSError), filler.open("ab", buffering=0) as file:
        while True:
            file.write(bytes(4096))
    return filler

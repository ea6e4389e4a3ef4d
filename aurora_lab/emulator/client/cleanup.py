"""Cleans up the processes and folders that a killed owner has left behind (see `runtime/ownership.py`)."""

import shutil
import tempfile
from contextlib import suppress
from pathlib import Path

import psutil

from aurora_lab.common.home import SHARED_MEMORY_DIR, Home
from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.orphans import kill_orphans, stop_orphans
from aurora_lab.emulator.endpoints import hosts_file
from aurora_lab.emulator.runtime import ownership, package_cache

# File names in the folder of a program that resolves endpoints by name. The first is the program's hosts file. The
# second is a backup of the system's hosts file, if it was overwritten.
HOSTS_FILE_NAME = "hosts"
HOSTS_BACKUP_NAME = "before"


def clean_up_orphans() -> None:
    """Stop the programs and regions whose owners have died, and remove their folders."""
    packages = {folder / "packages" for folder in (package_cache.cache_folder(), package_cache.SHARED_CACHE)}
    folders = {Path(tempfile.gettempdir()), Path("/tmp"), SHARED_MEMORY_DIR, *packages}
    visited: set[Path] = set()
    # Repeat, because a process that was just stopped may itself have been an owner.
    while orphans := set(ownership.find_orphaned_paths(folders)) - visited:
        visited |= orphans
        for path in orphans:
            ownership.terminate_owned_processes(path)
        for path in orphans:
            _remove_orphan(path)


def destroy_temporary_region(home: Home) -> None:
    """Stop a temporary region, or the servers that it left if it crashed, and remove their data.

    Raise RegionError.
    """
    info = home.info()
    if not client.stop_region(home) and info is not None:
        stop_orphans(home, (info.runtime,))
    kill_orphans(home.data)
    shutil.rmtree(home.data, ignore_errors=True)


def _remove_orphan(path: Path) -> None:
    for folder in (path / "home", *path.glob("aurora-lab-*/home")):
        if folder.is_dir():
            home = Home(folder)
            with suppress(client.RegionError, OSError, psutil.Error):
                client.stop_region(home)
                stop_orphans(home)
            shutil.rmtree(home.data, ignore_errors=True)
    with suppress(OSError, psutil.Error):
        kill_orphans(path)
    with suppress(OSError):
        # Restore the machine's hosts file only if it still matches the one that the program installed.
        if (path / HOSTS_BACKUP_NAME).exists() and hosts_file.read_hosts(
            hosts_file.HOSTS_PATH
        ) == hosts_file.read_hosts(path / HOSTS_FILE_NAME):
            hosts_file.write_hosts(hosts_file.HOSTS_PATH, hosts_file.read_hosts(path / HOSTS_BACKUP_NAME))
    if path.is_dir():
        shutil.rmtree(path, ignore_errors=True)
    else:
        path.unlink(missing_ok=True)

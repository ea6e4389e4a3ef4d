"""Removes what is left of processes that were killed: see `runtime/ownership.py`."""

from __future__ import annotations

import shutil
import tempfile
from contextlib import suppress
from pathlib import Path

import psutil

from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.home import MEMORY, Home
from aurora_lab.emulator.controlplane.orphans import end_servers, kill_orphans
from aurora_lab.emulator.endpoints import hosts_file
from aurora_lab.emulator.runtime import ownership, package_cache

HOSTS, BEFORE = "hosts", "before"
"""In the folder of a program that finds endpoints by name: its hosts file, and what the machine's was if that had to
serve."""


def sweep() -> None:
    """End the programs and regions of dead owners, and remove their folders. What somebody living owns stays."""
    packages = {folder / "packages" for folder in (package_cache.cache_folder(), package_cache.SHARED_CACHE)}
    places = {Path(tempfile.gettempdir()), Path("/tmp"), MEMORY, *packages}
    tried: set[Path] = set()
    # Again, since what has been ended now may itself have owned something.
    while found := set(ownership.find_orphaned_paths(places)) - tried:
        tried |= found
        for path in found:
            ownership.terminate_owned_processes(path)
        for path in found:
            _remove(path)


def discard(home: Home) -> None:
    """End a temporary region, and the servers that it has left if it crashed. Remove their files.

    Raises RegionError.
    """
    info = home.info()
    if not client.stop(home) and info is not None:
        end_servers(home, (info.runtime,))
    kill_orphans(home.data)
    shutil.rmtree(home.data, ignore_errors=True)


def _remove(path: Path) -> None:
    for folder in (path / "home", *path.glob("aurora-lab-*/home")):
        if folder.is_dir():
            home = Home(folder)
            with suppress(client.RegionError, OSError, psutil.Error):
                client.stop(home)
                end_servers(home)
            shutil.rmtree(home.data, ignore_errors=True)
    with suppress(OSError, psutil.Error):
        kill_orphans(path)
    with suppress(OSError):
        # Whoever has changed it since then has taken it over.
        if (path / BEFORE).exists() and hosts_file.read(hosts_file.FILE) == hosts_file.read(path / HOSTS):
            hosts_file.write(hosts_file.FILE, hosts_file.read(path / BEFORE))
    if path.is_dir():
        shutil.rmtree(path, ignore_errors=True)
    else:
        path.unlink(missing_ok=True)

"""Locks a region's home, and detects when it is moved, deleted or recreated while the region runs.

A region without its home can't be found or stopped, and the old path may hold a newer region's files, so the region
exits. If the home still exists, missing files are restored.

The region also exits once aurora-lab or its environment is deleted, because it can no longer start anything.
Its resources resume once aurora-lab is reinstalled and the region is started again.
"""

import contextlib
import logging
import logging.handlers
import os
import time
from pathlib import Path

from filelock import FileLock, Timeout

from aurora_lab.common.home import Home, RegionInfo

log = logging.getLogger(__name__)


INSTALLED_FILE = Path(__file__)
REINSTALL_GRACE_SECONDS = 30.0
"""How long the installation may be missing. Installers remove the old one before they write the new one."""


class HomeLockedError(Exception):
    """Another process has locked this home."""


class HomeLock:
    """This process's lock on a home. The constructor raises HomeLockedError if another process holds it."""

    def __init__(self, home: Home) -> None:
        self._home = home
        self._folder_fd = os.open(home.folder, os.O_RDONLY)
        """Refers to the folder even after it is moved."""
        self._locks: list[FileLock] = []
        self._state_file_id: tuple[int, int] | None = None
        self._last_seen_installed = time.monotonic()
        self._lock_file_id = self._acquire()

    def refresh(self, info: RegionInfo) -> bool:
        """Restore a missing lock file or `region.json`. Return False if the home or the installation is gone."""
        if INSTALLED_FILE.exists():
            self._last_seen_installed = time.monotonic()
        elif time.monotonic() - self._last_seen_installed > REINSTALL_GRACE_SECONDS:
            log.warning("aurora-lab is no longer installed at %s", INSTALLED_FILE.parent.parent)
            return False
        state_file_id = _file_id(self._home.state)
        self._state_file_id = self._state_file_id or state_file_id
        if state_file_id is None or state_file_id != self._state_file_id:
            return False
        if _file_id(self._home.lock_file) != self._lock_file_id:
            try:
                self._lock_file_id = self._acquire()
            except HomeLockedError:
                return False
        if not self._home.info_file.exists():
            log.warning("%s was removed, writing it again", self._home.info_file)
            self._home.write_info(info)
        return True

    def release(self) -> None:
        """Remove this region's `region.json`, unless another region has replaced it, and unlock the home."""
        with contextlib.suppress(OSError):
            if _file_id(self._home.lock_file.name, self._folder_fd) == self._lock_file_id:
                os.unlink(self._home.info_file.name, dir_fd=self._folder_fd)
        os.close(self._folder_fd)
        for lock in self._locks:
            lock.release()

    def _acquire(self) -> tuple[int, int] | None:
        lock = FileLock(self._home.lock_file, timeout=0)
        try:
            lock.acquire()
        except Timeout as error:
            raise HomeLockedError from error
        self._locks.append(lock)
        return _file_id(self._home.lock_file)


def _file_id(file: Path | str, dir_fd: int | None = None) -> tuple[int, int] | None:
    """Return the file's device and inode, which survive a rename, or None if it doesn't exist."""
    with contextlib.suppress(OSError):
        stat = os.stat(file, dir_fd=dir_fd)
        return stat.st_dev, stat.st_ino
    return None

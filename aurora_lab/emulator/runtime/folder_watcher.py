"""Waits for new files in a set of folders, with inotify on Linux and by polling elsewhere.

watchfiles can't add a folder to a running watch, and would add a compiled dependency to the region's wheel.
"""

import ctypes
import errno
import os
import select
import sys
from pathlib import Path
from time import sleep

POLL_SECONDS = 1.0
MAX_WAIT_SECONDS = 600.0
_IN_CREATE = 0x100


class FolderWatcher:
    """Watches folders for new files. Only one thread may wait, but any thread may add folders."""

    def __init__(self) -> None:
        self._inotify_fd: int | None = None
        self._wakeup_fd = -1
        self._must_poll = sys.platform != "linux"

    def add_folder(self, folder: Path) -> None:
        """Watch `folder`, and wake the waiting thread, because the folder may already contain the awaited file.

        Callers must not run this method concurrently.
        """
        if self._must_poll:
            return
        libc = ctypes.CDLL(None, use_errno=True)
        if self._inotify_fd is None:
            self._wakeup_fd = os.eventfd(0)
            self._inotify_fd = libc.inotify_init1(os.O_CLOEXEC)
        if libc.inotify_add_watch(self._inotify_fd, os.fsencode(folder), _IN_CREATE) < 0:
            self._must_poll = ctypes.get_errno() != errno.ENOENT  # watches per user are limited
        os.eventfd_write(self._wakeup_fd, 1)

    def wait(self) -> None:
        """Block until a watched folder may have a new file, or has been removed."""
        if self._must_poll or self._inotify_fd is None:
            sleep(POLL_SECONDS)
            return
        poll = select.poll()
        for descriptor in (self._inotify_fd, self._wakeup_fd):
            poll.register(descriptor, select.POLLIN)
        for ready_fd, _ in poll.poll(MAX_WAIT_SECONDS * 1000):
            os.read(ready_fd, 1 << 16)

"""Waits for a new file in some folders without looking each second: by Linux's inotify, where that can be had."""

from __future__ import annotations

import ctypes
import errno
import os
import select
import sys
from pathlib import Path
from time import sleep

LOOK_SECONDS = 1.0
LONGEST_SECONDS = 600.0
_IN_CREATE = 0x100


class Bell:
    """One thread waits; any may add folders."""

    def __init__(self) -> None:
        self._events: int | None = None
        self._wake = -1
        self._deaf = sys.platform != "linux"

    def listen_to(self, folder: Path) -> None:
        """Also ends a wait, since the file may be there already. Not for several threads at once."""
        if self._deaf:
            return
        libc = ctypes.CDLL(None, use_errno=True)
        if self._events is None:
            self._wake, self._events = os.eventfd(0), libc.inotify_init1(os.O_CLOEXEC)
        if libc.inotify_add_watch(self._events, os.fsencode(folder), _IN_CREATE) < 0:
            self._deaf = ctypes.get_errno() != errno.ENOENT  # a user has only so many watches
        os.eventfd_write(self._wake, 1)

    def wait(self) -> None:
        """Return when a folder may have a new file, or has been removed."""
        if self._deaf or self._events is None:
            sleep(LOOK_SECONDS)
            return
        poll = select.poll()
        for each in (self._events, self._wake):
            poll.register(each, select.POLLIN)
        for rung, _ in poll.poll(LONGEST_SECONDS * 1000):
            os.read(rung, 1 << 16)

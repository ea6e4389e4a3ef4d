"""Reserves an unused uid for each submission, so that its kernel runs as a user of its own."""

import contextlib
import fcntl
import os
import pwd
import random
from pathlib import Path

DYNAMIC_UIDS = range(61184, 65520)
"""systemd takes its dynamic users from this range, too. It fits into a container's user namespace."""
LOCK_FOLDER = Path("/run/lock")


class UidLease:
    """An unused uid that is reserved for one submission by a lock file."""

    def __init__(self, uid: int, lock_fd: int) -> None:
        self.uid = uid
        self._lock_fd = lock_fd

    def release(self) -> None:
        """Make the uid available again. May be called twice."""
        lock_fd, self._lock_fd = self._lock_fd, -1
        if lock_fd >= 0:
            os.close(lock_fd)


def lease_unused_uid() -> UidLease:
    """Reserve a uid that has no passwd entry and no processes. Only root can switch to it."""
    LOCK_FOLDER.mkdir(parents=True, exist_ok=True)
    for uid in random.sample(DYNAMIC_UIDS, len(DYNAMIC_UIDS)):
        with contextlib.suppress(KeyError):
            pwd.getpwuid(uid)
            continue
        lock_fd = os.open(
            LOCK_FOLDER / f"aurora-lab-user-{uid}", os.O_CREAT | os.O_RDWR | os.O_CLOEXEC, 0o600
        )
        try:
            fcntl.flock(lock_fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError:
            os.close(lock_fd)
            continue
        if uid not in _uids_in_use():
            return UidLease(uid, lock_fd)
        os.close(lock_fd)
    raise RuntimeError("no unused uid is left for the sandbox")


def _uids_in_use() -> set[int]:
    """Return the uids of all running processes."""
    uids = set()
    for folder in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            uids.add(folder.stat().st_uid)
    return uids

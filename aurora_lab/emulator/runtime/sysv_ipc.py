"""Frees the System V semaphores and shared memory of PostgreSQL servers that were killed.

Every server has one small segment. On macOS it also has a semaphore for each possible connection. They last until the
next boot, and PostgreSQL reclaims them only when it starts on the same data directory again.

PostgreSQL counts their keys up from the inode number of its data directory, and the kernel knows which process created
them. An object is removed only if both match one of the lab's servers, and that server has exited. So each server's
process id and inode number are recorded outside the home, which may be deleted first.
"""

import ctypes
import os
import re
import stat
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

import psutil

LIBC = ctypes.PyDLL(None, use_errno=True)
"""PyDLL holds the GIL. No call blocks, and reacquiring the GIL could add 5 ms to each of thousands of calls."""
IPC_RMID = 0
IPC_STAT = 2
_IS_APPLE_LIBC = hasattr(LIBC, "sysctlbyname")
GETPID = 4 if _IS_APPLE_LIBC else 11
GETVAL = 5 if _IS_APPLE_LIBC else 12
_SHM_CPID_OFFSET = 36 if _IS_APPLE_LIBC else 80
"""The offset of the creator's process id in `struct shmid_ds`, on 64-bit systems."""
_SHMID_DS_MAX_BYTES = 256

PG_SEMA_MAGIC = 537
"""The value of the last semaphore in each of PostgreSQL's sets. Only the set's creator ever changes it."""
MAX_KEY_GAP = 1000
"""The longest run of taken keys that PostgreSQL is assumed to have skipped."""
RECORDS_PARENT = Path("/tmp")
"""Not $TMPDIR, which may be a temporary region's folder."""


class Creator(NamedTuple):
    """A server's main process, and the inode number of its data directory."""

    pid: int
    inode: int


def record_server(pid: int, data: Path) -> Creator | None:
    """Record a server for `free_exited_servers`. Return None if its data directory is gone."""
    try:
        creator = Creator(pid, data.stat().st_ino)
    except OSError:
        return None
    with suppress(OSError):  # a server must start, and be killed, even if /tmp is full or read-only
        _record_path(creator).touch()
    return creator


def free_exited_servers(also: Creator | None = None) -> None:
    """Free the objects of all recorded servers that have exited. `also` adds a server that may lack a record."""
    for creator in {*_read_records(), *([also] if also else [])}:
        if _has_exited(creator.pid):
            # The segment goes last, as when PostgreSQL exits.
            _remove_objects(creator, _remove_semaphore_set)
            _remove_objects(creator, _remove_segment)
            with suppress(OSError):
                _record_path(creator).unlink()


def _records_folder() -> Path:
    """Return this user's folder of records. Raises OSError, also if another user could write records into it."""
    folder = RECORDS_PARENT / f"aurora-lab-ipc-{os.geteuid()}"
    folder.mkdir(mode=0o700, exist_ok=True)
    info = folder.lstat()
    if info.st_uid != os.geteuid() or not stat.S_ISDIR(info.st_mode) or info.st_mode & 0o022:
        raise PermissionError(f"{folder} isn't private")
    return folder


def _namespaces() -> str:
    """Identify the PID and IPC namespaces, because containers that share /tmp can't judge each other's records."""
    try:
        return "_".join(str(Path("/proc/self/ns", kind).stat().st_ino) for kind in ("pid", "ipc"))
    except OSError:
        return "host"


def _record_path(creator: Creator) -> Path:
    return _records_folder() / f"{_namespaces()}-{creator.pid}-{creator.inode}"


def _read_records() -> list[Creator]:
    pattern = re.compile(rf"{_namespaces()}-(\d+)-(\d+)")
    try:
        matches = [pattern.fullmatch(path.name) for path in _records_folder().iterdir()]
    except OSError:
        return []
    return [Creator(int(match[1]), int(match[2])) for match in matches if match]


def _has_exited(pid: int) -> bool:
    """Whether no live process has this id. A reused id counts as live: it may be a new server on the same inode."""
    try:
        return psutil.Process(pid).status() == psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return True
    except psutil.AccessDenied:
        return False


def _remove_objects(creator: Creator, remove: Callable[[int, int], bool]) -> None:
    """Call `remove` with each key that the server may have used, and with its process id."""
    key = last_match = creator.inode
    while key <= last_match + MAX_KEY_GAP + 1:
        if remove(ctypes.c_int32(key).value, creator.pid):  # `key_t` has 32 bits
            last_match = key
        key += 1


def _remove_semaphore_set(key: int, pid: int) -> bool:
    semid = LIBC.semget(key, 0, 0)
    if semid < 0:
        return False
    last = 0  # the size of a set differs between versions of PostgreSQL
    while LIBC.semctl(semid, last + 1, GETVAL) >= 0:
        last += 1
    if LIBC.semctl(semid, last, GETVAL) != PG_SEMA_MAGIC or LIBC.semctl(semid, last, GETPID) != pid:
        return False
    LIBC.semctl(semid, 0, IPC_RMID)
    return True


def _remove_segment(key: int, pid: int) -> bool:
    shmid = LIBC.shmget(key, ctypes.c_size_t(0), 0)
    if shmid < 0:
        return False
    status = ctypes.create_string_buffer(_SHMID_DS_MAX_BYTES)
    if LIBC.shmctl(shmid, IPC_STAT, status) < 0:
        return False
    if ctypes.c_int.from_buffer(status, _SHM_CPID_OFFSET).value != pid:
        return False
    LIBC.shmctl(shmid, IPC_RMID, None)
    return True

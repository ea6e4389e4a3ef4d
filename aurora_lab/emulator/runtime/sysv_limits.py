"""Detects that the system has no System V semaphores or shared memory segments left for another server.

The kernel reports that as ENOSPC, "No space left on device", which reads like a full disk.
"""

import ctypes
import errno
import re
import sys
from contextlib import ExitStack
from pathlib import Path

from aurora_lab.emulator.runtime.errors import IpcLimitError
from aurora_lab.emulator.runtime.sysv_ipc import IPC_RMID, LIBC

IPC_PRIVATE = 0
IPC_CREAT = 0o1000
SETS_PER_SERVER = 117
"""What a db.r6g.large takes for its 1,802 connections."""
SEMAPHORES_PER_SET = 17
SEGMENT_BYTES = 56

_IS_MACOS = sys.platform == "darwin"
SEMAPHORES = f"semaphores (sysctl {'kern.sysv.semmns' if _IS_MACOS else 'kernel.sem'})"
SEGMENTS = f"shared memory segments (sysctl {'kern.sysv.shmmni' if _IS_MACOS else 'kernel.shmmni'})"
_FATAL_LINE = re.compile(r"(?:FATAL|PANIC):\s+(.*)")
_LIMIT_BY_POSTGRES_ERROR = {
    "could not create semaphores: No space left on device": SEMAPHORES,
    "could not create shared memory segment: No space left on device": SEGMENTS,
}


def raise_if_limit_reported(output: str) -> None:
    """Raise IpcLimitError if the last fatal error in PostgreSQL's output says that a limit was reached."""
    errors = _FATAL_LINE.findall(output)
    if errors and (limit := _LIMIT_BY_POSTGRES_ERROR.get(errors[-1].strip())):
        raise _limit_error(limit)


def require_room_for_server(postgres: Path) -> None:
    """Allocate and free what one more server of this program needs. Raises IpcLimitError."""
    with ExitStack() as stack:
        shmid = LIBC.shmget(IPC_PRIVATE, ctypes.c_size_t(SEGMENT_BYTES), IPC_CREAT | 0o600)
        if _was_created(shmid, SEGMENTS):
            stack.callback(LIBC.shmctl, shmid, IPC_RMID, None)
        # Builds for Linux normally use POSIX semaphores, which have no limit.
        for _ in range(SETS_PER_SERVER if _IS_MACOS or b"semget" in postgres.read_bytes() else 0):
            semid = LIBC.semget(IPC_PRIVATE, SEMAPHORES_PER_SET, IPC_CREAT | 0o600)
            if _was_created(semid, SEMAPHORES):
                stack.callback(LIBC.semctl, semid, 0, IPC_RMID)


def _was_created(result: int, limit: str) -> bool:
    if result < 0 and ctypes.get_errno() == errno.ENOSPC:
        raise _limit_error(limit)
    return result >= 0


def _limit_error(limit: str) -> IpcLimitError:
    return IpcLimitError(
        f"This computer has too few System V {limit} left for another PostgreSQL server. Delete clusters that you "
        "don't need, or stop other programs that use them. If `ipcs` still lists many after `aurora-lab stop`, "
        "restart the computer."
    )

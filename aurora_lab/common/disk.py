"""Detects a full disk, from free space or from the errors of tools, PostgreSQL and SQLite."""

import errno
import re
import shutil
from pathlib import Path

DISK_FULL_ERRNOS = frozenset({errno.ENOSPC, errno.EDQUOT})
MIN_FREE_BYTES = 2 << 20
"""The size of two WAL segments. With less free space, a server soon stops."""
_DISK_FULL_MESSAGE = re.compile(r"no space left on device|disk quota exceeded|disk is full", re.IGNORECASE)


def is_disk_full_error(error: BaseException | None) -> bool:
    """Whether an error, or one of its causes, reports a full disk."""
    seen: set[int] = set()
    while error is not None and id(error) not in seen:
        if getattr(error, "errno", None) in DISK_FULL_ERRNOS or _DISK_FULL_MESSAGE.search(str(error)):
            return True
        seen.add(id(error))
        error = error.__cause__ or error.__context__
    return False


def disk_full_message(folder: Path) -> str:
    """Return a message for users if the disk that holds `folder` is full, or else an empty string."""
    try:
        if shutil.disk_usage(folder).free >= MIN_FREE_BYTES:
            return ""
    except OSError:
        return ""
    return f"The disk that holds {folder} is full. Free some space, and the region continues automatically."

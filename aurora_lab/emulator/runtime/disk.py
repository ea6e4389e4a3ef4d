"""Recognizes a full disk in the errors of programs, PostgreSQL and SQLite."""

from __future__ import annotations

import errno
import re
import shutil
from pathlib import Path

FULL = frozenset({errno.ENOSPC, errno.EDQUOT})
LEAST_BYTES = 2 << 20
"""The size of two of a server's log files. With less, it soon stops."""
_SAID = re.compile(r"no space left on device|disk quota exceeded|disk is full", re.IGNORECASE)


def is_full(error: BaseException | None) -> bool:
    """Whether an error, or one of its causes, is about a full disk."""
    seen: set[int] = set()
    while error is not None and id(error) not in seen:
        if getattr(error, "errno", None) in FULL or _SAID.search(str(error)):
            return True
        seen.add(id(error))
        error = error.__cause__ or error.__context__
    return False


def complaint(folder: Path) -> str:
    """A message for users if the disk that holds `folder` is full; otherwise empty."""
    try:
        if shutil.disk_usage(folder).free >= LEAST_BYTES:
            return ""
    except OSError:
        return ""
    return f"The disk that holds {folder} is full. Free some space: then everything goes on by itself."

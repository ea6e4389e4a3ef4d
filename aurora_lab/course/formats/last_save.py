"""Reads a notebook that is open in Jupyter. Every kernel imports this module, so it imports very little.

Jupyter saves in place: it copies the file to `.~NAME`, empties it, writes it, and removes the copy. The lab saves after
each pass, which is just when the kernel begins the next cell in its queue. So a kernel often meets a partial file.
"""

import json
import os
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple


class Save(NamedTuple):
    content: bytes
    mtime_ns: int


def read_last_save(path: Path) -> Save:
    """Return the last complete save, or the file as it is if there is none. Raises OSError."""
    for candidate in (path, path.with_name(f".~{path.name}")):
        with suppress(FileNotFoundError, ValueError, RecursionError):
            save = _read(candidate)
            json.loads(save.content)
            return save
    return _read(path)  # The save has ended meanwhile, or the file is damaged.


def _read(path: Path) -> Save:
    with path.open("rb") as file:
        mtime_ns = os.fstat(file.fileno()).st_mtime_ns
        return Save(file.read(), mtime_ns)

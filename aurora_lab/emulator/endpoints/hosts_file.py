"""The region's endpoints in this machine's hosts file, between two marker lines.

Drivers other than libpq look up an endpoint's name themselves. No DNS server knows it, but the hosts file
can. Every line outside the markers stays as it is.
"""

from __future__ import annotations

import errno
import os
import shutil
import tempfile
from collections.abc import Iterable, Mapping
from contextlib import suppress
from pathlib import Path

FILE = Path("/etc/hosts")
BEGIN, END = "# aurora-lab begin", "# aurora-lab end"
READABLE = 0o644


class MarkerError(Exception):
    """The markers were changed, so it isn't clear which lines are the lab's."""


def lines(addresses: Mapping[str, str]) -> list[str]:
    return [f"{address} {name}" for name, address in sorted(addresses.items())]


def without(text: str) -> str:
    """A hosts file's text without the lab's lines and their markers. Raises MarkerError."""
    kept: list[str] = []
    inside = False
    # Not splitlines, because only a newline ends a line here, perhaps after a carriage return.
    for line in text.split("\n"):
        marker = line.rstrip("\r")
        if marker == (END if inside else BEGIN):
            inside = not inside
        elif marker in (BEGIN, END):
            raise MarkerError(f"the line {marker!r} is without its other one")
        elif not inside:
            kept.append(line)
    if inside:
        raise MarkerError(f"the line {BEGIN!r} is without its other one")
    return "\n".join(kept)


def with_lines(text: str, ours: Iterable[str]) -> str:
    """A hosts file's text with these lines in place of the lab's earlier ones. Raises MarkerError."""
    before = without(text)
    if before and not before.endswith("\n"):
        before += "\n"
    return before + "".join(f"{line}\n" for line in (BEGIN, *ours, END))


def read(file: Path) -> str:
    """The file's text, which keeps every byte for `write`. Raises OSError."""
    return file.read_bytes().decode("utf-8", "surrogateescape") if file.exists() else ""


def write(file: Path, text: str) -> None:
    """Replace the file's text. It always has either the old text or the new one. Raises OSError."""
    file, data = file.resolve(), text.encode("utf-8", "surrogateescape")
    handle, name = tempfile.mkstemp(dir=file.parent, prefix=f".{file.name}.")
    new = Path(name)
    try:
        with os.fdopen(handle, "wb") as opened:
            opened.write(data)
            opened.flush()
            os.fsync(opened.fileno())
        _make_alike(new, file)
        new.replace(file)
    except OSError as error:
        with suppress(OSError):
            new.unlink()
        if error.errno != errno.EBUSY:
            raise
        # In a container, the file is a mount, which can be written to but not replaced.
        file.write_bytes(data)


def _make_alike(new: Path, old: Path) -> None:
    """Give a file another one's owner and permissions."""
    if not old.exists():
        new.chmod(READABLE)
        return
    shutil.copystat(old, new)
    owner = old.stat()
    os.chown(new, owner.st_uid, owner.st_gid)

"""Maintains a block with the region's endpoints in this machine's hosts file.

Drivers other than libpq resolve endpoint names themselves, and these names aren't in DNS. The block is enclosed in
two marker lines. Every line outside them is left unchanged, and so is a line that a user has put between them.
"""

import errno
import os
import shutil
import tempfile
from collections.abc import Iterable, Mapping
from contextlib import suppress
from pathlib import Path

from aurora_lab.emulator.endpoints.names import is_aws_database_host

HOSTS_PATH = Path("/etc/hosts")
BEGIN_MARKER = "# aurora-lab begin"
END_MARKER = "# aurora-lab end"
DEFAULT_MODE = 0o644


class MarkerError(Exception):
    """The marker lines aren't paired, so it is unclear which lines belong to the lab."""


def format_entries(addresses: Mapping[str, str]) -> list[str]:
    return [f"{address} {name}" for name, address in sorted(addresses.items())]


def remove_lab_block(text: str) -> str:
    """Return a hosts file's text without the lab's lines and their markers. Raise MarkerError."""
    other_lines: list[str] = []
    inside = False
    # Don't use splitlines: in a hosts file, only LF or CRLF ends a line.
    for line in text.split("\n"):
        marker = line.rstrip("\r")
        if marker == (END_MARKER if inside else BEGIN_MARKER):
            inside = not inside
        elif marker in (BEGIN_MARKER, END_MARKER):
            raise MarkerError(f"the line {marker!r} has no matching marker")
        elif not inside or not _is_lab_entry(line):
            other_lines.append(line)
    if inside:
        raise MarkerError(f"the line {BEGIN_MARKER!r} has no matching marker")
    return "\n".join(other_lines)


def _is_lab_entry(line: str) -> bool:
    fields = line.split()
    return len(fields) == 2 and is_aws_database_host(fields[1])


def replace_lab_block(text: str, entries: Iterable[str]) -> str:
    """Return a hosts file's text with `entries` as the lab's block. Raise MarkerError."""
    other_text = remove_lab_block(text)
    if other_text and not other_text.endswith("\n"):
        other_text += "\n"
    return other_text + "".join(f"{line}\n" for line in (BEGIN_MARKER, *entries, END_MARKER))


def read_hosts(file: Path) -> str:
    """Return the file's text, decoded so that `write_hosts` restores every byte. Raise OSError."""
    return file.read_bytes().decode("utf-8", "surrogateescape") if file.exists() else ""


def write_hosts(file: Path, text: str) -> None:
    """Replace the file's text atomically. Raise OSError."""
    file = file.resolve()
    data = text.encode("utf-8", "surrogateescape")
    handle, name = tempfile.mkstemp(dir=file.parent, prefix=f".{file.name}.")
    temporary = Path(name)
    try:
        with os.fdopen(handle, "wb") as stream:
            stream.write(data)
            stream.flush()
            os.fsync(stream.fileno())
        _copy_owner_and_mode(temporary, file)
        temporary.replace(file)
    except OSError as error:
        with suppress(OSError):
            temporary.unlink()
        if error.errno != errno.EBUSY:
            raise
        # In a container, the file is a mount, which can be written to but not replaced.
        file.write_bytes(data)


def _copy_owner_and_mode(new: Path, old: Path) -> None:
    if not old.exists():
        new.chmod(DEFAULT_MODE)
        return
    shutil.copystat(old, new)
    new.touch()  # resolvers that cache the file reload it when its modification time changes
    owner = old.stat()
    os.chown(new, owner.st_uid, owner.st_gid)

"""en_US.UTF-8, the locale of Aurora's databases, for machines without it.

PostgreSQL sorts text by the C library's locales, and refuses a database whose locale is missing. Small
systems have only C, others only their own language's.

The source of `en_US.utf8.tar.xz` is `localedata/locales/en_US` of glibc 2.36 (https://www.gnu.org/software/libc/), in
which the Free Software Foundation claims no copyright. On Debian 12 (amd64), with the packages `locales` and
`libc-bin` 2.36-9+deb12u15, this command makes its files byte for byte:

    localedef --no-archive -i en_US -f UTF-8 ./en_US.utf8
"""

from __future__ import annotations

import ctypes
import mmap
import os
import secrets
import shutil
import struct
from functools import cache
from pathlib import Path

from aurora_lab.emulator.runtime.building import open_to_all, own_folder
from aurora_lab.emulator.runtime.later import tarfile

NAME = "en_US.UTF-8"
PACKED = Path(__file__).with_name("en_US.utf8.tar.xz")
ARCHIVE = Path("/usr/lib/locale/locale-archive")
"""The system's locales, unless it has a folder for each."""
LISTING = """#!/bin/sh
# What `locale -a` says, for initdb, with the locales that it leaves out.
ls "${LOCPATH:-/usr/lib/locale}"
test -x /usr/bin/locale && exec /usr/bin/locale -a
"""
_CATEGORIES = {
    **dict(enumerate(("LC_CTYPE", "LC_NUMERIC", "LC_TIME", "LC_COLLATE", "LC_MONETARY"))),
    5: "LC_MESSAGES/SYS_LC_MESSAGES",
    **dict(
        enumerate(
            ("LC_PAPER", "LC_NAME", "LC_ADDRESS", "LC_TELEPHONE", "LC_MEASUREMENT", "LC_IDENTIFICATION"), 7
        )
    ),
}
"""The file of each category, by its number in glibc; 6 is all of them."""
_COLLATE_AND_CTYPE = 1 << 3 | 1 << 0


@cache
def environment() -> dict[str, str]:
    """The environment variables with which a server has NAME; empty if the system has it. Raises OSError."""
    if _known(NAME):
        return {}
    changed = ARCHIVE.stat().st_mtime_ns if ARCHIVE.is_file() else 0
    folder = own_folder() / f"locales-{changed:x}"
    if not folder.is_dir():
        making = folder.with_name(f".{folder.name}.{secrets.token_hex(4)}")
        try:
            _make(making)
            making.rename(folder)
        except OSError:
            if not folder.is_dir():  # no other process has made it either
                raise
        finally:
            shutil.rmtree(making, ignore_errors=True)
    return {"LOCPATH": str(folder / "locales"), "PATH": str(folder / "bin")}


def _known(name: str) -> bool:
    """Whether the C library knows a locale."""
    library = ctypes.CDLL(None)
    library.newlocale.restype = ctypes.c_void_p
    library.freelocale.argtypes = [ctypes.c_void_p]
    found = library.newlocale(_COLLATE_AND_CTYPE, name.encode(), None)
    if found:
        library.freelocale(found)
    return bool(found)


def _make(folder: Path) -> None:
    data, programs = folder / "locales", folder / "bin"
    data.mkdir(parents=True)
    programs.mkdir()
    if ARCHIVE.is_file():
        take_out(ARCHIVE, data)
    unpack(data)
    (programs / "locale").write_text(LISTING, encoding="utf-8")
    (programs / "locale").chmod(0o755)
    open_to_all(folder)
    folder.parent.chmod(0o755)


def unpack(folder: Path) -> None:
    """Put NAME's files into a folder of locales."""
    with tarfile.open(PACKED) as packed:
        packed.extraction_filter = getattr(tarfile, "data_filter", None)  # unknown to Python 3.11.3
        packed.extractall(folder)


def take_out(archive: Path, folder: Path) -> None:
    """Give each locale in the system's archive a folder: with LOCPATH, the C library ignores the archive.

    Existing databases may use these locales. The archive is a hash table of names, with the place and size of
    each category.
    """
    written: dict[tuple[int, int], Path] = {}
    with archive.open("rb") as file, mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as data:
        _, _, table, _, size, *_ = struct.unpack_from("=14I", data)
        for _, name_at, record in struct.iter_unpack("=3I", data[table : table + 12 * size]):
            name = data[name_at : data.find(b"\0", name_at)].decode("ascii", "replace") if record else ""
            if not name.endswith(".utf8"):
                continue
            for number, category in _CATEGORIES.items():
                place = struct.unpack_from("=2I", data, record + 4 + 8 * number)
                target = folder / name / category
                target.parent.mkdir(parents=True, exist_ok=True)
                if place in written:  # most languages share most categories
                    os.link(written[place], target)
                else:
                    target.write_bytes(data[place[0] : sum(place)])
                    written[place] = target

"""Provides en_US.UTF-8, the locale of Aurora's databases, on machines that lack it.

PostgreSQL sorts text by the C library's locales, and refuses a database whose locale is missing. Small
systems have only the C locale, and others only that of their own language.

The source of `en_US.utf8.tar.xz` is `localedata/locales/en_US` of glibc 2.36 (https://www.gnu.org/software/libc/), in
which the Free Software Foundation claims no copyright. On Debian 12 (amd64), with the packages `locales` and
`libc-bin` 2.36-9+deb12u15, this command reproduces its files byte for byte:

    localedef --no-archive -i en_US -f UTF-8 ./en_US.utf8
"""

import ctypes
import mmap
import os
import secrets
import shutil
import struct
from functools import cache
from pathlib import Path
lazy import tarfile

from aurora_lab.emulator.runtime.package_cache import cache_folder, make_world_readable

LOCALE_NAME = "en_US.UTF-8"
BUNDLED_LOCALE = Path(__file__).with_name("en_US.utf8.tar.xz")
SYSTEM_ARCHIVE = Path("/usr/lib/locale/locale-archive")
"""The archive of the system's locales. Some systems have a folder for each locale instead."""
LOCALE_SCRIPT = """#!/bin/sh
# What `locale -a` says, for initdb, with the locales that it leaves out.
ls "${LOCPATH:-/usr/lib/locale}"
test -x /usr/bin/locale && exec /usr/bin/locale -a
"""
_CATEGORIES = {
    0: "LC_CTYPE",
    1: "LC_NUMERIC",
    2: "LC_TIME",
    3: "LC_COLLATE",
    4: "LC_MONETARY",
    5: "LC_MESSAGES/SYS_LC_MESSAGES",
    7: "LC_PAPER",
    8: "LC_NAME",
    9: "LC_ADDRESS",
    10: "LC_TELEPHONE",
    11: "LC_MEASUREMENT",
    12: "LC_IDENTIFICATION",
}
"""The file of each category, by its number in glibc. 6 is LC_ALL, which has no file."""
_COLLATE_AND_CTYPE_MASK = 1 << 3 | 1 << 0


@cache
def locale_environment() -> dict[str, str]:
    """Return the environment variables that make LOCALE_NAME available to a server. Raises OSError.

    The result is empty if the system already has that locale.
    """
    if _has_locale(LOCALE_NAME):
        return {}
    archive_mtime = SYSTEM_ARCHIVE.stat().st_mtime_ns if SYSTEM_ARCHIVE.is_file() else 0
    folder = cache_folder() / f"locales-{archive_mtime:x}"
    if not folder.is_dir():
        staging = folder.with_name(f".{folder.name}.{secrets.token_hex(4)}")
        try:
            _create_locale_folder(staging)
            staging.rename(folder)
        except OSError:
            if not folder.is_dir():  # otherwise another process created it first
                raise
        finally:
            shutil.rmtree(staging, ignore_errors=True)
    return {"LOCPATH": str(folder / "locales"), "PATH": str(folder / "bin")}


def _has_locale(name: str) -> bool:
    """Whether libc can load the locale."""
    libc = ctypes.CDLL(None)
    libc.newlocale.restype = ctypes.c_void_p
    libc.freelocale.argtypes = [ctypes.c_void_p]
    locale = libc.newlocale(_COLLATE_AND_CTYPE_MASK, name.encode(), None)
    if locale:
        libc.freelocale(locale)
    return bool(locale)


def _create_locale_folder(folder: Path) -> None:
    data = folder / "locales"
    programs = folder / "bin"
    data.mkdir(parents=True)
    programs.mkdir()
    if SYSTEM_ARCHIVE.is_file():
        extract_locale_archive(SYSTEM_ARCHIVE, data)
    unpack_bundled_locale(data)
    (programs / "locale").write_text(LOCALE_SCRIPT, encoding="utf-8")
    (programs / "locale").chmod(0o755)
    make_world_readable(folder)
    folder.parent.chmod(0o755)


def unpack_bundled_locale(folder: Path) -> None:
    with tarfile.open(BUNDLED_LOCALE) as tar:
        tar.extractall(folder)


def extract_locale_archive(archive: Path, folder: Path) -> None:
    """Extract each UTF-8 locale of the system's archive, because libc ignores the archive if LOCPATH is set.

    Existing databases may use these locales. The archive is a hash table of names, with the offset and size of each
    category.
    """
    written: dict[tuple[int, int], Path] = {}
    with archive.open("rb") as file, mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as data:
        _, _, table, _, size, *_ = struct.unpack_from("=14I", data)
        for _, name_offset, record in struct.iter_unpack("=3I", data[table : table + 12 * size]):
            name = (
                data[name_offset : data.find(b"\0", name_offset)].decode("ascii", "replace") if record else ""
            )
            if not name.endswith(".utf8"):
                continue
            for number, category in _CATEGORIES.items():
                extent = struct.unpack_from("=2I", data, record + 4 + 8 * number)
                target = folder / name / category
                target.parent.mkdir(parents=True, exist_ok=True)
                if extent in written:  # most languages share most categories
                    os.link(written[extent], target)
                else:
                    target.write_bytes(data[extent[0] : sum(extent)])
                    written[extent] = target

"""Measures a volume's size. A clone counts only the pages that differ from its source (FACTS 11.8, 11.9).

When a clone is created, a fingerprint of its 8 KB pages is stored. The clone then counts the pages that are changed
or new, which copy-on-write storage would have had to copy. PostgreSQL also changes pages when it first reads newly
committed rows (hint bits). Those count too, unless VACUUM (FREEZE) ran before.

A page of a table or an index begins with the LSN of its last change, so those pages aren't read for the
fingerprint. Other pages are compared by digest.

The space on this machine's disk is a different matter. If the file system can share blocks between files (reflinks:
Btrfs, XFS), a new clone is as cheap as on Aurora. Elsewhere its files are copied in full, because PostgreSQL
changes its files in place.
"""

import hashlib
import os
import re
import struct
from collections.abc import Iterator
from pathlib import Path

PAGE_BYTES = 8192
_DIGEST_BYTES = 8
_VOLUME_FOLDERS = ("base", "global", "pg_xact", "pg_multixact")
"""The folders of a data directory that belong to the volume. The rest belongs to the instance."""
_EXCLUDED_FILES = ("pg_internal.init", "pg_control", "pg_filenode.map", "PG_VERSION")
_RELATION_FILE = re.compile(r"(base/\d+|global)/\d+(\.\d+)?")
_PAGE_LSN = struct.Struct("=II")
_MtimeAndSize = tuple[int, int]


def fingerprint_volume(data: Path, lsn: int) -> dict[str, str]:
    """Return a fingerprint for each file of the volume.

    For a table or an index, it consists of `lsn` and the file's mtime and size. For any other file, it consists of
    the digests of its pages.
    """
    fingerprints = {}
    for name in _list_volume_files(data):
        if _RELATION_FILE.fullmatch(name):
            stat = (data / name).stat()
            fingerprints[name] = f"{lsn} {stat.st_mtime_ns} {stat.st_size}"
        else:
            fingerprints[name] = b"".join(_page_digests(data / name)).hex()
    return fingerprints


class PageCounter:
    """Counts the bytes of one volume, and reads only files that have changed. Not thread-safe."""

    def __init__(self, clone_fingerprint: dict[str, str] | None) -> None:
        """`clone_fingerprint` was taken when the volume was cloned. It is None if the volume shares no pages."""
        self._clone_fingerprint = clone_fingerprint or None
        self._cache: dict[str, tuple[_MtimeAndSize, int]] = {}

    @property
    def is_clone(self) -> bool:
        return self._clone_fingerprint is not None

    def unshared_bytes(self, data: Path) -> int:
        """Return the size of a data directory's unshared pages. Changes that are only in memory don't count."""
        total = 0
        root = str(data)
        for name in _list_volume_files(data):
            try:
                stat = os.stat(f"{root}/{name}")  # noqa: PTH116 - os.stat is faster than building a Path for each of 1,000 files
                if self._clone_fingerprint is None:
                    total += -(-stat.st_size // PAGE_BYTES) * PAGE_BYTES
                    continue
                stamp = (stat.st_mtime_ns, stat.st_size)
                cached = self._cache.get(name)
                if cached is None or cached[0] != stamp:
                    cached = self._cache[name] = (
                        stamp,
                        self._changed_bytes(self._clone_fingerprint.get(name, ""), data / name, stamp),
                    )
            except FileNotFoundError:  # dropped meanwhile
                continue
            total += cached[1]
        return total

    @staticmethod
    def _changed_bytes(original: str, file: Path, stamp: _MtimeAndSize) -> int:
        if " " in original:
            clone_lsn, mtime, size = map(int, original.split())
            if stamp == (mtime, size):
                return 0
            pages = enumerate(_read_pages(file))
            return PAGE_BYTES * sum(
                number * PAGE_BYTES >= size or _page_lsn(page) > clone_lsn for number, page in pages
            )
        packed_digests = bytes.fromhex(original)
        original_digests = [
            packed_digests[start : start + _DIGEST_BYTES]
            for start in range(0, len(packed_digests), _DIGEST_BYTES)
        ]
        changed_pages = 0
        for number, digest in enumerate(_page_digests(file)):
            changed_pages += number >= len(original_digests) or original_digests[number] != digest
        return changed_pages * PAGE_BYTES


def _list_volume_files(data: Path) -> Iterator[str]:
    for top in _VOLUME_FOLDERS:
        for folder, folders, names in os.walk(data / top):
            folders[:] = [child for child in folders if child != "pgsql_tmp"]
            relative_dir = os.path.relpath(folder, data)
            # Files of temporary tables begin with `t`.
            yield from [
                f"{relative_dir}/{name}" for name in names if name[0] != "t" and name not in _EXCLUDED_FILES
            ]


def _read_pages(file: Path) -> Iterator[bytes]:
    with file.open("rb") as stream:
        while page := stream.read(PAGE_BYTES):
            yield page


def _page_digests(file: Path) -> Iterator[bytes]:
    return (hashlib.blake2b(page, digest_size=_DIGEST_BYTES).digest() for page in _read_pages(file))


def _page_lsn(page: bytes) -> int:
    high, low = _PAGE_LSN.unpack_from(page.ljust(_PAGE_LSN.size, b"\0"))
    return int(high << 32 | low)

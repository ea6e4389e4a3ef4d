"""Stores copies of folders as content-addressed chunks.

A cluster's instances and storage nodes hold mostly the same bytes, and so do consecutive savepoints. Each chunk is
stored once, and a file is read again only if its inode, size or modification time has changed.
"""

import hashlib
import os
import re
import shutil
import stat
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import lru_cache
from operator import attrgetter
from pathlib import Path
from typing import NamedTuple

CHUNK_BYTES = 2 << 20
LARGE_BYTES = 1 << 17
RACY_NANOSECONDS = 50_000_000
"""A file that is newer than this may change again within the resolution of its modification time."""
INCOMPLETE = ".new-"
SKIPPED_NAME = re.compile(r"\.new-|\.pid|^mmap\.")
"""Incomplete folders, and the files of a running process. PostgreSQL deletes its shared memory's at each start."""
_file_version = attrgetter("st_dev", "st_ino", "st_size", "st_mtime_ns")


class DamagedChunkError(Exception):
    """A chunk is missing or has other content, as after a power cut. Chunks aren't flushed."""


class NoRoomError(Exception):
    """The next chunk would exceed a limit."""


class Entry(NamedTuple):
    """A file, folder or symbolic link."""

    mode: int
    uid: int
    gid: int
    modified_ns: int
    content: str
    """A file's chunk digests, separated by spaces, or a link's target."""


Manifest = Mapping[str, Entry]
"""Entries by their path below the store's root, so that the root can be moved. A folder comes before its content."""


class ChunkStore:
    def __init__(self, folder: Path, root: Path) -> None:
        self._folder = folder
        self._root = root
        self._prefix = f"{root}{os.sep}"
        folder.mkdir(mode=0o700, exist_ok=True)
        self._stored = {path.name: path.stat().st_size for path in folder.iterdir()}
        """The size of each chunk."""
        self._content_by_version: dict[tuple[int, ...], str] = {}
        self._intact: dict[str, tuple[int, ...]] = {}
        """The file version of each chunk that this process wrote. A power cut can't have damaged these chunks."""
        self.reserve: Callable[[int], None] = lambda _size: None
        """Called before a chunk is written. It may raise NoRoomError."""
        self.bytes_done = 0
        """Grows with each chunk that is read or written. Any thread may read it."""

    @property
    def size(self) -> int:
        return sum(self._stored.values())

    def capture(self, roots: Iterable[Path]) -> Manifest:
        """Copy the folders. Files that change meanwhile are inconsistent, so compare two captures. Raises OSError."""
        manifest = {}
        contents: dict[tuple[int, ...], str] = {}
        # `read` would allocate a whole chunk for each small file.
        buffer = memoryview(bytearray(CHUNK_BYTES))
        # The storage nodes have the same WAL, and recognizing a chunk is much cheaper than its digest.
        digest_large = lru_cache(maxsize=16)(_digest)
        settled_before = time.time_ns() - RACY_NANOSECONDS
        for path, status in _walk(roots):
            if SKIPPED_NAME.search(path.rpartition(os.sep)[2]):
                continue
            content = ""
            modified_ns = 0
            try:
                if stat.S_ISREG(status.st_mode):
                    version = _file_version(status)
                    modified_ns = status.st_mtime_ns
                    if status.st_size:
                        content = self._content_by_version.get(version) or self._store_file(
                            path, buffer, digest_large
                        )
                    if modified_ns < settled_before:
                        contents[version] = self._content_by_version[version] = content
                elif stat.S_ISLNK(status.st_mode):
                    content = str(Path(path).readlink())
                elif not stat.S_ISDIR(status.st_mode):
                    continue
            except FileNotFoundError:
                continue
            manifest[path.removeprefix(self._prefix)] = Entry(
                status.st_mode, status.st_uid, status.st_gid, modified_ns, content
            )
        self._content_by_version = contents
        return manifest

    def verify(self, manifest: Manifest) -> None:
        """Raise DamagedChunkError unless everything in the manifest can be restored."""
        for digest in _digests([manifest]):
            path = self._folder / digest
            version = _file_version(path.stat()) if path.is_file() else None
            if version and version == self._intact.get(digest):
                continue
            if not version or _digest(path.read_bytes()) != digest:
                path.unlink(missing_ok=True)
                self._stored.pop(digest, None)
                self._content_by_version = {}
                raise DamagedChunkError(digest)
            self.bytes_done += self._stored.get(digest, 0)

    def measure_growth(self, roots: Iterable[Path], manifest: Manifest) -> int:
        """Return how much more of the disk the files would take after `restore`."""
        unchanged, outdated = self._compare(roots, manifest)
        added = (
            entry for path, entry in manifest.items() if path not in unchanged and stat.S_ISREG(entry.mode)
        )
        freed = sum(status.st_blocks * 512 for _, status in outdated if status.st_nlink == 1)
        return sum(self._stored.get(digest, 0) for entry in added for digest in entry.content.split()) - freed

    def restore(self, roots: Iterable[Path], manifest: Manifest) -> None:
        """Replace the folders `roots` by the manifest's content. No process may be using them. Raises OSError."""
        unchanged, outdated = self._compare(roots, manifest)
        for path, status in outdated:
            if stat.S_ISDIR(status.st_mode):
                shutil.rmtree(path, ignore_errors=True)
            else:  # Never overwrite a file, because another resource may have a hard link to it.
                Path(path).unlink(missing_ok=True)
        for path, entry in manifest.items():
            if path not in unchanged:
                self._create(self._root / path, entry)

    def remove_unused(self, manifests: Iterable[Manifest]) -> None:
        unused = self._stored.keys() - _digests(manifests)
        for digest in unused:
            (self._folder / digest).unlink(missing_ok=True)
            del self._stored[digest]
        self._content_by_version = {
            version: content
            for version, content in self._content_by_version.items()
            if unused.isdisjoint(content.split())
        }

    def _compare(
        self, roots: Iterable[Path], manifest: Manifest
    ) -> tuple[set[str], list[tuple[str, os.stat_result]]]:
        """Return the paths that match the manifest, and the existing entries that don't."""
        unchanged = set()
        outdated = []
        for path, status in _walk(roots):
            entry = manifest.get(relative := path.removeprefix(self._prefix))
            content = self._content_by_version.get(_file_version(status))
            if (
                entry
                and entry.mode == status.st_mode
                and (content == entry.content or stat.S_ISDIR(entry.mode))
            ):
                unchanged.add(relative)
            else:
                outdated.append((path, status))
        return unchanged, outdated

    def _store_file(self, path: str, buffer: memoryview, digest_large: Callable[[bytes], str]) -> str:
        digests = []
        with open(path, "rb", buffering=0) as file:  # noqa: PTH123 - thousands of files, and Path is slow
            while size := file.readinto(buffer):
                chunk = buffer[:size].tobytes()
                digests.append(digest := digest_large(chunk) if size > LARGE_BYTES else _digest(chunk))
                if digest not in self._stored:
                    self.reserve(len(chunk))
                    # Register it first, so that an incomplete one is removed as unused.
                    self._stored[digest] = len(chunk)
                    (self._folder / digest).write_bytes(chunk)
                    self._intact[digest] = _file_version((self._folder / digest).stat())
                self.bytes_done += len(chunk)
        return " ".join(digests)

    def _create(self, path: Path, entry: Entry) -> None:
        if stat.S_ISLNK(entry.mode):
            path.symlink_to(entry.content)
            return
        if stat.S_ISDIR(entry.mode):
            path.mkdir(exist_ok=True)
        else:
            with path.open("xb") as file:
                for digest in entry.content.split():
                    self.bytes_done += file.write((self._folder / digest).read_bytes())
            os.utime(path, ns=(entry.modified_ns, entry.modified_ns))
            self._content_by_version[_file_version(path.stat())] = entry.content
        path.chmod(stat.S_IMODE(entry.mode))
        if os.geteuid() == 0:
            os.chown(path, entry.uid, entry.gid)


def measure(roots: Iterable[Path]) -> int:
    return sum(status.st_size for _, status in _walk(roots))


def _digest(chunk: bytes) -> str:
    return hashlib.sha256(chunk).hexdigest()


def _digests(manifests: Iterable[Manifest]) -> set[str]:
    contents = {
        item.content for manifest in manifests for item in manifest.values() if stat.S_ISREG(item.mode)
    }
    return {digest for content in contents for digest in content.split()}


def _walk(roots: Iterable[Path]) -> Iterator[tuple[str, os.stat_result]]:
    """Yield the roots and everything below them, except the content of incomplete folders."""
    pending = [str(root) for root in roots]
    while pending:
        path = pending.pop()
        try:
            status = os.lstat(path)
            yield path, status
            if stat.S_ISDIR(status.st_mode) and INCOMPLETE not in path.rpartition(os.sep)[2]:
                pending += [f"{path}{os.sep}{name}" for name in os.listdir(path)]  # noqa: PTH208
        except FileNotFoundError, NotADirectoryError:  # `suppress` would take a quarter of the walk's time.
            continue

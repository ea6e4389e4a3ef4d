"""Creates, writes, copies and removes server files, which belong to the server user."""

import contextlib
import fcntl
import os
import secrets
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import cache
from itertools import islice
from pathlib import Path
from typing import TypedDict

from aurora_lab.common.threads import start_daemon
from aurora_lab.emulator.runtime.base import ToolError

NOBODY = 65534
"""The user `nobody`, which every /etc/passwd has. PostgreSQL refuses to run as root."""

CP_MALLOC_SETTINGS = {"MALLOC_MMAP_MAX_": "0", "MALLOC_TRIM_THRESHOLD_": str(8 << 20)}
"""Makes glibc reuse cp's read buffer.

A data directory has a thousand small files, and cp takes a third longer if it allocates new memory for each.
"""
LARGE_FILE_BYTES = 256 << 20
COPY_CHUNK_BYTES = 64 << 20
"""How much of a large file is copied between flushes.

Chunks keep the disk queue short. All commits, and API requests that write, wait for that queue to drain, which takes a
second per GB.
"""
_MAX_OPEN_FILES = 64
_FICLONE = 0x40049409
"""Linux's ioctl for a reflink. `fcntl` lacks it if Python was built with an old kernel's headers."""


class PopenUserOptions(TypedDict, total=False):
    """The arguments of `subprocess.Popen` that switch the user."""

    user: int
    group: int
    extra_groups: list[int]


@cache
def _setpriv_prefix(uid: int, gid: int) -> tuple[str, ...]:
    """Return the command prefix that switches to another user, or nothing if setpriv doesn't work here.

    `subprocess` can switch users too, but it then forks this process while all threads wait. That takes 20 ms for a
    region, and setpriv (from util-linux) takes 4 ms.
    """
    program = shutil.which("setpriv") or "setpriv"
    prefix = (program, f"--reuid={uid}", f"--regid={gid}", "--clear-groups", "--")
    try:
        result = subprocess.run([*prefix, "true"], capture_output=True, timeout=10, check=False)
    except OSError, subprocess.TimeoutExpired:
        return ()
    return prefix if result.returncode == 0 else ()


@dataclass(frozen=True, slots=True)
class ServerUser:
    """The user that servers and tools run as. It is the current user, or `nobody` if that is root."""

    uid: int
    gid: int
    drop_privileges: bool
    """Whether this process is root, and must drop to this user."""

    @classmethod
    def current(cls) -> ServerUser:
        if os.geteuid() == 0:
            return cls(NOBODY, NOBODY, drop_privileges=True)
        return cls(os.geteuid(), os.getegid(), drop_privileges=False)

    @property
    def uid_and_gid(self) -> str:
        """The user in the form that container engines take."""
        return f"{self.uid}:{self.gid}"

    def wrap_command(self, command: list[str]) -> list[str]:
        """Return a command that runs as this user when `subprocess` also gets `popen_options`."""
        return [*_setpriv_prefix(self.uid, self.gid), *command] if self.drop_privileges else command

    @property
    def popen_options(self) -> PopenUserOptions:
        """The user and groups for `subprocess` to switch to. Empty if `wrap_command` does the switch."""
        if not self.drop_privileges or _setpriv_prefix(self.uid, self.gid):
            return {}
        return {"user": self.uid, "group": self.gid, "extra_groups": []}

    def chown(self, path: Path | int) -> None:
        """Make the server user the owner of a file or an open descriptor."""
        if self.drop_privileges:
            os.chown(path, self.uid, self.gid)


class ServerFiles:
    """The file operations of `base.Runtime`, shared by both runtimes."""

    def __init__(self, user: ServerUser) -> None:
        self.user = user

    def make_folder(self, folder: Path) -> None:
        """Create the folder and any missing parents.

        A new parent belongs to the server user only if the folder above it does. Otherwise it belongs to the current
        user, with mode 0755, so that no other user can put files next to root's.
        """
        missing = []
        parent = folder.parent
        while not parent.exists():
            missing.append(parent)
            parent = parent.parent
        for path in reversed(missing):
            server_owned = path.parent.stat().st_uid == self.user.uid
            with contextlib.suppress(FileExistsError):
                path.mkdir(mode=0o700 if server_owned else 0o755)
            path.chmod(0o700 if server_owned else 0o755)
            if server_owned:
                self.user.chown(path)
        folder.mkdir(mode=0o700, exist_ok=True)
        folder.chmod(0o700)
        self.user.chown(folder)

    def write(self, path: Path, text: str, *, flush: bool = False) -> None:
        temporary = path.with_name(f".{path.name}.{secrets.token_hex(4)}")
        flags = os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_NOFOLLOW
        try:
            with os.fdopen(os.open(temporary, flags, 0o600), "w", encoding="utf-8") as file:
                file.write(text)
                self.user.chown(file.fileno())
                if flush:
                    file.flush()
                    os.fsync(file.fileno())
            temporary.replace(path)
            if flush:
                _fsync(path.parent)
        except BaseException:
            temporary.unlink(missing_ok=True)
            raise

    def flush(self, folder: Path, *, recursive: bool = True) -> None:
        paths = [folder, *folder.rglob("*")] if recursive else [folder]
        # The file system batches concurrent fsyncs.
        with ThreadPoolExecutor(8) as threads:
            list(threads.map(_fsync, paths))

    def copy_tree(self, source: Path, target: Path) -> None:
        if target.exists():
            raise ToolError(f"{target} already exists; remove it before copying to it")
        try:
            if _needs_chunked_copy(source, target) or not self._copy_with_cp(source, target):
                shutil.copytree(source, target, symlinks=True, copy_function=_copy_with_owner)
                for folder, _, _ in os.walk(source):
                    _copy_owner(Path(folder), target / Path(folder).relative_to(source))
        except (OSError, ToolError) as error:
            self.remove_tree(target)
            raise ToolError(
                f"could not copy {source} to {target}: {add_disk_full_advice(str(error))}"
            ) from error

    def release_removed_folders(self) -> None:
        """Only containers keep something running for a folder."""

    def remove_tree(self, folder: Path) -> None:
        with _hold_large_files(folder):
            for is_last_attempt in (False, False, True):
                try:
                    shutil.rmtree(folder)
                    return
                except OSError:  # an exiting process has added or removed a file
                    if not folder.exists():
                        return
                    if is_last_attempt:
                        raise

    def _copy_with_cp(self, source: Path, target: Path) -> bool:
        """Copy with GNU cp, which is faster than Python and supports reflinks. Return False for any other cp."""
        if sys.platform != "linux":
            return False
        result = subprocess.run(
            ["cp", "-aT", "--reflink=auto", "--", str(source), str(target)],
            env={**os.environ, **CP_MALLOC_SETTINGS},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
        )
        if result.returncode == 0:
            return True
        if "unrecognized option" in result.stderr or "invalid option" in result.stderr:
            return False
        raise OSError(result.stderr.strip().splitlines()[-1] if result.stderr.strip() else "cp failed")


@contextlib.contextmanager
def _hold_large_files(folder: Path) -> Iterator[None]:
    """Keep the large files below a folder open while they are unlinked.

    Their disk space is then freed when they are closed, which happens in a background thread.
    """
    with contextlib.ExitStack() as stack:
        with contextlib.suppress(OSError):  # another process is removing them too
            for name, parent in islice(_find_large_files(folder), _MAX_OPEN_FILES):
                stack.enter_context(_open_descriptor(name, os.O_RDONLY | os.O_NONBLOCK, parent))
        yield


@contextlib.contextmanager
def _open_descriptor(path: Path | str, flags: int, parent: int | None = None) -> Iterator[int]:
    """Open a file. If it is unlinked during the block, close it in a background thread.

    Unlinking is fast, but the last close waits for the blocks to be freed, which takes half a second per GB.
    """
    descriptor = os.open(path, flags | os.O_NOFOLLOW, 0o600, dir_fd=parent)
    try:
        yield descriptor
    finally:
        if os.fstat(descriptor).st_nlink:
            os.close(descriptor)
        else:
            start_daemon(os.close, descriptor, name="freeing files")


def _find_large_files(folder: Path) -> Iterator[tuple[str, int]]:
    """Yield the name of each large file, and a descriptor of its folder."""
    for _, _, names, parent in os.fwalk(folder):
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                if os.lstat(name, dir_fd=parent).st_size >= LARGE_FILE_BYTES:
                    yield name, parent


def _needs_chunked_copy(source: Path, target: Path) -> bool:
    """Whether cp would leave enough unwritten data to fill the disk queue."""
    return source.is_dir() and any(_find_large_files(source)) and not supports_reflinks(target.parent)


def supports_reflinks(folder: Path) -> bool:
    """Whether the folder's file system has reflinks (Btrfs, XFS), which copy in almost no time and space."""
    if sys.platform != "linux":
        return False
    try:
        with tempfile.TemporaryFile(dir=folder) as source, tempfile.TemporaryFile(dir=folder) as target:
            fcntl.ioctl(target, _FICLONE, source.fileno())
    except OSError:
        return False
    return True


def _fsync(path: Path) -> None:
    """Fsync a file, or the entries of a folder."""
    if path.is_symlink():
        return
    with _open_descriptor(path, os.O_RDONLY) as descriptor:
        os.fsync(descriptor)


def add_disk_full_advice(message: str) -> str:
    """Return an error message, with advice appended if it reports a full disk."""
    if "No space left on device" in message or "Disk quota exceeded" in message:
        return f"{message}. The disk is full: free some space and try again"
    return message


def _copy_with_owner(source: str, target: str) -> None:
    if sys.platform == "linux" and os.lstat(source).st_size > COPY_CHUNK_BYTES:
        _copy_in_chunks(source, target)
        shutil.copystat(source, target)
    else:
        shutil.copy2(source, target, follow_symlinks=False)
    _copy_owner(Path(source), Path(target))


def _copy_in_chunks(source: str, target: str) -> None:
    """Flush each chunk while the next is copied. Raise ToolError as soon as the target is removed."""
    with (
        _open_descriptor(source, os.O_RDONLY) as source_fd,
        _open_descriptor(target, os.O_WRONLY | os.O_CREAT | os.O_EXCL) as target_fd,
        ThreadPoolExecutor(1) as flusher,
    ):
        copied_bytes = os.sendfile(target_fd, source_fd, None, COPY_CHUNK_BYTES)
        while copied_bytes:
            flushed = flusher.submit(os.fdatasync, target_fd)
            copied_bytes = os.sendfile(target_fd, source_fd, None, COPY_CHUNK_BYTES)
            flushed.result()
            if not os.fstat(target_fd).st_nlink:
                # Not an OSError, because copytree would catch that and continue with the next file.
                raise ToolError("the copy was removed before it was finished")


def _copy_owner(source: Path, target: Path) -> None:
    if os.geteuid() == 0:
        source_stat = source.lstat()
        os.chown(target, source_stat.st_uid, source_stat.st_gid, follow_symlinks=False)

"""Creates, writes, copies and removes server files, which belong to the servers' user."""

from __future__ import annotations

import contextlib
import fcntl
import os
import secrets
import shutil
import subprocess
import sys
import tempfile
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import cache
from itertools import islice
from pathlib import Path
from typing import TypedDict

from aurora_lab.emulator.runtime.base import ToolError

NOBODY = 65534
"""The user `nobody`, which every /etc/passwd has: PostgreSQL refuses to run as root."""

ONE_BUFFER = {"MALLOC_MMAP_MAX_": "0", "MALLOC_TRIM_THRESHOLD_": str(8 << 20)}
"""Makes glibc reuse the memory into which cp reads a file. A data directory has a thousand small files: with
new memory for each, cp takes a third longer."""
LARGE_FILE_BYTES = 256 << 20
PIECE_BYTES = 64 << 20
"""How much of a large file goes to the disk at once. Each commit of every cluster, and each request that changes
something, waits for all that is in the disk's queue: a second for 1 GB."""
_MOST_OPEN = 64
_FICLONE = 0x40049409
"""Linux's request for a reflink; Python names it from 3.12 on."""


class Identity(TypedDict, total=False):
    """Arguments of `subprocess.Popen`."""

    user: int
    group: int
    extra_groups: list[int]


@cache
def _changing_user(uid: int, gid: int) -> tuple[str, ...]:
    """The prefix of a command that runs as another user; empty if no program here can do that.

    `subprocess` can do it itself, but then copies this process first, while all its threads wait: 20 ms for a
    region, where setpriv (of util-linux) takes 4.
    """
    program = shutil.which("setpriv") or "setpriv"
    words = (program, f"--reuid={uid}", f"--regid={gid}", "--clear-groups", "--")
    try:
        done = subprocess.run([*words, "true"], capture_output=True, timeout=10, check=False)
    except (OSError, subprocess.TimeoutExpired):
        return ()
    return words if done.returncode == 0 else ()


@dataclass(frozen=True, slots=True)
class ServerUser:
    """The user that servers and tools run as: this process's own, or `nobody` if that is root."""

    uid: int
    gid: int
    drop: bool
    """Whether this process is root, and must drop to this user."""

    @classmethod
    def current(cls) -> ServerUser:
        if os.geteuid() == 0:
            return cls(NOBODY, NOBODY, drop=True)
        return cls(os.geteuid(), os.getegid(), drop=False)

    def command(self, words: list[str]) -> list[str]:
        """A command for `subprocess` that runs as this user, together with `identity`."""
        return [*_changing_user(self.uid, self.gid), *words] if self.drop else words

    @property
    def identity(self) -> Identity:
        """For `subprocess`: the user and groups to change to, unless the command does it itself."""
        if not self.drop or _changing_user(self.uid, self.gid):
            return {}
        return {"user": self.uid, "group": self.gid, "extra_groups": []}

    def own(self, path: Path | int) -> None:
        """Give a file (or an open descriptor) to the servers' user."""
        if self.drop:
            os.chown(path, self.uid, self.gid)


class ServerFiles:
    """The methods of `base.Runtime` for files, which both runtimes share."""

    def __init__(self, user: ServerUser) -> None:
        self.user = user

    def make_folder(self, folder: Path) -> None:
        """A missing parent also belongs to the servers' user if the folder above it does. Otherwise it stays
        this process's own, with mode 0755, so that no other user can put files beside those of root.
        """
        missing = []
        parent = folder.parent
        while not parent.exists():
            missing.append(parent)
            parent = parent.parent
        for path in reversed(missing):
            theirs = path.parent.stat().st_uid == self.user.uid
            with contextlib.suppress(FileExistsError):
                path.mkdir(mode=0o700 if theirs else 0o755)
            path.chmod(0o700 if theirs else 0o755)
            if theirs:
                self.user.own(path)
        folder.mkdir(mode=0o700, exist_ok=True)
        folder.chmod(0o700)
        self.user.own(folder)

    def write(self, path: Path, text: str, *, flush: bool = False) -> None:
        temporary = path.with_name(f".{path.name}.{secrets.token_hex(4)}")
        flags = os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_NOFOLLOW
        try:
            with os.fdopen(os.open(temporary, flags, 0o600), "w", encoding="utf-8") as file:
                file.write(text)
                self.user.own(file.fileno())
                if flush:
                    file.flush()
                    os.fsync(file.fileno())
            temporary.replace(path)
            if flush:
                _flush(path.parent)
        except BaseException:
            temporary.unlink(missing_ok=True)
            raise

    def flush(self, folder: Path, *, below: bool = True) -> None:
        paths = [folder, *folder.rglob("*")] if below else [folder]
        # The file system combines flushes that are requested at the same time.
        with ThreadPoolExecutor(8) as threads:
            list(threads.map(_flush, paths))

    def copy_tree(self, source: Path, target: Path) -> None:
        if target.exists():
            raise ToolError(f"{target} exists already; remove it before copying to it")
        try:
            if _goes_in_pieces(source, target) or not self._copy_by_tool(source, target):
                shutil.copytree(source, target, symlinks=True, copy_function=_copy_with_owner)
                for folder, _, _ in os.walk(source):
                    _copy_owner(Path(folder), target / Path(folder).relative_to(source))
        except (OSError, ToolError) as error:
            self.remove_tree(target)
            raise ToolError(f"could not copy {source} to {target}: {plain(str(error))}") from error

    def remove_tree(self, folder: Path) -> None:
        with _freed_later(folder):
            for last in (False, False, True):
                try:
                    shutil.rmtree(folder)
                    return
                except OSError:  # an ending process has added or removed a file
                    if not folder.exists():
                        return
                    if last:
                        raise

    def _copy_by_tool(self, source: Path, target: Path) -> bool:
        """Copy with GNU cp, which is faster than Python and supports reflinks; False for another cp."""
        if sys.platform != "linux":
            return False
        done = subprocess.run(
            ["cp", "-aT", "--reflink=auto", "--", str(source), str(target)],
            env={**os.environ, **ONE_BUFFER},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
        )
        if done.returncode == 0:
            return True
        if "unrecognized option" in done.stderr or "invalid option" in done.stderr:
            return False
        raise OSError(done.stderr.strip().splitlines()[-1] if done.stderr.strip() else "cp failed")


@contextlib.contextmanager
def _freed_later(folder: Path) -> Iterator[None]:
    """Keep the large files below a folder open while their names are removed."""
    with contextlib.ExitStack() as held:
        with contextlib.suppress(OSError):  # somebody else removes them, too
            for name, parent in islice(_large_files(folder), _MOST_OPEN):
                held.enter_context(_opened(name, os.O_RDONLY | os.O_NONBLOCK, parent))
        yield


@contextlib.contextmanager
def _opened(path: Path | str, flags: int, parent: int | None = None) -> Iterator[int]:
    """A descriptor, which another thread closes if the file has been removed meanwhile.

    Removing a name is quick. Whoever is the last to let go of a file waits for its blocks, half a second for 1 GB.
    """
    opened = os.open(path, flags | os.O_NOFOLLOW, 0o600, dir_fd=parent)
    try:
        yield opened
    finally:
        if os.fstat(opened).st_nlink:
            os.close(opened)
        else:
            threading.Thread(target=os.close, args=(opened,), name="freeing files", daemon=True).start()


def _large_files(folder: Path) -> Iterator[tuple[str, int]]:
    """The name of each, and a descriptor of its folder."""
    for _, _, names, parent in os.fwalk(folder):
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                if os.lstat(name, dir_fd=parent).st_size >= LARGE_FILE_BYTES:
                    yield name, parent


def _goes_in_pieces(source: Path, target: Path) -> bool:
    """Whether cp would leave so much to be written that the disk's queue fills up."""
    return source.is_dir() and any(_large_files(source)) and not shares_blocks(target.parent)


def shares_blocks(folder: Path) -> bool:
    """Whether copies in a folder are reflinks (Btrfs, XFS), which take next to no time and space."""
    if sys.platform != "linux":
        return False
    try:
        with tempfile.TemporaryFile(dir=folder) as one, tempfile.TemporaryFile(dir=folder) as other:
            fcntl.ioctl(other, _FICLONE, one.fileno())
    except OSError:
        return False
    return True


def _flush(path: Path) -> None:
    """Flush a file, or the names in a folder."""
    if path.is_symlink():
        return
    with _opened(path, os.O_RDONLY) as opened:
        os.fsync(opened)


def plain(message: str) -> str:
    """A system error, with advice if a learner can solve it."""
    if "No space left on device" in message or "Disk quota exceeded" in message:
        return f"{message}. The disk is full: free some space and try again"
    return message


def _copy_with_owner(source: str, target: str) -> None:
    if sys.platform == "linux" and os.lstat(source).st_size > PIECE_BYTES:
        _copy_in_pieces(source, target)
        shutil.copystat(source, target)
    else:
        shutil.copy2(source, target, follow_symlinks=False)
    _copy_owner(Path(source), Path(target))


def _copy_in_pieces(source: str, target: str) -> None:
    """Flush each piece while the next one is copied. Raises ToolError as soon as the target has been removed."""
    with (
        _opened(source, os.O_RDONLY) as whole,
        _opened(target, os.O_WRONLY | os.O_CREAT | os.O_EXCL) as copy,
        ThreadPoolExecutor(1) as disk,
    ):
        more = os.sendfile(copy, whole, None, PIECE_BYTES)
        while more:
            flushed = disk.submit(os.fdatasync, copy)
            more = os.sendfile(copy, whole, None, PIECE_BYTES)
            flushed.result()
            if not os.fstat(copy).st_nlink:
                # After an OSError, copytree would go on with the next file.
                raise ToolError("the copy was removed before it was finished")


def _copy_owner(source: Path, target: Path) -> None:
    if os.geteuid() == 0:
        state = source.lstat()
        os.chown(target, state.st_uid, state.st_gid, follow_symlinks=False)

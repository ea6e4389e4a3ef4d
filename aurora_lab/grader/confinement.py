"""What all levels of confinement share: jobs, limits, and the interfaces of sandboxes and running kernels."""

from __future__ import annotations

import contextlib
import fcntl
import os
import pwd
import random
import signal
import sys
import sysconfig
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Protocol

import aurora_lab
from aurora_lab.course.kernel_connection import find_psql_folder
from aurora_lab.grader import confine

MEBIBYTE = 1 << 20


class SandboxError(Exception):
    """The requested level isn't possible here; the message says why."""


@dataclass(frozen=True, slots=True)
class Limits:
    """What one submission may take."""

    memory: int = 2048 * MEBIBYTE
    """Bytes, of all its processes together."""
    processes: int = 100
    temporary: int = 256 * MEBIBYTE
    """Bytes of memory-backed files."""
    address_space: int = 6144 * MEBIBYTE
    """Bytes of one process: a kernel with its libraries reserves far more than it uses."""
    file: int = 256 * MEBIBYTE
    """Bytes of one file."""
    files: int = 10_000
    """Files and folders that it may keep."""
    stored: int = 512 * MEBIBYTE
    """Bytes in them all."""
    cpu_seconds: int = 600
    """Of one process."""

    def as_dict(self, count_users: bool) -> dict[str, Any]:
        """For `confine`. `count_users`: nobody else uses the kernel's user, so that its processes can be limited."""
        each = {"AS": self.address_space, "FSIZE": self.file, "CPU": self.cpu_seconds, "CORE": 0}
        if count_users:
            each["NPROC"] = 4 * self.processes  # it counts threads
        return {
            "memory": self.memory,
            "processes": self.processes,
            "temporary": self.temporary,
            "files": self.files,
            "stored": self.stored,
            "each": each,
        }


LIMITS = Limits()


@dataclass(frozen=True, slots=True)
class Job:
    command: Sequence[str]
    environment: Mapping[str, str]
    folder: Path
    """Where it starts."""
    writable: Sequence[Path]
    """The folders that it may write to; they belong to its user already."""
    private: Path
    """A folder for our own notes, which it never sees."""
    doors: Sequence[tuple[str, int]] = ()
    """Where the region listens. In a network of its own the first process opens these, and hands them to `bridge`."""
    bridge: Path | None = None
    limits: Limits = LIMITS
    visible: Sequence[Path] = ()
    """Folders that it may read, besides `visible_paths`."""


class Confined(Protocol):
    """A kernel that runs."""

    def alive(self) -> bool:
        """Whether the kernel runs."""

    def ended_by(self) -> str:
        """What ended it, in a few words; empty if that's unknown, or if it still runs."""

    def computed(self) -> float:
        """For how many seconds the busiest of its processes has had a processor; 0 if that's unknown."""

    def end(self) -> None:
        """End it and everything that it has started. May be called twice."""


class Sandbox(Protocol):
    """Starts kernels of one submission."""

    level: str
    says: str
    """One sentence: what this level is, and what it does not keep out."""
    own_network: bool
    """Whether the region is reached over a bridge only."""
    user: int | None
    """The kernel's user, if it's another one that connects to the region directly."""

    def own(self, path: Path) -> None:
        """Give a file or folder to the kernel's user."""

    def start(self, job: Job) -> Confined:
        """Start a kernel. Raises SandboxError."""

    def close(self) -> None:
        """Release the sandbox's own resources."""


def ended_by(code: int | None, limits: Limits) -> str:
    """What an exit code of `confine` means."""
    if code is None:
        return ""
    known = {
        confine.TOO_MUCH_MEMORY: f"It took more than {limits.memory // MEBIBYTE} MiB of memory and was ended.",
        confine.TOO_MANY_PROCESSES: f"It started more than {limits.processes} processes, and all were ended.",
        confine.TOO_MANY_FILES: (
            f"It kept more than {limits.files} files, or more than {limits.stored // MEBIBYTE} MiB in files, "
            "and was ended."
        ),
        0: "It ended itself.",
    }
    if code > 128 and code - 128 in set(signal.Signals):
        return f"It was ended by {signal.Signals(code - 128).name}."
    return known.get(code, f"It ended itself with the exit code {code}.")


# Which files of this machine a kernel needs to see, and which among them it must not.

SYSTEM = ("/usr", "/bin", "/sbin", "/lib", "/lib32", "/lib64", "/libx32")
SETTINGS = (
    *("passwd", "group", "nsswitch.conf", "hosts", "localtime", "ssl", "alternatives"),
    *("ld.so.cache", "ld.so.conf", "ld.so.conf.d", "mime.types", "services", "protocols"),
)
"""Below /etc."""


def visible_paths() -> list[Path]:
    """What a kernel sees, read-only: programs, Python, this package. Not the checkout around it."""
    found = [Path(path) for path in SYSTEM]
    found += [Path("/etc") / name for name in SETTINGS]
    package = Path(aurora_lab.__file__).resolve().parent
    for folder in (sys.base_prefix, sys.prefix, sysconfig.get_path("purelib")):
        found += [Path(folder), Path(folder).resolve()]
    found.append(package)
    tools = find_psql_folder()
    if tools is not None:
        found.append(tools.resolve().parent)
    existing = [path for path in dict.fromkeys(found) if path.exists() or path.is_symlink()]
    # Leave out what is in another visible folder.
    return [path for path in existing if not any(other in path.parents for other in existing)]


def hidden_folders() -> list[Path]:
    """The checks and solutions in an installed package."""
    course = Path(aurora_lab.__file__).resolve().parent / "_course"
    return [course / "checks", course / "solutions"]


# Users without a name and without processes, each for one submission.

NUMBERS = range(61184, 65520)
"""systemd takes its temporary users from this range, too. It fits into a container's own user namespace."""
LOCKS = Path("/run/lock")


class SpareUser:
    """The user, held by a lock until it is released."""

    def __init__(self, uid: int, lock: int) -> None:
        self.uid = uid
        self._lock = lock

    def release(self) -> None:
        """Let others have the number. May be called twice."""
        lock, self._lock = self._lock, -1
        if lock >= 0:
            os.close(lock)


def spare_user() -> SpareUser:
    """Find a user without a name and without processes. Only root can use it."""
    LOCKS.mkdir(parents=True, exist_ok=True)
    for uid in random.sample(NUMBERS, len(NUMBERS)):
        with contextlib.suppress(KeyError):
            pwd.getpwuid(uid)
            continue
        lock = os.open(LOCKS / f"aurora-lab-user-{uid}", os.O_CREAT | os.O_RDWR | os.O_CLOEXEC, 0o600)
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError:
            os.close(lock)
            continue
        if uid not in _in_use():
            return SpareUser(uid, lock)
        os.close(lock)
    raise RuntimeError("no user number is free")


def _in_use() -> set[int]:
    """The users of all running processes."""
    found = set()
    for folder in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            found.add(folder.stat().st_uid)
    return found

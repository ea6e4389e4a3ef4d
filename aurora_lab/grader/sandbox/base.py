"""The interfaces that all sandbox levels implement, with their jobs and resource limits."""

import os
import signal
from abc import ABC, abstractmethod
from collections.abc import Sequence
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any, Protocol

from aurora_lab.common.type_aliases import Environment
from aurora_lab.grader.sandbox import supervisor
from aurora_lab.grader.sandbox.paths import hidden_folders, links_to, visible_paths
from aurora_lab.grader.sandbox.users import UidLease

MEBIBYTE = 1 << 20

LIMITS_ONLY = "limits"
"""The one level that doesn't isolate."""
ONLY_ITS_REGION = "with access only to its region"


class SandboxError(Exception):
    """The requested sandbox level isn't available here. The message says why."""


@dataclass(frozen=True, slots=True)
class ResourceLimits:
    """The resource limits of one submission."""

    memory_bytes: int = 2048 * MEBIBYTE
    """The total for all of the submission's processes."""
    processes: int = 100
    tmpfs_bytes: int = 256 * MEBIBYTE
    address_space_bytes: int = 6144 * MEBIBYTE
    """Per process. A kernel and its libraries reserve far more than they use."""
    file_size_bytes: int = 256 * MEBIBYTE
    files: int = 10_000
    """The number of files and folders."""
    total_file_bytes: int = 512 * MEBIBYTE
    cpu_seconds: int = 600
    """Per process."""

    def as_dict(self, other_threads: int | None = None) -> dict[str, Any]:
        """Return the limits for the supervisor's spec.

        RLIMIT_NPROC counts all threads of a user, so it is set only with an allowance for `other_threads`.
        """
        rlimits = {
            "AS": self.address_space_bytes,
            "FSIZE": self.file_size_bytes,
            "CPU": self.cpu_seconds,
            "CORE": 0,
        }
        if other_threads is not None:
            rlimits["NPROC"] = other_threads + 4 * self.processes
        return asdict(self) | {"rlimits": rlimits}


DEFAULT_LIMITS = ResourceLimits()


@dataclass(frozen=True, slots=True)
class SandboxJob:
    """A command to run in a sandbox, with the files and addresses that it may use."""

    command: Sequence[str]
    environment: Environment
    folder: Path
    """The working directory."""
    writable: Sequence[Path]
    """The folders that it may write to. They must already belong to the sandbox's user."""
    private: Path
    """A folder for the sandbox's own files, hidden from the command."""
    listen_addresses: Sequence[tuple[str, int]] = ()
    """The region's addresses.

    If the sandbox has a private network, its init process listens on them and passes the listening sockets to the
    grader through the Unix socket `bridge`.
    """
    bridge: Path | None = None
    limits: ResourceLimits = DEFAULT_LIMITS
    visible: Sequence[Path] = ()
    """Folders that it may read, besides `visible_paths`."""
    region_pid: int | None = None
    """The process that listens on `listen_addresses`."""

    def as_spec(self, uid: int | None = None, other_threads: int | None = None) -> dict[str, Any]:
        """Return the entries that the supervisor's spec has in both modes. With `uid`, it changes to that user."""
        return {
            "command": self.command,
            "environment": dict(self.environment),
            "folder": self.folder,
            "uid": uid,
            "listen_addresses": self.listen_addresses,
            "region_pid": self.region_pid,
            "bridge": self.bridge,
            "writable": self.writable,
            "limits": self.limits.as_dict(other_threads),
        }

    def files(self) -> dict[str, list[Path]]:
        """Return what an isolating sandbox shows, by real paths and the links that lead to them."""
        return {
            "visible": [*visible_paths(*self.visible), *links_to(self.writable)],
            "hidden": hidden_folders(),
            "writable": [path.resolve() for path in self.writable],
        }


class SandboxedProcess(Protocol):
    """A kernel that was started in a sandbox."""

    def is_alive(self) -> bool:
        """Return whether the kernel is still running."""

    def exit_reason(self) -> str:
        """Return a short sentence on why it exited, or "" if it is running or the reason is unknown."""

    def cpu_seconds(self) -> float:
        """Return the CPU time of its busiest process, or 0 if that is unknown."""

    def terminate(self) -> None:
        """Kill the kernel and all its descendants. May be called twice."""


class Sandbox(ABC):
    """Starts the kernels of one submission, isolated from the grader."""

    level: str
    description: str
    """A phrase that says how this level isolates a submission, and what it leaves open."""
    has_private_network = False
    """Whether the region is reachable only through a bridge. Such a sandbox also has a /tmp of its own."""
    needs_known_ports = False
    """Whether the region is reachable only on the ports of a job's `listen_addresses`."""
    ports: Sequence[int] = ()
    """If there are any, the region and the kernel must open all their listeners on these."""
    _user: UidLease | None = None
    """The kernel's user, or None if it is ours."""

    @abstractmethod
    def start(self, job: SandboxJob) -> SandboxedProcess:
        """Start a kernel. Raise SandboxError if that fails."""

    def chown_to_user(self, path: Path) -> None:
        """Make the kernel's user the owner of a file or folder."""
        if self._user:
            os.chown(path, self._user.uid, self._user.uid, follow_symlinks=False)

    def close(self) -> None:
        """Release the sandbox's own resources."""
        if self._user:
            self._user.release()


def describe_exit_code(code: int | None, limits: ResourceLimits) -> str:
    """Return a sentence that explains the supervisor's exit code, or "" for None."""
    if code is None:
        return ""
    reasons = {
        supervisor.EXIT_MEMORY_LIMIT: (
            f"It used more than {limits.memory_bytes // MEBIBYTE} MiB of memory and was killed."
        ),
        supervisor.EXIT_PROCESS_LIMIT: f"It started more than {limits.processes} processes, and all were killed.",
        supervisor.EXIT_FILE_LIMIT: (
            f"It stored more than {limits.files} files, or more than {limits.total_file_bytes // MEBIBYTE} MiB in "
            "files, and was killed."
        ),
        0: "It exited on its own.",
    }
    if code > 128 and code - 128 in set(signal.Signals):
        return f"It was killed by {signal.Signals(code - 128).name}."
    return reasons.get(code, f"It ended with exit code {code}.")

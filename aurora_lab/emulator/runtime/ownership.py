"""Marks temporary folders and child processes with their owner, so that orphans can be cleaned up.

A folder has the owner in its name, so it never exists unmarked. A child process has the owner in its environment, and
is identified by the folder that it uses. An owner is a process id plus a start time, because ids are reused.
"""

import ctypes
import os
import re
import secrets
import signal
import subprocess
import sys
import tempfile
import threading
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Any

import psutil

from aurora_lab.common.timeouts import wait_until
from aurora_lab.emulator.runtime import processes

OWNER_VARIABLE = "AURORA_LAB_OWNER"
"""The environment variable that names the owner of a child process."""
TERMINATE_STALL_SECONDS = 20.0
"""The stall timeout after SIGTERM. A change in the number of processes counts as progress."""
POLL_SECONDS = 0.05
_OWNED_NAME = re.compile(r"(?:aurora-lab-(?P<kind>[\w-]*)|\..+\.new)-(?P<owner>\d*_\d+_[\d.]+)-(?P<last>\w+)")
_GROUP_KIND = "group"
_PR_SET_PDEATHSIG = 1


def owner_environment() -> dict[str, str]:
    """Return the variables that mark a child as owned by this process."""
    return {OWNER_VARIABLE: processes.current_owner_id()}


def temp_prefix(name: str, parent: str = "") -> str:
    """Return the `tempfile` prefix for a temporary folder inside `parent`.

    The owner is omitted if an enclosing folder already has one. That keeps the path short enough for Unix sockets.
    """
    parents = Path(parent or tempfile.gettempdir()).parts
    return f"aurora-lab-{name}-" + ("" if any(map(_OWNED_NAME.fullmatch, parents)) else f"{_encode_owner()}-")


def staging_path(target: Path) -> Path:
    """Return a temporary path next to `target`, to be renamed to `target` once its content is complete."""
    return target.with_name(f".{target.name}.new-{_encode_owner()}-{secrets.token_hex(4)}")


def record_process_group(group: int) -> Path:
    """Create a marker file for a process group that this process owns. The caller removes it with the group."""
    marker = Path(tempfile.gettempdir()) / f"aurora-lab-{_GROUP_KIND}-{_encode_owner()}-{group}"
    marker.touch()
    return marker


def parent_death_hook() -> Callable[[], object] | None:
    """Return a `preexec_fn` that makes the kernel terminate the child when the calling thread exits.

    Returns None outside Linux and outside the main thread, because other threads may exit long before the process.
    """
    if sys.platform != "linux" or threading.current_thread() is not threading.main_thread():
        return None
    return partial(ctypes.CDLL(None).prctl, _PR_SET_PDEATHSIG, signal.SIGTERM, 0, 0, 0)


def popen_owned(command: Sequence[str], **options: Any) -> subprocess.Popen[Any]:
    """Start a child that is terminated when this thread exits, without losing signals during the fork.

    Python ignores exceptions in fork handlers, such as that of `logging`. If a signal raised SystemExit or
    KeyboardInterrupt there, the exception would be lost and this process would keep running.
    """
    process = None
    try:
        with _defer_signals():
            process = subprocess.Popen(command, preexec_fn=parent_death_hook(), **options)  # noqa: PLW1509 - a single libc call, resolved before the fork
    except BaseException:
        if process is not None:
            with process:
                process.kill()
        raise
    return process


@contextmanager
def _defer_signals() -> Iterator[None]:
    """Defer the handlers of terminating signals until after the block.

    A signal mask isn't used, because child processes would inherit it.
    """
    received: list[int] = []

    def deliver() -> None:
        for signum in received:
            signal.raise_signal(signum)

    with ExitStack() as stack:
        stack.callback(deliver)
        if threading.current_thread() is threading.main_thread():  # only the main thread runs handlers
            for signum in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
                if callable(handler := signal.getsignal(signum)):
                    stack.callback(signal.signal, signum, handler)
                    signal.signal(signum, lambda signum, _frame: received.append(signum))
        yield


def find_orphaned_paths(folders: Iterable[Path]) -> Iterator[Path]:
    """Yield the current user's paths in `folders` whose owning process has died."""
    for folder in folders:
        names: list[str] = []
        with suppress(OSError):
            names = [path.name for path in folder.iterdir()]
        for match in filter(None, map(_OWNED_NAME.fullmatch, names)):
            path = folder / match[0]
            with suppress(OSError):  # another process has just removed it
                if not processes.is_owner_alive(_decode_owner(match)) and path.lstat().st_uid == os.geteuid():
                    yield path


def terminate_owned_processes(path: Path) -> None:
    """Terminate the processes of an owned folder or a process group marker, with SIGTERM and then SIGKILL."""
    for signum in (signal.SIGTERM, signal.SIGKILL):
        if targets := list(_owned_processes(path)):
            processes.send_signal(targets, signum)
            wait_until(
                partial(_have_exited, targets),
                TERMINATE_STALL_SECONDS,
                POLL_SECONDS,
                partial(_count_with_descendants, targets),
            )


def _have_exited(targets: Iterable[psutil.Process]) -> bool:
    return not any(map(processes.is_alive, targets))


def _count_with_descendants(targets: Iterable[psutil.Process]) -> int:
    """Count the processes and their descendants. The count falls as an exiting region stops its servers."""
    return sum(len(processes.process_tree(process)) for process in targets)


def _owned_processes(path: Path) -> Iterator[psutil.Process]:
    match = _OWNED_NAME.fullmatch(path.name)
    if match is None:
        return
    group = int(match["last"]) if match["kind"] == _GROUP_KIND else 0

    def belongs_to_path(process: psutil.Process) -> bool:
        if group:
            return os.getpgid(process.pid) == group
        return path.name in "\0".join([*process.cmdline(), process.cwd()])

    for process in processes.all_processes():
        # Both tests are needed. Unrelated processes may use the folder, and an owned process may start children that
        # are meant to outlive it.
        with suppress(psutil.Error, OSError):
            if process.environ().get(OWNER_VARIABLE) == _decode_owner(match) and belongs_to_path(process):
                yield process


def _encode_owner() -> str:
    return processes.current_owner_id().replace(":", "_")


def _decode_owner(match: re.Match[str]) -> str:
    return match["owner"].replace("_", ":")

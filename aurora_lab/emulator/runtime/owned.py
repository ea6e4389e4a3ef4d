"""What a process makes for itself alone, and how others recognize that once it was killed.

A folder has its owner in its name, so it is never without one. A program has it in its environment, and is known by
the folder that it works for. An owner is a process id with its start time: a later process may get the same id.
"""

from __future__ import annotations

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

from aurora_lab.emulator.runtime import processes
from aurora_lab.emulator.runtime.patience import wait_until

OWNER = "AURORA_LAB_OWNER"
"""The environment variable of a program that names the process for which it works."""
END_SECONDS = 20.0
"""How long a program may go on after SIGTERM while none of its processes begins or ends."""
LOOK_SECONDS = 0.05
_NAME = re.compile(r"(?:aurora-lab-(?P<kind>[\w-]*)|\..+\.new)-(?P<owner>\d*_\d+_[\d.]+)-(?P<last>\w+)")
_GROUP = "group"
_PDEATHSIG = 1


def environment() -> dict[str, str]:
    """What a program gets that is to end with this process."""
    return {OWNER: processes.owner_mark()}


def prefix(name: str, place: str = "") -> str:
    """How a temporary folder's name begins, for `tempfile`; `place` is the folder that it will be in.

    In a folder that has an owner, it needs none, and stays short: it may have sockets in it.
    """
    parents = Path(place or tempfile.gettempdir()).parts
    return f"aurora-lab-{name}-" + ("" if any(map(_NAME.fullmatch, parents)) else f"{_mark()}-")


def unfinished(target: Path) -> Path:
    """A path beside `target`, for what is to be renamed to that once it's complete."""
    return target.with_name(f".{target.name}.new-{_mark()}-{secrets.token_hex(4)}")


def note_group(group: int) -> Path:
    """Leave a note about a process group of this process, which its owner removes with it."""
    note = Path(tempfile.gettempdir()) / f"aurora-lab-{_GROUP}-{_mark()}-{group}"
    note.touch()
    return note


def end_with_this_thread() -> Callable[[], object] | None:
    """For `preexec_fn`: lets the kernel end the child with the thread that starts it. None where that can't be.

    A thread that isn't the main one may end long before its process.
    """
    if sys.platform != "linux" or threading.current_thread() is not threading.main_thread():
        return None
    return partial(ctypes.CDLL(None).prctl, _PDEATHSIG, signal.SIGTERM, 0, 0, 0)


def popen(command: Sequence[str], **options: Any) -> subprocess.Popen[Any]:
    """Start a child that ends with this thread, without losing a signal that arrives meanwhile.

    Python ignores exceptions in fork handlers, such as that of `logging`. A SystemExit or KeyboardInterrupt that a
    signal raised there would be lost, and this process would go on.
    """
    process = None
    try:
        with _signals_deferred():
            process = subprocess.Popen(command, preexec_fn=end_with_this_thread(), **options)  # noqa: PLW1509 - one call of the C library, found before
    except BaseException:
        if process is not None:
            with process:
                process.kill()
        raise
    return process


@contextmanager
def _signals_deferred() -> Iterator[None]:
    """Run Python's handlers of terminating signals after the block. Blocking them would be inherited by children."""
    received: list[int] = []

    def deliver() -> None:
        for number in received:
            signal.raise_signal(number)

    with ExitStack() as stack:
        stack.callback(deliver)
        if threading.current_thread() is threading.main_thread():  # no other thread runs handlers
            for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
                if callable(handler := signal.getsignal(number)):
                    stack.callback(signal.signal, number, handler)
                    signal.signal(number, lambda number, _frame: received.append(number))
        yield


def left(places: Iterable[Path]) -> Iterator[Path]:
    """What dead owners have left in these folders, as far as it is this user's."""
    for place in places:
        names: list[str] = []
        with suppress(OSError):
            names = [path.name for path in place.iterdir()]
        for found in filter(None, map(_NAME.fullmatch, names)):
            path = place / found[0]
            with suppress(OSError):  # somebody else has just removed it
                if not processes.owner_lives(_owner(found)) and path.lstat().st_uid == os.geteuid():
                    yield path


def end_programs(path: Path) -> None:
    """End the programs that work for an owned folder, or those of the group that a note is about: gently at first."""
    for number in (signal.SIGTERM, signal.SIGKILL):
        if found := list(_programs(path)):
            processes.send(found, number)
            wait_until(partial(_have_ended, found), END_SECONDS, LOOK_SECONDS, partial(_count, found))


def _have_ended(programs: Iterable[psutil.Process]) -> bool:
    return not any(map(processes.alive, programs))


def _count(programs: Iterable[psutil.Process]) -> int:
    """How many processes there are with those that they have started: a region ends its servers first."""
    return sum(len(processes.family(each)) for each in programs)


def _programs(path: Path) -> Iterator[psutil.Process]:
    found = _NAME.fullmatch(path.name)
    if found is None:
        return
    group = int(found["last"]) if found["kind"] == _GROUP else 0

    def works_for_it(process: psutil.Process) -> bool:
        if group:
            return os.getpgid(process.pid) == group
        return path.name in "\0".join([*process.cmdline(), process.cwd()])

    for process in psutil.process_iter():
        # Others may look into the folder, and a program may start what goes on without it.
        with suppress(psutil.Error, OSError):
            if process.environ().get(OWNER) == _owner(found) and works_for_it(process):
                yield process


def _mark() -> str:
    return processes.owner_mark().replace(":", "_")


def _owner(found: re.Match[str]) -> str:
    return found["owner"].replace("_", ":")

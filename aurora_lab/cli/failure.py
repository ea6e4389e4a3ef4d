"""Turns failures into one sentence that says what to do, never a traceback."""

from __future__ import annotations

import errno
import math
import os
import signal
import stat
import sys
import tempfile
import threading
import time
import traceback
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from datetime import UTC, datetime
from pathlib import Path
from types import SimpleNamespace

import click

from aurora_lab.emulator.controlplane.home import default_home
from aurora_lab.emulator.runtime.disk import DISK_FULL_ERRNOS

READ_ONLY = frozenset({errno.EACCES, errno.EPERM, errno.EROFS})


class CommandError(click.ClickException):
    """A failure that the person at the keyboard can do something about; the message says what."""


def sentence_for(error: OSError) -> str | None:
    """A sentence for learners about an operating system's error, or None if only its details would help."""
    where = str(error.filename) if error.filename is not None else ""
    if error.errno in DISK_FULL_ERRNOS:
        disk = f"The disk that holds {where}" if where else "The disk"
        return f"{disk} is full. Free some space, or choose another folder with --home or --workspace."
    if error.errno in READ_ONLY and where:
        return (
            f"You have no permission for {where}. Choose another folder with --home (the region's files) "
            "or --workspace (your notebooks), or change its owner."
        )
    if error.errno in {errno.ENOTDIR, errno.EEXIST} and where:
        return f"{where} is in the way: a folder is needed there. Move it, or choose another folder."
    return None


def keep_traceback(error: BaseException) -> Path:
    """Append the traceback to `cli.log` in the home, or to a temporary file if that fails. Returns the file."""
    text = f"{datetime.now(UTC):%Y-%m-%dT%H:%M:%SZ}\n{''.join(traceback.format_exception(error))}\n"
    try:
        log = default_home() / "cli.log"
        log.touch(mode=0o600)
        with log.open("a", encoding="utf-8") as file:
            file.write(text)
    except (OSError, RuntimeError):
        handle, name = tempfile.mkstemp(prefix="aurora-lab-", suffix=".log")
        with os.fdopen(handle, "w", encoding="utf-8") as file:
            file.write(text)
        return Path(name)
    return log


# How a command ends that somebody else ends: as after Ctrl-C, so that nothing of it is left.
#
# SIGTERM comes from `timeout` and from a CI job that is cancelled, SIGHUP from a terminal that is closed.

SIGNALS = tuple(getattr(signal, name) for name in ("SIGTERM", "SIGHUP") if hasattr(signal, name))
TWIN_SECONDS = 1.0
"""A signal that follows another one so soon is the same one: `timeout` sends it twice."""
SOON = 0.02
_STREAMS = (0, 1, 2)
_come = SimpleNamespace(signal=0, at=-math.inf)
"""The signal that ends this command, and when it came last."""


class Ended(KeyboardInterrupt):
    """SIGTERM or SIGHUP has come. Who catches Ctrl-C to go on lets this one pass."""


@contextmanager
def interruptible() -> Iterator[None]:
    """Let Ctrl-C, SIGTERM and SIGHUP raise KeyboardInterrupt.

    Before and after, they end the program silently; see `aurora_lab/__init__.py`. A signal that is ignored stays so:
    `nohup` wants that. After SIGTERM or SIGHUP, the exit code names it, whatever the command has made of it.
    """
    if threading.current_thread() is not threading.main_thread():  # Python allows no handlers there
        yield
        return
    handlers = {signal.SIGINT: signal.default_int_handler, **dict.fromkeys(SIGNALS, _end)}
    ours = {number: each for number, each in handlers.items() if signal.getsignal(number) is signal.SIG_DFL}
    before, sys.unraisablehook = sys.unraisablehook, _send_again
    try:
        for number, handler in ours.items():
            signal.signal(number, handler)
        yield
    finally:
        sys.unraisablehook = before
        for number in ours:
            signal.signal(number, signal.SIG_DFL)
        if _come.signal:
            _let_go_of_readers()
            raise SystemExit(128 + _come.signal)


def take(number: int) -> bool:
    """Note a signal that ends this command. False if that is ending already, and has to come to its end."""
    twin, _come.at = time.monotonic() - _come.at < TWIN_SECONDS, time.monotonic()
    if twin or _is_interrupted(sys.exc_info()[1]):
        return False
    _come.signal = _come.signal or number
    if number != signal.SIGTERM:
        _leave_terminal()
    return True


def _end(number: int, _frame: object) -> None:
    if take(number):
        raise Ended


def _send_again(dropped: sys.UnraisableHookArgs) -> None:
    """Python drops what is raised in a callback of its own, and has many of these while it loads modules."""
    if isinstance(dropped.exc_value, KeyboardInterrupt):
        number, _come.signal, _come.at = _come.signal or signal.SIGINT, 0, -math.inf
        threading.Timer(SOON, os.kill, (os.getpid(), number)).start()
    else:
        sys.__unraisablehook__(dropped)


def _is_interrupted(error: BaseException | None) -> bool:
    """Whether this program is cleaning up after Ctrl-C: a CI job gets that first, and SIGTERM some seconds later."""
    while error is not None and not isinstance(error, KeyboardInterrupt):
        error = error.__context__
    return error is not None


def _leave_terminal() -> None:
    """Write to a closed terminal no more: each line would raise an error, in the middle of cleaning up."""
    for stream in _STREAMS:
        with suppress(OSError):
            if stat.S_ISCHR(os.fstat(stream).st_mode):  # once it's closed, it's no terminal any more
                _drop(stream)


def _let_go_of_readers() -> None:
    """Drop what can't be printed, as `tee` may be gone by now. Python would say so, with another exit code."""
    for stream in (sys.stdout, sys.stderr):
        try:
            stream.flush()
        except (OSError, ValueError):
            with suppress(OSError, ValueError):
                _drop(stream.fileno())


def _drop(stream: int) -> None:
    nothing = os.open(os.devnull, os.O_RDWR)
    os.dup2(nothing, stream)
    os.close(nothing)

"""Handles SIGTERM and SIGHUP like Ctrl-C, so that a command cleans up before it exits.

`timeout` and cancelled CI jobs send SIGTERM. Closing a terminal sends SIGHUP.
"""

import math
import os
import signal
import stat
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from types import SimpleNamespace

TERMINATION_SIGNALS = (signal.SIGTERM, signal.SIGHUP)
DUPLICATE_SIGNAL_SECONDS = 1.0
"""A signal within this time of the previous one is a duplicate. `timeout` sends each signal twice."""
RESEND_DELAY_SECONDS = 0.02
_STANDARD_FDS = (0, 1, 2)
_received = SimpleNamespace(signal=0, at=-math.inf)
"""The signal that terminates this command, and when it was last received."""


class Terminated(KeyboardInterrupt):
    """Raised on SIGTERM or SIGHUP. Code that catches Ctrl-C and continues must re-raise it."""


@contextmanager
def handle_signals() -> Iterator[None]:
    """Make Ctrl-C, SIGTERM and SIGHUP raise KeyboardInterrupt inside the block.

    Outside the block, they end the program silently; see `__main__.py`. An ignored signal stays ignored,
    as `nohup` requires. After SIGTERM or SIGHUP, the exit code is 128 plus the signal number, however the command
    handled it.
    """
    if threading.current_thread() is not threading.main_thread():  # only the main thread can set handlers
        yield
        return
    handlers = {
        signal.SIGINT: signal.default_int_handler,
        **dict.fromkeys(TERMINATION_SIGNALS, _raise_terminated),
    }
    installed = {
        signum: handler for signum, handler in handlers.items() if signal.getsignal(signum) is signal.SIG_DFL
    }
    previous_hook, sys.unraisablehook = sys.unraisablehook, _resend_dropped_signal
    try:
        for signum, handler in installed.items():
            signal.signal(signum, handler)
        yield
    finally:
        sys.unraisablehook = previous_hook
        for signum in installed:
            signal.signal(signum, signal.SIG_DFL)
        if _received.signal:
            _flush_or_discard_output()
            raise SystemExit(128 + _received.signal)


def record_signal(signum: int) -> bool:
    """Record a termination signal. Return False if the command is already cleaning up and must finish."""
    is_duplicate = time.monotonic() - _received.at < DUPLICATE_SIGNAL_SECONDS
    _received.at = time.monotonic()
    if is_duplicate or _is_handling_interrupt(sys.exc_info()[1]):
        return False
    _received.signal = _received.signal or signum
    if signum != signal.SIGTERM:
        _detach_from_terminal()
    return True


def _raise_terminated(signum: int, _frame: object) -> None:
    if record_signal(signum):
        raise Terminated


def _resend_dropped_signal(unraisable: sys.UnraisableHookArgs) -> None:
    """Resend a signal whose KeyboardInterrupt was discarded.

    Python discards exceptions raised in its internal callbacks, and runs many of those during imports.
    """
    if isinstance(unraisable.exc_value, KeyboardInterrupt):
        signum = _received.signal or signal.SIGINT
        _received.signal = 0
        _received.at = -math.inf
        threading.Timer(RESEND_DELAY_SECONDS, os.kill, (os.getpid(), signum)).start()
    else:
        sys.__unraisablehook__(unraisable)


def _is_handling_interrupt(error: BaseException | None) -> bool:
    """Return whether `error` is, or occurred while handling, a KeyboardInterrupt.

    A cancelled CI job gets SIGINT first, and SIGTERM a few seconds later.
    """
    while error is not None and not isinstance(error, KeyboardInterrupt):
        error = error.__context__
    return error is not None


def _detach_from_terminal() -> None:
    """Redirect terminal streams to /dev/null. Writing to a closed terminal would raise during cleanup."""
    for fd in _STANDARD_FDS:
        with suppress(OSError):
            # isatty() is false once the terminal has closed, so test for a character device
            if stat.S_ISCHR(os.fstat(fd).st_mode):
                _redirect_to_devnull(fd)


def _flush_or_discard_output() -> None:
    """Flush the output, or discard it if the reader (such as `tee`) has exited.

    Otherwise Python would report the broken pipe at exit, with a different exit code.
    """
    for stream in (sys.stdout, sys.stderr):
        try:
            stream.flush()
        except OSError, ValueError:
            with suppress(OSError, ValueError):
                _redirect_to_devnull(stream.fileno())


def _redirect_to_devnull(fd: int) -> None:
    devnull = os.open(os.devnull, os.O_RDWR)
    os.dup2(devnull, fd)
    os.close(devnull)

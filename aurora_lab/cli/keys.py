"""Reads single key presses from a terminal, without waiting for Enter."""

import os
import select
import sys
import termios
import tty
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress

ReadKey = Callable[[float], str]
"""Waits up to the given seconds, and returns the pressed key or an empty string. Raises EOFError if the
terminal was closed.
"""


@contextmanager
def key_reader() -> Iterator[ReadKey]:
    """Yield a function that reads one key press. Ctrl-C still interrupts. Restore the terminal on exit."""
    fd = sys.stdin.fileno()
    saved_attributes = termios.tcgetattr(fd)
    tty.setcbreak(fd)
    try:
        yield _read_key
    finally:
        with suppress(termios.error):  # the terminal may be closed
            termios.tcsetattr(fd, termios.TCSADRAIN, saved_attributes)


def _read_key(timeout: float) -> str:
    fd = sys.stdin.fileno()
    ready, _, _ = select.select([fd], [], [], timeout)
    if not ready:
        return ""
    try:
        byte = os.read(fd, 1)
    except OSError as error:
        raise EOFError from error
    if not byte:
        raise EOFError
    return byte.decode(errors="ignore")

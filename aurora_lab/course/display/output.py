"""Writes progress messages and expected errors to a notebook cell's output."""

import sys
from typing import Any


def print_line(text: str) -> None:
    """Write a line to the cell's output."""
    sys.stdout.write(f"{text}\n")


def overwrite_line(text: str) -> None:
    """Overwrite the current line, without ending it. `print_line("")` ends it."""
    sys.stdout.write(f"\r{text}")
    sys.stdout.flush()


def ipython_shell() -> Any:
    """Return the running IPython shell, or None. This never imports IPython, which is slow."""
    ipython = sys.modules.get("IPython")
    return None if ipython is None else ipython.get_ipython()


class WithoutTraceback:
    """A mixin for an exception whose message is all that IPython should show."""

    heading = ""
    """Shown in red before the message."""

    def _render_traceback_(self) -> list[str]:
        return [f"\x1b[31m{self.heading}\x1b[0m: {self}" if self.heading else str(self)]

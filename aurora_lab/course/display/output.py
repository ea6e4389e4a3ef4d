"""Writes progress messages to a notebook cell's output."""

from __future__ import annotations

import sys


def print_line(text: str) -> None:
    """Write a line to the cell's output."""
    sys.stdout.write(f"{text}\n")


def overwrite_line(text: str) -> None:
    """Overwrite the current line, without ending it. `print_line("")` ends it."""
    sys.stdout.write(f"\r{text}")
    sys.stdout.flush()

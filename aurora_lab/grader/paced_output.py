"""Sends what a graded cell prints no faster than it's taken, so that it can't pile up in the kernel's memory."""

from __future__ import annotations

from ipykernel.iostream import OutStream

UNSENT_CHARACTERS = 500_000
"""The limit for unsent output. ZeroMQ's queue holds 1,000 messages, which then fit into a kernel's memory."""


class PacedStream(OutStream):
    """Standard output or error of a kernel. ipykernel's own takes all that is written within 0.2 s as one message."""

    _unsent = 0

    def write(self, string: str) -> int:
        """Write, and wait until earlier output is sent if there is much of it."""
        written = super().write(string) or 0
        self._unsent += len(string)
        if self._unsent > UNSENT_CHARACTERS:
            self._unsent = 0
            self.flush()  # type: ignore[no-untyped-call]
        return written

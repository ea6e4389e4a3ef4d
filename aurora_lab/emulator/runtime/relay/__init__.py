"""Forwards bytes between sockets in C, so that the router's speed doesn't depend on how Python was built.

Libraries for Linux are checked in next to `relay.c`, and `runtime/rebuild.py` rebuilds them. Other systems forward in
Python.
"""

import ctypes
import os
import sys
from pathlib import Path
from typing import NamedTuple

FOLDER = Path(__file__).parent
MAX_EVENTS = 64
MAX_DESCRIPTORS = 1 << 16
"""Sockets with higher numbers are forwarded in Python."""


class _Result(ctypes.Structure):
    _fields_ = (
        ("ready", ctypes.c_int),
        ("events", ctypes.c_int * 2 * MAX_EVENTS),
        *((name, ctypes.c_int) for name in ("source", "received", "sent", "error")),
    )


class IncompleteTransfer(NamedTuple):
    """A transfer that hit the end of a stream, a full socket or an error. Its bytes are in the buffer."""

    source: int
    received: int
    sent: int
    error: OSError | None


class Relay:
    """Forwards data for the sockets of one epoll object. Raises OSError if there is no library for this machine."""

    def __init__(self, epoll: int, buffer: bytearray) -> None:
        self._relay = ctypes.CDLL(str(FOLDER / f"{sys.platform}-{os.uname().machine}.so")).relay
        self._relay.restype = None
        self._sinks = (ctypes.c_int * MAX_DESCRIPTORS)()
        self._result = _Result()
        shared = (ctypes.c_char * len(buffer)).from_buffer(buffer)
        self._arguments = (
            epoll,
            self._sinks,
            MAX_DESCRIPTORS,
            shared,
            len(buffer),
            ctypes.byref(self._result),
        )

    def set_route(self, source: int, sink: int) -> None:
        """Forward the data that `source` receives to `sink`. A `sink` of 0 stops forwarding."""
        if source < MAX_DESCRIPTORS:
            self._sinks[source] = sink

    def run(self) -> tuple[list[tuple[int, int]], IncompleteTransfer | None]:
        """Forward until the caller has to act. Return epoll's other events and the incomplete transfer, if any."""
        self._relay(*self._arguments)
        result = self._result
        events = [(fd, bits) for fd, bits in result.events[: result.ready]]
        if not result.source:
            return events, None
        error = OSError(result.error, os.strerror(result.error)) if result.error else None
        return events, IncompleteTransfer(result.source, result.received, result.sent, error)

"""Ports for servers that tests start without a region, and so without its retry on a port that is taken."""

import atexit
import socket
from collections.abc import Iterator
from contextlib import suppress
from functools import cache
from itertools import cycle, islice

from aurora_lab.common.ports import SERVER_PORTS, NoFreePortError, is_port_free

PORTS_PER_PROCESS, MAX_PROCESSES = 150, 64


@cache
def _lease_range() -> Iterator[int]:
    """Return a cycle of ports below the regions' own. Binding the port before them keeps other processes away."""
    for number in range(1, MAX_PROCESSES + 1):
        first = SERVER_PORTS.start - number * PORTS_PER_PROCESS
        lock = socket.socket()
        with suppress(OSError):
            lock.bind(("127.0.0.1", first))
            atexit.register(lock.close)
            return cycle(range(first + 1, first + PORTS_PER_PROCESS))
        lock.close()
    raise NoFreePortError(f"{MAX_PROCESSES} test processes are running. Wait until some have ended.")


def reserve_port() -> int:
    """Return a free port that no region and no other test process will choose, however long it stays unused."""
    return next(port for port in islice(_lease_range(), PORTS_PER_PROCESS) if is_port_free("127.0.0.1", port))

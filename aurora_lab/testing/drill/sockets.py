"""What Linux knows about the connections to a cluster: when TCP will check them, and where a request lies unread.

Other systems have no such table, so nothing is found there.
"""

from __future__ import annotations

import os
import socket
from collections.abc import Collection, Iterator
from pathlib import Path
from typing import NamedTuple

KEEPALIVE = "02"
ESTABLISHED = "01"


class End(NamedTuple):
    """One end of an open connection. The other end's address is written as in the table: `0100007F:1538`."""

    remote: str
    unread: int
    """Bytes that have arrived."""
    keepalive: float | None
    """Seconds until the next one."""


def keepalives(address: str, port: int) -> list[float]:
    """The seconds until the next keepalive, for each connection of this machine to `address` that has one."""
    server = _written(address, port)
    return [end.keepalive for end in _ends() if end.remote == server and end.keepalive is not None]


def unread(clients: Collection[tuple[str, int]]) -> set[tuple[str, int]]:
    """Those of the clients, each an address and a port, who have sent something that their server hasn't read."""
    senders = {end.remote for end in _ends() if end.unread}
    return {client for client in clients if _written(*client) in senders}


def _written(address: str, port: int) -> str:
    return f"{int.from_bytes(socket.inet_aton(address), 'little'):08X}:{port:04X}"


def _ends() -> Iterator[End]:
    for table in ("tcp", "tcp6"):  # Java reaches IPv4 addresses by sockets of IPv6
        try:
            lines = Path("/proc/net", table).read_text(encoding="ascii").splitlines()[1:]
        except OSError:
            continue
        for line in lines:
            _, _, remote, state, queues, timer, *_ = line.split()
            kind, _, left = timer.partition(":")
            if state == ESTABLISHED:
                keepalive = int(left, 16) / os.sysconf("SC_CLK_TCK") if kind == KEEPALIVE else None
                yield End(remote[-13:], int(queues.partition(":")[2], 16), keepalive)

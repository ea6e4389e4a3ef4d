"""Finds free ports for servers, so that several regions can run side by side."""

from __future__ import annotations

import contextlib
import random
import socket
from collections.abc import Collection

SERVER_PORTS = range(20000, 32000)
"""Below the range from which operating systems assign ports."""
_chance = random.SystemRandom()
"""Unaffected by `random.seed`: with equal seeds, several processes would try the same ports."""


class NoPortError(OSError):
    """No port is free. The message says which ones were tried."""


def is_free(host: str, port: int) -> bool:
    """Whether a listener could be opened on `host`:`port` now."""
    with socket.socket() as probe, contextlib.suppress(OSError):
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        probe.bind((host, port))
        probe.listen(1)
        return True
    return False


def free_server_port(taken: Collection[int] = ()) -> int:
    """A port of this machine for one PostgreSQL server. Raises NoPortError."""
    for port in _chance.sample(SERVER_PORTS, k=min(500, len(SERVER_PORTS))):
        if port not in taken and is_free("127.0.0.1", port):
            return port
    raise NoPortError(
        f"No free port from {SERVER_PORTS.start} to {SERVER_PORTS.stop - 1} on 127.0.0.1: "
        "stop a region that you no longer need (`aurora-lab stop`)."
    )

"""Finds free ports for servers, so that several regions can run side by side."""

import contextlib
import os
import random
import socket
import sys
from collections.abc import Collection, Sequence

SERVER_PORTS = range(20000, 32000)
"""Below the ephemeral port range of operating systems."""
PORT_BLOCK_VARIABLE = "AURORA_LAB_PORT_BLOCK"
"""The only ports that clients can reach, in a sandbox that has to list them."""
_random = random.SystemRandom()
"""Unaffected by `random.seed`: with equal seeds, several processes would try the same ports."""


class NoFreePortError(OSError):
    """No port is free. The message names the range that was tried."""


def is_port_free(host: str, port: int) -> bool:
    """Whether a listener could be opened on `host`:`port` now."""
    with socket.socket() as probe, contextlib.suppress(OSError):
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        if sys.platform == "darwin":
            # macOS lets us bind a port on which another program has a wildcard listener, and take its local clients.
            with socket.socket() as wildcard:
                wildcard.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                wildcard.bind(("", port))
        probe.bind((host, port))
        probe.listen(1)
        return True
    return False


def port_block_variables(ports: Sequence[int]) -> dict[str, str]:
    return {PORT_BLOCK_VARIABLE: " ".join(map(str, ports))} if ports else {}


def read_port_block() -> list[int]:
    return [*map(int, os.environ.get(PORT_BLOCK_VARIABLE, "").split())]


def any_reachable_port() -> int:
    """Return the port for a listener that may have any: 0, unless there is a block. Raises NoFreePortError."""
    return find_free_port() if read_port_block() else 0


def find_free_port(taken: Collection[int] = (), among: Sequence[int] = ()) -> int:
    """Return a free loopback port for a database server. Raises NoFreePortError."""
    ports = among or read_port_block() or SERVER_PORTS
    for port in _random.sample(ports, k=min(500, len(ports))):
        if port not in taken and is_port_free("127.0.0.1", port):
            return port
    raise NoFreePortError(
        f"No free port from {ports[0]} to {ports[-1]} on 127.0.0.1: "
        "stop a region that you no longer need (`aurora-lab stop`)."
    )

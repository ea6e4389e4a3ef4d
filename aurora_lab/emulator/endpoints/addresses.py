"""An address for each endpoint, which identifies it for clients that send no host name with TLS.

Linux answers on all of 127.0.0.0/8, and only to this machine. An endpoint's address is computed from its
name, so it is the same after a restart, and in the hosts file. If another program has it, such as another
lab, the next address computed from the name is used. macOS has only 127.0.0.1, which all endpoints share; there,
each has a port of its own.
"""

from __future__ import annotations

import hashlib
import socket
import sys
from collections.abc import Callable, Mapping, Set
from contextlib import suppress
from dataclasses import dataclass, field

from aurora_lab.emulator.runtime.ports import find_free_port, is_port_free

TRIES = 8
"""Addresses tried for a name. The chance that two names get the same one is one in sixteen million."""
BACKLOG = 1024


Door = tuple[str, int]
"""An address and a port."""


@dataclass(slots=True)
class Own:
    """A name's own address and sockets. If `address` is empty, it has only a port, on the router's address."""

    address: str = ""
    port: int = 0
    listeners: dict[int, socket.socket] = field(default_factory=dict)
    """By port."""


def address_of(name: str, attempt: int = 0) -> str:
    """The address computed from a name. None begins with 127.0, because other programs use those."""
    found = hashlib.sha256(f"{name} {attempt}".encode()).digest()
    return f"127.{1 + found[0] % 254}.{found[1]}.{1 + found[2] % 254}"


def listen(host: str, port: int) -> socket.socket:
    """A listening socket. Raises OSError."""
    listener = socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET)
    try:
        if hasattr(socket, "SO_REUSEPORT"):  # not on Windows, where two processes could have one port
            listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        listener.bind((host, port))
        listener.listen(BACKLOG)
        listener.setblocking(False)
    except OSError:
        listener.close()
        raise
    return listener


class Addresses:
    """The endpoints' own addresses, and the sockets that listen there. All methods are for one thread.

    `opened` is called for each new listener and its name, `closing` for each old one.
    """

    def __init__(
        self, opened: Callable[[socket.socket, str], None], closing: Callable[[socket.socket], None]
    ) -> None:
        self._opened, self._closing = opened, closing
        self._own: dict[str, Own] = {}

    def follow(self, names: Mapping[str, Set[int]], router: Door) -> None:
        """Listen at these names' addresses, on the router's port and on the names' own ports."""
        for gone in self._own.keys() - names.keys():
            self._close(self._own.pop(gone).listeners)
        for name, ports in names.items():
            own = self._own.get(name) or self._own.setdefault(name, self._new(name, router))
            old = {each: own.listeners.pop(each) for each in own.listeners.keys() - ports - {own.port}}
            self._close(old)
            for each in ports - own.listeners.keys() if own.address else ():
                with suppress(OSError):  # the port is taken, but the router's leads to the endpoint, too
                    self._open(name, own, (own.address, each))

    def door(self, name: str, router: Door) -> Door:
        """Where clients are led to a name even if they don't send it. Without such a place, the router's own."""
        own = self._own.get(name, Own())
        return own.address or router[0], own.port or router[1]

    def ports(self, name: str) -> Set[int]:
        """The ports on which a name's own address is listened to."""
        own = self._own.get(name, Own())
        return own.listeners.keys() if own.address else frozenset()

    def _new(self, name: str, router: Door) -> Own:
        for attempt in range(TRIES):
            own = Own(address_of(name, attempt), router[1])
            with suppress(OSError):
                self._open(name, own, (own.address, own.port))
                return own
        own = Own()
        with suppress(OSError):
            own.port = self._open(name, own, (router[0], 0))
        return own

    def _open(self, name: str, own: Own, door: Door) -> int:
        listener = listen(*door)
        port: int = listener.getsockname()[1]
        own.listeners[port] = listener
        self._opened(listener, name)
        return port

    def _close(self, listeners: Mapping[int, socket.socket]) -> None:
        for listener in listeners.values():
            self._closing(listener)
            listener.close()


# The addresses at which a region answers: of this machine only, unless ports are published.

POSTGRESQL_PORT = 5432
ADDRESSES_TRIED = 32
LOOPBACK = "127.0.0.1"
EVERYWHERE = "0.0.0.0"


@dataclass(frozen=True, slots=True)
class Published:
    """The ports on which a region also answers other machines, as one in a container has to."""

    api: int
    endpoints: Mapping[int, str]
    """By port, the endpoint for clients that use none of Aurora's names, such as those that ask localhost."""


def router_address(preferred: tuple[str, int] | None = None) -> tuple[str, int]:
    """Loopback address and port for the endpoint router, with port 5432 if possible.

    With PostgreSQL's own port (FACTS 3.8), every command from AWS works unchanged. Linux answers on all of
    127.0.0.0/8, so a second region gets the next address. On other systems, or if a server listens on all
    addresses, the router gets another port of 127.0.0.1. Raises NoPortError.
    """
    candidates = [preferred] if preferred else []
    last = ADDRESSES_TRIED if sys.platform == "linux" else 1
    candidates += [(f"127.0.0.{number}", POSTGRESQL_PORT) for number in range(1, last + 1)]
    for host, port in candidates:
        if is_port_free(host, port):
            return host, port
    return LOOPBACK, find_free_port()

"""The addresses that a region listens on: the router's main address, and a dedicated one for each endpoint.

All are loopback addresses, unless ports are published. A dedicated address identifies the endpoint for clients that
send no TLS server name.

Linux accepts connections on all of 127.0.0.0/8, and only from this machine. An endpoint's IP address is a hash of its
name, so it survives a restart and stays valid in the hosts file. If another program or lab is using that address,
the name's next hash is used. macOS has only 127.0.0.1, so there each endpoint gets a dedicated port instead.
"""

import hashlib
import socket
import sys
from collections.abc import Callable, Mapping, Set
from contextlib import suppress
from dataclasses import dataclass, field
from enum import Enum, auto

from aurora_lab.common.ports import any_reachable_port, find_free_port, is_port_free, read_port_block
from aurora_lab.emulator.endpoints.packet_loss import drop_incoming_packets

MAX_HASH_ATTEMPTS = 8
"""The number of IP addresses that are tried for a name. Two names collide with a chance of one in sixteen million."""
LISTEN_BACKLOG = 1024


SocketAddress = tuple[str, int]
"""An IP address and a port."""

POSTGRESQL_PORT = 5432
MAX_ROUTER_ADDRESSES = 32
LOOPBACK = "127.0.0.1"
ALL_INTERFACES = "0.0.0.0"


class ListenerState(Enum):
    """How an address treats a new connection."""

    ACCEPTING = auto()
    REFUSING = auto()
    DROPPING = auto()
    """Like ACCEPTING on a system that can't drop packets."""


@dataclass(slots=True)
class DedicatedAddress:
    """An endpoint's address and listeners. If `address` is empty, it has only a port on the router's address."""

    address: str = ""
    port: int = 0
    listeners: dict[int, socket.socket] = field(default_factory=dict)
    """The sockets, by port."""
    states: dict[int, ListenerState] = field(default_factory=dict)
    """The state of each socket, by port."""


def hash_to_loopback_address(name: str, attempt: int = 0) -> str:
    """Derive a loopback IP address from a name. It is never in 127.0.0.0/16, which other programs use."""
    digest = hashlib.sha256(f"{name} {attempt}".encode()).digest()
    return f"127.{1 + digest[0] % 254}.{digest[1]}.{1 + digest[2] % 254}"


def create_listener(host: str, port: int) -> socket.socket:
    """Return a non-blocking listening socket. Raise OSError."""
    listener = socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET)
    try:
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        listener.bind((host, port))
        listener.listen(LISTEN_BACKLOG)
        listener.setblocking(False)
    except OSError:
        listener.close()
        raise
    return listener


def _reserve_port(host: str, port: int) -> socket.socket:
    """Return a socket that keeps other users from listening on an address while connections to it are refused.

    The socket is bound only on Linux, because macOS drops connections to a bound socket that doesn't listen.
    """
    placeholder = socket.socket()
    if sys.platform == "linux":
        with suppress(OSError):
            # The option is needed to bind next to open connections, but would let others bind, too.
            placeholder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            placeholder.bind((host, port))
            placeholder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 0)
    return placeholder


class EndpointListeners:
    """The listeners on the endpoints' dedicated addresses. Not thread-safe."""

    def __init__(
        self, on_open: Callable[[socket.socket, str], None], on_close: Callable[[socket.socket], None]
    ) -> None:
        """`on_open(listener, name)` is called for each new listener, and `on_close(socket)` before any is closed."""
        self._on_open = on_open
        self._on_close = on_close
        self._dedicated: dict[str, DedicatedAddress] = {}

    def sync(self, ports_by_name: Mapping[str, Set[int]], router: SocketAddress) -> None:
        """Listen on exactly these endpoints' addresses, each on the router's port and on its given ports."""
        for removed in self._dedicated.keys() - ports_by_name.keys():
            self._close_listeners(self._dedicated.pop(removed).listeners)
        for name, ports in ports_by_name.items():
            dedicated = self._dedicated.get(name) or self._dedicated.setdefault(
                name, self._allocate(name, router)
            )
            stale = {
                port: dedicated.listeners.pop(port)
                for port in dedicated.listeners.keys() - ports - {dedicated.port}
            }
            self._close_listeners(stale)
            if dedicated.address:
                for port in ports - dedicated.listeners.keys():
                    # If the port is taken, the router's port still reaches the endpoint.
                    with suppress(OSError):
                        self._open_listener(name, dedicated, (dedicated.address, port))

    def set_state(self, name: str, state: ListenerState, router: SocketAddress) -> bool:
        """Replace an endpoint's sockets that are in another state. Return whether all of them now accept."""
        dedicated = self._dedicated.get(name, DedicatedAddress())
        host = dedicated.address or router[0]
        for port in [port for port in dedicated.listeners if dedicated.states[port] is not state]:
            self._close_listeners({port: dedicated.listeners[port]})
            if state is not ListenerState.REFUSING:
                with suppress(OSError):  # the port is taken for now, so the next call tries again
                    self._open_listener(name, dedicated, (host, port), state)
                    continue
            dedicated.listeners[port] = _reserve_port(host, port)
            dedicated.states[port] = ListenerState.REFUSING
        return all(dedicated.states[port] is ListenerState.ACCEPTING for port in dedicated.listeners)

    def socket_address(self, name: str, router: SocketAddress) -> SocketAddress:
        """Return the address that reaches an endpoint without a server name, or `router` if it has none."""
        dedicated = self._dedicated.get(name, DedicatedAddress())
        return dedicated.address or router[0], dedicated.port or router[1]

    def listening_ports(self, name: str) -> Set[int]:
        """Return the ports that are open on an endpoint's dedicated IP address."""
        dedicated = self._dedicated.get(name, DedicatedAddress())
        return dedicated.listeners.keys() if dedicated.address else frozenset()

    def _allocate(self, name: str, router: SocketAddress) -> DedicatedAddress:
        for attempt in range(MAX_HASH_ATTEMPTS):
            dedicated = DedicatedAddress(hash_to_loopback_address(name, attempt), router[1])
            with suppress(OSError):
                self._open_listener(name, dedicated, (dedicated.address, dedicated.port))
                return dedicated
        dedicated = DedicatedAddress()
        with suppress(OSError):
            dedicated.port = self._open_listener(name, dedicated, (router[0], any_reachable_port()))
        return dedicated

    def _open_listener(
        self,
        name: str,
        dedicated: DedicatedAddress,
        address: SocketAddress,
        state: ListenerState = ListenerState.ACCEPTING,
    ) -> int:
        listener = create_listener(*address)
        if state is ListenerState.DROPPING:
            drop_incoming_packets(listener)
        port: int = listener.getsockname()[1]
        dedicated.listeners[port] = listener
        dedicated.states[port] = state
        self._on_open(listener, name)
        return port

    def _close_listeners(self, listeners: Mapping[int, socket.socket]) -> None:
        for listener in listeners.values():
            self._on_close(listener)
            listener.close()


@dataclass(frozen=True, slots=True)
class PublishedPorts:
    """The ports on which a region also accepts connections from other machines, as it must in a container."""

    api: int
    endpoints: Mapping[int, str]
    """The endpoint for each port, for clients that use none of Aurora's host names, such as those using localhost."""


def choose_router_address(preferred: SocketAddress | None = None) -> SocketAddress:
    """Return a free loopback address for the router, with port 5432 if possible.

    With PostgreSQL's default port (FACTS 3.8), commands copied from AWS work unchanged. Linux listens on all of
    127.0.0.0/8, so a second region gets the next address. On other systems, or if a server listens on all addresses,
    the router gets another port of 127.0.0.1. Raise NoFreePortError.
    """
    candidates = [preferred] if preferred else []
    last = MAX_ROUTER_ADDRESSES if sys.platform == "linux" else 1
    candidates += [(f"127.0.0.{number}", POSTGRESQL_PORT) for number in range(1, last + 1)]
    for host, port in () if read_port_block() else candidates:
        if is_port_free(host, port):
            return host, port
    return LOOPBACK, find_free_port()

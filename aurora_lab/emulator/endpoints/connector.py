"""Connects an accepted client to its backend, or refuses it.

    read the handshake -> resolve the server name -> connect to the backend -> hand both sockets to the forwarder
            |                      |                         |
            +----------------------+-------------------------+--> refuse: send the client an error, then close

Each connection is one coroutine on plain sockets. A client has `handshake_timeout` seconds for its handshake, and
the same time to read a refusal. An instance has `backend_timeout` seconds to respond, not counting the time to resume
from a pause. That timeout is long, because a hung server makes clients hang on AWS, too. The wait ends early if
the client disconnects.

In MySQL's protocol the server speaks first, so the client can't name its endpoint. The address or port that it
connects to must identify the endpoint, so `addresses.py` gives each a dedicated one. On the router's main address, a
port identifies an endpoint only if exactly one cluster uses that port.

A backend may be a listener in this process instead of a database server. If a PostgreSQL client sends no server name,
its endpoint is recorded here, so that such a listener can look it up (see `pop_requested_host`).
"""

import asyncio
import contextlib
import errno
import os
import socket
import ssl
from collections import OrderedDict
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any

from aurora_lab.emulator.endpoints import peers, refusal
from aurora_lab.emulator.endpoints.addresses import SocketAddress
from aurora_lab.emulator.endpoints.dns import NoTargetError, Resolver, Target, UnknownNameError, Zone
from aurora_lab.emulator.endpoints.handshake import (
    SSL_REQUEST,
    CancelRequest,
    ClientDisconnected,
    HandshakeEvent,
    HandshakeParser,
    PlainStartup,
    ProtocolViolation,
    SendReply,
    TlsHello,
)
from aurora_lab.emulator.endpoints.names import (
    DSQL_DOMAIN,
    EndpointKind,
    is_aws_database_host,
    parse_host_name,
)
from aurora_lab.emulator.endpoints.outages import Outages
from aurora_lab.emulator.endpoints.refusal import Refusal, RefusalReason, TlsRefusalSession

RECV_BYTES = 16 * 1024
LINGER_SECONDS = 1.0
"""How long a refused client may take to read and close."""
READY_POLL_SECONDS = 0.02
"""The interval for polling an instance that isn't ready, such as a paused one."""
SYN_TIMEOUT_SECONDS = 130.0
"""The time after which Linux gives up connecting to a host that drops all packets."""
CANCEL_TIMEOUT_SECONDS = 2.0
"""How long an instance may take for a cancel request. Every Ctrl-C waits this long if one instance is frozen."""

_ER_HOST_NOT_PRIVILEGED = 1130
"""MySQL's error number for a refused host. Clients display the message that comes with it."""

_requested_hosts: OrderedDict[Any, str] = OrderedDict()
"""The endpoint that each client requested, keyed by the router-side address of its backend connection."""
MAX_REQUESTED_HOSTS = 1024
"""The size limit of `_requested_hosts`. Entries are only popped if the backend is a listener in this process, so
without a limit those for database servers would pile up.
"""


class _RefusedError(Exception):
    """The connection is refused. `plaintext` is the response for a client without TLS."""

    def __init__(self, refused: Refusal, plaintext: bytes | None = None) -> None:
        super().__init__(refused.message)
        self.refused = refused
        self.plaintext = refused.encode() if plaintext is None else plaintext


class _ClientDisconnectedError(Exception):
    """The client has closed the connection."""


class _BlackholedError(Exception):
    """The client's instance has vanished, and `Outages` has taken over its connection."""


@dataclass(frozen=True, slots=True)
class Connector:
    """Handles the handshake of accepted clients and connects them to their backends.

    - `forward(client, server, instance)` takes over an established connection.
    - `is_ready(instance)` returns whether an instance accepts connections now. Until it does, the client waits.
    - `ports()` returns the ports that the router listens on.
    - `endpoints_by_port` gives the endpoint for clients that use none of Aurora's host names.
    - `on_connect(name, instance, requested_at)` and `on_refusal(refusal)` report the outcome.
    - `tls_context(server_name)` returns the TLS context for refusing a client.
    """

    resolver: Resolver
    outages: Outages
    backends: Callable[[], Iterable[SocketAddress]]
    tls_context: Callable[[str | None], ssl.SSLContext]
    forward: Callable[[socket.socket, socket.socket, str], None]
    is_ready: Callable[[str], bool]
    ports: Callable[[], Iterable[int]]
    endpoints_by_port: Mapping[int, str]
    on_connect: Callable[[str, str, datetime], None]
    on_refusal: Callable[[Refusal], None]
    handshake_timeout: float
    backend_timeout: float

    async def connect_client(self, client: socket.socket, endpoint: str | None = None) -> bool:
        """Connect a client to its backend. Return False if it was refused or disconnected; the caller closes it.

        `endpoint` is the endpoint whose dedicated address the client connected to, if any.
        """
        hello: TlsHello | None = None
        endpoint = endpoint or self.endpoints_by_port.get(client.getsockname()[1])
        mysql_endpoint = find_mysql_endpoint(self.resolver.zone, endpoint, client)
        try:
            configure_socket(client)
            denied_uid = peers.unauthorized_peer_uid(client)
            # A MySQL client sends nothing until the server has greeted it.
            event = None if mysql_endpoint else await self._read_handshake(client)
            hello = event if isinstance(event, TlsHello) else None
            if denied_uid is not None:
                raise _RefusedError(refusal.unauthorized_user_error(denied_uid))
            if event is None or isinstance(event, (TlsHello, PlainStartup)):
                requested_at = datetime.now(UTC)
                name = mysql_endpoint or _requested_name(hello, endpoint)
                if name is None:
                    raise _missing_endpoint_error(client, event)
                server, instance = await self._connect_backend(client, name, event)
                self.on_connect(name, instance, requested_at)
                self.forward(client, server, instance)
                return True
            if isinstance(event, CancelRequest):
                await self._broadcast_cancel(event.packet)
        except _RefusedError as error:
            self.on_refusal(error.refused)
            if mysql_endpoint:
                error.plaintext = mysql_error_packet(error.refused)
            with contextlib.suppress(OSError):  # includes TimeoutError
                await self._send_refusal(client, hello, error)
        except _BlackholedError:
            return True
        except _ClientDisconnectedError, OSError:
            pass
        return False

    async def _read_handshake(self, client: socket.socket) -> HandshakeEvent:
        """Return the handshake's final event. Raise _RefusedError."""
        loop = asyncio.get_running_loop()
        parser = HandshakeParser()
        event: HandshakeEvent | None = None
        try:
            async with asyncio.timeout(self.handshake_timeout):
                while event is None:
                    data = await loop.sock_recv(client, RECV_BYTES)
                    if data:
                        parser.receive(data)
                    else:
                        parser.receive_eof()
                    event = parser.next_event()
                    if isinstance(event, SendReply):
                        await loop.sock_sendall(client, event.data)
                        event = None
        except TimeoutError:
            raise _RefusedError(refusal.handshake_timeout_error(self.handshake_timeout)) from None
        if isinstance(event, ProtocolViolation):
            alert = refusal.DECODE_ERROR_ALERT if event.in_tls else None
            raise _RefusedError(refusal.protocol_violation_error(event), alert)
        if isinstance(event, ClientDisconnected):
            raise _ClientDisconnectedError
        return event

    async def _connect_backend(
        self, client: socket.socket, name: str, handshake: TlsHello | PlainStartup | None
    ) -> tuple[socket.socket, str]:
        """Connect to the instance that `name` resolves to, and replay the client's handshake there.

        Return the socket and the instance's name. Raise _RefusedError or _BlackholedError. The task is canceled if
        the client disconnects.
        """
        port = self.resolver.endpoint_port(name)
        requested_port = client.getsockname()[1]
        # Refuse a client that uses the wrong port, but only if both ports are the router's. If the endpoint's port
        # isn't, another program holds it, so any of the router's ports may reach the endpoint. If the requested port
        # isn't, it is a port dedicated to this endpoint.
        if (
            port is not None
            and port != requested_port
            and {port, requested_port} <= set(self.ports())
            and requested_port not in self.endpoints_by_port
        ):
            raise _RefusedError(refusal.wrong_port_error(name, port, requested_port))
        try:
            target = self.resolver.resolve(name)
        except UnknownNameError as error:
            raise _RefusedError(refusal.unknown_name_error(error)) from None
        except NoTargetError as error:
            raise _RefusedError(refusal.no_target_error(error)) from None
        if self.resolver.drops_packets(name, target):
            with _cancel_on_disconnect(client):
                await asyncio.sleep(SYN_TIMEOUT_SECONDS)
            raise _RefusedError(refusal.connection_timeout_error(name))
        try:
            server = create_tcp_socket(target.host)
        except OSError:
            raise _RefusedError(refusal.too_many_connections_error()) from None
        try:
            if self.outages.is_held(name, target):
                raise ConnectionRefusedError(errno.ECONNREFUSED, os.strerror(errno.ECONNREFUSED))
            with _cancel_on_disconnect(client):
                while not self.is_ready(target.instance):
                    await asyncio.sleep(READY_POLL_SECONDS)
                async with asyncio.timeout(self.backend_timeout):
                    await _replay_handshake(server, target, handshake, name)
        except BaseException as error:
            server.close()
            if isinstance(error, OSError):  # includes TimeoutError
                if self.outages.blackhole_if_vanished(client, name, target):
                    raise _BlackholedError from None
                cause = os.strerror(error.errno).lower() if error.errno else "no answer"
                raise _RefusedError(refusal.backend_unavailable_error(name, target, cause)) from None
            raise
        return server, target.instance

    async def _send_refusal(
        self, client: socket.socket, hello: TlsHello | None, error: _RefusedError
    ) -> None:
        """Send the client the error, and wait until it has read it. Raise OSError or TimeoutError."""
        loop = asyncio.get_running_loop()
        async with asyncio.timeout(self.handshake_timeout):
            if hello is None:
                await loop.sock_sendall(client, error.plaintext)
            else:
                tls = TlsRefusalSession(self.tls_context(hello.server_name), error.refused)
                await loop.sock_sendall(client, tls.receive(hello.data))
                while not tls.done:
                    await loop.sock_sendall(client, tls.receive(await loop.sock_recv(client, RECV_BYTES)))
        # Closing a socket with unread bytes resets the connection, and the client may lose the message.
        client.shutdown(socket.SHUT_WR)
        async with asyncio.timeout(LINGER_SECONDS):
            while await loop.sock_recv(client, RECV_BYTES):
                pass

    async def _broadcast_cancel(self, packet: bytes) -> None:
        """Send a cancel request to every instance. Only the one that issued its key accepts it."""
        await asyncio.gather(*(_send_cancel(address, packet) for address in set(self.backends())))


def _requested_name(hello: TlsHello | None, endpoint: str | None) -> str | None:
    """Return the endpoint that a PostgreSQL client wants, given the one whose address it connected to."""
    name = hello.server_name if hello is not None else None
    # Aurora DSQL identifies its clusters only by the server name.
    if endpoint is None or endpoint.endswith(f".{DSQL_DOMAIN}"):
        return name
    # Clients also send other names, such as localhost or an alias in a container network.
    return name if name is not None and is_aws_database_host(name) else endpoint


def _missing_endpoint_error(
    client: socket.socket, handshake: TlsHello | PlainStartup | None
) -> _RefusedError:
    """Return the error for a client whose handshake names no endpoint."""
    if isinstance(handshake, PlainStartup):
        return _RefusedError(refusal.unroutable_plaintext_error(handshake, client.getpeername()[0]))
    return _RefusedError(refusal.missing_sni_error())


async def _replay_handshake(
    server: socket.socket, target: Target, handshake: TlsHello | PlainStartup | None, name: str
) -> None:
    """Connect to the target and send it the client's handshake, if any. Raise OSError or _RefusedError."""
    loop = asyncio.get_running_loop()
    await loop.sock_connect(server, (target.host, target.port))
    if handshake is None:
        return
    if isinstance(handshake, PlainStartup):
        record_requested_host(server.getsockname(), name)
        await loop.sock_sendall(server, handshake.packet)
        return
    if handshake.server_name is None:
        record_requested_host(server.getsockname(), name)
    if not handshake.is_direct:
        await loop.sock_sendall(server, SSL_REQUEST)
        reply = await loop.sock_recv(server, 1)
        if reply == b"N":
            raise _RefusedError(refusal.backend_without_tls_error(target))
        if reply != b"S":
            raise ConnectionResetError(errno.ECONNRESET, os.strerror(errno.ECONNRESET))
    await loop.sock_sendall(server, handshake.data)


async def _send_cancel(address: SocketAddress, packet: bytes) -> None:
    loop = asyncio.get_running_loop()
    with contextlib.suppress(OSError), create_tcp_socket(address[0]) as server:
        async with asyncio.timeout(CANCEL_TIMEOUT_SECONDS):
            await loop.sock_connect(server, address)
            await loop.sock_sendall(server, packet)
            # The instance closes the connection when it has passed the request on.
            while await loop.sock_recv(server, RECV_BYTES):
                pass


@contextlib.contextmanager
def _cancel_on_disconnect(client: socket.socket) -> Iterator[None]:
    """Cancel the current task if the client disconnects. None of the client's bytes are consumed."""
    loop = asyncio.get_running_loop()
    task = asyncio.current_task()

    def on_readable() -> None:
        try:
            closed = not client.recv(1, socket.MSG_PEEK)
        except BlockingIOError:
            return
        except OSError:
            closed = True
        loop.remove_reader(client)
        if closed and task is not None:
            task.cancel()

    loop.add_reader(client, on_readable)
    try:
        yield
    finally:
        loop.remove_reader(client)


def create_tcp_socket(host: str) -> socket.socket:
    """Return a non-blocking socket for the IP address `host`. Raise OSError if no file descriptor is free."""
    sock = socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET)
    configure_socket(sock)
    return sock


def configure_socket(connection: socket.socket) -> None:
    """Make a socket non-blocking and disable Nagle's algorithm."""
    connection.setblocking(False)
    # PostgreSQL and libpq send complete messages; waiting for more would only delay each answer.
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)


def find_mysql_endpoint(zone: Zone, endpoint: str | None, client: socket.socket) -> str | None:
    """Return the endpoint that a client is connecting to if its server speaks first, otherwise None.

    `endpoint` is the endpoint whose dedicated address or port the client connected to, if any.
    """
    if endpoint is not None:
        record = zone.find_record(endpoint)
        return endpoint if record is not None and record.server_speaks_first else None
    port = client.getsockname()[1]
    records = [
        record for record in zone.records().values() if record.server_speaks_first and record.port == port
    ]
    clusters = [
        candidate.name
        for candidate in records
        if getattr(parse_host_name(candidate.name), "kind", None) is EndpointKind.WRITER
    ]
    return clusters[0] if len(clusters) == 1 else None


def mysql_error_packet(refused: Refusal) -> bytes:
    """Encode a refusal as a MySQL error packet, which replaces the server's greeting.

    Return no bytes if the instance isn't accepting connections. AWS's drivers search for the new writer when a
    connection fails, but not when a server responds with an error.
    """
    if refused.reason is RefusalReason.NOT_ACCEPTING:
        return b""
    text = f"{refused.message}. {refused.hint}".strip().encode()[:1000]
    body = b"\xff" + _ER_HOST_NOT_PRIVILEGED.to_bytes(2, "little") + text
    return len(body).to_bytes(3, "little") + b"\0" + body


def record_requested_host(address: Any, host: str) -> None:
    """Record the endpoint of the backend connection whose router-side address is `address`."""
    _requested_hosts[address] = host
    _requested_hosts.move_to_end(address)
    if len(_requested_hosts) > MAX_REQUESTED_HOSTS:
        _requested_hosts.popitem(last=False)


def pop_requested_host(address: Any) -> str:
    """Remove and return the endpoint recorded for a listener's peer address, or "" if there is none."""
    return _requested_hosts.pop(address, "")

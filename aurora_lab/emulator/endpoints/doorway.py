"""The doorway: connects a client to its instance, or refuses it.

    read the opening -> resolve the server name -> connect to the instance -> hand both sockets to the pump
           |                     |                        |
           +---------------------+------------------------+--> refuse: tell the client why, then close

Each connection is one coroutine on plain sockets. A client has `opening_seconds` for its opening, and again
to read a refusal; an instance has `server_seconds` to answer. That is long, because a server that hangs makes
clients hang on AWS, too; but a client that gives up is noticed. The wait for a resuming instance doesn't
count.
"""

from __future__ import annotations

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
from aurora_lab.emulator.endpoints.dns import NoTargetError, Resolver, Target, UnknownNameError, Zone
from aurora_lab.emulator.endpoints.names import DSQL_DOMAIN, EndpointKind, is_aurora, parse
from aurora_lab.emulator.endpoints.opening import (
    SSL_REQUEST,
    Answer,
    CancelRequest,
    Event,
    Gone,
    Opening,
    PlainStartup,
    TlsHello,
    Violation,
)
from aurora_lab.emulator.endpoints.refusal import Reason, Refusal, TlsRefusal

PIECE = 16 * 1024
"""Bytes read at a time while a connection opens."""
LINGER_SECONDS = 1.0
"""How long a refused client may take to read and close."""
READY_SECONDS = 0.02
"""The interval at which an instance that isn't ready is checked, such as a paused one."""
DROPPED_SECONDS = 130.0
"""The time after which Linux gives up a connection whose packets get no answer."""
CANCEL_SECONDS = 2.0
"""How long an instance may take for a cancel request: every Ctrl-C waits for a frozen one."""


class _RefusedError(Exception):
    """The connection is refused. `plain`: the bytes for a client without TLS."""

    def __init__(self, refused: Refusal, plain: bytes | None = None) -> None:
        super().__init__(refused.message)
        self.refused = refused
        self.plain = refused.encode() if plain is None else plain


class _GoneError(Exception):
    """The client has gone."""


@dataclass(frozen=True, slots=True)
class Doorway:
    """Everything that opens connections. `admit(client, server, instance)` takes over an open one.

    `ready(instance)` returns whether an instance may be connected to now; until then the client waits.
    `ports()` are the ports on which clients connect; `by_port` has endpoints for those that use none of
    Aurora's names. `connected(name, instance, asked)` is called for every
    open connection, with the moment of its request; `refused(reason)` for every refusal.
    `context_for(server_name)` returns the TLS context for refusing a client.
    """

    resolver: Resolver
    backends: Callable[[], Iterable[tuple[str, int]]]
    context_for: Callable[[str | None], ssl.SSLContext]
    admit: Callable[[socket.socket, socket.socket, str], None]
    ready: Callable[[str], bool]
    ports: Callable[[], Iterable[int]]
    by_port: Mapping[int, str]
    connected: Callable[[str, str, datetime], None]
    refused: Callable[[Refusal], None]
    opening_seconds: float
    server_seconds: float

    async def serve(self, client: socket.socket, endpoint: str | None = None) -> bool:
        """Open a client's connection. False: it was refused or has ended, and the caller closes it.

        `endpoint`: the endpoint whose own address the client connected to, if any.
        """
        hello: TlsHello | None = None
        endpoint = endpoint or self.by_port.get(client.getsockname()[1])
        if (greeted := endpoint_for(self.resolver.zone, endpoint, client)) is not None:
            return await self._open_greeted(client, greeted)
        try:
            prepare(client)
            stranger = peers.stranger(client)
            event = await self._read_opening(client)
            hello = event if isinstance(event, TlsHello) else None
            if stranger is not None:
                raise _RefusedError(refusal.stranger(stranger))
            if isinstance(event, (TlsHello, PlainStartup)):
                asked = datetime.now(UTC)
                name = hello.server_name if hello is not None else None
                # Aurora DSQL identifies its clusters only by the server name.
                if endpoint is not None and not endpoint.endswith(f".{DSQL_DOMAIN}"):
                    # Clients also send names of other kinds: localhost, or an alias in a network of containers.
                    name = name if name is not None and is_aurora(name) else endpoint
                if name is None:
                    raise _unnamed(client, event)
                server, instance = await self._reach(client, name, event)
                self.connected(name, instance, asked)
                self.admit(client, server, instance)
                return True
            if isinstance(event, CancelRequest):
                await self._broadcast(event.packet)
        except _RefusedError as error:
            self.refused(error.refused)
            with contextlib.suppress(OSError):  # TimeoutError is one too
                await self._refuse(client, hello, error)
        except (_GoneError, OSError):
            pass
        return False

    async def _open_greeted(self, client: socket.socket, name: str) -> bool:
        """As `serve`, for an endpoint whose server speaks first."""
        try:
            prepare(client)
            if (stranger := peers.stranger(client)) is not None:
                raise _RefusedError(refusal.stranger(stranger))
            asked = datetime.now(UTC)
            server, instance = await self._reach(client, name, None)
            self.connected(name, instance, asked)
            self.admit(client, server, instance)
            return True
        except _RefusedError as error:
            self.refused(error.refused)
            with contextlib.suppress(OSError):
                await self._refuse(client, None, _RefusedError(error.refused, error_packet(error.refused)))
        except (_GoneError, OSError):
            pass
        return False

    async def _read_opening(self, client: socket.socket) -> Event:
        """The event that ends the opening. Raises _RefusedError."""
        loop = asyncio.get_running_loop()
        opening = Opening()
        event: Event | None = None
        try:
            async with asyncio.timeout(self.opening_seconds):
                while event is None:
                    data = await loop.sock_recv(client, PIECE)
                    if data:
                        opening.receive(data)
                    else:
                        opening.end()
                    event = opening.next_event()
                    if isinstance(event, Answer):
                        await loop.sock_sendall(client, event.data)
                        event = None
        except TimeoutError:
            raise _RefusedError(refusal.too_slow(self.opening_seconds)) from None
        if isinstance(event, Violation):
            alert = refusal.DECODE_ERROR_ALERT if event.tls else None
            raise _RefusedError(refusal.protocol_violation(event), alert)
        if isinstance(event, Gone):
            raise _GoneError
        return event

    async def _reach(
        self, client: socket.socket, name: str, opening: TlsHello | PlainStartup | None
    ) -> tuple[socket.socket, str]:
        """A socket to the name's instance, with the client's opening repeated there, and the instance's name.

        Raises _RefusedError. Is canceled when the client closes the connection.
        """
        port, asked = self.resolver.port(name), client.getsockname()[1]
        # If another program has the endpoint's port, the other ports lead to the endpoint, too. And what is no port of
        # the router belongs to this endpoint alone.
        if (
            port is not None
            and port != asked
            and {port, asked} <= set(self.ports())
            and asked not in self.by_port
        ):
            raise _RefusedError(refusal.other_port(name, port, asked))
        try:
            target = self.resolver.resolve(name)
        except UnknownNameError as error:
            raise _RefusedError(refusal.unknown_name(error)) from None
        except NoTargetError as error:
            raise _RefusedError(refusal.no_target(error)) from None
        if self.resolver.drops(name, target):
            with _cancelled_when_closed(client):
                await asyncio.sleep(DROPPED_SECONDS)
            raise _GoneError
        try:
            server = new_socket(target.host)
        except OSError:
            raise _RefusedError(refusal.too_many()) from None
        try:
            with _cancelled_when_closed(client):
                while not self.ready(target.instance):
                    await asyncio.sleep(READY_SECONDS)
                async with asyncio.timeout(self.server_seconds):
                    await _greet(server, target, opening, name)
        except BaseException as error:
            server.close()
            if isinstance(error, OSError):  # TimeoutError is one too
                trouble = os.strerror(error.errno).lower() if error.errno else "no answer"
                raise _RefusedError(refusal.not_accepting(name, target, trouble)) from None
            raise
        return server, target.instance

    async def _refuse(self, client: socket.socket, hello: TlsHello | None, error: _RefusedError) -> None:
        """Send the client the reason, and wait until it has read it. Raises OSError or TimeoutError."""
        loop = asyncio.get_running_loop()
        async with asyncio.timeout(self.opening_seconds):
            if hello is None:
                await loop.sock_sendall(client, error.plain)
            else:
                tls = TlsRefusal(self.context_for(hello.server_name), error.refused)
                await loop.sock_sendall(client, tls.receive(hello.data))
                while not tls.done:
                    await loop.sock_sendall(client, tls.receive(await loop.sock_recv(client, PIECE)))
        # Closing a socket with unread bytes resets the connection, and the client may lose the message.
        client.shutdown(socket.SHUT_WR)
        async with asyncio.timeout(LINGER_SECONDS):
            while await loop.sock_recv(client, PIECE):
                pass

    async def _broadcast(self, packet: bytes) -> None:
        """Pass a cancel request to every instance: only the one that issued its key accepts it."""
        await asyncio.gather(*(_send_cancel(address, packet) for address in set(self.backends())))


def _unnamed(client: socket.socket, opening: TlsHello | PlainStartup) -> _RefusedError:
    """The refusal for a client whose opening names no endpoint."""
    if isinstance(opening, PlainStartup):
        return _RefusedError(refusal.no_tls(opening, client.getpeername()[0]))
    return _RefusedError(refusal.no_server_name())


async def _greet(
    server: socket.socket, target: Target, opening: TlsHello | PlainStartup | None, name: str
) -> None:
    """Connect to the instance, and repeat the client's opening there, if any. Raises OSError, _RefusedError."""
    loop = asyncio.get_running_loop()
    await loop.sock_connect(server, (target.host, target.port))
    if opening is None:
        return
    if isinstance(opening, PlainStartup):
        make(server.getsockname(), name)
        await loop.sock_sendall(server, opening.packet)
        return
    if opening.server_name is None:
        make(server.getsockname(), name)
    if not opening.direct:
        await loop.sock_sendall(server, SSL_REQUEST)
        answer = await loop.sock_recv(server, 1)
        if answer == b"N":
            raise _RefusedError(refusal.backend_without_tls(target))
        if answer != b"S":
            raise ConnectionResetError(errno.ECONNRESET, os.strerror(errno.ECONNRESET))
    await loop.sock_sendall(server, opening.data)


async def _send_cancel(address: tuple[str, int], packet: bytes) -> None:
    loop = asyncio.get_running_loop()
    with contextlib.suppress(OSError), new_socket(address[0]) as server:
        async with asyncio.timeout(CANCEL_SECONDS):
            await loop.sock_connect(server, address)
            await loop.sock_sendall(server, packet)
            # The instance closes the connection when it has passed the request on.
            while await loop.sock_recv(server, PIECE):
                pass


@contextlib.contextmanager
def _cancelled_when_closed(client: socket.socket) -> Iterator[None]:
    """Cancel the present task when the client closes the connection. Reads none of the client's bytes."""
    loop, task = asyncio.get_running_loop(), asyncio.current_task()

    def look() -> None:
        try:
            closed = not client.recv(1, socket.MSG_PEEK)
        except BlockingIOError:
            return
        except OSError:
            closed = True
        loop.remove_reader(client)
        if closed and task is not None:
            task.cancel()

    loop.add_reader(client, look)
    try:
        yield
    finally:
        loop.remove_reader(client)


def new_socket(host: str) -> socket.socket:
    """A non-blocking TCP socket for an IP address. Raises OSError without a free file descriptor."""
    new = socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET)
    prepare(new)
    return new


def prepare(connection: socket.socket) -> None:
    """Set the options of all the router's sockets."""
    connection.setblocking(False)
    # PostgreSQL and libpq send complete messages; waiting for more would only delay each answer.
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)


# Connections to servers that speak first, as MySQL's do: the client says nothing by which its endpoint could be
# known.
#
# So the address or the port that it connects to has to tell. `addresses` gives each endpoint one of its own; at the
# router's own address, a port leads somewhere only if it belongs to one cluster alone.

_NOT_ALLOWED = 1130
"""MySQL's number for a refused host, with which clients show the message."""


def endpoint_for(zone: Zone, endpoint: str | None, client: socket.socket) -> str | None:
    """The endpoint that a client wants, if its server speaks first; otherwise None.

    `endpoint`: the one whose own address or port the client has connected to, if any.
    """
    if endpoint is not None:
        record = zone.find(endpoint)
        return endpoint if record is not None and record.greets else None
    port = client.getsockname()[1]
    found = [record for record in zone.records().values() if record.greets and record.port == port]
    clusters = [each.name for each in found if getattr(parse(each.name), "kind", None) is EndpointKind.WRITER]
    return clusters[0] if len(clusters) == 1 else None


def error_packet(refused: Refusal) -> bytes:
    """A refusal in MySQL's protocol, in place of the server's greeting.

    It is empty if an instance doesn't accept connections: AWS's drivers look for the new writer when a connection
    fails, but not when a server answers with an error.
    """
    if refused.reason is Reason.NOT_ACCEPTING:
        return b""
    text = f"{refused.message}. {refused.hint}".strip().encode()[:1000]
    body = b"\xff" + _NOT_ALLOWED.to_bytes(2, "little") + text
    return len(body).to_bytes(3, "little") + b"\0" + body


# How the router tells a front door the host for a client that doesn't name one itself.
#
# The door identifies the connection by the router's address at its other end.

KEPT = 1024
"""The maximum number of remembered hosts: those of connections straight to a server are never asked for."""
_hosts: OrderedDict[Any, str] = OrderedDict()


def make(address: Any, host: str) -> None:
    """Record the host for the connection from this address."""
    _hosts[address] = host
    _hosts.move_to_end(address)
    if len(_hosts) > KEPT:
        _hosts.popitem(last=False)


def host_of(address: Any) -> str:
    """The host for a connection from this address; empty if unknown."""
    return _hosts.pop(address, "")

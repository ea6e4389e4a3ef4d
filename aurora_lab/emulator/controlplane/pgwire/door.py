"""A front door for PostgreSQL clients: ends their TLS, and reads the user and host name that they ask for.

The region's router sends connections for some host names here. Each gets its own thread.
"""

from __future__ import annotations

import logging
import select
import socket
import ssl
import threading
from abc import ABC, abstractmethod
from contextlib import closing, suppress
from dataclasses import dataclass, field
from pathlib import Path
from time import sleep

from aurora_lab.emulator.controlplane.pgwire.messages import PIECE, Channel, ClosedError
from aurora_lab.emulator.dataplane.connections import Address
from aurora_lab.emulator.endpoints.doorway import host_of
from aurora_lab.emulator.endpoints.names import normal
from aurora_lab.emulator.endpoints.opening import PlainStartup
from aurora_lab.emulator.endpoints.peers import stranger
from aurora_lab.emulator.endpoints.refusal import ALPN_PROTOCOL, no_tls
from aurora_lab.emulator.endpoints.router import OUT_OF_FILES_SECONDS

LOGIN_SECONDS = 30.0
SSL_REQUEST, CANCEL_REQUEST, PROTOCOL_3 = 80877103, 80877102, 3
TLS_RECORD = 0x16

log = logging.getLogger(__name__)


class Door(ABC):
    """Listens on a port of the loopback address."""

    takes_plain = False
    """Whether a client may do without TLS."""

    def __init__(self, name: str, certificate: Path, key: Path) -> None:
        """`name` is for threads and the log."""
        self._name = name
        self._context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self._context.load_cert_chain(certificate, key)
        self._context.set_alpn_protocols([ALPN_PROTOCOL])
        self._context.sni_callback = _remember_name
        self._listener = socket.create_server(("127.0.0.1", 0), backlog=512)
        host, port = self._listener.getsockname()
        self.address: Address = (host, port)
        """The door's address, even after its end: names still lead there while the region ends."""
        self._closed = False
        self._clients_lock = threading.Lock()
        self._clients: dict[socket.socket, str] = {}
        threading.Thread(target=self._accept, name=name, daemon=True).start()

    @abstractmethod
    def serve(self, channel: Channel, host: str, options: dict[str, str]) -> None:
        """Serve a client until it leaves. `options`: the user, database and settings that it has sent.

        Raises ClosedError, OSError if the connection ends.
        """

    @abstractmethod
    def cancel(self, key: bytes) -> None:
        """Cancel the statement of the client that received this key."""

    def close(self) -> None:
        """Accept no more connections, and end the open ones."""
        self._closed = True
        with suppress(OSError):
            self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()
        self.hang_up()

    def hang_up(self, host: str | None = None) -> None:
        """End the connections to a host name, or all connections."""
        with self._clients_lock:
            clients = [client for client, name in self._clients.items() if host in (None, name)]
        for client in clients:
            with suppress(OSError):
                socket.socket.shutdown(client, socket.SHUT_RDWR)

    def clients(self, host: str) -> int:
        """The number of open connections to a host name."""
        with self._clients_lock:
            return sum(name == host for name in self._clients.values())

    def _accept(self) -> None:
        while True:
            try:
                client, _ = self._listener.accept()
            except OSError:
                if self._closed:
                    return
                sleep(OUT_OF_FILES_SECONDS)
                continue
            threading.Thread(
                target=self._welcome, args=(client,), name=f"{self._name}: a client", daemon=True
            ).start()

    def _welcome(self, plain: socket.socket) -> None:
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        plain.settimeout(LOGIN_SECONDS)
        try:
            with closing(plain):
                # Only the router may connect, for its clients: other users of the machine are rejected.
                channel = None if stranger(plain) is not None else self._begin(plain)
                if channel is not None:
                    with closing(channel.connection):
                        self._hear(channel)
        except (ClosedError, OSError, ValueError):
            pass
        except Exception:
            log.exception("%s: a connection ended by an error of ours", self._name)

    def _begin(self, plain: socket.socket) -> Channel | None:
        """The channel to a client, usually with TLS; None if the client needs no session."""
        is_direct = plain.recv(1, socket.MSG_PEEK) == bytes([TLS_RECORD])
        if not is_direct:
            opening = Channel(plain)
            head = opening.exactly(8)
            length, code = int.from_bytes(head[:4], "big"), int.from_bytes(head[4:], "big")
            if code == CANCEL_REQUEST:
                self.cancel(opening.exactly(length - 8))
                return None
            if code != SSL_REQUEST:
                opening.put_back(head)
                if self.takes_plain:
                    return opening
                _refuse_plain(opening)
                return None
            plain.sendall(b"S")
        channel = Channel(self._context.wrap_socket(plain, server_side=True))
        channel.is_direct = is_direct
        return channel

    def _hear(self, channel: Channel) -> None:
        client = channel.connection
        host = normal(getattr(client, "server_name", "")) or host_of(client.getpeername())
        with self._clients_lock:
            self._clients[client] = host
        try:
            channel.opening = _first_packet(channel)
            code, content = int.from_bytes(channel.opening[4:8], "big"), channel.opening[8:]
            if code == CANCEL_REQUEST:
                # Newer clients encrypt cancel requests, too.
                self.cancel(content)
                # The client takes a proper end of TLS for success, and any other for a failure.
                if isinstance(client, ssl.SSLSocket):
                    with suppress(OSError):
                        client.unwrap()
            elif code >> 16 == PROTOCOL_3:
                self.serve(channel, host, _options(content))
        finally:
            with self._clients_lock:
                self._clients.pop(client, None)


def _refuse_plain(channel: Channel) -> None:
    startup = PlainStartup(_options(_first_packet(channel)[8:]))
    channel.connection.sendall(no_tls(startup, channel.connection.getpeername()[0]).encode())


def _remember_name(client: ssl.SSLObject, name: str | None, _context: ssl.SSLContext) -> None:
    client.server_name = name or ""  # type: ignore[attr-defined]


def _first_packet(channel: Channel) -> bytes:
    length = int.from_bytes(channel.exactly(4), "big")
    if not 8 <= length <= 10_000:
        raise ClosedError
    return length.to_bytes(4, "big") + channel.exactly(length - 4)


def _options(content: bytes) -> dict[str, str]:
    words = content.rstrip(b"\0").decode("utf-8", "replace").split("\0")
    return dict(zip(words[::2], words[1::2], strict=False))


# Passes data between a client and a server, without reading it.
#
# One thread serves both directions, because OpenSSL lets no two threads use the same connection.

MOST_KEPT = 16 * PIECE
"""The most bytes kept for a slow reader; until it catches up, nothing is read from the other side."""
GOODBYE_SECONDS = 5.0


@dataclass(eq=False)
class _Side:
    connection: socket.socket
    waiting: bytearray = field(default_factory=bytearray)
    """Data from the other side, to be sent."""
    closed: bool = False

    def wants(self, other: _Side) -> int:
        listens = 0 if len(other.waiting) >= MOST_KEPT else select.POLLIN
        return listens | (select.POLLOUT if self.waiting else 0)

    def hear(self, other: _Side) -> bool:
        """Receive data for the other side; False if there was none. Raises OSError."""
        if len(other.waiting) >= MOST_KEPT:
            return False
        try:
            piece = self.connection.recv(PIECE)
        except (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError):
            return False
        self.closed = not piece
        other.waiting += piece
        return True

    def say(self) -> bool:
        """Send waiting data; False if none could be sent. Raises OSError."""
        if not self.waiting:
            return False
        try:
            sent = self.connection.send(self.waiting)
        except (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError):
            return False
        del self.waiting[:sent]
        return sent > 0


def pass_on(client: Channel, server: Channel) -> None:
    """Relay data until one side closes its connection. Raises OSError if a connection breaks."""
    sides = _Side(client.connection), _Side(server.connection)
    one, two = sides
    two.waiting += client.rest()
    one.waiting += server.rest()
    poll = select.poll()
    for side in sides:
        side.connection.setblocking(False)
        poll.register(side.connection, select.POLLIN)
    while not (one.closed or two.closed):
        # All four are tried: `poll` doesn't know of data that OpenSSL has read already.
        if any([one.hear(two), two.hear(one), one.say(), two.say()]):
            continue
        poll.modify(one.connection, one.wants(two))
        poll.modify(two.connection, two.wants(one))
        poll.poll()
    for side in sides:
        if side.waiting and not side.closed:
            # This may be the last message, such as why a server has ended the session.
            side.connection.settimeout(GOODBYE_SECONDS)
            side.connection.sendall(side.waiting)

"""A base class for listeners that terminate a PostgreSQL client's TLS and read its startup packet.

The router forwards connections for some host names to such a listener. Each connection gets a thread.
"""

import logging
import socket
import ssl
import threading
from abc import ABC, abstractmethod
from contextlib import closing, suppress
from pathlib import Path
from time import sleep

from aurora_lab.common.threads import start_daemon
from aurora_lab.common.tls import TlsContext
from aurora_lab.emulator.controlplane.pgwire.messages import Channel, ClosedError
from aurora_lab.emulator.dataplane.connections import Address
from aurora_lab.emulator.endpoints.client_hello import HANDSHAKE_RECORD
from aurora_lab.emulator.endpoints.connector import pop_requested_host
from aurora_lab.emulator.endpoints.handshake import (
    CANCEL_REQUEST_CODE,
    MAX_CANCEL_REQUEST_BYTES,
    MAX_STARTUP_PACKET_BYTES,
    SSL_REQUEST_CODE,
    PlainStartup,
)
from aurora_lab.emulator.endpoints.names import normalize_host
from aurora_lab.emulator.endpoints.peers import unauthorized_peer_uid
from aurora_lab.emulator.endpoints.refusal import ALPN_PROTOCOL, tls_required_error
from aurora_lab.emulator.endpoints.router import ACCEPT_RETRY_SECONDS

log = logging.getLogger(__name__)

LOGIN_TIMEOUT_SECONDS = 30.0
PROTOCOL_MAJOR_VERSION = 3
MIN_CANCEL_REQUEST_BYTES = 4 + 4 + 4 + 1
"""The length, the code, the process id and a key of one byte."""


class PostgresListener(ABC):
    """Accepts PostgreSQL clients on a loopback port. Subclasses implement the session."""

    allows_plaintext = False

    def __init__(self, name: str, certificate: Path, key: Path) -> None:
        """`name` is used for thread names and log messages."""
        self._name = name
        self._context = TlsContext(ssl.PROTOCOL_TLS_SERVER)
        self._context.load_cert_chain(certificate, key)
        self._context.set_alpn_protocols([ALPN_PROTOCOL])
        self._context.sni_callback = _store_server_name
        self._listener = socket.create_server(("127.0.0.1", 0), backlog=512)
        host, port = self._listener.getsockname()
        self.address: Address = (host, port)
        """Still set after `close`, because endpoints resolve to this address while the region stops."""
        self._closed = False
        self._clients_lock = threading.Lock()
        self._clients: dict[socket.socket, str] = {}
        start_daemon(self._accept_loop, name=name)

    @abstractmethod
    def serve_client(self, channel: Channel, host: str, options: dict[str, str]) -> None:
        """Serve a client until it disconnects. `options` has the parameters of its startup packet.

        Raise ClosedError or OSError if the connection ends.
        """

    @abstractmethod
    def cancel_statement(self, cancel_key: bytes) -> None:
        """Cancel the statement of the client that received this key."""

    def close(self) -> None:
        """Stop accepting connections, and close the open ones."""
        self._closed = True
        with suppress(OSError):
            self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()
        self.disconnect_clients()

    def disconnect_clients(self, host: str | None = None) -> None:
        """Close the connections to one host name, or all connections."""
        with self._clients_lock:
            clients = [client for client, name in self._clients.items() if host in (None, name)]
        for client in clients:
            with suppress(OSError):
                socket.socket.shutdown(client, socket.SHUT_RDWR)

    def count_clients(self, host: str) -> int:
        """Return the number of open connections to a host name."""
        with self._clients_lock:
            return sum(name == host for name in self._clients.values())

    def _accept_loop(self) -> None:
        while True:
            try:
                client, _ = self._listener.accept()
            except OSError:
                if self._closed:
                    return
                sleep(ACCEPT_RETRY_SECONDS)
                continue
            start_daemon(self._handle_connection, client, name=f"{self._name}: a client")

    def _handle_connection(self, sock: socket.socket) -> None:
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        sock.settimeout(LOGIN_TIMEOUT_SECONDS)
        try:
            with closing(sock):
                # Only the router may connect, on behalf of its clients. Other users of the machine are rejected.
                channel = None if unauthorized_peer_uid(sock) is not None else self._negotiate_tls(sock)
                if channel is not None:
                    with closing(channel.connection):
                        self._handle_startup(channel)
        except ClosedError, OSError, ValueError:
            pass
        except Exception:
            log.exception("%s: unexpected error; the connection was closed", self._name)

    def _negotiate_tls(self, sock: socket.socket) -> Channel | None:
        """Return the channel to the client, usually encrypted, or None after a cancel request or a refusal."""
        is_direct = sock.recv(1, socket.MSG_PEEK) == bytes([HANDSHAKE_RECORD])
        if not is_direct:
            plain_channel = Channel(sock)
            header = plain_channel.read_exactly(8)
            length = int.from_bytes(header[:4], "big")
            code = int.from_bytes(header[4:], "big")
            if code == CANCEL_REQUEST_CODE:
                if MIN_CANCEL_REQUEST_BYTES <= length <= MAX_CANCEL_REQUEST_BYTES:
                    self.cancel_statement(plain_channel.read_exactly(length - 8))
                return None
            if code != SSL_REQUEST_CODE:
                plain_channel.unread(header)
                if self.allows_plaintext:
                    return plain_channel
                _refuse_plaintext(plain_channel)
                return None
            sock.sendall(b"S")
        channel = Channel(self._context.wrap_socket(sock, server_side=True))
        channel.is_direct_tls = is_direct
        return channel

    def _handle_startup(self, channel: Channel) -> None:
        client = channel.connection
        host = normalize_host(getattr(client, "server_name", "")) or pop_requested_host(client.getpeername())
        with self._clients_lock:
            self._clients[client] = host
        try:
            channel.startup_packet = _read_startup_packet(channel)
            code = int.from_bytes(channel.startup_packet[4:8], "big")
            content = channel.startup_packet[8:]
            if code == CANCEL_REQUEST_CODE:
                # Newer clients encrypt cancel requests, too.
                self.cancel_statement(content)
                # The client treats a clean TLS shutdown as success, and any other close as a failure.
                if isinstance(client, ssl.SSLSocket):
                    with suppress(OSError):
                        client.unwrap()
            elif code >> 16 == PROTOCOL_MAJOR_VERSION:
                self.serve_client(channel, host, _parse_startup_options(content))
        finally:
            with self._clients_lock:
                self._clients.pop(client, None)


def _refuse_plaintext(channel: Channel) -> None:
    startup = PlainStartup(_parse_startup_options(_read_startup_packet(channel)[8:]))
    channel.connection.sendall(tls_required_error(startup, channel.connection.getpeername()[0]).encode())


def _store_server_name(client: ssl.SSLObject, name: str | None, _context: ssl.SSLContext) -> None:
    client.server_name = name or ""  # type: ignore[attr-defined]


def _read_startup_packet(channel: Channel) -> bytes:
    length = int.from_bytes(channel.read_exactly(4), "big")
    if not 8 <= length <= MAX_STARTUP_PACKET_BYTES:
        raise ClosedError
    return length.to_bytes(4, "big") + channel.read_exactly(length - 4)


def _parse_startup_options(content: bytes) -> dict[str, str]:
    strings = content.rstrip(b"\0").decode("utf-8", "replace").split("\0")
    return dict(zip(strings[::2], strings[1::2], strict=False))

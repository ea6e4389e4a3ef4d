"""Both ends of a login: a front door checks its clients, and signs in to the database for them."""

from __future__ import annotations

import socket
import ssl
from collections.abc import Iterable
from contextlib import suppress

from aurora_lab.emulator.controlplane.pgwire.messages import (
    Channel,
    ClosedError,
    RefusedError,
    refusal,
    take_text,
    text,
)
from aurora_lab.emulator.dataplane.connections import Address
from aurora_lab.emulator.runtime.lazy_imports import scramp

MECHANISM = "SCRAM-SHA-256"
CLEARTEXT, SASL, SASL_CONTINUE, SASL_FINAL, WELCOME = (
    number.to_bytes(4, "big") for number in (3, 10, 11, 12, 0)
)
CONNECT_SECONDS = 10.0
HASHED_ANEW = "Set the password again while scram_iterations is at its default, 4096."
"""The library rejects passwords that were hashed in fewer rounds, as the standard advises."""
SSL_REQUEST = (8).to_bytes(4, "big") + (80877103).to_bytes(4, "big")


def check_password(client: Channel, user: str, password: str) -> None:
    """Check that a proxy's client knows a password, which isn't sent. Raises RefusedError, ClosedError."""
    known = scramp.ScramMechanism(MECHANISM)
    server = known.make_server(lambda _user: known.make_auth_info(password))
    client.send(b"R", SASL + text(MECHANISM) + b"\0")
    client.flush()
    _, start = take_text(body := _answer(client))
    first = body[start + 4 :].decode()
    try:
        # PostgreSQL's clients have sent the name before and leave it empty here, but the library needs it.
        # The signature covers the text that the client sent.
        server.set_client_first(first.replace(",n=,", ",n=-,", 1))
        server.client_first_bare = first.split(",", 2)[2]
        client.send(b"R", SASL_CONTINUE + server.get_server_first().encode())
        client.flush()
        server.set_client_final(_answer(client).decode())
        client.send(b"R", SASL_FINAL + server.get_server_final().encode())
    except (scramp.ScramException, UnicodeDecodeError) as error:
        said = f"The password that was provided for the role {user} is wrong."
        raise RefusedError(
            "28P01", said, detail=f'password authentication failed for user "{user}"'
        ) from error


def ask_token(client: Channel) -> str:
    """Ask a client for a token in place of a password."""
    client.send(b"R", CLEARTEXT)
    client.flush()
    return take_text(_answer(client))[0]


def welcome(client: Channel, parameters: Iterable[bytes], key: bytes) -> None:
    """Tell a client that it is logged in: the server's parameters, and the key for cancel requests."""
    client.send(b"R", WELCOME)
    for parameter in parameters:
        client.send(b"S", parameter)
    client.send(b"K", key)
    client.send(b"Z", b"I")
    client.flush()


def _answer(client: Channel) -> bytes:
    kind, body = client.read()
    if kind != b"p":
        raise ClosedError
    return body


def sign_in(
    address: Address, startup: dict[str, str], password: str, *, encrypted: bool = True
) -> tuple[Channel, dict[bytes, list[bytes]]]:
    """A session at a server, and the server's messages until it was ready, by kind.

    Not by libpq: psycopg's calls that wait for a server keep Python's lock, which blocks the region.
    Raises RefusedError with the server's message, ClosedError, OSError if no server answers.
    """
    channel = reach(address, encrypted=encrypted)
    try:
        said = log_in(channel, startup, password)
    except BaseException:
        channel.connection.close()
        raise
    channel.connection.settimeout(None)
    return channel, said


def cancel(address: Address, key: bytes) -> None:
    """Cancel the statement of the session that received this key."""
    with suppress(OSError), socket.create_connection(address, CONNECT_SECONDS) as other:
        other.sendall((len(key) + 8).to_bytes(4, "big") + (80877102).to_bytes(4, "big") + key)


def reach(address: Address, *, encrypted: bool = True) -> Channel:
    """A new connection to one of the lab's servers, before the login. Raises OSError."""
    connection = socket.create_connection(address, CONNECT_SECONDS)
    try:
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return Channel(_tls(connection) if encrypted else connection)
    except BaseException:
        connection.close()
        raise


def _tls(plain: socket.socket) -> socket.socket:
    plain.sendall(SSL_REQUEST)
    if plain.recv(1) != b"S":
        return plain
    # The server is the lab's own, on this machine.
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    return context.wrap_socket(plain)


def log_in(channel: Channel, startup: dict[str, str], password: str) -> dict[bytes, list[bytes]]:
    """Log in on a new connection. Returns and raises the same as `sign_in`."""
    words = b"".join(text(name) + text(value) for name, value in startup.items()) + b"\0"
    channel.connection.sendall((len(words) + 8).to_bytes(4, "big") + (3 << 16).to_bytes(4, "big") + words)
    client = scramp.ScramClient([MECHANISM], startup["user"], password)
    said: dict[bytes, list[bytes]] = {}
    while True:
        kind, body = channel.read()
        if kind == b"E":
            raise refusal(body)
        if kind == b"R":
            step, rest = body[:4], body[4:]
            try:
                if step == SASL:
                    first = client.get_client_first().encode()
                    channel.send(b"p", text(MECHANISM) + len(first).to_bytes(4, "big") + first)
                elif step == SASL_CONTINUE:
                    client.set_server_first(rest.decode())
                    channel.send(b"p", client.get_client_final().encode())
                elif step == SASL_FINAL:
                    client.set_server_final(rest.decode())
            except scramp.ScramException as error:
                message = f'the login of user "{startup["user"]}" is refused: {error}'
                raise RefusedError("28000", message, HASHED_ANEW) from error
            channel.flush()
        said.setdefault(kind, []).append(body)
        if kind == b"Z":
            return said

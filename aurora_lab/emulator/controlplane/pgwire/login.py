"""Both sides of PostgreSQL authentication: a listener authenticates its clients, and logs in to servers for them."""

import socket
from collections.abc import Iterable
from contextlib import suppress

lazy import scramp  # type: ignore[import-untyped]

from aurora_lab.common.tls import unverified_client_context
from aurora_lab.emulator.controlplane.pgwire.messages import (
    Channel,
    ClosedError,
    RefusedError,
    encode_cstring,
    parse_error_response,
    read_cstring,
)
from aurora_lab.emulator.dataplane.connections import Address
from aurora_lab.emulator.endpoints.handshake import SSL_REQUEST

SASL_MECHANISM = "SCRAM-SHA-256"
AUTH_CLEARTEXT_PASSWORD, AUTH_SASL, AUTH_SASL_CONTINUE, AUTH_SASL_FINAL, AUTH_OK = (
    number.to_bytes(4, "big") for number in (3, 10, 11, 12, 0)
)
CONNECT_TIMEOUT_SECONDS = 10.0
REHASH_HINT = "Set the password again while scram_iterations is at its default, 4096."
"""The hint for a failed SCRAM login. As the standard advises, scramp rejects hashes with under 4096 iterations."""


def verify_scram_password(client: Channel, user: str, password: str) -> None:
    """Verify by SCRAM that a proxy's client knows `password`. Raise RefusedError or ClosedError."""
    mechanism = scramp.ScramMechanism(SASL_MECHANISM)
    server = mechanism.make_server(lambda _user: mechanism.make_auth_info(password))
    client.queue_message(b"R", AUTH_SASL + encode_cstring(SASL_MECHANISM) + b"\0")
    client.flush()
    _, start = read_cstring(body := _read_password_message(client))
    client_first = body[start + 4 :].decode()
    try:
        # PostgreSQL clients leave the user name empty here, having sent it in the startup packet, but scramp needs
        # one. The signature covers the text that the client actually sent.
        server.set_client_first(client_first.replace(",n=,", ",n=-,", 1))
        server.client_first_bare = client_first.split(",", 2)[2]
        client.queue_message(b"R", AUTH_SASL_CONTINUE + server.get_server_first().encode())
        client.flush()
        server.set_client_final(_read_password_message(client).decode())
        client.queue_message(b"R", AUTH_SASL_FINAL + server.get_server_final().encode())
    except (scramp.ScramException, UnicodeDecodeError) as error:
        message = f"The password that was provided for the role {user} is wrong."
        raise RefusedError(
            "28P01", message, detail=f'password authentication failed for user "{user}"'
        ) from error


def request_auth_token(client: Channel) -> str:
    """Request a cleartext password from the client, and return it as the auth token."""
    client.queue_message(b"R", AUTH_CLEARTEXT_PASSWORD)
    client.flush()
    return read_cstring(_read_password_message(client))[0]


def send_login_success(client: Channel, parameters: Iterable[bytes], cancel_key: bytes) -> None:
    """Send AuthenticationOk, the server's parameters, the key for cancel requests, and ReadyForQuery."""
    client.queue_message(b"R", AUTH_OK)
    for parameter in parameters:
        client.queue_message(b"S", parameter)
    client.queue_message(b"K", cancel_key)
    client.queue_message(b"Z", b"I")
    client.flush()


def _read_password_message(client: Channel) -> bytes:
    kind, body = client.read_message()
    if kind != b"p":
        raise ClosedError
    return body


def open_session(
    address: Address, startup_params: dict[str, str], password: str, *, encrypted: bool = True
) -> tuple[Channel, dict[bytes, list[bytes]]]:
    """Connect to a server and log in. Return the channel, and the messages up to ReadyForQuery by kind.

    This doesn't use libpq, because psycopg's blocking calls hold the GIL, which would block the region. Raise
    RefusedError with the server's message, ClosedError, or OSError if no server responds.
    """
    channel = connect_to_server(address, encrypted=encrypted)
    try:
        messages = log_in_to_server(channel, startup_params, password)
    except BaseException:
        channel.connection.close()
        raise
    channel.connection.settimeout(None)
    return channel, messages


def send_cancel_request(address: Address, cancel_key: bytes) -> None:
    """Cancel the statement of the session that received this key."""
    with suppress(OSError), socket.create_connection(address, CONNECT_TIMEOUT_SECONDS) as connection:
        connection.sendall(
            (len(cancel_key) + 8).to_bytes(4, "big") + (80877102).to_bytes(4, "big") + cancel_key
        )
        # The server refuses a client that has already closed its socket, because it can't identify the user.
        connection.recv(1)


def connect_to_server(address: Address, *, encrypted: bool = True) -> Channel:
    """Open a connection to one of the lab's servers, without logging in. Raise OSError."""
    connection = socket.create_connection(address, CONNECT_TIMEOUT_SECONDS)
    try:
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return Channel(_negotiate_tls(connection) if encrypted else connection)
    except BaseException:
        connection.close()
        raise


def _negotiate_tls(sock: socket.socket) -> socket.socket:
    sock.sendall(SSL_REQUEST)
    if sock.recv(1) != b"S":
        return sock
    # No verification is needed, because the server is the lab's, on this machine.
    return unverified_client_context().wrap_socket(sock)


def log_in_to_server(
    channel: Channel, startup_params: dict[str, str], password: str
) -> dict[bytes, list[bytes]]:
    """Log in on a new connection, and return the server's messages by kind. Raise like `open_session`."""
    parameters = (
        b"".join(encode_cstring(name) + encode_cstring(value) for name, value in startup_params.items())
        + b"\0"
    )
    channel.connection.sendall(
        (len(parameters) + 8).to_bytes(4, "big") + (3 << 16).to_bytes(4, "big") + parameters
    )
    client = scramp.ScramClient([SASL_MECHANISM], startup_params["user"], password)
    messages: dict[bytes, list[bytes]] = {}
    while True:
        kind, body = channel.read_message()
        if kind == b"E":
            raise parse_error_response(body)
        if kind == b"R":
            auth_type = body[:4]
            data = body[4:]
            try:
                if auth_type == AUTH_SASL:
                    client_first = client.get_client_first().encode()
                    channel.queue_message(
                        b"p",
                        encode_cstring(SASL_MECHANISM) + len(client_first).to_bytes(4, "big") + client_first,
                    )
                elif auth_type == AUTH_SASL_CONTINUE:
                    client.set_server_first(data.decode())
                    channel.queue_message(b"p", client.get_client_final().encode())
                elif auth_type == AUTH_SASL_FINAL:
                    client.set_server_final(data.decode())
            except scramp.ScramException as error:
                message = f'login failed for user "{startup_params["user"]}": {error}'
                raise RefusedError("28000", message, REHASH_HINT) from error
            channel.flush()
        messages.setdefault(kind, []).append(body)
        if kind == b"Z":
            return messages

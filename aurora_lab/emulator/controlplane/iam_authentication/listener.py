"""The listener in front of a DB instance that uses IAM authentication.

Members of `rds_iam` must present a token. Other users' logins are forwarded to the server, which checks their
password.
"""

import ssl
from collections.abc import Callable
from contextlib import AbstractContextManager, closing
from dataclasses import dataclass
from pathlib import Path

from aurora_lab.emulator.controlplane.pgwire.forwarding import forward_until_closed
from aurora_lab.emulator.controlplane.pgwire.listener import PostgresListener
from aurora_lab.emulator.controlplane.pgwire.login import (
    AUTH_OK,
    connect_to_server,
    open_session,
    request_auth_token,
    send_cancel_request,
)
from aurora_lab.emulator.controlplane.pgwire.messages import Channel, RefusedError
from aurora_lab.emulator.dataplane.connections import Address

CANNOT_CONNECT_NOW = "57P03"
INVALID_AUTHORIZATION = "28000"
POST_LOGIN_MESSAGES = (b"S", b"N", b"K", b"Z")
"""ParameterStatus, NoticeResponse, BackendKeyData and ReadyForQuery."""


@dataclass(frozen=True, slots=True)
class InstanceCallbacks:
    """The operations that a listener needs on its instance. Each may raise RefusedError."""

    get_server_address: Callable[[], Address]
    needs_token: Callable[[str], bool]
    """Return whether a user is a member of `rds_iam`, or the instance accepts no passwords at all."""
    token_rejection_reason: Callable[[str, str], str]
    """Given a token and a user, return why the token is rejected, or "" if it is valid."""
    lease_password: Callable[[str], AbstractContextManager[str]]
    """Give a user a temporary password that is valid inside the `with` block."""
    log_refusal: Callable[[str, str, str], None]
    """Write a refusal to the server log, given user, database and message."""


class IamAuthListener(PostgresListener):
    """Checks auth tokens in front of one PostgreSQL instance.

    It terminates TLS with the server's certificate, so channel binding still works. The server decides whether users
    without a token may connect without TLS (`rds.force_ssl`).
    """

    allows_plaintext = True

    def __init__(self, name: str, certificate: Path, key: Path, callbacks: InstanceCallbacks) -> None:
        self._callbacks = callbacks
        super().__init__(f"IAM authentication at {name}", certificate, key)

    def serve_client(self, channel: Channel, host: str, options: dict[str, str]) -> None:  # noqa: ARG002 - `host` is unused: all endpoints behave alike
        """Authenticate a client, then forward data between it and the server."""
        try:
            server = self._authenticate(channel, options)
        except RefusedError as error:
            channel.send_fatal_error(error)
            return
        with closing(server.connection):
            forward_until_closed(channel, server)

    def cancel_statement(self, cancel_key: bytes) -> None:
        """Forward the request to the server unchanged, because clients receive its real cancel keys."""
        send_cancel_request(self._callbacks.get_server_address(), cancel_key)

    def _authenticate(self, channel: Channel, options: dict[str, str]) -> Channel:
        """Return the server connection for a client's session. Raise RefusedError or ClosedError."""
        user = options.get("user", "")
        database = options.get("database", user)
        encrypted = isinstance(channel.connection, ssl.SSLSocket)
        if not self._callbacks.needs_token(user):
            server = self._connect_backend(encrypted=encrypted)
            server.connection.sendall(channel.startup_packet)
            return server
        if not encrypted:
            client = channel.connection.getpeername()[0]
            client_description = f'host "{client}", user "{user}", database "{database}", no encryption'
            hint = "Token authentication requires TLS. Use sslmode=verify-full, or at least sslmode=require."
            raise self._log_and_refuse(
                user, database, f"pg_hba.conf rejects connection for {client_description}", hint
            )
        if hint := self._callbacks.token_rejection_reason(request_auth_token(channel), user):
            raise self._log_and_refuse(user, database, f'PAM authentication failed for user "{user}"', hint)
        with self._callbacks.lease_password(user) as password:
            try:
                server, messages = open_session(self._callbacks.get_server_address(), options, password)
            except OSError as error:
                raise _unavailable_error(error) from error
        channel.queue_message(b"R", AUTH_OK)
        for kind in POST_LOGIN_MESSAGES:
            for body in messages.get(kind, ()):
                channel.queue_message(kind, body)
        channel.flush()
        return server

    def _log_and_refuse(self, user: str, database: str, message: str, hint: str) -> RefusedError:
        self._callbacks.log_refusal(user, database, message)
        return RefusedError(INVALID_AUTHORIZATION, message, hint)

    def _connect_backend(self, *, encrypted: bool) -> Channel:
        try:
            return connect_to_server(self._callbacks.get_server_address(), encrypted=encrypted)
        except OSError as error:
            raise _unavailable_error(error) from error


def _unavailable_error(error: OSError) -> RefusedError:
    return RefusedError(CANNOT_CONNECT_NOW, "the DB instance is not accepting connections", str(error))

"""The front door of a DB instance: members of `rds_iam` need a token, all others log in to the server."""

from __future__ import annotations

import ssl
from collections.abc import Callable
from contextlib import AbstractContextManager, closing
from dataclasses import dataclass
from pathlib import Path

from aurora_lab.emulator.controlplane.pgwire.door import Door, pass_on
from aurora_lab.emulator.controlplane.pgwire.login import WELCOME, ask_token, cancel, reach, sign_in
from aurora_lab.emulator.controlplane.pgwire.messages import Channel, RefusedError
from aurora_lab.emulator.dataplane.connections import Address

NOT_ACCEPTING, NOT_AUTHORIZED = "57P03", "28000"
AFTERWARDS = (b"S", b"N", b"K", b"Z")
"""The messages of a server after a login: settings, notices, the key for canceling, ready."""


@dataclass(frozen=True, slots=True)
class Behind:
    """The door's functions for its instance. Each may raise RefusedError."""

    address: Callable[[], Address]
    needs_token: Callable[[str], bool]
    """Whether a user is a member of `rds_iam`."""
    why_not: Callable[[str, str], str]
    """Why a token does not let a user in."""
    lend_password: Callable[[str], AbstractContextManager[str]]
    """Lends a user a password, which is valid inside the `with` block."""
    log: Callable[[str, str, str], None]
    """Writes a refusal into the server's log: user, database, message."""


class InstanceDoor(Door):
    """TLS ends here, with the server's own certificate, so a client that binds its login to that notices no
    difference. Whether others may do without TLS is for the server to say (`rds.force_ssl`).
    """

    takes_plain = True

    def __init__(self, name: str, certificate: Path, key: Path, behind: Behind) -> None:
        self._behind = behind
        super().__init__(f"IAM authentication at {name}", certificate, key)

    def serve(self, channel: Channel, host: str, options: dict[str, str]) -> None:  # noqa: ARG002 - by one name or another
        """Let a client in, and pass data between it and the server."""
        try:
            server = self._connect(channel, options)
        except RefusedError as refused:
            channel.refuse(refused)
            return
        with closing(server.connection):
            pass_on(channel, server)

    def cancel(self, key: bytes) -> None:
        """Pass a cancel request on: the keys are the server's own."""
        cancel(self._behind.address(), key)

    def _connect(self, channel: Channel, options: dict[str, str]) -> Channel:
        """The server's end of a client's session. Raises RefusedError, ClosedError."""
        user = options.get("user", "")
        database = options.get("database", user)
        encrypted = isinstance(channel.connection, ssl.SSLSocket)
        if not self._behind.needs_token(user):
            server = self._reach(encrypted=encrypted)
            server.connection.sendall(channel.opening)
            return server
        if not encrypted:
            client = channel.connection.getpeername()[0]
            who = f'host "{client}", user "{user}", database "{database}", no encryption'
            hint = "A token needs TLS: sslmode=verify-full, or at least sslmode=require."
            raise self._refused(user, database, f"pg_hba.conf rejects connection for {who}", hint)
        if hint := self._behind.why_not(ask_token(channel), user):
            raise self._refused(user, database, f'PAM authentication failed for user "{user}"', hint)
        with self._behind.lend_password(user) as password:
            try:
                server, said = sign_in(self._behind.address(), options, password)
            except OSError as trouble:
                raise _no_answer(trouble) from trouble
        channel.send(b"R", WELCOME)
        for kind in AFTERWARDS:
            for body in said.get(kind, ()):
                channel.send(kind, body)
        channel.flush()
        return server

    def _refused(self, user: str, database: str, message: str, hint: str) -> RefusedError:
        self._behind.log(user, database, message)
        return RefusedError(NOT_AUTHORIZED, message, hint)

    def _reach(self, *, encrypted: bool) -> Channel:
        try:
            return reach(self._behind.address(), encrypted=encrypted)
        except OSError as trouble:
            raise _no_answer(trouble) from trouble


def _no_answer(trouble: OSError) -> RefusedError:
    return RefusedError(NOT_ACCEPTING, "the DB instance is not accepting connections", str(trouble))

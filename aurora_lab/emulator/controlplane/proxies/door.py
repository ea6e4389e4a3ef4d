"""The front door of a Region's proxies: finds the proxy for a client, checks the login, starts a session."""

from __future__ import annotations

import asyncio
import secrets
import ssl
import threading
from collections.abc import Callable, Mapping
from concurrent.futures import Future
from dataclasses import dataclass
from pathlib import Path

from aurora_lab.emulator.controlplane.pgwire.listener import PostgresListener
from aurora_lab.emulator.controlplane.pgwire.login import (
    request_auth_token,
    send_login_success,
    verify_scram_password,
)
from aurora_lab.emulator.controlplane.pgwire.messages import Channel, RefusedError
from aurora_lab.emulator.controlplane.proxies.pool import Login, Pool
from aurora_lab.emulator.controlplane.proxies.session import Session

NOT_SUPPORTED = "0A000"
NO_TLS, NO_TOKEN = (
    "This RDS Proxy requires TLS connections",
    "IAM authentication is allowed only with SSL connections.",
)
NO_USER = (
    "A user name is missing from the connection startup packet. Provide a user name for this connection."
)
GOODBYE_SECONDS = 5.0
OWN = ("user", "database", "application_name")
"""Startup parameters that are not session settings."""
SETTINGS = frozenset({"client_encoding", "datestyle", "timezone", "extra_float_digits", "search_path"})
"""The settings that a client may start with (UG `rds-proxy-connecting`)."""
VERSION_3_0 = (3 << 16).to_bytes(4, "big")


@dataclass(frozen=True, slots=True)
class Credentials:
    """The password for a user's database login, and what the client has to present."""

    password: str
    by_token: bool
    """IAMAuth: the client has to show an authentication token, not this password."""


@dataclass(frozen=True, slots=True)
class Entrance:
    """One endpoint of a proxy in its present state."""

    pool: Pool
    read_only: bool
    credentials: Callable[[str], Credentials | None]
    """Finds a user's credentials in the proxy's secrets."""
    why_not: Callable[[str, str], str]
    """Returns why an authentication token does not let a user in; empty if it does."""
    requires_tls: bool
    idle_seconds: Callable[[], float]
    pinned: Callable[[str, str], None]


class ProxyDoor(PostgresListener):
    """`find(host)` returns the entrance for a host name, or raises RefusedError."""

    allows_plaintext = True

    def __init__(self, certificate: Path, key: Path, find: Callable[[str], Entrance]) -> None:
        self._find = find
        self._running: dict[bytes, tuple[Session, Callable[[], float]]] = {}
        self.loop = asyncio.new_event_loop()
        """Serves all clients that have logged in."""
        threading.Thread(target=self._run, name="rds proxy: sessions", daemon=True).start()
        super().__init__("rds proxy", certificate, key)

    def serve_client(self, channel: Channel, host: str, options: dict[str, str]) -> None:
        """Log a client in, and start its session."""
        try:
            entrance, login, parameters = self._log_in(channel, host, options)
        except RefusedError as refused:
            channel.send_fatal_error(refused)
            return
        key = secrets.token_bytes(8)
        over: Future[bytes] = Future()

        def begin() -> None:
            session = Session(channel, entrance.pool, login, entrance.pinned, over.set_result)
            self._running[key] = session, entrance.idle_seconds
            session.begin()

        send_login_success(channel, parameters, key)
        if self._closed:
            return
        self.loop.call_soon_threadsafe(begin)
        last_words = over.result()
        self._running.pop(key, None)
        channel.connection.settimeout(GOODBYE_SECONDS)
        channel.connection.sendall(last_words)

    def end_idle(self) -> None:
        """End the sessions of clients that have been silent for too long."""
        self.loop.call_soon_threadsafe(self._end_idle)

    def close(self) -> None:
        super().close()
        self.loop.call_soon_threadsafe(self._end)

    def _end_idle(self) -> None:
        for session, seconds in list(self._running.values()):
            session.end_if_idle(seconds())

    def _end(self) -> None:
        for session, _ in list(self._running.values()):
            session.end()
        self.loop.stop()

    def _run(self) -> None:
        self.loop.run_forever()
        self.loop.close()

    def cancel_statement(self, key: bytes) -> None:
        """Does nothing: a proxy ignores cancel requests (UG `rds-proxy`, limitations)."""

    def _log_in(
        self, channel: Channel, host: str, options: dict[str, str]
    ) -> tuple[Entrance, Login, list[bytes]]:
        entrance, user = self._find(host), options.get("user", "")
        is_plain = not isinstance(channel.connection, ssl.SSLSocket)
        if is_plain and entrance.requires_tls:
            raise RefusedError("28000", NO_TLS)
        if problem := _not_supported(channel, options):
            raise RefusedError(NOT_SUPPORTED, f"Feature not supported: RDS Proxy {problem}.")
        if not user:
            raise RefusedError("28000", NO_USER)
        known = entrance.credentials(user)
        if known is None:
            raise RefusedError(
                "28000",
                f"This RDS proxy has no credentials for the role {user}. Check the credentials for this role and try "
                "again.",
            )
        if known.by_token and is_plain:
            raise RefusedError("28000", NO_TOKEN)
        if not known.by_token:
            verify_scram_password(channel, user, known.password)
        elif hint := entrance.why_not(request_auth_token(channel), user):
            raise RefusedError(
                "28P01",
                f"The IAM authentication failed for the role {user}. Check the IAM token for this role and try again.",
                hint,
            )
        settings = tuple(sorted((name, value) for name, value in options.items() if name.lower() in SETTINGS))
        login = Login(entrance.read_only, user, known.password, options.get("database") or user, settings)
        return entrance, login, entrance.pool.parameters(login)


def _not_supported(channel: Channel, options: Mapping[str, str]) -> str:
    """What a client requests that a proxy doesn't support (UG `rds-proxy.troubleshooting`); or empty."""
    if channel.startup_packet[4:8] != VERSION_3_0:
        return "supports only version 3.0 of the PostgreSQL messaging protocol"
    if channel.is_direct_tls:
        return "doesn't support direct SSL negotiation mode"
    if options.get("options"):
        return "currently doesn't support command-line options"
    if options.get("replication", "false").lower() not in ("false", "off", "no", "0"):
        return "currently doesn't support streaming replication mode"
    known = SETTINGS | {*OWN, "options", "replication"}
    unknown = next((name for name in options if name.lower() not in known), None)
    return "" if unknown is None else f"currently doesn't support the option {unknown}"

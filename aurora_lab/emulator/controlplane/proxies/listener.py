"""The listener for a Region's proxies: finds a client's proxy, authenticates it, and starts its session."""

import asyncio
import secrets
import ssl
from collections.abc import Callable, Mapping
from concurrent.futures import Future
from dataclasses import dataclass
from pathlib import Path

from aurora_lab.common.threads import start_daemon
from aurora_lab.emulator.controlplane.pgwire.listener import PostgresListener
from aurora_lab.emulator.controlplane.pgwire.login import (
    request_auth_token,
    send_login_success,
    verify_scram_password,
)
from aurora_lab.emulator.controlplane.pgwire.messages import Channel, RefusedError
from aurora_lab.emulator.controlplane.proxies.connection import PoolKey
from aurora_lab.emulator.controlplane.proxies.pool import ConnectionPool
from aurora_lab.emulator.controlplane.proxies.session import ProxySession

FEATURE_NOT_SUPPORTED = "0A000"
TLS_REQUIRED_MESSAGE = "This RDS Proxy requires TLS connections"
IAM_NEEDS_TLS_MESSAGE = "IAM authentication is allowed only with SSL connections."
MISSING_USER_MESSAGE = (
    "A user name is missing from the connection startup packet. Provide a user name for this connection."
)
CLOSE_TIMEOUT_SECONDS = 5.0
LOGIN_PARAMETERS = ("user", "database", "application_name")
"""Startup parameters that are not session settings."""
ALLOWED_SETTINGS = frozenset(
    {"client_encoding", "datestyle", "timezone", "extra_float_digits", "search_path"}
)
"""The session settings that a startup packet may contain (UG `rds-proxy-connecting`)."""
PROTOCOL_VERSION_3_0 = (3 << 16).to_bytes(4, "big")


@dataclass(frozen=True, slots=True)
class Credentials:
    """A user's database password, and how the client must authenticate to the proxy."""

    password: str
    requires_iam_auth: bool
    """If true, the client must present an auth token instead of the password."""


@dataclass(frozen=True, slots=True)
class EndpointConfig:
    """The current settings and callbacks with which the listener serves one proxy endpoint."""

    pool: ConnectionPool
    read_only: bool
    find_credentials: Callable[[str], Credentials | None]
    """Finds a user's credentials in the proxy's secrets."""
    token_rejection_reason: Callable[[str, str], str]
    """Takes an auth token and a user. Returns why the token is rejected, or "" if it is valid."""
    requires_tls: bool
    idle_timeout_seconds: Callable[[], float]
    on_pinned: Callable[[str, str], None]


class ProxyListener(PostgresListener):
    """Accepts the clients of all proxies. `resolve_host` returns a host's endpoint, or raises RefusedError."""

    allows_plaintext = True

    def __init__(self, certificate: Path, key: Path, resolve_host: Callable[[str], EndpointConfig]) -> None:
        self._resolve_host = resolve_host
        self._sessions: dict[bytes, tuple[ProxySession, Callable[[], float]]] = {}
        self.loop = asyncio.new_event_loop()
        """The event loop that serves all authenticated clients."""
        start_daemon(self._run_loop, name="rds proxy: sessions")
        super().__init__("rds proxy", certificate, key)

    def serve_client(self, channel: Channel, host: str, options: dict[str, str]) -> None:
        """Authenticate a client, run its session on the event loop, and wait until the session ends."""
        try:
            endpoint, pool_key, parameters = self._authenticate(channel, host, options)
        except RefusedError as error:
            channel.send_fatal_error(error)
            return
        cancel_key = secrets.token_bytes(8)
        finished: Future[bytes] = Future()

        def start_session() -> None:
            session = ProxySession(channel, endpoint.pool, pool_key, endpoint.on_pinned, finished.set_result)
            self._sessions[cancel_key] = session, endpoint.idle_timeout_seconds
            session.start()

        send_login_success(channel, parameters, cancel_key)
        if self._closed:
            return
        self.loop.call_soon_threadsafe(start_session)
        unsent_data = finished.result()
        self._sessions.pop(cancel_key, None)
        channel.connection.settimeout(CLOSE_TIMEOUT_SECONDS)
        channel.connection.sendall(unsent_data)

    def close_idle_sessions(self) -> None:
        """Close the sessions that have exceeded their proxy's IdleClientTimeout. Any thread may call this."""
        self.loop.call_soon_threadsafe(self._close_idle_sessions)

    def close(self) -> None:
        super().close()
        self.loop.call_soon_threadsafe(self._stop_loop)

    def _close_idle_sessions(self) -> None:
        for session, timeout_seconds in list(self._sessions.values()):
            session.close_if_idle(timeout_seconds())

    def _stop_loop(self) -> None:
        for session, _ in list(self._sessions.values()):
            session.close()
        self.loop.stop()

    def _run_loop(self) -> None:
        self.loop.run_forever()
        self.loop.close()

    def cancel_statement(self, cancel_key: bytes) -> None:
        """Do nothing, because a proxy ignores cancel requests (UG `rds-proxy`, limitations)."""

    def _authenticate(
        self, channel: Channel, host: str, options: dict[str, str]
    ) -> tuple[EndpointConfig, PoolKey, list[bytes]]:
        endpoint = self._resolve_host(host)
        user = options.get("user", "")
        is_plaintext = not isinstance(channel.connection, ssl.SSLSocket)
        if is_plaintext and endpoint.requires_tls:
            raise RefusedError("28000", TLS_REQUIRED_MESSAGE)
        if unsupported_feature := _find_unsupported_feature(channel, options):
            raise RefusedError(
                FEATURE_NOT_SUPPORTED, f"Feature not supported: RDS Proxy {unsupported_feature}."
            )
        if not user:
            raise RefusedError("28000", MISSING_USER_MESSAGE)
        credentials = endpoint.find_credentials(user)
        if credentials is None:
            raise RefusedError(
                "28000",
                f"This RDS proxy has no credentials for the role {user}. Check the credentials for this role and try "
                "again.",
            )
        if credentials.requires_iam_auth and is_plaintext:
            raise RefusedError("28000", IAM_NEEDS_TLS_MESSAGE)
        if not credentials.requires_iam_auth:
            verify_scram_password(channel, user, credentials.password)
        elif hint := endpoint.token_rejection_reason(request_auth_token(channel), user):
            raise RefusedError(
                "28P01",
                f"The IAM authentication failed for the role {user}. Check the IAM token for this role and try again.",
                hint,
            )
        settings = tuple(
            sorted((name, value) for name, value in options.items() if name.lower() in ALLOWED_SETTINGS)
        )
        pool_key = PoolKey(
            endpoint.read_only, user, credentials.password, options.get("database") or user, settings
        )
        return endpoint, pool_key, endpoint.pool.fetch_server_parameters(pool_key)


def _find_unsupported_feature(channel: Channel, options: Mapping[str, str]) -> str:
    """Describe a requested feature that proxies don't support, or return "" (UG `rds-proxy.troubleshooting`)."""
    if channel.startup_packet[4:8] != PROTOCOL_VERSION_3_0:
        return "supports only version 3.0 of the PostgreSQL messaging protocol"
    if channel.is_direct_tls:
        return "doesn't support direct SSL negotiation mode"
    if options.get("options"):
        return "currently doesn't support command-line options"
    if options.get("replication", "false").lower() not in ("false", "off", "no", "0"):
        return "currently doesn't support streaming replication mode"
    supported = ALLOWED_SETTINGS | {*LOGIN_PARAMETERS, "options", "replication"}
    unknown = next((name for name in options if name.lower() not in supported), None)
    return "" if unknown is None else f"currently doesn't support the option {unknown}"

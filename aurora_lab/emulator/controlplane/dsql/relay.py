"""The DSQL listener: validates a client's auth token, then runs a session between it and the server."""

import secrets
import threading
from collections import deque
from collections.abc import Callable, Collection, Iterable, Mapping
from contextlib import closing
from dataclasses import asdict, dataclass
from functools import partial
from time import monotonic

from aurora_lab.emulator.controlplane.dsql.auth_tokens import ADMIN_USER, validate_auth_token
from aurora_lab.emulator.controlplane.dsql.backend import BackendConnection
from aurora_lab.emulator.controlplane.dsql.session import DsqlSession
from aurora_lab.emulator.controlplane.dsql.transaction import (
    MAX_TRANSACTION_SECONDS,
    Transaction,
    TransactionOutcome,
)
from aurora_lab.emulator.controlplane.iam_authentication.token_validation import active_access_keys
from aurora_lab.emulator.controlplane.pgwire.listener import PostgresListener
from aurora_lab.emulator.controlplane.pgwire.login import request_auth_token, send_login_success
from aurora_lab.emulator.controlplane.pgwire.messages import Channel, ClosedError, RefusedError
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document
from aurora_lab.emulator.dataplane.connections import Address

MAX_CONNECTION_SECONDS = 3600.0
"""In lab seconds (FACTS 10.13)."""
INTERNAL_ERROR_MESSAGE = "The local Aurora region had an internal error. See the region's log."


@dataclass(frozen=True, slots=True)
class ClusterServer:
    """The PostgreSQL server that a cluster's endpoint resolves to."""

    address: Address
    password: str
    """The password of user `admin` on the server; no client ever sees it."""


class DsqlRelay(PostgresListener):
    """The listener for a Region's DSQL endpoints.

    `resolve_host` returns the server for a host name, or raises RefusedError. `all_relays` returns the relays
    of all Regions. `outcomes` gets each finished transaction, by host name.
    """

    def __init__(
        self,
        region: RegionState,
        resolve_host: Callable[[str], ClusterServer],
        all_relays: Callable[[], Iterable[DsqlRelay]],
        outcomes: Mapping[str, deque[Document]],
    ) -> None:
        self._region = region
        self._resolve_host = resolve_host
        self._all_relays = all_relays
        self._lock = threading.Lock()
        self._sessions: dict[bytes, tuple[BackendConnection, DsqlSession]] = {}
        self._outcomes = outcomes
        super().__init__("dsql relay", region.certificate, region.key)

    def serve_client(self, channel: Channel, host: str, options: dict[str, str]) -> None:
        """Authenticate a client, then relay its statements until it disconnects."""
        user = options.pop("user", "")
        try:
            backend = self._authenticate_and_connect(channel, host, user, options)
        except RefusedError as error:
            channel.send_fatal_error(error)
            return
        with closing(backend):
            self._run_session(channel, backend, host)

    def _authenticate_and_connect(
        self, channel: Channel, host: str, user: str, options: dict[str, str]
    ) -> BackendConnection:
        server = self._resolve_host(host)
        validate_auth_token(
            request_auth_token(channel), host, self._region.name, user, active_access_keys(self._region)
        )
        if user != ADMIN_USER:
            raise RefusedError(
                "28000",
                f'Logging in as "{user}" is not implemented by this local Aurora region.',
                "Connect as admin.",
            )
        if (database := options.pop("database", "postgres")) != "postgres":
            raise RefusedError(
                "3D000", f'database "{database}" does not exist', "A cluster has only one database: postgres."
            )
        return BackendConnection(server.address, user, server.password, options)

    def _run_session(self, channel: Channel, backend: BackendConnection, host: str) -> None:
        cancel_key = secrets.token_bytes(8)
        send_login_success(channel, backend.parameters, cancel_key)
        connected_at = monotonic()
        preempt_sessions = partial(self._preempt_sessions, backend.address)
        transaction = Transaction(
            backend, self._max_transaction_seconds, preempt_sessions, partial(self._record_outcome, host)
        )
        session = DsqlSession(channel, backend, transaction)
        with self._lock:
            self._sessions[cancel_key] = backend, session
        try:
            session.serve(lambda: connected_at + self._region.clock.to_real_seconds(MAX_CONNECTION_SECONDS))
        except ClosedError, OSError:
            raise
        except Exception:
            channel.send_fatal_error(RefusedError("XX000", INTERNAL_ERROR_MESSAGE))
            raise
        finally:
            with self._lock:
                self._sessions.pop(cancel_key, None)

    def _max_transaction_seconds(self) -> float:
        """Return the transaction age limit in real seconds."""
        return self._region.clock.to_real_seconds(MAX_TRANSACTION_SECONDS)

    def _preempt_sessions(self, address: Address, pids: Collection[int]) -> None:
        for relay in self._all_relays():
            with relay._lock:
                sessions = list(relay._sessions.values())
            for backend, session in sessions:
                if backend.address == address and backend.pid in pids:
                    session.preempt()

    def _record_outcome(self, host: str, outcome: TransactionOutcome) -> None:
        self._outcomes[host].append(asdict(outcome))

    def cancel_statement(self, cancel_key: bytes) -> None:
        with self._lock:
            entry = self._sessions.get(cancel_key)
        if entry is not None:
            entry[0].cancel()

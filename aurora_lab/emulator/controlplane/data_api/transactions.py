"""Transactions that clients begin over HTTP; those that a client forgets are rolled back."""

from __future__ import annotations

import secrets
import threading
from collections import deque
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from time import monotonic
from typing import TYPE_CHECKING

from aurora_lab.emulator.controlplane.api.errors import AwsError, aws_error
from aurora_lab.emulator.controlplane.data_api.values import SERVICE, bad_request, database_error
from aurora_lab.emulator.controlplane.state.part import WatchingPart
from aurora_lab.emulator.controlplane.state.region_state import RegionState

if TYPE_CHECKING:
    from aurora_lab.emulator.controlplane.data_api.session import Session

FORGOTTEN_SECONDS = 180.0
LONGEST_SECONDS = 24 * 3600.0
"""In seconds of the lab clock (API `BeginTransaction`)."""
LOOK_SECONDS = 0.5
MOST = 500
"""The maximum of open transactions: each holds a connection."""
REMEMBERED = 1000
"""How many ended transactions are remembered."""
ENDED = "One previous call resulted in a termination of your transaction."
EXPIRED = "Transaction may be expired."


@dataclass(slots=True)
class Transaction:
    connection: Session
    login: tuple[str, str]
    """The ARNs of the cluster and the secret, as the client wrote them."""
    begun: float = field(default_factory=monotonic)
    used: float = field(default_factory=monotonic)
    lock: threading.Lock = field(default_factory=threading.Lock)
    """Held while a statement runs."""


class Transactions(WatchingPart):
    """A Region's open transactions."""

    actions = ("aurora_lab.emulator.controlplane.data_api.provider:HttpEndpointActions",)

    def __init__(self, region: RegionState) -> None:
        super().__init__(region, "transactions of the Data API", LOOK_SECONDS)
        self._open: dict[str, Transaction] = {}
        self._ended: deque[str] = deque(maxlen=REMEMBERED)
        """The ids of transactions that were committed or rolled back, or lost their connection."""

    def add(self, connection: Session, login: tuple[str, str]) -> str:
        """Keep a transaction that has begun. Returns its id. Raises BadRequestException."""
        if len(self._open) >= MOST:
            connection.close()
            raise bad_request(f"There are {MOST} open transactions. Commit or roll back some of them.")
        name = secrets.token_urlsafe(96)
        self._open[name] = Transaction(connection, login)
        self.wake()
        return name

    @contextmanager
    def use(self, name: str, login: tuple[str, str]) -> Iterator[Session]:
        """A transaction's session. Raises TransactionNotFoundException, DatabaseErrorException."""
        found = self._open.get(name)
        if found is None or found.login != login:
            raise self._not_found(name)
        if not found.lock.acquire(blocking=False):
            raise database_error("Transaction is still running a query")
        try:
            if found.connection.closed:
                self._forget(name)
            if name not in self._open:
                raise self._not_found(name)
            yield found.connection
        finally:
            found.used = monotonic()
            found.lock.release()

    def end(self, name: str, login: tuple[str, str], *, commit: bool) -> None:
        """Commit a transaction or roll it back. Raises the same errors as `use`."""
        with self.use(name, login) as session, closing(session):
            self._forget(name)
            session.end(commit=commit)

    def kind(self, name: str | None) -> type[Session] | None:
        """The class of an open transaction's session."""
        found = self._open.get(name or "")
        return type(found.connection) if found else None

    def _forget(self, name: str) -> None:
        if self._open.pop(name, None) is not None:
            self._ended.append(name)

    def _not_found(self, name: str) -> AwsError:
        cause = ENDED if name in self._ended else EXPIRED
        return aws_error("TransactionNotFoundException", f"Transaction {name} is not found. {cause}", SERVICE)

    def look(self) -> float | None:
        """Roll back transactions that were unused for three minutes, or open for a day."""
        real, now = self.region.clock.real, monotonic()
        for name, each in list(self._open.items()):
            late = now - each.used > real(FORGOTTEN_SECONDS) or now - each.begun > real(LONGEST_SECONDS)
            if late and each.lock.acquire(blocking=False):
                self._open.pop(name, None)
                each.connection.close()
                each.lock.release()
        return LOOK_SECONDS if self._open else None

    def close(self, stop_servers: bool) -> None:
        super().close(stop_servers)
        for each in self._open.values():
            each.connection.close()
